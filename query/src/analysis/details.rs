//! Reads what the records of requests say beyond their place in the tree: statements, errors,
//! statuses, processes and customers.

use std::collections::{HashMap, HashSet};
use std::sync::LazyLock;

use needle_storage::model::conventions::{
    CUSTOMER, DATABASE_SYSTEM, EXCEPTION_KEYS, EXCEPTION_MESSAGE, EXCEPTION_TYPE, HOST, INSTANCE,
    MACHINE, POD, STACK_TRACE, STATEMENT, STATUS, URL, VERSION, ZONE,
};
use needle_storage::model::failure::{FailedResponse, FailureReader};
use needle_storage::model::labels::{LabelSource, LabelSourceReader};
use needle_storage::model::{
    ColumnValue, Record, RecordId, RecordsView, Severity, Signal, SpanId, SpanKind, StatusCode,
    Value, column,
};

use super::causes::{Failure, FailureKind, FailureSign, Name, Names, Process};
use super::error_text::{self, Address, kind_of_host};
use crate::output::record_error::RecordError;
use crate::response::CulpritKind;
use crate::stitch::peer_names::authority_of;

/// Attributes of a log record with the URL of a call.
const URL_KEYS: [&str; 3] = [URL.standard[0], URL.standard[1], "url"];

pub(super) const COLUMNS: [&str; 12] = [
    column::RECORD_ID,
    column::TIMESTAMP,
    column::SERVICE_NAME,
    column::RESOURCE,
    column::BODY,
    column::SEVERITY_NUMBER,
    column::STATUS_CODE,
    column::STATUS_MESSAGE,
    column::EVENTS,
    column::KIND,
    column::LINKS,
    column::SPAN_ID,
];

/// Request Timeout, Gateway Timeout (RFC 9110) and Too Many Requests (RFC 6585).
const OVERLOAD_CODES: [u16; 3] = [408, 504, 429];

/// What an attribute says.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Instance,
    Version,
    Zone,
    Machine,
    Customer,
    Status,
}

/// The name of each role before [`Role::Status`], with the rank of its key.
type Ranked = [Option<(usize, Name)>; Role::Status as usize];

/// The keys with a role, sorted, each with its rank.
static ROLES: LazyLock<Vec<(&str, Role, usize)>> = LazyLock::new(|| {
    // People know the name of a pod, and not the id of an instance. Only its correlation with a
    // fault makes a value count, so a bare `instance` or `version` does no harm.
    let others = INSTANCE.keys().filter(|key| !POD.has(key));
    let all: [(Role, Vec<&str>); 6] = [
        (Role::Instance, POD.keys().chain(["instance"]).chain(others).collect()),
        (Role::Version, VERSION.keys().chain(["version"]).collect()),
        (Role::Zone, ZONE.keys().collect()),
        (Role::Machine, MACHINE.keys().chain(HOST.keys()).collect()),
        (Role::Customer, CUSTOMER.keys().collect()),
        (Role::Status, STATUS.keys().collect()),
    ];
    let ranked =
        |(role, keys): (Role, Vec<_>)| (0..).zip(keys).map(move |(rank, key)| (key, role, rank));
    let mut roles = Vec::from_iter(all.into_iter().flat_map(ranked));
    roles.sort_by_key(|(key, ..)| *key);
    roles
});
pub(super) static ATTRIBUTES: LazyLock<Vec<&str>> = LazyLock::new(|| {
    let others = [EXCEPTION_TYPE, EXCEPTION_MESSAGE, STACK_TRACE, DATABASE_SYSTEM, STATEMENT];
    let mut keys = Vec::from_iter(
        ROLES.iter().map(|(key, ..)| *key).chain(others.into_iter().flat_map(|it| it.keys())),
    );
    keys.extend(URL_KEYS);
    keys.extend(FailedResponse::span_keys().chain(FailedResponse::method_keys()));
    keys.sort_unstable();
    keys.dedup();
    keys
});

