//! Computes `error_group()`: the text that the errors of one cause share.
//!
//! An error with a stack trace is named by its type and its innermost frames, without line numbers,
//! which change with every release. Any other error is named by its type, its operation and the
//! first line of its message, in which numbers, ids and the like are masked.

use std::sync::LazyLock;

use needle_storage::{readable, template_of};
use regex::Regex;

/// Enough to reach the program's own code from within a library. Outer frames differ by caller.
const FRAMES_MAX: usize = 8;
/// The start of the line of each frame in the text of a group.
pub const FRAME_START: &str = "\n  at ";

/// A line that names a frame. The first group that matches is the function or the file.
static FRAME: LazyLock<Regex> = LazyLock::new(|| {
    let forms = [
        // V8 (v8.dev/docs/stack-trace-api), Java's `Throwable.printStackTrace`, .NET.
        r"\s+at (?:async |new )?([^\s(]+)",
        // Python's `traceback` module.
        r#"\s+File "(?:[^"]*[/\\])?([^"/\\]+)", line \d+(?:, in (\S+))?"#,
        // Go's `runtime.Stack`: the second line of a frame.
        r"\s+(?:\S*/)?([^/\s]+/[^/\s]+\.go):\d+",
        // Ruby's `Exception#backtrace`.
        r"\s*(?:from )?(?:\S*/)?([^/\s]+\.rb):\d+:in [`']([^']+)'",
        // PHP's `Exception::getTraceAsString`.
        r"#\d+ \S+\(\d+\): ([^\s(]+)",
    ];
    Regex::new(&format!("^(?:{})", forms.join("|"))).expect("a constant expression")
});

/// The name of an exception before its message, or alone on a line.
static TYPE: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"(?m)(?:^|\s)((?:[\w$]+[.\\])*[\w$]*(?:Exception|Error))(?::|\r?$)")
        .expect("a constant expression")
});

/// What a record says about its error. Absent parts are empty.
#[derive(Clone, Copy, Debug, Default)]
pub struct ErrorText<'a> {
    /// The type of the exception.
    pub kind: &'a str,
    /// The stack trace, if it is no part of the message.
    pub stack: &'a str,
    /// The message.
    pub message: &'a str,
    /// The name of a span.
    pub operation: &'a str,
}

impl<'a> ErrorText<'a> {
    /// The fields of each part, in the order of the struct. The first with a value counts. They are
    /// those of OpenTelemetry, ECS, Datadog, pino, zap, Logback's Logstash encoder,
    /// python-json-logger and Serilog.
    pub const FIELDS: [&'static [&'static str]; 4] = [
        &["exception.type", "error.type", "error.kind", "err.type"],
        &[
            "exception.stacktrace",
            "error.stack_trace",
            "error.stack",
            "err.stack",
            "stacktrace",
            "stack_trace",
            "stack",
            "exc_info",
            "exception",
            "@x",
        ],
        &["body", "status_message", "exception.message"],
        &["span.name"],
    ];

    /// The parts from the values of [`ErrorText::FIELDS`].
    pub fn of([kind, stack, message, operation]: [&'a str; 4]) -> ErrorText<'a> {
        ErrorText { kind, stack, message, operation }
    }

    /// The text of the group.
    pub fn group(&self) -> String {
        let frames = self.frames();
        if !frames.is_empty() {
            let kind = self.exception_type().unwrap_or_default().to_owned();
            return [vec![kind], frames].concat().join(FRAME_START);
        }
        let masked = |text: &str| readable(&template_of(text));
        // The numbers of a route or a status code tell errors apart.
        let head = [self.operation, self.kind].map(|part| match part.contains('/') {
            true => without_ids(part),
            false => part.to_owned(),
        });
        let parts = head.into_iter().chain([masked(self.first_line())]);
        parts.filter(|part| !part.is_empty()).collect::<Vec<_>>().join(": ").replace('\n', " ")
    }

    /// The first line of the message that is not empty.
    pub fn first_line(&self) -> &'a str {
        self.message.trim_start().lines().next().unwrap_or_default()
    }

    /// The text with the stack trace, if there is one.
    pub fn trace(&self) -> Option<&'a str> {
        let has_frames = |text: &&str| text.lines().skip(1).any(|line| FRAME.is_match(line));
        let own = Some(self.stack).filter(|stack| stack.lines().any(|line| FRAME.is_match(line)));
        own.or(Some(self.message).filter(has_frames))
    }

    /// The type of the exception: as the record states it, or else as its stack trace does.
    pub fn exception_type(&self) -> Option<&'a str> {
        if !self.kind.is_empty() {
            return Some(self.kind);
        }
        let trace = self.trace()?;
        let mut types = TYPE.captures_iter(trace).filter_map(|found| found.get(1));
        if is_python(trace) { types.last() } else { types.next() }.map(|found| found.as_str())
    }

    /// The innermost frames first.
    pub fn frames(&self) -> Vec<String> {
        let Some(trace) = self.trace() else { return Vec::new() };
        let frames = |lines: &mut dyn Iterator<Item = &str>| {
            lines.filter_map(frame).take(FRAMES_MAX).collect()
        };
        if is_python(trace) { frames(&mut trace.lines().rev()) } else { frames(&mut trace.lines()) }
    }
}

