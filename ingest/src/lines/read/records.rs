//! Holds a record while lines may be joined to it, and makes its row.

use std::borrow::Cow;
use std::rc::Rc;

use needle_storage::model::colours::without_colours;
use needle_storage::model::{
    AttributesBuilder, ENVELOPE_SUFFIX, ORIGINAL_KEY, SENDER_KEY, Severity, UnixNanos, ValueKind,
};

use super::reader::LineReader;
use crate::line_formats::SourceCounts;
use crate::lines::envelope::pod_names::PodNames;
use crate::lines::envelope::sender::keep_stated_names;
use crate::lines::fields::entry::{Entry, Level};
use crate::lines::fields::evidence::Evidence;
use crate::lines::fields::kind::Kind;
use crate::lines::fields::roles::RoleValues;
use crate::lines::fields::service_keys::UNKNOWN_SERVICE;
use crate::lines::fields::{Field, have_conflict, rename_conflicts};
use crate::lines::format::source_reading::SourceReading;
use crate::lines::multiline::join::{self, Tagged};
use crate::lines::multiline::open_end::{OpenEnd, PLAIN_LINES_MAX};
use crate::lines::rows::{RawLog, ReadLog};
use crate::lines::split::input::{Framing, Input};
use crate::lines::split::messages::Message;
use crate::lines::split::piece::{Line, Lines};
use crate::open_records::{EarlierPart, OpenRow};

/// A record with its lines.
#[derive(Debug)]
pub(crate) struct Record<'t> {
    /// What its envelopes and its line say. The fields are those of the line.
    pub(crate) entry: Entry<'t>,
    /// The fields of the envelopes that are text.
    pub(crate) envelope: Vec<Field<'t>>,
    /// The service that its envelopes or its request name.
    pub(crate) sender: Option<Cow<'t, str>>,
    pub(crate) lines: Lines,
    /// Whether it begins with an object or a row.
    pub(crate) is_object: bool,
    /// Whether its message is only the lines below an object that has none.
    pub(crate) has_joined_message: bool,
    /// The text of a member of a list, which has no line.
    pub(crate) member: Option<String>,
    /// The line of the application, if its object only has it as a field.
    pub(crate) merged: Option<String>,
    /// The size of its lines.
    pub(crate) bytes: usize,
    pub(crate) first: FirstLine,
    /// Whether the format of its source or of its input has a zone.
    pub(crate) is_in_zone: bool,
    pub(crate) reading: Rc<SourceReading>,
    pub(crate) open: Option<OpenEnd>,
    /// The key of its source, if the next request may continue it.
    pub(crate) source: Option<u64>,
    /// The record of an earlier request that it continues.
    pub(crate) earlier: Option<Box<EarlierPart>>,
}

/// What the reader has found in the first line of a record.
#[derive(Debug, Default)]
pub(crate) struct FirstLine {
    /// The length of its head.
    pub(crate) head_bytes: usize,
    /// The request id in a column of that head.
    pub(crate) id: Option<String>,
    pub(crate) is_access: bool,
    /// Whether it is a text that fits no layout, although the source has some or it has a head.
    pub(crate) is_odd: bool,
}

