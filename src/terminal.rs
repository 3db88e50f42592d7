//! Writes to the terminal. Control characters in records are shown and not interpreted.

use std::borrow::Cow;
use std::fmt::Write as _;
use std::io::{self, BufWriter, IsTerminal, Write};

use anstyle::Style;
use unicode_width::UnicodeWidthChar;

/// The number of columns if stdout is not a terminal.
const COLUMNS_IN_A_PIPE: usize = 80;

/// When to use colors.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Color {
    /// On a terminal, unless NO_COLOR or TERM=dumb is set; in a pipe with CLICOLOR_FORCE
    #[default]
    Auto,
    /// Always
    Always,
    /// Never
    Never,
}

/// A failure to write to stdout. It has its own type because only here a broken pipe means that the
/// reader has closed it on purpose.
#[derive(Debug, thiserror::Error)]
#[error("cannot write to stdout: {0}")]
pub(crate) struct OutputError(pub(crate) io::Error);

/// The destination of output, and how it is formatted.
pub(crate) struct Output {
    sink: Box<dyn Write>,
    /// Whether it is a terminal.
    pub(crate) terminal: bool,
    /// Adds colors to text.
    pub(crate) paint: TextStyler,
}

impl Output {
    /// Writes to stdout.
    pub(crate) fn stdout(color: Color) -> Output {
        let stdout = io::stdout();
        let colored = match color {
            Color::Always => true,
            Color::Never => false,
            Color::Auto => anstream::AutoStream::choice(&stdout) != anstream::ColorChoice::Never,
        };
        let terminal = stdout.is_terminal();
        Output::to(Box::new(BufWriter::new(stdout)), terminal, colored)
    }

    /// Writes to another destination, with or without colors.
    pub(crate) fn to(sink: Box<dyn Write>, terminal: bool, colored: bool) -> Output {
        Output { sink, terminal, paint: TextStyler { colored, linked: colored && terminal } }
    }

    /// The same output through another sink, for example a pager on the same terminal.
    pub(crate) fn with_sink(self, sink: Box<dyn Write>) -> Output {
        Output { sink, ..self }
    }

    /// Writes to memory, for tests.
    #[cfg(test)]
    pub(crate) fn memory() -> (Output, CapturedOutput) {
        let memory = CapturedOutput::default();
        (Output::to(Box::new(memory.clone()), false, false), memory)
    }

    /// Writes `text` and a line break.
    pub(crate) fn line(&mut self, text: &str) -> Result<(), OutputError> {
        // Written in one call, so that no other output can split the line.
        self.bytes(format!("{text}\n").as_bytes())
    }

    /// Writes bytes unchanged.
    pub(crate) fn bytes(&mut self, bytes: &[u8]) -> Result<(), OutputError> {
        self.sink.write_all(bytes).map_err(OutputError)
    }

    /// Writes everything out, and waits until a pager is closed.
    pub(crate) fn finish(mut self) -> Result<(), OutputError> {
        self.flush()
    }

    /// Writes out what is buffered.
    pub(crate) fn flush(&mut self) -> Result<(), OutputError> {
        self.sink.flush().map_err(OutputError)
    }
}

/// The output of a test.
#[cfg(test)]
#[derive(Clone, Default)]
pub(crate) struct CapturedOutput(std::rc::Rc<std::cell::RefCell<Vec<u8>>>);

#[cfg(test)]
impl CapturedOutput {
    /// Returns the whole output.
    pub(crate) fn text(&self) -> String {
        String::from_utf8(self.0.borrow().clone()).unwrap()
    }
}

#[cfg(test)]
impl Write for CapturedOutput {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.borrow_mut().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Adds colors to text if they are enabled.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct TextStyler {
    colored: bool,
    /// Whether a terminal shows links.
    linked: bool,
}

impl TextStyler {
    /// With colours, for tests.
    #[cfg(test)]
    pub(crate) fn colored() -> TextStyler {
        TextStyler { colored: true, linked: false }
    }

