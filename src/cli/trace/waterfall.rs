//! The tree of a journey with bars beside it.

use anstyle::{AnsiColor, Style};
use jiff::tz::TimeZone;
use needle_api::{FailureSource, Inference, JourneyError};

use super::super::output::{
    RecordFormatter, clock, commas, level_style, paint_service, plural, shown,
};
use super::super::response_reader::{Journey, Node, Record};
use super::Logs;
use super::bar::{Kind, Scale};
use super::fold::FoldedTime;
use super::shown_nodes::{self, ShownNode};
use super::time_notes::time_notes;
use crate::cli::arguments::time::human_duration;
use crate::terminal::{TextStyler, fit, visible, width, wrapped};

const DIM: Style = Style::new().dimmed();
const UNDECIDED: Style = AnsiColor::Yellow.on_default();
const ERROR: Style = AnsiColor::Red.on_default().bold();
/// Log records below each span if they are shortened. Errors are always shown.
const LOGS_MAX: usize = 12;
/// The smallest width with room for the tree and the bars.
const COLUMNS_MIN: usize = 40;

/// What is shown, and with which characters.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RenderOptions {
    pub(crate) columns: usize,
    pub(crate) ascii: bool,
    /// Whether to mark the critical path.
    pub(crate) critical: bool,
    /// Whether each node gets a row.
    pub(crate) unfold: bool,
    pub(crate) logs: Logs,
    /// Whether times are moved by the estimated clock offsets.
    pub(crate) corrected: bool,
    /// Whether to shorten the logs of each span and their attributes.
    pub(crate) is_shortened: bool,
}

/// Characters of the tree.
struct Glyphs {
    branch: &'static str,
    last: &'static str,
    pass: &'static str,
    /// Before the number of hidden levels.
    far: &'static str,
    error: &'static str,
    critical: &'static str,
    inferred: &'static str,
    /// Inferred, with several possible parents.
    undecided: &'static str,
}

/// Levels of the tree that are drawn. Deeper rows begin with the number of hidden levels.
const LEVELS_MAX: usize = 24;

const UNICODE: Glyphs = Glyphs {
    branch: "├ ",
    last: "└ ",
    pass: "│ ",
    far: "⋯",
    error: "✗",
    critical: "◆",
    inferred: "·",
    undecided: "?",
};
const ASCII: Glyphs = Glyphs {
    branch: "|-",
    last: "`-",
    pass: "| ",
    far: "...",
    error: "x",
    critical: "*",
    inferred: ".",
    undecided: "?",
};

/// Draws a journey.
pub(crate) struct Waterfall<'a> {
    journey: &'a Journey,
    look: RenderOptions,
    paint: TextStyler,
    zone: &'a TimeZone,
    glyphs: &'static Glyphs,
    time: FoldedTime,
}

/// A node and the lines of the tree around it.
struct Row<'a> {
    node: &'a Node,
    /// The tree before the node.
    tree: String,
    /// The tree before the lines below the node.
    below: String,
    has_children: bool,
    /// The siblings that it stands for.
    repeats: usize,
}

