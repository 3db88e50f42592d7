//! Finds the columns that have request ids.
//!
//! A request id is long, varied and random, and recurs only within a short time. The id of a user
//! or a session lasts. That of a connection passes these tests too, so values make only a guess.

use std::collections::BTreeMap;

use needle_storage::model::UnixNanos;
use needle_storage::model::conventions::STATUS;

use super::table::{Column, Table};
use super::{count_distinct, is_share};
use crate::ids::{IdFinder, KeyKind};
use crate::line_formats::{Keys, LearnedFormat};
use crate::lines::fields::key_words::ID_WORDS;
use crate::lines::fields::request_text::LAST_WORD;

/// The lines of a request lie within this time.
pub(crate) const REQUEST_NS_MAX: i64 = 300_000_000_000;
/// A shorter id that begins like all others is a counter or an address.
const SORTED_ID_BYTES_MIN: usize = 20;
/// Words that say whose id a key has.
const OF_REQUESTS: [&str; 6] = ["request", "req", "trace", "correlation", "corr", "tracking"];
const OF_WORK: [&str; 7] = ["transaction", "txn", "tx", "operation", "op", "execution", "activity"];
const OF_OTHERS: [&str; 7] = ["span", "parent", "user", "session", "tid", "thread", "client"];

pub(super) fn learn(table: &Table, finder: &IdFinder, learned: &mut LearnedFormat) {
    let is_known = |column: &&Column| {
        finder
            .kind_of(&column.key)
            .is_some_and(|kind| !matches!(kind, KeyKind::Span | KeyKind::TracePath))
            && !column.words.is(&["session"])
    };
    let others = || table.columns.iter().filter(|column| finder.kind_of(&column.key).is_none());
    let is_named = |column: &&Column| {
        let names = [&OF_REQUESTS[..], &ID_WORDS, &["x"]].concat();
        let is_id = column.words.is(&ID_WORDS) || column.words.own() == ["correlation"];
        is_id
            && column.words.is(&OF_REQUESTS)
            && column.words.count_others(&names) == 0
            && !column.words.has(&OF_OTHERS)
            && column.has_share(90, |text| !text.contains(' ') && text.len() > 3)
    };
    let mut keys = Vec::from_iter(others().filter(is_named).map(|column| column.key.as_str()));
    let with_ids =
        Vec::from_iter(table.columns.iter().filter(is_known).chain(others().filter(is_named)));
    let has_id =
        |row: usize| table.rows[row].has_id || with_ids.iter().any(|it| it.value_in(row).is_some());
    let has_ids = (0..table.rows.len()).any(has_id);

    // The access lines of a process often come from another logger, with the id in another place.
    let statuses = Vec::from_iter(table.columns.iter().filter(|column| STATUS.has(&column.key)));
    let is_of_access_lines = |column: &Column| {
        is_share(90, &column.values, |(row, _)| {
            let has_status = statuses.iter().any(|status| status.value_in(*row).is_some());
            (table.rows[*row].has_request || has_status) && !has_id(*row)
        })
    };

    let are_ids = |column: &&Column| {
        let values = column.values.iter().map(|(row, text)| (text.as_str(), table.rows[*row].time));
        column.has_share(90, is_random) && behave_like_ids(values)
    };
    let mut has_guess = false;
    for column in others().filter(|it| !has_ids || is_of_access_lines(it)).filter(are_ids) {
        // The id of a record itself is in one line, and so is that of a request in an access log.
        let recurs = 10 * count_distinct(column.texts()) <= 7 * column.values.len();
        let names = [&ID_WORDS[..], &OF_WORK].concat();
        let may_be_of_request = column.words.is_only(&names) && !column.words.is_nested();
        let is_of_request =
            column.key == LAST_WORD || column.key == "id" && is_of_access_lines(column);
        // Rails and Sidekiq write the id of a request among the tags, beside that of a job.
        let is_tag = recurs && column.key == "tags";
        if is_tag || !has_guess && (is_of_request || recurs && may_be_of_request) {
            has_guess = true;
            let guess =
                format!("id_key: only its values show that `{}` is a request id", column.key);
            learned.guesses.push(guess);
            keys.push(&column.key);
        } else if !column.words.has(&OF_OTHERS) && learned.hints.len() < 3 {
            learned.hints.push(format!("id_key: `{}` looks like one", column.key));
        }
    }
    learned.format.id_key = Keys::of(keys);
}

/// Whether the values of a column, each with the time of its line, vary and recur only briefly.
pub(super) fn behave_like_ids<'v>(
    values: impl Iterator<Item = (&'v str, Option<UnixNanos>)>,
) -> bool {
    let mut times: BTreeMap<&str, Vec<Option<UnixNanos>>> = BTreeMap::new();
    for (id, time) in values.filter_map(|(text, time)| Some((id_within(text)?, time))) {
        times.entry(id).or_default().push(time);
    }
    let is_brief = |seen: &Vec<Option<UnixNanos>>| {
        let known = || seen.iter().flatten();
        known()
            .max()
            .zip(known().min())
            .is_none_or(|(last, first)| last.since(*first) <= REQUEST_NS_MAX)
    };
    let lines = times.values().map(Vec::len).sum::<usize>();
    let are_long = times.keys().all(|id| id.len() >= SORTED_ID_BYTES_MIN);
    let starts = count_distinct(times.keys().map(|id| &id[..3]));
    let is_varied = match times.len() {
        1 => are_long && lines == 1,
        count => 50 * count >= lines && (are_long || 2 * starts > count),
    };
    is_varied && is_share(90, times.values(), is_brief)
}

/// The id in a column, without a label such as `JID-`.
pub(super) fn id_within(text: &str) -> Option<&str> {
    let label = text.split(['-', ':', '=']).next().unwrap_or_default();
    let is_of_other = OF_OTHERS.iter().any(|other| other.eq_ignore_ascii_case(label));
    Some(crate::ids::without_label(text)).filter(|id| !is_of_other && is_random(id))
}

/// Whether a text has a long run of hexadecimal digits, or one in which digits and letters take
/// turns. A name has its numbers at the ends of its words.
pub(crate) fn is_random(text: &str) -> bool {
    let is_random_run = |run: &str| {
        let bytes = run.as_bytes();
        let turns = bytes.windows(2).filter(|it| it[0].is_ascii_digit() != it[1].is_ascii_digit());
        let is_hex = bytes.iter().all(u8::is_ascii_hexdigit);
        run.len() >= 7 && turns.count() >= if is_hex { 1 } else { 3 }
    };
    text.len() <= 128
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_:|".contains(&byte))
        && text.split(['-', '_', ':', '|']).any(is_random_run)
}
