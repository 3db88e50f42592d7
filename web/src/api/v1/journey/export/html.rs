//! Writes a journey as one page of HTML. The page has no script, and loads nothing.

use std::fmt::{self, Write as _};

use needle_query::model::{Attributes, Record, StatusCode, UnixNanos};
use needle_query::{
    CompletenessState, Journey, JourneyError, Node, folded_depths, human_duration, record_message,
    time_text,
};

const STYLE: &str = include_str!("page.css");
/// Even a mistake in escaping runs no script, and loads nothing.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'";
/// Deeper nodes are not indented further.
const LEVELS_MAX: usize = 16;

/// A text of a record within an element. Control characters, and those that change the direction of
/// text, are shown by their numbers.
struct Text<'t>(&'t str);

impl fmt::Display for Text<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.chars().try_for_each(|letter| match letter {
            '&' => out.write_str("&amp;"),
            '<' => out.write_str("&lt;"),
            '>' => out.write_str("&gt;"),
            '\n' | '\t' => out.write_char(letter),
            '\0'..='\x1f'
            | '\x7f'..='\u{9f}'
            | '\u{202a}'..='\u{202e}'
            | '\u{2066}'..='\u{2069}' => {
                write!(out, "{}", letter.escape_unicode())
            }
            _ => out.write_char(letter),
        })
    }
}

pub(super) fn page(journey: Journey) -> String {
    let mut page = Page { journey: &journey, html: String::new() };
    page.write().expect("a string takes any text");
    page.html
}

struct Page<'j> {
    journey: &'j Journey,
    html: String,
}

