//! Notes when each stated key has become an id, so that journeys search only older records for it.

use std::time::Duration;

use needle_ingest::{IngestSettings, LineFormat};
use needle_query::LateIdKey;
use needle_storage::model::{Tenant, UnixNanos};
use needle_storage::{DocumentKey, DocumentKind, MetadataError, MetadataStore};
use needle_web::source_query;

/// The clock of a stored record may have been ahead by a zone, and other nodes take a change later.
const MARGIN: Duration = Duration::from_hours(24);

/// Returns the keys of these settings, and stores them. A key that they lack is forgotten, because
/// new records do not carry it.
pub(super) fn note(
    store: &dyn MetadataStore,
    settings: &IngestSettings,
) -> Result<Vec<LateIdKey>, MetadataError> {
    let stated = stated_keys(settings);
    let kind = DocumentKind::new("id-keys").expect("the name is valid");
    let key = DocumentKey::new(None, kind, "since").expect("the name is valid");
    store.update(&key, |content| {
        let known = content.as_deref().and_then(|it| serde_json::from_slice(it).ok());
        let known: Vec<LateIdKey> = known.unwrap_or_default();
        let mut keys = stated.clone();
        for key in &mut keys {
            let is_same = |it: &&LateIdKey| **it == LateIdKey { until: it.until, ..key.clone() };
            key.until = known.iter().find(is_same).map_or(key.until, |earlier| earlier.until);
        }
        *content =
            (!keys.is_empty()).then(|| serde_json::to_vec(&keys).expect("a key is a plain struct"));
        Ok(keys)
    })
}

/// The keys of the settings, as if they had become ids just now.
fn stated_keys(settings: &IngestSettings) -> Vec<LateIdKey> {
    let until = UnixNanos(UnixNanos::now().0 + MARGIN.as_nanos() as u64);
    let of_format = |tenant: Option<&Tenant>, format: &LineFormat| {
        let records = source_query(&format.service, format.file.as_deref());
        let keys = format.id_key.iter().flat_map(|keys| keys.0.clone());
        let late =
            |key| LateIdKey { tenant: tenant.cloned(), records: records.clone(), key, until };
        Vec::from_iter(keys.map(late))
    };
    let of_all =
        |key: &String| LateIdKey { tenant: None, records: "*".into(), key: key.clone(), until };

    let mut keys = Vec::from_iter(settings.added_id_keys().map(of_all));
    keys.extend(settings.line_formats.iter().flat_map(|format| of_format(None, format)));
    for (tenant, formats) in &settings.saved_formats {
        keys.extend(formats.iter().flat_map(|format| of_format(Some(tenant), format)));
    }
    keys
}
