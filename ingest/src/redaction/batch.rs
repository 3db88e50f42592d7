//! Redacts every column of a batch that has texts. Columns without a change are not copied.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use arrow::array::{
    Array as _, ArrayRef, AsArray as _, DictionaryArray, ListBuilder, MapArray, RecordBatch,
    StringArray, StringBuilder, StructArray,
};
use arrow::datatypes::Int32Type;
use needle_storage::DecodedRequest;
use needle_storage::model::colours::without_colours;
use needle_storage::model::message::{MessageParser, place_of, place_within};
use needle_storage::model::{MESSAGE_KEY, ORIGINAL_KEY, RecordsView, Value, ValueKind, column};

use super::columns::{Edits, coded_text, edited, with_edited_dictionary};
use super::copies::RedactedTexts;
use super::rules::{Kind, MARKER_START, Redaction, RedactionCounts};
use super::shapes::KeyLines;
use super::text::{Context, KeyMeaning, Redactor, RemovedValues};
use super::values::RedactedKeys;
use crate::ids::IdFinder;

/// Their texts are letters for kinds, ids, or places.
const NOT_REDACTED: [&str; 4] =
    [column::MESSAGE_PLACE, column::ATTRIBUTE_TYPES, column::BODY_TYPE, column::REQUEST_ID];

/// The texts of a request that are rows of a table. A row has no keys and its own escapes, so no
/// rule finds each secret in it.
pub(crate) type TableRows = HashSet<String, ahash::RandomState>;

/// Replaces what the rules find in the records, and counts it. `message_of` reads a redacted body
/// that has lost its message.
pub(crate) fn redact(
    rules: &Redaction,
    id_keys: &IdFinder,
    message_of: MessageParser,
    decoded: &mut DecodedRequest,
    table_rows: &TableRows,
) -> RedactionCounts {
    let records = decoded.records.clone();
    let (schema, mut columns, _) = records.clone().into_parts();
    let view = RecordsView::new(decoded.signal, &records);
    let mut pass = BatchPass::new(Redactor::new(rules, id_keys), message_of, &records, &view);
    let names = || schema.fields().iter().map(|field| field.name().as_str());
    for (name, column) in names().zip(&mut columns).filter(|it| !NOT_REDACTED.contains(&it.0)) {
        if let Some(redacted) = column.as_dictionary_opt().and_then(|it| pass.dictionary(name, it))
        {
            *column = redacted;
        }
    }
    (0..view.len()).for_each(|row| pass.row(row, table_rows));
    names().zip(&mut columns).for_each(|(name, column)| *column = pass.finished(name, column));
    decoded.records = RecordBatch::try_new(schema, columns).expect("the columns keep their types");
    pass.redactor.counts
}

struct BatchPass<'a> {
    redactor: Redactor<'a>,
    message_of: MessageParser,
    view: &'a RecordsView<'a>,
    attributes: &'a MapArray,
    keys_and_values: [&'a StringArray; 2],
    attribute_kinds: &'a DictionaryArray<Int32Type>,
    body_kinds: Option<&'a DictionaryArray<Int32Type>>,
    /// The columns with a text of its own in each row.
    texts: Vec<(&'a str, &'a StringArray)>,
    /// The keys that have nothing to redact themselves.
    clean_keys: HashMap<&'a str, KeyMeaning, ahash::RandomState>,
    /// By the code of a resource: the secrets that were in it, and what is left of it.
    resources: HashMap<usize, (Vec<(String, Kind)>, String)>,
    edits: HashMap<&'a str, Edits>,
    key_lines: KeyLines,
    key_edits: Edits,
    value_edits: Edits,
    /// The attributes of the current row that had another kind before their marker.
    new_texts: Vec<usize>,
    /// The request ids of the rows that lose one.
    remaining_ids: HashMap<usize, Vec<&'a str>>,
}

