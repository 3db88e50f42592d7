//! Decides whether a record reports a failure. Every answer about failures asks this module.
//!
//! A *response* has failed if its HTTP status is 5xx, if its gRPC code blames the server, or if a
//! log says that there was none. A *failure* is a record with such a response, a span with the
//! status `error`, or a log of level error or above.
//!
//! The status `ok` of a span does not hide a failed response, because the client has got it anyway.
//! A 4xx fails a span only through its status. OpenTelemetry lets the instrumentation of a client
//! decide whether it was expected ("Semantic conventions for HTTP spans", section "Status").

use std::fmt;
use std::ops::Range;
use std::sync::LazyLock;

use super::attributes::AttributeReader;
use super::{Comparison, Field, FieldTest, Literal, Predicate};
use crate::conventions::{METHOD, OUTCOME, REQUEST_LINE, STATUS};
use crate::{
    ColumnValue, Log, Record, RecordsView, Severity, Signal, Span, StatusCode, Value, ValueKind,
};

/// The HTTP statuses of a server error (RFC 9110, 15.6).
const SERVER_ERRORS: Range<i64> = 500..600;
/// The last status in IANA's registry. Without a method, a higher one is likely of SMTP or FTP.
const REGISTERED_MAX: i64 = 511;
/// A proxy writes a smaller status if there was no response: Envoy 0, and HAProxy -1.
const STATUS_MIN: i64 = 100;
/// Other protocols also log a method and a status, and their 0 means success.
const HTTP_METHODS: [&str; 10] =
    ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "CONNECT", "TRACE", "QUERY"];

/// The name of each status code of gRPC, by its number (grpc.io, "Status Codes").
pub const GRPC_CODES: [&str; 17] = [
    "OK",
    "CANCELLED",
    "UNKNOWN",
    "INVALID_ARGUMENT",
    "DEADLINE_EXCEEDED",
    "NOT_FOUND",
    "ALREADY_EXISTS",
    "PERMISSION_DENIED",
    "RESOURCE_EXHAUSTED",
    "FAILED_PRECONDITION",
    "ABORTED",
    "OUT_OF_RANGE",
    "UNIMPLEMENTED",
    "INTERNAL",
    "UNAVAILABLE",
    "DATA_LOSS",
    "UNAUTHENTICATED",
];
/// The codes that fail a server span (OpenTelemetry, "Semantic conventions for gRPC").
const GRPC_SERVER_ERRORS: [usize; 6] = [2, 4, 12, 13, 14, 15];

/// How a response has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailedResponse {
    /// It has this status of 5xx.
    Http(i64),
    /// It has the gRPC code with this name.
    Grpc(&'static str),
    /// The request got no response.
    Missing,
}

impl FailedResponse {
    /// Reads the attributes of a record. `None` if they state no failed response.
    pub fn from_attributes(signal: Signal, all: &[(String, Value)]) -> Option<FailedResponse> {
        let values = |keys: &'static [&'static str], others: &'static [&'static str]| {
            let find = |key: &&str| all.iter().find(|(name, _)| name == key);
            keys.iter().chain(others).filter_map(find).map(|(_, value)| match value {
                Value::Int(number) => ColumnValue::Int(*number),
                Value::Double(number) => ColumnValue::Double(*number),
                other => ColumnValue::Text(ValueKind::String, other.as_str().unwrap_or_default()),
            })
        };
        let statuses = values(STATUS.standard, STATUS.others);
        let outcomes = values(OUTCOME.standard, OUTCOME.others);
        let methods = values(METHOD.standard, METHOD.others);
        Self::judge(signal, statuses, outcomes, methods.chain(values(&[], REQUEST_LINE.others)))
    }

    /// Judges the values of a record under the keys of each convention, by priority.
    pub fn judge<'v>(
        signal: Signal,
        mut statuses: impl Iterator<Item = ColumnValue<'v>>,
        mut outcomes: impl Iterator<Item = ColumnValue<'v>>,
        mut methods: impl Iterator<Item = ColumnValue<'v>>,
    ) -> Option<FailedResponse> {
        let is_http = |method: ColumnValue<'_>| {
            method.text().split(' ').next().is_some_and(|word| HTTP_METHODS.contains(&word))
        };

        // The key `status` also holds words.
        match statuses.find_map(whole_number) {
            Some(status) if SERVER_ERRORS.contains(&status) => {
                let is_of_http =
                    status <= REGISTERED_MAX || signal == Signal::Spans || methods.any(is_http);
                is_of_http.then_some(FailedResponse::Http(status))
            }
            // A browser gives the span of an opaque response the status 0, although it succeeded.
            Some(..STATUS_MIN) if signal == Signal::Logs && methods.any(is_http) => {
                Some(FailedResponse::Missing)
            }
            _ => {
                let code = outcomes.find_map(|outcome| grpc_code(&outcome.text()))?;
                GRPC_SERVER_ERRORS.contains(&code).then(|| FailedResponse::Grpc(GRPC_CODES[code]))
            }
        }
    }

    /// The keys of the attributes that decide it for spans.
    pub fn span_keys() -> impl Iterator<Item = &'static str> {
        STATUS.keys().chain(OUTCOME.keys())
    }

    /// The further keys that decide it for logs.
    pub fn method_keys() -> impl Iterator<Item = &'static str> {
        METHOD.keys().chain(REQUEST_LINE.keys())
    }

    /// Tests of single keys, of which each failed response passes one. Indexes can answer them.
    pub fn candidates() -> Predicate {
        let field = |key: &str| Field::Attribute(vec![key.to_owned()]);
        let bounds =
            [(Comparison::GreaterOrEqual, SERVER_ERRORS.start), (Comparison::Less, STATUS_MIN)];
        let outside = |key| {
            let test = |(order, bound): (_, i64)| {
                Predicate::compare(field(key), order, &bound.to_string())
            };
            Predicate::Or(bounds.map(test).into())
        };
        let present = |key| Predicate::Field { field: field(key), test: FieldTest::Exists };
        Predicate::Or(STATUS.keys().map(outside).chain(OUTCOME.keys().map(present)).collect())
    }
}

