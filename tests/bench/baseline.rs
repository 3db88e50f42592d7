//! Measures the minimum cost of the same work in the same run, on the same bytes. This makes the
//! figures of different machines comparable.

use std::collections::BTreeMap;
use std::hint::black_box;
use std::io::Write;
use std::time::Duration;

use opentelemetry_proto::tonic::collector::logs::v1::ExportLogsServiceRequest;
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use prost::Message;

use crate::workload::{Batch, Signal, Workload};

/// The minimum cost, and the expected results of queries.
#[derive(Debug, Default)]
pub(crate) struct Baseline {
    pub(crate) records: usize,
    pub(crate) sent_bytes: usize,
    /// Decoding into the types that are generated from the specification.
    pub(crate) decode: Duration,
    /// The size of all requests as one zstd stream, by level.
    pub(crate) zstd: BTreeMap<i32, Compressed>,
    pub(crate) journeys: Vec<Expected>,
    /// For each service, the number of its records, and of those that the queries search for.
    pub(crate) services: BTreeMap<usize, (usize, usize)>,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Compressed {
    pub(crate) cpu: Duration,
    pub(crate) bytes: usize,
}

/// The number of sent records in a journey.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Expected {
    pub(crate) records: usize,
    pub(crate) traced: usize,
    pub(crate) requested: usize,
}

impl Baseline {
    pub(crate) fn measure(workload: &Workload) -> Baseline {
        let mut baseline = Baseline::default();
        let mut streams = [1, 3].map(|level| {
            (level, zstd::Encoder::new(Count::default(), level).unwrap(), Duration::ZERO)
        });
        for batch in workload.batches() {
            baseline.expect(&batch);
            baseline.decode += timed(|| decode(workload.signal, &batch.body));
            for (_, stream, cpu) in &mut streams {
                *cpu += timed(|| stream.write_all(&batch.body).unwrap());
            }
        }
        for (level, stream, cpu) in streams {
            let bytes = stream.finish().unwrap().0;
            baseline.zstd.insert(level, Compressed { cpu, bytes });
        }
        baseline
    }

    fn expect(&mut self, batch: &Batch) {
        self.records += batch.origins.len();
        self.sent_bytes += batch.body.len();
        for origin in &batch.origins {
            let journey = origin.journey as usize;
            if self.journeys.len() <= journey {
                self.journeys.resize(journey + 1, Expected::default());
            }
            self.journeys[journey].records += 1;
            self.journeys[journey].traced += usize::from(origin.traced);
            self.journeys[journey].requested += usize::from(origin.requested);
            let (records, sought) = self.services.entry(origin.service).or_default();
            *records += 1;
            *sought += usize::from(origin.sought);
        }
    }

    /// The CPU time for decoding, and for compressing at this level.
    pub(crate) fn cpu(&self, level: i32) -> Duration {
        self.decode + self.zstd[&level].cpu
    }
}

fn decode(signal: Signal, body: &[u8]) {
    match signal {
        Signal::Logs => drop(black_box(ExportLogsServiceRequest::decode(body).unwrap())),
        Signal::Spans => drop(black_box(ExportTraceServiceRequest::decode(body).unwrap())),
    }
}

/// The CPU time of this thread for some work.
pub(crate) fn timed(work: impl FnOnce()) -> Duration {
    let before = thread_cpu();
    work();
    thread_cpu() - before
}

fn thread_cpu() -> Duration {
    // The kernel updates the CPU time of a thread when the thread yields.
    std::thread::yield_now();
    let account = std::fs::read_to_string("/proc/thread-self/schedstat")
        .expect("Linux keeps accounts of threads");
    Duration::from_nanos(
        account
            .split(' ')
            .next()
            .and_then(|used| used.parse().ok())
            .expect("the time used stands first"),
    )
}

/// Counts bytes and discards them.
#[derive(Debug, Default)]
struct Count(usize);

impl Write for Count {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0 += bytes.len();
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}