type Roles = &'static [(&'static str, Role, usize)];

fn roles_of(key: &str) -> Roles {
    let first = ROLES.partition_point(|(own, ..)| *own < key);
    let count = ROLES[first..].iter().take_while(|(own, ..)| *own == key).count();
    &ROLES[first..first + count]
}

/// Keeps the value of a key for each role in which it has the best rank.
fn offer(ranked: &mut Ranked, roles: Roles, mut name: impl FnMut(&'static str) -> Name) {
    for (key, role, rank) in roles {
        if let Some(known) = ranked.get_mut(*role as usize)
            && known.is_none_or(|(best, _)| *rank < best)
        {
            *known = Some((*rank, name(key)));
        }
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Details {
    pub(super) process: Process,
    pub(super) customer: Name,
    /// Of a log.
    pub(super) step: Name,
    /// The pattern of the SQL of a span.
    pub(super) statement: Name,
    /// The span that a consumer span links to.
    pub(super) link: Option<SpanId>,
    /// By the status of a span or of a response.
    pub(super) failure: Option<Failure>,
    /// By the level of a log, by an exception, or by an error beside a failed status.
    pub(super) error: Option<Failure>,
    pub(super) is_match: bool,
}

/// Reads the rows of one view.
pub(super) struct DetailReader<'v, 'a> {
    view: &'v RecordsView<'a>,
    new_errors: &'v HashSet<RecordId, ahash::RandomState>,
    /// The separate columns that matter.
    columns: Vec<(usize, Roles)>,
    /// What each resource says.
    resources: Vec<Option<Ranked>>,
    sources: LabelSourceReader<'v, 'a>,
    failures: FailureReader<'v, 'a>,
    statements: HashMap<LabelSource<'a>, Name, ahash::RandomState>,
}

impl<'v, 'a> DetailReader<'v, 'a> {
    pub(super) fn new(
        view: &'v RecordsView<'a>,
        new_errors: &'v HashSet<RecordId, ahash::RandomState>,
    ) -> DetailReader<'v, 'a> {
        let columns = view.attribute_columns().iter().map(|column| roles_of(column.key));
        DetailReader {
            view,
            new_errors,
            columns: columns.enumerate().filter(|(_, roles)| !roles.is_empty()).collect(),
            resources: vec![None; view.resource().map_or(0, |texts| texts.texts())],
            sources: LabelSourceReader::new(view),
            failures: FailureReader::new(view),
            statements: HashMap::default(),
        }
    }

    /// All but the step, which only logs with ids need.
    pub(super) fn read(&mut self, row: usize, is_match: bool, names: &mut Names) -> Details {
        let view = self.view;
        let mut ranked = self.resource(row, names);
        let columns = self.columns.iter();
        let own = columns
            .filter_map(|(at, roles)| Some((*roles, view.attribute_columns()[*at].get(row)?)));
        let others = view.other_attributes(row).map(|(key, value)| (roles_of(key), value));
        let mut code = None;
        for (roles, value) in own.chain(others) {
            offer(&mut ranked, roles, |key| names.value_of(key, &value.text()));
            if roles.iter().any(|(_, role, _)| *role == Role::Status) {
                code = code.or(rejection_status(value));
            }
        }
        let [instance, version, zone, machine, customer] =
            ranked.map(|it| it.map_or(Name::NONE, |it| it.1));
        let (failure, error) = self.failures(row, is_match, code, names);
        Details {
            process: Process { instance, version, zone, machine },
            customer,
            step: Name::NONE,
            statement: self.statement(row, names),
            link: self.link(row),
            failure,
            error,
            is_match,
        }
    }

    fn resource(&mut self, row: usize, names: &mut Names) -> Ranked {
        let Some((texts, code)) = self.view.resource().and_then(|it| Some((it, it.code(row)?)))
        else {
            return Ranked::default();
        };
        *self.resources[code].get_or_insert_with(|| {
            let mut ranked = Ranked::default();
            if let Ok(Value::Map(entries)) = Value::from_json(texts.values().value(code)) {
                for (key, value) in &entries {
                    offer(&mut ranked, roles_of(key), |key| names.value_of(key, &value.text()));
                }
            }
            ranked
        })
    }

    fn statement(&mut self, row: usize, names: &mut Names) -> Name {
        if self.view.signal == Signal::Logs {
            return Name::NONE;
        }
        let pattern =
            |source: &LabelSource<'_>| names.of(&source.statement_pattern().unwrap_or_default());
        *self.statements.entry(self.sources.get(row)).or_insert_with_key(pattern)
    }

    fn link(&self, row: usize) -> Option<SpanId> {
        match self.view.kind(row)? {
            SpanKind::CONSUMER if self.view.links_json(row).is_some() => {
                match self.view.record(row) {
                    Record::Span(span) => span.links.first()?.span_id,
                    Record::Log(_) => None,
                }
            }
            _ => None,
        }
    }

    /// The failed call that a warning names with its address. A pool that cannot connect may only
    /// warn, while its requests fail with a timeout that names nothing.
    pub(super) fn warning(&self, row: usize, names: &mut Names) -> Option<Failure> {
        let record = (self.view.severity(row) >= Severity::WARN).then(|| self.view.record(row))?;
        let error = RecordError::of(&record);

        // Clients also warn about what no request waits for, such as a collector of metrics.
        let is_of_store = |it: Address<'_>| kind_of_host(&it.to_string()) != CulpritKind::Partner;
        let is_of_call = |text: &str| {
            error_text::is_unanswered(&text.to_lowercase())
                && Address::in_error(text).is_some_and(is_of_store)
        };
        let names_call =
            is_of_call(error.message()) || error.reason().is_some_and(|it| is_of_call(&it));
        names_call
            .then(|| self.failure(row, (FailureKind::Logged, FailureSign::Warning), None, names))
    }

    /// The failure of a matching record. `code` is the status of its response.
    fn failure(
        &self,
        row: usize,
        (kind, sign): (FailureKind, FailureSign),
        code: Option<u16>,
        names: &mut Names,
    ) -> Failure {
        let view = self.view;
        let of_code = code.filter(|_| kind != FailureKind::Logged);
        let statement = match self.failures.response(row).filter(|_| kind != FailureKind::Logged) {
            Some(other @ (FailedResponse::Grpc(_) | FailedResponse::Missing)) => other.to_string(),
            _ => of_code.map(|code| format!("HTTP {code}")).unwrap_or_default(),
        };
        let statement = names.of(&statement);
        let mut failure = Failure {
            group: statement,
            statement,
            has_text: false,
            reason: Name::NONE,
            address: Name::NONE,
            url_path: Name::NONE,
            kind,
            sign,
            code,
            is_overload: code.is_some_and(|code| OVERLOAD_CODES.contains(&code)),
            is_fatal: false,
            is_new: self.new_errors.contains(&view.record_id(row)),
            record: (view.record_id(row), view.time(row)),
            is_match: true,
        };
        if kind == FailureKind::Logged
            || !matches!(sign, FailureSign::Code(_) | FailureSign::Response)
        {
            add_texts(&mut failure, &view.record(row), names);
        }
        failure
    }

    /// The failure by the status of a span or of a response, and the error that it reports beside.
    /// `rejection` is its status of 4xx.
    fn failures(
        &self,
        row: usize,
        is_match: bool,
        rejection: Option<u16>,
        names: &mut Names,
    ) -> (Option<Failure>, Option<Failure>) {
        let view = self.view;
        let (code, response) = match self.failures.response(row) {
            Some(FailedResponse::Http(status)) => {
                let code = u16::try_from(status).ok();
                (code, code.map(FailureSign::Code))
            }
            Some(_) => (None, Some(FailureSign::Response)),
            None => (rejection, None),
        };
        let mut failure =
            |kind, sign| Failure { is_match, ..self.failure(row, (kind, sign), code, names) };
        let is_rejected = response.is_none() && rejection.is_some();
        match view.status(row) {
            Some(StatusCode::ERROR) if !is_rejected => {
                (Some(failure(FailureKind::Status, FailureSign::SpanStatus)), None)
            }
            Some(StatusCode::OK) if response.is_none() => (None, None),
            _ => {
                let by_code = match response {
                    Some(sign) => Some(failure(FailureKind::Status, sign)),
                    None => code.map(|it| failure(FailureKind::Rejected, FailureSign::Code(it))),
                };
                let sign = self.sign_of_error(row, response);
                (by_code, sign.map(|sign| failure(FailureKind::Logged, sign)))
            }
        }
    }

    /// What shows an error beside the status. `response` is the sign of a failed response.
    fn sign_of_error(&self, row: usize, response: Option<FailureSign>) -> Option<FailureSign> {
        let view = self.view;
        if view.signal == Signal::Spans {
            let has_exception =
                view.events_json(row).is_some_and(|it| it.contains("\"exception\""));
            return has_exception.then_some(FailureSign::Exception);
        }
        if view.severity(row).is_error() {
            return Some(FailureSign::Level);
        }

        // pino-http logs a failed request with its `err` at the level info, unless `customLogLevel`
        // is set (its README). The exception of a failed call is a warning in its span.
        let with_reason =
            response.filter(|_| RecordError::of(&view.record(row)).reason().is_some());
        let is_thrown = || {
            view.severity(row) >= Severity::WARN
                && view.span_id(row).is_some()
                && view.attributes(row).any(|(key, _)| EXCEPTION_KEYS.contains(&key))
        };
        with_reason.or_else(|| is_thrown().then_some(FailureSign::Exception))
    }
}

/// Adds what a record says about its error.
fn add_texts(failure: &mut Failure, record: &Record, names: &mut Names) {
    let error = RecordError::of(record);
    let reason = error.reason().filter(|_| matches!(record, Record::Log(_)));
    let texts = || [error.message()].into_iter().chain(reason.as_deref());
    let statements = Vec::from_iter(texts().map(|text| names.statement(text)));
    let statement = Vec::from_iter(statements.iter().map(|it| names.text(*it))).join(" ");
    if statement.trim().is_empty() {
        return;
    }
    failure.has_text = true;
    failure.group = names.of(&error.group());
    failure.statement = names.of(statement.trim());
    failure.reason = statements.get(1).copied().unwrap_or_default();
    let lowercase = Vec::from_iter(texts()).join(" ").to_lowercase();
    failure.is_overload |= error_text::mentions_overload(&lowercase);

    // The error of a client often has only the resolved address, and an attribute has the name.
    let in_text = texts().find_map(Address::in_error);
    let is_of_call = error_text::is_unanswered(&lowercase)
        || reason.as_ref().is_some_and(|it| error_text::mentions_call(&it.to_lowercase()));
    let urls = record.common().attributes.iter().filter(|(key, _)| URL_KEYS.contains(&&**key));
    let url = urls.filter_map(|(_, url)| url.as_str()).find_map(|it| Some((it, authority_of(it)?)));
    let is_wanted = is_of_call && in_text.is_none_or(Address::is_numeric);
    match url.filter(|_| is_wanted && matches!(record, Record::Log(_))) {
        Some((url, authority)) => {
            failure.address = names.address(authority);
            failure.url_path = names.operation(url.split_once(authority).unwrap_or_default().1);
        }
        None => failure.address = in_text.map_or(Name::NONE, |it| names.address(&it.to_string())),
    }
}

/// The status of an HTTP response that blames the client.
fn rejection_status(value: ColumnValue<'_>) -> Option<u16> {
    value.text().parse().ok().filter(|code| (400..500).contains(code))
}
