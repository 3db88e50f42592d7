//! Tests that `path` ends before its query, whichever key has it.

use needle_model::conventions::PATH;
use needle_model::predicate::{Facet, FacetValues, FieldReader, Predicate};
use needle_model::{LogRow, LogsBuilder, RecordsView, Signal};

use super::{Query, facet, parse};

const VALUES: [&str; 4] = ["/checkout", "/checkout?fail=1", "/checkout/2", "/cart?to=/checkout?"];

/// Calls `check` with a log for each of the values under a key.
fn with_logs(key: &str, check: impl Fn(&RecordsView<'_>)) {
    let mut logs = LogsBuilder::with_capacity(VALUES.len());
    logs.set_service(Some("shop"));
    for value in VALUES {
        logs.attributes().push_str(key, value);
        logs.append(&LogRow::default());
    }
    check(&RecordsView::new(Signal::Logs, &logs.finish()));
}

fn rows(predicate: &Predicate, view: &RecordsView<'_>) -> Vec<u32> {
    let one_by_one = Vec::from_iter((0..4).filter(|row| predicate.matches(view, *row as usize)));
    assert_eq!(predicate.select(view, &[0, 1, 2, 3]), one_by_one);
    one_by_one
}

/// The values of a name, as groups and as steps read them.
fn values(name: &str, view: &RecordsView<'_>) -> Vec<String> {
    let facet = facet(name).unwrap();
    let mut groups = Vec::new();
    FacetValues::of(Some(&facet), view).numbers(&[0, 1, 2, 3], 0, &mut |text| {
        groups.push(text.to_owned());
        0
    });
    let Facet::First(fields) = &facet else { panic!("{name} is a field") };
    let mut reader = FieldReader::new(fields, view);
    assert_eq!(Vec::from_iter((0..4).filter_map(|row| reader.text(row))), groups);
    groups
}

#[test]
fn a_condition_finds_a_path_with_and_without_its_query() {
    for (query, expected) in [
        ("path:/checkout", &[0, 1][..]),
        ("path!=/checkout", &[2, 3]),
        (r#"path:("/checkout" OR "/cart")"#, &[0, 1, 3]),
        ("path:*out", &[0, 1]),
        ("path:/out$/", &[0, 1]),
        (r#"path:"/checkout?fail=1""#, &[1]),
        ("path:*fail*", &[1]),
        ("path:/checkout -path:*?*", &[0]),
    ] {
        let predicate = parse(query).unwrap();
        for key in PATH.keys() {
            with_logs(key, |view| assert_eq!(rows(&predicate, view), expected, "{query} {key}"));
        }
    }
}

#[test]
fn the_value_has_no_query() {
    let paths = ["/checkout", "/checkout", "/checkout/2", "/cart"];
    for key in PATH.keys() {
        with_logs(key, |view| assert_eq!(values("path", view), paths, "{key}"));
    }
}

#[test]
fn the_attribute_and_the_filter_of_a_reader_keep_the_query() {
    with_logs("path", |view| {
        assert_eq!(values("attr.path", view), VALUES);
        assert_eq!(rows(&parse("attr.path:/checkout").unwrap(), view), [0]);
        let seen = |text| rows(Query::parse_reader_filter(text).unwrap().predicate(), view);
        assert_eq!(seen("path:/checkout"), [0]);
        assert_eq!(seen("path:/checkout OR path:/checkout?*"), [0, 1]);
        assert_eq!(seen("-path:/checkout"), [1, 2, 3]);
    });
}
