//! All limits of this crate, with assertions about how they relate.

pub(crate) use needle_language::limits::QUERY_BYTES_MAX;
pub(crate) use needle_stitch::limits::{
    CLOSE_ROUNDS_MAX, HUB_IDS_MAX, JOURNEY_WHOLE_MAX, RECORD_BYTES as JOURNEY_RECORD_BYTES,
    SIBLINGS_MIN,
};

/// Names in the parameter `fields`.
pub(crate) const COLUMNS_MAX: usize = 32;
/// Groups of errors in an answer, by default and at most.
pub(crate) const ERROR_GROUPS: usize = 50;
pub(crate) const ERROR_GROUPS_MAX: usize = 1_000;
/// The newest records of a group, which give it its example journeys.
pub(crate) const ERROR_EXAMPLES: usize = 5;
/// How far before a time range the first error of a group, or the version of a silent service, is
/// looked for.
pub(crate) const FIRST_SEEN_HISTORY_NS: i64 = 30 * 24 * 3_600_000_000_000;
/// How far before a time range the versions of services are read. This reads all records.
pub(crate) const RELEASE_HISTORY_NS: i64 = 3_600_000_000_000;
/// This fraction (one tenth) of a timeout is left for answering with what a scan has read.
pub(crate) const TIMEOUT_RESERVE_SHARE: u32 = 10;
/// Records on one page of a search. A larger limit is reduced to this, and the cursor leads to the
/// rest.
pub(crate) const SEARCH_LIMIT_MAX: usize = 100_000;
/// Conditions of an empty search that are tried on different records of a request, and the records
/// whose journeys are tried.
pub(crate) const ACROSS_TERMS_MAX: usize = 8;
pub(crate) const ACROSS_RECORDS_MAX: usize = 200;
/// The time for all probes of a suggestion.
pub(crate) const PROBE_TIME_MAX: std::time::Duration = std::time::Duration::from_secs(1);
/// The same for a query without matches, if the client has asked for suggestions on their own.
pub(crate) const EMPTY_PROBE_TIME_MAX: std::time::Duration = std::time::Duration::from_secs(3);
/// The same for a quick one, as a multiple of the time of the answer. The last probe stops only
/// after its batch, and the whole must stay below ten answers.
pub(crate) const PROBE_ANSWERS_MAX: u32 = 5;
/// The facets that a request may name, and the further ones that its `find` may add.
pub(crate) const FACETS_MAX: usize = 32;
/// The newest records with the text of `find` whose fields become facets.
pub(crate) const FACET_SAMPLE_RECORDS: usize = 200;
/// Up to so many records, an empty search tries other queries by itself, also in all values.
pub(crate) const PROBED_RECORDS_MAX: u64 = 10_000;
/// Records that a search for journeys reads at a time: at first, and while they have no new id.
pub(crate) const JOURNEYS_SCAN_RECORDS: usize = if cfg!(test) { 16 } else { 512 };
pub(crate) const JOURNEYS_SCAN_RECORDS_MAX: usize = 32 * JOURNEYS_SCAN_RECORDS;
/// Journeys of another kind after which a page ends. Its cursor leads to the rest.
pub(crate) const JOURNEYS_SKIPPED_MAX: u64 = if cfg!(test) { 40 } else { 10_000 };
/// Journeys on one page. A larger limit is reduced to this, and the cursor leads to the rest.
pub(crate) const JOURNEYS_LIMIT_MAX: usize = 1_000;

