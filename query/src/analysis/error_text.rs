//! Reads what the text of an error says: its reason, and the host that a call has failed on.

use std::sync::LazyLock;

use needle_storage::model::Record;
use needle_storage::model::conventions::EXCEPTION_MESSAGE;
use regex::Regex;

use crate::response::CulpritKind;

/// A host in the error of a client. The test names the source of each form. A URL alone may be that
/// of the service itself, and `cart.go:17` is no address.
static HOST: LazyLock<Regex> = LazyLock::new(|| {
    let before_name = concat!(
        r#"(?:\b(?:tcp: lookup |ENOTFOUND |host='|server at "|server (?:on|host) '|"#,
        r#"(?:(?:Get|Post|Put|Patch|Delete|request for) "|for url:? '?)https?://(?:[^\s/]*@)?)|"#,
        r"`host=)",
    );
    let name = r"([a-z]\w*(?:[.-]\w+)*)";
    // After these, a single word may be prose.
    let before_address = r"\b(?:tcp |host=|ECONNREFUSED |ETIMEDOUT |[Cc]onnect(?:ing|ion)? to )";
    let address = r"([a-z]\w*(?:[.-]\w+)+|[a-z]\w*:\d+)";
    let status = r"\b([a-z][a-z\d-]*(?:\.[a-z][a-z\d-]*){2,}) (?:returned|responded)\D{1,20}5\d\d";
    let resolved = format!(r"(?:refused|timed out): {name}/[\d.]+:\d");
    Regex::new(&format!("{before_name}{name}|{before_address}{address}|{status}|{resolved}"))
        .expect("a constant expression")
});

/// What errors say about a call, about a peer that is gone, about a long wait, and about a limit.
const CALL_WORDS: &[&str] = &["conn", "upstream", "unavailable", "request", "call"];
const REFUSAL_WORDS: &[&str] =
    &["connection refused", "connrefused", "connection reset", "connreset", "unreachable"];
const TIMEOUT_WORDS: &[&str] = &["timeout", "timed out", "deadline"];
const LIMIT_WORDS: &[&str] = &["too many", "exhausted", "pool"];

fn mentions(lowercase: &str, words: &[&str]) -> bool {
    words.iter().any(|word| lowercase.contains(word))
}

pub(super) fn mentions_call(lowercase: &str) -> bool {
    mentions(lowercase, CALL_WORDS)
}

pub(super) fn mentions_overload(lowercase: &str) -> bool {
    mentions(lowercase, TIMEOUT_WORDS) || mentions(lowercase, LIMIT_WORDS)
}

/// The error that a structured log has beside its message, as in `"error": "disk is full"`.
pub(super) fn reason(record: &Record) -> Option<&str> {
    let Record::Log(log) = record else { return None };
    let reason = EXCEPTION_MESSAGE.value_in(&log.common.attributes)?.as_str()?;
    Some(reason).filter(|reason| log.message().is_some_and(|it| !it.contains(reason)))
}

/// The host of the failed call that the first line of a text is about, without its port.
pub(super) fn host(text: &str) -> Option<&str> {
    let found = HOST.captures(text.lines().next()?)?;
    let address = found.iter().flatten().nth(1)?;
    address.as_str().split(':').next().filter(|host| *host != "localhost")
}

/// What the name of a host says about its kind, as `orders-db` does.
pub(super) fn kind_of_host(host: &str) -> CulpritKind {
    let kind_of = |word| match word {
        "db" | "sql" | "pg" | "postgres" | "postgresql" | "mysql" | "mariadb" | "mongo"
        | "mongodb" => Some(CulpritKind::Database),
        "cache" | "redis" | "valkey" | "memcached" => Some(CulpritKind::Cache),
        "kafka" | "rabbitmq" | "nats" => Some(CulpritKind::Broker),
        _ => None,
    };
    host.split(|it: char| !it.is_alphabetic()).find_map(kind_of).unwrap_or(CulpritKind::Partner)
}

/// The words of a text that says that a call got no answer. One of them may name the callee.
pub(super) fn words_of_failed_call(text: &str) -> impl Iterator<Item = &str> {
    let lowercase = text.to_lowercase();
    let is_unanswered = mentions(&lowercase, REFUSAL_WORDS) || mentions(&lowercase, TIMEOUT_WORDS);
    let text = if is_unanswered { text } else { "" };
    text.split(|it: char| !it.is_alphanumeric() && !"-_/".contains(it)).filter(|it| !it.is_empty())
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
            // MySQL: errmsg.c. Netty: `AnnotatedConnectException`.
            ("Unknown MySQL server host 'db' (-2)", Some("db")),
            ("Can't connect to MySQL server on 'db:3306' (111)", Some("db")),
            ("Connection refused: stock/10.0.0.7:80", Some("stock")),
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
