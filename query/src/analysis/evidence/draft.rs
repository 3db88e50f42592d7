//! Defines the draft of a query: the records that it has to find, and conditions to choose from.

use super::conditions::one_of;
use crate::analysis::causes::{Call, Finding, Name, RecordKey, Timeline, Visit};
use crate::analysis::scope::as_condition;
use crate::language::Query;
use crate::response::CauseComparison;

/// The kinds of records. A service may record one failure in several of them.
const KINDS: [&str; 6] = ["server", "consumer", "client", "producer", "internal", "log"];

pub(super) struct Draft<'f> {
    /// The finding that says when the symptom lasted, and what its baseline is.
    pub(super) finding: &'f Finding,
    pub(super) wanted: Vec<Wanted>,
    /// The condition for their services.
    pub(super) services: String,
    /// The condition that shows the symptom in a single record.
    pub(super) symptom: Option<String>,
    /// Each is used only if all wanted records match it. Earlier ones are preferred.
    pub(super) candidates: Vec<Candidate>,
    pub(super) relations: Relations,
    /// The relation that finds the culprit, for records that do not name it themselves.
    pub(super) party_test: Option<String>,
}

/// A record that a query has to find.
#[derive(Clone, Copy)]
pub(super) struct Wanted {
    /// The number of its request.
    pub(super) request: u32,
    pub(super) record: RecordKey,
    pub(super) service: Name,
    pub(super) duration_ns: i64,
    /// Whether it matches the query of the client.
    pub(super) is_match: bool,
}

pub(super) struct Candidate {
    pub(super) condition: String,
    pub(super) role: Role,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// It names the operation or the call that the sentence is about.
    Subject,
    /// It names the culprit.
    Party,
    /// It tells like records from others. The query has it only if it leaves some out.
    Series,
    /// It tells one error from others. The query has it only if it leaves some out.
    Message,
}

/// The tests that need the journey of a record.
#[derive(Clone, Default)]
pub(super) struct Relations {
    /// The assignments that the tests read.
    pub(super) fields: Vec<String>,
    pub(super) tests: Vec<String>,
}

impl Wanted {
    pub(super) fn of_visit(request: u32, visit: &Visit) -> Wanted {
        let Visit { record, service, duration_ns, is_match, .. } = *visit;
        Wanted { request, record, service, duration_ns, is_match }
    }

    pub(super) fn of_call(request: u32, call: &Call) -> Wanted {
        let Call { record, service, duration_ns, is_match, .. } = *call;
        Wanted { request, record, service, duration_ns, is_match }
    }
}

impl<'f> Draft<'f> {
    pub(super) fn new(timeline: &Timeline, finding: &'f Finding, wanted: Vec<Wanted>) -> Draft<'f> {
        let names = wanted.iter().map(|it| it.service);
        let names = names.chain(wanted.is_empty().then_some(finding.service));
        let services = one_of("service", names.map(|name| timeline.names.text(name)));
        Draft {
            finding,
            wanted,
            services,
            symptom: None,
            candidates: Vec::new(),
            relations: Relations::default(),
            party_test: None,
        }
    }

    pub(super) fn offer(&mut self, role: Role, conditions: impl IntoIterator<Item = String>) {
        let conditions = conditions.into_iter().filter(|condition| !condition.is_empty());
        self.candidates.extend(conditions.map(|condition| Candidate { condition, role }));
    }

    pub(super) fn offer_kinds(&mut self) {
        self.offer(Role::Series, KINDS.map(|kind| format!("kind:{kind}")));
    }

    /// Whether the query of the client matches the wanted records. It selects requests, and may
    /// match only other records of them, such as the span of the caller that names the user.
    pub(super) fn is_in_scope(&self) -> bool {
        self.wanted.iter().all(|wanted| wanted.is_match)
    }

    /// The conditions on single records, with some of the candidates.
    pub(super) fn conditions(&self, chosen: &[&Candidate]) -> Vec<String> {
        let of = |is_message: bool| {
            let own = chosen.iter().filter(move |it| (it.role == Role::Message) == is_message);
            own.map(|it| &it.condition)
        };
        let all = [&self.services].into_iter().chain(of(false)).chain(&self.symptom);
        all.chain(of(true)).cloned().collect()
    }

    /// The relations that go with some of the candidates.
    pub(super) fn relations(&self, chosen: &[&Candidate]) -> Relations {
        let lacks_party = chosen.iter().all(|it| it.role != Role::Party);
        let mut relations = self.relations.clone();
        relations.tests.extend(self.party_test.clone().filter(|_| lacks_party));
        relations
    }

    /// The query with some conditions and relations, within the query of the client.
    pub(super) fn query(
        &self,
        conditions: &[String],
        relations: &Relations,
        scope: Option<&Query>,
    ) -> String {
        let step = |name: &str, parts: &[String], separator: &str| match parts {
            [] => String::new(),
            _ => format!(" | {name} {}", parts.join(separator)),
        };
        let steps = step("set", &relations.fields, ", ") + &step("where", &relations.tests, " ");
        let all = conditions.join(" ") + &steps;
        let Some(scope) = scope else { return all };
        if self.is_in_scope() {
            let own = Vec::from_iter(conditions.iter().filter(|it| *it != scope.text()).cloned());
            Query::parse(&(own.join(" ") + &steps)).map_or(all, |own| own.text_within(scope))
        } else if let Some(condition) = as_condition(scope) {
            format!("{all} | where journey({condition})")
        } else {
            // A relation takes no steps. The other way round, the query finds the same requests.
            let tests = if relations.fields.is_empty() { &relations.tests[..] } else { &[] };
            format!("{} | where journey({})", scope.text(), [conditions, tests].concat().join(" "))
        }
    }

    /// The wanted records among those that could have had the symptom. `valid` has all candidates
    /// that they match.
    pub(super) fn comparison(
        &self,
        chosen: &[&Candidate],
        valid: &[&Candidate],
        scope: Option<&Query>,
    ) -> Option<CauseComparison> {
        let mut symptom = self.symptom.as_deref().filter(|_| !self.finding.shown.bad.is_empty())?;
        let query = match scope {
            None => String::new(),
            Some(scope) if self.is_in_scope() => scope.text().to_owned(),
            Some(scope) => format!("{} | where journey({})", self.services, as_condition(scope)?),
        };
        let is_kind = |condition: &&str| condition.starts_with("kind:");
        let mut kind = valid.iter().map(|it| it.condition.as_str()).find(is_kind);
        if kind == Some("kind:server") && symptom == "status:error" {
            kind = Some("is:request");
            symptom = "is:failed";
        }
        let with = |role| chosen.iter().filter(move |it| it.role == role).map(|it| &*it.condition);
        let series = with(Role::Subject).chain(with(Role::Series)).filter(|it| !is_kind(it));
        let of = Vec::from_iter([&*self.services].into_iter().chain(series).chain(kind)).join(" ");
        let pick = Vec::from_iter([symptom].into_iter().chain(with(Role::Message))).join(" ");
        Some(CauseComparison { query, of, pick })
    }
}
