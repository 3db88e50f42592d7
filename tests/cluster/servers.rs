//! Starts PostgreSQL and object stores on free ports of the loopback address.

use std::hash::{BuildHasher as _, RandomState};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use crate::harness::{poll, run, stdout_of, try_get};
use crate::tools;

/// The user that runs PostgreSQL, which refuses to run as root.
const POSTGRES_USER: &str = "postgres";

/// A PostgreSQL server with an empty database. Its folder stays when it stops.
pub(crate) struct Postgres {
    folder: TempDir,
    pub(crate) port: u16,
    process: Option<Child>,
}

impl Postgres {
    pub(crate) fn start() -> Postgres {
        let folder = folder_of_postgres();
        copy(&empty_data_folder(), &folder.path().join("data"));
        Postgres::start_in(folder)
    }

    /// Starts an asynchronous standby of the server behind this port. It lags when the port is that
    /// of a relay that is cut.
    pub(crate) fn standby_of(port: u16) -> Postgres {
        let mut copy = as_postgres("pg_basebackup");
        copy.args(["--host=127.0.0.1", &format!("--port={port}"), "--username=needle"]);
        copy.args(["--write-recovery-conf", "--checkpoint=fast", "--no-sync", "--no-manifest"]);
        let folder = folder_of_postgres();
        stdout_of(&run(copy.arg("--pgdata").arg(folder.path().join("data"))));
        Postgres::start_in(folder)
    }

    fn start_in(folder: TempDir) -> Postgres {
        let mut postgres = Postgres { folder, port: free_port(), process: None };
        postgres.start_again();
        postgres
    }

    pub(crate) fn start_again(&mut self) {
        let mut command = as_postgres("postgres");
        command.arg("-D").arg(self.folder.path().join("data"));
        command.args(["-h", "127.0.0.1", "-p", &self.port.to_string()]);
        // Nothing here tests the disk of PostgreSQL.
        command.args(["-c", "fsync=off", "-k"]).arg(self.folder.path());
        let process = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        self.process = Some(process.spawn().unwrap());
        let mut ready = as_postgres("pg_isready");
        ready.args(["-h", "127.0.0.1", "-p", &self.port.to_string(), "--quiet"]);
        poll("PostgreSQL", || ready.status().unwrap().success().then_some(()));
    }

    /// Ends all connections at once, without a shutdown.
    pub(crate) fn stop(&mut self) {
        let Some(mut process) = self.process.take() else { return };
        kill_process(Pid::from_child(&process), Signal::QUIT).unwrap();
        process.wait().unwrap();
    }

    /// Waits until this standby has all that the primary has committed durably.
    pub(crate) fn catch_up_with(&self, primary: &Postgres) {
        let position = primary.sql("select pg_current_wal_flush_lsn()");
        let has_it = format!("select pg_last_wal_replay_lsn() >= '{}'", position.trim());
        poll("the standby", || (self.sql(&has_it).trim() == "t").then_some(()));
    }

    /// Makes this standby a primary.
    pub(crate) fn promote(&self) {
        assert_eq!(self.sql("select pg_promote()").trim(), "t");
    }

    /// Restarts the server with these files in its data folder.
    pub(crate) fn restart_with(&mut self, files: &[(&str, &str)]) {
        self.stop();
        for (name, content) in files {
            let path = self.folder.path().join("data").join(name);
            std::fs::write(&path, content).unwrap();
            std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
            if let Some((user, group)) = other_user() {
                std::os::unix::fs::chown(&path, Some(user), Some(group)).unwrap();
            }
        }
        self.start_again();
    }

    /// The folder of its Unix socket.
    pub(crate) fn socket_folder(&self) -> &str {
        self.folder.path().to_str().unwrap()
    }

    /// Runs statements, and returns their rows.
    pub(crate) fn sql(&self, statement: &str) -> String {
        let mut psql = as_postgres("psql");
        psql.args([&self.url(), "-XAt"]);
        // Linux limits an argument to 128 KiB (`MAX_ARG_STRLEN` in execve(2)).
        if statement.len() < 100_000 {
            return stdout_of(&run(psql.args(["-c", statement])));
        }
        let file = self.folder.path().join("statements.sql");
        std::fs::write(&file, statement).unwrap();
        stdout_of(&run(psql
            .args(["--single-transaction", "--set=ON_ERROR_STOP=1", "-f"])
            .arg(file)))
    }

