//! Defines the signals, their schemas, and tenants.

use std::fmt;
use std::sync::{Arc, LazyLock};

use arrow::datatypes::{Field, Schema, SchemaRef};
use serde::{Deserialize, Serialize};

use super::column_specs::{COMMON_COLUMNS, ColumnSpec, LOG_COLUMNS, SPAN_COLUMNS, column};

/// The kind of records in a batch, a shard or a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Signal {
    /// Log records.
    Logs,
    /// Spans.
    Spans,
}

impl Signal {
    /// Both signals.
    pub const ALL: [Signal; 2] = [Signal::Logs, Signal::Spans];

    /// `logs` or `spans`, as in paths and table names.
    pub fn as_str(self) -> &'static str {
        match self {
            Signal::Logs => "logs",
            Signal::Spans => "spans",
        }
    }

    /// The signal with a name that [`Signal::as_str`] gives.
    pub fn named(name: &str) -> Option<Signal> {
        Signal::ALL.into_iter().find(|signal| signal.as_str() == name)
    }

    /// `log` or `span`: the kind of one record.
    pub fn of_record(self) -> &'static str {
        match self {
            Signal::Logs => "log",
            Signal::Spans => "span",
        }
    }

    /// The column with the time by which records are sorted.
    pub fn time_column(self) -> &'static str {
        match self {
            Signal::Logs => column::TIMESTAMP,
            Signal::Spans => column::START,
        }
    }

    /// The columns of this signal.
    pub fn schema(self) -> SchemaRef {
        match self {
            Signal::Logs => logs_schema(),
            Signal::Spans => spans_schema(),
        }
    }
}

impl fmt::Display for Signal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The prefix of the folder of a tenant whose name is not safe as a folder name. No tenant's name
/// begins with `_`.
const ODD_FOLDER: &str = "_tenant-";

/// Whether Windows treats a file of this name as a device: only the part before the first dot
/// counts.
fn is_device(name: &str) -> bool {
    let stem = name.split('.').next().unwrap_or(name).to_ascii_lowercase();
    let numbered = |device: &str| {
        stem.strip_prefix(device)
            .is_some_and(|number| number.len() == 1 && number.as_bytes()[0].is_ascii_digit())
    };
    ["con", "prn", "aux", "nul"].contains(&stem.as_str()) || numbered("com") || numbered("lpt")
}

/// The owner of records: 1 to 64 letters, digits, `_`, `.` or `-`, so that the name is safe in a
/// path.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Tenant(Arc<str>);

/// An invalid tenant name.
#[derive(Debug, thiserror::Error)]
#[error(
    "tenant name {0:?} is invalid: use 1 to 64 letters, digits, `_`, `.` or `-`, starting with a \
     letter or digit"
)]
pub struct TenantError(String);

impl Tenant {
    /// The tenant of that name.
    pub fn new(name: &str) -> Result<Tenant, TenantError> {
        let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '.' | '-');
        let starts_well = name.starts_with(|c: char| c.is_ascii_alphanumeric());
        if starts_well && name.len() <= 64 && name.chars().all(allowed) {
            Ok(Tenant(name.into()))
        } else {
            Err(TenantError(name.to_owned()))
        }
    }

    /// The tenant's name.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The folder of the tenant's shards, which is unique on every file system. Some treat `Shop`
    /// and `shop` as one name (macOS, Windows), drop a dot at the end, or reserve names like `con`
    /// or `nul.eu` for devices (Windows). A tenant with such a name has the folder
    /// `_tenant-NAME-CAPITALS`: the name in lower case, and a hexadecimal number whose bits mark
    /// the capital letters, the lowest bit for the first character.
    pub fn folder(&self) -> String {
        let name = self.as_str();
        let capitals = name
            .bytes()
            .enumerate()
            .filter(|(_, byte)| byte.is_ascii_uppercase())
            .fold(0_u64, |bits, (at, _)| bits | 1 << at);
        if capitals == 0 && !name.ends_with('.') && !is_device(name) {
            return name.to_owned();
        }
        format!("{ODD_FOLDER}{}-{capitals:x}", name.to_ascii_lowercase())
    }

    /// The tenant of a folder below the data folder. Earlier versions named every folder after the
    /// tenant itself.
    pub fn of_folder(folder: &str) -> Option<Tenant> {
        let Some((name, capitals)) =
            folder.strip_prefix(ODD_FOLDER).and_then(|rest| rest.rsplit_once('-'))
        else {
            return Tenant::new(folder).ok();
        };
        let capitals = u64::from_str_radix(capitals, 16).ok()?;
        let is_capital = |at: usize| at < 64 && capitals >> at & 1 == 1;
        let name: String = name
            .char_indices()
            .map(|(at, c)| if is_capital(at) { c.to_ascii_uppercase() } else { c })
            .collect();
        Tenant::new(&name).ok().filter(|tenant| tenant.folder() == folder)
    }
}

impl Default for Tenant {
    fn default() -> Self {
        Tenant("default".into())
    }
}

/// The columns of `logs`, in order.
pub fn logs_schema() -> SchemaRef {
    static SCHEMA: LazyLock<SchemaRef> = LazyLock::new(|| schema_of(Signal::Logs, LOG_COLUMNS));
    SCHEMA.clone()
}

/// The columns of `spans`, in order.
pub fn spans_schema() -> SchemaRef {
    static SCHEMA: LazyLock<SchemaRef> = LazyLock::new(|| schema_of(Signal::Spans, SPAN_COLUMNS));
    SCHEMA.clone()
}

fn schema_of(signal: Signal, own: &[ColumnSpec]) -> SchemaRef {
    let columns = COMMON_COLUMNS.iter().chain(own).map(|spec| {
        let name = if spec.name == column::TIMESTAMP { signal.time_column() } else { spec.name };
        Field::new(name, (spec.data_type)(), spec.is_nullable)
    });
    Arc::new(Schema::new(columns.collect::<Vec<_>>()))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// The name as the most restrictive file systems treat it.
    fn on_disk(folder: &str) -> String {
        folder.trim_end_matches('.').to_lowercase()
    }

    #[test]
    fn folders_of_tenants_differ_on_every_file_system_and_lead_back_to_them() {
        let mut folders = BTreeMap::new();
        let long = "Z".repeat(64);
        for name in [
            "shop",
            "Shop",
            "SHOP",
            "shop.",
            "shop..",
            "Shop.",
            "con",
            "Con",
            "nul.eu",
            "com1",
            "needle",
            "Needle",
            "tenant-shop-1",
            &long,
        ] {
            let tenant = Tenant::new(name).unwrap();
            let folder = tenant.folder();
            assert_eq!(Tenant::of_folder(&folder), Some(tenant), "{folder}");
            assert!(
                !is_device(&folder) && !folder.ends_with('.') && !folder.starts_with("_needle"),
                "{folder}"
            );
            assert_eq!(folders.insert(on_disk(&folder), name), None, "{folder}");
        }
        assert_eq!(Tenant::new("default").unwrap().folder(), "default");
        assert_eq!(Tenant::new("Shop").unwrap().folder(), "_tenant-shop-1");
    }

    #[test]
    fn folders_of_earlier_versions_are_those_of_their_tenants() {
        for name in ["Shop", "shop", "con"] {
            assert_eq!(Tenant::of_folder(name), Tenant::new(name).ok());
        }
        for folder in
            ["_needle", "_tenant-shop-0", "_tenant-shop", "_tenant-shop-x", "_tenant-shop-100"]
        {
            assert_eq!(Tenant::of_folder(folder), None, "{folder}");
        }
    }
}
