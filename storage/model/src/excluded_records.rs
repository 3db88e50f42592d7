//! Names the records that a search by id need not read again.

use crate::RecordId;

/// Records that the caller already has.
#[derive(Clone, Copy, Default)]
pub struct ExcludedRecords<'a>(Option<&'a dyn Fn(RecordId) -> bool>);

impl<'a> ExcludedRecords<'a> {
    /// Those for which `is_known` returns true.
    pub fn of(is_known: &'a dyn Fn(RecordId) -> bool) -> ExcludedRecords<'a> {
        ExcludedRecords(Some(is_known))
    }

    /// None.
    pub fn nothing() -> ExcludedRecords<'a> {
        ExcludedRecords(None)
    }

    /// Whether it is [`ExcludedRecords::nothing`].
    pub fn is_nothing(&self) -> bool {
        self.0.is_none()
    }

    /// Whether a record is known.
    pub fn has(&self, record_id: RecordId) -> bool {
        self.0.is_some_and(|is_known| is_known(record_id))
    }
}
