//! The fields of a record while it is read, borrowed from its line where they can be.

pub(crate) mod entry;
pub(crate) mod evidence;
pub(crate) mod json;
pub(crate) mod key_choice;
pub(crate) mod key_words;
pub(crate) mod keys;
pub(crate) mod kind;
pub(crate) mod message_keys;
pub(crate) mod pairs;
pub(crate) mod request_text;
pub(crate) mod roles;
pub(crate) mod service_keys;
pub(crate) mod shapes;
pub(crate) mod stated_keys;
pub(crate) mod unordered;
pub(crate) mod usual_keys;

use std::borrow::Cow;

use needle_storage::model::{AttributesBuilder, Value, ValueKind};

/// A field: nested ones have dotted keys.
#[derive(Clone, Debug)]
pub(crate) struct Field<'t> {
    pub(crate) key: Cow<'t, str>,
    pub(crate) value: FieldValue<'t>,
    /// The number of the nested object that it was in; 0 if it was in none. It tells
    /// `{"a":{"b":1}}` from `{"a.b":1}`. A later object of a record has a greater number.
    pub(crate) object: usize,
}

impl PartialEq for Field<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.key == other.key && self.value == other.value
    }
}

/// What a field holds.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum FieldValue<'t> {
    Empty,
    Bool(bool),
    Int(i64),
    Double(f64),
    Text(Cow<'t, str>),
    /// An array, or a map without members.
    Other(Value),
}

/// An object under a longer key stays one field. Each of its members would copy that key.
pub(crate) const PREFIX_BYTES_MAX: usize = 256;

/// The new key may be taken, too. Without a bound, a chain of such keys would multiply the size of
/// a record. Beyond it, the key is a repeated one, of which the last counts.
const SUFFIXES_MAX: usize = 4;

/// Whether two lists may have different values for a key.
pub(crate) fn have_conflict(one: &[Field<'_>], other: &[Field<'_>]) -> bool {
    /// Beyond so many pairs, sorting costs less.
    const PAIRS_MAX: usize = 4_096;
    let differs =
        |own: &Field<'_>| other.iter().any(|it| it.key == own.key && it.value != own.value);
    one.len() * other.len() > PAIRS_MAX || one.iter().any(differs)
}

/// Adds a suffix to each key that has another value in `kept`, so that neither value is lost.
pub(crate) fn rename_conflicts(fields: &mut [Field<'_>], kept: &[Field<'_>], suffix: &str) {
    if fields.is_empty() || kept.is_empty() {
        return;
    }
    let mut kept = Vec::from_iter(kept.iter().map(|field| (&*field.key, field.value.to_text())));
    kept.sort_unstable_by_key(|(key, _)| *key);
    for field in fields {
        for _ in 0..SUFFIXES_MAX {
            match kept.binary_search_by(|(key, _)| (*key).cmp(&*field.key)) {
                Ok(at) if kept[at].1 != field.value.to_text() => {
                    field.key.to_mut().push_str(suffix);
                }
                _ => break,
            }
        }
    }
}

impl<'t> Field<'t> {
    pub(crate) fn new(key: impl Into<Cow<'t, str>>, value: FieldValue<'t>) -> Field<'t> {
        Field { key: key.into(), value, object: 0 }
    }

    pub(crate) fn text(key: impl Into<Cow<'t, str>>, text: impl Into<Cow<'t, str>>) -> Field<'t> {
        Field::new(key, FieldValue::Text(text.into()))
    }

    /// With a number where the text is one, as it would be in JSON.
    pub(crate) fn typed(key: impl Into<Cow<'t, str>>, text: Cow<'t, str>) -> Field<'t> {
        Field::new(key, FieldValue::typed(text))
    }

    /// The same field without a copy of its texts.
    pub(crate) fn borrowed(&self) -> Field<'_> {
        let text = self.value.as_str().map(|text| FieldValue::Text(Cow::Borrowed(text)));
        let value = text.unwrap_or_else(|| self.value.clone());
        Field { key: Cow::Borrowed(&self.key), value, object: self.object }
    }

    pub(crate) fn into_owned(self) -> Field<'static> {
        let value = match self.value {
            FieldValue::Empty => FieldValue::Empty,
            FieldValue::Bool(yes) => FieldValue::Bool(yes),
            FieldValue::Int(number) => FieldValue::Int(number),
            FieldValue::Double(number) => FieldValue::Double(number),
            FieldValue::Text(text) => FieldValue::Text(Cow::Owned(text.into_owned())),
            FieldValue::Other(value) => FieldValue::Other(value),
        };
        Field { key: Cow::Owned(self.key.into_owned()), value, object: self.object }
    }

    /// Adds it to the attributes of a row.
    pub(crate) fn push(&self, attributes: &mut AttributesBuilder) {
        match &self.value {
            FieldValue::Empty => attributes.push_with(&self.key, ValueKind::Empty, |_| {}),
            FieldValue::Bool(yes) => attributes.push_bool(&self.key, *yes),
            FieldValue::Int(number) => attributes.push_int(&self.key, *number),
            FieldValue::Double(number) => attributes.push_double(&self.key, *number),
            FieldValue::Text(text) => attributes.push_str(&self.key, text),
            FieldValue::Other(value) => attributes.push(&self.key, value),
        }
    }
}

