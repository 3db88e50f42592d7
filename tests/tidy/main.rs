//! Checks the rules for the source code of this repository. Each rule is one function that returns
//! its violations: the place, what is wrong, and what to do about it.
//!
//! Every rule also runs on small inputs that break it (`tidy/broken.rs`). Otherwise a rule that
//! finds nothing at all would pass unnoticed.
#![allow(clippy::unwrap_used)]

mod broken;
mod import_cycles;
mod markdown;
mod source;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use source::{RustFile, Text, is_test_file};

/// Which crates each crate may use: `web -> query -> sql -> storage <- ingest`. The program joins
/// them. Those that make, send or read answers also use `api`. `model`, `api`, `language` and
/// `stitch` build without the store and DataFusion.
const CRATE_DEPENDENCIES: [(&str, &[&str]); 11] = [
    ("src", &["api", "ingest", "kafka", "query", "storage", "web"]),
    ("kafka", &["ingest", "storage"]),
    ("ingest", &["api", "storage"]),
    // Each stands before the crate whose folder contains it.
    ("api", &["model"]),
    ("language", &["api", "model"]),
    ("stitch", &["api", "model"]),
    ("sql", &["api", "language", "storage"]),
    ("query", &["api", "language", "sql", "stitch", "storage"]),
    ("model", &[]),
    ("storage", &["model"]),
    ("web", &["api", "query"]),
];

/// Libraries that only one crate of the workspace may use.
const PRIVATE_LIBRARIES: [(&str, &[&str]); 2] = [
    ("storage", &["tantivy", "parquet", "rusqlite", "object_store", "tokio-postgres"]),
    ("sql", &["datafusion"]),
];

/// Libraries whose types are passed between crates. Two versions of one would not be compatible.
const ONE_VERSION: [&str; 7] =
    ["arrow", "parquet", "tonic", "prost", "axum", "hyper", "object_store"];

const FILE_CODE_LINES_MAX: usize = 800;
/// The default of Clippy's `too_many_lines`.
const FUNCTION_CODE_LINES_MAX: usize = 100;
const LINE_COLUMNS_MAX: usize = 100;

const RULES: [fn(&Repository) -> Vec<String>; 20] = [
    manifest_dependencies,
    code_dependencies,
    private_libraries,
    disk_access,
    long_files,
    long_functions,
    long_lines,
    import_cycles,
    one_version,
    machine_paths,
    workspace_lints,
    crate_readmes,
    ignored_tests,
    outside_data,
    sleeping_tests,
    unfinished_code,
    vague_names,
    missing_tests,
    markdown::broken_tables,
    markdown::dead_links,
];

/// One test, because reading the repository takes longer than all rules.
#[test]
fn the_repository_keeps_every_rule() {
    // Cargo runs tests in the folder of their package. A path that is compiled in could belong to
    // another checkout with the same target folder.
    let repository = Repository::of(source::texts(Path::new(".")));
    let violations: Vec<String> = RULES.iter().flat_map(|rule| rule(&repository)).collect();
    assert!(violations.is_empty(), "\n{}\n", violations.join("\n"));
}

fn manifest_dependencies(repository: &Repository) -> Vec<String> {
    let mut violations = Vec::new();
    for (crate_name, allowed) in CRATE_DEPENDENCIES {
        for dependency in repository.dependencies(crate_name) {
            let other = dependency.strip_prefix("needle-").unwrap_or("");
            if is_crate(other) && !allowed.contains(&other) {
                violations.push(format!(
                    "{}: depends on {dependency}: {crate_name} may only use {allowed:?}; use what \
                     those re-export, or move the code",
                    manifest_of(crate_name)
                ));
            }
        }
    }
    violations
}

