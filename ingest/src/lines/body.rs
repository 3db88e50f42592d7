//! Reads the bodies of OTLP log records whose sender did not look into them: collectors forward
//! lines as they found them. The body is stored as it was sent.

use needle_storage::model::{UnixNanos, Value, ValueKind};

use super::carrier::is_plain_sentence;
use super::charset::without_colours;
use super::entry::Entry;
use super::envelope::Sign;
use super::evidence::Evidence;
use super::fields::flatten;
use super::keys::{Role, role_of};
use super::settled::SourceForm;
use super::text::TextReader;
use crate::decode::DecodeBudget;
use crate::line_formats::CompiledFormat;
use crate::timestamps::TimestampParser;

/// Whether an attribute shows that a collector has read the body from a file.
pub(super) fn is_file_key(key: &str) -> bool {
    key.starts_with("log.file.")
}

/// What the sender of a record says about its time.
pub(super) struct SentRecord(Entry<'static>);

impl SentRecord {
    /// Times are 0 if they are not set. A line of a file may be observed long after it was written.
    /// Any other record is observed at once, so a date that its text only seems to begin with does
    /// not move it.
    pub(super) fn of(time: u64, observed: u64, is_of_file: impl FnOnce() -> bool) -> SentRecord {
        let mut entry = Entry::default();
        if time != 0 {
            entry.offer_time(UnixNanos(time), Evidence::Stated);
        } else if observed != 0 {
            let evidence = if is_of_file() { Evidence::Default } else { Evidence::Guess };
            entry.offer_time(UnixNanos(observed), evidence);
        }
        SentRecord(entry)
    }

    /// What the body adds; `None` if it is no line.
    pub(super) fn read(
        self,
        kind: ValueKind,
        body: &str,
        format: Option<&CompiledFormat>,
        times: &TimestampParser<'_>,
        budget: &mut DecodeBudget,
    ) -> Option<Entry<'static>> {
        let form = &SourceForm::default();
        let mut texts = TextReader { times, budget, form, format, last_access: &mut 0 };
        match kind {
            ValueKind::String if format.is_some() || !is_plain_sentence(body) => {
                let plain = without_colours(body.trim_end());
                let mut entry = self.0;
                texts.read_line(&plain, Sign::Likely, &mut entry).ok()?;
                Some(entry.into_owned())
            }
            // A record as its collector has it: `{"log": "...", "stream": "stdout"}`
            ValueKind::Map => {
                let Value::Map(members) = Value::from_json(body).ok()? else { return None };
                let is_text = |(key, value): &(String, Value)| {
                    value.as_str().is_some() && role_of(key).is_some_and(|it| it.role == Role::Text)
                };
                members.iter().any(is_text).then_some(())?;
                let mut fields = Vec::with_capacity(members.len());
                members.into_iter().for_each(|(key, value)| flatten(key, value, &mut fields));
                let mut entry = self.0;
                texts.read_object(fields, &mut entry).ok()?;
                Some(entry)
            }
            _ => None,
        }
    }
}
