//! Starts nodes of one cluster.

use std::path::PathBuf;
use std::process::{Command, Output};

use rustix::process::Signal;
use serde_json::Value;
use tempfile::TempDir;

use crate::google::GoogleStorage;
use crate::harness::{
    Answer, FREE_PORTS, Process, needle, post, program, run, search_at, stdout_of, try_get,
    try_post,
};
use crate::servers::{Azurite, Postgres, S3, files_below};

/// Leases keep their default of 60 s, so that none ends because the machine is busy.
pub(crate) const SETTINGS: &str = "[cluster]
commit_interval_ms = 20
distributed_rows_min = 1
[storage]
flush_interval_ms = 500
clock_trust_ms = 100
";

/// With a short lease, the nodes write the journal more often, and wait less for its silence.
pub(crate) const SHORT_LEASE: &str =
    "[cluster]\nlease_ms = 4000\n[storage]\nflush_interval_ms = 500";

/// A cluster: its servers, and the settings of its nodes.
pub(crate) struct Cluster {
    pub(crate) postgres: Postgres,
    /// Without one of these, the objects are in the folder.
    s3: Option<S3>,
    azurite: Option<Azurite>,
    pub(crate) google: Option<GoogleStorage>,
    pub(crate) folder: TempDir,
}

impl Cluster {
    pub(crate) fn start() -> Cluster {
        Cluster::on(S3::start())
    }

    pub(crate) fn on(s3: S3) -> Cluster {
        Cluster { s3: Some(s3), ..Cluster::on_files() }
    }

    pub(crate) fn on_azurite() -> Cluster {
        Cluster { azurite: Some(Azurite::start()), ..Cluster::on_files() }
    }

    /// A cluster whose object store is a shared folder.
    pub(crate) fn on_files() -> Cluster {
        let cluster = Cluster {
            postgres: Postgres::start(),
            s3: None,
            azurite: None,
            google: None,
            folder: tempfile::tempdir().unwrap(),
        };
        cluster.configure(SETTINGS);
        cluster
    }

    /// Sets the settings file of the nodes that start from now on.
    pub(crate) fn configure(&self, settings: &str) {
        std::fs::write(self.path("needle.toml"), settings).unwrap();
    }

    /// Ends all leases and claims in the catalog, as if their time had passed. A running node
    /// renews its own.
    pub(crate) fn end_leases(&self) {
        // One transaction for each table cannot deadlock with those of the nodes.
        for change in [
            "nodes set alive_until = now(), renewed = now() - interval '1 minute'",
            "claims set until = now() where until > now()",
        ] {
            self.postgres.sql(&format!("update needle.{change}"));
        }
    }

    /// Kills the only index node, and leaves the catalog as it would be after its lease.
    pub(crate) fn kill_index_node(&self, node: Node) {
        drop(node);
        self.postgres
            .sql("update needle.nodes set closed = now() where closed is null and roles ~ 'index'");
        self.end_leases();
    }

    pub(crate) fn s3(&self) -> &S3 {
        self.s3.as_ref().unwrap()
    }

    /// A path in the folder of the test.
    pub(crate) fn path(&self, name: &str) -> String {
        self.folder.path().join(name).to_str().unwrap().to_owned()
    }

    /// The objects in the shared folder whose path contains a text.
    pub(crate) fn objects(&self, text: &str) -> Vec<PathBuf> {
        let root = PathBuf::from(self.path("store"));
        let paths = files_below(&root).into_iter().map(|file| root.join(file));
        paths.filter(|path| path.to_string_lossy().contains(text)).collect()
    }

    /// The shards in the object store that the catalog does not list.
    pub(crate) fn unlisted_shards(&self) -> Vec<String> {
        let mut stored = match &self.s3 {
            Some(s3) => s3.keys(),
            None => files_below(self.path("store").as_ref()),
        };
        let listed = self.postgres.sql("select path from needle.shards where removed is null");
        let is_listed = |key: &str| listed.lines().any(|path| key.ends_with(path));
        stored.retain(|key| {
            let is_of_cluster = self.s3.is_none() || key.starts_with("logs/");
            is_of_cluster && key.contains(".parquet") && !is_listed(key)
        });
        stored
    }

    /// Starts a node with this role.
    pub(crate) fn node(&self, role: &str) -> Node {
        self.node_with(role, &[])
    }

    pub(crate) fn node_with(&self, role: &str, flags: &[&str]) -> Node {
        Node::start(self.serve(role).args(flags))
    }

    /// The command that starts a node.
    pub(crate) fn serve(&self, role: &str) -> Command {
        let mut command = self.command(&["serve", "--role", role]);
        command.args(FREE_PORTS).arg("--peer-listen=127.0.0.1:0");
        command
    }

    /// Runs a command that talks to the catalog and the object store.
    pub(crate) fn run(&self, arguments: &[&str]) -> Output {
        run(&mut self.command(arguments))
    }

