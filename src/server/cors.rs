//! Decides which pages of other sites may send records from a browser, and rejects all others.

use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::header::{
    ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS,
    ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE,
    ACCESS_CONTROL_REQUEST_HEADERS, ACCESS_CONTROL_REQUEST_METHOD, HeaderValue, ORIGIN, VARY,
};
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::middleware::Next;
use axum::response::Response;

use super::hosts::host_of;

/// The headers of exporters in browsers. Other headers are allowed if the preflight request names
/// them.
const ALLOWED_HEADERS: &str =
    "content-type, content-encoding, authorization, traceparent, tracestate, idempotency-key";
/// How long a browser may cache the result of a preflight request, in seconds.
const MAX_AGE_SECONDS: &str = "7200";

/// The origins whose pages may send records.
#[derive(Clone, Debug, Default)]
pub(crate) struct AllowedOrigins(Vec<HeaderValue>);

impl AllowedOrigins {
    /// Parses origins such as `https://shop.example`. Returns an error for anything else.
    pub(crate) fn new(origins: &[String]) -> Result<AllowedOrigins, String> {
        let read = |text: &String| {
            let uri: Option<Uri> = text.parse().ok();
            let is_origin = uri.is_some_and(|uri| {
                let bare = uri.path_and_query().is_none_or(|path| path.as_str() == "/")
                    && !text.ends_with('/');
                matches!(uri.scheme_str(), Some("http" | "https"))
                    && uri.host().is_some()
                    && bare
                    && !text.contains(['@', '*'])
            });
            match HeaderValue::from_str(text) {
                Ok(value) if is_origin => Ok(value),
                _ => Err(format!(
                    "cors_origins: {text:?} is not an origin: use the form https://shop.example, \
                     with a scheme and without a path or *"
                )),
            }
        };
        Ok(AllowedOrigins(origins.iter().map(read).collect::<Result<_, _>>()?))
    }

    fn allows(&self, headers: &HeaderMap) -> Option<&HeaderValue> {
        let origin = headers.get(ORIGIN)?;
        self.0.iter().find(|allowed| allowed.as_bytes().eq_ignore_ascii_case(origin.as_bytes()))
    }

    /// Returns whether a request may change something: it comes from a page of this server, from an
    /// allowed origin, or not from a page.
    pub(super) fn may_change(&self, request: &Request) -> bool {
        if matches!(*request.method(), Method::GET | Method::HEAD | Method::OPTIONS)
            && !AllowedOrigins::is_websocket(request)
        {
            return true;
        }
        let headers = request.headers();
        if self.allows(headers).is_some()
            || headers
                .get("sec-fetch-site")
                .is_some_and(|site| site == "same-origin" || site == "none")
        {
            return true;
        }
        // Browsers send the origin with every such request, as Fetch Metadata or as `Origin`.
        !headers.contains_key("sec-fetch-site")
            && headers.get(ORIGIN).is_none_or(|origin| is_own(origin, request))
    }

    /// A page of any origin can read from a WebSocket (RFC 6455, section 10.2), so such a request
    /// is treated like one that changes something.
    pub(super) fn is_websocket(request: &Request) -> bool {
        request.headers().contains_key("sec-websocket-key")
    }

    /// Returns whether a request certainly comes from a page of this server. Without a header that
    /// says so, it does not.
    pub(super) fn is_own_page(request: &Request) -> bool {
        match request.headers().get("sec-fetch-site") {
            Some(site) => site == "same-origin",
            None => request.headers().get(ORIGIN).is_some_and(|origin| is_own(origin, request)),
        }
    }
}

/// Returns whether an origin is the host that the request was sent to.
fn is_own(origin: &HeaderValue, request: &Request) -> bool {
    let host = host_of(request.uri(), request.headers());
    let origin =
        origin.to_str().ok().and_then(|origin| origin.split_once("://")).map(|(_, host)| host);
    origin.is_some()
        && origin.zip(host).is_some_and(|(origin, host)| origin.eq_ignore_ascii_case(host))
}

