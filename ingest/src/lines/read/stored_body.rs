//! Finds the message within a body that has no stored place: that of a log in shard format 6 or
//! before, or one that redaction has rewritten.
//!
//! The body is read alone, without the format of its source. It may also be a
//! message already, so only what no sentence has is taken off.

use std::borrow::Cow;
use std::sync::LazyLock;

use needle_storage::model::UnixNanos;
use needle_storage::model::colours::without_text_colours;

use crate::decode::DecodeBudget;
use crate::lines::envelope::carrier::{self, Carrier};
use crate::lines::envelope::{self, Sign};
use crate::lines::fields::entry::{Entry, Level, stated_level, stated_time};
use crate::lines::format::source_reading::SourceReading;
use crate::lines::format::text::{Parsed, TextReader};
use crate::lines::head::Head;
use crate::lines::head::shape::Token;
use crate::lines::multiline::join::Tagged;
use crate::settings::IngestSettings;
use crate::timestamps::TimestampParser;

/// So many envelopes and carriers are taken off a line.
const LAYERS_MAX: usize = 3;
/// The reader needs a present, which must not change the message. This is 2027-01-01.
const PRESENT: UnixNanos = UnixNanos(1_798_761_600_000_000_000);

static SETTINGS: LazyLock<IngestSettings> = LazyLock::new(IngestSettings::default);

/// Returns the message within a body, or else the body.
pub(crate) fn message_of_body(body: &str) -> Cow<'_, str> {
    let text = without_text_colours(body);
    let times = TimestampParser::at(PRESENT);
    let mut reader = TextReader {
        times: &times,
        budget: &mut DecodeBudget::new(&SETTINGS, text.len()),
        source: &SourceReading::default(),
        last_access: &mut 0,
    };
    reader.message_of_lines(&text, 0).map_or(text, Cow::Owned)
}

impl TextReader<'_> {
    /// Returns the message of a record, from whose lines so many layers are taken off.
    fn message_of_lines(&mut self, text: &str, layers: usize) -> Option<String> {
        let text = text.trim_end();
        let is_indented_object = text.starts_with("{\n") || text.starts_with("{\r\n");
        let first = if is_indented_object { text } else { text.lines().next()? };
        let further = &text[first.len()..];
        let has_breaks = !further.is_empty() && text.contains("\\n\"");

        let parsed = self.parse(first).ok()?;
        if layers < LAYERS_MAX
            && let Some(mut inner) = self.within_layer(first, &parsed, has_breaks)
        {
            // A further line has the envelope of the first, or none.
            for line in further.lines().skip(1) {
                let parsed = self.parse(line).ok()?;
                let within = self.within_layer(line, &parsed, has_breaks);
                inner.push_str(&within.unwrap_or_else(|| format!("{line}\n")));
            }
            return self.message_of_lines(&without_text_colours(&inner), layers + 1);
        }
        if layers == 0 && !is_line_of_logger(first, &parsed) {
            return None;
        }

        let mut entry = Entry::default();
        self.take(first, parsed, &mut entry).ok()?;
        match entry.body {
            Some((_, message)) if message.is_empty() => {
                Some(further.trim_start_matches(['\r', '\n']).to_owned())
            }
            Some((_, message)) => Some(message.into_owned() + further),
            None => (layers > 0).then(|| text.to_owned()),
        }
    }

    /// Returns the text within the envelope or the carrier of a line. It ends with a line break,
    /// unless it goes on in the next line. `has_breaks` is whether Docker's lines end with one.
    fn within_layer(&self, line: &str, parsed: &Parsed<'_>, has_breaks: bool) -> Option<String> {
        let with_break = |inner: &str, is_part: bool| {
            [inner.trim_end_matches(['\r', '\n']), if is_part { "" } else { "\n" }].concat()
        };
        let Parsed::Object(fields, _) = parsed else {
            let envelope = envelope::open_if(line, self.times, |it| it.sign > Sign::Possible)?;
            return Some(with_break(&line[envelope.inner..], envelope.is_part));
        };

        let carrier = Carrier::of(fields)?;
        let (_, inner) = carrier::line_of(fields)?;
        if carrier == Carrier::Unknown && !self.times.begins_log_line(&inner) {
            return None;
        }
        let is_cut = carrier == Carrier::Docker && !inner.ends_with('\n') && has_breaks;
        Some(with_break(&inner, is_cut || carrier::is_part(fields)))
    }
}

