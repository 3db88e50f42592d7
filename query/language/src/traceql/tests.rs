//! The answers of translations are tested with the cases in `tests/support/grafana`.

use std::sync::Arc;

use needle_model::{FieldCounts, ValueKind};

use super::*;

#[test]
fn only_the_places_and_types_that_exist_are_tested() {
    let mut counts = FieldCounts::default();
    let of = |kinds: &[ValueKind]| kinds.iter().map(|it| (it.letter() as char, 1)).collect();
    Arc::make_mut(&mut counts.attributes).insert("n".to_owned(), of(&[ValueKind::Int]));
    Arc::make_mut(&mut counts.attributes)
        .insert("mixed".to_owned(), of(&[ValueKind::Int, ValueKind::String]));
    Arc::make_mut(&mut counts.resource).insert("zone".to_owned(), of(&[ValueKind::String]));
    let keys = KnownKeys::of(counts, true);
    for (text, expected) in [
        (r#"{.n>1 && .zone="a"}"#, r#"attr.n>1 resource.zone:"a""#),
        ("{.mixed=1}", "attr.mixed:1 | where type(attr.mixed):(number OR list)"),
        ("{.zone=1}", "resource.zone:1 -*"),
        (
            "{kind=server} >> {status=error}",
            "needle.status:error | where ancestor(kind:span span.kind:server)",
        ),
    ] {
        let query = TraceQl::parse(text).and_then(|it| it.spans(&keys, &[])).unwrap();
        assert_eq!(query.text(), format!("kind:span {expected}"), "{text}");
    }
}

#[test]
fn a_query_that_nests_too_deeply_is_refused() {
    for text in [
        format!("{}{{}}", "(".repeat(100)),
        format!("{{{}true}}", "!".repeat(100)),
        format!("{{}}{}", " > {}".repeat(100)),
        format!("{{.a=1{}}}", "+1".repeat(100)),
    ] {
        let error = TraceQl::parse(&text).unwrap_err().to_string();
        assert!(error.contains("64 levels"), "{text}: {error}");
    }
}

#[test]
fn an_unfinished_query_keeps_its_whole_conditions() {
    let query = TraceQl::parse_unfinished("{kind=server && name= }").unwrap();
    assert_eq!(
        query.spans(&KnownKeys::default(), &[]).unwrap().text(),
        "kind:span span.kind:server"
    );
}

#[test]
fn nested_tests_do_not_double_a_query_at_each_level() {
    let lists = format!("| where {}a{}", "if(".repeat(25), ":(1 OR 2), 1, 2)".repeat(25));
    for text in [format!("{{span.k{}}}", " != nil".repeat(25)), lists] {
        let error = Query::parse(&text).unwrap_err().to_string();
        assert!(error.contains("repeat more than 8192 values"), "{text}: {error}");
    }
}
