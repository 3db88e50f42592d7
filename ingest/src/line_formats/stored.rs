//! Keeps the learned formats in the metadata store, for restarts and for the other nodes.
//!
//! Each tenant has one document. It has the names of services, files and keys, and no line.

use std::collections::{BTreeMap, HashMap};

use needle_storage::model::{Tenant, UnixNanos};
use needle_storage::{DocumentKey, DocumentKind, DocumentVersion, MetadataError, MetadataStore};
use serde::{Deserialize, Serialize};

use super::format::{LearnedFormat, LineFormat, SourceName};
use super::known::{KnownSources, Seeds};
use super::sample::SourceCounts;
use super::stated::StatedFormats;

/// A document has so many sources: those that have sent last.
const SOURCES_MAX: usize = 2_000;
/// A source that has been silent for so long is forgotten.
const SILENCE_MAX_NS: u64 = 30 * 86_400_000_000_000;

/// A source in a document.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct StoredSource {
    learned: LearnedFormat,
    is_settled: bool,
    counts: SourceCounts,
    last_seen: u64,
}

/// Exchanges the sources of a node with the metadata store.
#[derive(Debug, Default)]
pub(crate) struct StoredSources {
    /// The documents as they were read last.
    versions: HashMap<Tenant, DocumentVersion>,
}

/// How the lines of a source are read, for people.
#[derive(Clone, Debug, PartialEq)]
pub struct SourceReport {
    /// Its stated and learned parts, for its service and its file.
    pub format: LineFormat,
    /// Whether a user states a part of it.
    pub is_stated: bool,
    /// The number of its records.
    pub records: u64,
    /// How many of them have the format.
    pub fitting: u64,
    /// The parts that its lines do not prove, each as `setting: reason`.
    pub guesses: Vec<String>,
    /// What its records lack.
    pub lacks: Vec<String>,
}

fn kind() -> DocumentKind {
    DocumentKind::new("learned-formats").expect("the name is valid")
}

fn key(tenant: &Tenant) -> DocumentKey {
    DocumentKey::new(Some(tenant.clone()), kind(), "sources").expect("the name is valid")
}

/// A document that cannot be read has no sources. They are learned again.
fn parse(content: Option<&[u8]>) -> BTreeMap<SourceName, StoredSource> {
    let all: Vec<StoredSource> =
        content.and_then(|it| serde_json::from_slice(it).ok()).unwrap_or_default();
    all.into_iter().map(|it| (SourceName::of_format(&it.learned.format), it)).collect()
}

impl StoredSources {
    /// Takes the formats that have changed in the store.
    pub(crate) fn read(
        &mut self,
        store: &dyn MetadataStore,
        known: &KnownSources,
    ) -> Result<(), MetadataError> {
        for document in store.list(&kind())? {
            let Some(tenant) = document.key.tenant() else { continue };
            if self.versions.insert(tenant.clone(), document.version()) == Some(document.version())
            {
                continue;
            }
            for (name, stored) in parse(Some(&document.content)) {
                let source = known.get(tenant, &name, &Seeds::default());
                let mut source = source.lock();
                // A provisional format is soon learned again, and would hide this node's lines.
                let is_news = stored.is_settled && source.learned != stored.learned;
                if is_news && !source.has_changed {
                    source.replace(stored.learned);
                    source.has_changed = false;
                } else if !source.has_changed
                    && let Some(zone) = stored.learned.format.timezone
                {
                    source.set_zone(Some(zone));
                    source.has_changed = false;
                }
                source.last_seen = source.last_seen.max(UnixNanos(stored.last_seen));
            }
        }
        Ok(())
    }

    /// Writes the formats that have changed on this node; with `counts` also new numbers alone.
    pub(crate) fn write(
        store: &dyn MetadataStore,
        known: &KnownSources,
        counts: bool,
    ) -> Result<(), MetadataError> {
        let mut changed: BTreeMap<Tenant, Vec<_>> = BTreeMap::new();
        for (tenant, shared) in known.all() {
            let mut source = shared.lock();
            if source.has_changed || counts && source.counts.records > 0 {
                let stored = StoredSource {
                    learned: source.learned.clone(),
                    is_settled: source.is_settled,
                    counts: std::mem::take(&mut source.counts),
                    last_seen: source.last_seen.0,
                };
                let has_changed = std::mem::take(&mut source.has_changed);
                changed.entry(tenant).or_default().push((shared.clone(), has_changed, stored));
            }
        }

        let mut outcome = Ok(());
        for (tenant, sources) in changed {
            let written = store.update(&key(&tenant), |content| {
                let new = sources.iter().map(|(_, has_changed, stored)| (*has_changed, stored));
                *content = Some(merged(content.as_deref(), new));
                Ok(())
            });
            for (shared, has_changed, stored) in sources.iter().filter(|_| written.is_err()) {
                let mut source = shared.lock();
                source.has_changed |= has_changed;
                source.counts.add(stored.counts);
            }
            outcome = outcome.and(written);
        }
        outcome
    }

