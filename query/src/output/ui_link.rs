//! Writes the addresses of pages of the UI, relative to the server. `web/ui/src/router.tsx` reads
//! them.

use needle_storage::model::UnixNanos;
use url::form_urlencoded;

use super::plain_text::time_text;

/// A page for a query and a time range. Without an end, the range follows the clock.
pub fn page_link(
    page: &str,
    query: &str,
    start: Option<UnixNanos>,
    end: Option<UnixNanos>,
) -> String {
    let (path, fixed) = page.split_once('?').unwrap_or((page, ""));
    let mut parameters = form_urlencoded::Serializer::new(fixed.to_owned());
    parameters.extend_pairs((!query.is_empty()).then_some(("q", query)));
    parameters.append_pair("from", &start.map_or_else(|| "all".to_owned(), time_text));
    parameters.extend_pairs(end.map(|end| ("to", time_text(end))));
    format!("{path}?{}", parameters.finish())
}

/// The page of a journey.
pub fn journey_link(id: &str) -> String {
    format!("/journey/{}", encoded(id))
}

/// A text as a segment of a path, or as the value of a parameter.
pub fn encoded(text: &str) -> String {
    // Only a query string reads `+` as a blank. The encoder writes a plus sign as `%2B`.
    form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>().replace('+', "%20")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_keeps_any_text() {
        assert_eq!(
            page_link("/explore?view=records", "a&b=\"c d\"", Some(UnixNanos(0)), None),
            "/explore?view=records&q=a%26b%3D%22c+d%22&from=1970-01-01T00%3A00%3A00.000Z"
        );
        assert_eq!(page_link("/overview", "", None, None), "/overview?from=all");
        assert_eq!(journey_link("a b+c/d"), "/journey/a%20b%2Bc%2Fd");
    }
}
