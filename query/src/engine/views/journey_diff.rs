//! Compares a journey with another one, or with a normal one of its kind, step by step.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use needle_storage::model::{StatusCode, Tenant};

use crate::engine::QueryEngine;
use crate::engine::visible::note_filter;
use crate::error::QueryError;
use crate::journey::ids_of;
use crate::language::{Query, listed};
use crate::response::{
    Completeness, Journey, JourneyDiff, JourneyRequest, JourneySummary, JourneyTotals, Scope,
    StepDiff, StepTotals,
};

/// How far from a journey a normal one is looked for.
const NEAR_NS: i64 = 3 * 3_600_000_000_000;
/// The journeys among which it is chosen.
const CANDIDATES: usize = 20;
/// A step is slower if it takes half as long again, and at least so much longer.
const SLOWER_NS: i64 = 1_000_000;

impl QueryEngine {
    /// The diff of the journey of a request and that of `other`. The error has an unknown id.
    pub async fn journey_diff(
        &self,
        tenant: &Tenant,
        request: JourneyRequest,
        other: Option<String>,
    ) -> Result<Result<JourneyDiff, String>, QueryError> {
        let Some((this, _)) = self.journey_outline(tenant, request.clone()).await? else {
            return Ok(Err(request.id));
        };
        let other = match other {
            None => self.normal_journey(tenant, &this).await?,
            given => given,
        };
        let mut completeness = Completeness::default();
        completeness.include((&this.completeness).into());
        note_filter(self.filter(), &mut completeness.reasons);
        let Some(id) = other else {
            return Ok(Ok(JourneyDiff {
                this: totals(&this),
                other: None,
                steps: Vec::new(),
                completeness,
            }));
        };
        let request = JourneyRequest { id: id.clone(), ..request };
        let Some((other, _)) = self.journey_outline(tenant, request).await? else {
            return Ok(Err(id));
        };
        completeness.include((&other.completeness).into());
        let steps = steps([&this, &other]);
        Ok(Ok(JourneyDiff {
            this: totals(&this),
            other: Some(totals(&other)),
            steps,
            completeness,
        }))
    }

    /// A journey with the same root and environment, near in time and without errors, that took as
    /// long as most.
    async fn normal_journey(
        &self,
        tenant: &Tenant,
        this: &Journey,
    ) -> Result<Option<String>, QueryError> {
        let Some(root) = this.nodes.iter().find(|node| !node.missing) else { return Ok(None) };
        let near = |ns| Some(this.start.saturating_add_signed(ns));
        let query = Query::parse(&format!("service:{} -has:error", listed(&root.service)))?;
        let mut same = Scope { query, start: near(-NEAR_NS), end: near(NEAR_NS) };
        let own = Scope {
            start: None,
            end: None,
            ..same.with(&format!("id:{} env:*", listed(&this.id)))?
        };
        let environments = self.aggregate(tenant, own.table("count() by env")?).await?;
        let environment = environments.rows().next().and_then(|row| row[0].text());
        if let Some(environment) = environment {
            let there = same.narrowed(&format!("env:{}", listed(&environment)))?;
            // A gateway may state no environment.
            if self.has_records(tenant, there.clone()).await? {
                same = there;
            }
        }
        if root.is_span {
            same = same.narrowed(&format!("kind:span name:{}", listed(&root.name)))?;
            let Some(median) = self.percentile_ns(tenant, &same, "p50").await? else {
                return Ok(None);
            };
            let (least, most) = ((median * 0.8) as i64, (median * 1.25).ceil() as i64);
            let usual = same.narrowed(&format!("duration:(>={least}ns <={most}ns)"))?;
            if let Some(id) = self.median_journey(tenant, usual, this).await? {
                return Ok(Some(id));
            }
        }
        self.median_journey(tenant, same, this).await
    }

    /// Of the newest journeys of a scope with the root of `this`, the one of median duration.
    async fn median_journey(
        &self,
        tenant: &Tenant,
        scope: Scope,
        this: &Journey,
    ) -> Result<Option<String>, QueryError> {
        let (root, own) = (crate::journey::list::summary_without_error(this).root, ids_of(this));
        let mut journeys = self.journeys(tenant, scope.search(CANDIDATES)).await?.journeys;
        journeys.retain(|it| {
            it.errors == 0 && it.root == root && it.ids.iter().all(|id| !own.contains(id))
        });
        // Behind a gateway with one route, only the services tell the kinds of requests apart.
        let shared = |other: &JourneySummary| {
            this.services.iter().filter(|own| other.services.contains(&own.name)).count()
        };
        let most = journeys.iter().map(shared).max();
        journeys.retain(|journey| Some(shared(journey)) == most);
        journeys.sort_by_key(|journey| journey.duration_ns);
        Ok(journeys.get(journeys.len() / 2).map(|journey| journey.id.clone()))
    }
}

fn totals(journey: &Journey) -> JourneyTotals {
    let errors = journey.services.iter().map(|service| service.errors).sum();
    JourneyTotals { id: journey.id.clone(), duration_ns: journey.end.since(journey.start), errors }
}

fn steps(journeys: [&Journey; 2]) -> Vec<StepDiff> {
    let mut steps: BTreeMap<(&str, &str), [StepTotals; 2]> = BTreeMap::new();
    for (side, journey) in journeys.into_iter().enumerate() {
        for node in journey.nodes.iter().filter(|node| !node.missing) {
            let step = &mut steps.entry((&node.service, &node.name)).or_default()[side];
            step.count += 1;
            step.errors += u64::from(node.status == StatusCode::ERROR);
            step.self_time_ns = step.self_time_ns.saturating_add(node.self_time_ns);
        }
    }
    let diff = |((service, name), [this, other]): ((&str, &str), [StepTotals; 2])| {
        let extra_ns = this.self_time_ns.saturating_sub(other.self_time_ns);
        let is_slower = extra_ns > SLOWER_NS.max(other.self_time_ns / 2);
        StepDiff { service: service.to_owned(), name: name.to_owned(), this, other, is_slower }
    };
    let mut steps = Vec::from_iter(steps.into_iter().map(diff));
    steps.sort_by_key(|step| Reverse(step.this.self_time_ns.abs_diff(step.other.self_time_ns)));
    steps
}
