//! Defines the notes of an answer as data, and the searches that the server suggests.

use needle_model::UnixNanos;
use serde::{Deserialize, Serialize};
use utoipa::openapi::{RefOr, Schema};
use utoipa::{PartialSchema, ToSchema};

use crate::completeness::Completeness;
use crate::record::Record;
use crate::time::{self, Rfc3339Time};

/// The notes of an answer, each text once.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "NotesJson", into = "NotesJson")]
pub struct Notes(Vec<Remark>);

/// Notes on a query and its result, for example that no record has one of its fields.
#[derive(Serialize, Deserialize, ToSchema)]
struct NotesJson {
    /// The notes as sentences. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
    /// The same notes as data. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    remarks: Vec<Remark>,
}

impl Notes {
    /// Adds a note, unless one has its text. A plain text is a warning.
    pub fn push(&mut self, note: impl Into<Remark>) {
        let note = note.into();
        if self.0.iter().all(|known| known.text != note.text) {
            self.0.push(note);
        }
    }

    /// Their sentences.
    pub fn texts(&self) -> Vec<String> {
        self.0.iter().map(|note| note.text.clone()).collect()
    }

    /// Puts some warnings before the others.
    pub fn prepend(&mut self, warnings: Vec<String>) {
        let later = std::mem::replace(self, warnings.into());
        self.extend(later.0);
    }
}

impl<T: Into<Remark>> Extend<T> for Notes {
    fn extend<I: IntoIterator<Item = T>>(&mut self, notes: I) {
        notes.into_iter().for_each(|note| self.push(note));
    }
}

impl From<Vec<String>> for Notes {
    fn from(warnings: Vec<String>) -> Notes {
        let mut notes = Notes::default();
        notes.extend(warnings);
        notes
    }
}

impl From<NotesJson> for Notes {
    fn from(json: NotesJson) -> Notes {
        Notes(json.remarks)
    }
}

impl From<Notes> for NotesJson {
    fn from(notes: Notes) -> NotesJson {
        NotesJson { notes: notes.texts(), remarks: notes.0 }
    }
}

impl PartialSchema for Notes {
    fn schema() -> RefOr<Schema> {
        NotesJson::schema()
    }
}

impl ToSchema for Notes {
    fn schemas(schemas: &mut Vec<(String, RefOr<Schema>)>) {
        NotesJson::schemas(schemas);
    }
}

/// A note of an answer, with what a client needs to act on it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Remark {
    /// What it is about.
    pub kind: RemarkKind,
    /// The whole sentence. Names and queries stand in backticks.
    pub text: String,
    /// The query that the text offers.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub query: Option<String>,
}

/// What a remark is about. A later version may add kinds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum RemarkKind {
    /// Percentiles come from sketches.
    Approximate,
    /// `query` finds records that the query of the client does not find.
    Looser,
    /// The query has matches, but only outside of the time range.
    OtherTime,
    /// Records match the filter, but none passes the steps.
    Steps,
    /// The time ran out before `query` was tried on all records.
    Untried,
    /// Neither the query nor a looser one has a match, at any time.
    Nothing,
    /// Anything else.
    #[default]
    #[serde(other)]
    Warning,
}

impl Remark {
    /// A remark that offers no query.
    pub fn new(kind: RemarkKind, text: impl Into<String>) -> Remark {
        Remark { kind, text: text.into(), query: None }
    }

    /// A remark whose text gives a reason and then offers a query.
    pub fn offer(kind: RemarkKind, reason: &str, query: String) -> Remark {
        Remark { kind, text: format!("{reason}: try `{query}`"), query: Some(query) }
    }
}

impl From<String> for Remark {
    fn from(text: String) -> Remark {
        Remark::new(RemarkKind::Warning, text)
    }
}

/// What other searches than that of the client find.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub struct SuggestionsAnswer {
    /// The results. An empty list means that the server has nothing to add to the matches.
    pub remarks: Vec<SuggestedSearch>,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// A remark with the records that it is about.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub struct SuggestedSearch {
    /// What was found.
    #[serde(flatten)]
    pub remark: Remark,
    /// The start of a time range with these records. Absent if they are in that of the client.
    #[serde(skip_serializing_if = "Option::is_none", with = "time")]
    #[schema(nullable = false, value_type = Option<Rfc3339Time>)]
    pub start: Option<UnixNanos>,
    /// The end of that time range, exclusive.
    #[serde(skip_serializing_if = "Option::is_none", with = "time")]
    #[schema(nullable = false, value_type = Option<Rfc3339Time>)]
    pub end: Option<UnixNanos>,
    /// The number of records that the client has not found. It is a lower bound if the time ran
    /// out, and the text then says "at least".
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub count: Option<u64>,
    /// The newest of them, with its `row`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub example: Option<Box<Record>>,
}

impl From<Remark> for SuggestedSearch {
    fn from(remark: Remark) -> SuggestedSearch {
        SuggestedSearch { remark, ..SuggestedSearch::default() }
    }
}
