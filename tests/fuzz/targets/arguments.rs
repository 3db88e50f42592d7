//! Parses the short texts that the program reads: times, zones, durations, sizes, paths, arguments,
//! and the files of settings and of alert rules.

use std::path::Path;

use needle::fuzzing::{
    check_settings, service_of_path, typed_duration, typed_size, typed_time, typed_zone,
    without_negations,
};
use needle_query::{LogQl, Rule, duration_of, zone_of};
use needle_storage::NodeRoles;

use super::same;
use crate::Target;
use crate::examples::blocks;

pub(super) const ARGUMENTS: Target = Target {
    name: "arguments",
    read: arguments,
    seeds: || {
        let seeds = [
            "1h30m",
            "1.5d ago",
            "yesterday 14:00",
            "mon 3:04 pm",
            "3:04pm",
            "2026",
            "@1763650000.25",
            "2026-11-20T14:00:00+01:00",
            "Europe/Berlin",
            "-05:30",
            "+596523:35791394",
            "512 MiB",
            "ingest,query",
            "/var/log/pods/shop_web-7d9c5b6f4-x2x9z_0af7/web/0.log",
            "/var/log/containers/etcd-a.b_kube-system_etcd-0af7651916cd.log",
            "grep -service:web -C3 --since -1h -- -a",
            ": comment\nevent: record\nid: 7\ndata: a\r\ndata:b\n\n",
        ];
        seeds.map(Vec::from).into()
    },
    words: &[
        "596523",
        "2147483647",
        "18446744073709551615",
        "9999",
        "ns",
        "µs",
        "w",
        "y",
        " ago",
        "TiB",
        "+",
        ".",
        "é",
    ],
    bytes_max: 128,
    memory_bytes: 8 << 20,
    soak_runs: 20_000,
};
pub(super) const SETTINGS: Target = Target {
    name: "settings",
    read: settings,
    seeds: settings_seeds,
    words: &["catalog = ", "[storage]\n", "[retention]\n", "webhook", "\"7d\"", "%", "é"],
    bytes_max: 2048,
    // Compiled regular expressions have their own limit.
    memory_bytes: 128 << 20,
    soak_runs: 5_000,
};

/// Each value that is formatted and parsed again must be the same.
fn arguments(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    if let Ok(time) = typed_time(&text) {
        same(&typed_time(&time).ok(), &Some(time), "a time");
    }
    if let Ok(zone) = typed_zone(&text) {
        same(&typed_zone(&zone).ok(), &Some(zone), "a zone");
    }
    if let Some(size) = typed_size(&text) {
        same(&typed_size(&format!("{size} B")), &Some(size), "a size");
    }
    typed_duration(&text);
    LogQl::duration_ns(&text);
    drop(duration_of(&text));
    drop(zone_of(&text));
    drop(text.parse::<NodeRoles>());
    drop(service_of_path(Path::new(&*text)));
    // The definitions of all flags take longer than the other parsers together.
    if text.starts_with("grep ") {
        drop(without_negations(format!("needle {text}").split(' ').map(str::to_owned).collect()));
    }
}

fn settings(input: &[u8]) {
    let results = [check_settings(&String::from_utf8_lossy(input)), Rule::of_file(input).map(drop)];
    assert!(!results.contains(&Err(String::new())), "an error has no message");
}

fn settings_seeds() -> Vec<Vec<u8>> {
    let mut files = blocks("toml");
    files.retain(|file| file.len() <= SETTINGS.bytes_max);
    files.push("cors_origins = ['https://a.example:1']\nallowed_hosts = ['a.example']".to_owned());
    files.into_iter().map(Vec::from).collect()
}
