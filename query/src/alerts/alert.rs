//! Defines an alert. It is part of a stored document, so a new field needs a default.

use std::collections::BTreeSet;

use needle_storage::model::{RecordId, UnixNanos};
use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_64;

use super::rule::Labels;
use crate::output::ui_link::page_link;

/// Stands for an erased quote.
pub(super) const ERASED: &str = "[deleted]";

/// The findings with the same labels in successive evaluations.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alert {
    /// What it is about.
    pub labels: Labels,
    /// Labels that are not part of its identity. They stay as the first finding had them, because
    /// Alertmanager identifies an alert by all labels (`Alert.Fingerprint` in prometheus/common).
    #[serde(default, skip_serializing_if = "Labels::is_empty")]
    pub(super) routing_labels: Labels,
    /// The last finding in words.
    pub summary: String,
    /// The computed columns of the last finding.
    pub values: Labels,
    /// The time of the first evaluation with the finding.
    pub since: UnixNanos,
    /// The time from which it fires. Until then it is pending.
    pub fired: Option<UnixNanos>,
    /// The time of the first complete evaluation without the finding.
    pub ended: Option<UnixNanos>,
    /// Sample lines and the cause.
    pub evidence: Option<AlertEvidence>,
    /// The receivers that do not know yet that it fires, its cause, or that it has ended.
    pub unsent: BTreeSet<String>,
    /// The fingerprint of its labels before a deletion has erased some of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) erased_fingerprint: Option<u64>,
    /// The id of the last cause that a rule with `why` has found for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) cause_id: Option<String>,
    pub(super) page: AlertPage,
    /// The start of the first window.
    pub(super) page_start: UnixNanos,
}

/// The page of the UI that shows an alert, with its query.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum AlertPage {
    Records(String),
    Table(String),
    Causes(String),
    Rules,
}

/// What an alert carries beside its numbers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlertEvidence {
    /// When it was collected.
    pub time: UnixNanos,
    /// Some records, one line each. They are removed when all receivers know of the end.
    pub samples: Vec<String>,
    /// The records of the samples.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) sample_records: Vec<(RecordId, UnixNanos)>,
    /// An id that opens the journey of an example.
    pub journey: Option<String>,
    /// Where the trouble began.
    pub cause: Option<AlertCause>,
}

/// A cause in short.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlertCause {
    /// The service in which the trouble began.
    pub service: String,
    /// `slow`, `network`, `errors` or `changed`.
    pub kind: String,
    /// What has happened, to whom, and with which fields.
    pub summary: String,
    /// The time of the first hurt request.
    pub began: UnixNanos,
}

impl AlertEvidence {
    pub(super) fn drop_samples(&mut self) {
        self.samples.clear();
        self.sample_records.clear();
    }
}

impl Alert {
    /// Whether it has fired and not ended.
    pub fn is_firing(&self) -> bool {
        self.fired.is_some() && self.ended.is_none()
    }

    /// Where the trouble began, if that is known.
    pub fn cause(&self) -> Option<&AlertCause> {
        self.evidence.as_ref()?.cause.as_ref()
    }

    /// Returns the labels that receivers and clients get.
    pub fn all_labels(&self) -> Labels {
        self.routing_labels.clone().into_iter().chain(self.labels.clone()).collect()
    }

    /// Identifies its labels: 16 hex digits.
    pub fn fingerprint(&self) -> String {
        format!("{:016x}", self.identity())
    }

    /// Whether a deletion has erased some of its labels.
    pub fn is_erased(&self) -> bool {
        self.erased_fingerprint.is_some()
    }

    pub(super) fn identity(&self) -> u64 {
        self.erased_fingerprint.unwrap_or_else(|| fingerprint(&self.labels))
    }

    /// Its page, relative to the server.
    pub fn link(&self) -> String {
        let (page, query) = match &self.page {
            AlertPage::Records(query) => ("/explore?view=records", query),
            AlertPage::Table(query) => ("/explore", query),
            AlertPage::Causes(query) => ("/overview", query),
            AlertPage::Rules => return "/alerts".to_owned(),
        };
        page_link(page, query, Some(self.page_start), self.ended)
    }
}

/// Identifies labels.
pub(super) fn fingerprint(labels: &Labels) -> u64 {
    // No UTF-8 text has this byte.
    let parts = labels.iter().flat_map(|(name, value)| [name.as_bytes(), value.as_bytes()]);
    XxHash3_64::oneshot(&parts.collect::<Vec<_>>().join(&0xff))
}
