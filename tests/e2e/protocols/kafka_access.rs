//! Signs in at a proxy that adds TLS and SASL to librdkafka's mock cluster, and tries wrong
//! settings.

use std::fs;
use std::process::Command;

use needle_test_support::kafka::{Kafka, assert_each_is_stored_once};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

use crate::encrypted::Authority;
use crate::harness::{Process, needle, repository, run, stdout_of};
use crate::otlp::configured;

/// Gives the server a certificate of an intermediate CA, and writes `root.pem` and `issuer.pem`.
fn issue_by_intermediate(authority: &Authority) {
    let key = || KeyPair::generate().unwrap();
    let named = |name: &str| {
        let mut parameters = CertificateParams::default();
        parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        parameters.distinguished_name.push(DnType::CommonName, name);
        parameters
    };
    let root = CertifiedIssuer::self_signed(named("root"), key()).unwrap();
    let issuer = CertifiedIssuer::signed_by(named("issuer"), key(), &root).unwrap();
    let own = key();
    let server = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
    for (file, text) in [
        ("root.pem", root.pem()),
        ("issuer.pem", issuer.pem()),
        ("server.pem", server.signed_by(&own, &issuer).unwrap().pem() + &issuer.pem()),
        ("server.key", own.serialize_pem()),
    ] {
        fs::write(authority.path(file), text).unwrap();
    }
}

#[test]
fn tls_and_each_mechanism_of_sasl_work() {
    let authority = Authority::new();
    issue_by_intermediate(&authority);
    let trust = |file| fs::copy(authority.path(file), authority.path("trusted.pem")).unwrap();
    trust("root.pem");
    let kafka = Kafka::start(1, 1);
    kafka.produce(0..5);
    let mut script = Command::new("python3");
    script.arg(repository().join("tests/sdk/python/kafka_proxy.py"));
    let proxy = Process::spawn(script.arg(kafka.mock.bootstrap_servers()).arg(authority.path("")));
    proxy.wait_until_ready();
    let start = |mechanism: &str, password: &str, properties: &str| {
        fs::write(authority.path("password"), password).unwrap();
        configured(&format!(
            "kafka = ['{}']\nkafka_topics = ['logs']\nkafka_sasl = '{mechanism}'\n\
             kafka_user = 'needle'\nkafka_password_file = '{folder}/password'\n\
             kafka_ca = '{folder}/trusted.pem'\nkafka_cert = '{folder}/client.pem'\n\
             kafka_key = '{folder}/client.key'\n[kafka_properties]\n{properties}",
            proxy.address("kafka"),
            folder = authority.path("").display(),
        ))
    };
    let provider =
        format!("sasl.oauthbearer.token.endpoint.url = 'http://{}'", proxy.address("oidc"));
    for (mechanism, password, properties) in [
        ("plain", "secret\n", ""),
        ("scram-sha-256", "\u{feff}secret\r\n", ""),
        ("SCRAM-SHA-512", "secret", ""),
        ("oauthbearer", "secret", &provider),
    ] {
        let (_file, server) = start(mechanism, password, properties);
        assert_each_is_stored_once(&server.url(), 0..5);
    }
    let (_file, server) = start("oauthbearer", "expired", "");
    server.process().wait_for_text("SASL authentication error");
    assert!(server.search("*").is_empty());
    fs::write(authority.path("password"), "token\n").unwrap();
    assert_each_is_stored_once(&server.url(), 0..5);

    trust("ca.pem");
    let (_file, server) = start("plain", "secret", "");
    server.process().wait_for_text("certificate verify failed");
    if cfg!(target_os = "linux") {
        trust("issuer.pem");
        let (_file, server) = start("plain", "secret", "");
        assert_each_is_stored_once(&server.url(), 0..5);
    }
}

#[test]
fn a_wrong_setting_ends_the_start_and_no_output_has_a_secret() {
    let folder = tempfile::tempdir().unwrap();
    let with = |command: &str, settings: &str| {
        let file = folder.path().join("needle.toml");
        let common = format!("data = {:?}\nkafka = ['127.0.0.1:0']", folder.path().join("data"));
        let ports = "http = '127.0.0.1:0'\notlp_http = '127.0.0.1:0'\notlp_grpc = '127.0.0.1:0'";
        fs::write(&file, format!("{common}\n{ports}\nkafka_topics = {settings}")).unwrap();
        run(needle(&[command, "--config"]).arg(file))
    };
    for (settings, expected) in [
        ("['logs-*']", "a pattern begins with ^"),
        ("['^(']", "unclosed group"),
        ("['a']\nkafka_sasl = 'oauthbearer'", "needs a token in --kafka-password-file"),
        ("['a']\nkafka_properties.'sasl.pasword' = 'hunter2'", "No such configuration property"),
        ("['a']\nkafka_properties.auto.offset.reset = 'latest'", "use --kafka-start"),
        ("['a']\nkafka_properties.'enable.auto.commit' = true", "needle sets it"),
    ] {
        let output = with("serve", settings);
        let text = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(78), "{text}");
        assert!(text.contains(expected) && !text.contains("hunter2"), "{text}");
    }
    let shown = stdout_of(&with("config", "['a']\nkafka_properties.'sasl.password' = 'hunter2'"));
    assert!(shown.contains("sasl.password") && !shown.contains("hunter2"), "{shown}");
}
