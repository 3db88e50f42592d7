//! Computes `error_group()`: the text that the errors of one cause share.
//!
//! An error with a stack trace is named by its type and its innermost frames. Any other error is
//! named by its type, its operation and the first line of its message, in which numbers, ids and
//! the like are masked. The log of a failed response is named by its request and its status.

use std::sync::LazyLock;

use needle_storage::model::conventions::{ERROR_PARTS, error_fields};
use needle_storage::model::failure::{FailedResponse, GRPC_CODES, grpc_code};
use needle_storage::model::{ColumnValue, Signal, ValueKind};
use needle_storage::{operation_of, readable, template_of, without_head};
use regex::Regex;

use crate::stack_trace::StackTrace;

/// The start of the line of each frame in the text of a group.
pub const FRAME_START: &str = "\n  at ";

/// An error code of POSIX, Node.js or Oracle.
static CODE: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"\b(?:E[A-Z]{3,}|ERR_[A-Z_]+|ORA-\d{5})\b").expect("a constant expression")
});

/// The id of a trace, a span or a request, with its label.
static LABELLED_ID: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"(?i)\b(?:trace|span|request|req|correlation)[_.-]?(?:id)?[:=-] ?[0-9a-f-]{16,}")
        .expect("a constant expression")
});

/// What a record says about its error. Absent parts are empty.
#[derive(Clone, Copy, Debug, Default)]
pub struct ErrorText<'a> {
    kind: &'a str,
    /// The stack trace, if it is no part of the message.
    stack: &'a str,
    message: &'a str,
    /// The text of the error, where the message only says what failed.
    reason: &'a str,
    /// The name of a span.
    operation: &'a str,
    label: &'a str,
    status_code: &'a str,
    /// The code of a remote call.
    outcome: &'a str,
}

impl<'a> ErrorText<'a> {
    /// The number of its parts.
    pub const PARTS: usize = ERROR_PARTS;

    /// The fields of each part. The first with a value counts.
    pub fn fields() -> [Vec<&'static str>; ERROR_PARTS] {
        error_fields()
    }

    /// The parts from the values of [`ErrorText::fields`].
    pub fn of(parts: [&'a str; ERROR_PARTS]) -> Self {
        let [kind, stack, message, reason, operation, label, status_code, outcome] = parts;
        let thrown = ErrorText::thrown([kind, stack, message, reason]);
        ErrorText { operation, label, status_code, outcome, ..thrown }
    }

    /// An error of which only the first four parts are known.
    pub fn thrown([kind, stack, message, reason]: [&'a str; 4]) -> Self {
        // OpenTracing marks a failed span with `error=true`.
        let reason = if matches!(reason, "true" | "false") || message.contains(reason) {
            ""
        } else {
            reason
        };
        let (message, reason) = if message.is_empty() { (reason, "") } else { (message, reason) };
        ErrorText { kind, stack, message, reason, ..ErrorText::default() }
    }

    /// The name of the span; empty for a log.
    pub fn operation(&self) -> &'a str {
        self.operation
    }

    /// The text of the group.
    pub fn group(&self) -> String {
        let kind = self.exception_type().unwrap_or_default();
        let pattern = readable(&template_of(&self.summary()));
        let Some(trace) = self.trace() else {
            if let Some(response) = self.logged_response() {
                return self.group_of_response(response);
            }

            let status = self.status();
            let is_only_code = pattern.is_empty() && kind != status;
            let code = if is_only_code { status.to_owned() } else { self.code(&pattern) };
            return joined([&operation_of(self.operation), kind, &code, &pattern]);
        };
        // A client of gRPC throws the same exception for every code.
        let code = self.grpc_error().map_or_else(|| self.code(""), str::to_owned);
        let head = if kind.is_empty() { pattern } else { joined([kind, &code]) };
        [vec![head], trace.frames()].concat().join(FRAME_START)
    }

    /// The name of the gRPC code unless that is `OK`, or else the HTTP status.
    fn status(&self) -> &'a str {
        self.grpc_error().unwrap_or(self.status_code)
    }

