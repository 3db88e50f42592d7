//! Tests that `needle send` has many requests open at once, with a server that holds its answers.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use axum::extract::DefaultBodyLimit;
use axum::http::{HeaderMap, StatusCode};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::sync::oneshot;

use crate::harness::{Process, needle, poll};

/// `needle send` has at most so many requests open.
const REQUESTS_MAX: usize = 64;

/// A server that answers a request when the test says so.
struct Stub {
    url: String,
    open: Arc<Mutex<Vec<Request>>>,
    _runtime: tokio::runtime::Runtime,
}

struct Request {
    key: String,
    body: String,
    answer: oneshot::Sender<(StatusCode, String)>,
}

impl Stub {
    fn start() -> Stub {
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let open = Arc::<Mutex<Vec<Request>>>::default();
        let shared = open.clone();
        let hold = move |headers: HeaderMap, body: String| async move {
            let key = headers["idempotency-key"].to_str().unwrap().to_owned();
            let (answer, answered) = oneshot::channel();
            shared.lock().push(Request { key, body, answer });
            answered.await.unwrap_or((StatusCode::SERVICE_UNAVAILABLE, String::new()))
        };
        let routes = axum::Router::new().fallback(hold).layer(DefaultBodyLimit::disable());
        runtime.spawn(axum::serve(listener, routes).into_future());
        Stub { url, open, _runtime: runtime }
    }

    fn send(&self, folder: &Path, flags: &[&str]) -> Process {
        let mut command = needle(&["send", "logs", "--url", &self.url]);
        Process::spawn(command.args(flags).current_dir(folder))
    }

    /// Waits for so many new requests, and returns them in the order of their bodies.
    #[track_caller]
    fn requests(&self, count: usize) -> Vec<Request> {
        poll(&format!("{count} requests"), || (self.open.lock().len() >= count).then_some(()));
        let mut requests = std::mem::take(&mut *self.open.lock());
        assert_eq!(requests.len(), count);
        requests.sort_by(|one, other| one.body.cmp(&other.body));
        requests
    }
}

impl Request {
    fn answer(self, status: StatusCode, body: &Value) {
        self.answer.send((status, body.to_string())).unwrap();
    }

    fn accept(self) {
        let answer = json!({"accepted": self.body.lines().count(), "rejected": []});
        self.answer(StatusCode::OK, &answer);
    }
}

/// Creates a folder `logs` with so many files, each with its number as its only line.
fn logs(count: usize) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    fs::create_dir(folder.path().join("logs")).unwrap();
    for number in 0..count {
        let path = folder.path().join(format!("logs/job{number:02}.log"));
        fs::write(path, format!("job {number:02}\n")).unwrap();
    }
    folder
}

#[test]
fn an_import_sends_many_files_at_once_and_reports_in_their_order() {
    let stub = Stub::start();
    let folder = logs(REQUESTS_MAX + 6);
    fs::write(folder.path().join("logs/job01.log.gz"), b"\x1f\x8bnothing").unwrap();
    let mut import = stub.send(folder.path(), &[]);

    // The first files get their answers last.
    let mut requests = stub.requests(REQUESTS_MAX);
    requests.drain(3..).for_each(Request::accept);
    stub.requests(6).into_iter().for_each(Request::accept);
    let rejection = json!({"accepted": 0, "rejected": [{"line": 1, "reason": "refused"}]});
    requests.into_iter().rev().for_each(|request| request.answer(StatusCode::OK, &rejection));

    assert_eq!(import.wait(), Some(2));
    import.wait_for_text("job02.log");
    let stderr = import.stderr();
    let files = Vec::from_iter(stderr.lines().map(|line| line.split([' ', ':']).nth(2).unwrap()));
    let expected = ["logs/job00.log", "logs/job01.log", "logs/job01.log.gz", "logs/job02.log"];
    assert_eq!(files, expected, "{stderr}");
    let summary = poll("the summary", || Some(import.stdout()).filter(|it| !it.is_empty()));
    assert!(summary.starts_with("accepted 67 records from 70 files"), "{summary}");
    assert!(summary.trim_end().ends_with("rejected 3"), "{summary}");
}

#[test]
fn an_import_that_fails_names_its_first_failure_and_counts_all_answers() {
    let stub = Stub::start();
    let folder = logs(4);
    let mut import = stub.send(folder.path(), &[]);
    for (number, request) in stub.requests(4).into_iter().enumerate().rev() {
        let refusal = json!({"error": {"message": format!("refusal {number}")}});
        match number {
            1 | 2 => request.answer(StatusCode::FORBIDDEN, &refusal),
            _ => request.accept(),
        }
    }

    assert_eq!(import.wait(), Some(2));
    import.wait_for_text("refusal 1");
    let stderr = import.stderr();
    assert!(stderr.contains("logs/job01.log: stopped with 2 records accepted"), "{stderr}");
}

#[test]
fn a_follower_waits_through_an_outage_at_its_start_and_ends_at_a_refusal() {
    let stub = Stub::start();
    let folder = logs(1);
    let mut follower = stub.send(folder.path(), &["--follow", "--state", "state"]);
    let mut keys = Vec::new();
    for status in [503, 408, 504, 401] {
        let request = stub.requests(1).remove(0);
        keys.push(request.key.clone());
        let answer = json!({"error": {"message": format!("reason {status}")}});
        request.answer(StatusCode::from_u16(status).unwrap(), &answer);
    }
    assert_eq!(follower.wait(), Some(2));
    follower.wait_for_text("reason 503");
    follower.wait_for_text("reason 401");
    assert!(keys.iter().all(|key| *key == keys[0]), "{keys:?}");
}

#[test]
fn a_follower_keeps_the_lines_that_a_wrong_port_has_refused() {
    let stub = Stub::start();
    let folder = logs(1);
    let flags = ["--follow", "--state", "state"];
    let mut follower = stub.send(folder.path(), &flags);
    let refusal = (StatusCode::BAD_REQUEST, "this port speaks TLS".to_owned());
    stub.requests(1).remove(0).answer.send(refusal).unwrap();
    assert_eq!(follower.wait(), Some(2));
    follower.wait_for_text("this port speaks TLS");

    let _again = stub.send(folder.path(), &flags);
    assert_eq!(stub.requests(1)[0].body, "job 00\n");
}

#[test]
fn a_follower_has_one_request_for_each_of_many_logs_and_repeats_them_after_a_kill() {
    const FOLLOW: [&str; 3] = ["--follow", "--state", "state"];
    let stub = Stub::start();
    let folder = logs(REQUESTS_MAX + 6);
    let mut follower = stub.send(folder.path(), &FOLLOW);
    let unanswered = stub.requests(REQUESTS_MAX);
    follower.kill();

    // This line must wait for the answer to the line before it.
    let first = &unanswered[0].body;
    let log = folder.path().join(format!("logs/{}.log", first.trim().replace(' ', "")));
    fs::write(log, format!("{first}later\n")).unwrap();
    let _follower = stub.send(folder.path(), &FOLLOW);
    let mut repeated = stub.requests(REQUESTS_MAX);
    assert!(repeated.iter().map(|it| &it.key).eq(unanswered.iter().map(|it| &it.key)));
    repeated.drain(1..).for_each(Request::accept);
    let others = stub.requests(6);
    assert!(others.iter().all(|request| request.body.starts_with("job")));

    repeated.remove(0).accept();
    assert_eq!(stub.requests(1)[0].body, "later\n");
}
