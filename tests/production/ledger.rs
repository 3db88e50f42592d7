//! Compares the stored records with the acknowledged ones.

use std::collections::HashSet;
use std::ops::Range;

use anyhow::Result;
use needle_test_support::oracle::Verdict;
use serde_json::Value;

use crate::client;
use crate::traffic::{CHAIN_LENGTH, Record, SENDERS, Traffic, numbers};

/// The records that a store must have.
#[derive(Clone)]
pub(crate) struct Ledger {
    pub(crate) traffic: Traffic,
    /// The chain and the number of each deleted request.
    pub(crate) deleted: HashSet<(u64, u64)>,
}

impl Ledger {
    /// Reads and checks all records of some seconds, whose batches must all be acknowledged.
    pub(crate) fn audit(&self, url: &str, seconds: &Range<u64>) -> Result<Verdict> {
        let agent = client::agent();
        let mut found = Vec::new();
        let mut cursor: Option<String> = None;
        loop {
            let request = agent
                .get(format!("{url}/api/v1/search?limit=5000"))
                .query_pairs(self.traffic.range(seconds))
                .query_pairs(cursor.map(|cursor| ("cursor", cursor)));
            let page = client::answer(request.call()?)?;
            let records = page["records"].as_array().unwrap();
            found.extend(records.iter().map(|record| identify(&self.traffic, record)));
            cursor = page["next_cursor"].as_str().map(str::to_owned);
            if cursor.is_none() {
                return Ok(self.judge(seconds, &found));
            }
        }
    }

    fn judge(&self, seconds: &Range<u64>, found: &[Option<Record>]) -> Verdict {
        let numbers = numbers(seconds);
        let mut verdict = Verdict { audited: found.len() as u64, ..Verdict::default() };
        let mut copies = vec![[0_u64; SENDERS as usize]; numbers.clone().count()];
        for record in found {
            match record {
                Some(it) if it.sender < SENDERS && numbers.contains(&it.number) => {
                    copies[(it.number - numbers.start) as usize][it.sender as usize] += 1;
                }
                Some(_) => verdict.invented += 1,
                None => verdict.altered += 1,
            }
        }
        for (number, by_sender) in numbers.zip(copies) {
            for (sender, copies) in (0..).zip(by_sender) {
                if self.deleted.contains(&(sender / CHAIN_LENGTH, number)) {
                    verdict.undeleted += copies;
                } else {
                    verdict.lost += u64::from(copies == 0);
                    verdict.duplicated += copies.saturating_sub(1);
                }
            }
        }
        verdict
    }
}

/// Finds the sent record for one of the API. Returns `None` if they differ.
pub(crate) fn identify(traffic: &Traffic, found: &Value) -> Option<Record> {
    let attributes = &found["attributes"];
    let number = |key: &str| attributes[key].as_str()?.get(1..)?.parse().ok();
    let sent = traffic.record(number("sender")?, number("number")?);
    let is_equal = found["service"] == sent.service()
        && found["timestamp"].as_str()?.parse().ok() == Some(sent.time)
        && found[if sent.is_span() { "name" } else { "body" }] == sent.text()
        && found["request_ids"][0] == sent.request.id
        && sent.attributes().iter().all(|(key, value)| attributes[key] == *value);
    is_equal.then_some(sent)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ledger_finds_each_kind_of_error() {
        let traffic = Traffic { seed: 1, start: jiff::Timestamp::UNIX_EPOCH };
        let mut ledger = Ledger { traffic, deleted: HashSet::new() };
        let sent = (0..SENDERS).flat_map(|sender| traffic.batch(sender, 7));
        let mut found = Vec::from_iter(sent.map(Some));
        assert!(ledger.judge(&(7..8), &found).is_good());

        found[0] = None;
        found[1] = Some(traffic.record(0, 72));
        found.push(Some(traffic.record(0, 80)));
        ledger.deleted.insert((3, 75));
        assert_eq!(
            ledger.judge(&(7..8), &found).to_string(),
            "2001 audited: 2 lost, 1 duplicated, 1 altered, 1 invented, 0 partial batches, \
             10 found after their deletion"
        );
    }
}
