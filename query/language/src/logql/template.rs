//! Translates a template of Go's `text/template` into an expression. Its functions are those of
//! "Template functions" in the manual of Loki. The expression is null where the template fails.

use super::labels::LabelPlan;
use super::template_actions::next_action;
use crate::error::within_limit;
use crate::foreign::{
    KnownKeys, Scanner, all_of, any_of, go_regex, negated, number_text, single_quoted,
};
use crate::limits::FOREIGN_DEPTH_MAX;
use crate::writing::regex_text;

type Written<T> = Result<T, String>;

/// Begins a call that is computed by the rules of Loki. Nothing else in a template can fail.
const CALL: &str = "template_call(";
/// The time of the line. As a call, it is also a term.
const TIME: &str = "coalesce(timestamp)";

/// The value of a part of an action.
#[derive(Clone)]
enum Value {
    /// As it stands in the template.
    Literal(String),
    Number(String),
    /// An expression for a text.
    Text(String),
    /// An expression that may have any type.
    Computed(String),
    /// A term.
    Truth(String),
    /// One of the arguments of `and` or `or`, as an expression for a text or a boolean, and as a
    /// term.
    Chosen(String, String),
}

impl Value {
    fn is_text(&self) -> bool {
        matches!(self, Value::Text(_) | Value::Literal(_) | Value::Chosen(..))
    }

    fn text(&self) -> String {
        match self {
            Value::Literal(text) | Value::Number(text) => single_quoted(text),
            Value::Text(expression) => expression.clone(),
            Value::Chosen(expression, _) => format!("concat({expression})"),
            Value::Computed(expression) => format!("{CALL}'printf', '%v', {expression})"),
            Value::Truth(term) => format!("if({term}, 'true', 'false')"),
        }
    }

    /// Its expression with the type that it has in Go. A label is always a text.
    fn typed(&self) -> String {
        match self {
            Value::Computed(expression) | Value::Chosen(expression, _) => expression.clone(),
            Value::Number(number) => match (number.parse::<i64>(), number.parse::<f64>()) {
                (Ok(integer), _) if integer.to_string() == *number => number.clone(),
                (Err(_), Ok(double)) if double.fract() == 0.0 => {
                    format!("{CALL}'float64', {})", self.text())
                }
                (Err(_), Ok(double)) if double.is_finite() => number_text(double),
                _ => format!("{CALL}'int', {})", self.text()),
            },
            Value::Truth(term) => format!("if({term}, true, false)"),
            _ => format!("concat({})", self.text()),
        }
    }

    /// Whether it may be a number or a time.
    fn is_computed(&self) -> bool {
        matches!(self, Value::Computed(_) | Value::Number(_))
    }

    /// Makes an expression that only tests this value null where the value fails.
    fn guarding(&self, expression: String) -> String {
        let own = self.typed();
        if own.contains(CALL) { format!("if({own}:*, {expression}, null)") } else { expression }
    }

    /// The expression that has one value where this is true, and another where it is false.
    fn choosing(&self, then: &str, otherwise: &str) -> String {
        self.guarding(format!("if({}, {then}, {otherwise})", self.truth()))
    }

    fn truth(&self) -> String {
        match self {
            Value::Truth(term) | Value::Chosen(_, term) => term.clone(),
            Value::Computed(expression) => expression.clone(),
            Value::Number(number) if number == "0" => "-*".to_owned(),
            other => format!("length({})", other.text()),
        }
    }
}

/// The expression of a template. The error says what is wrong with it, or is not supported.
pub(super) fn expression(template: &str, plan: &LabelPlan, keys: &KnownKeys) -> Written<String> {
    let mut reader = Reader { rest: template, plan, keys };
    match reader.parts(0)? {
        (expression, None) => Ok(expression),
        (_, Some(_)) => Err("the template has `else` or `end` without `if`".to_owned()),
    }
}

struct Reader<'t, 'p> {
    rest: &'t str,
    plan: &'p LabelPlan,
    keys: &'p KnownKeys,
}

