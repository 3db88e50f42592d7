//! Defines the steps of a query as a tree. A parser has resolved every name in it: to a stored
//! field, or to a *column* that an earlier step has made.

use std::sync::Arc;

use jiff::tz::TimeZone;
pub use needle_model::line_forms::ERROR_LABEL;
use needle_model::predicate::{
    ColumnPredicate, Comparison, Facet, Field, FieldTest, Predicate, RecordColumn, TableColumn,
};
use needle_model::{Scalar, Within};
use serde::{Deserialize, Serialize};

/// One step. It takes the rows of the step before it.
#[derive(Clone, Debug)]
pub enum Step {
    /// Keeps the rows that match.
    Where(Condition),
    /// Adds or replaces a field.
    Set(Output),
    /// Reads fields from a text into one column, of which [`Function::Member`] takes them.
    Parse {
        /// The column with all fields.
        column: ColumnId,
        /// How the text is read.
        format: TextFormat,
        /// The text.
        from: Expression,
        /// The other values that the format needs.
        context: Vec<Expression>,
    },
    /// Makes a row for each member of a list.
    Expand(Output),
    /// Orders the rows. Rows that are equal in these keys keep their order.
    Sort(Vec<(Expression, Direction)>),
    /// Keeps the first rows, of all or of each group.
    Limit {
        /// How many.
        count: usize,
        /// The values that form the groups.
        by: Vec<Expression>,
    },
    /// Makes a table of these columns.
    Fields(Vec<Output>),
    /// Makes a table of the journeys of the records, with a column for each of
    /// [`JOURNEY_COLUMNS`].
    Journeys([ColumnId; JOURNEY_COLUMNS.len()]),
    /// Makes a table of groups.
    Aggregate(Box<Aggregation>),
    /// Adds the rows of another table to a table.
    Append(Box<Appended>),
}

/// The query of [`Step::Append`].
#[derive(Clone, Debug)]
pub struct Appended {
    /// Its condition on stored records.
    pub filter: Predicate,
    /// Its steps, which end in a table.
    pub steps: Vec<Step>,
    /// The columns of both tables by their names, each once.
    pub columns: Vec<(String, ColumnId)>,
}

/// The columns of the step `journeys`.
pub const JOURNEY_COLUMNS: [&str; 8] =
    ["id", "start", "duration", "root", "services", "spans", "logs", "errors"];

/// Identifies a column within one query.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ColumnId(pub usize);

/// A column that a step makes.
#[derive(Clone, Debug)]
pub struct Output {
    /// Its name in the result.
    pub name: String,
    /// How later steps refer to it.
    pub column: ColumnId,
    /// Its values.
    pub value: Expression,
}

/// How a name is read from stored records.
#[derive(Clone, Debug, PartialEq)]
pub struct StoredField {
    /// The name in the query.
    pub name: String,
    /// Its values as text, for groups.
    pub values: TableColumn,
    /// The fields with its numbers; empty if it has none.
    pub numbers: Vec<Field>,
}

impl StoredField {
    /// The time of a record.
    pub fn time() -> StoredField {
        let values = TableColumn::Text(Facet::First(vec![Field::Time]));
        StoredField { name: "timestamp".to_owned(), values, numbers: vec![Field::Time] }
    }

    /// A column of texts that no name refers to, such as the resource in JSON.
    pub fn of_column(name: &str, column: RecordColumn) -> StoredField {
        StoredField {
            name: name.to_owned(),
            values: TableColumn::Record(column),
            numbers: Vec::new(),
        }
    }

    /// The resource of a record, as JSON.
    pub fn resource() -> StoredField {
        StoredField::of_column("resource", RecordColumn::Resource)
    }

    /// The level of a log as its sender wrote it.
    pub fn severity_text() -> StoredField {
        StoredField::of_column("level", RecordColumn::Severity)
    }

    /// Whether its numbers are nanoseconds of a duration.
    pub fn is_duration(&self) -> bool {
        self.numbers == [Field::Duration]
    }

    /// Whether its groups are texts. Times and durations keep their type.
    pub fn groups_as_text(&self) -> bool {
        !self.is_time() && !self.is_duration()
    }

    /// Whether it is the time of a record.
    pub fn is_time(&self) -> bool {
        self.numbers == [Field::Time]
    }
}

