//! Finds the causes of a change in requests that were read.
//!
//! 1. [`rows`] cuts the requests into pieces, and puts like pieces into series.
//! 2. [`delays`], [`errors`], [`steps`] and [`traffic`] find the series that have become worse,
//!    except through [`scanners`].
//! 3. [`blame`] asks which of their [`labels`] best explains the bad rows, [`parties`] whether a
//!    zone or a customer joins several findings, and [`load`] whether more requests explain them.
//!    A process that has [`stopped`] has no rows, and [`hosts`] tells who is behind an address.
//! 4. [`incidents`] joins findings by their [`relations`], and ranks the faults by their [`harm`].

mod blame;
mod callees;
mod delays;
mod errors;
mod finding;
mod harm;
mod hosts;
mod incidents;
mod labels;
mod load;
mod names;
mod parties;
mod relations;
mod request;
mod rise;
mod rows;
mod scanners;
mod shown;
mod steps;
mod stopped;
mod timeline;
mod traffic;

pub(crate) use errors::{RARE_BY_CHANCE_MAX, new_errors_by_chance};
pub(crate) use finding::{Blame, Culprit, Finding, Symptom};
pub(crate) use harm::Hurt;
pub(crate) use incidents::Incident;
pub(crate) use names::{Name, Names};
pub(crate) use request::{
    Call, Failure, FailureKind, FailureSign, Process, RecordKey, Request, RequestNode, Step, Visit,
    visits,
};
pub(crate) use rise::{FAILURE_FACTOR_MIN, Share};
pub(crate) use rows::{CallKey, Measure};
pub(crate) use shown::{Ends, Party};
pub(crate) use timeline::{Comparison, Periods, Point, REQUESTS_MIN, Timeline};

/// The incidents, the most harmful first. `confirm` may drop or change a silence.
pub(crate) fn incidents<E>(
    timeline: &Timeline,
    comparisons: &[Comparison],
    confirm: &mut dyn FnMut(Finding) -> Result<Option<Finding>, E>,
) -> Result<Vec<Incident>, E> {
    let first = comparisons.first();
    let table = rows::Table::of(timeline, first);
    let mut findings = errors::findings(timeline, comparisons);
    findings.extend(delays::findings(timeline, &table, comparisons));
    findings.extend(steps::findings(timeline, comparisons));
    for finding in traffic::findings(timeline, first) {
        findings.extend(confirm(finding)?);
    }
    findings.sort_by(|one, other| other.score.total_cmp(&one.score));
    blame::assign(timeline, &table, &mut findings);
    parties::assign(timeline, &mut findings);
    stopped::assign(timeline, &mut findings);
    hosts::assign(timeline, &mut findings);
    steps::blame(&mut findings);
    load::assign(timeline, &table, &mut findings);
    findings.iter_mut().for_each(|finding| finding.show_culprit(timeline));
    Ok(incidents::of(timeline, findings))
}

/// The incidents of the findings of some, after one of these findings was dropped.
pub(crate) fn joined_again(
    timeline: &Timeline,
    earlier: Vec<Incident>,
    score_max: f64,
) -> Vec<Incident> {
    let mut findings = Vec::from_iter(earlier.into_iter().flat_map(|incident| incident.findings));
    findings.sort_by(|one, other| other.score.total_cmp(&one.score));
    let mut all = incidents::of(timeline, findings);
    all.iter_mut().for_each(|incident| incident.score = incident.score.min(score_max));
    all
}