fn code_dependencies(repository: &Repository) -> Vec<String> {
    let mut violations = Vec::new();
    for file in &repository.rust {
        let Some((crate_name, allowed)) = CRATE_DEPENDENCIES
            .into_iter()
            .find(|(crate_name, _)| file.path.starts_with(&folder_of(crate_name)))
        else {
            continue;
        };
        for (other, _) in CRATE_DEPENDENCIES
            .into_iter()
            .filter(|(other, _)| *other != crate_name && !allowed.contains(other))
        {
            if let Some(token) = file.names_crate(&format!("needle_{other}")) {
                violations.push(format!(
                    "{}:{}: uses needle_{other}: {crate_name} may only use {allowed:?}; use what \
                     those re-export",
                    file.path, token.line
                ));
            }
        }
    }
    violations
}

fn private_libraries(repository: &Repository) -> Vec<String> {
    let mut violations = Vec::new();
    for (owner, libraries) in PRIVATE_LIBRARIES {
        for library in libraries {
            for (crate_name, _) in
                CRATE_DEPENDENCIES.into_iter().filter(|(crate_name, _)| *crate_name != owner)
            {
                if repository.dependencies(crate_name).contains(*library) {
                    violations.push(format!(
                        "{}: depends on {library}: only {owner} may; add what you need to {owner}",
                        manifest_of(crate_name)
                    ));
                }
            }
            for file in
                repository.rust.iter().filter(|file| !file.path.starts_with(&folder_of(owner)))
            {
                if let Some(token) = file.names_crate(library) {
                    violations.push(format!(
                        "{}:{}: uses {library}: only {owner} may; add what you need to {owner}",
                        file.path, token.line
                    ));
                }
            }
        }
    }
    violations
}

fn disk_access(repository: &Repository) -> Vec<String> {
    const WRITES: [&[&str]; 5] = [
        &["fs", "rename"],
        &["fs", "write"],
        &["fs", "remove_file"],
        &["File", "create"],
        &["File", "create_new"],
    ];
    // The binary crate writes no stored data. Build scripts and examples run at build time only.
    let is_build_tool = |path: &str| path.ends_with("build.rs") || path.contains("/examples/");
    let is_exempt = |path: &str| {
        path == "storage/src/disk.rs"
            || path.starts_with("src/")
            // It writes certificates into memory for librdkafka.
            || path == "ingest/kafka/src/config.rs"
            || is_build_tool(path)
            || is_test_file(path)
    };
    let mut violations = Vec::new();
    for file in repository.rust.iter().filter(|file| !is_exempt(&file.path)) {
        for path in WRITES {
            for (_, token) in file.occurrences(path).filter(|(_, token)| !token.in_test) {
                violations.push(format!(
                    "{}:{}: calls {}: use the `Disk` of storage/src/disk.rs, so that tests can \
                     inject faults",
                    file.path,
                    token.line,
                    path.join("::")
                ));
            }
        }
    }
    violations
}

fn long_files(repository: &Repository) -> Vec<String> {
    let long = repository.rust.iter().filter(|file| file.code_lines() > FILE_CODE_LINES_MAX);
    long.map(|file| {
        let lines = file.code_lines();
        format!(
            "{}: {lines} lines of code, at most {FILE_CODE_LINES_MAX}: split it by responsibility",
            file.path
        )
    })
    .collect()
}

fn long_functions(repository: &Repository) -> Vec<String> {
    let mut violations = Vec::new();
    for file in &repository.rust {
        for function in
            file.functions.iter().filter(|function| function.code_lines > FUNCTION_CODE_LINES_MAX)
        {
            violations.push(format!(
                "{}:{}: fn {} has {} lines of code, at most {FUNCTION_CODE_LINES_MAX}: move its \
                 steps into functions",
                file.path, function.line, function.name, function.code_lines
            ));
        }
    }
    violations
}