impl<'a> BatchPass<'a> {
    fn new(
        redactor: Redactor<'a>,
        message_of: MessageParser,
        records: &'a RecordBatch,
        view: &'a RecordsView<'a>,
    ) -> Self {
        let names = records.schema_ref().fields().iter().map(|field| field.name().as_str());
        let columns = names.zip(records.columns()).filter(|it| !NOT_REDACTED.contains(&it.0));
        let attributes = records[column::ATTRIBUTES].as_map();
        BatchPass {
            redactor,
            message_of,
            view,
            attributes,
            keys_and_values: [attributes.keys().as_string(), attributes.values().as_string()],
            attribute_kinds: records[column::ATTRIBUTE_TYPES].as_dictionary(),
            body_kinds: records.column_by_name(column::BODY_TYPE).map(|it| it.as_dictionary()),
            texts: columns.filter_map(|(name, it)| Some((name, it.as_string_opt()?))).collect(),
            clean_keys: HashMap::default(),
            resources: HashMap::new(),
            edits: HashMap::new(),
            key_lines: KeyLines::default(),
            key_edits: Edits::new(),
            value_edits: Edits::new(),
            new_texts: Vec::new(),
            remaining_ids: HashMap::new(),
        }
    }

    /// Redacts each text of a dictionary once, also those of records that were rejected.
    fn dictionary(&mut self, name: &str, column: &DictionaryArray<Int32Type>) -> Option<ArrayRef> {
        let (mut edits, mut counts, before) = (Edits::new(), HashMap::new(), self.redactor.counts);
        for (code, text) in column.values().as_string::<i32>().iter().enumerate() {
            self.redactor.counts = RedactionCounts::default();
            let kind = if name == column::RESOURCE { ValueKind::Map } else { ValueKind::String };
            let value = (kind, text.unwrap_or_default());
            let Some((_, redacted)) = self.cell(name, value, Context::default()) else { continue };
            let removed = std::mem::take(&mut self.redactor.removed);
            if name == column::RESOURCE {
                self.resources.insert(code, (removed, redacted.clone()));
            }
            counts.insert(code, self.redactor.counts);
            edits.insert(code, Some(redacted));
        }
        self.redactor.counts = before;
        (!edits.is_empty()).then(|| {
            let of_rows = column.keys_iter().filter_map(|code| counts.get(&code?));
            of_rows.for_each(|counts| self.redactor.counts.add(*counts));
            with_edited_dictionary(column, &edits)
        })
    }

    fn cell(
        &mut self,
        name: &str,
        (kind, text): (ValueKind, &str),
        context: Context<'_>,
    ) -> Option<(ValueKind, String)> {
        match name {
            column::SCOPE | column::EVENTS | column::LINKS => {
                Some((kind, self.redactor.parts(text, context)?))
            }
            _ => self.redactor.column_value("", (kind, text), context),
        }
    }

    fn row(&mut self, row: usize, table_rows: &TableRows) {
        let view = self.view;
        let ids = || {
            let spans = [view.span_id(row), view.parent_span_id(row)].into_iter().flatten();
            let own = view.trace_id(row).map(|id| id.to_string());
            let own = own.into_iter().chain(spans.map(|id| id.to_string()));
            own.chain(view.request_ids(row).map(str::to_owned)).collect()
        };
        let context = Context { ids: &ids, ..Context::default() };
        self.redactor.removed.clear();
        let message = view.body(row).filter(|_| self.redactor.rules.secrets);
        let line_of_key = message.filter(|message| self.key_lines.is_next(message));
        self.redactor.removed.extend(line_of_key.map(|it| (it.trim().to_owned(), Kind::Secret)));
        let original = self.attributes_of(row, context);
        // A line of CSV has the values of its attributes without their keys.
        let removed = &self.redactor.removed;
        let removed = (!removed.is_empty()).then(|| RemovedValues::new(removed.clone()));
        let context = Context { removed: removed.as_ref(), ..context };
        self.redact_repeats(row, original, context);
        let of_attributes = self.redactor.removed.len();
        if let Some(at) = original
            && let Some(redacted) = self.redactor.text(self.keys_and_values[1].value(at), context)
        {
            self.value_edits.insert(at, Some(redacted));
        }
        for at in 0..self.texts.len() {
            let (name, texts) = self.texts[at];
            if texts.is_null(row) {
                continue;
            }
            if name == column::APP_LINE {
                self.redact_line(row, texts.value(row), context);
                continue;
            }
            // The body is the only other text of a log.
            let kind = kind_at(self.body_kinds.and_then(|kinds| coded_text(kinds, row)), 0);
            if let Some((new_kind, text)) = self.cell(name, (kind, texts.value(row)), context) {
                self.edits.entry(name).or_default().insert(row, Some(text));
                if new_kind != kind {
                    self.edits.entry(column::BODY_TYPE).or_default().insert(row, None);
                }
            }
        }
        if self.redactor.removed.len() > of_attributes {
            self.redact_copies(row, original, of_attributes);
        }
        if !table_rows.is_empty() {
            self.replace_table_row(row, original, table_rows);
        }
        self.redact_message(row, context);
        if !self.new_texts.is_empty() {
            self.correct_kinds(row);
        }
        if !self.redactor.removed.is_empty() || !self.resources.is_empty() {
            self.remove_secret_ids(row);
        }
    }

