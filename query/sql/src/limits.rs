//! Sets the limits of statements and their scans.

pub(crate) use needle_language::limits::{COMPUTED_BYTES_MAX, REGEX_BYTES_MAX};

/// The names of the limits of memory, for messages.
pub(crate) const MEMORY_LIMITS: &str = "--memory-limit, query.sql_memory_bytes_max";
/// Length of an SQL statement.
pub(crate) const SQL_BYTES_MAX: usize = 32 << 10;
/// Depth of nested expressions and queries in an SQL statement.
pub(crate) const SQL_DEPTH_MAX: usize = 50;
/// Depth of the operators of an expression. The time of planning grows with its square.
pub(crate) const SQL_OPERATORS_DEPTH_MAX: usize = 500;
/// A longer chain of AND or OR is planned as a balanced tree. A shorter one keeps its shape,
/// because GROUP BY may name the start of a chain.
pub(crate) const SQL_CHAIN_MAX: usize = 64;
/// Brackets that follow brackets in an SQL statement, as in `a[1][2]`.
pub(crate) const SQL_BRACKETS_MAX: usize = 200;
/// Tables and SELECTs of an SQL statement.
pub(crate) const SQL_RELATIONS_MAX: usize = 500;
/// The stack on which a statement is parsed, planned and run. Unused pages cost nothing.
pub(crate) const SQL_STACK_BYTES: usize = 128 << 20;
/// The memory of the process of a statement at its first attempt.
pub(crate) const PROCESS_FIRST_BYTES: usize = 24 << 20;
/// What the program in it maps. Half of that is tables of jemalloc, which stay almost unused.
pub(crate) const PROCESS_BASE_BYTES: usize = 16 << 20;
/// The memory that the server counts for each table that it reads for such a process.
pub(crate) const SCAN_BYTES: usize = 8 << 20;
/// Depth of the expressions that other nodes compute. Their threads have the usual stack.
pub(crate) const DISTRIBUTED_DEPTH_MAX: usize = 64;
/// Table scans of an SQL statement. Each scan has its own threads.
pub(crate) const SQL_SCANS_MAX: usize = 32;
/// Threads that read one table for one query.
pub(crate) const SCAN_THREADS_MAX: usize = 4;
/// Batches that can wait between a reading thread and the one that computes.
pub(crate) const SCAN_BATCHES_WAITING: usize = 2;
/// How often a running computation checks whether the client is still connected.
pub(crate) const CANCEL_POLL_MS: u64 = 20;
/// The stack on which steps are planned and run. DataFusion joins the expressions of all steps into
/// one, and walks it recursively with up to 10 KiB for each level. Unused pages cost nothing.
pub(crate) const STEPS_STACK_BYTES: usize = 32 << 20;
/// The fields of records that steps pass on at a time.
pub(crate) const RECORD_ROWS_BYTES: usize = 1 << 20;
/// Rows that `fill` makes, and buckets that one row counts in with `over`.
pub(crate) const BUCKET_ROWS_MAX: usize = 1_000_000;
/// Copies of rows that `over` makes at a time.
pub(crate) const BUCKET_ROWS_AT_ONCE: usize = 1 << 16;
/// Buckets that are counted without creating rows. Each group has a counter for each of them.
pub(crate) const SUMMARY_BUCKETS_MAX: usize = 10_000;
/// Values that a percentile or `distinct` in a relation reads for one journey.
pub(crate) const RELATION_WORK_BYTES_MAX: usize = 1 << 30;
/// After a `limit` of up to so many records, `fields` reads its columns of these records only.
pub(crate) const SELECTED_RECORDS_MAX: usize = 1_000;
/// Up to this many values of a field, `same` asks the indexes for the records with them.
pub(crate) const SAME_KEYS_FEW: usize = 1_000;
/// The bounds up to which the two sides of a relation are counted, one after the other.
pub(crate) const RAREST_BOUNDS: [usize; 3] = [1 << 10, 1 << 15, 1 << 20];
/// The work that finding a rare condition may cost for each journey that it saves, in checks for
/// cancellation. A scan makes one for each batch and shard, and for every 256 rows that it tests.
pub(crate) const RAREST_CHECKS_PER_RECORD: usize = 16;

const _: () = assert!(
    SQL_SCANS_MAX * SCAN_THREADS_MAX < 512,
    "tokio has this many threads for blocking work, and scans beyond that would wait forever"
);
