//! Decides which tokens count, and whether clients need one. In doubt they do.
//!
//! One machine has its token file. A cluster has the file in its catalog, and a record of it in its
//! object store, which survives a catalog that loses transactions. A node of a cluster that never
//! had tokens uses the file of its own data folder, if there is one.
//!
//! A server that has required tokens does so until it ends: it may have accepted an address for
//! remote clients on that condition.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use needle_storage::{AccessRecord, ClusterAccess};
use parking_lot::Mutex;

use super::file::{TokenFile, TokenFileError, TokenList, TokenRecord, parse};
use super::token::id_in;

/// How often a node looks whether the record in the object store is due.
pub(crate) const RECORD_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How often it reads the record while it cannot read the catalog.
const RECORD_INTERVAL: Duration = Duration::from_secs(5);

/// Whom a server admits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Admission {
    /// Everybody: no token was ever created.
    Open,
    /// Clients with a valid token.
    ByToken,
    /// Nobody: the cluster requires tokens, and its catalog has none.
    TokensLost,
    /// Nobody: the token file of the data folder was deleted while the server ran.
    TokensDeleted,
    /// Nobody, until the server can read whether tokens are required.
    Unknown,
}

/// What a node has beside the token file of its cluster.
#[derive(Debug)]
pub(crate) struct ClusterTokens {
    pub(crate) access: ClusterAccess,
    pub(crate) own_file: TokenFile,
}

/// The places that say something about tokens.
#[derive(Debug)]
pub(super) struct TokenSources {
    file: TokenFile,
    cluster: Option<ClusterTokens>,
    /// Never locked during a request to the catalog or the object store.
    facts: Mutex<Facts>,
}

/// What the sources said last.
#[derive(Debug, Default)]
struct Facts {
    /// Grows with each change that concerns clients.
    revision: u64,
    stored: Option<Arc<TokenList>>,
    /// The tokens of a node's own data folder.
    own: Option<Arc<TokenList>>,
    /// Whether the token file or its record was ever seen.
    is_required: bool,
    /// Whether the token file of a node's own data folder was ever seen.
    had_own: bool,
    /// Whether a file is there that cannot be used.
    is_unreadable: bool,
    /// The ids that the catalog or the record ever showed as revoked; empty on one machine.
    revoked: BTreeSet<String>,
    /// When the record was last read.
    record_read: Option<Instant>,
    /// Whether the last reading of the catalog has failed.
    is_catalog_away: bool,
    /// Whether the catalog may lack some of the revocations.
    may_lack_revocations: bool,
    /// Whether the last reading failed. A problem is logged when it begins, not at each poll.
    has_file_problem: bool,
    has_record_problem: bool,
}

impl TokenSources {
    pub(super) fn open(
        file: TokenFile,
        cluster: Option<ClusterTokens>,
    ) -> Result<TokenSources, TokenFileError> {
        let facts = Mutex::new(Facts { revision: 1, ..Facts::default() });
        let sources = TokenSources { file, cluster, facts };
        sources.read_record();
        let problem = sources.read_files()?;
        sources.report(problem);
        sources.reconcile();
        Ok(sources)
    }

    pub(super) fn is_of_cluster(&self) -> bool {
        self.cluster.is_some()
    }

    pub(super) fn is_in_order(&self) -> bool {
        let facts = self.facts.lock();
        !facts.has_file_problem && self.admission(&facts) != Admission::Unknown
    }

    /// The current revision, the admission and the tokens that count, unless `revision` is current.
    pub(super) fn changed_since(
        &self,
        revision: u64,
    ) -> Option<(u64, Admission, Vec<TokenRecord>)> {
        let facts = self.facts.lock();
        if facts.revision == revision {
            return None;
        }
        let admission = self.admission(&facts);
        let list = facts.stored.as_ref().or(facts.own.as_ref());
        let list = list.filter(|_| admission == Admission::ByToken);
        let mut tokens = list.map(|list| list.tokens.clone()).unwrap_or_default();
        revoke(&mut tokens, &facts.revoked);
        Some((facts.revision, admission, tokens))
    }

    fn admission(&self, facts: &Facts) -> Admission {
        match facts {
            Facts { stored: Some(_), .. } => Admission::ByToken,
            Facts { is_required: true, .. } if self.is_of_cluster() => Admission::TokensLost,
            Facts { is_required: true, .. } => Admission::TokensDeleted,
            Facts { record_read: None, .. } if self.is_of_cluster() => Admission::Unknown,
            Facts { own: Some(_), .. } => Admission::ByToken,
            Facts { had_own: true, .. } => Admission::TokensDeleted,
            Facts { is_unreadable: true, .. } => Admission::Unknown,
            _ => Admission::Open,
        }
    }

    /// Reads the token file. Returns whether it could be read, or does not exist.
    pub(super) fn reload(&self) -> bool {
        let read = self.read_files();
        let is_read = read.is_ok();
        let mut facts = self.facts.lock();
        // While the catalog is away, the record tells an open node of the first token.
        facts.is_catalog_away = read.as_ref().is_err_and(TokenFileError::is_of_catalog);
        if !facts.is_catalog_away {
            facts.revision += u64::from(facts.is_unreadable == is_read);
            facts.is_unreadable = !is_read;
        }
        drop(facts);
        self.report(read.unwrap_or_else(|error| {
            Some(format!("cannot reload the tokens, the previous ones stay valid: {error}"))
        }));
        is_read
    }

