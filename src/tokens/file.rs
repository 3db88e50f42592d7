//! Reads and writes the token file, which has the hashes of tokens but no secrets. It is a document
//! of the metadata store: `<data>/_needle/tokens.toml`, or a row in the catalog of a cluster.

use std::path::Path;
use std::sync::Arc;

use jiff::Timestamp;
use needle_storage::model::Tenant;
use needle_storage::{DocumentKey, DocumentVersion, FolderMetadata, MetadataError, MetadataStore};
use serde::{Deserialize, Serialize};

use super::TokenScope;
use super::roles::{Grant, NamedRoles, Rights};
use super::token::SecretHash;

/// The version of the file format. Newer versions are rejected.
const VERSION: u32 = 3;
/// The largest number of tokens. The whole file is read at once.
pub(crate) const TOKENS_MAX: usize = 10_000;

/// The stored data of a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TokenRecord {
    pub(crate) id: String,
    pub(crate) scope: TokenScope,
    pub(crate) tenant: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) name: Option<String>,
    /// The query for the records that it sees.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) filter: Option<String>,
    /// The roles that decide what it may do, in place of `scope` and `filter`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) roles: Vec<String>,
    /// BLAKE3 hash of the secret, in hexadecimal.
    pub(super) secret_blake3: String,
    pub(crate) created: Timestamp,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) expires: Option<Timestamp>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) revoked: Option<Timestamp>,
}

impl TokenRecord {
    /// Creates a token that is valid from now on.
    pub(crate) fn new(
        id: String,
        scope: TokenScope,
        tenant: &Tenant,
        hash: &SecretHash,
        created: Timestamp,
    ) -> TokenRecord {
        let (tenant, secret_blake3) = (tenant.as_str().to_owned(), hash.hex());
        TokenRecord {
            id,
            scope,
            tenant,
            name: None,
            filter: None,
            roles: Vec::new(),
            secret_blake3,
            created,
            expires: None,
            revoked: None,
        }
    }

    /// For the audit log.
    pub(super) fn described(&self) -> String {
        let name = self.name.as_ref().map(|name| format!(" ({name})"));
        format!("token {}{}", self.id, name.unwrap_or_default())
    }

    /// What it may do. A role that is gone, or now belongs to another tenant, does not count.
    pub(crate) fn rights(&self, roles: &NamedRoles) -> Result<Rights, String> {
        let own = Grant::new(&[self.scope], Some(&self.tenant), self.filter.as_deref())?;
        let grants = match self.roles.is_empty() {
            true => vec![&own],
            false => self.roles.iter().filter_map(|name| roles.get(name).ok()).collect(),
        };
        Rights::of(&grants, &own.tenant, self.described()).ok_or_else(|| {
            format!("the settings have no role {} in its tenant", self.roles.join(" or "))
        })
    }

    pub(super) fn hash(&self) -> Option<SecretHash> {
        SecretHash::from_hex(&self.secret_blake3)
    }

    /// Returns whether the token is neither revoked nor expired.
    pub(crate) fn is_valid(&self, now: Timestamp) -> bool {
        self.revoked.is_none() && self.expires.is_none_or(|expires| now < expires)
    }
}

/// The contents of the file.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct TokenFileContents {
    version: u32,
    #[serde(default)]
    tokens: Vec<TokenRecord>,
}

/// Why the token file cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TokenFileError {
    #[error(transparent)]
    Metadata(#[from] MetadataError),
    #[error("{path} is damaged ({reason}): restore it, or move it away and create new tokens")]
    Unreadable { path: String, reason: String },
    #[error(
        "{path} has version {version}, but this program supports {VERSION}: use a newer needle"
    )]
    Newer { path: String, version: u32 },
    #[error("the limit of {TOKENS_MAX} tokens is reached: delete tokens that are no longer used")]
    Full,
}

