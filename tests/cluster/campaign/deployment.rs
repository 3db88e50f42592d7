//! Runs the servers, nodes and commands of one cluster, and keeps their logs after a failure.

use std::fmt::Write as _;
use std::process::Command;
use std::time::{Duration, Instant};

use rustix::process::Signal;
use tempfile::TempDir;

use super::clients::{Clients, ROLES};
use super::store_proxy::StoreProxy;
use crate::harness::{Process, needle, poll, say};
use crate::nodes::Cluster;
use crate::random::Random;
use crate::relay::Relay;
use crate::servers::{PgBouncer, S3, catalog_at};

pub(super) const LEASE_MS: u64 = 3_000;

pub(super) struct Deployment<'a> {
    pub(super) clients: &'a Clients,
    pub(super) nodes: Vec<Machine>,
    /// Commands that run beside the next steps.
    pub(super) commands: Vec<Running>,
    pub(super) store: StoreProxy,
    pub(super) cluster: Cluster,
    pub(super) begun: Instant,
    /// Whether an empty database has replaced the catalog since the last recovery.
    pub(super) has_lost_catalog: bool,
    seed: u64,
    steps: String,
    logs: TempDir,
}

/// The place of a node: its cache and its way to the catalog outlive its process.
pub(super) struct Machine {
    process: Option<Process>,
    is_frozen: bool,
    /// How much of the output of a process that is not ready was already returned.
    reported_bytes: usize,
    pooler: Option<PgBouncer>,
    pub(super) relay: Relay,
    data: TempDir,
}

pub(super) struct Running {
    name: String,
    pub(super) process: Process,
}

impl<'a> Deployment<'a> {
    pub(super) fn start(seed: u64, clients: &'a Clients, random: &mut Random) -> Deployment<'a> {
        let s3 = S3::minio_if_installed();
        let (cluster, begun) = (Cluster::on(s3), Instant::now());
        let flush_ms = *random.pick(&[500, 2_000, 10_000]);
        cluster.configure(&format!(
            "[cluster]\nlease_ms = {LEASE_MS}\ncommit_interval_ms = 20\n\
             [storage]\nflush_interval_ms = {flush_ms}\n"
        ));
        let synchronous = *random.pick(&["on", "off"]);
        cluster.postgres.sql(&format!("alter role needle set synchronous_commit = {synchronous}"));
        cluster.postgres.sql("checkpoint");
        let nodes = ROLES.map(|_| {
            let relay = Relay::to(cluster.postgres.port);
            let pooler = random.happens(0.4).then(|| PgBouncer::before(relay.port));
            let data = tempfile::tempdir().unwrap();
            Machine { process: None, is_frozen: false, reported_bytes: 0, pooler, relay, data }
        });
        let pooled = Vec::from_iter((0..nodes.len()).filter(|node| nodes[*node].pooler.is_some()));
        let mut deployment = Deployment {
            clients,
            nodes: nodes.into(),
            commands: Vec::new(),
            store: StoreProxy::to(cluster.s3().port, Random::of(random.number(), 0), begun),
            cluster,
            begun,
            has_lost_catalog: false,
            seed,
            steps: String::new(),
            logs: tempfile::Builder::new().prefix("needle-campaign-").tempdir().unwrap(),
        };
        deployment.note(&format!(
            "SEED={seed}: nodes {ROLES:?}, {pooled:?} behind PgBouncer, a flush every {flush_ms} \
             ms, synchronous_commit {synchronous}"
        ));
        (0..ROLES.len()).for_each(|node| deployment.start_node(node));
        let has_started = |deployment: &Deployment<'_>| {
            deployment.clients.urls.lock().iter().all(Option::is_some)
        };
        assert!(deployment.wait(100_000, has_started), "the nodes do not start");
        deployment
    }

    /// Adds a line to the list of steps.
    pub(super) fn note(&mut self, text: &str) {
        let line = format!("{:7.2} {text:.400}", self.begun.elapsed().as_secs_f64());
        println!("{line}");
        writeln!(self.steps, "{line}").unwrap();
    }

    /// Lets the cluster work for some milliseconds.
    pub(super) fn pause(&mut self, ms: u64) {
        self.wait(ms, |_| false);
    }

