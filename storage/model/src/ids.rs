//! Defines ids, and the canonical form by which all spellings of an id match each other.
//!
//! Records store the original spelling; indexes and joins use a [`CanonicalId`]. It is one of
//!
//! - 128-bit ids: UUIDs and 32 hex digits. Case, dashes and braces are dropped, and the version
//!   nibble is masked because Envoy rewrites it.
//! - 64-bit ids: 16 hex digits, or up to 20 decimal ones, as Datadog writes them. 16 digits are
//!   read as hex.
//! - opaque text, compared exactly.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A trace id: 16 bytes, not all zero (W3C Trace Context, section 3.2.2.3).
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct TraceId(pub [u8; 16]);

/// A span id: 8 bytes, not all zero.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SpanId(pub [u8; 8]);

/// Orders ids by their bytes. Comparing them as numbers needs no call of `memcmp`.
macro_rules! order_as_number {
    ($id:ty, $number:ty) => {
        impl Ord for $id {
            #[inline]
            fn cmp(&self, other: &Self) -> std::cmp::Ordering {
                <$number>::from_be_bytes(self.0).cmp(&<$number>::from_be_bytes(other.0))
            }
        }

        impl PartialOrd for $id {
            #[inline]
            fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
                Some(self.cmp(other))
            }
        }
    };
}
order_as_number!(TraceId, u128);
order_as_number!(SpanId, u64);

impl TraceId {
    /// The id of exactly 16 bytes that are not all zero.
    #[inline]
    pub fn from_bytes(bytes: &[u8]) -> Option<TraceId> {
        <[u8; 16]>::try_from(bytes).ok().filter(|id| *id != [0; 16]).map(TraceId)
    }

    /// The id of 32 hex digits, in any case.
    pub fn from_hex(text: &str) -> Option<TraceId> {
        hex(text.as_bytes()).and_then(|bytes: [u8; 16]| TraceId::from_bytes(&bytes))
    }
}

impl TraceId {
    /// Whether this is the other id after a service that supports only 64 bits passed it on (B3 and
    /// Datadog allow that). Ids with few significant bits do not count: two traces may both end in
    /// 1.
    pub fn is_cut_from(self, whole: TraceId) -> bool {
        const BITS_MIN: u32 = 32;
        let (high, low) = self.0.split_at(8);
        let significant =
            SpanId::from_bytes(low).map_or(0, |low| u64::from_be_bytes(low.0).ilog2());
        high == [0; 8] && whole.0[..8] != [0; 8] && whole.0[8..] == *low && significant >= BITS_MIN
    }
}

impl SpanId {
    /// The id of exactly 8 bytes that are not all zero.
    #[inline]
    pub fn from_bytes(bytes: &[u8]) -> Option<SpanId> {
        <[u8; 8]>::try_from(bytes).ok().filter(|id| *id != [0; 8]).map(SpanId)
    }

    /// The id of 16 hex digits, in any case.
    pub fn from_hex(text: &str) -> Option<SpanId> {
        hex(text.as_bytes()).and_then(|bytes: [u8; 8]| SpanId::from_bytes(&bytes))
    }

    /// The span ids that a text may mean, the most likely first: 16 hex digits, fewer without
    /// leading zeros, a decimal number.
    pub fn readings(text: &str) -> Vec<SpanId> {
        let text = text.trim();
        let padded = format!("{text:0>16}");
        let in_hex = SpanId::from_hex(&padded);
        let number = SpanId::from_decimal(text);
        // A number with fewer than 16 digits is probably decimal, as Datadog writes them.
        let readings = if text.len() < 16 { [number, in_hex] } else { [in_hex, number] };
        let mut readings: Vec<SpanId> = readings.into_iter().flatten().collect();
        readings.dedup();
        readings
    }

    /// The id in a 64-bit decimal number, as Datadog writes it.
    pub fn from_decimal(text: &str) -> Option<SpanId> {
        decimal(text).and_then(|number| SpanId::from_bytes(&number.to_be_bytes()))
    }
}

macro_rules! shown_as_hex {
    ($($id:ty: $number:ty),*) => {$(
        impl fmt::Display for $id {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                let number = <$number>::from_be_bytes(self.0);
                write!(f, "{:01$x}", number, 2 * self.0.len())
            }
        }
        impl fmt::Debug for $id {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(self, f)
            }
        }
    )*};
}
shown_as_hex!(TraceId: u128, SpanId: u64);

