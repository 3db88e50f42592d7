//! Runs a target with libFuzzer, which keeps inputs that reach new code. `FUZZ_TARGET` is the name
//! of the target. Its seeds and words are written to the folder `FUZZ_SEEDS` first. `make soak
//! IN=libfuzzer` sets both. With `FUZZ_LIST`, it only prints the names of all targets.
#![no_main]
#![allow(clippy::unwrap_used, clippy::print_stderr, clippy::print_stdout)]

use std::sync::LazyLock;

use needle_fuzz::{TARGETS, Target, try_input, watch};

static TARGET: LazyLock<&'static Target> = LazyLock::new(|| {
    let name = std::env::var("FUZZ_TARGET").unwrap_or_default();
    let target = TARGETS.iter().find(|target| target.name == name);
    target.unwrap_or_else(|| {
        panic!("FUZZ_TARGET is {name:?}; there are {:?}", TARGETS.map(|target| target.name))
    })
});

fn begin() {
    if std::env::var_os("FUZZ_LIST").is_some() {
        println!("{}", TARGETS.map(|target| target.name).join("\n"));
        std::process::exit(0);
    }
    let seeds = (TARGET.seeds)();
    if let Some(folder) = std::env::var_os("FUZZ_SEEDS").map(std::path::PathBuf::from) {
        std::fs::create_dir_all(&folder).unwrap();
        for (number, seed) in seeds.iter().enumerate() {
            std::fs::write(folder.join(format!("{number:04}")), seed).unwrap();
        }
        std::fs::write(folder.with_extension("longest"), TARGET.bytes_max.to_string()).unwrap();
        let quoted =
            |word: &&str| word.bytes().map(|byte| format!("\\x{byte:02x}")).collect::<String>();
        let words: String =
            TARGET.words.iter().map(|word| format!("\"{}\"\n", quoted(word))).collect();
        std::fs::write(folder.with_extension("words"), words).unwrap();
    }
    // One-time initialization must not count as memory of an input.
    seeds.iter().for_each(|seed| (TARGET.read)(seed));
    watch();
}

libfuzzer_sys::fuzz_target!(init: begin(), |input: &[u8]| {
    if let Err(finding) = try_input(*TARGET, input) {
        eprintln!("{}: {}", TARGET.name, finding.0);
        std::process::abort();
    }
});
