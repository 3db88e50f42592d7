//! Reads a text without envelope: an object, an access line, pairs, or a head and a message.

use needle_storage::model::Severity;

use super::forms;
use super::source_reading::SourceReading;
use crate::decode::{DecodeBudget, DecodeError, Decoder};
use crate::lines::envelope::carrier::has_level;
use crate::lines::fields::entry::{self, Entry, Level, Weight};
use crate::lines::fields::evidence::Evidence;
use crate::lines::fields::json::{Object, object};
use crate::lines::fields::key_choice::SourceKeys;
use crate::lines::fields::shapes::{Shape, ShapeReader, ShapeTree};
use crate::lines::fields::{Field, pairs};
use crate::lines::head::groups::is_ids;
use crate::lines::head::{self, Head};
use crate::lines::multiline::join;
use crate::timestamps::TimestampParser;

/// What a text is. Whether it begins a record is decided from this, before it is taken.
#[derive(Debug)]
pub(crate) enum Parsed<'t> {
    /// A line in the format that the settings give its service.
    Configured(Entry<'t>),
    Object(Vec<Field<'t>>, Option<&'t Shape>),
    /// A line in one of `forms.txt`, and the name of that form.
    Access(Entry<'t>, &'static str),
    Pairs(Vec<Field<'t>>),
    /// A message, whose head may be empty.
    Message(Head<'t>),
}

impl Parsed<'_> {
    /// Whether the text has the marks of a record, so that it is no part of another.
    pub(crate) fn is_record(&self) -> bool {
        match self {
            Parsed::Configured(_) | Parsed::Object(..) | Parsed::Access(..) => true,
            Parsed::Pairs(fields) => entry::is_record(fields),
            Parsed::Message(head) => head.time.is_some(),
        }
    }

    /// What `--dry-run` calls it.
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Parsed::Configured(_) => "line format of the settings",
            Parsed::Object(..) => "JSON",
            Parsed::Access(_, name) => name,
            Parsed::Pairs(_) => "key=value pairs",
            Parsed::Message(head) => match (head.time.is_some(), head.level.is_some()) {
                (true, true) => "text with time and level",
                (true, false) => "text with time",
                (false, true) => "text with level",
                (false, false) => "text",
            },
        }
    }
}

/// Reads the texts of one source.
pub(crate) struct TextReader<'r> {
    pub(crate) times: &'r TimestampParser<'r>,
    pub(crate) budget: &'r mut DecodeBudget,
    pub(crate) source: &'r SourceReading,
    /// The access form that fitted last, which is tried first.
    pub(crate) last_access: &'r mut usize,
}