/// Lines that do not fit into two editors side by side. Exempt are lines that cannot be wrapped:
/// tables, links and code blocks of Markdown, links in comments, and data of tests.
fn long_lines(repository: &Repository) -> Vec<String> {
    let mut violations = Vec::new();
    for text in &repository.texts {
        let is_markdown = text.path.ends_with(".md");
        if !is_markdown && !text.path.ends_with(".rs") && !text.path.ends_with(".ts") {
            continue;
        }
        let mut is_code_block = false;
        for (number, line) in (1..).zip(text.text.lines()) {
            let start = line.trim_start();
            is_code_block ^= is_markdown && start.starts_with("```");
            // The formatter wraps code.
            let is_prose = match is_markdown {
                true => !is_code_block && !start.starts_with('|'),
                false => start.starts_with("//"),
            };
            let columns = line.chars().count();
            // A directive of the linter has to stand on one line.
            let may_be_long = has_link(line, is_markdown) || line.contains("oxlint-disable");
            if columns > LINE_COLUMNS_MAX && is_prose && !may_be_long {
                violations.push(format!(
                    "{}:{number}: {columns} columns, at most {LINE_COLUMNS_MAX}: wrap the line",
                    text.path
                ));
            }
        }
    }
    violations
}

fn has_link(line: &str, is_markdown: bool) -> bool {
    let is_comment = line.trim_start().starts_with("//");
    (is_markdown && line.contains("](")) || ((is_markdown || is_comment) && line.contains("://"))
}

fn import_cycles(repository: &Repository) -> Vec<String> {
    let cycles = import_cycles::import_cycles(&repository.rust);
    cycles
        .into_iter()
        .map(|cycle| format!("{cycle}: move the shared code into a separate module"))
        .collect()
}

fn one_version(repository: &Repository) -> Vec<String> {
    let lock: toml::Table = repository.text("Cargo.lock").parse().expect("Cargo.lock is TOML");
    let mut versions: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for package in lock["package"].as_array().expect("Cargo.lock lists packages") {
        let (name, version) = (
            package["name"].as_str().expect("a name"),
            package["version"].as_str().expect("a version"),
        );
        versions.entry(name).or_default().insert(version);
    }
    let twice = ONE_VERSION.into_iter().filter_map(|name| {
        versions.get(name).filter(|found| found.len() > 1).map(|found| (name, found))
    });
    twice
        .map(|(name, found)| {
            format!(
                "Cargo.lock: {name} has the versions {found:?}: find the crates that need each \
                 with `cargo tree -i {name}`, and choose one"
            )
        })
        .collect()
}

fn machine_paths(repository: &Repository) -> Vec<String> {
    // Each text has two parts. Otherwise the rule would find this file.
    let marks: [String; 8] = [
        ["/wo", "rk/"],
        ["/ro", "ot/"],
        ["/ho", "me/"],
        ["crates", ".io"],
        ["pypi", ".org"],
        ["pythonhosted", ".org"],
        ["npmjs", ".org"],
        ["deb.debian", ".org"],
    ]
    .map(|parts| parts.concat());
    let mut violations = Vec::new();
    // Cargo writes the name of its index into the lock file itself.
    for text in repository.texts.iter().filter(|text| text.path != "Cargo.lock") {
        for (index, line) in text.text.lines().enumerate() {
            if let Some(mark) = marks.iter().find(|mark| line.contains(*mark)) {
                violations.push(format!(
                    "{}:{}: contains {mark}: use a relative path or a package name, so that a \
                     checkout works on any machine and with any mirror",
                    text.path,
                    index + 1
                ));
            }
        }
    }
    violations
}

fn workspace_lints(repository: &Repository) -> Vec<String> {
    let crates = CRATE_DEPENDENCIES.into_iter().map(|(crate_name, _)| crate_name);
    let without = crates.filter(|crate_name| {
        let lints = repository
            .manifest(crate_name)
            .get("lints")
            .and_then(|lints| lints.get("workspace"))
            .and_then(toml::Value::as_bool);
        lints != Some(true)
    });
    without
        .map(|crate_name| {
            format!("{}: add `[lints]` with `workspace = true`", manifest_of(crate_name))
        })
        .collect()
}

