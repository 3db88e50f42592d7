//! A receiver of alerts that keeps what it gets.

use std::sync::Arc;
use std::sync::atomic::{AtomicU16, AtomicUsize, Ordering};

use axum::http::{HeaderMap, StatusCode, Uri};
use parking_lot::Mutex;
use serde_json::Value;

use crate::harness::poll;

pub struct Webhook {
    pub url: String,
    state: Arc<State>,
    _runtime: tokio::runtime::Runtime,
}

#[derive(Default)]
struct State {
    /// 0 while it accepts requests.
    refusal: AtomicU16,
    refused: AtomicUsize,
    accepted: Mutex<Vec<Request>>,
}

#[derive(Clone, Debug)]
pub struct Request {
    pub path: String,
    pub headers: HeaderMap,
    pub body: Value,
}

impl Webhook {
    pub fn start() -> Webhook {
        let (runtime, state) = (tokio::runtime::Runtime::new().unwrap(), Arc::<State>::default());
        let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
        let (url, shared) = (format!("http://{}", listener.local_addr().unwrap()), state.clone());
        let take = move |uri: Uri, headers: HeaderMap, body: String| async move {
            if let Ok(refusal) = StatusCode::from_u16(shared.refusal.load(Ordering::SeqCst)) {
                shared.refused.fetch_add(1, Ordering::SeqCst);
                return refusal;
            }
            let (path, body) = (uri.path().to_owned(), serde_json::from_str(&body).unwrap());
            shared.accepted.lock().push(Request { path, headers, body });
            StatusCode::OK
        };
        let routes = axum::Router::new().fallback(take);
        runtime.spawn(axum::serve(listener, routes).into_future());
        Webhook { url, state, _runtime: runtime }
    }

    /// Answers with this status from now on, or accepts again.
    pub fn refuse(&self, status: Option<u16>) {
        self.state.refusal.store(status.unwrap_or(0), Ordering::SeqCst);
    }

    pub fn refused(&self) -> usize {
        self.state.refused.load(Ordering::SeqCst)
    }

    /// The accepted requests to a path, when there are at least so many.
    pub fn requests(&self, path: &str, count: usize) -> Vec<Request> {
        poll(&format!("{count} requests to {path}"), || {
            let mut all = self.state.accepted.lock().clone();
            all.retain(|request| request.path == path);
            (all.len() >= count).then_some(all)
        })
    }
}