impl TokenFileError {
    /// Whether the catalog of a cluster failed. That says nothing about the tokens.
    pub(crate) fn is_of_catalog(&self) -> bool {
        matches!(self, TokenFileError::Metadata(MetadataError::Catalog(_)))
    }
}

/// The tokens of one version of the file.
#[derive(Debug)]
pub(super) struct TokenList {
    version: DocumentVersion,
    pub(super) tokens: Vec<TokenRecord>,
}

/// The token file of a data folder or a cluster. It may not exist. All methods may block.
#[derive(Clone, Debug)]
pub(crate) struct TokenFile(pub(super) Arc<dyn MetadataStore>);

impl TokenFile {
    pub(crate) fn new(metadata: Arc<dyn MetadataStore>) -> TokenFile {
        TokenFile(metadata)
    }

    /// Returns the token file of the data folder `data`.
    pub(crate) fn of(data: &Path) -> TokenFile {
        TokenFile(Arc::new(FolderMetadata::of(data)))
    }

    /// Where the file is, for messages.
    pub(crate) fn place(&self) -> String {
        self.0.place(&DocumentKey::TOKENS)
    }

    /// Returns all tokens, or `None` if there is no file.
    pub(crate) fn read(&self) -> Result<Option<Vec<TokenRecord>>, TokenFileError> {
        let document = self.0.get(&DocumentKey::TOKENS)?;
        document.map(|document| parse(&document.content, self.place())).transpose()
    }

    /// Returns the current list, or `None` if there is no file. It is `known` if that is current.
    pub(super) fn reread(
        &self,
        known: Option<Arc<TokenList>>,
    ) -> Result<Option<Arc<TokenList>>, TokenFileError> {
        let Some(document) = self.0.get(&DocumentKey::TOKENS)? else { return Ok(None) };
        let version = document.version();
        if known.as_ref().is_some_and(|known| known.version == version) {
            return Ok(known);
        }
        Ok(Some(Arc::new(TokenList { version, tokens: parse(&document.content, self.place())? })))
    }

    /// Changes the tokens atomically. `change` runs again if another writer is faster.
    pub(crate) fn change<T>(
        &self,
        change: impl Fn(&mut Vec<TokenRecord>) -> T,
    ) -> Result<T, TokenFileError> {
        self.0.update(&DocumentKey::TOKENS, |content| {
            let read = content.as_deref().map(|content| parse(content, self.place()));
            let before = read.transpose()?.unwrap_or_default();
            let mut tokens = before.clone();
            let outcome = change(&mut tokens);
            // Even an empty file makes a server require tokens.
            if tokens != before {
                *content = Some(text_of(tokens)?.into_bytes());
            }
            Ok(outcome)
        })
    }

    /// Removes the file with all tokens.
    pub(crate) fn remove(&self) -> Result<(), TokenFileError> {
        Ok(self.0.set(&DocumentKey::TOKENS, None)?)
    }
}

pub(super) fn parse(content: &[u8], path: String) -> Result<Vec<TokenRecord>, TokenFileError> {
    let text = &String::from_utf8_lossy(content);
    let version = toml::from_str::<toml::Table>(text)
        .ok()
        .and_then(|table| table.get("version")?.as_integer());
    if let Some(version) =
        version.and_then(|version| u32::try_from(version).ok()).filter(|version| *version > VERSION)
    {
        return Err(TokenFileError::Newer { path, version });
    }
    let unreadable = |reason: String| TokenFileError::Unreadable { path: path.clone(), reason };
    let contents: TokenFileContents =
        toml::from_str(text).map_err(|error| unreadable(error.message().replace('\n', " ")))?;
    for entry in &contents.tokens {
        if entry.hash().is_none() || Tenant::new(&entry.tenant).is_err() {
            return Err(unreadable(format!("the token {} has no hash or no tenant", entry.id)));
        }
    }
    Ok(contents.tokens)
}

