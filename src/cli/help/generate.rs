//! Prints the texts that are built into the program: completions, manual pages and licenses.

use std::path::PathBuf;

use anyhow::Context;
use clap::{Args, CommandFactory};
use clap_complete::Shell;

use crate::cli::Needle;
use crate::exit::ExitStatus;
use crate::terminal::{Color, Output};

/// Print completions for a shell
#[derive(Debug, Args)]
#[command(after_long_help = "\
Bash, zsh and fish also complete services, fields, values and ids that the server has.

Examples:
  needle completions bash > /etc/bash_completion.d/needle
  source <(needle completions bash)")]
pub(crate) struct CompletionsCommand {
    /// The shell.
    #[arg(value_enum)]
    shell: Shell,
}

/// Print the manual page
#[derive(Debug, Args)]
pub(crate) struct ManCommand {
    /// Write one page per command into this folder instead.
    #[arg(long, value_name = "FOLDER")]
    out: Option<PathBuf>,
}

/// Prints the notices that `deploy/licenses/generate.py` collects: `needle licenses`.
pub(crate) fn licenses() -> anyhow::Result<ExitStatus> {
    let mut output = crate::cli::pager::stdout(Color::Auto);
    output.bytes(include_bytes!("../../../deploy/licenses/notices.txt"))?;
    output.finish()?;
    Ok(ExitStatus::Found)
}

/// Prints completions.
pub(crate) fn completions(command: &CompletionsCommand) -> anyhow::Result<ExitStatus> {
    let mut script = Vec::new();
    clap_complete::generate(command.shell, &mut Needle::command(), "needle", &mut script);
    let script = String::from_utf8(script)?;
    print(with_live_values(command.shell, &script).as_bytes())
}

/// The script with services, fields, values and ids of the server, where it has some.
fn with_live_values(shell: Shell, script: &str) -> String {
    match shell {
        Shell::Bash => format!("{script}\n{}", include_str!("generate/live_values.bash")),
        Shell::Fish => format!("{script}\n{}", include_str!("generate/live_values.fish")),
        // The file ends with a call of its function, so that this has to stand before it.
        Shell::Zsh => script.replacen(
            "_needle() {\n",
            &format!(
                "{}\n_needle() {{\n    _needle_live_values && return 0\n",
                include_str!("generate/live_values.zsh")
            ),
            1,
        ),
        _ => script.to_owned(),
    }
}

/// Prints or writes manual pages.
pub(crate) fn man(command: &ManCommand) -> anyhow::Result<ExitStatus> {
    if let Some(folder) = &command.out {
        std::fs::create_dir_all(folder)
            .and_then(|()| clap_mangen::generate_to(Needle::command(), folder))
            .with_context(|| format!("manual pages cannot be written to {}", folder.display()))?;
        return Ok(ExitStatus::Found);
    }
    let mut page = Vec::new();
    clap_mangen::Man::new(Needle::command()).render(&mut page)?;
    print(&page)
}

fn print(bytes: &[u8]) -> anyhow::Result<ExitStatus> {
    let mut output = Output::stdout(Color::Never);
    output.bytes(bytes)?;
    output.flush()?;
    Ok(ExitStatus::Found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_flags_are_consistent() {
        Needle::command().debug_assert();
    }
}