    /// `text` as a link to `address` (OSC 8), if a terminal shows it.
    pub(crate) fn link(self, address: &str, text: &str) -> String {
        if !self.linked || address.is_empty() {
            return text.to_owned();
        }
        format!("\x1b]8;;{}\x1b\\{text}\x1b]8;;\x1b\\", visible(address))
    }

    /// `text` in `style`.
    pub(crate) fn on(self, style: Style, text: &str) -> String {
        if self.colored && style != Style::new() && !text.is_empty() {
            format!("{style}{text}{style:#}")
        } else {
            text.to_owned()
        }
    }
}

/// Prints one line to stderr: `needle: ...`. A terminal gets it wrapped at words.
pub(crate) fn note(text: &str) {
    const PREFIX: &str = "needle: ";
    // Keep line breaks, which multi-line messages need, and escape all other control characters.
    let lines: Vec<Cow<'_, str>> = text.split('\n').map(visible).collect();
    let columns = terminal_size::terminal_size_of(io::stderr())
        .map_or(usize::MAX, |(width, _)| usize::from(width.0));
    // Further lines have a layout of their own, such as a caret below a query.
    let first = wrapped_note(&lines[0], columns.saturating_sub(PREFIX.len())).join("\n        ");
    let text = [&[Cow::Owned(first)], &lines[1..]].concat().join("\n");
    // A closed stderr is no error.
    let _ = writeln!(io::stderr(), "{PREFIX}{text}");
}

/// Wraps a note at words. A command at its end stays on one line, so that it can be copied.
fn wrapped_note(text: &str, columns: usize) -> Vec<String> {
    let begins_command = |at: &usize| {
        let before = text[..*at].trim_end();
        before.is_empty() || [":", " type", " in"].iter().any(|end| before.ends_with(end))
    };
    let command = text.match_indices("needle ").map(|(at, _)| at).find(begins_command);
    match command.map(|at| text.split_at(at)) {
        _ if width(text) <= columns => vec![text.to_owned()],
        Some((before, _)) if before.trim().is_empty() => vec![text.to_owned()],
        Some((before, command)) => [wrapped(before, columns), vec![command.to_owned()]].concat(),
        None => wrapped(text, columns),
    }
}

/// Returns the columns of the terminal, or 80 in a pipe.
pub(crate) fn columns() -> usize {
    if !io::stdout().is_terminal() {
        return COLUMNS_IN_A_PIPE;
    }
    terminal_size::terminal_size().map_or(COLUMNS_IN_A_PIPE, |(width, _)| usize::from(width.0))
}

/// Returns the rows of the terminal; without one, all lines fit.
pub(crate) fn rows() -> usize {
    terminal_size::terminal_size().map_or(usize::MAX, |(_, height)| usize::from(height.0))
}

/// Escapes everything that a terminal would interpret or that changes the order of the text:
/// control characters (C0, DEL, C1), line and paragraph separators, and bidirectional and invisible
/// formatting characters. One record stays one line.
pub fn visible(text: &str) -> Cow<'_, str> {
    if !text.chars().any(is_control) {
        return Cow::Borrowed(text);
    }
    let mut shown = String::with_capacity(text.len() + 16);
    for character in text.chars() {
        match character {
            '\n' => shown.push_str("\\n"),
            '\r' => shown.push_str("\\r"),
            '\t' => shown.push_str("\\t"),
            character if is_control(character) && character.is_ascii() => {
                let _ = write!(shown, "\\x{:02x}", u32::from(character));
            }
            character if is_control(character) => {
                let _ = write!(shown, "\\u{{{:x}}}", u32::from(character));
            }
            character => shown.push(character),
        }
    }
    Cow::Owned(shown)
}

