//! Lines of many loggers and servers: time, level, service and text of each. A new form gets a line
//! here.

use super::check;

#[test]
fn lines_of_servers_and_databases() {
    check(&[
        (
            "2026.12.18 01:12:03.123456 [ 77 ] {6f1c2b7e-5d0a-4e55-9a54-0f1f0a3b9c11} <Error> \
                executeQuery: no table",
            "2026-12-18T01:12:03.123456Z error - no table",
        ),
        (
            "[77:88:1218/011203.123456:ERROR:gpu_init.cc(12)] not supported",
            "2026-12-18T01:12:03.123456Z error - not supported",
        ),
        (
            "[18-Dec-2026 01:12:03 Europe/Berlin] PHP Fatal error:  no cart",
            "2026-12-18T00:12:03Z fatal - no cart",
        ),
        (
            "2026-12-18T01:12:03.123Z [ERROR] agent.server: failed to join",
            "2026-12-18T01:12:03.123Z error - failed to join",
        ),
        (
            "Dec 18 01:12:03 mac shopd[77] <Error>: card declined",
            "2026-12-18T01:12:03Z error shopd card declined",
        ),
        (
            "2026-12-18T01:12:03.123+0000 E STORAGE  [thread1] no cart",
            "2026-12-18T01:12:03.123Z error - STORAGE  [thread1] no cart",
        ),
        (
            r#"{"Timestamp":"2026-12-18T01:12:03Z","Log":"{\"log\":\"01:12:03.000 ERROR no cart\\n\",\"stream\":\"stdout\",\"time\":\"2026-12-18T01:12:03Z\"}"}"#,
            "2026-12-18T01:12:03Z error - no cart",
        ),
        (
            "I261218 01:12:03.123456 77 a.go:12 up",
            "2026-12-18T01:12:03.123456Z info - 77 a.go:12 up",
        ),
        (
            "83 <163>1 2026-12-18T01:12:04Z web1 shop 9 - - gone",
            "2026-12-18T01:12:04Z error shop gone",
        ),
        (
            "<11>Dec 18 01:12:03 web1 no program here",
            "2026-12-18T01:12:03Z error - no program here",
        ),
        (
            r#"{"__REALTIME_TIMESTAMP":"1797556323000000","PRIORITY":"3","MESSAGE":[110,111]}"#,
            "2026-12-18T01:12:03Z error - no",
        ),
        ("\"2026-12-18 01:12:03\",\"ERROR\",\"no cart\"", "2026-12-18T01:12:03Z error - no cart"),
    ]);
}

#[test]
fn lines_of_java_and_of_what_runs_on_it() {
    check(&[
        (
            "2026-12-18 01:12:03,123 ERROR [org.acme.Pay] (executor-thread-1) no card",
            "2026-12-18T01:12:03.123Z error - no card",
        ),
        (
            "[12/18/26 1:12:03:123 UTC] 0000004a Pay           E PAY0001E: no card",
            "2026-12-18T01:12:03.123Z error - no card",
        ),
        (
            "2026-12-18 01:12:03.123 ERROR 1 --- [nio-8080-exec-1] \
                o.a.c.c.C.[.[.[/].[dispatcherServlet]    : no card",
            "2026-12-18T01:12:03.123Z error - no card",
        ),
        ("[01:12:03] [Server thread/WARN]: too slow", "2026-12-18T01:12:03Z warn - too slow"),
    ]);
}

#[test]
fn lines_of_scripting_languages() {
    check(&[
        (
            "2026-12-18 01:12:03,123 ERROR [shop.pay] [pay.py:40] \
                [trace_id=4bf92f3577b34da6a3ce929d0e0e4736 span_id=00f067aa0ba902b7 \
                resource.service.name=payments trace_sampled=True] - no card",
            "2026-12-18T01:12:03.123Z error payments no card",
        ),
        (
            "2026-12-18 01:12:03.123 ERROR (MainThread) [homeassistant.core] no card",
            "2026-12-18T01:12:03.123Z error - no card",
        ),
        (
            "2026-12-18T01:12:03.123Z pid=77 tid=abc class=PayJob jid=6f1c2b7e5d0a INFO: start",
            "2026-12-18T01:12:03.123Z info - start",
        ),
        (
            "2026/12/18 01:12:03 ERROR> pay.pl:40 main::charge - no card",
            "2026-12-18T01:12:03Z error - pay.pl:40 main::charge - no card",
        ),
        (
            "[2026-12-18 01:12:03.123 +0000] ERROR (shop/77 on web1): no card",
            "2026-12-18T01:12:03.123Z error shop no card",
        ),
        ("E/flutter ( 1234): no card", "- error - no card"),
    ]);
}

#[test]
fn lines_behind_the_names_of_process_managers() {
    check(&[
        ("0|shop     | 2026-12-18T01:12:03Z ERROR gone", "2026-12-18T01:12:03Z error shop gone"),
        ("01:12:03 web.1  | ERROR gone", "2026-12-18T01:12:03Z error web gone"),
        (
            "[payments-7d9f8b6c4-x2x8q app] 2026-12-18T01:12:03Z ERROR gone",
            "2026-12-18T01:12:03Z error payments gone",
        ),
        (
            "2026-12-18T01:12:03+00:00\tapp.shop\t{\"message\":\"gone\",\"level\":\"error\"}",
            "2026-12-18T01:12:03Z error - gone",
        ),
        (
            "time:2026-12-18T01:12:03+00:00\tlevel:ERROR\tmessage:gone",
            "2026-12-18T01:12:03Z error - gone",
        ),
    ]);
}

#[test]
fn levels_and_times_of_other_languages() {
    check(&[
        (
            "15-Oct-2026 18:54:42.585 严重 [main] org.shop.Cart.load 失败",
            "2026-10-15T18:54:42.585Z error - 失败",
        ),
        (
            "15-Oct-2026 18:54:42.585 GRAVE [main] org.shop.Cart.load vide",
            "2026-10-15T18:54:42.585Z error - vide",
        ),
        ("2026-10-15 18:54:42.585 UTC [7] ОШИБКА:  нет", "2026-10-15T18:54:42.585Z error - нет"),
        ("okt. 15, 2026 18:54:42 WARN traag", "2026-10-15T18:54:42Z warn - traag"),
        ("2026-10-15 18:54:42 GRAVE danger", "2026-10-15T18:54:42Z - - GRAVE danger"),
    ]);
}

#[test]
fn colours_within_json_are_removed() {
    check(&[(
        "{\"log\":\"\\u001b[31mERROR\\u001b[0m gone\\n\",\"stream\":\"stderr\",\"time\":\"2026-12-18T01:12:03Z\"}",
        "2026-12-18T01:12:03Z error - gone",
    )]);
}
