//! Recognizes ids as users paste them: bare, in a header, or in the brackets of a log line.

use crate::CanonicalId;
use crate::predicate::{IdKind, IdTest};

/// The test for an id in any format, also as the value of a header that contains one. `None` if the
/// text cannot be an id of this kind.
pub fn test_of(kind: IdKind, text: &str) -> Option<IdTest> {
    let text = text.trim();
    let trimmed = without_punctuation(text);
    let mut test = IdTest::of(kind, trace_in_header(trimmed).unwrap_or(trimmed));
    // A service may log the whole header as its request id.
    if let (Some(test), IdKind::Any | IdKind::Request) = (&mut test, kind) {
        test.ids.extend(trace_in_header(trimmed).and_then(|_| CanonicalId::of(trimmed)));
    }
    match test.as_ref().and_then(|test| test.ids.first()) {
        // In an opaque id, every character is significant.
        Some(CanonicalId::Opaque(_)) => IdTest::of(kind, text),
        _ => test,
    }
}

/// The test for a bare word that is an id if records carry it. A small number is a count or a
/// status code, even where requests are numbered.
pub fn test_of_word(word: &str) -> Option<IdTest> {
    const NUMBER_DIGITS_MIN: usize = 4;
    const SPAN_DIGITS: usize = 16;
    if looks_like_id(word) {
        return test_of(IdKind::Any, word);
    }
    let is_small = word.len() < NUMBER_DIGITS_MIN && word.bytes().all(|b| b.is_ascii_digit());
    let kind = if word.len() < SPAN_DIGITS { IdKind::Request } else { IdKind::Any };
    IdTest::of(kind, word).filter(|_| !is_small && word.contains(char::is_alphanumeric))
}

/// A word without the brackets and punctuation that were copied with it.
pub fn without_punctuation(word: &str) -> &str {
    word.trim_matches(['[', ']', '<', '>', '"', '\'', ',', ';', '.', ':', '{', '}', '(', ')', '…'])
}

/// The trace id if the text is a header with one, or else the text.
pub fn without_header(text: &str) -> &str {
    trace_in_header(without_punctuation(text)).unwrap_or(text)
}

/// Whether a word has a form that only ids have: 64 or 128 bits in any notation, a header with a
/// trace id, a ULID, or a prefix and a serial such as `req-7f3a9c1e`.
pub fn is_certain_id(word: &str) -> bool {
    const ULID_BYTES: usize = 26;
    const SERIAL_BYTES_MIN: usize = 6;
    let word = without_punctuation(word);
    if !looks_like_id(word) {
        return false;
    }
    let is_opaque = matches!(CanonicalId::of(without_header(word)), Some(CanonicalId::Opaque(_)));
    if !is_opaque || is_decimal_of_128_bits(word) {
        return true;
    }
    let is_serial = |text: &str| {
        text.bytes().all(|b| b.is_ascii_alphanumeric())
            && text.bytes().filter(u8::is_ascii_digit).count() > 2
    };
    match word.split_once(['-', '_']) {
        Some((prefix, serial)) => {
            prefix.bytes().all(|b| b.is_ascii_alphabetic())
                && (serial.len() >= SERIAL_BYTES_MIN && is_serial(serial))
        }
        // The first character of a ULID is at most 7 (github.com/ulid/spec).
        None => word.len() == ULID_BYTES && word < "8" && is_serial(word),
    }
}

/// Whether a bare word in a query may well be an id, so that the query also searches for the id.
pub fn looks_like_id(word: &str) -> bool {
    let word = without_punctuation(word);
    if trace_in_header(word).is_some() {
        return true;
    }
    let bytes = word.as_bytes();
    let has_digit = bytes.iter().any(u8::is_ascii_digit);
    let has_letter = bytes.iter().any(u8::is_ascii_alphabetic);
    match CanonicalId::of(word) {
        Some(CanonicalId::Wide(_)) => true,
        // 64 bits: hex with digits and letters, or a decimal number as Datadog writes it. A shorter
        // number is just a number.
        Some(CanonicalId::Short(_)) => (has_letter && has_digit) || bytes.len() >= 18,
        // An opaque id: `audit-7`, `01HV3K8...`, `order_4711`; never a path, a version or a host.
        Some(CanonicalId::Opaque(_)) if is_decimal_of_128_bits(word) => true,
        Some(CanonicalId::Opaque(_)) => {
            has_digit
                && has_letter
                && bytes.len() >= 6
                && bytes.iter().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_'))
        }
        None => false,
    }
}

