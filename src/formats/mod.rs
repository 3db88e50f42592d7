//! Gives the API the formats of log lines, as the TOML of the settings file.

mod late_ids;
mod preview;

use std::sync::Arc;

use needle_api::{FormatPreview, FormatsAnswer, SourceFormat};
use needle_ingest::{FormatExchange, Ingest, LineFormat, SourceReport};
use needle_query::QueryEngine;
use needle_storage::model::Tenant;
use needle_storage::{MetadataError, Store};
use needle_web::{FormatError, LineFormats, source_query};
use serde::{Deserialize, Serialize};

use crate::settings::Settings;

/// The formats of one server. Its methods block.
pub(crate) struct Formats {
    pub(crate) exchange: FormatExchange,
    store: Arc<Store>,
    engine: QueryEngine,
}

/// A settings file with nothing but formats.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct FormatFile {
    ingest: FormatTables,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct FormatTables {
    line_formats: Vec<LineFormat>,
}

fn to_toml(line_formats: Vec<LineFormat>) -> String {
    let file =
        (!line_formats.is_empty()).then_some(FormatFile { ingest: FormatTables { line_formats } });
    file.map(|it| toml::to_string_pretty(&it).expect("a format is a table")).unwrap_or_default()
}

fn of_toml(text: &str) -> Result<Vec<LineFormat>, FormatError> {
    let file: FormatFile =
        toml::from_str(text).map_err(|error| FormatError::Refused(error.to_string()))?;
    let missing = "the settings have no format: begin with [[ingest.line_formats]]";
    let formats = Some(file.ingest.line_formats).filter(|formats| !formats.is_empty());
    formats.ok_or_else(|| FormatError::Refused(missing.to_owned()))
}

impl Formats {
    pub(crate) fn new(ingest: &Ingest, store: &Arc<Store>, engine: &QueryEngine) -> Formats {
        let exchange = FormatExchange::new(ingest.clone(), store.metadata());
        Formats { exchange, store: store.clone(), engine: engine.clone() }
    }

    /// Takes what the metadata store has.
    pub(crate) fn read(&self) -> Result<(), MetadataError> {
        self.exchange.read()?;
        let keys = late_ids::note(&*self.store.metadata(), &self.exchange.settings())?;
        self.engine.set_late_id_keys(keys);
        self.engine.stated_calls().read(&*self.store.metadata())
    }

    /// Takes what may change in the settings file without a restart.
    pub(crate) fn reload(&self, settings: &Settings) {
        self.exchange.reload(settings.ingest.clone());
        self.engine.stated_calls().set_of_settings(settings.stated_calls());
    }
}

impl LineFormats for Formats {
    fn list(&self, tenant: &Tenant) -> Result<FormatsAnswer, FormatError> {
        let describe = |report: SourceReport| {
            let SourceReport { format, is_stated, records, fitting, guesses, lacks } = report;
            let (service, file) = (format.service.clone(), format.file.clone());
            let (query, settings) =
                (source_query(&service, file.as_deref()), to_toml(vec![format]));
            SourceFormat {
                service,
                file,
                query,
                settings,
                is_stated,
                records,
                fitting,
                guesses,
                lacks,
            }
        };
        let sources = self.exchange.report(tenant)?.into_iter().map(describe).collect();
        let saved = self.exchange.settings().saved_formats.remove(tenant).unwrap_or_default();
        Ok(FormatsAnswer { sources, saved: to_toml(saved) })
    }

    fn save(&self, tenant: &Tenant, settings: &str) -> Result<(), FormatError> {
        if self.store.settings().is_temporary {
            let advice = "these files are read already: copy the format to a file, and name that \
                          with --config";
            return Err(FormatError::Refused(advice.to_owned()));
        }
        self.exchange.save(tenant, &of_toml(settings)?)?.map_err(FormatError::Refused)?;
        Ok(self.read()?)
    }

    fn preview(
        &self,
        source: (&str, Option<&str>),
        settings: &str,
        lines: &str,
    ) -> Result<FormatPreview, FormatError> {
        let tried = preview::read(self.exchange.settings(), of_toml(settings)?, source, lines);
        tried.map_err(FormatError::Refused)
    }
}
