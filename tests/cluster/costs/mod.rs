//! Counts the requests to the object store and the statements to the catalog, and measures the CPU
//! time of nodes. `make bench IN=cluster` runs it at the size of the manual's figures.

mod agent;
mod catalog_size;
mod load;
mod roles;
mod slow_servers;

use crate::harness::{Server, say};
use crate::nodes::{Cluster, Node};
use crate::records::lines;
use crate::servers::S3;

fn size(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |value| value.parse().unwrap())
}

/// A cluster on moto, or for the figures on MinIO, which is much faster.
fn on_s3() -> Cluster {
    Cluster::on(if size("CLUSTER_MINIO", 0) == 1 { S3::minio() } else { S3::start() })
}

/// Prints and returns the reads, writes and statements of nodes while something runs.
fn count(what: &str, nodes: &[&Node], work: impl FnOnce()) -> [u64; 3] {
    let counts = || {
        ["object_reads", "object_writes", "statements"].map(|name| {
            nodes
                .iter()
                .map(|node| node.metric(&format!("needle_cluster_{name}_total")))
                .sum::<u64>()
        })
    };
    let (before, began) = (counts(), std::time::Instant::now());
    work();
    let (seconds, after) = (began.elapsed().as_secs_f64(), counts());
    let [reads, writes, statements] = [0, 1, 2].map(|at| after[at] - before[at]);
    say(&format!("{what}: {reads} GET, {writes} PUT, {statements} statements, {seconds:.2} s"));
    [reads, writes, statements]
}

fn count_lookups(cluster: &Cluster, records: u64) {
    for order in [7, records / 12 + 1] {
        let query = cluster.node("query");
        // A node reads the catalog and the small runs of the id index once, after its start.
        query.search("time<2000-01-01");
        let find = || assert_eq!(query.search(&format!("needle.id:order-{order}")).len(), 6);
        let [reads, ..] = count("an id, empty cache", &[&query], find);
        // The directory, the footer and the index take one read each. The columns take two or
        // three, depending on where the segment begins in a piece of 64 KiB.
        assert!((1..=6).contains(&reads), "{reads} reads");
        assert_eq!(count("the same id again", &[&query], find)[0], 0);
    }
}

#[test]
#[ignore = "needs soak"]
fn an_id_in_one_of_many_shards_takes_few_reads() {
    let (cluster, shards) = (Cluster::on_files(), size("CLUSTER_SHARDS", 40));
    cluster.configure("[storage]\nmerge_rows_max = 60");
    let mut one = Server::start_with(&["--config", &cluster.path("needle.toml")]);
    for shard in 0..shards {
        one.send_lines(&lines(shard * 60..(shard + 1) * 60));
        one.flush();
    }
    one.stop();
    let copied = cluster.succeeds(&["migrate", "--data", one.data().to_str().unwrap()]);
    assert!(copied.starts_with(&format!("copied {shards} shards")), "{copied}");
    say(copied.trim());
    cluster.node("all").flush(true);
    count_lookups(&cluster, shards * 60);
}

#[test]
#[ignore = "needs soak"]
fn a_batch_takes_at_most_one_write() {
    const SENDERS: u64 = 16;
    const BATCH: u64 = 600;
    let (cluster, batches) = (on_s3(), size("CLUSTER_RECORDS", 19_200).div_ceil(BATCH));
    cluster.configure("");
    let [ingest, index, query] = &["ingest", "index", "query"].map(|role| cluster.node(role));
    // A busy machine makes writes slow, and a slow write is sent twice.
    let writes = || {
        ingest.metric("needle_cluster_object_writes_total")
            - ingest.metric("needle_cluster_object_repeated_writes_total")
    };
    let at_start = writes();
    count(&format!("{} records", batches * BATCH), &[ingest, index, query], || {
        std::thread::scope(|scope| {
            for sender in 0..SENDERS {
                let own = (sender..batches).step_by(SENDERS as usize);
                scope.spawn(move || {
                    own.for_each(|at| {
                        ingest.send(&lines(at * BATCH..(at + 1) * BATCH));
                    });
                });
            }
        });
        query.flush(true);
    });
    assert!(writes() - at_start <= batches);
    for cache in ["empty", "filled"] {
        let ask =
            || drop(query.get("/api/v1/aggregate", &[("q", "* | avg(ms) by service")]).expect(200));
        count(&format!("an average over all records, {cache} cache"), &[query], ask);
    }
    count_lookups(&cluster, batches * BATCH);
}