/// The form in which a trace or request id is compared.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum CanonicalId {
    /// 128 bits, version nibble masked.
    Wide([u8; 16]),
    /// 64 bits.
    Short([u8; 8]),
    /// Anything else, exact and case-sensitive.
    Opaque(Box<str>),
}

/// Longer ids are not used for joins.
const OPAQUE_BYTES_MAX: usize = 256;

/// Texts that mean "no id".
const PLACEHOLDERS: [&str; 12] =
    ["-", "--", "0", "null", "nil", "none", "undefined", "unknown", "n/a", "na", "nan", "(null)"];

impl CanonicalId {
    /// The canonical form of an id in any spelling; `None` for placeholders (`-`, `null`, all zero)
    /// and over-long text.
    pub fn of(text: &str) -> Option<CanonicalId> {
        let text = strip_wrapping(text.trim());
        if let Some(wide) = wide_digits(text) {
            return CanonicalId::of_wide(wide);
        }
        if text.is_empty()
            || text.len() > OPAQUE_BYTES_MAX
            || PLACEHOLDERS.iter().any(|p| text.eq_ignore_ascii_case(p))
        {
            return None;
        }
        let short = hex(text.as_bytes()).or_else(|| decimal(text).map(u64::to_be_bytes));
        match short {
            Some([0, 0, 0, 0, 0, 0, 0, 0]) => None,
            Some(bytes) => Some(CanonicalId::Short(bytes)),
            None if text.bytes().all(|b| b == b'0' || b == b'-') => None,
            None => Some(CanonicalId::Opaque(text.into())),
        }
    }

    /// Every id that a text may mean, the most likely first: the result of [`CanonicalId::of`], a
    /// decimal number of 64 or 128 bits (Datadog), hex digits without their leading zeros (Jaeger),
    /// and hex digits with zeros that a record may lack.
    pub fn readings(text: &str) -> Vec<CanonicalId> {
        let Some(first) = CanonicalId::of(text) else { return Vec::new() };
        let mut readings = vec![first];
        let text = strip_wrapping(text.trim());
        let others = [
            decimal(text).map(|number| CanonicalId::Short(number.to_be_bytes())),
            decimal_128(text).and_then(|number| CanonicalId::of_wide(number.to_be_bytes())),
            with_zeros(text),
            without_zeros(text),
        ];
        for other in others.into_iter().flatten() {
            if !readings.contains(&other) {
                readings.push(other);
            }
        }
        readings
    }

    /// The reverse of [`CanonicalId::readings`]: the ids of the texts that may mean this text's id.
    /// These have the same digits in one case, or the same number in decimal digits.
    pub fn read_as(text: &str) -> Vec<CanonicalId> {
        let mut ids = CanonicalId::readings(text);
        let number = match ids.first() {
            Some(CanonicalId::Short(bytes)) => Some(u128::from(u64::from_be_bytes(*bytes))),
            // The canonical form lacks the version nibble, which other spellings keep.
            _ => wide_digits(strip_wrapping(text.trim())).map(u128::from_be_bytes),
        };
        if let Some(number) = number.filter(|number| *number > 0) {
            let width = if number > u128::from(u64::MAX) { 32 } else { 16 };
            let in_hex = (format!("{number:x}").len()..width)
                .flat_map(|width| [format!("{number:0width$x}"), format!("{number:0width$X}")]);
            ids.extend(in_hex.chain([number.to_string()]).filter_map(|it| CanonicalId::of(&it)));
        }
        ids.sort_unstable();
        ids.dedup();
        ids
    }

    /// The canonical form of a trace id.
    pub fn of_trace(id: TraceId) -> CanonicalId {
        CanonicalId::of_wide(id.0).expect("a trace id is not zero")
    }

    fn of_wide(mut bytes: [u8; 16]) -> Option<CanonicalId> {
        if bytes == [0; 16] {
            return None;
        }
        // A 64-bit id padded to 128 bits, as B3 and Datadog propagate it.
        if bytes[..8] == [0; 8] {
            return Some(CanonicalId::Short(bytes[8..].try_into().expect("8 of 16 bytes")));
        }
        // Envoy rewrites the version nibble of `x-request-id` (its TRACE_BYTE_POSITION = 14) to
        // carry the sampling decision.
        bytes[6] &= 0x0f;
        Some(CanonicalId::Wide(bytes))
    }

