//! Reads what a record says about its error, beside its message.

use std::borrow::Cow;

use needle_sql::ErrorText;
use needle_storage::model::conventions::{
    Convention, EXCEPTION_MESSAGE, EXCEPTION_TYPE, STACK_TRACE,
};
use needle_storage::model::{Attributes, Record};

/// The texts of the error of a record. Absent ones are empty.
pub(crate) struct RecordError<'r> {
    kind: &'r str,
    stack: &'r str,
    /// The message of a log, or of the status of a span.
    message: Cow<'r, str>,
    /// The message of the exception.
    stated: &'r str,
}

impl<'r> RecordError<'r> {
    pub(crate) fn of(record: &'r Record) -> RecordError<'r> {
        let (message, events) = match record {
            Record::Log(log) => (log.message(), &[][..]),
            Record::Span(span) => (span.status_message.as_deref().map(Cow::from), &span.events[..]),
        };
        let text = |convention: Convention| {
            let of = |attributes: &'r Attributes| convention.value_in(attributes)?.as_str();
            let of_events = || events.iter().find_map(|event| of(&event.attributes));
            of(&record.common().attributes).or_else(of_events).unwrap_or_default().trim()
        };

        // `error.type` may be a status code.
        let kind = Some(text(EXCEPTION_TYPE)).filter(|kind| kind.contains(char::is_alphabetic));
        RecordError {
            kind: kind.unwrap_or_default(),
            stack: text(STACK_TRACE),
            message: message.unwrap_or_default(),
            stated: text(EXCEPTION_MESSAGE),
        }
    }

    /// The text of its group, as `needle errors` has it, but without the operation of a span.
    pub(crate) fn group(&self) -> String {
        self.text().group()
    }

    /// The first line of its message, or else of what it has in place of one.
    pub(crate) fn message(&self) -> &str {
        let texts = [self.message.trim(), self.stated, self.kind];
        first_line(texts.into_iter().find(|text| !text.is_empty()).unwrap_or_default())
    }

    /// The error that the message lacks, as in `"error": "disk is full"` or in a stack trace.
    pub(crate) fn reason(&self) -> Option<String> {
        let thrown = || {
            let text = self.text();
            text.trace()?;
            let title = Some(text.title()).filter(|title| !self.message().contains(title));
            let parts = text.exception_type().into_iter().chain(title.as_deref());
            Some(Vec::from_iter(parts).join(": ")).filter(|reason| !reason.is_empty())
        };
        let reason = match self.stated {
            // OpenTracing marks a failed span with `error=true`.
            "" | "true" | "false" => thrown().unwrap_or_else(|| first_line(self.stack).to_owned()),
            stated => first_line(stated).to_owned(),
        };

        // The type of JavaScript's plain errors adds nothing.
        Some(reason).filter(|reason| !self.message().contains(reason) && reason != "Error")
    }

    fn text(&self) -> ErrorText<'_> {
        ErrorText::thrown([self.kind, self.stack, &self.message, self.stated])
    }
}

fn first_line(text: &str) -> &str {
    text.lines().next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use needle_storage::model::{CommonFields, Log, Value};

    use super::*;

    #[test]
    fn the_reason_is_the_error_that_the_message_lacks() {
        let traceback =
            "Traceback (most recent call last):\n  File \"a.py\", line 3\nOSError: full";
        for (message, key, value, expected) in [
            ("failed", "error", "no column vat", Some("no column vat")),
            ("failed: no column vat", "error", "no column vat", None),
            ("unhandled exception", "exception", traceback, Some("OSError: full")),
            (&format!("job failed\n{traceback}"), "job", "7", Some("OSError: full")),
            ("failed", "stack", "Gone: no cart\n    at pay (/a.js:1:1)", Some("Gone: no cart")),
            ("no cart", "stack", "Error: no cart\n    at pay (/a.js:1:1)", None),
            ("failed", "error", "true", None),
        ] {
            let attributes = vec![(key.to_owned(), Value::String(value.to_owned()))];
            let record = Record::Log(Log {
                common: CommonFields { attributes, ..CommonFields::default() },
                body: Some(Value::String(message.to_owned())),
                ..Log::default()
            });
            assert_eq!(RecordError::of(&record).reason().as_deref(), expected, "{message}");
        }
    }
}
