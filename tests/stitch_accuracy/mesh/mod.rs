//! Service meshes whose proxies only write access logs, and how well journeys tell who called.

mod forms;
mod lines;
mod traffic;

use std::collections::BTreeMap;
use std::io::Write as _;

use needle_query::{Journey, Node};
use needle_storage::BodyFormat;
use needle_test_support::campaign::number;

use crate::test_store::Town;
use crate::wire::Body;
use lines::{Form, ORACLE};
use traffic::{Hop, Mesh};

const REQUESTS_SHORT: u64 = 60;
/// Most lines of a run are placed with a high confidence. A range of confidences with fewer lines
/// than this says little.
const CALIBRATED_FROM: usize = 30;

/// The least share of right parents, in thousandths, with clocks that are right, and off by up to
/// 20 and 200 ms. Each stands below what many thousand requests give.
const FLOORS: [(Form, bool, [usize; 3]); 6] = [
    (Form::IstioText, false, [965, 960, 955]),
    (Form::IstioJson, false, [965, 960, 955]),
    (Form::IstioUnnamed, false, [955, 950, 950]),
    (Form::EnvoyText, false, [945, 935, 930]),
    (Form::IstioText, true, [955, 950, 930]),
    (Form::EnvoyText, true, [925, 905, 880]),
];
const CLOCK_ERRORS_MS: [u64; 3] = [0, 20, 200];

/// The confidence of a node, and whether its parent is right.
type Placed = (f64, bool);

#[test]
fn meshes_that_only_write_access_logs() {
    let seed = number("SEED").unwrap_or(1);
    let requests = number("REQUESTS").map_or(REQUESTS_SHORT, |all| all.div_ceil(5));
    let mut out = std::io::stdout();
    _ = writeln!(
        out,
        "\nMeshes, {requests} requests each, SEED={seed}: lines under their caller\n"
    );
    _ = writeln!(out, "| lines | sidecars | clocks right | off by 20 ms | off by 200 ms |");
    _ = writeln!(out, "|---|---|---|---|---|");
    let (mut all, mut too_low) = (Vec::new(), Vec::new());
    for (form, lacks_sidecars, floors) in FLOORS {
        let mut cells = Vec::new();
        for (clock_error_ms, floor) in CLOCK_ERRORS_MS.into_iter().zip(floors) {
            let mesh = Mesh { seed, clock_error_ms, lacks_sidecars };
            let placed = run(&mesh, form, requests);
            let right = placed.iter().filter(|(_, is_right)| *is_right).count();
            let share = 100.0 * right as f64 / placed.len() as f64;
            cells.push(format!("{share:.1} % of {}", placed.len()));
            too_low.extend((right * 1_000 < placed.len() * floor).then_some((form, mesh)));
            all.extend(placed);
        }
        let sidecars = if lacks_sidecars { "some missing" } else { "all" };
        _ = writeln!(out, "| {form:?} | {sidecars} | {} |", cells.join(" | "));
    }
    hold_confidences(&all);
    assert!(too_low.is_empty(), "too few lines under their caller: {too_low:?}");
}

/// Of the positions with a confidence of p, about p or more are right.
fn hold_confidences(all: &[Placed]) {
    let mut out = std::io::stdout();
    _ = writeln!(out, "\n| confidence | number | on average | right |\n|---|---|---|---|");
    let mut too_sure = Vec::new();
    for range in [0.0..0.4, 0.4..0.6, 0.6..0.8, 0.8..0.9, 0.9..0.95, 0.95..1.0] {
        let those: Vec<&Placed> = all.iter().filter(|(said, _)| range.contains(said)).collect();
        let count = those.len() as f64;
        let said = those.iter().map(|(said, _)| said).sum::<f64>() / count;
        let right = those.iter().filter(|(_, is_right)| *is_right).count() as f64 / count;
        _ = writeln!(out, "| {range:?} | {count} | {said:.3} | {:.1} % |", right * 100.0);
        // The lines of one journey are often wrong together, so they vary more than chance would.
        let allowed = 5.0 * (said * (1.0 - said) / count).sqrt();
        too_sure
            .extend((those.len() >= CALIBRATED_FROM && right < said - allowed).then_some(range));
    }
    assert!(too_sure.is_empty(), "confidences are too high: {too_sure:?}");
}

