//! Reads what the text of an error says: its reason, and the host that a call has failed on.

use std::sync::LazyLock;

use needle_storage::model::Record;
use needle_storage::model::conventions::EXCEPTION_MESSAGE;
use regex::Regex;

/// A host in the error of a client. The test names the source of each form. A URL alone may be that
/// of the service itself, and `cart.go:17` is no address.
static HOST: LazyLock<Regex> = LazyLock::new(|| {
    let before_name = concat!(
        r#"(?:\b(?:tcp: lookup |ENOTFOUND |host='|server at "|"#,
        r#"(?:(?:Get|Post|Put|Patch|Delete|request for) "|for url:? '?)https?://(?:[^\s/]*@)?)|"#,
        r"`host=)",
    );
    let name = r"([a-z]\w*(?:[.-]\w+)*)";
    // After these, a single word may be prose.
    let before_address = r"\b(?:tcp |host=|ECONNREFUSED |ETIMEDOUT |[Cc]onnect(?:ing|ion)? to )";
    let address = r"([a-z]\w*(?:[.-]\w+)+|[a-z]\w*:\d+)";
    let status = r"\b([a-z][a-z\d-]*(?:\.[a-z][a-z\d-]*){2,}) (?:returned|responded)\D{1,20}5\d\d";
    Regex::new(&format!("{before_name}{name}|{before_address}{address}|{status}"))
        .expect("a constant expression")
});

/// The error that a structured log has beside its message, as in `"error": "disk is full"`.
pub(super) fn reason(record: &Record) -> Option<&str> {
    let Record::Log(log) = record else { return None };
    let reason = EXCEPTION_MESSAGE.value_in(&log.common.attributes)?.as_str()?;
    Some(reason).filter(|reason| log.body.as_ref().is_some_and(|it| !it.text().contains(reason)))
}

/// The host of the failed call that the first line of a text is about, without its port.
pub(super) fn host(text: &str) -> Option<&str> {
    let found = HOST.captures(text.lines().next()?)?;
    let address = found.iter().flatten().nth(1)?;
    address.as_str().split(':').next().filter(|host| *host != "localhost")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_host_of_a_call_is_read() {
        for (text, expected) in [
            // Go: `Error` in net/url/url.go, and `DNSError` in net/net.go.
            ("Post \"http://app:***@stock/levels\": EOF", Some("stock")),
            ("dial tcp: lookup stock: no such host", Some("stock")),
            // pgx: `connectError` in pgconn/errors.go.
            ("failed to connect to `host=pg user=app database=shop`", Some("pg")),
            // libpq 15.
            ("connection to server at \"pg\" (10.0.0.7), port 5432 failed", Some("pg")),
            // urllib3: connectionpool.py. Requests: models.py.
            ("HTTPConnectionPool(host='stock', port=80): Read timed out.", Some("stock")),
            ("502 Server Error: Bad Gateway for url: http://stock/", Some("stock")),
            // Spring: `RestTemplate`.
            ("I/O error on GET request for \"http://stock:80/\": reset", Some("stock")),
            // Node.js: lib/internal/errors.js.
            ("getaddrinfo ENOTFOUND stock", Some("stock")),
            ("connect ECONNREFUSED 10.0.0.7:80", None),
            // Messages that applications word themselves.
            ("dial tcp stock:8080: connect: connection refused", Some("stock")),
            ("failed to connect to host=pg-main user=app", Some("pg-main")),
            ("Error 111 connecting to cache.internal:6379.", Some("cache.internal")),
            ("Post \"https://api.cards.example/pay\": EOF", Some("api.cards.example")),
            ("api.cards.example returned status 502", Some("api.cards.example")),
            ("cannot connect to database", None),
            ("cart.go:17 failed, see https://bugs.example/new", None),
            ("GET https://shop.example/cart failed", None),
        ] {
            assert_eq!(host(text), expected, "{text}");
        }
    }
}
