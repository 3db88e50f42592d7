//! Finds the field of a record that has the value of a label.

use twox_hash::XxHash3_64;

use super::parsers::push_label_name;
use super::words::LabelSource;
use crate::{ColumnValue, RecordsView, ValueKind};

/// Each label is sought among all attributes. So the labels of a log with more are not listed.
pub(super) const ATTRIBUTES_MAX: usize = 256;

/// Where the value of a label may be. It depends only on its name and the keys of the attributes.
#[derive(Clone, Copy, Debug)]
pub(super) enum Place {
    TraceId,
    SpanId,
    /// The attribute with this number is the only one with its name.
    Attribute(usize),
    /// No attribute has its name.
    Columns,
    Line,
}

impl Place {
    /// The source of a label with this value; none if a query without a parser has the same label.
    /// `attribute` gives the attribute of the row with a number.
    #[inline]
    pub(super) fn source<'a>(
        self,
        (view, row): (&RecordsView<'a>, usize),
        value: &str,
        attribute: impl FnOnce(usize) -> Option<ColumnValue<'a>>,
    ) -> Option<LabelSource> {
        let unless = |is_stored: bool| (!is_stored).then_some(LabelSource::Line);
        Some(match self {
            Place::TraceId => {
                return unless(view.trace_id(row).is_some_and(|id| is_hex_of(value, &id.0)));
            }
            Place::SpanId => {
                return unless(view.span_id(row).is_some_and(|id| is_hex_of(value, &id.0)));
            }
            // A query takes this text in a stored field for no value.
            _ if ColumnValue::Text(ValueKind::String, value).is_null() => LabelSource::Line,
            Place::Attribute(number) => {
                return attribute(number).map_or(Some(LabelSource::Line), |it| compare(it, value));
            }
            Place::Line => LabelSource::Line,
            _ if view.severity_text(row) == Some(value) => LabelSource::SeverityText,
            _ if view.body(row) == Some(value) => LabelSource::Message,
            _ if !value.is_empty() && view.service(row) == value => LabelSource::Service,
            Place::Columns => LabelSource::Line,
        })
    }
}

/// The fields of one row, by the names of their labels.
pub(super) struct RowFields<'v, 'a> {
    view: &'v RecordsView<'a>,
    /// The row whose attributes are read.
    row: Option<usize>,
    /// Those of the row come first. The others are kept for later rows with the same keys.
    attributes: Vec<Attribute<'a>>,
    /// The hash of the name of each attribute of the row.
    hashes: Vec<u32>,
}

struct Attribute<'a> {
    key: &'a str,
    /// The name of its label.
    name: String,
    hash: u32,
    /// Whether a query can name its key.
    can_be_named: bool,
    value: ColumnValue<'a>,
}

impl<'a> Attribute<'a> {
    /// `name` is a buffer.
    fn new(key: &'a str, value: ColumnValue<'a>, mut name: String) -> Self {
        name.clear();
        push_label_name(&mut name, key);
        let can_be_named = !key.is_empty() && (name == key || !key.contains(['"', '\\']));
        Attribute { key, hash: hash_of(&name), name, can_be_named, value }
    }
}

fn hash_of(name: &str) -> u32 {
    XxHash3_64::oneshot(name.as_bytes()) as u32
}

impl<'v, 'a> RowFields<'v, 'a> {
    pub(super) fn new(view: &'v RecordsView<'a>) -> Self {
        RowFields { view, row: None, attributes: Vec::new(), hashes: Vec::new() }
    }

    /// The source of a label; none if a query without a parser has the same label.
    pub(super) fn source(&mut self, row: usize, label: &str, value: &str) -> Option<LabelSource> {
        let place = self.place(row, label);
        place.source((self.view, row), value, |number| Some(self.attributes[number].value))
    }

    pub(super) fn place(&mut self, row: usize, label: &str) -> Place {
        // These two labels are the ids of the record, not its attributes.
        match label {
            "trace_id" => return Place::TraceId,
            "span_id" => return Place::SpanId,
            _ => self.read_attributes(row),
        }
        let hash = hash_of(label);
        // The compiler compares many hashes at once if it need not stop at one.
        let equal = self.hashes.iter().filter(|known| **known == hash).count();
        let numbers = (0..self.hashes.len()).filter(|at| self.hashes[*at] == hash).take(equal);
        let mut named = numbers.filter(|at| self.attributes[*at].name == label);
        match (named.next(), named.next()) {
            _ if self.hashes.len() > ATTRIBUTES_MAX => Place::Line,
            (Some(at), None) if self.attributes[at].can_be_named => Place::Attribute(at),
            (Some(_), _) => Place::Line,
            (None, _) => Place::Columns,
        }
    }

    fn read_attributes(&mut self, row: usize) {
        if self.row.replace(row) == Some(row) {
            return;
        }
        self.hashes.clear();
        for (at, (key, value)) in self.view.attributes(row).take(ATTRIBUTES_MAX + 1).enumerate() {
            match self.attributes.get_mut(at) {
                Some(known) if known.key == key => known.value = value,
                Some(other) => *other = Attribute::new(key, value, std::mem::take(&mut other.name)),
                None => self.attributes.push(Attribute::new(key, value, String::new())),
            }
            self.hashes.push(self.attributes[at].hash);
        }
    }
}

/// The source of a label that has one attribute with its name; none if their texts are equal.
#[inline]
fn compare(stored: ColumnValue<'_>, value: &str) -> Option<LabelSource> {
    let kind = stored.kind();
    let is_number = matches!(kind, ValueKind::Int | ValueKind::Double);
    let is_equal = stored.text() == value;
    if is_equal && matches!(kind, ValueKind::String | ValueKind::Bool) {
        return None;
    }
    // A shard stores the number and not its text, and a filter takes 5.0 for 5.
    let is_plain = match kind {
        ValueKind::Int => is_plain_integer(value),
        _ => kind == ValueKind::Double && is_plain_decimal(value),
    };
    if is_equal && is_plain {
        return None;
    }
    if is_equal && is_number && !value.ends_with(".0") && stored.to_value().text() == value {
        return None;
    }
    // Unlike `==`, the bits tell 0 from -0.
    let bits = |number: f64| number.is_finite().then_some(number.to_bits());
    let number = stored.number().filter(|_| is_number).and_then(bits);
    let is_same = number.is_some() && number == value.parse().ok().and_then(bits);
    Some(if is_same { LabelSource::Number } else { LabelSource::Line })
}

/// Whether a text is an integer that has no other spelling when it is stored.
fn is_plain_integer(text: &str) -> bool {
    matches!(text.as_bytes(), [b'0'] | [b'1'..=b'9', ..])
        && text.len() <= 18
        && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// The same for a number from 1 on with a fraction. A double keeps 15 digits (`f64::DIGITS`).
fn is_plain_decimal(text: &str) -> bool {
    let is_part = |byte: u8| byte.is_ascii_digit() || byte == b'.';
    matches!(text.as_bytes(), [b'1'..=b'9', .., b'1'..=b'9'])
        && text.len() <= f64::DIGITS as usize
        && text.bytes().all(is_part)
        && text.bytes().any(|byte| byte == b'.')
}

/// Whether a text is some bytes in hexadecimal, in lower case.
fn is_hex_of(text: &str, bytes: &[u8]) -> bool {
    let digit = |nibble: u8| b"0123456789abcdef"[usize::from(nibble)];
    text.bytes().eq(bytes.iter().flat_map(|byte| [digit(byte >> 4), digit(byte & 15)]))
}