    /// The statements that bring the catalog back to its current state.
    pub(crate) fn dump(&self) -> String {
        self.dump_with(&["--clean"])
    }

    /// Another server with the current contents of the catalog.
    pub(crate) fn copy_by_dump(&self) -> Postgres {
        let copy = Postgres::start();
        // All servers of the tests come from one `initdb`. So only its object ids tell it apart.
        let used = self.sql("select max(oid) from pg_class");
        let skipping = "do $$ begin while lo_create(0) <= USED loop end loop; end $$";
        copy.sql(&skipping.replace("USED", used.trim()));
        copy.sql("select count(lo_unlink(oid)) from pg_largeobject_metadata");
        copy.sql(&self.dump_with(&[]));
        copy
    }

    /// The statements that `pg_dump` writes with these flags.
    fn dump_with(&self, flags: &[&str]) -> String {
        let dump = run(as_postgres("pg_dump").args([&self.url(), "--inserts"]).args(flags));
        let dump = stdout_of(&dump);
        // Without the commands of psql itself.
        dump.split_inclusive('\n').filter(|line| !line.starts_with('\\')).collect()
    }

    pub(crate) fn url(&self) -> String {
        catalog_at(self.port)
    }
}

/// The address of the catalog behind a port, which may be that of a relay or a pooler.
pub(crate) fn catalog_at(port: u16) -> String {
    format!("postgres://needle@127.0.0.1:{port}/postgres")
}

impl Drop for Postgres {
    fn drop(&mut self) {
        self.stop();
    }
}

/// PgBouncer in transaction mode.
pub(crate) struct PgBouncer {
    process: Child,
    pub(crate) port: u16,
    _folder: TempDir,
}

impl PgBouncer {
    pub(crate) fn before(server_port: u16) -> PgBouncer {
        let (folder, port) = (folder_of_postgres(), free_port());
        // Round robin gives successive transactions of a client different sessions. After a failed
        // login, the default is to refuse clients for 15 s (https://www.pgbouncer.org/config.html).
        let settings = format!(
            "[databases]\n* = host=127.0.0.1 port={server_port} user=needle\n[pgbouncer]\n\
             listen_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\nauth_type = any\n\
             pool_mode = transaction\nserver_round_robin = 1\nserver_login_retry = 1\n"
        );
        let file = folder.path().join("pgbouncer.ini");
        std::fs::write(&file, settings).unwrap();
        let mut command = as_postgres("pgbouncer");
        // Debian installs it where only root has its path.
        command.env("PATH", format!("{}:/usr/sbin", std::env::var("PATH").unwrap())).arg(file);
        let process = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let process = process.spawn().expect("`make tools` installs pgbouncer");
        let pooler = PgBouncer { process, port, _folder: folder };
        poll("PgBouncer", || std::net::TcpStream::connect(("127.0.0.1", port)).ok());
        pooler
    }
}

impl Drop for PgBouncer {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The result of `initdb`, kept in the target folder. A copy costs a tenth of a run of `initdb`.
fn empty_data_folder() -> PathBuf {
    let version = stdout_of(&run(postgres_program("initdb").arg("--version")));
    let user = rustix::process::getuid().as_raw();
    let name = format!("initdb-{:08x}-{user}", crc32fast::hash(version.as_bytes()));
    let kept = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    // Tests run as threads and as processes.
    let lock = std::fs::File::create(kept.with_extension("lock")).unwrap();
    lock.lock().unwrap();
    if !kept.join("PG_VERSION").exists() {
        let folder = folder_of_postgres();
        let data = folder.path().join("data");
        let mut create = as_postgres("initdb");
        create.args(["--auth=trust", "--username=needle", "--no-sync", "--encoding=UTF8"]);
        stdout_of(&run(create.arg("--pgdata").arg(&data)));
        // A test that is killed leaves no partial copy under the final name.
        let partial = kept.with_extension("partial");
        for old in [&partial, &kept].into_iter().filter(|old| old.exists()) {
            std::fs::remove_dir_all(old).unwrap();
        }
        copy(&data, &partial);
        std::fs::rename(partial, &kept).unwrap();
    }
    kept
}

/// Copies a folder with its owner and permissions.
pub(crate) fn copy(from: &Path, to: &Path) {
    stdout_of(&run(Command::new("cp").arg("-Rp").args([from, to])));
}

fn folder_of_postgres() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    if let Some((user, group)) = other_user() {
        std::os::unix::fs::chown(folder.path(), Some(user), Some(group)).unwrap();
    }
    folder
}

