//! Prints records as the lines that they came in, which is the default of `grep --stdin`.

use needle_query::{Query, RowMaker};
use needle_storage::model::ORIGINAL_KEY;
use serde_json::Value;

use super::{LineKind, Printer, logfmt_pairs, pairs};
use crate::cli::response_reader::{Record, plain};
use crate::terminal::{visible, visible_lines};

/// What the lines of a query's matches show of it.
pub(super) struct LineQuery {
    marks: RowMaker,
    /// The fields that its steps set.
    set_names: Vec<String>,
}

impl Printer {
    /// Makes the format for people print the lines that the matches of a query came in.
    pub(crate) fn use_sent_lines(&mut self, query: &Query) {
        let set_names = query.written_names().into_iter().map(str::to_owned).collect();
        self.line_query = Some(LineQuery { marks: RowMaker::of(query), set_names });
    }

    /// Prints the lines of a record, and behind the first one the fields that steps have set.
    pub(crate) fn sent_lines(
        &mut self,
        lines: &str,
        fields: &str,
        mark: LineKind,
    ) -> anyhow::Result<()> {
        let text = self.lines_text(lines, fields, mark);
        Ok(self.output.line(&text)?)
    }

    /// The same text for a stored record.
    pub(super) fn stored_lines_text(&self, record: &Record, mark: LineKind) -> String {
        let set_names = self.line_query.iter().flat_map(|query| &query.set_names);
        let value = |name: &String| Some((name.clone(), plain(record.attributes.get(name)?)));
        let fields = logfmt_pairs(Vec::from_iter(set_names.clone().filter_map(value)));

        let has_own_body = set_names.into_iter().all(|name| name != "body");
        let original = record.attributes.get(ORIGINAL_KEY).and_then(Value::as_str);
        let sent = original.or(record.app_line.as_deref()).filter(|_| has_own_body);
        self.lines_text(&sent.map_or_else(|| record.text(), str::to_owned), &fields, mark)
    }

    fn lines_text(&self, lines: &str, fields: &str, mark: LineKind) -> String {
        let query = self.line_query.as_ref().filter(|_| mark != LineKind::Context);
        let shown = |line: &str| {
            let line = line.trim_end_matches('\r');
            let line = if self.output.terminal { visible_lines(line) } else { line.to_owned() };
            let Some(query) = query else { return line };
            pairs::painted(&query.marks.marked(&line), anstyle::Style::new(), self.paint())
        };
        let mut lines = Vec::from_iter(lines.split('\n').map(shown));
        if !fields.is_empty() {
            lines[0] += &format!("  {}", self.formatter.dimmed(&visible(fields)));
        }
        self.mark(mark) + &lines.join(if mark == LineKind::None { "\n" } else { "\n  " })
    }
}
