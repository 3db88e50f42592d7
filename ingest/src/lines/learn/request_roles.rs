//! Finds the columns that have the method, the target, the status and the duration of a request.

use needle_storage::model::conventions::{DURATIONS, EXCEPTION_MESSAGE, PATH, STACK_TRACE, STATUS};
use needle_storage::predicate::number;

use super::is_share;
use super::table::{Column, Table};
use crate::line_formats::{Keys, LearnedFormat};
use crate::lines::fields::key_words::{
    DURATION_WORDS, ERROR_WORDS, METHOD_WORDS, STATUS_WORDS, TARGET_WORDS,
};
use crate::lines::fields::request_text::{LAST_NUMBER, LAST_WORD, is_method, is_url};
use crate::lines::fields::roles::{milliseconds_of, status_of};

/// So many requests must end with a bare number before it counts as their duration.
const LAST_NUMBERS_MIN: usize = 3;
/// Keys below these are about something else than the request of their record.
const OTHER_OWNERS: [&str; 10] =
    ["upstream", "origin", "backend", "db", "sql", "cache", "redis", "body", "headers", "config"];

pub(super) fn learn(table: &Table, learned: &mut LearnedFormat) {
    let own = || table.columns.iter().filter(|column| !column.words.has(&OTHER_OWNERS));
    let is_method_column =
        |it: &&Column| it.words.is_only(&METHOD_WORDS) && it.has_share(90, is_method);
    let methods = Vec::from_iter(own().filter(is_method_column));
    let has_method = |row: usize| table.rows[row].has_request || is_in(&methods, row);

    let mut statuses = Vec::from_iter(own().filter(|column| is_status(column, has_method)));
    statuses.sort_by_key(|it| {
        (!STATUS.has(&it.key), it.words.count_others(&STATUS_WORDS), it.key.len())
    });
    let is_request = |row: usize| has_method(row) || is_in(&statuses, row);

    let targets = |test: fn(&str) -> bool| {
        let is_target = |column: &&Column| {
            let names = [&TARGET_WORDS[..], &["original", "raw", "full"]].concat();
            column.words.is(&TARGET_WORDS)
                && column.words.count_others(&names) == 0
                && !column.words.has(&["file", "referer", "code"])
                && column.has_share(90, test)
                && is_share(50, &column.values, |(row, _)| is_request(*row))
        };
        let mut all = Vec::from_iter(own().filter(is_target));
        all.sort_by_key(|it| (!PATH.has(&it.key), it.words.is(&["route"]), it.key.len()));
        all.truncate(1);
        all
    };
    let (paths, urls) = (targets(|text| text.starts_with('/')), targets(is_url));
    let durations = duration_columns(table, &is_request, learned);

    if table.rows.iter().any(|row| row.has_lone_duration) {
        let guess = "finds_requests: some messages give a duration, but no status";
        learned.guesses.push(guess.to_owned());
    }

    let keys = |columns: &[&Column]| Keys::of(columns.iter().map(|it| it.key.as_str()));
    let format = &mut learned.format;
    format.method_key = keys(&methods);
    format.url_key = keys(&urls).filter(|_| paths.is_empty());
    format.path_key = keys(&paths);
    format.status_key = keys(&statuses);
    format.duration_key = keys(&durations);
    format.error_key = keys(&Vec::from_iter(error_column(table)));
}

fn is_in(columns: &[&Column], row: usize) -> bool {
    columns.iter().any(|column| column.value_in(row).is_some())
}

/// Beside a method any name with `status` or `code` will do, and elsewhere only a plain one.
fn is_status(column: &Column, has_method: impl Fn(usize) -> bool) -> bool {
    let is_code = |text: &str| text.starts_with(|c: char| c.is_ascii_digit()) && text.len() >= 3;
    let codes = column
        .texts()
        .filter(|text| is_code(text) && number(text).is_some() || status_of(text).is_some());
    let is_plain = column.words.is_only(&["status", "statuscode"])
        && !column.words.has(&ERROR_WORDS)
        || column.words.is_only(&["code"])
            && column.words.has(&["http", "response", "res", "resp"]);
    let is_beside_method = || {
        column.words.count_others(&STATUS_WORDS) <= 1
            && is_share(90, &column.values, |(row, _)| has_method(*row))
    };
    column.words.is(&STATUS_WORDS)
        && is_share(90, codes, |text| status_of(text).is_some())
        && (is_plain || is_beside_method())
}

/// What is known of the unit of a column.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Unit {
    /// Its values, its key or the conventions name it.
    Named,
    /// The size of its values suggests it.
    Guessed(&'static str),
    Unknown,
}

