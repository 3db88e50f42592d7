//! Translates the extended regular expressions of grep into those of the `regex` crate.
//!
//! The two differ only in characters that grep takes literally (POSIX, "Regular Expressions",
//! 9.3.5; GNU grep's manual, "Basic vs Extended Regular Expressions"). Back-references have no
//! translation.

/// The same expression in the syntax of the `regex` crate.
pub(super) fn translated(pattern: &str) -> String {
    let mut written = String::new();
    let mut rest = pattern;
    let mut open_groups = 0_usize;
    while let Some(character) = rest.chars().next() {
        rest = &rest[character.len_utf8()..];
        match character {
            '\\' => {
                let escaped = rest.chars().next().map_or(0, char::len_utf8);
                written.extend(["\\", &rest[..escaped]]);
                rest = &rest[escaped..];
            }
            '[' => rest = add_bracket(rest, &mut written),
            '{' if !is_interval(rest) => written.push_str("\\{"),
            '{' if rest.starts_with(',') => written.push_str("{0"),
            // GNU grep ignores a star that has nothing to repeat.
            '*' if written.is_empty() => {}
            // A question mark makes the repetition optional. In the crate it makes it lazy.
            '+' if rest.starts_with('?') => written.push('*'),
            ')' if open_groups == 0 => written.push_str("\\)"),
            '(' | ')' => {
                open_groups = if character == '(' { open_groups + 1 } else { open_groups - 1 };
                written.push(character);
            }
            other => written.push(other),
        }
    }
    written
}

/// Whether a text after `{` goes on as `2}`, `2,}`, `,5}` or `2,5}`.
fn is_interval(rest: &str) -> bool {
    rest.split_once('}').is_some_and(|(bounds, _)| {
        let digits = bounds.replacen(',', "", 1);
        !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit())
    })
}

/// Adds a bracket expression whose `[` was read, and returns what follows it. Within it, only `-`
/// and classes such as `[:digit:]` have a meaning, and a first `]` is a member.
fn add_bracket<'p>(text: &'p str, written: &mut String) -> &'p str {
    let members = text.strip_prefix('^').unwrap_or(text);
    written.extend(["[", &text[..text.len() - members.len()]]);
    let mut rest = members;
    while let Some(character) = rest.chars().next() {
        if let Some((member, after)) = collating_symbol(rest) {
            written.push_str(&regex::escape(member));
            rest = after;
            continue;
        }
        let class = rest.starts_with("[:").then(|| rest.find(":]")).flatten().map(|end| end + 2);
        let (member, after) = rest.split_at(class.unwrap_or(character.len_utf8()));
        match character {
            ']' if rest.len() < members.len() => {
                written.push(']');
                return after;
            }
            '\\' | '[' | ']' | '&' | '~' if class.is_none() => written.extend(["\\", member]),
            _ => written.push_str(member),
        }
        rest = after;
    }
    rest
}

/// The character of a leading `[.-.]` or `[=a=]`, and what follows it.
fn collating_symbol(text: &str) -> Option<(&str, &str)> {
    let between = |start, end| text.strip_prefix(start)?.split_once(end);
    let symbol = between("[.", ".]").or_else(|| between("[=", "=]"));
    symbol.filter(|(member, _)| member.chars().count() == 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expression_finds_what_it_finds_in_grep() {
        for (pattern, line, found) in [
            (r#"{"level":40"#, r#"{"level":40,"#, r#"{"level":40"#),
            ("u-4{,1}7", "u-7 u-47", "u-7"),
            ("a{2,}", "a aaa", "aaa"),
            (r"[\]n", r"a\nb", r"\n"),
            ("[][]+", "a[]", "[]"),
            ("[^[:digit:]]+", "12ab3", "ab"),
            ("[[.-.]]West", "eu-West", "-West"),
            ("(v1).2)", "(v1.2)", "v1.2)"),
            ("x+?y", "ay", "y"),
            ("*failed", "it failed", "failed"),
            (r"\[é\]|x", "[é]", "[é]"),
        ] {
            let regex = regex::Regex::new(&translated(pattern)).unwrap();
            assert_eq!(regex.find(line).map(|it| it.as_str()), Some(found), "{pattern}");
        }
    }
}
