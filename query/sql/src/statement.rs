//! Parses SQL statements, rejects those that change anything, and collects the attribute keys in
//! them.

use std::collections::BTreeSet;

use datafusion::sql::parser::{DFParserBuilder, Statement};
use datafusion::sql::sqlparser::ast::{
    AccessExpr, Expr, Ident, ObjectName, Query, Select, SelectItem, SetExpr,
    ShowStatementFilterPosition, ShowStatementIn, ShowStatementOptions, Statement as SqlStatement,
    Subscript, TableFactor, Value, VisitMut,
};
use datafusion::sql::sqlparser::dialect::GenericDialect;
use datafusion::sql::sqlparser::parser::ParserError;
use datafusion::sql::sqlparser::tokenizer::{Token, TokenWithSpan, Tokenizer, Whitespace};
use needle_storage::model::Signal;

use crate::columns::{self, KeyPlace};
use crate::error::{self, SqlError};
use crate::journey_tables::NODES;
use crate::limits::{SQL_BYTES_MAX, SQL_DEPTH_MAX};
use crate::size;
use crate::walk::{Part, walk};

/// The supported kinds of statements.
#[derive(Debug)]
pub(crate) enum StatementKind {
    /// A SELECT, or the EXPLAIN of one.
    Rows(Box<Statement>),
    /// SHOW TABLES.
    Tables,
    /// The description of a table.
    Columns(Signal),
    /// The description of `nodes`.
    NodeColumns,
}

/// The names in a statement that may be attribute keys.
pub(crate) type AttributeKeys = BTreeSet<(KeyPlace, String)>;

/// Parses a single statement that only reads.
pub(crate) fn read(text: &str) -> Result<StatementKind, SqlError> {
    if text.len() > SQL_BYTES_MAX {
        return Err(error::refused(format!(
            "the statement has {} bytes, more than {SQL_BYTES_MAX}: shorten it",
            text.len()
        )));
    }
    size::check_brackets(text)?;
    let tokens = tokens(text).map_err(|error| error::of(&error.into(), text))?;
    let parsed = DFParserBuilder::new(tokens)
        .with_recursion_limit(SQL_DEPTH_MAX)
        .build()
        .and_then(|mut parser| parser.parse_statements());
    let mut statements = parsed.map_err(|error| error::of(&error, text))?;
    match (statements.pop_front(), statements.is_empty()) {
        (None, _) => Err(error::refused(
            "there is no statement: write one, such as \
             SELECT service, count(*) FROM logs GROUP BY service",
        )),
        (Some(_), false) => {
            Err(error::refused("there is more than one statement: send them separately"))
        }
        (Some(statement), true) => statement_kind(statement),
    }
}

/// The operators that stand for `IS DISTINCT FROM` and `IS NOT DISTINCT FROM` while a statement is
/// parsed.
pub(crate) const DISTINCT_FROM: [&str; 2] = ["IS DISTINCT FROM", "IS NOT DISTINCT FROM"];

/// The tokens of a statement, with one operator for the words of `IS [NOT] DISTINCT FROM`.
///
/// After these words, sqlparser reads a whole expression (`parse_infix` in its parser/mod.rs), so
/// it takes `a IS DISTINCT FROM x AND b` for `a IS DISTINCT FROM (x AND b)`. A custom operator
/// binds less than comparisons and more than NOT, as these words do in PostgreSQL.
fn tokens(text: &str) -> Result<Vec<TokenWithSpan>, ParserError> {
    let mut tokens = Tokenizer::new(&GenericDialect, text).tokenize_with_location()?;
    let is_blank = |token: &TokenWithSpan| matches!(token.token, Token::Whitespace(_));
    let places = Vec::from_iter((0..tokens.len()).filter(|at| !is_blank(&tokens[*at])));
    for first in 0..places.len() {
        for words in DISTINCT_FROM {
            let Some(own) = places.get(first..first + words.split(' ').count()) else { continue };
            let is_word = |(at, wanted): (&usize, &str)| {
                matches!(&tokens[*at].token, Token::Word(word)
                    if word.quote_style.is_none() && word.value.eq_ignore_ascii_case(wanted))
            };
            if own.iter().zip(words.split(' ')).all(is_word) {
                own.iter().for_each(|at| tokens[*at].token = Token::Whitespace(Whitespace::Space));
                tokens[own[0]].token = Token::CustomBinaryOperator(words.to_owned());
            }
        }
    }
    Ok(tokens)
}

