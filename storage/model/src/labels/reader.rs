//! Reads the [`LabelSource`] of the rows of a view.

use super::{KeyUse, LabelSource, SourceBuilder, use_of};
use crate::{AttributeColumn, ColumnValue, RecordsView, Signal, ValueKind};

/// Reads those of the [`label_keys`](super::label_keys) that a view has, and names and kinds.
pub struct LabelSourceReader<'v, 'a> {
    view: &'v RecordsView<'a>,
    columns: Vec<(KeyUse, AttributeColumn<'a>)>,
}

impl<'v, 'a> LabelSourceReader<'v, 'a> {
    /// A reader for the rows of a view.
    pub fn new(view: &'v RecordsView<'a>) -> Self {
        let columns = view.attribute_columns().iter();
        let columns = columns.filter_map(|column| Some((use_of(column.key)?, *column))).collect();
        LabelSourceReader { view, columns }
    }

    /// The source of a row.
    pub fn get(&self, row: usize) -> LabelSource<'a> {
        let view = self.view;
        let span = || (view.name(row).unwrap_or_default(), view.kind(row).unwrap_or_default());
        let mut builder = SourceBuilder::new((view.signal == Signal::Spans).then(span));
        let mut add = |key, value: ColumnValue<'a>| match value {
            ColumnValue::Text(ValueKind::String, text) => builder.add_text(key, text),
            _ if value.kind() == ValueKind::Int => {
                value.integer().into_iter().for_each(|number| builder.add_integer(key, number));
            }
            _ => {}
        };
        for (key, column) in &self.columns {
            column.get(row).into_iter().for_each(|value| add(*key, value));
        }
        for (key, value) in view.other_attributes(row) {
            use_of(key).into_iter().for_each(|key| add(key, value));
        }
        builder.source
    }
}
