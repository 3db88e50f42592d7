//! Measures the CPU time of ingest, flushes and merges with `--redact email,card,secret`, beside
//! the same records without it.

use std::time::Duration;

use needle_test_support::text_lines::Form;

use crate::harness::{post, say};
use crate::load;
use crate::measurements::flush_and_merge;
use crate::server_process::Program;
use crate::table::{Table, microseconds_each};
use crate::workload::{Signal, Workload};

const SETTINGS: [&str; 2] = ["", r#"redact = ["email", "card", "secret"]"#];
const REQUEST_LINES: usize = 1_000;
/// One in so many lines has an address, a card and a password.
const SECRETS_EVERY: u64 = 10;

/// Each figure is the lowest of so many `rounds`.
pub(crate) fn measure(seed: u64, records: usize, rounds: usize, core: Option<usize>) -> Table {
    let mut table = Table::default();
    let mut compare = |name: String, values_min: u64, send: &dyn Fn(&Program)| {
        say(&format!("redaction: {name}"));
        let mut lowest = [Duration::MAX; 2];
        for at in (0..2 * rounds).map(|run| run % 2) {
            let program = Program::start(SETTINGS[at], core).expect("the program starts");
            let before = program.cpu();
            send(&program);
            flush_and_merge(&program);
            lowest[at] = lowest[at].min(program.cpu().since(&before));
            let values = program.metric("needle_ingest_redacted_values_total").unwrap_or(0.0);
            if at == 1 && (values as u64) < values_min {
                table.complain(format!("{name}: {values} of {values_min} values were redacted"));
            }
        }
        let ratio = lowest[1].div_duration_f64(lowest[0]);
        let [without, with] = lowest.map(|cpu| microseconds_each(cpu, records));
        table.add(&name, format!("{with} ({ratio:.2} times)"), "<= 1.3 times", without);
    };
    for signal in [Signal::Logs, Signal::Spans] {
        let workload = Workload { signal, seed, records };
        compare(format!("{signal:?} by OTLP"), 0, &|program| _ = load::send(program, &workload));
    }
    for form in Form::ALL {
        let lines = Vec::from_iter((0..records as u64).map(|at| match at % SECRETS_EVERY {
            0 => format!(
                "{} to=u{at}@example.org pan=4111111111111111 password=p{at}",
                form.line(seed, at)
            ),
            _ => form.line(seed, at),
        }));
        compare(format!("{form:?} lines"), 3 * (records as u64 / SECRETS_EVERY), &|program| {
            let url = format!("{}/api/v1/logs?service=s", program.api());
            for body in lines.chunks(REQUEST_LINES).map(|lines| lines.join("\n")) {
                post(&url, &[("content-type", "text/plain")], body.as_bytes()).expect(200);
            }
        });
    }
    table
}
