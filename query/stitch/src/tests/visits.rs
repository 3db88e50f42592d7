//! Tests that the lines of stock loggers are cut into one row for each call.

use crate::test_records::Shop;

use super::logs_alone::with_model;

/// `api` calls `stock`, whose lines have these times and messages. `#` stands for an id, and `~`
/// for a duration that varies by 0 to 2 ms, as the time of its line does. Each row of `stock` is
/// expected with its name, its start, its duration and its number of lines. A message after `api: `
/// is the caller's.
#[track_caller]
fn check(lines: &[(i64, &str)], expected: &[&str]) {
    let request = |number: i64| {
        let mut shop = Shop::default();
        shop.log("api", 1, "Started GET /cart");
        for (ms, message) in lines {
            let late = if message.contains('~') { number % 3 } else { 0 };
            let message = message.replace('#', &(7_000 + 13 * number).to_string());
            let message = match message.split_once('~') {
                Some((head, tail)) => {
                    let (digits, rest) = tail.split_at(2);
                    format!("{head}{}{rest}", digits.parse::<i64>().unwrap() + late)
                }
                None => message,
            };
            match message.strip_prefix("api: ") {
                Some(of_caller) => shop.log("api", ms + late, of_caller),
                None => shop.log("stock", ms + late, &message),
            };
        }
        shop.log("api", 301, "GET /cart 200 in 300ms");
        shop
    };
    let journey = &with_model(request)[30];
    let rows = journey.nodes.iter().filter(|node| &*node.service == "stock").map(|node| {
        assert_eq!(node.depth, 1, "{}", node.name);
        let start = node.start.since(journey.start) / 1_000_000 + 1;
        format!("{} {start}+{} ({})", node.label, node.duration_ns / 1_000_000, node.logs_total)
    });
    assert_eq!(Vec::from_iter(rows), expected);
}

#[test]
fn each_response_ends_a_visit() {
    check(
        &[
            (10, "looking up item #"),
            (30, "GET /items/# 200 in ~22ms"),
            (110, "looking up item #"),
            (150, "GET /items/# 200 in ~42ms"),
        ],
        &["GET /items/{id} 8+22 (2)", "GET /items/{id} 108+42 (2)"],
    );
}

#[test]
fn arrows_tell_a_start_from_an_end_also_if_visits_overlap() {
    check(
        &[
            (10, "<-- GET /items/#"),
            (12, "<-- POST /holds"),
            (32, "--> POST /holds 201 ~20ms"),
            (70, "--> GET /items/# 200 ~60ms"),
        ],
        &["GET /items/{id} 10+60 (2)", "POST /holds 12+20 (2)"],
    );
}

#[test]
fn a_response_that_two_loggers_write_is_one_visit() {
    check(
        &[
            (10, "reserving"),
            (40, "done: get /holds 200 (~31ms)"),
            (41, "10.0.0.7 \"GET /holds\" 200"),
        ],
        &["GET /holds 10+31 (3)"],
    );
}

#[test]
fn without_responses_a_visit_begins_with_its_first_statement() {
    check(
        &[
            (10, "reserving #"),
            (20, "saved"),
            (22, "api: reserved"),
            (110, "reserving #"),
            (130, "saved"),
            (132, "api: reserved"),
        ],
        &["logs only 10+10 (2)", "logs only 110+20 (2)"],
    );
}

#[test]
fn a_loop_and_the_report_of_a_call_end_no_visit() {
    check(
        &[
            (10, "Started POST /holds"),
            (15, "checked item 1"),
            (16, "checked item 2"),
            (40, "GET https://partner.example/rates 200 ~20ms"),
            (60, "POST /holds 201 ~50ms"),
        ],
        &["POST /holds 10+50 (5)"],
    );
}
