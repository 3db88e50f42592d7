//! Checks that the commands, flags and variables in `deploy/` and in the documentation exist.

use std::collections::BTreeSet;
use std::process::Command;

use crate::harness::{needle, repository, run, stdout_of};

const COMMANDS: [&str; 9] =
    ["serve", "demo", "grep", "tail", "trace", "services", "send", "completions", "token create"];

/// The pages that describe how to run the program.
const PAGES: [&str; 5] = [
    "README.md",
    "CONTRIBUTING.md",
    "deploy/README.md",
    "deploy/Dockerfile",
    "deploy/systemd/needle.service",
];

#[test]
fn every_documented_flag_exists() {
    let help: String = COMMANDS.iter().map(|command| help_of(command)).collect();
    let known = flags_in(&help);
    assert!(known.contains("--data") && known.len() > 10, "{known:?}");
    for page in PAGES {
        let text = std::fs::read_to_string(repository().join(page)).unwrap();
        let ours: String = lines_about_us(&text).collect();
        let unknown: Vec<_> = flags_in(&ours).difference(&known).cloned().collect();
        assert!(unknown.is_empty(), "{page} names flags that no command has: {unknown:?}");
    }
}

#[test]
fn every_documented_variable_exists() {
    let help: String = COMMANDS.iter().map(|command| help_of(command)).collect();
    for page in PAGES {
        let text = std::fs::read_to_string(repository().join(page)).unwrap();
        let names = text
            .split(|c: char| !(c.is_ascii_uppercase() || c == '_'))
            .filter(|word| word.starts_with("NEEDLE_"));
        for name in names {
            assert!(help.contains(name), "{page} names {name}, which no --help does");
        }
    }
}

#[test]
fn the_container_runs_without_privileges_and_its_listeners_are_explicit() {
    let file = std::fs::read_to_string(repository().join("deploy/Dockerfile")).unwrap();
    let line = |start: &str| {
        file.lines()
            .rev()
            .find(|line| line.starts_with(start))
            .unwrap_or_else(|| panic!("no {start} in the Dockerfile"))
    };
    assert!(!["USER root", "USER 0"].contains(&line("USER")));
    assert!(line("VOLUME").contains("/data"));
    line("HEALTHCHECK");
    for port in ["4317", "4318", "7117"] {
        assert!(line("EXPOSE").contains(port));
    }
    assert!(
        !file.contains("--insecure-listen"),
        "the insecure flag is set when the container is started, not in the image"
    );
}

/// `cargo install --git` installs the only package with binaries. With several, it would fail.
#[test]
fn cargo_can_install_the_program_without_a_package_name() {
    let metadata = cargo(&["metadata", "--no-deps", "--format-version", "1"]);
    let metadata: serde_json::Value = serde_json::from_str(&metadata).unwrap();
    let is_binary = |target: &serde_json::Value| target["kind"][0] == "bin";
    let has_binary =
        |package: &&serde_json::Value| package["targets"].as_array().unwrap().iter().any(is_binary);
    let packages = metadata["packages"].as_array().unwrap().iter().filter(has_binary);
    assert_eq!(
        packages.map(|package| package["name"].as_str().unwrap()).collect::<Vec<_>>(),
        ["needle"]
    );
}

#[test]
fn the_service_unit_grants_only_the_necessary_permissions() {
    let unit = std::fs::read_to_string(repository().join("deploy/systemd/needle.service")).unwrap();
    for setting in [
        "NoNewPrivileges=yes",
        "ProtectSystem=full",
        "StateDirectory=needle",
        "User=needle",
        "Restart=on-failure",
    ] {
        assert!(unit.lines().any(|line| line == setting), "{setting}");
    }
}

#[test]
fn the_licenses_name_every_library_of_the_program() {
    let notices = stdout_of(&run(&mut needle(&["licenses"])));
    let words: BTreeSet<&str> = notices.split([' ', '\n', ',']).collect();
    let crates =
        cargo(&["tree", "--prefix=none", "--package=needle", "--edges=normal,no-proc-macro"]);
    let names = crates.lines().filter_map(|line| line.split(' ').next()).chain(["react", "uplot"]);
    let missing: Vec<&str> =
        names.filter(|name| !name.starts_with("needle") && !words.contains(name)).collect();
    assert!(missing.is_empty(), "run `make docs`: the notices lack {missing:?}");
}

#[test]
fn the_version_names_the_given_commit_or_one_of_the_repository() {
    let version = stdout_of(&run(&mut needle(&["--version"])));
    let commit = version.strip_prefix(concat!("needle ", env!("CARGO_PKG_VERSION"), " ("));
    let commit = commit.and_then(|rest| rest.strip_suffix(")\n")).expect(&version);
    if let Some(given) = option_env!("NEEDLE_COMMIT").filter(|given| !given.is_empty()) {
        return assert_eq!(commit, format!("{given:.12}"));
    }
    assert_eq!(stdout_of(&run(Command::new("git").args(["cat-file", "-t", commit]))), "commit\n");
}

fn cargo(arguments: &[&str]) -> String {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    stdout_of(&run(Command::new(cargo).args(arguments).args(["--locked", "--color=never"])))
}

fn help_of(command: &str) -> String {
    let words: Vec<&str> = command.split(' ').chain(["--help"]).collect();
    stdout_of(&run(&mut needle(&words)))
}

fn flags_in(text: &str) -> BTreeSet<String> {
    let words = text.split(|c: char| !(c.is_ascii_alphanumeric() || c == '-'));
    words
        .filter(|word| {
            word.len() > 3 && word.starts_with("--") && word.as_bytes()[2].is_ascii_lowercase()
        })
        .map(str::to_owned)
        .collect()
}

/// The command lines with the program, including continuation lines after a backslash.
fn lines_about_us(text: &str) -> impl Iterator<Item = String> {
    let joined = text.replace("\\\n", " ");
    let ours = |line: &&str| {
        let called = line.split_once("needle ").map(|(_, rest)| {
            rest.split_whitespace()
                .next()
                .unwrap_or_default()
                .trim_matches(['`', '"', ','])
                .to_owned()
        });
        called.is_some_and(|command| COMMANDS.contains(&&*command))
    };
    joined
        .lines()
        .filter(ours)
        .map(|line| format!("{}\n", behind_our_name(line)))
        .collect::<Vec<_>>()
        .into_iter()
}

/// The arguments for the program, without those of a program that starts it (`cargo run --release
/// -- serve`).
fn behind_our_name(line: &str) -> &str {
    line.rsplit_once("needle ").map_or(line, |(_, rest)| rest)
}

#[test]
fn a_folder_that_kubernetes_has_made_writable_for_its_group_opens() {
    use crate::harness::{Server, run};
    let mut server = Server::start();
    let token = crate::guard::token(&server, "read", "default");
    assert_eq!(server.stop(), Some(0));
    let mut chmod = std::process::Command::new("chmod");
    assert!(run(chmod.args(["-R", "g+rwX"]).arg(server.data())).status.success());
    server.start_again();
    crate::guard::as_caller(&server, "GET", "/api/v1/count", &token).expect(200);
}