/// Seeds whose ids are read while they are searched. More are handled period by period. Tests use
/// small numbers for this and the next two, to cover all cases.
pub(crate) const BULK_SEEDS_FEW: usize = if cfg!(test) { 24 } else { 8_192 };
/// Memory for the ids of the records of one period, or half of `sql_memory_bytes_max` if that is
/// less.
pub(crate) const BULK_GRAPH_BYTES_MAX: usize = if cfg!(test) { 48 << 10 } else { 128 << 20 };
/// Records whose outlines are in memory at once, with about a kilobyte each. A larger journey is
/// read by itself.
pub(crate) const BULK_CHUNK_RECORDS: usize = if cfg!(test) { 64 } else { 32_768 };
/// If at least one of so many records of a period is a seed, the ids of all of them are read.
pub(crate) const BULK_DENSE_RECORDS_PER_SEED: usize = if cfg!(test) { 3 } else { 128 };
/// The same if one round finds all records of the seeds' journeys. A journey has about so many.
pub(crate) const BULK_JOURNEY_RECORDS: usize = if cfg!(test) { 2 } else { 12 };
/// Appearances of processes that are kept while the neighbors of many journeys are searched.
pub(crate) const BULK_APPEARANCES_MAX: usize = 1 << 18;
/// From so many seeds on, a count of journeys joins the id groups of segments.
pub(crate) const JOINED_SEEDS_MIN: u64 = if cfg!(test) { 16 } else { 1_024 };
/// The id groups of so many records cost about as much as following the ids of one journey.
pub(crate) const JOINED_RECORDS_PER_JOURNEY: u64 = 1_024;
/// It joins those of the time range, and of so long before and after it.
pub(crate) const JOINED_MARGIN_NS: i64 = if cfg!(test) { 100_000_000 } else { 600_000_000_000 };
/// It follows the ids of at most so many other seeds. With more, it follows those of all.
pub(crate) const JOINED_OTHER_SEEDS_MAX: usize = if cfg!(test) { 200 } else { 1 << 18 };
/// A rollup stores its id groups if their hashes take at most this fraction of its bytes.
pub(crate) const ID_GROUPS_BYTES_SHARE: u64 = 10;
/// Error records of a journey that are compared to find the first error.
pub(crate) const FIRST_ERROR_RECORDS: usize = 50;
/// Length of the text of a first error in a list.
pub(crate) const FIRST_ERROR_BYTES_MAX: usize = 1_000;
/// Characters that a search for an id by its beginning takes at least.
pub(crate) const ID_PREFIX_CHARACTERS_MIN: usize = 8;
/// Ids that such a search returns.
pub(crate) const IDS_FOUND: usize = 20;
/// Ids that it keeps until it drops all but the newest.
pub(crate) const IDS_FOUND_KEPT: usize = 4_096;

/// In a query of many journeys, one may take this fraction (one third) of the memory of a query.
pub(crate) const BULK_JOURNEY_SHARE: usize = 3;
/// The memory of an entry in a list of journeys, or in a sample of them.
pub(crate) const LISTED_JOURNEY_BYTES_MAX: usize = 20_000 * JOURNEY_RECORD_BYTES;
/// The mentions of a journey may fill this fraction (one eighth) of a page.
pub(crate) const MENTIONS_PAGE_SHARE: usize = 8;
/// Samples are shortened to about this size once those of an answer fill half a page.
pub(crate) const SHORT_SAMPLE_BYTES: usize = 4 << 10;
/// A journey that is shown as a trace ends with the page that reaches so many spans and logs.
pub(crate) const TRACE_VIEW_RECORDS_MAX: usize = 200_000;
/// Default number of nodes on a page of a journey.
pub(crate) const PAGE_NODES_DEFAULT: usize = 10_000;
/// Logs on a page of a journey. The page ends earlier if its nodes have more logs. Tests use a
/// small number, so that small journeys have such pages too.
pub(crate) const PAGE_LOGS_MAX: usize = if cfg!(test) { 200 } else { 20_000 };
/// Default number of buckets of a histogram: bars of a readable width on a screen.
pub(crate) const HISTOGRAM_BUCKETS: usize = 60;
/// Largest number of buckets of a histogram: a day in steps of ten seconds.
pub(crate) const HISTOGRAM_BUCKETS_MAX: usize = 10_000;
/// Default number of field values that are counted separately. More colours are hard to
/// distinguish.
pub(crate) const VALUES: usize = 20;
/// Largest number of field values that are counted separately.
pub(crate) const VALUES_MAX: usize = 1_000;

