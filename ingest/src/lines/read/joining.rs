//! Decides whether a line begins a record, by the evidence of [`join`] and by its format.

use needle_storage::model::UnixNanos;

use super::input_reader::{Around, Decision, InputReader};
use super::records::Record;
use crate::decode::{DecodeBudget, DecodeError};
use crate::ids::{FoundIds, KeyKind};
use crate::lines::envelope::carrier::Carrier;
use crate::lines::envelope::opening::BARE_SOURCE;
use crate::lines::envelope::parts;
use crate::lines::fields::Field;
use crate::lines::fields::entry::{self, Level};
use crate::lines::fields::evidence::Evidence;
use crate::lines::fields::kind::Kind;
use crate::lines::fields::request_text::RequestText;
use crate::lines::fields::unordered::SOURCE_HASHER;
use crate::lines::format::text::{Parsed, TextReader};
use crate::lines::head::{self, Head};
use crate::lines::multiline::gaps::{MESSAGE_GAP_MAX_NS, TRACE_GAP_MAX_NS, is_at_once, is_within};
use crate::lines::multiline::join::{self, Stage, Tagged, Tail};
use crate::lines::multiline::open_end::OpenEnd;
use crate::lines::split::input::Framing;
use crate::open_records::EarlierPart;
use crate::timestamps::lacks_year;

impl<'t> InputReader<'_, '_, 't> {
    /// The open record of a line's source, if its envelope covers that of the line.
    pub(crate) fn record_before(&mut self, around: &Around<'_>) -> Option<&mut Record<'t>> {
        let input = self.input;
        let next = input.message(around.lines.first.number);
        let covers = |record: &&mut Record<'_>| {
            let own = input.message(record.lines.first.number);
            record.open.is_some_and(|open| has_no_other_level(around, open.severity))
                && (input.framing == Framing::Body || own.covers(next))
        };
        self.open(around.source).filter(covers)
    }

    /// The key of a source among those of all requests. Only a client that names its stream tells
    /// who wrote the bare lines of a body.
    pub(crate) fn key_among_requests(&self, source: usize) -> Option<u64> {
        let own = self.sources[source].key;
        let is_named = self.input.framing == Framing::Messages
            || own != BARE_SOURCE
            || self.request.options.is_stream;
        let client = self.request.client.filter(|_| is_named)?;
        Some(SOURCE_HASHER.hash_one((client, self.input.key, own)))
    }

    /// The record of an earlier request that the first text of a source goes on with.
    pub(crate) fn earlier_part(&mut self, around: &Around<'_>, text: &str) -> Option<EarlierPart> {
        let place = self.place_of(around.lines.first);

        // An older reader may have seen several sources here, and noted a part for each.
        if self.sources[around.source].has_text && self.request.noted.is_empty() {
            return None;
        }
        let Some(source) = self.key_among_requests(around.source) else {
            return self.request.noted.remove(&place);
        };

        let goes_on = |earlier: &EarlierPart| {
            let end = earlier.end;
            let stamp = end.stamp.map(UnixNanos);
            if end.is_cut && parts::goes_on(stamp, around.entry.time, text, self.times) {
                return true;
            }
            if join::detail_of(&earlier.head, text).is_some() || join::awaits_level(earlier, text) {
                return true;
            }
            let is_part = match Tagged::of(text) {
                Some(tagged) => earlier.has_id(tagged.id) && tagged.continues(end.tail),
                None => {
                    let may_begin_trace = end.takes_plain && !end.tail.is_trace();
                    join::continues(end.tail, text)
                        || may_begin_trace && join::names_error(text)
                        || self.is_plain_part(around, text, earlier)
                }
            };
            is_part
                && stamp.zip(around.entry.time).is_none_or(|(last, next)| last <= next)
                && self.may_follow(around, text, end.tail, stamp)
                && has_no_other_level(around, end.envelope_severity)
                && !join::is_padded(text)
                && !join::begins_next_trace(earlier.first_line(), end.tail, text)
        };
        let earlier =
            self.request.decoder.open_records.of(source, self.times.arrival(), goes_on)?;
        if head::guess(text, self.times).is_complete() {
            return None;
        }
        self.request.continued.push((place, earlier.clone()));
        Some(earlier)
    }

