//! Writes the steps on a table of samples.
//!
//! Such a table has the columns `time` and `value`. Its labels are a column each, or one object in
//! the column `labels` if the lines decide which there are. A value that is null is Loki's NaN.

use super::tree::Grouping;
use crate::foreign::single_quoted;

/// The column with all labels.
pub(super) const ALL: &str = "labels";
/// Before a label that has the name of another column or of a constant.
pub(super) const PREFIX: &str = "label.";

/// A query that ends in a table of samples.
#[derive(Clone)]
pub(super) struct Vector {
    pub(super) text: String,
    /// Sorted; none for the column [`ALL`].
    pub(super) labels: Option<Vec<String>>,
    pub(super) may_be_nan: bool,
}

pub(super) fn column(label: &str) -> String {
    let is_taken = ["time", "value", ALL, "true", "false", "null"].contains(&label);
    format!("{}{label}", if is_taken { PREFIX } else { "" })
}

/// `by a, b`, with the time first.
pub(super) fn by_time_and(columns: &[String]) -> String {
    columns.iter().fold("by time".to_owned(), |text, column| text + ", " + column)
}

impl Vector {
    pub(super) fn step(&mut self, step: &str) {
        self.text.extend([" | ", step]);
    }

    pub(super) fn columns(&self) -> Vec<String> {
        match &self.labels {
            Some(labels) => labels.iter().map(|label| column(label)).collect(),
            None => vec![ALL.to_owned()],
        }
    }

    /// Removes the columns that steps have needed on the way.
    pub(super) fn tidy(&mut self) {
        let columns = String::from_iter(self.columns().iter().map(|it| format!("{it}, ")));
        self.step(&format!("fields time, {columns}value"));
    }

    /// The expression for a label.
    pub(super) fn label(&self, name: &str) -> String {
        match &self.labels {
            Some(labels) if labels.iter().any(|label| label == name) => column(name),
            Some(_) => "null".to_owned(),
            None => format!("member({ALL}, {})", single_quoted(name)),
        }
    }

    pub(super) fn set_label(&mut self, name: &str, value: &str) {
        let Some(labels) = &mut self.labels else {
            return self
                .step(&format!("set {ALL} = labels({ALL}, {}, {value})", single_quoted(name)));
        };
        labels.push(name.to_owned());
        labels.sort();
        labels.dedup();
        self.step(&format!("set {} = {value}", column(name)));
    }

    /// The expressions for the labels of a group, and which labels these are.
    pub(super) fn keys(&self, grouping: &Grouping) -> (Vec<String>, Option<Vec<String>>) {
        let Grouping { is_without, labels: named } = grouping;
        let labels: Vec<String> = match &self.labels {
            Some(own) => {
                own.iter().filter(|it| named.contains(it) != *is_without).cloned().collect()
            }
            None if *is_without && named.is_empty() => return (vec![ALL.to_owned()], None),
            None if *is_without => {
                let removed = named.iter().map(|name| format!(", {}, null", single_quoted(name)));
                return (vec![format!("labels({ALL}{})", String::from_iter(removed))], None);
            }
            None => named.clone(),
        };
        (labels.iter().map(|label| self.label(label)).collect(), Some(labels))
    }

    /// Keeps only the labels of a group. Several rows may then have the same.
    pub(super) fn narrow(&mut self, grouping: &Grouping) {
        let (keys, labels) = self.keys(grouping);
        self.labels = labels;
        for (column, key) in self.columns().iter().zip(keys).filter(|(column, key)| *column != key)
        {
            self.step(&format!("set {column} = {key}"));
        }
    }

    /// Whether no two of its series are in one group.
    pub(super) fn is_within(&self, grouping: &Grouping) -> bool {
        self.labels.is_some() && self.keys(grouping).1 == self.labels
    }

    /// Puts its labels into one column.
    pub(super) fn pack(&mut self) {
        let Some(labels) = self.labels.take() else { return };
        let pairs = labels.iter().map(|it| format!(", {}, {}", single_quoted(it), column(it)));
        self.step(&format!("set {ALL} = labels(null{})", String::from_iter(pairs)));
    }

    /// Adds the rows of another table. Each side has only the columns that it needs.
    pub(super) fn append(mut self, mut other: Vector, marks: [&str; 2]) -> Vector {
        if self.labels.is_none() || other.labels.is_none() {
            self.pack();
            other.pack();
        }
        for (side, mark) in [&mut self, &mut other].into_iter().zip(marks) {
            side.tidy();
            side.text += mark;
        }
        self.step(&format!("append ({})", other.text));
        if let (Some(labels), Some(others)) = (&mut self.labels, other.labels) {
            labels.extend(others);
            labels.sort();
            labels.dedup();
        }
        Vector { may_be_nan: self.may_be_nan || other.may_be_nan, ..self }
    }
}
