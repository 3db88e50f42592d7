//! Defines the fields by which rollups group records. A predicate that tests only these fields has
//! the same result for all records of a scope.

use std::collections::HashMap;
use std::sync::Arc;

use indexmap::IndexSet;
use needle_storage::model::conventions::ENVIRONMENT;
use needle_storage::model::{
    Attributes, ColumnValue, CommonFields, DictionaryView, Log, Record, RecordsView, Severity,
    Signal, Span, SpanKind, StatusCode, Value, column,
};
use needle_storage::predicate::{Field, Predicate};
use serde::{Deserialize, Serialize};

/// The keys of [`ENVIRONMENT`], in the order in which a stored scope has them.
pub(crate) const ENVIRONMENT_KEYS: [&str; 4] = match (ENVIRONMENT.others, ENVIRONMENT.standard) {
    (&[short, long], &[current, old]) => [short, long, current, old],
    _ => panic!("with other keys, the files of rollups need new names"),
};

/// Which fields the scopes of a table have, besides the environment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Dimensions {
    pub(crate) service: bool,
    /// The level of a log, the status of a span.
    pub(crate) outcome: bool,
    pub(crate) kind: bool,
    /// The operation: the name of a span.
    pub(crate) name: bool,
}

/// The values of these fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Scope {
    pub(crate) service: String,
    /// The attributes with the environment, as typed JSON; empty without any.
    attributes: String,
    /// The same of the resource.
    resource: String,
    pub(crate) severity: u8,
    severity_text: Option<String>,
    pub(crate) status: i32,
    pub(crate) kind: i32,
    pub(crate) name: Option<String>,
}

impl Dimensions {
    /// Whether each of some scopes matches; none if the predicate tests other fields.
    pub(crate) fn select(
        self,
        predicate: &Predicate,
        signal: Signal,
        scopes: &[Scope],
    ) -> Option<Vec<bool>> {
        if matches!(predicate, Predicate::All) {
            return Some(vec![true; scopes.len()]);
        }
        let records = || scopes.iter().map(|scope| scope.record(signal)).collect::<Vec<_>>();
        self.decide(predicate, signal).then(|| predicate.matches_each(&records()))
    }

    /// Whether the scopes have all that a predicate tests of a signal.
    pub(crate) fn decide(self, predicate: &Predicate, signal: Signal) -> bool {
        let is_span = signal == Signal::Spans;
        match predicate {
            Predicate::All | Predicate::Signal(_) | Predicate::IsRequest { .. } => true,
            Predicate::And(all) => {
                all.iter().any(|it| matches!(it, Predicate::Signal(other) if *other != signal))
                    || all.iter().all(|inner| self.decide(inner, signal))
            }
            Predicate::Or(any) => any.iter().all(|inner| self.decide(inner, signal)),
            Predicate::Not(inner) => self.decide(inner, signal),
            Predicate::Field { field, .. } => match field {
                Field::Signal => true,
                Field::Service => self.service,
                Field::Severity | Field::SeverityText => self.outcome || is_span,
                Field::Status => self.outcome || !is_span,
                Field::SpanKind => self.kind || !is_span,
                Field::Name => self.name || !is_span,
                Field::OfPlainLog(_) => is_span,
                Field::Any(keys) | Field::Attribute(keys) | Field::Resource(keys) => {
                    keys.iter().all(|key| ENVIRONMENT_KEYS.contains(&key.as_str()))
                }
                _ => false,
            },
            _ => false,
        }
    }

    /// The columns that a scan needs for these scopes, besides the [`ENVIRONMENT_KEYS`].
    pub(crate) fn columns(self) -> Vec<&'static str> {
        let columns = [
            (true, column::RESOURCE),
            (self.service, column::SERVICE_NAME),
            (self.outcome, column::SEVERITY_NUMBER),
            (self.outcome, column::SEVERITY_TEXT),
            (self.outcome, column::STATUS_CODE),
            (self.kind, column::KIND),
            (self.name, column::NAME),
        ];
        columns.into_iter().filter(|(is_needed, _)| *is_needed).map(|(_, name)| name).collect()
    }
}

