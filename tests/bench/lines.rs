//! Measures text lines, with flushes and merges, beside the fastest level of deflate
//! (`miniz_oxide`) on the same requests.

use std::io::Write as _;
use std::time::Duration;

use flate2::Compression;
use flate2::write::ZlibEncoder;
use needle_test_support::text_lines::Form;

use crate::baseline::timed;
use crate::harness::{post, say};
use crate::measurements::flush_and_merge;
use crate::queries::{CheckedQuery, Expected, run_repeatedly};
use crate::server_process::Program;
use crate::table::{Table, microseconds_each};

const REQUEST_LINES: usize = 1_000;

pub(crate) fn measure(seed: u64, lines: usize, core: Option<usize>) -> Table {
    let mut table = Table::default();
    for form in Form::ALL {
        say(&format!("text lines: {form:?}"));
        let program = Program::start("", core).expect("the program starts");
        let (before, url) = (program.cpu(), format!("{}/api/v1/logs?service=s", program.api()));
        let (mut floor_cpu, mut floor_bytes, mut with_word) = (Duration::ZERO, 0, 0);
        for first in (0..lines).step_by(REQUEST_LINES) {
            let numbers = first..lines.min(first + REQUEST_LINES);
            let body: Vec<String> = numbers.map(|at| form.line(seed, at as u64)).collect();
            with_word += body.iter().filter(|line| line.contains("parcel")).count();
            let body = body.join("\n");
            floor_cpu += timed(|| floor_bytes += compressed_bytes(body.as_bytes()));
            post(&url, &[("content-type", "text/plain")], body.as_bytes()).expect(200);
        }
        flush_and_merge(&program);
        let (cpu, (bytes, _)) = (program.cpu().since(&before), program.disk_bytes());
        let each = |bytes: f64| format!("{:.1}", bytes / lines as f64);
        let (own, floor) = (microseconds_each(cpu, lines), microseconds_each(floor_cpu, lines));
        table.add(&format!("{form:?}: CPU a line"), own, "", floor);
        table.add(
            &format!("{form:?}: bytes a line"),
            each(bytes as f64),
            "",
            each(floor_bytes as f64),
        );
        let count = CheckedQuery::count("/parcel/", Expected::Count(with_word));
        let name = format!("{form:?}: a regular expression over all lines");
        table.add_cost(&name, &run_repeatedly(&program, &count), "");
    }
    table
}

fn compressed_bytes(body: &[u8]) -> usize {
    let mut encoder = ZlibEncoder::new(Vec::new(), Compression::new(1));
    encoder.write_all(body).expect("memory does not fail");
    encoder.finish().expect("memory does not fail").len()
}