/// Durations of one service, or of the calls between two, that are always kept for exact
/// percentiles.
pub(crate) const DURATIONS_EXACT_MAX: usize = if cfg!(test) { 1_000 } else { 1 << 16 };
/// Further durations that all of them share in one query. More are counted in buckets.
pub(crate) const DURATIONS_SHARED_MAX: usize = if cfg!(test) { 2_000 } else { 1 << 22 };
/// A query that allows approximate percentiles takes the sketches of rollups if they have more
/// durations than this. Tests take them always.
pub(crate) const DURATIONS_SCANNED_MAX: u64 = if cfg!(test) { 0 } else { 1 << 16 };
/// Pairs of a group and a bucket in an aggregation from rollups, each with a sketch of some
/// kilobytes.
pub(crate) const SERIES_CELLS_MAX: usize = 20_000;
/// A table of a rollup may have so many cells, and one more for every few of its records.
pub(crate) const ROLLUP_CELLS_FREE: usize = 4_096;
pub(crate) const ROLLUP_CELL_RECORDS_MIN: u64 = 8;
/// It may have so many bytes before compression, and some more for each record.
pub(crate) const ROLLUP_BYTES_FREE: u64 = 256 << 10;
pub(crate) const ROLLUP_RECORD_BYTES_MAX: u64 = 8;
/// The graph computes the rollup of a plain shard with so many spans. Smaller shards are soon
/// merged.
pub(crate) const COMPUTED_ROLLUP_ROWS_MIN: u64 = if cfg!(test) { 50 } else { 40_000 };
/// Records that are grouped into requests at a time, unless more lie within one minute.
pub(crate) const REQUEST_WINDOW_RECORDS: u64 = if cfg!(test) { 40 } else { 1 << 20 };
/// Requests of entry spans and of ids in logs that `is:request` selects.
pub(crate) const REQUESTS_LISTED_MAX: usize = if cfg!(test) { 500 } else { 1 << 22 };
/// Services that are counted separately.
pub(crate) const SERVICES_MAX: usize = if cfg!(test) { 100 } else { 10_000 };

/// Spans that wait for the rest of their traces, and traces whose spans are counted at a time. If
/// there are more, the columns are read again. Tests use small numbers to cover this case.
pub(crate) const GRAPH_SPANS_AT_ONCE: usize = if cfg!(test) { 4 } else { 1 << 19 };
pub(crate) const GRAPH_TRACES_AT_ONCE: usize = if cfg!(test) { 3 } else { 3 << 19 };
/// Traces outside of rollups whose hashes are compared with those in rollups.
pub(crate) const GRAPH_UNCOUNTED_TRACES_MAX: usize = 1 << 22;
/// A rollup is not used if more than this fraction (one half) of its spans must be scanned anyway.
pub(crate) const GRAPH_SCANNED_SHARE: u64 = if cfg!(test) { 1 } else { 2 };
/// If rollups have counted the calls, journeys are sampled from segments with about so many of the
/// records that they could be sampled from.
pub(crate) const GRAPH_SAMPLED_RECORDS: u64 = 1 << 17;
/// Different calls that are counted separately, and the bytes of a label or a target among them.
pub(crate) const CALL_ENTRIES_MAX: usize = if cfg!(test) { 50 } else { 10_000 };
pub(crate) const CALL_LABEL_BYTES_MAX: usize = 1_024;
/// Statements among which the two spans of one are sought, at about 90 bytes each.
pub(crate) const CALL_STATEMENTS_AT_ONCE: usize = if cfg!(test) { 16 } else { 1 << 16 };
/// Different calls to endpoints whose callee is looked up.
pub(crate) const CALLEES_LOOKED_UP_MAX: usize = 256;
/// Calls that are listed by default.
pub(crate) const CALLS_LISTED: usize = 100;
/// Calls of a rollup or a scan among which repeated ones are sought, at 20 bytes each.
pub(crate) const CALL_REPEATS_EXAMINED: usize = 1 << 19;
/// Peers that are not services, and pairs of caller and callee, that are counted separately.
pub(crate) const GRAPH_EDGES_MAX: usize = 10_000;
/// Journeys that are stitched to find the callers of services that only log. This takes about a
/// third of a second.
pub(crate) const GRAPH_JOURNEYS_MAX: usize = if cfg!(test) { 8 } else { 100 };
/// The same after the deadline of the query.
pub(crate) const GRAPH_LATE_JOURNEYS_MAX: usize = GRAPH_JOURNEYS_MAX.div_ceil(10);
/// Different ids that are counted exactly.
pub(crate) const GRAPH_IDS_MAX: usize = if cfg!(test) { 32 } else { 1 << 20 };
/// Default number of patterns in a response.
pub(crate) const PATTERNS: usize = 50;
/// Largest number of patterns in a response.
pub(crate) const PATTERNS_MAX: usize = 1_000;
/// Default number of buckets of a pattern. They fit into a line of a terminal.
pub(crate) const PATTERN_BUCKETS: usize = 24;
/// Largest number of buckets of a pattern. Each template of a message has this many counters.
pub(crate) const PATTERN_BUCKETS_MAX: usize = 240;

