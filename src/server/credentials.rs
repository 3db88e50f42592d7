//! Finds the client of a token or a cookie.
//!
//! What this process knows is answered from memory, so it never waits for the catalog. What it does
//! not know may be a moment old and come from another node. The request then waits for one reload.

use std::collections::HashSet;
use std::io;
use std::sync::Arc;

use jiff::Timestamp;
use needle_storage::MetadataStore;
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use super::metrics::AuthMetrics;
use super::reloader::{DocumentChanges, Reloader};
use super::sessions::{self, Holder, SessionEnd, Sessions};
use crate::oidc::Oidc;
use crate::tokens::{
    Admission, GivenTokens, InvalidToken, LOGIN_PREFIX, POLL_INTERVAL, ParsedToken, Principal,
    RECORD_POLL_INTERVAL, Rights, TokenScope, TokenStore,
};

/// The number of unknown tokens that are remembered. Beyond it, all of them are forgotten.
const ABSENT_TOKENS_MAX: usize = 1_000;

/// Why a request has no client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Refusal {
    /// It has neither a token nor the cookie of a session.
    Missing,
    Invalid(InvalidToken),
    /// The cluster requires tokens, and its catalog has none.
    TokensLost,
    /// The token file was deleted while the server ran.
    TokensDeleted,
    /// The server cannot tell at the moment.
    Unavailable,
}

/// Tokens and sessions, and the threads that keep them current.
pub(crate) struct Credentials {
    tokens: Arc<TokenStore>,
    given: GivenTokens,
    pub(super) oidc: Option<Oidc>,
    token_reloader: Reloader,
    _marks_reloader: Option<Reloader>,
    /// The hashes of tokens that a reload did not find. A sender with an old token waits once.
    absent_tokens: Mutex<HashSet<blake3::Hash>>,
    sessions: Arc<Sessions>,
    session_reloader: Reloader,
    /// Sign-ins and sign-outs use one connection to the catalog at a time.
    writing: Arc<tokio::sync::Mutex<()>>,
}

impl Credentials {
    pub(crate) fn watch(
        (tokens, given): (TokenStore, GivenTokens),
        oidc: Option<Oidc>,
        sessions: Arc<dyn MetadataStore>,
        metrics: &AuthMetrics,
    ) -> io::Result<Credentials> {
        let [of_tokens, of_sessions] = [(); 2].map(|()| DocumentChanges::of(sessions.clone()));
        let (tokens, sessions) = (Arc::new(tokens), Arc::new(Sessions::new(sessions)));
        let (store, in_order) = (tokens.clone(), metrics.token_file_readable.clone());
        in_order.set(i64::from(store.is_in_order()));
        let token_reloader = Reloader::start("needle-tokens", POLL_INTERVAL, move |is_wanted| {
            let is_read = of_tokens.read(is_wanted, || store.reload());
            store.end_expired();
            in_order.set(i64::from(store.is_in_order()));
            is_read
        })?;
        // Apart from the tokens, so that a silent catalog or object store does not delay the other.
        let marks_reloader = tokens.is_of_cluster().then(|| tokens.clone()).map(|store| {
            Reloader::start("needle-access", RECORD_POLL_INTERVAL, move |_| {
                store.reload_record();
                true
            })
        });
        let open = sessions.clone();
        let reload =
            move |is_wanted| of_sessions.read(is_wanted, || open.reload(Timestamp::now()).is_ok());
        Ok(Credentials {
            tokens,
            given,
            oidc,
            token_reloader,
            _marks_reloader: marks_reloader.transpose()?,
            absent_tokens: Mutex::default(),
            sessions,
            session_reloader: Reloader::start("needle-sessions", sessions::POLL_INTERVAL, reload)?,
            writing: Arc::default(),
        })
    }

    pub(super) fn needs_token(&self) -> bool {
        self.is_closed_by_settings() || self.tokens.admission() != Admission::Open
    }

    fn is_closed_by_settings(&self) -> bool {
        self.oidc.is_some() || !self.given.is_empty()
    }

    /// The client of a server that requires no token.
    pub(super) async fn anonymous(&self, token: Option<&str>) -> Option<Principal> {
        // If this is the first token of the cluster, its records belong to its tenant.
        if let Some(token) = token.filter(|_| !self.needs_token()) {
            self.look_for(token).await;
        }
        self.tokens.anonymous().filter(|_| !self.is_closed_by_settings())
    }

    pub(super) async fn of_token(&self, token: &str) -> Result<Principal, Refusal> {
        if let Some(secret) = token.strip_prefix(LOGIN_PREFIX) {
            return self.of_cookie(Some(secret)).await.map_err(|refusal| match refusal {
                Refusal::Missing => Refusal::Invalid(InvalidToken::SignedOut),
                other => other,
            });
        }
        if let Some(given) = self.given.authenticate(token) {
            return given.map_err(Refusal::Invalid);
        }
        let mut found = self.tokens.authenticate(token);
        if matches!(found, Err(InvalidToken::Wrong)) {
            if !self.look_for(token).await {
                return Err(Refusal::Unavailable);
            }
            found = self.tokens.authenticate(token);
        }
        found.map_err(|invalid| self.refusal(Refusal::Invalid(invalid)))
    }