fn statement_kind(mut statement: Statement) -> Result<StatementKind, SqlError> {
    if let Some(query) = query_of(&mut statement) {
        size::check(query)?;
        reads_only(query)?;
        return Ok(StatementKind::Rows(Box::new(statement)));
    }
    let Statement::Statement(sql) = statement else { return Err(not_supported()) };
    match sql.as_ref() {
        SqlStatement::ExplainTable { table_name, .. } => described(table_name),
        SqlStatement::ShowTables { .. } => Ok(StatementKind::Tables),
        SqlStatement::ShowColumns { show_options, .. } => shown_table(show_options),
        _ => Err(not_supported()),
    }
}

fn not_supported() -> SqlError {
    error::refused("this statement is not supported: use SELECT, EXPLAIN, DESCRIBE or SHOW TABLES")
}

fn described(name: &ObjectName) -> Result<StatementKind, SqlError> {
    let text = name.to_string();
    match signal(&text) {
        Some(signal) => Ok(StatementKind::Columns(signal)),
        None if is_nodes(&text) => Ok(StatementKind::NodeColumns),
        None => Err(error::refused(format!("there is no table {text}: use logs, spans or nodes"))),
    }
}

fn shown_table(options: &ShowStatementOptions) -> Result<StatementKind, SqlError> {
    let ShowStatementOptions {
        show_in: Some(ShowStatementIn { parent_name: Some(name), .. }),
        filter_position,
        ..
    } = options
    else {
        return Err(error::refused("SHOW COLUMNS needs a table: SHOW COLUMNS FROM logs"));
    };
    let unfiltered = !matches!(
        filter_position,
        Some(ShowStatementFilterPosition::Infix(_) | ShowStatementFilterPosition::Suffix(_))
    );
    if unfiltered {
        described(name)
    } else {
        Err(error::refused("SHOW COLUMNS with a filter is not supported: remove the filter"))
    }
}

/// The signal whose table has this name.
pub(crate) fn signal(name: &str) -> Option<Signal> {
    Signal::ALL
        .into_iter()
        .find(|signal| name.trim_matches('"').eq_ignore_ascii_case(signal.as_str()))
}

fn is_nodes(name: &str) -> bool {
    name.trim_matches('"').eq_ignore_ascii_case(NODES)
}

/// Checks that a query only reads. Otherwise, a common table expression could insert rows, and
/// SELECT INTO could create a table.
fn reads_only(query: &mut Query) -> Result<(), SqlError> {
    let mut writes = false;
    walk(query, &mut |part| {
        writes |= match part {
            Part::Statement => true,
            Part::Query(query) => !is_read_only(&query.body) || !query.locks.is_empty(),
            Part::Select(select) => select.into.is_some(),
            _ => false,
        };
    });
    if writes { Err(not_supported()) } else { Ok(()) }
}

fn is_read_only(body: &SetExpr) -> bool {
    match body {
        SetExpr::Select(_) | SetExpr::Query(_) | SetExpr::Values(_) => true,
        SetExpr::SetOperation { left, right, .. } => is_read_only(left) && is_read_only(right),
        _ => false,
    }
}

/// All names in a statement that may be attribute keys. The caller checks which of them exist.
/// Aliases of the statement are not included: otherwise its meaning would change as soon as an
/// attribute with the same name arrives.
pub(crate) fn keys(statement: &mut Statement) -> AttributeKeys {
    let Some(query) = query_of(statement) else { return AttributeKeys::new() };
    let mut keys = names_in(query);
    walk(query, &mut |part| {
        let Part::Select(select) = part else { return };
        for item in &mut select.projection {
            let SelectItem::ExprWithAlias { expr, alias } = item else { continue };
            let alias = (KeyPlace::Either, plain_name(alias));
            // In `max(size) AS size`, the name is an attribute too.
            if !names_in(expr).contains(&alias) {
                keys.remove(&alias);
            }
        }
    });
    keys
}

/// The tables of a statement, and how it refers to their columns.
#[derive(Debug, Default)]
pub(crate) struct TableUse {
    /// The tables that it names.
    pub(crate) signals: Vec<Signal>,
    /// Whether it names the table `nodes`.
    pub(crate) has_nodes: bool,
    /// The names without a table, if a SELECT reads several tables.
    pub(crate) unqualified: BTreeSet<String>,
}

/// Finds the tables of a statement.
pub(crate) fn tables(statement: &mut Statement) -> TableUse {
    let (mut tables, mut is_joined) = (TableUse::default(), false);
    let Some(query) = query_of(statement) else { return tables };
    walk(query, &mut |part| match part {
        Part::Select(select) => {
            let joined = select.from.iter().flat_map(|from| &from.joins).map(|join| &join.relation);
            let all: Vec<_> = select.from.iter().map(|from| &from.relation).chain(joined).collect();
            is_joined |= all.len() > 1;
            for relation in all {
                let TableFactor::Table { name, .. } = relation else { continue };
                tables.signals.extend(signal(&name.to_string()));
                tables.has_nodes |= is_nodes(&name.to_string());
            }
        }
        Part::Expression(Expr::Identifier(name)) => _ = tables.unqualified.insert(plain_name(name)),
        _ => {}
    });
    tables.unqualified.retain(|_| is_joined);
    tables
}

