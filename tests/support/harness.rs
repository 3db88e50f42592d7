//! Starts the program on free ports with a temporary folder, sends requests to it, and stops it.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use serde_json::Value;
use tempfile::TempDir;

/// A program that hangs fails its test instead of the whole run. No test measures time with this.
const DEADLINE: Duration = Duration::from_secs(120);

/// The limits of the pause between two checks of [`poll`].
const POLL_PAUSE_MIN: Duration = Duration::from_millis(10);
const POLL_PAUSE_MAX: Duration = Duration::from_millis(200);

/// Records on a page when all records are read.
const PAGE_RECORDS: &str = "1000";

/// The flags that put the default listeners of a server on free ports.
pub const FREE_PORTS: [&str; 3] =
    ["--http=127.0.0.1:0", "--otlp-http=127.0.0.1:0", "--otlp-grpc=127.0.0.1:0"];

/// A running `needle serve`. When this is dropped, the process is killed and its folder removed.
pub struct Server {
    process: Process,
    data: TempDir,
    flags: Vec<String>,
}

impl Server {
    pub fn start() -> Server {
        Server::start_with(&[])
    }

    /// Starts with additional flags.
    pub fn start_with(flags: &[&str]) -> Server {
        Server::start_on_with(tempfile::tempdir().unwrap(), flags)
    }

    /// Starts on an existing folder with additional flags.
    pub fn start_on_with(data: TempDir, flags: &[&str]) -> Server {
        let flags: Vec<String> = flags.iter().map(|flag| (*flag).to_owned()).collect();
        Server { process: Process::serve_folder(data.path(), &flags), data, flags }
    }

    /// Starts on an existing folder.
    pub fn start_on(data: TempDir) -> Server {
        Server::start_on_with(data, &[])
    }

    /// Starts a command that ends with `needle serve` and its flags, on free ports and on `data`.
    pub fn start_by(command: &mut Command, data: TempDir) -> Server {
        Server::started(
            Process::spawn(command.args(FREE_PORTS).arg("--data").arg(data.path())),
            data,
        )
    }

    /// Wraps a server on `data` that was started in another way.
    pub fn started(process: Process, data: TempDir) -> Server {
        process.wait_until_ready();
        Server { process, data, flags: Vec::new() }
    }

    /// Waits for the end of the program, and returns its exit code.
    pub fn wait(&mut self) -> Option<i32> {
        self.process.wait()
    }

    /// Kills the program without a shutdown, as in a crash.
    pub fn kill(&mut self) {
        self.process.kill();
    }

    /// Stops the program, waits for its end, and returns the exit code.
    pub fn stop(&mut self) -> Option<i32> {
        self.process.signal(rustix::process::Signal::TERM);
        self.process.wait()
    }

    /// Restarts the program on the same folder.
    pub fn start_again(&mut self) {
        self.process = Process::serve_folder(self.data.path(), &self.flags);
    }

    /// Restarts the program on the same folder with other flags.
    pub fn start_again_with(&mut self, flags: &[&str]) {
        self.flags = flags.iter().map(|flag| (*flag).to_owned()).collect();
        self.start_again();
    }

    pub fn data(&self) -> &Path {
        self.data.path()
    }

    pub fn process(&self) -> &Process {
        &self.process
    }

    /// The base URL of the API and the UI.
    pub fn url(&self) -> String {
        self.process.url()
    }

    /// The base URL of OTLP over HTTP.
    pub fn otlp_http(&self) -> String {
        format!("http://{}", self.process.address("otlp-http"))
    }

    /// The endpoint of OTLP over gRPC.
    pub fn otlp_grpc(&self) -> String {
        format!("http://{}", self.process.address("otlp-grpc"))
    }

    pub fn get(&self, path: &str, parameters: &[(&str, &str)]) -> Answer {
        try_get(&format!("{}{path}", self.url()), parameters).expect("an answer over HTTP")
    }

