//! Tests the browser UI in a real browser. The steps are scripts in `web/ui/e2e`.

use std::process::{Command, Stdio};

use crate::harness::{FREE_PORTS, Process, Server, needle, poll, repository, run, say, stdout_of};

/// Runs a script of `web/ui` with these variables. The script itself ends after a few minutes
/// at the latest.
pub(crate) fn run_script(script: &str, variables: &[(&str, &str)]) {
    let folder = repository().join("web/ui");
    let mut command = Command::new("node");
    command.arg(format!("e2e/{script}.mjs")).current_dir(folder).stdin(Stdio::null());
    command.envs(variables.iter().copied());
    let output = command.output().unwrap();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let (stdout, stderr) = (text(&output.stdout), text(&output.stderr));
    assert!(output.status.success(), "{stdout}\n{stderr}");
    say(stdout.trim_end());
}

#[test]
fn the_page_is_served_with_a_strict_policy() {
    let server = Server::start();
    let page = server.get("/", &[]);
    assert_eq!(page.status, 200, "{}", page.text());
    if cfg!(feature = "ui") {
        let content_type = page.header("content-type");
        assert!(content_type.starts_with("text/html"), "{content_type}");
        let policy = page.header("content-security-policy");
        assert!(policy.contains("default-src"), "{:?}", page.headers);
        let route = server.get("/journey/any-id", &[]);
        assert_eq!(route.status, 200, "the page knows its own routes");
    }
}

#[test]
#[cfg_attr(not(feature = "ui"), ignore = "built without the UI")]
fn the_built_ui_fits_its_budget() {
    let mut budget = Command::new("npm");
    budget.args(["run", "budget"]).current_dir(repository().join("web/ui"));
    stdout_of(&run(&mut budget));
}

#[test]
#[cfg_attr(not(feature = "ui"), ignore = "built without the UI")]
fn an_empty_store_shows_the_first_steps() {
    let server = Server::start();
    run_script("first-run", &[("NEEDLE_URL", &server.url())]);
}

#[test]
#[cfg_attr(not(feature = "ui"), ignore = "built without the UI")]
fn a_late_record_does_not_hide_the_request() {
    let server = Server::start();
    run_script("late-record", &[("NEEDLE_URL", &server.url())]);
}

#[test]
#[cfg_attr(not(feature = "ui"), ignore = "built without the UI")]
fn bars_get_the_colours_that_arrive_after_the_journey() {
    let server = Server::start();
    run_script("late-colors", &[("NEEDLE_URL", &server.url())]);
}

#[test]
#[cfg_attr(not(feature = "ui"), ignore = "built without the UI")]
fn queries_with_steps_are_typed_shown_and_narrowed() {
    let server = Server::start();
    run_script("steps", &[("NEEDLE_URL", &server.url())]);
}

#[test]
#[cfg_attr(not(feature = "ui"), ignore = "built without the UI")]
fn ids_columns_and_the_lines_around_a_record_are_found() {
    let settings = repository().join("web/ui/e2e/explore.toml");
    let server = Server::start_with(&["--config", settings.to_str().unwrap()]);
    run_script("explore", &[("NEEDLE_URL", &server.url())]);
}

#[test]
#[cfg_attr(not(feature = "ui"), ignore = "built without the UI")]
fn a_rule_is_made_from_a_query_and_fires() {
    let server = Server::start();
    run_script("alerts", &[("NEEDLE_URL", &server.url())]);
}

#[test]
#[cfg_attr(not(feature = "ui"), ignore = "built without the UI")]
fn pages_refresh_and_show_errors_releases_and_boards() {
    let server = Server::start();
    run_script("daily", &[("NEEDLE_URL", &server.url())]);
}

#[test]
#[cfg_attr(not(feature = "ui"), ignore = "built without the UI")]
fn the_calls_and_errors_of_a_real_application_are_read() {
    let server = Server::start();
    run_script("real-services", &[("NEEDLE_URL", &server.url())]);
}

#[test]
#[cfg_attr(not(feature = "ui"), ignore = "built without the UI")]
fn the_journeys_of_a_real_application_are_read_and_saved() {
    let server = Server::start();
    run_script("real-journeys", &[("NEEDLE_URL", &server.url())]);
}

/// Starts `needle demo`, and returns it with its URL.
fn start_demo() -> (Process, String) {
    let demo = Process::spawn(needle(&["demo"]).args(FREE_PORTS));
    poll("the introduction on stdout", || {
        assert!(!demo.has_ended(), "{}\n{}", demo.stdout(), demo.stderr());
        demo.stdout().contains("Ctrl-C").then_some(())
    });
    let url = demo.url();
    (demo, url)
}

#[test]
#[cfg_attr(not(feature = "ui"), ignore = "built without the UI")]
fn the_incidents_of_the_demo_are_found_without_typing() {
    let (_demo, url) = start_demo();
    run_script("stories", &[("NEEDLE_URL", &url)]);
}

#[test]
#[cfg(feature = "ui")]
#[ignore = "needs soak"]
fn every_page_works_on_the_demo() {
    let (_demo, url) = start_demo();
    run_script("kinds", &[("NEEDLE_URL", &url), ("KIND", "demo")]);
}

/// Visits every page after a generator of `web/ui/e2e/kinds` has filled a server.
fn check_every_page(kind: &str) {
    let server = Server::start();
    run_script("kinds", &[("NEEDLE_URL", &server.url()), ("KIND", kind)]);
}

#[test]
#[cfg_attr(not(feature = "ui"), ignore = "built without the UI")]
fn every_page_works_on_a_real_application() {
    check_every_page("real-app");
}

#[test]
#[cfg(feature = "ui")]
#[ignore = "needs soak"]
fn every_page_works_on_logs_with_request_ids() {
    check_every_page("logs-with-ids");
}

#[test]
#[cfg(feature = "ui")]
#[ignore = "needs soak"]
fn every_page_works_on_logs_without_ids() {
    check_every_page("plain-logs");
}

#[test]
#[cfg(feature = "ui")]
#[ignore = "needs soak"]
fn every_page_works_on_spans_without_kinds() {
    check_every_page("bare-spans");
}

#[test]
#[cfg(feature = "ui")]
#[ignore = "needs soak"]
fn every_page_works_on_300_services() {
    check_every_page("many-services");
}

#[test]
#[cfg(feature = "ui")]
#[ignore = "needs soak"]
fn a_journey_of_100_000_spans_needs_few_elements() {
    let server = Server::start();
    run_script("large", &[("NEEDLE_URL", &server.url())]);
}

#[test]
#[cfg_attr(not(feature = "ui"), ignore = "built without the UI")]
fn the_ui_works_behind_nginx_below_a_path() {
    let free = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let external = format!("http://{}/tools/needle", free.local_addr().unwrap());
    let server = Server::start_with(&["--external-url", &external]);
    let token = crate::guard::token(&server, "admin", "default");
    drop(free);
    let variables = [("NEEDLE_URL", &*external), ("UPSTREAM", &server.url()), ("TOKEN", &token)];
    run_script("proxy", &variables);
}
