use proptest::prelude::*;

use super::super::Query;
use super::translate;

const A: &str = "f24ff1eb-6ac9-419d-969b-3fd58408194d";
const B: &str = "125a4afb-6f55-44ba-ad80-413f09f48a28";

#[track_caller]
fn runs_as(typed: &str, text: &str) {
    let query = Query::read(typed).unwrap_or_else(|error| panic!("{typed}: {error}"));
    assert_eq!(query.notes(), [format!("searching for: {text}")], "{typed}");
    let again = Query::read(text).expect(text);
    assert!(again.notes().is_empty(), "{text} is translated again: {:?}", again.notes());
    assert_eq!(format!("{:?}", query.filter()), format!("{:?}", again.filter()));
}

#[test]
fn operators_of_kibana_are_read_beside_fields() {
    for (typed, text) in [
        ("service:nova and level:error", "service:nova AND level:error"),
        ("service:nova or timeout", "service:nova OR timeout"),
        ("not level:debug", "NOT level:debug"),
        ("x and not (level:debug)", "x AND NOT (level:debug)"),
        ("service:(a or b) and x", "service:(a OR b) AND x"),
        ("service : web and level = error", "service:web AND level = error"),
        ("http.status_code : (500 or 503)", "http.status_code:(500 OR 503)"),
        ("-app : \"a b\"", "-app:\"a b\""),
        ("service:a and x | count() by service", "service:a AND x | count() by service"),
    ] {
        runs_as(typed, text);
    }
}

#[test]
fn conditions_after_the_pipe_are_translated_and_other_steps_are_not() {
    for (typed, text) in [
        ("| where a>1 and level in (warn)", "| where a>1 AND level:(warn)"),
        ("| where journey(a b) or child(c)", "| where journey(a b) OR child(c)"),
        ("| count(where a:1 or b:2) by a, or", "| count(where a:1 OR b:2) by a, or"),
        ("| parse 'a:1 and <b>' | set or = 1", "| parse 'a:1 and <b>' | set or = 1"),
    ] {
        assert_eq!(translate(typed).unwrap().translated, text);
    }
}

