//! Decodes a body with the decoder of its format: on arrival, in replay and for a dry run.

use std::sync::Arc;

use needle_storage::model::message::MessageParser;
use needle_storage::{DecodedRequest, RawRequest, RequestDecoder, SharedDecoder};

use crate::decode::{DecodeError, DecodeResult, Decoder};
use crate::notes::{self, READER_VERSION};
use crate::policy::PolicyOutcome;
use crate::redaction::redact_messages;
use crate::settings::IngestSettings;
use crate::{legacy, lines, sources};

/// What decides which records are found in a body.
#[derive(serde::Serialize, serde::Deserialize)]
struct ReaderDescription {
    version: u32,
    record_bytes_max: usize,
    elements_max: usize,
    nesting_max: usize,
    request_id_keys: Vec<String>,
    retention: needle_storage::Retention,
}

/// Returns the decoder that storage uses to replay its write-ahead log. It decodes a request
/// exactly as on arrival.
pub fn decoder(settings: &IngestSettings) -> SharedDecoder {
    Arc::new(Decoder::new(settings.clone()))
}

impl RequestDecoder for Decoder {
    fn decode(&self, request: &RawRequest) -> Result<DecodedRequest, String> {
        self.read_learning(request)
            .map(|outcome| outcome.decoded)
            .map_err(|error| error.to_string())
    }

    fn decode_numbered(
        &self,
        request: &RawRequest,
        records_max: usize,
    ) -> Result<DecodedRequest, String> {
        let request = notes::replayed(request);
        let decoded = if notes::is_of_older_reader(&request) {
            legacy::replay(self, &request, records_max)
        } else {
            self.replay(request, records_max)
        };
        let mut decoded = decoded.map_err(|error| error.to_string())?;
        legacy::fold(&mut decoded, records_max, |_| true);
        Ok(decoded)
    }

    fn message_parser(&self) -> Option<MessageParser> {
        Some(lines::message_of_body)
    }

    fn description(&self) -> String {
        let IngestSettings {
            record_bytes_max,
            elements_max,
            nesting_max,
            request_id_keys,
            retention,
            request_bytes_max: _,
            in_flight_bytes_max: _,
            tenant_bytes_per_second_max: _,
            // Each request holds them.
            line_formats: _,
            saved_formats: _,
            path_prefix: _,
            elasticsearch_version: _,
            metrics: _,
            // The log has its result.
            policy: _,
        } = self.settings.clone();
        let description = ReaderDescription {
            version: READER_VERSION,
            record_bytes_max,
            elements_max,
            nesting_max,
            request_id_keys,
            retention,
        };
        serde_json::to_string(&description).expect("a description is a plain struct")
    }

    fn like(&self, description: &str) -> Result<SharedDecoder, String> {
        let reader: ReaderDescription = serde_json::from_str(description)
            .map_err(|error| format!("its reader is unknown ({error}): upgrade this node"))?;
        let version = reader.version;
        if version > READER_VERSION {
            return Err(format!(
                "it needs reader {version}, and this node has {READER_VERSION}: upgrade this node"
            ));
        }
        Ok(decoder(&IngestSettings {
            record_bytes_max: reader.record_bytes_max,
            elements_max: reader.elements_max,
            nesting_max: reader.nesting_max,
            request_id_keys: reader.request_id_keys,
            retention: reader.retention,
            ..IngestSettings::default()
        }))
    }
}

impl Decoder {
    pub(crate) fn decode(&self, request: &RawRequest) -> Result<DecodeResult, DecodeError> {
        let (mut read, rules) = (self.read_learning(request), &self.settings.policy.redaction);
        // Reasons reach the status and the log of the server.
        match &mut read {
            Ok(read) => redact_messages(
                rules,
                &self.ids,
                read.rejections.first.iter_mut().map(|it| &mut it.reason),
            ),
            Err(
                DecodeError::Wire(reason)
                | DecodeError::Json(reason)
                | DecodeError::Protocol(reason),
            ) => redact_messages(rules, &self.ids, [reason]),
            Err(_) => {}
        }
        read
    }

