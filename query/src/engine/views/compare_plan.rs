//! Decides what to compare, to find out why some records are slow or have failed.
//!
//! The baseline is the same query without the chosen condition. Compared with all records, the
//! orders service would only differ in being the orders service.

use std::collections::BTreeMap;

use needle_storage::model::Tenant;
use needle_storage::predicate::{Field, Predicate};

use crate::analysis::without_outcomes;
use crate::engine::QueryEngine;
use crate::error::QueryError;
use crate::language::{LABEL, Query, listed};
use crate::response::{
    ComparePlan, ComparedStep, ErrorOrigin, Scope, Sides, TimeSpentAnswer, TimeSpentStep,
};

/// The journeys of each side whose time is added up, and the failed ones that are read.
const TIMED_JOURNEYS: usize = 40;
const FAILED_JOURNEYS: usize = 20;
/// The steps that are listed.
const STEPS_MAX: usize = 6;
/// A step explains the difference if it takes this share of the extra time.
const CULPRIT_SHARE_MIN: f64 = 0.3;

const REQUESTS: &str = "is:request";

impl QueryEngine {
    /// The plan for those records of a scope that fulfil `of`. `pick` is the condition on the
    /// selected ones, or one of the presets `failed` and `slowest`.
    pub async fn compare_plan(
        &self,
        tenant: &Tenant,
        scope: Scope,
        of: &str,
        pick: &str,
    ) -> Result<ComparePlan, QueryError> {
        let (of, pick) = match pick {
            "failed" => self.failed(tenant, &scope, of).await?,
            "slowest" => self.slowest(tenant, &scope, of).await?,
            condition => (of.to_owned(), Some(condition.to_owned())),
        };
        let all = scope.narrowed(&of)?;
        let mut plan = ComparePlan { of, pick: pick.clone(), ..ComparePlan::default() };
        let Some(pick) = pick else { return Ok(plan) };
        Sides { selected: plan.selected, baseline: plan.baseline } = sides(&all, &pick)?;
        let filter = Query::parse(&pick)?.filter;
        let tests_duration =
            filter.has_test(|test| matches!(test, Predicate::Field { field: Field::Duration, .. }));
        if without_outcomes(&filter).is_some() && !tests_duration {
            self.add_origin(tenant, &scope, &mut plan).await?;
        } else {
            self.add_steps(tenant, &scope, &mut plan).await?;
        }
        Ok(plan)
    }

    async fn failed(
        &self,
        tenant: &Tenant,
        scope: &Scope,
        of: &str,
    ) -> Result<(String, Option<String>), QueryError> {
        let requests = if of.is_empty() { REQUESTS } else { of };
        let of_requests = requests.contains(REQUESTS).then_some((requests, "is:failed"));
        let has = async |of: &str, pick: &str| {
            self.has_records(tenant, scope.narrowed(of)?.narrowed(pick)?).await
        };
        if let Some((of, pick)) = of_requests
            && has(of, pick).await?
        {
            return Ok((of.to_owned(), Some(pick.to_owned())));
        }
        let mut kinds = Vec::new();
        for kind in ["kind:log", "kind:span"] {
            kinds.extend(has(of, &format!("is:failure {kind}")).await?.then_some(kind));
        }
        // Compared with spans too, error logs would differ in every field that only logs have.
        let of = match kinds[..] {
            [kind] if of.is_empty() && has(of, &format!("-{kind}")).await? => kind,
            _ => of,
        };
        Ok((of.to_owned(), (!kinds.is_empty()).then(|| "is:failure".to_owned())))
    }

    async fn slowest(
        &self,
        tenant: &Tenant,
        scope: &Scope,
        of: &str,
    ) -> Result<(String, Option<String>), QueryError> {
        let choices =
            if of.is_empty() { vec!["is:root", REQUESTS, "duration:*"] } else { vec![of] };
        for of in choices {
            if let Some(ns) = self.percentile_ns(tenant, &scope.narrowed(of)?, "p95").await? {
                return Ok((of.to_owned(), Some(format!("duration>={}us", (ns / 1e3) as i64))));
            }
        }
        Ok((of.to_owned(), None))
    }

    async fn add_origin(
        &self,
        tenant: &Tenant,
        scope: &Scope,
        plan: &mut ComparePlan,
    ) -> Result<(), QueryError> {
        let selected = scope.with(&plan.selected)?;
        let failed = self.journeys(tenant, selected.clone().search(FAILED_JOURNEYS)).await?;
        plan.completeness.include(failed.completeness);
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for error in failed.journeys.iter().filter_map(|journey| journey.first_error.as_ref()) {
            *counts.entry(&error.service).or_default() += 1;
        }
        let Some((service, journeys)) = counts.into_iter().max_by_key(|(_, count)| *count) else {
            return Ok(());
        };
        let of_service = format!("service:{}", listed(service));
        let others = scope.narrowed(&plan.of)?.narrowed(&format!("-{of_service}"))?;
        let sides = if self.has_records(tenant, others).await? {
            let own = self.reached(tenant, scope, &of_service, plan).await?;
            let (of, pick) = self.failed(tenant, &own, "").await?;
            sides(&own.narrowed(&of)?, pick.as_deref().unwrap_or("is:failure"))?
        } else {
            Sides { selected: plan.selected.clone(), baseline: plan.baseline.clone() }
        };
        plan.origin = Some(ErrorOrigin {
            service: service.to_owned(),
            journeys,
            of: failed.journeys.len(),
            selected: sides.selected,
            baseline: sides.baseline,
        });
        Ok(())
    }

