//! Searches the index of a shard. Words are in one tantivy segment whose doc ids are row numbers;
//! ids, values of fields and numbers are in the fingerprint index, by page. The index narrows a
//! predicate to candidate rows and never misses a match; the columns decide.

mod body_words;
mod build;
mod regex;
mod substrings;
mod words;

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};

use tantivy::postings::TermInfo;
use tantivy::schema::{
    Field as IndexField, IndexRecordOption, Schema, TextFieldIndexing, TextOptions,
};
use tantivy::tokenizer::{RawTokenizer, TokenizerManager};
use tantivy::{DocSet as _, Index, InvertedIndexReader, SegmentReader, TERMINATED};

use super::ShardError;
use super::file::{IndexDirectory, PAGES_FILE};
use super::fingerprint_index::{FieldKey, Fingerprint, FingerprintIndexLayout, PageMatch};
use super::index_coverage::{IndexCoverage, OBJECT_BYTES_MAX, VALUE_BYTES_MAX};
use super::outliers::{OUTLIERS_FILE, OutlierRows, OutlierSearch, OutliersLayout};
use super::row_ranges::RowRanges;
use super::summary::SUMMARY_FILE;
use super::word_terms::{LONGER_NUMBERS, is_number, may_be_in_number, truncated};
use crate::model::conventions::PATH;
use crate::model::failure::FailedResponse;
use crate::model::{
    IdHash, IdTerm, ORIGINAL_KEY, Signal, Value, Within, column, terms_of_word, words_lowercase,
};
use crate::predicate::{
    Comparison, Field, FieldTest, Literal, Predicate, TextTest, hash_of_id_word, json_holds,
    resource_test_holds,
};

pub(crate) use body_words::BodyWords;
pub(super) use build::{BuiltIndex, IndexBuilder};
use regex::RequiredLiteral;

const META_FILE: &str = "meta.json";
const RAW: &str = "raw";
/// A prefix of more words than this is not narrowed.
const PREFIX_WORDS_MAX: usize = 1_000;
/// After this many searches in the fingerprint index, it is read ahead as a whole.
const SINGLE_SEARCHES_MAX: usize = 2;
/// The same in a shard with sections, where the index is much larger than what a query reads.
const SINGLE_SEARCHES_IN_SECTIONS_MAX: usize = 16;

/// The fields of the tantivy segment.
struct Fields {
    word: IndexField,
}

fn schema() -> (Schema, Fields) {
    let indexing = TextFieldIndexing::default()
        .set_tokenizer(RAW)
        .set_index_option(IndexRecordOption::Basic)
        .set_fieldnorms(false);
    let terms = TextOptions::default().set_indexing_options(indexing);
    let mut builder = Schema::builder();
    let fields = Fields { word: builder.add_text_field("word", terms) };
    (builder.build(), fields)
}

/// The field under which words that are numbers are indexed, and the id words of all values.
fn number_words() -> FieldKey {
    FieldKey::of_column("")
}

/// The field under which frequent words are indexed that a row has only beside its body.
fn words_beside_bodies() -> FieldKey {
    FieldKey::of_column(column::APP_LINE)
}

/// Terms are already tokenized, but tantivy requires the tokenizers that its schema refers to.
fn tokenizers() -> TokenizerManager {
    let manager = TokenizerManager::new();
    manager.register(RAW, RawTokenizer::default());
    manager
}

/// The rows that may match.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Candidates {
    /// All rows: the index does not narrow the search.
    All,
    /// Only these rows.
    Rows(RowRanges),
}

impl Candidates {
    fn and(self, other: Candidates) -> Candidates {
        match (self, other) {
            (Candidates::All, narrowed) | (narrowed, Candidates::All) => narrowed,
            (Candidates::Rows(one), Candidates::Rows(other)) => Candidates::Rows(one.and(&other)),
        }
    }

