//! Stores input that cannot be read, unchanged: requests that made the decoder panic, and messages
//! of Kafka. Only the first of each kind are kept, so that a sender cannot fill the disk. They lie
//! beside the shards, where every node of a cluster can delete them.

use std::sync::Arc;

use bytes::Bytes;
use futures::TryStreamExt as _;
use futures::executor::block_on;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt as _};

use crate::layout::SYSTEM_DIR;
use crate::model::UnixNanos;
use crate::wal::RawRequest;

/// The name of the folder, below the system folder.
pub(crate) const DEAD_LETTER_FOLDER: &str = "dead-letter";
/// The maximum number of requests.
const LETTERS_MAX: usize = 16;
/// The maximum number of messages.
const MESSAGES_MAX: usize = 1_000;
const MESSAGE_EXTENSION: &str = "kafka";
/// The maximum bytes of the requests, and again of the messages.
const LETTER_BYTES_MAX: u64 = 256 << 20;
/// The digits of the time at the start of a name.
const TIME_DIGITS: usize = 20;

/// Stores the body of a request and returns its path; none if the limits are reached.
pub(crate) fn keep(
    objects: &Arc<dyn ObjectStore>,
    request: &RawRequest,
) -> object_store::Result<Option<Path>> {
    let mut letters = list(objects)?;
    letters.retain(|letter| !is_message(letter));
    let bytes: u64 = letters.iter().map(|letter| letter.size).sum();
    if letters.len() >= LETTERS_MAX || bytes + request.body.len() as u64 > LETTER_BYTES_MAX {
        return Ok(None);
    }
    let digest = blake3::hash(&request.body).to_hex();
    let extension = request.format.extension();
    let name = format!("{:0TIME_DIGITS$}-{}.{extension}", request.arrival.0, &digest[..16]);
    let path = folder().join(name);
    block_on(objects.put(&path, request.body.clone().into()))?;
    Ok(Some(path))
}

/// A message of Kafka that cannot be stored as records.
#[derive(Clone, Debug)]
pub struct UnreadableMessage {
    /// The time of the message.
    pub time: UnixNanos,
    /// Its topic, partition and offset.
    pub name: String,
    /// Its value.
    pub value: Bytes,
}

/// Stores messages up to the limits, and returns the number of new files.
pub(crate) fn keep_messages(
    objects: &Arc<dyn ObjectStore>,
    messages: Vec<UnreadableMessage>,
) -> object_store::Result<usize> {
    let mut letters = list(objects)?;
    letters.retain(is_message);
    let mut bytes: u64 = letters.iter().map(|letter| letter.size).sum();
    let mut kept = 0;
    for UnreadableMessage { time, name, value } in messages {
        if letters.len() + kept >= MESSAGES_MAX {
            break;
        }
        let path = folder().join(format!("{:0TIME_DIGITS$}-{name}.{MESSAGE_EXTENSION}", time.0));
        let size = value.len() as u64;
        if bytes + size <= LETTER_BYTES_MAX && letters.iter().all(|it| it.location != path) {
            block_on(objects.put(&path, value.into()))?;
            bytes += size;
            kept += 1;
        }
    }
    Ok(kept)
}

fn is_message(letter: &ObjectMeta) -> bool {
    letter.location.extension() == Some(MESSAGE_EXTENSION)
}

/// Deletes all letters. They cannot be decoded, so any of them may have deleted text.
pub(crate) fn delete_all(objects: &Arc<dyn ObjectStore>) -> object_store::Result<()> {
    list(objects)?.iter().try_for_each(|letter| match block_on(objects.delete(&letter.location)) {
        Err(object_store::Error::NotFound { .. }) => Ok(()),
        deleted => deleted,
    })
}

/// The files in the folder that have the name of a letter.
fn list(objects: &Arc<dyn ObjectStore>) -> object_store::Result<Vec<ObjectMeta>> {
    let is_letter = |name: &str| {
        let time = name.split_once('-').map_or("", |(time, _)| time);
        time.len() == TIME_DIGITS && time.parse::<u64>().is_ok()
    };
    let mut found: Vec<ObjectMeta> = block_on(objects.list(Some(&folder())).try_collect())?;
    found.retain(|ObjectMeta { location, .. }| {
        location.filename().is_some_and(|name| is_letter(name) && *location == folder().join(name))
    });
    Ok(found)
}

fn folder() -> Path {
    Path::from_iter([SYSTEM_DIR, DEAD_LETTER_FOLDER])
}

#[cfg(test)]
mod tests {
    use object_store::memory::InMemory;

    use super::*;
    use crate::store::test_support::incoming;

    #[test]
    fn the_first_requests_are_kept_unchanged() {
        let objects: Arc<dyn ObjectStore> = Arc::new(InMemory::new());
        let letter = |n| keep(&objects, &incoming(&format!("1 id body {n}")).request).unwrap();
        let kept = Vec::from_iter((0..20).filter_map(letter));
        assert_eq!(kept.len(), LETTERS_MAX);
        let first = block_on(block_on(objects.get(&kept[0])).unwrap().bytes()).unwrap();
        assert_eq!(first, "1 id body 0");
        delete_all(&objects).unwrap();
        assert!(letter(20).is_some());
    }

    #[test]
    fn messages_are_kept_once_and_leave_room_for_requests() {
        let objects: Arc<dyn ObjectStore> = Arc::new(InMemory::new());
        let message = |offset| UnreadableMessage {
            time: UnixNanos(7),
            name: format!("logs-0-{offset}"),
            value: "avro".into(),
        };
        let kept = |count: usize| keep_messages(&objects, (0..count).map(message).collect());
        assert_eq!(kept(3).unwrap(), 3);
        assert_eq!(kept(4).unwrap(), 1);
        assert_eq!(kept(2 * MESSAGES_MAX).unwrap(), MESSAGES_MAX - 4);
        assert!(keep(&objects, &incoming("1 id body").request).unwrap().is_some());
        delete_all(&objects).unwrap();
        assert_eq!(kept(1).unwrap(), 1);
    }
}
