//! Checks the law of removals: what disappears is what the preview counted.
//!
//! Each round deletes by id and by conditions, and then restarts with another retention. Records
//! and dead letters arrive between each preview and its action. A model says what the preview must
//! show, and what must remain of every tenant.

mod model;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use jiff::Timestamp;
use serde_json::{Value, json};

use crate::campaign;
use crate::harness::{Answer, post, request_with, say};
use crate::random::Random;
use model::{Condition, DAY_NS, Deletion, Line, Rules, TENANTS};

const RETENTION: &str = "/api/v1/admin/retention";

/// One server or a cluster.
pub trait Deployment {
    /// Creates an admin token. It must work after the next restart.
    fn token(&self, tenant: &str) -> String;
    /// Restarts all processes with this settings file.
    fn restart(&mut self, settings: &str);
    /// The addresses that answer queries. The first one also accepts records.
    fn urls(&self) -> Vec<String>;
    /// The data folder, or the folder of the object store.
    fn folder(&self) -> PathBuf;
}

/// Checks the law. `SEED` selects the steps, and `ROUNDS` their number.
pub fn check_law(deployment: &mut dyn Deployment, default_rounds: u64) {
    let tokens = TENANTS.map(|tenant| (tenant, format!("Bearer {}", deployment.token(tenant))));
    deployment.restart("");
    let mut run = Run {
        deployment,
        tokens: tokens.into(),
        random: Random::of(campaign::number("SEED").unwrap_or(1), default_rounds),
        now_ns: Timestamp::now().as_nanosecond() as i64,
        rules: Rules::NONE,
        next_number: 0,
        records: BTreeMap::new(),
        letters: BTreeMap::new(),
    };
    for _ in 0..campaign::number("ROUNDS").unwrap_or(default_rounds) {
        for deletion in Deletion::random(&mut run.random) {
            run.send_random();
            run.delete(&deletion);
        }
        run.send_random();
        run.change_retention();
    }
}

struct Run<'d> {
    deployment: &'d mut dyn Deployment,
    tokens: BTreeMap<&'static str, String>,
    random: Random,
    now_ns: i64,
    rules: Rules,
    next_number: u64,
    /// The records that must be stored, by their numbers.
    records: BTreeMap<u64, Line>,
    /// The dead letters that must be stored, by their names.
    letters: BTreeMap<String, Line>,
}