    fn or(self, other: Candidates) -> Candidates {
        match (self, other) {
            (Candidates::Rows(one), Candidates::Rows(other)) => Candidates::Rows(one.or(&other)),
            _ => Candidates::All,
        }
    }

    fn none() -> Candidates {
        Candidates::Rows(RowRanges::default())
    }
}

/// The rows of the literals that were searched.
type KnownLiterals = BTreeMap<RequiredLiteral, Candidates>;

/// An open index.
pub(super) struct ShardIndex {
    signal: Signal,
    rows: u32,
    segment: SegmentReader,
    fields: Fields,
    pages: FingerprintIndexLayout,
    directory: IndexDirectory,
    cover: IndexCoverage,
    outliers: Option<OutliersLayout>,
    /// How often the fingerprint index was searched.
    searches: AtomicUsize,
}

impl ShardIndex {
    pub(super) fn open(
        signal: Signal,
        rows: u32,
        directory: IndexDirectory,
        pages: FingerprintIndexLayout,
        cover: IndexCoverage,
        outliers: Option<OutliersLayout>,
    ) -> Result<ShardIndex, ShardError> {
        if !pages.is_valid() {
            return Err(ShardError::Form(
                "the layout of the fingerprint index is invalid".to_owned(),
            ));
        }
        let index = Index::open(directory.clone())?;
        let segments = index.searchable_segments()?;
        let [segment] = segments.as_slice() else {
            return Err(ShardError::Form(format!(
                "the index has {} segments instead of one",
                segments.len()
            )));
        };
        let segment = SegmentReader::open(segment)?;
        directory.set_open();
        Ok(ShardIndex {
            signal,
            rows,
            segment,
            fields: schema().1,
            pages,
            directory,
            cover,
            outliers,
            searches: AtomicUsize::new(0),
        })
    }

    /// Rows that may have one of the ids.
    pub(super) fn rows_with(
        &self,
        keys: impl Iterator<Item = IdHash>,
    ) -> Result<Candidates, ShardError> {
        let mut ranges = Vec::new();
        for key in keys {
            match self.find_among(Fingerprint::of_id(key), true)? {
                Candidates::All => return Ok(Candidates::All),
                Candidates::Rows(rows) => ranges.extend_from_slice(rows.ranges()),
            }
        }
        Ok(Candidates::Rows(RowRanges::of_ranges(ranges)))
    }

    /// Rows that may match all conditions, judging by their numbers.
    pub(super) fn outlier_rows(
        &self,
        conditions: &[Predicate],
    ) -> Result<Option<OutlierRows>, ShardError> {
        let Some(layout) = &self.outliers else { return Ok(None) };
        let read = |range| self.directory.read(OUTLIERS_FILE, range);
        OutlierSearch { layout, signal: self.signal, read: &read }.rows(conditions)
    }

    pub(super) fn summary_file(&self) -> io::Result<Option<bytes::Bytes>> {
        self.directory.read_optional(SUMMARY_FILE)
    }

    fn find(&self, key: Fingerprint) -> Result<Candidates, ShardError> {
        // The index lists the pages of each key only in a shard with sections.
        let has_sections = self.cover.keys;
        let single_max =
            if has_sections { SINGLE_SEARCHES_IN_SECTIONS_MAX } else { SINGLE_SEARCHES_MAX };
        self.find_among(key, self.searches.fetch_add(1, Ordering::Relaxed) >= single_max)
    }

    /// `is_one_of_many` says that further searches are likely, as for the ids of a journey.
    fn find_among(&self, key: Fingerprint, is_one_of_many: bool) -> Result<Candidates, ShardError> {
        let read = |range: Range<u64>| -> io::Result<bytes::Bytes> {
            if is_one_of_many {
                self.directory.read_one_of_many(PAGES_FILE, range)
            } else {
                self.directory.read(PAGES_FILE, range)
            }
        };
        Ok(match self.pages.find(key, self.rows, read)? {
            PageMatch::Everywhere => Candidates::All,
            PageMatch::In(rows) => Candidates::Rows(rows),
        })
    }

