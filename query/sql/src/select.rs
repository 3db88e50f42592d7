//! Runs SQL statements on the tables `logs` and `spans`. `docs/sql.md` is the reference.

use std::collections::BTreeSet;

use datafusion::sql::parser::Statement;
use needle_storage::model::Signal;
use needle_storage::{FieldCounts, TableScan};

use crate::columns::{self, ColumnKind, KeyPlace, NamedColumn};
use crate::error::{self, SqlError};
use crate::execute::{self, Executor};
use crate::journey_tables::{self, NODES};
use crate::names::{self, NameResolver};
use crate::numbers::Widening;
use crate::rows::{Rows, kind_of};
use crate::skipped::note_on_list;
use crate::statement::{self, AttributeKeys, StatementKind, TableUse};
use crate::status_codes::{self, STATUS, STATUS_CODE};
use crate::table_provider::{QuerySource, register_tables};
use crate::time_range::{self, ALL_TIME};
use crate::{hidden_names, mixed_types, planning, redefined_columns, session, size, syntax};

/// The result of a statement.
#[derive(Debug)]
pub struct StatementResult {
    /// Its rows.
    pub rows: Rows,
    /// Notes on what its names mean.
    pub notes: Vec<String>,
    /// Its scans, each with only the columns whose texts it reads as numbers. It has skipped the
    /// texts that are no numbers.
    pub numbers: Vec<TableScan>,
}

/// Runs a statement in this process, on a stack of `SQL_STACK_BYTES`.
pub(crate) fn answer(
    source: &QuerySource,
    executor: &Executor,
    text: &str,
    statement: StatementKind,
    resolver: NameResolver,
) -> Result<StatementResult, SqlError> {
    let described = match statement {
        StatementKind::Rows(statement) => {
            return rows(source, executor, text, *statement, resolver);
        }
        StatementKind::Tables => Rows::of_texts(
            ["table"],
            Signal::ALL
                .map(Signal::as_str)
                .into_iter()
                .chain([NODES])
                .map(|name| [name.to_owned()]),
        ),
        StatementKind::Columns(signal) => columns_of(source, signal, resolver)?,
        StatementKind::NodeColumns => journey_tables::describe_nodes(),
    };
    Ok(StatementResult { rows: described, notes: Vec::new(), numbers: Vec::new() })
}

/// The names and types of a table's columns: those of all records, then the attribute keys in use.
fn columns_of(
    source: &QuerySource,
    signal: Signal,
    resolver: NameResolver,
) -> Result<Rows, SqlError> {
    let known = source.fields_around(ALL_TIME)?;
    let keys: BTreeSet<&String> = known.attributes.keys().chain(known.resource.keys()).collect();
    let mut columns = columns::of_records(signal);
    let free: Vec<_> =
        keys.into_iter().filter(|key| columns.iter().all(|it| it.name != **key)).collect();
    columns
        .extend(free.iter().filter_map(|key| names::of_name(signal, key, &resolver(key), &known)));
    let described = columns.iter().map(|column| [column.name.clone(), column.kind().to_owned()]);
    Ok(Rows::of_texts(["column", "type"], described))
}

fn rows(
    source: &QuerySource,
    executor: &Executor,
    text: &str,
    mut statement: Statement,
    resolver: NameResolver,
) -> Result<StatementResult, SqlError> {
    syntax::replace_arrows(&mut statement);
    syntax::restore_distinct_from(&mut statement);
    statement::query_of(&mut statement).map(size::check_calls).transpose()?;
    status_codes::replace(&mut statement);
    let (mut keys, tables) = (statement::keys(&mut statement), statement::tables(&mut statement));
    hidden_names::add_joined_names(&mut statement, &mut keys);
    if !keys.is_empty() {
        statement::expand_wildcards(&mut statement);
    }
    let parsed = ParsedStatement { text, statement, keys, tables, resolver };
    if !uses_attributes(&parsed.keys, &parsed.tables) {
        return typed_rows(source, executor, &parsed, &FieldCounts::default());
    }
    let range = time_range::of(source, executor, &parsed.statement, &parsed.keys);
    let rows = typed_rows(source, executor, &parsed, &source.fields_around(range)?);
    // Without a scan the plan has failed, perhaps for an attribute that only other records have.
    if rows.is_err() && range != ALL_TIME && source.scans.lock().is_empty() {
        return typed_rows(source, executor, &parsed, &source.fields_around(ALL_TIME)?);
    }
    rows
}

