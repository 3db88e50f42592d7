//! Runs each rule on a small repository that breaks it, and on one that almost does.

use crate::source::{RustFile, Text};
use crate::*;

const CLEAN: &str = "[lints]\nworkspace = true\n";

/// A repository of empty crates, plus `files`.
fn repository(files: &[(&str, &str)]) -> Repository {
    let manifests = [
        "Cargo.toml",
        "ingest/Cargo.toml",
        "ingest/kafka/Cargo.toml",
        "query/Cargo.toml",
        "query/api/Cargo.toml",
        "query/language/Cargo.toml",
        "query/sql/Cargo.toml",
        "query/stitch/Cargo.toml",
        "storage/model/Cargo.toml",
        "storage/Cargo.toml",
        "web/Cargo.toml",
    ]
    .map(|path| (path, CLEAN));
    let rest = manifests.iter().filter(|(path, _)| files.iter().all(|(other, _)| other != path));
    Repository::of(
        files
            .iter()
            .chain(rest)
            .map(|(path, text)| Text { path: (*path).to_owned(), text: (*text).to_owned() })
            .collect(),
    )
}

/// Checks that `rule` returns exactly the violations that start with `expected`.
fn assert_violations(
    rule: fn(&Repository) -> Vec<String>,
    files: &[(&str, &str)],
    expected: &[&str],
) {
    let violations = rule(&repository(files));
    let is_expected = violations.len() == expected.len()
        && violations.iter().zip(expected).all(|(violation, start)| violation.starts_with(start));
    assert!(is_expected, "expected {expected:?}, got {violations:?}");
}

#[test]
fn a_forbidden_dependency_is_found() {
    assert_violations(
        manifest_dependencies,
        &[("ingest/Cargo.toml", "[dependencies]\nneedle-query.workspace = true\n")],
        &["ingest/Cargo.toml: depends on needle-query"],
    );
    assert_violations(
        manifest_dependencies,
        &[("Cargo.toml", "[dev-dependencies]\nneedle-sql.workspace = true\n")],
        &["Cargo.toml: depends on needle-sql"],
    );
    assert_violations(
        manifest_dependencies,
        &[("web/Cargo.toml", "[dependencies]\nneedle-query.workspace = true\n")],
        &[],
    );
}

#[test]
fn a_forbidden_use_is_found() {
    assert_violations(
        code_dependencies,
        &[("web/src/a.rs", "\nuse needle_storage::Store;")],
        &["web/src/a.rs:2: uses needle_storage"],
    );
    assert_violations(
        code_dependencies,
        &[("src/a.rs", "fn f() { x!(needle_sql::f()) }")],
        &["src/a.rs:1: uses needle_sql"],
    );
    assert_violations(
        code_dependencies,
        &[(
            "src/a.rs",
            "use needle_query::QueryEngine; // not needle_sql::QueryEngine\n\
             const A: &str = \"use needle_sql::A\";",
        )],
        &[],
    );
}

#[test]
fn a_library_outside_its_crate_is_found() {
    assert_violations(
        private_libraries,
        &[("query/Cargo.toml", "[dependencies]\ntantivy = \"1\"\n")],
        &["query/Cargo.toml: depends on tantivy"],
    );
    assert_violations(
        private_libraries,
        &[("query/src/a.rs", "fn f() -> ::parquet::Thing { g() }")],
        &["query/src/a.rs:1: uses parquet"],
    );
    assert_violations(
        private_libraries,
        &[
            ("query/src/a.rs", "fn f(parquet: u8) { a::parquet::b(parquet) }"),
            ("storage/src/a.rs", "use parquet::A;"),
        ],
        &[],
    );
}

#[test]
fn a_write_that_bypasses_the_disk_module_is_found() {
    assert_violations(
        disk_access,
        &[("storage/src/wal.rs", "fn f() { std::fs::rename(a, b) }")],
        &["storage/src/wal.rs:1: calls fs::rename"],
    );
    assert_violations(
        disk_access,
        &[("web/src/a.rs", "use std::fs::File;\nfn f() { File::create(a) }")],
        &["web/src/a.rs:2: calls File::create"],
    );
    let allowed = "fn f() { fs::rename(a, b) }";
    assert_violations(
        disk_access,
        &[
            ("storage/src/disk.rs", allowed),
            ("web/build.rs", allowed),
            ("query/src/a/tests.rs", allowed),
        ],
        &[],
    );
    assert_violations(
        disk_access,
        &[("query/src/a.rs", "#[cfg(test)]\nmod tests { fn f() { std::fs::write(a, b) } }")],
        &[],
    );
}

