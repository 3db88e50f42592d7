//! Audits, deletes and backs up records. One thread does all three, so the ledger is exact at each
//! audit and each backup.

use std::collections::HashSet;
use std::ops::Range;
use std::time::Duration;

use needle_test_support::oracle::Verdict;
use needle_test_support::random::Random;

use crate::client;
use crate::ledger::Ledger;
use crate::run::{Run, retention_s};
use crate::server::{Addresses, Installation};
use crate::traffic::{CHAIN_LENGTH, CHAINS, numbers};

/// The seconds of records in one audit.
const AUDIT_S: u64 = 5;
const DELETION_PERIOD_S: u64 = 60;
/// The time that the server gets beyond the retention, for its purge and a shard's period.
const EXPIRY_DELAY_S: u64 = 240;

pub(crate) struct Operator<'a> {
    run: &'a Run,
    installation: &'a Installation,
    random: Random,
    ledger: Ledger,
    /// The first second that is not audited yet.
    audited: u64,
    verdict: Verdict,
    backup: Option<Backup>,
}

/// What a backup must contain.
struct Backup {
    ledger: Ledger,
    seconds: Range<u64>,
}

impl<'a> Operator<'a> {
    pub(crate) fn new(run: &'a Run, installation: &'a Installation) -> Operator<'a> {
        Operator {
            run,
            installation,
            random: Random::of(run.traffic.seed, u64::MAX),
            ledger: Ledger { traffic: run.traffic, deleted: HashSet::new() },
            audited: 0,
            verdict: Verdict::default(),
            backup: None,
        }
    }

    /// Works until the end of the run. It audits each record late in its retention, after the
    /// flushes, merges and kills that could lose it.
    pub(crate) fn work(&mut self) -> Option<()> {
        let run = self.run;
        let audit_age_s = retention_s(run.seconds) * 3 / 4;
        let backups = [run.seconds * 2 / 5, run.seconds * 3 / 4];
        for second in run.every(AUDIT_S, Duration::ZERO) {
            self.audit_until(second.saturating_sub(audit_age_s).min(run.acknowledged_seconds()))?;
            let stored = self.audited..run.acknowledged_seconds();
            if second.is_multiple_of(DELETION_PERIOD_S) && !stored.is_empty() {
                self.delete(&stored, second.is_multiple_of(2 * DELETION_PERIOD_S))?;
            }
            if !stored.is_empty() {
                self.open_journey(&stored)?;
            }
            let is_now = |due: u64| due / AUDIT_S == second / AUDIT_S;
            if is_now(run.seconds / 4) {
                run.call("flush", |addresses| {
                    let url = format!("{}/api/v1/admin/flush?merge=true", addresses.http);
                    client::body(client::agent().post(url).send_empty()?)
                })?;
            }
            if backups.into_iter().any(is_now) {
                self.installation.run(&["backup", "--data", "data", "--update", "backup"]);
                run.report("made a backup");
                self.backup = Some(Backup { ledger: self.ledger.clone(), seconds: stored });
            }
        }
        Some(())
    }

    fn audit_until(&mut self, end: u64) -> Option<()> {
        for seconds in audits(self.audited..end) {
            let verdict = self.run.call("audit", |it| self.ledger.audit(&it.http, &seconds))?;
            if !verdict.is_good() {
                self.run.fault(&format!("seconds {seconds:?}: {verdict}"));
            }
            self.verdict.add(&verdict);
            self.audited = seconds.end;
        }
        Some(())
    }

    /// The chain and the number of a random request of some seconds.
    fn pick(&mut self, seconds: &Range<u64>) -> (u64, u64) {
        let numbers = numbers(seconds);
        (self.random.below(CHAINS), self.random.between(numbers.start, numbers.end - 1))
    }

    /// Checks that the journey of a request has the record of each protocol.
    fn open_journey(&mut self, seconds: &Range<u64>) -> Option<()> {
        let (chain, number) = self.pick(seconds);
        if self.ledger.deleted.contains(&(chain, number)) {
            return Some(());
        }
        let id = self.run.traffic.request(chain, number).id;
        let journey = self.run.timed("journey", |addresses| {
            let url = format!("{}/api/v1/journey/{id}", addresses.http);
            client::answer(client::agent().get(url).call()?)
        })?;
        let services = journey["services"].as_array().unwrap();
        let counts = services.iter().flat_map(|service| [&service["spans"], &service["logs"]]);
        let records: u64 = counts.map(|count| count.as_u64().unwrap()).sum();
        if records != CHAIN_LENGTH {
            self.run.fault(&format!("the journey of {id} has {records} records"));
        }
        Some(())
    }

    /// Deletes a request of some seconds by its id, or all those of its user by a query.
    fn delete(&mut self, seconds: &Range<u64>, is_by_user: bool) -> Option<()> {
        let traffic = self.run.traffic;
        let (chain, number) = self.pick(seconds);
        let request = traffic.request(chain, number);
        let mut parameters = Vec::new();
        if is_by_user {
            let all =
                numbers(seconds).flat_map(|number| (0..CHAINS).map(move |chain| (chain, number)));
            let own = all.filter(|&(chain, it)| traffic.request(chain, it).user == request.user);
            self.ledger.deleted.extend(own);
            parameters.push(("q", format!("customer:{}", request.user)));
            parameters.extend(traffic.range(seconds));
        } else {
            self.ledger.deleted.insert((chain, number));
            parameters.push(("id", request.id));
        }
        self.run.call("deletion", |addresses| {
            let request = client::agent().delete(format!("{}/api/v1/records", addresses.http));
            client::answer(request.query_pairs(parameters.clone()).call()?).map(drop)
        })
    }

    /// Audits the remaining records, and checks that the expired ones are gone.
    pub(crate) fn finish(&mut self) -> Option<()> {
        let run = self.run;
        self.audit_until(run.seconds)?;
        run.report(&format!("{} requests deleted; {}", self.ledger.deleted.len(), self.verdict));
        let kept_from = run.seconds.saturating_sub(retention_s(run.seconds) + EXPIRY_DELAY_S);
        let expired = run.call("count", |addresses| {
            let request = client::agent().get(format!("{}/api/v1/count", addresses.http));
            client::answer(request.query("end", run.traffic.time(kept_from).to_string()).call()?)
        })?;
        if expired["count"] != 0 {
            run.fault(&format!("{} expired records are left", expired["count"]));
        }
        Some(())
    }

    /// Restores the last backup, and audits it.
    pub(crate) fn check_backup(&self) {
        let Backup { ledger, seconds } = self.backup.as_ref().unwrap();
        self.installation.run(&["restore", "--data", "restored", "backup"]);
        let process = self.installation.serve(&["--data", "restored"]);
        let url = Addresses::of(&process).http;
        needle_test_support::senders::wait_replayed(&url);
        let mut verdict = Verdict::default();
        audits(seconds.clone()).for_each(|it| verdict.add(&ledger.audit(&url, &it).unwrap()));
        self.run.report(&format!("the restored backup: {verdict}"));
        if !verdict.is_good() || verdict.audited == 0 {
            self.run.fault("the backup differs from the ledger");
        }
    }
}

fn audits(seconds: Range<u64>) -> impl Iterator<Item = Range<u64>> {
    let end = seconds.end;
    seconds.step_by(AUDIT_S as usize).map(move |start| start..end.min(start + AUDIT_S))
}
