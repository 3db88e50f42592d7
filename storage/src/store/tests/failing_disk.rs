//! Tests the store on disks that are full or return errors.

use super::*;

/// A disk whose writes or syncs fail on demand. It is the root of a volume with an unreadable
/// `lost+found`.
#[derive(Debug, Default)]
struct FailingDisk {
    writes_fail: Arc<AtomicBool>,
    syncs_fail: Arc<AtomicBool>,
    /// Operations that find the disk full.
    full: Arc<Mutex<Vec<&'static str>>>,
}

#[derive(Debug)]
struct FailingFile {
    file: Box<dyn DiskFile>,
    writes_fail: Arc<AtomicBool>,
    syncs_fail: Arc<AtomicBool>,
    full: Arc<Mutex<Vec<&'static str>>>,
}

impl FailingDisk {
    fn wrap(&self, file: Box<dyn DiskFile>) -> Box<dyn DiskFile> {
        let (writes_fail, syncs_fail) = (self.writes_fail.clone(), self.syncs_fail.clone());
        Box::new(FailingFile { file, writes_fail, syncs_fail, full: self.full.clone() })
    }
}

fn find_space(full: &Mutex<Vec<&'static str>>, operation: &str) -> std::io::Result<()> {
    if full.lock().contains(&operation) {
        Err(std::io::ErrorKind::StorageFull.into())
    } else {
        Ok(())
    }
}

fn fail_if(flag: &AtomicBool, what: &str) -> std::io::Result<()> {
    if flag.load(Ordering::Relaxed) { Err(std::io::Error::other(what.to_owned())) } else { Ok(()) }
}

impl Disk for FailingDisk {
    fn create_folder(&self, path: &Path) -> std::io::Result<()> {
        LocalDisk.create_folder(path)
    }
    fn list(&self, folder: &Path) -> std::io::Result<Vec<Entry>> {
        if folder.ends_with("lost+found") {
            return Err(std::io::ErrorKind::PermissionDenied.into());
        }
        LocalDisk.list(folder)
    }
    fn create(&self, path: &Path) -> std::io::Result<Box<dyn DiskFile>> {
        find_space(&self.full, "create")?;
        fail_if(&self.writes_fail, "no space left")?;
        Ok(self.wrap(LocalDisk.create(path)?))
    }
    fn open(&self, path: &Path) -> std::io::Result<Box<dyn DiskFile>> {
        Ok(self.wrap(LocalDisk.open(path)?))
    }
    fn open_read(&self, path: &Path) -> std::io::Result<Box<dyn DiskFile>> {
        LocalDisk.open_read(path)
    }
    fn rename(&self, from: &Path, to: &Path) -> std::io::Result<()> {
        LocalDisk.rename(from, to)
    }
    fn remove(&self, path: &Path) -> std::io::Result<()> {
        LocalDisk.remove(path)
    }
    fn sync_folder(&self, folder: &Path) -> std::io::Result<()> {
        LocalDisk.sync_folder(folder)
    }
}

impl DiskFile for FailingFile {
    fn write_at(&self, bytes: &[u8], offset: u64) -> std::io::Result<()> {
        if self.writes_fail.load(Ordering::Relaxed) {
            // Half of the bytes reach the disk, as when space runs out.
            self.file.write_at(&bytes[..bytes.len() / 2], offset)?;
        }
        fail_if(&self.writes_fail, "no space left")?;
        if find_space(&self.full, "write").is_err() {
            self.file.write_at(&bytes[..bytes.len() / 2], offset)?;
        }
        find_space(&self.full, "write")?;
        self.file.write_at(bytes, offset)
    }
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> std::io::Result<()> {
        self.file.read_at(buffer, offset)
    }
    fn sync_data(&self) -> std::io::Result<()> {
        fail_if(&self.syncs_fail, "sync failed")?;
        find_space(&self.full, "sync")?;
        self.file.sync_data()
    }
    fn allocate(&self, bytes: u64) -> std::io::Result<()> {
        find_space(&self.full, "allocate")?;
        self.file.allocate(bytes)
    }
    fn set_len(&self, bytes: u64) -> std::io::Result<()> {
        find_space(&self.full, "set_len")?;
        self.file.set_len(bytes)
    }
    fn len(&self) -> std::io::Result<u64> {
        self.file.len()
    }
}

fn open_on(folder: &Path, disk: FailingDisk) -> Arc<Store> {
    Store::open_with(
        &settings(folder),
        Arc::new(decode),
        Arc::new(disk),
        Arc::new(SystemClock::default()),
        None,
        &mut Registry::default(),
    )
    .unwrap()
}