    pub(super) fn log_changes(&self) {
        self.file.log_changes();
    }

    fn report(&self, problem: Option<String>) {
        let had = std::mem::replace(&mut self.facts.lock().has_file_problem, problem.is_some());
        if let Some(problem) = problem.filter(|_| !had) {
            tracing::error!("{problem}");
        }
    }

    /// Returns a problem if tokens that should be there are gone.
    fn read_files(&self) -> Result<Option<String>, TokenFileError> {
        // From before the reading: the record may have a token that this reading is too early for.
        let (known, own, was_required) = {
            let facts = self.facts.lock();
            (facts.stored.clone(), facts.own.clone(), facts.is_required)
        };
        let deleted = |file: &TokenFile| {
            format!(
                "{} was deleted, so its tokens are refused: create new ones with `needle token \
                 create`, or restart the server to go on without",
                file.place()
            )
        };
        match (self.file.reread(known.clone())?, &self.cluster) {
            (Some(list), _) if known.is_some_and(|known| Arc::ptr_eq(&known, &list)) => Ok(None),
            (Some(list), cluster) => {
                let mut facts = self.facts.lock();
                if cluster.is_some() {
                    facts.revoked.extend(revoked_ids(&list.tokens).cloned());
                }
                facts.stored = Some(list);
                facts.is_required = true;
                facts.may_lack_revocations = cluster.is_some();
                facts.revision += 1;
                Ok(None)
            }
            (None, cluster) if was_required => {
                let mut facts = self.facts.lock();
                facts.revision += u64::from(facts.stored.take().is_some());
                Ok(Some(if cluster.is_some() { LOST.to_owned() } else { deleted(&self.file) }))
            }
            (None, None) => Ok(None),
            (None, Some(ClusterTokens { own_file, .. })) => {
                let Some(list) = own_file.reread(own.clone())? else {
                    let mut facts = self.facts.lock();
                    facts.revision += u64::from(facts.own.take().is_some());
                    return Ok(facts.had_own.then(|| deleted(own_file)));
                };
                let mut facts = self.facts.lock();
                facts.revision += u64::from(!own.is_some_and(|own| Arc::ptr_eq(&own, &list)));
                facts.own = Some(list);
                facts.had_own = true;
                Ok(None)
            }
        }
    }

    /// Reads the record of a cluster: once, and again while the catalog is away.
    pub(super) fn read_record(&self) {
        let Some(ClusterTokens { access, .. }) = &self.cluster else { return };
        let facts = self.facts.lock();
        let is_fresh = |read: Instant| !facts.is_catalog_away || read.elapsed() < RECORD_INTERVAL;
        if facts.record_read.is_some_and(is_fresh) {
            return;
        }
        drop(facts);
        let read = access.read();
        let mut facts = self.facts.lock();
        let had_problem = std::mem::replace(&mut facts.has_record_problem, read.is_err());
        match read {
            Ok(record) => {
                facts.is_required |= record.requires_tokens;
                facts.revoked.extend(revoked_in(record));
                facts.record_read = Some(Instant::now());
                facts.may_lack_revocations = true;
                facts.revision += 1;
            }
            Err(reason) if !had_problem => {
                tracing::warn!("cannot read whether the cluster requires tokens: {reason}");
            }
            Err(_) => {}
        }
    }

    /// Repeats the revocations that the catalog has lost.
    pub(super) fn reconcile(&self) {
        let mut facts = self.facts.lock();
        let is_due = std::mem::take(&mut facts.may_lack_revocations);
        let Some(list) = facts.stored.clone().filter(|_| is_due) else { return };
        let revoked = facts.revoked.clone();
        drop(facts);
        if let Err(error) = repeat_revocations(&self.file, &list.tokens, &revoked) {
            tracing::debug!("cannot repeat the revocations that the catalog has lost yet: {error}");
            self.facts.lock().may_lack_revocations = true;
        }
    }
}

/// The ids of the tokens that the object store knows as revoked.
pub(crate) fn revoked_in(record: AccessRecord) -> BTreeSet<String> {
    let tokens = record.tokens.and_then(|file| parse(file.as_bytes(), String::new()).ok());
    let mut revoked = record.revoked;
    revoked.extend(revoked_ids(&tokens.unwrap_or_default()).cloned());
    revoked
}

const LOST: &str = "the cluster requires tokens, but its catalog has none, so this node refuses \
    all clients: create tokens with `needle token create`, or run `needle token reset` and restart";

/// The ids of the revoked tokens. An id of another form authenticates nobody.
fn revoked_ids(tokens: &[TokenRecord]) -> impl Iterator<Item = &String> {
    let revoked = tokens.iter().filter(|token| token.revoked.is_some()).map(|token| &token.id);
    revoked.filter(|id| id_in(id).as_ref() == Some(id))
}

/// Revokes those of these ids again that are not revoked in `stored`, the content of the file.
pub(crate) fn repeat_revocations(
    file: &TokenFile,
    stored: &[TokenRecord],
    ids: &BTreeSet<String>,
) -> Result<(), TokenFileError> {
    if stored.iter().any(|token| token.revoked.is_none() && ids.contains(&token.id)) {
        file.change(|tokens| revoke(tokens, ids))?;
    }
    Ok(())
}

fn revoke(tokens: &mut [TokenRecord], ids: &BTreeSet<String>) {
    for token in tokens.iter_mut().filter(|token| ids.contains(&token.id)) {
        token.revoked.get_or_insert_with(Timestamp::now);
    }
}