fn names_in(root: &mut impl VisitMut) -> AttributeKeys {
    let mut names = AttributeKeys::new();
    walk(root, &mut |part| {
        if let Part::Expression(expression) = part {
            names.extend(key_of(expression));
        }
    });
    names
}

/// The attribute that an expression may name.
fn key_of(expression: &Expr) -> Option<(KeyPlace, String)> {
    match expression {
        Expr::Identifier(name) => Some((KeyPlace::Either, plain_name(name))),
        Expr::CompoundIdentifier(names) => Some((KeyPlace::Either, plain_name(names.last()?))),
        Expr::CompoundFieldAccess { root, access_chain } => accessed(root, access_chain),
        _ => None,
    }
}

/// The planner converts names without quotes to lower case.
pub(crate) fn plain_name(name: &Ident) -> String {
    if name.quote_style.is_some() { name.value.clone() } else { name.value.to_lowercase() }
}

/// Whether a join of a statement has a name after USING.
pub(crate) fn is_joined_using(statement: &mut Statement, name: &str) -> bool {
    let mut is_named = false;
    let Some(query) = query_of(statement) else { return false };
    walk(query, &mut |part| {
        let Part::Select(select) = part else { return };
        for join in select.from.iter().flat_map(|from| &from.joins) {
            // The names after USING are no expressions. They end the text of a join.
            let text = join.to_string().to_lowercase();
            is_named |= text.rsplit_once("using").is_some_and(|(_, names)| names.contains(name));
        }
    });
    is_named
}

/// The query that a statement runs or explains.
pub(crate) fn query_of(statement: &mut Statement) -> Option<&mut Query> {
    let explained = match statement {
        Statement::Explain(explain) => explain.statement.as_mut(),
        other => other,
    };
    let Statement::Statement(sql) = explained else { return None };
    match sql.as_mut() {
        SqlStatement::Query(query) => Some(query),
        _ => None,
    }
}

/// The key in `attributes['key']`, optionally with the name of a table before it.
fn accessed(root: &Expr, chain: &[AccessExpr]) -> Option<(KeyPlace, String)> {
    let parts = match root {
        Expr::Identifier(name) => vec![name],
        Expr::CompoundIdentifier(names) => names.iter().collect(),
        _ => Vec::new(),
    };
    let dotted = chain.iter().filter_map(|access| match access {
        AccessExpr::Dot(Expr::Identifier(name)) => Some(name),
        _ => None,
    });
    let place = match parts.into_iter().chain(dotted).next_back()?.value.to_lowercase().as_str() {
        "attributes" => KeyPlace::Attributes,
        "resource" => KeyPlace::Resource,
        _ => return None,
    };
    chain.iter().find_map(|access| match access {
        AccessExpr::Subscript(Subscript::Index { index: Expr::Value(value) }) => match &value.value
        {
            Value::SingleQuotedString(key) | Value::DoubleQuotedString(key) => {
                Some((place, key.clone()))
            }
            _ => None,
        },
        _ => None,
    })
}

/// Replaces `*` by the columns that all records have. Otherwise it would include the columns for
/// the attribute keys in the rest of the statement.
pub(crate) fn expand_wildcards(statement: &mut Statement) {
    let Some(query) = query_of(statement) else { return };
    let mut shadowed = BTreeSet::new();
    walk(query, &mut |part| match part {
        Part::Query(query) => {
            let tables = query.with.iter().flat_map(|with| &with.cte_tables);
            shadowed.extend(tables.map(|table| table.alias.name.value.to_lowercase()));
        }
        Part::Select(select) => expand_wildcard(select, &shadowed),
        _ => {}
    });
}

/// Replaces `*` in a SELECT from only one of the two tables.
fn expand_wildcard(select: &mut Select, shadowed: &BTreeSet<String>) {
    let [from] = select.from.as_slice() else { return };
    let TableFactor::Table { name, .. } = &from.relation else { return };
    let text = name.to_string();
    let Some(signal) =
        signal(&text).filter(|_| from.joins.is_empty() && !shadowed.contains(&text.to_lowercase()))
    else {
        return;
    };
    let columns = || {
        columns::of_records(signal)
            .into_iter()
            .map(|column| SelectItem::UnnamedExpr(Expr::Identifier(Ident::new(column.name))))
    };
    let items = std::mem::take(&mut select.projection);
    select.projection = items
        .into_iter()
        .flat_map(|item| match item {
            SelectItem::Wildcard(options) if options == Default::default() => columns().collect(),
            other => vec![other],
        })
        .collect();
}
