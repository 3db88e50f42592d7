//! Lists the steps, functions and relations, each with an example of its form and a line of help.

use needle_model::Within;

use self::RelationKind::{Of, Same, TraceGroup};
use crate::tree::{AggregateFunction, Function, Kinship};

/// A name of the language.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Entry<T> {
    pub(crate) name: &'static str,
    /// How it is written.
    pub(crate) form: &'static str,
    pub(crate) help: &'static str,
    pub(super) meaning: T,
}

const fn entry<T>(form: &'static str, meaning: T, help: &'static str) -> Entry<T> {
    let mut length = 0;
    while length < form.len() && !matches!(form.as_bytes()[length], b' ' | b'(') {
        length += 1;
    }
    Entry { name: form.split_at(length).0, form, help, meaning }
}

/// The entry with a name, in any case.
pub(super) fn find<T>(entries: &'static [Entry<T>], name: &str) -> Option<&'static Entry<T>> {
    entries.iter().find(|entry| entry.name.eq_ignore_ascii_case(name))
}

pub(super) fn names<T>(entries: &[Entry<T>]) -> impl Iterator<Item = &'static str> {
    entries.iter().map(|entry| entry.name)
}

/// A step that begins with its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StepKind {
    Where,
    Set,
    Parse,
    Extract,
    Expand,
    Sort,
    Limit,
    Top,
    Fields,
    Journeys,
    Append,
}

pub(crate) static STEPS: [Entry<StepKind>; 11] = [
    entry("where level:error", StepKind::Where, "keeps what matches"),
    entry("set a = b / c", StepKind::Set, "adds or replaces fields"),
    entry("parse 'took <ms> ms'", StepKind::Parse, "reads fields from a text, json or logfmt"),
    entry("expand tags", StepKind::Expand, "a row for each member of a list"),
    entry("sort -duration", StepKind::Sort, "orders the rows"),
    entry("limit 10", StepKind::Limit, "the first rows, of all or `by` group"),
    entry("top 10 path", StepKind::Top, "the most frequent values"),
    entry("fields service, body", StepKind::Fields, "a table of these columns"),
    entry("journeys", StepKind::Journeys, "a row for each journey of the records"),
    entry("append (paid | count())", StepKind::Append, "adds the rows of another table"),
    entry("extract json as parsed", StepKind::Extract, "reads labels from the line, as Loki does"),
];

/// Any other `pN` is a percentile, too.
pub(crate) static AGGREGATES: [Entry<AggregateFunction>; 14] = {
    use AggregateFunction::*;
    [
        entry("count()", Count, "the number of rows, or of those with a field"),
        entry("rate()", Rate, "rows per second"),
        entry("sum(duration)", Sum, "the sum"),
        entry("avg(duration)", Average, "the mean"),
        entry("min(duration)", Least, "the smallest number"),
        entry("max(duration)", Greatest, "the largest number"),
        entry("distinct(user)", Distinct, "the number of different values"),
        entry("p50(duration)", Percentile(0.5), "the median"),
        entry("p90(duration)", Percentile(0.9), "the 90th percentile"),
        entry("p95(duration)", Percentile(0.95), "the 95th percentile"),
        entry("p99(duration)", Percentile(0.99), "the 99th percentile"),
        entry("stddev(duration)", Deviation, "the standard deviation"),
        entry("first(body)", First, "the earliest value"),
        entry("last(body)", Last, "the latest value"),
    ]
};

/// The function over rows with a name.
pub(super) fn aggregate(name: &str) -> Option<AggregateFunction> {
    let percentile = || {
        let digits = name.strip_prefix(['p', 'P'])?;
        let is_plain = digits.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
        let percent: f64 = digits.parse().ok().filter(|_| is_plain)?;
        Some(AggregateFunction::Percentile(percent / 100.0))
    };
    find(&AGGREGATES, name).map(|entry| entry.meaning).or_else(percentile)
}

/// A function of one row.
#[derive(Clone, Debug)]
pub(crate) enum FunctionKind {
    /// Its arguments are expressions: at least so many, and at most so many.
    Plain(Function, usize, usize),
    If,
    Replace,
    Total,
    SelfTime,
    OwnTime,
    SampleWeight,
    ErrorGroup,
    StreamLabels,
    SeverityText,
    Values(Within),
    First(Within),
}

