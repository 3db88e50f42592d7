//! Resolves a name within the steps: to a column that an earlier step has made, or to a stored
//! field.

use needle_model::predicate::{Field, Predicate};

use crate::error::{LanguageError, shown, suggestion};
use crate::fields::{self, Target};
use crate::meaning::meaning;
use crate::token::Operator;
use crate::tree::{ColumnId, Condition, Expression, Function, StoredField};
use crate::values::{Operand, field_predicate};

/// The names that a step can use. The default is that of stored records.
#[derive(Clone, Debug, Default)]
pub(super) struct Scope {
    /// What the steps have made, in their order.
    made: Vec<Made>,
    /// Whether the rows are no records.
    pub(super) is_table: bool,
}

#[derive(Clone, Debug)]
enum Made {
    Column(String, ColumnId),
    /// `items.sku` after `expand items`: the members of the objects in a column.
    Members(String, ColumnId),
    /// The fields of a `parse`: these, or any if the text decides.
    Parsed(ColumnId, Option<Vec<String>>),
    /// `parsed.user` after `extract json as parsed`, and `parsed` for all of them.
    Labels(String, ColumnId),
}

/// Where a name has its value.
struct Places {
    /// In the first of these that is not null.
    made: Vec<Expression>,
    /// Otherwise in the stored record.
    is_stored: bool,
}

impl Scope {
    /// The scope of a table without columns.
    pub(super) fn table() -> Scope {
        Scope { made: Vec::new(), is_table: true }
    }

    pub(super) fn add_column(&mut self, name: &str, column: ColumnId) {
        self.made.push(Made::Column(name.to_owned(), column));
    }

    pub(super) fn add_members(&mut self, name: &str, column: ColumnId) {
        self.made.push(Made::Members(format!("{name}."), column));
    }

    pub(super) fn add_parsed(&mut self, column: ColumnId, names: Option<Vec<String>>) {
        self.made.push(Made::Parsed(column, names));
    }

    pub(super) fn add_labels(&mut self, name: &str, column: ColumnId) {
        self.made.push(Made::Labels(name.to_owned(), column));
    }

    /// The names of the columns, each once.
    pub(super) fn columns(&self) -> Vec<&str> {
        let mut names = Vec::new();
        for made in &self.made {
            if let Made::Column(name, _) = made
                && !names.contains(&name.as_str())
            {
                names.push(name);
            }
        }
        names
    }

    /// The names of the columns and of the parsed fields, the latest first.
    pub(super) fn made_names(&self) -> Vec<String> {
        let names = self.made.iter().rev().flat_map(|made| match made {
            Made::Column(name, _) => vec![name.clone()],
            Made::Parsed(_, names) => names.clone().unwrap_or_default(),
            Made::Members(..) | Made::Labels(..) => Vec::new(),
        });
        names.collect()
    }

