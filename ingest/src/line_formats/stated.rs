//! Chooses among the formats that the settings and admins state.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, PoisonError};

use needle_storage::RawRequest;
use needle_storage::model::{Signal, Tenant};
use needle_storage::predicate::Wildcard;

use super::compiled::CompiledFormat;
use super::format::{LineFormat, file_name};

/// The option of a request that holds the stated formats, as JSON.
pub(crate) const STATED_OPTION: &str = "line_formats";
/// So many lists of formats stay compiled. Each change of the settings brings a new one.
const COMPILED_MAX: usize = 1_024;

/// The stated formats of one request.
#[derive(Clone, Debug, Default)]
pub(crate) struct StatedFormats(Option<Arc<[StatedFormat]>>);

#[derive(Debug)]
struct StatedFormat {
    service: Option<Wildcard>,
    file: Option<Wildcard>,
    format: CompiledFormat,
}

impl StatedFormats {
    /// Compiles formats, or says what is wrong with one.
    pub(crate) fn compile(formats: &[LineFormat]) -> Result<StatedFormats, String> {
        let compile = |format: &LineFormat| {
            let LineFormat { service, file, .. } = format;
            let name = file.as_ref().filter(|_| service.is_empty()).unwrap_or(service);
            Ok(StatedFormat {
                service: (!service.is_empty()).then(|| Wildcard::new(service)),
                file: file.as_deref().map(Wildcard::new),
                format: CompiledFormat::of_stated(format)
                    .map_err(|error| format!("the line format of {name:?}: {error}"))?,
            })
        };
        formats.iter().map(compile).collect::<Result<_, _>>().map(Some).map(StatedFormats)
    }

    /// The first format for the lines of this service and file.
    pub(crate) fn find(&self, service: &str, path: Option<&str>) -> Option<&CompiledFormat> {
        let is_for_them = |stated: &&StatedFormat| {
            let has_path = |file: &Wildcard| {
                path.is_some_and(|path| file.matches(path) || file.matches(file_name(path)))
            };
            stated.service.as_ref().is_none_or(|own| own.matches(service))
                && stated.file.as_ref().is_none_or(has_path)
        };
        self.0.as_ref()?.iter().find(is_for_them).map(|stated| &stated.format)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_none()
    }
}

/// The stated formats of this server, and those that the requests of replay and of other nodes
/// have.
#[derive(Debug)]
pub(crate) struct StatedFormatCache {
    /// Those of the settings, as JSON.
    common: Option<String>,
    /// The same behind those that the admins of a tenant have saved.
    of_tenants: HashMap<Tenant, String>,
    compiled: Mutex<HashMap<String, StatedFormats>>,
}

impl StatedFormatCache {
    pub(crate) fn new(
        common: &[LineFormat],
        saved: &BTreeMap<Tenant, Vec<LineFormat>>,
    ) -> StatedFormatCache {
        let json = |saved: &[LineFormat]| {
            serde_json::to_string(&[saved, common].concat()).expect("a format is a plain struct")
        };
        StatedFormatCache {
            common: (!common.is_empty()).then(|| json(&[])),
            of_tenants: saved.iter().map(|(tenant, all)| (tenant.clone(), json(all))).collect(),
            compiled: Mutex::default(),
        }
    }

    fn json_for(&self, tenant: &Tenant) -> Option<&String> {
        self.of_tenants.get(tenant).or(self.common.as_ref())
    }

    /// Writes the formats of this server into a request that has arrived.
    pub(crate) fn add_to(&self, request: &mut RawRequest) {
        let own =
            self.json_for(&request.tenant).filter(|_| request.format.signal() == Signal::Logs);
        request.options.extend(own.map(|own| (STATED_OPTION.to_owned(), own.clone())));
    }

    /// The formats that a request has.
    pub(crate) fn of(&self, request: &RawRequest) -> Result<StatedFormats, String> {
        self.compile(request.option(STATED_OPTION))
    }

    /// The formats that the next request of a tenant gets.
    pub(crate) fn of_tenant(&self, tenant: &Tenant) -> Result<StatedFormats, String> {
        self.compile(self.json_for(tenant).map(String::as_str))
    }

    fn compile(&self, json: Option<&str>) -> Result<StatedFormats, String> {
        let Some(json) = json else { return Ok(StatedFormats::default()) };
        let mut compiled = self.compiled.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(formats) = compiled.get(json) {
            return Ok(formats.clone());
        }
        let formats = serde_json::from_str::<Vec<LineFormat>>(json)
            .map_err(|error| error.to_string())
            .and_then(|formats| StatedFormats::compile(&formats))?;
        if compiled.len() >= COMPILED_MAX {
            compiled.clear();
        }
        compiled.insert(json.to_owned(), formats.clone());
        Ok(formats)
    }
}