impl Page<'_> {
    fn write(&mut self) -> fmt::Result {
        let journey = self.journey;
        let root = journey.nodes.iter().find(|node| !node.missing);
        let title =
            root.map_or_else(String::new, |root| format!("{} {}", root.service, root.label));
        let title = Text(&title);
        write!(
            self.html,
            "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">\
             <meta http-equiv=\"Content-Security-Policy\" content=\"{POLICY}\">\
             <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\
             <title>{title}</title>\n<style>\n{STYLE}</style></head>\n<body><main><h1>{title}</h1>\n"
        )?;
        self.head()?;
        self.times()?;
        self.timeline()?;
        self.html.write_str("</main></body></html>\n")
    }

    fn head(&mut self) -> fmt::Result {
        let journey = self.journey;
        let traces = journey.trace_ids.iter().map(|id| format!("trace {id}"));
        let requests = journey.request_ids.iter().map(|id| format!("request {id}"));
        let facts = [time_text(journey.start), human_duration(journey.duration_ns)];
        let facts = Vec::from_iter(facts.into_iter().chain(traces).chain(requests)).join(" · ");
        writeln!(self.html, "<p class=\"muted\">{}</p>", Text(&facts))?;
        if journey.completeness.state != CompletenessState::Complete {
            let reasons = journey.completeness.reasons.join("; ");
            writeln!(
                self.html,
                "<p class=\"note\">Records may be missing. {}</p>",
                Text(&reasons)
            )?;
        }
        let Some(JourneyError { service, text, exception, .. }) = &journey.first_error else {
            return Ok(());
        };
        let thrown = exception.as_ref().map(|it| format!("{}: {}", it.kind, it.message));
        let location = exception.as_ref().and_then(|it| it.location.as_ref());
        let place = location.map_or_else(|| service.clone(), |at| format!("{service}, at {at}"));
        writeln!(
            self.html,
            "<p class=\"note failed\"><strong>{}</strong><br>in {}</p>",
            Text(thrown.as_ref().unwrap_or(text)),
            Text(&place)
        )
    }

    /// Where the time went, and the steps that are repeated.
    fn times(&mut self) -> fmt::Result {
        let journey = self.journey;
        let services = journey.services.iter();
        let own = services.map(|it| (it.self_time_ns.saturating_sub(it.waiting_time_ns), &it.name));
        let waited = journey.targets.iter().map(|target| (target.total_ns, &target.name));
        let mut times = Vec::from_iter(own.chain(waited));
        times.sort_by_key(|(time_ns, _)| std::cmp::Reverse(*time_ns));
        self.html.push_str("<h2>Where the time went</h2>\n<ul class=\"times\">");
        for (time_ns, name) in times {
            write!(self.html, "<li><b>{}</b> {}</li>", Text(name), human_duration(time_ns))?;
        }
        self.html.push_str("</ul>\n");
        for group in &journey.groups {
            let step = format!("{} × {} {}", group.count, group.service, group.label);
            let total = human_duration(group.total_ns);
            writeln!(self.html, "<p class=\"muted\">Repeated: {}, {total}</p>", Text(&step))?;
        }
        Ok(())
    }

    fn timeline(&mut self) -> fmt::Result {
        let nodes = &self.journey.nodes;
        self.html.push_str("<h2>Timeline</h2>\n");
        let folded = nodes.iter().filter(|node| node.folded).count();
        if folded > 0 {
            writeln!(
                self.html,
                "<input type=\"checkbox\" id=\"unfold\"><label for=\"unfold\" class=\"muted\">\
                 Show middleware and duplicate statements ({folded})</label>"
            )?;
        }
        let depths = folded_depths(nodes.iter().map(|node| (node.depth, node.folded)));
        for (node, depth) in nodes.iter().zip(depths) {
            let [folded, whole] = [depth.unwrap_or(0), node.depth].map(|it| it.min(LEVELS_MAX));
            self.node(node, &format!("--folded:{folded};--whole:{whole}"))?;
        }
        Ok(())
    }

    /// A node and its logs. `depths` is their style.
    fn node(&mut self, node: &Node, depths: &str) -> fmt::Result {
        let total_ns = self.journey.duration_ns.max(1) as f64;
        let percent = |ns: i64| (ns as f64 * 100.0 / total_ns).clamp(0.0, 100.0);
        let left = percent(node.start.since(self.journey.start));
        let width = percent(node.duration_ns).min(100.0 - left);
        let has_failed = node.status == StatusCode::ERROR;
        let is_estimated = node.missing || node.inferred.is_some() && !node.is_span;
        let class = match (has_failed, is_estimated) {
            (true, _) => "failed",
            (false, true) => "estimated",
            (false, false) => "",
        };
        write!(
            self.html,
            "<details class=\"{class}{}\" style=\"{depths}\"><summary><span class=\"step\">\
             <b>{}</b> {}{} <span class=\"muted\">{}</span></span><span class=\"took\">{}</span>\
             <span class=\"track\"><i style=\"left:{left:.2}%;width:{width:.2}%\"></i></span>\
             </summary><div>",
            if node.folded { " folded" } else { "" },
            Text(&node.service),
            Text(&node.label),
            if has_failed { " <strong>failed</strong>" } else { "" },
            Text(node.target.as_deref().unwrap_or_default()),
            human_duration(node.duration_ns),
        )?;
        if let Some(inference) = &node.inferred {
            let confidence = inference.confidence * 100.0;
            let reason = Text(&inference.reason);
            write!(self.html, "<p class=\"muted\">{reason} ({confidence:.0} % confidence)</p>")?;
        }
        if let Some(message) = node.failure.as_ref().and_then(|failure| failure.message.as_ref()) {
            write!(self.html, "<pre class=\"failed\">{}</pre>", Text(message))?;
        }
        if let Some(span) = &node.span {
            self.entry(span.common.time, &span.name, &span.common.attributes)?;
            for event in &span.events {
                self.entry(event.time, &event.name, &event.attributes)?;
            }
            self.html.push_str("<details><summary>Resource</summary>");
            self.attributes(&span.common.resource)?;
            self.html.push_str("</details>");
        }
        self.html.push_str("</div></details>\n");
        node.logs.iter().try_for_each(|log| self.log(&log.record, depths))
    }

    /// A log below its node.
    fn log(&mut self, record: &Record, depths: &str) -> fmt::Result {
        let message = record_message(record);
        write!(
            self.html,
            "<details class=\"log {}\" style=\"{depths}\"><summary><span class=\"step\">{}</span>\
             </summary><div>",
            if record.is_failure() { "failed" } else { "" },
            Text(message.lines().next().filter(|line| !line.is_empty()).unwrap_or("(no message)")),
        )?;
        self.entry(record.common().time, &message, &record.common().attributes)?;
        self.html.write_str("</div></details>\n")
    }

    fn entry(&mut self, time: UnixNanos, text: &str, attributes: &Attributes) -> fmt::Result {
        write!(self.html, "<pre>{} {}</pre>", time_text(time), Text(text))?;
        self.attributes(attributes)
    }

    fn attributes(&mut self, attributes: &Attributes) -> fmt::Result {
        if attributes.is_empty() {
            return Ok(());
        }
        self.html.push_str("<dl>");
        for (key, value) in attributes {
            write!(self.html, "<dt>{}</dt><dd>{}</dd>", Text(key), Text(&value.text()))?;
        }
        self.html.write_str("</dl>")
    }
}
