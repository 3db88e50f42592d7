//! Tests named roles, what they own, and that a filter goes by where a record comes from.

use std::io::Read as _;
use std::path::Path;

use serde_json::{Value, json};

use crate::guard::{as_caller, send, token_with};
use crate::harness::{Server, needle, poll, post, request_with, run, stdout_of};
use crate::otlp::{configured, now};

const ROLES: &str = r#"[access]
roles = [
    { name = "shop", scopes = ["read"], filter = "service:shop" },
    { name = "pay", scopes = ["read"], filter = "service:pay" },
    { name = "send", scopes = ["ingest"] },
    { name = "legal", scopes = ["admin"], tenant = "legal" },
]"#;

fn member(server: &Server, folder: &Path, roles: &[&str]) -> String {
    let config = format!("--config={}", folder.join("needle.toml").display());
    let roles = roles.iter().flat_map(|role| ["--role", role]);
    token_with(server, &Vec::from_iter(roles.chain([config.as_str()])))
}

fn restart(server: &mut Server, folder: &Path, settings: &str) {
    let file = folder.join("needle.toml");
    std::fs::write(&file, settings).unwrap();
    server.stop();
    server.start_again_with(&["--config", file.to_str().unwrap()]);
}

fn put(server: &Server, token: &str, path: &str, body: &Value) -> u16 {
    let request = ureq::put(format!("{}/api/v1/{path}", server.url()));
    let request = request.header("authorization", format!("Bearer {token}"));
    request.config().http_status_as_error(false).build().send_json(body).unwrap().status().as_u16()
}

/// The values at some places of the items of a list, joined by a blank for each item.
fn listed(server: &Server, token: &str, (path, key): (&str, &str), places: &[&str]) -> Vec<String> {
    let answer = as_caller(server, "GET", &format!("/api/v1/{path}"), token).expect(200);
    let described = |item: &Value| {
        Vec::from_iter(places.iter().filter_map(|place| item.pointer(place)?.as_str())).join(" ")
    };
    let mut items = Vec::from_iter(answer[key].as_array().unwrap().iter().map(described));
    items.sort();
    items
}

/// The routes of what people save, each with the key of its list and a valid body.
fn saved_kinds() -> [((&'static str, &'static str), Value); 2] {
    [
        (("boards", "boards"), json!({"panels": []})),
        (("saved-searches", "searches"), json!({"link": "/"})),
    ]
}

#[test]
fn the_roles_of_a_token_add_up_and_follow_the_settings() {
    let (folder, mut server) = configured(ROLES);
    let folder = folder.path();
    let both = member(&server, folder, &["shop", "pay", "send"]);
    let shop = member(&server, folder, &["shop"]);
    for service in ["shop", "pay", "bank"] {
        send(&server, &both, &json!({"service": service, "msg": "a"})).expect(200);
    }
    send(&server, &shop, &json!({"msg": "a"})).expect(403);
    let seen = |server: &Server, token| listed(server, token, ("search", "records"), &["/service"]);
    assert_eq!(seen(&server, &both), ["pay", "shop"]);
    for (role, problem) in [("legal", "several tenants"), ("shp", "no role")] {
        let mut create = needle(&["token", "create", "--role=shop", "--role", role, "--config"]);
        let said = run(create.arg(folder.join("needle.toml")).arg("--data").arg(server.data()));
        assert!(String::from_utf8_lossy(&said.stderr).contains(problem), "{said:?}");
    }
    let edited = ROLES.replace("service:pay", "service:bank").replace("\"shop\"", "\"store\"");
    restart(&mut server, folder, &edited);
    assert_eq!(seen(&server, &both), ["bank"]);
    as_caller(&server, "GET", "/api/v1/count", &shop).expect(401);
}

