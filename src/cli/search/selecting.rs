//! Makes one query of the arguments and flags with which `grep` and `tail` select records.

use anyhow::bail;
use clap::Args;
use needle_query::{Query, regex_text};
use needle_storage::predicate::{Predicate, TextTest};

use super::posix_regex;
use super::typed_query::parse_typed;
use crate::cli::arguments::{SelectionArguments, ServerArguments, parse_query};
use crate::terminal::note;

/// The query, and the flags that add to it.
#[derive(Debug, Args)]
pub(crate) struct SelectingArguments {
    /// Query: words, "phrases", service:web, level>=warn, duration>500ms, id:X [default: all].
    pub(crate) query: Vec<String>,
    #[command(flatten)]
    selection: SelectionArguments,
    /// Regular expression on lines and span names; repeat it for alternatives.
    #[arg(short = 'e', long = "regexp", value_name = "REGEX", allow_hyphen_values = true)]
    expressions: Vec<String>,
    /// Read the first argument as a regular expression, unless -e gives one.
    #[arg(short = 'E', long)]
    extended_regexp: bool,
    /// Read the first argument, or each -e, as a text that may stand anywhere in a line.
    #[arg(short = 'F', long, conflicts_with = "extended_regexp")]
    fixed_strings: bool,
    /// Ignore case in -e, -E and -F; words always ignore it.
    #[arg(short, long)]
    ignore_case: bool,
    /// Select records that do not match.
    #[arg(short = 'v', long)]
    invert_match: bool,
}

impl SelectingArguments {
    /// The whole query. `-v` inverts the query and the patterns. `--service` and `--level` choose
    /// the records that are searched, as the names of files do for grep; only without a query does
    /// `-v` invert them.
    pub(crate) fn whole(
        &self,
        server: Option<&ServerArguments>,
        is_quiet: bool,
    ) -> anyhow::Result<String> {
        let (patterns, words) = self.patterns_and_words();
        if patterns.is_empty() && (self.fixed_strings || self.extended_regexp) {
            bail!("-E and -F need a pattern: give it as the first argument");
        }
        if self.ignore_case && patterns.is_empty() && !is_quiet && depends_on_case(words) {
            note("-i applies only to -e, -E and -F: in a query, write /text/i or field:/text/i");
        }
        let is_plain_e = !self.fixed_strings && !self.extended_regexp;
        if is_plain_e && !is_quiet && patterns.iter().any(|pattern| pattern.contains("\\|")) {
            note("in -e, \\| is the character itself: write a|b for alternatives");
        }
        if patterns.is_empty() && !self.invert_match {
            return self.selection.query(words, server, is_quiet);
        }

        let typed = parse_typed(&Query::text_of_arguments(words), server, is_quiet)?;
        let searched = parse_query(&typed.text_with(&[self.condition_of(patterns)]))?;
        let selection = self.selection.conditions();
        let text = searched.translated_text();
        let has_only_steps =
            Query::pipe_position(text).is_some_and(|pipe| matches!(text[..pipe].trim(), "" | "*"));
        Ok(match searched.filter() {
            _ if !self.invert_match => searched.text_with(&selection),
            _ if has_only_steps => bail!(
                "-v inverts the query before its pipe, and there is none: write `| where -(...)`"
            ),
            Predicate::All => parse_query(&searched.text_with(&selection))?.inverted_text(),
            _ => parse_query(&searched.inverted_text())?.text_with(&selection),
        })
    }

    /// The condition for the services that are searched. `None` if `-v` inverts `--service` itself.
    pub(crate) fn searched_services(&self) -> Option<String> {
        let (patterns, words) = self.patterns_and_words();
        let typed = Query::parse(&Query::text_of_arguments(words));
        let matches_all = typed.is_ok_and(|query| matches!(query.filter(), Predicate::All));
        let is_inverted = self.invert_match && patterns.is_empty() && matches_all;
        self.selection.service_condition().filter(|_| !is_inverted)
    }

    /// The patterns, and the arguments that are a query. Without `-e`, grep takes its first operand
    /// as the pattern (POSIX, grep, "OPERANDS").
    fn patterns_and_words(&self) -> (&[String], &[String]) {
        if self.expressions.is_empty() && (self.extended_regexp || self.fixed_strings) {
            self.query.split_at(self.query.len().min(1))
        } else {
            (&self.expressions, &self.query)
        }
    }

    /// The condition that one of some patterns matches. `-E` and `-F` search only the line, and
    /// each line of a pattern is one of its own (POSIX, grep, "OPTIONS").
    fn condition_of(&self, patterns: &[String]) -> String {
        let case = if self.ignore_case { "(?i)" } else { "" };
        let with_case = |pattern: &str| regex_text(&format!("{case}{pattern}"));
        let in_line = |pattern: String| format!("needle.line:{}", with_case(&pattern));
        let lines = patterns.iter().flat_map(|pattern| pattern.split('\n'));
        let conditions: Vec<String> = if self.fixed_strings {
            lines.map(regex::escape).map(in_line).collect()
        } else if self.extended_regexp {
            lines.map(posix_regex::translated).map(in_line).collect()
        } else {
            patterns.iter().map(|pattern| with_case(pattern)).collect()
        };
        conditions.join(" OR ")
    }
}

/// Whether a query has a test that can compare with case.
fn depends_on_case(words: &[String]) -> bool {
    let compares_case = |test: &Predicate| {
        matches!(test, Predicate::Field { .. } | Predicate::Text(TextTest::Regex(_)))
    };
    let query = Query::parse(&Query::text_of_arguments(words));
    query.is_ok_and(|query| query.filter().has_test(compares_case))
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Arguments {
        #[command(flatten)]
        selecting: SelectingArguments,
    }

    fn whole(arguments: &[&str]) -> anyhow::Result<String> {
        Arguments::parse_from([&["needle"], arguments].concat()).selecting.whole(None, true)
    }

    #[test]
    fn arguments_and_flags_become_one_query() {
        for (arguments, query) in [
            (&["a OR b"][..], "a OR b"),
            (&["-ie", "x+"], "/(?i)x+/"),
            (&["a OR b", "-e", "x", "-e", "y"], "(a OR b) (/x/ OR /y/)"),
            (&["-v", "-e", "GET /api"], "NOT (/GET \\/api/)"),
            (&["-e", "a\\/b\\\\/"], "/a\\/b\\\\\\//"),
            (&["-E", "a|b", "level:error"], "level:error needle.line:/a|b/"),
            (&["-E", "-e", "a|b", "c"], "c needle.line:/a|b/"),
            (&["-Fi", "a[0].b"], "needle.line:/(?i)a\\[0\\]\\.b/"),
            (&["-F", "-e", "a|b\nc"], "(needle.line:/a\\|b/ OR needle.line:/c/)"),
            (&["-v", "a OR b | count()", "--service", "w"], "NOT ((a OR b)) service:w | count()"),
            (&["-v", "--service", "w", "--service", "x y"], "NOT ((service:w OR service:\"x y\"))"),
            (
                &["a OR b | patterns", "-e", "x", "--level", "warn"],
                "(a OR b) /x/ level>=warn | patterns",
            ),
        ] {
            assert_eq!(whole(arguments).unwrap(), query);
        }
        assert!(whole(&["-v", "| where a"]).unwrap_err().to_string().contains("| where -("));
        assert!(whole(&["-F"]).unwrap_err().to_string().contains("need a pattern"));
    }
}