    async fn add_steps(
        &self,
        tenant: &Tenant,
        scope: &Scope,
        plan: &mut ComparePlan,
    ) -> Result<(), QueryError> {
        let time_spent = async |text: &str| {
            self.time_spent(tenant, scope.with(text)?, Some(TIMED_JOURNEYS)).await
        };
        let (selected, baseline) =
            (time_spent(&plan.selected).await?, time_spent(&plan.baseline).await?);
        let both = [&selected, &baseline];
        both.iter().for_each(|side| plan.completeness.include(side.completeness.clone()));
        [plan.journeys.selected, plan.journeys.baseline] = both.map(|side| side.journeys.ids);
        plan.journeys.sampled =
            both.iter().any(|side| side.journeys.ids < side.journeys.of || side.journeys.more);
        let steps = paired(&selected, &baseline);
        let extra = |step: &ComparedStep| (step.selected_ns - step.baseline_ns).max(0) as f64;
        let all_extra: f64 = steps.iter().map(|(step, _)| extra(step)).sum();
        let is_culprit = |(step, _): &(ComparedStep, i64)| {
            extra(step) > 0.0 && extra(step) >= CULPRIT_SHARE_MIN * all_extra
        };
        plan.culprit = steps.first().is_some_and(is_culprit).then_some(0);
        for (mut step, slow_us) in steps.into_iter().take(STEPS_MAX) {
            if !step.inferred {
                let (field, value) = if step.label == step.name {
                    ("name", &step.name)
                } else {
                    (LABEL, &step.label)
                };
                let calls = format!(
                    "kind:span service:{} {field}:{}",
                    listed(&step.service),
                    listed(value)
                );
                let calls = self.reached(tenant, scope, &calls, plan).await?;
                step.slow_calls = Some(sides(&calls, &format!("duration>={slow_us}us"))?);
            }
            plan.steps.push(step);
        }
        Ok(())
    }

    /// The records of a condition within a scope. If the scope has none, because it names another
    /// service, those in its journeys.
    async fn reached(
        &self,
        tenant: &Tenant,
        scope: &Scope,
        condition: &str,
        plan: &mut ComparePlan,
    ) -> Result<Scope, QueryError> {
        let within = scope.narrowed(condition)?;
        if matches!(scope.query.records_text(), "" | "*")
            || self.has_records(tenant, within.clone()).await?
        {
            return Ok(within);
        }
        if Query::pipe_position(scope.query.records_text()).is_none() {
            return scope
                .with(&format!("{condition} | where journey({})", scope.query.records_text()));
        }
        let note = "the steps of the query do not apply to the records of other services";
        plan.notes.push(note.to_owned());
        scope.with(condition)
    }
}

fn sides(all: &Scope, pick: &str) -> Result<Sides, QueryError> {
    let text =
        |condition: &str| Ok::<_, QueryError>(all.narrowed(condition)?.query.text().to_owned());
    Ok(Sides { selected: text(pick)?, baseline: text(&format!("-({pick})"))? })
}

/// The steps, the most extra time first, each with the microseconds from which a call is slow.
fn paired(selected: &TimeSpentAnswer, baseline: &TimeSpentAnswer) -> Vec<(ComparedStep, i64)> {
    let key = |it: &TimeSpentStep| (it.service.clone(), it.label.clone(), it.target.clone());
    let others = BTreeMap::from_iter(baseline.steps.iter().map(|step| (key(step), step)));
    let mean = |step: &TimeSpentStep, count: u64| step.self_time_ns as f64 / count.max(1) as f64;
    let none = TimeSpentStep::default();
    // The time between steps belongs to no service.
    let steps = selected.steps.iter().filter(|step| !step.service.is_empty()).map(|step| {
        let other = others.get(&key(step)).copied().unwrap_or(&none);
        // The geometric mean: 12 ms and 3 s part at 190 ms.
        let slow_ns = (mean(step, step.calls).max(1e3) * mean(other, other.calls).max(1e3)).sqrt();
        let compared = ComparedStep {
            service: step.service.clone(),
            name: step.name.clone(),
            label: step.label.clone(),
            target: step.target.clone(),
            inferred: step.inferred,
            selected_ns: mean(step, selected.journeys.ids) as i64,
            baseline_ns: mean(other, baseline.journeys.ids) as i64,
            slow_calls: None,
        };
        (compared, (slow_ns / 1e3) as i64)
    });
    let mut steps = Vec::from_iter(steps);
    steps.sort_by_key(|(step, _)| step.baseline_ns - step.selected_ns);
    steps
}
