//! Reaches the server that runs with the checked settings, when no flag names a server.

use std::fs::File;

use jiff::Timestamp;
use needle_api::{DOCTOR_SERVICE, DeleteAnswer};
use needle_storage::folder_holder;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use super::{CheckResult, CheckStatus};
use crate::cli::arguments::ServerArguments;
use crate::cli::client::Client;
use crate::server::{NOT_OWN_USER, SPEAKS_TLS, end_of};
use crate::settings::Settings;
use crate::tokens::{GivenTokens, TokenScope};

/// Adds what the settings say about their server: its certificate, and a token of its token folder.
pub(super) fn with_credentials(given: ServerArguments, settings: &Settings) -> ServerArguments {
    let mut server = given;
    if server.ca_file.is_none() {
        server.pinned_certificate = settings.tls_cert.clone().filter(|it| File::open(it).is_ok());
    }

    // Another program may have the port of a stopped server, and must not receive the token.
    let is_identified =
        server.pinned_certificate.is_some() || folder_holder(&settings.storage.data).is_some();
    if let (None, Some(folder), true) = (&server.token, &settings.token_folder, is_identified) {
        let tokens = GivenTokens::texts(folder, TokenScope::Admin).unwrap_or_default();
        server.token = tokens.into_iter().next();
    }
    server
}

/// Reports a pinned certificate that has expired. Only this command still accepts it.
pub(super) fn expired_certificate(server: &ServerArguments) -> Option<CheckResult> {
    let file = server.pinned_certificate.as_ref()?;
    let certificate = CertificateDer::from_pem_file(file).ok()?;
    let end = end_of(&certificate).filter(|end| *end < Timestamp::now())?;
    let found = format!("{} expired at {end}", file.display());
    Some(CheckResult::new("certificate", CheckStatus::Broken, found, "renew it"))
}

/// Returns a warning if a server runs, but cannot be reached with these settings.
pub(super) fn unreachable(client: &Client, settings: &Settings) -> Option<CheckResult> {
    let url = client.url();
    let found = match client.open("/readyz", &[], &[]) {
        Ok(mut answer) => {
            let body = answer.body_mut().read_to_string().unwrap_or_default();
            if !body.starts_with(SPEAKS_TLS) {
                return None;
            }
            format!("a needle server with TLS listens at {url}, but these settings have no TLS")
        }
        Err(error) => {
            let process = folder_holder(&settings.storage.data)?;
            format!("process {process} has the data folder open, but {error:#}")
        }
    };

    let fix = match settings.tls_client_ca {
        Some(_) => "give a client certificate with --client-cert and --client-key",
        None => "give this command the flags and variables of that server, and read its log",
    };
    Some(CheckResult::new("server", CheckStatus::Warning, found, fix))
}

/// Returns whether the server requires a token, and the client has none.
pub(super) fn lacks_token(client: &Client) -> bool {
    let status = || client.open("/api/v1/status", &[], &[]);
    client.bearer().is_none() && status().is_ok_and(|answer| answer.status() == 401)
}

/// Returns whether the server has no tokens, and lets only another user delete.
pub(super) fn is_of_other_user(client: &Client) -> bool {
    let dry_run = [("id", DOCTOR_SERVICE.to_owned()), ("dry_run", true.to_string())];
    let answer = client.delete::<DeleteAnswer>("/api/v1/records", &dry_run);
    answer.is_err_and(|error| format!("{error:#}").contains(NOT_OWN_USER))
}