    /// Redacts the line of the application. Colour codes may stand between a key and its secret.
    fn redact_line(&mut self, row: usize, line: &str, context: Context<'_>) {
        // The fields of the line have counted its secrets.
        let counts = self.redactor.counts;
        if let Some(redacted) = self.redactor.text(&without_colours(line), context) {
            self.edits.entry(column::APP_LINE).or_default().insert(row, Some(redacted));
        }
        self.redactor.counts = counts;
    }

    /// Redacts the message within a body, and finds its place in the redacted body.
    fn redact_message(&mut self, row: usize, context: Context<'_>) {
        let Some(message) = self.view.inner_message(row) else { return };
        let new_body = self.edits.get(column::BODY).and_then(|edits| edits.get(&row)?.as_deref());
        let counts = self.redactor.counts;
        let redacted = self.redactor.text(&message, context);
        let place = match new_body {
            None => redacted.map(|text| place_of(self.view.body(row).unwrap_or_default(), &text)),
            // A rule may need the key or the head of the message. So the message must not keep a
            // text that the body has lost.
            Some(body) => {
                place_within(body, redacted.as_deref().unwrap_or(&message)).or_else(|| {
                    let left = (self.message_of)(body);
                    Some(place_of(
                        body,
                        self.redactor.text(&left, context).as_deref().unwrap_or(&left),
                    ))
                })
            }
        };

        // The body has counted its secrets.
        self.redactor.counts = counts;
        if place.is_some() {
            self.edits.entry(column::MESSAGE_PLACE).or_default().insert(row, place);
        }
    }

    /// Replaces the texts that are a row of a table by its fields in JSON, if one was redacted.
    fn replace_table_row(&mut self, row: usize, original: Option<usize>, table_rows: &TableRows) {
        let [keys, values] = self.keys_and_values;
        let edit = |edits: &'_ Edits, at| edits.get(&at).cloned().flatten();
        let new_body = self.edits.get(column::BODY).and_then(|edits| edit(edits, row));
        let is_edited =
            new_body.is_some() || self.value_edits.range(self.entries_of(row)).next().is_some();
        let is_row = |text: Option<&str>| text.is_some_and(|text| table_rows.contains(text));
        let body = self.view.body(row);
        let columns = [(column::APP_LINE, self.view.app_line(row)), (column::BODY, body)];
        let columns = Vec::from_iter(columns.into_iter().filter(|(_, text)| is_row(*text)));
        let sent = original.filter(|at| is_row(Some(values.value(*at))));
        if !is_edited || columns.is_empty() && sent.is_none() {
            return;
        }
        let message = new_body.or(body.map(str::to_owned)).filter(|_| !is_row(body));
        let message = message.map(|text| ("message".to_owned(), text));
        let fields = self.entries_of(row).filter(|at| Some(*at) != original).map(|at| {
            let key = edit(&self.key_edits, at).unwrap_or_else(|| keys.value(at).to_owned());
            let key = if key == MESSAGE_KEY { "message".to_owned() } else { key };
            (key, edit(&self.value_edits, at).unwrap_or_else(|| values.value(at).to_owned()))
        });
        let members = message.into_iter().chain(fields).map(|(key, it)| (key, Value::String(it)));
        let json = Value::Map(members.collect()).text();
        for (name, _) in columns {
            self.edits.entry(name).or_default().insert(row, Some(json.clone()));
        }
        self.value_edits.extend(sent.map(|at| (at, Some(json))));
    }

