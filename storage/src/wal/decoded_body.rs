//! Encodes records as the body of a frame, for a request whose own body must not be stored.
//!
//! The body is an Arrow IPC stream with one batch in the schema of its signal. The batch of an
//! earlier version may lack the last columns. Any other change of that schema needs a conversion
//! here.

use arrow::array::{ArrayData, RecordBatch, make_array, new_null_array};
use arrow::buffer::Buffer;
use arrow::error::ArrowError;
use arrow::ipc::MetadataVersion;
use arrow::ipc::reader::StreamDecoder;
use arrow::ipc::writer::{IpcWriteOptions, StreamWriter};

use super::request::{BodyFormat, DecodedRequest, RawRequest};
use crate::legacy::{PlaceKind, with_message_places};
use crate::model::Signal;
use crate::model::message::MessageParser;

/// The smallest alignment of buffers that Arrow allows.
const ALIGNMENT_BYTES: usize = 8;

impl DecodedRequest {
    /// A request that has these records, and of the original only the tenant and the arrival.
    pub(crate) fn in_place_of(&self, original: &RawRequest) -> Result<RawRequest, ArrowError> {
        let options = IpcWriteOptions::try_new(ALIGNMENT_BYTES, false, MetadataVersion::V5)?;
        let (body, schema) = (Vec::with_capacity(original.body.len()), self.records.schema_ref());
        let mut writer = StreamWriter::try_new_with_options(body, schema, options)?;
        writer.write(&self.records)?;
        let format = match self.signal {
            Signal::Logs => BodyFormat::DecodedLogs,
            Signal::Spans => BodyFormat::DecodedSpans,
        };
        Ok(RawRequest::of(original.tenant.clone(), format, original.arrival, writer.into_inner()?))
    }
}

impl BodyFormat {
    /// Whether the body has records that need no decoder. No client sends such a body.
    pub fn is_decoded(self) -> bool {
        matches!(self, BodyFormat::DecodedLogs | BodyFormat::DecodedSpans)
    }
}

impl RawRequest {
    /// The records of a body whose format [needs no decoder](BodyFormat::is_decoded).
    pub(crate) fn decoded_body(
        &self,
        parser: Option<MessageParser>,
    ) -> Result<DecodedRequest, String> {
        let (signal, mut body) = (self.format.signal(), Buffer::from(self.body.clone()));
        let read = StreamDecoder::new().decode(&mut body).map_err(|error| error.to_string())?;
        let schema = signal.schema();
        let read = read.filter(|batch| schema.fields().starts_with(batch.schema_ref().fields()));
        let read = read.ok_or("its records have unknown columns: upgrade needle")?;
        // Each column would keep the whole body, and count it as its memory.
        let columns = read.columns().iter().map(|it| make_array(copy(it.to_data())));
        let newer = schema.fields().iter().skip(read.num_columns());
        let newer = newer.map(|field| new_null_array(field.data_type(), read.num_rows()));
        let mut records = RecordBatch::try_new(signal.schema(), columns.chain(newer).collect());
        if let (Signal::Logs, Some(parser)) = (signal, parser) {
            records = records.and_then(|it| with_message_places(it, parser, PlaceKind::Ordinary));
        }
        let records = records.map_err(|error| error.to_string())?;
        Ok(DecodedRequest { signal, records, has_own_timestamps: true })
    }
}

fn copy(array: ArrayData) -> ArrayData {
    let buffers = array.buffers().iter().map(|it| Buffer::from(it.as_slice())).collect();
    let children = array.child_data().iter().cloned().map(copy).collect();
    let nulls = array.nulls().map(|nulls| nulls.iter().collect());
    let copied = array.into_builder().buffers(buffers).child_data(children).nulls(nulls);
    copied.build().expect("it has the same bytes as a valid array")
}