    fn grpc_error(&self) -> Option<&'static str> {
        grpc_code(self.outcome).filter(|code| *code > 0).map(|code| GRPC_CODES[code])
    }

    /// The failed response of a log. The label of an access line begins with its method.
    fn logged_response(&self) -> Option<FailedResponse> {
        let [status, outcome, label] = [self.status_code, self.outcome, self.label]
            .map(|text| std::iter::once(ColumnValue::Text(ValueKind::String, text)));
        FailedResponse::judge(Signal::Logs, status, outcome, label)
            .filter(|_| self.operation.is_empty())
    }

    fn group_of_response(&self, response: FailedResponse) -> String {
        // A message with the method repeats the request, with its size, its client and the like.
        let method = self.label.split_once(' ').map(|(method, _)| method);
        let is_request = method.is_some_and(|method| self.message.contains(method));
        let said = if is_request { first_line(self.reason).to_owned() } else { self.summary() };
        let status = response.to_string();
        let kind = self.exception_type().filter(|kind| *kind != status).unwrap_or_default();
        joined([self.label, kind, &status, &readable(&template_of(&said))])
    }

    /// The first lines of the message and of the reason.
    fn summary(&self) -> String {
        let message = without_head(first_line(self.message), |part| LABELLED_ID.is_match(part));
        joined([message, first_line(self.reason)])
    }

    /// The message of the exception. It stands beside the type, so it does not repeat it.
    pub fn title(&self) -> String {
        let of_trace = self.trace().zip(self.exception_type());
        let thrown = of_trace.and_then(|(trace, kind)| trace.message_of(kind));
        thrown.map_or_else(|| self.summary(), |message| joined([message]))
    }

    /// The stack trace, if there is one.
    pub fn trace(&self) -> Option<StackTrace<'a>> {
        let of_message = || StackTrace::of(self.message).filter(|_| self.message.contains('\n'));
        StackTrace::of(self.stack).or_else(of_message)
    }

    /// The type of the exception, or of its first cause. A stack without frames may name it too.
    pub fn exception_type(&self) -> Option<&'a str> {
        let (trace, stated) = (self.trace(), Some(self.kind).filter(|kind| !kind.is_empty()));
        let of_cause = trace.and_then(StackTrace::cause).and_then(StackTrace::exception_type);
        of_cause.or(stated).or_else(|| trace.unwrap_or(StackTrace(self.stack)).exception_type())
    }

    /// The error code, unless a text has it already.
    fn code(&self, known: &str) -> String {
        let lines = self.trace().map_or("", |trace| trace.0).lines().take(2);
        let lines = [self.message, self.reason].map(first_line).into_iter().chain(lines);
        let mut codes = lines.flat_map(|line| CODE.find_iter(line)).map(|code| code.as_str());
        let code = codes.find(|code| !matches!(*code, "ERROR" | "EXCEPTION"));
        code.filter(|code| !known.contains(code)).unwrap_or_default().to_owned()
    }
}

fn first_line(text: &str) -> &str {
    text.trim_start().lines().next().unwrap_or_default()
}

