use std::sync::Arc;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

use super::*;
use crate::predicate::{IdKind, IdTest, Literal, TextTest, Wildcard};
use crate::{
    CommonFields, Log, Record, Signal, Span, SpanEvent, SpanId, TraceId, Value, words_lowercase,
};

/// Spellings of one id, a trace with the same lower half, that half, and ids without a form.
const IDS: [&str; 9] = [
    "7d3f9a52-11c0-4f0e-5af7-183fb1d4cf5f",
    "7D3F9A5211C0AF0E5AF7183FB1D4CF5F",
    "02020202020202025af7183fb1d4cf5f",
    "00000000000000005af7183fb1d4cf5f",
    "5af7183fb1d4cf5f",
    "6554734444506566495",
    "order-7",
    "order-8",
    "4711",
];
const TEXTS: [&str; 12] = [
    "4711",
    "4711.0",
    "TRUE",
    "[4711]",
    "/cart",
    "/cart?id=7",
    "order-7",
    "order order-8 paid",
    "Order 7",
    "订单4711已取消",
    "单",
    "cafe\u{301} order-7",
];
const KEYS: [&str; 3] = ["id", "user", "user.id"];

fn any_value() -> impl Strategy<Value = Value> {
    let scalar = prop_oneof![
        4 => select(&TEXTS[..]).prop_map(|text| Value::String(text.to_owned())),
        2 => select(vec![Value::Int(4711), Value::Double(4711.0), Value::Bool(true), Value::Empty]),
    ];
    scalar.prop_recursive(2, 4, 2, |inner| {
        prop_oneof![
            vec(inner.clone(), 0..3).prop_map(Value::Array),
            inner.prop_map(|value| Value::Map(vec![("id".to_owned(), value)])),
        ]
    })
}

fn any_attributes() -> impl Strategy<Value = Vec<(String, Value)>> {
    let key = select(&KEYS[..]).prop_map(str::to_owned);
    proptest::collection::btree_map(key, any_value(), 0..3).prop_map(Vec::from_iter)
}

fn any_record(signal: Signal) -> impl Strategy<Value = Record> {
    let ids = (select(&IDS[..]), select(&IDS[..]), vec(select(&IDS[..]), 0..3));
    let texts = (select(&TEXTS[..]), select(&TEXTS[..]));
    let parts = (any_attributes(), any_attributes(), any_attributes());
    (ids, texts, parts).prop_map(move |((trace, span, requests), (service, text), parts)| {
        let common = CommonFields {
            trace_id: TraceId::from_hex(trace),
            span_id: SpanId::from_hex(span),
            request_ids: requests.into_iter().map(str::to_owned).collect(),
            service: service.to_owned(),
            attributes: parts.0,
            resource: Arc::new(parts.1),
            ..CommonFields::default()
        };
        if signal == Signal::Logs {
            let body = Some(Value::String(text.to_owned()));
            return Record::Log(Log { common, body, ..Log::default() });
        }
        let event = SpanEvent {
            time: common.time,
            name: "retry".to_owned(),
            attributes: parts.2,
            dropped_attributes_count: 0,
        };
        let span = Span { common, name: text.to_owned(), events: vec![event], ..Span::default() };
        Record::Span(Box::new(span))
    })
}

fn any_field_condition() -> impl Strategy<Value = Predicate> {
    let keys = || select(&KEYS[..]).prop_map(|key| vec![key.to_owned()]);
    let field = prop_oneof![
        3 => keys().prop_map(Field::Anywhere),
        1 => keys().prop_map(Field::Attribute),
        2 => select(vec![Field::Service, Field::Name, Field::Body]),
    ];
    let compared =
        |order| select(&TEXTS[..]).prop_map(move |it| FieldTest::Compare(order, Literal::of(it)));
    let test = prop_oneof![
        8 => compared(Comparison::Equal),
        2 => compared(Comparison::Equal).prop_map(|test| FieldTest::OfPath(Box::new(test))),
        1 => compared(Comparison::Less),
        1 => select(vec![FieldTest::Exists, FieldTest::Wildcard(Wildcard::new("order*"))]),
    ];
    (field, test).prop_map(|(field, test)| Predicate::Field { field, test })
}

fn any_alternative() -> impl Strategy<Value = Predicate> {
    let kinds = select(vec![IdKind::Any, IdKind::Trace, IdKind::Request, IdKind::Span]);
    let id = (kinds, select(&IDS[..]))
        .prop_map(|(kind, id)| Predicate::Id(IdTest::of(kind, id).unwrap_or_else(IdTest::nothing)));
    let words = || {
        select(&TEXTS[..]).prop_map(|text| {
            let mut words = Vec::new();
            words_lowercase(text, |word| words.push(word.to_owned()));
            if words.len() == 1 { TextTest::Word(words.remove(0)) } else { TextTest::Phrase(words) }
        })
    };
    let guard = select(vec![Predicate::Signal(Signal::Logs), lacks("id"), lacks("user")]);
    prop_oneof![
        4 => id,
        4 => any_field_condition(),
        2 => (any_field_condition(), guard).prop_map(|both| Predicate::And(vec![both.0, both.1])),
        2 => words().prop_map(Predicate::Text),
        1 => words().prop_map(Predicate::AnyValue),
        1 => Just(Predicate::Text(TextTest::Prefix("caf".to_owned()))),
    ]
}

fn lacks(key: &str) -> Predicate {
    let field = Field::Any(vec![key.to_owned()]);
    Predicate::Not(Box::new(Predicate::Field { field, test: FieldTest::Exists }))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1_000))]

    #[test]
    fn a_group_matches_what_one_of_its_tests_matches(
        records in select(&Signal::ALL[..]).prop_flat_map(|signal| vec(any_record(signal), 1..12)),
        alternatives in vec(any_alternative(), 1..9),
    ) {
        let batches = crate::record_batches(&records);
        let view = crate::RecordsView::new(batches[0].0, &batches[0].1);
        let rows = Vec::from_iter(0..view.len() as u32);
        let passes = |row: &u32| alternatives.iter().any(|it| it.matches(&view, *row as usize));
        let (matching, others): (Vec<u32>, Vec<u32>) = rows.iter().copied().partition(passes);

        let nested = alternatives.chunks(2).map(|pair| Predicate::Or(pair.to_vec()));
        prop_assert_eq!(Predicate::Or(nested.collect()).select(&view, &rows), matching);
        let negated = alternatives.iter().map(|it| Predicate::Not(Box::new(it.clone())));
        prop_assert_eq!(Predicate::And(negated.collect()).select(&view, &rows), others);
    }
}

#[test]
fn the_number_of_groups_does_not_grow_with_a_list() {
    let places = |number: u32| {
        let text = format!("order-{number}");
        let is = |field| Predicate::compare(field, Comparison::Equal, &text);
        Predicate::Or(vec![
            Predicate::Id(IdTest::of(IdKind::Any, &text).unwrap()),
            Predicate::Text(TextTest::Phrase(vec!["order".to_owned(), number.to_string()])),
            is(Field::Anywhere(vec!["id".to_owned()])),
            is(Field::Service),
            Predicate::And(vec![is(Field::Attribute(vec!["ref".to_owned()])), lacks("id")]),
        ])
    };
    let list = Predicate::Or((0..1_000).map(places).collect());
    assert_eq!(Vec::from_iter(group(&[&list]).iter().map(|it| it.tests.len())), [1_000; 5]);
}