    /// Adds to a request that has arrived what replay needs to read it in the same way.
    pub(crate) fn note_arrival(&self, request: &mut RawRequest) {
        self.line_formats.add_to(request);
        notes::note_arrival(request);
    }

    /// Reads a request of the log as on arrival.
    fn replay(&self, mut request: RawRequest, ids: usize) -> Result<DecodedRequest, DecodeError> {
        let first = self.read_learning(&request)?;

        // A retention that was shortened since must not reject what was accepted.
        if first.rejections.count > 0 && first.decoded.records.num_rows() < ids {
            notes::note_any_age(&mut request);
            let all = self.read_learning(&request)?.decoded;
            if all.records.num_rows() == ids {
                return Ok(all);
            }
        }
        Ok(first.decoded)
    }

    /// Reads a request, and learns the formats of its sources unless it has noted them.
    pub(crate) fn read_learning(&self, request: &RawRequest) -> Result<DecodeResult, DecodeError> {
        lines::read_learning(self, request, &|request| self.read(request))
    }

    pub(crate) fn read(&self, request: &RawRequest) -> Result<DecodeResult, DecodeError> {
        #[cfg(test)]
        assert!(
            request.body != crate::otlp::tests::FATAL_BODY,
            "a test body on which decoding \
             panics"
        );
        self.line_formats.of(request).map_err(DecodeError::LineFormat)?;
        if request.format.is_decoded() {
            return Err(DecodeError::Protocol("only the log has this format".into()));
        }
        sources::decoder_of(request.format)(self, request)
    }
}

/// The records that a body would be stored as, for a dry run.
#[derive(Debug)]
pub struct Preview {
    /// The records.
    pub decoded: DecodedRequest,
    /// For log lines: the lines that each record was read from, without colour codes.
    pub lines: Vec<String>,
    /// Lines that would be rejected, with the reason.
    pub rejected: Vec<(usize, String)>,
    /// The envelope (empty without one) and format of the lines, with the number of records.
    pub forms: Vec<((&'static str, &'static str), usize)>,
    /// What was dropped and redacted. `lines` has all that was read.
    pub policy: PolicyOutcome,
}

/// Decodes bodies as a server with these settings does when they arrive.
#[derive(Debug)]
pub struct Previewer(Decoder);

impl Previewer {
    /// For settings that have passed their check.
    pub fn new(settings: IngestSettings) -> Previewer {
        Previewer(Decoder { keeps_lines: true, ..Decoder::new(settings) })
    }

    /// The records of a request, or why it would be refused.
    pub fn preview(&self, mut request: RawRequest) -> Result<Preview, String> {
        self.0.note_arrival(&mut request);
        let mut outcome = self.0.decode(&request).map_err(|error| error.to_string())?;
        let policy = self.0.settings.policy.apply(
            &request.tenant,
            &self.0.ids,
            lines::message_of_body,
            &mut outcome.decoded,
            &outcome.table_rows,
            !outcome.continued.is_empty(),
        );
        let rejected = outcome.rejections.first.into_iter();
        Ok(Preview {
            decoded: outcome.decoded,
            policy,
            lines: outcome.lines,
            rejected: rejected.map(|rejection| (rejection.place, rejection.reason)).collect(),
            forms: outcome.warnings.line_forms.take(),
        })
    }
}

#[cfg(test)]
mod tests {
    use needle_storage::BodyFormat;
    use needle_storage::model::{Tenant, UnixNanos};
    use serde_json::json;

    use super::*;

    #[test]
    fn a_preview_has_lines_for_each_record_if_only_some_are_read_from_lines() {
        let line = json!({"body": {"stringValue": "a line"}});
        let record = json!({"severityNumber": 9, "body": {"stringValue": "a record"}});
        let body = json!({"resourceLogs": [{"scopeLogs": [{"logRecords": [line, record, line]}]}]});
        let format = BodyFormat::OtlpLogsJson;
        let request =
            RawRequest::of(Tenant::default(), format, UnixNanos(1 << 60), body.to_string().into());
        let preview = Previewer::new(IngestSettings::default()).preview(request).unwrap();
        assert_eq!(preview.lines, ["a line", "", "a line"]);
    }
}
