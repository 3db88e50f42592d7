//! Finds the columns that have the time, the level, the message and the service of a record.

use std::collections::BTreeMap;

use needle_storage::model::UnixNanos;

use super::table::{Column, Table, fields_of};
use super::{count_distinct, is_share, naming};
use crate::line_formats::{Keys, LearnedFormat};
use crate::lines::fields::entry::{Level, is_service_name};
use crate::lines::fields::evidence::Evidence;
use crate::lines::fields::key_choice::{SourceKeys, can_be_loggers, candidates};
use crate::lines::fields::key_words::{
    ERROR_WORDS, LEVEL_WORDS, MESSAGE_WORDS, SERVICE_WORDS, TIME_WORDS,
};
use crate::lines::fields::keys::{Role, role_of};
use crate::timestamps::TimestampParser;

/// A column without a telling name needs so many values to get a role.
const VALUES_MIN: usize = 5;

pub(super) fn learn(
    table: &Table,
    times: &TimestampParser<'_>,
    is_final: bool,
    learned: &mut LearnedFormat,
) {
    let time = time_column(table, times, learned);
    let level = level_column(table, learned);
    let message = message_column(table, learned).filter(|_| learned.format.line_key.is_none());
    let key = |column: Option<&Column>| Keys::of(column.map(|it| it.key.as_str()));
    learned.format.time_key = key(time);
    learned.format.level_key = key(level);
    learned.format.message_key = key(message);
    if !table.has_service {
        learn_service(table, learned);
    }

    let of_heads = table.rows.iter().filter_map(|row| row.written_time.as_deref());
    let written = Vec::from_iter(of_heads.chain(time.into_iter().flat_map(Column::texts)));
    if let Some((order, is_proven)) = times.date_order_of(&written).filter(|it| it.1 || is_final) {
        learned.format.date_order = Some(order);
        let guess = "date_order: the dates allow another order of day and month";
        learned.guesses.extend((!is_proven).then(|| guess.to_owned()));
    }
}

/// The key that the general rules know for a role, and that nine in ten objects have. Of several,
/// the one counts that these rules choose most often.
fn known_column(table: &Table, role: Role) -> Option<&Column> {
    let mut votes: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
    let mut objects = 0;
    for object in table.objects() {
        objects += 1;
        let fields = fields_of(object);
        let all = candidates(&fields, SourceKeys::default());
        for (place, it) in all.iter().filter(|it| it.key.role == role).enumerate() {
            let key = object[it.at].0.as_str();
            if place == 0 || can_be_loggers(it.key, key) {
                let (count, places) = votes.entry(key).or_default();
                (*count, *places) = (*count + 1, *places + place);
            }
        }
    }
    let usual = votes.into_iter().filter(|(_, (count, _))| 10 * count >= 9 * objects);
    table.column(usual.min_by_key(|(_, (_, places))| *places)?.0)
}

/// The columns that most rows have, and that the general rules do not know.
fn unknown_columns(table: &Table) -> impl Iterator<Item = &Column> {
    let is_usual = |column: &&Column| 2 * column.values.len() >= table.rows.len();
    table.columns.iter().filter(is_usual).filter(|column| role_of(&column.key).is_none())
}

