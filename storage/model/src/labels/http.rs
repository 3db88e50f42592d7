//! Labels an HTTP request by its method and its route, or by its path without ids.

use std::borrow::Cow;
use std::sync::LazyLock;

use regex::Regex;

use super::{LabelSource, Slot};

const ID: &str = "{id}";

/// A parameter of a route, as Django (`(?P<id>\d+)`, `<int:id>`), Flask, Express and Rails (`:id`)
/// write it.
static PARAMETER: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"\(\?P?<(\w+)>[^)]*\)|<(?:\w+:)?(\w+)>|(/):(\w+)").expect("a constant expression")
});

impl LabelSource<'_> {
    /// The label of a span of HTTP; none if its name is not about the request.
    pub(super) fn label_of_request(&self, name: &str) -> Option<String> {
        let method = self.text(Slot::Method)?;
        let route = self.text(Slot::Route);
        let is_generic = |word: &str| {
            word.eq_ignore_ascii_case(method) || word == "HTTP" || word.starts_with('/')
        };
        if !name.is_empty() && Some(name) != route && !name.split(' ').any(is_generic) {
            return None;
        }
        if let Some(route) = route {
            return Some(format!("{method} {}", written_route(route)));
        }
        let in_name = name.split(' ').find(|word| word.starts_with('/'));
        match in_name {
            Some(path) => Some(request_label(method, &written_route(path))),
            None => Some(request_label(method, self.path()?)),
        }
    }

    /// The label of an access line.
    pub(super) fn label_of_line(&self) -> Option<String> {
        let in_parts = self.text(Slot::Method).zip(self.text(Slot::Path));
        let (method, path) = in_parts.or_else(|| {
            let mut words = self.text(Slot::RequestLine)?.split(' ');
            words.next().zip(words.next())
        })?;
        if !method.bytes().all(|byte| byte.is_ascii_uppercase()) || !path.starts_with('/') {
            return None;
        }
        Some(match self.text(Slot::Route) {
            Some(route) => format!("{method} {}", written_route(route)),
            None => request_label(method, path),
        })
    }

    fn path(&self) -> Option<&str> {
        let of_url = || {
            let url = self.text(Slot::Url)?;
            let path = &url[origin_of(url)?.len()..];
            Some(if path.starts_with('/') { path } else { "/" })
        };
        self.text(Slot::Path).filter(|path| path.starts_with('/')).or_else(of_url)
    }
}

/// A URL up to the end of its host and port.
pub(super) fn origin_of(url: &str) -> Option<&str> {
    let (scheme, rest) = url.split_once("://")?;
    let authority = rest.find(['/', '?', '#']).unwrap_or(rest.len());
    Some(&url[..scheme.len() + "://".len() + authority])
}

/// The label of a request for a path: `GET /orders/{id}`.
pub fn request_label(method: &str, path: &str) -> String {
    format!("{method} {}", with_masked_ids(path, ID))
}

/// A route with a slash at its start, and with each parameter in braces.
fn written_route(route: &str) -> String {
    let route = route.trim_start_matches('^').trim_end_matches('$');
    let slash = if route.starts_with('/') { "" } else { "/" };
    let route = format!("{slash}{route}");
    match route.contains(['<', ':']) {
        true => PARAMETER.replace_all(&route, "${3}{${1}${2}${4}}").into_owned(),
        false => route,
    }
}

/// A path without its query, and with a mask for each segment that is an id.
pub(crate) fn with_masked_ids<'p>(path: &'p str, mask: &str) -> Cow<'p, str> {
    let is_id = |segment: &str| {
        let digits = segment.bytes().filter(u8::is_ascii_digit).count();
        let is_version = segment.starts_with('v') && digits < 4;
        let has_many = digits >= 4 || digits >= 2 && digits * 4 > segment.len();
        !is_version && (has_many || digits > 0 && digits == segment.len())
    };
    let path = path.split('?').next().unwrap_or(path);
    if !path.split('/').any(is_id) {
        return path.into();
    }
    let segments = path.split('/').map(|segment| if is_id(segment) { mask } else { segment });
    Vec::from_iter(segments).join("/").into()
}

/// Whether two labels may be those of one request; none unless both have a method and a path.
pub fn is_same_request(one: &str, other: &str) -> Option<bool> {
    let (method, path) = one.split_once(" /")?;
    let (other_method, other_path) = other.split_once(" /")?;
    let [segments, others] = [path, other_path].map(|it| it.trim_end_matches('/').split('/'));
    let fits =
        |(own, other): (&str, &str)| own == other || own.contains('{') || other.contains('{');
    let is_as_long = segments.clone().count() == others.clone().count();
    Some(method == other_method && is_as_long && segments.zip(others).all(fits))
}
