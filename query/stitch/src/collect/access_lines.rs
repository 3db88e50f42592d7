//! Selects access lines in storage, by the attributes that [`super::AccessLine`] reads.

use needle_model::Signal;
use needle_model::conventions::{METHOD, PATH, REQUEST_LINE, STATUS};
use needle_model::predicate::{Comparison, Field, FieldTest, Literal, Predicate, Wildcard};

use super::access_line::{CLUSTER, OF_ERROR_LOG};

/// All access lines.
pub fn all() -> Predicate {
    // The line of an HTTP client has a whole URL.
    let in_parts =
        Predicate::And(vec![on(METHOD.keys(), FieldTest::Exists), like(PATH.keys(), "/*")]);
    Predicate::And(vec![
        Predicate::Signal(Signal::Logs),
        status(Comparison::Less, 600),
        Predicate::Or(vec![in_parts, like(REQUEST_LINE.keys(), "* /*")]),
        Predicate::Not(Box::new(on(OF_ERROR_LOG, FieldTest::Exists))),
    ])
}

/// All but those that a proxy of Istio writes for a call to another service.
pub fn inbound() -> Predicate {
    let outbound = ["outbound|*", "PassthroughCluster*", "BlackHoleCluster*"];
    let outbound = Predicate::Or(outbound.map(|pattern| like(CLUSTER, pattern)).into());
    Predicate::And(vec![all(), Predicate::Not(Box::new(outbound))])
}

/// The records with a status of 4xx or 5xx.
pub fn refused() -> Predicate {
    // The outliers of a shard answer a test of a single key.
    let test = FieldTest::Compare(Comparison::GreaterOrEqual, Literal::of("400"));
    let is_high = Predicate::Or(STATUS.keys().map(|key| on([key], test.clone())).collect());
    Predicate::And(vec![is_high, status(Comparison::Less, 600)])
}

fn status(comparison: Comparison, code: i64) -> Predicate {
    on(STATUS.keys(), FieldTest::Compare(comparison, Literal::of(&code.to_string())))
}

fn like(keys: impl IntoIterator<Item = &'static str>, pattern: &str) -> Predicate {
    on(keys, FieldTest::Wildcard(Wildcard::new(pattern)))
}

fn on(keys: impl IntoIterator<Item = &'static str>, test: FieldTest) -> Predicate {
    let field = Field::Attribute(keys.into_iter().map(str::to_owned).collect());
    Predicate::Field { field, test }
}
