//! Generates queries with steps and relations, and writes them as text.

use std::fmt::{self, Display, Formatter};

use super::records::{SERVICES, TAGS};
use crate::random::Random;

const RELATIONS: [&str; 10] = [
    "journey",
    "earlier",
    "later",
    "node",
    "parent",
    "ancestor",
    "child",
    "descendant",
    "sibling",
    "same",
];
const FUNCTIONS: [&str; 5] = ["count", "sum", "min", "max", "distinct"];

pub(super) struct Query {
    pub(super) filter: Option<Condition>,
    pub(super) steps: Vec<Step>,
    pub(super) end: End,
    /// In milliseconds.
    pub(super) range: Option<(u64, u64)>,
}

pub(super) enum Condition {
    Tag(&'static str),
    Service(&'static str),
    IsSpan,
    /// `v` is greater.
    Above(i64),
    Not(Box<Condition>),
    And(Box<[Condition; 2]>),
    Or(Box<[Condition; 2]>),
    Any(Relation),
    /// A function over `v` of the related records is greater.
    Exceeds(Relation, &'static str, i64),
}

pub(super) struct Relation {
    pub(super) name: &'static str,
    pub(super) condition: Box<Condition>,
}

/// Steps write and read the field `w`.
pub(super) enum Step {
    Where(Condition),
    Set(Relation, &'static str),
    SetSelfTime,
    AddV,
    Above(i64),
    /// The first of each service by `n`.
    Limit(usize),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    Records,
    Fields,
    ByService,
    Journeys,
}

impl Query {
    pub(super) fn any(random: &mut Random) -> Query {
        let mut steps = Vec::new();
        let mut is_set = false;
        for _ in 0..random.between(1, 3) {
            let step = match random.below(10) {
                0 | 1 => Step::Set(Relation::any(random, 1), random.pick::<&str>(&FUNCTIONS)),
                2 if is_set => Step::AddV,
                3 if is_set => Step::Above(random.below(4) as i64),
                4 if !steps.is_empty() => Step::Limit(random.between(1, 20) as usize),
                _ => Step::Where(Condition::related(random, 2)),
            };
            is_set |= matches!(step, Step::Set(..));
            steps.push(step);
        }
        let end = *random.pick(&[End::Records, End::Fields, End::ByService, End::Journeys]);
        if !is_set && matches!(end, End::Fields | End::ByService) {
            steps.push(if end == End::Fields { Step::SetSelfTime } else { Step::AddV });
        }
        let filter = random.happens(0.6).then(|| Condition::any(random, 0));
        let range =
            random.happens(0.4).then(|| (random.below(8_000), random.between(9_000, 20_000)));
        Query { filter, steps, end, range }
    }
}

impl Relation {
    fn any(random: &mut Random, depth: u32) -> Relation {
        let name = *random.pick(&RELATIONS);
        Relation { name, condition: Box::new(Condition::any(random, depth)) }
    }
}

impl Condition {
    /// With at most `depth` relations within each other.
    fn any(random: &mut Random, depth: u32) -> Condition {
        match random.below(12) {
            0 => Condition::Not(Box::new(Condition::any(random, depth))),
            1 => Condition::And(Box::new([(); 2].map(|()| Condition::any(random, depth)))),
            2 => Condition::Or(Box::new([(); 2].map(|()| Condition::any(random, depth)))),
            3..=5 if depth > 0 => Condition::related(random, depth),
            3 | 6 | 7 => Condition::Tag(random.pick::<&str>(&TAGS)),
            4 | 8 | 9 => Condition::Service(random.pick::<&str>(&SERVICES)),
            5 | 10 => Condition::IsSpan,
            _ => Condition::Above(random.below(8) as i64),
        }
    }

    fn related(random: &mut Random, depth: u32) -> Condition {
        let relation = Relation::any(random, depth - 1);
        let own = if random.happens(0.3) {
            Condition::Exceeds(relation, random.pick::<&str>(&FUNCTIONS), random.below(4) as i64)
        } else {
            Condition::Any(relation)
        };
        match random.below(8) {
            0 | 1 => Condition::Not(Box::new(own)),
            2 => Condition::And(Box::new([own, Condition::any(random, depth)])),
            3 => Condition::Or(Box::new([Condition::any(random, depth), own])),
            _ => own,
        }
    }
}

impl Relation {
    fn text(&self, function: Option<&str>) -> String {
        let key = if self.name == "same" { "order, " } else { "" };
        let call = match function {
            Some("count") => " | count()".to_owned(),
            Some(function) => format!(" | {function}(v)"),
            None => String::new(),
        };
        format!("{}({key}{}{call})", self.name, self.condition)
    }
}

impl Display for Condition {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Condition::Tag(tag) => write!(f, "tag:{tag}"),
            Condition::Service(service) => write!(f, "service:{service}"),
            Condition::IsSpan => write!(f, "kind:span"),
            Condition::Above(bound) => write!(f, "v>{bound}"),
            Condition::Not(inner) if matches!(**inner, Condition::Any(_)) => write!(f, "-{inner}"),
            Condition::Not(inner) => write!(f, "NOT ({inner})"),
            Condition::And(both) => write!(f, "({} {})", both[0], both[1]),
            Condition::Or(both) => write!(f, "({} OR {})", both[0], both[1]),
            Condition::Any(relation) => f.write_str(&relation.text(None)),
            Condition::Exceeds(relation, function, bound) => {
                write!(f, "{} > {bound}", relation.text(Some(function)))
            }
        }
    }
}

impl Display for Query {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.filter.iter().try_for_each(|filter| write!(f, "{filter}"))?;
        for step in &self.steps {
            match step {
                Step::Where(condition) => write!(f, " | where {condition}"),
                Step::Set(relation, function) => {
                    write!(f, " | set w = {}", relation.text(Some(function)))
                }
                Step::SetSelfTime => write!(f, " | set w = self_time()"),
                Step::AddV => write!(f, " | set w = coalesce(w, 0) + v * 2"),
                Step::Above(bound) => write!(f, " | where w>{bound}"),
                Step::Limit(count) => write!(f, " | sort n | limit {count} by service"),
            }?;
        }
        f.write_str(match self.end {
            End::Records => "",
            End::Fields => " | fields n, w",
            End::ByService => " | count(), sum(w) by service",
            End::Journeys => " | journeys | fields root, duration, spans, logs",
        })
    }
}