impl<'t> Reader<'t, '_> {
    /// Reads up to the end, or up to an `else` or `end`, which it returns.
    fn parts(&mut self, depth: usize) -> Written<(String, Option<Scanner<'t>>)> {
        let mut parts = Vec::new();
        let closing = loop {
            let (text, action) = next_action(&mut self.rest)?;
            parts.extend((!text.is_empty()).then(|| single_quoted(text)));
            let Some(mut action) = action else { break None };
            match action.word() {
                "else" | "end" => break Some(action),
                "if" => parts.push(self.branches(action, depth + 1)?),
                _ if action.rest().is_empty() => {}
                _ => parts.push(self.whole(&mut action)?.text()),
            }
            within_limit(&parts.concat()).map_err(|error| error.message)?;
        };
        // `concat` has a limited number of arguments.
        while parts.len() > 1 {
            parts = parts.chunks(64).map(|it| format!("concat({})", it.join(", "))).collect();
        }
        Ok((parts.pop().unwrap_or_else(|| "''".to_owned()), closing))
    }

    fn branches(&mut self, mut action: Scanner<'t>, depth: usize) -> Written<String> {
        if depth > FOREIGN_DEPTH_MAX {
            return Err(format!("the template has more than {FOREIGN_DEPTH_MAX} levels of `if`"));
        }
        action.keyword("if");
        let condition = self.whole(&mut action)?;
        let (then, closing) = self.parts(depth)?;
        let mut closing = closing.ok_or("the template lacks `{{end}}`")?;
        let otherwise = match closing.keyword("else") {
            true if closing.word() == "if" => self.branches(closing, depth + 1)?,
            true => match self.parts(depth)? {
                (otherwise, Some(end)) if end.word() == "end" => otherwise,
                _ => return Err("the template lacks `{{end}}`".to_owned()),
            },
            false => "''".to_owned(),
        };
        Ok(condition.choosing(&then, &otherwise))
    }

    fn whole(&self, action: &mut Scanner<'_>) -> Written<Value> {
        let value = self.commands(action)?;
        action.expect_end().map_err(|error| format!("in the template, {}", error.message))?;
        Ok(value)
    }

    /// `a | f b`: the result of a command is the last argument of the next.
    fn commands(&self, action: &mut Scanner<'_>) -> Written<Value> {
        let (depth, mut piped) = (action.depth(), None);
        loop {
            action.descend().map_err(|error| error.message)?;
            let name = action.word();
            action.take(name.len());
            let mut arguments = Vec::new();
            while !action.rest().is_empty() && !action.rest().starts_with(['|', ')']) {
                arguments.push(self.argument(action)?);
            }
            arguments.extend(piped);
            let value = self.call(name, &arguments)?;
            within_limit(&value.text()).map_err(|error| error.message)?;
            if !action.has("|") {
                action.return_to(depth);
                return Ok(value);
            }
            piped = Some(value);
        }
    }

    fn argument(&self, action: &mut Scanner<'_>) -> Written<Value> {
        let invalid = |error: crate::LanguageError| format!("in the template, {}", error.message);
        if action.is_at_string() {
            action.string().map(Value::Literal).map_err(invalid)
        } else if !action.quantity().is_empty() {
            Ok(Value::Number(action.take(action.quantity().len()).to_owned()))
        } else if action.has("(") {
            let value = self.commands(action)?;
            action.expect(")").map(|()| value).map_err(invalid)
        } else if action.has(".") {
            let (start, name) = (action.position(), action.name().map_err(invalid)?);
            if action.position() == start + name.len() && action.rest().starts_with('.') {
                return Err(format!("a label has no members: write .{name}_... in the template"));
            }
            let name = if name == "__error_details__" { "__error__" } else { &name };
            Ok(Value::Text(format!("coalesce({}, '')", self.plan.value(name, self.keys))))
        } else if action.word().is_empty() {
            Err("variables in a template are not supported".to_owned())
        } else {
            self.call(action.take(action.word().len()), &[])
        }
    }

    fn call(&self, name: &str, arguments: &[Value]) -> Written<Value> {
        use Value::{Literal, Number, Text};
        if let Some(value) = computed(name, arguments) {
            return Ok(value);
        }
        let replace = |of: &Value, pattern: &str, by: &str| {
            format!("replace({}, {}, {by})", of.text(), regex_text(pattern))
        };
        let escaped = |text: &String| regex::escape(text);
        Ok(Text(match (name, arguments) {
            ("", [only]) => return Ok(only.clone()),
            ("__line__", []) => format!("coalesce({}, '')", self.plan.line()),
            ("__timestamp__", []) => return Ok(Value::Computed(TIME.to_owned())),
            ("unixEpoch" | "unixEpochMillis" | "unixEpochNanos", [of]) if of.typed() == TIME => {
                call_text(name, arguments)
            }
            ("lower" | "ToLower", [of]) => format!("lower({})", of.text()),
            ("upper" | "ToUpper", [of]) => format!("upper({})", of.text()),
            ("trim" | "TrimSpace", [of]) => replace(of, r"^\s+|\s+$", "''"),
            ("trimAll", [Literal(set), of]) | ("Trim", [of, Literal(set)]) if !set.is_empty() => {
                replace(of, &format!("^[{0}]+|[{0}]+$", escaped(set)), "''")
            }
            ("trimPrefix", [Literal(it), of]) | ("TrimPrefix", [of, Literal(it)]) => {
                replace(of, &format!("^{}", escaped(it)), "''")
            }
            ("trimSuffix", [Literal(it), of]) | ("TrimSuffix", [of, Literal(it)]) => {
                replace(of, &format!("{}$", escaped(it)), "''")
            }
            ("replace", [Literal(old), new, of]) => replace(of, &escaped(old), &new.text()),
            ("Replace", [of, Literal(old), new, Number(count)]) if count == "-1" => {
                replace(of, &escaped(old), &new.text())
            }
            // Without a group, `replace` would not read `$0`.
            ("regexReplaceAll", [Literal(pattern), of, by]) => {
                replace(of, &format!("(?:{})()", go_regex(pattern)), &by.text())
            }
            ("regexReplaceAllLiteral", [Literal(pattern), of, Literal(by)]) => {
                let by = single_quoted(&by.replace('$', "$$"));
                replace(of, &format!("(?:{})()", go_regex(pattern)), &by)
            }
            ("trunc", [Number(count), of]) if count.parse::<u8>().is_ok() => {
                replace(of, &format!("(?s)^(.{{{count}}}).*"), "'${1}'")
            }
            ("default", [fallback, of]) if fallback.is_computed() || of.is_computed() => {
                let value = of.choosing(&of.typed(), &fallback.typed());
                return Ok(Value::Computed(fallback.guarding(value)));
            }
            ("default", [fallback, of]) => {
                fallback.guarding(of.choosing(&of.text(), &fallback.text()))
            }
            ("or" | "and", [first @ .., last]) => return Ok(chosen(name == "or", first, last)),
            ("alignLeft" | "alignRight", [Number(width), of]) => {
                let width =
                    width.parse().map_err(|_| format!("`{name}` needs a width up to 255"))?;
                aligned(&of.text(), width, name == "alignLeft")
            }
            ("printf", [Literal(format), values @ ..]) => {
                if verb_count(format) != Some(values.len()) {
                    return Err("`printf` in a template is only supported with %s, %v, %d or %f \
                                for each value, as in %-8.2f"
                        .to_owned());
                }
                call_text(name, arguments)
            }
            _ => {
                let truth = Value::Truth(test(name, arguments)?);
                if !truth.text().contains(CALL) {
                    return Ok(truth);
                }
                let typed = arguments.iter().fold(truth.typed(), |typed, it| it.guarding(typed));
                return Ok(Value::Chosen(typed, truth.truth()));
            }
        }))
    }
}

