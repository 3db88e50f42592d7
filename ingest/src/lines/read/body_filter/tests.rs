//! Holds the law that the filter lets a body pass for each word and each id of its records.

use std::collections::BTreeSet;
use std::path::Path;

use needle_storage::model::{RecordsView, Signal, words_lowercase};
use needle_storage::predicate::{Comparison, Field, IdKind, for_each_text};

use super::*;
use crate::lines::split::charset::text_of;
use crate::lines::tests::{log_files, logs_of, outcome, request};
use crate::parse_warnings::ParseWarnings;

fn word(word: &str) -> Predicate {
    Predicate::Text(TextTest::Word(word.to_owned()))
}

fn id(text: &str) -> Predicate {
    Predicate::Id(IdTest::of(IdKind::Any, text).unwrap())
}

fn passes(predicate: &Predicate, body: &str) -> bool {
    BodyFilter::of(predicate).unwrap().may_match(body.as_bytes())
}

/// Returns the number of filters that were tried.
fn assert_law(folder: &Path, words_max: usize) -> usize {
    let mut tried = 0;
    for path in log_files(folder).iter().filter(|path| !path.ends_with("expected.json")) {
        let posted = request(&std::fs::read(path).unwrap());
        let body = text_of(&posted, &ParseWarnings::default()).unwrap();
        let read = outcome(&posted.body);
        let view = RecordsView::new(Signal::Logs, &read.decoded.records);
        let mut words = BTreeSet::new();
        for row in 0..view.len() {
            for_each_text(&view, row, |text| {
                words_lowercase(text, |word| _ = words.insert(word.to_owned()));
            });
        }

        // A word that stands in the body as it is needs no filter to show that it passes.
        let written = body.to_ascii_lowercase();
        words.retain(|word| !written.contains(word));
        let mut ids = BTreeSet::new();
        for log in logs_of(&read) {
            ids.extend(log.common.request_ids);
            ids.extend(log.common.trace_id.map(|id| id.to_string()));
            ids.extend(log.common.span_id.map(|id| id.to_string()));
        }
        let of_ids = ids.iter().take(words_max).filter_map(|text| IdTest::of(IdKind::Any, text));
        let of_words = words.iter().take(words_max).map(|it| word(it));
        for predicate in of_words.chain(of_ids.map(Predicate::Id)) {
            let Some(filter) = BodyFilter::of(&predicate) else { continue };
            assert!(filter.may_match(body.as_bytes()), "{}: {predicate:?}", path.display());
            tried += 1;
        }
    }
    tried
}

#[test]
fn each_sample_passes_for_its_words_and_ids() {
    assert!(assert_law(Path::new("../tests/samples/log_forms"), usize::MAX) > 20);
}

#[test]
#[ignore = "needs public data"]
fn each_public_log_passes_for_its_words_and_ids() {
    let data = needle_test_support::public_data("");
    let tried = ["log_forms", "lnav_logs"].map(|folder| assert_law(&data.join(folder), 200));
    assert!(tried.iter().sum::<usize>() > 20, "{tried:?}");
}

#[test]
fn no_code_and_no_cut_hides_a_word() {
    for body in [
        "a SINKING ship",
        r#"{"msg":"sin\u006bing"}"#,
        r#"{"log":"{\"msg\":\"sin\\u006bing\"}\n","stream":"stdout"}"#,
        "sin\u{1b}[1mking",
        r#"msg="sin\x1b[1mking""#,
        "sin#033[1mking",
        "sin\u{212a}ing",
        "2026-12-18T01:12:03Z stdout P sin\n2026-12-18T01:12:03Z stdout F king",
        "{\"log\":\"sin\",\"stream\":\"stdout\"}\n{\"log\":\"king\\n\",\"stream\":\"stdout\"}",
        "{\"log\":\"sin\",\"_p\":\"P\"}\n{\"log\":\"king\",\"_p\":\"F\"}",
    ] {
        assert!(passes(&word("sinking"), body), "{body}");
    }
    for body in ["sin king", r#"{"log":"Z\u00fcrich\n","stream":"stdout"}"#, "\u{1b}[1mZürich"] {
        assert!(!passes(&word("sinking"), body), "{body}");
    }
}

#[test]
fn an_id_passes_in_each_spelling() {
    let spellings = [
        "4bf92f3577b34da6a3ce929d0e0e4736",
        "4BF92F35-77B3-4DA6-A3CE-929D0E0E4736",
        "1-4bf92f35-77b34da6a3ce929d0e0e4736",
        "a3ce929d0e0e4736",
        &0xa3ce_929d_0e0e_4736_u64.to_string(),
        &0x4bf9_2f35_77b3_4da6_a3ce_929d_0e0e_4736_u128.to_string(),
    ];
    for asked in spellings {
        for written in spellings {
            assert!(passes(&id(asked), &format!("trace_id={written} done")), "{asked} {written}");
        }
        assert!(!passes(
            &id(asked),
            "1798000000123456789 trace_id=0af7651916cd43dd8448eb211c80319c"
        ));
    }
}

#[test]
fn a_filter_covers_those_with_longer_texts() {
    let covers = |one: &Predicate, other: &Predicate| {
        BodyFilter::of(one).unwrap().covers(&BodyFilter::of(other).unwrap())
    };
    let text = "4bf92f3577b34da6a3ce929d0e0e4736";
    assert!(covers(&id(text), &word(text)) && !covers(&word(text), &id(text)));
    assert!(!covers(&id(text), &Predicate::Or(vec![id(text), id("req-7f3a9c1e")])));
}

#[test]
fn only_a_query_that_needs_a_text_has_a_filter() {
    let not = |inner| Predicate::Not(Box::new(inner));
    let compare = |field, text| Predicate::compare(field, Comparison::Equal, text);
    for predicate in [
        Predicate::All,
        word("ab"),
        not(word("timeout")),
        Predicate::Or(vec![word("timeout"), compare(Field::Severity, "error")]),
    ] {
        assert!(BodyFilter::of(&predicate).is_none(), "{predicate:?}");
    }
    let either = Predicate::Or(vec![word("timeout"), word("refused")]);
    let narrowed =
        Predicate::And(vec![either, not(word("retry")), compare(Field::Severity, "error")]);
    assert!(passes(&narrowed, "refused") && !passes(&narrowed, "retry"));
}
