//! Computes the functions that read or make a text.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use needle_storage::model::{Number, Scalar};
use needle_storage::predicate::duration_ns;
use regex::Regex;

/// Replaces all matches in a text. In the replacement, `$1` and `${name}` are groups if the regular
/// expression has any. `reserve` gets the length of the result before it grows.
pub(super) fn replace<E>(
    regex: &Regex,
    text: &str,
    replacement: &str,
    reserve: impl Fn(usize) -> Result<(), E>,
) -> Result<String, E> {
    let mut result = String::new();
    let mut copied = 0;
    let groups_named = if regex.captures_len() > 1 { replacement.matches('$').count() } else { 0 };
    if groups_named == 0 {
        for found in regex.find_iter(text) {
            reserve(result.len() + replacement.len())?;
            result.extend([&text[copied..found.start()], replacement]);
            copied = found.end();
        }
    } else {
        for groups in regex.captures_iter(text) {
            let found = groups.get_match();
            reserve(result.len() + groups_named * found.len())?;
            result += &text[copied..found.start()];
            groups.expand(replacement, &mut result);
            copied = found.end();
        }
    }
    Ok(result + &text[copied..])
}

/// The duration of `1.5s` or `1m 30s`.
pub(super) fn duration(value: &Scalar<'_>) -> Option<Scalar<'static>> {
    Some(Scalar::Duration(match value {
        Scalar::Duration(nanos) => *nanos,
        other => Number::Double(duration_ns(other.text()?.trim())?.round()).narrowed(),
    }))
}

/// `10.1.2.0/24` for `10.1.2.3` and 24. The address may have a port.
pub(super) fn subnet(text: &str, bits: Number) -> Option<String> {
    let Number::Int(bits) = bits.narrowed() else { return None };
    let bits = u32::try_from(bits).ok()?;
    let with_port = || text.parse().ok().map(|address: SocketAddr| address.ip());
    let network: IpAddr = match text.parse().ok().or_else(with_port)?.to_canonical() {
        IpAddr::V4(address) => {
            let mask = u32::MAX.checked_shl(32_u32.checked_sub(bits)?).unwrap_or(0);
            Ipv4Addr::from_bits(address.to_bits() & mask).into()
        }
        IpAddr::V6(address) => {
            let mask = u128::MAX.checked_shl(128_u32.checked_sub(bits)?).unwrap_or(0);
            Ipv6Addr::from_bits(address.to_bits() & mask).into()
        }
    };
    Some(format!("{network}/{bits}"))
}

/// A URL or a part of one without its escapes. A `+` is a blank, except in a path (WHATWG URL,
/// "application/x-www-form-urlencoded"). Bytes that are no UTF-8 become U+FFFD.
pub(super) fn url_decoded(text: &str) -> String {
    let first = text.split('?').next().unwrap_or(text);
    let has_path = first.starts_with('/') || first.contains("://");
    let (path, query) = text.split_at(if has_path { first.len() } else { 0 });
    let escaped = path.to_owned() + &query.replace('+', " ");
    percent_encoding::percent_decode_str(&escaped).decode_utf8_lossy().into_owned()
}

/// 1 divided by the probability with which a span was sampled, if its trace state says it.
///
/// `th` in the entry `ot` is the share of rejected spans as up to 14 hex digits after the point
/// (OpenTelemetry specification, "TraceState: Probability Sampling").
pub(super) fn sample_weight(trace_state: &str) -> Option<Number> {
    const DIGITS: usize = 14;
    const ALL: u64 = 1 << (4 * DIGITS);
    let entry = trace_state.split(',').find_map(|entry| entry.trim().strip_prefix("ot="))?;
    let digits = entry.split(';').find_map(|pair| pair.strip_prefix("th:"))?;
    let missing = DIGITS.checked_sub(digits.len())?;
    let rejected = u64::from_str_radix(digits, 16).ok()? << (4 * missing);
    Some(Number::Double(ALL as f64 / (ALL - rejected) as f64).narrowed())
}
