use proptest::prelude::*;

use super::*;
use crate::{CommonFields, Record, RecordsView, record_batches};

/// The kind, the name and the attributes of a span; its label; its target.
const SPANS: &str = r#"
client|SELECT|db.system=postgresql|net.peer.name=PG-main|net.peer.port=5432|db.statement=SELECT "o"."id" FROM "orders" o WHERE id = %s => SELECT orders => postgresql pg-main:5432
client|pg.query:SELECT shop|db.system.name=postgresql|db.namespace=shop|db.query.text=select 1 => SELECT => postgresql shop
internal|query|db.system=mysql|db.query.summary=SELECT a b|db.query.text=SELECT 1 => SELECT a b => mysql
client|find|db.system=mongodb|db.operation=find|db.mongodb.collection=users|db.statement={"a":1} => find users => mongodb
client|search|db.system=elasticsearch|db.statement={"a":1}|url.full=https://ann:secret@es:9200/a => search => elasticsearch es:9200
client|SET|db.system=redis|db.statement=SET ? ?|server.address=::1|server.port=6379 => SET => redis [::1]:6379
client|LLEN LLEN|db.system=redis|db.statement=llen ?\nLLEN ?\nHSET ? => LLEN HSET => redis
client|GET|http.method=GET|http.url=http://localhost:3000/products/14?currency=USD => GET /products/{id} => localhost:3000
client|HTTP POST|http.request.method=POST|url.full=https://pay.example?a=/b|server.port=443 => POST / => pay.example
client|GET|http.request.method=GET|url.template=/users/{name}|url.path=/users/ann|peer.service=Users => GET /users/{name} => users
client|GET /users/:name|http.method=GET|http.target=/users/ann|net.peer.ip=10.0.0.7 => GET /users/{name} => 10.0.0.7
client|shop.Cart/Add|http.method=POST|rpc.service=shop.Cart => shop.Cart/Add => shop.Cart
server|GET products/<int:id>/|http.method=GET|http.route=products/<int:id>/|http.host=a:1 => GET /products/{id}/ => -
server|^a/(?P<slug>[^/]+)$|http.method=PUT|http.route=^a/(?P<slug>[^/]+)$ => PUT /a/{slug} => -
server|checkout|http.method=GET|http.route=/cart => checkout => -
internal|GET /a http send|http.method=GET|http.route=/a => GET /a http send => -
producer|send|messaging.system=kafka|messaging.destination.name=Orders|server.address=b => send Orders => kafka Orders
producer|apply_async/mail|messaging.destination=celery => apply_async/mail => celery
consumer|process|messaging.system=kafka|messaging.destination.name=orders => process orders => -
client|chat|gen_ai.system=OpenAI|gen_ai.request.model=gpt-4o|server.address=api.example => chat gpt-4o => openai api.example
client|chat gpt-4o|gen_ai.provider.name=openai|gen_ai.request.model=gpt-4o => chat gpt-4o => openai
client|load => load => -
"#;

fn span(text: &str) -> Span {
    let mut parts = text.split('|');
    let kind = parts.next().unwrap();
    let kind = (0..6).map(SpanKind).find(|it| it.name() == kind).unwrap();
    let name = parts.next().unwrap().to_owned();
    let attribute = |pair: &str| {
        let (key, value) = pair.split_once('=').unwrap();
        let text = || Value::String(value.replace("\\n", "\n"));
        (key.to_owned(), value.parse().map_or_else(|_| text(), Value::Int))
    };
    let attributes = parts.map(attribute).collect();
    Span {
        kind,
        name,
        common: CommonFields { attributes, ..Default::default() },
        ..Span::default()
    }
}

#[test]
fn a_span_has_the_same_label_and_target_as_a_record_and_as_a_row() {
    for case in SPANS.trim().lines() {
        let [text, label, target] = Vec::from_iter(case.split(" => "))[..] else {
            panic!("{case}")
        };
        let span = span(text);
        let source = LabelSource::of_span(&span);
        assert_eq!(source.label().unwrap(), label, "{case}");
        assert_eq!(source.get(Derived::Target).as_deref().unwrap_or("-"), target, "{case}");
        assert_eq!(source.for_target().target(), source.target(), "{case}");
        for (signal, batch) in record_batches(&[Record::Span(Box::new(span.clone()))]) {
            let view = RecordsView::new(signal, &batch);
            assert_eq!(LabelSourceReader::new(&view).get(0), source, "{case}");
        }
    }
}

