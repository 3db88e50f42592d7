//! Gives each journey without spans the call model of its time, which is learned once and cached.
//!
//! A journey with a rare endpoint takes the model of the requests that reach its service.

use std::collections::HashMap;
use std::sync::Arc;

use indexmap::IndexMap;
use needle_storage::model::UnixNanos;
use needle_storage::predicate::Predicate;
use needle_storage::{Coverage, ReadError, ReusableResult};

use super::call_sample::{SampleKey, read_sample};
use super::neighbors::NeighborReader;
use crate::response::StatedCall;
use crate::stitch::{
    CallModel, CallSource, CollectedRecords, JourneyOutline, OffsetObservation, StitchOptions,
    StitchedJourney, learn_call_model, read_collected, stitch,
};

/// One query keeps so many models at hand.
const HELD_MODELS_MAX: usize = 16;

/// The model of a sample.
struct LearnedModel {
    model: Arc<CallModel>,
    coverage: Coverage,
}

impl ReusableResult for LearnedModel {
    const CHECKED_ROWS_MAX: u64 = 1_000_000;

    fn bytes(&self) -> Option<usize> {
        self.coverage.failures.is_empty().then(|| self.model.bytes())
    }
}

/// The models that were read for some journeys.
#[derive(Default)]
pub(crate) struct CallModels {
    /// The least recently used first.
    held: IndexMap<SampleKey, Arc<CallModel>, ahash::RandomState>,
    /// How often each was learned, because the cache lacked it.
    learned: HashMap<SampleKey, usize, ahash::RandomState>,
}

impl CallModels {
    /// Stitches the journey of an id from the outlines of its records, for a result that is cached
    /// on its own.
    pub(crate) fn outline(
        &mut self,
        read: &impl NeighborReader,
        id: &str,
        options: StitchOptions,
    ) -> Result<Option<JourneyOutline>, ReadError> {
        // Such a result depends on the reads of its model, which the cache tells it. But a model
        // that the cache does not keep must not be learned for each journey.
        self.held.retain(|key, _| self.learned.get(key).is_some_and(|times| *times > 1));
        let mut collected = read_collected(read, id, 0)?;
        let stitched = self.stitch(read, id, &mut collected, options, Arc::default())?;
        Ok(stitched.map(|stitched| JourneyOutline::of(stitched, collected)))
    }

    /// Stitches a journey, with the model of its application if it needs one.
    pub(crate) fn stitch(
        &mut self,
        read: &impl NeighborReader,
        id: &str,
        collected: &mut CollectedRecords,
        options: StitchOptions,
        offsets: Arc<Vec<OffsetObservation>>,
    ) -> Result<Option<StitchedJourney>, ReadError> {
        let mut source = StoredCalls { read, models: self, failure: None };
        let stitched = stitch(id, collected, options, offsets, &mut source);
        let failure = source.failure.or(read.is_cancelled().then_some(ReadError::Cancelled));
        failure.map_or(Ok(stitched), Err)
    }

    fn get(
        &mut self,
        read: &impl NeighborReader,
        key: SampleKey,
    ) -> Result<Arc<CallModel>, ReadError> {
        let model = match self.held.shift_remove(&key) {
            Some(model) => model,
            None => {
                let known = read.reusable("call models", &Predicate::All);
                let compute = |snapshot| {
                    *self.learned.entry(key.clone()).or_default() += 1;
                    learn(&read.on_snapshot(snapshot), &key)
                };
                known
                    .get_or_compute(&key, |_| true, compute, &|| read.is_cancelled())?
                    .model
                    .clone()
            }
        };
        if self.held.len() >= HELD_MODELS_MAX {
            self.held.shift_remove_index(0);
        }
        self.held.insert(key, model.clone());
        Ok(model)
    }
}

/// Answers the questions of one journey from a store.
struct StoredCalls<'a, R> {
    read: &'a R,
    models: &'a mut CallModels,
    failure: Option<ReadError>,
}

impl<R: NeighborReader> CallSource for StoredCalls<'_, R> {
    fn call_model(
        &mut self,
        service: Option<&Arc<str>>,
        time: UnixNanos,
    ) -> Option<Arc<CallModel>> {
        let key = SampleKey::new(service.cloned(), time);
        self.models.get(self.read, key).map_err(|error| self.failure = Some(error)).ok()
    }

    fn stated_calls(&self) -> &[StatedCall] {
        self.read.stated_calls()
    }

    fn is_cancelled(&self) -> bool {
        self.read.is_cancelled()
    }
}

fn learn(read: &impl NeighborReader, key: &SampleKey) -> Result<LearnedModel, ReadError> {
    let mut coverage = Coverage::default();
    let requests = read_sample(read, key, &mut coverage)?;
    Ok(LearnedModel { model: Arc::new(learn_call_model(requests)), coverage })
}
