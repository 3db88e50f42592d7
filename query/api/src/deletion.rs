//! Says what a deletion or a change of the retention removes.

use needle_model::UnixNanos;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::completeness::Completeness;
use crate::time::{self, Rfc3339Time};

/// The service of the test records of `needle doctor`. Their deletion leaves all dead letters.
pub const DOCTOR_SERVICE: &str = "needle-doctor";

/// The result of a deletion.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DeleteAnswer {
    /// Number of deleted records; 0 in a dry run.
    pub deleted: u64,
    /// Number of matching records, also in a dry run.
    pub matched: u64,
    /// The matching records by service, the most first.
    pub services: Vec<RecordsOfService>,
    /// The time of the oldest of these records.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "time")]
    #[schema(nullable = false, value_type = Option<Rfc3339Time>)]
    pub oldest: Option<UnixNanos>,
    /// The time of the newest of these records.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "time")]
    #[schema(nullable = false, value_type = Option<Rfc3339Time>)]
    pub newest: Option<UnixNanos>,
    /// In a dry run of a condition: the different texts that matched, the most frequent first.
    pub texts: Vec<MatchedText>,
    /// Whether the records that the dry run has read have more texts than `texts`.
    pub has_more_texts: bool,
    /// Number of the tenant's dead letters that go with the records, also in a dry run.
    pub dead_letters: u64,
    /// With this value of the parameter `before`, a deletion leaves the records and the dead
    /// letters that arrive after this answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub before: Option<String>,
    /// Remarks on the condition.
    pub notes: Vec<String>,
    /// Which data was searched. In a shard that could not be read, the records of an id are deleted
    /// but not counted, and those of a condition stay.
    pub completeness: Completeness,
}

/// What a change of the retention deletes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RetentionAnswer {
    /// The id that confirms this change. It is absent if no change waits.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub change: Option<String>,
    /// With this value of the parameter `preview`, a confirmation deletes the records of this
    /// answer, or is refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub preview: Option<String>,
    /// Number of stored records that the confirmation deletes.
    pub matched: u64,
    /// These records by tenant and service, the most first.
    pub services: Vec<RecordsOfService>,
    /// The time of the oldest of these records.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "time")]
    #[schema(nullable = false, value_type = Option<Rfc3339Time>)]
    pub oldest: Option<UnixNanos>,
    /// The time of the newest of these records.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "time")]
    #[schema(nullable = false, value_type = Option<Rfc3339Time>)]
    pub newest: Option<UnixNanos>,
    /// Warnings, such as rules that match no tenant or service.
    pub notes: Vec<String>,
    /// Which data was counted.
    pub completeness: Completeness,
}

/// A text by which records match a condition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MatchedText {
    /// The value of a field, or a match with its neighbouring characters.
    pub text: String,
    /// The number of records that have it.
    pub records: u64,
}

/// Some records of one service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RecordsOfService {
    /// The tenant.
    pub tenant: String,
    /// The service.
    pub service: String,
    /// The number of records.
    pub records: u64,
}
