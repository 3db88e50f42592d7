//! Defines the settings of the HTTP API and their limits.

use std::time::Duration;

use needle_query::model::UnixNanos;

/// Limits and timeouts of queries.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct WebSettings {
    /// Default number of records on a page of a search.
    pub search_limit_default: usize,
    /// Largest number of records on a page of a search.
    pub search_limit_max: usize,
    /// Largest number of older matches that a tail can send first.
    pub tail_backfill_max: usize,
    /// Time without events in milliseconds after which a tail sends a heartbeat.
    pub tail_heartbeat_ms: u64,
    /// Default timeout of queries in milliseconds.
    pub query_timeout_ms: u64,
    /// Largest timeout of queries in milliseconds. Longer ones are reduced to it.
    pub query_timeout_max_ms: u64,
    /// Set if the server has only the files of a command. The tools for assistants then read all
    /// time by default, and link to no page.
    #[serde(skip)]
    pub files: Option<ServedFiles>,
}

/// What only the command knows about the files that its server has.
#[derive(Clone, Copy, Debug, Eq)]
pub struct ServedFiles {
    /// Returns the end of their activity. Behind it, `why` would find every service silent.
    pub end: fn() -> Option<UnixNanos>,
}

impl PartialEq for ServedFiles {
    fn eq(&self, other: &ServedFiles) -> bool {
        std::ptr::fn_addr_eq(self.end, other.end)
    }
}

impl Default for WebSettings {
    fn default() -> Self {
        WebSettings {
            search_limit_default: 100,
            search_limit_max: 100_000,
            tail_backfill_max: 10_000,
            tail_heartbeat_ms: 15_000,
            query_timeout_ms: 30_000,
            query_timeout_max_ms: 300_000,
            files: None,
        }
    }
}

impl WebSettings {
    /// The end of the activity in the files of a command, if it lies behind `start`.
    pub(crate) fn end_of_files(&self, start: Option<UnixNanos>) -> Option<UnixNanos> {
        (self.files?.end)().filter(|end| start.is_none_or(|start| start < *end))
    }
}

/// Why settings are invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SettingsError {
    /// A value must be above zero.
    #[error("web.{name} is 0: set it to at least 1")]
    Zero {
        /// The name of the setting.
        name: &'static str,
    },
    /// The default timeout is longer than the maximum.
    #[error(
        "web.query_timeout_ms is {default}, above web.query_timeout_max_ms ({max}): decrease the \
         first or increase the second"
    )]
    TimeoutAboveMax {
        /// `query_timeout_ms`.
        default: u64,
        /// `query_timeout_max_ms`.
        max: u64,
    },
    /// The default is above the maximum.
    #[error(
        "web.search_limit_default is {default}, above web.search_limit_max ({max}): decrease the \
         first or increase the second"
    )]
    DefaultAboveMax {
        /// `search_limit_default`.
        default: usize,
        /// `search_limit_max`.
        max: usize,
    },
}

impl WebSettings {
    /// Checks the values. Call this before the settings are used.
    pub fn check(&self) -> Result<(), SettingsError> {
        let above_zero = [
            ("search_limit_default", self.search_limit_default > 0),
            ("tail_heartbeat_ms", self.tail_heartbeat_ms > 0),
            ("query_timeout_ms", self.query_timeout_ms > 0),
        ];
        if let Some((name, _)) = above_zero.into_iter().find(|(_, holds)| !holds) {
            return Err(SettingsError::Zero { name });
        }
        if self.search_limit_default > self.search_limit_max {
            return Err(SettingsError::DefaultAboveMax {
                default: self.search_limit_default,
                max: self.search_limit_max,
            });
        }
        if self.query_timeout_ms > self.query_timeout_max_ms {
            return Err(SettingsError::TimeoutAboveMax {
                default: self.query_timeout_ms,
                max: self.query_timeout_max_ms,
            });
        }
        Ok(())
    }

    pub(crate) fn tail_heartbeat(&self) -> Duration {
        Duration::from_millis(self.tail_heartbeat_ms)
    }

    /// The timeout of a query that requests this one.
    pub(crate) fn query_timeout(&self, requested: Option<Duration>) -> Duration {
        requested
            .unwrap_or(Duration::from_millis(self.query_timeout_ms))
            .min(Duration::from_millis(self.query_timeout_max_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_defaults_are_valid() {
        assert_eq!(WebSettings::default().check(), Ok(()));
    }

    #[test]
    fn invalid_settings_are_reported_by_name() {
        let zero = WebSettings { tail_heartbeat_ms: 0, ..WebSettings::default() };
        assert_eq!(zero.check(), Err(SettingsError::Zero { name: "tail_heartbeat_ms" }));
        let crossed = WebSettings {
            search_limit_default: 11,
            search_limit_max: 10,
            ..WebSettings::default()
        };
        assert!(crossed.check().is_err());
        let hasty = WebSettings { query_timeout_max_ms: 10, ..WebSettings::default() };
        assert_eq!(hasty.check(), Err(SettingsError::TimeoutAboveMax { default: 30_000, max: 10 }));
    }

    #[test]
    fn a_query_can_set_its_timeout_up_to_the_maximum() {
        let settings = WebSettings::default();
        for (asked_ms, given_ms) in
            [(None, 30_000), (Some(5), 5), (Some(60_000), 60_000), (Some(1_000_000), 300_000)]
        {
            assert_eq!(
                settings.query_timeout(asked_ms.map(Duration::from_millis)),
                Duration::from_millis(given_ms)
            );
        }
    }

    #[test]
    fn an_unknown_key_is_rejected() {
        let error = serde_json::from_str::<WebSettings>(r#"{"search_limit": 5}"#)
            .expect_err("the key does not exist");
        assert!(error.to_string().contains("search_limit_default"), "{error}");
    }
}
