//! Reads the lines of `grep --stdin` as an import would, and passes them on without a server.

use std::ops::ControlFlow;

use indicatif::ProgressBar;
use needle_storage::RawRequest;

use super::input::{Input, Unreadable};
use super::{LineBody, Pace, SendCommand, Target, archives, detect, lines, note_lost};
use crate::cli::client::Parameters;
use crate::cli::output::shown;

/// The pipe, or a file of the archive in it.
pub(crate) struct LineSource {
    pub(crate) name: String,
    /// What an import would tell the server about its lines.
    pub(crate) parameters: Parameters,
}

impl LineSource {
    /// The request that a server would decode for some of its lines.
    pub(crate) fn request(&self, lines: Vec<u8>) -> RawRequest {
        Target::Lines.request(lines, &self.parameters)
    }
}

pub(crate) type TakeLines<'t> =
    dyn FnMut(&LineSource, LineBody) -> anyhow::Result<ControlFlow<()>> + 't;

/// Passes on the lines of stdin until it ends or `take` breaks. It names what cannot be read.
pub(super) fn for_each_body(
    command: &SendCommand,
    pace: Pace,
    take: &mut TakeLines<'_>,
) -> anyhow::Result<()> {
    let mut flow = ControlFlow::Continue(());
    let (mut has_lines, mut has_unreadable_file) = (false, false);
    archives::for_each_file(
        command,
        &Input::default(),
        &ProgressBar::hidden(),
        &mut |file, opened| {
            if flow.is_break() {
                return Ok(());
            }
            let source =
                LineSource { name: file.name(), parameters: super::parameters(command, file) };
            let read = opened.and_then(|mut reader| {
                detect::format(command, file, &mut reader)?;
                let options = command.line_options(file.written());
                lines::for_each_body(&source.name, reader, options, pace, &mut |body| {
                    has_lines = true;
                    flow = take(&source, body)?;
                    Ok(flow)
                })
            });
            match read {
                Err(error) if error.is::<Unreadable>() => {
                    note_lost(&shown(&super::pass::advice_for_files(&error)));
                    has_unreadable_file = true;
                    Ok(())
                }
                read => read,
            }
        },
    )?;
    anyhow::ensure!(has_lines || !has_unreadable_file, "no file could be read");
    Ok(())
}
