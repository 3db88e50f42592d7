//! Exchanges the formats of a node with the metadata store, so that all nodes read lines alike.
//!
//! The store has the learned formats, and those that the admins of each tenant have saved.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use needle_storage::model::Tenant;
use needle_storage::{DocumentKey, DocumentKind, MetadataError, MetadataStore};

use crate::line_formats::{LineFormat, SourceName, SourceReport, StatedFormats, StoredSources};
use crate::service::Ingest;
use crate::settings::IngestSettings;

/// Each request of a tenant carries its saved formats into the log.
const SAVED_BYTES_MAX: usize = 64 << 10;

/// Keeps the formats of an ingest service up to date. Its methods block.
pub struct FormatExchange {
    ingest: Ingest,
    store: Arc<dyn MetadataStore>,
    stored: Mutex<StoredSources>,
}

fn saved_kind() -> DocumentKind {
    DocumentKind::new("line-formats").expect("the name is valid")
}

fn parse_saved(content: Option<&[u8]>) -> Result<Vec<LineFormat>, String> {
    let formats = content.map(serde_json::from_slice::<Vec<_>>).transpose();
    let formats = formats.map_err(|error| error.to_string())?.unwrap_or_default();
    StatedFormats::compile(&formats).map(|_| formats)
}

impl FormatExchange {
    /// Creates the exchange. It reads nothing yet.
    pub fn new(ingest: Ingest, store: Arc<dyn MetadataStore>) -> FormatExchange {
        FormatExchange { ingest, store, stored: Mutex::default() }
    }

    /// The settings with which the next request is read.
    pub fn settings(&self) -> IngestSettings {
        self.ingest.decoder().settings.clone()
    }

    /// Takes the formats, the drop rules and the redaction of these settings, which have passed
    /// their check.
    pub fn reload(&self, new: IngestSettings) {
        self.ingest.change_settings(|own| {
            (own.line_formats, own.policy) = (new.line_formats, new.policy);
        });
    }

    /// Takes what the store has.
    pub fn read(&self) -> Result<(), MetadataError> {
        let mut stored = self.stored.lock().unwrap_or_else(PoisonError::into_inner);
        let mut saved = BTreeMap::new();
        for document in self.store.list(&saved_kind())? {
            match (document.key.tenant(), parse_saved(Some(&document.content))) {
                (Some(tenant), Ok(formats)) => saved.extend([(tenant.clone(), formats)]),
                (_, Err(error)) => {
                    tracing::warn!("{} is not used: {error}", self.store.place(&document.key));
                }
                (None, _) => {}
            }
        }
        let decoder = self.ingest.decoder();
        if saved != decoder.settings.saved_formats {
            self.ingest.change_settings(|own| own.saved_formats = saved);
        }
        stored.read(&*self.store, &decoder.sources)
    }

    /// Writes the formats that this node has learned; with `counts` also new numbers of records.
    pub fn write(&self, counts: bool) -> Result<(), MetadataError> {
        // A reading in between would take the earlier format for a newer one.
        let _stored = self.stored.lock().unwrap_or_else(PoisonError::into_inner);
        StoredSources::write(&*self.store, &self.ingest.decoder().sources, counts)
    }

    /// Describes the sources of a tenant.
    pub fn report(&self, tenant: &Tenant) -> Result<Vec<SourceReport>, MetadataError> {
        self.write(true)?;
        self.read()?;
        let stated = self.ingest.decoder().line_formats.of_tenant(tenant).unwrap_or_default();
        StoredSources::report(&*self.store, tenant, &stated)
    }

    /// Saves formats in place of those for the same service and file. One that states nothing
    /// removes its predecessor. The inner error says why they are refused.
    pub fn save(
        &self,
        tenant: &Tenant,
        new: &[LineFormat],
    ) -> Result<Result<(), String>, MetadataError> {
        let key = DocumentKey::new(Some(tenant.clone()), saved_kind(), "formats");
        let change = |content: &mut Option<Vec<u8>>| {
            StatedFormats::compile(new)?;
            let names = Vec::from_iter(new.iter().map(SourceName::of_format));
            let mut all = parse_saved(content.as_deref())?;
            all.retain(|old| !names.contains(&SourceName::of_format(old)));
            all.splice(..0, new.iter().filter(|it| !it.is_empty()).cloned());
            let json = serde_json::to_vec(&all).expect("a format is a plain struct");
            if json.len() > SAVED_BYTES_MAX {
                return Err(format!(
                    "the saved formats exceed {SAVED_BYTES_MAX} bytes: leave out the parts that \
                     needle learns right"
                ));
            }
            *content = (!all.is_empty()).then_some(json);
            Ok(())
        };
        let key = key.expect("the name is valid");
        let saved = self.store.update(&key, |it| Ok::<_, MetadataError>(change(it)))?;
        self.read().map(|()| saved)
    }
}
