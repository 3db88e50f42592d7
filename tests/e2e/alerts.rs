//! Tests alert rules from the file to the receivers.

use std::path::PathBuf;
use std::process::Command;

use serde_json::{Value, json};

use crate::encrypted::Authority;
use crate::harness::{
    FREE_PORTS, Process, Server, json_lines, metric, needle, poll, run, stdout_of, try_get,
};
use crate::webhook::Webhook;

const ERRORS: &str = r#"[[rule]]
name = "errors"
query = "level:error | count() by service, k8s.pod | where count>1"
every = "1s"
labels = { severity = "page" }
annotations = { hint = "{{ $labels.service }}{{$labels.none}} has {{ $value }} {{ if }}" }
"#;
const HOSTILE: &str = "<!channel> ``` {{ .X }} & \u{1b}[2J\nnext";

struct Setup {
    folder: tempfile::TempDir,
    hook: Webhook,
    server: Server,
}

impl Setup {
    /// The mock is a webhook at `/json`, Slack at `/slack`, and by default also the Alertmanager.
    fn start(rules: &str, alertmanager: Option<&str>) -> Setup {
        let (folder, hook) = (tempfile::tempdir().unwrap(), Webhook::start());
        let (url, file) = (&hook.url, folder.path().join("rules.toml"));
        let settings = format!(
            "alert_rules = {file:?}\nalertmanager = {:?}\nexternal_url = 'https://n.example/x/'\n\
             [alerts.webhooks.plain]\nurl = '{url}/json'\nheaders = {{ x-key = 'kö' }}\n\
             [alerts.webhooks.chat]\nurl = '{url}/slack'\nformat = 'slack'\n",
            alertmanager.unwrap_or(url)
        );
        std::fs::write(file, rules).unwrap();
        let config = folder.path().join("needle.toml");
        std::fs::write(&config, settings).unwrap();
        let server = Server::start_with(&["--config", config.to_str().unwrap()]);
        Setup { folder, hook, server }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn crash_and_restart(&mut self) {
        self.server.kill();
        let config = self.path("needle.toml");
        self.server.start_again_with(&["--config", config.to_str().unwrap()]);
    }

    fn fail(&self) {
        let line = |n: u32| {
            json!({"service": "till", "level": "error", "msg": HOSTILE, "k8s.pod": "a", "n": n,
                "request_id": "request-000001"})
        };
        self.server.send_lines(&[line(1), line(2)]);
    }

    fn recover(&self) {
        let url = format!("{}/api/v1/records?id=request-000001", self.server.url());
        crate::harness::request("DELETE", &url).expect(200);
    }

    /// Waits until the answer of `GET /api/v1/alerts` passes a check.
    fn alerts(&self, is_reached: impl Fn(&Value) -> bool) -> Value {
        let read = || self.server.get("/api/v1/alerts", &[]).expect(200);
        poll("the alerts", || Some(read()).filter(&is_reached))
    }

    fn wait_for_evaluations(&self) {
        let count = || metric(&self.server, "needle_alerts_evaluations_total{outcome=\"ok\"}");
        let before = count();
        poll("evaluations", || (count() >= before + 3).then_some(()));
    }
}

#[test]
fn each_kind_of_receiver_gets_the_start_and_the_end_with_log_text_as_text() {
    let setup = Setup::start(ERRORS, None);
    setup.fail();
    let request = setup.hook.requests("/json", 1).remove(0);
    let alert = &request.body["alerts"][0];
    assert_eq!(
        (&request.body["status"], request.headers["x-key"].as_bytes()),
        (&json!("firing"), "kö".as_bytes())
    );
    assert_eq!(
        alert["labels"],
        json!({"alertname": "errors", "tenant": "default", "severity": "page", "service": "till",
            "k8s_pod": "a"})
    );
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    assert!(text(&alert["annotations"]["samples"]).contains(r"{{ .X }} & \u{1b}[2J\nnext"));
    assert_eq!(alert["annotations"]["journey_url"], "https://n.example/x/journey/request-000001");
    assert_eq!(alert["annotations"]["hint"], "till has 2 {{ if }}");
    let (listed, _) = crate::mcp::call(&setup.server, "", "alerts", json!({}));
    assert!(listed.contains("firing: 1,") && listed.contains("service=till"), "{listed}");
    let link = url::Url::parse(&text(&alert["generatorURL"])).unwrap();
    let query = link.query_pairs().find(|(name, _)| name == "q").unwrap().1;
    assert_eq!((link.path(), setup.server.search(&query).len()), ("/x/explore", 2));
    let chat = text(&setup.hook.requests("/slack", 1)[0].body["text"]);
    assert!(chat.contains("&lt;!channel&gt; '''") && chat.matches("```").count() == 2, "{chat}");
    let repeated = setup.hook.requests("/api/v2/alerts", 2);
    assert_eq!(repeated[1].body[0]["startsAt"], alert["startsAt"]);
    assert!(text(&repeated[1].body[0]["endsAt"]) > text(&repeated[0].body[0]["endsAt"]));
    let printed = stdout_of(&setup.server.cli(&["alerts"]));
    assert!(
        printed.starts_with("errors  firing since") && !printed.contains('\u{1b}'),
        "{printed}"
    );

    setup.recover();
    let ended = setup.hook.requests("/json", 2).remove(1).body;
    assert_eq!(
        (&ended["status"], &ended["groupKey"]),
        (&json!("resolved"), &request.body["groupKey"])
    );
    assert!(text(&setup.hook.requests("/slack", 2)[1].body["text"]).starts_with("*Resolved*"));
    assert_eq!(setup.server.cli(&["alerts"]).status.code(), Some(1));
    let history = json_lines(&stdout_of(&setup.server.cli(&["alerts", "history", "--json"])));
    assert_eq!((history.len(), &history[0]["state"]), (1, &json!("resolved")));
}

#[test]
fn a_crash_neither_loses_nor_repeats_a_notification() {
    let mut setup = Setup::start(ERRORS, None);
    setup.hook.refuse(Some(503));
    setup.fail();
    let before = setup.alerts(|all| all["problems"].as_array().unwrap().len() == 3);
    assert!(before["problems"].to_string().contains("to plain: it answers 503"), "{before}");
    poll("retries", || (setup.hook.refused() >= 6).then_some(()));
    setup.crash_and_restart();
    setup.hook.refuse(None);
    setup.hook.requests("/json", 1);
    let after = setup.alerts(|all| all["problems"] == json!([]));
    assert_eq!(after["alerts"][0]["fired"], before["alerts"][0]["fired"]);

    setup.crash_and_restart();
    setup.wait_for_evaluations();
    setup.recover();
    let sent = setup.hook.requests("/json", 2);
    assert_eq!(Vec::from_iter(sent.iter().map(|it| &it.body["status"])), ["firing", "resolved"]);
}

#[test]
fn a_bad_file_keeps_the_rules_and_a_removed_rule_ends_its_alerts() {
    let setup = Setup::start(ERRORS, None);
    setup.fail();
    setup.hook.requests("/json", 1);
    let file = setup.path("rules.toml");
    std::fs::write(&file, ERRORS.replace("every", "evrey")).unwrap();
    setup.alerts(|all| all["problems"].to_string().contains("line 4: unknown field `evrey`"));
    assert_eq!(metric(&setup.server, "needle_alerts_rule_file_valid"), 0);
    setup.wait_for_evaluations();
    assert_eq!(setup.alerts(|_| true)["alerts"][0]["state"], "firing");
    let mut start = needle(&["serve", "--alert-rules", file.to_str().unwrap()]);
    start.args(FREE_PORTS).arg("--data").arg(setup.path("other"));
    assert_eq!(run(&mut start).status.code(), Some(78));

    std::fs::write(&file, "[[rule]]\nname = 'silent'\nquery = 'zz | count() | where count=0'")
        .unwrap();
    let mut sent = Vec::from_iter(
        setup.hook.requests("/json", 3)[1..]
            .iter()
            .map(|it| format!("{} {}", it.body["commonLabels"]["alertname"], it.body["status"])),
    );
    sent.sort();
    assert_eq!(sent, [r#""errors" "resolved""#, r#""silent" "firing""#]);
    setup.alerts(|all| all["rules"] == 1 && all["problems"] == json!([]));
}

#[test]
fn a_rule_that_fails_is_an_alert() {
    let rule = "[[rule]]\nname = 'r'\nevery = '1s'\nquery = 'space | count() by service'";
    let mut setup = Setup::start(rule, None);
    setup.server.send_lines(&[json!({"service": "till", "msg": "no space"})]);
    setup.hook.requests("/json", 1);
    setup.server.stop();
    for day in std::fs::read_dir(setup.server.data().join("default/logs")).unwrap() {
        for shard in std::fs::read_dir(day.unwrap().path()).unwrap() {
            let path = shard.unwrap().path();
            std::fs::write(&path, vec![0; path.metadata().unwrap().len() as usize]).unwrap();
        }
    }
    setup.crash_and_restart();

    // The server sends the first alert again if it has stopped before the hook answered.
    poll("the alert about the rule", || {
        let mut sent = setup.hook.requests("/json", 2).into_iter();
        sent.find(|request| request.body["commonLabels"]["alertname"] == "NeedleRuleFailed")
    });
    assert_eq!(setup.alerts(|_| true)["alerts"].as_array().unwrap().len(), 2);
}

#[test]
fn a_file_is_tried_on_the_past() {
    let (server, folder) = (crate::why::incident(), tempfile::tempdir().unwrap());
    let file = folder.path().join("rules.toml");
    let rules = "[[rule]]\nname = 'errors'\nquery = 'level:error | count() by pod | where count>3'\n\
                 [[rule]]\nname = 'causes'\nwhy = true\nevery = '3m'\n";
    std::fs::write(&file, rules).unwrap();
    let test = |until: &str| {
        let range = ["--since", "2026-01-05T10:00:00Z", "--until", until];
        let format = ["-o", "csv", "--fields", "rule,fired,labels"];
        server.cli(&[&["alerts", "test", file.to_str().unwrap()][..], &range, &format].concat())
    };
    insta::assert_snapshot!(stdout_of(&test("2026-01-05T10:20:00Z")), @r"
    rule,fired,labels
    errors,2026-01-05T10:15:30Z,alertname=errors pod=b tenant=default
    causes,2026-01-05T10:18:00Z,alertname=causes service=stock tenant=default
    ");
    assert_eq!(test("2026-01-05T10:15:00Z").status.code(), Some(1));
}

/// Sends twenty minutes of requests that end now. For the last four, their database is slow.
fn send_slow_database(server: &Server) {
    let now_us = jiff::Timestamp::now().as_microsecond();
    let spans = (1..=600_i64).flat_map(|request| {
        let delay_us = if request > 480 { 400_000 } else { 0 };
        let span = |depth: i64, service: &str, kind: &str, name: &str| {
            json!({
                "traceId": format!("a1b2c3d4e5f60718{:016x}", request << 32),
                "id": format!("{:016x}", 8 * request + depth),
                "parentId": (depth > 0).then(|| format!("{:016x}", 8 * request + depth - 1)),
                "localEndpoint": {"serviceName": service},
                "kind": kind,
                "name": name,
                "timestamp": now_us - (601 - request) * 2_000_000 + depth * 1_000,
                "duration": delay_us + 10_000 - depth * 2_000,
            })
        };
        let mut statement = span(3, "stock", "CLIENT", "SELECT items");
        statement["tags"] = json!({"db.system": "postgresql", "db.statement": "SELECT a FROM b"});
        [
            span(0, "gateway", "SERVER", "GET /items"),
            span(1, "gateway", "CLIENT", "GET"),
            span(2, "stock", "SERVER", "GET /stock"),
            statement,
        ]
    });
    let body = Value::from_iter(spans).to_string();
    assert_eq!(server.post("/api/v2/spans", "application/json", body).status, 202);
}

#[test]
fn the_alert_of_a_database_names_the_affected_service_and_keeps_its_fingerprint() {
    let setup = Setup::start("[[rule]]\nname = 'causes'\nwhy = true\nevery = '1s'", None);
    send_slow_database(&setup.server);
    let sent = setup.hook.requests("/json", 1).remove(0).body;
    let labels = json!({"alertname": "causes", "tenant": "default", "service": "postgresql",
        "affected_service": "stock"});
    assert_eq!(sent["alerts"][0]["labels"], labels);
    assert_eq!(setup.hook.requests("/api/v2/alerts", 1)[0].body[0]["labels"], labels);

    // 0.2.0 gives this fingerprint to the same alert.
    let listed = setup.alerts(|all| all["alerts"][0]["labels"] == labels);
    assert_eq!(listed["alerts"][0]["fingerprint"], "4f6e0d220c1139c0");

    // The end must have the labels of the start, though the deletion erases them in the history.
    stdout_of(&setup.server.cli(&["delete", "--query", "kind:span", "--yes"]));
    let ended = setup.hook.requests("/json", 2).remove(1).body;
    assert_eq!(ended["status"], "resolved");
    assert_eq!(ended["alerts"][0]["labels"], labels);
    let history = setup.server.get("/api/v1/alerts/history", &[]).text();
    assert!(!history.contains(r#""affected_service":"stock""#), "{history}");
}

#[test]
#[ignore = "needs outside clients"]
fn alertmanager_shows_an_alert_until_it_ends() {
    let folder = tempfile::tempdir().unwrap();
    let config = folder.path().join("alertmanager.yml");
    std::fs::write(&config, "route: {receiver: none}\nreceivers: [{name: none}]\n").unwrap();
    let mut command = Command::new("prometheus-alertmanager");
    command.args(["--cluster.listen-address=", "--web.listen-address=127.0.0.1:0"]);
    command.arg("--config.file").arg(config).arg("--storage.path").arg(folder.path());
    let alertmanager = Process::spawn(&mut command);
    let url = poll("its address", || {
        let stderr = alertmanager.stderr();
        let (address, _) = stderr.split_once("\"Listening on\" address=")?.1.split_once('\n')?;
        Some(format!("http://{address}"))
    });
    let shown = |count: usize| {
        poll("its alerts", || {
            let alerts = try_get(&format!("{url}/api/v2/alerts"), &[]).ok()?.json();
            (alerts.as_array()?.len() == count).then_some(alerts)
        })
    };
    let setup = Setup::start(ERRORS, Some(&url));
    setup.fail();
    let (alert, sent) = (shown(1)[0].clone(), setup.hook.requests("/json", 1).remove(0).body);
    for field in ["labels", "annotations", "startsAt", "generatorURL"] {
        assert_eq!(alert[field], sent["alerts"][0][field]);
    }
    setup.recover();
    shown(0);
}

/// Starts a server with a firing alert for the webhook at `url`. `roots` are all CA certificates of
/// its system.
fn firing_server(url: &str, roots: &str) -> Server {
    let data = tempfile::tempdir().unwrap();
    let path = |name: &str| data.path().join(name);
    let rules = path("rules.toml");
    let settings = format!("alert_rules = {rules:?}\n[alerts.webhooks.plain]\nurl = '{url}'\n");
    std::fs::write(rules, ERRORS).unwrap();
    std::fs::write(path("needle.toml"), settings).unwrap();
    std::fs::write(path("roots.pem"), roots).unwrap();

    let mut command = needle(&["serve"]);
    command
        .args(FREE_PORTS)
        .arg("--data")
        .arg(path("data"))
        .arg("--config")
        .arg(path("needle.toml"));
    command.env("SSL_CERT_FILE", path("roots.pem")).env_remove("SSL_CERT_DIR");
    let server = Server::started(Process::spawn(&mut command), data);
    server.send_lines(&[1, 2].map(|n| json!({"level": "error", "msg": "failed", "n": n})));
    server
}

#[test]
fn a_system_without_ca_certificates_reaches_a_receiver_by_http() {
    let hook = Webhook::start();
    let _server = firing_server(&format!("{}/json", hook.url), "");
    assert_eq!(hook.requests("/json", 1)[0].body["status"], "firing");
}

#[test]
fn a_receiver_by_https_needs_a_ca_of_the_system_and_a_broken_one_does_no_harm() {
    // The receiver is a second server, which stores each notification as a log.
    let authority = Authority::new();
    let flags = authority.flags(false);
    let receiver = Server::start_with(&Vec::from_iter(flags.iter().map(String::as_str)));
    let url = receiver.url().replace("http://", "https://") + "/api/v1/logs";
    let root_of =
        |authority: &Authority| std::fs::read_to_string(authority.path("ca.pem")).unwrap();

    let stranger = firing_server(&url, &root_of(&Authority::new()));
    poll("the refusal of the certificate", || {
        let alerts = stranger.get("/api/v1/alerts", &[]).expect(200);
        alerts["problems"].to_string().contains("certificate").then_some(())
    });

    let broken = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
    let _server = firing_server(&url, &format!("{broken}{}", root_of(&authority)));
    authority.wait_for_record(&receiver);
}

#[test]
fn a_receiver_gets_only_the_alerts_of_its_tenants() {
    let hook = Webhook::start();
    let url = &hook.url;
    let (_folder, server) = crate::otlp::configured(&format!(
        "alertmanager = '{url}'\n[alerts.webhooks]\nplain = {{ url = '{url}/plain' }}\n\
         chat = {{ url = '{url}/chat', format = 'slack' }}\n\
         hr = {{ url = '{url}/hr', tenants = ['hr'] }}\n\
         all = {{ url = '{url}/all', tenants = ['*'] }}\n"
    ));
    let fire = |tenant: &str| {
        let token = crate::guard::token(&server, "admin", tenant);
        let line = json!({"level": "error", "msg": format!("secret-of-{tenant}")});
        crate::guard::send(&server, &token, &line).expect(200);
        let rule = json!({"name": "e", "query": "level:error | count() by body", "every": "1s"});
        let request = ureq::put(format!("{}/api/v1/alerts/rules/e", server.url()));
        request.header("authorization", format!("Bearer {token}")).send_json(rule).unwrap();
        let rules = crate::guard::as_caller(&server, "GET", "/api/v1/alerts/rules", &token);
        rules.expect(200)["receivers"].take()
    };
    let has_text = |path: &str, count: usize| {
        let requests = hook.requests(path, count);
        let bodies = String::from_iter(requests.iter().map(|it| it.body.to_string()));
        ["hr", "default"].map(|tenant| bodies.contains(&format!("secret-of-{tenant}")))
    };

    assert_eq!(fire("hr"), json!(["all", "hr"]));
    assert_eq!([has_text("/hr", 1), has_text("/all", 1)], [[true, false]; 2]);
    assert_eq!(fire("default").as_array().unwrap().len(), 4);
    for path in ["/plain", "/chat", "/api/v2/alerts"] {
        assert_eq!(has_text(path, 1), [false, true], "{path}");
    }
    poll("both alerts", || (has_text("/all", 2) == [true, true]).then_some(()));
    assert_eq!(has_text("/hr", 1), [true, false]);
}