impl<'t> FieldValue<'t> {
    /// A number where the text is written as one: `0051` and `1e5` are names, not numbers.
    pub(crate) fn typed(text: Cow<'t, str>) -> FieldValue<'t> {
        const DIGITS_MAX: usize = 18;
        let digits = text.strip_prefix('-').unwrap_or(&text);
        let is_number = digits.len() <= DIGITS_MAX
            && digits.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.')
            && digits.bytes().next().is_some_and(|first| first.is_ascii_digit())
            && (!digits.starts_with('0') || digits.len() == 1 || digits.starts_with("0."));
        if is_number && let Ok(number) = text.parse() {
            return FieldValue::Int(number);
        }
        if is_number
            && !text.ends_with('.')
            && let Ok(number) = text.parse()
        {
            return FieldValue::Double(number);
        }
        match &*text {
            "true" => FieldValue::Bool(true),
            "false" => FieldValue::Bool(false),
            _ => FieldValue::Text(text),
        }
    }

    pub(crate) fn as_str(&self) -> Option<&str> {
        if let FieldValue::Text(text) = self { Some(text) } else { None }
    }

    /// As it is read by people; arrays as JSON.
    pub(crate) fn to_text(&self) -> Cow<'_, str> {
        match self {
            FieldValue::Empty => Cow::Borrowed(""),
            FieldValue::Text(text) => Cow::Borrowed(text),
            FieldValue::Bool(yes) => Cow::Borrowed(if *yes { "true" } else { "false" }),
            FieldValue::Int(number) => Cow::Owned(number.to_string()),
            FieldValue::Double(number) => Cow::Owned(Value::Double(*number).text()),
            FieldValue::Other(value) => Cow::Owned(value.text()),
        }
    }

    pub(crate) fn kind(&self) -> ValueKind {
        match self {
            FieldValue::Empty => ValueKind::Empty,
            FieldValue::Bool(_) => ValueKind::Bool,
            FieldValue::Int(_) => ValueKind::Int,
            FieldValue::Double(_) => ValueKind::Double,
            FieldValue::Text(_) => ValueKind::String,
            FieldValue::Other(value) => value.kind(),
        }
    }

    /// The same value out of a tree.
    pub(crate) fn of(value: Value) -> FieldValue<'static> {
        match value {
            Value::Empty => FieldValue::Empty,
            Value::Bool(yes) => FieldValue::Bool(yes),
            Value::Int(number) => FieldValue::Int(number),
            Value::Double(number) => FieldValue::Double(number),
            Value::String(text) => FieldValue::Text(Cow::Owned(text)),
            value => FieldValue::Other(value),
        }
    }
}

/// About the size of fields as text.
pub(crate) fn bytes_of(fields: &[Field<'_>]) -> usize {
    fields.iter().map(|field| field.key.len() + field.value.to_text().len()).sum()
}

/// Writes fields that have no text of their own as a JSON object.
pub(crate) fn to_json(fields: &[Field<'_>]) -> String {
    let member = |field: &Field<'_>| {
        let value = match &field.value {
            FieldValue::Empty => "null".to_owned(),
            FieldValue::Text(text) => serde_json::Value::from(&**text).to_string(),
            value => value.to_text().into_owned(),
        };
        format!("{}:{value}", serde_json::Value::from(&*field.key))
    };
    format!("{{{}}}", Vec::from_iter(fields.iter().map(member)).join(","))
}

/// Returns the fields of a map in typed JSON.
pub(crate) fn fields_of_map(json: &str) -> Vec<Field<'static>> {
    let mut fields = Vec::new();
    if let Ok(Value::Map(members)) = Value::from_json(json) {
        for (key, value) in members {
            flatten(key, value, &mut fields);
        }
    }
    fields
}

/// Adds a value to `fields`, members of maps under dotted keys.
pub(crate) fn flatten(key: String, value: Value, fields: &mut Vec<Field<'_>>) {
    match value {
        Value::Map(entries) if !entries.is_empty() && key.len() <= PREFIX_BYTES_MAX => {
            let first = fields.len();
            entries
                .into_iter()
                .for_each(|(name, value)| flatten(format!("{key}.{name}"), value, fields));
            mark_object(fields, first);
        }
        value => fields.push(Field::new(key, FieldValue::of(value))),
    }
}

/// Marks the fields from `first` on as the members of one nested object.
pub(crate) fn mark_object(fields: &mut [Field<'_>], first: usize) {
    fields[first..].iter_mut().for_each(|field| field.object = first + 1);
}
