//! Parses the lengths of time in flags and settings.

use needle_storage::predicate::length_of_time;

/// Parses a duration such as `90s`, `1h30m` or `1.5d`, as queries do.
pub(crate) fn parse_duration(text: &str) -> Result<std::time::Duration, String> {
    length_of_time(text.trim())
        .ok_or_else(|| format!("{text:?} is not a duration: use one like 90s, 1h30m or 7d"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_and_queries_take_the_same_lengths_of_time() {
        for (text, seconds) in [("1w", 604_800), ("1.5d", 129_600), ("1h30m", 5_400)] {
            assert_eq!(parse_duration(text).unwrap().as_secs(), seconds, "{text}");
            let query = format!("duration>{text} | count() every {text}");
            assert!(needle_query::Query::parse(&query).is_ok(), "{query}");
        }
    }
}
