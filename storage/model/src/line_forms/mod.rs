//! Finds the form of each line, so that LogQL's `json` and `logfmt` can read the stored fields.
//!
//! Ingest has parsed a line already. So most labels that these parsers would make are equal to the
//! attribute with their name. The *form* of a line says whether it is JSON, and lists the other
//! labels:
//!
//! ```text
//! {"time":"10:00:07","level":"WARN","msg":"slow","took":0.250,"user":42}
//! json json.time json.level=severity_text json.msg=message json.took=number
//! ```
//!
//! Most lines of a source have the same form, so the column is a few codes of a dictionary.

pub mod labels;
mod parsers;
mod shapes;
mod sources;
#[cfg(test)]
mod tests;
mod word_list;
mod words;
mod writer;

use std::borrow::Cow;
use std::sync::{Arc, LazyLock};

use arrow::array::{ArrayRef, DictionaryArray, Int32Builder, RecordBatch, StringArray};
use indexmap::IndexSet;

pub use self::parsers::{Pair, json_labels, json_member, json_values, label_name, logfmt_pairs};
pub use self::words::{
    BROKEN_JSON_LINE, ERROR_LABEL, JSON_LINE, LabelSource, LineParser, TEXT_LINE, UNKNOWN_LINE,
};
use self::writer::FormWriter;
use crate::predicate::{Field, FieldTest, Predicate, holds};
use crate::{ORIGINAL_KEY, RecordsView, Signal, column};

/// The keys that the protocols for objects give a resource.
const CARRIER_KEYS: [&str; 7] = [
    "fluent.tag",
    "messaging.destination.name",
    "elasticsearch.index",
    "com.splunk.source",
    "com.splunk.sourcetype",
    "com.splunk.index",
    "ddsource",
];

/// The batch with the form of each log.
pub fn with_forms(signal: Signal, batch: RecordBatch) -> RecordBatch {
    let Ok(place) = batch.schema_ref().index_of(column::LINE_FORM) else { return batch };
    let forms = forms_of(&RecordsView::new(signal, &batch));
    let (schema, mut columns, _) = batch.into_parts();
    columns[place] = forms;
    RecordBatch::try_new(schema, columns).expect("the column keeps its type")
}

fn forms_of(view: &RecordsView<'_>) -> ArrayRef {
    let mut lines = LineReader::new(view);
    let mut writer = FormWriter::new(view);
    let mut forms = IndexSet::<String, ahash::RandomState>::default();
    let mut codes = Int32Builder::with_capacity(view.len());
    let mut code = 0;
    for row in 0..view.len() {
        let Some(line) = lines.line(row) else {
            codes.append_null();
            continue;
        };
        let form = writer.form(row, line);
        if forms.get_index(code).is_none_or(|last| last != form) {
            code = forms.get_index_of(form).unwrap_or_else(|| forms.insert_full(form.into()).0);
        }
        codes.append_value(code as i32);
    }
    Arc::new(DictionaryArray::new(codes.finish(), Arc::new(StringArray::from_iter_values(forms))))
}

/// Reads the lines of a batch.
struct LineReader<'v, 'a> {
    view: &'v RecordsView<'a>,
    has_originals: bool,
    /// Whether the logs of a resource are [`objects_without_line`], unless they have a line. The
    /// first place is for those without a resource, the others are for the codes of resources.
    has_objects: Vec<Option<bool>>,
}

impl<'v, 'a> LineReader<'v, 'a> {
    fn new(view: &'v RecordsView<'a>) -> Self {
        let resources = view.resource().map_or(0, |resources| resources.texts());
        let has_originals = view.has_attribute(ORIGINAL_KEY);
        LineReader { view, has_originals, has_objects: vec![None; resources + 1] }
    }

    /// The line of a log; none if it may not be stored.
    fn line(&mut self, row: usize) -> Option<Cow<'a, str>> {
        static OBJECTS: LazyLock<Predicate> = LazyLock::new(objects_without_line);
        let view = self.view;
        if let Some(line) = view.app_line(row) {
            return Some(line.into());
        }
        if self.has_originals
            && let Some((_, line)) = view.attributes(row).find(|(key, _)| *key == ORIGINAL_KEY)
        {
            return (!line.is_null()).then(|| line.text());
        }
        let resource = view.resource().and_then(|resources| resources.code(row));
        let known = &mut self.has_objects[resource.map_or(0, |code| code + 1)];
        let is_object = *known.get_or_insert_with(|| holds(&OBJECTS, view, row));
        (!is_object).then(|| view.event_message(row).or(view.body(row)).unwrap_or_default().into())
    }
}

/// The logs that version 0.1.0 may have stored from a JSON object. It kept the fields of one, and
/// not its line. Every log that a later version reads from a line or an object has its line.
pub fn objects_without_line() -> Predicate {
    let has = |field| Predicate::Field { field, test: FieldTest::Exists };
    let not = |predicate| Predicate::Not(Box::new(predicate));
    let carrier = has(Field::Resource(CARRIER_KEYS.map(str::to_owned).to_vec()));
    // HEC may name only a host. With OTLP, a resource also names its service.
    let [host, service] =
        ["host.name", "service.name"].map(|key| has(Field::Resource(vec![key.to_owned()])));
    let carrier = Predicate::Or(vec![carrier, Predicate::And(vec![host, not(service)])]);
    Predicate::And(vec![
        Predicate::Signal(Signal::Logs),
        not(has(Field::AppLine)),
        not(has(Field::Attribute(vec![ORIGINAL_KEY.to_owned()]))),
        Predicate::Or(vec![not(Predicate::HasResource), carrier]),
    ])
}
