//! Asks the node that wrote a log object for its bytes, which it still has in memory: that takes a
//! thousandth of a second, and costs no request to the object store. If the node does not answer at
//! once, the object store does.

use std::collections::HashMap;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use lru::LruCache;
use parking_lot::Mutex;
use reqwest::header::AUTHORIZATION;
use reqwest::{Certificate, Client, Identity, RequestBuilder};

use crate::catalog::CatalogError;
use crate::store::cluster::peer_certificates::{PeerCertificates, PeerPem};
use crate::store::cluster::postgres::catalog::PostgresCatalog;
use crate::store::cluster::postgres::row::unsigned;

/// How long a node may take. A reader that waits longer would be faster with the object store.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(300);
/// Log objects that a node keeps for the others, and their size. They are read within seconds.
const OBJECTS_MAX: NonZeroUsize = NonZeroUsize::new(256).expect("not zero");
const BYTES_MAX: usize = 16 << 20;

/// How the nodes of a cluster reach each other.
#[derive(Clone, Debug, Default)]
pub struct PeerSettings {
    /// The address under which others reach this node, for example `http://10.0.0.7:7118`. Without
    /// it, the others read its log objects from the object store.
    pub advertised: Option<String>,
    /// The secret that all nodes share.
    pub token: Option<String>,
    /// The certificate of this node, its key, and the CA of the other nodes.
    pub tls: Option<Arc<PeerCertificates>>,
    /// See [`super::ClusterSettings::distributed_rows_min`].
    pub distributed_rows_min: u64,
}

/// The other nodes, and what this node keeps for them.
pub(crate) struct Peers {
    tls: Option<Arc<PeerCertificates>>,
    /// The client, and the certificates that it was built with.
    client: Mutex<(Client, Option<Arc<PeerPem>>)>,
    token: Option<String>,
    /// The addresses of sessions that were asked for; none for those without one.
    addresses: Mutex<HashMap<u64, Option<String>>>,
    written: Mutex<Written>,
}

#[derive(Debug)]
struct Written {
    objects: LruCache<(u64, u64), Bytes>,
    bytes: usize,
}

impl Peers {
    pub(crate) fn new(settings: &PeerSettings) -> Result<Peers, String> {
        let pem = settings.tls.as_ref().map(|tls| tls.current());
        let objects = LruCache::new(OBJECTS_MAX);
        Ok(Peers {
            tls: settings.tls.clone(),
            client: Mutex::new((client(pem.as_deref()).map_err(|error| error.to_string())?, pem)),
            token: settings.token.clone(),
            addresses: Mutex::default(),
            written: Mutex::new(Written { objects, bytes: 0 }),
        })
    }

    /// Keeps a log object that this node has written.
    pub(crate) fn keep(&self, session: u64, number: u64, object: Bytes) {
        let mut written = self.written.lock();
        written.bytes += object.len();
        if let Some((_, replaced)) = written.objects.push((session, number), object) {
            written.bytes -= replaced.len();
        }
        while written.bytes > BYTES_MAX
            && let Some((_, oldest)) = written.objects.pop_lru()
        {
            written.bytes -= oldest.len();
        }
    }

    /// A log object that this node has written lately.
    pub(crate) fn written(&self, session: u64, number: u64) -> Option<Bytes> {
        self.written.lock().objects.get(&(session, number)).cloned()
    }

    /// Learns the addresses of sessions that are not known yet.
    pub(crate) fn learn(
        &self,
        catalog: &PostgresCatalog,
        sessions: impl Iterator<Item = u64>,
    ) -> Result<(), CatalogError> {
        let unknown: Vec<i64> = {
            let addresses = self.addresses.lock();
            let unknown = sessions.filter(|session| !addresses.contains_key(session));
            unknown.map(|session| session as i64).collect()
        };
        if unknown.is_empty() {
            return Ok(());
        }
        let found: Vec<(u64, Option<String>)> = catalog.transaction(async |connection| {
            let asking = "select session, peer from nodes where session = any($1)";
            let rows = connection.query(asking, &[&unknown]).await?;
            Ok(rows.iter().map(|row| (unsigned(row, 0), row.get(1))).collect())
        })?;
        let mut addresses = self.addresses.lock();
        addresses.extend(unknown.into_iter().map(|session| (session as u64, None)));
        addresses.extend(found);
        Ok(())
    }

    /// A request to another node.
    pub(crate) fn post(&self, url: &str) -> RequestBuilder {
        self.with_token(self.client().post(url))
    }

    /// The client with the current certificates.
    fn client(&self) -> Client {
        let mut known = self.client.lock();
        let is_new = |pem: &Arc<PeerPem>| known.1.as_ref().is_none_or(|old| !Arc::ptr_eq(old, pem));
        if let Some(pem) = self.tls.as_ref().map(|tls| tls.current()).filter(is_new) {
            match client(Some(&pem)) {
                Ok(client) => known.0 = client,
                Err(error) => tracing::error!(%error, "peers still see the previous certificate"),
            }
            known.1 = Some(pem);
        }
        known.0.clone()
    }

    fn with_token(&self, request: RequestBuilder) -> RequestBuilder {
        let Some(token) = &self.token else { return request };
        // The secret may be any text, and `bearer_auth` takes only ASCII (http 1.6, CHANGELOG.md).
        let bearer = format!("Bearer {token}").into_bytes();
        request.header(AUTHORIZATION, bearer)
    }

    /// Asks the writer of a log object for it; none if it has no address or does not answer.
    pub(crate) async fn ask(&self, session: u64, number: u64) -> Option<Bytes> {
        let address = self.addresses.lock().get(&session).cloned().flatten()?;
        let request =
            self.with_token(self.client().get(format!("{address}/log/{session}/{number}")));
        let answer = request.send().await.ok()?.error_for_status().ok()?;
        answer.bytes().await.ok()
    }
}

fn client(pem: Option<&PeerPem>) -> reqwest::Result<Client> {
    let mut client = crate::http_client_builder().timeout(ANSWER_TIMEOUT).no_proxy();
    if let Some(PeerPem { certificate, key, ca }) = pem {
        client = client.identity(Identity::from_pem(&[certificate, &b"\n"[..], key].concat())?);
        let roots = Certificate::from_pem_bundle(ca.as_deref().unwrap_or_default())?;
        // The method adds to the certificates that the builder has.
        client = client.tls_certs_only(roots);
    }
    client.build()
}