fn text_of(tokens: Vec<TokenRecord>) -> Result<String, TokenFileError> {
    if tokens.len() > TOKENS_MAX {
        return Err(TokenFileError::Full);
    }
    let contents = TokenFileContents { version: VERSION, tokens };
    let text = toml::to_string(&contents).expect("tokens are plain structs");
    Ok(format!("# Written by `needle token`; holds no secrets, only their hashes.\n{text}"))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::MetadataExt as _;

    use super::*;

    fn entry(id: &str) -> TokenRecord {
        TokenRecord::new(
            id.to_owned(),
            TokenScope::Read,
            &Tenant::default(),
            &SecretHash::of(id),
            Timestamp::UNIX_EPOCH,
        )
    }

    #[test]
    fn tokens_are_stored_by_hash_in_a_private_file() {
        let data = tempfile::tempdir().unwrap();
        let file = TokenFile::of(data.path());
        file.change(|tokens| tokens.clear()).unwrap();
        assert_eq!(file.read().unwrap(), None, "no change creates no file");
        file.change(|tokens| {
            tokens.push(TokenRecord {
                expires: Some(Timestamp::MAX),
                name: Some("ci".to_owned()),
                ..entry("aaaaaaaa")
            });
        })
        .unwrap();
        file.change(|tokens| tokens.push(entry("bbbbbbbb"))).unwrap();
        assert_eq!(
            file.read().unwrap().unwrap().iter().map(|entry| &*entry.id).collect::<Vec<_>>(),
            ["aaaaaaaa", "bbbbbbbb"]
        );
        assert_eq!(fs::metadata(file.place()).unwrap().mode() & 0o777, 0o600);
        let left: Vec<_> = fs::read_dir(data.path().join("_needle"))
            .unwrap()
            .map(|entry| entry.unwrap().file_name())
            .collect();
        assert!(left.len() == 2 && !left.contains(&"tokens.toml.new".into()), "{left:?}");
    }

    #[test]
    fn concurrent_commands_lose_no_token() {
        let data = tempfile::tempdir().unwrap();
        std::thread::scope(|scope| {
            for thread in 0..8 {
                let file = TokenFile::of(data.path());
                scope.spawn(move || {
                    for n in 0..10 {
                        file.change(|tokens| tokens.push(entry(&format!("{thread}-{n}")))).unwrap();
                    }
                });
            }
        });
        assert_eq!(TokenFile::of(data.path()).read().unwrap().unwrap().len(), 80);
    }

    #[test]
    fn an_invalid_token_file_is_reported() {
        use std::os::unix::fs::PermissionsExt as _;
        let data = tempfile::tempdir().unwrap();
        let file = TokenFile::of(data.path());
        file.change(|tokens| tokens.push(entry("aaaaaaaa"))).unwrap();
        let good = fs::read_to_string(file.place()).unwrap();
        for (text, says) in [
            (good.replace("version = 3", "version = 4"), "has version 4"),
            (good.replace("secret_blake3 = \"", "secret_blake3 = \"z"), "has no hash"),
            (good.replace("default", "../default"), "no tenant"),
            (good.replace("scope = \"read\"", "scope = \"root\""), "is damaged"),
            (good[..good.len() / 2].to_owned(), "is damaged"),
            (String::new(), "is damaged"),
        ] {
            fs::write(file.place(), text).unwrap();
            let error = file.read().unwrap_err().to_string();
            assert!(error.contains(says), "{error}");
        }
        fs::write(file.place(), good).unwrap();
        fs::set_permissions(file.place(), fs::Permissions::from_mode(0o666)).unwrap();
        assert!(file.read().unwrap_err().to_string().contains("chmod 600"));
        fs::remove_file(file.place()).unwrap();
        std::os::unix::fs::symlink(data.path().join("not-mounted"), file.place()).unwrap();
        assert!(file.read().unwrap_err().to_string().contains("cannot read"));
    }
}
