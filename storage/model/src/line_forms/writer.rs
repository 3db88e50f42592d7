//! Compares the labels of a line with the fields of its record, and writes its form.

use twox_hash::XxHash3_64;

use super::parsers::{json_labels, label_name, logfmt_pairs, push_label_name};
use super::words::{BROKEN_JSON_LINE, ERROR_LABEL, JSON_LINE, LabelSource, LineParser, TEXT_LINE};
use crate::{ColumnValue, RecordsView, ValueKind};

/// Each label is sought among all attributes. So the labels of a log with more are not listed.
const ATTRIBUTES_MAX: usize = 256;
/// A form lists at most so many labels of one parser, with at most so many bytes in their names.
const LABELS_MAX: usize = 32;
const NAME_BYTES_MAX: usize = 4_096;

/// Writes the forms of the rows of one batch.
pub(super) struct FormWriter<'v, 'a> {
    fields: RowFields<'v, 'a>,
    form: String,
}

impl<'v, 'a> FormWriter<'v, 'a> {
    pub(super) fn new(view: &'v RecordsView<'a>) -> Self {
        let fields = RowFields {
            view,
            row: None,
            attributes: Vec::new(),
            hashes: Vec::new(),
            spelling: String::new(),
        };
        FormWriter { fields, form: String::new() }
    }

    pub(super) fn form(&mut self, row: usize, line: &str) -> &str {
        let FormWriter { fields, form } = self;
        form.clear();
        form.push_str(JSON_LINE);
        let mut has_labels = false;
        let mut words = WordList::new(LineParser::Json, form);
        let is_json = json_labels(line, &mut |label, value| {
            has_labels = true;
            words.add(label, || fields.source(row, label, value));
        });
        if !is_json {
            form.clear();
            form.push_str(if has_labels { BROKEN_JSON_LINE } else { TEXT_LINE });
        }
        if memchr::memchr(b'=', line.as_bytes()).is_some() {
            let mut words = WordList::new(LineParser::Logfmt, form);
            for (key, value) in logfmt_pairs(line).flatten().filter(|it| !it.1.is_empty()) {
                let label = label_name(key);
                words.add(&label, || fields.source(row, &label, &value));
            }
        }
        form
    }
}

/// Appends the words of one parser to a form.
struct WordList<'f> {
    parser: LineParser,
    form: &'f mut String,
    /// Where its words begin.
    start: usize,
    labels: usize,
    name_bytes: usize,
    is_unlisted: bool,
}

impl<'f> WordList<'f> {
    fn new(parser: LineParser, form: &'f mut String) -> Self {
        WordList { parser, start: form.len(), form, labels: 0, name_bytes: 0, is_unlisted: false }
    }

    /// Lists a label if it has a source.
    fn add(&mut self, label: &str, source: impl FnOnce() -> Option<LabelSource>) {
        if self.is_unlisted {
            return;
        }
        if label == ERROR_LABEL {
            return self.give_up();
        }
        let Some(source) = source() else { return };
        self.labels += 1;
        self.name_bytes += label.len();
        if self.labels > LABELS_MAX || self.name_bytes > NAME_BYTES_MAX {
            return self.give_up();
        }
        let end = self.form.len();
        self.form.push(' ');
        self.parser.push_word(self.form, label, source);
        let word = &self.form[end + 1..];
        let mut earlier = self.form[self.start..end].split(' ');
        match earlier.find(|other| without_source(other) == without_source(word)) {
            None => {}
            Some(other) if other == word => self.form.truncate(end),
            // A key that stands twice has two sources.
            Some(_) => self.give_up(),
        }
    }

    fn give_up(&mut self) {
        self.form.truncate(self.start);
        self.form.extend([" ", self.parser.unlisted()]);
        self.is_unlisted = true;
    }
}

fn without_source(word: &str) -> &str {
    word.split_once('=').map_or(word, |(name, _)| name)
}