/// Escapes JSON for a terminal. The characters that JSON allows unescaped (DEL, C1, bidirectional
/// controls) can only be in strings, where `\u....` means the same.
pub fn visible_json(json: &str) -> Cow<'_, str> {
    if !json.chars().any(is_control) {
        return Cow::Borrowed(json);
    }
    let mut shown = String::with_capacity(json.len() + 16);
    for character in json.chars() {
        match character {
            '\n' | '\r' | '\t' => shown.push(' '),
            character if is_control(character) => {
                for unit in character.encode_utf16(&mut [0; 2]) {
                    let _ = write!(shown, "\\u{unit:04x}");
                }
            }
            character => shown.push(character),
        }
    }
    Cow::Owned(shown)
}

/// Escapes text like [`visible`], but keeps line breaks and tabs.
pub fn visible_lines(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '\n' | '\t' => shown.push(character),
            character => shown.push_str(&visible(character.encode_utf8(&mut [0; 4]))),
        }
    }
    shown
}

/// Indents all lines after the first, so that none of them looks like a separate record.
pub(crate) fn continued(text: &str) -> Cow<'_, str> {
    const INDENTATION: &str = "    ";
    let text = text.strip_suffix('\n').unwrap_or(text);
    let text = text.strip_suffix('\r').unwrap_or(text);
    if !text.contains(['\n', '\r']) {
        return Cow::Borrowed(text);
    }
    let mut indented = String::with_capacity(text.len() + 64);
    let mut characters = text.chars().peekable();
    while let Some(character) = characters.next() {
        indented.push(character);
        // A single carriage return also starts a new line on a terminal.
        if character == '\n' || character == '\r' && characters.peek() != Some(&'\n') {
            indented.push_str(INDENTATION);
        }
    }
    Cow::Owned(indented)
}

fn is_control(character: char) -> bool {
    character.is_control()
        || matches!(character,
            '\u{061c}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}'
            | '\u{2060}'..='\u{206f}' | '\u{feff}'
            | '\u{fff9}'..='\u{fffb}' | '\u{e0000}'..='\u{e007f}')
}

/// Returns the number of columns of `text`, which must already be escaped.
pub fn width(text: &str) -> usize {
    text.chars().map(|character| character.width().unwrap_or(0)).sum()
}

/// Breaks escaped text at blanks into lines of up to `columns`. A longer word is not broken.
pub(crate) fn wrapped(text: &str, columns: usize) -> Vec<String> {
    wrapped_after(text, columns, columns)
}

/// The same for a text that begins within a line, of which `left` columns are left.
pub(crate) fn wrapped_after(text: &str, left: usize, columns: usize) -> Vec<String> {
    let (mut lines, mut taken, mut room) = (vec![String::new()], 0, left);
    for word in text.split_inclusive(' ') {
        let line = lines.last_mut().expect("there is always a line");
        if !line.trim_start().is_empty() && taken + width(word.trim_end()) > room {
            lines.push(word.to_owned());
            (taken, room) = (width(word), columns);
        } else {
            line.push_str(word);
            taken += width(word);
        }
    }
    lines.iter().map(|line| line.trim_end().to_owned()).collect()
}

/// Shortens `text` to `columns`, with `…` (or `~`) at the end.
pub fn fit(text: &str, columns: usize, ascii: bool) -> String {
    if width(text) <= columns {
        return text.to_owned();
    }
    let mut taken = 0;
    let mut fitted: String = text
        .chars()
        .take_while(|character| {
            taken += character.width().unwrap_or(0);
            taken < columns
        })
        .collect();
    if columns > 0 {
        fitted.push(if ascii { '~' } else { '…' });
    }
    fitted
}

