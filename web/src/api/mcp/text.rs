//! Builds the text of an answer within its size. Each line is one line of the answer, whatever a
//! service has logged.

use needle_query::{Completeness, CompletenessState, one_line};

/// Of a whole answer. Clients refuse or cut much longer ones.
pub(super) const BYTES_MAX: usize = 32 << 10;
/// Of the remarks at its end, and of its link.
const REMARKS_BYTES_MAX: usize = 3 << 10;
const LINK_BYTES_MAX: usize = 2 << 10;
/// Of its lines. The rest is for the lines that say `truncated`.
pub(super) const BODY_BYTES_MAX: usize = BYTES_MAX - REMARKS_BYTES_MAX - LINK_BYTES_MAX - 1024;
const LINE_BYTES_MAX: usize = 4000;
const REMARK_BYTES_MAX: usize = 700;

pub(super) struct Text {
    body: String,
    /// The lines that had no room.
    omitted: usize,
    has_cut_line: bool,
    remarks: String,
    link: String,
}

impl Text {
    /// `link` is relative to `base`. A very long one loses its query.
    pub(super) fn new(base: &str, link: &str) -> Text {
        let mut link = format!("{base}{link}");
        if link.len() > LINK_BYTES_MAX {
            link.truncate(link.floor_char_boundary(link.find('?').unwrap_or(LINK_BYTES_MAX)));
        }
        Text { body: String::new(), omitted: 0, has_cut_line: false, remarks: String::new(), link }
    }

    pub(super) fn line(&mut self, line: &str) {
        if self.omitted > 0 {
            self.omitted += 1;
            return;
        }
        let shown = one_line(line, LINE_BYTES_MAX);
        if self.body.len() + shown.len() >= BODY_BYTES_MAX {
            self.omitted = 1;
        } else {
            self.has_cut_line |= shown.len() > LINE_BYTES_MAX - 16 && shown.ends_with('…');
            self.body.extend([&shown, "\n"]);
        }
    }

    /// A row of a table.
    pub(super) fn row(&mut self, cells: impl IntoIterator<Item = impl AsRef<str>>) {
        let cell =
            |cell: &str| if cell.is_empty() { "-".to_owned() } else { cell.replace('|', "\\|") };
        self.line(&Vec::from_iter(cells.into_iter().map(|it| cell(it.as_ref()))).join(" | "));
    }

    /// Says so if only `shown` of `all` things are in the answer.
    pub(super) fn limited(&mut self, shown: usize, all: usize, things: &str) {
        if all > shown {
            let hint = if self.omitted == 0 { "; a larger limit shows more" } else { "" };
            self.remark(&format!("truncated: {shown} of {all} {things}{hint}"));
        }
    }

    /// A line at the end, which stays if the answer is too long.
    pub(super) fn remark(&mut self, remark: &str) {
        let remark = one_line(remark, REMARK_BYTES_MAX);
        if self.remarks.len() + remark.len() < REMARKS_BYTES_MAX {
            self.remarks.extend([&remark, "\n"]);
        }
    }

    pub(super) fn finish(mut self, notes: &[String], completeness: &Completeness) -> String {
        let reasons = completeness.reasons.join("; ");
        match completeness.state {
            CompletenessState::Complete if reasons.is_empty() => {}
            CompletenessState::Complete => self.remark(&reasons),
            CompletenessState::Arriving => {
                self.remark(&format!("more records may still arrive: {reasons}"));
            }
            CompletenessState::Partial => self.remark(&format!("partial answer: {reasons}")),
        }
        notes.iter().for_each(|note| self.remark(&format!("note: {note}")));
        if self.omitted > 0 {
            self.body += &format!("truncated: {} more lines; narrow the query\n", self.omitted);
        }
        if self.has_cut_line {
            self.body += "truncated: the lines that end with …\n";
        }
        let label = if self.link.is_empty() { "" } else { "link: " };
        format!("{}{}{label}{}", self.body, self.remarks, self.link)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_answer_keeps_its_size_its_link_and_the_word_truncated() {
        let long = "é\n".repeat(9000);
        let mut text = Text::new("https://n.example", &format!("/explore?q={long}"));
        (0..100).for_each(|_| text.line(&long));
        let state = CompletenessState::Partial;
        let completeness =
            Completeness { state, reasons: vec![long.clone()], ..Default::default() };
        let text = text.finish(&vec![long; 20], &completeness);
        assert!(text.len() <= BYTES_MAX, "{}", text.len());
        assert!(text.contains("\ntruncated: 94 more lines") && text.contains("\npartial answer: "));
        assert!(text.ends_with("\nlink: https://n.example/explore"));
    }
}
