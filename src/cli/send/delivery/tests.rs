//! Tests the attempts of a request against a server that fails on demand.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;

use super::super::LineBody;
use super::super::tests::command;
use super::*;

const SILENCE: Duration = Duration::from_millis(100);
const ACCEPTED: &str = "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 2\r\n\r\n{}";

/// What the server does with a request.
#[derive(Clone, Copy, Debug)]
enum Fault {
    /// It reads only the head, and then stays silent.
    ReadsNoBody,
    /// It sends this, and then stays silent.
    Sends(&'static str),
    /// It sends this, and closes the connection.
    Closes(&'static str),
    /// It accepts the request after this time, as a server behind a slow tunnel does.
    AnswersAfter(Duration),
}

/// Sends a batch of this size to a server with these faults. The last one repeats. Returns the body
/// of the answer, and the key of each request.
fn send_with(faults: &[Fault], body_bytes: usize) -> (anyhow::Result<String>, Vec<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let command = command(&["--url", &format!("http://{}", listener.local_addr().unwrap())]);
    let keys = Arc::<Mutex<Vec<String>>>::default();

    // A busy machine must not add a stall to a test of other faults.
    let is_silent = faults.iter().any(|fault| !matches!(fault, Fault::Closes(_)));
    let silence_min = if is_silent { SILENCE } else { SILENCE_MIN };
    let (faults, seen) = (faults.to_vec(), keys.clone());
    std::thread::spawn(move || {
        for (number, connection) in listener.incoming().enumerate() {
            let (fault, seen) = (faults[number.min(faults.len() - 1)], seen.clone());
            std::thread::spawn(move || drop(serve(&connection.unwrap(), fault, &seen)));
        }
    });

    let client = Client::of_resolved(&command.server).unwrap();
    let delivery = Delivery::new(&command, client, ProgressBar::hidden());
    let delivery = Delivery { silence_min, ..delivery };
    let batch = Batch::of_lines(LineBody { lines: vec![b'x'; body_bytes], ..LineBody::default() });
    let response = delivery.send(&batch, &Vec::new(), "key".to_owned());
    let body = response.map(|mut response| response.body_mut().read_to_string().unwrap());
    (body, std::mem::take(&mut *keys.lock()))
}

fn serve(mut connection: &TcpStream, fault: Fault, keys: &Mutex<Vec<String>>) -> io::Result<()> {
    let mut request = BufReader::new(connection);
    let head = request.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty());
    let head = Vec::from_iter(head);
    let header = |name: &str| head.iter().find_map(|line| line.strip_prefix(name));
    keys.lock().extend(header("idempotency-key: ").map(str::to_owned));
    if matches!(fault, Fault::ReadsNoBody) {
        loop {
            std::thread::park();
        }
    }

    if header("expect: ").is_some() {
        connection.write_all(b"HTTP/1.1 100 Continue\r\n\r\n")?;
    }
    let length = header("content-length: ").unwrap().parse().unwrap();
    io::copy(&mut request.by_ref().take(length), &mut io::sink())?;
    let answer = match fault {
        Fault::Closes(answer) => return connection.write_all(answer.as_bytes()),
        Fault::Sends(answer) => answer,
        Fault::ReadsNoBody => unreachable!("it never gets here"),
        Fault::AnswersAfter(time) => {
            connection.set_read_timeout(Some(time))?;
            if request.read(&mut [0]).is_ok() {
                return Ok(());
            }
            ACCEPTED
        }
    };
    connection.write_all(answer.as_bytes())?;
    request.read_to_end(&mut Vec::new()).map(drop)
}

#[test]
fn an_attempt_that_fails_at_any_point_is_repeated_with_its_key() {
    let half_answer = &ACCEPTED[..ACCEPTED.len() - 1];
    for (fault, body_bytes) in [
        (Fault::ReadsNoBody, 32 << 20),
        (Fault::Sends(""), 1),
        (Fault::Sends("HTTP/1.1 200"), 1),
        (Fault::Sends(half_answer), 1),
        (Fault::Closes(""), 1),
        (Fault::Closes(half_answer), 1),
        (Fault::Closes("HTTP/1.1 408 Slow\r\nconnection: close\r\n\r\n"), 1),
        (Fault::Closes("HTTP/1.1 504 Slow\r\nconnection: close\r\n\r\n"), 1),
    ] {
        let (body, keys) = send_with(&[fault, Fault::Closes(ACCEPTED)], body_bytes);
        assert_eq!(body.unwrap(), "{}", "{fault:?}");
        assert!(keys.len() > 1 && keys.iter().all(|key| key == "key"), "{fault:?}: {keys:?}");
    }
}

#[test]
fn a_link_that_hides_its_progress_gets_more_time() {
    let (body, _) = send_with(&[Fault::AnswersAfter(SILENCE * 3)], 1);
    assert_eq!(body.unwrap(), "{}");
}

#[test]
fn an_import_gives_up_on_a_port_that_speaks_no_http() {
    for (answer, attempts) in [("", FIRST_ATTEMPTS_MAX), ("SSH-2.0-OpenSSH\r\n", 1)] {
        let (body, keys) = send_with(&[Fault::Closes(answer)], 1);
        assert!(body.is_err());
        assert_eq!(keys.len(), attempts as usize);
    }
}