    /// The number of words, and of those that are frequent.
    pub(super) fn words(&self) -> Result<(u64, u64), ShardError> {
        let inverted = self.segment.inverted_index(self.fields.word)?;
        let mut stream = inverted.terms().stream()?;
        let (mut all, mut frequent) = (0, 0);
        while stream.advance() {
            all += 1;
            frequent += u64::from(stream.value().doc_freq == 0);
        }
        Ok((all, frequent))
    }

    /// Rows that may match the predicate.
    pub(super) fn narrow(&self, predicate: &Predicate) -> Result<Candidates, ShardError> {
        match predicate {
            Predicate::And(all) => {
                let mut narrowed = Candidates::All;
                for inner in all {
                    narrowed = narrowed.and(self.narrow(inner)?);
                    if narrowed == Candidates::none() {
                        break;
                    }
                }
                Ok(narrowed)
            }
            Predicate::Or(any) => self.narrow_alternatives(any),
            Predicate::Text(test) => self.narrow_text(test),
            Predicate::Field { field, test } => match self.narrow_field(field, test)? {
                Candidates::All if self.cover.keys => self.narrow_by_keys(field, test),
                rows => Ok(rows),
            },
            Predicate::AnyValue(test) => self.narrow_any_value(test),
            Predicate::Id(test) => self.rows_with(test.terms().iter().flat_map(IdTerm::keys)),
            Predicate::Signal(signal) if *signal != self.signal => Ok(Candidates::none()),
            Predicate::HasFailedResponse => {
                let keys = Vec::from_iter(FailedResponse::span_keys().map(str::to_owned));
                self.rows_with_keys(keys.iter())
            }
            Predicate::All
            | Predicate::Not(_)
            | Predicate::Signal(_)
            | Predicate::HasId(_)
            | Predicate::HasResource
            | Predicate::IsRoot
            | Predicate::IsRequest { .. }
            | Predicate::Among(_)
            | Predicate::HasException => Ok(Candidates::All),
        }
    }

    /// Rows that may match one of some predicates. The ranges are merged whenever their number has
    /// doubled, so a long list is not sorted again for each member.
    fn narrow_alternatives(&self, any: &[Predicate]) -> Result<Candidates, ShardError> {
        let mut merged = RowRanges::default();
        let mut pending = Vec::new();
        for inner in any {
            let Candidates::Rows(rows) = self.narrow(inner)? else {
                return Ok(Candidates::All);
            };
            pending.extend_from_slice(rows.ranges());
            if pending.len() > merged.ranges().len() {
                merged = merged.or(&RowRanges::of_ranges(std::mem::take(&mut pending)));
                if merged.len() == u64::from(self.rows) {
                    break;
                }
            }
        }
        Ok(Candidates::Rows(merged.or(&RowRanges::of_ranges(pending))))
    }

    /// Rows that may have the id word of a test in a text, in another value, or as an id.
    fn narrow_any_value(&self, test: &TextTest) -> Result<Candidates, ShardError> {
        let Some(word) = test.id_word().filter(|_| self.cover.id_words) else {
            return Ok(Candidates::All);
        };
        let mut rows = self.narrow_text(&TextTest::Word(word.to_owned()))?;
        if !is_number(truncated(word)) {
            // The word has no entry for a page in which a text has it.
            if let Candidates::Rows(in_texts) = &mut rows {
                *in_texts = self.pages.whole_pages(in_texts, self.rows);
            }
            rows = rows.or(self.find(Fingerprint::of_value(number_words(), truncated(word)))?);
        }
        if let Some(hash) = hash_of_id_word(word) {
            rows = rows.or(self.find(Fingerprint::of_id(hash))?);
        }
        Ok(rows)
    }

