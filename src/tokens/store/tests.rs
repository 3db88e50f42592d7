use super::super::TokenText;
use needle_storage::model::Tenant;

use super::*;

struct Folder {
    _data: tempfile::TempDir,
    file: TokenFile,
}

impl Folder {
    fn new() -> Folder {
        let data = tempfile::tempdir().unwrap();
        Folder { file: TokenFile::of(data.path()), _data: data }
    }

    fn create(&self, scope: TokenScope, expires: Option<Timestamp>) -> TokenText {
        let (token, id) = TokenText::generate(scope).unwrap();
        let hash = ParsedToken::read(token.reveal()).unwrap().hash;
        let entry =
            TokenRecord::new(id, scope, &Tenant::new("acme").unwrap(), &hash, Timestamp::now());
        self.file.change(|tokens| tokens.push(TokenRecord { expires, ..entry.clone() })).unwrap();
        token
    }

    fn store(&self) -> TokenStore {
        TokenStore::open(self.file.clone(), None, NamedRoles::default()).unwrap()
    }
}

fn reload(store: &TokenStore) -> bool {
    store.reload();
    store.is_in_order()
}

#[test]
fn a_first_file_that_cannot_be_read_closes_the_server() {
    let folder = Folder::new();
    let store = folder.store();
    let token = folder.create(TokenScope::Read, None);
    let text = std::fs::read_to_string(folder.file.place()).unwrap();
    std::fs::write(folder.file.place(), &text[..text.len() / 2]).unwrap();
    assert!(!reload(&store) && store.anonymous().is_none());
    std::fs::write(folder.file.place(), text).unwrap();
    assert!(reload(&store) && store.authenticate(token.reveal()).is_ok());
}

#[test]
fn a_valid_token_authenticates_its_tenant() {
    let folder = Folder::new();
    let token = folder.create(TokenScope::Read, None);
    let caller = folder.store().authenticate(token.reveal()).unwrap();
    assert_eq!((caller.rights.tenant.as_str(), caller.rights.scope()), ("acme", TokenScope::Read));
    let (other, _) = TokenText::generate(TokenScope::Read).unwrap();
    assert_eq!(folder.store().authenticate(other.reveal()).unwrap_err(), InvalidToken::Wrong);
    assert_eq!(folder.store().authenticate("hunter2").unwrap_err(), InvalidToken::Malformed);
    let expired = folder.create(TokenScope::Read, Some(Timestamp::UNIX_EPOCH));
    assert_eq!(folder.store().authenticate(expired.reveal()).unwrap_err(), InvalidToken::Expired);
}

#[test]
fn the_secret_of_another_token_is_rejected() {
    let folder = Folder::new();
    let (one, two) =
        (folder.create(TokenScope::Read, None), folder.create(TokenScope::Admin, None));
    let id = |token: &TokenText| ParsedToken::read(token.reveal()).unwrap().id;
    let mixed = one.reveal().replace(&id(&one), &id(&two)).replace("_read_", "_admin_");
    // With a valid checksum, like a forged token.
    let begin = &mixed[..mixed.len() - 6];
    use base64::Engine as _;
    let check = base64::engine::general_purpose::URL_SAFE_NO_PAD
        .encode(crc32fast::hash(begin.as_bytes()).to_be_bytes());
    assert_eq!(
        folder.store().authenticate(&format!("{begin}{check}")).unwrap_err(),
        InvalidToken::Wrong
    );
    assert!(folder.store().authenticate(two.reveal()).is_ok());
}

#[test]
fn a_reload_adds_new_tokens_and_ends_revoked_ones() {
    let folder = Folder::new();
    let store = folder.store();
    assert!(store.admission() == Admission::Open && reload(&store));
    let anonymous = store.anonymous().unwrap();
    let (token, other) =
        (folder.create(TokenScope::Admin, None), folder.create(TokenScope::Ingest, None));
    assert!(reload(&store) && store.admission() == Admission::ByToken && store.has_valid());
    assert!(
        store.anonymous().is_none() && anonymous.ended.is_cancelled(),
        "clients without a token must authenticate"
    );
    let (caller, bystander) =
        (store.authenticate(token.reveal()).unwrap(), store.authenticate(other.reveal()).unwrap());
    folder.file.change(|tokens| tokens[0].revoked = Some(Timestamp::now())).unwrap();
    assert!(reload(&store));
    assert!(caller.ended.is_cancelled() && !bystander.ended.is_cancelled());
    assert_eq!(store.authenticate(token.reveal()).unwrap_err(), InvalidToken::Revoked);
    assert_eq!(
        store.authenticate_by_id(caller.token.as_deref().unwrap()).unwrap_err(),
        InvalidToken::Revoked
    );
    folder.file.change(|tokens| tokens.clear()).unwrap();
    assert!(reload(&store) && bystander.ended.is_cancelled());
    assert!(
        store.admission() == Admission::ByToken && !store.has_valid(),
        "all clients are rejected"
    );
}

#[test]
fn a_missing_or_damaged_file_does_not_open_the_server() {
    let folder = Folder::new();
    let token = folder.create(TokenScope::Read, None);
    let store = folder.store();
    std::fs::write(folder.file.place(), "version = 1\n[[tokens]]\n").unwrap();
    assert!(
        !reload(&store)
            && store.admission() == Admission::ByToken
            && store.authenticate(token.reveal()).is_ok()
    );
    assert!(
        TokenStore::open(folder.file.clone(), None, NamedRoles::default()).is_err(),
        "a server does not start with it"
    );
    std::fs::remove_file(folder.file.place()).unwrap();
    assert!(!reload(&store) && store.anonymous().is_none());
    assert_eq!(store.authenticate(token.reveal()).unwrap_err(), InvalidToken::Wrong);
    let second = folder.create(TokenScope::Read, None);
    assert!(reload(&store) && store.authenticate(second.reveal()).is_ok());
    assert_eq!(store.authenticate(token.reveal()).unwrap_err(), InvalidToken::Wrong);
}
