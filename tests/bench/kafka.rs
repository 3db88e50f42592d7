//! Measures the CPU time of the same Kafka messages in 200 partitions, beside 4. The brokers are
//! the mock cluster of librdkafka.

use std::time::{Duration, Instant};

use needle_test_support::kafka::Kafka;
use needle_test_support::text_lines::Form;
use rdkafka::producer::BaseRecord;

use crate::harness::{let_pass, poll, say};
use crate::measurements::flush_and_merge;
use crate::server_process::Program;
use crate::table::{Table, microseconds_each};

/// The producer sends so many times, with this time between them.
const SENDS: usize = 100;
const INTERVAL: Duration = Duration::from_millis(100);
const ROUNDS: usize = 3;

/// Measures a slow and a fast producer. Each figure is the lowest of its rounds.
pub(crate) fn measure(seed: u64, core: Option<usize>) -> Table {
    let mut table = Table::default();
    for count in [6_000, 200_000] {
        let name = format!("{count} lines in 10 s");
        say(&format!("Kafka: {name}"));
        let lines = Vec::from_iter((0..count).map(|at| Form::Java.line(seed, at)));
        let mut few = Duration::MAX;
        let mut many = Duration::MAX;
        for _ in 0..ROUNDS {
            few = few.min(cpu(&lines, 4, core));
            many = many.min(cpu(&lines, 200, core));
        }
        let ratio = many.div_duration_f64(few);
        let figure = format!("{} ({ratio:.2} times)", microseconds_each(many, lines.len()));
        table.add(&name, figure, "<= 2 times", microseconds_each(few, lines.len()));
    }
    table
}

fn cpu(lines: &[String], partitions: i32, core: Option<usize>) -> Duration {
    let mut kafka = Kafka::start(3, partitions);
    kafka.new_producer("lz4");
    let brokers = kafka.mock.bootstrap_servers().replace(',', "', '");
    let settings = format!("kafka = ['{brokers}']\nkafka_topics = ['logs']");
    let program = Program::start(&settings, core).expect("the program starts");
    poll("the first plan", || program.metric("needle_kafka_lag"));
    let before = program.cpu();
    let mut places = (0..partitions).cycle();
    for some in lines.chunks(lines.len().div_ceil(SENDS)) {
        let began = Instant::now();
        for (line, partition) in some.iter().zip(&mut places) {
            kafka.queue(BaseRecord::to("logs").partition(partition).payload(line.as_bytes()));
        }
        kafka.flush();
        let_pass(INTERVAL.saturating_sub(began.elapsed()));
    }
    kafka.assert_committed(lines.len() as i64);
    flush_and_merge(&program);
    let used = program.cpu().since(&before);
    let stored = program.metric("needle_records_stored_total");
    assert_eq!(stored, Some(lines.len() as f64), "each line is stored once");
    used
}
