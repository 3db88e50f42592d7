//! Names the values of a span: its attributes, and the *intrinsics* that every span has.

use needle_model::{Attributes, Span, Value, ValueKind};

use crate::foreign::{KnownKeys, Place, name_text, single_quoted};

/// Where a value of a span is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AttributeScope {
    /// In the span, or else in its resource.
    Any,
    /// In the span.
    Span,
    /// In its resource.
    Resource,
    /// In one of its events.
    Event,
    /// In one of its links.
    Link,
    /// In its instrumentation scope.
    Instrumentation,
    /// It is no attribute.
    Intrinsic,
}

pub(super) const SCOPES: [(&str, AttributeScope); 6] = [
    (".", AttributeScope::Any),
    ("span.", AttributeScope::Span),
    ("resource.", AttributeScope::Resource),
    ("event.", AttributeScope::Event),
    ("link.", AttributeScope::Link),
    ("instrumentation.", AttributeScope::Instrumentation),
];

/// The name of each intrinsic, its other name, and its value in needle's language if it has one.
pub(super) const INTRINSICS: [(&str, &str, &str); 21] = [
    ("name", "span:name", "span.name"),
    ("status", "span:status", "needle.status"),
    ("statusMessage", "span:statusMessage", "status_message"),
    ("kind", "span:kind", "span.kind"),
    ("duration", "span:duration", "needle.duration"),
    ("span:id", "", "span_id"),
    ("trace:id", "", "trace_id"),
    ("span:parentID", "", "parent(kind:span | first(span_id))"),
    ("span:childCount", "childCount", "child(kind:span | count())"),
    ("rootName", "trace:rootName", "trace(is:root | first(span.name))"),
    ("rootServiceName", "trace:rootService", "trace(is:root | first(service))"),
    (
        "traceDuration",
        "trace:duration",
        "trace(kind:span | max(timestamp + needle.duration) - min(timestamp))",
    ),
    ("event:name", "", "event.name"),
    ("link:traceID", "", "link.trace_id"),
    ("link:spanID", "", "link.span_id"),
    ("instrumentation:name", "", "scope.name"),
    ("instrumentation:version", "", "scope.version"),
    ("event:timeSinceStart", "", ""),
    ("nestedSetParent", "", ""),
    ("nestedSetLeft", "", ""),
    ("nestedSetRight", "", ""),
];

/// A value of a span, by its name in TraceQL.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SpanAttribute {
    /// Where it is.
    pub scope: AttributeScope,
    /// Its name without the scope.
    pub key: String,
}

impl SpanAttribute {
    /// The attribute with a name such as `span.k`, `.k` or `duration`. Without a scope, another
    /// name is that of an attribute.
    pub fn named(name: &str) -> SpanAttribute {
        let scoped = SCOPES.iter().find_map(|(it, scope)| Some((*scope, name.strip_prefix(it)?)));
        let (scope, key) = scoped.unwrap_or((AttributeScope::Any, name));
        let key = key.strip_prefix('"').and_then(|it| it.strip_suffix('"')).unwrap_or(key);
        SpanAttribute::intrinsic(name).unwrap_or(SpanAttribute { scope, key: key.to_owned() })
    }

    pub(super) fn intrinsic(name: &str) -> Option<SpanAttribute> {
        let is_meant = |it: &&(&str, &str, &str)| !name.is_empty() && [it.0, it.1].contains(&name);
        let key = INTRINSICS.iter().find(is_meant)?.0.to_owned();
        Some(SpanAttribute { scope: AttributeScope::Intrinsic, key })
    }

