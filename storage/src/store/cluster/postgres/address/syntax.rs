//! Splits an address into parameters. It is a URI or a string of `keyword=value` pairs
//! (<https://www.postgresql.org/docs/current/libpq-connect.html#LIBPQ-CONNSTRING>).
//!
//! A typing error can move a password into any part of the address, so no error repeats a value.

use percent_encoding::percent_decode_str;

use super::keywords::{is_known, is_secret};

const EXPECTED: &str =
    "write postgres://USER@HOST/DATABASE, or host=HOST user=USER dbname=DATABASE";

/// A parameter in an address.
pub(super) struct Pair<'a> {
    pub(super) name: String,
    pub(super) value: Vec<u8>,
    /// The value as a slice of the address, with its quotes and escapes.
    written: &'a str,
}

/// The parameters in the order of the address.
pub(super) fn split(address: &str) -> Result<Vec<Pair<'_>>, String> {
    let pairs = match address.trim().split_once("://") {
        Some((scheme, rest)) if !scheme.contains('=') => {
            if !["postgres", "postgresql"].iter().any(|it| it.eq_ignore_ascii_case(scheme)) {
                return Err(format!("it is no address of PostgreSQL: {EXPECTED}"));
            }
            split_uri(rest)?
        }
        _ => split_keywords(address.trim_start())?,
    };
    let mut follows_secret = false;
    for Pair { name, value, .. } in &pairs {
        let is_word = name.chars().all(|it| it.is_ascii_alphanumeric() || "_-".contains(it));
        if !is_known(name) {
            return Err(match (follows_secret, is_word) {
                (true, _) => "an unknown parameter follows the password: correct its name, or \
                              quote or percent-encode the password"
                    .to_owned(),
                (false, true) => format!("it has the unknown parameter {name}: remove it"),
                (false, false) => format!("it has an unknown parameter: {EXPECTED}"),
            });
        }
        if value.contains(&0) {
            return Err(format!("{name} has a zero byte: remove it"));
        }
        if !is_secret(name) && memchr::memmem::find(value, b"password=").is_some() {
            return Err(format!("the password is a part of {name}: separate the two"));
        }
        follows_secret = is_secret(name);
    }
    Ok(pairs)
}

/// The address of a catalog with `***` in place of each password. If the address is invalid, any
/// part may be a password, and `***` replaces all of it.
pub fn catalog_without_password(address: &str) -> String {
    let Ok(pairs) = split(address) else { return "***".to_owned() };
    let mut shown = address.to_owned();
    for pair in pairs.iter().rev().filter(|pair| is_secret(&pair.name)) {
        let start = pair.written.as_ptr().addr() - address.as_ptr().addr();
        shown.replace_range(start..start + pair.written.len(), "***");
    }
    shown
}

/// Splits `[user[:password]@][host][:port][,...][/dbname][?name=value[&...]]`.
fn split_uri(uri: &str) -> Result<Vec<Pair<'_>>, String> {
    let (credentials, rest) = split_credentials(uri);
    let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (authority, database) = rest.split_once('/').unwrap_or((rest, ""));
    if let Some((_, after)) = database.split_once('@')
        && (after.contains(['/', ':']) || (credentials.is_empty() && authority.contains(':')))
    {
        return Err(
            "an @ follows a /: write %2F for a / in the password, and %40 for an @ in the \
                    name of the database"
                .to_owned(),
        );
    }
    let (hosts, ports): (Vec<&str>, Vec<&str>) =
        authority.split(',').map(split_port).collect::<Result<_, _>>()?;
    let decoded = |text: &str| percent_decode_str(text).collect::<Vec<u8>>();
    let mut pairs = Vec::new();
    for (name, value, written) in [
        ("user", user, user),
        ("password", password, password),
        ("host", &hosts.join(","), authority),
        ("port", &ports.join(","), authority),
        ("dbname", database, database),
    ] {
        if !value.is_empty() {
            pairs.push(Pair { name: name.to_owned(), value: decoded(value), written });
        }
    }
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        let (name, written) =
            pair.split_once('=').ok_or("a parameter has no value: write NAME=VALUE")?;
        let name = percent_decode_str(name).decode_utf8_lossy().into_owned();
        pairs.push(match (name.as_str(), written) {
            // libpq accepts this parameter of JDBC.
            ("ssl", "true") => Pair { name: "sslmode".into(), value: "require".into(), written },
            _ => Pair { name, value: decoded(written), written },
        });
    }
    Ok(pairs)
}

/// Splits at the `@` before the hosts. A password may have `?` and `@` without an escape.
fn split_credentials(uri: &str) -> (&str, &str) {
    let before_path = uri.split('/').next().unwrap_or(uri);
    let starts_query = |(at, _): &(usize, &str)| {
        let rest = &before_path[at + 1..];
        let name = rest.split_once('=').map(|(name, _)| percent_decode_str(name));
        !rest.contains('@') || name.is_some_and(|name| is_known(&name.decode_utf8_lossy()))
    };
    let query = before_path.match_indices('?').find(starts_query);
    match before_path[..query.map_or(before_path.len(), |(at, _)| at)].rfind('@') {
        Some(at) => (&uri[..at], &uri[at + 1..]),
        None => ("", uri),
    }
}

fn split_port(host: &str) -> Result<(&str, &str), &'static str> {
    let Some(rest) = host.strip_prefix('[') else {
        return Ok(host.split_once(':').unwrap_or((host, "")));
    };
    let split = rest.split_once(']').filter(|(address, _)| !address.is_empty());
    split
        .and_then(|(address, port)| match port {
            "" => Some((address, "")),
            _ => Some((address, port.strip_prefix(':')?)),
        })
        .ok_or("an IPv6 address is invalid: write [ADDRESS] or [ADDRESS]:PORT")
}

/// Splits `name=value name = 'a value'`. A backslash escapes the next character.
fn split_keywords(mut rest: &str) -> Result<Vec<Pair<'_>>, String> {
    let mut pairs = Vec::new();
    loop {
        let (name, after) = rest
            .split_once('=')
            .filter(|(name, _)| !name.trim_end().contains(char::is_whitespace))
            .ok_or_else(|| format!("it has a word without a value: {EXPECTED}"))?;
        let after = after.trim_ascii_start();
        let is_quoted = after.starts_with('\'');
        let (mut bytes, mut value) = (after.bytes().enumerate().skip(is_quoted.into()), Vec::new());
        let end = loop {
            match bytes.next() {
                None if is_quoted => return Err("a quote is not closed: add the second '".into()),
                None => break after.len(),
                Some((at, b'\'')) if is_quoted => break at + 1,
                Some((at, byte)) if !is_quoted && byte.is_ascii_whitespace() => break at,
                Some((_, b'\\')) => value.extend(bytes.next().map(|(_, byte)| byte)),
                Some((_, byte)) => value.push(byte),
            }
        };
        pairs.push(Pair { name: name.trim_end().to_owned(), value, written: &after[..end] });
        rest = after[end..].trim_ascii_start();
        if rest.is_empty() {
            return Ok(pairs);
        }
    }
}