    /// Replaces the removed values within the texts of other attributes, such as an error message.
    /// A single word stays: it may be an id that a cookie has too.
    fn redact_repeats(&mut self, row: usize, original: Option<usize>, context: Context<'_>) {
        let Some(removed) = context.removed else { return };
        let kinds = coded_text(self.attribute_kinds, row);
        for (number, at) in self.entries_of(row).enumerate().filter(|it| Some(it.1) != original) {
            let edited = self.value_edits.get(&at).and_then(Option::as_deref);
            let text = edited.unwrap_or(self.keys_and_values[1].value(at));
            let is_text = kind_at(kinds, number) == ValueKind::String && text.contains([' ', '/']);
            if is_text
                && removed.are_in(text)
                && let Some(redacted) = self.redactor.text(text, context)
            {
                self.value_edits.insert(at, Some(redacted));
            }
        }
    }

    /// Replaces the attributes that were read out of the parts that the texts of a log have lost.
    fn redact_copies(&mut self, row: usize, original: Option<usize>, first_part: usize) {
        let [body, line] = [column::BODY, column::APP_LINE].map(|it| self.edits.get(it)?.get(&row));
        let sent = original.and_then(|at| self.value_edits.get(&at));
        let texts = Vec::from_iter([body, line, sent].into_iter().filter_map(|it| it?.as_deref()));
        let parts = &self.redactor.removed[first_part..];
        let Some(texts) = RedactedTexts::new(parts, texts) else { return };
        let [keys, values] = self.keys_and_values;
        let copies = Vec::from_iter(self.entries_of(row).filter_map(|at| {
            let edited = self.value_edits.get(&at).and_then(Option::as_deref);
            let is_done =
                Some(at) == original || edited.is_some_and(|it| it.starts_with(MARKER_START));
            Some((at, (!is_done).then(|| texts.source_of(keys.value(at), values.value(at)))??))
        }));
        for (at, kind) in copies {
            // A cookie may repeat the id of the request. The id of a session is the secret itself.
            let key = keys.value(at);
            if self.redactor.meaning_of(key).is_journey_id && !key.to_lowercase().contains("sess") {
                continue;
            }
            self.redactor.counts.0[kind as usize] += 1;
            self.value_edits.insert(at, Some(kind.marker()));
            self.new_texts.push(at);
        }
    }

    /// Gives the attributes that have become texts their new kind.
    fn correct_kinds(&mut self, row: usize) {
        let (first, text) = (self.entries_of(row).start, ValueKind::String.letter());
        let new_texts = self.new_texts.drain(..);
        let Some(mut letters) = coded_text(self.attribute_kinds, row).map(Vec::from) else {
            return;
        };
        new_texts.for_each(|at| letters[at - first] = text);
        let is_typed = letters.iter().any(|letter| *letter != text);
        let letters = is_typed.then(|| letters.into_iter().map(char::from).collect());
        self.edits.entry(column::ATTRIBUTE_TYPES).or_default().insert(row, letters);
    }

    fn entries_of(&self, row: usize) -> std::ops::Range<usize> {
        let offsets = self.attributes.value_offsets();
        offsets[row] as usize..offsets[row + 1] as usize
    }

