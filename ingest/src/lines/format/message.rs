//! Reads what follows the head of a line: a text, and the fields that may stand behind it.
//!
//! Fields behind a text are what the text is about. They become attributes, and name a time or
//! a service only if the format of the source says so. Fields without a text before them are the
//! record itself.

use std::borrow::Cow;

use super::source_reading::SourceReading;
use crate::decode::{DecodeBudget, DecodeError};
use crate::lines::fields::entry::{Entry, Weight, stated_level};
use crate::lines::fields::evidence::{Evidence, agrees};
use crate::lines::fields::json::{Object, object};
use crate::lines::fields::key_choice::SourceKeys;
use crate::lines::fields::{Field, FieldValue, pairs};
use crate::lines::head::Head;
use crate::lines::head::shape::Token;
use crate::timestamps::TimestampParser;

/// No sentence ends with these.
const OPEN_WORDS: [&str; 9] = ["at", "by", "for", "from", "of", "on", "to", "via", "with"];

/// The fields that a message ends with.
#[derive(Debug)]
pub(crate) struct MessageTail<'t> {
    /// The text before them.
    before: &'t str,
    pub(crate) fields: Vec<Field<'t>>,
    is_object: bool,
    /// Whether the text before them is no sentence: nothing, or the tag of a collector.
    pub(crate) is_whole: bool,
}

/// The object or the pairs that a message ends with.
pub(crate) fn tail<'t>(
    message: &'t str,
    budget: &mut DecodeBudget,
) -> Result<Option<MessageTail<'t>>, DecodeError> {
    if let Some(tail) = trailing_object(message, budget)? {
        return Ok(Some(tail));
    }
    let pairs = pairs::trailing(message).filter(|_| !message.contains('\n'));
    Ok(pairs.filter(|(begin, fields)| *begin > 0 || fields.len() > 1).map(|(begin, fields)| {
        let before = message[..begin].trim_end();
        MessageTail { before, fields, is_object: false, is_whole: before.is_empty() }
    }))
}

fn trailing_object<'t>(
    message: &'t str,
    budget: &mut DecodeBudget,
) -> Result<Option<MessageTail<'t>>, DecodeError> {
    let trimmed = message.trim_end();
    // Monolog writes two: the context, and `[]` for nothing more.
    let trimmed = trimmed.strip_suffix("[]").map_or(trimmed, str::trim_end);
    let Some(begin) = trimmed.ends_with('}').then(|| trimmed.find("{\"")).flatten() else {
        return Ok(None);
    };
    let before = &message[..begin];
    if !before.is_empty() && !before.ends_with([' ', '\t', ':', ']']) {
        return Ok(None);
    }
    Ok(match object(&trimmed[begin..], budget)? {
        Object::Read(fields, end) if trimmed[begin + end..].trim().is_empty() => {
            let is_whole = is_tag(before);
            Some(MessageTail { before: before.trim_end(), fields, is_object: true, is_whole })
        }
        _ => None,
    })
}

/// Rails writes tags in brackets, Fluentd its tag between tabs, and syslog `@cee:`.
fn is_tag(before: &str) -> bool {
    let tag = before.trim_end();
    tag.is_empty()
        || tag == "@cee:"
        || tag.split(' ').all(|tag| tag.starts_with('[') && tag.ends_with(']'))
        || before.ends_with('\t') && tag.contains('.') && !tag.contains(' ')
}

impl<'t> Entry<'t> {
    /// Takes a line that has this head.
    pub(crate) fn take_message(
        &mut self,
        text: &'t str,
        head: Head<'t>,
        source: &SourceReading,
        times: &TimestampParser<'_>,
        budget: &mut DecodeBudget,
    ) -> Result<(), DecodeError> {
        let (has_level, is_name_last) =
            (head.level.is_some(), head.shape.tokens().last() == Some(&Token::Name));
        // Among sentences, a message that is an object is only quoted.
        let is_quoted = head.is_of_layout && source.format.parts.message_key.is_none();
        let end = self.take_head(text, head, times);
        let message = &text[end..];
        let tail = if end > 0 { tail(message, budget)? } else { trailing_object(message, budget)? };
        // A message of one word looks like a logger: at the end, and in the columns of zap.
        let may_be_text = message.is_empty() || text[..end].ends_with('\t');
        let name = (is_name_last && may_be_text).then_some(self.fields.len().saturating_sub(1));
        let has_text = match tail {
            Some(tail) => self.take_tail(message, tail, (has_level, is_quoted), source, times),
            None => {
                self.set_text(unquoted(message));
                !message.is_empty()
            }
        };
        if let Some(at) = name.filter(|at| !has_text && *at < self.fields.len())
            && let Field { key, value: FieldValue::Text(name), .. } = &self.fields[at]
            && key == "logger"
        {
            self.set_text(name.clone());
            self.fields.remove(at);
        }
        Ok(())
    }

