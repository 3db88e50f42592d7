//! Derives the sizes of buffers and caches from one memory limit.
//!
//! Sizes in the settings file are not changed. The others are a part of the available memory, but
//! never more than their defaults, which need 2.2 GiB.

use super::{Settings, effective, parse_size};
use crate::exit::ConfigError;
use crate::memory::limit::MemoryLimit;

/// The memory of the program without records and queries: threads, catalog, open shards.
const PROGRAM_BYTES: u64 = 64 << 20;

/// A size that is derived from the limit.
struct Part {
    key: &'static str,
    size: fn(&mut Settings) -> &mut usize,
    /// The share of the available memory. All shares are half of it, because a body that is
    /// decoded, a flush, a merge and a page briefly need a multiple of their size.
    thousandths: u64,
}

const PARTS: [Part; 7] = [
    part("storage.memtable_bytes_max", |settings| &mut settings.storage.memtable_bytes_max, 130),
    part("storage.merge_bytes_max", |settings| &mut settings.storage.merge_bytes_max, 60),
    part(
        "storage.block_cache_bytes_max",
        |settings| &mut settings.storage.block_cache_bytes_max,
        40,
    ),
    part(
        "storage.template_cache_bytes_max",
        |settings| &mut settings.storage.template_cache_bytes_max,
        20,
    ),
    part("storage.page_bytes_max", |settings| &mut settings.storage.page_bytes_max, 40),
    part("ingest.in_flight_bytes_max", |settings| &mut settings.ingest.in_flight_bytes_max, 120),
    part("query.sql_memory_bytes_max", |settings| &mut settings.query.sql_memory_bytes_max, 150),
];

const fn part(key: &'static str, size: fn(&mut Settings) -> &mut usize, thousandths: u64) -> Part {
    Part { key, size, thousandths }
}

/// Sizes that depend on others.
const FLUSH_SIZE: &str = "storage.flush_bytes";
const REQUEST_SIZE: &str = "ingest.request_bytes_max";

/// The memory limit and the sizes that are derived from it.
#[derive(Clone, Debug, Default)]
pub(crate) struct MemoryPlan {
    pub(crate) limit: Option<MemoryLimit>,
    /// The keys whose values are lower than their defaults.
    pub(crate) derived: Vec<&'static str>,
}

impl Settings {
    /// Derives the sizes that the settings file `written` does not set from the configured limit,
    /// or else from `found`.
    pub(super) fn fit_memory(
        &mut self,
        written: &toml::Table,
        found: Option<MemoryLimit>,
    ) -> Result<(), ConfigError> {
        let set = self
            .memory_limit
            .as_deref()
            .map(|text| parse_size("memory_limit", text))
            .transpose()?;
        let set = set.map(|bytes| MemoryLimit { bytes, origin: "memory_limit".to_owned() });
        let Some(limit) = set.or(found) else { return Ok(()) };
        self.storage.memory_limit_bytes = Some(limit.bytes);
        let available = limit.bytes.saturating_sub(PROGRAM_BYTES).max(limit.bytes / 4);
        let is_free = |key: &str| !effective::is_written(written, key);
        let defaults = self.sizes();
        for Part { size, thousandths, .. } in PARTS.iter().filter(|part| is_free(part.key)) {
            let size = size(self);
            *size =
                (*size).min(usize::try_from(available / 1000 * thousandths).unwrap_or(usize::MAX));
        }
        self.relate(is_free);
        let derived =
            self.sizes().into_iter().zip(defaults).filter(|(now, default)| now != default);
        self.memory =
            MemoryPlan { limit: Some(limit), derived: derived.map(|((key, _), _)| key).collect() };
        Ok(())
    }

    /// Adjusts the sizes that are not set, so that they pass the checks of the crates.
    fn relate(&mut self, is_free: impl Fn(&str) -> bool) {
        let (storage, ingest) = (&mut self.storage, &mut self.ingest);
        if is_free(FLUSH_SIZE) {
            // Leave memory for records that arrive during a flush.
            storage.flush_bytes = storage.flush_bytes.min(storage.memtable_bytes_max / 14 * 5);
        } else if is_free("storage.memtable_bytes_max") {
            storage.memtable_bytes_max = storage.memtable_bytes_max.max(2 * storage.flush_bytes);
        }
        if is_free(REQUEST_SIZE) {
            // The largest record does not depend on the memory limit: a record that was accepted
            // must be accepted again when the log is replayed, also under a lower limit.
            let half = ingest.in_flight_bytes_max / 2;
            ingest.request_bytes_max =
                ingest.request_bytes_max.min(half).max(ingest.record_bytes_max);
        }
        if is_free("ingest.in_flight_bytes_max") {
            ingest.in_flight_bytes_max =
                ingest.in_flight_bytes_max.max(2 * ingest.request_bytes_max);
        }
    }

