//! Parses and translates LogQL and TraceQL. Any text must be translated or rejected with a valid
//! position, and needle's parser must read each translation unless it exceeds a limit.

use needle_query::{KnownKeys, LogQl, Query, QueryError, SampleTimes, SpanAttribute, TraceQl};

use super::query::placed;
use crate::Target;
use crate::examples::grafana_questions;

const TIMES: SampleTimes =
    SampleTimes { first_ns: 60_000_000_000, step_ns: 15_000_000_000, count: 9 };

pub(super) const LOGQL: Target = Target {
    name: "logql",
    read: logql,
    seeds: || {
        let seeds = [
            r#"{app="web",pod=~"a.*"} |= `` != "x" or "y" |~ "y" | json | __error__=`` | n>5 and d>2s"#,
            r#"sum by (level, detected_level) (count_over_time({a="b"} | drop __error__[5s]))"#,
            r#"{a="b"} | logfmt --strict | label_format level=lvl, b=`{{.a | trim}}` | keep a, b="c""#,
            r#"{a="b"} | line_format `{{if eq .a "b"}}{{printf "%s!" .c}}{{else}}{{__line__}}{{end}}`"#,
            r#"{a="b"} | a="1" or (b>=2kb, c!~"d") |> "got <_>" | json a_b="[\"a\"].b[0]""#,
            r#"approx_topk(2, rate({a="b"} | label_format c=`{{div .n 100}}{{substr 0 1 .s}}` [1m]))"#,
            r#"{a="b"} | line_format `{{subf (duration .d) 0.5 | default 1 | printf "%.2f"}}`"#,
            r#"stdvar_over_time({a="b"} | label_format c=`{{alignLeft 5 .d}}` | unwrap c [1m])"#,
            r#"topk(3, avg_over_time({a="b"} | pattern `<_> <u>` | unwrap duration(u) [5m] offset 1h) by (u))"#,
            r#"100 * sum(rate({a="b"}[1m])) / on() sum(bytes_rate({a="c"}[1m])) > bool 2 or vector(0)"#,
            r#"label_replace(absent_over_time({a="b"} | regexp `(?P<n>\d+)` [1m]), "c", "$1", "a", "(.*)")"#,
        ];
        let tested = grafana_questions(&["lines", "entries", "samples", "instant"]);
        seeds.into_iter().chain(tested).map(Vec::from).collect()
    },
    words: &[
        "{",
        "}",
        "(",
        ")",
        "[5m]",
        "\"",
        "`",
        " | ",
        " |= ",
        " !~ ",
        " |> ",
        "<_>",
        " or ",
        " and ",
        " unless ",
        " by (a)",
        " without (b)",
        " ignoring (a) ",
        "json",
        "logfmt",
        "drop ",
        "keep ",
        "unwrap ",
        "{{",
        "}}",
        "{{.a}}",
        "{{end}}",
        "sum(",
        "stddev(",
        "sort(",
        "vector(1)",
        " ^ ",
        " - ",
        "1e400",
        "-0",
        "\\",
        "#",
        "é",
        "__error__",
        "time",
        "value",
        "null",
        "trace_id",
    ],
    bytes_max: 512,
    // Compiled regular expressions have their own limit.
    memory_bytes: 64 << 20,
    soak_runs: 10_000,
};

pub(super) const TRACEQL: Target = Target {
    name: "traceql",
    read: traceql,
    seeds: || {
        let seeds = [
            r#"{resource.service.name="a" && (span.k=1 || .j=~"x|y") && duration>5ms && traceDuration<2s}"#,
            "{kind=server} >> {status=error} | select(span.k) with(most_recent=true)",
            "{nestedSetParent<0 && span.k != nil} | rate() by(span.k) | topk(3)",
            "{} | by(.k) | by(name) | count() > 1 | coalesce() | rate() with(exemplars=3)",
            "{true} | quantile_over_time(duration, 0.5, 0.9) by(name)",
            r#"({rootName="a"} &>> {!.b}) || ({span."a b" + 1 > -.c}) | histogram_over_time(duration)"#,
            r#"{event.a!="b"} && {trace:id="1f"} | avg(duration) > 1s | compare({status=ok}, 3, 1, 2)"#,
        ];
        let tested = grafana_questions(&["spans", "series", "sets", "exemplars"]);
        seeds.into_iter().chain(tested).map(Vec::from).collect()
    },
    words: &[
        "{",
        "}",
        "(",
        ")",
        "{}",
        "\"",
        "`",
        " | ",
        " && ",
        " || ",
        " > ",
        " !< ",
        " &~ ",
        "=~",
        "!",
        "span.",
        "resource.",
        "link.",
        "span:id",
        "span:parentID",
        "childCount",
        "name",
        "kind",
        "statusMessage",
        "nil",
        "true",
        "1e400",
        "-1.5h",
        " ^ ",
        "count() > 1",
        "//",
        "/*",
        "\\",
        "é",
    ],
    bytes_max: 512,
    memory_bytes: 64 << 20,
    soak_runs: 10_000,
};

fn logql(input: &[u8]) {
    let (text, keys) = (String::from_utf8_lossy(input), KnownKeys::default());
    let translated = LogQl::parse(&text).and_then(|query| match query.is_metric() {
        true => query.samples(&keys, TIMES),
        false => query.lines(&keys).map(|(query, _)| query),
    });
    check(&text, translated);
}

fn traceql(input: &[u8]) {
    let (text, keys) = (String::from_utf8_lossy(input), KnownKeys::default());
    if let Err(error) = TraceQl::parse_unfinished(&text) {
        assert!(TraceQl::parse(&text).is_err(), "a valid query is invalid while typed: {error}");
    }
    let translated = TraceQl::parse(&text).and_then(|query| match query.is_metrics() {
        true => query.samples(&keys, TIMES, Some(&SpanAttribute::named("span.k"))),
        false => query.spans(&keys, &[]),
    });
    check(&text, translated);
}

fn check(text: &str, translated: Result<Query, QueryError>) {
    let Err(error) = translated else { return };
    placed(text, &error);
    // A value that no record can have is only noticed there.
    let (message, reasons) =
        (error.to_string(), ["more than", "deeper than", "regular expression", "is not a"]);
    let is_explained = reasons.iter().any(|reason| message.contains(reason));
    assert!(is_explained || !message.contains("(in needle's language: "), "{text}: {message}");
}
