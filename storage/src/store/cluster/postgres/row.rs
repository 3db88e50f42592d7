//! Reads the values of a row.

use tokio_postgres::Row;

use super::database::CallError;
use crate::model::Tenant;

pub(super) fn tenant(row: &Row, column: usize) -> Result<Tenant, CallError> {
    Tenant::new(row.get(column))
        .map_err(|error| CallError::Refused(format!("it names an impossible tenant: {error}")))
}

pub(crate) fn unsigned(row: &Row, column: usize) -> u64 {
    row.get::<_, i64>(column) as u64
}
