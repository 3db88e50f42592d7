//! Looks up a password in a password file
//! (<https://www.postgresql.org/docs/current/libpq-pgpass.html>). Each connection reads the file,
//! so a new password needs no restart.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use tokio_postgres::Config;

use super::hosts::{Host, Place};
use crate::store::cluster::address_warning::warn_once;

/// The password for this host, and the user and the database of `config`.
pub(super) fn password(file: &Path, host: &Host, config: &Config) -> Option<Vec<u8>> {
    let mode = std::fs::metadata(file).ok()?.permissions().mode();
    let path = file.display();
    let lines = std::fs::read(file)
        .inspect_err(|error| warn_once(format!("cannot read the password file {path}: {error}")))
        .ok()?;
    // libpq skips such a file. The secrets of containers often have this mode.
    if mode & 0o077 != 0 {
        warn_once(format!("other users have access to the password file {path}: chmod 600 it"));
    }
    let (port, database, user) = (host.port.to_string(), config.get_dbname()?, config.get_user()?);
    let find = |name: &str| find(&lines, [name, &port, database, user]);
    // `localhost` stands for the default folder of sockets, which only a build of libpq knows.
    let is_socket = matches!(host.place, Place::Socket(_));
    find(&host.label()).or_else(|| find("localhost").filter(|_| is_socket))
}

/// The password of the first line `host:port:database:user:password` that matches. A field may be
/// `*`, and a backslash escapes.
pub(super) fn find(lines: &[u8], wanted: [&str; 4]) -> Option<Vec<u8>> {
    let lines = lines.strip_prefix("\u{feff}".as_bytes()).unwrap_or(lines);
    lines.split(|byte| *byte == b'\n').find_map(|line| {
        let mut bytes = line.strip_suffix(b"\r").unwrap_or(line).iter().copied();
        let mut fields = vec![Vec::new()];
        while let Some(byte) = bytes.next() {
            match byte {
                b':' => fields.push(Vec::new()),
                b'\\' => fields.last_mut()?.push(bytes.next().unwrap_or(byte)),
                _ => fields.last_mut()?.push(byte),
            }
        }
        let matches = |(field, own): (&Vec<u8>, &str)| field == b"*" || field == own.as_bytes();
        let is_match = fields.iter().zip(wanted).all(matches);
        fields.into_iter().nth(wanted.len()).filter(|_| is_match)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_matching_line_has_the_password() {
        let wanted = ["db", "5432", "logs", "needle"];
        let lines = b"# note\r\ndb:5433:*:*:other\r\n*:5432:logs:needle:a\\:b\r\n*:*:*:*:any\r\n";
        assert_eq!(find(lines, wanted).unwrap(), b"a:b");
        assert_eq!(find(b"db:*:*:admin:x", wanted), None);
    }
}
