//! Reads labels from a line for the step `extract`, by the rules of Loki's parsers ("Log queries"
//! in its manual). `make interop` compares them with Loki's own engine.

use needle_model::line_forms::labels::Labels;
use needle_model::line_forms::{LineParser, json_labels, json_member, label_name, logfmt_pairs};
use regex::Regex;

use crate::limits::COMPUTED_BYTES_MAX;
use crate::tree::{ERROR_LABEL, LabelFormat, LabelParser};

/// The labels that a parser reads from the line of a stream.
pub fn parsed_labels(parser: LineParser, line: &str, stream: &Labels) -> Labels {
    let format = match parser {
        LineParser::Json => LabelFormat::Json,
        LineParser::Logfmt => LabelFormat::Logfmt { is_strict: false, keeps_empty: false },
    };
    let parser = &LabelParser { format, name: String::new(), picks: Vec::new() };
    let mut labels = Labels::new();
    // Nested keys repeat their beginning, so the labels may be much longer than the line.
    let mut bytes = 0;
    let take = |name: &str, suffix: &str, value: &str| {
        if bytes <= COMPUTED_BYTES_MAX {
            bytes += name.len() + value.len();
            labels.insert([name, suffix].concat(), value.to_owned());
        }
    };
    LabelWriter { parser, stream, take }.read(line, None, None);
    labels
}

/// Collects the labels of one line.
pub struct LabelWriter<'w, F> {
    /// How the line is read.
    pub parser: &'w LabelParser,
    /// The labels of the stream. A key with the name of one gets a suffix.
    pub stream: &'w Labels,
    /// Receives the name of each label, its suffix and its value.
    pub take: F,
}

impl<F: FnMut(&str, &str, &str)> LabelWriter<'_, F> {
    /// `level` is that of a record whose attributes are the rest of its JSON object.
    pub fn read(&mut self, line: &str, level: Option<&str>, regex: Option<&Regex>) {
        let error = match (&self.parser.format, level) {
            (LabelFormat::Json, Some(level)) if !line.starts_with("{\"") => {
                return self.object_without_text(line, level);
            }
            (LabelFormat::Json, _) => (!self.json(line)).then_some("JSONParserErr"),
            (LabelFormat::Logfmt { is_strict, keeps_empty }, _) => {
                (!self.logfmt(line, *is_strict, *keeps_empty)).then_some("LogfmtParserErr")
            }
            (LabelFormat::Regex(_, names), _) => {
                let Some(groups) = regex.and_then(|regex| regex.captures(line)) else { return };
                for (name, group) in names.iter().zip(groups.iter().skip(1)) {
                    name.iter().for_each(|name| self.add(name, group.map_or("", |it| it.as_str())));
                }
                None
            }
            (LabelFormat::Pattern(parts), _) => return self.pattern(line, parts),
        };
        error.inspect(|error| self.add(ERROR_LABEL, error));
    }

    fn add(&mut self, name: &str, value: &str) {
        let suffix = if self.stream.contains_key(name) { "_extracted" } else { "" };
        (self.take)(name, suffix, value);
    }

    fn object_without_text(&mut self, message: &str, level: &str) {
        let known = [("level", level), ("message", message), ("msg", message)];
        for (key, value) in known.into_iter().filter(|(_, value)| !value.is_empty()) {
            if self.parser.picks.is_empty() {
                self.add(key, value);
            }
            let picks = self.parser.picks.iter().filter(|(_, path)| path[..] == [key]);
            picks.for_each(|(name, _)| self.add(name, value));
        }
    }

    /// Returns whether the line begins with an object. The members before an error are kept.
    fn json(&mut self, line: &str) -> bool {
        if self.parser.picks.is_empty() {
            return json_labels(line, &mut |name, value| self.add(name, value));
        }
        for (name, path) in &self.parser.picks {
            json_member(line, path).inspect(|value| self.add(name, value));
        }
        line.is_empty() || line.starts_with(['{', '[', '"'])
    }

    /// Returns false at the first invalid pair of a strict parser. Another one skips it.
    fn logfmt(&mut self, line: &str, is_strict: bool, keeps_empty: bool) -> bool {
        for pair in logfmt_pairs(line) {
            match pair {
                None if is_strict => return false,
                Some((key, value)) if !self.parser.picks.is_empty() => {
                    let picks = self.parser.picks.iter().filter(|(_, path)| path[..] == [key]);
                    picks.for_each(|(name, _)| self.add(name, &value));
                }
                Some((key, value)) if keeps_empty || !value.is_empty() => {
                    self.add(&label_name(key), &value);
                }
                _ => {}
            }
        }
        true
    }

    /// Each name takes the text up to the literal behind it, or the rest if that does not follow.
    fn pattern(&mut self, line: &str, (start, parts): &(String, Vec<(String, String)>)) {
        let Some(mut rest) = line.strip_prefix(start).filter(|_| !line.is_empty()) else { return };
        for (name, literal) in parts {
            let halves = rest.split_once(literal).filter(|_| !literal.is_empty());
            if name != "_" {
                self.add(name, halves.map_or(rest, |(value, _)| value));
            }
            let Some((_, behind)) = halves else { return };
            rest = behind;
        }
    }
}
