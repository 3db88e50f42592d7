//! The commands that print or export the results of a query.

pub(crate) mod export;
pub(crate) mod fields;
pub(crate) mod grep;
mod posix_regex;
mod selecting;
pub(crate) mod sql;
pub(crate) mod tail;
mod typed_query;

/// Calls `handle` for each Ctrl-C, on a thread of its own.
fn on_ctrl_c(handle: impl Fn() + Send + 'static) -> std::io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let watch = move || {
        while runtime.block_on(tokio::signal::ctrl_c()).is_ok() {
            handle();
        }
    };
    std::thread::Builder::new().name("ctrl-c".to_owned()).spawn(watch).map(drop)
}
