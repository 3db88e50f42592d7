//! Tests an import that is repeated after a deletion on another node.

use crate::harness::stdout_of;
use crate::nodes::Cluster;

#[test]
fn every_ingest_node_knows_that_an_import_was_deleted() {
    let cluster = Cluster::on_files();
    let [ingest, other] = ["ingest", "all"].map(|roles| cluster.node(roles));
    let file = cluster.path("shop.log");
    std::fs::write(&file, "2026-12-01T10:00:00Z INFO paid request_id=r-1234\n").unwrap();
    stdout_of(&other.cli(&["send", &file]));
    stdout_of(&other.cli(&["delete", "r-1234", "--yes"]));
    other.flush(true);

    for node in [&ingest, &other] {
        assert_eq!(node.cli(&["send", &file]).status.code(), Some(2));
        assert_eq!(other.search("paid").len(), 0);
    }
    for node in [&ingest, &other] {
        stdout_of(&node.cli(&["send", "--resend-deleted", &file]));
        assert_eq!(other.search("paid").len(), 1);
    }
}