/// A program of PostgreSQL. Debian keeps them out of the path.
pub(crate) fn postgres_program(program: &str) -> Command {
    let folders = std::fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let mut found: Vec<PathBuf> =
        folders.map(|folder| folder.path().join("bin").join(program)).collect();
    found.retain(|path| path.exists());
    found.sort();
    Command::new(found.pop().unwrap_or_else(|| program.into()))
}

fn as_postgres(program: &str) -> Command {
    let mut command = postgres_program(program);
    if let Some((user, group)) = other_user() {
        command.uid(user).gid(group);
    }
    // The folder of the tests may be closed to that user.
    command.current_dir("/");
    command
}

/// The user and group for PostgreSQL, if the tests run as root.
fn other_user() -> Option<(u32, u32)> {
    if !rustix::process::getuid().is_root() {
        return None;
    }
    let users = std::fs::read_to_string("/etc/passwd").unwrap();
    let user = users.lines().find(|line| line.split(':').next() == Some(POSTGRES_USER));
    let mut numbers = user
        .expect("Debian's package postgresql, which `make tools` installs, adds this user")
        .split(':')
        .skip(2)
        .map(|number| number.parse().unwrap());
    numbers.next().zip(numbers.next())
}

/// moto tests `If-None-Match` and then writes, without a lock (`moto/s3/responses.py`).
const MOTO: &str = "
import threading, moto.server
from moto.s3.responses import S3Response
lock, put = threading.Lock(), S3Response._key_response_put
def put_in_one_step(*arguments):
    with lock: return put(*arguments)
S3Response._key_response_put = put_in_one_step
moto.server.main()
";

/// An S3 server with the bucket `needle`.
pub(crate) struct S3 {
    process: Child,
    pub(crate) port: u16,
    folder: Option<TempDir>,
}

impl S3 {
    pub(crate) const KEY_ID: &str = "needle";
    pub(crate) const SECRET: &str = "needle-secret";

    /// Starts moto, which keeps everything in memory and accepts any key.
    pub(crate) fn start() -> S3 {
        let port = free_port();
        let mut command = Command::new(tools::s3_python());
        command.args(["-c", MOTO, "-H", "127.0.0.1", "-p", &port.to_string()]);
        // Without cached bytecode, each start compiles moto and boto3.
        command.env_remove("PYTHONDONTWRITEBYTECODE");
        let process = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let server = S3 { process: process.spawn().unwrap(), port, folder: None };
        poll("the S3 server", || try_get(&server.url(), &[]).ok());
        let created = ureq::put(format!("{}/needle", server.url())).send_empty();
        assert!(created.is_ok(), "{created:?}");
        server
    }

    /// Starts MinIO. A test that calls this needs "object stores".
    pub(crate) fn minio() -> S3 {
        S3::minio_with(S3::SECRET)
    }

    /// Starts MinIO, or else moto.
    pub(crate) fn minio_if_installed() -> S3 {
        if tools::find_minio().is_some() { S3::minio() } else { S3::start() }
    }

