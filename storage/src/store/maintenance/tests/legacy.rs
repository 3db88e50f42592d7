//! Tests the shards of format 7 in which 0.3.0 has left older records.

use std::borrow::Cow;

use super::*;
use crate::catalog::{Catalog as _, SqliteCatalog};
use crate::compaction::{Claim as _, LocalClaim};
use crate::layout::{CATALOG_FILE, SYSTEM_DIR};
use crate::model::message::MessageParser;
use crate::predicate::TextTest;
use crate::shard::{CompoundWriter, Directory, FORMAT, RollupFiles};
use crate::store::test_support;
use crate::wal::RequestDecoder;

/// Its parser takes the level off a body.
struct ParsingDecoder;

impl RequestDecoder for ParsingDecoder {
    fn decode(&self, request: &RawRequest) -> Result<DecodedRequest, String> {
        decode(request)
    }

    fn message_parser(&self) -> Option<MessageParser> {
        Some(|body| Cow::Borrowed(body.strip_prefix("INFO ").unwrap_or(body)))
    }
}

fn open(folder: &Path) -> Arc<Store> {
    let settings = test_support::settings(folder);
    Store::open(&settings, Arc::new(ParsingDecoder), &mut Registry::default()).unwrap()
}

/// The messages of the matching logs, oldest first.
fn messages(store: &Store, predicate: Predicate) -> Vec<String> {
    let limit = usize::MAX;
    let search = Search { predicate, start: None, end: None, ascending: true, after: None, limit };
    let found = store.snapshot(&Tenant::default()).search(&search, &|| false).unwrap();
    assert_eq!(found.coverage.failures, Vec::<String>::new());
    let message = |record: &Record| match record {
        Record::Log(log) => log.message().map(Cow::into_owned),
        Record::Span(_) => None,
    };
    found.records.iter().filter_map(message).collect()
}

fn assert_sound(folder: &Path) {
    let report = crate::check::check(folder, None).unwrap();
    assert!(report.is_sound(), "{report:?}");
}

#[tokio::test]
async fn logs_without_a_place_have_their_message_and_agree_with_their_index() {
    // Without a parser, a store writes such logs as 0.3.0 did.
    let folder = tempfile::tempdir().unwrap();
    let store = test_support::open(folder.path());
    for line in ["1 a INFO paid", "2 b INFO \u{1b}[31mrefused"] {
        store.append(test_support::incoming(line)).await.unwrap();
        store.flush().await.unwrap();
    }
    drop(store);

    let store = open(folder.path());
    let all = ["paid", "\u{1b}[31mrefused"];
    let word = || Predicate::Text(TextTest::Word("refused".to_owned()));
    let other = || Predicate::Not(Box::new(word()));
    assert_eq!(messages(&store, Predicate::All), all);
    assert_eq!(messages(&store, word()), [""; 0], "the index has the word only as written");
    assert_eq!(messages(&store, other()), all, "and a scan agrees");

    store.merge().await.unwrap();
    assert_eq!(messages(&store, word()), all[1..]);
    assert_eq!(messages(&store, other()), all[..1]);
    drop(store);
    assert_sound(folder.path());
    let without_parser = test_support::open(folder.path());
    assert_eq!(messages(&without_parser, Predicate::All), all, "the merge has stored the places");
}

/// Copies the backup of 0.2.0, and moves the segments of its compound shards into new ones.
fn copy_with_new_compound_shards(folder: &Path) {
    let backup = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/compat/2eb5297/backup");
    for file in files_below(&backup) {
        let copy = folder.join(file.strip_prefix(&backup).unwrap());
        std::fs::create_dir_all(copy.parent().unwrap()).unwrap();
        std::fs::copy(file, copy).unwrap();
    }

    let catalog = SqliteCatalog::open(&folder.join(SYSTEM_DIR).join(CATALOG_FILE)).unwrap();
    for old in catalog.shards().unwrap().into_iter().filter(ShardMeta::is_compound) {
        let file = Bytes::from(std::fs::read(folder.join(&old.path)).unwrap());
        let (_, directory) = Directory::of_file(&old.path, &file).unwrap().unwrap();
        let segments =
            directory.segments.iter().map(|it| (ShardMeta::clone(it), it.bytes_in(&file)));
        let mut writer = CompoundWriter::new();
        let mut pieces = writer.add(segments.collect(), RollupFiles::new()).unwrap();

        let id = ShardMeta::compound_id(&LocalClaim::default().rewritten_id(&[&old]).unwrap());
        let named = ShardMeta { path: old.path.replace(&old.id, &id), id, ..old.clone() };
        let (new, end) = writer.finish(named).unwrap().unwrap();
        pieces.push(end);
        std::fs::write(folder.join(&new.path), pieces.concat()).unwrap();
        catalog.replace(Some(&new), &[&old]).unwrap();
        assert_eq!(new.format, FORMAT);
    }
}

#[test]
fn legacy_segments_of_a_current_compound_shard_are_rewritten_once() {
    let folder = tempfile::tempdir().unwrap();
    copy_with_new_compound_shards(folder.path());
    assert_sound(folder.path());

    let store = open(folder.path());
    let before = messages(&store, Predicate::All);
    while store.tick_merge().unwrap() {}
    assert_eq!(messages(&store, Predicate::All), before);
    let shards = store.shared.state.read().shards.clone();
    assert!(shards.iter().any(|shard| shard.is_compound()));
    for shard in shards.iter() {
        let segments = store.shared.shard_writer.segments_of(shard).unwrap();
        assert!(segments.iter().all(|segment| segment.format == FORMAT), "{}", shard.path);
    }
    drop(store);

    assert_sound(folder.path());
    assert!(!open(folder.path()).tick_merge().unwrap());
}