    /// The exact term of this id in indexes.
    pub fn term(&self) -> IdTerm {
        match self {
            CanonicalId::Wide(bytes) => IdTerm::tagged(b'w', bytes),
            CanonicalId::Short(bytes) => IdTerm::tagged(b's', bytes),
            CanonicalId::Opaque(text) => IdTerm::tagged(b'o', text.as_bytes()),
        }
    }

    /// The term under which a 128-bit trace id is also indexed by its low half, so that ids from
    /// services that only support 64 bits match it: a weak link.
    pub fn low_half_term(&self) -> Option<IdTerm> {
        match self {
            CanonicalId::Wide(bytes) => Some(IdTerm::tagged(b'l', &bytes[8..])),
            _ => None,
        }
    }
}

/// The bytes of an id in an index: a letter for its class, then the id.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct IdTerm(Box<[u8]>);

impl IdTerm {
    fn tagged(tag: u8, bytes: &[u8]) -> IdTerm {
        IdTerm([&[tag], bytes].concat().into())
    }

    /// The term of a span id.
    pub fn of_span(id: SpanId) -> IdTerm {
        IdTerm::tagged(b'p', &id.0)
    }

    /// The term under which trace ids that end in these 64 bits are indexed.
    pub fn of_low_half(short: [u8; 8]) -> IdTerm {
        IdTerm::tagged(b'l', &short)
    }

    /// The term of a span that links to the trace of this id.
    pub fn of_link(trace: &CanonicalId) -> IdTerm {
        IdTerm::tagged(b'k', trace.term().as_bytes())
    }

    /// Whether it is a term of [`IdTerm::of_link`].
    pub fn is_of_link(&self) -> bool {
        self.sort() == IdField::Link
    }

    /// The id in the term, whatever its class. A span id and a lower half are ids of 64 bits.
    pub fn id(&self) -> Option<CanonicalId> {
        match self.0.split_first()? {
            (b'k', linked) => IdTerm::from_bytes(linked).id(),
            (b'w', bytes) => bytes.try_into().ok().map(CanonicalId::Wide),
            (b'o', text) => str::from_utf8(text).ok().map(|text| CanonicalId::Opaque(text.into())),
            (_, bytes) => bytes.try_into().ok().map(CanonicalId::Short),
        }
    }

    /// The term with these bytes, as returned by [`IdTerm::as_bytes`].
    pub fn from_bytes(bytes: &[u8]) -> IdTerm {
        IdTerm(bytes.into())
    }

    /// The bytes of the term.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

/// The hash under which an id is looked up: 64 evenly distributed bits. Different ids may have the
/// same hash; the columns decide.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct IdHash(pub u64);

impl IdHash {
    /// The part of it that a run of the id index keeps.
    pub fn key(self, key_bits: u32) -> u64 {
        self.0 >> (u64::BITS - key_bits)
    }

    /// The hash of an id's bytes: XXH3, which is specified and does not change.
    fn of(bytes: &[u8]) -> IdHash {
        IdHash(twox_hash::XxHash3_64::oneshot(bytes))
    }

    /// The hash of a trace id: of its low half, so that ids from services that only support 64 bits
    /// match it, too.
    pub fn of_trace(id: TraceId) -> IdHash {
        IdHash::of(&id.0[8..])
    }

    /// The hash of a span id.
    pub fn of_span(id: SpanId) -> IdHash {
        IdHash::of(&id.0)
    }
}

impl CanonicalId {
    /// The hash of a request id. For a 128-bit id it covers all bits, because the low half of a
    /// version-1 UUID is the same for every request of a machine.
    pub fn key(&self) -> IdHash {
        match self {
            CanonicalId::Wide(bytes) => IdHash::of(bytes),
            CanonicalId::Short(bytes) => IdHash::of(bytes),
            CanonicalId::Opaque(text) => IdHash::of(text.as_bytes()),
        }
    }
}

/// The field of a record that contains an id.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum IdField {
    TraceOrRequest,
    Span,
    Link,
}

impl IdTerm {
    /// The field of a record that contains this id.
    pub(crate) fn sort(&self) -> IdField {
        match self.0.first() {
            Some(b'p') => IdField::Span,
            Some(b'k') => IdField::Link,
            _ => IdField::TraceOrRequest,
        }
    }

    /// The hashes under which records with this term are found: that of a request id, and that of a
    /// trace.
    pub fn keys(&self) -> impl Iterator<Item = IdHash> {
        let (tag, bytes) = self.0.split_first().expect("a term begins with its tag");
        let (tag, bytes) = if *tag == b'k' {
            bytes.split_first().expect("a link names a term")
        } else {
            (tag, bytes)
        };
        let low_half = (*tag == b'w').then(|| IdHash::of(&bytes[8..]));
        std::iter::once(IdHash::of(bytes)).chain(low_half)
    }
}

