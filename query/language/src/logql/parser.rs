//! Parses a selector and its pipeline ("Log queries" in the manual of Loki).

use needle_model::line_forms::labels::convert;

use super::tree::{LabelChoice, LabelFilter, LabelSource, Logs, Stage};
use crate::error::LanguageError;
use crate::foreign::{MatchOperator, Matcher, Scanner, Translated, unsupported};
use crate::limits::{FOREIGN_PARTS_MAX, QUERY_PATTERNS_MAX};
use crate::values::compile;

const LINE_OPERATORS: [&str; 6] = ["|=", "|~", "|>", "!=", "!~", "!>"];

pub(super) struct Parser<'a> {
    pub(super) scanner: Scanner<'a>,
    /// Whether it has read something that only LogQL has.
    pub(super) is_certain: bool,
    /// Whether it reads among needle's own syntax.
    is_embedded: bool,
    parts: usize,
    pub(super) patterns: usize,
}

impl<'a> Parser<'a> {
    pub(super) fn new(query: &'a str) -> Parser<'a> {
        let scanner = Scanner::new(query, &[("#", "\n")]);
        Parser { scanner, is_certain: false, is_embedded: false, parts: 0, patterns: 0 }
    }

    /// Reads from a position in a query of needle, which has so many regular expressions before it.
    pub(super) fn embedded(query: &'a str, at: usize, patterns: usize) -> Parser<'a> {
        let scanner = Scanner::starting_at(query, at, &[]);
        Parser { scanner, is_certain: false, is_embedded: true, parts: 0, patterns }
    }

    /// Reads one or more parts with commas between them.
    pub(super) fn list<T>(&mut self, read: fn(&mut Self) -> Translated<T>) -> Translated<Vec<T>> {
        let mut all = Vec::new();
        while all.is_empty() || self.scanner.has(",") {
            self.count_part()?;
            all.push(read(self)?);
        }
        Ok(all)
    }

    fn count_part(&mut self) -> Translated<()> {
        self.parts += 1;
        if self.parts <= FOREIGN_PARTS_MAX {
            return Ok(());
        }
        self.is_certain = true;
        let message =
            format!("more than {FOREIGN_PARTS_MAX} stages, tests and labels: remove some");
        Err(LanguageError::new(self.scanner.position(), message))
    }

    /// Reads a text that is a regular expression.
    pub(super) fn regex(&mut self) -> Translated<String> {
        let (position, pattern) = (self.scanner.position(), self.scanner.string()?);
        self.patterns += 1;
        if self.patterns > QUERY_PATTERNS_MAX {
            self.is_certain = true;
            let message =
                format!("more than {QUERY_PATTERNS_MAX} regular expressions: remove some");
            return Err(LanguageError::new(position, message));
        }
        compile(&crate::foreign::go_regex(&pattern), false, position)
            .inspect_err(|_| self.is_certain = true)?;
        Ok(pattern)
    }

    /// `{a="x"} |= "y"`, also in parentheses.
    pub(super) fn logs(&mut self) -> Translated<Logs> {
        if self.scanner.has("(") {
            self.scanner.descend()?;
            let logs = self.logs()?;
            self.scanner.expect(")")?;
            self.scanner.return_to(self.scanner.depth() - 1);
            return Ok(logs);
        }
        let mut logs = Logs { selector: self.selector()?, stages: Vec::new() };
        self.stages(&mut logs)?;
        Ok(logs)
    }

    /// Among needle's own syntax, a name may have dots, and the commas are optional.
    pub(super) fn selector(&mut self) -> Translated<Vec<Matcher>> {
        self.scanner.expect("{")?;
        let mut matchers = Vec::new();
        while !self.scanner.has("}") {
            self.count_part()?;
            let (position, mut name) = (self.scanner.position(), self.scanner.name()?);
            if self.is_embedded && self.scanner.rest().starts_with('.') {
                let end =
                    self.scanner.rest().find(|c: char| !c.is_alphanumeric() && !"_.".contains(c));
                name += self.scanner.take(end.unwrap_or(0));
            }
            matchers.push(self.matcher(name, position)?);
            if !self.scanner.has(",") && !self.is_embedded && !self.scanner.rest().starts_with('}')
            {
                return Err(self.scanner.expected("`,`"));
            }
        }
        Ok(matchers)
    }

    fn matcher(&mut self, name: String, position: usize) -> Translated<Matcher> {
        let sign = self.scanner.sign(&MatchOperator::SIGNS);
        let operator = MatchOperator::of(sign.ok_or(self.scanner.expected("=, !=, =~ or !~"))?);
        self.refuse_ip()?;
        let value = if operator.is_regex { self.regex()? } else { self.scanner.string()? };
        Ok(Matcher { name, operator, value, position })
    }

    fn refuse_ip(&mut self) -> Translated<()> {
        if !self.scanner.rest().starts_with("ip(") {
            return Ok(());
        }
        self.is_certain = true;
        let instead = "in needle's language, write `| where subnet(addr, 24):\"10.1.2.0/24\"`";
        Err(unsupported(self.scanner.position(), "`ip()`", instead))
    }

    pub(super) fn stages(&mut self, logs: &mut Logs) -> Translated<()> {
        loop {
            let position = self.scanner.position();
            let stage = match self.scanner.sign(&LINE_OPERATORS) {
                Some(operator) => Stage::Lines(operator, self.line_texts(operator)?),
                None if self.scanner.has("|") => self.stage()?,
                None => return Ok(()),
            };
            self.count_part()?;
            let is_unwrapped = logs.stages.iter().any(|(_, it)| matches!(it, Stage::Unwrap(..)));
            if is_unwrapped && !matches!(stage, Stage::Filter(_)) {
                return Err(LanguageError::new(position, "only label filters can follow `unwrap`"));
            }
            logs.stages.push((position, stage));
        }
    }

    /// The texts of a line filter, which have `or` between them.
    pub(super) fn line_texts(&mut self, operator: &str) -> Translated<Vec<String>> {
        self.is_certain |= operator.ends_with('>');
        let mut texts = Vec::new();
        while texts.is_empty() || self.is_at_further_text() && self.scanner.keyword("or") {
            self.count_part()?;
            self.refuse_ip()?;
            if !self.scanner.is_at_string() {
                let message =
                    format!("`{operator}` needs a text in quotes: {operator} \"timeout\"");
                return Err(LanguageError::new(self.scanner.position(), message));
            }
            texts.push(if operator.ends_with('~') {
                self.regex()?
            } else {
                self.scanner.string()?
            });
        }
        Ok(texts)
    }

    fn is_at_further_text(&self) -> bool {
        let mut ahead = self.scanner;
        ahead.keyword("or") && (ahead.is_at_string() || ahead.word() == "ip")
    }

    pub(super) fn stage(&mut self) -> Translated<Stage> {
        let (word, position, mut ahead) =
            (self.scanner.word(), self.scanner.position(), self.scanner);
        ahead.take(word.len());
        let is_label = ahead.rest().starts_with(['=', '<', '>']) && !word.is_empty();
        let read: fn(&mut Self) -> Translated<Stage> = match word {
            _ if is_label => return Ok(Stage::Filter(self.alternatives()?)),
            "json" => |it| Ok(Stage::Json(it.picks()?)),
            "logfmt" => Parser::logfmt,
            "regexp" => |it| Ok(Stage::Regexp(it.regex()?)),
            "pattern" => |it| Ok(Stage::Pattern(it.scanner.string()?)),
            "line_format" => |it| Ok(Stage::LineFormat(it.scanner.string()?)),
            "label_format" => |it| Ok(Stage::LabelFormat(it.list(Parser::label_source)?)),
            "decolorize" => |_| Ok(Stage::Decolorize),
            "drop" => |it| Ok(Stage::Drop(it.list(Parser::choice)?)),
            "keep" => |it| Ok(Stage::Keep(it.list(Parser::choice)?)),
            "unwrap" => Parser::unwrap,
            "unpack" => {
                self.is_certain = true;
                let instead = "write `| json | line_format \"{{._entry}}\"`";
                return Err(unsupported(position, "`unpack`", instead));
            }
            _ => return Ok(Stage::Filter(self.alternatives()?)),
        };
        (self.scanner, self.is_certain) = (ahead, true);
        read(self)
    }

    fn logfmt(&mut self) -> Translated<Stage> {
        let (mut is_strict, mut keeps_empty) = (false, false);
        while let Some(flag) = self.scanner.sign(&["--strict", "--keep-empty"]) {
            *if flag == "--strict" { &mut is_strict } else { &mut keeps_empty } = true;
        }
        Ok(Stage::Logfmt { is_strict, keeps_empty, picks: self.picks()? })
    }

    /// `a="b.c[0]", d`
    fn picks(&mut self) -> Translated<Vec<(String, Vec<String>)>> {
        if self.scanner.word().is_empty() {
            return Ok(Vec::new());
        }
        self.list(|it| {
            let name = it.scanner.name()?;
            let position = it.scanner.position();
            let path = if it.scanner.has("=") { it.scanner.string()? } else { name.clone() };
            let invalid = "this is no path: write it as in a.b[0] or [\"a b\"]";
            Ok((name, path_of(&path).ok_or_else(|| LanguageError::new(position, invalid))?))
        })
    }

    fn label_source(&mut self) -> Translated<(String, LabelSource)> {
        let name = self.scanner.name()?;
        self.scanner.expect("=")?;
        Ok(match self.scanner.is_at_string() {
            true => (name, LabelSource::Template(self.scanner.string()?)),
            false => (name, LabelSource::Renamed(self.scanner.name()?)),
        })
    }

    fn choice(&mut self) -> Translated<LabelChoice> {
        let (position, name) = (self.scanner.position(), self.scanner.name()?);
        let has_matcher = { self.scanner }.sign(&MatchOperator::SIGNS).is_some();
        Ok((name.clone(), has_matcher.then(|| self.matcher(name, position)).transpose()?))
    }

    fn unwrap(&mut self) -> Translated<Stage> {
        let (before, name) = (self.scanner, self.scanner.name()?);
        if !self.scanner.has("(") {
            return Ok(Stage::Unwrap(name, "number"));
        }
        let unit = match name.as_str() {
            "duration" | "duration_seconds" => "seconds",
            "bytes" => "bytes",
            _ => return Err(before.expected("a label, duration() or bytes()")),
        };
        let name = self.scanner.name()?;
        self.scanner.expect(")")?;
        Ok(Stage::Unwrap(name, unit))
    }

    fn alternatives(&mut self) -> Translated<LabelFilter> {
        let mut any = Vec::new();
        while any.is_empty() || self.scanner.keyword("or") {
            let mut all = vec![self.label_filter()?];
            while self.scanner.keyword("and") || self.scanner.has(",") || self.is_at_filter() {
                all.push(self.label_filter()?);
            }
            any.push(if all.len() == 1 { all.remove(0) } else { LabelFilter::And(all) });
        }
        Ok(if any.len() == 1 { any.remove(0) } else { LabelFilter::Or(any) })
    }

    fn is_at_filter(&self) -> bool {
        let word = self.scanner.word();
        self.scanner.rest().starts_with('(') || !word.is_empty() && !word.eq_ignore_ascii_case("or")
    }

    fn label_filter(&mut self) -> Translated<LabelFilter> {
        self.count_part()?;
        if self.scanner.has("(") {
            self.scanner.descend()?;
            let inner = self.alternatives()?;
            self.scanner.expect(")")?;
            self.scanner.return_to(self.scanner.depth() - 1);
            return Ok(inner);
        }
        let (position, name) = (self.scanner.position(), self.scanner.name()?);
        let mut ahead = self.scanner;
        let operator = ahead.sign(&["==", "!=", ">=", "<=", ">", "<", "="]);
        let written = ahead.quantity();
        let Some(operator) = operator.filter(|it| !written.is_empty() || it.contains(['<', '>']))
        else {
            return Ok(LabelFilter::Text(self.matcher(name, position)?));
        };
        let value = (convert(written, "number").map(|it| (it, "number")))
            .or_else(|| duration_ns(written).map(|it| (it as f64 / 1e9, "seconds")))
            .or_else(|| convert(written, "bytes").map(|it| (it, "bytes")));
        let (value, unit) = value.ok_or(ahead.expected("a number, a duration or a size"))?;
        ahead.take(written.len());
        (self.scanner, self.is_certain) = (ahead, true);
        Ok(LabelFilter::Number(name, operator, value, unit))
    }
}

/// A duration of Go or of Prometheus, which also has days, weeks and years.
pub(super) fn duration_ns(text: &str) -> Option<i64> {
    const DAYS: [(char, f64); 3] = [('y', 365.0), ('w', 7.0), ('d', 1.0)];
    let (mut seconds, mut rest) = (0.0, text);
    for (unit, days) in DAYS {
        if let Some((count, behind)) = rest.split_once(unit) {
            (seconds, rest) =
                (seconds + f64::from(count.parse::<u32>().ok()?) * days * 86_400.0, behind);
        }
    }
    seconds += if rest.is_empty() && !text.is_empty() { 0.0 } else { convert(rest, "seconds")? };
    Some((seconds * 1e9).round() as i64)
}

/// The keys and places of `a.b[0]["c d"]`.
fn path_of(text: &str) -> Option<Vec<String>> {
    let (mut scanner, mut path) = (Scanner::new(text, &[]), Vec::new());
    while !scanner.rest().is_empty() {
        if scanner.has("[") {
            let digits = scanner.quantity().len();
            path.push(scanner.string().unwrap_or_else(|_| scanner.take(digits).to_owned()));
            scanner.expect("]").ok()?;
        } else {
            (path.is_empty() || scanner.has(".")).then_some(())?;
            path.push(scanner.name().ok()?);
        }
    }
    (!path.is_empty()).then_some(path)
}
