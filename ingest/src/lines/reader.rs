//! Holds the state of one request while its lines are read.

use std::collections::HashMap;

use needle_storage::RawRequest;
use needle_storage::model::LogsBuilder;

use super::input::Inputs;
use super::options::Options;
use super::rows::LogAppender;
use super::source_reading::RequestSources;
use crate::decode::{DecodeBudget, DecodeError, Decoder};
use crate::notes;
use crate::open_records::EarlierPart;
use crate::timestamps::TimestampParser;

/// Makes the records of one request. A protocol pushes its messages, and then calls `finish`.
pub(crate) struct LineReader<'d> {
    pub(super) decoder: &'d Decoder,
    pub(crate) rows: LogAppender<'d>,
    pub(crate) budget: DecodeBudget,
    pub(super) options: Options<'d>,
    pub(super) default_service: Option<&'d str>,
    pub(super) sources: RequestSources<'d>,
    /// Each input is read with a copy.
    pub(super) times: TimestampParser<'static>,
    pub(super) inputs: Inputs<'static>,
    /// Tells the sender from others, if the request arrives now.
    pub(super) client: Option<u64>,
    /// In replay: the records of earlier requests that it continues, by the place of the next line.
    pub(super) noted: HashMap<usize, EarlierPart>,
    /// The same on arrival.
    pub(super) continued: Vec<(usize, EarlierPart)>,
    /// How many records had which envelope and which form.
    pub(super) forms: Vec<((&'static str, &'static str), usize)>,
    /// Records whose time was read as UTC for want of a zone.
    pub(super) without_zone: usize,
    /// The lines of each row, if they are asked for.
    pub(super) previewed: Option<Vec<String>>,
}

impl<'d> LineReader<'d> {
    /// A reader that fills an empty builder.
    pub(super) fn with_builder(
        decoder: &'d Decoder,
        request: &'d RawRequest,
        builder: LogsBuilder,
    ) -> Result<LineReader<'d>, DecodeError> {
        Ok(LineReader {
            decoder,
            rows: LogAppender::new(decoder, request, builder),
            budget: DecodeBudget::of(&decoder.settings, request),
            options: Options::default(),
            default_service: request.service.as_deref(),
            sources: RequestSources::of(decoder, request)?,
            times: TimestampParser::of(request)?,
            inputs: Inputs::default(),
            client: notes::client_key(request),
            noted: notes::continued(request),
            continued: Vec::new(),
            forms: Vec::new(),
            without_zone: 0,
            previewed: decoder.keeps_lines.then(Vec::new),
        })
    }

    pub(crate) fn new(
        decoder: &'d Decoder,
        request: &'d RawRequest,
    ) -> Result<LineReader<'d>, DecodeError> {
        LineReader::with_builder(decoder, request, LogsBuilder::with_capacity(0))
    }
}
