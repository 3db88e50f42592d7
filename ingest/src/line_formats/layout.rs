//! Parses a layout: the columns of a text line, and the signs between them.
//!
//! ```text
//! {time} {level} [{thread.name}] {logger} - {message}
//! ```
//!
//! A blank stands for one or more, and a line may have further blanks around any part. A column is
//! one word, or all that is within its brackets or before a tab. `{name...}` may have blanks, and
//! ends at the sign behind it. `{{` and `}}` are braces.

use std::borrow::Cow;
use std::fmt;

/// Learned layouts use these names most. A record borrows them, and copies any other.
const USUAL_NAMES: [&str; 10] = [
    "logger",
    "thread.name",
    "process.pid",
    "code.file.path",
    "code.line.number",
    "client.address",
    "column_1",
    "column_2",
    "column_3",
    "column_4",
];

/// The parts of a line up to its message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Layout {
    pub(crate) parts: Vec<Part>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    Blanks,
    /// Signs without a blank.
    Text(String),
    Time,
    Level,
    /// The names `service`, `id` and `pairs` have a meaning, and `_` is left out. Any other becomes
    /// an attribute.
    Column {
        name: Cow<'static, str>,
        has_blanks: bool,
    },
}

impl Part {
    pub(crate) fn column(name: &str, has_blanks: bool) -> Part {
        let usual = USUAL_NAMES.into_iter().find(|usual| *usual == name);
        Part::Column { name: usual.map_or_else(|| name.to_owned().into(), Cow::from), has_blanks }
    }

    fn has_value(&self) -> bool {
        matches!(self, Part::Time | Part::Level | Part::Column { .. })
    }
}

impl Layout {
    /// Parses a layout, or says what is wrong with it.
    pub(crate) fn parse(text: &str) -> Result<Layout, String> {
        let mut layout = Layout::default();
        let mut rest = text.trim_matches(' ');
        while let Some(first) = rest.chars().next() {
            let length = if rest.starts_with("{{") || rest.starts_with("}}") {
                layout.push_text(&rest[..1]);
                2
            } else if first == '{' {
                let end = rest.find('}').ok_or("a `{` is not closed: write `{{` for a brace")?;
                let (name, behind) = (&rest[1..end], &rest[end + 1..]);
                match name {
                    "message" if behind.is_empty() => {}
                    "message" => return Err("something follows {message}: put it last".into()),
                    name => layout.push_value(name)?,
                }
                end + 1
            } else if first == ' ' {
                layout.parts.push(Part::Blanks);
                rest.len() - rest.trim_start_matches(' ').len()
            } else {
                layout.push_text(&rest[..first.len_utf8()]);
                first.len_utf8()
            };
            rest = &rest[length..];
        }
        if !layout.parts.iter().any(Part::has_value) {
            return Err("it has no column: write it like \"{time} {level} {message}\"".into());
        }
        Ok(layout)
    }

    fn push_text(&mut self, text: &str) {
        match self.parts.last_mut() {
            Some(Part::Text(before)) => before.push_str(text),
            _ => self.parts.push(Part::Text(text.to_owned())),
        }
    }

    fn push_value(&mut self, name: &str) -> Result<(), String> {
        if matches!(self.parts.last(), Some(Part::Column { .. })) {
            return Err(format!("{{{name}}} touches a column: put a blank or a sign between them"));
        }
        self.parts.push(match (name, name.strip_suffix("...")) {
            ("" | "...", _) => return Err("a column has no name: write {_} to skip it".into()),
            ("time", _) => Part::Time,
            ("level", _) => Part::Level,
            (_, Some(name)) => Part::column(name, true),
            (name, None) => Part::column(name, false),
        });
        Ok(())
    }

    pub(crate) fn has_time(&self) -> bool {
        self.parts.contains(&Part::Time)
    }

    pub(crate) fn has_level(&self) -> bool {
        self.parts.contains(&Part::Level)
    }

    /// Sorts the layouts that ask more of a line first.
    pub(crate) fn rank(&self) -> impl Ord + use<> {
        let parts = self.parts.iter().filter(|part| **part != Part::Blanks).count();
        std::cmp::Reverse((self.has_time(), self.has_level(), parts))
    }
}

/// Writes the layout without its message.
impl fmt::Display for Layout {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.parts.iter().try_for_each(|part| match part {
            Part::Blanks => out.write_str(" "),
            Part::Text(text) => out.write_str(&text.replace('{', "{{").replace('}', "}}")),
            Part::Time => out.write_str("{time}"),
            Part::Level => out.write_str("{level}"),
            Part::Column { name, has_blanks: false } => write!(out, "{{{name}}}"),
            Part::Column { name, has_blanks: true } => write!(out, "{{{name}...}}"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_layout_is_written_as_it_is_read() {
        for text in ["{time} [{a...}/{level}]: {{{b}}} - ", "{a}\t{time}"] {
            assert_eq!(Layout::parse(&format!("{text}{{message}}")).unwrap().to_string(), text);
        }
    }

    #[test]
    fn a_layout_that_cannot_work_says_why() {
        for (text, cause) in [
            ("{time", "not closed"),
            ("{message} {time}", "put it last"),
            ("{a}{b}", "touches"),
            ("{} {message}", "no name"),
            ("- {message}", "no column"),
        ] {
            assert!(Layout::parse(text).unwrap_err().contains(cause), "{text}");
        }
    }
}