impl fmt::Display for FailedResponse {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FailedResponse::Http(status) => write!(out, "{status}"),
            FailedResponse::Grpc(name) => out.write_str(name),
            FailedResponse::Missing => out.write_str("no response"),
        }
    }
}

fn whole_number(value: ColumnValue<'_>) -> Option<i64> {
    let of_double = || value.counted().filter(|it| it.fract() == 0.0).map(|it| it as i64);
    value.integer().or_else(of_double)
}

/// The number of a gRPC code that is written as `4`, `DEADLINE_EXCEEDED` or `DeadlineExceeded`.
pub fn grpc_code(text: &str) -> Option<usize> {
    fn letters(name: &str) -> impl Iterator<Item = u8> {
        name.bytes().filter(|byte| *byte != b'_').map(|byte| byte.to_ascii_uppercase())
    }

    let by_name = || GRPC_CODES.iter().position(|name| letters(name).eq(letters(text)));
    text.parse().ok().filter(|code| *code < GRPC_CODES.len()).or_else(by_name)
}

/// Failed spans and error logs by their status and their level alone: `has:error`.
pub fn error_predicate() -> Predicate {
    let severity = Literal { severity: Some(Severity::ERROR), ..Literal::of("error") };
    let test = FieldTest::Compare(Comparison::GreaterOrEqual, severity);
    Predicate::Or(vec![
        Predicate::Field { field: Field::Severity, test },
        Predicate::compare(Field::Status, Comparison::Equal, "error"),
    ])
}

/// Selects the failures: `is:failure`.
pub static IS_FAILURE: LazyLock<Predicate> =
    LazyLock::new(|| Predicate::Or(vec![error_predicate(), Predicate::HasFailedResponse]));

/// Reads the failures among the rows of one view.
pub struct FailureReader<'q, 'v> {
    view: &'q RecordsView<'v>,
    statuses: Vec<AttributeReader<'q, 'v>>,
    outcomes: Vec<AttributeReader<'q, 'v>>,
    methods: Vec<AttributeReader<'q, 'v>>,
}