    /// Whether a line without any mark was written at once with a message of an earlier request.
    fn is_plain_part(&self, around: &Around<'_>, text: &str, earlier: &EarlierPart) -> bool {
        /// Each part has a copy of the text before it.
        const EARLIER_BYTES_MAX: usize = 16 << 10;
        let (decoder, format) = (self.request.decoder, &around.reading.format);
        let stamps = [earlier.end.stamp.map(UnixNanos), around.entry.time];
        let may_follow = earlier.end.takes_plain
            && format.has_heads()
            && !around.opened.of_records
            && earlier.text.len() < EARLIER_BYTES_MAX
            && matches!(stamps, [last @ Some(_), next @ Some(_)] if is_at_once(last, next));
        if !may_follow || format.describes_lines() {
            return false;
        }

        let budget = &mut DecodeBudget::new(&decoder.settings, text.len());
        let (times, source) = (self.times, &*around.reading);
        let parsed = TextReader { times, budget, source, last_access: &mut 0 }.parse(text);
        let Ok(Parsed::Message(head)) = parsed else { return false };
        let mut found = FoundIds::default();
        decoder.ids.text(text, &mut found);
        head.time.is_none()
            && !join::is_own(text, Some(&head), earlier.first_line())
            && found.named().all(|id| earlier.has_id(&id))
    }

    /// Whether its envelope lets a line join a record that has this tail and this last stamp.
    pub(crate) fn may_follow(
        &self,
        around: &Around<'_>,
        text: &str,
        tail: Tail,
        stamp: Option<UnixNanos>,
    ) -> bool {
        let input = self.input;
        let number = around.lines.first.number;
        let is_inside = || match Tagged::of(text) {
            Some(tagged) => tagged.continues(tail),
            None => tail.has_inside(text),
        };

        let following = (number..input.ends.len()).map(|index| input.line(index));
        let is_in_trace = || is_inside() || join::is_in_trace(text, following.clone());

        // An event is complete, unless it is a line of a stack trace.
        if input.message(number).is_event && !is_in_trace()
            || tail.stage == Stage::Complete && !join::is_indented(text)
        {
            return false;
        }

        // The later a line comes, the more evidence it needs. But a collector reads the lines of a
        // file when it has time.
        let time = around.entry.time;
        let is_read_later = around.entry.grounds.time == Evidence::Default;
        let has_mark = || join::continues(tail, text) || join::names_error(text) || is_in_trace();
        is_at_once(stamp, time)
            || is_within(stamp, time, MESSAGE_GAP_MAX_NS) && has_mark()
            || is_within(stamp, time, TRACE_GAP_MAX_NS) && (is_read_later || is_inside())
    }

    /// Whether a blank line is no record. An empty message of a protocol is one, unless it stands
    /// between the lines of a file or of a stack trace.
    pub(crate) fn is_gap(&mut self, around: &Around<'_>) -> bool {
        let input = self.input;
        let number = around.lines.first.number;
        let message = input.message(number);
        let of_records = around.opened.of_records;
        if input.framing == Framing::Body || message.carrier == Some(Carrier::Docker) {
            return !of_records;
        }

        let names_file = message.kind == Kind::Body && !message.is_event;
        let is_of_file = (names_file
            || message.may_be_late
            || message.carrier.is_some()
            || around.opened.inner > 0)
            && message.whole.is_none()
            && !of_records;
        if self.sources[around.source].record.is_none() {
            return is_of_file
                && input.messages.get(number).is_some_and(|next| next.covers(message));
        }
        let has_heads = around.reading.format.has_heads();
        let open = self.record_before(around).and_then(|record| record.open);
        let has_trace = |tail: Tail| tail.is_trace() || tail.stage == Stage::Thrown;
        open.is_some_and(|open| is_of_file || has_heads || has_trace(open.tail))
    }

