//! Keeps documents until the process ends.

use std::collections::HashMap;

use parking_lot::Mutex;

use super::{Document, DocumentKey, DocumentKind, DocumentVersion, MetadataError, MetadataStore};

/// Documents in memory.
#[derive(Debug, Default)]
pub struct MemoryMetadata(Mutex<HashMap<DocumentKey, Vec<u8>>>);

fn document((key, content): (&DocumentKey, &Vec<u8>)) -> Document {
    Document { key: key.clone(), content: content.clone() }
}

impl MetadataStore for MemoryMetadata {
    fn get_many(&self, keys: &[DocumentKey]) -> Result<Vec<Document>, MetadataError> {
        let all = self.0.lock();
        Ok(keys.iter().filter_map(|key| all.get_key_value(key)).map(document).collect())
    }

    fn list(&self, kind: &DocumentKind) -> Result<Vec<Document>, MetadataError> {
        Ok(self.0.lock().iter().filter(|(key, _)| key.kind() == kind).map(document).collect())
    }

    fn compare_and_swap(
        &self,
        key: &DocumentKey,
        expected: Option<DocumentVersion>,
        content: Option<&[u8]>,
    ) -> Result<bool, MetadataError> {
        let mut all = self.0.lock();
        if all.get(key).map(|found| DocumentVersion::of(found)) != expected {
            return Ok(false);
        }
        match content {
            Some(content) => all.insert(key.clone(), content.to_vec()),
            None => all.remove(key),
        };
        Ok(true)
    }

    fn place(&self, _key: &DocumentKey) -> String {
        "memory".to_owned()
    }
}