/// Shortens a line with colours to `columns`, with `…` at the end.
pub(crate) fn cut(line: &str, columns: usize) -> String {
    const RESET: &str = "\x1b[0m";
    let (mut taken, mut is_escape, mut cut) = (0, false, String::new());
    // The last character makes room for the mark.
    let mut last = 0;
    for character in line.chars() {
        is_escape |= character == '\x1b';
        if is_escape {
            is_escape = character != 'm';
        } else {
            taken += character.width().unwrap_or(0);
            last = if taken > columns { last } else { cut.len() };
        }
        if taken > columns {
            cut.truncate(last);
            let end = if line.contains('\x1b') { RESET } else { "" };
            return format!("{cut}…{end}");
        }
        cut.push(character);
    }
    cut
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped() {
        for (text, shown) in [
            ("plain ünïcode 漢字 🪡", "plain ünïcode 漢字 🪡"),
            ("\x1b[31mred\x1b[0m", "\\x1b[31mred\\x1b[0m"),
            ("\x1b]0;title\x07", "\\x1b]0;title\\x07"),
            ("a\nb\r\tc", "a\\nb\\r\\tc"),
            ("nul\0del\x7f", "nul\\x00del\\x7f"),
            ("csi \u{9b}31m nel \u{85}", "csi \\u{9b}31m nel \\u{85}"),
            ("user\u{202e}gpj.exe", "user\\u{202e}gpj.exe"),
            ("isolate\u{2066}x\u{2069}", "isolate\\u{2066}x\\u{2069}"),
            // Deprecated formatting characters that terminals still interpret.
            ("nominal\u{206e}gp", "nominal\\u{206e}gp"),
            ("line\u{2028}sep", "line\\u{2028}sep"),
            ("tag\u{e0041}", "tag\\u{e0041}"),
        ] {
            assert_eq!(visible(text), shown);
        }
    }

    #[test]
    fn escaped_json_has_the_same_value() {
        let json = "{\"body\":\"\u{9b}31m \u{202e} \u{e0041} ok\"}";
        let shown = visible_json(json);
        assert!(!shown.chars().any(is_control), "{shown}");
        let (before, after): (serde_json::Value, serde_json::Value) =
            (serde_json::from_str(json).unwrap(), serde_json::from_str(&shown).unwrap());
        assert_eq!(before, after);
    }

    #[test]
    fn raw_text_keeps_its_lines() {
        assert_eq!(visible_lines("a\n\tb\x1b[2J\u{202e}"), "a\n\tb\\x1b[2J\\u{202e}");
    }

    #[test]
    fn further_lines_are_indented() {
        assert_eq!(continued("one\n"), "one");
        assert_eq!(
            continued("one\r\ntwo\rthree\n\nfour\r\n"),
            "one\r\n    two\r    three\n    \n    four"
        );
        assert!(matches!(continued("one"), Cow::Borrowed("one")));
    }

    #[test]
    fn colours_take_no_width() {
        assert_eq!(cut("\x1b[31mabc\x1b[0m", 3), "\x1b[31mabc\x1b[0m");
        assert_eq!(cut("\x1b[31mabcd\x1b[0m", 3), "\x1b[31mab…\x1b[0m");
        assert_eq!(cut("ab\x1b[1mc\x1b[0md", 3), "ab\x1b[1m…\x1b[0m");
        assert_eq!(cut("abcd", 3), "ab…");
    }

    #[test]
    fn text_is_wrapped_at_blanks() {
        assert_eq!(wrapped("one two  three", 8), ["one two", "three"]);
        assert_eq!(wrapped("one, incomprehensible", 8), ["one,", "incomprehensible"]);
        assert_eq!(wrapped("one two", usize::MAX), ["one two"]);
        assert_eq!(wrapped("", 8), [""]);
    }

    #[test]
    fn a_note_is_wrapped_except_for_its_command() {
        assert_eq!(wrapped_note("is it a needle server", 14), ["is it a needle", "server"]);
        assert_eq!(
            wrapped_note("this is the beginning: needle grep id:abcdef", 14),
            ["this is the", "beginning:", "needle grep id:abcdef"]
        );
    }

    #[test]
    fn text_is_shortened_by_columns() {
        assert_eq!(fit("abcdef", 6, false), "abcdef");
        assert_eq!(fit("abcdefg", 6, false), "abcde…");
        assert_eq!(fit("漢字漢字", 5, false), "漢字…");
        assert_eq!(fit("abc", 0, true), "");
        assert_eq!(width(&fit("漢字漢字", 4, true)), 3);
    }
}