    /// Whether an object looks as if it is printed within the message of the open record.
    pub(crate) fn is_dumped(&mut self, around: &Around<'_>, fields: &[Field<'_>]) -> bool {
        let input = self.input;
        let first = around.lines.first;
        let has_heads = around.reading.format.has_heads();
        let Some(record) = self.record_before(around).filter(|it| !it.is_object) else {
            return false;
        };
        let text = &input.text[first.inner..first.end];
        if text.is_empty() || first.is_cut || input.message(first.number).kind == Kind::Object {
            return false;
        }
        if let Some(first_line) = around.reading.format.first_line.as_ref() {
            return !first_line.is_match(text);
        }
        let before = input.text[..first.start].trim_end_matches([' ', '\t']);
        let is_indented =
            join::is_indented(text) || before.len() < first.start && before.ends_with('\n');
        let has_lines =
            !around.lines.more.is_empty() || input.framing == Framing::Body && text.contains('\n');
        let is_announced = || {
            let last = record.lines.last();
            input.text[..last.end].ends_with(':') && !entry::is_record(fields)
        };
        has_heads
            && record.open.is_some_and(|open| {
                open.plain_lines_left > 0
                    && is_within(open.time, around.entry.time, TRACE_GAP_MAX_NS)
            })
            && (is_indented || has_lines || is_announced())
    }

    /// Decides whether a line of text begins a record.
    pub(crate) fn decide<'x>(
        &mut self,
        around: &Around<'t>,
        text: &'x str,
    ) -> Result<Decision<'x>, DecodeError> {
        let input = self.input;
        let source = around.source;
        let Some((record, mut open)) =
            self.record_before(around).and_then(|it| Some((&*it, it.open?)))
        else {
            return self.texts(source, &around.reading).parse(text).map(Decision::Begin);
        };
        let first = &input.text[record.lines.first.inner..record.lines.first.end];
        let record_time = record.entry.time;

        // The start of a continuation is in its earlier part.
        let earlier = record.earlier.as_deref();
        let has_id = |id: &str| first.contains(id) || earlier.is_some_and(|it| it.has_id(id));
        let tagged = Tagged::of(text).filter(|tagged| has_id(tagged.id));
        let start = earlier.map_or(first, EarlierPart::first_line);
        let is_next_trace = join::begins_next_trace(start, open.tail, text);

        // A line format of the settings decides alone.
        let first_line = around.reading.format.first_line.as_ref();
        if first_line.is_some_and(|first_line| !first_line.is_match(text)) {
            return Ok(Decision::Join(text));
        }
        if first_line.is_some() || !is_within(open.time, around.entry.time, TRACE_GAP_MAX_NS) {
            return self.texts(source, &around.reading).parse(text).map(Decision::Begin);
        }

        // A line that repeats the head or the id of the record joins without them.
        if let Some(part) = join::detail_of(earlier.map_or(first, |it| &it.head), text) {
            return Ok(Decision::Join(part));
        }
        let head = open.names_end.and_then(|bytes| first.get(..bytes));
        let message = head.and_then(|head| text.strip_prefix(head));
        if let Some(part) = message.and_then(|message| open.repeated.next(open.tail, message)) {
            if let Some(record) = self.open(source) {
                record.open = Some(open);
            }
            return Ok(Decision::Join(part));
        }
        if let Some(tagged) = tagged.filter(|tagged| tagged.continues(open.tail)) {
            return Ok(Decision::Join(tagged.text));
        }

        // A frame needs no parsing. Any other line may be a record of its own.
        if join::is_indented(text) && join::is_of_stack(text) {
            return Ok(Decision::Join(text));
        }
        let parsed = self.texts(source, &around.reading).parse(text)?;
        if let Parsed::Message(head) = &parsed
            && let Some(part) = self.part_behind_head(source, text, head)
        {
            return Ok(Decision::Join(part));
        }
        if !parsed.is_record()
            && let Some(head) = self
                .head_of_other_logger(text, record_time)
                .or_else(|| self.head_in_column(text, first))
        {
            return Ok(Decision::Begin(Parsed::Message(head)));
        }
        if is_next_trace || !self.may_follow(around, text, open.tail, open.time) {
            return Ok(Decision::Begin(parsed));
        }
        if let Some(message) = self.take_level(source, text) {
            return Ok(Decision::Join(message));
        }
        let is_part = self.is_part(around, text, &parsed);
        Ok(if is_part { Decision::Join(text) } else { Decision::Begin(parsed) })
    }

    /// The message of a line, if it goes on with the stack trace of the open record. Rails before
    /// 6.0 logs the exception and its frames one by one, so each has a head with another time
    /// (`log_error` in actionpack's debug_exceptions.rb).
    fn part_behind_head<'x>(
        &mut self,
        source: usize,
        text: &'x str,
        head: &Head<'_>,
    ) -> Option<&'x str> {
        let severity = head.level.as_ref()?.severity;
        let (input, times) = (self.input, self.times);
        let record = self.open(source).filter(|_| severity.is_error())?;
        let message = join::untagged(text, head.end).trim_end();
        let is_alike = record.entry.level.as_ref()?.severity == severity;
        if !is_alike || !record.open?.tail.takes_behind_head(message) {
            return None;
        }

        let first = &input.text[record.lines.first.inner..record.lines.first.end];
        let tag = text.match_indices('[').find_map(|(at, _)| Tagged::of(&text[at..]));
        let has_its_id = tag.map(|it| it.id).or(head.id).is_none_or(|id| first.contains(id));
        let time = times.leading(head.time.filter(|time| has_year(time))?)?.time;
        (has_its_id && is_at_once(record.entry.time, Some(time))).then_some(message)
    }

    /// Whether a line that is no frame of a stack trace belongs to the open record.
    fn is_part(&mut self, around: &Around<'t>, text: &str, parsed: &Parsed<'_>) -> bool {
        let Around { source, opened, entry, reading, .. } = around;
        let format = &reading.format;
        let is_timed = format.is_timed()
            || format.describes_lines() && format.stated.joins_plain_lines.is_none();
        let has_heads = is_timed || format.has_heads();
        let input = self.input;
        let Some((record, open)) = self.open(*source).and_then(|it| Some((&*it, it.open?))) else {
            return false;
        };
        // A guessed year shows no other day.
        let first = &input.text[record.lines.first.inner..record.lines.first.end];
        let record_time = record.entry.time;
        let dated_time = || record_time.filter(|_| lacks_year(first) != Some(true));
        let head = if let Parsed::Message(head) = parsed { Some(head) } else { None };
        let has_level = head.is_some_and(|head| head.level.is_some());
        // A few lines give no layout.
        let is_of_logger =
            format.is_of_logger() || format.layouts.is_empty() && open.names_end.is_some();

        // Below a record without an envelope, the time of one is the line's own.
        let has_own_time = entry.time.is_some() && open.time.is_none();
        if has_own_time || self.is_id_header(text) {
            return false;
        }

        if join::is_indented(text) {
            // sudo pads the name of its user, and each of its lines is of another process.
            return (!opened.lacks_process
                || has_heads
                || open.tail.is_trace()
                || !text.starts_with(' '))
                && !is_padded_record(text, parsed, &open, is_timed)
                && (open.names_end.is_some() && !open.tail.is_indented()
                    || join::continues(open.tail, text));
        }

        // The syntax of a stack trace counts more than a level, and less than a time.
        if parsed.is_record() && !head.is_some_and(|it| self.is_quoted(it, &open, dated_time)) {
            return false;
        }
        if has_level && open.tail.takes(text) || !has_level && join::continues(open.tail, text) {
            return true;
        }

        // Where records have heads, a line without one is a part of a message.
        has_heads && (!opened.of_records || is_of_logger) && self.takes_plain(*source, text, head)
    }

    /// Whether the time at the start of a line is what the open record speaks about, as in the rows
    /// of a table: the line lacks the level that the record has, and its time is of another day.
    fn is_quoted(
        &self,
        head: &Head<'_>,
        open: &OpenEnd,
        record_time: impl Fn() -> Option<UnixNanos>,
    ) -> bool {
        const DAY_NS: u64 = 86_400_000_000_000;
        let time = || Some(self.times.leading(head.time.filter(|text| has_year(text))?)?.time);
        open.names_end.is_some()
            && head.level.is_none()
            && !is_within(record_time(), time(), DAY_NS)
    }

    /// The head of `worker: 2026/12/20 10:05:02 job failed`. A time behind one word is in doubt,
    /// unless it goes on from the time of the record before it.
    fn head_of_other_logger<'x>(&self, text: &'x str, last: Option<UnixNanos>) -> Option<Head<'x>> {
        const HOUR_NS: u64 = 3_600_000_000_000;
        let last = last?;
        let (_, rest) = text.split_once(' ')?;
        // Redis writes `1:signal-handler (1714024483) Received SIGTERM`, at any later time.
        let enclosed = rest.strip_prefix('(');
        self.times.end_of_time(enclosed.unwrap_or(rest)).filter(|_| !join::is_indented(text))?;
        let head = head::guess(text, self.times);
        let time = self.times.leading(head.time.filter(|text| has_year(text))?)?.time;
        let is_next =
            time.0.checked_sub(last.0).is_some_and(|later| later <= HOUR_NS || enclosed.is_some());
        (is_next && text[head.end..].starts_with(char::is_alphabetic)).then_some(head)
    }

    /// The head of `DISK 1796129202 ...` below `- 1796119200 ...`: both have a label before the
    /// same kind of time.
    fn head_in_column<'x>(&self, text: &'x str, first: &str) -> Option<Head<'x>> {
        let time_bytes = |line: &str| {
            let (label, rest) = line.split_once(' ')?;
            let is_label = !label.is_empty() && !label.contains(|c: char| c.is_ascii_digit());
            self.times.end_of_time(rest).filter(|_| is_label && Level::of_word(label).is_none())
        };
        let is_aligned = time_bytes(text)? == time_bytes(first)?;
        is_aligned.then(|| head::guess(text, self.times)).filter(|head| head.time.is_some())
    }

    /// `java.util.logging` writes the place in the program on the first line, and the level and the
    /// message on the second. Returns that message.
    fn take_level<'x>(&mut self, source: usize, text: &'x str) -> Option<&'x str> {
        let Record { entry, .. } = self.open(source)?;
        let may_lack_level = entry.grounds.level <= Evidence::Guess && entry.time.is_some();
        let place =
            entry.text().filter(|place| may_lack_level && join::announces_level(place, text))?;
        let (word, message) = text.split_once(": ")?;
        let level =
            Level { severity: Level::of_word(word)?.severity, text: word.to_owned().into() };
        let keys = ["logger", "code.function.name"];
        let names = keys.into_iter().zip(place.split(' ').map(str::to_owned));
        let names = Vec::from_iter(names.map(|(key, name)| Field::text(key, name)));
        entry.offer_level(level, Evidence::Form);
        entry.add_fields(names);
        entry.set_text("");
        Some(message)
    }

    /// Whether the open record takes a line that has no time, and counts the line if it does.
    fn takes_plain(&mut self, source: usize, text: &str, head: Option<&Head<'_>>) -> bool {
        /// The ids of a record stand within so many bytes of its start.
        const START_BYTES: usize = 1_024;
        let input = self.input;
        let finder = &self.request.decoder.ids;
        let Some(record) = self.open(source) else { return false };
        let last = record.lines.last();
        let end = if last.start == last.inner { last.end } else { record.lines.first.end };
        let sent = &input.text[record.lines.first.inner..end];
        let start = &sent[..sent.floor_char_boundary(START_BYTES)];
        if record.open.is_none_or(|open| open.plain_lines_left == 0)
            || join::is_own(text, head, start)
        {
            return false;
        }
        let mut found = FoundIds::default();
        finder.text(text, &mut found);
        if found.named().any(|id| !start.contains(&*id)) {
            return false;
        }
        if let Some(open) = &mut record.open {
            open.plain_lines_left -= 1;
        }
        true
    }

    /// `X-Request-Id: 7f3a`, alone on its line.
    pub(crate) fn is_id_header(&self, text: &str) -> bool {
        let Some((name, value)) = text.split_once(':').filter(|_| !join::is_indented(text)) else {
            return false;
        };
        let value = value.trim();
        matches!(self.request.decoder.ids.kind_of(name), Some(KeyKind::Request(_)))
            && !value.is_empty()
            && !value.contains(char::is_whitespace)
    }
}