/// Default number of fields in a comparison.
pub(crate) const COMPARE_FIELDS: usize = 20;
/// Largest number of fields in a comparison.
pub(crate) const COMPARE_FIELDS_MAX: usize = 1_000;
/// Values of a field in the response of a comparison: those that differ most.
pub(crate) const COMPARE_VALUES: usize = 10;

/// Uncertain clocks of one journey for which other journeys are read.
pub(crate) const UNCERTAIN_CLOCKS_MAX: usize = 6;
/// Journeys that are read for the clock of one process. A few are enough to agree on a millisecond.
pub(crate) const NEIGHBORS_MAX: usize = 8;
/// Distances in time, in both directions, in which these journeys are searched for. The next one is
/// used if there are too few. Clocks drift little within an hour.
pub(crate) const NEIGHBOR_DISTANCES_NS: [i64; 4] =
    [1_000_000_000, 16_000_000_000, 256_000_000_000, 4_096_000_000_000];
/// Larger journeys are not read for their clocks.
pub(crate) const NEIGHBOR_RECORDS_MAX: usize = 1_000;
/// Journeys whose clock offsets are cached, with a few kilobytes each.
pub(crate) const NEIGHBORS_CACHED_MAX: usize = 4_096;

/// Records a tail reads at a time, and their size.
pub(crate) const TAIL_BATCH_RECORDS: usize = 1_000;
pub(crate) const TAIL_BATCH_BYTES: usize = 8 << 20;
/// A tail that is further behind counts its matches, for at most that long. With more than these,
/// it skips to the present and reports the number of skipped records.
pub(crate) const TAIL_BEHIND_RECORDS_MAX: u64 = 200_000;
pub(crate) const TAIL_COUNT_MAX_MS: u64 = 5_000;
pub(crate) const TAIL_BEHIND_MATCHES_MAX: u64 = 20_000;
/// Records that are read in one round for all tails. New tails take effect between rounds.
pub(crate) const TAIL_ROUND_RECORDS: u64 = 8_192;
/// Shortest time between two rounds. All records that arrive in between are read together.
pub(crate) const TAIL_ROUND_MIN_MS: u64 = 20;
/// Memory for the latest matches of all tails of a tenant. A tail whose next match is no longer in
/// it reads the store.
pub(crate) const TAILS_BYTES_MAX: usize = if cfg!(test) { 64 << 10 } else { 32 << 20 };
/// Older matches that a tail can send first.
pub(crate) const TAIL_BACKFILL_MAX: usize = 10_000;

/// The search for causes reads a time range with so many records whole.
pub(crate) const WHY_RECORDS_MAX: u64 = 120_000;

const _: () = {
    assert!(JOURNEYS_LIMIT_MAX <= SEARCH_LIMIT_MAX);
    assert!(TAIL_ROUND_RECORDS * 10 < TAIL_BEHIND_RECORDS_MAX, "one slow round is no gap");
    assert!(TAIL_BATCH_RECORDS as u64 * 10 < TAIL_BEHIND_RECORDS_MAX, "one slow batch is no gap");
    assert!(TAIL_BACKFILL_MAX <= SEARCH_LIMIT_MAX);
    assert!(HISTOGRAM_BUCKETS <= HISTOGRAM_BUCKETS_MAX && VALUES <= VALUES_MAX);
    assert!(
        PATTERNS <= PATTERNS_MAX
            && PATTERN_BUCKETS <= PATTERN_BUCKETS_MAX
            && PATTERN_BUCKETS_MAX <= HISTOGRAM_BUCKETS_MAX
    );
    assert!(COMPARE_FIELDS <= COMPARE_FIELDS_MAX);
};
