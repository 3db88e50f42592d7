//! Makes the layout of a group of lines, and names its columns by their values.

use super::tokens::{CutLine, Token};
use super::{count_distinct, ids, is_share};
use crate::line_formats::{Layout, Part};
use crate::lines::fields::entry::Level;
use crate::lines::head::groups;
use crate::lines::head::layouts::closing_bracket;
use crate::severity::severity_of_letter;
use crate::timestamps::TimestampParser;

/// The layout of lines whose heads have one shape.
pub(super) fn layout_of(lines: &[CutLine<'_>], times: &TimestampParser<'_>) -> Layout {
    let tokens = &lines[0].tokens;
    let is_sign = |at: usize, test: fn(u8) -> bool| {
        matches!(tokens[at].part, Part::Text(_)) && tokens[at].value.bytes().all(test)
    };
    let mut layout = Layout::default();
    for (at, token) in tokens.iter().enumerate() {
        // Blanks within brackets only fill a column.
        let is_padding = at == 0
            || is_sign(at - 1, |sign| closing_bracket(sign).is_some())
            || is_sign(at, |sign| b"])".contains(&sign));
        if !is_padding && lines.iter().all(|line| line.tokens[at].has_blank_before) {
            layout.parts.push(Part::Blanks);
        }
        let part = match &token.part {
            Part::Column { .. } => column(lines, at, &layout, times),
            part => part.clone(),
        };
        match (layout.parts.last_mut(), part) {
            (Some(Part::Text(before)), Part::Text(sign)) => before.push_str(&sign),
            // Two columns need a blank between them, also where some lines have a tab.
            (
                Some(Part::Column { .. }),
                part @ (Part::Column { .. } | Part::Time | Part::Level),
            ) => {
                layout.parts.extend([Part::Blanks, part]);
            }
            (_, part) => layout.parts.push(part),
        }
    }
    let has_blank = |line: &CutLine<'_>| line.rest().is_empty() || line.rest().starts_with(' ');
    if lines.iter().all(has_blank) || matches!(layout.parts.last(), Some(Part::Column { .. })) {
        layout.parts.push(Part::Blanks);
    }
    layout
}

/// Whether two layouts differ only in names and blanks.
pub(super) fn have_one_shape(one: &Layout, other: &Layout) -> bool {
    let shape = |layout: &Layout| {
        String::from_iter(layout.parts.iter().map(|part| match part {
            Part::Blanks => "",
            Part::Text(sign) => sign,
            Part::Time => "{time}",
            Part::Level => "{level}",
            Part::Column { .. } => "{}",
        }))
    };
    shape(one) == shape(other)
}

/// Names the column at a place of the tokens. `before` has the parts before it.
fn column(lines: &[CutLine<'_>], at: usize, before: &Layout, times: &TimestampParser<'_>) -> Part {
    let all = Vec::from_iter(lines.iter().map(|line| &line.tokens[at]));
    let filled = Vec::from_iter(all.iter().filter(|token| !matches!(token.value, "" | "-")));
    let most = |test: &dyn Fn(&str) -> bool| is_share(90, &filled, |token| test(token.value));
    let has = |name: &str| {
        before.parts.iter().any(|it| matches!(it, Part::Column { name: own, .. } if own == name))
    };
    let has_blanks = all.iter().any(|it| matches!(it.part, Part::Column { has_blanks: true, .. }));

    let has_level = lines[0].has(&Part::Level) || before.has_level();
    if !has_level && lines.len() > 2 && are_levels(&Vec::from_iter(all.iter().map(|it| it.value))) {
        return Part::Level;
    }
    let time_of = |line: &CutLine<'_>| {
        times.of_text(line.tokens.iter().find(|token| token.part == Part::Time)?.value)
    };
    let values = lines.iter().map(|line| (line.tokens[at].value, time_of(line)));
    let known = usual_name(&all);
    let name = if most(&|it| times.end_of_time(it) == Some(it.len()) && it.contains(':')) {
        "_"
    } else if is_share(50, &filled, |token| groups::pairs(token.value).is_some()) {
        "pairs"
    } else if known != Some("service")
        && most(&|it| ids::id_within(it).is_some())
        && ids::behave_like_ids(values)
    {
        if has("id") { "_" } else { "id" }
    } else if !has("client.address") && known == Some("logger") && most(&is_address) {
        "client.address"
    } else if let Some(known) = known.filter(|name| !is_named_later(lines, at, name)) {
        known
    } else if filled.is_empty()
        || most(&|it| it.len() == 1 || groups::is_ids(it))
        || is_label(lines, at)
    {
        "_"
    } else if !has("thread.name") && !most(&groups::is_logger) && is_before_logger(lines, at) {
        "thread.name"
    } else if !has("logger") && has_level && most(&is_name) && !is_named_later(lines, at, "logger")
    {
        "logger"
    } else {
        let number = (1..).find(|number| !has(&format!("column_{number}"))).unwrap_or(0);
        return Part::column(&format!("column_{number}"), has_blanks);
    };
    Part::column(name, has_blanks)
}

/// The name that the general rules give the values of a column most often.
fn usual_name<'n>(tokens: &[&'n Token<'_>]) -> Option<&'n str> {
    let mut names = Vec::from_iter(tokens.iter().filter_map(|token| name_of(token)));
    names.sort_unstable();
    let usual = names.chunk_by(|one, other| one == other).max_by_key(|same| same.len())?;
    Some(usual[0])
}

fn name_of<'n>(token: &'n Token<'_>) -> Option<&'n str> {
    let Part::Column { name, .. } = &token.part else { return None };
    Some(&**name).filter(|name| !name.is_empty())
}

fn is_named_later(lines: &[CutLine<'_>], at: usize, name: &str) -> bool {
    lines[0].tokens[at + 1..].iter().any(|token| name_of(token) == Some(name))
}

/// Whether a column stands in brackets, and a later one has names with dots.
fn is_before_logger(lines: &[CutLine<'_>], at: usize) -> bool {
    let tokens = &lines[0].tokens;
    let has_loggers =
        |later: usize| is_share(90, lines, |line| groups::is_logger(line.tokens[later].value));
    at > 0 && tokens[at - 1].value == "[" && (at + 1..tokens.len()).any(has_loggers)
}

/// Whether a column always has the same word before a value that has a name: `pid` of `[pid 77]`.
fn is_label(lines: &[CutLine<'_>], at: usize) -> bool {
    let tokens = &lines[0].tokens;
    let is_before_value = match &tokens[at + 1..] {
        [sign, ..] if sign.value == "=" => true,
        [next, ..] => name_of(next).is_some() && tokens[at].value.len() <= 6,
        [] => false,
    };
    is_before_value && count_distinct(lines.iter().map(|line| line.tokens[at].value)) == 1
}

fn is_name(value: &str) -> bool {
    value.trim_start_matches('_').starts_with(char::is_alphabetic) && !value.contains([' ', '/'])
}

fn is_address(value: &str) -> bool {
    value.parse::<std::net::IpAddr>().is_ok()
}

/// Whether all values are levels. A column of `C` and `M` has none, and neither has one that only
/// says `Error`.
pub(super) fn are_levels(values: &[&str]) -> bool {
    let severity = |value: &&str| match value.as_bytes() {
        [letter @ b'A'..=b'Z'] => severity_of_letter(*letter),
        _ => Some(Level::of_column(value)?.severity),
    };
    let is_routine = |value: &&str| {
        ["info", "information", "inf", "i", "debug", "warn", "warning"]
            .iter()
            .any(|it| it.eq_ignore_ascii_case(value))
    };
    values.iter().all(|value| severity(value).is_some()) && values.iter().any(is_routine)
}
