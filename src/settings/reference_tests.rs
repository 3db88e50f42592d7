//! Generates `docs/settings.md` and `deploy/needle.toml` from the structs of the settings: names
//! and texts from their source, values from their `Default`.
//!
//! The comment of a setting without a default ends with an example: ``Example: `"30d"`.``

use clap::{Args, Command};
use needle_test_support::generated::{assert_current, list_item, wrapped};
use serde_json::Value;

use super::effective::COMPOSED;
use super::{ServeFlags, Settings, effective};

/// Each table, the name of its struct, and the file with it.
const TABLES: [(&str, &str, &str); 12] = [
    ("", "Settings", "src/settings/mod.rs"),
    ("retention", "RetentionTable", "src/settings/retention.rs"),
    ("server", "ServerLimits", "src/server/limits.rs"),
    ("ingest", "IngestSettings", "ingest/src/settings.rs"),
    ("storage", "StoreSettings", "storage/src/settings.rs"),
    ("query", "QuerySettings", "query/src/engine.rs"),
    ("web", "WebSettings", "web/src/settings.rs"),
    ("ui", "UiSettings", "web/src/ui_settings.rs"),
    ("alerts", "AlertSettings", "src/settings/alerts.rs"),
    ("access", "AccessSettings", "src/tokens/roles.rs"),
    ("oidc", "OidcSettings", "src/oidc/mod.rs"),
    ("cluster", "ClusterSettings", "storage/src/store/cluster/settings.rs"),
];

const PAGE_START: &str = r#"# Settings

<!-- `make docs` generates this page from the code. -->

`needle serve` runs without any settings. To change some, pass a TOML file with `--config FILE` or
`NEEDLE_CONFIG`:

```toml
data = "/srv/needle"

[storage]
flush_interval_ms = 10_000
```