#[test]
fn the_members_of_a_role_and_admins_share_what_it_owns() {
    let (folder, server) = configured(ROLES);
    let [shop, pay, both] =
        [&["shop"][..], &["pay"], &["shop", "pay"]].map(|it| member(&server, folder.path(), it));
    let [admin, reader] = ["--scope=admin", "--scope=read"].map(|it| token_with(&server, &[it]));
    for (list, body) in saved_kinds() {
        let path = format!("{}/errors", list.0);
        let of_pay = format!("{path}?role=pay");
        for (token, path, status) in [
            (&shop, &path, 200),
            (&both, &of_pay, 200),
            (&admin, &path, 200),
            (&shop, &of_pay, 403),
        ] {
            assert_eq!(put(&server, token, path, &body), status, "{path}");
        }
        let seen = |token| listed(&server, token, list, &["/name", "/role"]);
        assert_eq!(seen(&pay), ["errors pay"]);
        assert_eq!(seen(&both), ["errors pay", "errors shop"]);
        assert_eq!(seen(&reader), ["errors"]);
        assert_eq!(seen(&admin), ["errors", "errors pay", "errors shop"]);
        for path in [&path, &path, &of_pay] {
            as_caller(&server, "DELETE", &format!("/api/v1/{path}"), &admin).expect(200);
        }
        assert_eq!(seen(&admin), ["errors shop"]);
    }
}

#[test]
fn a_role_takes_over_what_the_readers_of_its_filter_have_saved() {
    let (folder, mut server) = configured("");
    let old = token_with(&server, &["--scope=read", "--filter=service:shop"]);
    for (list, body) in saved_kinds() {
        assert_eq!(put(&server, &old, &format!("{}/errors", list.0), &body), 200);
    }
    restart(&mut server, folder.path(), ROLES);
    restart(&mut server, folder.path(), &ROLES.replace("service:shop", "namespace:shop"));
    let [shop, pay] = ["shop", "pay"].map(|role| member(&server, folder.path(), &[role]));
    for (list, _) in saved_kinds() {
        let seen = |token| listed(&server, token, list, &["/name", "/role"]);
        assert_eq!([seen(&old), seen(&shop)].concat(), ["errors", "errors shop"]);
        assert_eq!(seen(&pay), [""; 0]);
    }
}

#[test]
fn a_rule_of_a_role_reads_only_its_records_and_only_its_members_see_it() {
    let (folder, server) = configured(ROLES);
    let [shop, pay] = ["shop", "pay"].map(|role| member(&server, folder.path(), &[role]));
    let [admin, reader] = ["--scope=admin", "--scope=read"].map(|it| token_with(&server, &[it]));
    for service in ["shop", "pay"] {
        send(&server, &admin, &json!({"time": now(), "service": service, "msg": "a"})).expect(200);
    }
    let save = |token, name: &str, role: Option<&str>| {
        let rule =
            json!({"name": name, "query": "| count() by service", "every": "1s", "role": role});
        put(&server, token, &format!("alerts/rules/{name}"), &rule)
    };
    assert_eq!([save(&shop, "own", None), save(&admin, "all", None)], [200, 200]);
    assert_eq!([save(&pay, "own", None), save(&pay, "all", None)], [400, 400]);
    assert_eq!([save(&pay, "new", Some("shop")), save(&reader, "new", None)], [403, 403]);
    as_caller(&server, "DELETE", "/api/v1/alerts/rules/own", &pay).expect(400);
    let places = ["/rule", "/labels/service", "/labels/needle_role"];
    let alerts = |token| listed(&server, token, ("alerts", "alerts"), &places);
    poll("three alerts", || (alerts(&admin).len() == 3).then_some(()));
    assert_eq!(alerts(&shop), ["own shop shop"]);
    assert_eq!(alerts(&reader), ["all pay", "all shop"]);
    assert_eq!(listed(&server, &pay, ("alerts/rules", "rules"), &[]), [""; 0]);
    assert_eq!(save(&admin, "all", Some("pay")), 200);
    poll("the alert of the new owner", || (alerts(&pay) == ["all pay pay"]).then_some(()));
    assert_eq!(listed(&server, &pay, ("alerts/history", "alerts"), &places), [""; 0]);
}