fn time_column<'t>(
    table: &'t Table,
    times: &TimestampParser<'_>,
    learned: &mut LearnedFormat,
) -> Option<&'t Column> {
    /// A smaller number is a duration or a count. This is in 2001.
    const FROM: UnixNanos = UnixNanos(1_000_000_000_000_000_000);
    let time = |text: &str| times.of_text(text.trim_matches('"')).filter(|time| *time >= FROM);
    let has_times = |column: &&Column| column.has_share(90, |text| time(text).is_some());
    let is_named = |column: &&Column| {
        let names = [&TIME_WORDS[..], &["generated", "logged", "event", "in"]].concat();
        column.words.is(&TIME_WORDS) && column.words.count_others(&names) == 0
    };

    if is_share(50, &table.rows, |row| row.time.is_some()) {
        // An export may have the same time twice, once with its fraction.
        let is_finer = |column: &&Column| {
            let extra =
                |(row, text): &(usize, String)| Some(time(text)?.since(table.rows[*row].time?));
            is_share(90, &column.values, |it| {
                extra(it).is_some_and(|ns| (0..1_000_000_000).contains(&ns))
            }) && is_share(50, &column.values, |it| extra(it).is_some_and(|ns| ns > 0))
                && table
                    .rows
                    .iter()
                    .filter_map(|row| row.time)
                    .all(|it| it.0.is_multiple_of(1_000_000_000))
        };
        let finer = unknown_columns(table)
            .filter(is_named)
            .filter(|it| !it.words.is_nested())
            .find(is_finer);
        return finer.or_else(|| known_column(table, Role::Time).filter(has_times));
    }

    let all = Vec::from_iter(
        table.columns.iter().filter(|it| 2 * it.values.len() >= table.rows.len()).filter(has_times),
    );
    let is_own = |column: &&Column| !column.words.is_nested() || column.values.len() >= VALUES_MIN;
    let rank = |column: &&Column| {
        let is_whole = |text: &str| time(text).is_some_and(|it| it.0.is_multiple_of(1_000_000_000));
        (column.has_share(90, is_whole), column.key.len())
    };
    if let Some(named) = all.iter().copied().filter(is_named).filter(is_own).min_by_key(rank) {
        return Some(named);
    }

    // The times that records speak about are in no order.
    let is_ordered = |column: &&Column| {
        let all = Vec::from_iter(column.texts().filter_map(time));
        let goes = |test: fn(&[UnixNanos]) -> bool| is_share(90, all.windows(2), test);
        count_distinct(&all) >= VALUES_MIN
            && (goes(|it| it[0] <= it[1]) || goes(|it| it[0] >= it[1]))
    };
    let ordered = all.into_iter().find(is_ordered)?;
    learned
        .guesses
        .push(format!("time_key: only its values show that `{}` is the time", ordered.key));
    Some(ordered)
}

fn level_column<'t>(table: &'t Table, learned: &mut LearnedFormat) -> Option<&'t Column> {
    let is_level = |text: &str| Level::of_column(text).is_some();
    if is_share(50, &table.rows, |row| row.has_level) {
        let is_stated =
            |it: &&Column| role_of(&it.key).is_some_and(|key| key.evidence == Evidence::Stated);
        // A word wins over a number, whichever key has it.
        let has_words = |it: &&Column| {
            it.has_share(90, is_level)
                || !table
                    .columns
                    .iter()
                    .any(|other| other.words.is(&LEVEL_WORDS) && other.has_share(1, is_level))
        };
        return known_column(table, Role::Level).filter(is_stated).filter(has_words);
    }
    let is_named = |it: &&Column| it.words.is_only(&LEVEL_WORDS) && it.has_share(50, is_level);
    let has_levels = |it: &&Column| {
        it.values.len() >= VALUES_MIN && naming::are_levels(&Vec::from_iter(it.texts()))
    };
    let found =
        unknown_columns(table).find(is_named).or_else(|| unknown_columns(table).find(has_levels));
    let of_numbers = table.columns.iter().find(|it| it.words.is_only(&LEVEL_WORDS));
    if let Some(column) = of_numbers.filter(|_| found.is_none()) {
        let hint = format!("level_key: `levels` can say what the values of `{}` mean", column.key);
        learned.hints.push(hint);
    }
    found
}

