//! Fits the pairs of a row into the lines of a terminal.
//!
//! What has matched and the error are always shown, on lines of their own if need be. The other
//! pairs fill the rest of the last line.

use anstyle::{AnsiColor, Color, Style};
use needle_api::{MarkedText, PairKind, RowPair};

use crate::terminal::{TextStyler, fit, visible, width};

const DIM: Style = Style::new().dimmed();
const ERROR: Style = AnsiColor::Red.on_default();
/// Matched text, as pagers and editors mark it.
pub(super) const HIGHLIGHT: Style = Style::new()
    .fg_color(Some(Color::Ansi(AnsiColor::Black)))
    .bg_color(Some(Color::Ansi(AnsiColor::Yellow)));

/// The other pairs get at least this width; if the line has less left, they have one of their own.
const REST_COLUMNS_MIN: usize = 30;
/// A value keeps this width, however long its key is.
const VALUE_COLUMNS_MIN: usize = 20;

/// The room for the pairs.
#[derive(Clone, Copy, Debug)]
pub(super) struct Room {
    /// Behind the message.
    pub(super) first: usize,
    /// On each further line.
    pub(super) further: usize,
}

impl Room {
    /// That of a pipe.
    pub(super) const UNLIMITED: Room = Room { first: usize::MAX, further: usize::MAX };
}

/// The text behind the message, which may be empty, and then the further lines.
pub(super) fn lines(pairs: &[&RowPair], room: Room, paint: TextStyler) -> Vec<String> {
    let is_needed = |pair: &&&RowPair| matches!(pair.kind, PairKind::Match | PairKind::Error);
    let (needed, rest) = pairs.split_at(pairs.iter().take_while(is_needed).count());
    let mut lines = vec![Vec::new()];
    let mut left = room.first;

    for pair in needed {
        let text = written(pair, room.further);
        let columns = width(&text.text());
        if columns > left {
            lines.push(Vec::new());
            left = room.further;
        }
        left = left.saturating_sub(columns + 1);
        let style = if pair.kind == PairKind::Error { ERROR } else { DIM };
        lines.last_mut().expect("there is a line").push(painted(&text, style, paint));
    }

    let rest = Vec::from_iter(rest.iter().map(|pair| written(pair, usize::MAX).text())).join(" ");
    let fits = left >= REST_COLUMNS_MIN || width(&rest) <= left;
    if !fits && needed.is_empty() {
        lines.push(Vec::new());
        left = room.further;
    }
    if !rest.is_empty() && left > 0 {
        lines.last_mut().expect("there is a line").push(paint.on(DIM, &fit(&rest, left, false)));
    }
    lines.into_iter().map(|parts| parts.join(" ")).collect()
}

/// `key=value`, safe for a terminal, and cut to some columns.
pub(super) fn written(pair: &RowPair, columns: usize) -> MarkedText {
    let key = format!("{}=", visible(&pair.key));
    let whole = pair.value.text();
    let is_word = !whole.is_empty() && !whole.contains([' ', '"']);
    let quote = if is_word { "" } else { "\"" };
    let escaped = pair.value.0.iter().map(|part| visible(part).replace('"', "\\\""));
    let room = columns.saturating_sub(width(&key) + 2 * quote.len()).max(VALUE_COLUMNS_MIN);

    let mut parts = excerpt(MarkedText(escaped.collect()), room).0;
    parts[0].insert_str(0, &format!("{key}{quote}"));
    parts.last_mut().expect("an excerpt has a part").push_str(quote);
    MarkedText(parts)
}

