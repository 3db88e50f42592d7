use needle_api::{ColumnRole, Completion, ResultKind};

use super::*;
use crate::marks::MarkKind;

mod steps;

/// The marks of a query as `kind[text]`.
fn marked(query: &str) -> String {
    let shown = |mark: QueryToken| format!("{:?}[{}]", mark.kind, &query[mark.start..mark.end]);
    describe(query, None).tokens.into_iter().map(shown).collect::<Vec<_>>().join(" ")
}

/// The completion at the `^` of a query.
fn completed(query: &str) -> Option<Completion> {
    describe(&query.replace('^', ""), query.find('^')).completion
}

fn labels(query: &str) -> Vec<String> {
    let suggestions = completed(query).map(|found| found.suggestions).unwrap_or_default();
    suggestions.into_iter().map(|suggestion| suggestion.label).collect()
}

#[test]
fn conditions_are_marked_as_the_parser_reads_them() {
    assert_eq!(
        marked(r#"größe >= 5 -"my key":(a OR "b") failed: /x/"#),
        "Field[größe] Operator[>=] Value[5] Keyword[-] Field[\"my key\"] Operator[:] \
         Punctuation[(] Value[a] Keyword[OR] Text[\"b\"] Punctuation[)] Word[failed:] Regex[/x/]"
    );
}

#[test]
fn a_wrong_query_is_marked_after_its_error() {
    let query = "level>=wran a:1 \"open";
    assert_eq!(
        marked(query),
        "Field[level] Operator[>=] Value[wran] Field[a] Operator[:] Value[1] Text[\"open]"
    );
    assert_eq!(describe(query, None).error.unwrap().position, 7);
}

#[test]
fn the_result_is_records_a_table_or_patterns() {
    let result = |query| describe(query, None).result;
    assert_eq!(result(""), Some(ResultKind::Records));
    assert_eq!(result("a \"|\" || b"), Some(ResultKind::Records));
    assert_eq!(result("a | count() by service"), Some(ResultKind::Table));
    assert_eq!(result("a | patterns"), Some(ResultKind::Patterns));
}

#[test]
fn a_filter_is_divided_into_its_terms() {
    let query = r#"a AND NOT name:"GET /" -(b OR c) level:(x, y) p:/a* n>1 | count()"#;
    let Description { clauses, filter_end, .. } = describe(query, None);
    assert_eq!((&query[filter_end..], clauses[0].has_or), ("| count()", false));
    let terms: Vec<_> = (clauses[0].terms.iter())
        .map(|t| (&query[t.range()], t.negated, t.field.as_deref(), t.value.as_deref()))
        .collect();
    let wanted = [
        ("a", false, None, None),
        ("NOT name:\"GET /\"", true, Some("name"), Some("GET /")),
        ("-(b OR c)", true, None, None),
        ("level:(x, y)", false, Some("level"), None),
        ("p:/a*", false, Some("p"), None),
        ("n>1", false, Some("n"), None),
    ];
    assert_eq!(terms, wanted);
}

#[test]
fn the_clauses_of_another_syntax_are_those_of_its_translation() {
    let query = "a:1 or b:2 | count()";
    let Description { translated, clauses, .. } = describe(query, None);
    assert_eq!((translated.as_deref(), clauses[0].has_or), (Some("a:1 OR b:2 | count()"), true));
    assert!(marked(query).contains("Keyword[or]"));
    assert_eq!(describe("a:1 OR b:2", None).translated, None);
}

#[test]
fn single_characters_of_unspaced_scripts_and_accents_are_searched_words() {
    assert_eq!(describe("错 ไม่ cafe\u{301}, a", None).words, ["错", "ไม่", "cafe\u{301}"]);
}

#[test]
fn a_field_can_begin_a_condition() {
    let found = completed("timeout (-http.re^)").unwrap();
    assert_eq!((found.start, found.typed.as_str()), (10, "http.re"));
    assert!(found.field && found.condition && found.values_of.is_none());
    assert_eq!(found.suggestions, []);
    assert_eq!(completed("ki^").unwrap().suggestions[0].kind, MarkKind::Field);
}

#[test]
fn values_are_those_of_the_field_before_them() {
    let value = |query| completed(query).and_then(|c| Some((c.values_of?, c.typed, c.start)));
    let of = |field: &str, typed: &str, start| Some((field.to_owned(), typed.to_owned(), start));
    assert_eq!(value("tier:^"), of("tier", "", 5));
    assert_eq!(value("a b level>=wa^) c"), of("level", "wa", 11));
    assert_eq!(value(r#"name:"say \"hi^"#), of("name", "say \"hi", 5));
    assert_eq!(value("service:(a OR b^"), of("service", "b", 14));
    for query in ["has:^", "trace_id:^", "timestamp>^", "body:^", "duration>^", "a:(b) \"c^"] {
        assert_eq!(value(query), None, "{query}");
    }
    assert_eq!(labels("has:e^"), ["error", "exception"]);
}

#[test]
fn nothing_is_completed_within_a_word_a_phrase_or_a_pattern() {
    for query in ["ser^vice", "\"in a phrase ser^", "service:pay*^", "a:b (\"c^"] {
        assert_eq!(completed(query), None, "{query}");
    }
}

#[test]
fn every_beginning_of_a_query_has_ordered_marks_within_it() {
    let entries: Vec<serde_json::Value> =
        serde_json::from_str(include_str!("../../golden.json")).unwrap();
    for query in entries.iter().filter_map(|entry| entry["query"].as_str()) {
        for (caret, _) in query.char_indices() {
            let typed = &query[..caret];
            let mut end = 0;
            for token in describe(typed, Some(caret)).tokens {
                let range = token.start..token.end;
                assert!(end <= range.start && typed.get(range.clone()).is_some(), "{typed}");
                end = range.end;
            }
        }
    }
}
