//! Parses TraceQL (grafana/tempo, `pkg/traceql/expr.y`). As there, `&&` is no stronger than `||`.

use super::attribute::{SCOPES, SpanAttribute};
use super::tree::{Constant, Field, Function, Metrics, Spans, Test, Tree};
use crate::LogQl;
use crate::error::{LanguageError, within_limit};
use crate::foreign::{Scanner, Translated, number_text, unsupported};
use crate::limits::PIPE_LIMIT_MAX;

const STRUCTURAL: [&str; 15] =
    ["&>>", "&<<", "!>>", "!<<", "&>", "&<", "&~", "!>", "!<", "!~", ">>", "<<", ">", "<", "~"];
pub(super) const COMPARISONS: [&str; 8] = ["=~", "!~", "!=", ">=", "<=", "=", ">", "<"];
/// The weakest first.
const OPERATORS: [&[&str]; 5] =
    [&["&&", "||"], &COMPARISONS, &["+", "-"], &["*", "/", "%"], &["^"]];
pub(super) const STATUSES: [&str; 3] = ["error", "ok", "unset"];
pub(super) const KINDS: [&str; 6] =
    ["server", "client", "internal", "producer", "consumer", "unspecified"];
const AGGREGATES: [&str; 5] = ["count", "avg", "min", "max", "sum"];
/// The values of each attribute in `compare`, by default.
const COMPARED_VALUES: usize = 10;

pub(super) struct Parser<'a> {
    scanner: Scanner<'a>,
    /// Whether it has read something that only TraceQL has.
    pub(super) is_certain: bool,
    shown: Vec<SpanAttribute>,
    tests: Vec<Test>,
    /// The attributes that divide a trace into sets of spans at this place.
    groups: Vec<SpanAttribute>,
    is_in_braces: bool,
}

