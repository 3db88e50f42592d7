//! Generates records, conditions and retentions, and decides without the server what they select.

use serde_json::{Value, json};

use crate::random::Random;

pub(super) const TENANTS: [&str; 2] = ["default", "legal"];
pub(super) const DAY_NS: i64 = 86_400_000_000_000;
const SERVICES: [&str; 4] = ["audit-api", "audit-db", "shop", "pay"];
const ADDRESSES: [&str; 4] =
    ["lee@example.com", "ann.lee@example.com", "lee@example.com.au", "kim@example.com"];
/// A negative age comes from a wrong clock. No age is near a duration or an end of a range.
const AGES_DAYS: [i64; 8] = [-365, -5, 0, 2, 5, 20, 40, 400];
const DURATIONS_DAYS: [i64; 5] = [1, 3, 10, 30, FOREVER];
const FOREVER: i64 = i64::MAX;
const REQUESTS: u64 = 6;

#[derive(Clone, Debug)]
pub(super) struct Line {
    pub(super) tenant: &'static str,
    pub(super) sender: &'static str,
    pub(super) service: &'static str,
    pub(super) address: &'static str,
    pub(super) age_days: i64,
    request: u64,
}

impl Line {
    pub(super) fn random(random: &mut Random) -> Line {
        let sender = *random.pick(&SERVICES);
        Line {
            tenant: random.pick::<&str>(&TENANTS),
            sender,
            service: if random.happens(0.3) { random.pick::<&str>(&SERVICES) } else { sender },
            address: random.pick::<&str>(&ADDRESSES),
            age_days: *random.pick(&AGES_DAYS),
            request: random.below(REQUESTS),
        }
    }

    pub(super) fn json(&self, number: u64, now_ns: i64) -> Value {
        json!({"time": now_ns - self.age_days * DAY_NS, "service": self.service, "n": number,
            "msg": format!("mail sent to {}.", self.address),
            "request_id": format!("order-000{}", self.request)})
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Condition {
    Id(u64),
    /// The phrase `"lee@example.com"`, only as a whole address or also within one.
    Phrase {
        is_whole: bool,
    },
    Origin(&'static str),
    Mention(&'static str),
}

#[derive(Debug)]
pub(super) struct Deletion {
    pub(super) tenant: &'static str,
    pub(super) condition: Condition,
    since_days: Option<i64>,
    until_days: Option<i64>,
}

impl Deletion {
    /// One deletion of each kind.
    pub(super) fn random(random: &mut Random) -> [Deletion; 4] {
        let conditions = [
            Condition::Id(random.below(REQUESTS)),
            Condition::Origin(random.pick::<&str>(&SERVICES)),
            Condition::Mention(random.pick::<&str>(&SERVICES)),
            Condition::Phrase { is_whole: random.happens(0.5) },
        ];
        conditions.map(|condition| {
            let has_range = !matches!(condition, Condition::Id(_));
            Deletion {
                tenant: random.pick::<&str>(&TENANTS),
                condition,
                since_days: random.pick(&[None, Some(3), Some(30)]).filter(|_| has_range),
                until_days: random.pick(&[None, Some(-1), Some(1)]).filter(|_| has_range),
            }
        })
    }

    /// Its route with all parameters.
    pub(super) fn path(&self, now_ns: i64) -> String {
        let mut parameters = vec![match self.condition {
            Condition::Id(request) => format!("id=order-000{request}"),
            Condition::Phrase { is_whole } => {
                let word_match = if is_whole { "whole" } else { "part" };
                format!("q=*:%22lee@example.com%22&match={word_match}")
            }
            Condition::Origin(name) => format!("q=service:{name}&by=origin"),
            Condition::Mention(name) => format!("q=service:{name}&by=mention"),
        }];
        for (name, days) in [("start", self.since_days), ("end", self.until_days)] {
            if let Some(days) = days {
                parameters.push(format!("{name}={}", now_ns - days * DAY_NS));
            }
        }
        format!("/api/v1/records?{}", parameters.join("&"))
    }

    /// Whether a line is of its tenant and in its time range.
    pub(super) fn covers(&self, line: &Line) -> bool {
        line.tenant == self.tenant
            && self.since_days.is_none_or(|days| line.age_days < days)
            && self.until_days.is_none_or(|days| line.age_days > days)
    }

    pub(super) fn selects(&self, line: &Line) -> bool {
        let matches = match self.condition {
            Condition::Id(request) => line.request == request,
            Condition::Phrase { is_whole: true } => line.address == "lee@example.com",
            Condition::Phrase { is_whole: false } => line.address.contains("lee@"),
            Condition::Origin(name) => line.sender == name,
            Condition::Mention(name) => line.service == name,
        };
        matches && self.covers(line)
    }
}

/// A retention, in days.
#[derive(Debug)]
pub(super) struct Rules {
    general: i64,
    of_legal: i64,
    of_audit: i64,
    of_audit_db: i64,
}

impl Rules {
    pub(super) const NONE: Rules =
        Rules { general: FOREVER, of_legal: FOREVER, of_audit: FOREVER, of_audit_db: FOREVER };

    pub(super) fn random(random: &mut Random) -> Rules {
        let mut days = || *random.pick(&DURATIONS_DAYS);
        Rules { general: days(), of_legal: days(), of_audit: days(), of_audit_db: days() }
    }

    pub(super) fn toml(&self) -> String {
        let logs = |days| match days {
            FOREVER => "logs = 'forever'".to_owned(),
            days => format!("logs = '{days}d'"),
        };
        format!(
            "[retention]\n{}\ntenants = [{{ tenant = 'legal', {} }}]\n\
             services = [{{ service = 'audit-*', {} }}, {{ service = 'audit-db', {} }}]",
            logs(self.general),
            logs(self.of_legal),
            logs(self.of_audit),
            logs(self.of_audit_db)
        )
    }

    pub(super) fn expire(&self, line: &Line) -> bool {
        let days = |name| match (name, line.tenant) {
            ("audit-db", _) => self.of_audit_db,
            ("audit-api", _) => self.of_audit,
            (_, "legal") => self.of_legal,
            _ => self.general,
        };
        line.age_days > days(line.service).max(days(line.sender))
    }
}