fn joined<const N: usize>(parts: [&str; N]) -> String {
    let parts = Vec::from_iter(parts.into_iter().filter(|part| !part.is_empty()));
    parts.join(": ").replace(char::is_control, " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A message, `=>`, and its group with `<` before each frame.
    const CASES: &str = r#"
order 7 failed
java.io.IOException: reset
	at org.postgresql.Driver.read(Driver.java:1)
	at a.Pay.lambda$run$12(Pay.java:40)
	at a.Pay$$EnhancerBySpringCGLIB$$1a2b3c4d.run(<generated>)
	at java.base/jdk.internal.reflect.GeneratedMethodAccessor41.invoke(Unknown Source)
	at a.Web.post(Web.java:7)
=> java.io.IOException < a.Pay.lambda$run$ < a.Web.post
jakarta.servlet.ServletException: failed
	at a.Web.post(Web.java:7)
Caused by: java.sql.SQLException: gone
	at a.Repo.save(Repo.java:3)
	... 9 more
=> java.sql.SQLException < a.Repo.save
System.TimeoutException: late
   at Shop.Pay.<Run>d__3.MoveNext() in C:\src\Pay.cs:line 4
=> System.TimeoutException < Shop.Pay.<Run>d__.MoveNext
Traceback (most recent call last):
  File "/app/web.py", line 3, in post
    pay()
  File "/srv/app/cart/views.py", line 9, in get
KeyError: 'ann'
=> KeyError < cart/views.py get < app/web.py post
Traceback (most recent call last):
  File "/app/web.py", line 3, in post
OSError: first
During handling of the above exception, another exception occurred:
Traceback (most recent call last):
  File "/app/web.py", line 5, in post
    raise QueryCanceled(
psycopg.errors.QueryCanceled: canceling statement
CONTEXT: while locking
=> psycopg.errors.QueryCanceled < app/web.py post < app/web.py post
Traceback (most recent call last):
  File "C:\app\web.py", line 3, in post
socket.timeout: timed out
DETAIL: none
=> socket.timeout < app\web.py post
TypeError: x is undefined
    at async pay (/app/cart/index.js:3:9)
    at /app/dist/main.3f9a1c2b.js:1:2
=> TypeError < pay cart/index.js < dist/main..js
Error: connect ETIMEDOUT 10.0.0.1:6379
    at TCPConnectWrap.afterConnect [as oncomplete] (node:net:1555:16)
=> Error: ETIMEDOUT < TCPConnectWrap.afterConnect node:net
http: panic serving 10.0.0.1:51: nil map
net/http.(*conn).serve.func1()
	/opt/go/net/http/server.go:1868 +0xb9
panic({0x6a, 0x7b})
	/opt/go/runtime/panic.go:920 +0x270
example.org/shop/cart.(*Cart).save(0x1)
	/app/cart.go:4 +0x1d
=> http: panic serving <ip>:<num>: nil map < cart.(*Cart).save
boom
	from /app/pay.rb:4:in `charge'
=> boom < app/pay.rb charge
PDOException: gone
#0 /app/db.php(12): Db->query('x')
=> PDOException < Db->query
order 17 of ann@shop.example timed out after 3.5s
  at step one
=> order <num> of <mail> timed out after <duration>
  + Exception Group Traceback (most recent call last):
  |   File "/app/web.py", line 3, in post
  | ExceptionGroup: two (1 sub-exception)
  +-+---------------- 1 ----------------
    | KeyError: 'ann'
=> KeyError < app/web.py post
16:53:05 ERROR TraceID: 4bf92f3577b34da6 card 7 declined
=> card <num> declined
ORA-01017: denied
=> ORA-01017: ORA-<num>: denied
"#;

    #[test]
    fn an_error_is_named_by_its_stack_or_its_pattern() {
        let (mut rest, mut cases) = (CASES, 0);
        while let Some((message, after)) = rest.split_once("\n=> ") {
            let expected;
            (expected, rest) = after.split_once('\n').unwrap();
            let group = ErrorText { message, ..ErrorText::default() }.group();
            assert_eq!(group.replace(FRAME_START, " < "), expected);
            cases += 1;
        }
        assert_eq!(cases, 15);
    }

    #[test]
    fn the_title_is_the_message_of_the_exception() {
        let title = |message| ErrorText { message, ..ErrorText::default() }.title();
        assert_eq!(title("paying\nTraceback:\n  File \"a.py\", line 3\nKeyError: 'a'"), "'a'");
        assert_eq!(title("TypeError: no x\n    at pay (/app/a.js:3:9)"), "no x");
        assert_eq!(title("not paid\na.GoneException\n\tat a.Pay.run(Pay.java:3)"), "not paid");
        let stack = "ReplyError: full\n    at #decodeSimpleError (/app/decoder.js:429:15)";
        assert_eq!(ErrorText::thrown(["SimpleError", stack, "", "full"]).title(), "full");
    }

    #[test]
    fn a_reason_and_a_status_code_tell_errors_apart() {
        let group = |parts| ErrorText::of(parts).group();
        assert_eq!(
            group(["", "", "", "true", "GET /v2/cart/1234?x=1", "", "503", ""]),
            "GET /v2/cart/<id>: 503"
        );
        assert_eq!(
            group(["", "", "request failed", "disk 2 full", "", "", "", ""]),
            "request failed: disk <num> full"
        );
        for outcome in ["14", "UNAVAILABLE"] {
            assert_eq!(
                group(["", "", "", "", "Charge", "", "200", outcome]),
                "Charge: UNAVAILABLE"
            );
        }
    }

    #[test]
    fn the_code_of_grpc_tells_exceptions_with_one_stack_apart() {
        let stack = "RpcError: no\n    at call (/app/a.js:3:9)";
        let group = |code| ErrorText::of(["RpcError", stack, "", "", "Get", "", "", code]).group();
        assert!(group("5").starts_with("RpcError: NOT_FOUND\n"), "{}", group("5"));
        assert!(group("14").starts_with("RpcError: UNAVAILABLE\n"), "{}", group("14"));
    }

    #[test]
    fn the_log_of_a_failed_response_is_named_by_its_request_and_its_status() {
        for (message, label, status, expected) in [
            (
                r#"10.0.0.1 "GET /cart/7" 503 12 "curl""#,
                "GET /cart/{id}",
                "503",
                "GET /cart/{id}: 503",
            ),
            ("pool 3 is empty", "GET /cart", "500", "GET /cart: 500: pool <num> is empty"),
            ("", "GET /cart", "0", "GET /cart: no response"),
            ("request finished", "", "502", "502: request finished"),
            ("not allowed", "GET /cart", "403", "not allowed"),
        ] {
            assert_eq!(
                ErrorText::of(["", "", message, "", "", label, status, ""]).group(),
                expected
            );
        }
    }
}