    fn narrow_text(&self, test: &TextTest) -> Result<Candidates, ShardError> {
        match test {
            TextTest::Word(word) => self.all_of(terms_of_word(word)),
            TextTest::Prefix(prefix) => {
                let mut terms: Vec<&str> = terms_of_word(prefix).collect();
                // The last term may go on in the text.
                let last = terms.pop().map(|last| self.words_with_prefix(last)).transpose()?;
                Ok(self.all_of(terms.into_iter())?.and(last.unwrap_or(Candidates::All)))
            }
            TextTest::Phrase(phrase) => {
                self.all_of(phrase.iter().flat_map(|word| terms_of_word(word)))
            }
            TextTest::PhrasePrefix(phrase) => {
                let Some((last, whole)) = phrase.split_last() else { return Ok(Candidates::All) };
                let last = self.narrow_text(&TextTest::Prefix(last.clone()))?;
                Ok(self.all_of(whole.iter().flat_map(|word| terms_of_word(word)))?.and(last))
            }
            TextTest::Regex(regex) | TextTest::Stars(regex) => {
                let mut known = KnownLiterals::new();
                let mut narrowed = Candidates::none();
                for literals in regex::alternatives(regex.as_str()) {
                    narrowed = narrowed.or(self.with_literals(&literals, &mut known)?);
                    if narrowed == Candidates::All {
                        break;
                    }
                }
                Ok(narrowed)
            }
        }
    }

    /// Rows that may have all of these literals. The alternatives of an expression share many.
    fn with_literals(
        &self,
        literals: &[RequiredLiteral],
        known: &mut KnownLiterals,
    ) -> Result<Candidates, ShardError> {
        let mut narrowed = Candidates::All;
        for literal in literals {
            let rows = match (known.get(literal), literal) {
                (Some(rows), _) => rows.clone(),
                (None, RequiredLiteral::Word(word)) => self.word(word)?,
                (None, RequiredLiteral::Within(part)) => self.words_with(part, &mut |_| false)?,
            };
            known.insert(literal.clone(), rows.clone());
            narrowed = narrowed.and(rows);
            if narrowed == Candidates::none() {
                break;
            }
        }
        Ok(narrowed)
    }

    fn narrow_field(&self, field: &Field, test: &FieldTest) -> Result<Candidates, ShardError> {
        if let Field::Anywhere(keys) = field {
            let own = self.narrow_field(&Field::Any(keys.clone()), test)?;
            // All parts of a record share their entries.
            let within = Field::Within(Within::Members, keys.clone());
            return Ok(own.or(self.narrow_field(&within, test)?));
        }
        let literal = match indexed_test(field, test) {
            FieldTest::Compare(Comparison::Equal, literal)
                if literal.text.len() <= VALUE_BYTES_MAX =>
            {
                literal
            }
            FieldTest::Compare(Comparison::Equal, literal)
                if matches!(field, Field::Within(Within::Events, _)) =>
            {
                return self.words_of_value(literal);
            }
            FieldTest::Text(text) if *field == Field::Body => return self.narrow_text(text),
            FieldTest::Regex(regex)
                if matches!(
                    field,
                    Field::Body
                        | Field::Message
                        | Field::EventMessage
                        | Field::AppLine
                        | Field::Name
                ) =>
            {
                return self.narrow_text(&TextTest::Regex(regex.clone()));
            }
            _ => return Ok(Candidates::All),
        };
        let column =
            |name: &str| self.find(Fingerprint::of_value(FieldKey::of_column(name), &literal.text));
        match field {
            Field::Service => column(column::SERVICE_NAME),
            Field::Name => column(column::NAME),
            Field::Status => column(column::STATUS_CODE),
            Field::SpanKind => column(column::KIND),
            Field::EventName => column(column::EVENT_NAME),
            Field::Attribute(keys) => self.attribute(keys, literal),
            Field::Any(keys) if !self.some_resource_passes(keys, test) => {
                self.attribute(keys, literal)
            }
            Field::Resource(keys) if !self.some_resource_passes(keys, test) => {
                Ok(Candidates::none())
            }
            Field::Body | Field::Message | Field::EventMessage => {
                self.narrow_text(&phrase_of(literal))
            }
            Field::Within(Within::Members, keys) if self.some_resource_has_member(keys, test) => {
                Ok(Candidates::All)
            }
            Field::Within(_, keys) => self.attribute(keys, literal),
            Field::Any(_)
            | Field::Anywhere(_)
            | Field::Resource(_)
            | Field::Time
            | Field::Severity
            | Field::Duration
            | Field::Derived(_)
            | Field::Signal
            | Field::Id(..)
            | Field::Path(_)
            | Field::OfPlainLog(_)
            | Field::AppLine
            | Field::LineForm
            | Field::SeverityText
            | Field::StatusMessage => Ok(Candidates::All),
        }
    }

