//! Compares a journey with another one, or with a normal one of its kind, step by step.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use needle_storage::model::{StatusCode, Tenant};
use needle_storage::operation_of;

use crate::engine::QueryEngine;
use crate::engine::visible::note_filter;
use crate::error::QueryError;
use crate::journey::ids_of;
use crate::journey::list::summary_without_error;
use crate::language::{LABEL, Query, listed};
use crate::response::{
    Completeness, Journey, JourneyDiff, JourneyRequest, JourneySummary, JourneyTotals, Node, Scope,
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
        let Some(root) = entry_of(this) else { return Ok(None) };
        let near = |ns| Some(this.start.saturating_add_signed(ns));
        let query = Query::parse(&format!("service:{} -has:error", listed(&root.service)))?;
        let mut same = Scope { query, start: near(-NEAR_NS), end: near(NEAR_NS) };
        let own = Scope {
            start: None,
            end: None,
            ..same.with(&format!("needle.id:{} env:*", listed(&this.id)))?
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
        let has_label = format!("{LABEL}:{}", listed(&root.label));
        if root.is_span {
            // The index has names, and no labels. A name with ids would find no other span.
            let is_usual = operation_of(&root.name) == *root.name;
            let name =
                if is_usual { format!("name:{}", listed(&root.name)) } else { String::new() };
            same = same.narrowed(&format!("kind:span {name} {has_label}"))?;
            let Some(median) = self.percentile_ns(tenant, &same, "p50").await? else {
                return Ok(None);
            };
            let (least, most) = ((median * 0.8) as i64, (median * 1.25).ceil() as i64);
            let usual = same.narrowed(&format!("duration:(>={least}ns <={most}ns)"))?;
            if let Some(id) = self.median_journey(tenant, usual, this).await? {
                return Ok(Some(id));
            }
        } else if root.label != root.name {
            same = same.narrowed(&has_label)?;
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
        let own = ids_of(this);
        let summary = summary_without_error(this);
        let root = (&summary.root_service, &summary.root_label);
        let mut journeys = self.journeys(tenant, scope.search(CANDIDATES)).await?.journeys;
        journeys.retain(|it| {
            it.errors == 0
                && (&it.root_service, &it.root_label) == root
                && it.ids.iter().all(|id| !own.contains(id))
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

/// The node that says which kind of request a journey is: its root, or behind proxies, the span
/// that served their request.
fn entry_of(journey: &Journey) -> Option<&Node> {
    let root = journey.nodes.iter().find(|node| !node.missing)?;
    let first_span = journey.nodes.iter().find(|node| node.is_span);
    first_span.filter(|span| span.label == root.label).or(Some(root))
}

fn totals(journey: &Journey) -> JourneyTotals {
    let errors = journey.services.iter().map(|service| service.errors).sum();
    JourneyTotals { id: journey.id.clone(), duration_ns: journey.end.since(journey.start), errors }
}

fn steps(journeys: [&Journey; 2]) -> Vec<StepDiff> {
    let mut steps = BTreeMap::new();
    for (side, journey) in journeys.into_iter().enumerate() {
        for node in journey.nodes.iter().filter(|node| !node.missing) {
            let key = (&node.service, &node.label, &node.target);
            let step = &mut steps.entry(key).or_insert((node, [StepTotals::default(); 2])).1[side];
            step.count += u64::from(!node.is_duplicate());
            step.errors += u64::from(!node.is_duplicate() && node.status == StatusCode::ERROR);
            step.self_time_ns = step.self_time_ns.saturating_add(node.self_time_ns);
        }
    }
    let diff = |(node, [this, other]): (&Node, [StepTotals; 2])| {
        let extra_ns = this.self_time_ns.saturating_sub(other.self_time_ns);
        StepDiff {
            service: node.service.to_string(),
            name: node.name.to_string(),
            label: node.label.to_string(),
            target: node.target.as_deref().map(str::to_owned),
            this,
            other,
            is_slower: extra_ns > SLOWER_NS.max(other.self_time_ns / 2),
        }
    };
    let mut steps = Vec::from_iter(steps.into_values().map(diff));
    steps.sort_by_key(|step| Reverse(step.this.self_time_ns.abs_diff(step.other.self_time_ns)));
    steps
}