impl Scope {
    /// A record that has only these fields.
    fn record(&self, signal: Signal) -> Record {
        let entries = |json: &str| match Value::from_json(json) {
            Ok(Value::Map(entries)) => entries,
            _ => Attributes::new(),
        };
        let common = CommonFields {
            service: self.service.clone(),
            attributes: entries(&self.attributes),
            resource: Arc::new(entries(&self.resource)),
            ..CommonFields::default()
        };
        match signal {
            Signal::Logs => Record::Log(Log {
                common,
                severity: Severity(self.severity),
                severity_text: self.severity_text.clone(),
                ..Log::default()
            }),
            Signal::Spans => Record::Span(Box::new(Span {
                common,
                name: self.name.clone().unwrap_or_default(),
                kind: SpanKind(self.kind),
                status: StatusCode(self.status),
                ..Span::default()
            })),
        }
    }
}

/// Numbers the scopes of rows in order of their first row.
#[derive(Clone)]
pub(crate) struct Scopes {
    dimensions: Dimensions,
    all: IndexSet<Scope, ahash::RandomState>,
    /// The different environments, as in a scope.
    environments: IndexSet<String, ahash::RandomState>,
    /// The number of the environment of each resource.
    resources: HashMap<String, u32, ahash::RandomState>,
}

impl Scopes {
    pub(crate) fn new(dimensions: Dimensions) -> Scopes {
        let environments = IndexSet::from_iter([String::new()]);
        Scopes { dimensions, all: IndexSet::default(), environments, resources: HashMap::default() }
    }

    pub(crate) fn dimensions(&self) -> Dimensions {
        self.dimensions
    }

    pub(crate) fn get(&self, number: u32) -> &Scope {
        &self.all[number as usize]
    }

    /// The scopes in ascending order, and for each number its place among them.
    pub(crate) fn sorted(self) -> (Vec<Scope>, Vec<u32>) {
        let mut numbered: Vec<(Scope, usize)> = self.all.into_iter().zip(0..).collect();
        numbered.sort_unstable();
        let mut places = vec![0; numbered.len()];
        (0..).zip(&numbered).for_each(|(place, (_, number))| places[*number] = place);
        (numbered.into_iter().map(|(scope, _)| scope).collect(), places)
    }

