//! Decides which tokens count, and whether clients need one. In doubt they do.
//!
//! One machine has its token file. A cluster has the file in its catalog, and marks in its object
//! store, which survive a catalog that loses transactions. A node of a cluster that never had
//! tokens uses the file of its own data folder, if there is one.
//!
//! A server that has required tokens does so until it ends: it may have accepted an address for
//! remote clients on that condition.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use needle_storage::{AccessMarks, AccessRecord};
use parking_lot::Mutex;

use super::file::{TokenFile, TokenFileError, TokenList, TokenRecord};
use super::token::id_in;

/// How often a node looks whether the marks are due: after a failure, or a change of the tokens.
pub(crate) const MARKS_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long the marks are not read otherwise. Object stores charge for each listing.
const MARKS_INTERVAL: Duration = Duration::from_secs(10);

/// Whom a server admits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Admission {
    /// Everybody: no token was ever created.
    Open,
    /// Clients with a valid token.
    ByToken,
    /// Nobody: the cluster requires tokens, and its catalog has none.
    TokensLost,
    /// Nobody, until the server can read whether tokens are required.
    Unknown,
}

/// What a node has beside the token file of its cluster.
#[derive(Debug)]
pub(crate) struct ClusterTokens {
    pub(crate) marks: AccessMarks,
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
    /// Whether the token file or the mark was ever seen.
    is_required: bool,
    /// Whether a file is there that cannot be used.
    is_unreadable: bool,
    /// The ids that the catalog or a mark ever showed as revoked; empty on one machine.
    revoked: BTreeSet<String>,
    has_read_marks: bool,
    marks_due: Option<Instant>,
    /// The marks that were read and not yet compared with the catalog.
    fresh_marks: Option<AccessRecord>,
    /// Whether the last reading failed. A problem is logged when it begins, not at each poll.
    has_file_problem: bool,
    has_marks_problem: bool,
}

impl TokenSources {
    pub(super) fn open(
        file: TokenFile,
        cluster: Option<ClusterTokens>,
    ) -> Result<TokenSources, TokenFileError> {
        let facts = Mutex::new(Facts { revision: 1, ..Facts::default() });
        let sources = TokenSources { file, cluster, facts };
        sources.read_marks();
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
            Facts { is_required: true, .. } => Admission::TokensLost,
            Facts { has_read_marks: false, .. } if self.is_of_cluster() => Admission::Unknown,
            Facts { own: Some(_), .. } => Admission::ByToken,
            Facts { is_unreadable: true, .. } => Admission::Unknown,
            _ => Admission::Open,
        }
    }

    /// Reads the token file. Returns whether it could be read, or does not exist.
    pub(super) fn reload(&self) -> bool {
        let read = self.read_files();
        let is_read = read.is_ok();
        // While the catalog is away, the marks tell an open node of the first token.
        if !read.as_ref().is_err_and(TokenFileError::is_of_catalog) {
            let mut facts = self.facts.lock();
            facts.revision += u64::from(facts.is_unreadable == is_read);
            facts.is_unreadable = !is_read;
        }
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
        // From before the reading: the mark of a first token is older than the file.
        let (known, own, was_required) = {
            let facts = self.facts.lock();
            (facts.stored.clone(), facts.own.clone(), facts.is_required)
        };
        let deleted = |file: &TokenFile| {
            format!("{} was deleted: its tokens stay valid until the next start", file.place())
        };
        match (self.file.reread(known.clone())?, &self.cluster) {
            (Some(list), _) if known.is_some_and(|known| Arc::ptr_eq(&known, &list)) => Ok(None),
            (Some(list), cluster) => {
                let mut facts = self.facts.lock();
                if cluster.is_some() {
                    facts.revoked.extend(revoked_ids(&list.tokens).cloned());
                }
                (facts.stored, facts.is_required, facts.marks_due) = (Some(list), true, None);
                facts.revision += 1;
                Ok(None)
            }
            // Some editors remove a file before they write it again.
            (None, None) => Ok(was_required.then(|| deleted(&self.file))),
            (None, Some(_)) if was_required => {
                let mut facts = self.facts.lock();
                facts.revision += u64::from(facts.stored.take().is_some());
                Ok(Some(LOST.to_owned()))
            }
            (None, Some(ClusterTokens { own_file, .. })) => {
                let Some(list) = own_file.reread(own.clone())? else {
                    return Ok(own.map(|_| deleted(own_file)));
                };
                let mut facts = self.facts.lock();
                facts.revision += u64::from(!own.is_some_and(|own| Arc::ptr_eq(&own, &list)));
                facts.own = Some(list);
                Ok(None)
            }
        }
    }

    /// Reads the marks of a cluster, if that is due.
    pub(super) fn read_marks(&self) {
        let Some(ClusterTokens { marks, .. }) = &self.cluster else { return };
        let now = Instant::now();
        {
            let mut facts = self.facts.lock();
            if facts.marks_due.is_some_and(|due| now < due) {
                return;
            }
            facts.marks_due = Some(now + MARKS_INTERVAL);
        }
        let read = marks.read();
        let mut facts = self.facts.lock();
        let had_problem = std::mem::replace(&mut facts.has_marks_problem, read.is_err());
        match read {
            Ok(record) => {
                facts.is_required |= record.requires_tokens;
                facts.revoked.extend(record.revoked.iter().cloned());
                (facts.has_read_marks, facts.fresh_marks) = (true, Some(record));
                facts.revision += 1;
            }
            Err(reason) => {
                facts.marks_due = None;
                if !had_problem {
                    tracing::warn!("cannot read whether the cluster requires tokens: {reason}");
                }
            }
        }
    }

    /// Writes the marks that are missing, for example after an upgrade, and the revocations that
    /// the catalog has lost. After a failure, the next reading of the marks leads here again.
    pub(super) fn reconcile(&self) {
        let mut facts = self.facts.lock();
        let (Some(cluster), Some(record), Some(list)) =
            (&self.cluster, facts.fresh_marks.take(), facts.stored.clone())
        else {
            return;
        };
        let revoked = facts.revoked.clone();
        drop(facts);
        if let Err(error) = repeat_revocations(&self.file, &list.tokens, &revoked) {
            tracing::warn!("cannot repeat the revocations that the catalog has lost: {error}");
        }
        if let Err(reason) = self.write_marks(&cluster.marks, &record, &revoked) {
            tracing::warn!("cannot protect the tokens against a loss of the catalog: {reason}");
        }
    }

    fn write_marks(
        &self,
        marks: &AccessMarks,
        record: &AccessRecord,
        revoked: &BTreeSet<String>,
    ) -> Result<(), String> {
        // The file is read again, because `needle token reset` removes it and then the mark.
        if !record.requires_tokens && self.file.read().map_err(|error| error.to_string())?.is_some()
        {
            marks.require_tokens()?;
        }
        revoked.difference(&record.revoked).try_for_each(|id| marks.revoke(id))
    }
}

const LOST: &str = "the cluster requires tokens, but its catalog has none, so this node refuses all \
    clients: create tokens with `needle token create`, or run `needle token reset` and restart";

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
