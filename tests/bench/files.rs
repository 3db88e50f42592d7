//! Measures commands with `--file` on JSON lines, beside `grep -c` and `jq` on the same file.

use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use needle_test_support::text_lines::Form;

use crate::harness::{let_pass, needle, say};
use crate::server_process::commands_cpu;
use crate::table::{Table, megabytes, milliseconds};

const SMALL_BYTES: usize = 1_000_000;
/// No generated line has this word or this id. Three lines in the middle of a file have both.
const WORD: &str = "zebra";
const ID: &str = "4bf92f35-77b3-4da6-a3ce-929d0e0e4736";
/// The request with this id passes three services, so its tree depends on other requests.
const NESTED_ID: &str = "0af76519-16cd-43dd-8448-eb211c80319c";
const ERRORS_BY_JQ: &str =
    r#"reduce (inputs | select(.level == "error")) as $l ({}; .[$l.msg] += 1)"#;

/// What a command has used and printed.
struct Run {
    cpu: Duration,
    peak_bytes: u64,
    stdout: String,
}

pub(crate) fn measure(seed: u64, bytes: usize) -> Table {
    let folder = tempfile::tempdir().unwrap();
    let small = folder.path().join("small.log");
    let large = folder.path().join("large.log");
    write(&small, seed, SMALL_BYTES);
    write(&large, seed, bytes);

    let mut table = Table::default();
    let mut peak_bytes = 0;
    let mut add = |arguments: &[&str], file: &Path, expected, goal, baseline: Option<&Run>| {
        let size = megabytes(file.metadata().unwrap().len());
        let name = format!("{size}: {}", arguments.join(" ").replace(ID, "ID"));
        let name = name.replace(NESTED_ID, "ID of three services");
        say(&format!("files: {name}"));
        let own = run(needle(arguments).arg("--file").arg(file));
        if !own.stdout.contains::<&str>(expected) {
            table.complain(format!("{name} prints {:?} without {expected:?}", own.stdout));
        }
        peak_bytes = peak_bytes.max(own.peak_bytes);
        let ratio = baseline.map(|it| format!(" ({:.1} times)", own.cpu.div_duration_f64(it.cpu)));
        let figure = milliseconds(own.cpu) + &ratio.unwrap_or_default();
        table.add(&name, figure, goal, baseline.map(|it| milliseconds(it.cpu)).unwrap_or_default());
    };

    add(&["grep", "-c", WORD], &small, "3\n", "<= 0.2 s", None);
    add(&["trace", ID], &small, "3 logs", "<= 0.2 s", None);
    add(&["errors"], &small, "locked", "<= 0.2 s", None);

    // GNU grep stops at the first match if its output is /dev/null, so the output is read.
    let [word, id] =
        [WORD, ID].map(|text| run(Command::new("grep").args(["-c", text]).arg(&large)));
    add(&["grep", "-c", WORD], &large, "3\n", "<= 10 times grep", Some(&word));
    add(&["grep", "-c", ID], &large, "3\n", "<= 10 times grep", Some(&id));
    add(&["trace", ID], &large, "3 logs", "<= 10 times grep", Some(&id));

    add(&["trace", NESTED_ID], &large, "3 services", "<= 10 times grep", Some(&id));

    let has_jq = Command::new("jq").arg("--version").output().is_ok();
    let jq = has_jq.then(|| run(Command::new("jq").args(["-n", ERRORS_BY_JQ]).arg(&large)));
    add(&["errors"], &large, "locked", "<= jq", jq.as_ref());
    table.add("peak memory", megabytes(peak_bytes), "<= 500 MB", "");
    table
}

fn write(path: &Path, seed: u64, bytes: usize) {
    let mut file = BufWriter::new(File::create(path).unwrap());
    let lines = (bytes / (Form::Json.line(seed, 0).len() + 1)) as u64;
    for number in 0..lines {
        writeln!(file, "{}", Form::Json.line(seed, number)).unwrap();
        if (lines / 2..lines / 2 + 3).contains(&number) {
            let time = Form::time(number);
            let nested = serde_json::json!({"time": format!("{time:.3}"), "msg": "step",
                "service": format!("s{number}"), "request_id": NESTED_ID});
            writeln!(file, "{nested}").unwrap();
            writeln!(file, r#"{{"time":"{time:.3}","msg":"a {WORD}","request_id":"{ID}"}}"#)
                .unwrap();
        }
    }
    file.flush().unwrap();
}

fn run(command: &mut Command) -> Run {
    let before = commands_cpu();
    let child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let status = format!("/proc/{}/status", child.id());
    let waiting = std::thread::spawn(|| child.wait_with_output().unwrap());

    // The peak only rises, and a process that has ended shows none.
    let mut peak_bytes = 0;
    while !waiting.is_finished() {
        let text = std::fs::read_to_string(&status).unwrap_or_default();
        let peak = text.lines().find_map(|line| line.strip_prefix("VmHWM:")?.strip_suffix("kB"));
        peak_bytes = peak.map_or(peak_bytes, |it| 1024 * it.trim().parse::<u64>().unwrap());
        let_pass(Duration::from_millis(10));
    }
    let stdout = String::from_utf8(waiting.join().unwrap().stdout).unwrap();
    Run { cpu: commands_cpu().saturating_sub(before), peak_bytes, stdout }
}
