//! Counts records, fields and values, without converting rows to records.

pub(crate) mod compare;
pub(crate) mod distinct;
pub(crate) mod field_profiles;
pub(crate) mod field_values;
pub(crate) mod fields;
pub(crate) mod histogram;
pub(crate) mod known_fields;
pub(crate) mod templates;
mod text_numbers;
pub(crate) mod usage;