    pub fn post(&self, path: &str, content_type: &str, body: impl AsRef<[u8]>) -> Answer {
        post(&format!("{}{path}", self.url()), &[("content-type", content_type)], body.as_ref())
    }

    /// Flushes the records in memory to shards.
    pub fn flush(&self) {
        self.post("/api/v1/admin/flush", "application/json", "").expect(200);
    }

    /// Sends JSON log lines, and checks that all are accepted.
    pub fn send_lines(&self, lines: &[Value]) {
        let body: String = lines.iter().map(|line| format!("{line}\n")).collect();
        let answer = self.post("/api/v1/logs", "application/x-ndjson", body).expect(200);
        assert_eq!(answer["accepted"], lines.len(), "{answer}");
    }

    /// All matching records, newest first, from all pages.
    pub fn search(&self, query: &str) -> Vec<Value> {
        self.search_with(&[("q", query), ("limit", PAGE_RECORDS)])
    }

    /// All records for these parameters, from all pages.
    pub fn search_with(&self, parameters: &[(&str, &str)]) -> Vec<Value> {
        search_at(&self.url(), parameters)
    }

    /// The journey of an id, which must exist.
    pub fn journey(&self, id: &str) -> Value {
        self.get(&format!("/api/v1/journey/{id}"), &[]).expect(200)
    }

    /// Runs a client command for this server, without a terminal.
    pub fn cli(&self, arguments: &[&str]) -> Output {
        run(&mut self.command(arguments))
    }

    /// Creates a client command for this server.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = needle(arguments);
        command.env("NEEDLE_URL", self.url()).stdin(Stdio::null());
        command
    }
}

/// The path of the program under test: `TEST_PROGRAM`, or else the one that Cargo has built.
pub fn program() -> &'static str {
    static PATH: LazyLock<PathBuf> = LazyLock::new(|| {
        let given = std::env::var_os("TEST_PROGRAM").map(PathBuf::from);
        given.unwrap_or_else(|| crate::profile_folder().join("needle"))
    });
    PATH.to_str().expect("the path of the program is UTF-8")
}

/// Creates a command with these arguments and without the settings of the environment.
pub fn needle(arguments: &[&str]) -> Command {
    let mut command = Command::new(program());
    command.args(arguments);
    let is_setting = |name: &str| {
        ["NEEDLE_", "AWS_", "AZURE_", "GOOGLE_"].iter().any(|prefix| name.starts_with(prefix))
    };
    for (name, _) in std::env::vars().filter(|(name, _)| is_setting(name)) {
        command.env_remove(name);
    }
    command
        .envs(["AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"].map(|name| (name, "/dev/null")));
    for name in ["NO_COLOR", "CLICOLOR_FORCE"] {
        command.env_remove(name);
    }
    command
}

/// Runs a command, and fails if it does not end.
pub fn run(command: &mut Command) -> Output {
    let mut child =
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    finish(&mut child, &format!("the end of {command:?}"))
}

/// Waits for the end of a child process and returns its output, as far as its pipes were not taken.
/// Kills the process at the deadline.
pub fn finish(child: &mut Child, what: &str) -> Output {
    let stdout = child.stdout.take().map(read_to_end);
    let stderr = child.stderr.take().map(read_to_end);
    let deadline = Instant::now() + DEADLINE;
    let status = poll(what, || {
        if Instant::now() + Duration::from_secs(1) > deadline {
            child.kill().unwrap();
        }
        child.try_wait().unwrap()
    });
    let joined = |reader: Option<JoinHandle<Vec<u8>>>| {
        reader.map_or_else(Vec::new, |reader| reader.join().unwrap())
    };
    Output { status, stdout: joined(stdout), stderr: joined(stderr) }
}

fn read_to_end(mut stream: impl std::io::Read + Send + 'static) -> JoinHandle<Vec<u8>> {
    std::thread::spawn(move || {
        let mut bytes = Vec::new();
        stream.read_to_end(&mut bytes).unwrap();
        bytes
    })
}