/// Cuts a text to some columns, and keeps the first of each different mark with what is around it.
pub(super) fn excerpt(MarkedText(mut parts): MarkedText, columns: usize) -> MarkedText {
    if parts.len() % 2 == 0 {
        parts.push(String::new());
    }
    if parts.iter().map(|part| width(part)).sum::<usize>() <= columns {
        return MarkedText(parts);
    }

    // A mark that repeats an earlier one becomes a part of the text around it.
    let mut kept: Vec<String> = vec![parts[0].clone()];
    for [mark, after] in parts[1..].as_chunks().0 {
        let is_repeated =
            kept.iter().skip(1).step_by(2).any(|known| known.eq_ignore_ascii_case(mark));
        if is_repeated {
            kept.last_mut().expect("there is a part").extend([mark.as_str(), after]);
        } else {
            kept.extend([mark.clone(), after.clone()]);
        }
    }

    // The parts share the columns, and what a short one does not need goes to the longer ones.
    let mut order = Vec::from_iter(0..kept.len());
    order.sort_by_key(|at| width(&kept[*at]));
    let last = kept.len() - 1;
    let mut left = columns;
    for (done, at) in order.into_iter().enumerate() {
        let share = left / (last + 1 - done);
        let part = &kept[at];
        kept[at] = match at {
            _ if width(part) <= share => part.clone(),
            _ if at == last => fit(part, share, false),
            0 => end_of(part, share),
            _ => {
                fit(part, share / 2, false)
                    + end_of(part, share - share / 2).trim_start_matches('…')
            }
        };
        left = left.saturating_sub(width(&kept[at]));
    }
    MarkedText(kept)
}

/// The last columns of a text, with `…` before them.
fn end_of(text: &str, columns: usize) -> String {
    fit(&String::from_iter(text.chars().rev()), columns, false).chars().rev().collect()
}

/// A text in a style, with its marks highlighted.
pub(super) fn painted(text: &MarkedText, style: Style, paint: TextStyler) -> String {
    let parts = text.0.iter().enumerate().filter(|(_, part)| !part.is_empty());
    parts.map(|(at, part)| paint.on(if at % 2 == 1 { HIGHLIGHT } else { style }, part)).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn pair(key: &str, value: &[&str], kind: PairKind) -> RowPair {
        let value = MarkedText(value.iter().map(|part| (*part).to_owned()).collect());
        RowPair { key: key.to_owned(), value, kind }
    }

    #[test]
    fn the_error_takes_the_place_of_an_id() {
        let error = pair("err.message", &["connect ECONNREFUSED 10.0.0.7:5432"], PairKind::Error);
        let id = pair("request_id", &["5b0d58aa-0fd6-4a52-9d20-6f7a2b1d9c22"], PairKind::Id);
        let printed =
            |first| lines(&[&error, &id], Room { first, further: 70 }, TextStyler::default());
        assert_eq!(printed(52), ["err.message=\"connect ECONNREFUSED 10.0.0.7:5432\" re…"]);
        let own_line = "err.message=\"connect ECONNREFUSED 10.0.0.7:5432\" request_id=5b0d58aa-…";
        assert_eq!(printed(40), ["", own_line]);
    }

    proptest! {
        #[test]
        fn each_mark_is_shown_within_the_columns(
            gaps in proptest::collection::vec("[a-z 漢\n\"]{0,300}", 4),
            others in 0..40_usize,
            first in 0..60_usize,
        ) {
            let value = [&*gaps[0], "ONE", &gaps[1], "TWO", &gaps[2], "one", &gaps[3]];
            let matched = pair("attr.command", &value, PairKind::Match);
            let other = pair("key", &["value"], PairKind::Field);
            let mut pairs = vec![&matched, &matched];
            pairs.extend(std::iter::repeat_n(&other, others));

            let printed = lines(&pairs, Room { first, further: 96 }, TextStyler::default());
            prop_assert!(width(&printed[0]) <= first, "{printed:?}");
            prop_assert!(printed.iter().all(|line| width(line) <= 96), "{printed:?}");
            for mark in ["ONE", "TWO"] {
                prop_assert_eq!(printed.concat().matches(mark).count(), 2, "{:?}", printed);
            }
        }
    }
}
