//! Prints records as the lines that they came in, which is the default of `grep --stdin`.

use needle_query::{Query, RowMaker};
use needle_storage::model::ORIGINAL_KEY;
use serde_json::Value;

use super::{RecordFormatter, logfmt_pairs, pairs};
use crate::cli::response_reader::{Record, plain};
use crate::terminal::{visible, visible_lines};

/// Formats the lines of the matches of a query.
pub(super) struct LineFormatter {
    marks: RowMaker,
    /// The fields that the steps of the query set.
    set_names: Vec<String>,
    is_terminal: bool,
}

impl LineFormatter {
    pub(super) fn new(query: &Query, is_terminal: bool) -> LineFormatter {
        let set_names = query.written_names().into_iter().map(str::to_owned).collect();
        LineFormatter { marks: RowMaker::of(query), set_names, is_terminal }
    }

    /// The lines of a record. The fields that steps have set follow the first one.
    pub(super) fn lines(&self, record: &Record, formatter: &RecordFormatter) -> Vec<String> {
        let original = record.attributes.get(ORIGINAL_KEY).and_then(Value::as_str);
        let has_new_body = self.set_names.iter().any(|name| name == "body");
        let sent = original.or(record.app_line.as_deref()).filter(|_| !has_new_body);
        let text = sent.map_or_else(|| record.text(), str::to_owned);
        let text = if self.is_terminal { visible_lines(&text) } else { text };

        let painted = |line: &str| {
            pairs::painted(&self.marks.marked(line), anstyle::Style::new(), formatter.paint)
        };
        let mut lines = Vec::from_iter(text.lines().map(painted));

        let value = |name: &String| Some((name.clone(), plain(record.attributes.get(name)?)));
        let fields = logfmt_pairs(Vec::from_iter(self.set_names.iter().filter_map(value)));
        if let Some(first) = lines.first_mut().filter(|_| !fields.is_empty()) {
            *first = format!("{first}  {}", formatter.dimmed(&visible(&fields)));
        }
        lines
    }
}
