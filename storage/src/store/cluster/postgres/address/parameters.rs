//! Collects the parameters of a connection. The address overrides its service, which overrides the
//! environment (<https://www.postgresql.org/docs/current/libpq-pgservice.html>).

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::io::ErrorKind;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::{Path, PathBuf};

use super::keywords::{KEYWORDS, Support, canonical};
use super::syntax;
use crate::store::cluster::address_warning::warn_once;

/// Where distributions keep `pg_service.conf`: Debian, Red Hat, and a build from source.
const SYSTEM_FOLDERS: [&str; 4] =
    ["/etc/postgresql-common", "/etc/sysconfig/pgsql", "/etc", "/usr/local/pgsql/etc"];

/// Looks up an environment variable.
type Environment<'a> = &'a dyn Fn(&str) -> Option<OsString>;

/// The value of each parameter that is set.
pub(super) struct Parameters {
    values: BTreeMap<&'static str, Vec<u8>>,
    home: Option<PathBuf>,
}

impl Parameters {
    pub(super) fn read(address: &str, environment: Environment) -> Result<Parameters, String> {
        let variable = |name: &str| {
            let mut value = environment(name)?.into_vec();

            // A Secret that was made with `echo` ends with a line feed. The password of a user may
            // come from the same Secret, so the server decides on that.
            while name != "PGPASSWORD" && value.pop_if(|byte| b"\r\n".contains(byte)).is_some() {}
            (!value.is_empty()).then(|| OsString::from_vec(value))
        };
        let pairs = syntax::split(address)?.into_iter();
        let mut parameters = Parameters {
            values: pairs.filter_map(|pair| canonical(&pair.name, pair.value)).collect(),
            home: variable("HOME").map(PathBuf::from),
        };
        let service = match parameters.values.contains_key("service") {
            true => parameters.text("service"),
            false => variable("PGSERVICE").map(|name| name.to_string_lossy().into_owned()),
        };
        if let Some(service) = service {
            parameters.add_service(&service, &variable)?;
        }
        let variables = KEYWORDS.iter().filter_map(|known| Some((known.0, known.1?)));
        for (name, value) in variables
            .chain([("requiressl", "PGREQUIRESSL")])
            .filter_map(|(name, known)| canonical(name, variable(known)?.into_vec()))
        {
            parameters.values.entry(name).or_insert(value);
        }
        parameters.check_support()?;
        Ok(parameters)
    }

    /// Adds the parameters of the first file that has this service.
    fn add_service(&mut self, service: &str, variable: Environment) -> Result<(), String> {
        let named = variable("PGSERVICEFILE").map(PathBuf::from);
        let own = named.clone().or_else(|| self.in_home(".pg_service.conf"));
        let folders = match variable("PGSYSCONFDIR") {
            Some(folder) => vec![PathBuf::from(folder)],
            None => SYSTEM_FOLDERS.map(PathBuf::from).to_vec(),
        };
        for file in own.into_iter().chain(folders.iter().map(|it| it.join("pg_service.conf"))) {
            match std::fs::read(&file) {
                Ok(text) if self.add_section(service, &text, &file)? => return Ok(()),
                Ok(_) => {}
                Err(error) if is_absent(&error) && named.as_ref() != Some(&file) => {}
                Err(error) => return Err(format!("cannot read {}: {error}", file.display())),
            }
        }
        Err(format!(
            "the service {service} is not defined: add it to ~/.pg_service.conf, or name its file \
             in PGSERVICEFILE"
        ))
    }

    /// Adds the lines below `[service]`. Returns whether there is such a section.
    fn add_section(&mut self, service: &str, text: &[u8], file: &Path) -> Result<bool, String> {
        let header = format!("[{service}]");
        let mut lines = (1..).zip(text.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii));
        if !lines.any(|(_, line)| line.starts_with(header.as_bytes())) {
            return Ok(false);
        }
        for (number, line) in lines.take_while(|(_, line)| !line.starts_with(b"[")) {
            if line.is_empty() || line.starts_with(b"#") {
                continue;
            }
            let pair = memchr::memchr(b'=', line).and_then(|at| {
                canonical(str::from_utf8(&line[..at]).ok()?, line[at + 1..].to_vec())
            });
            let (name, value) = pair.filter(|(name, _)| *name != "service").ok_or_else(|| {
                format!(
                    "line {number} of {} is invalid: write NAME=VALUE with a parameter of libpq \
                     other than service",
                    file.display()
                )
            })?;
            self.values.entry(name).or_insert(value);
        }
        Ok(true)
    }

    fn check_support(&self) -> Result<(), String> {
        for (name, variable, support) in KEYWORDS {
            let Some(value) = self.text(name).map(|value| value.to_lowercase()) else { continue };
            let name = variable.map_or_else(|| name.to_string(), |it| format!("{name} ({it})"));
            match support {
                Support::Refused([]) => return Err(format!("{name} is not supported: remove it")),
                Support::Refused(values) if !values.contains(&value.as_str()) => {
                    let values = values.join(" or ");
                    return Err(format!("this value of {name} is not supported: use {values}"));
                }
                Support::Ignored(values) if !values.contains(&value.as_str()) => {
                    warn_once(format!("{name} has no effect on the catalog: remove it"));
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// The value of a parameter. An empty value stands for the default.
    pub(super) fn bytes(&self, name: &str) -> Option<&[u8]> {
        self.values.get(name).map(Vec::as_slice).filter(|value| !value.is_empty())
    }

    pub(super) fn text(&self, name: &str) -> Option<String> {
        self.bytes(name).map(|value| String::from_utf8_lossy(value).into_owned())
    }

    pub(super) fn path(&self, name: &str) -> Option<PathBuf> {
        self.bytes(name).map(|value| OsStr::from_bytes(value).into())
    }

    /// A whole number. A negative one counts as zero.
    pub(super) fn number(&self, name: &str) -> Result<Option<u32>, String> {
        let parsed = self.text(name).map(|text| text.trim().parse::<i32>()).transpose();
        let number = parsed.map_err(|_| format!("{name} is invalid: give a whole number"))?;
        Ok(number.map(|number| number.max(0).unsigned_abs()))
    }

    /// What the value stands for. An empty value is invalid, so that `sslmode=$UNSET` is noticed.
    pub(super) fn choice<T: Copy>(
        &self,
        name: &str,
        choices: &[(&str, T)],
    ) -> Result<Option<T>, String> {
        let Some(value) = self.values.get(name) else { return Ok(None) };
        let found = choices.iter().find(|(known, _)| known.as_bytes().eq_ignore_ascii_case(value));
        found.map(|(_, meaning)| Some(*meaning)).ok_or_else(|| {
            let known: Vec<&str> = choices.iter().map(|(known, _)| *known).collect();
            format!("{name} is invalid: use one of {}", known.join(", "))
        })
    }

    pub(super) fn in_home(&self, file: &str) -> Option<PathBuf> {
        self.home.as_ref().map(|home| home.join(file))
    }
}

fn is_absent(error: &std::io::Error) -> bool {
    // A service of systemd may be locked out of its home folder.
    matches!(
        error.kind(),
        ErrorKind::NotFound | ErrorKind::NotADirectory | ErrorKind::PermissionDenied
    )
}
