//! Decodes a request into a batch. The same code runs when a request arrives and when storage
//! replays its write-ahead log.

use std::rc::Rc;
use std::sync::Arc;

use needle_storage::{DecodedRequest, RawRequest};

use crate::ids::IdFinder;
use crate::line_formats::{KnownSources, ObservedSource, StatedFormatCache};
use crate::notes::is_replayed;
use crate::open_records::{EarlierPart, OpenRecords, OpenRow};
use crate::parse_warnings::ParseWarnings;
use crate::redaction::TableRows;
use crate::settings::IngestSettings;
use crate::validate::Rejections;

/// Decodes requests with the limits and id keys of the settings.
#[derive(Debug)]
pub(crate) struct Decoder {
    pub(crate) settings: IngestSettings,
    pub(crate) ids: IdFinder,
    pub(crate) line_formats: StatedFormatCache,
    /// The learned formats. They outlast a change of the settings, and so do the open records.
    pub(crate) sources: Arc<KnownSources>,
    /// Whether the result has the lines that each record was read from.
    pub(crate) keeps_lines: bool,
    /// Whether it only samples the lines of a body, but for the last ones.
    pub(crate) only_samples: bool,
    pub(crate) open_records: Arc<OpenRecords>,
}

impl Decoder {
    pub(crate) fn new(settings: IngestSettings) -> Decoder {
        let ids = IdFinder::new(&settings.request_id_keys);
        let line_formats = StatedFormatCache::new(&settings.line_formats, &settings.saved_formats);
        Decoder {
            settings,
            ids,
            line_formats,
            keeps_lines: false,
            only_samples: false,
            sources: Arc::default(),
            open_records: Arc::default(),
        }
    }
}

/// The result of decoding a request.
#[derive(Debug)]
pub(crate) struct DecodeResult {
    pub(crate) decoded: DecodedRequest,
    pub(crate) rejections: Rejections,
    /// All records of the request, valid or not.
    pub(crate) received: usize,
    pub(crate) warnings: ParseWarnings,
    /// The lines of each record, if the decoder keeps them.
    pub(crate) lines: Vec<String>,
    /// The last record of each source.
    pub(crate) open_rows: Vec<OpenRow>,
    pub(crate) table_rows: TableRows,
    /// The records of earlier requests that it continues, by the place of the next line.
    pub(crate) continued: Vec<(usize, EarlierPart)>,
    /// What its lines have shown of their sources.
    pub(crate) sources: Vec<ObservedSource>,
    /// The learned formats that it was read with, as JSON objects with commas between them.
    pub(crate) formats: String,
}

/// Why a whole body was rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum DecodeError {
    #[error(
        "the body is not a valid protobuf message: {0}; send an OTLP Export request, or correct \
         the content type"
    )]
    Wire(String),
    #[error("the body is not valid JSON: {0}")]
    Json(String),
    #[error("the body is not UTF-8 (first invalid byte: {0}): send text in UTF-8")]
    Utf8(usize),
    #[error(
        "unknown time zone {0:?}: use a name like Europe/Berlin or UTC, or an offset like +01:00"
    )]
    Zone(String),
    #[error("{0}: correct ingest.line_formats")]
    LineFormat(String),
    #[error("{0}")]
    Encoding(String),
    /// The body breaks a rule of its protocol.
    #[error("{0}")]
    Protocol(String),
    #[error("a value is nested more than {0} deep: flatten it, or raise nesting_max")]
    Nesting(usize),
    #[error(
        "the request has more than {0} records, attributes and values: send smaller batches, or \
         raise elements_max"
    )]
    Elements(usize),
    #[error(
        "the request has at least {0} records in {1} bytes, nearly all of them empty: send smaller \
         batches"
    )]
    Amplification(usize, usize),
}

impl DecodeError {
    pub(crate) fn wire(what: impl Into<String>) -> DecodeError {
        DecodeError::Wire(what.into())
    }
}