#[tokio::test]
async fn a_full_disk_rejects_requests_until_there_is_space() {
    let folder = tempfile::tempdir().unwrap();
    let disk = FailingDisk::default();
    let full = disk.writes_fail.clone();
    let store = open_on(folder.path(), disk);
    store.append(incoming("1 r before")).await.unwrap();
    full.store(true, Ordering::Relaxed);
    assert!(matches!(store.append(incoming("2 r refused")).await, Err(AppendError::Disk(_))));
    assert!(store.flush().await.is_err());
    assert!(!store.not_ready().is_empty());
    assert_eq!(everything(&store), ["before"], "reads still work");
    full.store(false, Ordering::Relaxed);
    store.append(incoming("3 r after")).await.unwrap();
    store.flush().await.unwrap();
    assert_eq!(store.not_ready(), Vec::<String>::new());
    drop(store);
    assert_eq!(everything(&open(folder.path())), ["after", "before"]);
}

#[tokio::test]
async fn after_a_failed_sync_nothing_is_acknowledged_until_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let disk = FailingDisk::default();
    let broken = disk.syncs_fail.clone();
    let store = open_on(folder.path(), disk);
    store.append(incoming("1 r before")).await.unwrap();
    broken.store(true, Ordering::Relaxed);
    assert!(matches!(store.append(incoming("2 r unknown")).await, Err(AppendError::Poisoned(_))));
    broken.store(false, Ordering::Relaxed);
    assert!(
        matches!(store.append(incoming("3 r refused")).await, Err(AppendError::Poisoned(_))),
        "no retry"
    );
    assert!(store.not_ready()[0].contains("restart"));
    assert_eq!(everything(&store), ["before"]);
    drop(store);
    let found = everything(&open(folder.path()));
    assert!(
        found.ends_with(&["before".to_owned()]) && !found.contains(&"refused".to_owned()),
        "{found:?}"
    );
}

/// Preallocated space is no guarantee there: every operation may find the disk full, and more of
/// them the less space there is.
#[tokio::test]
async fn on_a_copy_on_write_file_system_writing_continues_when_there_is_space() {
    let operations = ["create", "allocate", "write", "sync", "set_len"];
    for full in [
        &operations[..3],
        &operations[..4],
        &operations,
        &["create", "allocate", "sync"],
        &["allocate", "sync", "set_len"],
    ] {
        let folder = tempfile::tempdir().unwrap();
        let disk = FailingDisk::default();
        let now_full = disk.full.clone();
        let store = open_on(folder.path(), disk);
        store.append(incoming("1 r before")).await.unwrap();
        *now_full.lock() = full.to_vec();
        for n in 0..3 {
            let refused = store.append(incoming(&format!("2 r refused {n}"))).await;
            assert!(matches!(refused, Err(AppendError::Disk(_))), "{full:?}: {refused:?}");
        }
        now_full.lock().clear();
        store
            .append(incoming("3 r after"))
            .await
            .unwrap_or_else(|error| panic!("{full:?}: {error}"));
        store.append(incoming("4 r and more")).await.unwrap();
        assert_eq!(everything(&store), ["and more", "after", "before"], "{full:?}");
        drop(store);
        assert_eq!(
            everything(&open(folder.path())),
            ["and more", "after", "before"],
            "{full:?}: no refused record is in the log"
        );
    }
}

#[tokio::test]
async fn a_large_request_without_space_does_not_fail_a_smaller_one() {
    let folder = tempfile::tempdir().unwrap();
    // The first file of the log was created, has no frame yet, and turns out to be too small.
    let log = folder.path().join("_needle/wal");
    std::fs::create_dir_all(&log).unwrap();
    let mut begun = b"NDLWAL01".to_vec();
    begun.resize(64 << 10, 0);
    std::fs::write(log.join("00000000000000000001.wal"), begun).unwrap();
    let disk = FailingDisk::default();
    let now_full = disk.full.clone();
    let store = open_on(folder.path(), disk);
    *now_full.lock() = vec!["allocate"];
    let large: String = (0..9_000_u64)
        .map(|row| format!("{row} r {:x}\n", row.wrapping_mul(0x9e37_79b9_7f4a_7c15)))
        .collect();
    store.append(incoming(&large)).await.unwrap_err();
    now_full.lock().clear();
    store.append(incoming("2 r small")).await.unwrap();
    drop(store);
    assert_eq!(everything(&open(folder.path())), ["small"]);
}

#[tokio::test]
async fn the_root_of_a_volume_can_be_a_data_folder() {
    let folder = tempfile::tempdir().unwrap();
    for name in ["lost+found", ".snapshot", ".Trash-1000", "System Volume Information"] {
        std::fs::create_dir(folder.path().join(name)).unwrap();
    }
    for text in ["1 r first", "2 r second"] {
        let store = open_on(folder.path(), FailingDisk::default());
        store.append(incoming(text)).await.unwrap();
        store.flush().await.unwrap();
        assert_eq!(store.not_ready(), Vec::<String>::new());
    }
    assert_eq!(everything(&open(folder.path())), ["second", "first"]);
}