    /// Starts MinIO with another secret key.
    pub(crate) fn minio_with(secret: &str) -> S3 {
        let (port, folder) = (free_port(), tempfile::tempdir().unwrap());
        std::fs::create_dir_all(folder.path().join("data/needle")).unwrap();
        let mut command = Command::new(tools::minio());
        command.args(["server", "--quiet", "--address", &format!("127.0.0.1:{port}"), "data"]);
        command.current_dir(folder.path()).env_clear().env("HOME", folder.path());
        command.envs([("MINIO_ROOT_USER", S3::KEY_ID), ("MINIO_ROOT_PASSWORD", secret)]);
        // It opens no second port and calls no other host.
        command
            .envs(["MINIO_BROWSER", "MINIO_UPDATE", "MINIO_CALLHOME_ENABLE"].map(|n| (n, "off")));
        let process = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let server = S3 { process: process.spawn().unwrap(), port, folder: Some(folder) };
        let health = format!("{}/minio/health/cluster", server.url());
        poll("MinIO", || try_get(&health, &[]).ok().filter(|answer| answer.status == 200));
        server
    }

    /// Its address, for `AWS_ENDPOINT_URL`.
    pub(crate) fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    /// The names of all objects in the bucket.
    pub(crate) fn keys(&self) -> Vec<String> {
        let Some(folder) = &self.folder else {
            let listed = try_get(&format!("{}/needle", self.url()), &[("max-keys", "1000000")]);
            let listed = listed.unwrap().text();
            let keys = listed.split("<Key>").skip(1).filter_map(|rest| rest.split('<').next());
            return keys.map(str::to_owned).collect();
        };
        // MinIO keeps each object as a folder with this file.
        let files = files_below(&folder.path().join("data/needle"));
        files.iter().filter_map(|it| it.strip_suffix("/xl.meta")).map(str::to_owned).collect()
    }

    /// Suspends or resumes the server.
    pub(crate) fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.process), signal).unwrap();
    }
}

impl Drop for S3 {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The emulator of Azure Blob Storage, with the account and the container `needle`.
pub(crate) struct Azurite {
    process: Child,
    port: u16,
    folder: TempDir,
}

impl Azurite {
    /// `needle-secret` in Base64.
    pub(crate) const KEY: &str = "bmVlZGxlLXNlY3JldA==";

    /// A test that calls this needs "object stores".
    pub(crate) fn start() -> Azurite {
        let (port, folder) = (free_port(), tempfile::tempdir().unwrap());
        let mut command = Command::new("node");
        command.arg(tools::azurite().join("node_modules/azurite/dist/src/blob/main.js"));
        command.args(["--blobHost", "127.0.0.1", "--blobPort", &port.to_string()]);
        command.args(["--disableTelemetry", "--silent"]).current_dir(folder.path());
        command.env("AZURITE_ACCOUNTS", format!("needle:{}", Azurite::KEY));
        let process = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let server = Azurite { process: process.spawn().unwrap(), port, folder };
        poll("Azurite", || try_get(&server.url(), &[]).ok());
        let mut create = Command::new("node");
        create.arg(tools::azurite().join("create-container.mjs")).current_dir(server.folder.path());
        let created = run(create.args([&format!("{}/needle", server.url()), Azurite::KEY]));
        assert!(created.status.success(), "{created:?}");
        server
    }

    /// The address of its account.
    pub(crate) fn url(&self) -> String {
        format!("http://127.0.0.1:{}/needle", self.port)
    }
}

impl Drop for Azurite {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The paths of all files below a folder, relative to it and in order. A server may delete some
/// meanwhile.
pub(crate) fn files_below(root: &Path) -> Vec<String> {
    let (mut folders, mut files) = (vec![root.to_owned()], Vec::new());
    while let Some(folder) = folders.pop() {
        for path in std::fs::read_dir(folder).into_iter().flatten().flatten().map(|it| it.path()) {
            if path.is_dir() {
                folders.push(path);
            } else {
                files.push(path.strip_prefix(root).unwrap().to_str().unwrap().to_owned());
            }
        }
    }
    files.sort();
    files
}

/// A port that was free a moment ago: these servers cannot choose one themselves. It lies below
/// those that Linux gives to other sockets meanwhile (`ip_local_port_range`).
pub(crate) fn free_port() -> u16 {
    let ports =
        std::iter::repeat_with(|| 10_000 + (RandomState::new().hash_one(0) % 22_000) as u16);
    ports.take(1_000).find(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok()).unwrap()
}
