//! Reads and sets the cookies of this server.

use axum::http::header::{COOKIE, ORIGIN};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cookie::time::Duration;
use cookie::{Cookie, SameSite};

use super::external_url::ExternalUrl;

const SESSION: &str = "needle_session";
/// Why the last sign-in by OIDC has failed.
pub(super) const PROBLEM: &str = "needle_problem";
/// Browsers take a cookie with this prefix only from this host, over TLS, and for the path `/`
/// (RFC 6265bis, section 4.1.3.2).
const HOST_PREFIX: &str = "__Host-";

/// The cookies for one browser. Other programs below the same host name do not get them.
pub(super) struct Cookies {
    path: String,
    has_tls: bool,
    /// A proxy may end TLS.
    is_secure: bool,
}

impl Cookies {
    pub(super) fn of(request: &Parts, has_tls: bool) -> Cookies {
        let external = request.extensions.get::<ExternalUrl>();
        // A redirect has no origin.
        let origin = request.headers.get(ORIGIN).and_then(|origin| origin.to_str().ok());
        let origin = origin.or_else(|| external?.origin());
        let is_secure = has_tls || origin.is_some_and(|origin| origin.starts_with("https:"));
        Cookies { path: format!("{}/", external.map_or("", ExternalUrl::path)), has_tls, is_secure }
    }

    fn name(&self, name: &str, may_have_prefix: bool) -> String {
        format!("{}{name}", if may_have_prefix && self.path == "/" { HOST_PREFIX } else { "" })
    }

    /// The `Set-Cookie` header of a session.
    pub(super) fn set_session(&self, value: &str, seconds: u64) -> HeaderValue {
        self.set(&self.name(SESSION, self.has_tls), value, SameSite::Strict, seconds)
    }

    /// The header for any text. The browser also sends it when it comes back from another site.
    pub(super) fn set_text(&self, name: &str, text: &str, seconds: u64) -> HeaderValue {
        self.set(
            &self.name(name, self.is_secure),
            &URL_SAFE_NO_PAD.encode(text),
            SameSite::Lax,
            seconds,
        )
    }

    pub(super) fn text(&self, headers: &HeaderMap, name: &str) -> Option<String> {
        let name = self.name(name, self.is_secure);
        String::from_utf8(URL_SAFE_NO_PAD.decode(find(headers, |it| it == name)?).ok()?).ok()
    }

    fn set(&self, name: &str, value: &str, sites: SameSite, seconds: u64) -> HeaderValue {
        let cookie = Cookie::build((name, value))
            .path(&self.path)
            .http_only(true)
            .same_site(sites)
            .secure(self.is_secure)
            .max_age(Duration::seconds(i64::try_from(seconds).unwrap_or(i64::MAX)));
        let header = HeaderValue::from_str(&cookie.to_string());
        header.expect("base64url and the path of a URL are visible ASCII")
    }
}

/// The session cookie of a request.
pub(super) fn session_cookie(headers: &HeaderMap) -> Option<&str> {
    find(headers, |name| name.strip_prefix(HOST_PREFIX).unwrap_or(name) == SESSION)
}

fn find(headers: &HeaderMap, is_wanted: impl Fn(&str) -> bool) -> Option<&str> {
    // Another program of the same host may have set a cookie that is not ASCII.
    let lines = headers.get_all(COOKIE).iter().flat_map(|line| str::from_utf8(line.as_bytes()));
    lines.flat_map(Cookie::split_parse).flatten().find(|it| is_wanted(it.name()))?.value_raw()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_session_is_found_beside_a_cookie_that_is_not_ascii() {
        let line = HeaderValue::from_bytes("city=Zürich; needle_session=abc".as_bytes()).unwrap();
        assert_eq!(session_cookie(&HeaderMap::from_iter([(COOKIE, line)])), Some("abc"));
    }
}