/// The fields of one row, by the names of their labels.
struct RowFields<'v, 'a> {
    view: &'v RecordsView<'a>,
    /// The row whose attributes are read.
    row: Option<usize>,
    /// Those of the row come first. The others are kept for later rows with the same keys.
    attributes: Vec<Attribute<'a>>,
    /// The hash of the name of each attribute of the row.
    hashes: Vec<u32>,
    /// The last value that was written as a query writes it.
    spelling: String,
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

impl RowFields<'_, '_> {
    /// The source of a label; none if a query without a parser has the same label.
    fn source(&mut self, row: usize, label: &str, value: &str) -> Option<LabelSource> {
        let view = self.view;
        // These two labels are the ids of the record, not its attributes.
        let is_id = match label {
            "trace_id" => Some(view.trace_id(row).is_some_and(|id| is_hex_of(value, &id.0))),
            "span_id" => Some(view.span_id(row).is_some_and(|id| is_hex_of(value, &id.0))),
            _ => None,
        };
        if let Some(is_id) = is_id {
            return (!is_id).then_some(LabelSource::Line);
        }
        self.read_attributes(row);
        let hash = hash_of(label);
        // The compiler compares many hashes at once if it need not stop at one.
        let equal = self.hashes.iter().filter(|known| **known == hash).count();
        let places = self.hashes.iter().enumerate().filter(|(_, known)| **known == hash);
        let candidates = places.take(equal).map(|(at, _)| &self.attributes[at]);
        let mut named = candidates.filter(|attribute| attribute.name == label);
        Some(match (named.next(), named.next()) {
            _ if self.hashes.len() > ATTRIBUTES_MAX => LabelSource::Line,
            // A query takes this text in a stored field for no value.
            _ if ColumnValue::Text(ValueKind::String, value).is_null() => LabelSource::Line,
            (Some(&Attribute { value: stored, can_be_named: true, .. }), None) => {
                return self.compare(stored, value);
            }
            (Some(_), _) => LabelSource::Line,
            _ if view.severity_text(row) == Some(value) => LabelSource::SeverityText,
            _ if view.body(row) == Some(value) => LabelSource::Message,
            _ if !value.is_empty() && view.service(row) == value => LabelSource::Service,
            _ => LabelSource::Line,
        })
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

    /// The source of a label that has one attribute with its name; none if their texts are equal.
    fn compare(&mut self, stored: ColumnValue<'_>, value: &str) -> Option<LabelSource> {
        let kind = stored.kind();
        let is_number = matches!(kind, ValueKind::Int | ValueKind::Double);
        let is_equal = stored.text() == value;
        if is_equal && matches!(kind, ValueKind::String | ValueKind::Bool) {
            return None;
        }
        // A shard stores the number and not its text, and a filter takes 5.0 for 5.
        if is_equal && kind == ValueKind::Int && is_plain_integer(value) {
            return None;
        }
        if is_equal && is_number && !value.ends_with(".0") {
            self.spelling.clear();
            stored.to_value().write_text(&mut self.spelling);
            if self.spelling == value {
                return None;
            }
        }
        // Unlike `==`, the bits tell 0 from -0.
        let bits = |number: f64| Some(number.to_bits()).filter(|_| number.is_finite());
        let number = stored.number().filter(|_| is_number).and_then(bits);
        let is_same = number.is_some() && number == value.parse().ok().and_then(bits);
        Some(if is_same { LabelSource::Number } else { LabelSource::Line })
    }
}

/// Whether a text is an integer that has no other spelling when it is stored.
fn is_plain_integer(text: &str) -> bool {
    matches!(text.as_bytes(), [b'0'] | [b'1'..=b'9', ..])
        && text.len() <= 18
        && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether a text is some bytes in hexadecimal, in lower case.
fn is_hex_of(text: &str, bytes: &[u8]) -> bool {
    let digit = |nibble: u8| b"0123456789abcdef"[usize::from(nibble)];
    text.bytes().eq(bytes.iter().flat_map(|byte| [digit(byte >> 4), digit(byte & 15)]))
}