    #[track_caller]
    pub(crate) fn succeeds(&self, arguments: &[&str]) -> String {
        stdout_of(&self.run(arguments))
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = needle(arguments);
        command.envs(self.environment());
        command
    }

    /// The variables that name the cluster.
    pub(crate) fn environment(&self) -> Vec<(&'static str, String)> {
        let mut variables = vec![
            ("NEEDLE_CATALOG", self.postgres.url()),
            ("NEEDLE_CONFIG", self.path("needle.toml")),
            ("NEEDLE_DATA", self.path("data")),
        ];
        if let Some(google) = &self.google {
            return [variables, google.environment()].concat();
        }
        match (&self.s3, &self.azurite) {
            (None, None) => {
                variables.push(("NEEDLE_STORE", format!("file://{}", self.path("store"))));
            }
            (None, Some(azurite)) => variables.extend([
                ("NEEDLE_STORE", "az://needle/logs".to_owned()),
                ("AZURE_STORAGE_ENDPOINT", azurite.url()),
                ("AZURE_ALLOW_HTTP", "true".to_owned()),
                ("AZURE_STORAGE_ACCOUNT_NAME", "needle".to_owned()),
                ("AZURE_STORAGE_ACCOUNT_KEY", Azurite::KEY.to_owned()),
            ]),
            (Some(s3), _) => variables.extend(
                [
                    ("NEEDLE_STORE", "s3://needle/logs"),
                    ("AWS_ENDPOINT_URL", &s3.url()),
                    ("AWS_ALLOW_HTTP", "true"),
                    ("AWS_ACCESS_KEY_ID", S3::KEY_ID),
                    ("AWS_SECRET_ACCESS_KEY", S3::SECRET),
                    ("AWS_REGION", "us-east-1"),
                ]
                .map(|(name, value)| (name, value.to_owned())),
            ),
        }
        variables
    }
}

/// A running node.
pub(crate) struct Node {
    pub(crate) process: Process,
    _data: TempDir,
}

impl Node {
    /// Starts a node with an empty cache.
    pub(crate) fn start(command: &mut Command) -> Node {
        let data = tempfile::tempdir().unwrap();
        let process = Process::serve(command.env("NEEDLE_DATA", data.path()));
        Node { process, _data: data }
    }

    /// Shuts the node down, which closes its session. A dropped node is killed, and the others keep
    /// the objects that it may read until its lease ends.
    pub(crate) fn stop(mut self) {
        self.process.signal(Signal::TERM);
        self.process.wait();
    }

    /// Whether a search of all records is complete.
    pub(crate) fn is_complete(&self) -> bool {
        self.get("/api/v1/search", &[("q", "*")]).expect(200)["completeness"]["state"] == "complete"
    }

    /// Sends lines until they are acknowledged, as an exporter does.
    pub(crate) fn send(&self, lines: &[Value]) {
        crate::harness::poll("an acknowledgement", || self.try_send(lines).then_some(()));
    }

    pub(crate) fn url(&self) -> String {
        self.process.url()
    }

    /// Sends JSON log lines. Returns whether they were acknowledged.
    pub(crate) fn try_send(&self, lines: &[Value]) -> bool {
        let body: String = lines.iter().map(|line| format!("{line}\n")).collect();
        let headers = [("content-type", "application/x-ndjson")];
        let answer = try_post(&format!("{}/api/v1/logs", self.url()), &headers, body.as_bytes());
        let status = answer.unwrap().status;
        assert!([200, 503].contains(&status), "exporters drop records after status {status}");
        status == 200
    }

    /// The value of a metric.
    pub(crate) fn metric(&self, name: &str) -> u64 {
        let metrics = self.get("/metrics", &[]).text();
        let mut values = metrics
            .lines()
            .filter_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok());
        values.next().unwrap_or_else(|| panic!("no {name} in {metrics}"))
    }

    pub(crate) fn cpu_seconds(&self) -> f64 {
        self.process.cpu_seconds()
    }

    pub(crate) fn peak_megabytes(&self) -> u64 {
        self.process.memory_bytes_most() / 1_000_000
    }

    pub(crate) fn get(&self, path: &str, parameters: &[(&str, &str)]) -> Answer {
        try_get(&format!("{}{path}", self.url()), parameters).unwrap()
    }

    /// All matching records, from all pages. The answers must be complete.
    pub(crate) fn search(&self, query: &str) -> Vec<Value> {
        search_at(&self.url(), &[("q", query), ("limit", "1000")])
    }

    pub(crate) fn flush(&self, merge: bool) {
        let path = format!("{}/api/v1/admin/flush?merge={merge}", self.url());
        post(&path, &[], b"").expect(200);
    }

    /// Runs a client command for this node.
    pub(crate) fn cli(&self, arguments: &[&str]) -> Output {
        run(Command::new(program()).args(arguments).env("NEEDLE_URL", self.url()))
    }
}
