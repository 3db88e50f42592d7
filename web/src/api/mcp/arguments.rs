//! Reads the arguments of a call.

use std::collections::BTreeMap;

use needle_query::model::{Tenant, UnixNanos};
use needle_query::{Query, QueryEngine, QueryError, certain_ids, duration_of, page_link};
use rmcp::model::JsonObject;
use serde_json::Value;

use super::text::Text;
use crate::api::v1::parameters::number;
use crate::error::ApiError;
use crate::state::{Timeout, Web};

const RANGE_DEFAULT_NS: i64 = 3_600_000_000_000;
const LIMIT_MAX: usize = 1000;

/// Describes an argument of a tool.
pub(super) struct Argument {
    pub(super) name: &'static str,
    pub(super) json_type: &'static str,
    pub(super) about: &'static str,
    pub(super) is_required: bool,
}

impl Argument {
    pub(super) const fn text(name: &'static str, about: &'static str) -> Argument {
        Argument { name, json_type: "string", about, is_required: false }
    }

    pub(super) const fn number(name: &'static str, about: &'static str) -> Argument {
        Argument { json_type: "integer", ..Argument::text(name, about) }
    }

    pub(super) const fn required(self) -> Argument {
        Argument { is_required: true, ..self }
    }
}

/// A call of a tool.
pub(super) struct Call {
    pub(super) web: Web,
    pub(super) tenant: Tenant,
    pub(super) query: Query,
    pub(super) start: Option<UnixNanos>,
    pub(super) end: Option<UnixNanos>,
    pub(super) limit: Option<usize>,
    /// The arguments that have a value. Models send numbers as text, and the other way round.
    texts: BTreeMap<String, String>,
    now: UnixNanos,
}

impl Call {
    pub(super) async fn read(
        web: Web,
        tenant: Tenant,
        known: &[Argument],
        arguments: JsonObject,
    ) -> Result<Call, ApiError> {
        let refused = |problem: String| Err(QueryError::Parameter(problem).into());
        let mut texts = BTreeMap::new();
        for (name, value) in arguments {
            if known.iter().all(|argument| argument.name != name) {
                let names = Vec::from_iter(known.iter().map(|argument| argument.name)).join(", ");
                return refused(format!("there is no argument {name:?}: use {names}"));
            }
            let text = match value {
                Value::Null => continue,
                Value::String(text) => text.trim().to_owned(),
                Value::Number(number) => number.to_string(),
                _ => return refused(format!("{name} must be a text or a number")),
            };
            texts.extend((!text.is_empty()).then_some((name, text)));
        }
        if let Some(absent) = known.iter().find(|it| it.is_required && !texts.contains_key(it.name))
        {
            return refused(format!("the argument {} is missing. {}", absent.name, absent.about));
        }
        let query = web.parse("search", texts.get("query").map(String::as_str)).await?;
        let limit = number("limit", texts.get("limit").cloned(), usize::MAX)?;
        let (limit, now) = (limit.map(|limit| limit.clamp(1, LIMIT_MAX)), UnixNanos::now());
        let mut call = Call { web, tenant, query, start: None, end: None, limit, texts, now };
        (call.start, call.end) = (call.time("since")?, call.time("until")?);
        let reads_all =
            call.web.settings().files.is_some() || !certain_ids(call.query.text()).is_empty();
        if call.text("since").is_none() && !reads_all {
            call.start = Some(call.end.unwrap_or(now).saturating_add_signed(-RANGE_DEFAULT_NS));
        }
        let is_relative = call.text("since").is_some_and(|it| duration_of(without_now(it)).is_ok());
        let ends_now = call.start.is_some() && (is_relative || call.web.settings().files.is_none());
        call.end = call.end.or(ends_now.then_some(now));
        if call.start.zip(call.end).is_some_and(|(start, end)| start > end) {
            return refused("since is after until: swap them".to_owned());
        }
        Ok(call)
    }

    /// The same call. A query for records counts them.
    pub(super) fn counted(mut self) -> Call {
        if !self.query.makes_table() && !self.query.asks_for_patterns() {
            let counted = Query::parse(&format!("{} | count()", self.query.translated_text()));
            self.query = counted.unwrap_or(self.query);
        }
        self
    }

    pub(super) fn text(&self, name: &str) -> Option<&str> {
        self.texts.get(name).map(String::as_str)
    }

    pub(super) fn time(&self, name: &'static str) -> Result<Option<UnixNanos>, ApiError> {
        let Some(text) = self.text(name).filter(|text| *text != "all") else { return Ok(None) };
        let ago = without_now(text);
        let time = match duration_of(ago) {
            _ if ago.is_empty() => Some(self.now),
            Ok(ago) => Some(UnixNanos(self.now.0.saturating_sub(ago.as_nanos() as u64))),
            // A number has no unit, and would be a time in 1970.
            Err(_) if text.bytes().all(|byte| byte.is_ascii_digit()) => None,
            Err(_) => ["", "Z", "T00:00Z"]
                .iter()
                .find_map(|end| needle_api::time::parse(&format!("{text}{end}")).ok()),
        };
        let hint = "use a time before now (15m, 2d), or one like 2026-03-01T03:00:00Z".to_owned();
        time.map(Some).ok_or_else(|| ApiError::Parameter { name, value: text.to_owned(), hint })
    }

    /// The engine, for a query that gives a partial answer if its time does not suffice.
    pub(super) fn engine(&self) -> QueryEngine {
        self.web.engine_within(Timeout::default().allowing_partial())
    }

    /// Runs a query with the default timeout of the server.
    pub(super) async fn within<T>(
        &self,
        query: impl Future<Output = Result<T, QueryError>>,
    ) -> Result<T, ApiError> {
        self.web.within(Timeout::default(), query).await
    }

    /// An answer that names the time range, and links to a page of the UI with the query.
    pub(super) fn answer(&self, page: &str) -> Text {
        self.answer_with(page, self.query.text())
    }

    /// An empty answer with a link, which is relative to the UI.
    pub(super) fn linking_to(&self, link: &str) -> Text {
        match self.web.settings().files.is_some() {
            true => Text::new("", ""),
            false => Text::new(self.web.external_url(), link),
        }
    }

    /// Like [`Call::answer`], with another query in the link.
    pub(super) fn answer_with(&self, page: &str, query: &str) -> Text {
        let link = page_link(page, query, self.start, self.end);
        let mut text = self.linking_to(&link);
        let [start, end] = [(self.start, "the first record"), (self.end, "the last record")]
            .map(|(time, open)| time.map_or_else(|| open.to_owned(), needle_query::time_text));
        text.line(&format!("time range: {start} to {end}"));
        text
    }
}

/// The duration in `now-15m` and `15m ago`.
fn without_now(time: &str) -> &str {
    time.trim_start_matches("now").trim_start_matches('-').trim_end_matches(" ago")
}
