//! Says what a span does and whom it calls, by its attributes.
//!
//! Instrumentations name spans `SELECT` or `GET`. The *label* of a span adds the table or the
//! route: `SELECT orders`, `GET /products/{id}`. It has no ids, so equal steps have equal labels.
//! An access line has the label of its request. The *target* of a call is its other side:
//! `postgresql pg-main:5432`.
//!
//! The keys are those of OpenTelemetry's semantic conventions for HTTP, databases, messaging and
//! generative AI.

mod http;
mod reader;
mod sql;
mod target;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::LazyLock;

use serde::{Deserialize, Serialize};

pub(crate) use self::http::with_masked_ids;
pub use self::http::{is_same_request, request_label};
pub use self::reader::LabelSourceReader;
pub use self::target::{Target, TargetKind};
use super::conventions::{self, Convention};
use super::{Span, SpanKind, Value};

/// A text that is derived from a [`LabelSource`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Derived {
    /// [`LabelSource::label`].
    Label,
    /// The name of [`LabelSource::target`].
    Target,
    /// [`LabelSource::statement_pattern`].
    StatementPattern,
    /// The route in the label of an access line that states none.
    Route,
}

/// The meaning of an attribute that is read. Those from `Statement` on do not decide the target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Slot {
    DatabaseSystem,
    Database,
    MessagingSystem,
    Destination,
    ModelProvider,
    CalledService,
    Server,
    Port,
    Url,
    RpcService,
    Statement,
    Summary,
    DatabaseOperation,
    Collection,
    Model,
    Method,
    Route,
    Path,
    RequestLine,
}

const SLOTS: [(Slot, Convention); 19] = [
    (Slot::DatabaseSystem, conventions::DATABASE_SYSTEM),
    (Slot::Database, conventions::DATABASE),
    (Slot::MessagingSystem, conventions::MESSAGING_SYSTEM),
    (Slot::Destination, conventions::DESTINATION),
    (Slot::ModelProvider, conventions::MODEL_PROVIDER),
    (Slot::CalledService, conventions::CALLED_SERVICE),
    (Slot::Server, conventions::SERVER),
    (Slot::Port, conventions::SERVER_PORT),
    (Slot::Url, conventions::URL),
    (Slot::RpcService, conventions::RPC_SERVICE),
    (Slot::Statement, conventions::STATEMENT),
    (Slot::Summary, conventions::STATEMENT_SUMMARY),
    (Slot::DatabaseOperation, conventions::DATABASE_OPERATION),
    (Slot::Collection, conventions::COLLECTION),
    (Slot::Model, conventions::MODEL),
    (Slot::Method, conventions::METHOD),
    (Slot::Route, conventions::ROUTE_OF_LABEL),
    (Slot::Path, conventions::PATH),
    (Slot::RequestLine, conventions::REQUEST_LINE),
];

/// The keys of all attributes that are read.
pub fn label_keys() -> impl Iterator<Item = &'static str> {
    SLOTS.into_iter().flat_map(|(_, convention)| convention.keys())
}

/// The keys of the attributes that decide a target.
pub fn target_keys() -> impl Iterator<Item = &'static str> {
    SLOTS[..Slot::Statement as usize].iter().flat_map(|(_, convention)| convention.keys())
}

/// The slot of a key, and its place among the keys of that slot.
#[derive(Clone, Copy)]
struct KeyUse {
    slot: Slot,
    priority: u8,
}

fn use_of(key: &str) -> Option<KeyUse> {
    static USES: LazyLock<HashMap<&str, KeyUse, ahash::RandomState>> = LazyLock::new(|| {
        let of_slot = |(slot, convention): (Slot, Convention)| {
            convention.keys().zip(0..).map(move |(key, priority)| (key, KeyUse { slot, priority }))
        };
        SLOTS.into_iter().flat_map(of_slot).collect()
    });
    USES.get(key).copied()
}

/// The parts of a record that decide its label and its target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct LabelSource<'a> {
    /// The name and the kind of a span; none for a log.
    span: Option<(&'a str, SpanKind)>,
    texts: [Option<&'a str>; SLOTS.len()],
    port: Option<u16>,
}

/// Collects the attributes of a [`LabelSource`].
struct SourceBuilder<'a> {
    source: LabelSource<'a>,
    priorities: [u8; SLOTS.len()],
}