Environment variables override the file, and flags override both. `needle config` prints each value
and its source. The server reads its settings at the start, and exits with 78 if a key is unknown or
a value is invalid. The [systemd service](operations.md#systemd) reads `/etc/needle/needle.toml`.

Defaults are in parentheses. A small [`memory_limit`](sizing.md) lowers those that say "up to".
A key with `_bytes` takes a number of bytes, and a key with `_ms` a number of milliseconds.
[`deploy/needle.toml`](../deploy/needle.toml) has an example of every setting.

## General
"#;

const SAMPLE_START: &str = "\
# Settings of `needle serve`, for --config FILE or NEEDLE_CONFIG. Flags and variables override them.
#
# A line that begins with \"#:\" shows the default, unless its comment calls it an example. To change
# a setting, remove these two characters. `needle config` prints the values in use.
";

#[test]
fn generated_settings_page_is_current() {
    let flags = ServeFlags::augment_args(Command::new("serve"));
    let mut page = PAGE_START.to_owned();
    for Table { name, about, settings } in tables() {
        if !name.is_empty() {
            page += &format!("\n## `[{name}]`\n\n{}", wrapped("", &about));
        }
        page.push('\n');
        page.extend(settings.iter().map(|setting| list_item(&setting.entry(&flags))));
    }
    assert_current("docs/settings.md", &page);
}

#[test]
fn generated_sample_file_is_current() {
    let mut sample = SAMPLE_START.to_owned();
    for Table { name, about, settings } in tables() {
        if !name.is_empty() {
            sample += &format!("\n{}[{name}]\n", wrapped("# ", &about));
        }
        for setting in settings {
            let unit = setting.with_unit().map(|unit| format!(" # {unit}")).unwrap_or_default();
            let mut about = setting.about;
            if setting.follows_memory_limit {
                about += " A small `memory_limit` lowers the default.";
            }
            if setting.example.is_some() {
                about += " Example:";
            }
            let value = setting.example.unwrap_or_else(|| as_toml(&setting.default) + &unit);
            sample += &format!("\n{}#: {} = {value}\n", wrapped("# ", &about), setting.name);
        }
    }
    assert_current("deploy/needle.toml", &sample);
}

#[test]
fn the_reference_has_every_setting_of_needle_config() {
    let matches = ServeFlags::augment_args(Command::new("serve")).get_matches_from(["serve"]);
    let printed = effective(None, &ServeFlags::default(), &matches).unwrap();
    let mut printed: Vec<_> = printed.into_iter().map(|setting| setting.key).collect();
    let mut listed: Vec<_> = tables().flat_map(|table| table.settings).map(|one| one.key).collect();
    printed.sort();
    listed.sort();
    assert_eq!(listed, printed);
}

struct Table {
    name: &'static str,
    about: String,
    settings: Vec<Setting>,
}

struct Setting {
    name: String,
    /// The name with its table.
    key: String,
    about: String,
    default: Value,
    example: Option<String>,
    /// Whether a small `memory_limit` lowers the default.
    follows_memory_limit: bool,
}

fn tables() -> impl Iterator<Item = Table> {
    let top = comments(TABLES[0].1, TABLES[0].2);
    TABLES.into_iter().map(move |(name, structure, file)| {
        let about = top.iter().find(|(field, _)| field == name).map(|(_, about)| about.clone());
        let fields = comments(structure, file).into_iter();
        let settings = fields.filter_map(|(field, about)| Setting::of(name, field, &about));
        Table { name, about: about.unwrap_or_default(), settings: settings.collect() }
    })
}

impl Setting {
    /// `None` for a field that is no setting of its own.
    fn of(table: &str, name: String, comment: &str) -> Option<Setting> {
        let key = if table.is_empty() { name.clone() } else { format!("{table}.{name}") };
        let defaults = serde_json::to_value(Settings::default()).unwrap();
        let default = defaults.pointer(&format!("/{}", key.replace('.', "/")))?.clone();
        if default.is_object() || COMPOSED.contains(&key.as_str()) {
            return None;
        }
        let (about, example) = comment.split_once(" Example: `").unzip();
        let example = example.map(|example| example.trim_end_matches("`.").to_owned());
        assert!(example.is_some() || !default.is_null(), "the comment of {key} needs an example");
        let about = about.unwrap_or(comment).to_owned();
        let follows_memory_limit =
            Settings::default().sizes().iter().any(|(derived, _)| *derived == key);
        Some(Setting { name, key, about, default, example, follows_memory_limit })
    }

    /// Describes the setting for the page: its names, its default and its meaning.
    fn entry(&self, flags: &Command) -> String {
        let mut entry = format!("`{}`", self.key);
        if let Some(flag) = flags.get_arguments().find(|flag| *flag.get_id() == *self.key) {
            let long = flag.get_long().unwrap();
            let variable = flag.get_env().unwrap();
            entry += &format!(", `--{long}`, `{}`", variable.display());
        }
        let is_unset = self.default.is_null() || self.default.as_array().is_some_and(Vec::is_empty);
        if !is_unset {
            let bound = if self.follows_memory_limit { "up to " } else { "" };
            let value = self.with_unit().unwrap_or_else(|| format!("`{}`", as_toml(&self.default)));
            entry += &format!(" ({bound}{value})");
        }
        entry += &format!(": {}", self.about);
        // A path needs no example.
        let example = self.example.as_ref().filter(|example| !example.starts_with("\"/"));
        entry.extend(example.map(|example| format!(" Example: `{example}`.")));
        entry
    }

    /// A size or a duration in its largest whole unit.
    fn with_unit(&self) -> Option<String> {
        let units = match &self.name {
            name if name.ends_with("_ms") => {
                [(3_600_000, "h"), (60_000, "min"), (1_000, "s"), (1, "ms")]
            }
            name if name.contains("_bytes") => {
                [(1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB"), (1, "bytes")]
            }
            _ => return None,
        };
        let number = self.default.as_u64().filter(|number| *number > 0)?;
        let (factor, unit) = units.into_iter().find(|(factor, _)| number % factor == 0)?;
        Some(format!("{} {unit}", number / factor))
    }
}

/// The name and the comment of each field of a struct, as rustfmt lays them out.
fn comments(structure: &str, file: &str) -> Vec<(String, String)> {
    let source = std::fs::read_to_string(file).unwrap();
    let (_, body) = source.split_once(&format!("struct {structure} {{\n")).expect(structure);
    let (mut fields, mut comment) = (Vec::new(), Vec::new());
    for line in body.lines().take_while(|line| *line != "}").map(str::trim) {
        if let Some(text) = line.strip_prefix("/// ") {
            comment.push(text);
        } else if let Some(name) = line.split(' ').find_map(|word| word.strip_suffix(':')) {
            assert!(!comment.is_empty(), "{structure}::{name} needs a comment");
            fields.push((name.to_owned(), std::mem::take(&mut comment).join(" ")));
        }
    }
    fields
}

fn as_toml(value: &Value) -> String {
    toml::Value::try_from(value).unwrap().to_string()
}
