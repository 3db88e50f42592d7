//! Counts which fields records have and which values, with tables of a rollup. They serve queries
//! that test the environment, and either the level and the status or the service.

use std::collections::BTreeMap;

use needle_storage::predicate::Predicate;
use needle_storage::{
    ComparedPlace, Coverage, FieldComparison, FieldCounts, FieldProfile, ReadError, RecordSets,
    RollupContent, SkipReason, ValueCounts,
};
use serde::{Deserialize, Serialize};

use crate::rollups::reader::Reader;
use crate::rollups::{Cells, Dimensions, Question, Slots, decode, encode};

/// The files for each of [`DIMENSIONS`]. The payloads of the first two are [`FieldCounts`] as JSON,
/// like the entry in the footer of a shard.
const FIELDS_FILES: [&str; 2] = ["fields.1", "service_fields.1"];
const VALUES_FILES: [&str; 2] = ["values.2", "service_values.2"];

/// Each cell has up to a thousand values of each field, so no table has both dimensions.
const DIMENSIONS: [Dimensions; 2] = [
    Dimensions { service: false, outcome: true, kind: false, name: false },
    Dimensions { service: true, outcome: false, kind: false, name: false },
];
/// A cell takes much memory while it is counted.
const CELLS_MAX: usize = 512;
/// The values that the cells of each table may hold, at about 80 bytes each. Only the table by
/// service usually has hundreds of full cells.
const VALUES_MAX: [usize; 2] = [usize::MAX, 1 << 20];

/// The values that the records of a cell have.
#[derive(Serialize, Deserialize)]
struct StoredValues<'a> {
    records: u64,
    #[serde(borrow)]
    fields: Vec<StoredField<'a>>,
}

#[derive(Serialize, Deserialize)]
struct StoredField<'a> {
    place: ComparedPlace,
    /// Why it has no values, and the number of records that have it.
    skipped: Option<(SkipReason, u64)>,
    #[serde(borrow)]
    values: Vec<(&'a str, u64)>,
}

/// Adds the tables to the files of a rollup.
pub(crate) fn write(
    reader: &Reader<'_>,
    slots: Slots,
    files: &mut RollupContent,
) -> Result<(), ReadError> {
    let mut tables = DIMENSIONS.map(|dimensions| Cells::new(dimensions, slots));
    let (profiles, coverage) =
        reader.snapshot.field_profiles(reader.cancelled, VALUES_MAX, &mut |view, rows| {
            tables.each_mut().map(|cells| {
                let numbers = cells.of_rows(view, rows);
                if cells.len() > CELLS_MAX {
                    cells.give_up();
                    return None;
                }
                numbers
            })
        })?;
    reader.include(coverage);
    // Which fields are above a limit depends on the order of the records.
    let fields =
        |(fields, _): &FieldProfile| serde_json::to_vec(fields).ok().filter(|_| !fields.more);
    let values = |(_, values): &FieldProfile| (!values.more).then(|| stored_values(values));
    for (at, (cells, profiles)) in tables.into_iter().zip(profiles).enumerate() {
        let Some(profiles) = profiles else { continue };
        let payloads: [(&str, Option<Vec<Vec<u8>>>); 2] = [
            (FIELDS_FILES[at], profiles.iter().map(fields).collect()),
            (VALUES_FILES[at], profiles.iter().map(values).collect()),
        ];
        for (name, payloads) in payloads {
            let file = payloads.and_then(|payloads| cells.clone().finish(&payloads));
            files.extend(file.map(|file| (name.to_owned(), file)));
        }
    }
    Ok(())
}

fn stored_values(compared: &FieldComparison) -> Vec<u8> {
    let fields = compared.fields.iter().map(|(place, field)| {
        let values = field.values.iter().map(|(value, [count, _])| (value.as_str(), *count));
        StoredField {
            place: place.clone(),
            skipped: field.skip_reason.map(|why| (why, field.present[0])),
            values: values.collect::<BTreeMap<_, _>>().into_iter().collect(),
        }
    });
    encode(&StoredValues { records: compared.records[0], fields: fields.collect() })
}

/// Which fields matching records have, and how many records have each.
pub(crate) fn fields(
    reader: &Reader<'_>,
    predicate: &Predicate,
) -> Result<(FieldCounts, Coverage), ReadError> {
    let (mut all, predicates) = (FieldCounts::default(), [predicate]);
    let question = Question::new(&FIELDS_FILES, &predicates, reader.range());
    let rest = question.ask(reader.snapshot, reader.rollups()?, reader.cancelled, &mut |cell| {
        all.add_all(serde_json::from_slice(cell.payload).expect("the file has such payloads"));
    })?;
    let coverage = rest.scan(|part| {
        let (own, covered) =
            part.snapshot.fields(predicate, part.start, part.end, reader.cancelled)?;
        all.add_all(own);
        Ok(covered)
    })?;
    Ok((all, coverage))
}

/// For each value of each field, how many records of the two sets have it.
pub(crate) fn compare(
    reader: &Reader<'_>,
    sets: &RecordSets,
) -> Result<FieldComparison, ReadError> {
    let others = Predicate::Not(Box::new(sets.selected.clone()));
    let predicates = [&sets.selected, sets.baseline.as_ref().unwrap_or(&others)];
    let mut all = ValueCounts::default();
    let question = Question::new(&VALUES_FILES, &predicates, reader.range());
    let rest = question.ask(reader.snapshot, reader.rollups()?, reader.cancelled, &mut |cell| {
        let stored: StoredValues<'_> = decode(cell.payload);
        (0..2).filter(|side| cell.matches[*side]).for_each(|side| stored.add_to(&mut all, side));
    })?;
    let coverage = rest.scan(|part| {
        let sets = RecordSets { start: part.start, end: part.end, ..sets.clone() };
        let compared = part.snapshot.compare(&sets, reader.cancelled)?;
        all.add_counts(&compared);
        Ok(compared.coverage)
    })?;
    Ok(FieldComparison { coverage, ..all.finish() })
}

impl StoredValues<'_> {
    fn add_to(&self, all: &mut ValueCounts, side: usize) {
        all.add_records(side, self.records);
        for StoredField { place, skipped, values } in &self.fields {
            all.add_field(place.clone(), side, *skipped, values.iter().copied());
        }
    }
}
