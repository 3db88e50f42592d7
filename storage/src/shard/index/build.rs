//! Builds the index of a shard while its rows are written.
//!
//! tantivy's own writer hashes every token of every document into postings and sorts them later.
//! Here frequent terms, which are most of the tokens, are dropped early (`Postings`). The others
//! are written into the same term dictionary and postings through tantivy's serializer.

use std::collections::HashSet;
use std::ops::Range;
use std::path::{Path, PathBuf};

use tantivy::directory::{Directory, RamDirectory};
use tantivy::index::{Index, IndexMeta, SegmentComponent};
use tantivy::postings::InvertedIndexSerializer;
use tantivy::store::Compressor;
use tantivy::{IndexSettings, TantivyDocument};

use super::body_words::is_exact;
use super::words::WordsBuilder;
use super::{META_FILE, number_words, schema, tokenizers, words_beside_bodies};
use crate::model::conventions::{PATH, without_query};
use crate::model::id_terms::for_each_linked_trace;
use crate::model::{AttributeColumn, CanonicalId, ColumnValue, IdHash, RecordsView, Value, Within};
use crate::predicate::{for_each_id_word, for_each_indexed_text};
use crate::shard::ShardError;
use crate::shard::fingerprint_index::{
    FieldKey, Fingerprint, FingerprintIndexBuilder, FingerprintIndexLayout,
};
use crate::shard::index_coverage::{
    IndexCoverage, IndexCoverageBuilder, OBJECT_BYTES_MAX, VALUE_BYTES_MAX, for_each_column_value,
    for_each_member_value, for_each_part_value, for_each_value, parts_of,
};
use crate::shard::postings::TermPlace;
use crate::shard::sections::Sections;
use crate::shard::summary::{SUMMARY_FILE, SummaryBuilder};
use crate::shard::word_terms::{is_number, truncated};

/// tantivy allocates a word table of a part of this size. Here it writes no document, so a small
/// table saves memory.
const WRITER_BYTES: usize = 256 << 10;

/// Collects words, values and ids.
pub(in crate::shard) struct IndexBuilder {
    rows: u32,
    words: WordsBuilder,
    pages: FingerprintIndexBuilder,
    cover: IndexCoverageBuilder,
    /// Whether the pages of each key are listed. Without sections, most keys are in all pages.
    lists_keys: bool,
    summary: SummaryBuilder,
    /// The scopes of earlier rows in the same page.
    scopes: HashSet<String, ahash::RandomState>,
    /// The hashes of the names of columns.
    column_keys: Vec<(&'static str, FieldKey)>,
    /// The request id of the previous row, and its hash.
    last_request: Option<(String, Option<IdHash>)>,
}

/// A complete index that can be written into the shard.
pub(in crate::shard) struct BuiltIndex {
    /// The files of the tantivy segment, and the summary.
    pub(in crate::shard) files: Vec<(PathBuf, Vec<u8>)>,
    pub(in crate::shard) pages: (Vec<u8>, FingerprintIndexLayout),
    pub(in crate::shard) cover: IndexCoverage,
    /// The hashes of all ids, ascending and unique.
    pub(in crate::shard) keys: Vec<IdHash>,
}

impl IndexBuilder {
    /// An index for a shard of this many rows.
    pub(in crate::shard) fn new(rows: usize, sections: Sections) -> IndexBuilder {
        IndexBuilder {
            rows: 0,
            words: WordsBuilder::new(rows),
            pages: FingerprintIndexBuilder::new(sections.page_rows),
            lists_keys: sections.shared_rows.is_some(),
            cover: IndexCoverageBuilder::default(),
            summary: SummaryBuilder::default(),
            scopes: HashSet::default(),
            column_keys: Vec::new(),
            last_request: None,
        }
    }

    /// Adds the next rows.
    pub(in crate::shard) fn add(&mut self, view: &RecordsView<'_>) {
        self.summary.add(view);
        view.resource().into_iter().for_each(|resources| self.cover.add_resources(resources));
        let mut start = 0;
        while start < view.len() {
            let left_in_page = self.pages.rows_left(self.rows) as usize;
            let page = start..view.len().min(start + left_in_page);
            for column in view.attribute_columns() {
                self.add_column(column, page.clone());
            }
            start = page.end;
            let first_row = self.rows;
            self.add_rows(view, page.clone());
            self.add_id_words(view, page, first_row);
            self.scopes.clear();
        }
    }