    /// The name under which a step stores a field: `set msg = ...` replaces `body`.
    pub(super) fn own_name<'n>(&self, name: &'n str) -> &'n str {
        if self.is_table { name } else { usual_name(name) }
    }

    fn places(&self, name: &str) -> Places {
        let has_exact = self.is_table && self.columns().contains(&name);
        let is_meant =
            |other: &str| other == name || (!has_exact && usual_name(other) == usual_name(name));
        // `set body = ...` replaces the message, and not the attribute with that name.
        let is_attribute_body = !self.is_table && name != "body" && attribute_key(name) == "body";
        let mut places = Places { made: Vec::new(), is_stored: !self.is_table };
        let member = |column: &ColumnId, key: &str| {
            Expression::Call(Function::Member(key.to_owned()), vec![Expression::Column(*column)])
        };
        for made in self.made.iter().rev() {
            match made {
                Made::Column(other, column) if is_meant(other) && !is_attribute_body => {
                    places.made.push(Expression::Column(*column));
                    return Places { is_stored: false, ..places };
                }
                Made::Members(prefix, column) if name.starts_with(prefix) => {
                    places.made.push(member(column, &name[prefix.len()..]));
                    return Places { is_stored: false, ..places };
                }
                Made::Labels(all, column) if name.split('.').next() == Some(all) => {
                    places.made.push(member(column, name));
                    return Places { is_stored: false, ..places };
                }
                Made::Column(..) | Made::Members(..) | Made::Labels(..) => {}
                Made::Parsed(column, None) => places.made.push(member(column, attribute_key(name))),
                Made::Parsed(column, Some(keys)) => {
                    let meant = keys.iter().filter(|key| is_meant(key));
                    places.made.extend(meant.map(|key| member(column, key)));
                }
            }
        }
        places
    }

    /// The value of a name.
    pub(super) fn value(&self, name: &str, position: usize) -> Result<Expression, LanguageError> {
        let Places { mut made, is_stored } = self.places(name);
        match fields::stored(name) {
            Ok(stored) if is_stored => made.extend(stored.into_iter().map(Expression::Stored)),
            Err(problem) if is_stored && made.is_empty() => {
                return Err(LanguageError::new(position, problem));
            }
            _ => {}
        }
        first_of(made).ok_or_else(|| self.no_column(name, position))
    }

    /// The time of a row: of the record, or in the first column of a table that has times.
    pub(super) fn time(&self) -> Option<Expression> {
        let column = |wanted| {
            self.made.iter().rev().find_map(|made| match made {
                Made::Column(name, column) if usual_name(name) == wanted => {
                    Some(Expression::Column(*column))
                }
                _ => None,
            })
        };
        column("timestamp").or_else(|| match self.is_table {
            true => column("start"),
            false => Some(Expression::Stored(StoredField::time())),
        })
    }

    /// The condition `name:value`.
    pub(super) fn test(
        &self,
        name: &str,
        operand: &Operand,
        position: usize,
    ) -> Result<Condition, LanguageError> {
        let tested = operand.as_written();
        if fields::target(name) == Target::Has
            && (self.is_table || !matches!(tested, "error" | "exception"))
            && !self.places(tested).made.is_empty()
        {
            let present = self.test(tested, &operand.any(), operand.position)?;
            return Ok(if operand.equality("has")? { present } else { present.negated() });
        }
        let Places { made, is_stored } = self.places(name);
        let is_state = is_stored && matches!(fields::target(name), Target::Has | Target::Is);
        let Some(value) = first_of(made).filter(|_| !is_state) else {
            return match is_stored {
                true => meaning(name, operand).map(Condition::Stored),
                false => Err(self.no_column(name, position)),
            };
        };
        let test = value_test(name, operand)?;
        if !is_stored {
            return Ok(Condition::Test(value, test));
        }
        // `duration>100` is no test of a stored duration, but it is one of a parsed number.
        let stored = meaning(name, operand).unwrap_or(Predicate::Or(Vec::new()));
        Ok(Condition::TestParsed(value, Box::new([test, stored])))
    }

    /// The condition for words, a phrase or a regular expression without a field. In a table, it
    /// tests every column.
    pub(super) fn search(
        &self,
        words: Predicate,
        position: usize,
    ) -> Result<Condition, LanguageError> {
        if matches!(words, Predicate::All) {
            return Ok(Condition::Stored(words));
        }
        if self.is_table {
            let test = |name| Ok(Condition::Test(self.value(name, position)?, words.clone()));
            return self
                .columns()
                .into_iter()
                .map(test)
                .collect::<Result<_, _>>()
                .map(Condition::Or);
        }
        // Any JSON may have a key `body`, but a search for words means the message.
        let named = self.made.iter().filter(|made| !matches!(made, Made::Parsed(_, None)));
        let named = Scope { made: named.cloned().collect(), is_table: false };
        let Places { made, is_stored } = named.places("body");
        let Some(body) = first_of(made) else { return Ok(Condition::Stored(words)) };
        Ok(match is_stored {
            true => Condition::TestParsed(body, Box::new([words.clone(), words])),
            false => Condition::Test(body, words),
        })
    }

    fn no_column(&self, name: &str, position: usize) -> LanguageError {
        let message = match self.columns().as_slice() {
            [] => format!("`{}` has a value in each row: put it into a function", shown(name)),
            known => format!("there is no column `{}`{}", shown(name), suggestion(name, known)),
        };
        LanguageError::new(position, message)
    }
}

/// The test of a value that a step has made. Its name says how it is compared.
pub(super) fn value_test(name: &str, operand: &Operand) -> Result<Predicate, LanguageError> {
    let field = match usual_name(name) {
        "body" => Field::Body,
        "level" => Field::Severity,
        // With these keys, `5xx` is a class of status codes.
        "status" | "status_code" => Field::Attribute(fields::status_code_keys("status")),
        key => Field::Attribute(vec![key.to_owned()]),
    };
    if operand.operator != Operator::NotEqual && usual_name(name) == "timestamp" {
        let as_time = field_predicate(&Field::Time, operand);
        return as_time.or_else(|_| field_predicate(&field, operand));
    }
    field_predicate(&field, operand)
}

fn first_of(mut values: Vec<Expression>) -> Option<Expression> {
    if values.len() < 2 { values.pop() } else { Some(Expression::Call(Function::Coalesce, values)) }
}

/// One name for all that mean the same field.
fn usual_name(name: &str) -> &str {
    let Target::Fields(fields) = fields::target(name) else { return name };
    match fields.first() {
        Some(Field::Body) => "body",
        Some(Field::Service) => "service",
        Some(Field::Severity) => "level",
        Some(Field::Time) => "timestamp",
        _ => attribute_key(name),
    }
}

/// `k` of `attr.k`.
fn attribute_key(name: &str) -> &str {
    let prefixes = ["attr.", "attribute.", "attributes."];
    prefixes.iter().find_map(|prefix| name.strip_prefix(prefix)).unwrap_or(name)
}