impl TextReader<'_> {
    /// Calls `read` with a reader for a text of this size, which has only the general rules.
    pub(crate) fn with_defaults<T>(
        decoder: &Decoder,
        times: &TimestampParser<'_>,
        bytes: usize,
        read: impl FnOnce(&mut TextReader<'_>) -> T,
    ) -> T {
        let (budget, source) =
            (&mut DecodeBudget::new(&decoder.settings, bytes), &Default::default());
        read(&mut TextReader { times, budget, source, last_access: &mut 0 })
    }

    /// Reads a text into an entry that holds what its envelopes say.
    pub(crate) fn read<'t>(
        &mut self,
        text: &'t str,
        entry: &mut Entry<'t>,
    ) -> Result<(), DecodeError> {
        let times = self.times;
        times.within(entry.time, || {
            let parsed = self.parse(text)?;
            self.take(text, parsed, entry)
        })
    }

    /// Tells what a text is: by the format of its source, else by the text alone.
    pub(crate) fn parse<'t>(&mut self, text: &'t str) -> Result<Parsed<'t>, DecodeError> {
        if let Some(entry) = self.source.format.read(text, self.times) {
            return Ok(Parsed::Configured(entry));
        }
        if text.trim_start().starts_with('{')
            && let Object::Read(fields, end) = object(text, self.budget)?
            && text[end..].trim().is_empty()
        {
            return Ok(Parsed::Object(fields, None));
        }
        // `ERROR:shop:code=51` is Python's head before a message.
        let is_key =
            |key: &str| key.split_once(':').is_none_or(|(word, _)| Level::of_word(word).is_none());
        let first_word =
            &text[..memchr::memchr2(b' ', b'\n', text.as_bytes()).unwrap_or(text.len())];
        let has_pairs = first_word.split_once('=').is_some_and(|(key, _)| is_key(key));
        let may_have_head = !has_pairs || self.source.format.stated.layouts.is_some();
        let head = match may_have_head.then(|| self.head_by_layout(text)).flatten() {
            Some(head) if head.is_complete() || has_pairs => return Ok(Parsed::Message(head)),
            head => head,
        };
        // Rails puts the id of the request before its lines.
        let untagged = text.strip_prefix('[').and_then(|rest| {
            let (id, rest) = rest.split_once("] ")?;
            is_ids(id).then_some(rest)
        });
        if let Some((entry, at)) =
            forms::read(untagged.unwrap_or(text), *self.last_access, self.times)
                .filter(|(entry, _)| entry.level.is_some() || !begins_with_level(text))
        {
            *self.last_access = at;
            return Ok(Parsed::Access(entry, forms::FORMS[at].name));
        }
        let fields = has_pairs
            .then(|| pairs::line(text.trim_end()))
            .flatten()
            .or_else(|| pairs::labelled(text.trim_end()));
        Ok(fields.map_or_else(|| Parsed::Message(self.complete(text, head)), Parsed::Pairs))
    }

    fn head_by_layout<'t>(&self, text: &'t str) -> Option<Head<'t>> {
        let mut head =
            self.source.format.layouts.iter().find_map(|it| it.read(text, self.times))?;
        head.end = text.len() - text[head.end..].trim_start_matches([' ', '\t']).len();
        Some(head)
    }

    /// Applies the general rules where no layout has found a level. A source without levels may
    /// still mark its errors.
    fn complete<'t>(&self, text: &'t str, of_layout: Option<Head<'t>>) -> Head<'t> {
        let general = || head::read(text, self.source.format.is_of_logger(), self.times);
        let Some(mut head) = of_layout else { return general() };
        if head.level.is_some() || head.time.is_none() {
            return head;
        }
        let general = general();
        if general.time.is_none() {
            head.level = head::guess(&text[head.end..], self.times).level;
        } else if general.level.is_some() && general.end >= head.end {
            return Head { is_of_layout: true, ..general };
        }
        head
    }

    /// The same for a text that may be an object of a known shape.
    pub(crate) fn parse_by_shape<'t>(
        &mut self,
        text: &'t str,
        shapes: &'t ShapeTree,
    ) -> Result<Parsed<'t>, DecodeError> {
        if text.starts_with('{')
            && !self.source.format.matches(text)
            && let (Object::Read(fields, end), shape) =
                ShapeReader::new(shapes).object(text, self.budget)?
            && end == text.len()
        {
            return Ok(Parsed::Object(fields, shape));
        }
        self.parse(text)
    }

    /// Offers what a text says to the entry of its envelopes.
    pub(crate) fn take<'t>(
        &mut self,
        text: &'t str,
        parsed: Parsed<'t>,
        entry: &mut Entry<'t>,
    ) -> Result<(), DecodeError> {
        match parsed {
            Parsed::Configured(inner) if inner.body.is_none() => {
                // The format has only a time; a head and a message follow it.
                let rest = self.source.format.behind_time(text);
                entry.absorb(inner, Evidence::Stated);
                let head = head::read(rest, false, self.times);
                entry.take_message(rest, head, self.source, self.times, self.budget)?;
            }
            Parsed::Configured(inner) => entry.absorb(inner, Evidence::Stated),
            Parsed::Object(fields, shape) => self.take_object(fields, shape, entry),
            Parsed::Access(inner, _) => {
                // Its time may be the start of a request that took long.
                if let Some(time) = inner.time {
                    entry.offer_time(time, Evidence::Stated);
                }
                entry.absorb(inner, Evidence::Form);
            }
            Parsed::Pairs(fields) => {
                self.take_fields(fields, None, entry);
                if entry.body.is_none() {
                    entry.set_text(text);
                }
            }
            Parsed::Message(head) => {
                let message = join::untagged(text, head.end);
                entry.take_message(text, head, self.source, self.times, self.budget)?;
                // Go's net/http logs the panic of a handler as `http: panic serving ADDR: why`.
                let (first, rest) = message.split_once(' ').unwrap_or_default();
                if first.ends_with(':') && rest.starts_with("panic serving ") {
                    entry.offer_level(Level::of(Severity::ERROR), Evidence::Guess);
                }
                if join::is_rust_panic(text) {
                    entry.offer_level(Level::of(Severity::FATAL), Evidence::Guess);
                }
            }
        }
        entry.note_zone(self.times);
        Ok(())
    }

    /// Offers what an object or a row says to the entry of its envelopes.
    pub(crate) fn take_object<'t>(
        &self,
        fields: Vec<Field<'t>>,
        shape: Option<&Shape>,
        entry: &mut Entry<'t>,
    ) {
        self.take_fields(fields, shape, entry);
        // What an application says of itself is its own text, but for the level before it.
        let lacks_level = entry.level.is_none() || entry.grounds.level == Evidence::Default;
        let text = entry
            .text()
            .filter(|it| lacks_level && !it.starts_with('{') && !has_level(&entry.fields));
        if let Some(level) = text.and_then(|text| head::guess(text, self.times).level) {
            entry.offer_level(Level::of(level.severity), Evidence::Guess);
        }
    }

    fn take_fields<'t>(
        &self,
        fields: Vec<Field<'t>>,
        shape: Option<&Shape>,
        entry: &mut Entry<'t>,
    ) {
        if let Some(time) = self.source.format.time_in(&fields, self.times) {
            entry.offer_time(time, Evidence::Stated);
        }
        // `service=db action=restart` is a message, and takes no line from its envelope's service.
        let is_record = || shape.map_or_else(|| entry::is_record(&fields), |it| it.is_record);
        let is_message = entry.service.is_some() && !is_record();
        let service = Some(if is_message { Evidence::Envelope } else { Evidence::Stated });
        let named = Some(&self.source.named_keys);
        let listed = shape.map(|shape| &*shape.candidates);
        let keys = SourceKeys { named, listed };
        entry.take_fields(fields, Weight { service, keys, ..Weight::WITHIN }, self.times);
    }
}

/// A level before an access line makes it the message of a logger. It is no name of a host.
fn begins_with_level(text: &str) -> bool {
    text.split([' ', ':'])
        .next()
        .is_some_and(|word| !word.contains(char::is_lowercase) && Level::of_word(word).is_some())
}
