//! Tests which settings apply to `--file` and `--stdin`.

use super::{Machine, text};
use crate::harness::{run, stdout_of};

const LINES: &str = "\
{\"at\":\"2020-07-01T06:05:00Z\",\"say\":\"paid by lee@example.com\",\"txn\":\"order-4711\"}
{\"at\":\"2020-07-01T06:05:01Z\",\"say\":\"packed\",\"txn\":\"order-4711\"}
";

#[test]
fn a_settings_file_says_what_lines_mean_and_hides_none() {
    let machine = Machine::new();
    machine.write("shop.log", LINES);
    machine.write(
        "needle.toml",
        "data = '/none/data'\nretention = '1d'\nredact = ['email']\n\
         [[drop]]\nname = 'all'\nquery = 'packed'\n\
         [ingest]\nrequest_id_keys = ['txn']\nrecord_bytes_max = 1\n\
         line_formats = [{ service = 'shop', time_key = 'at', message_key = 'say' }]\n",
    );
    let export = ["export", "-q", "-o", "csv", "--fields", "time,message,request_id"];
    let export = [&export[..], &["--file", "shop.log"]].concat();
    let expected = "time,message,request_id\n\
        2020-07-01T06:05:00.000000000Z,paid by lee@example.com,order-4711\n\
        2020-07-01T06:05:01.000000000Z,packed,order-4711\n";
    let with_flag = machine.run(&[&export[..], &["--config", "needle.toml"]].concat());
    assert_eq!(stdout_of(&with_flag), expected);
    assert_eq!(
        stdout_of(&run(machine.command(&export).env("NEEDLE_CONFIG", "needle.toml"))),
        expected
    );

    machine.write("bad.toml", "[ingest]\nline_formats = [{ service = 'shop', pattern = '(' }]");
    let refused = machine.run(&[&export[..], &["--config", "bad.toml"]].concat());
    assert_eq!(refused.status.code(), Some(2), "{refused:?}");
    assert!(text(&refused.stderr).contains("bad.toml: ingest.line_formats"), "{refused:?}");
}

#[test]
fn a_flag_names_an_id_beside_the_usual_keys() {
    let machine = Machine::new();
    let lines = format!("{LINES}{{\"msg\":\"other\",\"request_id\":\"order-4712\"}}\n");
    machine.write("shop.log", &lines);
    let ids = machine.run(&["grep", "-l", "*", "--file", "shop.log", "--id-key", "txn"]);
    assert_eq!(stdout_of(&ids), "order-4711\norder-4712\n");
    let piped = machine.piped(&["grep", "-l", "--stdin", "--id-key", "txn"], lines.into_bytes());
    assert_eq!(stdout_of(&piped), "order-4711\norder-4712\n");

    let without_files = machine.run(&["trace", "order-4711", "--id-key", "txn"]);
    assert!(text(&without_files.stderr).contains("--id-key applies only to"), "{without_files:?}");
}
