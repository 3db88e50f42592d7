//! Translates a template of Go's `text/template` into an expression. Its functions are those of
//! "Template functions" in the manual of Loki. The expression is null where the template fails.

use super::labels::LabelPlan;
use super::template_actions::next_action;
use crate::language::error::within_limit;
use crate::language::foreign::{
    KnownKeys, Scanner, all_of, any_of, go_regex, negated, number_text, single_quoted,
};
use crate::language::writing::regex_text;
use crate::limits::FOREIGN_DEPTH_MAX;

type Written<T> = Result<T, String>;

/// Begins a call that is computed by the rules of Loki. Nothing else in a template can fail.
const CALL: &str = "template_call(";

/// The value of a part of an action.
#[derive(Clone)]
enum Value {
    /// As it stands in the template.
    Literal(String),
    Number(String),
    /// An expression for a text.
    Text(String),
    /// An expression that may be an integer or a double.
    Computed(String),
    /// A term.
    Truth(String),
    /// One of the arguments of `and` or `or`, as a text and as a term.
    Chosen(String, String),
}

impl Value {
    fn is_text(&self) -> bool {
        matches!(self, Value::Text(_) | Value::Literal(_) | Value::Chosen(..))
    }

    fn text(&self) -> String {
        match self {
            Value::Literal(text) | Value::Number(text) => single_quoted(text),
            Value::Text(expression) | Value::Chosen(expression, _) => expression.clone(),
            Value::Computed(expression) => format!("{CALL}'printf', '%v', {expression})"),
            Value::Truth(term) => format!("if({term}, 'true', 'false')"),
        }
    }

    /// Its expression with the type that it has in Go. A label is always a text.
    fn typed(&self) -> String {
        match self {
            Value::Computed(expression) => expression.clone(),
            Value::Number(number) => match (number.parse::<i64>(), number.parse::<f64>()) {
                (Ok(integer), _) if integer.to_string() == *number => number.clone(),
                (Err(_), Ok(double)) if double.is_finite() => number_text(double),
                _ => format!("{CALL}'int', {})", self.text()),
            },
            Value::Truth(term) => format!("if({term}, 1, 0)"),
            _ => format!("concat({})", self.text()),
        }
    }

    fn is_computed(&self) -> bool {
        matches!(self, Value::Computed(_))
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
        let invalid =
            |error: crate::language::LanguageError| format!("in the template, {}", error.message);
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
            ("printf", [Literal(format), values @ ..]) => printed(format, values)?,
            _ => {
                let truth = Value::Truth(test(name, arguments)?);
                if !truth.text().contains(CALL) {
                    return Ok(truth);
                }
                let text = arguments.iter().fold(truth.text(), |text, it| it.guarding(text));
                return Ok(Value::Chosen(text, truth.truth()));
            }
        }))
    }
}

/// The call of `substr` or of a function for numbers; none for another name or other arguments.
fn computed(name: &str, arguments: &[Value]) -> Option<Value> {
    let is_place = |it: &Value| matches!(it, Value::Number(it) if it.parse::<i64>().is_ok());
    let is_valid = match (name, arguments) {
        ("add" | "mul" | "min" | "max", [_, ..])
        | ("addf" | "subf" | "mulf" | "divf" | "minf" | "maxf", [_, ..])
        | ("sub" | "div" | "mod", [_, _])
        | ("int" | "float64" | "ceil" | "floor", [_]) => true,
        ("round", [_, places]) => is_place(places),
        ("duration" | "duration_seconds" | "bytes", [of]) => of.is_text(),
        ("substr", [start, end, of]) => is_place(start) && is_place(end) && of.is_text(),
        _ => false,
    };
    is_valid.then(|| {
        let arguments = Vec::from_iter(arguments.iter().map(Value::typed)).join(", ");
        let call = format!("{CALL}'{name}', {arguments})");
        if name == "substr" { Value::Text(call) } else { Value::Computed(call) }
    })
}

/// `or` returns its first argument that is true, and `and` its first that is false, or the last.
fn chosen(is_or: bool, first: &[Value], last: &Value) -> Value {
    let is_computed = first.iter().chain([last]).any(Value::is_computed);
    let written = |value: &Value| if is_computed { value.typed() } else { value.text() };
    let text = first.iter().rfold(written(last), |rest, value| match is_or {
        true => value.choosing(&written(value), &rest),
        false => value.choosing(&rest, &written(value)),
    });
    if is_computed {
        return Value::Computed(text);
    }
    let truths = first.iter().chain([last]).map(Value::truth).collect();
    Value::Chosen(text, if is_or { any_of(truths) } else { all_of(truths) })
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

/// `printf` with the verbs `%s` and `%v`, which may have a width, and with `%d` and `%.2f`.
fn printed(format: &str, values: &[Value]) -> Written<String> {
    const REFUSED: &str = "`printf` in a template is only supported with %s or %-9s for each value, \
                           or with %d or %.2f for a computed number";
    let texts = Vec::from_iter(format.split('%'));
    if texts.len() != values.len() + 1 {
        return Err(REFUSED.to_owned());
    }
    let mut parts = vec![single_quoted(texts[0])];
    for (value, text) in values.iter().zip(&texts[1..]) {
        if let Some((verb, behind)) = number_verb(text).filter(|_| value.is_computed()) {
            parts.push(format!("{CALL}'printf', '{verb}', {})", value.typed()));
            parts.push(single_quoted(behind));
            continue;
        }
        let value = value.text();
        let (flags, behind) = text.split_once(['s', 'v']).ok_or(REFUSED)?;
        parts.push(match flags.trim_start_matches('-').parse() {
            _ if flags.is_empty() => value,
            Ok(width) if !flags.starts_with(['0', '+']) => {
                let filled = aligned(&value, width, flags.starts_with('-'));
                format!("if(concat({value}):/(?s).{{{width}}}/, {value}, {filled})")
            }
            _ => return Err(REFUSED.to_owned()),
        });
        parts.push(single_quoted(behind));
    }
    Ok(format!("concat({})", parts.join(", ")))
}

/// The verb for a number at the start of what follows a `%`, and the text behind it.
fn number_verb(text: &str) -> Option<(String, &str)> {
    if let Some(behind) = text.strip_prefix('d') {
        return Some(("%d".to_owned(), behind));
    }
    let (flags, behind) = text.split_once('f')?;
    let places: u8 = match flags.trim_start_matches('0') {
        "" => 6,
        precision => precision.strip_prefix('.')?.parse().ok()?,
    };
    Some((format!("%.{places}f"), behind))
}
