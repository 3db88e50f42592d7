//! Lists every setting with its value and source.

use std::path::Path;

use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command};
use serde::Serialize;
use serde_json::Value;

use super::{ServeFlags, Settings, platform_folder};
use crate::exit::ConfigError;

/// A setting with its effective value.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct EffectiveSetting {
    /// The key as in the settings file, with dots between its parts.
    pub(crate) key: String,
    /// `null` if it is not set.
    pub(crate) value: Value,
    /// The source: `default`, `file ...`, `environment NEEDLE_...` or `flag --...`. For sizes that
    /// are derived from the memory limit, `memory_limit`; for the limit itself, what sets it.
    pub(crate) origin: String,
}

/// Settings that are set by a key at the top level and have no name of their own.
pub(super) const COMPOSED: [&str; 7] = [
    "storage.data",
    "storage.retention",
    "storage.disk_limit_bytes",
    "ingest.retention",
    "cluster.store",
    "cluster.catalog",
    "cluster.roles",
];

/// Returns every setting in the order of the file. `matches` are those of the command that has
/// `flags`.
pub(crate) fn effective(
    file: Option<&Path>,
    flags: &ServeFlags,
    matches: &ArgMatches,
) -> Result<Vec<EffectiveSetting>, ConfigError> {
    // Load them first to report errors.
    Settings::load(file, flags)?;
    let (mut settings, written) = Settings::fitted(file, flags)?;
    let memory = settings.memory.clone();
    if let (None, Some(limit)) = (&settings.memory_limit, &memory.limit) {
        settings.memory_limit = Some(limit.bytes.to_string());
    }
    if settings.data.is_none() {
        settings.data = Some(platform_folder()?);
    }
    settings.catalog = settings.catalog.as_deref().map(needle_storage::catalog_without_password);
    settings.hide_secrets_of_receivers();
    settings.hide_secrets_of_kafka();
    let values = serde_json::to_value(&settings).map_err(|error| ConfigError(error.to_string()))?;
    let mut flat = Vec::new();
    flatten("", &values, &mut flat);
    flat.retain(|(key, _)| !COMPOSED.iter().any(|composed| is_within(key, composed)));
    let given = flag_origins(matches);
    let settings = flat.into_iter().map(|(key, value)| {
        let by_flag = given
            .iter()
            .find(|(id, _)| {
                is_within(&key, id) && !matches!(&*key, "retention.services" | "retention.tenants")
            })
            .map(|(_, origin)| origin.clone());
        let by_file = || {
            is_written(&written, &key).then(|| {
                format!("file {}", file.map_or_else(String::new, |path| path.display().to_string()))
            })
        };
        let by_limit = || match (&memory.limit, key.as_str()) {
            (Some(limit), "memory_limit") => Some(limit.origin.clone()),
            (Some(_), key) if memory.derived.contains(&key) => Some("memory_limit".to_owned()),
            _ => None,
        };
        let origin = by_flag.or_else(by_file).or_else(by_limit);
        let origin = origin.unwrap_or_else(|| "default".to_owned());
        EffectiveSetting { key, value, origin }
    });
    Ok(settings.collect())
}

/// Returns whether `key` is `outer` or a part of it.
fn is_within(key: &str, outer: &str) -> bool {
    key.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

fn flatten(prefix: &str, value: &Value, flat: &mut Vec<(String, Value)>) {
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                let key = if prefix.is_empty() { name.clone() } else { format!("{prefix}.{name}") };
                flatten(&key, value, flat);
            }
        }
        value => flat.push((prefix.to_owned(), value.clone())),
    }
}

/// Returns whether the file sets this key, or a parent of it in a short form.
pub(super) fn is_written(table: &toml::Table, key: &str) -> bool {
    let (first, rest) = key.split_once('.').unwrap_or((key, ""));
    match table.get(first) {
        None => false,
        Some(toml::Value::Table(inner)) if !rest.is_empty() => is_written(inner, rest),
        Some(_) => true,
    }
}

/// Returns the settings that flags or variables set. The ids of the flags are the keys.
fn flag_origins(matches: &ArgMatches) -> Vec<(String, String)> {
    let flags = ServeFlags::augment_args(Command::new("serve"));
    let origin = |argument: &clap::Arg| {
        let id = argument.get_id().as_str();
        // A command may have only some of the flags.
        let source = matches.try_contains_id(id).ok().and_then(|_| matches.value_source(id))?;
        let origin = match source {
            ValueSource::CommandLine => format!("flag --{}", argument.get_long().unwrap_or(id)),
            ValueSource::EnvVariable => {
                format!(
                    "environment {}",
                    argument
                        .get_env()
                        .map_or_else(String::new, |name| name.to_string_lossy().into_owned())
                )
            }
            _ => return None,
        };
        Some((id.to_owned(), origin))
    };
    flags.get_arguments().filter_map(origin).collect()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn of(file: &str, arguments: &[&str]) -> Vec<EffectiveSetting> {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("needle.toml");
        fs::write(&path, file).unwrap();
        let command = ServeFlags::augment_args(Command::new("serve"));
        let matches = command.get_matches_from([&["serve"], arguments].concat());
        let flags = <ServeFlags as clap::FromArgMatches>::from_arg_matches(&matches).unwrap();
        let settings = effective(Some(&path), &flags, &matches).unwrap();
        let named = format!("file {}", path.display());
        settings
            .into_iter()
            .map(|setting| EffectiveSetting {
                origin: setting.origin.replace(&named, "file"),
                ..setting
            })
            .collect()
    }

    #[track_caller]
    fn assert_is(settings: &[EffectiveSetting], key: &str, value: impl Into<Value>, origin: &str) {
        let setting = settings
            .iter()
            .find(|setting| setting.key == key)
            .unwrap_or_else(|| panic!("no {key} in {settings:?}"));
        assert_eq!((&setting.value, setting.origin.as_str()), (&value.into(), origin), "{key}");
    }

    #[test]
    fn each_setting_has_its_source() {
        let settings = of(
            "log = \"warn\"\nretention = \"7d\"\n[ingest]\nnesting_max = 7\n",
            &["--http", "127.0.0.1:9", "--data", "/srv/needle"],
        );
        assert_is(&settings, "log", "warn", "file");
        assert_is(&settings, "retention.logs", "7d", "file");
        assert_is(&settings, "ingest.nesting_max", 7, "file");
        assert_is(&settings, "ingest.metrics", "ignore", "default");
        assert_is(&settings, "http", "127.0.0.1:9", "flag --http");
        assert_is(&settings, "data", "/srv/needle", "flag --data");
        assert_is(&settings, "disk_limit", Value::Null, "default");
        let earlier = of("[storage]\nflush_interval_ms = 9\n", &["--data", "/srv/needle"]);
        assert_is(&earlier, "storage.flush_interval_ms", 9, "file");
        assert!(!settings.iter().any(|setting| setting.key.starts_with("storage.data")
            || setting.key.starts_with("ingest.retention")));
    }
}
