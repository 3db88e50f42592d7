//! Reads files of CSV with a header.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// A row of a CSV file, by column names.
pub type Row = BTreeMap<String, String>;

/// The rows of all files with this ending, without rows that are repeated in the next minute.
pub fn rows(folder: &Path, ending: &str) -> Vec<Row> {
    let mut files: Vec<_> =
        std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.retain(|path| path.to_str().unwrap().ends_with(ending));
    files.sort();
    let mut seen = BTreeSet::new();
    let mut rows = Vec::new();
    for file in files {
        let mut records = csv_records(&std::fs::read_to_string(file).unwrap()).into_iter();
        let names = records.next().expect("a header");
        for record in records.filter(|record| seen.insert(record.clone())) {
            assert_eq!(record.len(), names.len(), "{record:?}");
            rows.push(names.iter().cloned().zip(record).collect());
        }
    }
    rows
}

/// RFC 4180: fields in quotes can contain commas, line ends and doubled quotes.
fn csv_records(text: &str) -> Vec<Vec<String>> {
    let mut records = vec![vec![String::new()]];
    let mut quoted = false;
    let mut characters = text.chars().peekable();
    while let Some(character) = characters.next() {
        let record = records.last_mut().expect("never empty");
        let field = record.last_mut().expect("never empty");
        match character {
            '"' if quoted && characters.peek() == Some(&'"') => field.extend(characters.next()),
            '"' => quoted = !quoted,
            ',' if !quoted => record.push(String::new()),
            '\r' if !quoted => {}
            '\n' if !quoted => records.push(vec![String::new()]),
            _ => field.push(character),
        }
    }
    records.retain(|record| record.iter().any(|field| !field.is_empty()));
    records
}