/// A condition on a row.
#[derive(Clone, Debug)]
pub enum Condition {
    /// The stored record matches.
    Stored(Predicate),
    /// All of them hold.
    And(Vec<Condition>),
    /// At least one of them holds.
    Or(Vec<Condition>),
    /// It does not hold.
    Not(Box<Condition>),
    /// A value passes a test ([`Predicate::matches_value`]).
    Test(Expression, Predicate),
    /// A value that `parse` may have read passes the first test. Without that value, the stored
    /// record passes the second.
    TestParsed(Expression, Box<[Predicate; 2]>),
    /// Two values are in this order.
    Compare(Expression, Comparison, Expression),
    /// A value is neither null, false, 0 nor empty.
    Holds(Expression),
}

/// A value of a row.
#[derive(Clone, Debug)]
pub enum Expression {
    /// The same in every row.
    Literal(Scalar<'static>),
    /// A field of the stored record.
    Stored(StoredField),
    /// A column of an earlier step.
    Column(ColumnId),
    /// A function of other values of the row.
    Call(Function, Vec<Expression>),
    /// The first value if the condition holds, otherwise the second.
    If(Box<(Condition, Expression, Expression)>),
    /// The sum of a value over all rows.
    Total(Box<Expression>),
    /// The self time of a span in its journey.
    SelfTime,
    /// The time of a request in one service, or of a call, without what it has called.
    OwnTime,
    /// The number of spans that a sampled span stands for.
    SampleWeight,
    /// A value of other records.
    Related(Arc<Related>),
}

/// A function of the values of one row.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Function {
    /// `a + b`
    Add,
    /// `a - b`
    Subtract,
    /// `a * b`
    Multiply,
    /// `a / b`
    Divide,
    /// `a % b`
    Remainder,
    /// The first argument that is not null.
    Coalesce,
    /// The texts of the arguments.
    Concat,
    /// A text in lower case.
    Lower,
    /// A text in upper case.
    Upper,
    /// A URL without its escapes.
    UrlDecode,
    /// The bytes of a text.
    Length,
    /// Replaces all matches of this regular expression by the second argument.
    Replace(String),
    /// A number without its sign.
    Abs,
    /// The nearest integer, or the nearest number with as many decimals as a second argument says.
    Round,
    /// The next lower integer.
    Floor,
    /// The logarithm to base 2.
    Log2,
    /// A number to the power of another.
    Power,
    /// The duration that a text with a unit is.
    Duration,
    /// The number of bytes that a text with a unit is.
    Bytes,
    /// The network of an address, with a prefix of so many bits.
    Subnet,
    /// The group of an error, from the values of `conventions::error_fields`.
    ErrorGroup,
    /// The field with this name in a column of [`Step::Parse`].
    Member(String),
    /// The member of an object with the name in the second argument.
    MemberNamed,
    /// The name of the type of a value.
    Type,
    /// The number that a text is, in the unit that the second argument names.
    Convert,
    /// Whether a text passes the pattern filter in the second argument.
    Fits,
    /// One object of the labels of some objects, and of names that their value follows.
    Labels,
    /// The labels of a service and a resource.
    StreamLabels,
    /// Ends the query with this message, unless it is null.
    Fail,
    /// The list of the values of a key in some events or links.
    ValuesWithin(Within),
    /// The first value of a key in the events or links that match.
    FirstWithin(Within, ColumnPredicate),
    /// The function of Loki's templates that the first argument names; null if it fails.
    TemplateCall,
}

impl Function {
    /// Whether it computes with numbers, durations or times.
    pub fn is_of_numbers(&self) -> bool {
        use Function::*;
        matches!(
            self,
            Add | Subtract | Multiply | Divide | Remainder | Abs | Round | Floor | Log2 | Power
        )
    }

    /// Whether it takes only values of some types.
    pub fn may_skip(&self) -> bool {
        use Function::{Bytes, Duration, Length, Subnet};
        self.is_of_numbers() || matches!(self, Bytes | Duration | Length | Subnet)
    }
}

/// How `parse` reads a text.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum TextFormat {
    /// A JSON object; nested keys are joined by dots.
    Json,
    /// `key=value` pairs.
    Logfmt,
    /// A regular expression, and for each of its groups the name of a field.
    Regex(String, Vec<Option<String>>),
    /// Some texts, and for each part between two of them the name of a field. Each part is as short
    /// as possible. An empty last text is the end.
    Pattern(Vec<String>, Vec<Option<String>>),
    /// The step `extract`. Its context is the resource, and then a level if the record came as a
    /// JSON object of which the text is only the message.
    Labels(Box<LabelParser>),
}

