//! Writes a regular expression of Go (its package `regexp/syntax`) for the crate `regex`.

/// The same expression. In Go, `\d`, `\w`, `\s` and `\b` know only ASCII, a brace that begins no
/// repetition is itself, and a class has no operators.
pub(crate) fn go_regex(pattern: &str) -> String {
    let (mut written, mut rest, mut class_start) = (String::new(), pattern, None);
    while let Some(first) = rest.chars().next() {
        let (text, length) = match (first, class_start) {
            ('\\', _) => escape(rest),
            ('[', None) => {
                let length = if rest.starts_with("[^") { 2 } else { 1 };
                class_start = Some(rest.len() - length);
                (rest[..length].to_owned(), length)
            }
            ('[', Some(_)) => match rest.find(":]").filter(|_| rest.starts_with("[:")) {
                Some(end) => (rest[..end + 2].to_owned(), end + 2),
                None => (r"\[".to_owned(), 1),
            },
            (']', Some(start)) if start > rest.len() => {
                class_start = None;
                ("]".to_owned(), 1)
            }
            (']' | '&' | '~', Some(_)) => (format!("\\{first}"), 1),
            ('{', None) if !is_repetition(rest) => (r"\{".to_owned(), 1),
            _ => (first.to_string(), first.len_utf8()),
        };
        written += &text;
        rest = &rest[length..];
    }
    written
}

/// The escape at the start of a text, and its length there.
fn escape(text: &str) -> (String, usize) {
    let Some(letter) = text[1..].chars().next() else { return (text.to_owned(), 1) };
    let class =
        |members: &str| format!("[{}{members}]", if letter.is_uppercase() { "^" } else { "" });
    let written = match letter {
        'd' | 'D' => class("0-9"),
        'w' | 'W' => class("0-9A-Za-z_"),
        's' | 'S' => class(r"\t\n\f\r "),
        'b' => r"(?-u:\b)".to_owned(),
        '<' | '>' => letter.to_string(),
        'Q' => {
            let literal = text[2..].split(r"\E").next().unwrap_or_default();
            return (regex::escape(literal), text.len().min(literal.len() + 4));
        }
        'p' | 'P' | 'x' if text[2..].starts_with('{') => {
            let length = text.find('}').map_or(text.len(), |end| end + 1);
            return (text[..length].to_owned(), length);
        }
        _ => format!("\\{letter}"),
    };
    (written, 1 + letter.len_utf8())
}

/// Whether a text begins with `{2}`, `{2,}` or `{2,3}`.
fn is_repetition(text: &str) -> bool {
    let is_digit = |c: char| c.is_ascii_digit();
    let rest = text[1..].trim_start_matches(is_digit);
    let end = rest.strip_prefix(',').map_or(rest, |most| most.trim_start_matches(is_digit));
    text[1..].starts_with(is_digit) && end.starts_with('}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expression_matches_what_it_matches_in_go() {
        for (pattern, matching, other) in [
            (r"^\d\w\s$", "1a ", "٣é\u{a0}"),
            (r"^[\d-]+$", "1-2", "a"),
            (r#"{"a":\d{2}}"#, r#"{"a":12}"#, r#"{"a":1}"#),
            (r"^[[a&&b\]]+$", "[a&]", "c"),
            (r"^[]a[:digit:]]+$", "]a1", ":"),
            (r"\Qa.b\E+\<", "a.bb<", "axb<"),
            (r"\bfin\b", "éfin", "afin"),
            (r"^\p{Greek}\x{41}$", "αA", "aA"),
        ] {
            let regex = regex::Regex::new(&go_regex(pattern)).expect(pattern);
            assert!(regex.is_match(matching) && !regex.is_match(other), "{pattern} as {regex}");
        }
    }
}
