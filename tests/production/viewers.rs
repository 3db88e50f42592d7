//! Refreshes boards and other pages, with the requests that the UI and Grafana send.

use std::time::Duration;

use serde_json::{Value, json};

use crate::client;
use crate::run::{Run, retention_s};
use crate::traffic::SOURCES;

pub(crate) const BOARDS: u64 = 5;
const BOARD_REFRESH_S: u64 = 10;
const PAGE_REFRESH_S: u64 = 30;

/// The route and the query of each panel. A board puts its service before the query.
const PANELS: [(&str, &str); 6] = [
    ("/api/v1/histogram?buckets=60&by=level", ""),
    ("/api/v1/search?limit=50", "level:error"),
    ("/api/v1/count", "\"connection refused\""),
    ("/api/v1/aggregate?approximate=true", "| count() by route every 1m"),
    ("/api/v1/aggregate?approximate=true", "| p95(duration) every 1m"),
    ("/api/v1/aggregate?approximate=true", "| top 10 customer"),
];

/// The name and the request of each further page.
const PAGES: [(&str, &str); 9] = [
    ("services", "/api/v1/services?approximate=true"),
    ("graph", "/api/v1/services/graph?approximate=true"),
    ("errors", "/api/v1/errors"),
    ("patterns", "/api/v1/patterns"),
    ("fields", "/api/v1/fields"),
    ("journeys", "/api/v1/journeys?q=status:error&limit=20"),
    ("LogQL", "/loki/api/v1/query_range?step=60&query=sum(rate(%7Bapp=%22mail%22%7D%5B1m%5D))"),
    ("TraceQL", "/tempo/api/search?q=%7Bstatus=error%7D"),
    ("alert history", "/api/v1/alerts/history?limit=50"),
];

/// Saves a board, and refreshes all its panels at once until the end of the run.
pub(crate) fn watch_board(run: &Run, board: u64) -> Option<()> {
    let agent = client::agent();
    let (service, _) = SOURCES[board as usize * 2];
    let query = |rest: &str| format!("service:{service} {rest}");
    let panels = PANELS.map(|(_, it)| json!({"title": "A", "query": query(it), "show": "table"}));
    run.call("saving a board", |addresses| {
        let request = agent.put(format!("{}/api/v1/boards/{service}", addresses.http));
        client::body(request.send_json(json!({"panels": panels}))?)
    })?;
    for _ in run.every(BOARD_REFRESH_S, Duration::from_secs(1 + board * 2)) {
        run.timed("board", |addresses| {
            let list = agent.get(format!("{}/api/v1/boards", addresses.http));
            let list = client::answer(list.call()?)?;
            let is_listed = |board: &Value| board["name"] == service;
            anyhow::ensure!(list["boards"].as_array().unwrap().iter().any(is_listed), "{list}");
            let load = |route: &str, rest: &str| {
                let request = agent.get(format!("{}{route}", addresses.http));
                client::answer(request.query("q", query(rest)).query_pairs(latest(run)).call()?)
            };
            std::thread::scope(|scope| {
                let panels = PANELS.map(|(route, rest)| scope.spawn(move || load(route, rest)));
                panels.into_iter().try_for_each(|panel| panel.join().unwrap().map(drop))
            })
        })?;
    }
    Some(())
}

/// Opens one page after the other, and scrapes the metrics, until the end of the run.
pub(crate) fn browse(run: &Run) -> Option<()> {
    let agent = client::agent();
    for _ in run.every(PAGE_REFRESH_S, Duration::from_secs(2)) {
        for (name, route) in PAGES {
            run.timed(name, |addresses| {
                let request = agent.get(format!("{}{route}", addresses.http));
                client::answer(request.query_pairs(latest(run)).call()?)
            })?;
        }
        run.timed("SQL", |addresses| {
            let statement = json!({"query": "SELECT service, count(*) FROM spans GROUP BY 1"});
            let request = agent.post(format!("{}/api/v1/sql", addresses.http));
            client::answer(request.send_json(statement)?)
        })?;
        for route in ["/metrics", "/metrics/spans"] {
            run.timed(route, |it| client::body(agent.get(format!("{}{route}", it.http)).call()?))?;
        }
    }
    Some(())
}

/// The parameters for the newer half of the stored time.
fn latest(run: &Run) -> [(&'static str, String); 2] {
    let end = run.now() + 1;
    run.traffic.range(&(end.saturating_sub(retention_s(run.seconds) / 2)..end))
}
