//! Finds the times at which services began to report a new `service.version`.

use std::collections::{BTreeMap, BTreeSet};

use needle_storage::model::{Tenant, UnixNanos};

use crate::engine::QueryEngine;
use crate::error::QueryError;
use crate::limits::RELEASE_HISTORY_NS;
use crate::response::{Release, ReleasesAnswer, Scope};

/// The records that a version would have sent at its own rate, had it run before its first one.
/// With fewer, it may be an old version with little traffic.
const MISSED_RECORDS_MIN: f64 = 8.0;

/// The records of one version of a service in one environment.
struct Run {
    first: UnixNanos,
    last: UnixNanos,
    count: f64,
    version: String,
}

impl QueryEngine {
    /// The releases in a time range, of the services and environments that have matching records.
    pub async fn releases(
        &self,
        tenant: &Tenant,
        scope: Scope,
    ) -> Result<ReleasesAnswer, QueryError> {
        let start = scope.start.map(|start| start.saturating_add_signed(-RELEASE_HISTORY_NS));
        let versions = Scope { start, ..scope.with("service.version:*")? };
        let steps = "min(timestamp), max(timestamp), count() by service, env, service.version";
        let table = self.aggregate(tenant, versions.table(steps)?).await?;
        let mut runs: BTreeMap<_, Vec<Run>> = BTreeMap::new();
        for row in table.rows() {
            let [service, env, version, first, last, count] = row.as_slice() else { continue };
            let run = || {
                Some(Run {
                    first: first.time()?,
                    last: last.time()?,
                    count: count.number()?,
                    version: version.text()?,
                })
            };
            runs.entry((service.text().unwrap_or_default(), env.text())).or_default().extend(run());
        }
        let mut releases =
            Vec::from_iter(runs.into_iter().flat_map(|(place, runs)| releases(&place, runs)));
        releases.retain(|release| scope.start.is_none_or(|start| release.time >= start));
        let mut completeness = table.completeness;
        if !releases.is_empty() && !matches!(scope.query.records_text(), "" | "*") {
            let matching = self.aggregate(tenant, scope.table("count() by service, env")?).await?;
            let places =
                BTreeSet::from_iter(matching.rows().map(|row| (row[0].text(), row[1].text())));
            releases
                .retain(|it| places.contains(&(Some(it.service.clone()), it.environment.clone())));
            completeness.include(matching.completeness);
        }
        releases.sort_by_key(|release| release.time);
        Ok(ReleasesAnswer { releases, completeness })
    }
}

fn releases((service, environment): &(String, Option<String>), mut runs: Vec<Run>) -> Vec<Release> {
    runs.sort_by_key(|run| run.first);
    let Some(oldest) = runs.first() else { return Vec::new() };
    let release = |(previous, run): (&Run, &Run)| {
        let rate = (run.count - 1.0) / run.last.since(run.first).max(1) as f64;
        let missed = rate * run.first.since(oldest.first) as f64;
        (previous.last < run.first || missed >= MISSED_RECORDS_MIN).then(|| Release {
            service: service.clone(),
            environment: environment.clone(),
            version: run.version.clone(),
            previous: previous.version.clone(),
            time: run.first,
        })
    };
    runs.iter().zip(&runs[1..]).filter_map(release).collect()
}