impl<'t> Record<'t> {
    /// A record that has only what its envelopes say.
    pub(crate) fn new(
        mut entry: Entry<'t>,
        lines: Lines,
        input: &Input<'_>,
        reading: Rc<SourceReading>,
    ) -> Record<'t> {
        let bytes = match input.framing {
            Framing::Body => lines.bytes(),
            Framing::Messages => input.message(lines.first.number).bytes,
        };
        Record {
            envelope: std::mem::take(&mut entry.fields),
            sender: entry.sender(),
            open: Some(OpenEnd::of(&entry)),
            entry,
            lines,
            is_object: false,
            has_joined_message: false,
            member: None,
            merged: None,
            bytes,
            first: FirstLine::default(),
            is_in_zone: false,
            reading,
            source: None,
            earlier: None,
        }
    }

    /// Makes it a continuation, whose first line has this text.
    pub(crate) fn continue_from(
        &mut self,
        mut earlier: EarlierPart,
        text: Cow<'t, str>,
        is_cut: bool,
    ) {
        self.entry.level = None;
        let mut own = Tagged::of(&text).map(|it| it.text).or(join::detail_of(&earlier.head, &text));
        if let Some((word, message)) =
            text.split_once(": ").filter(|_| join::awaits_level(&earlier, &text))
        {
            let level =
                |it: Level<'_>| Level { severity: it.severity, text: word.to_owned().into() };
            (self.entry.level, own) = (Level::of_word(word).map(level), Some(message));
            earlier.text.clear();
        }
        let text = own.map(str::to_owned).map_or(text, Cow::Owned);
        let tail = earlier.end.tail.after(&text);
        self.open = self.open.map(|open| OpenEnd {
            tail,
            is_cut,
            plain_lines_left: PLAIN_LINES_MAX,
            ..open
        });
        self.entry.time = Some(UnixNanos(earlier.time));
        self.entry.service = Some(earlier.service.clone().into());
        self.entry.set_text(text);
        self.earlier = Some(Box::new(earlier));
    }

    /// Makes it the last part of a line that a runtime has cut. It was read from the whole line.
    pub(crate) fn complete(&mut self, earlier: EarlierPart, line: String) {
        self.entry.time = Some(UnixNanos(earlier.time));
        self.entry.level.take_if(|_| !earlier.level.is_empty());
        self.first.head_bytes = 0;
        self.open.iter_mut().for_each(|open| open.names_end = None);
        self.merged = Some(line);
        self.earlier = Some(Box::new(earlier));
    }

    /// Gives a text the time of a record beside it, which is closer than that of an import.
    pub(crate) fn take_time_near(&mut self, time: UnixNanos) {
        if !self.is_object {
            self.entry.time = Some(time);
            self.entry.grounds.time = Evidence::Guess;
        }
    }

    /// Whether it has only the further lines of a record of an earlier request.
    fn is_rest(&self) -> bool {
        self.earlier.is_some() && self.merged.is_none()
    }

    pub(crate) fn is_empty_line(&self) -> bool {
        let first = self.lines.first;
        !self.is_object && first.inner == first.end
    }

    /// Joins lines, and adds `text` to the message.
    pub(crate) fn join(&mut self, lines: Lines, text: &str) {
        self.has_joined_message |= self.entry.text().is_none();
        self.bytes += 1 + lines.bytes();
        self.lines.more.extend(lines.iter());
        let (kind, message) = self.entry.body.get_or_insert((ValueKind::String, Cow::Borrowed("")));
        *kind = ValueKind::String;
        if !text.is_empty() {
            // .NET's console logger indents the message below its head.
            let is_first =
                message.is_empty() && self.first.head_bytes > 0 && !join::is_of_stack(text);
            let text = if is_first { text.trim_start() } else { text };
            let separator = if message.is_empty() { "" } else { "\n" };
            message.to_mut().extend([separator, text]);
        }
    }

    /// Puts together the text that `text_of` gives for each line. Lines that follow each other in
    /// the input keep what is between them.
    fn text<'i>(
        &self,
        input: &'i Input<'_>,
        text_of: impl Fn(Line, &'i Message<'_>) -> Cow<'i, str>,
    ) -> Cow<'i, str> {
        let first = self.lines.first;
        let mut text = text_of(first, input.message(first.number));
        let mut end = first.end;
        for line in &self.lines.more {
            let between = input.text.get(end..line.start).filter(|it| it.trim_start().is_empty());
            let between = if line.is_next_part { "" } else { between.unwrap_or("\n") };
            // A message may end with a line break of its own.
            let between =
                between.strip_prefix('\n').filter(|_| text.ends_with('\n')).unwrap_or(between);
            text.to_mut().extend([between, &text_of(*line, input.message(line.number))]);
            end = line.end;
        }
        text
    }

    /// Its lines as they were sent, with all that was around them.
    fn sent<'i>(&self, input: &'i Input<'_>) -> Cow<'i, str> {
        self.text(input, |line, message| match &message.sent {
            Some(sent) => Cow::Borrowed(&**sent),
            None => input.written(line.first_byte()..line.end),
        })
    }

    /// Whether its lines were sent without anything around them.
    fn is_bare(&self, message: &Message<'_>) -> bool {
        message.sent.is_none()
            && self.merged.is_none()
            && self.lines.iter().all(|line| line.inner == line.first_byte())
    }

    /// Whether its line has a field that readers would take for the line.
    fn has_own_original(&self) -> bool {
        self.entry.fields.iter().any(|field| field.key == ORIGINAL_KEY)
    }

    /// What the application wrote.
    fn app_line<'i>(&self, input: &'i Input<'_>) -> Cow<'i, str> {
        let is_doubtful = input.message(self.lines.first.number).whole.is_some();
        self.text(input, |line, message| match message.whole.as_deref().filter(|_| is_doubtful) {
            Some(whole) => Cow::Borrowed(whole),
            None => input.written(line.inner..line.end),
        })
    }

    /// The line that the record keeps. `sent` is the entry of Loki, or the body of OTLP.
    fn line<'r>(&'r self, input: &'r Input<'_>, sent: Option<&'r str>) -> Cow<'r, str> {
        let message = input.message(self.lines.first.number);
        let merged = self.merged.as_deref().filter(|_| self.lines.more.is_empty());
        let cut_start = self.earlier.as_ref().and_then(|it| it.cut_line.as_deref()).unwrap_or("");
        match (&self.member, sent) {
            (Some(member), _) => Cow::Borrowed(member.as_str()) + self.app_line(input),
            // A client of Loki has queries for the line that it pushed.
            (_, Some(sent)) if message.kind == Kind::Entry || self.is_bare(message) => sent.into(),
            _ => merged.map_or_else(|| Cow::from(cut_start) + self.app_line(input), Cow::Borrowed),
        }
    }

    /// Its lines as they stand in the body of a request, without colour codes.
    fn previewed(&self, input: &Input<'_>) -> String {
        let text_of = |line: Line| match &input.message(line.number).sent {
            Some(sent) => without_colours(sent),
            None => Cow::Borrowed(&input.text[line.start..line.end]),
        };
        match self.lines.iter().any(|line| line.is_cut) {
            true => Vec::from_iter(self.lines.iter().map(text_of)).join("\n"),
            false => self.text(input, |line, _| text_of(line).into_owned().into()).into_owned(),
        }
    }

    /// Stages the fields of its envelopes, of its line and of its request.
    fn push_fields(
        &mut self,
        message: &Message<'t>,
        of_request: &[Field<'_>],
        attributes: &mut AttributesBuilder,
    ) {
        // The address of a syslog client only stands in for its host.
        let has_host = || self.envelope.iter().any(|field| field.key == "host.name");
        let is_named = message.kind == Kind::Syslog && has_host();
        let outer = if is_named { &[] } else { message.entry.fields.as_slice() };
        let own = &mut self.entry.fields;
        for field in keep_stated_names([of_request, outer, &self.envelope], own) {
            field.push(attributes);
        }
        if have_conflict(&self.envelope, own) {
            rename_conflicts(&mut self.envelope, own, ENVELOPE_SUFFIX);
        }
        own.splice(..0, self.envelope.drain(..));
        let mut outer = Cow::Borrowed(outer);
        match message.kind {
            Kind::Body => {
                let mut sent = Vec::from_iter(outer.iter().map(|field| &field.key));
                sent.sort_unstable();
                own.retain(|field| sent.binary_search(&&field.key).is_err());
            }
            _ if !have_conflict(&outer, own) => {}
            Kind::Entry => rename_conflicts(own, &outer, "_extracted"),
            _ => rename_conflicts(outer.to_mut(), own, ENVELOPE_SUFFIX),
        }
        outer.iter().chain(own.iter()).chain(of_request).for_each(|field| field.push(attributes));
    }

    /// What shippers say about its container. `fields` are those of its object.
    pub(crate) fn pod(&self, input: &Input<'t>, fields: &[Field<'t>]) -> Option<PodNames<'t>> {
        let message = input.message(self.lines.first.number);
        if matches!(message.kind, Kind::Body | Kind::Syslog) {
            return message.known_pod.as_deref().cloned();
        }
        let mut pod = message.pod();
        // A line of syslog comes from the host in its header, whatever it says.
        let own = input.text.get(self.lines.first.first_byte()..);
        if !message.sent.as_deref().or(own).is_some_and(|sent| sent.starts_with('<')) {
            for layer in [&self.envelope, fields] {
                PodNames::add(&mut pod, layer, message.origin.pod());
            }
        }
        pod
    }

    /// Gives it the service that its sender states under any key, if it would have none.
    fn name_service(
        &mut self,
        pod: Option<&PodNames<'t>>,
        message: &Message<'_>,
        default: Option<&str>,
    ) {
        if self.entry.service.as_deref().or(default).is_some_and(|name| name != UNKNOWN_SERVICE) {
            return;
        }
        let of_pod = pod.and_then(|pod| pod.sender.clone()).filter(|name| name != UNKNOWN_SERVICE);
        let stated = || message.origin.sender().service(&message.entry.fields, pod).map(Cow::Owned);
        if let Some(service) = of_pod.or_else(stated) {
            self.entry.service = Some(service);
            self.sender = None;
        }
    }

    /// What it adds to the resource of its message.
    fn resource_names<'r>(
        &'r self,
        pod: Option<&'r PodNames<'_>>,
        message: &Message<'_>,
    ) -> Vec<(&'static str, &'r str)> {
        let of_pod = pod.and_then(|pod| pod.sender.as_deref());
        // The labels of a stream are outside of all objects.
        let is_labelled =
            message.kind == Kind::Entry && message.entry.grounds.service == Evidence::Stated;
        let sender = of_pod.filter(|_| !is_labelled).or(self.sender.as_deref());
        let sender = sender.filter(|sender| Some(*sender) != self.entry.service.as_deref());
        let names = pod.into_iter().flat_map(PodNames::names);
        names.chain(sender.map(|sender| (SENDER_KEY, sender))).collect()
    }
}