fn crate_readmes(repository: &Repository) -> Vec<String> {
    let pages = [
        "ingest/README.md",
        "query/README.md",
        "storage/README.md",
        "web/README.md",
        "deploy/README.md",
        "README.md",
        "docs/internals/architecture.md",
    ];
    let missing =
        pages.into_iter().filter(|page| repository.texts.iter().all(|text| text.path != *page));
    missing
        .map(|page| {
            format!("{page}: is missing: write one page about the purpose and the main types")
        })
        .collect()
}

/// An ignored test runs in `make soak` or in `make interop`. A test that only needs a program or a
/// right is not ignored, and a filter skips it where that is missing.
fn ignored_tests(repository: &Repository) -> Vec<String> {
    let needs = ["soak", "outside clients", "object stores", "public data", "a released program"];
    let is_known = |line: &str| needs.iter().any(|need| line.contains(&format!("needs {need}\"")));
    rust_lines(repository)
        .filter(|(_, line)| line.starts_with("#[ignore") && !is_known(line))
        .map(|(place, _)| {
            format!("{place}: #[ignore]: see docs/internals/testing.md#skipped-tests")
        })
        .collect()
}

fn outside_data(repository: &Repository) -> Vec<String> {
    // Each text has two parts for the same reason as in `machine_paths`.
    let marks = [["../sha", "red"], ["sha", "red/data"]].map(|parts| parts.concat());
    rust_lines(repository)
        .filter(|(_, line)| marks.iter().any(|mark| line.contains(mark)))
        .map(|(place, _)| format!("{place}: a plain clone lacks this folder: use `public_data`"))
        .collect()
}

/// Each line of Rust without its indentation, and its place.
fn rust_lines(repository: &Repository) -> impl Iterator<Item = (String, &str)> {
    repository.texts.iter().filter(|text| text.path.ends_with(".rs")).flat_map(|text| {
        let lines = (1..).zip(text.text.lines());
        lines.map(|(number, line)| (format!("{}:{number}", text.path), line.trim_start()))
    })
}

fn sleeping_tests(repository: &Repository) -> Vec<String> {
    let mut violations = Vec::new();
    for file in &repository.rust {
        for (at, token) in file
            .tokens
            .iter()
            .enumerate()
            .filter(|(_, token)| token.text == "sleep" && token.in_test)
        {
            // `poll` waits, and fails at a deadline. `let_pass` simulates latency.
            let is_allowed = file.path == "tests/support/harness.rs"
                && file
                    .function_around(at)
                    .is_some_and(|function| ["poll", "let_pass"].contains(&&*function.name));
            if !is_allowed {
                violations.push(format!(
                    "{}:{}: sleeps: poll with a deadline (`poll` of tests/support/harness.rs), or call \
                     the background work as a function",
                    file.path, token.line
                ));
            }
        }
    }
    violations
}

fn unfinished_code(repository: &Repository) -> Vec<String> {
    let mut violations = Vec::new();
    for file in &repository.rust {
        for pair in file.tokens.windows(2).filter(|pair| {
            matches!(&*pair[0].text, "todo" | "unimplemented") && pair[1].text == "!"
        }) {
            violations.push(format!(
                "{}:{}: {}!: implement it, or remove the function",
                file.path, pair[0].line, pair[0].text
            ));
        }
    }
    // Each text has two parts for the same reason as in `machine_paths`.
    let marks = [["TO", "DO"], ["FIX", "ME"], ["XX", "X:"]].map(|parts| parts.concat());
    for text in repository
        .texts
        .iter()
        .filter(|text| !text.path.ends_with(".lock") && !text.path.ends_with("-lock.json"))
    {
        for (index, line) in text.text.lines().enumerate() {
            if let Some(mark) = marks.iter().find(|mark| line.contains(*mark)) {
                violations.push(format!(
                    "{}:{}: {mark}: implement it, or document the limit where users read it",
                    text.path,
                    index + 1
                ));
            }
        }
    }
    violations
}

