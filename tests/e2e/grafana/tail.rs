//! Tests Loki's tail over a WebSocket.

use std::net::TcpStream;
use std::time::Duration;

use serde_json::{Value, json};
use tungstenite::client::IntoClientRequest as _;
use tungstenite::{HandshakeError, Message, WebSocket};

use crate::guard::token;
use crate::harness::{Server, needle, post, run, stdout_of};

/// The socket, or the status of the refusal.
fn open(server: &Server, headers: &[(&'static str, &str)]) -> Result<WebSocket<TcpStream>, u16> {
    let address = server.process().address("http");
    let query = "%7Bservice_name=%22web%22%7D|logfmt|n%3E1";
    let mut request =
        format!("ws://{address}/loki/api/v1/tail?query={query}").into_client_request().unwrap();
    for (name, value) in headers {
        request.headers_mut().insert(*name, value.parse().unwrap());
    }
    let stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(120))).unwrap();
    match tungstenite::client(request, stream) {
        Ok((socket, _)) => Ok(socket),
        Err(HandshakeError::Failure(tungstenite::Error::Http(it))) => Err(it.status().as_u16()),
        Err(other) => panic!("{other}"),
    }
}

/// The first line of the next message; none if the server closes the socket.
fn next_line(socket: &mut WebSocket<TcpStream>) -> Option<Value> {
    loop {
        match socket.read().unwrap() {
            Message::Text(text) => {
                let message: Value = serde_json::from_str(&text).unwrap();
                return Some(message["streams"][0]["values"][0][1].clone());
            }
            Message::Close(_) => return None,
            _ => {}
        }
    }
}

#[test]
fn a_tail_has_the_lines_of_its_tenant_until_its_token_is_revoked() {
    let server = Server::start();
    assert_eq!(open(&server, &[("origin", "https://other.example")]).err(), Some(403));
    let [own, other, reader] = [("ingest", "acme"), ("ingest", "zeta"), ("read", "acme")]
        .map(|(scope, tenant)| token(&server, scope, tenant));
    let send = |token: &str, line: &str| {
        let headers =
            [("content-type", "text/plain"), ("authorization", &format!("Bearer {token}"))];
        let url = format!("{}/api/v1/logs?service=web", server.url());
        post(&url, &headers, line.as_bytes()).expect(200);
    };
    send(&own, "msg=stored n=2");
    assert_eq!(open(&server, &[]).err(), Some(401));
    let mut socket = open(&server, &[("authorization", &format!("Bearer {reader}"))]).unwrap();
    assert_eq!(next_line(&mut socket), Some(json!("msg=stored n=2")));
    send(&other, "msg=foreign n=3");
    send(&own, "msg=small n=1");
    send(&own, "msg=new n=4");
    assert_eq!(next_line(&mut socket), Some(json!("msg=new n=4")));
    let data = server.data().to_str().unwrap();
    stdout_of(&run(&mut needle(&["token", "revoke", &reader, "--data", data])));
    assert_eq!(next_line(&mut socket), None);
}

#[test]
fn an_open_tail_does_not_keep_the_server_from_stopping() {
    let mut server = Server::start();
    let _socket = open(&server, &[]).unwrap();
    assert_eq!(server.stop(), Some(0));
}
