//! Reads the input of `grep --stdin` as an import would, and passes it on without a server.

use std::ops::ControlFlow;

use anyhow::ensure;
use indicatif::ProgressBar;
use needle_storage::RawRequest;

use super::detect::{self, DetectedFormat};
use super::input::{Input, Reader, Unreadable};
use super::{
    Batch, LineBody, Pace, SendCommand, Sink, Target, archives, learning, lines, note_lost, otlp,
};
use crate::cli::client::Parameters;
use crate::cli::output::shown;

/// The pipe, or a file of the archive in it.
pub(crate) struct LineSource {
    pub(crate) name: String,
    /// What an import would tell the server about its lines.
    pub(crate) parameters: Parameters,
    target: Target,
}

impl LineSource {
    /// Whether its bodies are log lines, and not OTLP or traces.
    pub(crate) fn has_lines(&self) -> bool {
        self.target == Target::Lines
    }

    /// The request that a server would decode for one of its bodies.
    pub(crate) fn request(&self, body: Vec<u8>) -> RawRequest {
        self.target.request(body, &self.parameters)
    }
}

pub(crate) type TakeLines<'t> =
    dyn FnMut(&LineSource, LineBody) -> anyhow::Result<ControlFlow<()>> + 't;

/// Ends all readers when the caller has what it needs.
#[derive(Debug, thiserror::Error)]
#[error("no more input is needed")]
struct Satisfied;

/// Passes on the bodies of stdin until it ends or `take` breaks. It names what cannot be read.
pub(super) fn for_each_body(
    command: &SendCommand,
    pace: Pace,
    take: &mut TakeLines<'_>,
) -> anyhow::Result<()> {
    let (mut has_bodies, mut has_unreadable_file) = (false, false);
    let mut take = |source: &LineSource, body| {
        has_bodies = true;
        take(source, body)
    };
    let mut visit = |file: &Input, opened: anyhow::Result<Reader>| {
        let parameters = super::parameters(command, file);
        let source = LineSource { name: file.name(), parameters, target: Target::Lines };
        let mut sink = PipeSink { source, take: &mut take };
        match opened.and_then(|reader| sink.read(command, file, reader, pace)) {
            Err(error) if error.is::<Unreadable>() => {
                note_lost(&shown(&super::pass::advice_for_files(&error)));
                has_unreadable_file = true;
                Ok(())
            }
            read => read,
        }
    };
    match archives::for_each_file(command, &Input::default(), &ProgressBar::hidden(), &mut visit) {
        Err(error) if error.is::<Satisfied>() => {}
        read => read?,
    }
    ensure!(has_bodies || !has_unreadable_file, "no file could be read");
    Ok(())
}

/// Passes on the bodies of one file.
struct PipeSink<'s, 't> {
    source: LineSource,
    take: &'s mut TakeLines<'t>,
}

impl PipeSink<'_, '_> {
    fn read(
        &mut self,
        command: &SendCommand,
        file: &Input,
        mut reader: Reader,
        pace: Pace,
    ) -> anyhow::Result<()> {
        let (name, options) = (file.name(), command.line_options(file.written()));
        match detect::format(command, file, &mut reader)?.0 {
            DetectedFormat::Lines => {
                let mut is_first = true;
                lines::for_each_body(&name, reader, options, pace, &mut |body| {
                    if std::mem::take(&mut is_first) {
                        let first = [&body.head[..], &body.lines].concat();
                        self.describe(learning::describe_input(command, file, &first));
                    }
                    self.pass(body).map(ControlFlow::Continue)
                })
            }
            // The Collector writes a request in each line, whose matches must not wait for more.
            DetectedFormat::OtlpJson => {
                lines::read(&name, reader, (options, pace), self, &otlp::send)
            }
            _ => super::read_from(command, file, reader, self),
        }
    }

    fn pass(&mut self, body: LineBody) -> anyhow::Result<()> {
        ensure!((self.take)(&self.source, body)?.is_continue(), Satisfied);
        Ok(())
    }
}

impl Sink for PipeSink<'_, '_> {
    fn batch(&mut self, Batch { target, body, first_line, .. }: Batch) -> anyhow::Result<()> {
        self.source.target = target;
        self.pass(LineBody { lines: body, first_line, begins_record: true, ..LineBody::default() })
    }

    fn describe(&mut self, parameters: Parameters) {
        self.source.parameters.extend(parameters);
    }

    fn reject(&mut self, line: u64, reason: &str) {
        note_lost(&shown(&format!("{}:{line}: {reason}", self.source.name)));
    }
}