/// The expression that calls a function by the rules of Loki.
fn call_text(name: &str, arguments: &[Value]) -> String {
    let arguments = Vec::from_iter(arguments.iter().map(Value::typed)).join(", ");
    format!("{CALL}'{name}', {arguments})")
}

/// The call of `substr`, of a comparison or of a function for numbers; none for another name or
/// other arguments.
fn computed(name: &str, arguments: &[Value]) -> Option<Value> {
    let is_place = |it: &Value| matches!(it, Value::Number(it) if it.parse::<i64>().is_ok());
    let is_valid = match (name, arguments) {
        ("add" | "mul" | "min" | "max", [_, ..])
        | ("addf" | "subf" | "mulf" | "divf" | "minf" | "maxf", [_, ..])
        | ("sub" | "div" | "mod" | "lt" | "le" | "gt" | "ge", [_, _])
        | ("int" | "float64" | "ceil" | "floor" | "len", [_])
        | ("duration" | "duration_seconds" | "bytes", [_]) => true,
        ("eq", [_, _, ..]) | ("ne", [_, _]) => arguments.iter().any(Value::is_computed),
        ("round", [_, places]) => is_place(places),
        ("substr", [start, end, _]) => is_place(start) && is_place(end),
        _ => false,
    };
    is_valid.then(|| {
        let call = call_text(name, arguments);
        if name == "substr" { Value::Text(call) } else { Value::Computed(call) }
    })
}

