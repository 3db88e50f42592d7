//! Defines the exit codes. Scripts rely on them.

use std::io;
use std::process::ExitCode;

use super::terminal;

/// The result of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ExitStatus {
    /// Success; a search found something.
    Found,
    /// A search found nothing.
    Nothing,
    /// The result is partial, or a part of the input was rejected. A message was printed to stderr.
    Partial,
    /// The time limit of `--timeout` was reached.
    TimedOut,
}

/// Invalid settings: exit code 78 (`EX_CONFIG` of sysexits.h) and one sentence.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct ConfigError(pub(crate) String);

/// The time limit was reached.
#[derive(Debug, thiserror::Error)]
#[error("timed out: raise --timeout, or narrow a search with --since or --until")]
pub(crate) struct TimedOut;

/// The exit code of an error that has no code of its own.
pub(crate) const FAILURE: u8 = 2;
const UNUSABLE_SETTINGS: u8 = 78;

/// Returns the exit code of a result. Prints the error, if there is one.
pub(crate) fn code(outcome: anyhow::Result<ExitStatus>) -> ExitCode {
    match outcome {
        Ok(ExitStatus::Found) => ExitCode::SUCCESS,
        Ok(ExitStatus::Nothing) => ExitCode::from(1),
        Ok(ExitStatus::Partial) => ExitCode::from(2),
        Ok(ExitStatus::TimedOut) => ExitCode::from(3),
        Err(error) if is_broken_pipe(&error) => ExitCode::SUCCESS,
        Err(error) => {
            terminal::note(&format!("{error:#}"));
            if error.downcast_ref::<ConfigError>().is_some() {
                ExitCode::from(UNUSABLE_SETTINGS)
            } else if error.downcast_ref::<TimedOut>().is_some() {
                ExitCode::from(3)
            } else {
                ExitCode::from(FAILURE)
            }
        }
    }
}

/// Returns whether the reader of stdout has closed the pipe (`needle grep x | head`).
pub(crate) fn is_broken_pipe(error: &anyhow::Error) -> bool {
    let broken = |io: &io::Error| io.kind() == io::ErrorKind::BrokenPipe;
    error.chain().any(|cause| {
        cause.downcast_ref::<terminal::OutputError>().is_some_and(|error| broken(&error.0))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn code_of(outcome: anyhow::Result<ExitStatus>) -> String {
        format!("{:?}", code(outcome))
    }

    #[test]
    fn a_broken_pipe_on_stdout_is_success_and_one_on_a_connection_is_not() {
        let pipe = || io::Error::from(io::ErrorKind::BrokenPipe);
        assert_eq!(
            code_of(Err(terminal::OutputError(pipe()).into())),
            format!("{:?}", ExitCode::SUCCESS)
        );
        assert_eq!(code_of(Err(pipe().into())), format!("{:?}", ExitCode::from(2)));
    }

    #[test]
    fn unusable_settings_and_timeouts_have_their_own_codes() {
        assert_eq!(
            code_of(Err(ConfigError("x".to_owned()).into())),
            format!("{:?}", ExitCode::from(78))
        );
        assert_eq!(code_of(Err(anyhow::Error::from(TimedOut))), format!("{:?}", ExitCode::from(3)));
        assert_eq!(code_of(Ok(ExitStatus::Nothing)), format!("{:?}", ExitCode::from(1)));
    }
}
