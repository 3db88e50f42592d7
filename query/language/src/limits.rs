//! The limits of a query, with assertions about how they relate.

/// Length of a query. Longer ones are not written by hand, and their caret line would be
/// unreadable.
pub const QUERY_BYTES_MAX: usize = 32 << 10;
/// Depth of parentheses in a query. It bounds the stack of the parser and of the evaluation.
pub(crate) const QUERY_DEPTH_MAX: usize = 64;
/// Levels of parentheses and operators in LogQL and TraceQL, and stages, tests and labels in LogQL.
pub(crate) const FOREIGN_DEPTH_MAX: usize = 64;
pub(crate) const FOREIGN_PARTS_MAX: usize = 256;
/// Words, phrases and field tests in one query.
pub(crate) const QUERY_TERMS_MAX: usize = 2_048;
/// Regular expressions, and wildcards within words, in one query. Each is compiled and may use
/// twice [`REGEX_BYTES_MAX`].
pub(crate) const QUERY_PATTERNS_MAX: usize = 32;
/// Columns of an aggregation. No screen shows more.
pub(crate) const PIPE_COLUMNS_MAX: usize = 64;
/// Steps of a query; each assignment of `set` is one. It bounds the depth of a plan.
pub(crate) const PIPE_STEPS_MAX: usize = 64;
/// Fields, constants, calls and tests in the steps of a query.
pub(crate) const PIPE_PARTS_MAX: usize = 1_024;
/// Parts of values that tests repeat: a list for each of its members, and `!=` once.
pub(crate) const PIPE_COPIED_PARTS_MAX: usize = 8_192;
/// Relations and totals in a query. Each reads the records once more.
pub(crate) const PIPE_RELATIONS_MAX: usize = 32;
/// Time ranges that one aggregation reads with `ago`, the present one included.
pub(crate) const PIPE_PERIODS_MAX: usize = 8;
/// Largest `limit` of an aggregation, in rows.
pub(crate) const PIPE_LIMIT_MAX: usize = 1_000_000;
/// Text that one function of a step makes of one batch of rows.
pub const COMPUTED_BYTES_MAX: usize = 128 << 20;
/// Size of one compiled regular expression, and of the cache for its search.
pub const REGEX_BYTES_MAX: usize = 1 << 20;

const _: () = {
    assert!(QUERY_TERMS_MAX < QUERY_BYTES_MAX, "a term is at least one byte and a blank");
    assert!(
        QUERY_PATTERNS_MAX * 2 * REGEX_BYTES_MAX <= 64 << 20,
        "all patterns of a query together"
    );
    assert!(QUERY_DEPTH_MAX < 1_000, "the evaluation recurses as deep as the query");
};