/// Drops what loggers write around an id: quotes, brackets, braces, `req-` and `urn:uuid:` before a
/// UUID.
fn strip_wrapping(text: &str) -> &str {
    // Most ids begin with a hexadecimal digit, and no wrapping does.
    if text.starts_with(|first: char| first.is_ascii_hexdigit()) {
        return text;
    }
    let mut inner = text;
    for (open, close) in [('"', '"'), ('\'', '\''), ('[', ']'), ('{', '}'), ('(', ')'), ('<', '>')]
    {
        if let Some(rest) = inner.strip_prefix(open).and_then(|rest| rest.strip_suffix(close)) {
            inner = rest;
        }
    }
    for prefix in ["urn:uuid:", "uuid:", "req-", "req_", "request-"] {
        if let Some(rest) = inner.get(prefix.len()..)
            && inner[..prefix.len()].eq_ignore_ascii_case(prefix)
            && wide_digits(rest).is_some()
        {
            return rest;
        }
    }
    inner
}

/// 32 hex digits, bare, as a UUID (8-4-4-4-12), or as X-Ray writes them (`1-8-24`).
fn wide_digits(text: &str) -> Option<[u8; 16]> {
    let bytes = text.as_bytes();
    match bytes.len() {
        32 => hex(bytes),
        36 if [8, 13, 18, 23].iter().all(|&at| bytes[at] == b'-') => {
            let mut digits = [0; 32];
            for (dashes, group) in [0..8, 8..12, 12..16, 16..20, 20..32].into_iter().enumerate() {
                let written = &bytes[group.start + dashes..group.end + dashes];
                digits[group].copy_from_slice(written);
            }
            hex(&digits)
        }
        35 if text.starts_with("1-") && bytes[10] == b'-' => {
            hex([&bytes[2..10], &bytes[11..]].concat().as_slice())
        }
        _ => None,
    }
}

/// The id whose leading zeros are missing in a text: 64 bits, or 128. Up to 20 decimal digits are
/// read as a decimal number.
fn with_zeros(text: &str) -> Option<CanonicalId> {
    let has_letter = text.bytes().any(|byte| byte.is_ascii_alphabetic());
    match text.len() {
        1..=15 => hex(format!("{text:0>16}").as_bytes())
            .filter(|id| *id != [0; 8])
            .map(CanonicalId::Short),
        17..=31 if has_letter => {
            hex(format!("{text:0>32}").as_bytes()).and_then(CanonicalId::of_wide)
        }
        _ => None,
    }
}

/// The id as a record without its leading zeros has it. None if it has no letter, because it would
/// then be read as a decimal number.
fn without_zeros(text: &str) -> Option<CanonicalId> {
    let digits = text.trim_start_matches('0');
    let is_hex = digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    let has_letter = digits.bytes().any(|byte| byte.is_ascii_alphabetic());
    let is_padded = matches!(text.len(), 16 | 32) && !matches!(digits.len(), 16 | 32);
    (is_padded && is_hex && has_letter)
        .then(|| CanonicalId::Opaque(digits.to_ascii_lowercase().into()))
}

/// A decimal number of more than 64 bits.
fn decimal_128(text: &str) -> Option<u128> {
    let is_number = !text.starts_with('0') && text.bytes().all(|byte| byte.is_ascii_digit());
    if is_number { text.parse().ok().filter(|number| *number > u128::from(u64::MAX)) } else { None }
}

fn decimal(text: &str) -> Option<u64> {
    let canonical =
        text.len() <= 20 && !text.starts_with('0') && text.bytes().all(|b| b.is_ascii_digit());
    if canonical { text.parse().ok() } else { None }
}

fn hex<const N: usize>(digits: &[u8]) -> Option<[u8; N]> {
    if digits.len() != 2 * N {
        return None;
    }
    // Without a branch for each digit, which is a letter by chance.
    let (mut bytes, mut all) = ([0; N], 0);
    for (byte, pair) in bytes.iter_mut().zip(digits.as_chunks::<2>().0) {
        let (high, low) = (NIBBLES[usize::from(pair[0])], NIBBLES[usize::from(pair[1])]);
        all |= high | low;
        *byte = high << 4 | low;
    }
    (all < 16).then_some(bytes)
}

