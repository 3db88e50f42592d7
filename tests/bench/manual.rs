//! Writes the figures of a run into the manual.
//!
//! A *block* is the text between the comments `<!-- bench:NAME -->` and `<!-- bench:end -->`.

use std::collections::BTreeMap;
use std::path::Path;

use crate::overview::Input;

pub(crate) const PAGE: &str = "docs/performance.md";
pub(crate) const README: &str = "README.md";

const MARKER: &str = "<!-- bench:";
const END: &str = "<!-- bench:end -->";

/// The new text of a block.
#[derive(Debug)]
pub(crate) struct Block {
    pub(crate) file: &'static str,
    pub(crate) name: &'static str,
    pub(crate) text: String,
}

/// Whether a run was written into the manual, or why it was not.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Written,
    WrongAnswer,
    OtherInput,
}

/// Replaces the blocks in the checkout `root`, if the run had the published input and no `wrong`
/// answer. If a file lacks a marker, no file changes.
pub(crate) fn update(
    root: &Path,
    blocks: &[Block],
    input: Input,
    wrong: &[String],
) -> Result<Outcome, String> {
    if !wrong.is_empty() {
        return Ok(Outcome::WrongAnswer);
    }
    if input != Input::PUBLISHED {
        return Ok(Outcome::OtherInput);
    }
    let mut texts = BTreeMap::new();
    for block in blocks {
        let file = block.file;
        let text = texts.remove(file).map_or_else(|| std::fs::read_to_string(root.join(file)), Ok);
        let text = text.map_err(|error| format!("cannot read {file}: {error}"))?;
        texts.insert(file, replace(&text, block)?);
    }
    for (file, text) in texts {
        std::fs::write(root.join(file), text)
            .map_err(|error| format!("cannot write {file}: {error}"))?;
    }
    Ok(Outcome::Written)
}

fn replace(text: &str, block: &Block) -> Result<String, String> {
    let begin = format!("{MARKER}{} -->", block.name);
    let missing = || format!("{} lacks a marker: add `{begin}` and then `{END}`", block.file);
    let (before, rest) = text.split_once(&begin).ok_or_else(missing)?;
    // The end of a later block must not count, or the text in between would be lost.
    let after =
        rest.find(MARKER).and_then(|at| rest[at..].strip_prefix(END)).ok_or_else(missing)?;
    Ok(format!("{before}{begin}\n\n{}\n{END}{after}", block.text))
}

impl std::fmt::Display for Outcome {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Outcome::Written => write!(f, "wrote the tables of {PAGE} and {README}"),
            Outcome::WrongAnswer => write!(f, "the manual is unchanged: an answer was wrong"),
            Outcome::OtherInput => {
                write!(f, "the manual is unchanged: it shows only the default sizes and seed")
            }
        }
    }
}