impl<'a> Waterfall<'a> {
    /// Prepares a journey.
    pub(crate) fn new(
        journey: &'a Journey,
        look: RenderOptions,
        paint: TextStyler,
        zone: &'a TimeZone,
    ) -> Waterfall<'a> {
        let look = RenderOptions { columns: look.columns.max(COLUMNS_MIN), ..look };
        let glyphs = if look.ascii { &ASCII } else { &UNICODE };
        Waterfall { journey, look, paint, zone, glyphs, time: FoldedTime::of(journey) }
    }

    /// All lines: completeness, totals and ids, the tree, and the legend.
    pub(crate) fn lines(&self) -> anyhow::Result<Vec<String>> {
        let mut lines = vec![shown(&self.journey.completeness.words())];
        lines.extend(self.head());
        lines.extend(self.failure_lines());
        let rows = self.rows();
        let labels: Vec<Label> = rows.iter().map(|row| self.label(row)).collect();
        let label_columns = labels
            .iter()
            .map(Label::width)
            .max()
            .unwrap_or(0)
            .clamp(20, self.look.columns * 11 / 20);
        let scale = Scale {
            columns: self.look.columns.saturating_sub(label_columns + 6).max(8),
            total_ns: self.time.drawn_ns(self.journey.duration_ns).max(1),
            ascii: self.look.ascii,
        };
        lines.push(format!(
            "{}{}",
            " ".repeat(label_columns + 2),
            self.paint.on(DIM, &scale.axis(|drawn_ns| human_duration(self.time.time_ns(drawn_ns))))
        ));
        let mut has_inferred_logs = false;
        for (row, label) in rows.iter().zip(&labels) {
            lines.push(self.node_line(row, label, label_columns, scale));
            if let Some(inference) = &row.node.inferred {
                let lack = inference.lack.as_ref().map(|it| format!(": {it}")).unwrap_or_default();
                let text = format!(
                    "{} ({:.0}% confidence{lack})",
                    inference.reason,
                    inference.confidence * 100.0
                );
                let style = if inference.candidates.is_empty() { DIM } else { UNDECIDED };
                let columns = self.look.columns.saturating_sub(width(&row.below) + 4);
                let mut sign = self.sign(inference);
                for text in wrapped(&shown(&text), columns) {
                    let text = self.paint.on(style, &format!("  {sign} {text}"));
                    lines.push(format!("{}{text}", row.below));
                    sign = " ";
                }
            }
            if row.repeats > 0 {
                let count = commas(row.repeats as u64 + 1);
                let text = format!("  {count} x this step, the slowest shown (--unfold)");
                lines.push(format!("{}{}", row.below, self.paint.on(DIM, &text)));
            }
            lines.extend(self.failure_line(row));
            has_inferred_logs |= self.add_log_lines(row, &mut lines)?;
        }
        lines.extend(self.mention_lines());
        for line in self.foot(has_inferred_logs) {
            // Only the legend has colours, and it is short.
            let is_plain = !line.contains(['\x1b']);
            let columns = if is_plain { self.look.columns - 2 } else { usize::MAX };
            lines.push(wrapped(&line, columns).join("\n  "));
        }
        Ok(lines)
    }

    fn head(&self) -> Vec<String> {
        let journey = self.journey;
        let (spans, logs, errors) = journey.services.iter().fold((0, 0, 0), |sum, service| {
            (
                sum.0 + service.spans as u64,
                sum.1 + service.logs as u64,
                sum.2 + service.errors as u64,
            )
        });
        let log_only = journey.services.iter().filter(|service| service.inferred).count();
        let mut services = plural(journey.services.len() as u64, "service");
        if log_only > 0 {
            services.push_str(&format!(" ({log_only} log-only)"));
        }
        let time = format!("{}   {}", clock(journey.start, self.zone), self.duration());
        let mut totals = format!("{}, {}, {services}", plural(spans, "span"), plural(logs, "log"));
        let errors =
            if errors > 0 { format!("{} {errors}", self.glyphs.error) } else { String::new() };
        let columns = width(&time) + width(&totals) + width(&errors) + 6;
        if !errors.is_empty() {
            totals = format!("{totals}   {}", self.paint.on(ERROR, &errors));
        }
        let is_wide = columns > self.look.columns;
        let mut lines =
            if is_wide { vec![time, totals] } else { vec![format!("{time}   {totals}")] };
        for (kind, ids) in [("trace", &journey.trace_ids), ("request", &journey.request_ids)] {
            match ids.as_slice() {
                [] => {}
                [id] => lines.push(format!("{kind} {}", shown(id))),
                ids => lines.push(format!(
                    "{} {kind}s {}",
                    ids.len(),
                    ids.iter().map(|id| shown(id)).collect::<Vec<_>>().join(" ")
                )),
            }
        }
        lines
    }

    /// The error with which the journey began to fail, and its place.
    fn failure_lines(&self) -> Vec<String> {
        let Some(JourneyError { service, text, exception, .. }) = &self.journey.first_error else {
            return Vec::new();
        };
        let thrown = exception.as_ref().map(|it| format!("{}: {}", it.kind, it.message));
        let location = exception.as_ref().and_then(|it| it.location.as_ref());
        let place = location.map(|at| format!(", at {at}")).unwrap_or_default();
        let first_line = text.lines().next().unwrap_or_default();
        let (sign, what) = (self.glyphs.error, thrown.as_deref().unwrap_or(first_line));
        let text = shown(&format!("{sign} {what} (in {service}{place})"));
        wrapped(&text, self.look.columns).iter().map(|line| self.paint.on(ERROR, line)).collect()
    }

    /// The duration of the journey. With long pauses, the duration up to the first pause comes
    /// first.
    fn duration(&self) -> String {
        let journey = self.journey;
        let whole = human_duration(journey.duration_ns);
        let Some(pause) = journey.pauses.first() else { return whole };
        let own_ns = i128::from(pause.start.0) - journey.start.as_nanosecond();
        let own = human_duration(i64::try_from(own_ns).unwrap_or(journey.duration_ns));
        format!("{own} (with later records {whole})")
    }

    /// Why a span failed.
    fn failure_line(&self, row: &Row<'_>) -> Option<String> {
        let failure = row.node.failure.as_ref().filter(|_| row.node.span.is_some())?;
        let text = match (failure.source, failure.message.as_deref()) {
            (FailureSource::Log, _) => "logged an error, but the span has no status".to_owned(),
            (FailureSource::Event, Some(message)) => {
                format!("{message} (exception event, but the span has no status)")
            }
            (_, message) => message?.to_owned(),
        };
        let text = format!("  {} {}", self.glyphs.error, shown(&text));
        Some(format!("{}{}", row.below, self.paint.on(ERROR, &text)))
    }

    /// The nodes with the lines of the tree. They are in pre-order, so a pass from the end finds
    /// out whether a sibling follows.
    fn rows(&self) -> Vec<Row<'a>> {
        let nodes = shown_nodes::of(self.journey, self.look.unfold);
        let mut follows = vec![false; nodes.len()];
        let mut open: Vec<bool> = Vec::new();
        for (index, &ShownNode { depth, .. }) in nodes.iter().enumerate().rev() {
            open.resize(depth + 1, false);
            follows[index] = open[depth];
            open[depth] = true;
        }
        let mut passes: Vec<bool> = Vec::new();
        let mut rows = Vec::with_capacity(nodes.len());
        for (index, &ShownNode { node, depth, repeats }) in nodes.iter().enumerate() {
            passes.truncate(depth);
            let hidden = depth.saturating_sub(LEVELS_MAX);
            let mut before =
                if hidden > 0 { format!("{}{hidden} ", self.glyphs.far) } else { String::new() };
            before.extend(
                passes
                    .iter()
                    .skip(1 + hidden)
                    .map(|pass| if *pass { self.glyphs.pass } else { "  " }),
            );
            let (branch, continued) = match (depth, follows[index]) {
                (0, _) => ("", ""),
                (_, true) => (self.glyphs.branch, self.glyphs.pass),
                (_, false) => (self.glyphs.last, "  "),
            };
            passes.resize(depth, false);
            passes.push(follows[index]);
            let has_children = nodes.get(index + 1).is_some_and(|next| next.depth > depth);
            let below = format!(
                "{before}{continued}{}",
                if has_children { self.glyphs.pass } else { "  " }
            );
            rows.push(Row {
                node,
                tree: format!("{before}{branch}"),
                below,
                has_children,
                repeats,
            });
        }
        rows
    }

    fn sign(&self, inference: &Inference) -> &'static str {
        if inference.candidates.is_empty() { self.glyphs.inferred } else { self.glyphs.undecided }
    }

    fn label(&self, row: &Row<'_>) -> Label {
        let node = row.node;
        if node.missing {
            return Label {
                tree: row.tree.clone(),
                service: String::new(),
                name: "(missing parent)".to_owned(),
                duration: String::new(),
            };
        }
        let log_only = node.is_estimated();
        let name = match (log_only, node.logs.len()) {
            (true, lines) => format!("(logs only) {}", plural(lines as u64, "line")),
            (false, _) => {
                let label = &node.label;
                // A row below a call shows its other side.
                let target = node.target.as_ref().filter(|_| !row.has_children);
                shown(&target.map_or(label.to_owned(), |it| format!("{label} on {it}")))
            }
        };
        let about = if log_only { "~" } else { "" };
        Label {
            tree: row.tree.clone(),
            service: format!(
                "{}{}",
                visible(&node.service),
                node.inferred.as_ref().map_or("", |inference| self.sign(inference))
            ),
            name,
            duration: format!("{about}{}", human_duration(node.duration_ns)),
        }
    }

    fn node_line(
        &self,
        row: &Row<'_>,
        label: &Label,
        label_columns: usize,
        scale: Scale,
    ) -> String {
        let node = row.node;
        let failed = node.status.as_deref() == Some("error");
        let mut line = label.line(label_columns, self.look.ascii, &node.service, self.paint);
        line.push_str("  ");
        if !node.missing {
            let kind = match (node.is_estimated(), failed) {
                (true, _) => Kind::Inferred,
                (false, true) => Kind::Error,
                (false, false) => Kind::Span,
            };
            let start = node.start.as_nanosecond() - self.journey.start.as_nanosecond();
            let start = i64::try_from(start).unwrap_or(if start < 0 { 0 } else { i64::MAX });
            let end = self.time.drawn_ns(start.saturating_add(node.duration_ns.max(0)));
            let start = self.time.drawn_ns(start);
            let bar = scale.bar(start, end.saturating_sub(start), kind);
            line.push_str(&self.paint.on(if failed { ERROR } else { Style::new() }, &bar));
        }
        let mut signs = Vec::new();
        if failed {
            signs.push(self.paint.on(ERROR, self.glyphs.error));
        }
        if self.look.critical && node.critical {
            signs.push(self.glyphs.critical.to_owned());
        }
        signs.extend(node.flags.iter().map(|flag| format!("[{}]", shown(&flag.replace('_', " ")))));
        let line = if signs.is_empty() { line } else { format!("{line} {}", signs.join(" ")) };
        line.trim_end().to_owned()
    }

    /// Adds the logs and events of a node. Returns whether one of them is assigned by inference.
    fn add_log_lines(&self, row: &Row<'_>, lines: &mut Vec<String>) -> anyhow::Result<bool> {
        let mut has_inferred = false;
        let mut hidden = 0;
        let formatter = self.formatter();
        let taken = width(&row.below) + 15;
        for (index, record) in logs_and_events(row.node)?.into_iter().enumerate() {
            let wanted = match self.look.logs {
                Logs::All if self.look.is_shortened && index >= LOGS_MAX => {
                    hidden += u64::from(!record.is_failure());
                    record.is_failure()
                }
                Logs::All => true,
                Logs::Errors => record.is_failure(),
                Logs::None => false,
            };
            if wanted {
                let time = row
                    .node
                    .shown(record.timestamp)
                    .to_zoned_datetime(self.zone.clone())
                    .strftime("%H:%M:%S%.3f")
                    .to_string();
                let style = if record.is_failure() { level_style(&record) } else { DIM };
                let mut texts = formatter.lines(&record, "", taken, false).into_iter();
                let first = texts.next().unwrap_or_default();
                has_inferred |= record.inferred.is_some();
                let why = record
                    .inferred
                    .as_ref()
                    .map_or(String::new(), |inference| self.log_inference(inference));
                lines.push(format!("{}  {} {first}{why}", row.below, self.paint.on(style, &time)));
                lines.extend(texts.map(|text| format!("{}      {text}", row.below)));
            }
        }
        if hidden > 0 {
            let hidden = format!("… {} more log records (--logs=all)", commas(hidden));
            lines.push(format!("{}  {}", row.below, self.paint.on(DIM, &hidden)));
        }
        Ok(has_inferred)
    }

    fn formatter(&self) -> RecordFormatter {
        RecordFormatter {
            paint: self.paint,
            columns: self.look.is_shortened.then_some(self.look.columns),
        }
    }

    /// The records that mention an id of the journey, and are not in its tree.
    fn mention_lines(&self) -> Vec<String> {
        let Some(mentions) = &self.journey.mentions else { return Vec::new() };
        let unsearched = mentions.partial.then(|| {
            shown(&format!("attributes were not searched in time for its id: {}", mentions.query))
        });
        if mentions.records.is_empty() {
            return Vec::from_iter(unsearched);
        }
        let noun = if mentions.records.iter().any(Record::is_span) { "record" } else { "log" };
        let count = plural(mentions.records.len() as u64, noun);
        let more = if mentions.has_more { "more than " } else { "" };
        let is_wanted = |record: &&Record| match self.look.logs {
            Logs::All => true,
            Logs::Errors => record.is_failure(),
            Logs::None => false,
        };
        let wanted = Vec::from_iter(mentions.records.iter().filter(is_wanted));
        let colon = if wanted.is_empty() && !mentions.has_more { "" } else { ":" };
        let mut lines = vec![format!("its id is also mentioned in {more}{count}{colon}")];
        for record in wanted {
            let time =
                record.timestamp.to_zoned_datetime(self.zone.clone()).strftime("%H:%M:%S%.3f");
            let time = self.paint.on(DIM, &time.to_string());
            let service = paint_service(&record.service, &visible(&record.service), self.paint);
            let taken = width(&record.service) + 16;
            let mut texts = self.formatter().lines(record, "", taken, false).into_iter();
            lines.push(format!("  {time} {service} {}", texts.next().unwrap_or_default()));
            lines.extend(texts.map(|text| format!("      {text}")));
        }
        if mentions.has_more {
            lines.push(shown(&format!("  this query finds all: {}", mentions.query)));
        }
        lines.extend(unsearched);
        lines
    }

    /// Why a log record without a span id is assigned to this span; only the sign if that is almost
    /// certain.
    fn log_inference(&self, inference: &Inference) -> String {
        const CERTAIN: f64 = 0.9;
        let sign = self.sign(inference);
        let text = if inference.confidence >= CERTAIN {
            sign.to_owned()
        } else {
            format!(
                "{sign} {} ({:.0}% confidence)",
                shown(&inference.reason),
                inference.confidence * 100.0
            )
        };
        format!("  {}", self.paint.on(DIM, &text))
    }

    /// The legend and notes. `has_inferred_logs`: whether a log record is assigned by inference.
    fn foot(&self, has_inferred_logs: bool) -> Vec<String> {
        let journey = self.journey;
        let mut lines = Vec::new();
        let mut legend = Vec::new();
        if self.look.critical {
            legend.push(format!("{} critical path (estimated)", self.glyphs.critical));
        }
        if journey.nodes.iter().any(|node| node.status.as_deref() == Some("error")) {
            legend.push(format!("{} error", self.glyphs.error));
        }
        if has_inferred_logs || journey.nodes.iter().any(|node| node.inferred.is_some()) {
            legend.push(format!("{} inferred", self.glyphs.inferred));
        }
        if journey
            .nodes
            .iter()
            .filter_map(|node| node.inferred.as_ref())
            .any(|inference| !inference.candidates.is_empty())
        {
            legend.push(format!(
                "{} several possible parents: shown below a certain ancestor",
                self.glyphs.undecided
            ));
        }
        if !legend.is_empty() {
            lines.push(self.paint.on(DIM, &legend.join("   ")));
        }
        let folded = journey.nodes.iter().filter(|node| node.folded).count();
        if folded > 0 && !self.look.unfold {
            let spans = plural(folded as u64, "span");
            lines.push(format!(
                "not shown: {spans} of middleware or duplicate statements (--unfold)"
            ));
        }
        let shown_logs: usize = journey.nodes.iter().map(|node| node.logs.len()).sum();
        let stored_logs: usize = journey.services.iter().map(|service| service.logs).sum();
        let copies =
            journey.nodes.iter().flat_map(|node| &node.logs).filter(|_| shown_logs < stored_logs);
        let copies = copies.filter(|raw| {
            serde_json::from_str(raw.get()).is_ok_and(|it: Record| !it.copies.is_empty())
        });
        if let count @ 1.. = copies.count() {
            let logs = plural(count as u64, "log");
            lines.push(format!("shown once: {logs} that came both from an SDK and from a file"));
        }
        let applied = if self.look.corrected { "applied" } else { "not applied" };
        for clock in journey.clock.iter().filter(|clock| clock.offset_ns != 0) {
            let who = clock.instance.as_ref().map_or(clock.service.clone(), |instance| {
                format!("{} ({instance})", clock.service)
            });
            let off = human_duration(clock.offset_ns);
            let sign = if clock.offset_ns > 0 { "+" } else { "" };
            lines.push(shown(&format!(
                "clock of {who}: correction {sign}{off} (estimated, {:.0}% confidence, {applied})",
                clock.confidence * 100.0
            )));
        }
        lines.extend(time_notes(journey, self.glyphs.error, self.zone));
        lines.extend(
            journey
                .hubs
                .iter()
                .map(|hub| shown(&format!("not followed: {} ({})", hub.id, hub.reason))),
        );
        lines.extend(journey.linked.iter().map(|linked| {
            shown(&format!(
                "linked: needle trace {}{}",
                linked.trace_id,
                crate::cli::files::as_flags()
            ))
        }));
        lines
    }
}