/// The value of each hexadecimal digit; 255 for other bytes.
const NIBBLES: [u8; 256] = {
    let (mut nibbles, mut byte) = ([u8::MAX; 256], 0_u8);
    while byte.is_ascii() {
        if let Some(value) = (byte as char).to_digit(16) {
            nibbles[byte as usize] = value as u8;
        }
        byte += 1;
    }
    nibbles
};

#[cfg(test)]
mod tests {
    use super::*;

    fn same(a: &str, b: &str) {
        assert_eq!(CanonicalId::of(a), CanonicalId::of(b), "{a} and {b}");
        assert!(CanonicalId::of(a).is_some(), "{a}");
    }

    #[test]
    fn spellings_of_one_id_have_one_normal_form() {
        same("125a4afb-6f55-44ba-ad80-413f09f48a28", "125A4AFB6F5544BAAD80413F09F48A28");
        same("{125a4afb-6f55-44ba-ad80-413f09f48a28}", "req-125a4afb-6f55-44ba-ad80-413f09f48a28");
        same("1-67891233-abcdef012345678912345678", "67891233abcdef012345678912345678");
        same("00000000000000005af7183fb1d4cf5f", "5AF7183FB1D4CF5F");
        same("6554734444506566495", "5af7183fb1d4cf5f");
    }

    #[test]
    fn the_nibble_envoy_rewrites_does_not_matter() {
        same("125a4afb-6f55-a4ba-ad80-413f09f48a28", "125a4afb-6f55-44ba-ad80-413f09f48a28");
    }

    #[test]
    fn opaque_ids_are_exact() {
        assert_ne!(CanonicalId::of("Abc_1"), CanonicalId::of("abc_1"));
        assert_ne!(CanonicalId::of("042"), CanonicalId::of("42"));
    }

    #[test]
    fn ids_are_read_without_their_leading_zeros_and_as_decimal_numbers() {
        for (text, meant) in [
            ("af7651916cd43dd", "0af7651916cd43dd"),
            ("AF7651916CD43DD", "0af7651916cd43dd"),
            ("f7651916cd43dd8448eb211c80319c", "00f7651916cd43dd8448eb211c80319c"),
            ("42", "0000000000000042"),
            ("6554734444506566495", "5af7183fb1d4cf5f"),
            ("14568018536494226297253713711020805404", "0af5b2c4a3bd27e68e3e1bfd4e4e8d1c"),
            ("1000000000000001", "00038d7ea4c68001"),
            ("0af7651916cd43dd", "af7651916cd43dd"),
            ("{00000000000000000af7651916cd43dd}", "af7651916cd43dd"),
        ] {
            let wanted = CanonicalId::of(meant).unwrap();
            assert!(
                CanonicalId::readings(text).contains(&wanted),
                "{text}: {:?}",
                CanonicalId::readings(text)
            );
            let own = CanonicalId::of(text).unwrap();
            assert!(CanonicalId::read_as(meant).contains(&own), "{meant} from {text}");
        }
        for text in
            ["audit-7", "order_4711", "125a4afb-6f55-44ba-ad80-413f09f48a28", "0000000000000016"]
        {
            assert_eq!(CanonicalId::readings(text), [CanonicalId::of(text).unwrap()], "{text}");
        }
        assert!(CanonicalId::readings("null").is_empty() && CanonicalId::readings("0").is_empty());
    }

    #[test]
    fn a_trace_id_is_cut_to_its_low_half() {
        let id = |hex| TraceId::from_hex(hex).unwrap();
        let whole = id("463ac35c9f6413ad48485a3953bb6124");
        assert!(id("000000000000000048485a3953bb6124").is_cut_from(whole));
        for other in [
            "463ac35c9f6413ad48485a3953bb6124",
            "000000000000000048485a3953bb6125",
            "000000000000000148485a3953bb6124",
        ] {
            assert!(!id(other).is_cut_from(whole), "{other}");
        }
        assert!(
            !id("00000000000000000000000000000001")
                .is_cut_from(id("a0000000000000000000000000000001"))
        );
    }

    #[test]
    fn placeholders_are_no_ids() {
        for text in [
            "-",
            "",
            "null",
            "0",
            "00000000000000000000000000000000",
            "00000000-0000-0000-0000-000000000000",
            "undefined",
            "0000",
        ] {
            assert_eq!(CanonicalId::of(text), None, "{text}");
        }
    }
}
