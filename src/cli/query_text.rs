//! Reads a query as people type it: translates the habits of other tools into the query language.
//!
//! LogQL writes `{service="web"} |= "timeout"`, SQL writes `level IN ('error', 'fatal')`, Kibana
//! writes `service : web and level : error`. Quoted text and all that follows a pipe stays as it
//! is.

use std::ops::Range;
use std::sync::LazyLock;

use anyhow::bail;
use regex::Regex;
use unicode_normalization::UnicodeNormalization as _;

use super::ids::looks_like_an_id;

/// Names before ` : ` that are meant as fields. Any other name may be text that was pasted.
const FIELDS: [&str; 18] = [
    "app", "body", "duration", "env", "host", "kind", "level", "message", "msg", "name", "request",
    "resource", "service", "severity", "span", "status", "trace", "attr",
];
/// A regular expression between slashes, or text up to a blank outside of quotes.
static WORD: LazyLock<Regex> =
    LazyLock::new(|| expression(r#"[-!]?/(?:\\.|[^/\\])+/i?|(?:"(?:\\.|[^"\\])*"|[^\s"])+"#));
const SPACED_OPERATORS: [&str; 8] = [":", "=", "==", "!=", ">", ">=", "<", "<="];

/// The query in the query language. Errors say what to type instead.
pub(crate) fn translate(typed: &str) -> anyhow::Result<String> {
    let typed = typed.trim();
    if let Some(query) = from_logql(typed)? {
        return Ok(query);
    }
    let (selection, pipe) = typed.split_at(pipe_position(typed).unwrap_or(typed.len()));
    let selection = from_sql_lists(selection);
    Ok(from_spaced_words(&selection) + pipe)
}

/// Where the first pipe into an aggregate stands.
pub(crate) fn pipe_position(query: &str) -> Option<usize> {
    let bytes = query.as_bytes();
    let is_single =
        |at: usize| bytes.get(at + 1) != Some(&b'|') && (at == 0 || bytes[at - 1] != b'|');
    let ends_filter = |at: usize| needle_query::Query::pipe_position(&query[..=at]).is_some();
    query.match_indices('|').map(|(at, _)| at).find(|at| is_single(*at) && ends_filter(*at))
}

/// `conditions` and what the query selects; a pipe at its end stays there.
pub(crate) fn narrowed(query: &str, conditions: &[String]) -> String {
    if conditions.is_empty() {
        return query.to_owned();
    }
    let (selection, pipe) = query.split_at(pipe_position(query).unwrap_or(query.len()));
    let conditions = conditions.join(" ");
    match selection.trim() {
        "" | "*" => format!("{conditions} {pipe}"),
        selection => format!("({selection}) {conditions} {pipe}"),
    }
    .trim_end()
    .to_owned()
}

/// A condition `field:value`, quoted where the value needs it.
pub(crate) fn equals(field: &str, value: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "-_./*".contains(c);
    if !value.is_empty() && value.chars().all(is_plain) {
        format!("{field}:{value}")
    } else {
        format!("{field}:{}", quoted(value))
    }
}

pub(crate) fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}

/// An expression for the text that a query searches for: its words, phrases and regular
/// expressions outside of fields and negations.
pub(crate) fn searched_text(query: &str) -> Option<Regex> {
    let selection = &query[..pipe_position(query).unwrap_or(query.len())];
    let mut alternatives = Vec::new();
    let mut negated = false;
    for found in WORD.find_iter(selection) {
        let word = found.as_str().trim_start_matches('(').trim_end_matches(')');
        if std::mem::replace(&mut negated, word == "NOT")
            || matches!(word, "" | "*" | "AND" | "OR" | "NOT")
            || word.starts_with(['-', '!'])
            || is_field(word)
        {
            continue;
        }
        let pattern = word.strip_prefix('/').and_then(|word| {
            word.strip_suffix('/')
                .map(str::to_owned)
                .or_else(|| word.strip_suffix("/i").map(|word| format!("(?i:{word})")))
        });
        alternatives.push(pattern.unwrap_or_else(|| {
            let text = word.trim_matches(['"', '*']);
            let mut forms = vec![text.nfd().collect(), text.to_owned(), text.nfc().collect()];
            forms.dedup();
            let text = forms.iter().map(|form| regex::escape(form)).collect::<Vec<_>>().join("|");
            let end = if word.ends_with('*') { r"\w*" } else { "" };
            format!("(?i:(?:{text}){end})")
        }));
    }
    let pattern = alternatives.join("|");
    Regex::new(&pattern).ok().filter(|_| !pattern.is_empty())
}

fn expression(pattern: &str) -> Regex {
    Regex::new(pattern).expect("a constant expression is valid")
}

/// `{service="web", level=~"error|fatal"} |= "timeout"`; `None` for anything else.
fn from_logql(typed: &str) -> anyhow::Result<Option<String>> {
    static SELECTOR: LazyLock<Regex> = LazyLock::new(|| {
        expression(r#"^\{\s*((?:[\w.]+\s*(?:=~|!~|!=|=)\s*"(?:\\.|[^"\\])*"\s*,?\s*)+)\}\s*"#)
    });
    static MATCHER: LazyLock<Regex> =
        LazyLock::new(|| expression(r#"([\w.]+)\s*(=~|!~|!=|=)\s*"((?:\\.|[^"\\])*)""#));
    static LINE_FILTER: LazyLock<Regex> =
        LazyLock::new(|| expression(r#"^(\|=|!=|\|~|!~)\s*(?:"((?:\\.|[^"\\])*)"|`([^`]*)`)\s*"#));
    // Compiling an expression with `\w` takes a millisecond, a tenth of the whole command.
    if !typed.starts_with('{') {
        return Ok(None);
    }
    let Some(selector) = SELECTOR.captures(typed) else { return Ok(None) };
    let mut conditions = Vec::new();
    for found in MATCHER.captures_iter(&selector[1]) {
        let name = match &found[1] {
            "app" | "service_name" => "service",
            name => name,
        };
        let condition = if found[2].ends_with('~') {
            matching(name, &found[3])
        } else {
            equals(name, &found[3].replace("\\\"", "\"").replace("\\\\", "\\"))
        };
        conditions.push(negated_if(found[2].starts_with('!'), &condition));
    }
    let mut rest = &typed[selector[0].len()..];
    while let Some(found) = LINE_FILTER.captures(rest) {
        let text = found.get(2).or(found.get(3)).map_or("", |text| text.as_str());
        let condition = if found[1].ends_with('~') {
            format!("/{}/", text.replace('/', "\\/"))
        } else {
            format!("\"{text}\"")
        };
        conditions.push(negated_if(found[1].starts_with('!'), &condition));
        rest = &rest[found[0].len()..];
    }
    let query = conditions.join(" ");
    if !rest.is_empty() {
        bail!(
            "`{rest}` is LogQL, which needle does not read: fields need no parser here, so add \
             conditions such as level:error, as in needle grep '{query} level:error'"
        );
    }
    Ok(Some(query))
}

/// A regular expression on a whole value: a list if it names plain alternatives.
fn matching(name: &str, pattern: &str) -> String {
    let is_plain = |word: &str| {
        !word.is_empty() && word.chars().all(|c| c.is_alphanumeric() || "-_".contains(c))
    };
    let words: Vec<&str> = pattern.split('|').collect();
    match (words.as_slice(), pattern.strip_suffix(".*")) {
        (words, _) if words.iter().all(|word| is_plain(word)) => {
            format!("{name}:({})", words.join(" OR "))
        }
        (_, Some(start)) if is_plain(start) => format!("{name}:{start}*"),
        _ => format!("{name}:/^(?:{})$/", pattern.replace('/', "\\/")),
    }
}

fn negated_if(negated: bool, condition: &str) -> String {
    if negated { format!("-{condition}") } else { condition.to_owned() }
}

/// `level IN ('error', 'fatal')` becomes `level:(error OR fatal)`.
fn from_sql_lists(query: &str) -> String {
    static LIST: LazyLock<Regex> = LazyLock::new(|| {
        expression(r#""(?:\\.|[^"\\])*"|([A-Za-z_][\w.]*)\s+((?i:not)\s+)?(?i:in)\s*\(([^()]+)\)"#)
    });
    if !query.contains('(') {
        return query.to_owned();
    }
    LIST.replace_all(query, |found: &regex::Captures<'_>| {
        let Some(name) = found.get(1) else { return found[0].to_owned() };
        let value = |value: &str| {
            let value = value.trim().trim_matches(['\'', '"']);
            equals("", value).split_off(1)
        };
        let values: Vec<String> = found[3].split(',').map(value).collect();
        negated_if(found.get(2).is_some(), &format!("{}:({})", name.as_str(), values.join(" OR ")))
    })
    .into_owned()
}

/// Small `and`, `or`, `not` beside fields, blanks around operators, brackets around ids.
fn from_spaced_words(query: &str) -> String {
    let words: Vec<(Range<usize>, &str)> =
        WORD.find_iter(query).map(|found| (found.range(), found.as_str())).collect();
    let word = |index: usize| words.get(index).map_or("", |(_, word)| *word);
    let mut edits: Vec<(Range<usize>, String)> = Vec::new();
    for (index, (range, text)) in words.iter().enumerate() {
        let before = index.checked_sub(1).map_or("", word);
        let after = word(index + 1);
        let beside_field = is_field(after)
            || is_spaced_field(after, word(index + 2))
            || is_field(before)
            || index >= 3 && is_spaced_field(word(index - 3), word(index - 2));
        if matches!(*text, "and" | "or") && beside_field && !before.is_empty() && !after.is_empty()
            || *text == "not" && (is_field(after) || is_spaced_field(after, word(index + 2)))
        {
            edits.push((range.clone(), text.to_uppercase()));
        } else if is_spaced_field(text, after) && index + 2 < words.len() {
            let operator = if matches!(after, "=" | "==") { ":" } else { after };
            edits.push((range.end..words[index + 2].0.start, operator.to_owned()));
        } else if let Some(id) = id_within(text) {
            edits.push((range.clone(), id.to_owned()));
        }
    }
    let mut translated = query.to_owned();
    for (range, text) in edits.into_iter().rev() {
        translated.replace_range(range, &text);
    }
    translated
}

/// Whether a word is a condition on a field, as `level:error` or `-duration>5s`.
fn is_field(word: &str) -> bool {
    static FIELD: LazyLock<Regex> = LazyLock::new(|| {
        expression(r"^[-!(]*[A-Za-z_@][[:word:][:^ascii:].@-]*(?::|!=|>=|<=|>|<|=)[^/\s]")
    });
    FIELD.is_match(word)
}

/// Whether a word and the next one begin `level : error`.
fn is_spaced_field(word: &str, next: &str) -> bool {
    let name = word.trim_start_matches(['-', '!', '(']);
    let first = name.split('.').next().unwrap_or_default();
    SPACED_OPERATORS.contains(&next) && FIELDS.contains(&first)
}

/// A word without the brackets and punctuation that were copied with it.
pub(crate) fn without_brackets(word: &str) -> &str {
    word.trim_matches(['[', ']', '<', '>', '"', '\'', ',', ';', '.', ':', '{', '}', '(', ')', '…'])
}

/// The id in a word that was copied with what stands around it: `[req-...`, `<...>`, `...,`.
pub(crate) fn id_within(word: &str) -> Option<&str> {
    let id = without_brackets(word);
    let is_copied = id != word && looks_like_an_id(id);
    // Braces belong to a GUID, and quotes are read by the query language.
    let is_read = looks_like_an_id(word) || looks_like_an_id(word.trim_matches('"'));
    (is_copied && !is_read).then_some(id)
}

/// Arguments in which a query that begins with `-` is no flag: `-service:web` becomes
/// `NOT service:web`.
pub(crate) fn without_leading_dash(arguments: Vec<String>) -> Vec<String> {
    const QUERY_COMMANDS: [&str; 7] =
        ["grep", "search", "logs", "tail", "patterns", "compare", "export"];
    // `needle --profile NAME COMMAND` has it later.
    let command = match arguments.get(1).map(String::as_str) {
        Some("--profile") => 3,
        Some(flag) if flag.starts_with("--profile=") => 2,
        _ => 1,
    };
    let is_query =
        arguments.get(command).is_some_and(|name| QUERY_COMMANDS.contains(&name.as_str()));
    let end = arguments.iter().position(|argument| argument == "--").unwrap_or(arguments.len());
    let mut previous = String::new();
    let translate = |(index, argument): (usize, String)| {
        let takes_value = matches!(previous.as_str(), "-e" | "--regexp" | "--baseline");
        let is_negation = is_query && (command + 1..end).contains(&index) && !takes_value;
        previous.clone_from(&argument);
        match argument.strip_prefix('-').filter(|rest| is_negation && is_negated_condition(rest)) {
            Some(condition) => format!("NOT {condition}"),
            None => argument,
        }
    };
    arguments.into_iter().enumerate().map(translate).collect()
}

/// Whether what follows a `-` is a condition and not a group of short flags or a flag's value.
fn is_negated_condition(rest: &str) -> bool {
    let end = rest.find([':', '!', '<', '>', '=']).unwrap_or(0);
    let first = rest[..end].split('.').next().unwrap_or_default();
    let is_known = FIELDS.contains(&first) || matches!(&rest[..end], "id" | "is" | "has");
    is_known && is_field(rest) || rest.starts_with(['"', '(', '/'])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn habits_of_other_tools_are_understood() {
        for (typed, query) in [
            ("service:nova and level:error", "service:nova AND level:error"),
            ("service:nova or timeout", "service:nova OR timeout"),
            ("not level:debug", "NOT level:debug"),
            ("service : web and level = error", "service:web AND level:error"),
            ("duration > 5s", "duration>5s"),
            ("level IN ('error', \"fatal\")", "level:(error OR fatal)"),
            ("level not in (debug)", "-level:(debug)"),
            (r#"{service="x"}"#, "service:x"),
            (
                r#"{app="x", level=~"error|fatal"} |= "a b""#,
                "service:x level:(error OR fatal) \"a b\"",
            ),
            (r#"{job!="x"} !~ "a/b""#, r"-job:x -/a\/b/"),
            (
                "[req-f24ff1eb-6ac9-419d-969b-3fd58408194d",
                "req-f24ff1eb-6ac9-419d-969b-3fd58408194d",
            ),
            ("service:a and x | count() by service", "service:a AND x | count() by service"),
        ] {
            assert_eq!(translate(typed).unwrap(), query, "{typed}");
        }
    }

    #[test]
    fn a_query_in_the_query_language_stays_as_it_is() {
        for query in [
            "connect and timeout",
            "\"service : web and x\"",
            "a || b",
            "/x and service:y/ z",
            "error : timeout",
            "service:(a OR b) -c \"d  e\"",
            "{\"a\":1}",
            "level>=warn | count() by service every 1m",
            "{5b0d58aa-0fd6-4a52-9d20-6f7a2b1d9c22}",
        ] {
            assert_eq!(translate(query).unwrap(), query);
        }
        let error = translate(r#"{app="x"} | json | level="error""#).unwrap_err().to_string();
        assert!(error.contains("LogQL") && error.contains("service:x level:error"), "{error}");
    }

    #[test]
    fn a_dash_before_a_condition_is_no_flag() {
        let translated = |arguments: &[&str]| {
            let arguments = ["needle"].iter().chain(arguments).map(|one| (*one).to_owned());
            without_leading_dash(arguments.collect())[1..].join("|")
        };
        for (typed, read) in [
            (&["grep", "-service:web", "x"][..], "grep|NOT service:web|x"),
            (&["tail", "-level:debug"], "tail|NOT level:debug"),
            (&["grep", "-\"a b\""], "grep|NOT \"a b\""),
            (&["grep", "-s14:00", "-ehttp://x", "-vc"], "grep|-s14:00|-ehttp://x|-vc"),
            (&["grep", "-e", "-level:x", "--", "-level:x"], "grep|-e|-level:x|--|-level:x"),
            (&["trace", "-id:5"], "trace|-id:5"),
        ] {
            assert_eq!(translated(typed), read);
        }
    }

    #[test]
    fn searched_words_and_phrases_are_found_in_a_text() {
        let found = |query: &str| {
            let text = "Card declined by bank: timeout 42";
            let searched = searched_text(query)?;
            Some(searched.find_iter(text).map(|found| found.as_str()).collect::<Vec<_>>().join("|"))
        };
        for (query, text) in [
            ("card service:x -bank", "Card"),
            ("(\"by bank\" OR time*) NOT declined", "by bank|timeout"),
            ("/[0-9]+/ | count()", "42"),
        ] {
            assert_eq!(found(query).as_deref(), Some(text), "{query}");
        }
        assert_eq!(found("service:x *"), None);
    }

    #[test]
    fn searched_words_are_found_in_both_normal_forms_and_in_unspaced_text() {
        for query in ["café 取消", "cafe\u{301} 取消"] {
            let searched = searched_text(query).unwrap();
            let found = searched.replace_all("Café cafe\u{301} 已取消了", "[$0]");
            assert_eq!(found, "[Café] [cafe\u{301}] 已[取消]了");
        }
    }

    #[test]
    fn conditions_of_flags_stand_before_the_pipe() {
        let conditions = ["service:a".to_owned(), "level>=warn".to_owned()];
        for (query, whole) in [
            ("", "service:a level>=warn"),
            ("x OR y", "(x OR y) service:a level>=warn"),
            ("x || y | count()", "(x || y) service:a level>=warn | count()"),
        ] {
            assert_eq!(narrowed(query, &conditions), whole);
        }
    }
}