    pub(super) fn sizes(&mut self) -> Vec<(&'static str, usize)> {
        let mut sizes: Vec<_> = PARTS.iter().map(|part| (part.key, *(part.size)(self))).collect();
        sizes.push((FLUSH_SIZE, self.storage.flush_bytes));
        sizes.push((REQUEST_SIZE, self.ingest.request_bytes_max));
        sizes
    }

    /// The memory that the settings allow the program to use, in bytes.
    pub(crate) fn memory_bytes(&self) -> u64 {
        let mut settings = self.clone();
        PROGRAM_BYTES + PARTS.iter().map(|part| *(part.size)(&mut settings) as u64).sum::<u64>()
    }

    /// Returns a warning if the sizes add up to more than the limit.
    pub(crate) fn memory_warning(&self) -> Option<String> {
        let limit = self.memory.limit.as_ref()?;
        let (bytes, mib) = (self.memory_bytes(), |bytes: u64| bytes >> 20);
        (bytes > limit.bytes).then(|| {
            format!(
                "the settings allow {} MiB of memory, but the limit is {} MiB ({}), so the kernel \
                 may kill the server: remove sizes from the settings file to derive them from the \
                 limit, or raise it",
                mib(bytes),
                mib(limit.bytes),
                limit.origin
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fitted(file: &str, mib: u64) -> Settings {
        let mut settings = Settings::parse(file, "needle.toml").unwrap();
        let limit = MemoryLimit { bytes: mib << 20, origin: "memory.max".to_owned() };
        settings.fit_memory(&toml::from_str(file).unwrap(), Some(limit)).unwrap();
        settings
    }

    fn check(settings: &Settings) {
        settings.storage.check().unwrap();
        settings.ingest.check().unwrap();
        settings.query.check().unwrap();
    }

    #[test]
    fn derived_settings_are_valid_and_within_every_limit() {
        for mib in [128, 192, 256, 300, 512, 1_000, 1_024, 2_048, 100_000] {
            let settings = fitted("", mib);
            check(&settings);
            assert_eq!(settings.memory_warning(), None, "{mib} MiB: {settings:#?}");
        }
        // With less than the minimum it starts with a warning.
        let small = fitted("", 64);
        check(&small);
        assert!(small.memory_warning().unwrap().contains("the limit is 64 MiB (memory.max)"));
    }

    #[test]
    fn much_memory_leaves_the_defaults() {
        let (mut settings, mut default) = (fitted("", 2_253), Settings::default());
        assert_eq!(settings.sizes(), default.sizes());
        assert!(settings.memory.derived.is_empty());
    }

    #[test]
    fn sizes_in_the_file_win_and_cause_a_warning() {
        let file =
            "[storage]\nflush_bytes = 100000000\n[query]\nsql_memory_bytes_max = 1000000000\n";
        let settings = fitted(file, 256);
        check(&settings);
        assert_eq!(settings.query.sql_memory_bytes_max, 1_000_000_000);
        assert_eq!(
            settings.storage.memtable_bytes_max, 200_000_000,
            "it is raised for the size that is set"
        );
        assert!(!settings.memory.derived.contains(&"query.sql_memory_bytes_max"));
        let warning = settings.memory_warning().unwrap();
        assert!(warning.contains("but the limit is 256 MiB (memory.max)"), "{warning}");
        let request = fitted("[ingest]\nrequest_bytes_max = 67108864\n", 256);
        check(&request);
        assert_eq!(request.ingest.in_flight_bytes_max, 128 << 20);
    }

    #[test]
    fn a_configured_limit_overrides_the_detected_one() {
        let settings = fitted("memory_limit = \"256MiB\"\n", 100_000);
        assert_eq!(settings.memory.limit.as_ref().unwrap().bytes, 256 << 20);
        assert!(settings.storage.memtable_bytes_max < 40 << 20);
    }
}