pub(crate) static FUNCTIONS: [Entry<FunctionKind>; 34] = {
    use FunctionKind::*;
    use Within::{Events, Links};
    [
        entry("if(status:error, 1, 0)", If, "one of two values"),
        entry("coalesce(a, b)", Plain(Function::Coalesce, 1, 64), "the first value that exists"),
        entry("concat(a, '-', b)", Plain(Function::Concat, 1, 64), "texts, joined"),
        entry("lower(user)", Plain(Function::Lower, 1, 1), "a text in lower case"),
        entry("upper(user)", Plain(Function::Upper, 1, 1), "a text in upper case"),
        entry("length(body)", Plain(Function::Length, 1, 1), "the bytes of a text"),
        entry("url_decode(path)", Plain(Function::UrlDecode, 1, 1), "a URL without its escapes"),
        entry(r"replace(path, /\d+/, 'N')", Replace, "a text with all matches replaced"),
        entry("abs(offset)", Plain(Function::Abs, 1, 1), "a number without its sign"),
        entry("round(share, 2)", Plain(Function::Round, 1, 2), "a rounded number"),
        entry("floor(size)", Plain(Function::Floor, 1, 1), "the next lower integer"),
        entry("log2(size)", Plain(Function::Log2, 1, 1), "the logarithm to base 2"),
        entry("pow(size, 2)", Plain(Function::Power, 2, 2), "a number to a power"),
        entry("duration(took)", Plain(Function::Duration, 1, 1), "the duration of `1.5s`"),
        entry("bytes(size)", Plain(Function::Bytes, 1, 1), "the bytes of `1.5 MiB`"),
        entry("subnet(ip, 24)", Plain(Function::Subnet, 2, 2), "the network of an address"),
        entry("total(count)", Total, "the sum over all rows"),
        entry("self_time()", SelfTime, "the time of a span in which no child ran"),
        entry("own_time()", OwnTime, "the time of a request in a service, without its calls"),
        entry("sample_weight()", SampleWeight, "how many spans a sampled span stands for"),
        entry("error_group()", ErrorGroup, "the type and stack of an error, or its pattern"),
        entry("type(code)", Plain(Function::Type, 1, 1), "text, number, bool, list or object"),
        entry("member(card, 'brand')", Plain(Function::MemberNamed, 2, 2), "a value of an object"),
        entry("event(attempt>1, 'cause')", First(Events), "a value of the first matching event"),
        entry("link(order:7, 'cause')", First(Links), "a value of the first matching link"),
        entry("events('cause')", Values(Events), "the values of a key in all events of a span"),
        entry("links('cause')", Values(Links), "the values of a key in all links of a span"),
        entry("severity_text()", SeverityText, "the level as its sender wrote it"),
        entry("labels('a', user)", Plain(Function::Labels, 1, 256), "an object of named texts"),
        entry("stream_labels()", StreamLabels, "the service and the resource as labels"),
        entry("convert(took, 'seconds')", Plain(Function::Convert, 2, 2), "a number, as in Loki"),
        entry("fits(body, 'got <_>')", Plain(Function::Fits, 2, 2), "Loki's pattern filter"),
        entry("template_call('div', a, 2)", Plain(Function::TemplateCall, 2, 64), "as in Loki"),
        entry("fail(problem)", Plain(Function::Fail, 1, 1), "ends the query, unless it is null"),
    ]
};

/// Which records a relation names.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RelationKind {
    Of(Kinship),
    Same,
    TraceGroup,
}

pub(crate) static RELATIONS: [Entry<RelationKind>; 12] = [
    entry("journey(level:error)", Of(Kinship::All), "a record of its journey"),
    entry("trace(status:error)", Of(Kinship::Trace), "a record with its trace id"),
    entry("earlier(paid)", Of(Kinship::Earlier), "an earlier record of its journey"),
    entry("later(paid)", Of(Kinship::Later), "a later record of its journey"),
    entry("node(level:error)", Of(Kinship::Node), "the span or a log of its node"),
    entry("parent(service:web)", Of(Kinship::Parent), "a record of the node above"),
    entry("ancestor(service:web)", Of(Kinship::Ancestor), "a record of any node above"),
    entry("child(has:error)", Of(Kinship::Child), "a record of a node below"),
    entry("descendant(has:error)", Of(Kinship::Descendant), "a record of any node below"),
    entry("sibling(has:error)", Of(Kinship::Sibling), "a record of another child of its parent"),
    entry("same(order, paid)", Same, "a record with its value of a field"),
    entry("trace_group(name, status:error)", TraceGroup, "a record of its trace with its value"),
];

/// Whether a name before a parenthesis is a call.
pub(super) fn is_callable(name: &str) -> bool {
    aggregate(name).is_some()
        || find(&FUNCTIONS, name).is_some()
        || find(&RELATIONS, name).is_some()
}