    /// Reloads the tokens of a cluster for an unknown one. Returns false if that has failed.
    async fn look_for(&self, token: &str) -> bool {
        if !self.tokens.is_of_cluster() || ParsedToken::read(token).is_none() {
            return true;
        }
        let hash = blake3::hash(token.as_bytes());
        if self.absent_tokens.lock().contains(&hash) {
            return true;
        }
        if !self.token_reloader.reload().await {
            return false;
        }
        let mut absent = self.absent_tokens.lock();
        if absent.len() >= ABSENT_TOKENS_MAX {
            absent.clear();
        }
        if matches!(self.tokens.authenticate(token), Err(InvalidToken::Wrong)) {
            absent.insert(hash);
        }
        true
    }

    pub(super) async fn of_cookie(&self, cookie: Option<&str>) -> Result<Principal, Refusal> {
        let (holder, end) = self.holder_of(cookie).await?;
        let principal = self.of_holder(holder).await?;
        Ok(Principal { ended: end.within(&principal.ended), ..principal })
    }

    pub(super) async fn holder_of(
        &self,
        cookie: Option<&str>,
    ) -> Result<(Holder, Arc<SessionEnd>), Refusal> {
        let session = self.session(cookie.unwrap_or_default()).await?;
        session.ok_or_else(|| self.refusal(Refusal::Missing))
    }

    /// The present settings count, not those at the time of the sign-in.
    pub(super) async fn of_holder(&self, holder: Holder) -> Result<Principal, Refusal> {
        let token = match holder {
            Holder::Token(id) => id,
            Holder::User(user) => {
                let rights = self.oidc.as_ref().and_then(|oidc| oidc.groups.rights_of(&user));
                let (rights, ended) = (rights.ok_or(Refusal::Missing)?, CancellationToken::new());
                return Ok(Principal { rights, token: None, user: Some(user), ended });
            }
        };
        if let Some(given) = self.given.with_id(&token) {
            return Ok(given);
        }
        let mut found = self.tokens.authenticate_by_id(&token);
        if matches!(found, Err(InvalidToken::Wrong)) {
            self.token_reloader.reload().await;
            found = self.tokens.authenticate_by_id(&token);
        }
        found.map_err(|invalid| self.refusal(Refusal::Invalid(invalid)))
    }

    async fn session(&self, cookie: &str) -> Result<Option<(Holder, Arc<SessionEnd>)>, Refusal> {
        if let Some(session) = self.sessions.holder_of(cookie, Timestamp::now()) {
            return Ok(Some(session));
        }
        let Some(_wanted) = self.sessions.want(cookie) else { return Ok(None) };
        let is_reloaded = self.session_reloader.reload().await;
        match self.sessions.holder_of(cookie, Timestamp::now()) {
            None if !is_reloaded => Err(Refusal::Unavailable),
            session => Ok(session),
        }
    }

    /// Says why the server admits nobody, while it cannot tell whether tokens are required.
    pub(crate) fn unknown_admission(&self) -> impl Fn() -> Option<String> + Send + Sync + use<> {
        let tokens = self.tokens.clone();
        let reason = "the node cannot read from the object store whether clients need a token";
        move || (tokens.admission() == Admission::Unknown).then(|| reason.to_owned())
    }

    /// The state of the server explains a refusal better than the request does.
    fn refusal(&self, of_request: Refusal) -> Refusal {
        match self.tokens.admission() {
            Admission::Open | Admission::ByToken => of_request,
            Admission::TokensLost => Refusal::TokensLost,
            // The token folder and the sign-in still admit clients.
            Admission::TokensDeleted if self.is_closed_by_settings() => of_request,
            Admission::TokensDeleted => Refusal::TokensDeleted,
            Admission::Unknown => Refusal::Unavailable,
        }
    }

    /// Opens a session, and returns the value of its cookie.
    pub(super) async fn sign_in(&self, holder: Holder) -> Result<String, String> {
        let cookie = self.write(move |sessions| sessions.open(holder, Timestamp::now())).await?;
        self.audit("sign-in", &cookie).await;
        Ok(cookie)
    }

    /// Opens the session of a command line. Returns false if the hash has one already.
    pub(super) async fn log_in(&self, hash: blake3::Hash, holder: Holder) -> Result<bool, String> {
        self.write(move |sessions| sessions.open_login(hash, holder, Timestamp::now())).await
    }

    /// The roles for which a client can save something.
    pub(super) fn roles_of(&self, rights: &Rights) -> Vec<String> {
        if !rights.allows(TokenScope::Admin) {
            return rights.identity.roles.clone();
        }
        let roles = self.tokens.roles.of_readers().into_iter();
        roles.filter(|role| role.tenant == rights.tenant).map(|role| role.name).collect()
    }

    async fn audit(&self, action: &str, cookie: &str) {
        if let Ok(principal) = self.of_cookie(Some(cookie)).await {
            principal.rights.audit(action);
        }
    }

    /// Ends a session. An unknown cookie causes no write.
    pub(super) async fn sign_out(&self, cookie: String) -> Result<(), String> {
        match self.session(&cookie).await {
            Ok(Some(_)) => {
                self.audit("sign-out", &cookie).await;
                self.write(move |sessions| sessions.close(&cookie)).await
            }
            Ok(None) => Ok(()),
            Err(_) => Err("the catalog does not answer".to_owned()),
        }
    }

    async fn write<T: Send + 'static>(
        &self,
        write: impl FnOnce(&Sessions) -> Result<T, String> + Send + 'static,
    ) -> Result<T, String> {
        let (turn, sessions) = (self.writing.clone().lock_owned().await, self.sessions.clone());
        let written = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            write(&sessions)
        });
        written.await.map_err(|error| error.to_string())?
    }
}