/// Datadog also writes whole trace ids as decimal numbers.
fn is_decimal_of_128_bits(word: &str) -> bool {
    word.parse::<u128>().is_ok_and(|number| number > u128::from(u64::MAX))
}

/// The trace id in the value of `traceparent`, `X-Amzn-Trace-Id`, `X-Cloud-Trace-Context` or `b3`.
fn trace_in_header(text: &str) -> Option<&str> {
    let is_hex = |part: &str, length: usize| {
        part.len() == length && part.bytes().all(|b| b.is_ascii_hexdigit())
    };
    let parts: Vec<&str> = text.split('-').take(5).collect();
    match parts.as_slice() {
        // traceparent: version, trace, span, flags; later versions may add parts.
        [version, trace, span, flags, ..]
            if is_hex(version, 2) && is_hex(trace, 32) && is_hex(span, 16) && is_hex(flags, 2) =>
        {
            return Some(trace);
        }
        // b3: trace, span, and optionally the sampling state and the parent.
        [trace, span, ..] if (is_hex(trace, 32) || is_hex(trace, 16)) && is_hex(span, 16) => {
            return Some(trace);
        }
        _ => {}
    }
    if let Some(root) = text.split(';').find_map(|part| part.trim().strip_prefix("Root=")) {
        return Some(root);
    }
    let (trace, span) = text.split_once('/')?;
    let span_ends = span
        .split(';')
        .next()
        .is_some_and(|span| !span.is_empty() && span.bytes().all(|b| b.is_ascii_digit()));
    (is_hex(trace, 32) && span_ends).then_some(trace)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TRACE: &str = "4bf92f3577b34da6a3ce929d0e0e4736";

    #[test]
    fn a_pasted_header_contains_a_trace_id() {
        let wanted = test_of(IdKind::Any, TRACE).expect("an id").ids;
        for pasted in [
            "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
            "4BF92F35-77B3-4DA6-A3CE-929D0E0E4736",
            "Root=1-4bf92f35-77b34da6a3ce929d0e0e4736;Parent=00f067aa0ba902b7;Sampled=1",
            "4bf92f3577b34da6a3ce929d0e0e4736/6554734444506566495;o=1",
            "4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-1",
            "req-4bf92f35-77b3-4da6-a3ce-929d0e0e4736,",
            "[req-4bf92f35-77b3-4da6-a3ce-929d0e0e4736]",
        ] {
            let whole = trace_in_header(pasted).and(CanonicalId::of(pasted));
            let wanted = Vec::from_iter(wanted.iter().cloned().chain(whole));
            assert_eq!(test_of(IdKind::Any, pasted).expect("an id").ids, wanted, "{pasted}");
            assert!(looks_like_id(pasted), "{pasted}");
        }
    }

    #[test]
    fn sixteen_digits_may_be_hex_or_a_number() {
        let ids = |text| test_of(IdKind::Any, text).expect("an id").ids().collect::<Vec<_>>();
        let id = |text| CanonicalId::of(text).expect("an id");
        assert_eq!(ids("1000000000000001"), [id("1000000000000001"), id("00038d7ea4c68001")]);
        assert_eq!(ids("0000000000000016"), [id("0000000000000016")], "numbers are not padded");
        assert_eq!(ids("1000000000000000001"), [id("0de0b6b3a7640001")]);
        let spans = test_of(IdKind::Span, "1000000000000001")
            .expect("an id")
            .spans()
            .map(|span| span.to_string());
        assert_eq!(spans.collect::<Vec<_>>(), ["1000000000000001", "00038d7ea4c68001"]);
    }

    #[test]
    fn every_character_of_an_opaque_id_is_significant() {
        assert_eq!(
            test_of(IdKind::Any, "abc:").expect("an id").ids,
            [CanonicalId::of("abc:").expect("an id")]
        );
    }

    #[test]
    fn words_numbers_hosts_and_paths_are_not_ids() {
        for word in [
            "timeout",
            "card-declined",
            "10.0.0.1",
            "/api/v1/cart",
            "500",
            "1530074356",
            "v1.2.3",
            "p99",
            "-",
            "null",
            "defaced",
        ] {
            assert!(!looks_like_id(word), "{word}");
        }
        for word in ["audit-7", "00f067aa0ba902b7", "6554734444506566495", "01HV3K8MXW2T"] {
            assert!(looks_like_id(word), "{word}");
        }
    }
}
