//! Counts logs by their [templates](crate::model::templates), and merges similar templates.

mod aggregate;
mod rows;

pub use aggregate::{LogTemplate, RecentRecord, TemplateCounts, TemplateStats};
pub(crate) use rows::{RowTemplates, TemplateTable};

pub use crate::model::templates::*;