impl<'a> Parser<'a> {
    pub(super) fn new(query: &'a str) -> Parser<'a> {
        let scanner = Scanner::new(query, &[("//", "\n"), ("/*", "*/")]);
        Parser {
            scanner,
            is_certain: false,
            shown: Vec::new(),
            tests: Vec::new(),
            groups: Vec::new(),
            is_in_braces: false,
        }
    }

    pub(super) fn query(&mut self) -> Translated<Tree> {
        within_limit(self.scanner.rest())?;
        let spans = self.pipeline()?;
        let metrics = if self.scanner.has("|") { Some(self.metrics()?) } else { None };
        let exemplars = if self.scanner.keyword("with") { self.hints()? } else { None };
        self.scanner.expect_end()?;
        let shown = std::mem::take(&mut self.shown);
        let tests = std::mem::take(&mut self.tests);
        let groups = std::mem::take(&mut self.groups);
        Ok(Tree { spans, shown, tests, metrics, groups, exemplars })
    }

    /// Reads `(a, b)`.
    fn list<T>(&mut self, read: fn(&mut Self) -> Translated<T>) -> Translated<Vec<T>> {
        self.scanner.expect("(")?;
        let mut all = Vec::new();
        while all.is_empty() || self.scanner.has(",") {
            all.push(read(self)?);
        }
        self.scanner.expect(")").map(|()| all)
    }

    /// Reads the hints, and returns the number of exemplars. Answers are exact and the newest, so
    /// sampling and order change nothing.
    fn hints(&mut self) -> Translated<Option<usize>> {
        let read = self.list(|it| {
            let (position, name) = (it.scanner.position(), it.scanner.name()?);
            it.scanner.expect("=")?;
            match (name.as_str(), it.operand()?) {
                ("extrapolate", Field::Constant(Constant::Bool(true))) => {
                    let instead = "in needle's language, write `weight sample_weight()`";
                    Err(unsupported(position, "`extrapolate`", instead))
                }
                ("exemplars", Field::Constant(Constant::Bool(false))) => Ok(Some(0)),
                ("exemplars", Field::Constant(Constant::Number(count))) => {
                    Ok(count.parse::<i64>().ok().map(|count| usize::try_from(count).unwrap_or(0)))
                }
                _ => Ok(None),
            }
        });
        Ok(read?.into_iter().flatten().next())
    }

    fn pipeline(&mut self) -> Translated<Spans> {
        let (depth, mut spans) = (self.scanner.depth(), self.operations(false)?);
        loop {
            let mut ahead = self.scanner;
            let word = if ahead.has("|") { ahead.word() } else { break };
            if matches!(word, "rate" | "compare") || word.ends_with("_over_time") {
                break;
            }
            self.scanner = ahead;
            self.scanner.descend()?;
            if self.scanner.keyword("select") {
                self.is_certain = true;
                self.list(Parser::attribute)?;
            } else if self.scanner.keyword("coalesce") {
                self.scanner.expect("(").and_then(|()| self.scanner.expect(")"))?;
                self.groups.clear();
            } else if self.scanner.keyword("by") {
                self.is_certain = true;
                for attribute in self.list(Parser::attribute)? {
                    if !self.groups.contains(&attribute) {
                        self.groups.push(attribute);
                    }
                }
            } else {
                let next = match AGGREGATES.contains(&word) || !ahead.quantity().is_empty() {
                    true => Spans::Having(self.field(1)?),
                    false => self.operations(false)?,
                };
                spans = Spans::Then(Box::new(spans), Box::new(next));
            }
        }
        self.scanner.return_to(depth);
        Ok(spans)
    }

    fn operations(&mut self, is_structural: bool) -> Translated<Spans> {
        let read = |it: &mut Self| if is_structural { it.spans() } else { it.operations(true) };
        let (depth, mut left) = (self.scanner.depth(), read(self)?);
        while let Some(operator) =
            self.scanner.sign(if is_structural { &STRUCTURAL } else { OPERATORS[0] })
        {
            self.scanner.descend()?;
            self.expect_one_set(operator)?;
            left = Spans::Operation(Box::new(left), operator, Box::new(read(self)?));
            self.expect_one_set(operator)?;
        }
        self.scanner.return_to(depth);
        Ok(left)
    }

    /// Refuses an operator if a trace has several sets of spans here.
    fn expect_one_set(&self, operator: &str) -> Translated<()> {
        if self.groups.is_empty() {
            return Ok(());
        }
        let what = format!("`{operator}` on the groups of `by()`");
        Err(unsupported(self.scanner.position(), &what, "join them with `| coalesce()` first"))
    }

    fn spans(&mut self) -> Translated<Spans> {
        if !self.scanner.has("(") {
            return self.braces().map(Spans::Filter);
        }
        self.scanner.descend()?;
        let inner = self.pipeline()?;
        if self.scanner.rest().starts_with('|') {
            let instead = "in needle's language, write `count(where a) / count()`";
            return Err(unsupported(self.scanner.position(), "arithmetic on metrics", instead));
        }
        self.scanner.return_to(self.scanner.depth() - 1);
        self.scanner.expect(")").map(|()| inner)
    }

    fn braces(&mut self) -> Translated<Field> {
        self.scanner.expect("{")?;
        if self.scanner.has("}") {
            return Ok(Field::Constant(Constant::Bool(true)));
        }
        self.is_in_braces = true;
        let field = self.field(0)?;
        self.is_in_braces = false;
        self.scanner.expect("}").map(|()| field)
    }

    /// Reads the operators from a strength on.
    fn field(&mut self, weakest: usize) -> Translated<Field> {
        let depth = self.scanner.depth();
        self.scanner.descend()?;
        let mut left = self.operand()?;
        loop {
            let position = self.scanner.position();
            let mut strengths = weakest..OPERATORS.len();
            let next = strengths.find_map(|at| Some((at, self.scanner.sign(OPERATORS[at])?)));
            let Some((strength, operator)) = next else { break };
            self.scanner.descend()?;
            self.is_certain |= strength == 0 && !self.tests.is_empty();
            let right = self.field(if operator == "^" { strength } else { strength + 1 })?;
            left = Field::Binary(Box::new(left), operator, Box::new(right), position);
            self.tests.extend(left.as_test());
        }
        self.scanner.return_to(depth);
        Ok(left)
    }

    fn operand(&mut self) -> Translated<Field> {
        let (word, position) = (self.scanner.word(), self.scanner.position());
        if let Some(constant) = self.constant()? {
            Ok(Field::Constant(constant))
        } else if self.scanner.has("(") {
            let inner = self.field(0)?;
            self.scanner.expect(")").map(|()| inner)
        } else if self.scanner.has("!") {
            Ok(Field::Not(Box::new(self.field(3)?)))
        } else if self.scanner.has("-") {
            let factor = Box::new(Field::Constant(Constant::Number("-1".to_owned())));
            Ok(Field::Binary(Box::new(self.field(3)?), "*", factor, position))
        } else if let Some(name) =
            AGGREGATES.into_iter().find(|it| *it == word && !self.is_in_braces)
        {
            self.scanner.take(word.len());
            self.scanner.expect("(")?;
            self.is_in_braces = true;
            let of = (name != "count").then(|| self.field(2).map(Box::new)).transpose()?;
            self.is_in_braces = false;
            self.scanner.expect(")").map(|()| Field::Aggregate(name, of, self.groups.clone()))
        } else if self.is_in_braces {
            self.attribute().map(Field::Attribute)
        } else {
            Err(self.scanner.expected("a number, or a function such as count()"))
        }
    }

    fn constant(&mut self) -> Translated<Option<Constant>> {
        let (word, written) = (self.scanner.word(), self.scanner.quantity());
        let constant = match word {
            _ if self.scanner.is_at_string() => {
                return self.scanner.string().map(|text| Some(Constant::Text(text)));
            }
            _ if written.parse::<i64>().is_ok() => {
                Constant::Number(written.trim_start_matches('+').to_owned())
            }
            _ if !written.is_empty() => {
                let number = written.parse().ok().map(|it| Constant::Number(number_text(it)));
                let constant =
                    number.or_else(|| LogQl::duration_ns(written).map(Constant::Duration));
                constant.ok_or(self.scanner.expected("a number or a duration"))?
            }
            "true" | "false" => Constant::Bool(word == "true"),
            "minInt" => Constant::Number(i64::MIN.to_string()),
            "maxInt" => Constant::Number(i64::MAX.to_string()),
            "nil" => Constant::Nil,
            _ => match STATUSES.iter().chain(&KINDS).find(|it| **it == word) {
                Some(word) => Constant::Word(word),
                None => return Ok(None),
            },
        };
        self.scanner.take(word.len() + written.len());
        Ok(Some(constant))
    }

    fn attribute(&mut self) -> Translated<SpanAttribute> {
        let rest = self.scanner.rest();
        if rest.starts_with("parent.") {
            return Err(unsupported(
                self.scanner.position(),
                "the scope `parent`",
                "write `{} > {}`",
            ));
        }
        let (attribute, length) = match SCOPES.iter().find(|(prefix, _)| rest.starts_with(prefix)) {
            Some((prefix, scope)) => {
                self.is_certain |= *prefix != "resource.";
                let (key, length) = key_of(&rest[prefix.len()..]);
                let attribute = (!key.is_empty()).then_some(SpanAttribute { scope: *scope, key });
                (attribute, prefix.len() + length)
            }
            None => {
                let length = rest.find(|c: char| !c.is_alphanumeric() && c != ':');
                let length = length.unwrap_or(rest.len());
                (SpanAttribute::intrinsic(&rest[..length]), length)
            }
        };
        let what = "an attribute with its scope, such as span.k, or an intrinsic";
        let attribute = attribute.ok_or(self.scanner.expected(what))?;
        self.scanner.take(length);
        if !self.shown.contains(&attribute) {
            self.shown.push(attribute.clone());
        }
        Ok(attribute)
    }

    fn metrics(&mut self) -> Translated<Metrics> {
        let (before, name) = (self.scanner, self.scanner.name()?);
        self.scanner.expect("(")?;
        let function = match name.trim_end_matches("_over_time") {
            "rate" => Function::Rate,
            "count" => Function::Count,
            "histogram" => Function::Histogram(self.attribute()?),
            "quantile" => self.quantiles()?,
            "compare" => self.compare()?,
            other => match AGGREGATES.into_iter().find(|it| *it == other) {
                Some(name) => Function::Of(name, self.attribute()?),
                None => return Err(before.expected("a function such as rate()")),
            },
        };
        self.scanner.expect(")")?;
        let by =
            if self.scanner.keyword("by") { self.list(Parser::attribute)? } else { Vec::new() };
        let mut steps = Vec::new();
        loop {
            if let Some(operator) = self.scanner.sign(&COMPARISONS[2..]) {
                let limit = match self.constant()? {
                    Some(Constant::Number(number)) => number,
                    Some(Constant::Duration(nanos)) => number_text(nanos as f64 / 1e9),
                    _ => return Err(self.scanner.expected("a number")),
                };
                steps.push(format!("where value{operator}{limit}"));
            } else if self.scanner.has("|") {
                let order = self.scanner.sign(&["topk", "bottomk"]);
                let order = order.ok_or(self.scanner.expected("topk() or bottomk()"))?;
                let (sign, count) =
                    (if order == "topk" { "-" } else { "" }, self.list(Parser::count)?[0]);
                steps.push(format!("sort {sign}value | limit {count} by time"));
            } else {
                return Ok(Metrics { function, by, steps });
            }
        }
    }

    fn count(&mut self) -> Translated<usize> {
        Ok(usize::try_from(self.integer()?).unwrap_or(0).clamp(1, PIPE_LIMIT_MAX))
    }

    fn integer(&mut self) -> Translated<i64> {
        let integer = self.scanner.quantity().parse().ok().filter(|number| *number > 0);
        let integer = integer.ok_or(self.scanner.expected("a whole number above 0"))?;
        self.scanner.take(self.scanner.quantity().len());
        Ok(integer)
    }

    fn quantiles(&mut self) -> Translated<Function> {
        let (of, mut shares) = (self.attribute()?, Vec::new());
        while shares.is_empty() || self.scanner.rest().starts_with(',') {
            self.scanner.expect(",")?;
            let (position, share) = (self.scanner.position(), self.scanner.number()?);
            if !(0.0..=1.0).contains(&share) {
                return Err(LanguageError::new(position, "a quantile is a number from 0 to 1"));
            }
            shares.extend((!shares.contains(&share)).then_some(share));
        }
        Ok(Function::Quantiles(of, shares))
    }

    fn compare(&mut self) -> Translated<Function> {
        let selection = self.braces()?;
        let values = if self.scanner.has(",") { self.count()? } else { COMPARED_VALUES };
        let mut times = None;
        if self.scanner.has(",") {
            let start = self.integer()?;
            self.scanner.expect(",")?;
            times = Some((start, self.integer()?));
        }
        Ok(Function::Compare(selection, values, times))
    }
}

/// The key at the start of a text, and its length there. Parts of it may stand in quotes.
fn key_of(text: &str) -> (String, usize) {
    let (mut key, mut rest) = (String::new(), text);
    while let Some(first) = rest.chars().next() {
        let (part, length) = match first {
            '"' => crate::foreign::go_string(rest).unwrap_or_default(),
            _ if first.is_whitespace() || "{}()=~!<>&|^,".contains(first) => (String::new(), 0),
            _ => (first.to_string(), first.len_utf8()),
        };
        if length == 0 {
            break;
        }
        key += &part;
        rest = &rest[length..];
    }
    (key, text.len() - rest.len())
}