/// Tests that the manual names and that do not exist. It names them as `suite: the_whole_name` or
/// `module::begin_of_the_name_...`.
fn missing_tests(repository: &Repository) -> Vec<String> {
    const PAGE: &str = "docs/internals/test-coverage.md";
    let functions: BTreeSet<&str> = repository
        .rust
        .iter()
        .flat_map(|file| &file.functions)
        .map(|function| function.name.as_str())
        .collect();
    let exists = |name: &str| match name.strip_suffix("...") {
        Some(begin) => functions.range(begin..).next().is_some_and(|name| name.starts_with(begin)),
        None => functions.contains(name),
    };
    let mut violations = Vec::new();
    let pages = repository.texts.iter().filter(|text| text.path == PAGE);
    for (index, line) in pages.flat_map(|page| page.text.lines().enumerate()) {
        // Every second part is between backticks.
        for quoted in line.split('`').skip(1).step_by(2) {
            let named = quoted.split_once(": ").or_else(|| quoted.rsplit_once("::"));
            let name = named.map_or("", |(_, name)| name);
            if name.matches('_').count() > 1 && !exists(name) {
                violations.push(format!(
                    "{PAGE}:{}: there is no test {name}: use its current name",
                    index + 1
                ));
            }
        }
    }
    violations
}

fn vague_names(repository: &Repository) -> Vec<String> {
    const NAMES: [&str; 6] =
        ["utils.rs", "util.rs", "common.rs", "helpers.rs", "helper.rs", "misc.rs"];
    let mut violations = Vec::new();
    for file in &repository.rust {
        let name = file.path.rsplit('/').next().unwrap_or_default();
        if NAMES.contains(&name) {
            violations.push(format!(
                "{}: the name is too vague: name the file after its main type or task",
                file.path
            ));
        }
        let declared = file
            .tokens
            .windows(2)
            .filter(|pair| matches!(&*pair[0].text, "struct" | "enum" | "trait"));
        for pair in declared.filter(|pair| {
            ["Manager", "Helper", "Util", "Utils"]
                .iter()
                .any(|suffix| pair[1].text.ends_with(suffix))
        }) {
            violations.push(format!(
                "{}:{}: {}: the name is too vague: name the type after what it is",
                file.path, pair[1].line, pair[1].text
            ));
        }
    }
    violations
}

/// The files that the rules check.
struct Repository {
    texts: Vec<Text>,
    rust: Vec<RustFile>,
}

impl Repository {
    fn of(texts: Vec<Text>) -> Repository {
        let rust = texts.iter().filter(|text| text.path.ends_with(".rs"));
        let rust = rust.map(|text| RustFile::read(&text.path, &text.text).unwrap()).collect();
        Repository { texts, rust }
    }

    fn text(&self, path: &str) -> &str {
        let found = self.texts.iter().find(|text| text.path == path);
        &found.unwrap_or_else(|| panic!("{path} is missing from the repository")).text
    }

    fn manifest(&self, crate_name: &str) -> toml::Table {
        let path = manifest_of(crate_name);
        self.text(&path).parse().unwrap_or_else(|error| panic!("{path}: {error}"))
    }

    /// All dependencies in the manifest of a crate, also those for tests and build scripts.
    fn dependencies(&self, crate_name: &str) -> BTreeSet<String> {
        let manifest = self.manifest(crate_name);
        let tables = ["dependencies", "dev-dependencies", "build-dependencies"]
            .into_iter()
            .filter_map(|table| manifest.get(table)?.as_table());
        tables.flat_map(|table| table.keys().cloned()).collect()
    }
}

fn is_crate(name: &str) -> bool {
    CRATE_DEPENDENCIES.iter().any(|(crate_name, _)| *crate_name == name)
}

fn folder_of(crate_name: &str) -> String {
    match crate_name {
        "api" | "language" | "sql" | "stitch" => format!("query/{crate_name}/"),
        "kafka" => "ingest/kafka/".to_owned(),
        "model" => "storage/model/".to_owned(),
        _ => format!("{crate_name}/"),
    }
}

fn manifest_of(crate_name: &str) -> String {
    if crate_name == "src" { "Cargo.toml".to_owned() } else { folder_of(crate_name) + "Cargo.toml" }
}
