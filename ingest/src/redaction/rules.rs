//! Defines what is redacted, and counts it.

use needle_storage::model::conventions::KUBERNETES;
use regex::Regex;

use super::keys::{is_listed, plain};

/// Why a value is replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Key,
    Secret,
    Email,
    Card,
    Pattern,
}

/// How every replacement begins.
pub(super) const MARKER_START: &str = "[redacted:";

impl Kind {
    const ALL: [Kind; 5] = [Kind::Key, Kind::Secret, Kind::Email, Kind::Card, Kind::Pattern];

    fn name(self) -> &'static str {
        ["key", "secret", "email", "card", "pattern"][self as usize]
    }

    pub(super) fn marker(self) -> String {
        format!("{MARKER_START}{}]", self.name())
    }

    /// An id may have a shape by chance, and then stays. A secret goes even if it is an id too.
    pub(super) fn spares_ids(self) -> bool {
        self > Kind::Secret
    }
}

/// The number of replaced values of each kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RedactionCounts(pub(super) [u64; Kind::ALL.len()]);

impl RedactionCounts {
    /// Each kind with its number.
    pub fn by_kind(self) -> impl Iterator<Item = (&'static str, u64)> {
        Kind::ALL.map(Kind::name).into_iter().zip(self.0)
    }

    /// Adds other counts.
    pub fn add(&mut self, other: RedactionCounts) {
        self.0.iter_mut().zip(other.0).for_each(|(sum, count)| *sum += count);
    }
}

/// What is redacted. The default is nothing.
#[derive(Clone, Debug, Default)]
pub struct Redaction {
    pub(super) emails: bool,
    pub(super) cards: bool,
    pub(super) secrets: bool,
    /// In their plain form.
    pub(super) keys: Vec<String>,
    /// Whether they cover the name of a pod in the object of a shipper.
    pub(crate) hides_pods: bool,
    pub(super) patterns: Vec<Regex>,
}

impl Redaction {
    /// The rules for the settings `redact`, `redact_keys` and `redact_patterns`.
    pub fn new(kinds: &[String], keys: &[String], patterns: &[String]) -> Result<Self, String> {
        let mut rules = Redaction::default();
        for kind in kinds {
            match kind.trim() {
                "email" => rules.emails = true,
                "card" => rules.cards = true,
                "secret" => rules.secrets = true,
                "" => {}
                _ => return Err(format!("redact: {kind:?} is unknown: use email, card or secret")),
            }
        }
        for key in keys {
            let key = Some(plain(key))
                .filter(|plain| !plain.is_empty() && !key.contains('*'))
                .ok_or_else(|| {
                    format!(
                        "redact_keys: {key:?} is not a key: give a name such as phone, without `*`"
                    )
                })?;
            rules.keys.push(key);
        }

        rules.hides_pods = is_listed("kubernetes.pod_name", &rules.keys);

        // Ingest copies the names that shippers give a container to the keys of OpenTelemetry.
        for name in KUBERNETES {
            if name.of_shippers.iter().any(|key| rules.keys.contains(&plain(key))) {
                rules.keys.push(plain(name.standard));
            }
        }

        for pattern in patterns {
            // TOML reads `\b` within double quotes as a backspace.
            if pattern.contains('\u{8}') {
                return Err(format!(
                    "redact_patterns: {pattern:?} has a backspace: use '…' quotes"
                ));
            }
            let compiled = Regex::new(pattern).map_err(|error| {
                let reason = error.to_string();
                let reason = reason.rsplit("error: ").next().unwrap_or_default();
                format!("redact_patterns: '{pattern}' is not a regular expression: {reason}")
            })?;
            rules.patterns.push(compiled);
        }
        Ok(rules)
    }

    /// Whether anything is redacted.
    pub fn is_on(&self) -> bool {
        self.emails || self.cards || self.has_keys() || !self.patterns.is_empty()
    }

    pub(super) fn has_keys(&self) -> bool {
        self.secrets || !self.keys.is_empty()
    }
}
