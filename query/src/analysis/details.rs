//! Reads what the records of requests say beyond their place in the tree: statements, errors,
//! statuses, peers and instances.

use std::fmt::Write as _;
use std::sync::LazyLock;

use needle_storage::model::conventions::{
    DATABASE_SYSTEM, EXCEPTION_MESSAGE, EXCEPTION_TYPE, INSTANCE, PEER, STATUS, VERSION,
};
use needle_storage::model::{ColumnValue, RecordsView, Signal, StatusCode, column};

use super::causes::{Failure, FailureKind, Name, Names};
use crate::journey::first_error;
use crate::stitch::peer_names::authority_of;

pub(super) const COLUMNS: [&str; 9] = [
    column::RECORD_ID,
    column::TIMESTAMP,
    column::SERVICE_NAME,
    column::RESOURCE,
    column::BODY,
    column::SEVERITY_NUMBER,
    column::STATUS_CODE,
    column::STATUS_MESSAGE,
    column::EVENTS,
];

/// The attributes that are read, sorted, each with its role.
static ROLES: LazyLock<Vec<(&str, Role)>> = LazyLock::new(|| {
    // Only its correlation with a trouble makes a value count, so a bare `version` does no harm.
    let instances = INSTANCE.keys().chain(VERSION.keys()).chain(["version"]);
    let instances = instances.map(|key| (key, Role::Instance));
    let peers = (0..).zip(PEER.keys().chain(DATABASE_SYSTEM.keys()));
    let peers = peers.map(|(rank, key)| (key, Role::Peer(rank)));
    let statuses = STATUS.keys().map(|key| (key, Role::Status));
    let exceptions = EXCEPTION_TYPE.keys().chain(EXCEPTION_MESSAGE.keys());
    let exceptions = exceptions.map(|key| (key, Role::Exception));
    let mut roles: Vec<_> = instances.chain(peers).chain(statuses).chain(exceptions).collect();
    roles.sort_unstable_by_key(|(key, _)| *key);
    roles
});
pub(super) static ATTRIBUTES: LazyLock<Vec<&str>> =
    LazyLock::new(|| ROLES.iter().map(|(key, _)| *key).collect());

#[derive(Clone, Copy)]
enum Role {
    Instance,
    /// With its rank.
    Peer(u8),
    Status,
    Exception,
}

fn role_of(key: &str) -> Option<Role> {
    ROLES.binary_search_by_key(&key, |(key, _)| key).ok().map(|at| ROLES[at].1)
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Details {
    pub(super) instance: Name,
    pub(super) peer: Name,
    /// Of a log.
    pub(super) step: Name,
    /// By the status of a span or of a response.
    pub(super) failure: Option<Failure>,
    /// By the level of a log, or by an exception.
    pub(super) error: Option<Failure>,
    pub(super) is_match: bool,
}

/// Reads the rows of one view.
pub(super) struct DetailReader<'v, 'a> {
    view: &'v RecordsView<'a>,
    /// The separate columns that matter.
    columns: Vec<(usize, Role)>,
    /// For each resource, its name if it names an instance or a version.
    resources: Vec<Option<Name>>,
    instance: String,
}

impl<'v, 'a> DetailReader<'v, 'a> {
    pub(super) fn new(view: &'v RecordsView<'a>) -> DetailReader<'v, 'a> {
        let columns = view.attribute_columns().iter().enumerate();
        DetailReader {
            view,
            columns: columns.filter_map(|(at, column)| Some((at, role_of(column.key)?))).collect(),
            resources: vec![None; view.resource().map_or(0, |texts| texts.texts())],
            instance: String::new(),
        }
    }

    /// All but the step, which only logs with ids need.
    pub(super) fn read(&mut self, row: usize, is_match: bool, names: &mut Names) -> Details {
        let view = self.view;
        let own = self
            .columns
            .iter()
            .filter_map(|(at, role)| Some((*role, view.attribute_columns()[*at].get(row)?)));
        let others =
            view.other_attributes(row).filter_map(|(key, value)| Some((role_of(key)?, value)));
        let (mut peer, mut status): (Option<(u8, ColumnValue<'_>)>, _) = (None, None);
        self.instance.clear();
        for (role, value) in own.chain(others) {
            match role {
                Role::Instance => _ = write!(self.instance, "{} ", value.text()),
                Role::Peer(rank) if peer.as_ref().is_none_or(|(best, _)| rank < *best) => {
                    peer = Some((rank, value));
                }
                Role::Status => {
                    let code = value.text().parse::<u16>().ok();
                    status = status.or(code.filter(|code| (400..600).contains(code)));
                }
                Role::Peer(_) | Role::Exception => {}
            }
        }
        let peer = peer.filter(|_| view.signal == Signal::Spans).map(|(_, value)| value.text());
        let peer = peer.map_or(Name::NONE, |peer| names.of(authority_of(&peer).unwrap_or(&peer)));
        let instance = names.of(&self.instance).or(self.resource(row, names));
        let (failure, error) = self.failures(row, is_match, status, names);
        Details { instance, peer, failure, error, is_match, ..Details::default() }
    }

    fn resource(&mut self, row: usize, names: &mut Names) -> Name {
        let Some((texts, code)) = self.view.resource().and_then(|it| Some((it, it.code(row)?)))
        else {
            return Name::NONE;
        };
        *self.resources[code].get_or_insert_with(|| {
            let text = texts.values().value(code);
            let is_instance = |key: &str| matches!(role_of(key), Some(Role::Instance));
            if text.split('"').any(is_instance) { names.of(text) } else { Name::NONE }
        })
    }

    fn failures(
        &self,
        row: usize,
        is_match: bool,
        status: Option<u16>,
        names: &mut Names,
    ) -> (Option<Failure>, Option<Failure>) {
        let view = self.view;
        let failure = |kind, statement| Failure {
            statement,
            kind,
            record: (view.record_id(row), view.time(row)),
            is_match,
        };
        let of_text = |names: &mut Names| {
            first_error::text(&view.record(row)).map_or(Name::NONE, |text| names.statement(&text))
        };
        let by_code = status.map(|code| {
            let kind = if code < 500 { FailureKind::Rejected } else { FailureKind::Status };
            failure(kind, names.of(&format!("HTTP {code}")))
        });
        if view.signal == Signal::Logs {
            let is_error = view.severity(row).is_error();
            let statement = |names: &mut Names| match view.body(row) {
                Some(body) => names.statement(body),
                None => of_text(names),
            };
            return (by_code, is_error.then(|| failure(FailureKind::Logged, statement(names))));
        }
        let has_exception = view.events_json(row).is_some_and(|it| it.contains("\"exception\""));
        match view.status(row) {
            Some(StatusCode::ERROR) if by_code.is_none_or(|it| it.kind == FailureKind::Status) => {
                let statement = of_text(names).or(by_code.map_or(Name::NONE, |it| it.statement));
                (Some(failure(FailureKind::Status, statement)), None)
            }
            Some(StatusCode::OK) => (None, None),
            _ => (by_code, has_exception.then(|| failure(FailureKind::Logged, of_text(names)))),
        }
    }
}
