//! Finds the attributes of a row by their keys.

use crate::{AttributeColumn, ColumnValue, RecordsView};

/// The first of these attributes that a row has.
pub(super) fn attribute<'a>(
    keys: &[String],
    view: &RecordsView<'a>,
    row: usize,
) -> Option<ColumnValue<'a>> {
    keys.iter().find_map(|key| attribute_of(key, view, row))
}

/// The attribute of a row with this key.
pub(crate) fn attribute_of<'a>(
    key: &str,
    view: &RecordsView<'a>,
    row: usize,
) -> Option<ColumnValue<'a>> {
    // A key with a separate column may also be in the general one, if a row has a value of another
    // kind.
    let mut own = view.attribute_columns().iter().filter(|column| column.key == key);
    own.find_map(|column| column.get(row)).or_else(|| {
        view.other_attributes(row).find(|(name, _)| *name == key).map(|(_, value)| value)
    })
}

/// Attributes of the rows of one view, found as [`attribute`] finds them.
pub(crate) struct AttributeReader<'q, 'v> {
    view: &'q RecordsView<'v>,
    /// For each key its separate columns.
    keys: Vec<(&'q str, Vec<AttributeColumn<'v>>)>,
}

impl<'q, 'v> AttributeReader<'q, 'v> {
    pub(crate) fn new(
        keys: impl IntoIterator<Item = &'q str>,
        view: &'q RecordsView<'v>,
    ) -> AttributeReader<'q, 'v> {
        let columns = |key: &str| {
            view.attribute_columns().iter().filter(|column| column.key == key).copied().collect()
        };
        AttributeReader { view, keys: keys.into_iter().map(|key| (key, columns(key))).collect() }
    }

    /// The value of the first key that a row has.
    pub(crate) fn get(&self, row: usize) -> Option<ColumnValue<'v>> {
        let has_others = self.view.may_have_other_attributes();
        self.keys.iter().find_map(|(key, columns)| {
            let own = columns.iter().find_map(|column| column.get(row));
            let other = || {
                self.view
                    .other_attributes(row)
                    .find(|(name, _)| name == key)
                    .map(|(_, value)| value)
            };
            own.or_else(|| if has_others { other() } else { None })
        })
    }
}