impl TextFormat {
    /// The names of the fields that it reads; none if the text decides them.
    pub fn names(&self) -> Option<impl Iterator<Item = &str>> {
        let (TextFormat::Regex(_, names) | TextFormat::Pattern(_, names)) = self else {
            return None;
        };
        Some(names.iter().flatten().map(String::as_str))
    }
}

/// Reads labels from a line, as a parser of LogQL does.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct LabelParser {
    /// The format of the line.
    pub format: LabelFormat,
    /// The label `a` becomes the field `NAME.a`.
    pub name: String,
    /// If there are some, it reads only these labels, each at a path of keys and places.
    pub picks: Vec<(String, Vec<String>)>,
}

/// How a [`LabelParser`] reads a line.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum LabelFormat {
    /// A JSON object; nested keys are joined by `_`.
    Json,
    /// `key=value` pairs.
    Logfmt {
        /// Whether an invalid pair is an error.
        is_strict: bool,
        /// Whether a key without a value is a label.
        keeps_empty: bool,
    },
    /// A regular expression, and for each of its groups the name of a label.
    Regex(String, Vec<Option<String>>),
    /// The text at the start, and then names, each with the text behind it. The name `_` skips.
    Pattern((String, Vec<(String, String)>)),
}

/// The order of a sorted column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// Smallest first.
    Ascending,
    /// Largest first.
    Descending,
}

/// Computes values for groups of rows. The table has the columns time, groups and outputs.
#[derive(Clone, Debug)]
pub struct Aggregation {
    /// The functions over the rows of a group, each with the column of its result.
    pub calls: Vec<(ColumnId, AggregateCall)>,
    /// Arithmetic over the columns of the calls.
    pub outputs: Vec<Output>,
    /// The values that form the groups.
    pub groups: Vec<Output>,
    /// The groups by time.
    pub buckets: Option<Buckets>,
    /// How many times a row counts.
    pub weight: Option<Expression>,
    /// The time of a row; none in a table without times.
    pub time: Option<Expression>,
}

/// The name of the column with the start of the time buckets.
pub const TIME_COLUMN: &str = "time";

/// Groups by time.
#[derive(Clone, Debug)]
pub struct Buckets {
    /// The column with the start of each bucket.
    pub column: ColumnId,
    /// The width of a bucket.
    pub width_ns: i64,
    /// The zone in whose days buckets begin.
    pub zone: Option<TimeZone>,
    /// How much later than a multiple of its width a bucket begins.
    pub offset_ns: i64,
    /// The time that a bucket covers up to its end, if that is not its width.
    pub over_ns: Option<i64>,
    /// Whether buckets without rows are shown.
    pub fill: bool,
}

/// A function over rows, as in `p95(duration where status:error)`.
#[derive(Clone, Debug)]
pub struct AggregateCall {
    /// What it computes.
    pub function: AggregateFunction,
    /// Of which values; none for the rows themselves.
    pub argument: Option<Expression>,
    /// Of which rows.
    pub filter: Option<Condition>,
    /// How far the time range is moved back.
    pub ago_ns: i64,
}

/// What a function over rows computes. It ignores nulls.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum AggregateFunction {
    /// The number of rows.
    Count,
    /// Rows per second.
    Rate,
    /// The number of different values.
    Distinct,
    /// The sum.
    Sum,
    /// The arithmetic mean.
    Average,
    /// The standard deviation of a sample.
    Deviation,
    /// The smallest number.
    Least,
    /// The largest number.
    Greatest,
    /// A percentile, as a fraction.
    Percentile(f64),
    /// The value of the earliest row.
    First,
    /// The value of the latest row.
    Last,
}

/// A value of the records that are related to the current one.
#[derive(Clone, Debug)]
pub struct Related {
    /// Which records.
    pub relation: Relation,
    /// Which of them count.
    pub condition: Condition,
    /// What is computed of them; none for whether there is one.
    pub call: Option<AggregateCall>,
}

/// Names records, as seen from the current one.
#[derive(Clone, Debug)]
pub enum Relation {
    /// Records of its journey.
    Journey(Kinship),
    /// The records in the time range that have this value of the current row.
    Same(Expression),
    /// The records of its trace that have this value of the stored record, or also lack it.
    TraceGroup(Expression),
}

