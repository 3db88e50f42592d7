#![doc = include_str!("../README.md")]

mod backup;
mod bits;
mod catalog;
mod check;
mod clock;
mod compaction;
mod disk;
mod folder_owner;
#[cfg(test)]
mod format_page_tests;
#[doc(hidden)]
pub mod fuzzing;
mod id_index;
mod layout;
mod legacy;
mod local_object_store;
mod memtable;
mod metadata;
mod metrics;
mod ownership;
mod read;
mod repair;
mod reserve_loan;
mod retention;
mod scan_threads;
mod settings;
mod shard;
mod side_by_side;
mod store;
mod thread_priority;
mod tls;
pub mod varint;
mod wal;

pub use needle_model::{self as model, line_forms, predicate};

pub use backup::{CopyCommand, CopyReport, DataLocation, copy_data};
pub use catalog::RecordList;
pub use check::folder_health::{FolderHealth, folder_health, folder_holder, formats};
pub use check::{CheckReport, Finding, FindingKind, check, check_cluster};
pub use clock::{Clock, SystemClock};
pub use disk::{Disk, DiskFile, Entry, FileSystem, LocalDisk};
pub use metadata::{
    Document, DocumentKey, DocumentKind, DocumentVersion, FolderMetadata, MemoryMetadata,
    MetadataError, MetadataStore,
};
pub use model::field_stats::FieldCounts;
pub use model::record_place::{PlacedRecords, RecordPlace};
pub use read::snapshot::{
    ColumnScan, ComparedField, ComparedPlace, Coverage, CoveredTime, Derivation, DerivedRow,
    DerivedRowVisitor, DistinctValues, ExcludedRecords, FieldComparison, FieldProfile,
    FoundRecords, FoundTemplates, Group, GroupsOfRows, HeaderProjection, Histogram,
    HistogramCounts, IdScan, IntegerStats, MatchesByPredicate, Measure, PageCharge, PageMemory,
    PartialResult, PlacedRowVisitor, ReadError, ReadFields, ReadLog, RecordSets, RecordsSince,
    ReusableResult, ReusableResults, Rollup, RollupContent, ScanBySegment, ScanProgress, Search,
    SelectedAndBaseline, SkipReason, Snapshot, SnapshotPart, SnapshotVersion, StoredSize,
    Summarizer, TemplateScan, TimeBuckets, UnreadPart, UnreadParts, ValueCounts,
};
pub use read::table::{
    ColumnFile, ColumnPredicate, ColumnValues, RecordColumn, ScanPartition, TableColumn, TableScan,
    ValueType, parquet_file,
};
pub use read::templates::{
    LogTemplate, RecentRecord, TemplateCounts, TemplateStats, VariableKind, is_masked, mask,
    operation_of, readable, short_message, split, template_of, without_head,
};
pub use repair::{RepairOptions, RepairReport, repair, repair_cluster};
pub use retention::{Retention, RuleName, ServiceRetention, TenantRetention};
pub use settings::{Durability, StoreSettings};
pub use shard::{ColumnReport, ShardReport};
pub use store::Store;
pub use store::accounting::{AccountLabels, InFlightRecords, RecordAccounting, RecordCounts};
pub use store::admission::Room;
pub use store::cluster::address_warning::ADDRESS_WARNING_TARGET;
#[doc(hidden)]
pub use store::cluster::contract;
pub use store::cluster::{
    AccessRecord, AwsCredentialProvider, BucketVersioning, ClusterAccess, ClusterReport,
    ClusterSettings, Membership, NodeReport, NodeRoles, PeerCertificates, PeerPem, PeerSettings,
    RoleError, SCAN_HEARTBEAT, UnjournalledChange, aws_credentials, catalog_without_password,
    cluster_metadata,
};
pub use store::dead_letter::{DeadLetter, UnreadableMessage};
pub use store::delete::{DeletedRecords, DeletionResult};
pub use store::deleted_ranges::{DeletedRanges, RepeatedRequest};
pub use store::maintenance::{ExpiringRecords, RecordBounds, RetentionChange};
pub use store::open::OpenError;
pub use store::write_request::{AppendError, PreparedWrite, WriteRequest, WriteResult};
pub use thread_priority::lower_thread_priority;
pub use tls::{http_client_builder, http_error_cause, tls_provider};
pub use wal::{BodyFormat, DecodedRequest, RawRequest, RequestDecoder, SharedDecoder};
