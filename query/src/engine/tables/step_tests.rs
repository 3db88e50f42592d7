//! Checks the steps on a few records whose results are worked out by hand.

use needle_storage::model::{
    CommonFields, Log, Record, Severity, Span, SpanId, StatusCode, Tenant, TraceId, UnixNanos,
    Value,
};

use crate::output::table::Cell;
use crate::tests::test_store::{SECOND, TestStore};
use crate::{AggregateRequest, HistogramRequest, Query, QueryError, SearchRequest, Table};

/// 2026-10-24T00:00:00Z, the day before the clocks of Berlin go back.
const DAY: u64 = 1_792_800_000;

fn at(second: i64) -> UnixNanos {
    UnixNanos(DAY.saturating_add_signed(second) * SECOND)
}

fn common(second: i64, service: &str, attributes: &str) -> CommonFields {
    let Ok(Value::Map(attributes)) = Value::from_json(attributes) else { panic!("{attributes}") };
    CommonFields {
        time: at(second),
        service: service.to_owned(),
        attributes,
        ..CommonFields::default()
    }
}

fn log(second: i64, body: &str, attributes: &str) -> Record {
    let body = Some(Value::String(body.to_owned()));
    Record::Log(Log {
        common: common(second, "shop", attributes),
        body,
        severity: Severity(9),
        ..Log::default()
    })
}

/// A span of trace 1. Its number is its id, and 0 is no parent.
fn span(number: u8, parent: u8, name: &str, (second, seconds): (i64, i64), failed: bool) -> Record {
    let mut common = common(second, name, "{}");
    (common.trace_id, common.span_id) =
        (TraceId::from_bytes(&[1; 16]), SpanId::from_bytes(&[number; 8]));
    Record::Span(Box::new(Span {
        common,
        parent_span_id: SpanId::from_bytes(&[parent; 8]),
        name: name.to_owned(),
        duration_ns: seconds * SECOND as i64,
        status: if failed { StatusCode::ERROR } else { StatusCode::UNSET },
        ..Span::default()
    }))
}

fn run(store: &TestStore, query: &str, range: Option<(i64, i64)>) -> Result<Table, QueryError> {
    let (start, end) = range.map(|(start, end)| (at(start), at(end))).unzip();
    let request =
        AggregateRequest { query: Query::parse(query)?, start, end, ..AggregateRequest::default() };
    store.runtime.block_on(store.engine().aggregate(&Tenant::default(), request))
}

/// Rows between `;`, cells between blanks. Times are seconds of [`DAY`], and texts have quotes.
fn shown(table: &Table) -> String {
    let cell = |(cell, column): (&Cell<'_>, &crate::TableColumnSummary)| match cell {
        Cell::Int(nanos) if column.kind == "duration" => format!("{}s", *nanos as f64 / 1e9),
        Cell::Double(nanos) if column.kind == "duration" => format!("{}s", nanos / 1e9),
        Cell::Int(number) => number.to_string(),
        Cell::Double(number) => format!("{:?}", (number * 1e3).round() / 1e3),
        Cell::Time(nanos) => format!("@{}", nanos / SECOND as i64 - DAY as i64),
        Cell::Text(text) => format!("'{text}'"),
        Cell::Json(json) => (*json).to_owned(),
        Cell::Bool(truth) => truth.to_string(),
        _ => "-".to_owned(),
    };
    let row =
        |row: Vec<Cell<'_>>| row.iter().zip(&table.columns).map(cell).collect::<Vec<_>>().join(" ");
    table.rows().map(row).collect::<Vec<_>>().join("; ")
}

