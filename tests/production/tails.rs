//! Follows single senders, and checks that a tail has each of their records once and in order.

use std::io::{BufRead, BufReader, Lines};

use anyhow::{Result, bail, ensure};

use crate::client;
use crate::ledger::identify;
use crate::run::Run;
use crate::server::Addresses;
use crate::traffic::BATCH_RECORDS;

/// After so many records the client hangs up and resumes, within a batch.
const RECORDS_OF_A_CONNECTION: u64 = 203;

type Events = Lines<BufReader<ureq::BodyReader<'static>>>;

pub(crate) struct Tail {
    sender: u64,
    /// The number of the next record.
    next: u64,
    cursor: Option<String>,
    /// The first connection. It is open before the first batch is sent.
    first: Option<Events>,
}

impl Tail {
    pub(crate) fn open(addresses: &Addresses, sender: u64) -> Tail {
        let mut tail = Tail { sender, next: 0, cursor: None, first: None };
        tail.first = Some(tail.connect(addresses).unwrap());
        tail
    }

    fn connect(&self, addresses: &Addresses) -> Result<Events> {
        let url = format!("{}/api/v1/tail?q=sender:s{}", addresses.http, self.sender);
        let cursor = self.cursor.iter().map(|cursor| ("cursor", cursor));
        let response = client::agent().get(url).query_pairs(cursor).call()?;
        ensure!(response.status().is_success(), "status {}", response.status());
        Ok(BufReader::new(response.into_body().into_reader()).lines())
    }

    /// Reads until the last record of the run.
    pub(crate) fn follow(mut self, run: &Run) -> Option<()> {
        let total = run.seconds * BATCH_RECORDS;
        while self.next < total {
            let end = total.min(self.next + RECORDS_OF_A_CONNECTION);
            run.call("tail", |addresses| {
                let mut events = self.first.take().map_or_else(|| self.connect(addresses), Ok)?;
                while self.next < end {
                    self.take(run, next_event(&mut events)?);
                }
                Ok(())
            })?;
        }
        Some(())
    }

    fn take(&mut self, run: &Run, event: Event) {
        self.cursor = event.id.or(self.cursor.take());
        if event.name == "heartbeat" || event.data.is_empty() {
            return;
        }
        let record = identify(&run.traffic, &event.data.parse().unwrap());
        let number = record.filter(|it| it.sender == self.sender).map(|it| it.number);
        if number != Some(self.next) {
            let Tail { sender, next, .. } = self;
            run.fault(&format!("the tail of s{sender} expects n{next}, and gets {}", event.data));
        }
        self.next = number.map_or(self.next, |number| number + 1);
    }
}

/// A server-sent event.
#[derive(Default)]
struct Event {
    name: String,
    id: Option<String>,
    data: String,
}

fn next_event(events: &mut Events) -> Result<Event> {
    let mut event = Event::default();
    for line in events {
        let line = line?;
        match line.split_once(": ") {
            Some(("event", name)) => event.name = name.to_owned(),
            Some(("id", id)) => event.id = Some(id.to_owned()),
            Some(("data", data)) => event.data = data.to_owned(),
            _ if line.is_empty() => return Ok(event),
            _ => {}
        }
    }
    bail!("the stream has ended")
}