#[test]
fn only_an_access_line_among_logs_has_a_label() {
    for (attributes, label) in [
        ("method=GET|path=/quote/4/?a=1", Some("GET /quote/{id}/")),
        ("request=POST /v2/cart HTTP/1.1", Some("POST /v2/cart")),
        ("method=GET|url=https://a.example/b", None),
        ("method=card|path=/tmp/1", None),
        ("db.system=mysql|db.statement=SELECT 1", None),
    ] {
        let attributes = span(&format!("client||{attributes}")).common.attributes;
        let source = LabelSource::of_log(&attributes);
        assert_eq!(source.label().as_deref(), label);
        assert_eq!((source.target(), source.statement_pattern()), (None, None));
    }
}

#[test]
fn the_summary_of_a_statement_is_its_verb_and_its_first_table() {
    for (statement, summary) in [
        ("/* from a */ select extract(year from t) from `shop`.`orders`", "SELECT shop.orders"),
        ("SELECT (SELECT 1 FROM a), 'x FROM y' FROM b JOIN c", "SELECT b"),
        ("SELECT count(*) FROM (SELECT id FROM [dbo].[Items]) s", "SELECT dbo.Items"),
        ("WITH n AS (SELECT 1 FROM a) UPDATE ONLY b SET c = 1", "UPDATE b"),
        ("(SELECT 1 FROM a) UNION (SELECT 2 FROM b)", "SELECT a"),
        ("INSERT IGNORE INTO größen(a) VALUES (1)", "INSERT größen"),
        ("-- old\nDELETE FROM a WHERE b = 'it''s", "DELETE a"),
        ("SELECT set_config('TimeZone', %s, false)", "SELECT set_config"),
        ("{call pay(?)}", "CALL pay"),
        ("CREATE TABLE IF NOT EXISTS a (b int)", "CREATE a"),
        ("SAVEPOINT \"s1_x2\"", "SAVEPOINT"),
    ] {
        assert_eq!(sql::summary(statement).as_deref(), Some(summary), "{statement}");
    }
    assert_eq!(sql::summary("MATCH (n) RETURN n"), None);
}

#[test]
fn statements_that_differ_only_in_values_have_one_pattern() {
    let pattern = "INSERT INTO t2 (a, b) VALUES (?) RETURNING a::text";
    for values in ["(1, 'x\\'y')", "( $1,$2 ), ($3,$4)", "(%(a)s, :b) /* id=7 */", "(@p0, 2.5e3)"] {
        let statement = format!(" INSERT INTO t2 (a,b)\n  VALUES {values} RETURNING a::text");
        assert_eq!(sql::pattern(&statement).as_deref(), Some(pattern), "{statement}");
    }
    assert_eq!(sql::pattern("SAVEPOINT s1"), None);
    assert!(sql::pattern(&format!("SELECT {}", "é + ".repeat(9_000))).unwrap().ends_with('…'));
}

#[test]
fn a_parameter_of_a_route_fits_any_segment() {
    for (one, other, expected) in [
        ("GET /users/{name}/", "GET /users/ann", Some(true)),
        ("GET /users/{name}", "PUT /users/ann", Some(false)),
        ("GET /users/{name}", "GET /users/ann/cart", Some(false)),
        ("POST /v1/chat", "POST /reviews/{id}", Some(false)),
        ("POST", "POST /reviews", None),
    ] {
        assert_eq!(is_same_request(one, other), expected, "{one} and {other}");
    }
}

proptest! {
    #[test]
    fn any_text_behind_a_verb_has_a_summary_and_a_pattern(
        rest in r#"([-/*'"`\[\]()%$:@?\\., \néa1]|FROM| FROM \()*"#,
    ) {
        let statement = format!("SELECT {rest}");
        prop_assert!(sql::summary(&statement).unwrap().starts_with("SELECT"));
        prop_assert!(sql::pattern(&statement).unwrap().starts_with("SELECT"));
    }
}