    /// Redacts the attributes of a row but its original line, whose place it returns.
    fn attributes_of(&mut self, row: usize, context: Context<'_>) -> Option<usize> {
        let ([keys, values], kinds) = (self.keys_and_values, coded_text(self.attribute_kinds, row));
        let (mut original, mut new_keys) = (None, None);
        for (number, at) in self.entries_of(row).enumerate() {
            let (key, kind) = (keys.value(at), kind_at(kinds, number));
            let meaning = self.clean_keys.get(key).copied().unwrap_or_else(|| {
                let meaning = self.redactor.meaning_of(key);
                if let Some(redacted) = self.redactor.text(key, Context::default()) {
                    let new_keys = new_keys.get_or_insert_with(RedactedKeys::default);
                    self.key_edits.insert(at, Some(new_keys.unique(redacted)));
                } else {
                    self.clean_keys.insert(key, meaning);
                }
                meaning
            });
            if key == ORIGINAL_KEY && kind == ValueKind::String && meaning.secret.is_none() {
                original = Some(at);
                continue;
            }
            let (value, context) = ((kind, values.value(at)), Context { key: meaning, ..context });
            if let Some((new_kind, text)) = self.redactor.column_value(key, value, context) {
                self.value_edits.insert(at, Some(text));
                self.new_texts.extend((new_kind != kind).then_some(at));
            }
        }
        original
    }

    /// Removes the request ids that were only within secrets, such as the session id of a cookie.
    fn remove_secret_ids(&mut self, row: usize) {
        let code = self.view.resource().and_then(|resources| resources.code(row));
        let resource = code.and_then(|code| self.resources.get(&code));
        let secrets = self.redactor.removed.iter().chain(resource.iter().flat_map(|it| &it.0));
        let has = |edits: Option<&Edits>, at: usize, texts: &StringArray, id: &str| {
            edits.and_then(|it| it.get(&at)?.as_deref()).unwrap_or(texts.value(at)).contains(id)
        };
        let values = self.keys_and_values[1];
        let stays = |id: &&str| {
            !secrets.clone().any(|(secret, kind)| !kind.spares_ids() && secret.contains(id))
                || self.entries_of(row).any(|at| has(Some(&self.value_edits), at, values, id))
                || self.texts.iter().any(|(name, texts)| has(self.edits.get(name), row, texts, id))
                || resource.is_some_and(|(_, rest)| rest.contains(id))
        };
        let remaining = Vec::from_iter(self.view.request_ids(row).filter(stays));
        if remaining.len() < self.view.request_ids(row).count() {
            let first = remaining.first().map(|id| (*id).to_owned());
            self.edits.entry(column::REQUEST_ID).or_default().insert(row, first);
            self.remaining_ids.insert(row, remaining);
        }
    }

    /// A column with the edits of all rows.
    fn finished(&self, name: &str, column: &ArrayRef) -> ArrayRef {
        match name {
            column::ATTRIBUTES => {
                let (field, offsets, entries, nulls, _) = self.attributes.clone().into_parts();
                let edits = [&self.key_edits, &self.value_edits];
                let both = entries.columns().iter().zip(edits).map(|(it, edits)| edited(it, edits));
                let entries = StructArray::new(entries.fields().clone(), both.collect(), None);
                Arc::new(MapArray::new(field, offsets, entries, nulls, false))
            }
            column::MORE_IDS if !self.remaining_ids.is_empty() => {
                let mut lists = ListBuilder::new(StringBuilder::new());
                for row in 0..self.view.len() {
                    let more = column.as_list::<i32>().value(row);
                    let more: Vec<_> = match self.remaining_ids.get(&row) {
                        Some(ids) => ids.iter().skip(1).copied().map(Some).collect(),
                        None => more.as_string::<i32>().iter().collect(),
                    };
                    lists.append_option(Some(more).filter(|more| !more.is_empty()));
                }
                Arc::new(lists.finish())
            }
            _ => self.edits.get(name).map_or_else(|| column.clone(), |it| edited(column, it)),
        }
    }
}

/// The kind of a value, by the letters of its row. Without letters, all are texts.
fn kind_at(letters: Option<&str>, number: usize) -> ValueKind {
    letters.map_or(ValueKind::String, |letters| ValueKind::from_letter(letters.as_bytes()[number]))
}
