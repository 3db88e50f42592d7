//! Serves the browser UI at `/`. Its files are embedded in the program. Client-side routes return
//! the page.

use std::borrow::Cow;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};

use crate::error::ApiError;

/// A file of the UI.
#[derive(Clone)]
struct Asset {
    bytes: Cow<'static, [u8]>,
    content_type: String,
    sha256: [u8; 32],
}

/// The page for all routes of the UI.
const PAGE: &str = "index.html";
/// The folder of files that have a hash of their content in the name.
const HASHED: &str = "assets/";
/// Encodings for which the build may have created compressed files, best first.
const COMPRESSED: [(&str, &str); 2] = [("br", ".br"), ("gzip", ".gz")];

/// The first parts of the other routes of the UI (`ui/src/router.tsx`).
const PAGES: [&str; 14] = [
    "", "overview", "explore", "services", "errors", "boards", "live", "sql", "alerts", "status",
    "setup", "login", "targets", "formats",
];
/// The routes of the UI whose last part is any name or id, also one like `next.js`.
const NAMED_PAGES: [&str; 4] = ["services/", "journey/", "boards/", "record/"];

/// Handles all requests without another route. Browsers reach the UI below the path `base`.
pub(crate) fn serve(base: &str, method: &Method, uri: &Uri, headers: &HeaderMap) -> Response {
    let files = |name: &str| match embedded(name) {
        Some(page) if name == PAGE && !base.is_empty() => Some(page.below(base)),
        file => file,
    };
    respond(files, method, uri.path(), headers)
}

impl Asset {
    /// The page with a path before each attribute value that begins with `/`. The scripts load
    /// further files relative to their own address.
    fn below(mut self, base: &str) -> Asset {
        let page = String::from_utf8_lossy(&self.bytes).replace("=\"/", &format!("=\"{base}/"));
        self.bytes = Cow::Owned(page.into_bytes());
        // Under another path, the page needs another entity tag.
        let mut hasher = DefaultHasher::new();
        (base, self.sha256).hash(&mut hasher);
        self.sha256[..8].copy_from_slice(&hasher.finish().to_le_bytes());
        self
    }
}

#[cfg(feature = "ui")]
fn embedded(path: &str) -> Option<Asset> {
    /// The output of `build.rs`.
    #[derive(rust_embed::RustEmbed)]
    #[folder = "ui/dist"]
    struct Files;

    let file = Files::get(path)?;
    let content_type = file.metadata.mimetype().to_owned();
    Some(Asset { bytes: file.data, content_type, sha256: file.metadata.sha256_hash() })
}

#[cfg(not(feature = "ui"))]
fn embedded(path: &str) -> Option<Asset> {
    /// The page of a program without the UI.
    const WITHOUT_UI: &str = "<!doctype html><html lang=\"en\"><meta \
        charset=\"utf-8\"><title>needle</title><h1>needle</h1><p>This program was built without \
        the browser UI (cargo feature <code>ui</code>). The API works: <a \
        href=\"/api/openapi.json\">/api/openapi.json</a> describes it.</p></html>\n";
    let page = Asset {
        bytes: Cow::Borrowed(WITHOUT_UI.as_bytes()),
        content_type: "text/html".to_owned(),
        sha256: [0; 32],
    };
    (path == PAGE).then_some(page)
}

fn respond(
    files: impl Fn(&str) -> Option<Asset>,
    method: &Method,
    path: &str,
    headers: &HeaderMap,
) -> Response {
    let unknown = || ApiError::UnknownPath { path: path.to_owned() }.into_response();
    if !matches!(*method, Method::GET | Method::HEAD) {
        return unknown();
    }
    let name = path.trim_start_matches('/');
    if !name.is_empty()
        && let Some(asset) = files(name)
    {
        return answer(&files, name, asset, headers);
    }
    let accepted = header_text(headers, &header::ACCEPT).unwrap_or("*/*");
    let is_route = PAGES.contains(&name.trim_end_matches('/'))
        || NAMED_PAGES.iter().any(|page| name.starts_with(page));
    match files(PAGE) {
        Some(page) if is_route && (accepted.contains("text/html") || accepted.contains("*/*")) => {
            answer(&files, PAGE, page, headers)
        }
        // The page tells a person what is wrong, and the status tells a health check.
        Some(page) if accepted.contains("text/html") && may_be_typed(name) => {
            let mut fresh = headers.clone();
            fresh.remove(header::IF_NONE_MATCH);
            (StatusCode::NOT_FOUND, answer(&files, PAGE, page, &fresh)).into_response()
        }
        _ => unknown(),
    }
}

/// Whether a path can be the mistyped address of a page: it is that of no API and of no file.
fn may_be_typed(name: &str) -> bool {
    let is_of_api = |part: &str| matches!(part, "api" | "v1") || part.starts_with('_');
    !name.contains('.') && !name.split('/').any(is_of_api)
}

fn answer(
    files: impl Fn(&str) -> Option<Asset>,
    name: &str,
    asset: Asset,
    headers: &HeaderMap,
) -> Response {
    // The tag is weak, because the same file can be sent compressed or uncompressed.
    let tag = format!("W/\"{}\"", hex(&asset.sha256[..16]));
    let cache =
        if name.starts_with(HASHED) { "public, max-age=31536000, immutable" } else { "no-cache" };
    let common = [
        (header::ETAG, text_value(&tag)),
        (header::CACHE_CONTROL, HeaderValue::from_static(cache)),
    ];
    if header_text(headers, &header::IF_NONE_MATCH)
        .is_some_and(|known| known.split(',').any(|known| known.trim() == tag))
    {
        return (StatusCode::NOT_MODIFIED, common).into_response();
    }
    let content_type = match asset.content_type.as_str() {
        text @ ("text/html" | "text/css" | "text/javascript" | "text/plain") => {
            text_value(&format!("{text}; charset=utf-8"))
        }
        other => text_value(other),
    };
    let typed = [(header::CONTENT_TYPE, content_type)];
    let accepted = header_text(headers, &header::ACCEPT_ENCODING).unwrap_or("");
    for (encoding, extension) in COMPRESSED {
        if accepts(accepted, encoding)
            && let Some(compressed) = files(&format!("{name}{extension}"))
        {
            let encoded = [(header::CONTENT_ENCODING, encoding), (header::VARY, "accept-encoding")];
            return (common, typed, encoded, compressed.bytes).into_response();
        }
    }
    (common, typed, asset.bytes).into_response()
}

/// Whether an `accept-encoding` header allows `encoding`.
fn accepts(header: &str, encoding: &str) -> bool {
    header.split(',').any(|entry| {
        let mut parts = entry.split(';').map(str::trim);
        let named = parts.next().is_some_and(|name| name.eq_ignore_ascii_case(encoding));
        named
            && !parts.any(|part| {
                part.strip_prefix("q=").is_some_and(|weight| weight.parse() == Ok(0.0_f32))
            })
    })
}

fn header_text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    headers.get(name).and_then(|value| value.to_str().ok())
}

fn text_value(text: &str) -> HeaderValue {
    HeaderValue::from_str(text).expect("a media type or an entity tag is visible ASCII")
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests;