fn message_column<'t>(table: &'t Table, learned: &mut LearnedFormat) -> Option<&'t Column> {
    let known = known_column(table, Role::Text);

    // A logger may also write the whole line that it would print.
    let is_within = |inner: &&Column| {
        let contains = |(row, text): &(usize, String)| {
            known
                .and_then(|it| it.value_in(*row))
                .is_some_and(|line| line.len() > text.len() && line.contains(text.trim()))
        };
        inner.words.own() == ["message"]
            && !inner.words.has(&ERROR_WORDS)
            && known.is_some_and(|it| {
                it.values.len() == inner.values.len() && it.words.own() == ["text"]
            })
            && is_share(90, &inner.values, contains)
    };
    if let Some(inner) = table.columns.iter().find(is_within) {
        return Some(inner);
    }
    if table.rows.iter().any(|row| row.is_carrier) {
        return None;
    }
    let has_text = |object| {
        candidates(&fields_of(object), SourceKeys::default())
            .iter()
            .any(|it| it.key.role == Role::Text)
    };
    if table.objects().next().is_none() || is_share(50, table.objects(), has_text) {
        return known;
    }
    let named = unknown_message_column(table);
    let is_prose = |column: &&Column| {
        let is_sentence = |text: &str| {
            text.split(' ').filter(|it| it.chars().all(char::is_alphabetic)).count() > 2
        };
        column.values.len() >= VALUES_MIN
            && column.has_share(60, is_sentence)
            && count_distinct(column.texts()) > 2
            && !column.words.has(&["agent", "ua", "query", "sql"])
    };
    named.or_else(|| {
        let prose = unknown_columns(table).find(is_prose)?;
        learned
            .guesses
            .push(format!("message_key: only its values show that `{}` is the message", prose.key));
        Some(prose)
    })
}

/// A column that the general rules do not know, and whose name says that it is a message.
fn unknown_message_column(table: &Table) -> Option<&Column> {
    let rank = |column: &&Column| MESSAGE_WORDS.iter().position(|word| column.words.is(&[word]));
    let is_named = |column: &&Column| {
        let names = [&MESSAGE_WORDS[..], &["event", "rendered", "formatted", "data"]].concat();
        column.words.is(&MESSAGE_WORDS)
            && column.words.count_others(&names) == 0
            && !column.words.has(&ERROR_WORDS)
            && column.has_share(50, |text| text.contains(' '))
    };
    unknown_columns(table).filter(is_named).min_by_key(rank)
}

/// Such a column, if many of its values begin as the lines of a logger do.
pub(super) fn column_of_lines<'t>(
    table: &'t Table,
    times: &TimestampParser<'_>,
) -> Option<&'t Column> {
    let column =
        unknown_message_column(table).filter(|_| known_column(table, Role::Text).is_none())?;
    column.has_share(10, |text| times.begins_log_line(text)).then_some(column)
}

/// A service has few values, and all are names.
fn learn_service(table: &Table, learned: &mut LearnedFormat) {
    let is_known =
        |column: &&Column| role_of(&column.key).is_some_and(|it| it.role == Role::Service);
    let is_in_object =
        |column: &Column| column.values.iter().any(|(row, _)| table.rows[*row].object.is_some());
    if table.columns.iter().filter(is_known).any(is_in_object) {
        return;
    }

    // Behind a message, `service=` may also say what the message is about.
    let is_stated =
        |it: &&Column| role_of(&it.key).is_some_and(|key| key.evidence == Evidence::Stated);
    for column in table.columns.iter().filter(is_known).filter(is_stated) {
        let count = |name: &str| column.texts().filter(|other| *other == name).count();
        let is_usual = |name: &&str| count(name) >= 2 && 2 * count(name) > table.rows.len();
        if let Some(name) =
            column.texts().take(VALUES_MIN).find(is_usual).filter(|it| is_service_name(it))
        {
            learned.format.service_key = Keys::of([column.key.as_str()]);
            learned.format.service_values = vec![name.to_owned()];
            return;
        }
    }

    let has_names = |column: &&Column| {
        let is_name = |text: &str| {
            text.starts_with(|c: char| c.is_alphabetic() || c == '@') && !text.contains(' ')
        };
        count_distinct(column.texts()) <= 3 + column.values.len() / 10
            && column.has_share(100, is_name)
    };
    let is_named =
        |column: &&Column| column.words.is_only(&SERVICE_WORDS) && !column.words.is_nested();
    let is_of_prefix = |column: &&Column| {
        column.key == "source"
            && learned.format.prefix.as_ref().is_some_and(|it| !it.contains("{time}"))
            && count_distinct(column.texts()) > 1
    };
    let mut all =
        table.columns.iter().filter(|it| 2 * it.values.len() >= table.rows.len()).filter(has_names);
    if let Some(column) = all.find(|it| !is_known(it) && is_named(it) || is_of_prefix(it)) {
        learned
            .guesses
            .push(format!("service_key: `{}` has few values, and all are names", column.key));
        learned.format.service_key = Keys::of([column.key.as_str()]);
    }
}