/// Adds CORS headers for allowed origins. Other origins get none.
///
/// Credentials are allowed because `navigator.sendBeacon`, which older exporters use, always
/// requests them (W3C, "Beacon", section 3.2). This does not expose the session cookie: it is
/// `SameSite=Strict`, and the authentication layer accepts it only from pages of this server.
pub(super) async fn share(
    State(origins): State<AllowedOrigins>,
    request: Request,
    next: Next,
) -> Response {
    let Some(origin) = origins.allows(request.headers()).cloned() else {
        return next.run(request).await;
    };
    let is_preflight = request.method() == Method::OPTIONS
        && request.headers().contains_key(ACCESS_CONTROL_REQUEST_METHOD);
    let asked = request.headers().get(ACCESS_CONTROL_REQUEST_HEADERS).cloned();
    let mut response = if is_preflight {
        let mut response = Response::new(Body::empty());
        *response.status_mut() = StatusCode::NO_CONTENT;
        let headers = response.headers_mut();
        headers.insert(ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static("POST"));
        headers.insert(ACCESS_CONTROL_ALLOW_HEADERS, allowed_headers(asked.as_ref()));
        headers.insert(ACCESS_CONTROL_MAX_AGE, HeaderValue::from_static(MAX_AGE_SECONDS));
        response
    } else {
        let mut response = next.run(request).await;
        response
            .headers_mut()
            .insert(ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static("retry-after"));
        response
    };
    response.headers_mut().insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    response
        .headers_mut()
        .insert(ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
    response.headers_mut().append(VARY, HeaderValue::from_static("origin"));
    response
}

/// Returns the headers of exporters and those that the preflight request names.
fn allowed_headers(asked: Option<&HeaderValue>) -> HeaderValue {
    let asked = asked.map_or(&[][..], HeaderValue::as_bytes);
    let all = [ALLOWED_HEADERS.as_bytes(), b", ", asked].concat();
    HeaderValue::from_bytes(&all).unwrap_or(HeaderValue::from_static(ALLOWED_HEADERS))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn post(headers: &[(&str, &str)]) -> Request {
        let request =
            Request::builder().method("POST").uri("/v1/logs").header("host", "needle.example:4318");
        headers
            .iter()
            .fold(request, |request, (name, value)| request.header(*name, *value))
            .body(Body::empty())
            .unwrap()
    }

    #[test]
    fn only_complete_origins_are_accepted() {
        assert!(
            AllowedOrigins::new(&[
                "https://shop.example".to_owned(),
                "http://localhost:3000".to_owned()
            ])
            .is_ok()
        );
        for bad in [
            "*",
            "https://*.example",
            "shop.example",
            "https://shop.example/",
            "https://shop.example/x",
            "ftp://a",
            "",
            "null",
        ] {
            assert!(
                AllowedOrigins::new(&[bad.to_owned()])
                    .is_err_and(|problem| problem.contains(&format!("{bad:?}"))),
                "{bad}"
            );
        }
    }

    #[test]
    fn pages_of_other_sites_cannot_change_anything() {
        let origins = AllowedOrigins::new(&["https://shop.example".to_owned()]).unwrap();
        for (headers, may) in [
            (&[][..], true),
            (&[("sec-fetch-site", "same-origin"), ("origin", "http://needle.example:4318")], true),
            (&[("origin", "http://needle.example:4318")], true),
            (&[("sec-fetch-site", "cross-site"), ("origin", "https://shop.example")], true),
            (&[("sec-fetch-site", "cross-site"), ("origin", "https://evil.example")], false),
            (&[("sec-fetch-site", "same-site")], false),
            (&[("origin", "https://evil.example")], false),
            (&[("origin", "http://needle.example:7117")], false),
            (&[("origin", "null")], false),
        ] {
            assert_eq!(origins.may_change(&post(headers)), may, "{headers:?}");
        }
    }

    #[test]
    fn a_cookie_is_accepted_only_from_pages_of_this_server() {
        for (headers, own) in [
            (&[][..], false),
            (&[("sec-fetch-site", "none")], false),
            (&[("sec-fetch-site", "same-origin")], true),
            (&[("origin", "http://needle.example:4318")], true),
            (&[("origin", "https://shop.example")], false),
        ] {
            assert_eq!(AllowedOrigins::is_own_page(&post(headers)), own, "{headers:?}");
        }
    }
}