/// A running process whose output is read continuously.
pub struct Process {
    child: Child,
    stderr: Arc<Mutex<String>>,
    stdout: Arc<Mutex<String>>,
}

impl Process {
    fn serve_folder(data: &Path, flags: &[String]) -> Process {
        let is_default = |port: &&str| {
            let name = port.split('=').next();
            flags.iter().all(|flag| flag.split('=').next() != name)
        };
        let ports = FREE_PORTS.into_iter().filter(is_default);
        Process::serve(needle(&["serve", "--data"]).arg(data).args(flags).args(ports))
    }

    /// Starts a server, and waits until it is ready.
    pub fn serve(command: &mut Command) -> Process {
        let process = Process::spawn(command);
        process.wait_until_ready();
        process
    }

    /// Starts `command`.
    pub fn spawn(command: &mut Command) -> Process {
        let mut child = command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let stderr = follow(child.stderr.take().expect("stderr is piped"));
        let stdout = follow(child.stdout.take().expect("stdout is piped"));
        Process { child, stderr, stdout }
    }

    /// Waits for this part of a line on stderr.
    pub fn wait_for_text(&self, text: &str) {
        poll(text, || self.stderr().contains(text).then_some(()));
    }

    /// Whether the server has said that it is ready.
    pub fn is_ready(&self) -> bool {
        self.stderr().lines().any(|line| line == "ready")
    }

    /// Waits until the server is ready or has ended, and returns whether it is ready.
    pub fn becomes_ready(&self) -> bool {
        poll("a ready server", || (self.is_ready() || self.has_ended()).then_some(()));
        self.is_ready()
    }

    /// Waits until the server is ready, and fails if it ends.
    pub fn wait_until_ready(&self) {
        assert!(self.becomes_ready(), "the server ended before it was ready:\n{}", self.stderr());
    }

    /// The output on stderr so far.
    pub fn stderr(&self) -> String {
        self.stderr.lock().unwrap().clone()
    }

    /// The output on stdout so far.
    pub fn stdout(&self) -> String {
        self.stdout.lock().unwrap().clone()
    }

    /// The address of the listener `name`, from the line that the program prints on stderr.
    pub fn address(&self, name: &str) -> String {
        let stderr = self.stderr();
        let prefix = format!("listening on {name} ");
        let line = stderr.lines().find_map(|line| line.strip_prefix(&prefix));
        line.unwrap_or_else(|| panic!("no line `{prefix}ADDRESS` in:\n{stderr}")).to_owned()
    }

