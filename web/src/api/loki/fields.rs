//! Tells what lines contain: their fields and their patterns.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use needle_query::model::Log;
use needle_query::{LabelPlan, Order, Pattern, PatternsRequest, convert, fits, label_name};
use serde_json::{Value, json};

use super::queries::lines;
use super::streams::logs;
use super::{parsed, success};
use crate::api::foreign::{Answer, Call};
use crate::api::v1::response;
use crate::error::ApiError;

/// As in Loki, the fields are those of the newest lines. By default it reads and returns so many.
const SAMPLED_LINES: usize = 1_000;
const FIELDS: usize = 1_000;
/// The patterns of an answer, and the samples of each.
const PATTERNS: usize = 300;
const PATTERN_SAMPLES_MAX: i64 = 240;
/// What needle's patterns have in the place of a variable part.
const MASKS: [&str; 9] =
    ["<num>", "<hex>", "<uuid>", "<ip>", "<time>", "<duration>", "<path>", "<url>", "<*>"];
const ANY: &str = "<_>";

#[derive(Default)]
struct Field {
    values: BTreeSet<String>,
    parsers: BTreeSet<&'static str>,
    path: Option<Vec<String>>,
}

/// The metadata of the newest lines, and what `json` or else `logfmt` reads in them.
async fn fields(call: &Call) -> Result<BTreeMap<String, Field>, ApiError> {
    let (query, limit) =
        (parsed(call, call.get("query")).await?, call.limit("line_limit", SAMPLED_LINES)?);
    let (mut fields, mut read) = (BTreeMap::<String, Field>::new(), HashSet::new());
    for (query, parser) in query.with_parsers().into_iter().zip(["json", "logfmt"]) {
        let (records, plan, _) = lines(call, query, Order::Descending, limit).await?;
        for log in logs(&records) {
            let entry = plan.entry(log);
            let has_failed = entry.parsed.contains_key("__error__");
            if has_failed && parser == "json" || !read.insert(log.common.record_id) {
                continue;
            }
            for (name, value) in entry.metadata {
                fields.entry(name).or_default().values.insert(value);
            }
            for (name, value) in entry.parsed.into_iter().filter(|it| !it.0.starts_with("__error"))
            {
                let path = (parser == "json").then(|| path_of(&name, log));
                let field = fields.entry(name).or_default();
                field.values.insert(value);
                field.parsers.insert(parser);
                field.path = field.path.take().or(path);
            }
        }
        if read.len() == records.len() {
            break;
        }
    }
    Ok(fields)
}

/// Ingest has stored a nested member as an attribute with dots in its key.
fn path_of(label: &str, log: &Log) -> Vec<String> {
    let label = label.strip_suffix("_extracted").unwrap_or(label);
    let key = log.common.attributes.iter().map(|(key, _)| key).find(|key| label_name(key) == label);
    key.map_or(label, String::as_str).split('.').map(str::to_owned).collect()
}

fn type_of(values: &BTreeSet<String>) -> &'static str {
    type Test = fn(&str) -> bool;
    let types: [(&str, Test); 5] = [
        ("int", |text| text.parse::<i64>().is_ok()),
        ("float", |text| convert(text, "number").is_some()),
        ("boolean", |text| ["true", "false"].iter().any(|it| it.eq_ignore_ascii_case(text))),
        ("duration", |text| convert(text, "seconds").is_some()),
        ("bytes", |text| convert(text, "bytes").is_some()),
    ];
    types.into_iter().find(|(_, fits)| values.iter().all(|it| fits(it))).map_or("string", |it| it.0)
}

pub(super) async fn detected(call: Call) -> Answer {
    let limit = call.limit("limit", call.limit("field_limit", FIELDS)?)?;
    let describe = |(label, Field { values, parsers, path }): (String, Field)| {
        let parsers = Some(parsers).filter(|parsers| !parsers.is_empty());
        let (kind, count) = (type_of(&values), values.len());
        let mut field =
            json!({"label": label, "type": kind, "cardinality": count, "parsers": parsers});
        path.inspect(|path| field["jsonPath"] = json!(path));
        field
    };
    let fields = Vec::from_iter(fields(&call).await?.into_iter().take(limit).map(describe));
    Ok(response::json(move || json!({"fields": fields, "limit": limit})).await)
}