/// The left side of a row.
struct Label {
    tree: String,
    service: String,
    name: String,
    duration: String,
}

impl Label {
    fn width(&self) -> usize {
        let gaps = [&self.service, &self.duration].iter().filter(|part| !part.is_empty()).count();
        width(&self.tree) + width(&self.service) + width(&self.name) + width(&self.duration) + gaps
    }

    /// The label in `columns`. A long name is cut, but never the service.
    fn line(&self, columns: usize, ascii: bool, service: &str, paint: TextStyler) -> String {
        let taken = self.width() - width(&self.name);
        let name = fit(&self.name, columns.saturating_sub(taken).max(6), ascii);
        let blanks =
            columns.saturating_sub(taken + width(&name)) + usize::from(!self.duration.is_empty());
        let between = if self.service.is_empty() { "" } else { " " };
        let painted = paint_service(service, &self.service, paint);
        format!(
            "{}{painted}{between}{name}{}{}",
            self.tree,
            " ".repeat(blanks),
            paint.on(DIM, &self.duration)
        )
    }
}

/// The logs of a node and the events of its span, in time order.
fn logs_and_events(node: &Node) -> anyhow::Result<Vec<Record>> {
    let mut records = Vec::new();
    for raw in &node.logs {
        records.push(serde_json::from_str::<Record>(raw.get())?);
    }
    if let Some(span) = &node.span {
        records.extend(serde_json::from_str::<Record>(span.get())?.event_logs());
    }
    records.sort_by_key(|record| record.timestamp);
    Ok(records)
}

#[cfg(test)]
mod tests;
