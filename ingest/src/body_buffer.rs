//! Collects a body of unknown length, and counts its memory among the bytes in flight.

use bytes::Bytes;

use crate::error::IngestError;
use crate::tenant_limits::ByteReservation;

/// A larger buffer gets the addresses for its largest length at once.
///
/// jemalloc copies a block that cannot grow in place (`large_ralloc` in its large.c), so a body
/// would be in memory twice. Addresses take no memory until they are written.
const COPIED_BYTES_MAX: usize = 1 << 20;

/// The bytes of a body so far.
pub(crate) struct BodyBuffer {
    pub(crate) bytes: Vec<u8>,
    /// The length that the reservation covers. It doubles.
    reserved: usize,
    length_max: usize,
    /// The other bytes of the request that the reservation covers.
    beside: usize,
}

impl BodyBuffer {
    /// Creates a buffer for up to `length_max` bytes, of a request that also holds `beside` bytes.
    pub(crate) fn new(length_max: usize, beside: usize) -> BodyBuffer {
        BodyBuffer { bytes: Vec::new(), reserved: 0, length_max, beside }
    }

    /// Makes room for `more` bytes. Fails if the requests in flight have too many.
    pub(crate) fn reserve(
        &mut self,
        more: usize,
        in_flight: &mut ByteReservation,
    ) -> Result<(), IngestError> {
        let length = self.bytes.len();
        if length + more <= self.reserved {
            return Ok(());
        }
        self.reserved = (2 * self.reserved).min(self.length_max).max(length + more);
        in_flight.grow(self.beside + self.reserved)?;
        if self.reserved > COPIED_BYTES_MAX {
            // Without overcommit, the kernel may refuse. The buffer then grows by copies.
            _ = self.bytes.try_reserve_exact(self.length_max.saturating_sub(length));
        }
        self.bytes.reserve_exact(self.reserved - length);
        Ok(())
    }

    /// Returns the body, and frees the addresses that the reservation does not cover.
    pub(crate) fn finish(mut self) -> Bytes {
        self.bytes.shrink_to(self.reserved);
        self.bytes.into()
    }
}
