//! Generates the requests of a mesh: calls in turn and at once, retries and timeouts.

use crate::random::Random;

const MILLISECOND: u64 = 1_000_000;
const FIRST_START: u64 = 1_772_334_000_000_000_000;
/// A service calls only those behind it in this list.
const SERVICES: [&str; 10] =
    ["shop", "booking", "cart", "search", "payment", "seats", "stock", "risk", "bank", "prices"];
/// Those that have no sidecar, where some have none.
const WITHOUT_SIDECAR: [&str; 2] = ["cart", "seats"];
const PODS: u64 = 2;
const DEPTH_MAX: usize = 3;

/// What the meshes of a run have in common.
#[derive(Clone, Copy, Debug)]
pub(super) struct Mesh {
    pub(super) seed: u64,
    /// The clock of each pod is off by up to this, both ways.
    pub(super) clock_error_ms: u64,
    pub(super) lacks_sidecars: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Pod {
    pub(super) service: &'static str,
    pub(super) address: String,
    pub(super) clock_ns: i64,
}

/// Who writes a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Writer {
    Inbound,
    Outbound,
    IngressNginx,
    HaProxy,
    Traefik,
}

/// A request as one proxy saw it, in true time.
#[derive(Clone, Debug)]
pub(super) struct Hop {
    pub(super) writer: Writer,
    pub(super) pod: Pod,
    /// The nearest hop above it that has a line.
    pub(super) parent: Option<usize>,
    pub(super) path: String,
    pub(super) status: u16,
    pub(super) start: u64,
    pub(super) end: u64,
    /// Where it went.
    pub(super) to: Pod,
    /// The addresses that the request came from, and that it left from.
    pub(super) client: String,
    pub(super) local: String,
}

/// A request on its way to a service.
#[derive(Clone)]
struct Sent {
    parent: Option<usize>,
    from: Pod,
    service: usize,
    path: String,
    depth: usize,
}

struct Traffic<'a> {
    mesh: &'a Mesh,
    random: Random,
    hops: Vec<Hop>,
}

impl Mesh {
    /// The id and the hops of a request.
    pub(super) fn request(&self, number: u64) -> (String, Vec<Hop>) {
        let mut random = Random::of(self.seed, number);
        let hex = crate::conventions::hex(&random.bytes::<16>());
        let id = [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-");
        let start = FIRST_START + random.below(600_000 * MILLISECOND);
        let mut traffic = Traffic { mesh: self, random, hops: Vec::new() };
        traffic.enter(start);
        (id, traffic.hops)
    }

    fn pod(&self, service: &'static str, number: u64) -> Pod {
        let mut random = Random::of(self.seed, !number);
        let error_ns = self.clock_error_ms * MILLISECOND;
        let clock_ns = random.below(2 * error_ns + 1) as i64 - error_ns as i64;
        Pod { service, address: format!("10.0.1.{number}"), clock_ns }
    }
}

impl Traffic<'_> {
    /// The request comes through a gateway, most often with another proxy before it.
    fn enter(&mut self, start: u64) {
        let gateway = self.mesh.pod("gateway", 100);
        let (service, path) = (self.random.below(2) as usize, "/checkout".to_owned());
        let sent = Sent { parent: None, from: gateway.clone(), service, path, depth: 0 };
        let fronts = [Writer::IngressNginx, Writer::HaProxy, Writer::Traefik, Writer::Outbound];
        let writer = *self.random.pick(&fronts);
        if writer == Writer::Outbound {
            self.call(&sent, start);
            return;
        }
        let front = self.begin(writer, &self.mesh.pod("front", 101), &sent, start);
        self.hops[front].to = gateway;
        let start = start + self.trip();
        let (end, status) = self.call(&Sent { parent: Some(front), ..sent }, start);
        (self.hops[front].end, self.hops[front].status) = (end + self.trip(), status);
    }

    fn begin(&mut self, writer: Writer, pod: &Pod, sent: &Sent, start: u64) -> usize {
        let client = if sent.depth == 0 { "203.0.113.7" } else { &sent.from.address };
        let client = self.connection(client);
        self.hops.push(Hop {
            writer,
            pod: pod.clone(),
            parent: sent.parent,
            path: sent.path.clone(),
            status: 200,
            start,
            end: start,
            to: pod.clone(),
            client,
            local: "127.0.0.6:40001".to_owned(),
        });
        self.hops.len() - 1
    }