fn run(mesh: &Mesh, form: Form, requests: u64) -> Vec<Placed> {
    let requests: Vec<(String, Vec<Hop>)> = (0..requests).map(|n| mesh.request(n)).collect();
    let mut files: BTreeMap<(&str, bool), String> = BTreeMap::new();
    for (id, hops) in &requests {
        for (number, hop) in hops.iter().enumerate() {
            let (service, line) = lines::line_of(form, hop, id, number);
            let file = files.entry((service, line.starts_with('{'))).or_default();
            file.extend([&line, "\n"]);
        }
    }
    let town = Town::new();
    for ((service, is_json), lines) in files {
        let format = if is_json { BodyFormat::JsonLogs } else { BodyFormat::TextLogs };
        town.take(Body { format, service: Some(service.to_owned()), bytes: lines.into_bytes() });
    }
    let mut to_show = number("SHOW").unwrap_or(0);
    let mut placed = Vec::new();
    for (id, hops) in &requests {
        let journey = town.journey(id).unwrap();
        let found = score(&journey, hops);
        if to_show > 0 && found.iter().any(|(_, is_right)| !is_right) {
            to_show -= 1;
            show(&format!("{form:?} {mesh:?}"), &journey, hops, &found);
        }
        placed.extend(found);
    }
    placed
}

/// The number of the hop that a node stands for.
fn hop_of(node: &Node) -> usize {
    assert_eq!(node.logs.len(), 1, "each line is a node: {node:?}");
    let values = node.logs[0].record.common().attributes.iter().map(|(_, value)| value.text());
    let number = values.into_iter().find_map(|text| {
        let digits = text.split_once(ORACLE)?.1.split(|letter: char| !letter.is_ascii_digit());
        digits.into_iter().next()?.parse().ok()
    });
    number.unwrap()
}

fn score(journey: &Journey, hops: &[Hop]) -> Vec<Placed> {
    assert_eq!(journey.nodes.len(), hops.len(), "{journey:?}");
    let by_id: BTreeMap<&str, usize> =
        journey.nodes.iter().map(|node| (&*node.node_id, hop_of(node))).collect();
    let placed = |node: &Node| {
        let hop = &hops[hop_of(node)];
        assert_eq!(*node.name, format!("GET {}", hop.path));
        assert!(node.duration_ns.abs_diff((hop.end - hop.start) as i64) < 1_001_000, "{node:?}");
        assert_eq!(node.failure.is_some(), hop.status != 200, "{node:?}");
        let parent = node.parent_node_id.as_deref().map(|id| by_id[id]);
        (node.inferred.as_ref().unwrap().confidence, parent == hop.parent)
    };
    journey.nodes.iter().map(placed).collect()
}

fn show(title: &str, journey: &Journey, hops: &[Hop], placed: &[Placed]) {
    let mut out = std::io::stdout();
    _ = writeln!(out, "\n{title}");
    for (node, (confidence, is_right)) in journey.nodes.iter().zip(placed) {
        let (number, indent) = (hop_of(node), "  ".repeat(node.depth));
        let Hop { writer, pod, status, parent, .. } = &hops[number];
        let (start, duration) = (node.start.since(journey.start), node.duration_ns);
        let (start, duration) = (start / 1_000_000, duration / 1_000_000);
        let wrong =
            if *is_right { String::new() } else { format!(" WRONG, truly under {parent:?}") };
        _ = writeln!(
            out,
            "{indent}{number} {} {writer:?} {} {status} {start}+{duration} {confidence:.2}{wrong}",
            pod.service, node.name
        );
    }
}
