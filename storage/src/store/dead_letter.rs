//! Stores input that cannot be read, unchanged: requests that made the decoder panic, and messages
//! of Kafka. Only the first of each kind are kept, so that a sender cannot fill the disk. They lie
//! beside the shards, where every node of a cluster can delete them.
//!
//! The name of a letter is `TIME-SUBJECT.FORMAT`. For a tenant other than `default`, the subject
//! ends with `@TENANT`.

use std::sync::Arc;

use bytes::Bytes;
use futures::TryStreamExt as _;
use futures::executor::block_on;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt as _};

use crate::layout::SYSTEM_DIR;
use crate::model::{Tenant, UnixNanos};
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

/// A stored letter.
#[derive(Clone, Debug)]
pub struct DeadLetter {
    /// When its request has arrived, or the time of its message.
    pub time: UnixNanos,
    tenant: Tenant,
    object: ObjectMeta,
}

impl DeadLetter {
    /// Its path in the data folder or the object store.
    pub fn path(&self) -> &str {
        self.object.location.as_ref()
    }

    /// Reads the name of a file; none if it is not that of a letter.
    fn of(object: ObjectMeta) -> Option<DeadLetter> {
        let name = object.location.filename().filter(|it| object.location == folder().join(*it))?;
        let (time, rest) = name.split_once('-').filter(|(time, _)| time.len() == TIME_DIGITS)?;
        // A topic has only letters, digits, `.`, `_` and `-` (`Topic.LEGAL_CHARS` of Kafka).
        let tenant = match rest.split_once('@') {
            Some((_, end)) => Tenant::new(end.rsplit_once('.')?.0).ok()?,
            None => Tenant::default(),
        };
        Some(DeadLetter { time: UnixNanos(time.parse().ok()?), tenant, object })
    }
}

fn path_of(tenant: &Tenant, time: UnixNanos, subject: &str, extension: &str) -> Path {
    let is_default = *tenant == Tenant::default();
    let owner = if is_default { String::new() } else { format!("@{}", tenant.as_str()) };
    folder().join(format!("{:0TIME_DIGITS$}-{subject}{owner}.{extension}", time.0))
}

/// Stores the body of a request and returns its path; none if the limits are reached.
pub(crate) fn keep(
    objects: &Arc<dyn ObjectStore>,
    request: &RawRequest,
) -> object_store::Result<Option<Path>> {
    let mut letters = list(objects)?;
    letters.retain(|letter| !is_message(letter));
    let bytes: u64 = letters.iter().map(|letter| letter.object.size).sum();
    if letters.len() >= LETTERS_MAX || bytes + request.body.len() as u64 > LETTER_BYTES_MAX {
        return Ok(None);
    }
    let digest = blake3::hash(&request.body).to_hex();
    let extension = request.format.extension();
    let path = path_of(&request.tenant, request.arrival, &digest[..16], extension);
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
    tenant: &Tenant,
    messages: Vec<UnreadableMessage>,
) -> object_store::Result<usize> {
    let mut letters = list(objects)?;
    letters.retain(is_message);
    let mut bytes: u64 = letters.iter().map(|letter| letter.object.size).sum();
    let mut kept = 0;
    for UnreadableMessage { time, name, value } in messages {
        if letters.len() + kept >= MESSAGES_MAX {
            break;
        }
        let path = path_of(tenant, time, &name, MESSAGE_EXTENSION);
        let size = value.len() as u64;
        if bytes + size <= LETTER_BYTES_MAX && letters.iter().all(|it| it.object.location != path) {
            block_on(objects.put(&path, value.into()))?;
            bytes += size;
            kept += 1;
        }
    }
    Ok(kept)
}

fn is_message(letter: &DeadLetter) -> bool {
    letter.object.location.extension() == Some(MESSAGE_EXTENSION)
}

/// Lists the letters of a tenant, the oldest first.
pub(crate) fn of_tenant(
    objects: &Arc<dyn ObjectStore>,
    tenant: &Tenant,
) -> object_store::Result<Vec<DeadLetter>> {
    let mut letters = list(objects)?;
    letters.retain(|letter| letter.tenant == *tenant);
    letters.sort_by(|one, other| one.path().cmp(other.path()));
    Ok(letters)
}

/// Deletes letters. One that is gone already is no error.
pub(crate) fn delete(
    objects: &Arc<dyn ObjectStore>,
    letters: &[DeadLetter],
) -> object_store::Result<()> {
    letters.iter().try_for_each(|it| match block_on(objects.delete(&it.object.location)) {
        Err(object_store::Error::NotFound { .. }) => Ok(()),
        deleted => deleted,
    })
}

/// The files in the folder that have the name of a letter.
fn list(objects: &Arc<dyn ObjectStore>) -> object_store::Result<Vec<DeadLetter>> {
    let found: Vec<ObjectMeta> = block_on(objects.list(Some(&folder())).try_collect())?;
    Ok(found.into_iter().filter_map(DeadLetter::of).collect())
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
        delete(&objects, &of_tenant(&objects, &Tenant::default()).unwrap()).unwrap();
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
        let tenant = Tenant::new("Shop.eu").unwrap();
        let kept =
            |count: usize| keep_messages(&objects, &tenant, (0..count).map(message).collect());
        assert_eq!(kept(3).unwrap(), 3);
        assert_eq!(kept(4).unwrap(), 1);
        assert_eq!(kept(2 * MESSAGES_MAX).unwrap(), MESSAGES_MAX - 4);
        assert!(keep(&objects, &incoming("1 id body").request).unwrap().is_some());
        delete(&objects, &of_tenant(&objects, &tenant).unwrap()).unwrap();
        assert_eq!(list(&objects).unwrap().len(), 1, "the request is of another tenant");
        assert_eq!(kept(1).unwrap(), 1);
    }
}