impl<'q, 'v> FailureReader<'q, 'v> {
    /// A reader for a view that has the columns of [`IS_FAILURE`].
    pub fn new(view: &'q RecordsView<'v>) -> FailureReader<'q, 'v> {
        let readers = |keys: &mut dyn Iterator<Item = &'static str>| {
            let present = keys.filter(|key| view.has_attribute(key));
            Vec::from_iter(present.map(|key| AttributeReader::new([key], view)))
        };
        FailureReader {
            view,
            statuses: readers(&mut STATUS.keys()),
            outcomes: readers(&mut OUTCOME.keys()),
            methods: readers(&mut FailedResponse::method_keys()),
        }
    }

    /// The failed response of a row.
    #[inline]
    pub fn response(&self, row: usize) -> Option<FailedResponse> {
        let [statuses, outcomes, methods] = [&self.statuses, &self.outcomes, &self.methods]
            .map(|readers| readers.iter().filter_map(move |reader| reader.get(row)));
        FailedResponse::judge(self.view.signal, statuses, outcomes, methods)
    }

    /// Whether the status or the level of a row is an error.
    #[inline]
    pub fn is_error(&self, row: usize) -> bool {
        self.view.status(row) == Some(StatusCode::ERROR) || self.view.severity(row).is_error()
    }

    /// Whether a row is a failure.
    #[inline]
    pub fn is_failure(&self, row: usize) -> bool {
        self.is_error(row) || self.response(row).is_some()
    }

    /// The status of a span, which is `error` if its response has failed.
    pub fn span_status(&self, row: usize) -> StatusCode {
        let stated = self.view.status(row).unwrap_or_default();
        if self.is_failure(row) { StatusCode::ERROR } else { stated }
    }
}

impl Record {
    /// Its failed response, if it states one.
    pub fn failed_response(&self) -> Option<FailedResponse> {
        match self {
            Record::Log(log) => log.failed_response(),
            Record::Span(span) => span.failed_response(),
        }
    }

    /// Whether it is a failure.
    pub fn is_failure(&self) -> bool {
        self.is_error() || self.failed_response().is_some()
    }
}

impl Log {
    /// Its failed response, if it states one.
    pub fn failed_response(&self) -> Option<FailedResponse> {
        FailedResponse::from_attributes(Signal::Logs, &self.common.attributes)
    }
}

impl Span {
    /// Its failed response, if it states one.
    pub fn failed_response(&self) -> Option<FailedResponse> {
        FailedResponse::from_attributes(Signal::Spans, &self.common.attributes)
    }

    /// Whether it is a failure.
    pub fn has_failed(&self) -> bool {
        self.status == StatusCode::ERROR || self.failed_response().is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::CommonFields;

    /// Attributes, and the failed response of a log with them.
    const CASES: [(&str, Option<&str>); 16] = [
        (r#"{"status":503}"#, Some("503")),
        (r#"{"http.status_code":"500"}"#, Some("500")),
        (r#"{"statusCode":502.0}"#, Some("502")),
        (r#"{"status_code":"none","status":599,"method":"GET"}"#, Some("599")),
        (r#"{"http.response.status_code":200,"status":500}"#, None),
        (r#"{"status":499}"#, None),
        (r#"{"status":600}"#, None),
        (r#"{"method":"GET","response_code":0}"#, Some("no response")),
        (r#"{"request":"GET / HTTP/1.1","status":"-1"}"#, Some("no response")),
        (r#"{"method":"Charge","status":0}"#, None),
        (r#"{"rpc.grpc.status_code":14,"http.status_code":200}"#, Some("UNAVAILABLE")),
        (r#"{"rpc.status_code":"DATA_LOSS"}"#, Some("DATA_LOSS")),
        (r#"{"grpc.code":"DeadlineExceeded"}"#, Some("DEADLINE_EXCEEDED")),
        (r#"{"rpc.response.status_code":"NOT_FOUND"}"#, None),
        (r#"{"rpc.grpc.status_code":0}"#, None),
        (r#"{"user":500}"#, None),
    ];

    #[test]
    fn a_code_of_smtp_is_no_failed_response() {
        let attributes = [("status".to_owned(), Value::Int(550))];
        assert_eq!(FailedResponse::from_attributes(Signal::Logs, &attributes), None);
    }

    #[test]
    fn records_and_rows_have_the_same_failures() {
        for (json, of_log) in CASES {
            let Ok(Value::Map(attributes)) = Value::from_json(json) else { panic!("{json}") };
            let common = CommonFields { attributes, ..CommonFields::default() };
            let span = Span { common: common.clone(), status: StatusCode::OK, ..Span::default() };
            for (record, expected) in [
                (Record::Log(Log { common, ..Log::default() }), of_log),
                (Record::Span(Box::new(span)), of_log.filter(|it| *it != "no response")),
            ] {
                let response = record.failed_response().map(|it| it.to_string());
                assert_eq!(response.as_deref(), expected, "{record:?}");
                let records = [record];
                assert_eq!(IS_FAILURE.matches_each(&records), [expected.is_some()]);
                let is_candidate = FailedResponse::candidates().matches_each(&records)[0];
                assert!(is_candidate || expected.is_none(), "{json}");
            }
        }
    }
}
