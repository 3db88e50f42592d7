//! Nodes show each other the certificates that were renewed while they ran.

use std::os::unix::fs::PermissionsExt;

use ureq::tls::{Certificate, ClientCert, PrivateKey, RootCerts, TlsConfig};

use crate::harness::poll;
use crate::nodes::{Cluster, Node};
use crate::records::lines;

/// Writes a certificate that is its own CA. Returns a client that trusts it and shows it.
fn renew(cluster: &Cluster) -> ureq::Agent {
    let pair = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let (certificate, key) = (pair.cert.pem(), pair.signing_key.serialize_pem());
    std::fs::write(cluster.path("cert"), &certificate).unwrap();
    std::fs::write(cluster.path("key"), &key).unwrap();
    std::fs::set_permissions(cluster.path("key"), PermissionsExt::from_mode(0o600)).unwrap();
    let chain = [Certificate::from_pem(certificate.as_bytes()).unwrap()];
    let own = ClientCert::new_with_certs(&chain, PrivateKey::from_pem(key.as_bytes()).unwrap());
    let tls = TlsConfig::builder()
        .unversioned_rustls_crypto_provider(needle_storage::tls_provider())
        .root_certs(RootCerts::new_with_certs(&chain))
        .client_cert(Some(own));
    ureq::Agent::config_builder().tls_config(tls.build()).proxy(None).build().new_agent()
}

#[test]
fn scans_and_statements_are_shared_after_the_ca_and_the_certificates_are_replaced() {
    let cluster = Cluster::on_files();
    cluster.configure("[cluster]\ndistributed_rows_min = 1\n[storage]\nmerge_rows_max = 1");
    let mut writer = cluster.node("all");
    for part in lines(0..200).chunks(10) {
        writer.send(part);
        writer.flush(false);
    }
    writer.process.signal(rustix::process::Signal::TERM);
    writer.process.wait();
    let (cert, key) = (cluster.path("cert"), cluster.path("key"));
    let flags = ["--tls-cert", &cert, "--tls-key", &key, "--tls-client-ca", &cert];
    renew(&cluster);
    let asked = cluster.node_with("query", &flags);
    let client = renew(&cluster);
    let get = |node: &Node, path: &str| {
        let answer = client.get(format!("https://{}{path}", node.process.address("http"))).call();
        answer.ok()?.into_body().read_to_string().ok()
    };
    poll("the new certificate", || get(&asked, "/readyz"));

    let _other = cluster.node_with("query", &flags);
    get(&asked, "/api/v1/histogram?q=ms%3E3&by=service").unwrap();
    get(&asked, "/api/v1/aggregate?q=*%7Csum(ms),distinct(ms)%20by%20service").unwrap();
    let metrics = get(&asked, "/metrics").unwrap();
    let is_zero = |name: &str| metrics.contains(&format!("\nneedle_cluster_{name}_total 0"));
    assert!(!is_zero("scan_parts") && !is_zero("distributed_queries"));
    assert!(is_zero("failed_scan_parts") && is_zero("repeated_queries"));
}
