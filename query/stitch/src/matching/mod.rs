//! Matches intervals of time with calls.
//!
//! These algorithms know times only, neither records nor the tree. A log record that was written at
//! one moment is an interval without length. A call is a window in which its callee was at work.

mod align;
mod align_cost;
mod assign;
mod confidence;
mod interval;
mod min_cover;
mod offset_bounds;
mod offset_prior;
mod one_to_one;
mod split_by_clock;

pub(crate) use align::{Alignment, alignments, best_alignment};
pub(crate) use align_cost::{AlignOptions, CallEvidence, Placement, evidence_by_call};
pub(crate) use assign::{Assignment, ProcessCandidates, assign_calls};
pub(crate) use confidence::{Alternatives, ProcessAlignment, alternatives_by_call};
pub(crate) use interval::{CallWindow, Containment, Interval};
pub(crate) use min_cover::{CoverWindow, min_cover};
pub(crate) use offset_bounds::{OffsetBounds, OffsetEstimate, agreed_offsets, likeliest_offset};
pub(crate) use offset_prior::OffsetPrior;
pub(crate) use one_to_one::{Choice, Choices};
pub(crate) use split_by_clock::clocks_of_logs;
