//! Stands between a node and a server on the loopback address, and breaks their connections.

use std::io::Write as _;
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

use crate::harness::poll;
use crate::relay::copy;

/// What the proxy does with requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    None,
    /// They vanish.
    CutOff,
    /// Once: the request with the second text, on a connection that has sent the first, reaches the
    /// server. Its answer is lost.
    LostAnswer(&'static str, &'static str),
    /// Once: the request with this text gets this HTTP status, and does not reach the server.
    Status(&'static str, u16),
    /// The same for every such request.
    AlwaysStatus(&'static str, u16),
    /// Requests with this text wait until the test sets another fault.
    Hold(&'static str),
    /// What `Hold` becomes when a request waits.
    Holding(&'static str),
}

pub(crate) struct Proxy {
    pub(crate) port: u16,
    pub(crate) fault: Arc<Mutex<Fault>>,
}

impl Proxy {
    pub(crate) fn to(server_port: u16) -> Proxy {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let proxy = Proxy {
            port: listener.local_addr().unwrap().port(),
            fault: Arc::new(Mutex::new(Fault::None)),
        };
        let fault = proxy.fault.clone();
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let Ok(server) = TcpStream::connect(("127.0.0.1", server_port)) else { return };
                let fault = fault.clone();
                std::thread::spawn(move || relay(&client, &server, &fault));
            }
        });
        proxy
    }
}

fn relay(mut client: &TcpStream, server: &TcpStream, fault: &Mutex<Fault>) {
    let (loses_answer, mut is_armed, mut is_cut) = (&AtomicBool::new(false), false, false);
    std::thread::scope(|scope| {
        scope.spawn(move || {
            copy(server, client, |_| {
                !loses_answer.load(Ordering::SeqCst) || client.shutdown(Shutdown::Both).is_err()
            });
        });
        copy(client, server, |bytes| {
            let has = |text: &str| memchr::memmem::find(bytes, text.as_bytes()).is_some();
            poll("the end of a hold", || {
                let mut fault = fault.lock();
                match *fault {
                    Fault::Hold(text) | Fault::Holding(text) if has(text) => {
                        *fault = Fault::Holding(text);
                        None
                    }
                    _ => Some(()),
                }
            });
            let mut fault = fault.lock();
            match *fault {
                Fault::CutOff => is_cut = true,
                Fault::LostAnswer(first, second) => {
                    is_armed |= has(first);
                    if is_armed && has(second) {
                        loses_answer.store(true, Ordering::SeqCst);
                        *fault = Fault::None;
                    }
                }
                Fault::Status(text, status) | Fault::AlwaysStatus(text, status) if has(text) => {
                    let headers = "content-length: 0\r\nconnection: close";
                    let _ = write!(client, "HTTP/1.1 {status} Fault\r\n{headers}\r\n\r\n");
                    is_cut = true;
                    if matches!(*fault, Fault::Status(..)) {
                        *fault = Fault::None;
                    }
                }
                _ => {}
            }
            !is_cut
        });
    });
}