    /// Connections are kept and used again, so ports repeat.
    fn connection(&mut self, address: &str) -> String {
        format!("{address}:{}", 40_000 + self.random.below(8))
    }

    fn trip(&mut self) -> u64 {
        100_000 + self.random.exponential(400_000.0) as u64
    }

    fn has_sidecar(&self, pod: &Pod) -> bool {
        !(self.mesh.lacks_sidecars && WITHOUT_SIDECAR.contains(&pod.service))
    }

    /// One call of an application. Its sidecar may try again, or give up. Returns its end and
    /// status.
    fn call(&mut self, sent: &Sent, start: u64) -> (u64, u16) {
        let has_sidecar = self.has_sidecar(&sent.from);
        let outbound = has_sidecar.then(|| self.begin(Writer::Outbound, &sent.from, sent, start));
        let sent = Sent { parent: outbound.or(sent.parent), ..sent.clone() };
        let mut now = start;
        for attempt in 0.. {
            let number = sent.service as u64 * PODS + self.random.below(PODS);
            let to = self.mesh.pod(SERVICES[sent.service], number);
            let connection = self.connection(&sent.from.address);
            let (arrival, inbound) = (now + self.trip(), self.hops.len());
            let (mut end, mut status) = self.serve(&sent, (&to, &connection), arrival);
            if outbound.is_some() && sent.depth > 0 && self.random.happens(0.04) {
                // The sidecar of the callee sees the connection close. Its application goes on.
                (end, status) = (arrival + (end - arrival) / 2, 504);
                if self.has_sidecar(&to) {
                    (self.hops[inbound].end, self.hops[inbound].status) = (end + self.trip(), 0);
                }
            }
            now = end + self.trip();
            let Some(outbound) = outbound else { return (now, status) };
            let hop = &mut self.hops[outbound];
            (hop.end, hop.status, hop.to, hop.local) = (now, status, to, connection);
            if status != 503 || attempt == 2 {
                return (now, status);
            }
            now += self.random.below(25 * MILLISECOND);
        }
        unreachable!("the third attempt is the last")
    }

    /// The work of a service on a request. Returns its end and status.
    fn serve(&mut self, sent: &Sent, (pod, connection): (&Pod, &str), start: u64) -> (u64, u16) {
        let inbound = self.has_sidecar(pod).then(|| self.begin(Writer::Inbound, pod, sent, start));
        let mut now = start + self.work();
        let left = (SERVICES.len() - sent.service - 1) as u64;
        let steps = match sent.depth {
            _ if left == 0 => 0,
            0 => self.random.between(1, 4),
            DEPTH_MAX.. => 0,
            _ => self.random.below(5).saturating_sub(2),
        };
        for _ in 0..steps {
            let (parent, depth) = (inbound.or(sent.parent), sent.depth + 1);
            let next = |traffic: &mut Traffic<'_>| {
                let service = sent.service + 1 + traffic.random.below(left) as usize;
                let path = format!("/{}/{}", SERVICES[service], traffic.random.below(2));
                Sent { parent, from: pod.clone(), service, path, depth }
            };
            let first = next(self);
            now = match self.random.below(10) {
                0..3 => {
                    let calls = [first, next(self), next(self)];
                    self.at_once(&calls, now)
                }
                3 => self.at_once(&[first.clone(), first], now),
                4 => {
                    let again = self.call(&first, now).0 + self.trip();
                    self.call(&first, again).0
                }
                _ => self.with_retry(&first, now),
            } + self.work();
        }
        let status = *self.random.pick(&[[200; 18].as_slice(), &[500, 503, 503]].concat());
        if let Some(inbound) = inbound {
            let hop = &mut self.hops[inbound];
            (hop.end, hop.status, hop.client) = (now, status, connection.to_owned());
        }
        (now, status)
    }

    fn work(&mut self) -> u64 {
        let mean_ms = *self.random.pick(&[0.5, 3.0, 20.0]);
        200_000 + self.random.exponential(mean_ms * MILLISECOND as f64) as u64
    }

    fn at_once(&mut self, calls: &[Sent], start: u64) -> u64 {
        let mut end = start;
        for sent in calls {
            let start = start + self.trip();
            end = end.max(self.call(sent, start).0);
        }
        end
    }

    /// The application itself tries again.
    fn with_retry(&mut self, sent: &Sent, start: u64) -> u64 {
        match self.call(sent, start) {
            (end, 200) => end,
            (end, _) => self.call(sent, end + 10 * MILLISECOND).0,
        }
    }
}
