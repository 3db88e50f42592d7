use std::sync::Arc;

use needle_storage::model::{Severity, Span, StatusCode};

use super::*;

const REQUEST: &str = "5b0d58aa-0fd6-4a52-9d20-6f7a2b1d9c22";

fn attributes(json: &str) -> model::Attributes {
    let Ok(Value::Map(entries)) = Value::from_json(json) else { panic!("{json} is no object") };
    entries
}

/// A log as ingest makes it of a line of JSON.
fn log(message: &str, fields: &str) -> model::Record {
    let line = format!(r#"{{"logger":"mailer","msg":{message:?},{}"#, &fields[1..]);
    model::Record::Log(Log {
        common: CommonFields {
            service: "shop".to_owned(),
            request_ids: vec![REQUEST.to_owned()],
            attributes: attributes(fields),
            resource: Arc::new(attributes(r#"{"host.name":"node-7"}"#)),
            ..CommonFields::default()
        },
        severity: Severity::ERROR,
        body: Some(Value::String(message.to_owned())),
        app_line: Some(line),
        ..Log::default()
    })
}

fn failed_call() -> model::Record {
    let event = SpanEvent {
        name: "redis timeout".to_owned(),
        attributes: attributes(r#"{"attempt":2,"error":"no reply"}"#),
        time: model::UnixNanos(1),
        dropped_attributes_count: 0,
    };
    model::Record::Span(Box::new(Span {
        name: "GetDriver".to_owned(),
        status: StatusCode::ERROR,
        events: vec![event],
        ..Span::default()
    }))
}

/// A row with its marks in brackets. `!` stands before a match, and `?` before an error.
fn written(row: &Row) -> String {
    let text = |text: &MarkedText| {
        let part = |(at, part): (usize, &String)| match at % 2 {
            0 => part.clone(),
            _ => format!("[{part}]"),
        };
        String::from_iter(text.0.iter().enumerate().map(part))
    };
    let pairs = row.pairs.iter().map(|pair| {
        let sign = match pair.kind {
            PairKind::Match => "!",
            PairKind::Error => "?",
            PairKind::Field | PairKind::Id => "",
        };
        format!(" {sign}{}={}", pair.key, text(&pair.value))
    });
    (text(&row.message) + &String::from_iter(pairs)).replace(REQUEST, "ID")
}

fn row(query: &str, record: &model::Record) -> String {
    let maker = RowMaker::of(&Query::parse(query).unwrap());
    written(&maker.record(record.clone()).row.unwrap())
}

#[test]
fn a_row_has_the_match_then_the_error_then_the_rest_then_the_ids() {
    let fields = format!(
        r#"{{"a":1,"err.message":"i/o timeout","pid":9,"req.id":"{REQUEST}","status":502,"to":"ann"}}"#
    );
    let record = log("send failed", &fields);
    assert_eq!(
        row("ann", &record),
        "send failed !to=[ann] ?err.message=i/o timeout status=502 a=1 pid=9 request_id=ID"
    );
}

#[test]
fn each_kind_of_condition_shows_its_reason_first() {
    let fields = r#"{"error":"i/o timeout","items":[{"sku":"A-7"}],"planSummary":"IXSCAN",
        "responseTime":900,"url":"/cart?id=7","user.name":"Zoë"}"#;
    let record = log("send failed: NullPointerException", fields);
    for (query, start) in [
        ("failed", "send [failed]: NullPointerException ?error"),
        ("\"SEND failed\" fail*", "[send failed]: "),
        ("*pointer*", "send failed: Null[Pointer]Exception ?error"),
        ("body:send", "[send] failed"),
        ("/Null\\w+/", "send failed: [NullPointerException] ?error"),
        ("timeout", "@ !error=i/o [timeout] "),
        ("ZOE\u{308}", "@ !user.name=[Zoë] ?error"),
        ("plansummary", "@ !planSummary=IXSCAN ?error"),
        ("mailer", "@ !line={\"logger\":\"[mailer]\""),
        ("error:*time*", "@ !error=i/o [time]out "),
        ("path:/cart", "@ !url=[/cart?id=7] ?error"),
        ("items.sku:A-7", "@ !items.sku=[A-7] ?error"),
        ("user:*", "@ !user.name=Zoë ?error"),
        ("duration>500ms", "@ !responseTime=900 ?error"),
        ("host:node-7", "@ !host.name=[node-7] ?error"),
        ("*:node", "@ !host.name=[node]-7 ?error"),
        ("id:5B0D58AA0FD64A529D206F7A2B1D9C22", "@ !request_id=[ID] ?error"),
        ("| where planSummary:IXSCAN", "@ !planSummary=[IXSCAN] ?error"),
        // What does not hold is not marked.
        ("planSummary:COLLSCAN OR ixscan", "@ !planSummary=[IXSCAN] ?error"),
        (
            "send -fail -url:x service:shop level:error",
            "[send] failed: NullPointerException ?error",
        ),
    ] {
        let start = start.replace('@', "send failed: NullPointerException");
        let filter = Query::parse(query).unwrap().filter;
        assert_eq!(filter.matches_each(std::slice::from_ref(&record)), [true], "{query}");
        assert!(row(query, &record).starts_with(&start), "{query}: {}", row(query, &record));
    }
}

#[test]
fn a_value_that_says_no_error_is_none() {
    for value in ["null", "false", "\"\"", "\"<nil>\"", "\"sent\""] {
        let written = row("", &log("sent", &format!(r#"{{"err":{value}}}"#)));
        assert!(written.starts_with("sent err="), "{written}");
    }
}

#[test]
fn an_error_within_an_object_is_the_error_and_is_found_by_the_key_in_the_row() {
    let record = log("Failed", r#"{"attr.db":"shop","attr.error.errmsg":"UserNotFound"}"#);
    assert!(row("", &record).starts_with("Failed ?attr.error.errmsg=UserNotFound attr.db=shop"));
    let filter = Query::parse("attr.db:shop").unwrap().filter;
    assert_eq!(filter.matches_each(&[record]), [true]);
}

#[test]
fn the_reason_of_an_error_is_found_at_any_depth() {
    for key in [
        "error.cause.message",
        "error.reason",
        "job.last_error",
        "lastError",
        "errors",
        "failure_reason",
    ] {
        let written = row("", &log("failed", &format!(r#"{{"batch":"a","{key}":"no space"}}"#)));
        assert!(written.starts_with(&format!("failed ?{key}=no space batch=a")), "{written}");
    }
}

#[test]
fn other_fields_have_the_order_of_their_line() {
    let fields = r#"{"t":"2026-03-01T10:00:00Z","attr.ns":"shop","attr.command.find":"x","attr.durationMillis":120}"#;
    let start = "Slow query attr.durationMillis=120 attr.ns=shop attr.command.find=x";
    let written = row("", &log("Slow query", &fields.replace('{', r#"{"logger":"mailer","#)));
    assert!(written.starts_with(&format!("{start} logger=mailer")), "{written}");
}

#[test]
fn rows_with_one_message_begin_with_the_fields_in_which_they_differ() {
    let record = |at| {
        let fields = format!(r#"{{"status":200,"type":"command","ns":"shop.{at}"}}"#);
        RowMaker::default().record(log("Slow query", &fields))
    };
    let mut records = Vec::from_iter((0..5).map(record));
    put_usual_pairs_last(&mut records);
    let written = written(records[0].row.as_ref().unwrap());
    assert_eq!(written, "Slow query status=200 ns=shop.0 type=command request_id=ID");
}

#[test]
fn the_error_of_a_traceback_is_its_last_line() {
    let fields = r#"{"exc_info":"Traceback (most recent call last):\n  File \"a.py\", line 3\nOSError: full"}"#;
    let written = row("", &log("job failed", fields));
    assert!(written.starts_with("job failed ?error=OSError: full exc_info="), "{written}");
}

#[test]
fn a_span_shows_the_event_that_matched_and_the_event_has_a_row() {
    assert_eq!(
        row("redis", &failed_call()),
        "GetDriver !event.name=[redis] timeout ?error=no reply"
    );
    let record = RowMaker::default().record(failed_call());
    let event = &record.events.unwrap()[0];
    assert_eq!(written(event.row.as_ref().unwrap()), "redis timeout ?error=no reply attempt=2");
}

#[test]
fn words_are_marked_in_every_spelling_but_not_within_other_words() {
    for (query, line, marks) in [
        ("card service:x -bank", "Card of bank, discarded", &["Card"][..]),
        ("SICAK ΟΔΟΣ", "sıcak οδος", &["sıcak", "οδος"]),
        ("café 取消", "Café cafe\u{301} 已取消了", &["Café", "cafe\u{301}", "取消"]),
        ("user", "user_id users", &["user"]),
    ] {
        let marked = RowMaker::of(&Query::parse(query).unwrap()).marked(line);
        assert_eq!(Vec::from_iter(marked.marks()), marks, "{query}");
        assert_eq!(marked.text(), line);
    }
}