#[test]
fn a_long_file_is_found_but_not_for_its_tests_and_comments() {
    let statements = "const A: u8 = 1;\n".repeat(FILE_CODE_LINES_MAX + 1);
    assert_violations(
        long_files,
        &[("query/src/a.rs", &statements)],
        &["query/src/a.rs: 801 lines"],
    );
    let tested = format!(
        "{}#[cfg(test)]\nmod tests {{\n{statements}}}\n",
        "const A: u8 = 1;\n// why\n/// what\n".repeat(FILE_CODE_LINES_MAX - 1)
    );
    assert_violations(long_files, &[("query/src/a.rs", &tested)], &[]);
    assert_violations(
        long_files,
        &[("tests/e2e/a.rs", &statements)],
        &["tests/e2e/a.rs: 801 lines"],
    );
}

#[test]
fn a_long_function_is_found() {
    let function = |lines: usize| {
        format!(
            "impl A {{\n    fn long() {{\n{}    }}\n}}\n",
            "        call();\n        // why\n\n".repeat(lines - 2)
        )
    };
    assert_violations(
        long_functions,
        &[("query/src/a.rs", &function(FUNCTION_CODE_LINES_MAX + 1))],
        &["query/src/a.rs:2: fn long has 101 lines"],
    );
    assert_violations(
        long_functions,
        &[("query/src/a.rs", &function(FUNCTION_CODE_LINES_MAX))],
        &[],
    );
}

#[test]
fn a_long_line_is_found() {
    let long = "word ".repeat(21);
    let check = |path: &str, text: String, expected: &[&str]| {
        assert_violations(long_lines, &[(path, &text)], expected);
    };
    check("query/src/a.rs", format!("\n// {long}"), &["query/src/a.rs:2: 108 columns"]);
    check("query/src/a.rs", format!("const A: &str = \"{long}\";"), &[]);
    check("web/ui/src/a.ts", format!("// {long}"), &["web/ui/src/a.ts:1"]);
    check("a.md", format!("```\n{long}\n```\n{long}"), &["a.md:4"]);

    check("a.md", format!("| {long} |\n[a](b) {long}"), &[]);
    check("a.md", "é".repeat(LINE_COLUMNS_MAX), &[]);
    check("query/src/a.rs", format!("// https://example.com {long}"), &[]);
}

#[test]
fn an_import_cycle_is_found() {
    let cycle = [
        ("storage/src/a.rs", "use crate::b::{B, Other};"),
        ("storage/src/b/mod.rs", "mod inner;"),
        ("storage/src/b/inner.rs", "fn f() { crate::c::g() }"),
        ("storage/src/c.rs", "use super::{a::A, d};"),
        ("storage/src/d.rs", ""),
    ];
    assert_violations(
        import_cycles,
        &cycle,
        &["storage/src: a imports b in storage/src/a.rs, b imports c in storage/src/b/inner.rs, \
             c imports a"],
    );
    assert_violations(
        import_cycles,
        &[
            ("web/src/x/mod.rs", "mod a;"),
            ("web/src/x/a.rs", "use super::b::B;"),
            ("web/src/x/b.rs", "use crate::x::a::A;"),
        ],
        &["web/src/x: a imports b"],
    );
    assert_violations(
        import_cycles,
        &[("web/src/a/mod.rs", "use crate::b::B;"), ("web/src/b/mod.rs", "use super::a::A;")],
        &["web/src: a imports b in web/src/a/mod.rs, b imports a in web/src/b/mod.rs"],
    );
}

#[test]
fn imports_of_submodules_and_of_tests_are_no_cycle() {
    let allowed = [
        ("storage/src/lib.rs", "pub use a::A;"),
        (
            "storage/src/a.rs",
            "use crate::b::B; use crate::C;\n#[cfg(test)]\nmod tests { use crate::d::D; }",
        ),
        ("storage/src/b.rs", "use crate::d::D; // use crate::a::A;"),
        ("storage/src/d.rs", "use std::fmt;"),
        ("storage/src/d/tests.rs", "use crate::a::A;"),
        ("storage/src/e/mod.rs", "use crate::a::A; use crate::e::f::F; mod f;"),
        ("storage/src/e/f.rs", "use super::E;"),
    ];
    assert_violations(import_cycles, &allowed, &[]);
}