    /// Adds the values that some rows of the current page have in the column of an attribute.
    fn add_column(&mut self, column: &AttributeColumn<'_>, rows: Range<usize>) {
        let (kind, values) = column.present();
        let field = FieldKey::of_attribute(column.key);
        if self.lists_keys && rows.clone().any(|row| column.get(row).is_some()) {
            self.add_key(column.key, field, self.rows);
        }
        if values == 0 || !self.cover.covers(column.key, kind) {
            return;
        }
        let is_path = PATH.has(column.key);
        column.for_each_text(rows, |text| {
            if is_path {
                self.add_path(field, text, self.rows);
            }
            if text.len() <= VALUE_BYTES_MAX {
                self.pages.add(Fingerprint::of_value(field, text), self.rows);
            }
        });
    }

    fn add_rows(&mut self, view: &RecordsView<'_>, rows: Range<usize>) {
        for local in rows {
            let row = self.rows;
            self.rows += 1;
            self.add_ids(view, local, row);
            let page = self.pages.page_of(row);
            for_each_indexed_text(view, local, |text, is_body| {
                self.words.add(text, TermPlace { row, page, is_body }, &mut self.pages);
            });
            self.add_fields(view, local, row);
        }
    }

    /// Adds the id words of some rows of the current page. Those that their texts have, as for the
    /// fields of a line, take no further space.
    fn add_id_words(&mut self, view: &RecordsView<'_>, rows: Range<usize>, first_row: u32) {
        let numbers = number_words();
        for_each_id_word(view, rows, |word| {
            let word = truncated(word);
            if is_number(word) || !self.words.postings.has_from(word, first_row) {
                self.pages.add(Fingerprint::of_value(numbers, word), first_row);
            }
        });
    }

    fn add_ids(&mut self, view: &RecordsView<'_>, local: usize, row: u32) {
        view.trace_id(local)
            .into_iter()
            .for_each(|trace| self.pages.add_id(IdHash::of_trace(trace), row));
        for (n, id) in view.request_ids(local).enumerate() {
            let key = match &self.last_request {
                Some((text, key)) if text == id => *key,
                _ => CanonicalId::of(id).map(|id| id.key()),
            };
            key.into_iter().for_each(|key| self.pages.add_id(key, row));
            if n == 0 && self.last_request.as_ref().is_none_or(|(text, _)| text != id) {
                self.last_request = Some((id.to_owned(), key));
            }
        }
        for_each_linked_trace(view, local, |trace| self.pages.add_id(IdHash::of_trace(trace), row));
        view.span_id(local)
            .into_iter()
            .for_each(|span| self.pages.add_id(IdHash::of_span(span), row));
    }

    fn add_fields(&mut self, view: &RecordsView<'_>, local: usize, row: u32) {
        for_each_column_value(view, local, |column, value| {
            let known = self.column_keys.iter().position(|(name, _)| *name == column);
            let at = known.unwrap_or_else(|| {
                self.column_keys.push((column, FieldKey::of_column(column)));
                self.column_keys.len() - 1
            });
            self.pages.add(Fingerprint::of_value(self.column_keys[at].1, value), row);
        });
        for (key, value) in view.other_attributes(local) {
            self.add_value(key, value, row);
        }
        for_each_member_value(view, local, &mut |path, member| self.add_member(path, member, row));
        for (within, json) in parts_of(view, local) {
            if within != Within::Scope || self.is_new_to_page(json) {
                for_each_part_value(within, json, &mut |key, value| {
                    self.add_member(key, value, row);
                });
            }
        }
    }

    fn add_value(&mut self, key: &str, value: ColumnValue<'_>, row: u32) {
        let field = FieldKey::of_attribute(key);
        if self.lists_keys {
            self.add_key(key, field, row);
        }
        if PATH.has(key) {
            self.add_path(field, &value.text(), row);
        }
        if self.cover.covers(key, value.kind()) {
            for_each_value(value, &mut |text| {
                self.pages.add(Fingerprint::of_value(field, text), row);
            });
        }
    }

