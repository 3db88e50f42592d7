//! Finds the spans by which further instrumentations record a statement again.
//!
//! `opentelemetry-bootstrap` installs one instrumentation for SQLAlchemy and one for its driver.
//! The spans of a statement are siblings, or parent and only child, and lie within each other. They
//! may name the server differently. The outermost span counts, unless only inner ones have failed.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::ops::Range;

use needle_storage::model::{SpanId, UnixNanos};

/// A span is at most so much longer than the next inner one.
const OVERHEAD_NS_MAX: i64 = 50_000_000;
/// The outer span is sought among so many that began last.
const CANDIDATES_MAX: usize = 32;

/// The span of a call to a database.
pub(crate) struct Statement<G, S> {
    /// Equal for the spans of one trace and one service that may have the same statement.
    pub(crate) group: G,
    /// Its instrumentation.
    pub(crate) scope: S,
    pub(crate) id: SpanId,
    pub(crate) parent: Option<SpanId>,
    pub(crate) has_failed: bool,
    pub(crate) time: Range<UnixNanos>,
    pub(crate) number: usize,
}

/// The numbers of the spans that record one statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Recordings {
    /// The outermost first. There are at least two.
    pub(crate) spans: Vec<usize>,
    /// The one of them that counts.
    pub(crate) counted: usize,
}

impl Recordings {
    /// The spans that do not count.
    pub(crate) fn duplicates(&self) -> impl Iterator<Item = usize> {
        self.spans.iter().copied().filter(|span| *span != self.counted)
    }
}

/// The product in the name of a target, in one spelling. The pairs are values of `db.system` and of
/// `db.system.name` in OpenTelemetry's registry, and two that drivers mix up.
pub(crate) fn product_of(target: &str) -> &str {
    match target.split(' ').next().unwrap_or_default() {
        "postgres" => "postgresql",
        "mariadb" => "mysql",
        "mssql" => "microsoft.sql_server",
        "oracle" => "oracle.db",
        "db2" => "ibm.db2",
        other => other,
    }
}

/// Spans of different instrumentations, each within the one before.
struct Chain<'s, G, S> {
    outermost: &'s Statement<G, S>,
    inner: Vec<&'s Statement<G, S>>,
}

impl<'s, G, S: PartialEq> Chain<'s, G, S> {
    fn spans(&self) -> impl Iterator<Item = &'s Statement<G, S>> {
        std::iter::once(self.outermost).chain(self.inner.iter().copied())
    }

    fn innermost(&self) -> &'s Statement<G, S> {
        self.inner.last().unwrap_or(&self.outermost)
    }

    /// Whether other instrumentations have recorded `inner`, about as long as this one.
    fn may_repeat(&self, inner: &Self) -> bool {
        let length = |it: &Statement<G, S>| it.time.end.since(it.time.start);
        let overhead_ns = length(self.innermost()).saturating_sub(length(inner.outermost));
        let is_new = |span: &Statement<G, S>| self.spans().all(|own| own.scope != span.scope);
        overhead_ns <= OVERHEAD_NS_MAX && inner.spans().all(is_new)
    }

    fn recordings(&self) -> Recordings {
        let counted = self.spans().find(|span| span.has_failed).unwrap_or(self.outermost);
        Recordings { spans: self.spans().map(|it| it.number).collect(), counted: counted.number }
    }
}

/// Finds the statements that have several spans. A span is in at most one.
pub(crate) fn duplicates<G: Ord + Copy, S: Ord + Copy>(
    statements: &[Statement<G, S>],
) -> Vec<Recordings> {
    let mut found = Vec::new();
    if statements.windows(2).all(|pair| pair[0].scope == pair[1].scope) {
        return found;
    }
    let mut sorted = Vec::from_iter(statements);
    sorted.sort_by_key(|it| (it.group, it.parent, it.time.start, Reverse(it.time.end), it.scope));
    for group in sorted.chunk_by(|one, other| one.group == other.group).filter(|it| it.len() > 1) {
        let families = group.chunk_by(|one, other| one.parent == other.parent);
        let chains = join_parents(families.map(join_siblings).collect());
        found.extend(chains.iter().filter(|it| !it.inner.is_empty()).map(Chain::recordings));
    }
    found
}

