//! Finds the times at which services began to report another version.

use std::collections::{BTreeMap, BTreeSet};

use needle_storage::model::conventions::VERSION;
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
    /// The attribute that has the version.
    key: &'static str,
}

impl Run {
    /// The records that it would send in some time, at its own rate.
    fn records_in(&self, ns: i64) -> f64 {
        (self.count - 1.0) / self.last.since(self.first).max(1) as f64 * ns as f64
    }
}

/// A service and its environment.
type Place = (String, Option<String>);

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
        let mut releases = Vec::new();
        for (place, mut runs) in runs {
            runs.sort_by_key(|run| run.first);
            releases.extend(new_versions(&place, &runs));
            for (older, newer) in runs.iter().zip(runs.iter().skip(1)) {
                releases.extend(self.rollback(tenant, &scope, &place, older, newer).await?);
            }
        }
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

    /// The return of a version that has paused while a newer one ran, and has outlasted it.
    async fn rollback(
        &self,
        tenant: &Tenant,
        scope: &Scope,
        place @ (service, environment): &Place,
        older: &Run,
        newer: &Run,
    ) -> Result<Option<Release>, QueryError> {
        if newer.records_in(older.last.since(newer.last)) < MISSED_RECORDS_MIN {
            return Ok(None);
        }
        let quarter_ns = newer.last.since(newer.first) / 4;
        let middle = newer.first.saturating_add_signed(2 * quarter_ns);
        let environment =
            environment.as_ref().map_or("-env:*".to_owned(), |it| format!("env:{}", listed(it)));
        let (service, version) = (listed(service), listed(&older.version));
        let own =
            scope.with(&format!("service:{service} {environment} {}:{version}", older.key))?;
        let since = Scope { start: Some(middle), ..own };
        let table = self.aggregate(tenant, since.table("min(timestamp)")?).await?;
        let is_after_pause = |back: &UnixNanos| {
            let pause_ns = back.since(middle);
            pause_ns >= quarter_ns && older.records_in(2 * pause_ns) >= MISSED_RECORDS_MIN
        };
        let back = table.rows().next().and_then(|row| row[0].time()).filter(is_after_pause);
        Ok(back.map(|time| release(place, newer, older, time)))
    }

    /// The runs by service and environment.
    async fn runs(
        &self,
        tenant: &Tenant,
        scope: Scope,
        completeness: &mut Completeness,
    ) -> Result<BTreeMap<Place, Vec<Run>>, QueryError> {
        let mut runs: BTreeMap<_, Vec<Run>> = BTreeMap::new();
        let mut without = String::new();
        for key in VERSION.keys() {
            let steps = format!("min(timestamp), max(timestamp), count() by service, env, {key}");
            let records = scope.narrowed(&format!("{key}:*{without}"))?;
            let table = self.aggregate(tenant, records.table(&steps)?).await?;
            for row in table.rows() {
                let [service, env, version, first, last, count] = row.as_slice() else { continue };
                let run = || {
                    Some(Run {
                        first: first.time()?,
                        last: last.time()?,
                        count: count.number()?,
                        version: version.text()?,
                        key,
                    })
                };
                let place = (service.text().unwrap_or_default(), env.text());
                runs.entry(place).or_default().extend(run());
            }
            completeness.include(table.completeness);
            without = format!("{without} -{key}:*");
        }
        Ok(runs)
    }
}

/// The releases among runs that are in the order of their first records.
fn new_versions(place: &Place, runs: &[Run]) -> Vec<Release> {
    let is_new = |(previous, run): &(&Run, &Run)| {
        previous.last < run.first
            || run.records_in(run.first.since(runs[0].first)) >= MISSED_RECORDS_MIN
    };
    let pairs = runs.iter().zip(runs.iter().skip(1)).filter(is_new);
    pairs.map(|(previous, run)| release(place, previous, run, run.first)).collect()
}

fn release((service, environment): &Place, previous: &Run, run: &Run, time: UnixNanos) -> Release {
    Release {
        service: service.clone(),
        environment: environment.clone(),
        version: run.version.clone(),
        previous: previous.version.clone(),
        time,
    }
}
