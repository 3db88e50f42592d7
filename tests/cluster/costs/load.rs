//! Generates JSON lines of about 400 bytes, and sends them as fast as the nodes take them.

use std::fmt::Write as _;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::SystemTime;

use crate::harness::{poll, post};
use crate::nodes::Node;
use crate::random::Random;

pub(super) const REQUEST_RECORDS: u64 = 1_000;
/// One record of so many is an error.
pub(super) const RECORDS_PER_ERROR: u64 = 50;

/// Ten lines have the same ids.
fn body(number: u64) -> String {
    let (mut random, mut body, mut ids) = (Random::of(1, number), String::new(), String::new());
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_nanos();
    for at in 0..REQUEST_RECORDS {
        let mut below = |bits: u32| random.below(1 << bits);
        if at % 10 == 0 {
            let [a, b, c, d] = [(); 4].map(|()| below(60));
            ids = format!(r#""trace_id":"{a:016x}{b:016x}","request_id":"req-{c:016x}{d:016x}""#);
        }
        let level = if at % RECORDS_PER_ERROR == 7 { "error" } else { "info" };
        let (time, order, customer) = (now + u128::from(at), below(40), below(16));
        let [route, code, took, host, build] = [4, 2, 10, 5, 2].map(below);
        writeln!(
            body,
            "{{\"time\":{time},\"level\":\"{level}\",\"service\":\"shop\",\"message\":\"order \
             {order} of customer {customer} was checked against the stock and handed to payment\",\
             {ids},\"method\":\"POST\",\"route\":\"/api/v2/orders/{route}\",\"code\":20{code},\
             \"took\":{took},\"host\":\"node-{host}.shop.example\",\"region\":\"eu-central-1\",\
             \"build\":\"2.14.{build}\"}}"
        )
        .unwrap();
    }
    body
}

/// Sends the requests with these numbers. Each sender waits for its answer, and keeps to one node.
pub(super) fn send(nodes: &[Node], requests: Range<u64>, senders: usize) {
    let next = &AtomicU64::new(requests.start);
    let take = || Some(next.fetch_add(1, Ordering::Relaxed)).filter(|it| *it < requests.end);
    std::thread::scope(|scope| {
        for node in nodes.iter().cycle().take(senders) {
            let url = format!("{}/api/v1/logs", node.url());
            scope.spawn(move || {
                for body in std::iter::from_fn(take).map(body) {
                    let send = || post(&url, &[("content-type", "text/plain")], body.as_bytes());
                    poll("an acknowledgement", || (send().status == 200).then_some(()));
                }
            });
        }
    });
}
