//! Learns the layouts of text lines.
//!
//! Lines whose heads have the same shape are a *group*. A group whose head goes on behind that of a
//! larger one has taken the first word of a message, and is cut back. Then the heads grow.

use std::collections::BTreeMap;

use needle_storage::model::Severity;

use super::tokens::{CutLine, Token, shape_of};
use super::{growth, is_share, naming, prefixes};
use crate::decode::Decoder;
use crate::line_formats::{Layout, LearnedFormat, Part};
use crate::lines::format::text::{Parsed, TextReader};
use crate::lines::head::{self, groups};
use crate::lines::multiline::join::{self, Tail};
use crate::timestamps::TimestampParser;

/// A sample gives at most so many layouts.
const LAYOUTS_MAX: usize = 8;
/// So many lines show where a head ends.
const CLOSING_LINES_MIN: usize = 3;
/// Where so many records have a time, even a long text without one is a part of one.
const TIMED_LINES_SURE: usize = 8;
/// With fewer, a record has at most so many lines. A banner before other lines has more.
const LINES_PER_RECORD_MAX: usize = 12;

type Group<'t> = Vec<CutLine<'t>>;

/// The lines of a sample that may begin a record, and are no object, pairs or access line.
struct Starts<'t> {
    /// The largest first.
    groups: Vec<Group<'t>>,
    /// The number of those without a head.
    plain: usize,
    /// The number of those whose time is sure, with the access lines.
    timed: usize,
    /// Whether a head with a time stands before a message that may go on.
    has_long_message: bool,
}

/// Learns the prefix and the layouts, and whether lines without a head continue a record.
pub(super) fn learn(
    lines: &[&str],
    decoder: &Decoder,
    times: &TimestampParser<'_>,
    learned: &mut LearnedFormat,
) {
    let mut starts = Starts::of(lines, decoder, times);
    let of_head = || prefixes::of_head(starts.groups.first()?, times);
    if let Some(prefix) = prefixes::of_tag(lines, decoder, times).or_else(of_head) {
        let inner = lines.iter().map(|line| prefix.strip(line, times).map_or(*line, |it| it.1));
        starts = Starts::of(&Vec::from_iter(inner), decoder, times);
        learned.format.prefix = Some(format!("{prefix}{{message}}"));
    }

    let mut layouts: Vec<Layout> = Vec::new();
    for group in &starts.groups {
        let layout = naming::layout_of(group, times);
        let fits =
            |line: &CutLine<'_>| layout.read(line.line, times).is_some_and(|it| it.end == line.end);
        // A column of a larger group may have signs in some lines: `o.a.c.c.C.[Tomcat].[/]`.
        let covers = |known: &Layout| {
            let is_read = |it: &CutLine<'_>| {
                known.read(it.line, times).is_some_and(|head| head.end >= it.end)
            };
            known.has_level() == layout.has_level() && is_share(100, group, is_read)
        };
        let is_new = !layouts.iter().any(|it| naming::have_one_shape(it, &layout) || covers(it));
        if is_new
            && layouts.len() < LAYOUTS_MAX
            && is_share(50, group, fits)
            && !takes_words(&layout, group, &starts, times)
        {
            layouts.push(layout);
        }
    }
    if layouts.iter().any(|layout| layout.parts.contains(&Part::column("id", false))) {
        learned.guesses.push("layouts: only its values show that {id} is a request id".to_owned());
    }
    layouts.sort_by_key(Layout::rank);
    let texts = Vec::from_iter(layouts.iter().map(|layout| format!("{layout}{{message}}")));
    learned.format.layouts = Some(texts).filter(|texts| !texts.is_empty());
    learned.format.joins_plain_lines = starts.has_heads().then_some(true);
}

/// Whether a layout ends with a bare word, and so would take one of the messages of other groups.
fn takes_words(
    layout: &Layout,
    own: &Group<'_>,
    starts: &Starts<'_>,
    times: &TimestampParser<'_>,
) -> bool {
    let is_cut = |line: &&CutLine<'_>| {
        line.tokens.len() < own[0].tokens.len() && layout.read(line.line, times).is_some()
    };
    matches!(layout.parts[..], [.., Part::Column { .. }, Part::Blanks])
        && 9 * starts.groups.iter().flatten().filter(is_cut).count() > own.len()
}

