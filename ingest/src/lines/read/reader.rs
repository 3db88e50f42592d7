//! Holds the state of one request while its lines are read.

use std::collections::HashMap;

use needle_storage::RawRequest;
use needle_storage::model::LogsBuilder;

use super::options::Options;
use crate::decode::{DecodeBudget, DecodeError, Decoder};
use crate::lines::format::source_reading::RequestSources;
use crate::lines::rows::LogAppender;
use crate::lines::split::input::Inputs;
use crate::notes;
use crate::open_records::EarlierPart;
use crate::timestamps::TimestampParser;

/// Makes the records of one request. A protocol pushes its messages, and then calls `finish`.
pub(crate) struct LineReader<'d> {
    pub(crate) decoder: &'d Decoder,
    pub(crate) rows: LogAppender<'d>,
    pub(crate) budget: DecodeBudget,
    pub(crate) options: Options<'d>,
    pub(crate) default_service: Option<&'d str>,
    pub(crate) sources: RequestSources<'d>,
    /// Each input is read with a copy.
    pub(crate) times: TimestampParser<'static>,
    pub(crate) inputs: Inputs<'static>,
    /// Tells the sender from others, if the request arrives now.
    pub(crate) client: Option<u64>,
    /// In replay: the records of earlier requests that it continues, by the place of the next line.
    pub(crate) noted: HashMap<usize, EarlierPart>,
    /// The same on arrival.
    pub(crate) continued: Vec<(usize, EarlierPart)>,
    /// How many records had which envelope and which form.
    pub(crate) forms: Vec<((&'static str, &'static str), usize)>,
    /// Records whose time was read as UTC for want of a zone.
    pub(crate) without_zone: usize,
    /// The lines of each row, if they are asked for.
    pub(crate) previewed: Option<Vec<String>>,
}

impl<'d> LineReader<'d> {
    /// A reader that fills an empty builder.
    pub(crate) fn with_builder(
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