    /// Rows that may have a value in a field.
    fn narrow_by_keys(&self, field: &Field, test: &FieldTest) -> Result<Candidates, ShardError> {
        let Some(keys) = field.keys() else { return Ok(Candidates::All) };
        let is_in_resource = match field {
            Field::Any(_) | Field::Resource(_) => self.some_resource_passes(keys, test),
            Field::Within(Within::Members, _) => self.some_resource_has_member(keys, test),
            Field::Anywhere(_) => {
                self.some_resource_passes(keys, test) || self.some_resource_has_member(keys, test)
            }
            _ => false,
        };
        if is_in_resource { Ok(Candidates::All) } else { self.rows_with_keys(keys.iter()) }
    }

    /// Rows that may have one of some keys, or a member of it, anywhere but in their resource.
    pub(super) fn rows_with_keys<'k>(
        &self,
        mut keys: impl Iterator<Item = &'k String>,
    ) -> Result<Candidates, ShardError> {
        if !self.cover.keys {
            return Ok(Candidates::All);
        }
        keys.try_fold(Candidates::none(), |rows, key| {
            if key.len() > OBJECT_BYTES_MAX {
                return Ok(Candidates::All);
            }
            Ok(rows.or(self.find(Fingerprint::of_field(FieldKey::of_attribute(key)))?))
        })
    }

    /// Rows whose texts have the words of a value, including the texts of events. Numbers may be
    /// written in other ways, and strings in a list are escaped, so these are not narrowed.
    fn words_of_value(&self, literal: &Literal) -> Result<Candidates, ShardError> {
        if literal.number.is_some() || literal.text.chars().any(char::is_control) {
            return Ok(Candidates::All);
        }
        self.narrow_text(&phrase_of(literal))
    }

    fn some_resource_has_member(&self, keys: &[String], test: &FieldTest) -> bool {
        let has_member = |json: &String| json_holds(Within::Members, keys, &[test], json);
        self.cover.resources.as_ref().is_none_or(|resources| resources.iter().any(has_member))
    }

    fn some_resource_passes(&self, keys: &[String], test: &FieldTest) -> bool {
        match &self.cover.resources {
            None => true,
            Some(resources) => resources.iter().any(|json| resource_test_holds(keys, test, json)),
        }
    }

    /// Integers and texts have one written form. Doubles are not indexed, and equal numbers of both
    /// kinds match. So a literal that looks like a number is narrowed only if no row can have it as
    /// a double.
    fn attribute(&self, keys: &[String], literal: &Literal) -> Result<Candidates, ShardError> {
        let is_uncovered = |key: &String| {
            key == ORIGINAL_KEY || literal.number.is_some() && self.cover.doubles.contains(key)
        };
        if keys.iter().any(is_uncovered) {
            return Ok(Candidates::All);
        }
        let mut spellings = vec![literal.text.clone()];
        if let Some(number) = literal.number {
            spellings.push(Value::Double(number).text());
            // The sum makes 0 of -0.
            spellings.push(format!("{:.0}", number + 0.0));
        }
        let lower = literal.text.to_ascii_lowercase();
        if lower == "true" || lower == "false" {
            spellings.push(lower);
        }
        spellings.sort_unstable();
        spellings.dedup();
        let mut narrowed = Candidates::none();
        for key in keys {
            for spelling in &spellings {
                narrowed = narrowed
                    .or(self.find(Fingerprint::of_value(FieldKey::of_attribute(key), spelling))?);
            }
        }
        Ok(narrowed)
    }

    /// Rows that may have all of these terms.
    fn all_of<'t>(
        &self,
        mut terms: impl Iterator<Item = &'t str>,
    ) -> Result<Candidates, ShardError> {
        let mut narrowed = Candidates::All;
        while let Some(term) = terms.next().filter(|_| narrowed != Candidates::none()) {
            narrowed = narrowed.and(self.word(term)?);
        }
        Ok(narrowed)
    }

    fn word(&self, word: &str) -> Result<Candidates, ShardError> {
        let word = truncated(word);
        if is_number(word) {
            return self.find(Fingerprint::of_value(number_words(), word));
        }
        let inverted = self.segment.inverted_index(self.fields.word)?;
        let Some(info) = inverted.terms().get(word)? else { return Ok(Candidates::none()) };
        let mut rows = Vec::new();
        let narrows = collect(&inverted, &info, &mut rows)?;
        Ok(if narrows { Candidates::Rows(RowRanges::of_rows(rows)) } else { Candidates::All })
    }

    fn words_with_prefix(&self, prefix: &str) -> Result<Candidates, ShardError> {
        let prefix = truncated(prefix);
        if self.may_be_in_number(prefix) {
            return Ok(Candidates::All);
        }
        let inverted = self.segment.inverted_index(self.fields.word)?;
        let mut stream = inverted.terms().range().ge(prefix.as_bytes()).into_stream()?;
        let mut rows = Vec::new();
        let mut words = 0;
        while stream.advance() && stream.key().starts_with(prefix.as_bytes()) {
            words += 1;
            if words > PREFIX_WORDS_MAX || !collect(&inverted, &stream.value().clone(), &mut rows)?
            {
                return Ok(Candidates::All);
            }
        }
        Ok(Candidates::Rows(RowRanges::of_rows(rows)))
    }

    /// Whether a number of this shard may contain a text.
    fn may_be_in_number(&self, part: &str) -> bool {
        may_be_in_number(part, self.cover.number_endings.as_ref())
    }

    /// Rows with a number that contains this text.
    fn numbers_with(&self, part: &str) -> Result<Candidates, ShardError> {
        match LONGER_NUMBERS.iter().rfind(|(length, _)| part.len() >= *length) {
            _ if !self.may_be_in_number(part) => Ok(Candidates::none()),
            Some((_, longer)) => {
                Ok(self.word(part)?.or(self.find(Fingerprint::of_value(number_words(), longer))?))
            }
            None => Ok(Candidates::All),
        }
    }
}

/// The test by which the index is searched. A path has the same entry with and without a query.
fn indexed_test<'t>(field: &Field, test: &'t FieldTest) -> &'t FieldTest {
    let is_path = field.keys().is_some_and(|keys| keys.iter().all(|key| PATH.has(key)));
    if is_path { test.of_whole() } else { test }
}

fn phrase_of(literal: &Literal) -> TextTest {
    let mut words = Vec::new();
    words_lowercase(&literal.text, |word| words.push(word.to_owned()));
    TextTest::Phrase(words)
}

/// Adds the rows of a term. False for a frequent one, whose rows are not stored.
fn collect(
    inverted: &InvertedIndexReader,
    info: &TermInfo,
    rows: &mut Vec<u32>,
) -> io::Result<bool> {
    if info.doc_freq == 0 {
        return Ok(false);
    }
    let mut postings = inverted.read_postings_from_terminfo(info, IndexRecordOption::Basic)?;
    let mut doc = postings.doc();
    while doc != TERMINATED {
        rows.push(doc);
        doc = postings.advance();
    }
    Ok(true)
}

#[cfg(test)]
mod tests;
