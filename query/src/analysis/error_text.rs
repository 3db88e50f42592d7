//! Reads what the text of an error says: its reason, and the host that a call has failed on.

use std::sync::LazyLock;

use needle_storage::model::Record;
use needle_storage::model::conventions::EXCEPTION_MESSAGE;
use regex::Regex;

/// A host in the error of a client, as in the cases of the test. A URL alone may be that of the
/// service itself, and `cart.go:17` is no address.
static HOST: LazyLock<Regex> = LazyLock::new(|| {
    let before = concat!(
        r#"\b(?:tcp |host='?|ECONNREFUSED |ETIMEDOUT |[Cc]onnect(?:ing|ion)? to |server at "|"#,
        r#"(?:(?:Get|Post|Put|request for) "|for url:? '?)https?://)"#,
    );
    let host = r"([a-z]\w*(?:[.-]\w+)+|[a-z]\w*:\d+)";
    let domain = r"([a-z][a-z\d-]*(?:\.[a-z][a-z\d-]*){2,})";
    Regex::new(&format!(r"{before}{host}|\b{domain} (?:returned|responded)\D{{1,20}}5\d\d"))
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
    found.get(1).or(found.get(2))?.as_str().split(':').next().filter(|host| *host != "localhost")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_host_of_a_call_is_read() {
        for (text, expected) in [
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
