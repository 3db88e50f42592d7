//! Tests that span several modules, and the records that tests share.

mod agreement_tests;
mod differential_tests;
pub(crate) mod name_tests;
pub(crate) mod test_requests;
pub(crate) mod test_shop;
pub(crate) mod test_store;

use needle_storage::predicate::Predicate;

use crate::{Query, QueryError};

/// Parses the filter of a query.
pub(crate) fn parse(query: &str) -> Result<Predicate, QueryError> {
    Ok(Query::parse(query)?.filter)
}