/// Whether a text has more than a message could have by chance.
fn is_line_of_logger(line: &str, parsed: &Parsed<'_>) -> bool {
    match parsed {
        Parsed::Configured(_) | Parsed::Object(..) | Parsed::Access(..) => true,
        Parsed::Pairs(fields) => stated_level(fields).is_some() || stated_time(fields).is_some(),
        Parsed::Message(head) => {
            is_head_of_logger(line, head)
                || Tagged::of(line).is_some_and(|tagged| tagged.text.starts_with("{\""))
        }
    }
}

/// Whether a head has more than a date, a clock or a level. A message may begin with one of them.
fn is_head_of_logger(line: &str, head: &Head<'_>) -> bool {
    let written = line[..head.end].trim();
    let has_date_and_clock = written.contains(':') && written.contains(['-', '/', ' ', 'T']);
    let is_in_capitals = |level: &Level<'_>| !level.text.contains(char::is_lowercase);
    match head.shape.tokens() {
        [Token::Time] => !head.is_time_doubtful && has_date_and_clock,
        _ if head.time.is_some() => !head.is_time_doubtful,
        // `Error: ENOENT: no such file` is a message.
        [Token::Level, _, ..] => head.level.as_ref().is_some_and(is_in_capitals),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_usual_lines_give_their_message() {
        for line in [
            r#"{"level":"info","trace_id":"4bf92f3577b34da6a3ce929d0e0e4736","msg":"not paid"}"#,
            r#"{"error":"no card","Message":"not p\u0061id"}"#,
            r#"{"fields":{"message":"not paid"}}"#,
            r#"{"err":{"message":"not paid"}}"#,
            r#"{"log":"{\"msg\":\"not paid\"}\n","stream":"stdout"}"#,
            r#"{"log":"16:53:05.402 INFO  a.Pay#69 - not paid\n","stream":"stdout"}"#,
            "{\n  \"msg\": \"not paid\"\n}",
            r#"time="2026-12-01 10:00:00" level=info msg="not paid" user=7"#,
            "2026-12-01 10:00:00.123 [main] ERROR com.shop.Pay - not paid",
            "2026-12-01T10:00:00.123Z  INFO 7 --- [shop] [   exec-1] c.s.Pay    : not paid",
            "2026-12-01 10:00:00,123 - shop.pay - WARNING - not paid",
            "2026/12/01 10:00:00 \u{1b}[31mnot paid\u{1b}[0m",
            "2026-12-01 10:00:00,123:WARNING:not paid",
            "2026-12-01 10:00:00.1234|INFO|Shop.Cart|not paid",
            "[2026-12-01 10:00:00] local.ERROR: not paid",
            r#"2026-12-01T10:00:00.123Z stdout F {"msg":"not paid"}"#,
            "E1201 10:00:00.123456       1 pay.go:7] not paid",
            "WARNING:shop.pay:not paid",
            "Dec  1 10:00:00 web1 shop[901]: not paid",
        ] {
            assert_eq!(message_of_body(line), "not paid", "{line}");
        }
    }

    #[test]
    fn the_further_lines_stay_without_their_envelopes() {
        let frame = "\tat a.b(C.java:1)";
        let docker = |line: &str| serde_json::json!({"log": line, "stream": "stdout"}).to_string();
        for lines in [
            [r#"{"msg":"no"}"#.to_owned(), frame.to_owned()],
            ["2026-12-01 10:00:00 ERROR no", frame].map(docker),
            ["no", frame].map(|line| format!("2026-12-01T10:00:00.123Z stdout F {line}")),
        ] {
            assert_eq!(message_of_body(&lines.join("\n")), format!("no\n{frame}"));
        }
    }

    #[test]
    fn any_other_body_is_its_message() {
        for body in [
            "",
            "14:30:00 is the new time",
            "2027-06-30 is the last day",
            "ERROR: full",
            "Error: ENOENT: no such file",
            "payment ERROR: declined",
            "database error: disk full",
            "{user} paid",
            r#"{"a":"b"}"#,
            "user=bob msg=hello",
            r#"{"message":"Not Found"} was returned"#,
        ] {
            assert_eq!(message_of_body(body), body);
        }
    }
}
