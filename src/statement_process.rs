//! Lets the server start this program again, to run one SQL statement with a limit on its memory.

use std::path::PathBuf;
use std::process::ExitCode;

use needle_query::StatementProgram;

use crate::allocator::STATEMENT_ENVIRONMENT;
use crate::exit::ConfigError;

/// The only argument of such a process. It is no command for users.
const ARGUMENT: &str = "--internal-sql-statement";

/// How the server starts the process.
pub(crate) fn program() -> Result<StatementProgram, ConfigError> {
    // This link leads to the running program also after an upgrade has replaced its file:
    // proc_pid_exe(5).
    let running = PathBuf::from("/proc/self/exe");
    let path = if running.exists() { Ok(running) } else { std::env::current_exe() };
    let path = path.map_err(|error| ConfigError(format!("cannot find this program: {error}")))?;
    Ok(StatementProgram { path, argument: ARGUMENT, environment: STATEMENT_ENVIRONMENT })
}

/// Runs the statement if a server has started this process.
pub(crate) fn run_if_asked() -> Option<ExitCode> {
    std::env::args_os().skip(1).eq([ARGUMENT]).then(|| {
        // The kernel then ends this process before the server: proc_pid_oom_score_adj(5).
        _ = std::fs::write("/proc/self/oom_score_adj", "1000");
        let served = needle_query::serve_statement();
        crate::exit::code(served.map(|()| crate::exit::ExitStatus::Found).map_err(Into::into))
    })
}