    /// Offers what a head says, and returns where the message begins.
    fn take_head(&mut self, line: &str, head: Head<'t>, times: &TimestampParser<'_>) -> usize {
        let is_complete = head.is_complete();
        let evidence = |is_sure: bool| {
            if is_sure || head.is_of_layout { Evidence::Form } else { Evidence::Guess }
        };
        // `14:30:00 is the new time`
        let is_clock = head.time.is_some_and(|time| time.as_bytes().get(2) == Some(&b':'));
        if is_clock && self.time.is_some() && evidence(is_complete) == Evidence::Guess {
            return 0;
        }
        let time =
            head.time.and_then(|text| times.leading_behind(&line[..line.len() - text.len()], text));
        let time = time.map(|leading| leading.time);

        // A stated time wins. That of the line is still a part of its head, if it is the same
        // moment or if the other lines have one too.
        let of_time = evidence(is_complete);
        let stated = self.time.filter(|_| self.grounds.time == Evidence::Stated);
        let is_of_head = |(stated, time)| of_time == Evidence::Form || agrees(stated, time);
        let has_time = stated.zip(time).is_some_and(is_of_head)
            || time.is_some_and(|time| self.offer_time(time, of_time));
        let Some(level) = head.level else {
            // A time that is not the record's is the first word of its message.
            if !has_time && !(head.is_of_layout && head.time.is_none()) {
                return 0;
            }
            let _ = head.service.map(|name| self.offer_service(name.into(), of_time));
            self.add_fields(head.fields);
            return head.end;
        };
        let evidence = evidence(head.shape.tokens().len() > 1);
        let severity = level.severity;
        let has_level = self.offer_level(level, evidence)
            || self.level.as_ref().is_some_and(|known| known.severity == severity);
        if !has_level && !has_time && evidence == Evidence::Guess {
            return 0;
        }
        if let Some(service) = head.service {
            self.offer_service(Cow::Borrowed(service), evidence);
        }
        self.add_fields(head.fields);
        head.end
    }

    /// Takes a message that ends with fields, and returns whether it has a text.
    fn take_tail(
        &mut self,
        message: &'t str,
        tail: MessageTail<'t>,
        (has_level, is_quoted): (bool, bool),
        source: &SourceReading,
        times: &TimestampParser<'_>,
    ) -> bool {
        let MessageTail { before, fields, is_object, is_whole } = tail;
        if is_whole && (!has_level || before.is_empty() && !is_quoted) {
            let gaps = Weight {
                time: Evidence::Guess,
                level: Evidence::Default,
                service: None,
                ..Weight::LINE
            };
            let keys = SourceKeys { named: Some(&source.named_keys), ..SourceKeys::default() };
            // The time of a process manager may be that of a zone that nobody names.
            self.note_zone(times);
            let has_better_time =
                self.grounds.is_zone_assumed && source.format.parts.time_key.is_some();
            let own = if has_better_time { Weight::LINE } else { Weight::WITHIN };
            let weight = if has_level { gaps } else { own };
            self.take_fields(fields, Weight { keys, ..weight }, times);
            let has_text = self.body.is_some();
            if !has_text {
                self.set_text(message);
            }
            return has_text;
        }
        if let Some(level) = stated_level(&fields).filter(|_| !is_object && !has_level) {
            self.offer_level(level, Evidence::Guess);
        }
        // "joined cluster: node=web1" and "listening on port=80" say something only with fields.
        let ends_open = || before.rsplit_once(' ').is_some_and(|(_, it)| OPEN_WORDS.contains(&it));
        let is_open = before.is_empty() || before.ends_with([':', '=', '(']) || ends_open();
        self.set_text(if is_open { message } else { unquoted(before) });
        self.add_fields(fields);
        !before.is_empty()
    }
}

/// klog puts its message in quotes.
fn unquoted(message: &str) -> &str {
    message
        .strip_prefix('"')
        .and_then(|inner| inner.strip_suffix('"'))
        .filter(|inner| !inner.contains('"'))
        .unwrap_or(message)
}