/// Python prints the innermost frame and the exception last.
fn is_python(trace: &str) -> bool {
    trace.contains("  File \"")
}

/// A frame without its folder and its numbers: those of lines, lambdas and generated classes.
fn frame(line: &str) -> Option<String> {
    let found = FRAME.captures(line)?;
    let parts: Vec<&str> = found.iter().skip(1).flatten().map(|part| part.as_str()).collect();
    let name = parts.join(" ");
    let name = match name.rsplit_once('/') {
        Some((_, file)) if name.starts_with(['/', '.']) || name.contains("://") => file,
        _ => &name,
    };
    let name = name.trim_end_matches(|c: char| c.is_ascii_digit() || c == ':');
    let without_numbers = |part: &str| part.replace(|c: char| c.is_ascii_digit(), "");
    Some(match name.split_once('$') {
        Some((class, made)) => format!("{class}${}", without_numbers(made)),
        None => name.to_owned(),
    })
}

/// A name with a path, in which each segment that is an id is masked.
fn without_ids(name: &str) -> String {
    let is_id = |segment: &str| {
        segment.bytes().filter(u8::is_ascii_digit).count() * 4 > segment.len()
            && !segment.starts_with('v')
    };
    let path = name.split('?').next().unwrap_or(name);
    Vec::from_iter(path.split('/').map(|segment| if is_id(segment) { "<id>" } else { segment }))
        .join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(message: &str) -> String {
        ErrorText { message, ..ErrorText::default() }.group().replace(FRAME_START, " < ")
    }

    #[test]
    fn a_stack_is_named_by_its_type_and_frames_without_numbers() {
        for (message, expected) in [
            (
                "order 7 failed\njava.io.IOException: reset\n\tat a.Pay.lambda$run$12(Pay.java:40)\n\
                 \tat a.Web.post(Web.java:7)",
                "java.io.IOException < a.Pay.lambda$run$ < a.Web.post",
            ),
            (
                "Traceback (most recent call last):\n  File \"/app/web.py\", line 3, in post\n    \
                 pay()\n  File \"/app/pay.py\", line 9, in pay\nKeyError: 'ann'",
                "KeyError < pay.py pay < web.py post",
            ),
            (
                "TypeError: x is undefined\r\n    at async pay (/app/pay.js:3:9)\r\n    at /app/web.js:1:2",
                "TypeError < pay < web.js",
            ),
            ("panic: nil\n\nmain.pay(0x1)\n\t/src/shop/pay.go:12 +0x1d", " < shop/pay.go"),
            ("boom\n\tfrom /app/pay.rb:4:in `charge'", " < pay.rb charge"),
            ("PDOException: gone\n#0 /app/db.php(12): Db->query('x')", "PDOException < Db->query"),
        ] {
            assert_eq!(group(message), expected);
        }
    }

    #[test]
    fn any_other_error_is_named_by_its_masked_first_line() {
        assert_eq!(
            group("order 17 timed out after 3.5s\nmore"),
            "order <num> timed out after <duration>"
        );
        let span =
            ErrorText { kind: "503", operation: "GET /v2/cart/1234?x=1", ..Default::default() };
        assert_eq!(span.group(), "GET /v2/cart/<id>: 503");
    }
}