    /// Waits for a condition that a fault may prevent. Returns whether it came in time.
    pub(super) fn wait(&mut self, ms: u64, has_come: impl Fn(&Deployment<'_>) -> bool) -> bool {
        let until = Instant::now() + Duration::from_millis(ms);
        poll("the end of a pause", || {
            self.watch_nodes();
            has_come(self).then_some(true).or((Instant::now() >= until).then_some(false))
        })
    }

    /// Tells the clients of nodes that have started. No node may end by itself after that.
    fn watch_nodes(&self) {
        let mut urls = self.clients.urls.lock();
        for (node, machine) in self.nodes.iter().enumerate() {
            let Some(process) = &machine.process else { continue };
            if urls[node].is_some() {
                assert!(!process.has_ended(), "node {node} has ended by itself");
            } else if process.is_ready() {
                urls[node] = Some(process.url());
            }
        }
    }

    /// Starts a node unless it runs. It may refuse to start during a fault.
    pub(super) fn start_node(&mut self, node: usize) {
        self.watch_nodes();
        if self.nodes[node].process.as_ref().is_some_and(|process| !process.has_ended()) {
            return;
        }
        self.kill(node);
        let (mut command, machine) = (self.cluster.serve(ROLES[node]), &mut self.nodes[node]);
        let port = machine.pooler.as_ref().map_or(machine.relay.port, |pooler| pooler.port);
        command.env("NEEDLE_CATALOG", catalog_at(port)).env("NEEDLE_DATA", machine.data.path());
        machine.process = Some(Process::spawn(command.env("AWS_ENDPOINT_URL", self.store.url())));
    }

    /// Starts a node unless it runs. An error has what it has said since the last call, if it is
    /// not ready after some milliseconds.
    pub(super) fn bring_up(&mut self, node: usize, ms: u64) -> Result<(), String> {
        self.start_node(node);
        self.wait(ms, |deployment| {
            deployment.clients.urls.lock()[node].is_some()
                || deployment.nodes[node].process.as_ref().is_some_and(Process::has_ended)
        });
        if self.clients.urls.lock()[node].is_some() {
            return Ok(());
        }
        let machine = &mut self.nodes[node];
        let said = machine.process.as_ref().unwrap().stderr();
        let reported = std::mem::replace(&mut machine.reported_bytes, said.len());
        Err(format!("node {node} has not started: {}", &said[reported..]))
    }

    pub(super) fn kill(&mut self, node: usize) {
        self.clients.urls.lock()[node] = None;
        let machine = &mut self.nodes[node];
        (machine.is_frozen, machine.reported_bytes) = (false, 0);
        if let Some(process) = machine.process.take() {
            self.keep_log(&format!("node-{node}"), &process);
        }
    }

    /// Asks a node to stop, and waits for its end.
    pub(super) fn stop(&mut self, node: usize) {
        self.set_frozen(node, false);
        self.clients.urls.lock()[node] = None;
        if let Some(process) = &mut self.nodes[node].process {
            process.signal(Signal::TERM);
            process.wait();
        }
        self.kill(node);
    }

    pub(super) fn set_frozen(&mut self, node: usize, is_frozen: bool) {
        let machine = &mut self.nodes[node];
        if let Some(process) = machine.process.as_ref().filter(|_| machine.is_frozen != is_frozen) {
            process.signal(if is_frozen { Signal::STOP } else { Signal::CONT });
            machine.is_frozen = is_frozen;
        }
    }

    /// How often a process has tried to add an entry to the journal.
    pub(super) fn journal_entries(&self) -> u64 {
        self.store.count("PUT /needle/logs/_needle/journal/")
    }

    /// A command for the cluster that reaches the store through the proxy.
    pub(super) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = needle(arguments);
        command.envs(self.cluster.environment()).env("AWS_ENDPOINT_URL", self.store.url());
        command
    }

    pub(super) fn spawn(&mut self, arguments: &[&str]) -> Running {
        let name = arguments.join(" ");
        self.note(&format!("{name} begins"));
        Running { name, process: Process::spawn(&mut self.command(arguments)) }
    }

    /// Waits for the end of a command. Returns its exit code, or none if it was killed.
    pub(super) fn finish(&mut self, Running { name, mut process }: Running) -> Option<i32> {
        let code = process.wait();
        let said = process.stdout() + &process.stderr();
        self.note(&format!("{name} ends with {code:?}: {}", said.trim().replace('\n', " | ")));
        self.keep_log("commands", &process);
        code
    }

    pub(super) fn run(&mut self, arguments: &[&str]) -> Option<i32> {
        let running = self.spawn(arguments);
        self.finish(running)
    }

    fn keep_log(&self, name: &str, process: &Process) {
        let (path, said) = (self.logs.path().join(format!("{name}.log")), process.stderr());
        let (earlier, seconds) = (std::fs::read_to_string(&path), self.begun.elapsed());
        let end = format!("{}{said}--- the end, at {seconds:.2?}\n", process.stdout());
        std::fs::write(path, earlier.unwrap_or_default() + &end).unwrap();
        assert!(std::thread::panicking() || !said.contains("panicked at"), "{name} has panicked");
    }
}

impl Drop for Deployment<'_> {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return;
        }
        (0..ROLES.len()).for_each(|node| self.kill(node));
        self.commands.iter().for_each(|running| self.keep_log("commands", &running.process));
        std::fs::write(self.logs.path().join("steps.log"), &self.steps).unwrap();
        std::fs::write(self.logs.path().join("store.log"), self.store.log()).unwrap();
        self.logs.disable_cleanup(true);
        let (seed, logs) = (self.seed, self.logs.path().display());
        say(&format!("SEED={seed} failed after these steps; the logs are in {logs}"));
        say(&self.steps);
    }
}