#[test]
fn a_second_version_is_found() {
    let package = |name: &str, version: &str| {
        format!("[[package]]\nname = \"{name}\"\nversion = \"{version}\"\n")
    };
    assert_violations(
        one_version,
        &[("Cargo.lock", &(package("arrow", "1.0.0") + &package("arrow", "2.0.0")))],
        &["Cargo.lock: arrow has the versions"],
    );
    assert_violations(
        one_version,
        &[(
            "Cargo.lock",
            &(package("arrow", "1.0.0") + &package("syn", "1.0.0") + &package("syn", "2.0.0")),
        )],
        &[],
    );
}

#[test]
fn a_machine_path_is_found() {
    let path = ["see /ho", "me/someone/needle"].concat();
    assert_violations(
        machine_paths,
        &[("README.md", &format!("ok\n{path}\n"))],
        &["README.md:2: contains"],
    );
    let host = ["https://registry.npmjs", ".org/x"].concat();
    assert_violations(
        machine_paths,
        &[("web/ui/package-lock.json", &host), ("Cargo.lock", &["crates", ".io-index"].concat())],
        &["web/ui/package-lock.json:1"],
    );
    assert_violations(
        machine_paths,
        &[("README.md", "the homepage, the framework/parts, the roots")],
        &[],
    );
}

#[test]
fn a_crate_without_lints_is_found() {
    assert_violations(
        workspace_lints,
        &[("web/Cargo.toml", "[package]\nname = \"a\"\n")],
        &["web/Cargo.toml: add `[lints]`"],
    );
}

#[test]
fn a_crate_without_a_readme_is_found() {
    let others = [
        "ingest/README.md",
        "query/README.md",
        "storage/README.md",
        "deploy/README.md",
        "README.md",
        "docs/internals/architecture.md",
    ]
    .map(|path| (path, ""));
    assert_violations(crate_readmes, &others, &["web/README.md: is missing"]);
}

#[test]
fn an_ignored_test_is_found() {
    assert_violations(
        ignored_tests,
        &[("query/src/a.rs", "#[test]\n#[ignore = \"slow\"]\nfn f() {}")],
        &["query/src/a.rs:2: #[ignore]"],
    );
    assert_violations(ignored_tests, &[("query/src/a.rs", "#[test]\nfn f() { ignore() }")], &[]);
    let with_need = "#[test]\n#[ignore = \"needs soak\"]\nfn f() {}";
    assert_violations(ignored_tests, &[("query/src/a.rs", with_need)], &[]);
}

#[test]
fn a_path_to_outside_data_is_found() {
    let reads = concat!("fn f() { read(\"../../sha", "red/a\") }");
    assert_violations(outside_data, &[("query/src/a.rs", reads)], &["query/src/a.rs:1: a plain"]);
    assert_violations(outside_data, &[("query/src/a.rs", "fn f() { public_data(a) }")], &[]);
}

#[test]
fn a_sleeping_test_is_found() {
    assert_violations(
        sleeping_tests,
        &[("tests/e2e/a.rs", "fn f() { std::thread::sleep(a) }")],
        &["tests/e2e/a.rs:1: sleeps"],
    );
    assert_violations(
        sleeping_tests,
        &[("tests/support/harness.rs", "fn f() { sleep(a) }\nfn poll() { sleep(a) }")],
        &["tests/support/harness.rs:1: sleeps"],
    );
    assert_violations(
        sleeping_tests,
        &[(
            "query/src/a.rs",
            "fn f() { sleep(a) }\n#[cfg(test)]\nmod tests { fn g() { sleep(a) } }",
        )],
        &["query/src/a.rs:3: sleeps"],
    );
    assert_violations(
        sleeping_tests,
        &[("query/src/a.rs", "#[test]\nfn g() { sleep(a) }\nfn f() { sleep(a) }")],
        &["query/src/a.rs:2: sleeps"],
    );
}