impl<'a> SourceBuilder<'a> {
    fn new(span: Option<(&'a str, SpanKind)>) -> Self {
        let source = LabelSource { span, ..LabelSource::default() };
        SourceBuilder { source, priorities: [u8::MAX; SLOTS.len()] }
    }

    fn add_text(&mut self, key: KeyUse, text: &'a str) {
        if key.slot == Slot::Port {
            text.parse().into_iter().for_each(|port| self.add_integer(key, port));
        } else if !text.is_empty() && self.takes(key) {
            self.source.texts[key.slot as usize] = Some(text);
        }
    }

    fn add_integer(&mut self, key: KeyUse, number: i64) {
        if let Ok(port @ 1..) = u16::try_from(number)
            && key.slot == Slot::Port
            && self.takes(key)
        {
            self.source.port = Some(port);
        }
    }

    /// Whether a key comes before the one that its slot has. The slot then has this key.
    fn takes(&mut self, key: KeyUse) -> bool {
        let known = &mut self.priorities[key.slot as usize];
        let is_earlier = key.priority < *known;
        *known = key.priority.min(*known);
        is_earlier
    }
}

impl<'a> LabelSource<'a> {
    /// The source of a span.
    pub fn of_span(span: &'a Span) -> Self {
        Self::of_attributes(Some((&span.name, span.kind)), &span.common.attributes)
    }

    /// The source of a log with these attributes.
    pub fn of_log(attributes: &'a [(String, Value)]) -> Self {
        Self::of_attributes(None, attributes)
    }

    fn of_attributes(span: Option<(&'a str, SpanKind)>, all: &'a [(String, Value)]) -> Self {
        let mut builder = SourceBuilder::new(span);
        for (key, value) in all {
            match (use_of(key), value) {
                (Some(key), Value::String(text)) => builder.add_text(key, text),
                (Some(key), Value::Int(number)) => builder.add_integer(key, *number),
                _ => {}
            }
        }
        builder.source
    }

    fn text(&self, slot: Slot) -> Option<&'a str> {
        self.texts[slot as usize]
    }

    /// What a span does, which is its name if the attributes add nothing. Of the logs, only access
    /// lines have a label.
    pub fn label(&self) -> Option<Cow<'a, str>> {
        let Some((name, kind)) = self.span else { return self.label_of_line().map(Cow::Owned) };
        let label = if let Some(model) = self.text(Slot::Model) {
            with_subject(name, model)
        } else if self.text(Slot::DatabaseSystem).is_some() {
            self.label_of_statement()
        } else if let Some(destination) = self.text(Slot::Destination) {
            with_subject(name, destination)
        } else if kind == SpanKind::INTERNAL {
            None
        } else {
            self.label_of_request(name)
        };
        Some(label.map_or(name.into(), Cow::Owned))
    }

    /// The SQL of a span, with `?` for each value and for each list of values.
    pub fn statement_pattern(&self) -> Option<String> {
        self.span.and(self.sql()).and_then(sql::pattern)
    }

    /// One of the derived texts.
    pub fn get(&self, derived: Derived) -> Option<String> {
        match derived {
            Derived::Label => self.label().map(Cow::into_owned),
            Derived::Target => self.target().map(|target| target.to_string()),
            Derived::StatementPattern => self.statement_pattern(),
            Derived::Route if self.span.is_some() || self.text(Slot::Route).is_some() => None,
            Derived::Route => Some(self.label_of_line()?.split_once(' ')?.1.to_owned()),
        }
    }

    fn sql(&self) -> Option<&'a str> {
        self.text(Slot::Statement).filter(|_| !self.is_cache())
    }

    fn label_of_statement(&self) -> Option<String> {
        let operation = self.text(Slot::DatabaseOperation);
        let stated = operation.zip(self.text(Slot::Collection));
        let stated = || stated.map(|(operation, collection)| format!("{operation} {collection}"));
        let summary = self.text(Slot::Summary).map(str::to_owned);
        match self.is_cache() {
            true => self.text(Slot::Statement).and_then(commands),
            false => summary.or_else(stated).or_else(|| sql::summary(self.sql()?)),
        }
    }
}

/// A name that is a single verb, followed by its subject: `publish orders`.
fn with_subject(name: &str, subject: &str) -> Option<String> {
    let is_verb = name.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'_');
    (is_verb && name != subject).then(|| format!("{name} {subject}").trim_start().to_owned())
}

/// The different commands of a cache. The statement of a pipeline has one on each line.
fn commands(statement: &str) -> Option<String> {
    const COMMANDS_MAX: usize = 4;
    let mut commands: Vec<String> = Vec::new();
    for word in statement.lines().filter_map(|line| line.split_whitespace().next()) {
        let command = word.to_ascii_uppercase();
        let is_word = word.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'.');
        if is_word && commands.len() < COMMANDS_MAX && !commands.contains(&command) {
            commands.push(command);
        }
    }
    (!commands.is_empty()).then(|| commands.join(" "))
}

/// Whether a span is a middleware of a web framework. OpenTelemetry's instrumentations of Express,
/// Koa, Fastify, Connect and Restify name it `middleware - NAME`.
pub fn is_middleware(name: &str) -> bool {
    name.starts_with("middleware - ")
}