#[test]
fn a_filter_goes_by_the_origin_of_a_record() {
    let server = Server::start();
    let pods = tempfile::tempdir().unwrap();
    for (pod, lines) in [
        ("shop_shop-cart", [r#"{"msg":"s1","namespace":"sessions"}"#, "msg=s2 service=payments"]),
        (
            "vault_vault-operator",
            [r#"{"msg":"v1","namespace":"shop"}"#, "msg=v2 service=shop-cart"],
        ),
    ] {
        let uid = "0a1b2c3d-0000-4000-8000-000000000001";
        let folder = pods.path().join(format!("var/log/pods/{pod}-7d9f8b6c4-x2x8q_{uid}/app"));
        std::fs::create_dir_all(&folder).unwrap();
        let lines = lines.map(|line| format!("{} stdout F {line}\n", jiff::Timestamp::now()));
        std::fs::write(folder.join("0.log"), lines.concat()).unwrap();
    }
    stdout_of(&server.cli(&["send", pods.path().join("var/log/pods").to_str().unwrap()]));
    server
        .send_lines(&[json!({"msg": "plain", "service": "cron", "env": "prod", "pod": "shop-1"})]);
    let line = r#"{"msg":"loki","namespace":"shop","pod":"shop-1","team":"b"}"#;
    let labels = json!({"app": "mail", "pod_name": "mail-1", "team": "a"});
    let push = json!({"streams": [{"stream": labels, "values": [[now().to_string(), line]]}]});
    assert!(server.post("/loki/api/v1/push", "application/json", push.to_string()).status < 300);
    let of_shop = json!({"namespace_name": "shop", "pod_name": "shop-cart-0"});
    let of_vault = json!({"namespace_name": "vault", "pod_name": "v-0", "container_name": "op"});
    let inner = json!({"msg": "v3", "kubernetes": of_shop}).to_string();
    let labels = json!({"team": "vault"});
    let of_vector = json!({"pod_namespace": "vault", "pod_name": "v-0", "pod_labels": labels});
    let mentioned = json!({"pod_namespace": "shop", "pod_labels": {"team": "shop"}});
    let carried = json!({"msg": "v7", "kubernetes": mentioned}).to_string();
    // The pod of a shipper prints the record of another pod.
    let printed = json!({"stream": "stdout", "log": "v8", "kubernetes": of_shop}).to_string();
    server.send_lines(&[
        json!({"kubernetes": of_vector, "message": carried, "source_type": "kubernetes_logs"}),
        json!({"kubernetes": of_vector, "message": printed, "source_type": "kubernetes_logs"}),
        json!({"stream": "stdout", "log": inner, "kubernetes": of_vault}),
        json!({"stream": "stdout", "msg": "v4", "service": "shop-cart", "kubernetes": of_vault}),
    ]);
    // Shippers have put the keys of these lines beside their own.
    let flat = [
        format!(r#"{{"msg":"v6","kubernetes.namespace_name":"shop","kubernetes":{of_vault}}}"#),
        format!(r#"{{"log":"v9","kubernetes.pod_namespace":"shop","kubernetes":{of_vault}}}"#),
        format!(r#"{{"kubernetes":{of_vault},"kubernetes.namespace":"shop","msg":"va"}}"#),
        format!(
            r#"{{"msg":"vb","kubernetes":{{"labels":{{"app":"shop-x"}}}},"kubernetes":{of_vault}}}"#
        ),
    ]
    .join("\n");
    let syslog =
        format!("<14>1 {} db9 op 1 - - {}", jiff::Timestamp::now(), inner.replace("v3", "db"));
    server.post("/api/v1/logs", "application/x-ndjson", flat).expect(200);
    server.post("/api/v1/logs", "text/plain", syslog).expect(200);
    let values = [[now().to_string(), inner.replace("v3", "v5")]];
    let push =
        json!({"streams": [{"stream": {"app": "v", "namespace": "vault"}, "values": values}]});
    assert!(server.post("/loki/api/v1/push", "application/json", push.to_string()).status < 300);
    let admin = token_with(&server, &["--scope=admin"]);
    let cases = [
        ("namespace:shop", "s1 s2"),
        ("namespace!=shop", "v1 v2 v3 v4 v5 v6 v7 v8 v9 va vb"),
        ("-namespace:shop", "plain v1 v2 v3 v4 v5 v6 v7 v8 v9 va vb"),
        ("service:shop-*", "s1 s2"),
        ("-service:shop-*", "db loki plain v1 v2 v3 v4 v5 v6 v7 v8 v9 va vb"),
        ("k8s.namespace.name:vault", "v1 v2 v3 v4 v5 v6 v7 v8 v9 va vb"),
        ("kubernetes.namespace_name:shop", "s1 s2"),
        ("kubernetes.pod_namespace:shop", "s1 s2"),
        ("kubernetes.namespace:shop", "s1 s2"),
        ("kube_namespace:shop", "s1 s2"),
        ("kubernetes.pod.name:shop-*", "s1 s2"),
        ("kubernetes.container.name:op", "v3 v4 v6 v9 va vb"),
        ("kubernetes.pod_labels.team:shop", ""),
        ("kubernetes.pod_labels.team:vault", "v7 v8"),
        ("pod:shop-*", "s1 s2"),
        ("pod:mail-1", "loki"),
        ("env:prod", "plain"),
        ("team:a", "loki"),
        ("team:b", ""),
    ];
    let tokens = cases.map(|(it, _)| token_with(&server, &["--scope=read", "--filter", it]));
    for step in ["in memory", "in shards"] {
        for ((filter, expected), token) in cases.iter().zip(&tokens) {
            let bodies = listed(&server, token, ("search", "records"), &["/body"]);
            assert_eq!(bodies.join(" "), *expected, "{filter} {step}");
        }
        as_caller(&server, "POST", "/api/v1/admin/flush", &admin).expect(200);
    }
}

#[test]
fn no_line_names_the_pod_or_the_sender_through_any_way_in() {
    let server = Server::start();
    let of_shop =
        json!({"namespace_name": "shop", "pod_name": "shop-0", "labels": {"app": "shop"}});
    let of_vault =
        json!({"namespace_name": "vault", "pod_name": "v-0", "labels": {"app": "vault"}});
    let lines = [
        json!({"msg": "a", "service": "shop"}),
        json!({"msg": "b", "kubernetes.labels.app": "shop", "kubernetes.host": "shop"}),
        json!({"msg": "c", "kube_namespace": "shop", "pod_name": "shop-0"}),
        json!({"msg": "d", "kubernetes": of_shop}),
        json!({"log": "e", "stream": "stdout", "kubernetes": of_shop}),
        json!({"message": "f", "ddsource": "go", "service": "shop"}),
    ];
    let syslog = "<11>Dec 30 10:12:04 n1 shop[9]: g".to_owned();
    let of_file = "/api/v1/logs?default_service=vault&resource.k8s.namespace.name=vault\
        &resource.k8s.pod.name=v-0";
    let mut sent = 0;
    for line in lines.map(|line| line.to_string()).into_iter().chain([syslog]) {
        let carried = json!({"stream": "stdout", "log": line, "kubernetes": of_vault}).to_string();
        let members = line.strip_suffix('}');
        let merged =
            members.map_or(carried.clone(), |it| format!(r#"{it},"kubernetes":{of_vault}}}"#));
        let bulk = |record| format!("{{\"create\":{{\"_index\":\"logs\"}}}}\n{record}\n");
        let tags = "kube_namespace:vault,pod_name:v-0";
        let tagged = json!([{"message": line, "service": "vault", "ddtags": tags}]);
        let labels = json!({"app": "vault", "namespace": "vault", "pod": "v-0"});
        let fields =
            json!({"namespace": "vault", "k8s.pod.name": "v-0", "container_name": "vault"});
        let shipped = json!([{"message": line, "kubernetes": of_vault}]);
        let stream = json!({"stream": labels, "values": [[now().to_string(), line]]});
        for (path, body) in [
            ("/api/v1/logs", carried.clone()),
            ("/api/v1/logs", merged.clone()),
            ("/elasticsearch/_bulk", bulk(&carried)),
            ("/elasticsearch/_bulk", bulk(&merged)),
            ("/services/collector/event", format!(r#"{{"event":{merged}}}"#)),
            ("/services/collector/event", json!({"event": line, "fields": fields}).to_string()),
            ("/api/v2/logs", tagged.to_string()),
            ("/api/v2/logs", shipped.to_string()),
            ("/loki/api/v1/push", json!({"streams": [stream]}).to_string()),
            (of_file, line.clone()),
        ] {
            assert!(server.post(path, "application/json", body).status < 300, "{path}");
            sent += 1;
        }
    }
    token_with(&server, &["--scope=admin"]);
    let seen = |filter| {
        let token = token_with(&server, &["--scope=read", "--filter", filter]);
        as_caller(&server, "GET", "/api/v1/search", &token).expect(200)["records"].take()
    };
    let foreign = seen("service:shop OR namespace:shop OR pod:shop-0 OR kubernetes.host:shop");
    assert_eq!(foreign, json!([]));
    assert_eq!(seen("service:vault namespace:vault pod:v-0").as_array().unwrap().len(), sent);
}

#[test]
fn a_filter_finds_the_origin_that_a_shipper_states_in_attributes() {
    let server = Server::start();
    let bulk = |record: Value| {
        let body = format!("{{\"create\":{{\"_index\":\"logs\"}}}}\n{record}\n");
        server.post("/elasticsearch/_bulk", "application/json", body).expect(200);
    };
    bulk(json!({"message": "beat", "host": {"name": "web-1"}, "env": "prod"}));
    bulk(json!({"log": r#"{"msg":"file","hostname":"db-1"}"#, "host": "web-2"}));
    let of_pod = json!({"log": "empty", "kubernetes": {"namespace_name": "pay", "pod_name": "p"}});
    for event in [
        json!({"event": "hec", "fields": {"namespace": "pay"}}),
        json!({"event": of_pod, "fields": {"pod": ""}}),
    ] {
        server.post("/services/collector/event", "application/json", event.to_string()).expect(200);
    }
    let line = r#"{"msg":"attr","host":"db-1","host.name":"db-1","deployment.environment":"prod"}"#;
    server.post("/api/v1/logs?attr.host=web-2&attr.env=", "application/json", line).expect(200);
    // Released versions have stored the names of all pods like this: not in the resource.
    bulk(json!({"message": "old", "k8s.namespace.name": "shop"}));
    let tags = "kube_namespace:vault,pod_name:v-0,env:prod,version:1";
    let line =
        json!({"msg": "dog", "env": "test", "host": "db-1", "service.version": "9"}).to_string();
    let tagged = json!([{"message": line, "hostname": "node-1", "ddtags": tags}]);
    server.post("/api/v2/logs", "application/json", tagged.to_string()).expect(202);
    let labels = json!({"namespace": "mail", "container": "smtp"});
    let values = [[now().to_string(), r#"{"msg":"loki","container":"other"}"#.to_owned()]];
    let push = json!({"streams": [{"stream": labels, "values": values}]});
    assert!(server.post("/loki/api/v1/push", "application/json", push.to_string()).status < 300);
    token_with(&server, &["--scope=admin"]);
    for (filter, expected) in [
        ("host:web-1", "beat"),
        ("namespace:shop", "old"),
        ("env:prod", "attr beat dog"),
        ("host:node-1", "dog"),
        ("host:web-2 OR version:1 OR namespace:pay", "attr dog empty file hec"),
        ("version:9 OR env:test OR host:db-1 OR container:other", ""),
        ("kubernetes.container_name:smtp container:smtp", "loki"),
    ] {
        let token = token_with(&server, &["--scope=read", "--filter", filter]);
        let bodies = listed(&server, &token, ("search", "records"), &["/body"]);
        assert_eq!(bodies.join(" "), expected, "{filter}");
    }
}

#[test]
fn a_filter_that_may_hide_nothing_by_mistake_is_refused() {
    let data = tempfile::tempdir().unwrap();
    let create = |filter| {
        let mut create = needle(&["token", "create", "--scope=read", "--filter", filter, "--data"]);
        let output = run(create.arg(data.path()));
        (output.status.success(), String::from_utf8(output.stderr).unwrap())
    };
    for (filter, reason) in [
        ("-namspace:vault", "did you mean `namespace`"),
        ("service:a -(tema:b OR level:debug)", "`tema` is an unknown field"),
        ("team:a OR -team:b", "`team!=VALUE`"),
        ("-(team!=a)", "unknown field"),
        ("-has:secret", "unknown field"),
        ("-resource.k8s.namspace.name:vault", "did you mean"),
        ("login or logout", "in capitals"),
        ("-level:debg", "not a level"),
    ] {
        let (is_created, said) = create(filter);
        assert!(!is_created && said.contains(reason), "{filter}: {said}");
    }
    assert_eq!(run(needle(&["token", "list", "--data"]).arg(data.path())).status.code(), Some(1));

    for filter in ["servce:pay", "team!=a", "team:* -team:a"] {
        let (is_created, said) = create(filter);
        assert!(is_created && said.contains("warning"), "{filter}: {said}");
    }
    for known in [
        "namespace:shop k8s.pod.name:a app:b -level:debug status:500 name:c resource.team:d",
        "-namespace:a -pod:b -host:c -env:d -version:e -instance:f -container:g -node:h -app:i",
        "-status:500 status!=404 -path:/a -http.route:b -kubernetes.namespace_name:c -has:error",
        "-attr.team:a -resource.team:a -secret -body:b -event:c -id:order-1 -kind:span",
    ] {
        let (is_created, said) = create(known);
        assert!(is_created && !said.contains("warning"), "{known}: {said}");
    }

    let config = data.path().join("needle.toml");
    for settings in ["[[access.roles]]\nscopes = ['read']", "[[oidc.groups]]\nscope = 'read'"] {
        let provider = "oidc_issuer = 'http://127.0.0.1'\noidc_client_id = 'needle'";
        let text = format!("{provider}\n{settings}\nname = 'a'\nfilter = '-namspace:vault'");
        std::fs::write(&config, text).unwrap();
        let output = run(needle(&["config", "--config"]).arg(&config));
        assert!(String::from_utf8_lossy(&output.stderr).contains("`namspace`"), "{output:?}");
        assert_eq!(output.status.code(), Some(78));
    }
}

#[test]
fn a_stored_token_with_a_mistyped_negation_is_refused_alone() {
    let mut server = Server::start();
    let admin = token_with(&server, &["--scope=admin"]);
    let reader = token_with(&server, &["--scope=read", "--filter=-namespace:vault"]);
    server.stop();
    let file = server.data().join("_needle/tokens.toml");
    let mistyped = std::fs::read_to_string(&file).unwrap().replace("-namespace", "-namspace");
    std::fs::write(file, mistyped).unwrap();
    server.start_again();

    let refusal = as_caller(&server, "GET", "/api/v1/search", &reader).expect(401);
    assert!(refusal.to_string().contains("filter of this token"), "{refusal}");
    assert!(server.process().stderr().contains("did you mean `namespace`"));
    as_caller(&server, "GET", "/api/v1/search", &admin).expect(200);
    stdout_of(&run(needle(&["token", "revoke", &reader, "--data"]).arg(server.data())));
}

#[test]
fn a_reset_ends_the_tokens_with_their_sessions_and_tails() {
    let mut server = Server::start();
    let token = token_with(&server, &["--scope=admin"]);
    let headers = [("sec-fetch-site", "same-origin"), ("content-type", "application/json")];
    let body = json!({"token": token}).to_string();
    let session = post(&format!("{}/api/v1/session", server.url()), &headers, body.as_bytes());
    let cookie = session.header("set-cookie").split(';').next().unwrap();
    let bearer = format!("Bearer {token}");
    let credentials = [("cookie", cookie), ("authorization", &bearer)];
    let tails = credentials.map(|(name, value)| {
        let tail = ureq::get(format!("{}/api/v1/tail", server.url())).header(name, value);
        tail.call().unwrap().into_body().into_reader()
    });

    stdout_of(&run(needle(&["token", "reset", "--yes", "--data"]).arg(server.data())));
    for mut tail in tails {
        std::io::copy(&mut tail, &mut std::io::sink()).unwrap();
    }
    let search = format!("{}/api/v1/search", server.url());
    for headers in [&credentials[..1], &credentials[1..], &[]] {
        let refusal = request_with("GET", &search, headers).expect(401);
        assert!(refusal.to_string().contains("were deleted"), "{refusal}");
    }
    server.stop();
    server.start_again();
    server.get("/api/v1/search", &[]).expect(200);
}

#[test]
fn signing_out_ends_the_tail_of_that_session_alone() {
    let server = Server::start();
    let token = token_with(&server, &["--scope=admin"]);
    let session = format!("{}/api/v1/session", server.url());
    let own = ("sec-fetch-site", "same-origin");
    let [(cookie, mut ended), (_, mut other)] = [(); 2].map(|()| {
        let body = json!({"token": token}).to_string();
        let answer = post(&session, &[own, ("content-type", "application/json")], body.as_bytes());
        let cookie = answer.header("set-cookie").split(';').next().unwrap().to_owned();
        let tail = ureq::get(format!("{}/api/v1/tail", server.url())).header("cookie", &cookie);
        (cookie, tail.call().unwrap().into_body().into_reader())
    });
    request_with("DELETE", &session, &[own, ("cookie", &cookie)]).expect(200);
    send(&server, &token, &json!({"msg": "afterwards"})).expect(200);
    let has_record = |tail: &mut ureq::BodyReader<'_>| {
        let (mut text, mut piece) = (String::new(), [0; 1024]);
        while let Ok(length @ 1..) = tail.read(&mut piece) {
            text += &String::from_utf8_lossy(&piece[..length]);
            if text.contains("afterwards") {
                return true;
            }
        }
        false
    };
    assert_eq!([has_record(&mut ended), has_record(&mut other)], [false, true]);
}