/// `or` returns its first argument that is true, and `and` its first that is false, or the last.
fn chosen(is_or: bool, first: &[Value], last: &Value) -> Value {
    let typed = first.iter().rfold(last.typed(), |rest, value| match is_or {
        true => value.choosing(&value.typed(), &rest),
        false => value.choosing(&rest, &value.typed()),
    });
    if first.iter().chain([last]).any(Value::is_computed) {
        return Value::Computed(typed);
    }
    let truths = first.iter().chain([last]).map(Value::truth).collect();
    Value::Chosen(typed, if is_or { any_of(truths) } else { all_of(truths) })
}

/// The term of a function that returns true or false.
fn test(name: &str, arguments: &[Value]) -> Written<String> {
    let search =
        |of: &Value, pattern: String| format!("concat({}):{}", of.text(), regex_text(&pattern));
    let equal =
        |left: &Value, right: &Value| format!("concat({}):concat({})", left.text(), right.text());
    let are_texts = arguments.iter().all(Value::is_text);
    Ok(match (name, arguments) {
        ("eq", [left, _, ..]) if are_texts => {
            any_of(arguments[1..].iter().map(|it| equal(left, it)).collect())
        }
        ("ne", [left, right]) if are_texts => negated(&equal(left, right)),
        ("contains", [Value::Literal(it), of]) => search(of, regex::escape(it)),
        ("hasPrefix", [Value::Literal(it), of]) => search(of, format!("^{}", regex::escape(it))),
        ("hasSuffix", [Value::Literal(it), of]) => search(of, format!("{}$", regex::escape(it))),
        ("not", [of]) => negated(&of.truth()),
        ("", _) => return Err("an action of the template needs one value".to_owned()),
        _ => {
            return Err(format!(
                "`{name}` in a template is not supported, or not with these arguments: see \
                 docs/grafana.md, or use `| set` in needle's language"
            ));
        }
    })
}

/// A text that is cut, or filled with blanks, to a number of characters.
fn aligned(text: &str, width: u8, is_left: bool) -> String {
    let blanks = " ".repeat(width.into());
    match is_left {
        true => format!("replace(concat({text}, '{blanks}'), /(?s)^(.{{{width}}}).*/, '$1')"),
        false => format!("replace(concat('{blanks}', {text}), /(?s)^.*(.{{{width}}})$/, '$1')"),
    }
}

/// The number of values that a format of `printf` takes; none if a verb is not supported.
fn verb_count(mut format: &str) -> Option<usize> {
    let is_size = |it: &str| it.len() <= 3 && it.bytes().all(|digit| digit.is_ascii_digit());
    let mut count = 0;
    while let Some((_, rest)) = format.split_once('%') {
        let (options, behind) = rest.split_once(['%', 's', 'v', 'd', 'f'])?;
        if !options.trim_start_matches(['-', '+', '0']).splitn(2, '.').all(is_size) {
            return None;
        }
        count += usize::from(!rest[options.len()..].starts_with('%'));
        format = behind;
    }
    Some(count)
}
