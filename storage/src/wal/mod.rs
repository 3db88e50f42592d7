//! Appends every accepted request to the write-ahead log, which has the requests that are not yet
//! in a shard.

mod decoded_body;
mod frame;
mod postponed;
mod replay;
mod request;
mod scan;
mod segments;

use std::fmt::Debug;
use std::path::PathBuf;

pub(crate) use frame::{
    AcceptedRequest, Frame, FrameReadResult, RequestDigest, VERSION as FRAME_VERSION,
};
pub(crate) use postponed::{PostponedFolder, PostponedFrame};
pub(crate) use replay::ReplayReader;
pub use request::{BodyFormat, DecodedRequest, RawRequest, RequestDecoder, SharedDecoder};
pub(crate) use scan::{ScannedRegion, SegmentFile, for_each_region};
pub(crate) use segments::{
    RecoveredLog, RecoveryReport, SegmentedWal, WalConfig, short_segment_bytes,
};

/// The number of a frame in the log: consecutive, from 1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct SeqNo(pub(crate) u64);

impl SeqNo {
    pub(crate) fn next(self) -> SeqNo {
        SeqNo(self.0 + 1)
    }
}

/// A durable log of frames.
pub(crate) trait Wal: Send + Debug {
    /// Appends frames with the sequence numbers that they have. When this returns `Ok` they are on
    /// disk and survive a power cut. When it returns [`WalError::Refused`] none of them is in the
    /// log, and none will be after a later successful append.
    fn append(&mut self, frames: &[Frame]) -> Result<(), WalError>;

    /// Allows the log to remove the frames up to and including `through`, because they are in
    /// shards. It also removes those that an earlier call has allowed.
    fn forget(&mut self, through: SeqNo) -> Result<(), WalError>;

    /// Lets the next frame begin a new file, so that the log can remove all earlier ones. It frees
    /// the unused space of the last file.
    fn end_file(&mut self);

    /// The first frame that is still in the log; `SeqNo(u64::MAX)` if there is none.
    fn oldest(&self) -> SeqNo;
}

/// Why the log did not accept frames.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WalError {
    /// Nothing was written; the caller may retry.
    #[error("{action} {path}: {error}")]
    Refused {
        /// The operation that failed.
        action: &'static str,
        /// The file.
        path: PathBuf,
        /// The error of the operating system.
        error: std::io::Error,
    },
    /// It is unknown what is on disk. A retried sync that succeeds proves nothing (PostgreSQL's
    /// lesson of 2018), so the log accepts no more frames until it is recovered.
    #[error("{action} {path}: {error}")]
    Poisoned {
        /// The operation that failed.
        action: &'static str,
        /// The file.
        path: PathBuf,
        /// The error of the operating system.
        error: std::io::Error,
    },
}
