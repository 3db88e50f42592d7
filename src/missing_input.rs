//! Remembers whether a command lacks some of its input: a rejected line, or an unreadable file.
//!
//! Such a command exits with 2. It reads on several threads, and one that follows ends in a signal
//! handler, so the whole process shares this state.

use std::sync::atomic::{AtomicBool, Ordering};

use crate::exit::FAILURE;

static HAS_LOSS: AtomicBool = AtomicBool::new(false);
static HAS_UNREADABLE_FILE: AtomicBool = AtomicBool::new(false);
static IS_ALLOWED: AtomicBool = AtomicBool::new(false);

/// Notes that some input is left out for good. Call it before the user is told.
pub(crate) fn note_loss() {
    HAS_LOSS.store(true, Ordering::Relaxed);
}

/// Notes whether a followed file cannot be read at the moment. It is tried again.
pub(crate) fn set_unreadable(has_unreadable_file: bool) {
    HAS_UNREADABLE_FILE.store(has_unreadable_file, Ordering::Relaxed);
}

/// Applies `--allow-partial`.
pub(crate) fn allow() {
    IS_ALLOWED.store(true, Ordering::Relaxed);
}

/// Returns whether the command must fail for what it lacks.
pub(crate) fn fails_command() -> bool {
    let is_set = |flag: &AtomicBool| flag.load(Ordering::Relaxed);
    (is_set(&HAS_LOSS) || is_set(&HAS_UNREADABLE_FILE)) && !is_set(&IS_ALLOWED)
}

/// Returns the exit code of a command that follows. It is `usual` if nothing is missing.
pub(crate) fn exit_code(usual: i32) -> i32 {
    if fails_command() { FAILURE.into() } else { usual }
}