    /// Adds the path of a value that has a query.
    fn add_path(&mut self, field: FieldKey, text: &str, row: u32) {
        let path = without_query(text);
        if path.len() < text.len() && path.len() <= VALUE_BYTES_MAX {
            self.pages.add(Fingerprint::of_value(field, path), row);
        }
    }

    /// Adds a key, and the objects that it is a member of.
    fn add_key(&mut self, key: &str, field: FieldKey, row: u32) {
        if self.pages.add(Fingerprint::of_field(field), row) {
            for (end, _) in key.match_indices('.').take_while(|(end, _)| *end <= OBJECT_BYTES_MAX) {
                self.pages.add(Fingerprint::of_field(FieldKey::of_attribute(&key[..end])), row);
            }
        }
    }

    fn add_member(&mut self, key: &str, value: &Value, row: u32) {
        self.add_value(key, ColumnValue::Text(value.kind(), &value.text()), row);
    }

    /// Whether no earlier row in the same page has the scope. A shard has few scopes, in all its
    /// rows.
    fn is_new_to_page(&mut self, scope: &str) -> bool {
        !self.scopes.contains(scope) && self.scopes.insert(scope.to_owned())
    }

    /// The index of all rows added.
    pub(in crate::shard) fn finish(mut self) -> Result<BuiltIndex, ShardError> {
        let (_, fields) = schema();
        let directory = RamDirectory::create();
        let number_endings = self.words.number_endings.take();
        let cover = IndexCoverage { keys: self.lists_keys, number_endings, ..self.cover.finish() };
        for (word, page) in self.words.postings.frequent_beside_bodies() {
            self.pages.add_to_page(Fingerprint::of_value(words_beside_bodies(), word), page);
        }
        let words = self.words.postings.frequent().filter(|(word, _)| is_exact(word));
        let summary =
            self.summary.finish(words.map(|(word, rows)| (word.to_owned(), rows)).collect());
        // A segment without documents, whose terms and postings are then replaced. It has no stored
        // fields, fast fields, norms or positions, but all files that tantivy needs to open a
        // segment.
        let empty = empty_index(&directory)?;
        let segments = empty.searchable_segments()?;
        let [segment] = segments.as_slice() else {
            return Err(ShardError::Form("tantivy wrote no segment".to_owned()));
        };
        let segment = segment.clone().with_max_doc(self.rows);
        for component in
            [SegmentComponent::Terms, SegmentComponent::Postings, SegmentComponent::Positions]
        {
            directory.delete(&segment.relative_path(component)).map_err(std::io::Error::other)?;
        }
        let mut serializer = InvertedIndexSerializer::open(&segment)?;
        self.words.postings.write(&mut serializer, fields.word)?;
        serializer.close()?;
        let meta = IndexMeta { segments: vec![segment.meta().clone()], ..empty.load_metas()? };
        let names = meta.list_segment_files();
        let meta = serde_json::to_vec(&meta).map_err(std::io::Error::other)?;
        let mut files = vec![(PathBuf::from(META_FILE), meta)];
        for name in names {
            if directory.exists(&name).unwrap_or(false) {
                let bytes = read_whole(&directory, &name)?;
                files.push((name, bytes));
            }
        }
        files.extend(summary.map(|bytes| (SUMMARY_FILE.into(), bytes)));
        files.sort();
        let (pages, description, keys) = self.pages.finish();
        Ok(BuiltIndex { files, pages: (pages, description), cover, keys })
    }
}

fn empty_index(directory: &RamDirectory) -> Result<Index, ShardError> {
    let settings = IndexSettings {
        docstore_compression: Compressor::None,
        docstore_compress_dedicated_thread: false,
        ..IndexSettings::default()
    };
    let writer = Index::builder()
        .schema(schema().0)
        .tokenizers(tokenizers())
        .settings(settings)
        .single_segment_index_writer::<TantivyDocument>(directory.clone(), WRITER_BYTES)?;
    Ok(writer.finalize()?)
}

fn read_whole(directory: &RamDirectory, name: &Path) -> Result<Vec<u8>, ShardError> {
    let bytes = directory.open_read(name).map_err(tantivy::TantivyError::from)?.read_bytes()?;
    Ok(bytes.as_slice().to_vec())
}
