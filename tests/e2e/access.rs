//! Tests the sign-in by OIDC, tokens with a filter or from a folder, and the audit log. `tenants`
//! checks filters on every route.

use serde_json::json;

use crate::guard::{as_caller, send, token_with};
use crate::harness::{Server, needle, poll, post, program, run};
use crate::ui::run_script;

#[test]
#[cfg_attr(not(feature = "ui"), ignore = "built without the UI")]
fn only_a_right_answer_of_the_oidc_provider_opens_a_session() {
    run_script("oidc", &[("NEEDLE", program())]);
}

#[test]
fn a_filter_tests_single_records_and_is_for_readers_only() {
    let data = tempfile::tempdir().unwrap();
    let token = |words: &[&str]| run(needle(&["token"]).args(words).arg("--data").arg(data.path()));
    let file = || std::fs::read_to_string(data.path().join("_needle/tokens.toml"));
    for (scope, filter, problem) in [
        ("read", " ", "is empty"),
        ("read", "(", "position"),
        ("read", "a | count()", "each record by itself"),
        ("read", "is:failed", "each record by itself"),
        ("read", "-journey(service:a)", "each record by itself"),
        ("admin", "service:a", "only a reader"),
    ] {
        let output = token(&["create", "--scope", scope, "--filter", filter]);
        let said = String::from_utf8(output.stderr).unwrap();
        assert!(said.contains(problem) && file().is_err(), "{filter}: {said}");
    }
    token(&["create", "--scope=read", "--filter", "-service:bank"]);
    assert!(file().unwrap().contains("-service:bank"));
}

#[test]
fn the_tokens_of_a_folder_are_required_from_the_start() {
    let folder = tempfile::tempdir().unwrap();
    let [old, new, read] = ["a", "b", "c"].map(|letter| letter.repeat(32));
    std::fs::write(folder.path().join("ingest"), format!("\u{feff}{old}\r\n\r\n# new\n{new}"))
        .unwrap();
    std::fs::write(folder.path().join("read"), &read).unwrap();
    let server = Server::start_with(&["--token-folder", folder.path().to_str().unwrap()]);
    server.get("/api/v1/count", &[]).expect(401);
    for (token, status) in [(&*old, 200), (&new, 200), (&read, 403), (&old[1..], 401)] {
        send(&server, token, &json!({"msg": "a"})).expect(status);
    }
    assert_eq!(as_caller(&server, "GET", "/api/v1/count", &read).expect(200)["count"], 2);
}

#[test]
fn the_log_says_who_has_changed_what() {
    let mut server = Server::start_with(&["--log=error"]);
    let admin = token_with(&server, &["--scope=admin", "--name=ada"]);
    let headers = [("content-type", "application/json"), ("sec-fetch-site", "same-origin")];
    for token in [&admin, "password"] {
        let body = json!({"token": token}).to_string();
        post(&format!("{}/api/v1/session", server.url()), &headers, body.as_bytes());
    }
    ureq::put(format!("{}/api/v1/alerts/rules/any", server.url()))
        .header("authorization", format!("Bearer {admin}"))
        .send_json(json!({"name": "any", "query": "| count()"}))
        .unwrap();
    as_caller(&server, "DELETE", "/api/v1/alerts/rules/any", &admin).expect(200);
    as_caller(&server, "DELETE", "/api/v1/records?id=req-1", &admin).expect(200);
    let logs = |server: &Server, action: &str, who: &str| {
        let event = format!("audit: action={action:?} who=\"{who}");
        poll(&event, || (server.process().stderr().matches(&event).count() == 1).then_some(()));
    };
    for action in ["sign-in", "rule.save", "rule.delete", "records.delete"] {
        logs(&server, action, &format!("token {} (ada)", admin.split('_').nth(2).unwrap()));
    }
    logs(&server, "sign-in.refused", "unknown");
    logs(&server, "token.create", "account ");
    assert!(!server.process().stderr().contains(&admin));
    server.stop();
    run(needle(&["token", "revoke", &admin, "--data"]).arg(server.data()));
    server.start_again();
    logs(&server, "token.revoke", "account ");
}