/// Which records of a journey are meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kinship {
    /// All, the current one included.
    All,
    /// Those with its trace id, the current one included.
    Trace,
    /// Those with a smaller time.
    Earlier,
    /// Those with a larger time.
    Later,
    /// Those of its own node.
    Node,
    /// Those of the parent of its node.
    Parent,
    /// Those of all nodes above.
    Ancestor,
    /// Those of the children of its node.
    Child,
    /// Those of all nodes below.
    Descendant,
    /// Those of the other children of its parent.
    Sibling,
}

impl Kinship {
    /// Whether it is defined by the nodes of a journey.
    pub fn needs_tree(self) -> bool {
        !matches!(self, Kinship::All | Kinship::Trace | Kinship::Earlier | Kinship::Later)
    }
}

impl Step {
    /// Whether the rows after it are no records.
    pub fn makes_table(&self) -> bool {
        matches!(self, Step::Fields(_) | Step::Journeys(_) | Step::Aggregate(_) | Step::Append(_))
    }

    /// Whether its result for a row depends on that row alone.
    pub fn is_row_by_row(&self) -> bool {
        let is_on_all = matches!(self, Step::Sort(_) | Step::Limit { .. }) || self.makes_table();
        !is_on_all && !self.needs_other_rows()
    }

    /// Whether one of its values is a relation or a total.
    pub fn needs_other_rows(&self) -> bool {
        use Expression::{OwnTime, Related, SelfTime, Total};
        self.has_value(|value| matches!(value, Related(_) | SelfTime | OwnTime | Total(_)))
    }

    /// Whether one of its values, at any depth, passes a test.
    pub fn has_value(&self, test: impl Fn(&Expression) -> bool) -> bool {
        let mut found = false;
        self.visit(&mut |part| {
            found |= matches!(part, Part::Value(value) if test(value));
            true
        });
        found
    }

    /// Calls `visit` with its conditions and values.
    pub fn visit<'t>(&'t self, visit: &mut Visitor<'t, '_>) {
        match self {
            Step::Where(condition) => condition.visit(visit),
            Step::Set(output) | Step::Expand(output) => output.value.visit(visit),
            Step::Parse { from, .. } => from.visit(visit),
            Step::Append(appended) => {
                visit(Part::Predicate(&appended.filter));
                appended.steps.iter().for_each(|step| step.visit(visit));
            }
            Step::Sort(keys) => keys.iter().for_each(|(key, _)| key.visit(visit)),
            Step::Limit { by, .. } => by.iter().for_each(|key| key.visit(visit)),
            Step::Fields(outputs) => outputs.iter().for_each(|output| output.value.visit(visit)),
            Step::Journeys(_) => {}
            Step::Aggregate(aggregation) => aggregation.visit(visit),
        }
    }
}