/// Whether the envelope of a line has this level, or none.
fn has_no_other_level(around: &Around<'_>, severity: u8) -> bool {
    around.entry.level.as_ref().is_none_or(|level| level.severity.0 == severity)
}

/// Reading a time without a year moves the place of those that follow, so no trial reads one.
fn has_year(time: &str) -> bool {
    lacks_year(time) == Some(false)
}

/// Whether the blanks before a line are the padding of a logger's first column.
fn is_padded_record(text: &str, parsed: &Parsed<'_>, open: &OpenEnd, is_timed: bool) -> bool {
    // ` 9:05:01`: a day or an hour that is filled with a blank.
    let is_filled = matches!(text.as_bytes(), [b' ', b'0'..=b'9', ..]);
    match parsed {
        Parsed::Configured(_) => true,
        Parsed::Message(head) if head.time.is_some() => {
            is_filled || join::is_padded(text) || head.is_aligned_with(open.level_at)
        }
        // Where records have a time, a line without one is none.
        Parsed::Message(head) => {
            let is_first = head.level_at.0 == text.len() - text.trim_start().len();
            let is_aligned = !is_first && head.is_aligned_with(open.level_at);
            let is_request = || text.strip_prefix(' ').is_some_and(RequestText::begins);
            !is_timed && (join::is_padded(text) || is_aligned || is_request())
        }
        _ => false,
    }
}
