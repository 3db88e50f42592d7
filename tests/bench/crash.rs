//! Kills the server right after the last acknowledgement, and checks the records after a restart.

use crate::baseline::Baseline;
use crate::load;
use crate::queries::{CheckedQuery, Expected, run_queries};
use crate::random::Random;
use crate::server_process::Program;
use crate::table::{Table, milliseconds};
use crate::workload::{SERVICES, Workload};

/// Number of journeys whose records are counted. All records are counted by service.
const JOURNEYS: usize = 200;

pub(crate) fn measure(
    workload: &Workload,
    baseline: &Baseline,
    core: Option<usize>,
    table: &mut Table,
) {
    let mut program = Program::start("", core).expect("the program starts");
    load::send(&program, workload);
    program.crash();
    let start = milliseconds(program.start);
    let complaints: Vec<String> = queries(workload, baseline)
        .into_iter()
        .filter_map(|query| run_queries(&program, &[query]).wrong)
        .collect();
    let figure = match complaints.len() {
        0 => format!("all {}, once each; ready again in {start}", baseline.records),
        wrong => format!("**{wrong} of the counts are wrong**; ready again in {start}"),
    };
    table.add("kill -9 right after the last acknowledgement: found", figure, "all, once each", "");
    complaints
        .into_iter()
        .for_each(|complaint| table.complain(format!("after kill -9: {complaint}")));
}

/// A lost or duplicated record changes the count of its service and of its journey.
fn queries(workload: &Workload, baseline: &Baseline) -> Vec<CheckedQuery> {
    let mut random = Random::of(workload.seed, 0xdead);
    let everything = CheckedQuery::count("*", Expected::Count(baseline.records));
    let services = baseline.services.iter().map(|(service, (records, _))| {
        let name = SERVICES[*service].name;
        CheckedQuery::count(format!("service:{name}"), Expected::Count(*records))
    });
    let journeys = (0..JOURNEYS).map(|_| {
        let journey = random.below(baseline.journeys.len() as u64);
        let sent = &baseline.journeys[journey as usize];
        CheckedQuery::count(
            format!("request:{}", workload.ids(journey).request),
            Expected::Count(sent.requested),
        )
    });
    std::iter::once(everything).chain(services).chain(journeys).collect()
}
