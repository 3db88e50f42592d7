//! Authenticates clients with the tokens that the server has read.

use std::collections::HashMap;
use std::time::Duration;

use jiff::Timestamp;
use needle_web::Identity;
use parking_lot::RwLock;
use tokio_util::sync::CancellationToken;

use super::TokenScope;
use super::file::{TokenFile, TokenFileError, TokenRecord};
use super::roles::{NamedRoles, Rights};
use super::sources::{Admission, ClusterTokens, TokenSources};
use super::token::{ParsedToken, SecretHash};
use super::user::User;

/// How often the file is checked. A revoked token becomes invalid after this time at the latest.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// An authenticated client.
#[derive(Clone, Debug)]
pub(crate) struct Principal {
    pub(crate) rights: Rights,
    /// The id of the token, if it has shown one.
    pub(crate) token: Option<String>,
    /// The user, after a sign-in by OIDC.
    pub(crate) user: Option<User>,
    /// Cancelled when the token or the session of the user ends. Open responses then end.
    pub(crate) ended: CancellationToken,
}

impl Principal {
    /// The client without a token, while no token was ever created.
    fn anonymous(ended: &CancellationToken) -> Principal {
        Principal {
            rights: Rights::of_scope(TokenScope::Admin, Identity::default()),
            token: None,
            user: None,
            ended: ended.clone(),
        }
    }
}

/// Why a token was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InvalidToken {
    /// It is not a complete token.
    Malformed,
    /// The id is unknown, or the secret is wrong.
    Wrong,
    Revoked,
    Expired,
    /// The settings have none of its roles.
    NoRole,
    /// Its filter is not valid.
    BadFilter,
    /// The session of a `needle login` is over.
    SignedOut,
}

/// The tokens of a running server. Only the methods that reload them block.
#[derive(Debug)]
pub(crate) struct TokenStore {
    sources: TokenSources,
    pub(crate) roles: NamedRoles,
    known: RwLock<Known>,
    /// Cancelled when tokens become required. Clients without a token must then authenticate.
    anonymous_ended: CancellationToken,
}

#[derive(Debug)]
struct Known {
    /// The revision of the sources that this shows.
    revision: u64,
    admission: Admission,
    tokens: HashMap<String, StoredToken>,
}

#[derive(Debug)]
struct StoredToken {
    entry: TokenRecord,
    /// None if its filter is invalid, or its roles are gone.
    rights: Option<Rights>,
    ended: CancellationToken,
}

impl TokenStore {
    /// Reads the tokens. An unreadable file is an error and does not count as no tokens.
    pub(crate) fn open(
        file: TokenFile,
        cluster: Option<ClusterTokens>,
        roles: NamedRoles,
    ) -> Result<TokenStore, TokenFileError> {
        let known = Known { revision: 0, admission: Admission::Unknown, tokens: HashMap::new() };
        let store = TokenStore {
            sources: TokenSources::open(file, cluster)?,
            roles,
            known: RwLock::new(known),
            anonymous_ended: CancellationToken::new(),
        };
        store.apply();
        Ok(store)
    }

    pub(crate) fn admission(&self) -> Admission {
        self.known.read().admission
    }

    pub(crate) fn is_of_cluster(&self) -> bool {
        self.sources.is_of_cluster()
    }

    /// Returns the client without a token, while none is required.
    pub(crate) fn anonymous(&self) -> Option<Principal> {
        (self.admission() == Admission::Open).then(|| Principal::anonymous(&self.anonymous_ended))
    }

    /// Returns whether there is a valid token.
    pub(crate) fn has_valid(&self) -> bool {
        let now = Timestamp::now();
        self.known.read().tokens.values().any(|known| known.entry.is_valid(now))
    }

    /// Returns whether the tokens in use are the stored ones.
    pub(crate) fn is_in_order(&self) -> bool {
        self.sources.is_in_order()
    }

    /// Reloads the file if it has changed. Returns whether it could be read, or does not exist.
    pub(crate) fn reload(&self) -> bool {
        let is_read = self.sources.reload();
        self.apply();
        if is_read {
            self.sources.log_changes();
        }
        is_read
    }

    /// Compares the tokens of a cluster with the record in its object store, if that is due.
    pub(crate) fn reload_record(&self) {
        self.sources.read_record();
        self.apply();
        self.sources.reconcile();
    }

    /// Takes over what the sources say, and ends the clients of tokens that are no longer valid.
    fn apply(&self) {
        let mut known = self.known.write();
        if let Some((revision, admission, entries)) = self.sources.changed_since(known.revision) {
            let mut previous = std::mem::take(&mut known.tokens);
            for entry in entries {
                // Clients of an unchanged token stay authenticated.
                let token = match previous.remove(&entry.id) {
                    Some(same) if same.entry == entry => same,
                    other => {
                        other.inspect(|other| other.ended.cancel());
                        StoredToken::of(entry, &self.roles)
                    }
                };
                known.tokens.insert(token.entry.id.clone(), token);
            }
            previous.values().for_each(|gone| gone.ended.cancel());
            (known.revision, known.admission) = (revision, admission);
            if !matches!(admission, Admission::Open | Admission::Unknown) {
                self.anonymous_ended.cancel();
            }
        }
        drop(known);
        self.end_expired();
    }

    /// Ends the clients of tokens that are no longer valid.
    pub(crate) fn end_expired(&self) {
        let now = Timestamp::now();
        for token in self.known.read().tokens.values().filter(|token| !token.entry.is_valid(now)) {
            token.ended.cancel();
        }
    }

    /// Authenticates a client by its token.
    pub(crate) fn authenticate(&self, text: &str) -> Result<Principal, InvalidToken> {
        let presented = ParsedToken::read(text).ok_or(InvalidToken::Malformed)?;
        let known = self.known.read();
        let found = known.tokens.get(&presented.id);
        // Hash and compare in both cases, so that the response time does not reveal which ids
        // exist.
        let hash = found.and_then(|found| found.entry.hash()).unwrap_or_else(|| SecretHash::of(""));
        let is_same = hash.is(&presented.hash);
        let found = found.filter(|_| is_same).ok_or(InvalidToken::Wrong)?;
        found.principal(Timestamp::now())
    }

    /// Authenticates a client by the id of a token that it has used before.
    pub(crate) fn authenticate_by_id(&self, id: &str) -> Result<Principal, InvalidToken> {
        self.known.read().tokens.get(id).ok_or(InvalidToken::Wrong)?.principal(Timestamp::now())
    }
}

impl StoredToken {
    fn of(entry: TokenRecord, roles: &NamedRoles) -> StoredToken {
        let rights = entry.rights(roles).inspect_err(|problem| {
            tracing::error!("the {} is not accepted: {problem}", entry.described());
        });
        StoredToken { rights: rights.ok(), entry, ended: CancellationToken::new() }
    }

    fn principal(&self, now: Timestamp) -> Result<Principal, InvalidToken> {
        if self.entry.revoked.is_some() {
            return Err(InvalidToken::Revoked);
        }
        if !self.entry.is_valid(now) {
            return Err(InvalidToken::Expired);
        }
        let has_roles = !self.entry.roles.is_empty();
        let refusal = if has_roles { InvalidToken::NoRole } else { InvalidToken::BadFilter };
        let rights = self.rights.clone().ok_or(refusal)?;
        let token = Some(self.entry.id.clone());
        Ok(Principal { rights, token, user: None, ended: self.ended.clone() })
    }
}

#[cfg(test)]
mod tests;
