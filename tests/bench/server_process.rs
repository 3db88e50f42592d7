//! Starts the measured program on a temporary folder, reads its resource usage, and stops it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempDir;

use crate::harness::{self, FREE_PORTS, Process};

/// The names of the data folder and of the settings file in the temporary folder.
const DATA: &str = "data";
const SETTINGS: &str = "needle.toml";

/// The places of `utime` and `cutime` among the fields after the name in `/proc/PID/stat`.
const OWN_TICKS: usize = 11;
const CHILDREN_TICKS: usize = 13;

/// The threads of which a server has one each, on any number of cores.
const SINGLE_THREADS: [&str; 4] =
    ["needle-commit", "needle-coalesce", "needle-flush", "needle-maintain"];

/// A measured server. When this is dropped, the process is killed and its folder removed.
pub(crate) struct Program {
    file: PathBuf,
    process: Process,
    folder: TempDir,
    core: Option<usize>,
    /// The time from the start of the process until it is ready.
    pub(crate) start: Duration,
}

/// The CPU time of a process by thread, in nanoseconds.
#[derive(Clone, Debug)]
pub(crate) struct Cpu {
    threads: BTreeMap<String, u64>,
    whole: Duration,
}

impl Program {
    /// Starts on an empty folder with these lines in the settings file, and on this core only.
    pub(crate) fn start(settings: &str, core: Option<usize>) -> Result<Program, String> {
        Program::start_file(Path::new(harness::program()), settings, core)
    }

