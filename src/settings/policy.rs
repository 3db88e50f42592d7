//! Reads the settings of what is not stored: drop rules and redaction.

use needle_ingest::{DropRule, Redaction, StoragePolicy};
use needle_query::{Query, with_earlier_parts};
use needle_storage::model::Tenant;
use serde::{Deserialize, Serialize};

use super::Settings;

/// `[[drop]]`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DropTable {
    name: String,
    query: String,
    tenant: Option<String>,
}

impl DropTable {
    fn rule(&self, earlier: &[DropRule]) -> Result<DropRule, String> {
        // The name is the value of a label, which prometheus-client does not escape.
        let is_plain = |it: char| it.is_alphanumeric() || " _-.".contains(it);
        if self.name.is_empty() || !self.name.chars().all(is_plain) {
            return Err("invalid name: use letters, digits, spaces, `_`, `-` and `.`".to_owned());
        }
        if earlier.iter().any(|rule| rule.name == self.name) {
            return Err("another rule has this name: rename one of them".to_owned());
        }
        let tenant = self.tenant.as_deref().map(Tenant::new).transpose();
        let filter = Query::parse_filter(&self.query)?;
        Ok(DropRule {
            name: self.name.clone(),
            tenant: tenant.map_err(|error| error.to_string())?,
            with_earlier_parts: with_earlier_parts(filter.predicate()),
            filter,
        })
    }
}

impl Settings {
    /// Says in the log that records are not stored as they are sent.
    pub(crate) fn log_policy(&self) {
        if self.ingest.policy.redaction.is_on() {
            let (keys, patterns) = (self.redact_keys.len(), self.redact_patterns.len());
            tracing::info!(kinds = self.redact.join(","), keys, patterns, "redaction is on");
        }
        for DropTable { name, query, tenant } in &self.drop {
            tracing::info!(name, query, tenant, "a drop rule is on");
        }
        for warning in self.ingest.policy.drop_rules.iter().filter_map(DropRule::warning) {
            tracing::warn!("{warning}");
        }
    }

    pub(super) fn policy(&self) -> Result<StoragePolicy, String> {
        let mut drop_rules = Vec::new();
        for table in &self.drop {
            let rule = table.rule(&drop_rules);
            drop_rules.push(rule.map_err(|problem| format!("drop {:?}: {problem}", table.name))?);
        }
        let redaction = Redaction::new(&self.redact, &self.redact_keys, &self.redact_patterns)?;
        Ok(StoragePolicy { drop_rules, redaction })
    }
}
