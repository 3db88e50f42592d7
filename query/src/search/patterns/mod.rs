//! Finds patterns: what the messages of logs have in common. The storage crate replaces numbers,
//! ids and the like by masks, and counts the resulting texts. [`templates`] finds out which of the
//! remaining words are variables.

pub(crate) mod rollup;
pub(crate) mod templates;
#[cfg(test)]
mod tests;

use needle_storage::model::{Record, RecordId, Severity, Signal, UnixNanos};
use needle_storage::predicate::Predicate;
use needle_storage::{
    Coverage, FoundTemplates, LogTemplate, RecentRecord, RecordPlace, TemplateScan, TemplateStats,
    TimeBuckets, readable,
};

use super::histogram::{self, at_most};
use crate::error::QueryError;
use crate::limits::{PATTERN_BUCKETS, PATTERN_BUCKETS_MAX, PATTERNS, PATTERNS_MAX};
use crate::output::completeness::completeness;
use crate::response::{
    CompletenessState, HistogramRequest, NamedCount, Pattern, PatternsAnswer, PatternsRequest,
};
use templates::{Template, templates};

/// The scan that a request describes, and how the response is limited.
pub(crate) struct PatternsPlan {
    pub(crate) wanted: TemplateScan,
    /// Whether there is a time range to divide. There is none without records.
    layout: bool,
    limit: usize,
    since: Option<UnixNanos>,
}

impl PatternsPlan {
    /// The plan of a request, over records between `bounds`.
    pub(crate) fn of(
        request: &PatternsRequest,
        predicate: Predicate,
        bounds: Option<(UnixNanos, UnixNanos)>,
    ) -> Result<PatternsPlan, QueryError> {
        let (start, end) = (request.start, request.end);
        let limit = at_most("limit", request.limit.unwrap_or(PATTERNS), PATTERNS_MAX)?;
        let buckets =
            at_most("buckets", request.buckets.unwrap_or(PATTERN_BUCKETS), PATTERN_BUCKETS_MAX)?;
        let division =
            HistogramRequest { start, end, buckets: Some(buckets), ..HistogramRequest::default() };
        let buckets = histogram::buckets(&division, bounds)?;
        let wanted = TemplateScan {
            predicate: Predicate::And(vec![Predicate::Signal(Signal::Logs), predicate]),
            start,
            end,
            buckets: buckets.unwrap_or(TimeBuckets::ONE),
        };
        Ok(PatternsPlan { wanted, layout: buckets.is_some(), limit, since: request.since })
    }

    /// The patterns of the counted texts.
    pub(crate) fn answer(&self, found: FoundTemplates) -> FoundPatterns {
        let mut templates = templates(&found.templates);
        templates.sort_by_key(|template| !self.is_new(&template.counts));
        let new_total = templates.iter().filter(|template| self.is_new(&template.counts)).count();
        let (total, records) =
            (templates.len(), templates.iter().map(|template| template.counts.count).sum());
        templates.truncate(self.limit);
        let answer = PatternsAnswer {
            total,
            new_total: self.since.map(|_| new_total),
            records,
            beyond: found.overflow,
            buckets_start: self.layout.then_some(self.wanted.buckets.first),
            interval_ns: if self.layout { self.wanted.buckets.width_ns } else { 0 },
            completeness: completeness(&found.coverage),
            ..PatternsAnswer::default()
        };
        let samples = templates.iter().map(|it| samples_of(it, &found.templates)).collect();
        let patterns =
            templates.into_iter().map(|template| self.pattern(template, &found.services)).collect();
        FoundPatterns { answer: PatternsAnswer { patterns, ..answer }, samples }
    }

    fn is_new(&self, counts: &TemplateStats) -> bool {
        self.since.is_some_and(|since| counts.first >= since)
    }

    fn pattern(&self, template: Template, names: &[String]) -> Pattern {
        let is_new = self.is_new(&template.counts);
        let TemplateStats { count, first, last, buckets, services, levels, .. } = template.counts;
        let named = |name: &str, count| NamedCount { name: name.to_owned(), count };
        let services = services.into_iter().map(|(at, count)| named(&names[at as usize], count));
        let mut services = Vec::from_iter(services);
        services.sort_unstable_by(|a, b| b.count.cmp(&a.count).then_with(|| a.name.cmp(&b.name)));
        let levels = (0..).zip(levels).filter(|(_, count)| *count > 0);
        let levels =
            levels.map(|(level, count)| named(Severity(level * 4 + 1).level(), count)).collect();
        let buckets = if self.layout { buckets } else { Vec::new() };
        Pattern {
            pattern: readable(&template.text),
            count,
            first,
            last,
            is_new,
            services,
            levels,
            buckets,
            samples: Vec::new(),
        }
    }
}

/// Patterns whose sample records were not read yet.
pub(crate) struct FoundPatterns {
    answer: PatternsAnswer,
    /// The samples of each pattern.
    samples: Vec<Vec<Sample>>,
}

/// One of the newest records of a pattern.
pub(crate) struct Sample {
    pub(crate) time: UnixNanos,
    pub(crate) record_id: RecordId,
    pub(crate) place: RecordPlace,
    /// Its body with masks.
    pub(crate) template: String,
}

fn samples_of(template: &Template, shapes: &[LogTemplate]) -> Vec<Sample> {
    let sample = |newest: &RecentRecord| {
        let mut shapes = template.shapes.iter().map(|shape| &shapes[*shape]);
        let template = shapes.find(|shape| shape.counts.newest.contains(newest))?.text.clone();
        Some(Sample { time: newest.0, record_id: newest.1, place: newest.2, template })
    };
    template.counts.newest.iter().filter_map(sample).collect()
}

impl FoundPatterns {
    /// The samples of all patterns.
    pub(crate) fn samples(&self) -> impl Iterator<Item = &Sample> {
        self.samples.iter().flatten()
    }

    /// Adds the sample records. If some cannot be read, the response is marked as partial.
    pub(crate) fn with_samples(
        self,
        read: impl Fn(&[Sample]) -> Result<(Vec<Record>, Coverage), QueryError>,
    ) -> Result<PatternsAnswer, QueryError> {
        let FoundPatterns { mut answer, samples } = self;
        for (pattern, samples) in answer.patterns.iter_mut().zip(samples) {
            let (samples, coverage) = read(&samples)?;
            pattern.samples = samples;
            let unknown: Vec<String> = coverage
                .failures
                .into_iter()
                .filter(|failure| !answer.completeness.reasons.contains(failure))
                .collect();
            if !unknown.is_empty() {
                answer.completeness.state = CompletenessState::Partial;
                answer.completeness.shards_failed += unknown.len();
                answer.completeness.reasons.extend(unknown);
            }
        }
        Ok(answer)
    }
}
