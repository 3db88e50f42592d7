//! Reads the frames of a stack trace, without what changes from build to build.

use std::sync::LazyLock;

use regex::{Captures, Regex};

/// Outer frames differ by caller.
const FRAMES_MAX: usize = 8;

fn constant(pattern: &str) -> Regex {
    Regex::new(pattern).expect("a constant expression")
}

/// A frame. Its groups are the function, and the file with its folder.
static FRAME: LazyLock<Regex> = LazyLock::new(|| {
    const FILE: &str = r"(?:\S*?[/\\])??((?:[^/\\\s(]+[/\\])?[^/\\\s(]+?)";
    let forms = [
        // V8 (v8.dev/docs/stack-trace-api).
        format!(r"[ \t]+at (?:async |new )?(?:(\S+)(?: \[as \S+\])? \()?{FILE}:\d+:\d+\)?"),
        // Java's `Throwable.printStackTrace`, and .NET.
        r"[ \t]+at (?:\S+/)?([^\s(/]+)\(".to_owned(),
        // Python's `traceback` module. The lines of a group of exceptions have a bar.
        r#"[ \t|]+File "(?:[^"]*?[/\\])??((?:[^"/\\]+[/\\])?[^"/\\]+)", line \d+(?:, in (\S+))?"#
            .to_owned(),
        // Go's `runtime.Stack` and zap: the function, and the file on the next line.
        r"(?:\S*/)?([^/\s]+?)(?:\([^()\n]*\))?\r?\n[ \t]+\S+\.go:\d+".to_owned(),
        // Ruby's `Exception#backtrace`.
        format!(r"[ \t]*(?:from )?{FILE}:\d+:in [`']([^'\n]+)'"),
        // PHP's `Exception::getTraceAsString`.
        r"#\d+ \S+\(\d+\): ([^\s(]+)".to_owned(),
    ];
    constant(&format!("(?m)^(?:{})", forms.join("|")))
});

/// A frame of a runtime, of a common library, or of a generated proxy.
static LIBRARY: LazyLock<Regex> = LazyLock::new(|| {
    constant(concat!(
        r"at (?:\S+/)?(?:javax?|jakarta|jdk|sun|com\.sun|kotlinx?|scala|reactor|io\.netty|io\.grpc",
        r"|org\.(?:apache|springframework|hibernate|postgresql|eclipse)|com\.(?:zaxxer|mysql)",
        r"|System|Microsoft|Npgsql)\.|CGLIB|node_modules|[( ]node:|(?:site|dist)-packages|/lib/python",
        r"|/gems/|/vendor/|/pkg/mod/|/go/src/(?:runtime|net|database|reflect)/|^runtime[./]|^panic\(",
    ))
});

/// The hash of a bundle or a class, and the number of a lambda or a state machine.
static GENERATED: LazyLock<Regex> =
    LazyLock::new(|| constant(r"(^|[$./\\-])[0-9a-f]{8,}\b|(\$|__|DisplayClass|\.func)[0-9_]+"));

/// The name of an exception before its message, or alone on a line.
static TYPE: LazyLock<Regex> = LazyLock::new(|| {
    constant(r"(?m)(?:^|\s)((?:[\w$]+[.\\])*[\w$]*(?:Exception|Error))(?::|\r?$)")
});

/// Python names an exception of any class at the start of a line (`format_exception_only` in
/// `traceback`). Libraries have names such as `PoolTimeout` and `socket.timeout`.
static PYTHON_TYPE: LazyLock<Regex> =
    LazyLock::new(|| constant(r"(?m)\n([A-Za-z_][\w.<>]*)(?::|\r?$)"));

/// The number of the line in a frame.
static LINE: LazyLock<Regex> =
    LazyLock::new(|| constant(r"(?:, line |:line |\.\w+:|\.php\()(\d+)"));

const PYTHON_FRAME: &str = "  File \"";
const JAVA_CAUSE: &str = "\nCaused by: ";

/// A text with at least one frame.
#[derive(Clone, Copy, Debug)]
pub struct StackTrace<'a>(pub &'a str);

impl<'a> StackTrace<'a> {
    pub(crate) fn of(text: &'a str) -> Option<StackTrace<'a>> {
        FRAME.is_match(text).then_some(StackTrace(text))
    }

    /// The last cause that Java prints is the one that came first.
    pub(crate) fn cause(self) -> Option<StackTrace<'a>> {
        StackTrace::of(self.0.rsplit_once(JAVA_CAUSE)?.1)
    }