    /// The base URL of the API and the UI.
    pub fn url(&self) -> String {
        format!("http://{}", self.address("http"))
    }

    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Its peak memory in bytes, on Linux.
    pub fn memory_bytes_most(&self) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.id())).unwrap();
        let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
        line.trim().trim_end_matches(" kB").parse::<u64>().unwrap() << 10
    }

    /// Its CPU time so far, on Linux (proc_pid_stat(5), fields 14 and 15).
    pub fn cpu_seconds(&self) -> f64 {
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", self.id())).unwrap();
        let after_name = stat.rsplit_once(") ").unwrap().1.split(' ');
        let ticks = after_name.skip(11).take(2).map(|ticks| ticks.parse::<f64>().unwrap());
        ticks.sum::<f64>() / rustix::param::clock_ticks_per_second() as f64
    }

    pub fn kill(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    pub fn signal(&self, signal: rustix::process::Signal) {
        rustix::process::kill_process(rustix::process::Pid::from_child(&self.child), signal)
            .unwrap();
    }

    /// Waits for the end, and returns the exit code.
    pub fn wait(&mut self) -> Option<i32> {
        poll("the end of the program", || self.child.try_wait().unwrap()).code()
    }

    /// Whether the process has ended. Its exit code can still be read afterwards.
    pub fn has_ended(&self) -> bool {
        let options = rustix::process::WaitIdOptions::EXITED
            | rustix::process::WaitIdOptions::NOHANG
            | rustix::process::WaitIdOptions::NOWAIT;
        let status = rustix::process::waitid(
            rustix::process::WaitId::Pid(rustix::process::Pid::from_child(&self.child)),
            options,
        );
        !matches!(status, Ok(None))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Both fail if the process has already ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn follow(stream: impl std::io::Read + Send + 'static) -> Arc<Mutex<String>> {
    let text = Arc::new(Mutex::new(String::new()));
    let written = Arc::clone(&text);
    std::thread::spawn(move || {
        let mut reader = BufReader::new(stream);
        let mut line = Vec::new();
        while reader.read_until(b'\n', &mut line).is_ok_and(|bytes| bytes > 0) {
            written.lock().unwrap().push_str(&String::from_utf8_lossy(&line));
            line.clear();
        }
    });
    text
}

/// An HTTP response with any status.
#[derive(Debug)]
pub struct Answer {
    pub status: u16,
    pub headers: ureq::http::HeaderMap,
    pub body: Vec<u8>,
}

impl Answer {
    fn of(result: Result<ureq::http::Response<ureq::Body>, ureq::Error>) -> Answer {
        Answer::try_of(result).expect("an answer over HTTP")
    }

    fn try_of(
        result: Result<ureq::http::Response<ureq::Body>, ureq::Error>,
    ) -> Result<Answer, ureq::Error> {
        let (head, body) = result?.into_parts();
        let body = body.into_with_config().limit(u64::MAX).read_to_vec()?;
        Ok(Answer { status: head.status.as_u16(), headers: head.headers, body })
    }

    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", |value| value.to_str().unwrap())
    }

    /// The body as JSON.
    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_else(|error| {
            panic!("status {}, not JSON ({error}): {}", self.status, self.text())
        })
    }

    /// Checks the status, and returns the body as JSON.
    #[track_caller]
    pub fn expect(&self, status: u16) -> Value {
        assert_eq!(self.status, status, "{}", self.text());
        self.json()
    }
}

pub fn post(url: &str, headers: &[(&str, &str)], body: &[u8]) -> Answer {
    try_post(url, headers, body).expect("an answer over HTTP")
}

/// The peak memory of the server in bytes. It needs Linux.
pub fn memory_bytes_most(server: &Server) -> u64 {
    server.process().memory_bytes_most()
}

/// The value of a series, such as `name` or `name{label="value"}`.
///
/// A series with labels appears with its first event, and is 0 until then. The manual, which is
/// generated from the code, must list its name with these labels. Any other absent series fails.
#[track_caller]
pub fn metric(server: &Server, series: &str) -> u64 {
    let wanted = name_and_labels(series);
    let text = server.get("/metrics", &[]).text();
    let mut samples = text.lines().filter_map(|line| line.rsplit_once(' '));
    if let Some((_, value)) = samples.find(|(found, _)| name_and_labels(found) == wanted) {
        return value.parse().unwrap();
    }
    let (name, labels) = wanted;
    let labels = Vec::from_iter(labels.into_keys()).join(",");
    let manual = std::fs::read_to_string(repository().join("docs/metrics.md")).unwrap();
    let is_listed = manual.contains(&format!("- `{name}{{{labels}}}`"));
    assert!(is_listed, "unknown metric {series}: see docs/metrics.md");
    0
}

fn name_and_labels(series: &str) -> (&str, BTreeMap<&str, &str>) {
    let (name, labels) = series.trim_end_matches('}').split_once('{').unwrap_or((series, ""));
    (name, labels.split(',').filter_map(|label| label.split_once('=')).collect())
}

/// Like `post`, for servers that may have ended.
pub fn try_post(url: &str, headers: &[(&str, &str)], body: &[u8]) -> Result<Answer, ureq::Error> {
    let request = headers
        .iter()
        .fold(agent().post(url), |request, (name, value)| request.header(*name, value.as_bytes()));
    Answer::try_of(request.send(body))
}

