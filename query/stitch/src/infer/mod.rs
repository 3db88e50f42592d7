//! Finds parents for everything whose parent no record names.
//!
//! The steps are called by [`stitch`](super::stitch), in this order:
//!
//! 1. [`calls`]: list the calls, and the services that they name.
//! 2. [`missing_parents`]: place parents that were never received.
//! 3. [`lost_context`]: place traces that lost their context.
//! 4. [`access`]: make a node of each access line of a service without spans.
//! 5. [`logs_on_spans`]: attach log records to spans of their service.
//! 6. [`inferred_spans`]: turn the log records of services without spans into inferred spans.
//! 7. [`orphans`]: place by time what is left.
//! 8. [`joined_ids`]: move a callee under the caller that logged its id.
//! 9. [`stated_callers`]: replace guesses by the calls that users have stated.
//!
//! In a journey without spans, [`logs_alone`] takes the place of steps 1 to 7.
//!
//! [`clock_skew`] keeps the estimated clock offsets, which all steps use and improve.

pub(super) mod access;
pub(super) mod attach;
pub(super) mod calls;
pub(super) mod clock_evidence;
pub(super) mod clock_observations;
pub(super) mod clock_skew;
pub(super) mod inferred_spans;
pub(super) mod joined_ids;
pub(super) mod log_facts;
pub(super) mod logs_alone;
pub(super) mod logs_on_spans;
pub(super) mod lost_context;
pub(super) mod missing_parents;
pub(super) mod orphans;
pub(super) mod peer_resolver;
pub(super) mod process_logs;
pub(super) mod related_traces;
pub(super) mod stated_callers;

/// The first sentence of the reason for a trace that stands within another one.
const LOST_CONTEXT: &str = "The trace context was lost: this trace has the same request id.";

/// The first sentence of the reason for a node that consists of logs.
fn sent_no_spans(service: &str) -> String {
    format!("{service} sent no spans.")
}