/// A part of a step.
#[derive(Clone, Copy, Debug)]
pub enum Part<'t> {
    /// A condition on stored records.
    Predicate(&'t Predicate),
    /// A value.
    Value(&'t Expression),
}

/// Receives a part, and returns whether it wants the parts within it.
pub type Visitor<'t, 'v> = dyn FnMut(Part<'t>) -> bool + 'v;

impl Condition {
    /// All of them; one predicate if they are predicates.
    pub fn all(conditions: Vec<Condition>) -> Condition {
        Condition::joined(conditions, Predicate::And, Condition::And)
    }

    /// One of them; one predicate if they are predicates.
    pub fn any(conditions: Vec<Condition>) -> Condition {
        Condition::joined(conditions, Predicate::Or, Condition::Or)
    }

    /// The value is not null.
    pub fn present(value: Expression) -> Condition {
        Condition::Test(value, Predicate::Field { field: Field::Body, test: FieldTest::Exists })
    }

    /// The opposite.
    pub fn negated(self) -> Condition {
        match self {
            Condition::Stored(inner) => Condition::Stored(Predicate::Not(Box::new(inner))),
            other => Condition::Not(Box::new(other)),
        }
    }

    /// The predicate that it is, if it tests only the stored record.
    pub fn into_stored(self) -> Option<Predicate> {
        if let Condition::Stored(predicate) = self { Some(predicate) } else { None }
    }

    fn joined(
        mut conditions: Vec<Condition>,
        of_stored: fn(Vec<Predicate>) -> Predicate,
        of_others: fn(Vec<Condition>) -> Condition,
    ) -> Condition {
        if conditions.len() == 1 {
            return conditions.remove(0);
        }
        if conditions.iter().all(|condition| matches!(condition, Condition::Stored(_))) {
            let predicates = conditions.into_iter().filter_map(Condition::into_stored);
            return Condition::Stored(of_stored(predicates.collect()));
        }
        of_others(conditions)
    }

    /// The conditions that must all hold.
    pub fn conjuncts(&self) -> Vec<&Condition> {
        match self {
            Condition::And(all) => all.iter().flat_map(Condition::conjuncts).collect(),
            other => vec![other],
        }
    }

    /// Calls a visitor with its parts.
    pub fn visit<'t>(&'t self, visit: &mut Visitor<'t, '_>) {
        match self {
            Condition::Stored(predicate) => _ = visit(Part::Predicate(predicate)),
            Condition::And(all) | Condition::Or(all) => {
                all.iter().for_each(|inner| inner.visit(visit));
            }
            Condition::Not(inner) => inner.visit(visit),
            Condition::Test(value, _)
            | Condition::TestParsed(value, _)
            | Condition::Holds(value) => value.visit(visit),
            Condition::Compare(left, _, right) => {
                left.visit(visit);
                right.visit(visit);
            }
        }
    }
}

impl Expression {
    /// Makes it read the body for the message, and a path with its query.
    pub(crate) fn read_whole_values(&mut self) {
        match self {
            Expression::Stored(StoredField {
                values: TableColumn::Text(Facet::First(places)),
                ..
            }) => {
                for place in places {
                    match place {
                        Field::Message => *place = Field::Body,
                        Field::Path(whole) => *place = (**whole).clone(),
                        _ => {}
                    }
                }
            }
            Expression::Call(_, arguments) => {
                arguments.iter_mut().for_each(Self::read_whole_values);
            }
            _ => {}
        }
    }

    /// Calls a visitor with itself and with its parts.
    pub fn visit<'t>(&'t self, visit: &mut Visitor<'t, '_>) {
        if !visit(Part::Value(self)) {
            return;
        }
        match self {
            Expression::Call(_, arguments) => arguments.iter().for_each(|one| one.visit(visit)),
            Expression::If(parts) => {
                parts.0.visit(visit);
                parts.1.visit(visit);
                parts.2.visit(visit);
            }
            Expression::Total(value) => value.visit(visit),
            Expression::Related(related) => {
                if let Relation::Same(key) | Relation::TraceGroup(key) = &related.relation {
                    key.visit(visit);
                }
                related.condition.visit(visit);
                related.call.iter().for_each(|call| call.visit(visit));
            }
            Expression::Literal(_)
            | Expression::Stored(_)
            | Expression::Column(_)
            | Expression::SelfTime
            | Expression::OwnTime
            | Expression::SampleWeight => {}
        }
    }
}

impl Aggregation {
    /// The columns that order its rows: time, then the first output (largest first), then the
    /// groups. No two rows are equal in all of them.
    pub fn order(&self) -> Vec<(ColumnId, Direction)> {
        let time = self.buckets.iter().map(|buckets| (buckets.column, Direction::Ascending));
        let first = self.outputs.first().map(|output| (output.column, Direction::Descending));
        let groups = self.groups.iter().map(|group| (group.column, Direction::Ascending));
        time.chain(first).chain(groups).collect()
    }

    /// Whether its result depends on the bounds of the time range, and not only on the rows in it.
    pub fn needs_range(&self) -> bool {
        let needs_range =
            |call: &AggregateCall| call.ago_ns != 0 || call.function == AggregateFunction::Rate;
        self.is_staged() || self.calls.iter().any(|(_, call)| needs_range(call))
    }

    /// Whether it has rows for buckets in which no row lies.
    pub fn is_staged(&self) -> bool {
        self.buckets.as_ref().is_some_and(|buckets| buckets.fill || buckets.over_ns.is_some())
    }

    /// Calls a visitor with its parts.
    pub fn visit<'t>(&'t self, visit: &mut Visitor<'t, '_>) {
        self.calls.iter().for_each(|(_, call)| call.visit(visit));
        let values = self.groups.iter().chain(&self.outputs).map(|output| &output.value);
        values.chain(&self.weight).for_each(|value| value.visit(visit));
    }
}

impl AggregateCall {
    /// Calls a visitor with its parts.
    pub fn visit<'t>(&'t self, visit: &mut Visitor<'t, '_>) {
        self.argument.iter().for_each(|argument| argument.visit(visit));
        self.filter.iter().for_each(|filter| filter.visit(visit));
    }
}