/// The lines of a message before its stack trace, if they are few.
fn first_lines(message: &str) -> &str {
    const LINES_MAX: usize = 4;
    let mut lines = message.split_inclusive('\n');
    let first = lines.next().map_or(0, str::len);
    let is_text = |line: &&str| !join::has_trace(line) && !join::names_error(line.trim_end());
    &message[..first + lines.take(LINES_MAX).take_while(is_text).map(str::len).sum::<usize>()]
}

impl LineReader<'_> {
    /// Stages the values that have a role in the record whose attributes are staged.
    pub(crate) fn stage_roles(
        &mut self,
        source: &SourceReading,
        text: &str,
        is_access: bool,
    ) -> RoleValues {
        let staged = self.rows.builder.staged_attributes();
        let values = source.role_keys.find(staged, first_lines(text), is_access);
        self.rows.stage_derived(&values.fields);
        values
    }

    /// Tells redaction which texts are the row of a table. `sent` are the original and the body of
    /// OTLP. Returns whether these are among them.
    fn note_row(
        &mut self,
        input: &Input<'_>,
        record: &Record<'_>,
        line: &str,
        sent: [Option<&str>; 2],
    ) -> bool {
        if !self.decoder.settings.policy.redaction.is_on() {
            return false;
        }
        let first = record.lines.first;
        let is_json = |text: &str| without_colours(text).trim_start().starts_with('{');
        let is_row = record.is_object
            && record.member.is_none()
            && !is_json(&input.text[first.inner..first.end]);
        // A row may carry the line of the record in a cell.
        let is_in_row = input.message(first.number).whole.is_some() && !is_json(line);
        let texts = sent.into_iter().flatten().filter(|_| is_row);
        let texts = texts.chain((is_row || is_in_row).then_some(line));
        self.rows.table_rows.extend(texts.map(str::to_owned));
        is_row
    }

    /// Appends the row of a record.
    pub(crate) fn append<'t>(&mut self, input: &Input<'t>, mut record: Record<'t>) {
        let first = record.lines.first;
        let message = input.message(first.number);
        let lacks_zone = record.entry.grounds.is_zone_assumed && !record.is_in_zone;
        self.without_zone += usize::from(lacks_zone);
        self.rows.identity.note_time(message.entry.time);
        self.rows.identity.note_time(record.open.and_then(|open| open.time));
        let pod = record.pod(input, &record.entry.fields);
        record.name_service(pod.as_ref(), message, self.default_service);
        self.rows.use_origin(&message.origin, &record.resource_names(pod.as_ref(), message));
        self.rows.builder.set_service(record.entry.service.as_deref().or(self.default_service));
        let attributes = self.rows.builder.attributes();
        record.push_fields(message, &self.options.attributes, attributes);
        let searched = match &record.first {
            _ if self.options.is_raw || record.is_rest() => "",
            FirstLine { is_access: true, .. } => &input.text[first.inner..first.end],
            _ => record.entry.text().unwrap_or_default(),
        };
        let mut roles = self.stage_roles(&record.reading, searched, record.first.is_access);
        roles.ids.extend(record.first.id.take().map(|id| (String::new(), id)));
        if roles.is_failed_outcome {
            record.entry.offer_level(Level::of(Severity::ERROR), Evidence::Guess);
        }

        let plain = record.text(input, |line, _| input.text[line.first_byte()..line.end].into());
        let sent = matches!(message.kind, Kind::Entry | Kind::Body).then(|| record.sent(input));
        let is_bare_object = record.is_object && first.inner == first.start;
        let original = match message.kind {
            Kind::Line | Kind::Object if is_bare_object && !record.has_joined_message => None,
            Kind::Entry => sent.as_deref(),
            Kind::Body => None,
            _ => record.member.is_none().then_some(&*plain),
        };
        let original = original.filter(|original| record.entry.text() != Some(original));
        let line = record.line(input, sent.as_deref());
        let body = sent.as_deref().filter(|_| message.kind == Kind::Body);
        // Only a line that is stored as it was sent has colour codes, and they may touch an id.
        let searched = if self.options.is_raw { without_colours(&plain) } else { (&*plain).into() };
        let searched = match record.merged.as_ref().filter(|_| record.earlier.is_some()) {
            Some(line) => format!("{line}\n{}", record.entry.text().unwrap_or_default()).into(),
            None => searched,
        };
        let implied = original.or(body.filter(|_| !record.has_own_original()));
        let is_row = self.note_row(input, &record, &line, [original, body]);
        let level = record.entry.level.as_ref();
        let mut raw = RawLog {
            time: record.entry.time.map_or(0, |time| time.0),
            severity_number: level.map_or(0, |level| level.severity.0.into()),
            severity_text: level.map_or("", |level| level.text()),
            body: record.entry.body.as_ref().map(|(kind, text)| (*kind, &**text)),
            bytes: record.bytes,
            format_ids: &roles.ids,
            read: Some(ReadLog {
                message: record.entry.text().unwrap_or_default(),
                searched: &searched,
                fields: record.is_object.then_some(&record.entry.fields),
                is_row,
                head: input
                    .text
                    .get(first.inner..first.inner + record.first.head_bytes)
                    .unwrap_or_default(),
                earlier: record.earlier.as_deref(),
                original,
                app_line: Some(&*line).filter(|line| implied != Some(line)),
            }),
            ..RawLog::default()
        };
        if let Some((otlp, body)) = message.otlp.as_ref().zip(body) {
            raw = otlp.row(raw, body, record.lines.more.is_empty());
        }
        let place = if input.framing == Framing::Body { first.number } else { message.place };
        let row = self.rows.builder.len();
        if !self.rows.append(place, &raw) {
            return;
        }
        record.reading.count(SourceCounts {
            records: 1,
            fitting: u64::from(!record.first.is_odd || !record.reading.format.has_layouts()),
            with_time: u64::from(record.entry.time.is_some()),
            without_zone: u64::from(lacks_zone),
            with_level: u64::from(level.is_some()),
            with_id: u64::from(self.rows.has_last_id),
        });
        // A stack trace goes on behind an empty line.
        let source = record.source.filter(|_| !plain.trim_start().is_empty());
        if let Some((source, end)) = source.zip(record.open) {
            let (earlier, is_whole) = (record.earlier.clone(), !record.is_rest());
            self.rows.open_rows.push(OpenRow { source, row, end: end.stored(), earlier, is_whole });
        }
        self.previewed.iter_mut().for_each(|previewed| previewed.push(record.previewed(input)));
    }
}
