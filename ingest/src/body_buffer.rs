//! Collects a body of unknown length, and counts its memory among the bytes in flight.

use bytes::Bytes;

use crate::error::IngestError;
use crate::tenant_limits::ByteReservation;

/// Only a buffer of up to this length grows by copies.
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
        grow_capacity(&mut self.bytes, self.reserved, self.length_max);
        Ok(())
    }

    /// Returns the body, and frees the addresses that the reservation does not cover.
    pub(crate) fn finish(mut self) -> Bytes {
        self.bytes.shrink_to(self.reserved);
        self.bytes.into()
    }
}

/// Gives a buffer at least this `capacity`. A large one gets the addresses for `length_max`.
///
/// jemalloc copies a block that cannot grow in place (`large_ralloc` in its large.c), so the bytes
/// would be in memory twice. Addresses take no memory until they are written.
pub(crate) fn grow_capacity(buffer: &mut Vec<u8>, capacity: usize, length_max: usize) {
    if capacity > COPIED_BYTES_MAX {
        // Without overcommit, the kernel may refuse. The buffer then grows by copies.
        _ = buffer.try_reserve_exact(length_max.saturating_sub(buffer.len()));
    }
    buffer.reserve_exact(capacity - buffer.len());
}

#[cfg(test)]
mod tests {
    use needle_storage::model::Tenant;

    use super::*;
    use crate::settings::IngestSettings;
    use crate::tenant_limits::TenantLimits;

    #[test]
    fn a_large_body_stays_in_place_and_reserves_only_twice_its_length() {
        let limits = TenantLimits::of(&IngestSettings::default());
        let mut in_flight = limits.reserve(&Tenant::default()).unwrap();
        let mut buffer = BodyBuffer::new(64 << 20, 0);
        let chunk = vec![7; COPIED_BYTES_MAX + 1];
        for _ in 0..5 {
            buffer.reserve(chunk.len(), &mut in_flight).unwrap();
            buffer.bytes.extend_from_slice(&chunk);
            assert_eq!(buffer.bytes.capacity(), 64 << 20);
            assert!((buffer.bytes.len()..2 * buffer.bytes.len()).contains(&in_flight.bytes()));
        }
        let body = Vec::from(buffer.finish());
        assert_eq!(body, chunk.repeat(5));
        assert!(body.capacity() <= in_flight.bytes());
    }
}
