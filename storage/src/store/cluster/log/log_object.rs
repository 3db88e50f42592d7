//! Encodes the requests that an ingest node acknowledges together as one object. The catalog
//! numbers their records when it lists the object.
//!
//! ```text
//! size  field (little-endian)
//!    8  magic "NDLOBJ01"
//!    4  length of the description
//!    4  CRC-32 of the description
//!       description of the decoder that counted the records
//!       frames of the write-ahead log, one after the other
//! ```

use std::collections::HashMap;
use std::sync::Arc;

use bytes::{Buf as _, Bytes};
use object_store::path::Path;
use parking_lot::Mutex;

use crate::layout::SYSTEM_DIR;
use crate::memtable::{LogObject, MemBatch};
use crate::model::{RecordId, Tenant};
use crate::wal::{Frame, FrameReadResult, SeqNo, SharedDecoder};

const MAGIC: &[u8; 8] = b"NDLOBJ01";

/// The name of an object: no two have the same session and number.
pub(crate) fn path(session: u64, number: u64) -> Path {
    root().join(format!("{session:010}")).join(format!("{number:010}"))
}

/// The folder of all log objects.
pub(crate) fn root() -> Path {
    Path::from_iter([SYSTEM_DIR, "log"])
}

/// The session and the number in the name of an object.
pub(crate) fn parse_path(location: &Path) -> Option<(u64, u64)> {
    let mut numbers = location.as_ref().rsplit('/').map(|part| part.parse().ok());
    let (number, session) = (numbers.next()??, numbers.next()??);
    (path(session, number) == *location).then_some((session, number))
}

/// The bytes of an object.
pub(crate) fn encode<'a>(description: &str, frames: impl Iterator<Item = &'a Frame>) -> Vec<u8> {
    let mut bytes = MAGIC.to_vec();
    bytes.extend((description.len() as u32).to_le_bytes());
    bytes.extend(crc32fast::hash(description.as_bytes()).to_le_bytes());
    bytes.extend(description.as_bytes());
    for (place, frame) in (1..).zip(frames) {
        let mut placed = frame.clone();
        // The catalog assigns the record ids after the object is written.
        (placed.sequence, placed.record_first) = (SeqNo(place), RecordId(0));
        placed.write(&mut bytes);
    }
    bytes
}

/// Verifies an object. Returns the description of its decoder, and its frames.
pub(crate) fn parse(mut bytes: Bytes) -> Result<(String, Vec<Frame>), String> {
    let description = take_description(&mut bytes).ok_or("its header is damaged")?;
    let mut frames = Vec::new();
    while !bytes.is_empty() {
        let FrameReadResult::Frame(frame, length) = Frame::parse(&bytes) else {
            return Err(format!("its request {} does not match its checksum", frames.len()));
        };
        bytes.advance(length);
        frames.push(*frame);
    }
    Ok((description, frames))
}

fn take_description(bytes: &mut Bytes) -> Option<String> {
    let mut rest = bytes.strip_prefix(MAGIC)?;
    let (length, checksum) = (rest.try_get_u32_le().ok()?, rest.try_get_u32_le().ok()?);
    let (text, frames) = rest.split_at_checked(length as usize)?;
    let description = String::from_utf8(text.to_vec()).ok()?;
    *bytes = bytes.slice_ref(frames);
    (crc32fast::hash(description.as_bytes()) == checksum).then_some(description)
}

/// Like [`parse`], with the record ids that the catalog gave to the frames. Requests that were
/// stored before are left out.
pub(crate) fn parse_listed(
    bytes: Bytes,
    object: &LogObject,
) -> Result<(String, Vec<Frame>), String> {
    if bytes.len() as u64 != object.bytes {
        return Err(format!(
            "it has {} bytes, and the catalog lists {}",
            bytes.len(),
            object.bytes
        ));
    }
    let (description, frames) = parse(bytes)?;
    let (mut stored, mut next) = (Vec::new(), object.record_first);
    for (_, mut frame) in (0..).zip(frames).filter(|(at, _)| !object.repeated.contains(at)) {
        frame.record_first = next;
        next = frame.record_next();
        stored.push(frame);
    }
    Ok((description, stored))
}

/// The decoders of all ingest nodes, whose versions and settings may differ from this node's.
pub(crate) struct Decoders {
    pub(crate) own: SharedDecoder,
    pub(crate) own_description: String,
    others: Mutex<HashMap<String, SharedDecoder>>,
}

impl Decoders {
    pub(crate) fn new(own: SharedDecoder) -> Decoders {
        Decoders { own_description: own.description(), own, others: Mutex::default() }
    }

    /// The decoder with this description.
    pub(crate) fn described(&self, description: String) -> Result<SharedDecoder, String> {
        if description == self.own_description {
            return Ok(self.own.clone());
        }
        let mut others = self.others.lock();
        if let Some(known) = others.get(&description) {
            return Ok(known.clone());
        }
        let decoder = self.own.like(&description)?;
        others.insert(description, decoder.clone());
        Ok(decoder)
    }

    /// The records of some tenants in an object, as the node that wrote it found them.
    pub(crate) fn decode(
        &self,
        bytes: Bytes,
        object: &LogObject,
        is_wanted: impl Fn(&Tenant) -> bool,
    ) -> Result<Vec<MemBatch>, String> {
        let (description, frames) = parse_listed(bytes, object)?;
        let decoder = self.described(description)?;
        let decode = |frame: &Frame| {
            let request = frame.request().map_err(|error| error.to_string())?;
            if !is_wanted(&request.tenant) {
                return Ok(None);
            }
            MemBatch::of_request(request, frame.record_count, frame.record_first, &decoder)
        };
        frames.iter().filter_map(|frame| decode(frame).transpose()).collect()
    }
}

/// Joins the batches of one tenant and signal, so that queries read few of them.
pub(crate) fn join(batches: Vec<MemBatch>) -> Vec<Arc<MemBatch>> {
    let mut groups: Vec<Vec<Arc<MemBatch>>> = Vec::new();
    for batch in batches {
        let of_batch = |group: &&mut Vec<Arc<MemBatch>>| {
            group[0].tenant == batch.tenant && group[0].signal == batch.signal
        };
        match groups.iter_mut().find(of_batch) {
            Some(group) => group.push(Arc::new(batch)),
            None => groups.push(vec![Arc::new(batch)]),
        }
    }
    let join = |group: Vec<Arc<MemBatch>>| match MemBatch::join(&group) {
        Ok(joined) if group.len() > 1 => vec![Arc::new(joined)],
        _ => group,
    };
    groups.into_iter().flat_map(join).collect()
}