/// A statement, and the names in it.
struct ParsedStatement<'a> {
    text: &'a str,
    statement: Statement,
    keys: AttributeKeys,
    tables: TableUse,
    resolver: NameResolver,
}

/// Runs a statement whose attributes have the types of the `known` fields.
fn typed_rows(
    source: &QuerySource,
    executor: &Executor,
    parsed: &ParsedStatement<'_>,
    known: &FieldCounts,
) -> Result<StatementResult, SqlError> {
    let &ParsedStatement { text, ref statement, ref tables, resolver, .. } = parsed;
    let mut keys = parsed.keys.clone();
    let journey_column = hidden_names::take_journey_column(&mut keys, tables, known);
    let notes = [
        hidden_names::note_on_journey_id(&keys).filter(|_| journey_column.is_none()),
        hidden_names::note_on_duration(&keys, tables, known),
    ];
    let names = keys.iter().filter(|(place, _)| *place == KeyPlace::Either);
    let on_lists = names.map(|(_, name)| note_on_list(name, known));
    let notes = notes.into_iter().chain(on_lists).flatten().collect();
    let columns_of = |signal| table_columns(signal, &keys, tables, known, resolver);
    let mut widening = Widening::default();
    let mut as_numbers = BTreeSet::new();
    let rows = loop {
        source.scans.lock().clear();
        let rows = execute::run(source, executor, text, async || {
            let failed = |error| error::of(&error, text);
            let context = session::context(&executor.memory).map_err(failed)?;
            register_tables(&context, source, &columns_of).map_err(failed)?;
            journey_tables::register(&context, source, executor, journey_column).map_err(failed)?;
            let plan = planning::plan(&context, statement, widening).await.map_err(failed)?;
            planning::only_reads().verify_plan(&plan).map_err(failed)?;
            as_numbers = mixed_types::read_as_numbers(&plan);
            Ok((context, redefined_columns::protect(plan).map_err(failed)?))
        });
        match rows.as_ref().err().and_then(|error| widening.after(error)) {
            Some(wider) => widening = wider,
            None => break rows?,
        }
    };
    let mut columns = Signal::ALL.map(columns_of).concat();
    columns.retain(|column| as_numbers.contains(&column.name));
    let mut numbers = std::mem::take(&mut *source.scans.lock());
    for scan in &mut numbers {
        scan.columns.retain(|read| columns.iter().any(|column| column.column == *read));
    }
    Ok(StatementResult { rows, notes, numbers })
}

fn uses_attributes(keys: &AttributeKeys, tables: &TableUse) -> bool {
    let is_fixed = |(place, key): &(KeyPlace, String)| {
        let is_taken = |signal: &Signal| is_taken(*signal, key, tables);
        *place == KeyPlace::Either
            && Signal::ALL.iter().any(is_taken)
            && tables.signals.iter().all(is_taken)
    };
    !keys.iter().all(is_fixed)
}

/// Whether a name is a column of all records of a table, or of the one that it is joined with: in
/// a join of `logs` and `spans`, `status` alone is that of the spans.
fn is_taken(signal: Signal, name: &str, tables: &TableUse) -> bool {
    columns::has_column(signal, name)
        || (tables.unqualified.contains(name)
            && tables.signals.iter().any(|other| columns::has_column(*other, name)))
}

/// The columns of all records, and those for the other names in the statement.
fn table_columns(
    signal: Signal,
    keys: &AttributeKeys,
    tables: &TableUse,
    known: &FieldCounts,
    resolver: NameResolver,
) -> Vec<NamedColumn> {
    let named = keys.iter().filter_map(|(place, key)| match place {
        KeyPlace::Either if is_taken(signal, key, tables) => None,
        KeyPlace::Either if key == STATUS_CODE => {
            (signal == Signal::Spans).then(|| names::of_status_code(key, &resolver(STATUS), known))
        }
        KeyPlace::Either => names::of_name(signal, key, &resolver(key), known),
        _ => Some(names::of_key(*place, key, known)),
    });
    let mut columns = columns::of_records(signal);
    for column in named {
        if columns.iter().all(|other| other.name != column.name) {
            columns.push(column);
        }
    }
    columns
}

impl NamedColumn {
    /// The name of the column's type.
    fn kind(&self) -> &'static str {
        match self.values {
            ColumnKind::Json => "json",
            _ => kind_of(&self.column.data_type()),
        }
    }
}
