//! Finds the causes of a change in requests that were read.

mod blame;
mod errors;
mod finding;
mod names;
mod request;
mod rise;
mod slow;
mod steps;
mod timeline;
mod traffic;

pub(crate) use blame::{Suspect, suspects};
pub(crate) use finding::{Finding, Measure, Symptom};
pub(crate) use names::{Name, Names};
pub(crate) use request::{
    Failure, FailureKind, RecordKey, Request, RequestNode, Step, Visit, visits,
};
pub(crate) use timeline::{Comparison, Periods, Point, REQUESTS_MIN, Timeline};

/// What has changed in the services.
pub(crate) fn findings(timeline: &Timeline, comparisons: &[Comparison]) -> Vec<Finding> {
    let mut findings = slow::findings(timeline, comparisons);
    findings.extend(errors::findings(timeline, comparisons));
    findings.extend(comparisons.first().into_iter().flat_map(|it| steps::findings(timeline, it)));
    findings.extend(traffic::findings(timeline, comparisons.first()));
    findings
}
