//! Gives a server a port that stays the same when another server takes its place.

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

/// Passes connections on to a port of the loopback address.
pub(crate) struct Relay {
    pub(crate) port: u16,
    target: Arc<Mutex<Target>>,
    _listener: Listener,
}

struct Target {
    port: Option<u16>,
    clients: Vec<Arc<TcpStream>>,
}

impl Relay {
    pub(crate) fn to(server_port: u16) -> Relay {
        let target = Arc::new(Mutex::new(Target { port: Some(server_port), clients: Vec::new() }));
        let shared = target.clone();
        let listener = Listener::start(move |client| pass_on(&Arc::new(client), &shared));
        Relay { port: listener.port, target, _listener: listener }
    }

    /// Ends all connections. New ones go to this port, or end at once if there is none.
    pub(crate) fn point_to(&self, server_port: Option<u16>) {
        let mut target = self.target.lock();
        target.port = server_port;
        for client in target.clients.drain(..) {
            let _ = client.shutdown(Shutdown::Both);
        }
    }
}

fn pass_on(client: &Arc<TcpStream>, target: &Mutex<Target>) {
    let server = {
        let mut target = target.lock();
        let server = target.port.map(|port| TcpStream::connect(("127.0.0.1", port)));
        let Some(Ok(server)) = server else { return };
        target.clients.push(client.clone());
        server
    };
    std::thread::scope(|scope| {
        scope.spawn(|| copy(&server, client, |_| true));
        copy(client, &server, |_| true);
    });
    target.lock().clients.retain(|other| !Arc::ptr_eq(other, client));
}

/// Copies what `passes`, until a side ends the connection.
pub(crate) fn copy(
    mut from: &TcpStream,
    mut to: &TcpStream,
    mut passes: impl FnMut(&[u8]) -> bool,
) {
    let (mut buffer, _) = (vec![0; 64 << 10], to.set_nodelay(true));
    while let Ok(length @ 1..) = from.read(&mut buffer) {
        if passes(&buffer[..length]) && to.write_all(&buffer[..length]).is_err() {
            break;
        }
    }
    let _ = to.shutdown(Shutdown::Both);
}

/// Serves each connection to a free port in a thread of its own, until it is dropped.
pub(crate) struct Listener {
    pub(crate) port: u16,
    is_closed: Arc<AtomicBool>,
}

impl Listener {
    pub(crate) fn start(serve: impl Fn(TcpStream) + Clone + Send + 'static) -> Listener {
        let socket = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = socket.local_addr().unwrap().port();
        let listener = Listener { port, is_closed: Arc::default() };
        let is_closed = listener.is_closed.clone();
        std::thread::spawn(move || {
            let clients = socket.incoming().take_while(|_| !is_closed.load(Ordering::SeqCst));
            for client in clients.flatten() {
                let serve = serve.clone();
                std::thread::spawn(move || serve(client));
            }
        });
        listener
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        self.is_closed.store(true, Ordering::SeqCst);
        // The thread notices it with the next connection.
        let _ = TcpStream::connect(("127.0.0.1", self.port));
    }
}