impl Run<'_> {
    fn delete(&mut self, deletion: &Deletion) {
        say(&format!("{deletion:?}"));
        let Deletion { tenant, condition, .. } = *deletion;
        let path = deletion.path(self.now_ns);
        let records = self.take_records(|line| deletion.selects(line));
        let letters =
            self.letters.extract_if(.., |_, it| !records.is_empty() && deletion.covers(it));
        let letters = Vec::from_iter(letters.map(|(name, _)| name));

        let preview = self.call("DELETE", &format!("{path}&dry_run=true"), tenant).expect(200);
        self.assert_describes(&preview, &records);
        assert_eq!(preview["dead_letters"], letters.len(), "{preview}");
        if matches!(condition, Condition::Phrase { .. }) {
            let texts = records.iter().map(|line| json!({"text": line.address}));
            assert_counts(&preview["texts"], texts);
        }

        // An equal record and a letter arrive before the operator answers.
        let action = format!("{path}&before={}", preview["before"].as_str().unwrap());
        if let Some(late) = records.first() {
            self.send(std::slice::from_ref(late));
            let name = self.keep_letter(late);

            // A letter that is older than a counted one outdates the preview.
            if Some(&name) < letters.last() {
                self.call("DELETE", &action, tenant).expect(400);
                std::fs::remove_file(self.letter_folder().join(&name)).unwrap();
                self.letters.remove(&name);
            }
        }

        let done = self.call("DELETE", &action, tenant).expect(200);
        assert_eq!(done["deleted"], records.len(), "{done}");
        self.assert_stored();
    }

    fn change_retention(&mut self) {
        // With a trusted clock, a failure of the guard shows at once. Without one, only the
        // confirmation deletes.
        let rules = Rules::random(&mut self.random);
        let trust_ms = self.random.pick(&[0, 3_600_000]);
        let settings = format!("storage.clock_trust_ms = {trust_ms}\n{}", rules.toml());
        say(&settings);
        self.deployment.restart(&settings);
        self.flush(true);
        self.assert_stored();

        let mut records = self.take_records(|line| rules.expire(line));
        let mut preview = self.call("GET", RETENTION, "default").expect(200);
        self.assert_describes(&preview, &records);

        // A late record outdates the preview.
        if let Some(late) = records.first() {
            self.send(std::slice::from_ref(late));
            self.confirm(&preview).expect(400);
            records.extend(self.take_records(|line| rules.expire(line)));
            preview = self.call("GET", RETENTION, "default").expect(200);
            self.assert_describes(&preview, &records);
        }

        self.rules = rules;
        self.send_random();
        if preview.get("change").is_some() {
            let done = self.confirm(&preview).expect(200);
            self.assert_describes(&done, &records);
        }
        if self.random.happens(0.3) {
            self.deployment.restart(&settings);
        }
        self.flush(true);
        self.assert_stored();
    }

    fn confirm(&mut self, preview: &Value) -> Answer {
        let text = |name: &str| preview[name].as_str().unwrap();
        let path = format!("{RETENTION}?change={}&preview={}", text("change"), text("preview"));
        self.call("POST", &path, "default")
    }

    /// Removes records from the model.
    fn take_records(&mut self, is_wanted: impl Fn(&Line) -> bool) -> Vec<Line> {
        self.records.extract_if(.., |_, line| is_wanted(line)).map(|(_, line)| line).collect()
    }

    fn assert_describes(&self, preview: &Value, records: &[Line]) {
        assert_eq!(preview["matched"], records.len(), "{preview}");
        let services = records.iter().map(|it| json!({"tenant": it.tenant, "service": it.service}));
        assert_counts(&preview["services"], services);

        let times = records.iter().map(|line| i128::from(self.now_ns - line.age_days * DAY_NS));
        let shown = |name: &str| {
            Some(preview[name].as_str()?.parse::<Timestamp>().unwrap().as_nanosecond())
        };
        assert_eq!(shown("oldest"), times.clone().min(), "{preview}");
        assert_eq!(shown("newest"), times.max(), "{preview}");
    }

    /// Compares all records and letters with the model.
    fn assert_stored(&mut self) {
        let mut numbers = Vec::new();
        for tenant in TENANTS {
            let mut cursor = Some(String::new());
            while let Some(after) = cursor {
                let path = format!("/api/v1/search?limit=1000&cursor={after}");
                let page = self.call("GET", &path, tenant).expect(200);
                let records = page["records"].as_array().unwrap();
                numbers.extend(records.iter().map(|it| it["attributes"]["n"].as_u64().unwrap()));
                cursor = page["next_cursor"].as_str().map(str::to_owned);
            }
        }
        numbers.sort_unstable();
        assert_eq!(numbers, Vec::from_iter(self.records.keys().copied()));

        let files = std::fs::read_dir(self.letter_folder()).into_iter().flatten();
        let names = files.map(|file| file.unwrap().file_name().into_string().unwrap());
        assert_eq!(BTreeSet::from_iter(names), self.letters.keys().cloned().collect());
    }

    fn send_random(&mut self) {
        let mut lines = Vec::from_iter((0..24).map(|_| Line::random(&mut self.random)));
        self.keep_letter(&lines[0]);
        lines.retain(|line| !self.rules.expire(line));
        self.send(&lines);
        if self.random.happens(0.3) {
            self.flush(false);
        }
    }

    fn send(&mut self, lines: &[Line]) {
        let mut batches: BTreeMap<_, Vec<Value>> = BTreeMap::new();
        for line in lines {
            self.next_number += 1;
            self.records.insert(self.next_number, line.clone());
            let batch = batches.entry((line.tenant, line.sender)).or_default();
            batch.push(line.json(self.next_number, self.now_ns));
        }
        for ((tenant, sender), batch) in batches {
            let url = format!("{}/api/v1/logs?service={sender}", self.deployment.urls()[0]);
            let headers =
                [("content-type", "application/json"), ("authorization", &self.tokens[tenant])];
            let answer = post(&url, &headers, json!(batch).to_string().as_bytes()).expect(200);
            assert_eq!(answer["accepted"], batch.len(), "{answer}");
        }
    }

    /// Saves a dead letter with the tenant and the time of a line, and returns its name.
    fn keep_letter(&mut self, line: &Line) -> String {
        self.next_number += 1;
        let time = self.now_ns - line.age_days * DAY_NS;
        let owner =
            if line.tenant == "default" { String::new() } else { format!("@{}", line.tenant) };
        let name = format!("{time:020}-logs-0-{}{owner}.kafka", self.next_number);
        std::fs::create_dir_all(self.letter_folder()).unwrap();
        std::fs::write(self.letter_folder().join(&name), "avro").unwrap();
        self.letters.insert(name.clone(), line.clone());
        name
    }

    fn letter_folder(&self) -> PathBuf {
        self.deployment.folder().join("_needle/dead-letter")
    }

    fn flush(&mut self, merge: bool) {
        self.call("POST", &format!("/api/v1/admin/flush?merge={merge}"), "default").expect(200);
    }

    /// Sends a request to any of the nodes.
    fn call(&mut self, method: &str, path: &str, tenant: &str) -> Answer {
        let url = format!("{}{path}", self.random.pick(&self.deployment.urls()));
        request_with(method, &url, &[("authorization", &self.tokens[tenant])])
    }
}

/// Checks a list of groups with their `records`, given the group of each record.
fn assert_counts(shown: &Value, groups: impl Iterator<Item = Value>) {
    let mut groups = Vec::from_iter(groups);
    for mut group in shown.as_array().unwrap().iter().cloned() {
        let count = group.as_object_mut().unwrap().remove("records").unwrap();
        assert_eq!(count, groups.extract_if(.., |it| *it == group).count(), "{shown}");
    }
    assert!(groups.is_empty(), "{shown} lacks {groups:?}");
}
