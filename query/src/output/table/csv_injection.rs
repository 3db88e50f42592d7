//! Prevents formula injection in CSV files.

use std::borrow::Cow;

/// Adds an apostrophe to texts that a spreadsheet would run as a formula. Some formulas start
/// programs, or send the contents of other cells to a server. Numbers are not changed, including
/// negative ones.
pub fn escape_formula(text: &str) -> Cow<'_, str> {
    if text.starts_with(['=', '+', '-', '@', '\t', '\r', '\0']) && !is_negative_number(text) {
        Cow::Owned(format!("'{text}"))
    } else {
        Cow::Borrowed(text)
    }
}

/// Whether the text is a negative number as JSON and Rust write it.
fn is_negative_number(text: &str) -> bool {
    let digits = text.strip_prefix('-').unwrap_or_default();
    digits.starts_with(|first: char| first.is_ascii_digit())
        && digits.chars().all(|character| {
            character.is_ascii_digit() || matches!(character, '.' | 'e' | 'E' | '-' | '+')
        })
        && digits.parse::<f64>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formulas_become_text_and_numbers_are_unchanged() {
        for formula in [
            "=1+1",
            "=cmd|' /C calc'!A0",
            "+1",
            "-1+1",
            "-",
            "--1",
            "-a",
            "@SUM(A1)",
            "\t=1",
            "\r=1",
            "\0=1",
            "-1e",
            "-inf",
            "-1-1",
        ] {
            assert_eq!(escape_formula(formula), format!("'{formula}"));
        }
        for text in
            ["", "a=1", "1-1", "-1", "-0.5", "-1e-7", "-1.5E+300", "'=1", " =1", "{\"a\":1}"]
        {
            assert!(matches!(escape_formula(text), Cow::Borrowed(same) if same == text));
        }
    }
}