/// Each line is a query, ` => `, and its result or a part of its error.
fn check(records: &[Record], range: Option<(i64, i64)>, cases: &str) {
    let store = TestStore::of_records(records);
    let mut wrong = Vec::new();
    for case in cases.lines().map(str::trim).filter(|case| !case.is_empty()) {
        let (query, expected) = case.split_once(" =>").expect("an arrow");
        match (run(&store, query, range), expected.trim()) {
            (Ok(table), expected) if shown(&table) == expected => {}
            (Err(error), expected)
                if expected
                    .strip_prefix("error: ")
                    .is_some_and(|part| error.to_string().contains(part)) => {}
            (result, _) => wrong.push(format!("{case}\n  is {:?}", result.as_ref().map(shown))),
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn fields_after_a_limit_are_those_of_the_rows_that_it_left() {
    check(
        &[
            log(1, "a", r#"{"n":3,"g":"x","l":[1,9]}"#),
            log(2, "b", r#"{"n":1,"g":"x","l":[2,3],"e":"unwanted"}"#),
            log(3, "c", r#"{"n":2,"g":"y","l":[4]}"#),
            log(4, "d", r#"{"n":2.5,"g":"y"}"#),
        ],
        None,
        r#"
        | sort -n | limit 2 | fields body, n => 'a' 3.0; 'd' 2.5
        | limit 2 | fields body => 'd'; 'c'
        | sort n | limit 3 | sort -n | limit 1 | fields body => 'd'
        | sort n | limit 1 by g | limit 5 | where g:y | fields body => 'c'
        | sort n | limit 2 | set share = n / total(n) | fields body, share => 'b' 0.333; 'c' 0.667
        | expand l | sort l | limit 2 | sort -l | limit 1 | fields body, l => 'b' 2
        | set x = fail(e) | sort -n | limit 1 | fields x => error: unwanted
        nothing | sort n | limit 2 | fields body =>
        "#,
    );
}

#[test]
fn expressions_keep_their_types_and_are_null_for_wrong_ones() {
    let attributes = r#"{"a":7,"b":2,"n":"12","w":"x","content-length":3,"my key":1,"big":9000000000000000000,"at":"2026-10-24T00:00:04Z"}"#;
    check(
        &[log(10, "Paid Größe", attributes)],
        None,
        r#"
        | set x = a + b * 3, y = (a + b) * 3, z = a / b, r = a % b | fields x, y, z, r => 13 27 3.5 1
        | set x = a - b - 1, y = -a, z = n * 2, r = content-length + "my key" | fields x, y, z, r => 4 -7 24 4
        | set x = a / 0, y = a % 0, z = w + 1, r = missing + 1 | fields x, y, z, r => - - - -
        | set x = big + 1, y = big + big > 0 => error: only a `|` can follow
        | set x = big + 1, y = (big + big) / big | fields x, y => 9000000000000000001 2.0
        | set x = timestamp - 1m, y = timestamp - at, z = 1m / 2s, r = 2s * 1.5 | fields x, y, z, r => @-50 6s 30.0 3s
        | set x = timestamp + 1, y = 1s + 1 | fields x, y => - -
        | set x = lower(body), y = length(body), z = concat(w, '-', a), r = concat(w, missing) | fields x, y, z, r => 'paid größe' 12 'x-7' -
        | set x = replace(body, /[a-i]/, '$'), y = replace(body, /(\w+) (\w+)/, '$2 $1') | fields x, y => 'P$$$ Größ$' 'Größe Paid'
        | set x = abs(b - a), y = round(a / b), z = floor(-a / b), r = log2(8), s = round(1 / 3, 2) | fields x, y, z, r, s => 5 4 -4 3.0 0.33
        | set x = duration('1m30s'), y = bytes('1.5 KiB'), z = bytes('2MB'), r = duration(w) | fields x, y, z, r => 90s 1536 2000000 -
        | set x = subnet('10.1.2.3', 16), y = subnet('2001:db8::1', 32), z = subnet(w, 8) | fields x, y, z => '10.1.0.0/16' '2001:db8::/32' -
        | set x = if(a>5,'big','small'), y = if(a<$b, 1, 0), z = coalesce(missing, w) | fields x, y, z => 'big' 0 'x'
        | set a = a + 1, a = a * 2 | where a:16 | fields a => 16
        | set body = 'other words' | where words -paid message:other | fields msg => 'other words'
        | where length(body) > 11 $a>$b a!=$b -(n<$a) | count() => 1
        | where a / b > 2 | count() => error: cannot stand here
        | where 5<abs(a) | count() => error: cannot stand here
        | where lenght(body)>10 | count() => error: did you mean length?
        | where NOT(length(body)>99) | count() => 1
        | where -decendant(a:1) | count() => error: did you mean descendant?
        | fields sample_weight() => 1
        "#,
    );
}

#[test]
fn parse_and_expand_make_fields_and_rows() {
    let records = [
        log(1, "scan of users took 12 ms", r#"{"tags":["a","b"],"ms":1}"#),
        log(2, "scan of orders took 7.5 ms!", r#"{"tags":"b","items":[{"sku":1},{"sku":2}]}"#),
        log(3, r#"zip=007 n=5 msg="a \"b\"" end"#, r#"{"ms":99,"tags":[]}"#),
        log(
            4,
            "other",
            r#"{"payload":"{\"card\":{\"brand\":\"visa\"},\"n\":[1,\"x\"],\"ms\":null}"}"#,
        ),
    ];
    check(
        &records,
        None,
        r#"
        | parse 'of <table> took <ms> ms' | fields table, ms => - -; - 99.0; 'orders' 7.5; 'users' 12.0
        | parse 'of <table> took <ms> ms' | where ms<50 | avg(ms) by table => 'users' 12.0; 'orders' 7.5
        users | parse '<_> of <rest>' | fields rest => 'users took 12 ms'
        users | parse /(?<verb>\w+) OF/i | fields verb => 'scan'
        | parse logfmt | where has:zip | fields zip, n, msg, ms => '007' 5 'a "b"' 99
        | parse json from payload | count() by card.brand => - 3; 'visa' 1
        | parse json from payload | expand n | fields n => 1; "x"
        | parse json from payload | sum(ms) => 100
        | parse json from payload | where card:* | fields card => {"brand":"visa"}
        | parse '<verb> of' | where same(verb, users) | fields timestamp => @2; @1
        | expand tags | where same(tags, orders) | fields timestamp, tags => @2 'b'; @1 'b'
        | set t = total(ms) | where same(t, x) | count() => error: depends on other records
        | expand tags | count() by tags => 'b' 2; 'a' 1
        | expand tags | fields timestamp, tags => @2 'b'; @1 'a'; @1 'b'
        | expand items | where items.sku>1 | fields items.sku => 2
        | count() by body | parse 'of <table> ' | where table:* | fields table => 'orders'; 'users'
        | parse '<a><b>' | count() => error: put text between two names
        "#,
    );
}

#[test]
fn steps_run_in_the_order_written() {
    let row = |second, user: &str, k| log(second, "x", &format!(r#"{{"user":"{user}","k":{k}}}"#));
    let records = [
        row(1, "al", 9),
        row(2, "al", 100),
        row(3, "bo", 9),
        row(4, "cy", 20),
        log(5, "x", "{}"),
        row(6, "al", 9),
    ];
    check(
        &records,
        None,
        r#"
        | count() by k | sort k => '9' 3; '20' 1; '100' 1; - 1
        | count() by k | limit 2 | sort -k => '20' 1; '9' 3
        | count() by user, k | limit 2 | sort -k | fields k => '100'; '9'
        | sort -k | limit 3 | fields timestamp => @2; @4; @6
        | limit 3 | sort k | fields timestamp => @6; @4; @5
        | limit 2 | where user:al | count() => 1
        | limit 1 by user | fields timestamp => @6; @5; @4; @3
        | sort -k | limit 1 by user | fields timestamp => @2; @4; @3; @5
        | count() by user | where count>1 => 'al' 3
        | count() by user | set share = count / total(count) | limit 1 => 'al' 3 0.5
        | count() by user | count() as users by count => 1 3; 3 1
        | p50(k) by user | where p50(k)>9 | max(p50(k)) => 20.0
        | count(where user:al) / count() as share, sum(k where -user:al) => 0.5 29
        | first(k), last(k), last(user where k>9), stddev(k), p12.5(k), min(timestamp) => 9 9 'cy' 39.753 9.0 @1
        | count(), avg(k), p50(k), max(k), distinct(user) weight k => 147 72.401 100.0 100 3
        | distinct(k where user:al), count() => 2 6
        | count() by user | where usr:al => error: did you mean user?
        | count() by user | where journey(x) => error: needs records
        | where count() > 1 => error: function over many rows
        "#,
    );
}

#[test]
fn buckets_can_be_filled_widened_moved_and_local() {
    let of = |second, host: &str| log(second, "x", &format!(r#"{{"host":"{host}","v":{second}}}"#));
    let records = [of(-3_590, "old"), of(-30, "a"), of(10, "a"), of(20, "b"), of(130, "a")];
    check(
        &records,
        Some((0, 240)),
        r#"
        | count(), max(v) every 1m fill => @0 2 20; @60 0 -; @120 1 130; @180 0 -
        nothing | rate() every 2m fill => @0 0.0; @120 0.0
        | set h = lower(host) | count() by h every 2m fill => @0 'a' 1; @0 'b' 1; @120 'a' 1; @120 'b' 0
        | count(), p50(v), distinct(host) every 1m over 2m => @0 3 10.0 2; @60 2 15.0 2; @120 1 130.0 1; @180 1 130.0 1
        | rate(), last(host) every 1m over 40s fill => @0 0.025 'b'; @60 0.0 -; @120 0.0 -; @180 0.0 -
        | count(), count(ago 1h) as before by host => 'a' 2 0; 'b' 1 0; 'old' 0 1
        | count(), sum(v where host:old ago 1h) every 2m => @0 2 -3590; @120 1 -
        | count() every 1ns fill => error: more than 1000000 rows
        "#,
    );
    check(&records, None, "| count(ago 1h) => error: has no start");
    let hours = [21, 22, 46, 47].map(|hour| of(hour * 3_600, "a"));
    check(
        &hours,
        None,
        r#"
        | count() every 1d in 'Europe/Berlin' => @-7200 1; @79200 2; @169200 1
        | count() every 1d in 'Asia/Kolkata' => @66600 2; @153000 2
        | count() every 1d in 'Mars/Olympus' => error: is not a time zone
        "#,
    );
}

#[test]
fn a_rate_is_that_of_the_time_that_is_covered() {
    let mut records: Vec<Record> = (0..130).map(|second| log(second, "tick", "{}")).collect();
    records.push(log(-2_600_000, "of last month", "{}"));
    check(
        &records,
        None,
        "tick | rate() => 1.0\ntick | rate() every 1m => @0 1.0; @60 1.0; @120 1.0",
    );
    check(
        &records,
        Some((50, 125)),
        "| rate() every 1m => @0 1.0; @60 1.0; @120 1.0\n| rate() => 1.0",
    );
}

#[test]
fn a_time_range_that_ends_before_its_start_is_refused() {
    let store = TestStore::of_records(&[log(1, "x", "{}")]);
    let (engine, tenant) = (store.engine(), Tenant::default());
    let (start, end) = (Some(at(2)), Some(at(1)));
    let search = SearchRequest { start, end, limit: 1, ..SearchRequest::default() };
    let histogram = HistogramRequest { start, end, ..HistogramRequest::default() };
    for error in [
        run(&store, "| count()", Some((2, 1))).unwrap_err(),
        store.runtime.block_on(engine.search(&tenant, search)).unwrap_err(),
        store.runtime.block_on(engine.histogram(&tenant, histogram)).unwrap_err(),
    ] {
        assert!(error.to_string().contains("swap them"), "{error}");
    }
}

#[test]
fn integers_stay_exact_and_sums_do_not_wrap() {
    let mixed = [r#"{"v":1234567890123456789}"#, r#"{"v":1234567890123456790}"#, r#"{"v":"-"}"#];
    check(
        &mixed.map(|v| log(1, "x", v)),
        None,
        "| min(v), max(v) => 1234567890123456789 1234567890123456790",
    );
    let records = [1, 2].map(|second| log(second, "x", r#"{"v":9000000000000000000}"#));
    check(
        &records,
        None,
        "| sum(v) / 1e18 by service, body => 'shop' 'x' 18.0\n| sum(v + 0) / 1e18 => 18.0",
    );
}

#[test]
fn relations_follow_the_tree_and_fields() {
    let records = [
        span(1, 0, "web", (0, 10), true),
        span(2, 1, "cart", (1, 2), false),
        span(3, 1, "pay", (4, 5), true),
        span(4, 3, "bank", (5, 1), true),
        log(20, "placed", r#"{"order":1}"#),
        log(21, "placed", r#"{"order":2}"#),
        log(25, "paid", r#"{"order":1}"#),
        log(26, "placed", "{}"),
    ];
    check(
        &records,
        None,
        r#"
        has:error | where -descendant(has:error) | fields service => 'bank'
        | where parent(name:web) | fields name => 'pay'; 'cart'
        | where ancestor(name:web) -sibling(*) | fields name => 'bank'
        | where child(child(name:bank)) OR sibling(has:error) | fields name => 'cart'; 'web'
        | where child(kind:span | count()) > 1 | fields name => 'web'
        | where later(name:pay) earlier(*) | fields name => 'cart'
        | where journey(name:bank) journey(name:cart) | count() => 4
        | where journey(name:bank name:cart) | count() => 0
        | where -journey(*) | count() => 4
        name:web | fields descendant(* | sum(duration)), self_time(), journey(* | last(name)) => 8s 3s 'bank'
        name:(web OR pay) | fields name, own_time() => 'pay' 4s; 'web' 3s
        name:bank | set x = ancestor(* | p50(duration) / count()) | fields x => 3.75s
        placed | where -same(order, paid) | fields timestamp => @26; @21
        paid | set w = timestamp - same(order, placed | min(timestamp)) | p50(w) => 5s
        | count() by duration | where duration>2s => 5s 1; 10s 1
        paid | where same(timestamp, *) | count() by timestamp => @25 1
        name:bank | where same(trace, * | count()):4 | count() => 1
        | journeys | where duration>2s | fields root, spans, errors, duration => 'web web' 4 3 10s
        "#,
    );
    // The time range selects the current records only.
    check(&records, Some((5, 6)), "| where ancestor(name:web) | fields name => 'bank'");
}

#[test]
fn a_query_that_is_too_large_is_refused_with_its_limit() {
    let store = TestStore::of_records(&[log(1, "x", r#"{"a":1}"#)]);
    for (query, limit) in [
        (format!("| sum({}a{})", "(".repeat(100), ")".repeat(100)), "deeper than 64"),
        (format!("| sum(a{})", " + a".repeat(5_000)), "deeper than 64"),
        (format!("| sum((a{0}){0})", " + a".repeat(40)), "deeper than 64"),
        (format!("| where {}x{}", "child(".repeat(1_000), ")".repeat(1_000)), "deeper than 64"),
        (format!("{}| count()", "| set a = a ".repeat(100)), "more than 64 steps"),
        (format!("| where {}", "child(x) ".repeat(40)), "more than 32 relations"),
        (format!("| set a = 1 | where {}", "a:1 ".repeat(2_000)), "more than 1024 values"),
        (
            format!("{}| max(length(a))", "| set a = concat(a, a, a, a) ".repeat(30)),
            "more than 128 MiB",
        ),
    ] {
        let error = run(&store, &query, None).expect_err(limit).to_string();
        assert!(error.contains(limit), "{limit}: {error}");
    }
    let deep = format!("| set a = a{}", " + 1".repeat(15)).repeat(20) + " | where a>0 | fields a";
    assert_eq!(shown(&run(&store, &deep, None).unwrap()), "301");
    let nested = format!("| sum({}a{})", "if(length(".repeat(30), ")>0, a, 0)".repeat(30));
    assert_eq!(shown(&run(&store, &nested, None).unwrap()), "1");
    let doubled = format!("{}| where a>0 | fields a", "| set a = a + a ".repeat(60));
    assert_eq!(shown(&run(&store, &doubled, None).unwrap()), (1_i64 << 60).to_string());
}

#[test]
fn a_note_says_that_a_relation_does_not_see_the_field_of_a_step() {
    let notes = |text| Query::parse(text).unwrap().notes().to_vec();
    let unseen = notes("| parse '<v> order <o>' | where v:placed -same(o, v:paid)");
    assert!(unseen.len() == 1 && unseen[0].contains("`v` is the stored field"), "{unseen:?}");
    assert!(notes("| parse '<v> order <o>' | where v:placed -same(o, paid)").is_empty());
}
