//! Runs a pager for long output on a terminal, as git does.

use std::io::{self, BufWriter, IsTerminal, Write};
use std::process::{Child, Command, Stdio};

use crate::terminal::{Color, Output};

/// Stdout through the pager that `NEEDLE_PAGER` or `PAGER` names [default: less]. Plain stdout if
/// it is no terminal or if there is no such program.
pub(crate) fn stdout(color: Color) -> Output {
    let plain = Output::stdout(color);
    if !plain.terminal || std::env::var_os("TERM").is_some_and(|term| term == "dumb") {
        return plain;
    }
    match Pager::start() {
        Some(pager) => plain.with_sink(Box::new(BufWriter::new(pager))),
        None => plain,
    }
}

/// A running pager. Dropping it waits until the reader quits.
struct Pager(Child);

impl Pager {
    fn start() -> Option<Pager> {
        let named = ["NEEDLE_PAGER", "PAGER"].iter().find_map(|name| std::env::var(name).ok());
        let mut command = pager_command(named.as_deref().unwrap_or("less"))?;
        // As git: quit if all fits on one screen, keep colours, leave the text on the screen.
        if std::env::var_os("LESS").is_none() {
            command.env("LESS", "FRX");
        }
        if !io::stdin().is_terminal() && std::fs::File::open("/dev/tty").is_err() {
            return None;
        }
        let pager = command.stdin(Stdio::piped()).spawn().ok()?;
        ignore_ctrl_c();
        Some(Pager(pager))
    }
}

/// The pager's command line; `None` for no pager. A shell reads it if it has more than words.
fn pager_command(line: &str) -> Option<Command> {
    let mut words = line.split_whitespace();
    let program = words.next().filter(|program| *program != "cat")?;
    let is_plain = |c: char| c.is_alphanumeric() || " -_./+=,:".contains(c);
    if line.chars().all(is_plain) {
        let mut command = Command::new(program);
        command.args(words);
        return Some(command);
    }
    let mut command = Command::new("sh");
    command.args(["-c", line]);
    Some(command)
}

/// Ctrl-C is for the pager. If it ended this program, the shell and the pager would both read the
/// keyboard.
fn ignore_ctrl_c() {
    crate::shutdown::take_over_ctrl_c();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    if let Ok(runtime) = runtime {
        let _guard = runtime.enter();
        // tokio never removes its handler, so the signal stays without effect.
        let _ = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::interrupt());
    }
}

impl Write for Pager {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match &mut self.0.stdin {
            Some(stdin) => stdin.write(bytes),
            None => Err(io::ErrorKind::BrokenPipe.into()),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for Pager {
    fn drop(&mut self) {
        // The end of its input tells the pager that this was all.
        drop(self.0.stdin.take());
        let _ = self.0.wait();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pager_is_a_command_line_and_cat_is_none() {
        let shown = |line: &str| pager_command(line).map(|command| format!("{command:?}"));
        assert_eq!(shown("less -S"), Some("\"less\" \"-S\"".to_owned()));
        assert_eq!(shown("less | tee x"), Some("\"sh\" \"-c\" \"less | tee x\"".to_owned()));
        assert_eq!(shown("cat"), None);
        assert_eq!(shown(" "), None);
    }
}