    pub(crate) fn exception_type(self) -> Option<&'a str> {
        let mut types = TYPE.captures_iter(self.0).filter_map(|found| found.get(1));
        let Some((_, from_last_frame)) = self.0.rsplit_once(PYTHON_FRAME) else {
            return types.next().map(|found| found.as_str());
        };
        let after_frames = PYTHON_TYPE.captures(from_last_frame).and_then(|found| found.get(1));
        after_frames.or_else(|| types.last()).map(|found| found.as_str())
    }

    /// What stands behind the type of the exception on its line.
    pub(crate) fn message_of(self, kind: &str) -> Option<&'a str> {
        let text = self.cause().unwrap_or(self).0;
        let mut found = text.lines().filter_map(|line| {
            // The name of a function may end with the type, as `decodeSimpleError (a.js:1:2)` does.
            let (before, rest) = line.split_once(kind)?;
            (!before.trim_start().starts_with("at ")).then_some(())?;
            // Rails writes `KeyError (no cart):`.
            let in_brackets = rest.strip_prefix(" (").map(|it| it.strip_suffix("):").unwrap_or(it));
            // Node.js writes `TypeError [ERR_INVALID_URL]: no cart`.
            let behind_code = rest.strip_prefix(" [").and_then(|it| Some(it.split_once("]: ")?.1));
            rest.strip_prefix(": ").or(in_brackets).or(behind_code)
        });
        if self.is_python() { found.next_back() } else { found.next() }
    }

    /// The innermost frames of the program's own code, or else of any code.
    pub fn frames(self) -> Vec<String> {
        self.own_frames().1.iter().take(FRAMES_MAX).map(name_of).collect()
    }

    /// The first of those frames, with its line if the trace has it.
    pub fn place(self) -> Option<String> {
        let (text, frames) = self.own_frames();
        let frame = frames.first()?;
        let matched = frame.get_match();
        let end = text[matched.end()..].find('\n').map_or(text.len(), |at| matched.end() + at);
        Some(match LINE.captures(&text[matched.start()..end]) {
            Some(line) => format!("{}, line {}", name_of(frame), &line[1]),
            None => name_of(frame),
        })
    }

    /// All such frames, the innermost first, and the text that they are in.
    fn own_frames(self) -> (&'a str, Vec<Captures<'a>>) {
        let text = self.cause().unwrap_or(self).0;
        // Before the frame `panic`, Go lists the function that has recovered.
        let text = text.rfind("\npanic(").map_or(text, |at| &text[at..]);
        let mut frames = Vec::from_iter(FRAME.captures_iter(text));
        if self.is_python() {
            frames.reverse();
        }
        if frames.iter().any(|frame| !LIBRARY.is_match(&frame[0])) {
            frames.retain(|frame| !LIBRARY.is_match(&frame[0]));
        }
        (text, frames)
    }

    /// Python prints the innermost frame and the exception last.
    fn is_python(self) -> bool {
        self.0.contains(PYTHON_FRAME)
    }
}

fn name_of(frame: &Captures<'_>) -> String {
    let parts = Vec::from_iter(frame.iter().skip(1).flatten().map(|part| part.as_str()));
    GENERATED.replace_all(&parts.join(" "), "$1$2").into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_may_stand_in_brackets() {
        let trace = StackTrace("ZeroDivisionError (divided by 0):\napp/models/cart.rb:3:in `/'");
        assert_eq!(trace.message_of("ZeroDivisionError"), Some("divided by 0"));
        assert_eq!(trace.frames(), ["models/cart.rb /"]);
        let trace = StackTrace("TypeError [ERR_INVALID_URL]: no cart\n    at pay (/a.js:1:1)");
        assert_eq!(trace.message_of("TypeError"), Some("no cart"));
    }

    #[test]
    fn the_place_has_the_line_in_each_language() {
        for (trace, place) in [
            ("    at pay (/app/src/cart.js:17:9)", "pay src/cart.js, line 17"),
            ("\tat shop.Cart.pay(Cart.java:17)\n\tat a.B.c(B.java:3)", "shop.Cart.pay, line 17"),
            ("\tat shop.Cart.pay(Unknown Source)\n\tat a.B.c(B.java:3)", "shop.Cart.pay"),
            ("   at Shop.Cart.Pay(Int32 id) in /app/Cart.cs:line 17", "Shop.Cart.Pay, line 17"),
            ("  File \"/app/shop/cart.py\", line 17, in pay", "shop/cart.py pay, line 17"),
            ("main.pay(0x1)\n\t/app/cart.go:17 +0x1d", "main.pay, line 17"),
            ("/app/lib/cart.rb:17:in 'pay'", "lib/cart.rb pay, line 17"),
            ("#0 /app/Cart.php(17): Cart->pay()", "Cart->pay, line 17"),
        ] {
            assert_eq!(StackTrace(trace).place().as_deref(), Some(place));
        }
    }
}
