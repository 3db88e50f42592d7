//! Names the pieces into which a scan is split.

use super::batch::Batch;
use super::segments::Segment;
use crate::model::UnixNanos;
use crate::model::record_place::RecordSource;

/// Records that one thread reads. Until its directory is read, a compound shard is one segment.
#[derive(Clone)]
pub(crate) enum Source {
    Memory(usize, Batch),
    Segment(Segment),
}

impl Source {
    /// Its earliest and its latest time.
    pub(crate) fn bounds(&self) -> (UnixNanos, UnixNanos) {
        match self {
            Source::Memory(_, batch) => batch.times(),
            Source::Segment(Segment { meta, .. }) => (meta.time_min, meta.time_max),
        }
    }

    pub(crate) fn place(&self) -> RecordSource {
        match self {
            Source::Memory(at, _) => RecordSource::Memory(*at),
            Source::Segment(segment) => segment.source,
        }
    }

    pub(crate) fn shard(&self) -> Option<usize> {
        match self.place() {
            RecordSource::Memory(_) => None,
            RecordSource::Shard(shard, _) => Some(shard),
        }
    }

    pub(crate) fn segment(&self) -> Option<&Segment> {
        match self {
            Source::Memory(..) => None,
            Source::Segment(segment) => Some(segment),
        }
    }

    /// The rows of a shard or a segment.
    pub(crate) fn stored_rows(&self) -> u64 {
        self.segment().map_or(0, |segment| segment.meta.rows)
    }

    pub(crate) fn is_compound(&self) -> bool {
        matches!(self, Source::Segment(segment) if segment.meta.is_compound())
    }
}
