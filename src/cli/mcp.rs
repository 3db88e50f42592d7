//! `needle mcp`: passes the Model Context Protocol between stdio and `/mcp` of a server.
//!
//! On stdio, each line is one JSON-RPC message (the specification, "Transports"). Over HTTP, some
//! fields of a message are repeated in headers.

use std::io::{BufRead as _, Write as _};

use anyhow::Context as _;
use clap::Args;
use serde_json::{Value, json};

use super::arguments::{FileArguments, ServerArguments};
use super::client::Client;
use super::client::profile;
use crate::exit::ExitStatus;

/// Give an assistant read-only tools for a server: the Model Context Protocol on stdin and stdout
///
/// The assistant starts this command. One that speaks HTTP can use the server's route /mcp instead.
#[derive(Debug, Args)]
pub(crate) struct McpCommand {
    #[command(flatten)]
    pub(crate) files: FileArguments,
    #[command(flatten)]
    server: ServerArguments,
}

/// Error codes of JSON-RPC 2.0, section 5.1.
const PARSE_ERROR: i64 = -32700;
const INVALID_REQUEST: i64 = -32600;
const INTERNAL_ERROR: i64 = -32603;
/// Further requests wait until one of these has its answer.
const REQUESTS_MAX: usize = 32;

/// Runs until stdin ends and all requests have their answer.
pub(crate) fn run(command: &McpCommand) -> anyhow::Result<ExitStatus> {
    anyhow::ensure!(
        !super::files::named().is_some_and(|files| files.has_stdin()),
        "stdin carries the messages of the assistant: give --file a file or a folder"
    );
    let server = profile::resolve(&command.server)?;
    Client::of_resolved(&server)?;
    let (places, place_freed) = std::sync::mpsc::sync_channel(REQUESTS_MAX);
    let place_freed = parking_lot::Mutex::new(place_freed);
    let mut agreed_version = None;
    std::thread::scope(|scope| {
        for line in std::io::stdin().lock().split(b'\n') {
            let line = line.context("cannot read stdin")?;
            let message = match serde_json::from_slice::<Value>(&line) {
                Ok(message) if is_message(&message) => message,
                Ok(other) => {
                    let problem = "a line must be one object with `jsonrpc` and `method`";
                    print(&failure(&other["id"], INVALID_REQUEST, problem));
                    continue;
                }
                Err(_) if line.trim_ascii().is_empty() => continue,
                Err(error) => {
                    print(&failure(&Value::Null, PARSE_ERROR, &error.to_string()));
                    continue;
                }
            };
            if message["method"] == "initialize" {
                let answer = answer(&server, &message, None);
                agreed_version = answer.as_ref().map(|it| it["result"]["protocolVersion"].clone());
                answer.iter().for_each(print);
                continue;
            }
            places.send(())?;
            let (server, version, place_freed) = (&server, agreed_version.clone(), &place_freed);
            scope.spawn(move || {
                answer(server, &message, version).iter().for_each(print);
                place_freed.lock().recv()
            });
        }
        Ok(ExitStatus::Found)
    })
}

fn is_message(value: &Value) -> bool {
    let has = |name| value.get(name).is_some();
    has("jsonrpc") && ["method", "result", "error"].into_iter().any(has)
}

/// The answer to a request. Other messages have none.
fn answer(server: &ServerArguments, message: &Value, version: Option<Value>) -> Option<Value> {
    let answer = ask(server, message, version);
    let id = message.get("id").filter(|_| message.get("method").is_some())?;
    Some(match answer {
        Ok(mut answer) => {
            // The server cannot name the id of a request that it does not read.
            answer["id"] = id.clone();
            answer
        }
        Err(error) => failure(id, INTERNAL_ERROR, &format!("{error:#}")),
    })
}

fn ask(server: &ServerArguments, message: &Value, agreed: Option<Value>) -> anyhow::Result<Value> {
    let parameters = &message["params"];
    let version = parameters["_meta"].get("io.modelcontextprotocol/protocolVersion");
    let repeated = [
        ("mcp-protocol-version", version.or(agreed.as_ref())),
        ("mcp-method", message.get("method")),
        ("mcp-name", parameters.get("name")),
    ];
    let is_plain = |text: &&str| text.bytes().all(|byte| byte.is_ascii_graphic());
    let text = |value: Option<&Value>| value?.as_str().filter(is_plain).map(str::to_owned);
    let mut headers = vec![
        ("content-type", "application/json".to_owned()),
        ("accept", "application/json, text/event-stream".to_owned()),
    ];
    headers.extend(repeated.into_iter().filter_map(|(name, value)| Some((name, text(value)?))));
    // `--timeout` counts from the creation of a client.
    let client = Client::of_resolved(server)?;
    let (head, mut body) =
        client.post("/mcp", &[], &headers, message.to_string().as_bytes())?.into_parts();
    let body = body.read_to_vec()?;
    match serde_json::from_slice::<Value>(&body) {
        Ok(answer) if answer.get("jsonrpc").is_some() => Ok(answer),
        _ => {
            let body = ureq::Body::builder().data(body);
            Err(client.refusal(ureq::http::Response::from_parts(head, body)).1)
        }
    }
}

fn failure(id: &Value, code: i64, message: &str) -> Value {
    json!({ "jsonrpc": "2.0", "id": id, "error": { "code": code, "message": message } })
}

fn print(message: &Value) {
    // A client that has closed stdout also closes stdin.
    let _ = writeln!(std::io::stdout().lock(), "{message}");
}
