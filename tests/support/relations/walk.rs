//! Answers a query by walking the journeys that the server returns one by one.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde_json::{Value, json};

use super::queries::{Condition, End, Query, Relation, Step};
use super::records::{Record, Shop};
use crate::harness::try_get;

struct Journey {
    /// The answer of the server.
    answer: Value,
    /// The parent of each node.
    parents: Vec<Option<usize>>,
    /// The node of each record.
    nodes: BTreeMap<usize, usize>,
}

impl Journey {
    fn read(url: &str, id: &str) -> Journey {
        let answer = try_get(&format!("{url}/api/v1/journey/{id}"), &[]).unwrap().expect(200);
        let all = answer["nodes"].as_array().unwrap();
        let parent =
            |node: &Value| all.iter().position(|it| it["node_id"] == node["parent_node_id"]);
        let mut nodes = BTreeMap::new();
        for (at, node) in all.iter().enumerate() {
            let records = node["logs"].as_array().unwrap().iter().chain([&node["span"]]);
            let numbers = records.filter_map(|record| record["attributes"]["n"].as_u64());
            nodes.extend(numbers.map(|n| (n as usize, at)));
        }
        Journey { parents: all.iter().map(parent).collect(), nodes, answer }
    }

    fn is_above(&self, upper: usize, node: usize) -> bool {
        std::iter::successors(self.parents[node], |at| self.parents[*at]).any(|at| at == upper)
    }
}

pub(super) struct Walker<'a> {
    records: &'a [Record],
    journeys: HashMap<&'a String, Journey>,
    url: &'a str,
}

/// A record and its field `w`.
type Row = (usize, Option<i64>);

impl<'a> Walker<'a> {
    pub(super) fn new(url: &'a str, shop: &'a Shop) -> Walker<'a> {
        let ids: BTreeSet<&String> = shop.records.iter().filter_map(Record::opening_id).collect();
        let journeys = ids.into_iter().map(|id| (id, Journey::read(url, id))).collect();
        Walker { records: &shop.records, journeys, url }
    }

    fn journey(&self, n: usize) -> Option<&Journey> {
        self.records[n].opening_id().map(|id| &self.journeys[id])
    }

    fn in_range(&self, query: &Query) -> impl Iterator<Item = usize> {
        let (start, end) = query.range.unwrap_or((0, u64::MAX));
        (0..self.records.len()).filter(move |n| (start..end).contains(&self.records[*n].ms))
    }

    fn related(&self, query: &Query, n: usize, name: &str) -> Vec<usize> {
        let record = &self.records[n];
        if name == "same" {
            let is_same =
                |m: &usize| record.order.is_some() && self.records[*m].order == record.order;
            return self.in_range(query).filter(is_same).collect();
        }
        let Some(journey) = self.journey(n) else { return Vec::new() };
        let (own, parents) = (journey.nodes[&n], &journey.parents);
        let is_related = |m: usize, node: usize| match name {
            "journey" => true,
            "earlier" => self.records[m].ms < record.ms,
            "later" => self.records[m].ms > record.ms,
            "node" => node == own,
            "parent" => parents[own] == Some(node),
            "ancestor" => journey.is_above(node, own),
            "child" => parents[node] == Some(own),
            "descendant" => journey.is_above(own, node),
            _ => node != own && parents[own].is_some() && parents[node] == parents[own],
        };
        journey.nodes.iter().filter(|(m, node)| is_related(**m, **node)).map(|(m, _)| *m).collect()
    }

    fn value(&self, query: &Query, n: usize, relation: &Relation, function: &str) -> Option<i64> {
        let mut matching = self.related(query, n, relation.name);
        matching.retain(|m| self.holds(query, *m, &relation.condition));
        let values = matching.iter().filter_map(|m| self.records[*m].v);
        match function {
            "count" => Some(matching.len() as i64),
            "distinct" => Some(values.collect::<BTreeSet<_>>().len() as i64),
            "sum" => values.reduce(|sum, value| sum + value),
            "min" => values.min(),
            _ => values.max(),
        }
    }

    fn holds(&self, query: &Query, n: usize, condition: &Condition) -> bool {
        let (record, holds) = (&self.records[n], |inner| self.holds(query, n, inner));
        match condition {
            Condition::Tag(tag) => record.tag == *tag,
            Condition::Service(service) => record.service == *service,
            Condition::IsSpan => record.is_span(),
            Condition::Above(bound) => record.v > Some(*bound),
            Condition::Not(inner) => !holds(inner),
            Condition::And(both) => both.iter().all(holds),
            Condition::Or(both) => both.iter().any(holds),
            Condition::Any(relation) => self.value(query, n, relation, "count") > Some(0),
            Condition::Exceeds(relation, function, bound) => {
                self.value(query, n, relation, function) > Some(*bound)
            }
        }
    }

    /// What a step makes of a row. `kept` counts the rows of each service so far.
    fn step(&self, query: &Query, step: &Step, (n, w): Row, kept: &mut usize) -> Option<Row> {
        *kept += 1;
        let self_time = || {
            let journey = self.journey(n).filter(|_| self.records[n].is_span())?;
            journey.answer["nodes"][journey.nodes[&n]]["self_time_ns"].as_i64()
        };
        match step {
            Step::Where(condition) => self.holds(query, n, condition).then_some((n, w)),
            Step::Set(relation, function) => Some((n, self.value(query, n, relation, function))),
            Step::SetSelfTime => Some((n, self_time())),
            Step::AddV => Some((n, self.records[n].v.map(|v| w.unwrap_or(0) + v * 2))),
            Step::Above(bound) => (w > Some(*bound)).then_some((n, w)),
            Step::Limit(count) => (*kept <= *count).then_some((n, w)),
        }
    }

    pub(super) fn answer(&self, query: &Query) -> Vec<Value> {
        let matches = |n: &usize| query.filter.iter().all(|filter| self.holds(query, *n, filter));
        let mut rows: Vec<Row> = self.in_range(query).filter(matches).map(|n| (n, None)).collect();
        let service = |row: &Row| self.records[row.0].service;
        for step in &query.steps {
            let mut kept = HashMap::new();
            let apply = |row| self.step(query, step, row, kept.entry(service(&row)).or_default());
            rows = rows.into_iter().filter_map(apply).collect();
        }
        match query.end {
            End::Records | End::Fields => rows.iter().map(|row| json!(row)).collect(),
            End::ByService => {
                rows.sort_by_key(service);
                let groups = rows.chunk_by(|one, other| service(one) == service(other));
                let sum = |rows: &[Row]| rows.iter().filter_map(|row| row.1).reduce(|a, b| a + b);
                groups.map(|rows| json!([service(&rows[0]), rows.len(), sum(rows)])).collect()
            }
            End::Journeys => self.listed(&rows),
        }
    }

    /// The journeys of some records, as `/api/v1/journeys` lists them.
    fn listed(&self, rows: &[Row]) -> Vec<Value> {
        let parameters = [("limit", "1000")];
        let list = try_get(&format!("{}/api/v1/journeys", self.url), &parameters).unwrap();
        let list = list.expect(200)["journeys"].as_array().unwrap().clone();
        let has_row = |summary: &&Value| {
            let journey = &self.journeys[&summary["id"].as_str().unwrap().to_owned()];
            rows.iter().any(|(n, _)| journey.nodes.contains_key(n))
        };
        let row = |it: &Value| json!([it["root"], it["duration_ns"], it["spans"], it["logs"]]);
        list.iter().filter(has_row).map(row).collect()
    }
}
