//! Writes any text in the syntax of a query, so that the lexer reads the same text again.

/// A text in quotes.
pub fn quoted_text(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}

/// A regular expression between slashes. An empty one matches any text.
pub fn regex_text(pattern: &str) -> String {
    let mut slashed = String::from(if pattern.is_empty() { "/(?:)" } else { "/" });
    let mut is_escaped = false;
    for character in pattern.chars() {
        if character == '/' && !is_escaped {
            slashed.push('\\');
        }
        is_escaped = character == '\\' && !is_escaped;
        slashed.push(character);
    }
    slashed + "/"
}

/// The condition `field:value`, in which a star is a wildcard unless the value needs quotes.
pub fn condition_text(field: &str, value: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "-_./*".contains(c);
    if !value.is_empty() && !value.starts_with('/') && value.chars().all(is_plain) {
        format!("{field}:{value}")
    } else {
        format!("{field}:{}", quoted_text(value))
    }
}

/// A value without wildcards, in quotes if it needs them.
pub fn listed(value: &str) -> String {
    let is_plain = value.starts_with(char::is_alphanumeric)
        && value.chars().all(|c| c.is_alphanumeric() || "-_.".contains(c))
        && !["and", "or", "not", "null"].contains(&value.to_ascii_lowercase().as_str());
    if is_plain { value.to_owned() } else { quoted_text(value) }
}
