//! Stands between a node and a server, delays each request, and notes when it began and ended.

use std::net::TcpStream;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::harness::let_pass;
use crate::relay::{Listener, copy};

/// What a client sent until the server answered, and that answer.
#[derive(Clone, Debug)]
pub(crate) struct Exchange {
    /// The first line, as far as it is text.
    pub(crate) request: String,
    pub(crate) answer_bytes: usize,
    began: Instant,
    ended: Instant,
}

pub(crate) struct DelayProxy {
    listener: Listener,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    delay: Duration,
    exchanges: Vec<Arc<Mutex<Exchange>>>,
}

impl DelayProxy {
    pub(crate) fn to(server_port: u16) -> DelayProxy {
        let state = Arc::new(Mutex::new(State::default()));
        let shared = state.clone();
        let listener = Listener::start(move |client| {
            if let Ok(server) = TcpStream::connect(("127.0.0.1", server_port)) {
                relay(&client, &server, &shared);
            }
        });
        DelayProxy { listener, state }
    }

    pub(crate) fn port(&self) -> u16 {
        self.listener.port
    }

    /// Its address, for `AWS_ENDPOINT_URL`.
    pub(crate) fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.port())
    }

    pub(crate) fn set_delay(&self, delay: Duration) {
        self.state.lock().delay = delay;
    }

    /// The exchanges during some work whose request begins with a method and contains a text.
    pub(crate) fn during(
        &self,
        (method, text): (&str, &str),
        work: impl FnOnce(),
    ) -> Vec<Exchange> {
        self.state.lock().exchanges.clear();
        work();
        let all = std::mem::take(&mut self.state.lock().exchanges);
        let all = all.iter().map(|exchange| exchange.lock().clone());
        all.filter(|it| it.request.starts_with(method) && it.request.contains(text)).collect()
    }
}

/// The longest chain of exchanges of which each began after the one before had ended.
pub(crate) fn in_sequence(exchanges: &[Exchange]) -> usize {
    let mut by_end: Vec<&Exchange> = exchanges.iter().collect();
    by_end.sort_by_key(|exchange| exchange.ended);
    let mut last = None;
    by_end.retain(|exchange| {
        let follows = last.is_none_or(|last| exchange.began >= last);
        last = if follows { Some(exchange.ended) } else { last };
        follows
    });
    by_end.len()
}

fn relay(client: &TcpStream, server: &TcpStream, state: &Mutex<State>) {
    let current = &Mutex::new(None::<Arc<Mutex<Exchange>>>);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            copy(server, client, |bytes| {
                if let Some(mut exchange) = current.lock().as_ref().map(|it| it.lock()) {
                    exchange.answer_bytes += bytes.len();
                    exchange.ended = Instant::now();
                }
                true
            });
        });
        copy(client, server, |bytes| {
            if current.lock().as_ref().is_some_and(|it| it.lock().answer_bytes == 0) {
                return true;
            }
            let line = bytes.iter().take_while(|byte| byte.is_ascii_graphic() || **byte == b' ');
            let (request, now) = (line.map(|byte| char::from(*byte)).collect(), Instant::now());
            let exchange = Exchange { request, answer_bytes: 0, began: now, ended: now };
            let exchange = current.lock().insert(Arc::new(Mutex::new(exchange))).clone();
            state.lock().exchanges.push(exchange);
            let delay = state.lock().delay;
            let_pass(delay);
            true
        });
    });
}