#[test]
fn unfinished_code_is_found() {
    assert_violations(
        unfinished_code,
        &[("query/src/a.rs", "fn f() { todo!() }")],
        &["query/src/a.rs:1: todo!"],
    );
    assert_violations(
        unfinished_code,
        &[("docs.md", &["a\n// TO", "DO later"].concat())],
        &["docs.md:2:"],
    );
    assert_violations(unfinished_code, &[("query/src/a.rs", "fn todo() {}")], &[]);
}

#[test]
fn a_vague_name_is_found() {
    assert_violations(
        vague_names,
        &[("query/src/utils.rs", "")],
        &["query/src/utils.rs: the name is too vague"],
    );
    assert_violations(
        vague_names,
        &[("query/src/a.rs", "struct ShardManager;")],
        &["query/src/a.rs:1: ShardManager"],
    );
}

#[test]
fn a_file_is_read_as_tokens() {
    let file = RustFile::read(
        "a.rs",
        "/// Doc `use tantivy::A`.\nfn f() -> &'static str {\n    \"}\" // }\n}\nfn g() {}\n",
    )
    .unwrap();
    let functions: Vec<_> = file
        .functions
        .iter()
        .map(|function| (&*function.name, function.line, function.code_lines))
        .collect();
    assert_eq!(functions, [("f", 2, 3), ("g", 5, 1)]);
    assert!(file.names_crate("tantivy").is_none());
    assert!(RustFile::read("a.rs", "fn f( {").is_err());
}

#[test]
fn a_documented_test_that_does_not_exist_is_found() {
    const PAGE: &str = "docs/internals/test-coverage.md";
    let tests = ("storage/src/a.rs", "fn a_full_disk_is_reported() {}");
    assert_violations(
        missing_tests,
        &[tests, (PAGE, "\n`store: a_full_disk_is_seen`, `a::a_broken_disk_...`")],
        &[
            "docs/internals/test-coverage.md:2: there is no test a_full_disk_is_seen",
            "docs/internals/test-coverage.md:2: there is no test a_broken_disk_...",
        ],
    );
    let named = "`store: a_full_disk_is_reported`, `a::a_full_disk_...`, `make test`, `a: b`";
    assert_violations(missing_tests, &[tests, (PAGE, named)], &[]);
}

#[test]
fn a_broken_table_is_found() {
    let check = |rest: &str, expected: &[&str]| {
        let text = format!("| a | b |\n|---|--:|\n{rest}");
        assert_violations(markdown::broken_tables, &[("a.md", &text)], expected);
    };
    check("\nText.\n| 1 | 2 |\n", &["a.md:5: a row outside a table"]);
    check("| 1 |\n| `x | y` | 2 |\n", &["a.md:3: 1 cells", "a.md:4: 3 cells"]);
    check("\n| a | b |\n|---|\n", &["a.md:5: 1 cells"]);
    check("Text.\n", &["a.md:3: text becomes a row"]);
    check("| `x \\| y` | |\n<!-- end -->\n\n````\n```\n| count()\n````\n", &[]);
}

#[test]
fn a_dead_link_is_found() {
    let check = |text: &str, expected: &[&str]| {
        let other = "# The `--data` flag\n## Limits\n## Limits\n```sh\n# comment\n```\n";
        let files = [("docs/a.md", text), ("b.md", other), ("docs/images/c.png", "")];
        assert_violations(markdown::dead_links, &files, expected);
    };
    check("[b](b.md)", &["docs/a.md:1: b.md: no such file"]);
    check("[b](../../b.md)", &["docs/a.md:1: ../../b.md: no such file"]);
    check("`a\nb` ![c](images/c)", &["docs/a.md:2: images/c: no such file"]);
    check("[b](../b.md#comment)", &["docs/a.md:1: ../b.md#comment: no such heading"]);
    check("[`a`](#limits)", &["docs/a.md:1: #limits: no such heading"]);
    check("# Own\n[a](#own) [b](../b.md#the---data-flag) [b](../b.md#limits-1)", &[]);
    check("![c](images/c.png \"title\") [d](images/) [e](https://example.com/e.md)", &[]);
    check("`[a-z](x)` ``a ` [b](x)``\n```\n[c](x)\n```\n", &[]);
}