#[test]
fn lists_of_sql_are_read() {
    for (typed, text) in [
        ("level IN ('error', \"fatal\")", "level:(error OR fatal)"),
        ("level not in (debug)", "-level:(debug)"),
        ("x user IN('it''s', 'a, b', 'OR', 'a*')", r#"x user:("it's" OR "a, b" OR "OR" OR "a*")"#),
        ("code in (500, 503) and x", "code:(500 OR 503) AND x"),
        ("user in (al, bo)", "(user:(al OR bo) OR \"user in (al, bo)\")"),
    ] {
        runs_as(typed, text);
    }
}

#[test]
fn selectors_and_line_filters_have_the_meaning_of_logql() {
    for (typed, text) in [
        (r#"{service="x"}"#, r#"service:"x""#),
        (r#"{a="x*", b=~"y.", c!="z"}"#, r#"a:"x*" b:/^(?s:y.)$/ -c:"z""#),
        (r#"{app=~"a|b", pod!~"web.*",}"#, "service:(a OR b) -pod:web*"),
        (r#"{a="", b!=""}"#, "-a:/(?s)./ b:/(?s)./"),
        (r#"{a=~"x?"}"#, "(a:/^(?s:x?)$/ OR -a:*)"),
        (
            r#"{a="x"} |= "Timeout" != "a.b/c""#,
            r#"a:"x" needle.line:/Timeout/ -needle.line:/a\.b\/c/"#,
        ),
        (r#"{a="x"}|~"\\d+"!~`b/`"#, r#"a:"x" needle.line:/[0-9]+/ -needle.line:/b\//"#),
        (r#"{a="x"} level:warn |~ "\d""#, r#"a:"x" level:warn needle.line:/[0-9]/"#),
        (
            r#"{a="\"\u00e9"} |= `` |= "a" or "b""#,
            r#"a:"\"é" (needle.line:/a/ OR needle.line:/b/)"#,
        ),
        (r#"{a="x"} level:warn |= "b"| count()"#, r#"a:"x" level:warn needle.line:/b/ | count()"#),
        (r#"{k8s.pod.name="x" b="y"} c"#, r#"k8s.pod.name:"x" b:"y" c"#),
        (r#"NOT {a="x"} |= "b""#, r#"NOT (a:"x" needle.line:/b/)"#),
        (r#"-({a="x"} |= "b")"#, r#"-(a:"x" needle.line:/b/)"#),
    ] {
        runs_as(typed, text);
    }
}

#[test]
fn pasted_text_and_right_queries_stay_as_they_are() {
    for query in [
        "connect and timeout",
        "failed in (main)",
        "FAILED IN (main)",
        "error in (a b)",
        "user=bob not found",
        "state:or and",
        "\"service : web and x\"",
        "/x and service:y/ z",
        "error : timeout",
        "duration : long",
        "no sample for {job=\"web\"}",
        "{\"a\":1}",
        "{a=1}",
        "level>=warn | count() by service every 1m",
        &format!("{{{A}}}"),
        &format!("({A} OR {B}) level:error"),
        &format!("request:({A} OR {B})"),
    ] {
        assert_eq!(Query::read(query).expect(query).notes(), [""; 0], "{query}");
    }
}

#[test]
fn an_id_is_found_with_what_was_copied_around_it() {
    let has_id =
        |text: &str| format!("{:?}", Query::read(text).expect(text).filter()).contains("Id(");
    for (before, after) in [("[req-", ""), ("<", ">,"), ("(", ""), ("", ")"), ("", "…")] {
        assert!(has_id(&format!("{before}{A}{after}")), "{before} {after}");
    }
}

#[test]
fn what_may_be_meant_as_syntax_stays_text_with_a_note() {
    for (typed, hint) in [
        ("a journey(service:mailer bounced)", "`| where journey(...)`"),
        ("-child(timeout)", "`| where child(...)`"),
        ("user not in (al, bo)", "`user NOT IN (...)`"),
    ] {
        let query = Query::read(typed).expect(typed);
        assert!(matches!(query.notes(), [note] if note.contains(hint)), "{:?}", query.notes());
        assert_eq!(query.translated_text(), typed);
    }
}

#[test]
fn errors_point_at_what_was_typed() {
    for (typed, at, hint) in [
        ("service   :   web and kind:sapn", "sapn", "did you mean span?"),
        ("kind IN ('log', 'sapn')", "'sapn'", "did you mean span?"),
        ("{a=\"x\", kind=\"sapn\"}", "kind", "did you mean span?"),
        ("{a=\"x\"} |~ \"(\"", "\"(", "unclosed group"),
        ("{a=\"x\"} |= b", "b", "needs a text in quotes"),
        ("{a=\"x\"} level:warn |= \"b\" | json | c=\"d\"", "| json", "LogQL"),
        ("{a=\"x\"} |= \"b\" | cuont()", "cuont", "did you mean count?"),
        ("child(a | count()) > 5", "(a", "`| where child(...)`"),
    ] {
        let error = Query::read(typed).expect_err(typed);
        assert!(error.message.contains(hint), "{typed}: {error}");
        assert_eq!(Some(error.position), typed.find(at), "{typed}: {error}");
    }
}

proptest! {
    #[test]
    fn any_mix_of_habits_is_read_or_refused_at_a_typed_position(
        pieces in prop::collection::vec(prop::sample::select(vec![
            "{a=\"ö\"}", "{", "}", "|=", "!~", "|", "\"", "`", "\"x\"", "\\", " ", " ", "(", ")",
            ",", "level", " : ", " in ", " IN (", "not ", " and ", " or ", "'a'", "ö", "where ",
            "child(", "-", A,
        ]), 0..24)
    ) {
        let typed = pieces.concat();
        if let Err(error) = Query::read(&typed) {
            prop_assert!(typed.is_char_boundary(error.position));
        }
    }
}
