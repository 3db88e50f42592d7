//! Reads when requests have arrived, by the clock of the catalog. The clocks of nodes may differ.

use super::catalog::PostgresCatalog;
use super::row::unsigned;
use crate::catalog::CatalogError;
use crate::model::UnixNanos;
use crate::wal::RequestDigest;

impl PostgresCatalog {
    /// Returns when any node stored a request; none after the deduplication window.
    pub(crate) fn arrival_of(
        &self,
        digest: &RequestDigest,
    ) -> Result<Option<UnixNanos>, CatalogError> {
        let digest = digest.as_slice();
        let reading =
            "select (extract(epoch from arrived) * 1e9)::bigint from seen where digest = $1";
        let rows =
            self.for_client(async |connection| connection.query(reading, &[&digest]).await)?;
        Ok(rows.first().map(|row| UnixNanos(unsigned(row, 0))))
    }

    /// Returns the time that a request would get now.
    pub(crate) fn arrival_clock(&self) -> Result<UnixNanos, CatalogError> {
        let reading = "select (extract(epoch from now()) * 1e9)::bigint";
        let row = self.for_client(async |connection| connection.one(reading, &[]).await)?;
        Ok(UnixNanos(unsigned(&row, 0)))
    }
}