fn duration_columns<'t>(
    table: &'t Table,
    is_request: &dyn Fn(usize) -> bool,
    learned: &mut LearnedFormat,
) -> Vec<&'t Column> {
    let is_length = |text: &str| milliseconds_of(text, Some(1.0)).is_some_and(|it| it < 1e12);
    let lengths = table
        .columns
        .iter()
        .filter(|it| it.key != LAST_WORD && !it.words.has(&OTHER_OWNERS))
        .filter(|it| it.has_share(90, is_length));
    let of_requests = |column: &&Column| column.values.iter().any(|(row, _)| is_request(*row));
    let mut all = Vec::from_iter(lengths.clone().filter(of_requests));
    let are_of_requests = (0..table.rows.len()).any(is_request);
    if !are_of_requests {
        all = lengths.filter(|column| unit_of(column, table) == Unit::Named).collect();
    }

    // `db_duration` is a part of `duration`. Without a name, the longest time is the whole.
    let names = [&DURATION_WORDS[..], &["time", "execution", "process", "processing"]].concat();
    let others = |column: &Column| column.words.count_others(&names);
    let fewest =
        all.iter().filter(|it| is_named(it)).map(|it| others(it)).min().unwrap_or(0).min(1);
    let mut named =
        Vec::from_iter(all.iter().copied().filter(|it| is_named(it) && others(it) == fewest));
    let total =
        |column: &&Column| column.texts().filter_map(|it| milliseconds_of(it, None)).sum::<f64>();
    if are_of_requests {
        // A source may also have two loggers of requests.
        let is_apart = |it: &&Column| it.values.iter().all(|(row, _)| !is_in(&named, *row));
        let apart = all.iter().copied().filter(is_apart).filter(|it| total(it) > 0.0);
        let longest = apart.max_by(|a, b| total(a).total_cmp(&total(b)));
        let is_last = |it: &&Column| it.key == LAST_NUMBER && it.values.len() >= LAST_NUMBERS_MIN;
        let last = || all.iter().copied().find(is_last).filter(|_| named.is_empty());
        named.extend(longest.or_else(last));
    }

    let with_unit =
        Vec::from_iter(named.iter().copied().filter(|it| unit_of(it, table) == Unit::Named));
    if !with_unit.is_empty() {
        let doubtful =
            with_unit.iter().filter(|it| !are_of_requests || fewest > 0 || !is_named(it));
        let guess = |key| format!("duration_key: `{key}` may be the time of something else");
        learned.guesses.extend(doubtful.map(|it| guess(&it.key)));
        return with_unit;
    }
    let Some(column) = named.first().copied() else { return Vec::new() };
    let Unit::Guessed(unit) = unit_of(column, table) else {
        if column.key != LAST_NUMBER {
            learned
                .hints
                .push(format!("duration_unit: nothing shows the unit of `{}`", column.key));
        }
        return Vec::new();
    };
    learned.guesses.push(format!(
        "duration_unit: only the size of its values shows the unit of `{}`",
        column.key
    ));
    learned.format.duration_unit = Some(unit.to_owned());
    vec![column]
}

fn is_named(column: &Column) -> bool {
    let words = &column.words;
    let of_work = ["response", "request", "req", "execution", "process", "processing", "total"];
    let is_limit =
        words.is(&["timeout", "max", "limit", "avg", "average", "start", "end", "expected"]);
    let is_time = words.is(&["time"]) && (words.is(&of_work) || words.unit_ms().is_some());
    !is_limit && (words.is(&DURATION_WORDS) || is_time || words.own() == ["ms"])
}

fn unit_of(column: &Column, table: &Table) -> Unit {
    let is_known = DURATIONS.iter().any(|row| {
        row.unit_ns.is_some()
            && row.keys.contains(&column.key.as_str())
            && (row.beside.is_empty() || row.beside.iter().any(|key| table.column(key).is_some()))
    });
    let mut numbers = Vec::from_iter(column.texts().filter_map(number).filter(|it| *it > 0.0));
    if is_known
        || column.words.unit_ms().is_some()
        || column.has_share(50, |it| number(it).is_none())
    {
        return Unit::Named;
    }
    numbers.sort_by(f64::total_cmp);
    let Some(usual) = numbers.get(numbers.len() / 2) else { return Unit::Unknown };
    let are_whole = column.has_share(100, |text| !text.contains('.'));

    // nginx, Rack and actix write seconds with a fraction behind a request. Go writes a duration
    // in nanoseconds, and so its times. Between the ranges, two units are likely.
    let has_nanoseconds =
        table.rows.iter().any(|row| row.time.is_some_and(|it| !it.0.is_multiple_of(1_000)));
    match (are_whole, usual) {
        (false, _) if column.key == LAST_NUMBER => Unit::Guessed("s"),
        (true, _) if column.key == LAST_NUMBER => Unit::Unknown,
        (false, ..0.05) => Unit::Guessed("s"),
        (false, 5.0..30_000.0) | (true, ..30_000.0) => Unit::Guessed("ms"),
        (true, 1e6..) => Unit::Guessed("ns"),
        (true, _) if has_nanoseconds => Unit::Guessed("ns"),
        _ => Unit::Unknown,
    }
}

/// The text beside a stack trace, if the usual keys do not have it.
fn error_column(table: &Table) -> Option<&Column> {
    let with_key =
        |has: &dyn Fn(&str) -> bool| Vec::from_iter(table.columns.iter().filter(|it| has(&it.key)));
    let (stacks, usual) =
        (with_key(&|key| STACK_TRACE.has(key)), with_key(&|key| EXCEPTION_MESSAGE.has(key)));
    let names = [&ERROR_WORDS[..], &["message", "msg", "reason", "value", "recovered"]].concat();
    table.columns.iter().find(|column| {
        column.words.is(&ERROR_WORDS)
            && column.words.count_others(&names) == 0
            && !STACK_TRACE.has(&column.key)
            && column.has_share(90, |text| text.contains(' ') && !text.contains('\n'))
            && column.values.iter().all(|(row, _)| is_in(&stacks, *row) && !is_in(&usual, *row))
    })
}