/// Counts the elements of a request before they are built. Otherwise a small body could become a
/// very large batch.
#[derive(Debug)]
pub(crate) struct DecodeBudget {
    elements_max: usize,
    elements: usize,
    rows: usize,
    rows_max: usize,
    body_bytes: usize,
    nesting_max: usize,
    depth: usize,
    /// Deviations from the specification that were found while decoding.
    pub(crate) warnings: Rc<ParseWarnings>,
}

/// The memory that a row takes in the columns, even if it is empty.
const ROW_BYTES: usize = 160;
/// A batch may be this many times as large as its body.
const AMPLIFICATION_MAX: usize = 4;
/// Any body may become a batch of this size, whatever its own size is.
const BATCH_BYTES_FREE: usize = 64 << 20;

impl DecodeBudget {
    pub(crate) fn new(settings: &IngestSettings, body_bytes: usize) -> DecodeBudget {
        DecodeBudget {
            elements_max: settings.elements_max,
            elements: 0,
            rows: 0,
            rows_max: (AMPLIFICATION_MAX * body_bytes).max(BATCH_BYTES_FREE) / ROW_BYTES,
            body_bytes,
            nesting_max: settings.nesting_max,
            depth: 0,
            warnings: Rc::default(),
        }
    }

    /// The budget of a request of log lines. Replay must not refuse a request that was accepted,
    /// even if an earlier version counted less in it.
    pub(crate) fn of(settings: &IngestSettings, request: &RawRequest) -> DecodeBudget {
        let mut budget = DecodeBudget::new(settings, request.body.len());
        if is_replayed(request) {
            budget.lift_counts();
        }
        budget
    }

    /// Allows for so many bytes of attributes that the request adds to every record. The path of a
    /// file does not lower the number of records.
    pub(crate) fn add_to_each_row(&mut self, bytes: usize) {
        self.rows_max =
            self.rows_max.saturating_mul(ROW_BYTES) / ROW_BYTES.max(bytes / AMPLIFICATION_MAX);
    }

    /// Takes any number of records and elements.
    pub(crate) fn lift_counts(&mut self) {
        (self.rows_max, self.elements_max) = (usize::MAX, usize::MAX);
    }

    /// Adds records to the count.
    pub(crate) fn rows(&mut self, rows: usize) -> Result<(), DecodeError> {
        self.rows += rows;
        if self.rows > self.rows_max {
            return Err(DecodeError::Amplification(self.rows, self.body_bytes));
        }
        self.elements(rows)
    }

    /// The records that were counted: all records of the request after decoding.
    pub(crate) fn received(&self) -> usize {
        self.rows
    }

    /// Adds one attribute or nested value to the count.
    pub(crate) fn element(&mut self) -> Result<(), DecodeError> {
        self.elements(1)
    }

    /// The same for several.
    pub(crate) fn elements(&mut self, count: usize) -> Result<(), DecodeError> {
        self.elements += count;
        if self.elements > self.elements_max {
            Err(DecodeError::Elements(self.elements_max))
        } else {
            Ok(())
        }
    }

    /// Returns the limit that was exceeded, if any.
    pub(crate) fn exceeded(&self) -> Option<DecodeError> {
        if self.depth > self.nesting_max {
            return Some(DecodeError::Nesting(self.nesting_max));
        }
        (self.elements > self.elements_max).then_some(DecodeError::Elements(self.elements_max))
    }

    /// Enters an array or a map.
    pub(crate) fn descend(&mut self) -> Result<(), DecodeError> {
        self.depth += 1;
        if self.depth > self.nesting_max {
            Err(DecodeError::Nesting(self.nesting_max))
        } else {
            Ok(())
        }
    }

    /// The current depth of arrays and maps.
    pub(crate) fn depth(&self) -> usize {
        self.depth
    }

    /// Returns to the top level after decoding of a value was aborted.
    pub(crate) fn reset_depth(&mut self) {
        self.depth = 0;
    }

    /// Leaves an array or a map.
    pub(crate) fn ascend(&mut self) {
        self.depth -= 1;
    }
}
