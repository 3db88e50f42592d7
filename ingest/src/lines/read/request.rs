//! Reads the lines of one request: its body, or the messages that its protocol has pushed.

use std::borrow::Cow;

use needle_storage::model::LogsBuilder;
use needle_storage::{BodyFormat, RawRequest};

use super::input_reader;
use super::options::Options;
use super::reader::LineReader;
use crate::decode::{DecodeBudget, DecodeError, DecodeResult, Decoder};
use crate::lines::fields::bytes_of;
use crate::lines::fields::evidence::Evidence;
use crate::lines::multiline::join::is_indented;
use crate::lines::split::charset::text_of;
use crate::lines::split::input::Input;
use crate::lines::split::messages::Message;

impl LineReader<'_> {
    /// Reads the messages, and returns their records in the order of the request.
    pub(crate) fn finish(mut self) -> Result<DecodeResult, DecodeError> {
        for input in std::mem::take(&mut self.inputs).all {
            input_reader::read(&mut self, &input, 0)?;
        }
        let result = self.rows.finish(&self.budget, self.previewed.unwrap_or_default());
        Ok(DecodeResult { continued: self.continued, sources: self.sources.finish(), ..result })
    }
}

/// Decodes a body of log lines.
pub(crate) fn decode(decoder: &Decoder, request: &RawRequest) -> Result<DecodeResult, DecodeError> {
    let options = Options::of(request);
    let budget = DecodeBudget::of(&decoder.settings, request);
    let notices = budget.warnings.clone();
    let text = text_of(request, &notices)?;
    let lines = text.lines().filter(|line| !line.is_empty() && !is_indented(line)).count();
    let builder = if !options.is_raw && text.trim_start().starts_with(['{', '[']) {
        // Short lines, such as the brackets of indented JSON, are no records.
        LogsBuilder::with_line_capacity(lines.min(text.len() / 32), text.len())
    } else {
        LogsBuilder::with_message_capacity(lines, request.body.len())
    };
    let mut reader = LineReader::with_builder(decoder, request, builder)?;
    reader.budget = budget;
    reader.budget.add_to_each_row(bytes_of(&options.attributes));
    reader.set_resource(options.resource.iter().copied());
    let mut message = Message { origin: reader.rows.origin().clone(), ..Message::default() };
    if let Some(service) = options.service {
        message.entry.offer_service(Cow::Borrowed(service), Evidence::OF_PARAMETER);
    }
    let input = Input::of_body(&text, message, options.is_raw);
    reader.default_service = options.default_service;
    reader.options = options;
    input_reader::read(&mut reader, &input, 0)?;

    let has_objects =
        |((envelope, form), _): &((&str, &str), usize)| *form == "JSON" || !envelope.is_empty();
    if request.format == BodyFormat::JsonLogs
        && !reader.options.is_raw
        && text.trim_start().starts_with("[{")
        && !reader.forms.iter().any(has_objects)
        && let Err(error) = serde_json::from_str::<serde::de::IgnoredAny>(&input.text)
    {
        return Err(DecodeError::Json(error.to_string()));
    }
    notices.line_forms.replace(std::mem::take(&mut reader.forms));
    notices.times_without_zone.set(reader.without_zone);
    notices.records_without_time.set(if reader.options.is_raw {
        0
    } else {
        reader.rows.without_time
    });
    reader.finish()
}
