//! Makes a request that came through a reverse proxy look like a direct one.
//!
//! nginx removes the path of its `location` only if `proxy_pass` has a path, and by default it
//! replaces `Host` (ngx_http_proxy_module, `proxy_pass` and `proxy_set_header`). Both forms work.

use std::sync::Arc;

use axum::http::header::ORIGIN;
use axum::http::{HeaderValue, Request, Uri};
use url::Url;

/// The address under which people reach a listener. The default is the listener's own.
#[derive(Clone, Debug, Default)]
pub(crate) struct ExternalUrl {
    origin: Option<Arc<str>>,
    /// Without `/` at its end.
    path: Arc<str>,
}

impl ExternalUrl {
    pub(crate) fn of(url: &Url) -> ExternalUrl {
        let origin = Some(url.origin().ascii_serialization().into());
        ExternalUrl { origin, path: url.path().trim_end_matches('/').into() }
    }

    pub(super) fn origin(&self) -> Option<&str> {
        self.origin.as_deref()
    }

    /// Empty at the root of a host.
    pub(super) fn path(&self) -> &str {
        &self.path
    }

    /// Removes the path from a request, and adds this address to its extensions.
    pub(super) fn apply<B>(&self, request: &mut Request<B>) {
        let Some(origin) = &self.origin else { return };
        if let Some(uri) = self.without_path(request.uri()) {
            *request.uri_mut() = uri;
        }
        // Browsers send Fetch Metadata only to https and localhost (W3C, "Fetch Metadata Request
        // Headers", section 3). Elsewhere, the origin shows that the page is one of this server.
        if request.headers().get(ORIGIN).is_some_and(|own| own == &**origin) {
            request
                .headers_mut()
                .entry("sec-fetch-site")
                .or_insert(HeaderValue::from_static("same-origin"));
        }
        request.extensions_mut().insert(self.clone());
    }

    fn without_path(&self, uri: &Uri) -> Option<Uri> {
        let rest = uri
            .path_and_query()?
            .as_str()
            .strip_prefix(&*self.path)
            .filter(|_| !self.path.is_empty())?;
        let rest = match rest.bytes().next() {
            None | Some(b'?') => format!("/{rest}"),
            Some(b'/') => rest.to_owned(),
            Some(_) => return None,
        };
        let mut parts = uri.clone().into_parts();
        parts.path_and_query = Some(rest.parse().ok()?);
        Uri::from_parts(parts).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_whole_path_is_removed() {
        let external = ExternalUrl::of(&"https://ops.example/tools/needle/".parse().unwrap());
        for (sent, seen) in [
            ("/tools/needle/api/v1/count?q=a", "/api/v1/count?q=a"),
            ("/tools/needle?q=a", "/?q=a"),
            ("/tools/needle", "/"),
            ("/tools/needles", "/tools/needles"),
            ("/api/v1/count", "/api/v1/count"),
        ] {
            let mut request = Request::get(sent).body(()).unwrap();
            external.apply(&mut request);
            assert_eq!(request.uri(), seen);
        }
    }
}
