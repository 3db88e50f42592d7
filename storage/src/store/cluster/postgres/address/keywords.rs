//! Lists the parameters of libpq 18, and what needle does with each
//! (<https://www.postgresql.org/docs/current/libpq-connect.html#LIBPQ-PARAMKEYWORDS>,
//! <https://www.postgresql.org/docs/current/libpq-envars.html>).

/// What needle does with a parameter. The lists hold the values that ask for what it does anyway.
#[derive(Clone, Copy)]
pub(super) enum Support {
    Applied,
    /// Other values get a warning.
    Ignored(&'static [&'static str]),
    /// Other values are an error: the connection would be less safe than the address demands.
    Refused(&'static [&'static str]),
}

use Support::{Applied, Ignored, Refused};

/// The name of each parameter, its environment variable, and its support.
pub(super) const KEYWORDS: &[(&str, Option<&str>, Support)] = &[
    ("host", Some("PGHOST"), Applied),
    ("hostaddr", Some("PGHOSTADDR"), Applied),
    ("port", Some("PGPORT"), Applied),
    ("dbname", Some("PGDATABASE"), Applied),
    ("user", Some("PGUSER"), Applied),
    ("password", Some("PGPASSWORD"), Applied),
    ("passfile", Some("PGPASSFILE"), Applied),
    ("service", Some("PGSERVICE"), Applied),
    ("options", Some("PGOPTIONS"), Applied),
    ("application_name", Some("PGAPPNAME"), Applied),
    ("fallback_application_name", None, Applied),
    ("channel_binding", Some("PGCHANNELBINDING"), Applied),
    ("connect_timeout", Some("PGCONNECT_TIMEOUT"), Applied),
    ("keepalives", None, Applied),
    ("keepalives_idle", None, Applied),
    ("keepalives_interval", None, Applied),
    ("keepalives_count", None, Applied),
    ("tcp_user_timeout", None, Applied),
    ("target_session_attrs", Some("PGTARGETSESSIONATTRS"), Applied),
    ("load_balance_hosts", Some("PGLOADBALANCEHOSTS"), Applied),
    ("sslmode", Some("PGSSLMODE"), Applied),
    ("sslnegotiation", Some("PGSSLNEGOTIATION"), Applied),
    ("sslrootcert", Some("PGSSLROOTCERT"), Applied),
    ("sslcert", Some("PGSSLCERT"), Applied),
    ("sslkey", Some("PGSSLKEY"), Applied),
    ("sslcrl", Some("PGSSLCRL"), Applied),
    ("sslcrldir", Some("PGSSLCRLDIR"), Applied),
    ("sslsni", Some("PGSSLSNI"), Applied),
    ("ssl_min_protocol_version", Some("PGSSLMINPROTOCOLVERSION"), Applied),
    ("ssl_max_protocol_version", Some("PGSSLMAXPROTOCOLVERSION"), Applied),
    ("sslcertmode", Some("PGSSLCERTMODE"), Refused(&["allow", "disable"])),
    ("require_auth", Some("PGREQUIREAUTH"), Refused(&[])),
    ("requirepeer", Some("PGREQUIREPEER"), Refused(&[])),
    ("gssencmode", Some("PGGSSENCMODE"), Refused(&["disable", "prefer"])),
    ("replication", None, Refused(&["0", "false", "no", "off"])),
    ("min_protocol_version", Some("PGMINPROTOCOLVERSION"), Refused(&["3.0"])),
    ("scram_client_key", None, Refused(&[])),
    ("scram_server_key", None, Refused(&[])),
    ("oauth_issuer", None, Refused(&[])),
    ("oauth_client_id", None, Refused(&[])),
    ("oauth_client_secret", None, Refused(&[])),
    ("oauth_scope", None, Refused(&[])),
    // Only an encrypted key needs it, and such a key is an error.
    ("sslpassword", None, Ignored(&[])),
    ("sslcompression", Some("PGSSLCOMPRESSION"), Ignored(&["0"])),
    ("sslkeylogfile", None, Ignored(&[])),
    ("client_encoding", Some("PGCLIENTENCODING"), Ignored(&["auto", "utf8", "utf-8"])),
    ("max_protocol_version", Some("PGMAXPROTOCOLVERSION"), Ignored(&["3.0", "3.2", "latest"])),
    ("krbsrvname", Some("PGKRBSRVNAME"), Ignored(&[])),
    ("gsslib", Some("PGGSSLIB"), Ignored(&[])),
    ("gssdelegation", Some("PGGSSDELEGATION"), Ignored(&["0"])),
];

/// The parameter that a name stands for, with the value in its terms.
pub(super) fn canonical(name: &str, value: Vec<u8>) -> Option<(&'static str, Vec<u8>)> {
    match name {
        "requiressl" if value.starts_with(b"1") => Some(("sslmode", "require".into())),
        "requiressl" => Some(("sslmode", "prefer".into())),
        // The name that tokio-postgres has for it.
        "keepalives_retries" => Some(("keepalives_count", value)),
        _ => KEYWORDS.iter().find(|known| known.0 == name).map(|known| (known.0, value)),
    }
}

pub(super) fn is_known(name: &str) -> bool {
    canonical(name, Vec::new()).is_some()
}

pub(super) fn is_secret(name: &str) -> bool {
    ["password", "sslpassword", "oauth_client_secret", "scram_client_key", "scram_server_key"]
        .contains(&name)
}
