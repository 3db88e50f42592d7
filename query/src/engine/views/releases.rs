//! Finds the times at which services began to report a new `service.version`.

use std::collections::{BTreeMap, BTreeSet};

use needle_storage::model::{Tenant, UnixNanos};

use crate::engine::QueryEngine;
use crate::error::QueryError;
use crate::language::listed;
use crate::limits::{FIRST_SEEN_HISTORY_NS, RELEASE_HISTORY_NS};
use crate::response::{Completeness, Release, ReleasesAnswer, Scope};

/// The records that a version would have sent at its own rate, had it run before its first one.
/// With fewer, it may be an old version with little traffic.
const MISSED_RECORDS_MIN: f64 = 8.0;

/// So many names fit into the text of a query.
const SERVICES_PER_QUERY: usize = 100;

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
        let earlier = |ns: i64| scope.start.map(|start| start.saturating_add_signed(-ns));
        let mut completeness = Completeness::default();
        let recent = Scope { start: earlier(RELEASE_HISTORY_NS), ..scope.with("")? };
        let mut runs = self.runs(tenant, recent, &mut completeness).await?;
        // The versions of a service that was silent in that time are further back.
        let was_silent = |runs: &[Run]| {
            scope.start.is_some_and(|start| runs.iter().all(|run| run.first >= start))
        };
        let silent = runs.iter().filter(|(_, runs)| was_silent(runs));
        let silent =
            Vec::from_iter(silent.map(|((service, _), _)| format!("service:{}", listed(service))));
        for services in silent.chunks(SERVICES_PER_QUERY) {
            let past = Scope {
                start: earlier(FIRST_SEEN_HISTORY_NS),
                ..scope.with(&services.join(" OR "))?
            };
            runs.extend(self.runs(tenant, past, &mut completeness).await?);
        }
        let mut releases =
            Vec::from_iter(runs.into_iter().flat_map(|(place, runs)| releases(&place, runs)));
        releases.retain(|release| scope.start.is_none_or(|start| release.time >= start));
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

    /// The runs by service and environment.
    async fn runs(
        &self,
        tenant: &Tenant,
        scope: Scope,
        completeness: &mut Completeness,
    ) -> Result<BTreeMap<(String, Option<String>), Vec<Run>>, QueryError> {
        let steps = "min(timestamp), max(timestamp), count() by service, env, service.version";
        let table =
            self.aggregate(tenant, scope.narrowed("service.version:*")?.table(steps)?).await?;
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
        completeness.include(table.completeness);
        Ok(runs)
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
