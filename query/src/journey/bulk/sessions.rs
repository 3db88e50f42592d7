//! Reads the ids that records name as their session. Such an id joins no requests.

use needle_storage::model::{CanonicalId, RecordsView, Value};

use crate::stitch::SESSION_KEYS;

/// Reads the rows of one view.
pub(super) struct SessionReader<'v, 'a> {
    view: &'v RecordsView<'a>,
    /// The positions of the separate columns of sessions.
    columns: Vec<usize>,
    is_resource_read: Vec<bool>,
}

impl<'v, 'a> SessionReader<'v, 'a> {
    pub(super) fn of(view: &'v RecordsView<'a>) -> SessionReader<'v, 'a> {
        let columns = view.attribute_columns().iter().enumerate();
        SessionReader {
            view,
            columns: columns.filter(|(_, it)| is_session_key(it.key)).map(|(at, _)| at).collect(),
            is_resource_read: vec![false; view.resource().map_or(0, |texts| texts.texts())],
        }
    }

    /// Passes the sessions of a row to `take`. Those of a resource come with its first row only.
    pub(super) fn read(&mut self, row: usize, mut take: impl FnMut(CanonicalId)) {
        let view = self.view;
        if let Some(resources) = view.resource()
            && let Some(code) = resources.code(row)
            && !std::mem::replace(&mut self.is_resource_read[code], true)
            && resources.values().value(code).contains("session")
            && let Ok(Value::Map(entries)) = Value::from_json(resources.values().value(code))
        {
            let sessions = entries.iter().filter(|(key, _)| is_session_key(key));
            sessions.filter_map(|(_, id)| CanonicalId::of(&id.text())).for_each(&mut take);
        }

        let own = self.columns.iter().filter_map(|at| view.attribute_columns()[*at].get(row));
        let others = view.other_attributes(row).filter(|(key, _)| is_session_key(key));
        let values = own.chain(others.map(|(_, value)| value));
        values.filter_map(|value| CanonicalId::of(&value.text())).for_each(take);
    }
}

fn is_session_key(key: &str) -> bool {
    key.starts_with("session") && SESSION_KEYS.contains(&key)
}