    /// Starts the program in `file` as [`Program::start`] does.
    pub(crate) fn start_file(
        file: &Path,
        settings: &str,
        core: Option<usize>,
    ) -> Result<Program, String> {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join(SETTINGS), settings).unwrap();
        let (process, start) = serve(file, folder.path(), core)?;
        Ok(Program { file: file.to_owned(), process, folder, core, start })
    }

    /// Kills the program, and restarts it on the same folder.
    pub(crate) fn crash(&mut self) {
        self.process.kill();
        self.start_again();
    }

    /// Stops the program, and restarts it on the same folder.
    pub(crate) fn restart(&mut self) {
        self.process.signal(rustix::process::Signal::TERM);
        self.process.wait();
        self.start_again();
    }

    /// The same on this core only, or on all.
    pub(crate) fn restart_on(&mut self, core: Option<usize>) {
        self.core = core;
        self.restart();
    }

    fn start_again(&mut self) {
        self.show_warnings();
        (self.process, self.start) =
            serve(&self.file, self.folder.path(), self.core).expect("it started here before");
    }

    /// Prints what the server has written since it was ready.
    fn show_warnings(&self) {
        self.process
            .stderr()
            .lines()
            .skip_while(|line| *line != "ready")
            .skip(1)
            .for_each(harness::say);
    }

    /// The base URL of the API.
    pub(crate) fn api(&self) -> String {
        self.process.url()
    }

    /// The base URL of OTLP over HTTP.
    pub(crate) fn otlp(&self) -> String {
        format!("http://{}", self.process.address("otlp-http"))
    }

    /// A connection to the port of a protocol.
    pub(crate) fn connect(&self, listener: &str) -> std::net::TcpStream {
        std::net::TcpStream::connect(self.process.address(listener)).unwrap()
    }

    /// Runs a command of the same program against this server, without the user's profiles.
    pub(crate) fn run_command(&self, arguments: &[String]) -> Output {
        let mut command = needle(&self.file, self.core);
        command.args(arguments).env("NEEDLE_URL", self.api());
        command.env("XDG_CONFIG_HOME", self.folder.path()).output().expect("the command starts")
    }

    /// Creates a token for a tenant, and waits until the program accepts it.
    pub(crate) fn token(&self, scope: &str, tenant: &str) -> String {
        let mut create =
            harness::needle(&["token", "create", "--scope", scope, "--tenant", tenant, "--data"]);
        let created = create.arg(self.folder.path().join(DATA)).output().expect("a token is made");
        let token = String::from_utf8(created.stdout).expect("it prints text").trim().to_owned();
        let agent = crate::load::agent();
        harness::poll("the token to be known", || {
            let request = agent
                .get(format!("{}/api/v1/fields", self.api()))
                .header("authorization", format!("Bearer {token}"));
            (agent.get(format!("{}/api/v1/fields", self.api())).call().ok()?.status() == 401
                && request.call().ok()?.status() == 200)
                .then_some(())
        });
        token
    }

    pub(crate) fn cpu(&self) -> Cpu {
        let tasks = std::fs::read_dir(format!("/proc/{}/task", self.process.id()))
            .unwrap()
            .map(|entry| entry.unwrap());
        // A thread may end while its files are read.
        let used = |path: &Path| {
            std::fs::read_to_string(path.join("schedstat")).ok()?.split(' ').next()?.parse().ok()
        };
        let threads = tasks
            .filter_map(|task| Some((task.file_name().into_string().ok()?, used(&task.path())?)))
            .collect();
        Cpu { threads, whole: ticks(&self.process.id().to_string(), OWN_TICKS) }
    }

    /// The name and the CPU time of the busiest of [`SINGLE_THREADS`], since the start.
    pub(crate) fn busiest_single_thread(&self) -> (&'static str, Duration) {
        let id = self.process.id();
        let measure = |task: std::fs::DirEntry| {
            let own = std::fs::read_to_string(task.path().join("comm")).ok()?;
            let name = SINGLE_THREADS.into_iter().find(|name| *name == own.trim_end())?;
            Some((name, ticks(&format!("{id}/task/{}", task.file_name().display()), OWN_TICKS)))
        };
        let tasks = std::fs::read_dir(format!("/proc/{id}/task")).unwrap().flatten();
        let threads = Vec::from_iter(tasks.filter_map(measure));
        assert_eq!(threads.len(), SINGLE_THREADS.len(), "a thread has another name: {threads:?}");
        threads.into_iter().max_by_key(|(_, used)| *used).unwrap()
    }

    /// The peak memory since the start.
    pub(crate) fn peak_memory_bytes(&self) -> u64 {
        self.status_bytes("VmHWM:").expect("the server runs")
    }

    /// The peak memory without the pages of the program's code, or `None` if the process has ended.
    /// The number of those pages depends on the page cache: two copies of a file differ by 10 MB.
    pub(crate) fn peak_data_bytes(&self) -> Option<u64> {
        let code = self.status_bytes("RssFile:")?;
        Some(self.status_bytes("VmHWM:")?.saturating_sub(code))
    }

    /// The current memory.
    pub(crate) fn memory_bytes(&self) -> u64 {
        self.status_bytes("VmRSS:").expect("the server runs")
    }

    fn status_bytes(&self, name: &str) -> Option<u64> {
        let status =
            std::fs::read_to_string(format!("/proc/{}/status", self.process.id())).unwrap();
        let line = status.lines().find_map(|line| line.strip_prefix(name))?;
        Some(1024 * line.trim_end_matches("kB").trim().parse::<u64>().unwrap())
    }

    /// The disk space of the data: without preallocated files, and in total.
    pub(crate) fn disk_bytes(&self) -> (u64, u64) {
        let data = self.folder.path().join(DATA);
        let all = allocated_bytes(&data);
        let reserve = data.join("_needle/reserve").metadata().map_or(0, |file| file.len());
        ((all - allocated_bytes(&data.join("_needle/wal"))).saturating_sub(reserve), all)
    }

    /// The output of `needle shard` for the largest shard, without very small columns.
    pub(crate) fn largest_shard(&self) -> String {
        let largest = shards(&self.folder.path().join(DATA))
            .into_iter()
            .max_by_key(|path| path.metadata().unwrap().len());
        let largest = largest.expect("records were flushed");
        let shown = harness::needle(&["shard"]).arg(largest).output().expect("the inspector runs");
        let text = String::from_utf8(shown.stdout).expect("it prints text");
        let nearly_nothing = |line: &&str| {
            line.split_whitespace().nth(2).is_some_and(|each| each.starts_with("0.0"))
        };
        text.lines().filter(|line| !nearly_nothing(line)).map(|line| format!("{line}\n")).collect()
    }

    /// The sum of all samples with this text in their line, or `None` if there are none.
    pub(crate) fn metric(&self, words: &str) -> Option<f64> {
        let text = ureq::get(format!("{}/metrics", self.api()))
            .call()
            .unwrap()
            .body_mut()
            .read_to_string()
            .unwrap();
        let samples = text.lines().filter(|line| !line.starts_with('#') && line.contains(words));
        samples
            .map(|line| line.rsplit(' ').next()?.parse::<f64>().ok())
            .reduce(|sum, sample| Some(sum? + sample?))?
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        self.show_warnings();
    }
}

impl Cpu {
    /// The CPU time since `before`. The times of the threads are exact, but exclude threads that
    /// have ended. The time of the process includes them, but is in ticks, of which one at each end
    /// may be missing.
    pub(crate) fn since(&self, before: &Cpu) -> Duration {
        let threads = self.threads.iter().map(|(thread, used)| {
            used.saturating_sub(before.threads.get(thread).copied().unwrap_or(0))
        });
        let exact = Duration::from_nanos(threads.sum());
        let ticks = self.whole.saturating_sub(before.whole);
        let two_ticks =
            Duration::from_secs_f64(2.0 / rustix::param::clock_ticks_per_second() as f64);
        if ticks > exact + two_ticks { ticks } else { exact }
    }
}