    /// Describes the sources of a tenant, by service and file.
    pub(crate) fn report(
        store: &dyn MetadataStore,
        tenant: &Tenant,
        stated: &StatedFormats,
    ) -> Result<Vec<SourceReport>, MetadataError> {
        let document = store.get(&key(tenant))?;
        let all = parse(document.as_ref().map(|it| &it.content[..])).into_values();
        let has_lines = |it: &StoredSource| it.counts.records > 0 || !it.learned.format.is_empty();
        Ok(all.filter(has_lines).map(|source| source.report(stated)).collect())
    }
}

/// A document with the sources of this node. Each comes with whether its format has changed.
fn merged<'s>(
    content: Option<&[u8]>,
    new: impl Iterator<Item = (bool, &'s StoredSource)>,
) -> Vec<u8> {
    let mut all = parse(content);
    for (has_changed, new) in new {
        let name = SourceName::of_format(&new.learned.format);
        let unknown = || StoredSource { counts: SourceCounts::default(), ..new.clone() };
        let stored = all.entry(name).or_insert_with(unknown);
        if has_changed && (new.is_settled || !stored.is_settled) {
            (stored.learned, stored.is_settled) = (new.learned.clone(), new.is_settled);
        }
        stored.counts.add(new.counts);
        stored.last_seen = stored.last_seen.max(new.last_seen);
    }
    let mut all = Vec::from_iter(all.into_values());
    all.sort_by_key(|source| std::cmp::Reverse(source.last_seen));
    let oldest = all.first().map_or(0, |it| it.last_seen.saturating_sub(SILENCE_MAX_NS));
    all.truncate(all.partition_point(|it| it.last_seen >= oldest).min(SOURCES_MAX));
    serde_json::to_vec(&all).expect("a source is a plain struct")
}

impl StoredSource {
    fn report(self, all_stated: &StatedFormats) -> SourceReport {
        let LearnedFormat { format: learned, mut guesses, mut hints } = self.learned;
        let stated = all_stated.find(&learned.service, learned.file.as_deref());
        let own = stated.map(|it| it.stated.clone()).unwrap_or_default();
        let settings = serde_json::to_value(&own).expect("a format is a plain struct");
        let is_open =
            |text: &String| text.split(':').next().is_none_or(|it| settings.get(it).is_none());
        let (service, file) = (learned.service.clone(), learned.file.clone());
        let format = LineFormat { service, file, ..own.filled_from(&learned) };

        let counts = self.counts;
        if counts.without_zone > 0 && format.timezone.is_none() {
            guesses.push("timezone: nothing shows the zone, so times are read as UTC".to_owned());
        }
        let has_guess = guesses.iter().any(|guess| guess.starts_with("timezone: "));
        if learned.timezone.as_ref().is_some_and(|it| it.starts_with(['+', '-'])) && !has_guess {
            guesses.push("timezone: only the moments of some lines show this offset".to_owned());
        }
        guesses.retain(is_open);
        hints.retain(is_open);
        let mut lacks = Vec::new();
        for (count, what, setting) in [
            (counts.with_time, "time", "time_key: "),
            (counts.with_level, "level", "level_key: "),
            (counts.with_id, "request id", "id_key: "),
        ] {
            let own = Vec::from_iter(hints.extract_if(.., |hint| hint.starts_with(setting)));
            let is_stated = settings.get(setting.trim_end_matches([':', ' '])).is_some();
            if count == 0 && counts.records > 0 && !(is_stated && what == "request id") {
                let own = own.iter().map(|hint| format!("; {}", &hint[setting.len()..]));
                lacks.push(format!("no {what}{}", String::from_iter(own)));
            }
        }
        lacks.extend(hints);
        let SourceCounts { records, fitting, .. } = counts;
        SourceReport { format, is_stated: stated.is_some(), records, fitting, guesses, lacks }
    }
}
