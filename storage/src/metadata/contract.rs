//! States what every [`MetadataStore`] must do. It panics where a store breaks a rule.

use std::error::Error;

use super::{Document, DocumentKey, DocumentKind, MetadataError, MetadataStore};
use crate::model::Tenant;

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

/// Checks a store that has no documents.
pub(crate) fn check(store: &dyn MetadataStore) -> Outcome {
    for key in [DocumentKey::TOKENS, key(Some("Shop"), "rules", "a")?] {
        versions(store, &key)?;
        concurrent_updates(store, &key)?;
        store.set(&key, None)?;
    }
    keys(store)
}

fn key(tenant: Option<&str>, kind: &str, name: &str) -> Outcome<DocumentKey> {
    let kind = DocumentKind::new(kind).ok_or("kind")?;
    Ok(DocumentKey::new(tenant.map(Tenant::new).transpose()?, kind, name).ok_or("name")?)
}

fn versions(store: &dyn MetadataStore, key: &DocumentKey) -> Outcome {
    assert!(store.compare_and_swap(key, None, None)? && store.list(key.kind())?.is_empty());
    assert!(store.compare_and_swap(key, None, Some(b"\0\xff"))?);
    let first = store.get(key)?.ok_or("not created")?;
    assert_eq!(first.content, b"\0\xff");
    assert!(!store.compare_and_swap(key, None, Some(b"other"))?, "it exists already");
    assert!(store.compare_and_swap(key, Some(first.version()), Some(b""))?);
    for content in [Some(&b"late"[..]), None] {
        assert!(!store.compare_and_swap(key, Some(first.version()), content)?, "an old version");
    }
    let second = Document { key: key.clone(), content: Vec::new() };
    assert_eq!(store.list(key.kind())?, std::slice::from_ref(&second), "empty is not absent");
    assert!(store.compare_and_swap(key, Some(second.version()), None)?);
    assert!(!store.compare_and_swap(key, Some(second.version()), Some(b"late"))?, "it is removed");
    assert_eq!((store.get(key)?, store.list(key.kind())?), (None, Vec::new()));
    Ok(())
}

fn concurrent_updates(store: &dyn MetadataStore, key: &DocumentKey) -> Outcome {
    let append = |byte| {
        store.update(key, |content| {
            content.get_or_insert_default().push(byte);
            Ok::<_, MetadataError>(())
        })
    };
    std::thread::scope(|scope| {
        for first in [0, 5, 10, 15] {
            scope.spawn(move || assert!((first..first + 5).try_for_each(append).is_ok()));
        }
    });
    let mut content = store.get(key)?.ok_or("not created")?.content;
    content.sort_unstable();
    assert!(content.into_iter().eq(0..20), "each update counts once");
    Ok(())
}

fn keys(store: &dyn MetadataStore) -> Outcome {
    let keys = [
        key(None, "rules", "a")?,
        key(Some("shop"), "rules", "a")?,
        key(Some("Shop"), "rules", "a")?,
        key(Some("shop"), "rules", "b")?,
        key(Some("shop"), "rules-2", "a")?,
    ];
    let documents = keys.iter().zip(0..);
    let documents: Vec<Document> =
        documents.map(|(key, byte)| Document { key: key.clone(), content: vec![byte] }).collect();
    for Document { key, content } in &documents {
        assert!(store.compare_and_swap(key, None, Some(content))?, "each part of a key counts");
    }
    let sorted = |mut found: Vec<Document>| {
        found.sort_by(|one, other| one.content.cmp(&other.content));
        found
    };
    assert_eq!(sorted(store.list(keys[0].kind())?), documents[..4]);
    store.set(&keys[2], None)?;
    assert_eq!(sorted(store.get_many(&keys[2..])?), documents[3..]);
    Ok(())
}