/// Like `get`, for servers that may have ended.
pub fn try_get(url: &str, parameters: &[(&str, &str)]) -> Result<Answer, ureq::Error> {
    Answer::try_of(agent().get(url).query_pairs(parameters.iter().copied()).call())
}

/// All records for these parameters at a server, from all pages.
pub fn search_at(url: &str, parameters: &[(&str, &str)]) -> Vec<Value> {
    let mut records = Vec::new();
    for_each_page_at(url, parameters, &mut |mut page| records.append(&mut page));
    records
}

/// Like `search_at`, with only one page in memory.
pub fn for_each_page_at(url: &str, parameters: &[(&str, &str)], take: &mut dyn FnMut(Vec<Value>)) {
    let mut cursor: Option<String> = None;
    loop {
        let mut parameters = parameters.to_vec();
        parameters.extend(cursor.as_deref().map(|cursor| ("cursor", cursor)));
        let mut page = try_get(&format!("{url}/api/v1/search"), &parameters)
            .expect("an answer over HTTP")
            .expect(200);
        assert_eq!(page["completeness"]["state"], "complete", "{}", page["completeness"]);
        take(std::mem::take(
            page["records"].as_array_mut().expect("an answer to a search has records"),
        ));
        cursor = page["next_cursor"].as_str().map(str::to_owned);
        if cursor.is_none() {
            return;
        }
    }
}

/// Sends a request without a body.
pub fn request(method: &str, url: &str) -> Answer {
    request_with(method, url, &[])
}

/// Sends a request with headers and without a body.
pub fn request_with(method: &str, url: &str, headers: &[(&str, &str)]) -> Answer {
    let request = headers
        .iter()
        .fold(ureq::http::Request::builder().method(method).uri(url), |request, (name, value)| {
            request.header(*name, value.as_bytes())
        });
    Answer::of(agent().run(request.body(()).unwrap()))
}

fn agent() -> ureq::Agent {
    let settings = ureq::Agent::config_builder()
        .http_status_as_error(false)
        .timeout_global(Some(DEADLINE))
        .proxy(None);
    settings.build().into()
}

/// Calls a function until it returns a value, and fails at the deadline.
pub fn poll<T>(what: &str, mut check: impl FnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(found) = check() {
            return found;
        }
        let waited = began.elapsed();
        assert!(waited < DEADLINE, "waited {} s in vain for {what}", DEADLINE.as_secs());

        // A check may run a query or start a program. With short pauses, a long wait fills a core.
        std::thread::sleep((waited / 20).clamp(POLL_PAUSE_MIN, POLL_PAUSE_MAX));
    }
}

/// Lets time pass that a test measures with, such as the latency of a simulated network. To wait
/// for an event, use [`poll`].
pub fn let_pass(time: Duration) {
    std::thread::sleep(time);
}

/// Stops the other threads of a scope, even if an assertion fails in this one. Otherwise the scope
/// would wait for them forever, and the test would not report its failure.
pub struct StopOnDrop<'a>(pub &'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Writes to stderr, even if the test runner captures the output.
pub fn say(text: &str) {
    std::io::stderr().write_all(format!("{text}\n").as_bytes()).unwrap();
}

/// Cargo runs tests in the folder of their package. A path that is compiled in could belong to
/// another checkout with the same target folder.
pub fn repository() -> &'static Path {
    static FOLDER: LazyLock<PathBuf> = LazyLock::new(|| std::env::current_dir().unwrap());
    &FOLDER
}

/// The stdout of a command that must have succeeded.
#[track_caller]
pub fn stdout_of(output: &Output) -> String {
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout.clone()).unwrap()
}

/// The objects in JSON lines.
pub fn json_lines(text: &str) -> Vec<Value> {
    text.lines()
        .map(|line| {
            serde_json::from_str(line).unwrap_or_else(|error| panic!("not JSON ({error}): {line}"))
        })
        .collect()
}