/// Joins each statement to a sibling that encloses it. They are ordered by their start.
fn join_siblings<'s, G, S: PartialEq>(siblings: &[&'s Statement<G, S>]) -> Vec<Chain<'s, G, S>> {
    let mut chains: Vec<Chain<'s, G, S>> = Vec::new();
    for span in siblings {
        let own = Chain { outermost: span, inner: Vec::new() };
        let end = |chain: &Chain<'s, G, S>| chain.innermost().time.end;
        let last = chains.iter_mut().rev().take(CANDIDATES_MAX);
        let enclosing = last.filter(|chain| end(chain) >= span.time.end && chain.may_repeat(&own));
        // The one that ends first leaves the others for later statements.
        match enclosing.min_by_key(|chain| end(chain)) {
            Some(chain) => chain.inner.push(span),
            None => chains.push(own),
        }
    }
    chains
}

/// Joins each chain without siblings to the chain of its parent.
fn join_parents<'s, G, S: PartialEq>(families: Vec<Vec<Chain<'s, G, S>>>) -> Vec<Chain<'s, G, S>> {
    let mut chains = Vec::new();
    let mut only_children = Vec::new();
    for family in families {
        only_children.extend((family.len() == 1).then_some(chains.len()));
        chains.extend(family.into_iter().map(Some));
    }
    let mut chain_of: HashMap<SpanId, usize, ahash::RandomState> = HashMap::default();
    for (at, chain) in chains.iter().flatten().enumerate() {
        chain_of.extend(chain.spans().map(|span| (span.id, at)));
    }
    for at in only_children {
        let child = chains[at].take().expect("only this step takes it");
        let parent = child.outermost.parent.and_then(|id| chain_of.get(&id).copied());
        match parent.and_then(|it| Some((it, chains[it].as_mut()?))) {
            Some((number, outer)) if outer.may_repeat(&child) => {
                chain_of.extend(child.spans().map(|span| (span.id, number)));
                outer.inner.extend(child.spans());
            }
            _ => chains[at] = Some(child),
        }
    }
    chains.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The statements among spans with a scope, the number of a parent, a start and an end.
    fn statements(spans: &[(char, Option<u8>, u64, u64)]) -> Vec<Vec<usize>> {
        let all = spans.iter().enumerate().map(|(number, &(scope, parent, start, end))| {
            let time = UnixNanos(start * 1_000_000)..UnixNanos(end * 1_000_000);
            let id = SpanId([number as u8; 8]);
            let parent = parent.map(|parent| SpanId([parent; 8]));
            Statement { group: (), scope, id, parent, has_failed: false, time, number }
        });
        duplicates(&Vec::from_iter(all)).into_iter().map(|it| it.spans).collect()
    }

    #[test]
    fn a_span_is_the_duplicate_of_at_most_one_that_is_about_as_long() {
        let parallel =
            [('a', None, 0, 10), ('a', None, 1, 6), ('b', None, 2, 5), ('b', None, 3, 9)];
        assert_eq!(statements(&parallel), [[0, 3], [1, 2]]);
        assert_eq!(
            statements(&[('a', None, 0, 9), ('b', None, 1, 3), ('b', None, 4, 8)]),
            [[0, 1]]
        );
        for apart in [('a', None, 1, 199), ('b', None, 1, 5), ('b', None, 190, 380)] {
            assert!(statements(&[('a', None, 0, 200), apart]).is_empty(), "{apart:?}");
        }
    }

    #[test]
    fn three_instrumentations_record_one_statement_however_their_spans_are_nested() {
        for [second, third] in [[None; 2], [Some(0), Some(1)], [Some(0); 2], [None, Some(1)]] {
            let spans = [('a', None, 0, 10), ('b', second, 1, 9), ('c', third, 2, 8)];
            assert_eq!(statements(&spans), [[0, 1, 2]], "{spans:?}");
        }
    }
}