pub(super) async fn values(call: Call) -> Answer {
    let (limit, field) =
        (call.limit("limit", FIELDS)?, fields(&call).await?.remove(call.required("name")?));
    let values = Vec::from_iter(field.unwrap_or_default().values.into_iter().take(limit));
    Ok(response::json(move || json!({"values": values, "limit": limit})).await)
}

pub(super) async fn patterns(call: Call) -> Answer {
    let (query, keys) = (parsed(&call, call.get("query")).await?, call.keys(call.range(1)?).await?);
    let (queries, plan) = call.translate(move || query.lines_by_ending(&keys)).await?;
    let buckets = Some(call.sample_times()?.count.min(PATTERN_SAMPLES_MAX) as usize);
    let ((start, end), mut answers) = (call.range(1)?, Vec::new());
    for query in queries {
        let request =
            PatternsRequest { query, start, end, buckets, limit: Some(PATTERNS), since: None };
        answers.push(call.engine.patterns(&call.tenant, request).await?);
    }
    let warnings =
        BTreeSet::from_iter(answers.iter().flat_map(|it| call.reasons(&it.completeness)));
    let data = move || {
        let patterns =
            answers.iter().flat_map(|found| found.patterns.iter().map(move |it| (it, found)));
        let mut patterns = Vec::from_iter(patterns);
        patterns.sort_by_key(|(pattern, _)| std::cmp::Reverse(pattern.count));
        let mut all: Vec<(String, BTreeMap<u64, u64>)> = Vec::new();
        for (pattern, found) in patterns.into_iter().take(PATTERNS) {
            let text = filter_of(pattern, &plan);
            let place = all.iter().position(|(other, _)| *other == text).unwrap_or(all.len());
            all.extend((place == all.len()).then(|| (text, BTreeMap::new())));
            for (bucket, count) in (0..).zip(&pattern.buckets).filter(|(_, count)| **count > 0) {
                let time_ns =
                    found.buckets_start.unwrap_or_default().0 + bucket * found.interval_ns;
                *all[place].1.entry(time_ns / 1_000_000_000).or_default() += count;
            }
        }
        let describe =
            |(text, samples)| json!({"pattern": text, "samples": Vec::from_iter(samples)});
        all.into_iter().map(|it: (String, BTreeMap<u64, u64>)| describe(it)).collect::<Vec<Value>>()
    };
    Ok(success(warnings.into_iter().collect(), data).await)
}

/// A pattern is that of a message, which a line may have within other text or with escapes. This is
/// the longest start of it with which `|>` finds the lines of its examples.
fn filter_of(pattern: &Pattern, plan: &LabelPlan) -> String {
    let masked = MASKS.iter().fold(pattern.pattern.clone(), |text, mask| text.replace(mask, "\0"));
    // Other names in angle brackets are not valid in a filter. A line may escape the rest.
    let masked = masked.replace(['<', '"', '\\'], "\0");
    let lines = Vec::from_iter(logs(&pattern.samples).map(|log| plan.entry(log).line));
    // JSON may escape all that is not ASCII, and a blank of a pattern may be a tab or several.
    let escaped = masked.encode_utf16().map(|unit| match u8::try_from(unit) {
        Ok(byte) if byte.is_ascii() => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    });
    let spellings = [masked.replace(' ', "\0"), escaped.collect(), masked.clone()];
    let fitting = spellings.iter().filter_map(|spelling| fitting_start(spelling, &lines));
    fitting.max_by_key(|filter| filter.replace(ANY, "").len()).unwrap_or_else(|| ANY.to_owned())
}

/// The longest start of a text that all lines pass. Its control characters stand for any text.
fn fitting_start(masked: &str, lines: &[String]) -> Option<String> {
    let mut text = String::new();
    for character in masked.chars() {
        match character.is_control() {
            true if text.ends_with(ANY) => {}
            true => text += ANY,
            false => text.push(character),
        }
    }
    let ends = text.match_indices([' ', '<']).map(|(at, _)| at).chain([text.len()]).rev();
    let shorter = ends.map(|end| format!("{}{ANY}", text[..end].trim_end_matches(ANY)));
    std::iter::once(text.clone()).chain(shorter).find(|it| lines.iter().all(|line| fits(line, it)))
}
