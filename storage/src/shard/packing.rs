//! Packs long values of a footer: JSON, in zstd, in base64.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{ShardError, page_reader};
use crate::model::field_stats::FieldCounts;

/// A high level, because a value is compressed only once for each shard.
const PACKING_LEVEL: i32 = 9;
/// More keys are packed. An open shard then does not keep their counts in memory.
pub(super) const PLAIN_KEYS_MAX: usize = if cfg!(test) { 30 } else { 1_000 };

/// The counts of many fields.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PackedFields(String);

impl PackedFields {
    /// None if the counts are stored as they are.
    pub(super) fn of(fields: &FieldCounts) -> Option<PackedFields> {
        (fields.keys() > PLAIN_KEYS_MAX).then(|| PackedFields(pack(fields)))
    }

    pub(crate) fn unpack(&self) -> Option<FieldCounts> {
        unpack(&self.0).ok()
    }
}

/// A list in either form.
#[derive(Deserialize)]
#[serde(untagged)]
enum Listed<T> {
    Packed(String),
    Plain(T),
}

/// Writes a list in its packed form.
pub(super) fn packed<S: Serializer>(
    list: &Option<impl Serialize>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    list.as_ref().map(pack).serialize(serializer)
}

/// Reads a list in either form.
pub(super) fn unpacked<'de, D: Deserializer<'de>, T: DeserializeOwned>(
    deserializer: D,
) -> Result<Option<T>, D::Error> {
    Ok(match Option::<Listed<T>>::deserialize(deserializer)? {
        None => None,
        Some(Listed::Plain(list)) => Some(list),
        Some(Listed::Packed(text)) => Some(unpack(&text).map_err(D::Error::custom)?),
    })
}

fn pack(value: &impl Serialize) -> String {
    let json = serde_json::to_vec(value).expect("it has string keys only");
    BASE64.encode(zstd::bulk::compress(&json, PACKING_LEVEL).expect("memory can be written to"))
}

fn unpack<T: DeserializeOwned>(text: &str) -> Result<T, ShardError> {
    let invalid = |error: &dyn std::error::Error| ShardError::Form(error.to_string());
    let bytes = BASE64.decode(text).map_err(|error| invalid(&error))?;
    serde_json::from_slice(&page_reader::decompress(&bytes.into())?).map_err(|it| invalid(&it))
}
