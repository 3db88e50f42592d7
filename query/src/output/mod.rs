//! Defines the parts that all answers share, and writes them as text.

pub(crate) mod completeness;
pub(crate) mod human_duration;
pub(crate) mod plain_text;
pub(crate) mod record_error;
pub(crate) mod row;
pub(crate) mod table;
pub(crate) mod ui_link;
