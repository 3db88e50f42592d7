//! Finds import cycles between the modules of one folder.
//!
//! A module imports another one if it contains a path to it that begins with `crate` or `super`.
//! Paths between a module and its own submodules do not count, and neither does test code.

use std::collections::{BTreeMap, BTreeSet};

use crate::source::{RustFile, is_test_file};

/// For each folder, the imports between its modules: (importing, imported), and a file with the
/// import.
type Imports = BTreeMap<String, BTreeMap<(String, String), String>>;

/// The source folders of the checked crates.
const CRATES: [&str; 11] = [
    "src",
    "query/api/src",
    "query/language/src",
    "query/sql/src",
    "query/stitch/src",
    "storage/model/src",
    "ingest/kafka/src",
    "ingest/src",
    "query/src",
    "storage/src",
    "web/src",
];

/// A description of each cycle: the folder, and the imports that form the cycle.
pub(crate) fn import_cycles(files: &[RustFile]) -> Vec<String> {
    let mut found = Vec::new();
    for (folder, imports) in imports(files) {
        let mut reported = BTreeSet::new();
        for (from, to) in imports.keys() {
            if reported.contains(from) || !reaches(&imports, to, from) {
                continue;
            }
            let cycle: Vec<&String> = parts(&imports)
                .into_iter()
                .filter(|part| {
                    *part == from
                        || (reaches(&imports, from, part) && reaches(&imports, part, from))
                })
                .collect();
            reported.extend(cycle.iter().copied().cloned());
            let links = imports
                .iter()
                .filter(|((from, to), _)| cycle.contains(&from) && cycle.contains(&to));
            let links: Vec<String> =
                links.map(|((from, to), file)| format!("{from} imports {to} in {file}")).collect();
            found.push(format!("{folder}: {}", links.join(", ")));
        }
    }
    found
}

fn parts(imports: &BTreeMap<(String, String), String>) -> BTreeSet<&String> {
    imports.keys().flat_map(|(from, to)| [from, to]).collect()
}

/// Whether `from` imports `to`, directly or through other modules.
fn reaches(imports: &BTreeMap<(String, String), String>, from: &str, to: &str) -> bool {
    let (mut seen, mut waiting) = (BTreeSet::new(), vec![from]);
    while let Some(part) = waiting.pop() {
        if part == to {
            return true;
        }
        if seen.insert(part) {
            waiting
                .extend(imports.keys().filter(|(from, _)| from == part).map(|(_, to)| to.as_str()));
        }
    }
    false
}

fn imports(files: &[RustFile]) -> Imports {
    let modules: BTreeMap<(&str, Vec<&str>), &RustFile> =
        files.iter().filter_map(|file| Some((module_of(&file.path)?, file))).collect();
    let mut imports = Imports::new();
    for ((crate_folder, module), file) in &modules {
        if is_test_file(&file.path) || module.is_empty() {
            continue;
        }
        for path in file.own_paths() {
            let Some(mut target) = absolute(module, &path) else { continue };
            // The last names of a path can be a type, a function, or a module inside another file.
            while !target.is_empty() && !is_module(&modules, crate_folder, &target) {
                target.pop();
            }
            let shared = module.iter().zip(&target).take_while(|(own, other)| own == other).count();
            if let (Some(from), Some(to)) = (module.get(shared), target.get(shared)) {
                let folder = [&[*crate_folder], &module[..shared]].concat().join("/");
                let of_folder = imports.entry(folder).or_default();
                of_folder
                    .entry(((*from).to_owned(), (*to).to_owned()))
                    .or_insert_with(|| file.path.clone());
            }
        }
    }
    imports
}

/// The crate's folder and the module path of a file: `storage/src/wal/frame.rs`
/// is `wal::frame`.
fn module_of(path: &str) -> Option<(&str, Vec<&str>)> {
    let folder = CRATES
        .into_iter()
        .find(|folder| path.strip_prefix(folder).is_some_and(|rest| rest.starts_with('/')))?;
    let mut names: Vec<&str> = path[folder.len() + 1..].strip_suffix(".rs")?.split('/').collect();
    if matches!(names.last(), Some(&"mod" | &"lib" | &"main")) {
        names.pop();
    }
    Some((folder, names))
}

fn is_module(
    modules: &BTreeMap<(&str, Vec<&str>), &RustFile>,
    folder: &str,
    names: &[&str],
) -> bool {
    modules.keys().any(|(of, module)| *of == folder && module.as_slice() == names)
}

/// Resolves a path that begins with `crate` or `super`, relative to the root of the crate.
fn absolute<'names>(module: &[&'names str], path: &[&'names str]) -> Option<Vec<&'names str>> {
    if path.first() == Some(&"crate") {
        return Some(path[1..].to_vec());
    }
    let ups = path.iter().take_while(|name| **name == "super").count();
    let parent = module.len().checked_sub(ups)?;
    Some([&module[..parent], &path[ups..]].concat())
}