impl<'t> Starts<'t> {
    fn of(lines: &[&'t str], decoder: &Decoder, times: &TimestampParser<'_>) -> Starts<'t> {
        let mut starts = Starts { groups: Vec::new(), plain: 0, timed: 0, has_long_message: false };
        let mut by_shape: BTreeMap<String, Group<'t>> = BTreeMap::new();
        let mut tail = Tail::default();
        let may_begin = |line: &&&str| {
            let is_inside = tail.is_trace() && join::continues(tail, line) || tail.takes_next;
            let is_part = join::continues_any_record(line) && !join::is_padded(line)
                || is_inside && head::guess(line, times).time.is_none();
            tail = if is_part { tail.after(line) } else { Tail::default().after(line) };
            !line.is_empty() && !is_part
        };
        for line in lines.iter().filter(may_begin).filter(|line| !line.starts_with('{')) {
            let guessed = head::guess(line, times);
            let has_time = guessed.time.is_some() && !guessed.is_time_doubtful;
            let is_trouble = guessed.level.as_ref().is_some_and(|it| it.severity >= Severity::WARN);
            starts.has_long_message |= has_time && guessed.end == line.len()
                || guessed.is_complete()
                    && (is_trouble || line.ends_with([':', ',', '(', '[', '{', '=', '\\']));

            let is_message = TextReader::with_defaults(decoder, times, line.len(), |texts| {
                matches!(texts.parse(line), Ok(Parsed::Message(_)))
            });
            match CutLine::of(line, times).filter(|_| is_message) {
                Some(cut) => by_shape.entry(shape_of(&cut.tokens)).or_default().push(cut),
                None if has_time => starts.timed += 1,
                None => starts.plain += usize::from(guessed.end == 0 || guessed.is_time_doubtful),
            }
        }

        let heads = by_shape.values().map(Vec::len).sum::<usize>();
        for group in cut_back(by_shape) {
            if !is_head(&group, heads, heads + starts.plain) {
                starts.plain += group.iter().filter(|line| !line.is_sure).count();
                continue;
            }
            let (is_sure, tokens) = (group[0].is_sure, group[0].tokens.len());
            let (has_time, lines) = (group[0].has(&Part::Time), group.len());
            let grown =
                if 4 * group.len() >= heads { growth::grow(group, times) } else { vec![group] };

            let timed = grown.iter().filter(|it| it[0].has(&Part::Time));
            starts.timed += if has_time { lines } else { timed.map(Vec::len).sum() };

            // The general rules read a few lines as well as a layout would.
            let is_news = |it: &Group<'_>| !is_sure || it[0].tokens.len() > tokens;
            let is_useful = heads >= CLOSING_LINES_MIN || grown.iter().any(is_news);
            starts.groups.extend(grown.into_iter().filter(|_| is_useful));
        }
        starts.groups.sort_by_key(|group| std::cmp::Reverse(group.len()));
        starts
    }

    /// Whether its records begin with a time, a level in brackets, or a level and a logger.
    fn has_heads(&self) -> bool {
        let are_most = |records: usize| self.plain <= LINES_PER_RECORD_MAX * records;
        let has_logger = |group: &&Group<'_>| {
            let is_value = |token: &&Token<'_>| !matches!(token.part, Part::Text(_));
            let values = Vec::from_iter(group[0].tokens.iter().filter(is_value).map(|it| &it.part));
            matches!(values[..], [Part::Level, Part::Column { .. }, ..])
                || matches!(values[..], [Part::Level]) && group[0].line.starts_with('[')
        };
        let with_logger = self.groups.iter().filter(has_logger).map(Vec::len).sum();
        self.timed >= TIMED_LINES_SURE
            || (self.timed >= 2 || self.has_long_message) && are_most(self.timed)
            || with_logger >= CLOSING_LINES_MIN && are_most(with_logger)
    }
}

/// Gives a group the lines of those that go on behind its head, if it has most of them all.
fn cut_back<'t>(mut by_shape: BTreeMap<String, Group<'t>>) -> Vec<Group<'t>> {
    let mut all = Vec::new();
    // A shape stands directly before those that begin with it.
    while let Some((shape, mut group)) = by_shape.pop_first() {
        let count = group[0].tokens.len();
        let longer = by_shape.iter().take_while(|(other, _)| other.starts_with(&shape));
        let has_level = group[0].has(&Part::Level);
        let longer = longer.filter(|(_, lines)| !is_optional(&lines[0].tokens[count..], has_level));
        let longer = Vec::from_iter(longer.map(|(other, lines)| (other.clone(), lines.len())));
        let others = longer.iter().map(|(_, lines)| lines).sum::<usize>();
        if group.len() + others >= CLOSING_LINES_MIN && 2 * group.len() >= 3 * others {
            for mut line in longer.iter().filter_map(|(it, _)| by_shape.remove(it)).flatten() {
                line.truncate(count);
                group.push(line);
            }
        }
        all.push(group);
    }
    all
}

/// Whether some tokens belong to a head although most lines lack them: its only level, or ids
/// or pairs in brackets.
fn is_optional(tokens: &[Token<'_>], has_level: bool) -> bool {
    let is_context = |pair: &[Token<'_>]| {
        let value = pair[1].value;
        pair[0].value == "[" && (groups::is_ids(value) || groups::pairs(value).is_some())
    };
    !has_level && tokens.iter().any(|token| token.part == Part::Level)
        || tokens.windows(2).any(is_context)
}

/// Tells heads from lines that happen to have a time or a level word. The sample has so many lines
/// with either, and so many that may begin a record.
fn is_head(group: &Group<'_>, heads: usize, lines: usize) -> bool {
    let first = &group[0];
    let Some(time) = first.tokens.iter().position(|token| token.part == Part::Time) else {
        return group.len() >= 2 && 5 * group.len() >= heads && first.has(&Part::Level);
    };
    // "at 08:00:00"
    let has_word_before =
        first.tokens[..time].iter().any(|it| matches!(it.part, Part::Column { .. }));
    let is_stray = group.len() == 1 && has_word_before && !first.has(&Part::Level);
    if group.iter().any(|line| line.is_sure) && !is_stray {
        return true;
    }

    // "certificate expires 2027-06-30 23:59:59"
    let before = &first.tokens[..time];
    let has_cells = before.last().is_some_and(|token| token.value == "\t");
    let is_word =
        |token: &Token<'_>| token.value.chars().all(char::is_alphabetic) && !token.value.is_empty();
    let is_sentence = !has_cells && before.windows(2).any(|pair| pair.iter().all(is_word));
    let has_messages = is_share(50, group, |line| !line.rest().trim().is_empty());
    let is_usual =
        group.len() >= 2 && (2 * group.len() > heads || 4 * group.len() >= lines && has_messages);
    let has_level = first.tokens[time..].iter().any(|token| token.part == Part::Level);
    has_cells || is_usual && (has_level || !is_sentence)
}
