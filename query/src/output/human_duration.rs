//! Writes lengths of time for people.

/// A length of time as people read it: `870ns`, `4.2ms`, `1.84s`, `2m05s`, `1h02m`.
pub fn human_duration(nanoseconds: i64) -> String {
    let sign = if nanoseconds < 0 { "-" } else { "" };
    let amount = nanoseconds.unsigned_abs();
    let scaled = |unit_ns: u64, unit: &str| {
        let value = amount as f64 / unit_ns as f64;
        let digits = if value < 9.995 { 2 } else { usize::from(value < 99.95) };
        let text = format!("{value:.digits$}");
        let text =
            if digits > 0 { text.trim_end_matches('0').trim_end_matches('.') } else { &text };
        format!("{sign}{text}{unit}")
    };
    let seconds = (amount + 500_000_000) / 1_000_000_000;
    match amount {
        0..1_000 => format!("{sign}{amount}ns"),
        1_000..999_500 => scaled(1_000, "µs"),
        999_500..999_500_000 => scaled(1_000_000, "ms"),
        999_500_000..60_000_000_000 => scaled(1_000_000_000, "s"),
        60_000_000_000..3_600_000_000_000 => format!("{sign}{}m{:02}s", seconds / 60, seconds % 60),
        3_600_000_000_000..86_400_000_000_000 => {
            format!("{sign}{}h{:02}m", seconds / 3600, seconds % 3600 / 60)
        }
        _ => format!("{sign}{}d{:02}h", seconds / 86_400, seconds % 86_400 / 3600),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_as_people_read_them() {
        for (nanoseconds, text) in [
            (0, "0ns"),
            (870, "870ns"),
            (4_200_000, "4.2ms"),
            (28_000_000, "28ms"),
            (999_999_999, "1s"),
            (1_838_000_000, "1.84s"),
            (12_340_000_000, "12.3s"),
            (125_000_000_000, "2m05s"),
            (3_720_000_000_000, "1h02m"),
            (90_000_000_000_000, "1d01h"),
            (-80_000_000, "-80ms"),
        ] {
            assert_eq!(human_duration(nanoseconds), text);
        }
    }
}