/// The CPU time of all commands that this process has waited for, in clock ticks (10 ms).
pub(crate) fn commands_cpu() -> Duration {
    ticks("self", CHILDREN_TICKS)
}

/// The sum of a user time and a system time of a process. It includes threads that have ended.
fn ticks(process: &str, first_field: usize) -> Duration {
    let stat = std::fs::read_to_string(format!("/proc/{process}/stat")).unwrap();
    let (_, fields) = stat.rsplit_once(')').expect("the name stands in parentheses");
    let times = fields.split_whitespace().skip(first_field).take(2);
    let ticks: u64 = times.map(|time| time.parse::<u64>().unwrap()).sum();
    Duration::from_secs_f64(ticks as f64 / rustix::param::clock_ticks_per_second() as f64)
}

/// The shards in a folder.
fn shards(folder: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    entries
        .flat_map(|path| match path.is_dir() {
            true => shards(&path),
            false if path.extension().is_some_and(|extension| extension == "parquet") => vec![path],
            false => Vec::new(),
        })
        .collect()
}

/// Starts a server, and returns it with the time until it was ready.
fn serve(file: &Path, folder: &Path, core: Option<usize>) -> Result<(Process, Duration), String> {
    let mut command = needle(file, core);
    command.arg("serve").args(FREE_PORTS).env("NEEDLE_LOG", "warn");
    command.arg("--config").arg(folder.join(SETTINGS)).arg("--data").arg(folder.join(DATA));
    let start = Instant::now();
    let process = Process::spawn(&mut command);
    // The pauses of `poll` would be a large part of the measured time.
    while !process.is_ready() {
        if process.has_ended() {
            return Err(process.stderr());
        }
        harness::let_pass(Duration::from_millis(1));
    }
    Ok((process, start.elapsed()))
}

/// Creates a command for the program in `file`, with the environment of the tests.
/// `taskset` replaces itself with the program, so the id of the child is that of the program.
fn needle(file: &Path, core: Option<usize>) -> Command {
    let mut command = Command::new(if core.is_some() { Path::new("taskset") } else { file });
    if let Some(core) = core {
        command.arg("-c").arg(core.to_string()).arg(file);
    }
    for (name, value) in harness::needle(&[]).get_envs() {
        match value {
            Some(value) => command.env(name, value),
            None => command.env_remove(name),
        };
    }
    command
}

/// The disk blocks of a folder, as in `du`.
fn allocated_bytes(folder: &Path) -> u64 {
    use std::os::unix::fs::MetadataExt;
    let Ok(entries) = std::fs::read_dir(folder) else { return 0 };
    let size = |path: PathBuf| match path.symlink_metadata() {
        Ok(metadata) if metadata.is_dir() => allocated_bytes(&path),
        Ok(metadata) => metadata.blocks() * 512,
        // The file was removed after it was listed.
        Err(_) => 0,
    };
    entries.map(|entry| size(entry.unwrap().path())).sum()
}

/// The core for the server: the last one if there are several and `taskset` is installed.
pub(crate) fn core() -> Option<usize> {
    let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    let pins = Command::new("taskset")
        .arg("--version")
        .stdout(Stdio::null())
        .status()
        .is_ok_and(|status| status.success());
    (cores > 1 && pins).then_some(cores - 1)
}

/// Describes the machine, and the cores that the server may use.
pub(crate) fn machine(core: Option<usize>) -> String {
    let model = value_of("/proc/cpuinfo", "model name")
        .unwrap_or_else(|| "a processor without a name".to_owned());
    let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    let memory_kilobytes: f64 = value_of("/proc/meminfo", "MemTotal")
        .and_then(|text| text.strip_suffix(" kB")?.parse().ok())
        .unwrap_or(f64::NAN);
    let used = if core.is_some() { "one" } else { "all" };
    format!(
        "The server had {used} of {cores} cores of\n{model}, with {:.0} GB of memory.",
        memory_kilobytes / 1e6
    )
}

/// The first `name : value` in a system file.
fn value_of(file: &str, name: &str) -> Option<String> {
    let text = std::fs::read_to_string(file).ok()?;
    text.lines().find_map(|line| {
        Some(line.strip_prefix(name)?.trim_start().strip_prefix(':')?.trim().to_owned())
    })
}