    /// The names of the intrinsics that a condition can test.
    pub fn intrinsic_names() -> impl Iterator<Item = &'static str> {
        let tested = INTRINSICS.iter().filter(|(.., value)| !value.is_empty());
        tested.flat_map(|(name, other, _)| [*name, *other]).filter(|name| !name.is_empty())
    }

    /// Its name with the scope.
    pub fn name(&self) -> String {
        let prefix = SCOPES.iter().find(|(_, scope)| *scope == self.scope).map_or("", |it| it.0);
        format!("{prefix}{}", self.key)
    }

    /// Whether it is this intrinsic.
    pub fn is(&self, intrinsic: &str) -> bool {
        self.scope == AttributeScope::Intrinsic && self.key == intrinsic
    }

    pub(super) fn is_duration(&self) -> bool {
        self.is("duration") || self.is("traceDuration")
    }

    pub(super) fn is_service(&self) -> bool {
        matches!(self.scope, AttributeScope::Any | AttributeScope::Resource)
            && self.key == "service.name"
    }

    /// The places that may have it.
    pub(super) fn places(&self, keys: &KnownKeys) -> Vec<Place> {
        let all: &[Place] = match self.scope {
            _ if self.is_service() => &[],
            AttributeScope::Any => &[Place::Record, Place::Resource],
            AttributeScope::Span => &[Place::Record],
            AttributeScope::Resource => &[Place::Resource],
            AttributeScope::Event => &[Place::Events],
            AttributeScope::Link => &[Place::Links],
            AttributeScope::Instrumentation => &[Place::Scope],
            AttributeScope::Intrinsic => &[],
        };
        let may_exist = |it: &Place| keys.kinds(&self.key, *it).is_none_or(|it| !it.is_empty());
        let existing = Vec::from_iter(all.iter().copied().filter(may_exist));
        if existing.is_empty() { all.iter().copied().take(1).collect() } else { existing }
    }

    /// Its value in needle's language; none if that has no form for it.
    pub(super) fn value(&self, keys: &KnownKeys) -> Option<String> {
        let own = |place: Place| name_text(&place.field(&self.key));
        Some(match (self.scope, self.places(keys).as_slice()) {
            _ if self.key.contains(['"', '\\']) => return None,
            (_, [only]) => own(*only),
            (_, [first, second]) => format!("coalesce({}, {})", own(*first), own(*second)),
            (AttributeScope::Intrinsic, _) => {
                let (.., value) =
                    INTRINSICS.iter().find(|it| it.0 == self.key && !it.2.is_empty())?;
                (*value).to_owned()
            }
            _ => "service".to_owned(),
        })
    }

    /// The types of its values; none if they are not known.
    pub(super) fn kinds(&self, keys: &KnownKeys) -> Option<Vec<ValueKind>> {
        let kinds = self.places(keys).into_iter().map(|place| keys.kinds(&self.key, place));
        Some(kinds.collect::<Option<Vec<_>>>()?.concat())
    }

    /// `event` or `link`, if each of these has its own value, and its key there in quotes.
    pub(super) fn part(&self, keys: &KnownKeys) -> Option<(&'static str, String)> {
        let part = ["event", "link"].into_iter().find(|part| self.name().starts_with(part))?;
        let own = self.value(keys).filter(|_| self.scope == AttributeScope::Intrinsic);
        Some((part, single_quoted(own.as_ref().unwrap_or(&self.key))))
    }

    /// The field in which a search returns a value that it has computed.
    pub(super) fn shown_key(&self) -> String {
        format!("needle.shown.{}", self.name())
    }

    /// Whether [`SpanAttribute::read`] finds it in a stored span.
    pub(super) fn is_plain(&self) -> bool {
        matches!(self.scope, AttributeScope::Any | AttributeScope::Span | AttributeScope::Resource)
            || ["name", "duration", "status", "kind"].iter().any(|name| self.is(name))
    }

    /// The step that puts a value where [`SpanAttribute::read`] finds it.
    pub(super) fn step_to_read(&self, value: &str) -> String {
        let unit = if self.is_duration() { " / 1ns" } else { "" };
        format!("set {} = {value}{unit}", name_text(&self.read_key()))
    }

    fn read_key(&self) -> String {
        format!("needle.read.{}", self.name())
    }

    /// Its value in a span that a query has returned. A duration is in nanoseconds.
    pub(super) fn read(&self, span: &Span) -> Option<Value> {
        let key = self.read_key();
        let value = match span.common.attributes.iter().find(|(other, _)| *other == key) {
            Some((_, value)) => value.clone(),
            None if self.is("name") => Value::String(span.name.clone()),
            None if self.is("duration") => Value::Int(span.duration_ns),
            None => self.of(span).filter(|_| self.is_plain())?,
        };
        (value != Value::Empty).then_some(value)
    }

    /// Its value in a span, unless that depends on other spans.
    pub fn of(&self, span: &Span) -> Option<Value> {
        let find = |attributes: &Attributes| {
            attributes.iter().find(|(key, _)| *key == self.key).map(|(_, value)| value.clone())
        };
        let (common, text) = (&span.common, |text: &str| Some(Value::String(text.to_owned())));
        let of_scope = |name: &str| common.scope.iter().find(|it| it.0 == name).map(|it| &it.1);
        let shown_key = self.shown_key();
        let computed = common.attributes.iter().find(|(key, _)| *key == shown_key);
        match (self.scope, self.key.as_str()) {
            _ if computed.is_some() => computed.map(|(_, value)| value.clone()),
            _ if self.is_service() => text(&common.service),
            (AttributeScope::Any, _) => find(&common.attributes).or_else(|| find(&common.resource)),
            (AttributeScope::Span, _) => find(&common.attributes),
            (AttributeScope::Resource, _) => find(&common.resource),
            (AttributeScope::Event, _) => span.events.iter().find_map(|it| find(&it.attributes)),
            (AttributeScope::Link, _) => span.links.iter().find_map(|it| find(&it.attributes)),
            (AttributeScope::Instrumentation, key) => of_scope("attributes")?.get(key).cloned(),
            (_, "status") => text(span.status.name()),
            (_, "kind") => text(span.kind.name()),
            (_, "statusMessage") => text(span.status_message.as_deref().unwrap_or_default()),
            (_, "span:parentID") => text(&span.parent_span_id?.to_string()),
            (_, "event:name") => text(&span.events.first()?.name),
            (_, "link:traceID") => text(&span.links.first()?.trace_id?.to_string()),
            (_, "link:spanID") => text(&span.links.first()?.span_id?.to_string()),
            (_, key) => of_scope(key.strip_prefix("instrumentation:")?).cloned(),
        }
    }
}
