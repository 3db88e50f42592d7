//! Chooses the options of jemalloc, the allocator on Linux. It reads them from the environment
//! before `main`, and the last value of an option wins (jemalloc(3), "Tuning").

use std::os::unix::process::CommandExt as _;
use std::process::Command;

const OPTIONS_VARIABLE: &str = "MALLOC_CONF";
/// Marks the restarted server.
const STARTED_AGAIN: &str = "NEEDLE_STARTED_AGAIN";
/// Each thread has a cache, so several cores can share an arena.
const CORES_PER_ARENA: usize = 4;

/// The variable for the process of an SQL statement.
///
/// Its limit counts mapped memory, also where that is unused (getrlimit(2), `RLIMIT_DATA`). So the
/// allocator maps only what it needs, and unmaps each free block of 1 MiB or more at once.
pub(crate) const STATEMENT_ENVIRONMENT: (&str, &str) =
    (OPTIONS_VARIABLE, "narenas:1,retain:false,oversize_threshold:1048576");

/// Restarts this program once, in the same process, with the options for a server. The options
/// that the operator has set win. With file capabilities, jemalloc ignores the variable and has its
/// defaults (secure_getenv(3)).
pub(crate) fn restart_with_server_options() {
    if !cfg!(target_os = "linux") || std::env::var_os(STARTED_AGAIN).is_some() {
        return;
    }
    let Ok(program) = std::env::current_exe() else { return };
    let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    let given = std::env::var(OPTIONS_VARIABLE).unwrap_or_default();
    let mut arguments = std::env::args_os();
    let mut again = Command::new(program);
    if let Some(name) = arguments.next() {
        again.arg0(name);
    }
    again.args(arguments).env(STARTED_AGAIN, "1");
    let error = again.env(OPTIONS_VARIABLE, server_options(cores, &given)).exec();
    tracing::debug!(%error, "cannot restart with the allocator's options: memory use is higher");
}

/// The options for a server, followed by the `given` ones.
///
/// By default jemalloc has four arenas for each core of the machine, and each keeps its freed
/// memory for at least 10 seconds. Queries and background work move between threads, so each arena
/// would grow to the size of the largest of them.
///
/// A background thread would raise the peak: only without it does jemalloc return a large block to
/// the kernel at once (`arena_create_huge_arena` in its arena.c).
fn server_options(cores: usize, given: &str) -> String {
    let arenas = cores.div_ceil(CORES_PER_ARENA);
    let mut options = format!("narenas:{arenas},dirty_decay_ms:1000");
    // jemalloc warns of a comma at the end.
    if !given.is_empty() {
        options.push(',');
        options.push_str(given);
    }
    options
}
