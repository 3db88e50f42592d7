//! Caches the log template of each row of a shard.

use std::collections::HashMap;
use std::sync::Arc;

/// The code of a row without a body.
const NONE: u16 = u16::MAX;
/// The approximate memory of a template in a table besides its text.
const TEMPLATE_BYTES: usize = 64;
/// The templates of a shard are cached if they take at most this many bytes.
const TABLE_BYTES_MAX: usize = 4 << 20;

/// Numbers templates in order of occurrence.
#[derive(Default)]
pub(crate) struct TemplateTable {
    codes: HashMap<Arc<str>, u32, ahash::RandomState>,
    texts: Vec<Arc<str>>,
    bytes: usize,
}

impl TemplateTable {
    /// The number of a template.
    pub(crate) fn code(&mut self, template: &str) -> u32 {
        if let Some(code) = self.codes.get(template) {
            return *code;
        }
        let text: Arc<str> = template.into();
        let code = self.texts.len() as u32;
        self.bytes += TEMPLATE_BYTES + text.len();
        self.codes.insert(text.clone(), code);
        self.texts.push(text);
        code
    }

    /// The template with this number.
    pub(crate) fn text(&self, code: u32) -> &str {
        &self.texts[code as usize]
    }

    /// Whether it is so large that the caller should empty it.
    pub(crate) fn is_full(&self) -> bool {
        self.bytes > TABLE_BYTES_MAX || self.texts.len() >= usize::from(NONE)
    }
}

/// The templates of all rows of a shard.
#[derive(Default)]
pub(crate) struct RowTemplates {
    table: TemplateTable,
    codes: Vec<u16>,
}

impl RowTemplates {
    /// Adds the template of the next row; none for a row without a body. False if there are too
    /// many templates.
    pub(crate) fn push(&mut self, template: Option<&str>) -> bool {
        let code = template.map_or(NONE, |template| self.table.code(template) as u16);
        self.codes.push(code);
        !self.table.is_full()
    }

    /// The number of a row's template.
    pub(crate) fn code(&self, row: u32) -> Option<u32> {
        self.codes.get(row as usize).filter(|code| **code != NONE).map(|code| u32::from(*code))
    }

    /// The template with this number.
    pub(crate) fn text(&self, code: u32) -> &str {
        self.table.text(code)
    }

    /// Its approximate memory.
    pub(crate) fn bytes(&self) -> usize {
        self.table.bytes + self.codes.len() * size_of::<u16>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(count: usize) -> Option<Arc<RowTemplates>> {
        let mut rows = RowTemplates::default();
        (0..count).for_each(|row| {
            _ = rows.push((row % 3 > 0).then_some(if row % 3 == 1 { "a" } else { "b" }));
        });
        Some(Arc::new(rows))
    }

    #[test]
    fn a_row_has_its_template() {
        let rows = rows(7).expect("they are few");
        let templates: Vec<Option<&str>> =
            (0..8).map(|row| rows.code(row).map(|code| rows.text(code))).collect();
        assert_eq!(templates, [None, Some("a"), Some("b"), None, Some("a"), Some("b"), None, None]);
    }

    #[test]
    fn too_many_templates_of_a_shard_are_reported() {
        let mut rows = RowTemplates::default();
        let taken = (0..usize::from(NONE))
            .take_while(|number| rows.push(Some(&number.to_string())))
            .count();
        assert!((50_000..usize::from(NONE)).contains(&taken), "{taken}");
        let mut long = TemplateTable::default();
        long.code(&"x".repeat(TABLE_BYTES_MAX));
        assert!(long.is_full());
    }
}
