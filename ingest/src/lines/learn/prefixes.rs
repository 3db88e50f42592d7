//! Finds what a tool has put before each line of another program.

use super::tokens::CutLine;
use super::{count_distinct, ids, is_share, naming};
use crate::decode::Decoder;
use crate::line_formats::{Layout, Part};
use crate::lines::fields::entry::{self, Level};
use crate::lines::format::text::{Parsed, TextReader};
use crate::lines::head;
use crate::lines::multiline::join;
use crate::timestamps::TimestampParser;

/// A few messages of a logger may quote other lines. So many show a tool that gives lines a level.
const LEVELLED_LINES_MIN: usize = 8;

/// The tags of tools that run several programs, and the words before a record.
const TAGS: [&str; 2] = ["[{source}] ", "{source}: "];
const WORDS: [&str; 4] =
    ["{source} ", "{source} {source_2} ", "{source} {source_2} {source_3} ", "{source}\t"];

/// Finds a name before nearly all lines, whether they go on with a record or with something else.
pub(super) fn of_tag(
    lines: &[&str],
    decoder: &Decoder,
    times: &TimestampParser<'_>,
) -> Option<Layout> {
    let lines = Vec::from_iter(lines.iter().copied().filter(|line| !line.is_empty()));
    let is_object = |text: &str| {
        text.starts_with("{\"")
            && TextReader::with_defaults(
                decoder,
                times,
                text.len(),
                |texts| matches!(texts.parse(text), Ok(Parsed::Object(fields, _)) if entry::is_record(&fields)),
            )
    };
    let has_head = |text: &str| {
        let head = head::guess(text, times);
        head.time.is_some() && !head.is_time_doubtful || head.end > 0 && head.level.is_some()
    };

    let is_prefix = |layout: &Layout, is_tag: bool| {
        let (mut names, mut inner) = (Vec::new(), Vec::new());
        for line in &lines {
            let Some((_, rest)) = layout.strip(line, times) else { continue };
            let name = line[..line.len() - rest.len()].trim_matches(['[', ']', ' ', ':', '\t']);
            if is_source(name, times) {
                names.push(name);
                inner.push(rest);
            }
        }
        let is_shared =
            10 * inner.len() >= 7 * lines.len() && count_distinct(&names) <= 3 + inner.len() / 4;
        let count = |test: &dyn Fn(&str) -> bool| inner.iter().filter(|it| test(it)).count();
        let objects = count(&is_object);

        // One line cannot tell a tag from a sentence, but a path is no sentence.
        let has_objects =
            2 * objects >= inner.len() && (objects > 1 || names.iter().all(|it| it.contains('/')));
        let is_numbered =
            names.iter().all(|name| name.parse::<u8>().is_ok()) && count_distinct(&names) > 1;
        let is_mixed = || {
            let heads = count(&has_head) + objects;
            (heads > 0 || count(&|it| it.is_empty() || join::is_indented(it)) > 1)
                && heads < inner.len()
        };
        !inner.is_empty()
            && is_shared
            && (has_objects || is_tag && inner.len() > 3 && (is_numbered || is_mixed()))
    };
    let all = TAGS.map(|it| (it, true)).into_iter().chain(WORDS.map(|it| (it, false)));
    let layouts = all.map(|(text, is_tag)| {
        (Layout::parse(&format!("{text}{{message}}")).expect("the layout is constant"), is_tag)
    });
    layouts
        .into_iter()
        .find(|(layout, is_tag)| is_prefix(layout, *is_tag))
        .map(|(layout, _)| layout)
}

/// Whether a text may name a program. Loggers begin their own tags with a capital.
fn is_source(name: &str, times: &TimestampParser<'_>) -> bool {
    let is_plain = |word: &str| {
        Level::of_column(word.trim_end_matches(':')).is_none() && times.end_of_time(word).is_none()
    };
    name.starts_with(|c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "@/".contains(c))
        && times.end_of_time(name).is_none()
        && !name.contains(['{', '"', '=', '['])
        && name.split(' ').all(is_plain)
        && ids::id_within(name).is_none()
}

/// Takes the head of a group for a prefix, if many of its messages begin with a head again.
pub(super) fn of_head(group: &[CutLine<'_>], times: &TimestampParser<'_>) -> Option<Layout> {
    let has_level = group[0].has(&Part::Level);
    let has_head = |line: &CutLine<'_>| {
        let rest = line.rest().trim_start();
        let inner = head::guess(rest, times);
        let is_first = inner.time.is_some_and(|time| rest.len() - time.len() <= 1);
        inner.is_complete()
            || !has_level && is_first && !inner.is_time_doubtful && inner.end < rest.len()
            || has_level
                && inner.level_at.0 == 0
                && inner.level_at.1 > 3
                && !rest[..inner.level_at.1].contains(char::is_lowercase)
    };
    // A tool gives each line the same level, whatever it says. A logger may only repeat its own.
    let levels = group.iter().flat_map(|line| &line.tokens).filter(|it| it.part == Part::Level);
    let levels = Vec::from_iter(levels.map(|it| it.value));
    let says_more = |line: &CutLine<'_>| {
        has_head(line) && levels.first().is_none_or(|it| !line.rest().trim_start().starts_with(it))
    };
    let is_of_tool =
        group[0].has(&Part::Time) && count_distinct(&levels) <= 1 && group.iter().any(says_more);
    let lines_min = if has_level { LEVELLED_LINES_MIN } else { 2 };
    let mut layout = (group.len() >= lines_min && is_of_tool && is_share(30, group, has_head))
        .then(|| naming::layout_of(group, times))?;

    // The names of an inner layout begin again.
    let mut numbers = 1..;
    for part in &mut layout.parts {
        if let Part::Column { name, .. } = part
            && name != "_"
        {
            let number = numbers.next().filter(|number| *number > 1);
            *name = number.map_or("source".into(), |number| format!("source_{number}").into());
        }
    }
    Some(layout)
}
