//! Searches for the exemplars of the series of a metrics query.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use needle_query::model::Record;
use needle_query::{KnownKeys, Order, SampleTimes, TempoSeries, TraceQl};

use crate::api::foreign::{Call, range_of};
use crate::api::v1::parameters::number;
use crate::error::ApiError;

/// The exemplars of an answer (the default of `max_exemplars` in Tempo).
const EXEMPLARS_MAX: usize = 100;
/// The searches for an answer.
const SEARCHES_MAX: usize = 40;
/// The time of all searches.
const SEARCH_TIME_MAX: Duration = Duration::from_secs(5);

/// The searches of one request.
pub(super) struct ExemplarSearch<'c> {
    pub(super) call: &'c Call,
    pub(super) query: Arc<TraceQl>,
    pub(super) keys: Arc<KnownKeys>,
    pub(super) step_ns: i64,
}

impl ExemplarSearch<'_> {
    /// Adds the exemplars that it finds in time. `spent` is the time that the samples took.
    pub(super) async fn run(
        &self,
        all: &mut [TempoSeries],
        spent: Duration,
    ) -> Result<(), ApiError> {
        let wanted = self.wanted()?;
        let time_left = (self.call.timeout.saturating_sub(spent) / 2).min(SEARCH_TIME_MAX);
        // The samples are complete, so a search that fails must not take them away.
        if let Ok(Err(error)) = tokio::time::timeout(time_left, self.add(all, wanted)).await {
            tracing::debug!(?error, "the search for exemplars failed");
        }
        Ok(())
    }

    /// The number of exemplars. The hint counts before the parameter, whose 0 means the default
    /// (`normalizeRequestExemplars` in Tempo's `modules/frontend`).
    fn wanted(&self) -> Result<usize, ApiError> {
        let text = self.call.get("exemplars").map(str::to_owned);
        let asked = number("exemplars", text, usize::MAX)?.filter(|count| *count > 0);
        Ok(self.query.exemplars_hint().or(asked).unwrap_or(EXEMPLARS_MAX).min(EXEMPLARS_MAX))
    }

    async fn add(&self, all: &mut [TempoSeries], wanted: usize) -> Result<(), ApiError> {
        let mut searches = VecDeque::from(self.query.exemplar_targets(all, wanted));
        for _ in 0..SEARCHES_MAX {
            let Some(targets) = searches.pop_front() else { break };
            let query = self.query.clone();
            let keys = self.keys.clone();
            let own = targets.clone();
            let translated = self.call.translate(move || query.exemplar_spans(&keys, &own)).await?;
            let step = SampleTimes { first_ns: targets.time_ns, step_ns: self.step_ns, count: 1 };
            let mut spans = Vec::new();
            let take = |records: Vec<Record>| {
                for record in records {
                    if let Record::Span(span) = record {
                        spans.push(*span);
                    }
                }
                0
            };
            let search = (translated, range_of(step, 0), Order::Descending);
            self.call.search(search, targets.limit(), take).await?;
            searches.extend(self.query.add_exemplars(all, &targets, &spans));
        }
        Ok(())
    }
}