    /// The number of the scope of each of some rows.
    pub(crate) fn of_rows(&mut self, view: &RecordsView<'_>, rows: &[u32]) -> Vec<u32> {
        let Dimensions { service, outcome, kind, name } = self.dimensions;
        let texts = [
            view.services().filter(|_| service),
            view.severity_texts().filter(|_| outcome),
            view.names().filter(|_| name),
        ];
        let code = |texts: Option<DictionaryView<'_>>, row| {
            texts.and_then(|texts| texts.code(row)).map_or(u32::MAX, |code| code as u32)
        };
        let attributes = self.environments_in_attributes(view, rows);
        let resources = self.environments_in_resources(view, rows);
        let mut known: HashMap<[u32; 8], u32, ahash::RandomState> = HashMap::default();
        let mut last = None;
        let scope_of = |(at, row): (usize, &u32)| {
            let row = *row as usize;
            let numbers = [
                if outcome { i32::from(view.severity(row).0) } else { 0 },
                view.status(row).filter(|_| outcome).unwrap_or_default().0,
                view.kind(row).filter(|_| kind).unwrap_or_default().0,
                attributes.get(at).map_or(0, |number| *number as i32),
                resources.get(at).map_or(0, |number| *number as i32),
            ];
            let ([a, b, c], [d, e, f, g, h]) = (texts.map(|it| code(it, row)), numbers);
            let key = [a, b, c, d as u32, e as u32, f as u32, g as u32, h as u32];
            if let Some((_, number)) = last.filter(|(last_key, _)| *last_key == key) {
                return number;
            }
            let new = || self.number(texts.map(|it| it?.get(row)), numbers);
            last.insert((key, *known.entry(key).or_insert_with(new))).1
        };
        rows.iter().enumerate().map(scope_of).collect()
    }

    fn number(&mut self, texts: [Option<&str>; 3], numbers: [i32; 5]) -> u32 {
        let ([service, level, name], [severity, status, kind, own, resource]) = (texts, numbers);
        let scope = Scope {
            service: service.unwrap_or_default().to_owned(),
            attributes: self.environments[own as usize].clone(),
            resource: self.environments[resource as usize].clone(),
            severity: severity as u8,
            severity_text: level.map(str::to_owned),
            status,
            kind,
            name: name.map(str::to_owned),
        };
        self.all.insert_full(scope).0 as u32
    }

    /// The number of the environment in the resource of each row; empty if no row has a resource.
    fn environments_in_resources(&mut self, view: &RecordsView<'_>, rows: &[u32]) -> Vec<u32> {
        let Some(resources) = view.resource() else { return Vec::new() };
        let mut by_code = vec![None; resources.texts()];
        let mut environment_of = |code: usize| {
            let json = || resources.values().value(code);
            *by_code[code].get_or_insert_with(|| self.environment_of_resource(json()))
        };
        rows.iter()
            .map(|row| resources.code(*row as usize).map_or(0, &mut environment_of))
            .collect()
    }

    fn environment_of_resource(&mut self, json: &str) -> u32 {
        if let Some(known) = self.resources.get(json) {
            return *known;
        }
        let resource = Value::from_json(json).ok();
        let number =
            self.environment(ENVIRONMENT_KEYS.map(|key| resource.as_ref()?.get(key).cloned()));
        self.resources.insert(json.to_owned(), number);
        number
    }

    /// The number of the environment in the attributes of each row; empty if no row has one.
    fn environments_in_attributes(&mut self, view: &RecordsView<'_>, rows: &[u32]) -> Vec<u32> {
        const RECENT_MAX: usize = 8;
        let may_have =
            |key: &str| view.has_attribute(key) || view.request_keys().any(|it| it == key);
        if !ENVIRONMENT_KEYS.into_iter().any(may_have) {
            return Vec::new();
        }
        let place = |key: &str| ENVIRONMENT_KEYS.iter().position(|known| *known == key);
        let own = view.attribute_columns().iter();
        let own: Vec<_> = own.filter_map(|column| Some((place(column.key)?, column))).collect();
        let mut recent: Vec<([Option<ColumnValue<'_>>; 4], u32)> = Vec::new();
        let environment_of = |row: &u32| {
            let (row, mut values) = (*row as usize, [None; 4]);
            let own = own.iter().filter_map(|(at, column)| Some((*at, column.get(row)?)));
            let others = view.other_attributes(row).filter_map(|(key, it)| Some((place(key)?, it)));
            own.chain(others).for_each(|(at, value)| _ = values[at].get_or_insert(value));
            if let Some((_, number)) = recent.iter().find(|(known, _)| *known == values) {
                return *number;
            }
            let number = self.environment(values.map(|value| Some(value?.to_value())));
            recent.truncate(RECENT_MAX - 1);
            recent.insert(0, (values, number));
            number
        };
        rows.iter().map(environment_of).collect()
    }

    /// The number of the environment that has these values for the [`ENVIRONMENT_KEYS`].
    fn environment(&mut self, values: [Option<Value>; 4]) -> u32 {
        let entries = ENVIRONMENT_KEYS.into_iter().zip(values);
        let entries: Attributes =
            entries.filter_map(|(key, it)| Some((key.to_owned(), it?))).collect();
        let mut json = String::new();
        if !entries.is_empty() {
            Value::Map(entries).write_json(&mut json);
        }
        self.environments.insert_full(json).0 as u32
    }
}
