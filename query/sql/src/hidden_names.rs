//! Decides the names that are both an attribute and something that needle computes. The attribute
//! keeps its name, and a note tells the other one.

use datafusion::sql::parser::Statement;
use needle_storage::FieldCounts;
use needle_storage::model::Signal;
use needle_storage::model::conventions::duration_keys;

use crate::columns::{self, KeyPlace};
use crate::journey_tables::JOURNEY_ID;
use crate::names::is_number;
use crate::statement::{self, AttributeKeys, TableUse};

/// The name of `journey_id` that no attribute hides.
const STITCHED_JOURNEY_ID: &str = "stitched_journey_id";

fn is_named(name: &str, keys: &AttributeKeys) -> bool {
    keys.contains(&(KeyPlace::Either, name.to_owned()))
}

/// Adds the names of the id of a journey that a statement has after USING.
pub(crate) fn add_joined_names(statement: &mut Statement, keys: &mut AttributeKeys) {
    let mut names = [STITCHED_JOURNEY_ID, JOURNEY_ID].into_iter();
    let name = names.find(|name| statement::is_joined_using(statement, name));
    keys.extend(name.map(|name| (KeyPlace::Either, name.to_owned())));
}

/// Takes the name under which a statement reads the id of a journey out of its keys. Beside `nodes`
/// it is always that column, because the tables are joined by it.
pub(crate) fn take_journey_column(
    keys: &mut AttributeKeys,
    tables: &TableUse,
    known: &FieldCounts,
) -> Option<&'static str> {
    let is_attribute =
        known.attributes.contains_key(JOURNEY_ID) || known.resource.contains_key(JOURNEY_ID);
    let plain = (tables.has_nodes || !is_attribute).then_some(JOURNEY_ID);
    let mut names = [STITCHED_JOURNEY_ID].into_iter().chain(plain);
    names.find(|name| keys.remove(&(KeyPlace::Either, (*name).to_owned())))
}

/// For a statement that has no column with the id of a journey.
pub(crate) fn note_on_journey_id(keys: &AttributeKeys) -> Option<String> {
    is_named(JOURNEY_ID, keys).then(|| {
        format!(
            "`{JOURNEY_ID}` is the attribute of that name: use {STITCHED_JOURNEY_ID} for the id of \
             the journey of a record"
        )
    })
}

/// In `logs`, a numeric attribute `duration` or `duration_ns` hides the durations that other logs
/// state.
pub(crate) fn note_on_duration(
    keys: &AttributeKeys,
    tables: &TableUse,
    known: &FieldCounts,
) -> Option<String> {
    tables.signals.contains(&Signal::Logs).then_some(())?;
    let has_numbers =
        |key: &str| columns::kinds(&[key.to_owned()], &known.attributes).any(is_number);
    let hides = |name: &&str| is_named(name, keys) && has_numbers(name);
    let name = ["duration", "duration_ns"].into_iter().find(hides)?;
    let stated = if has_numbers("duration_ns") { "\"needle.duration\"" } else { "duration_ns" };
    duration_keys().find(|key| *key != name && known.attributes.contains_key(*key)).map(|other| {
        format!(
            "in logs, `{name}` is only the attribute of that name: use {stated} for the durations \
             that logs state, as in `{other}`"
        )
    })
}
