//! `--dry-run`: what the files hold and how it would be stored.

use std::collections::BTreeMap;

use anyhow::anyhow;
use jiff::Timestamp;
use needle_ingest::{DropRule, IngestSettings, Previewer, RedactionCounts, StoragePolicy};
use needle_storage::model::{CommonFields, Record, RecordsView, Tenant, UnixNanos};
use needle_storage::{BodyFormat, RawRequest};

use super::super::client::Parameters;
use super::super::output::{commas, plural, shown};
use super::input::Input;
use super::{Batch, SendCommand, Signal, Sink, Target};
use crate::settings::{ServeFlags, Settings};
use crate::terminal::{Output, note, visible, width};

/// So many records of each file are shown, and as many further ones with a redacted value.
const SHOWN_MAX: usize = 3;
/// Of a file with many services so many are named.
const SERVICES_MAX: usize = 3;

/// Decodes batches as the server would.
pub(super) struct Preview<'a> {
    command: &'a SendCommand,
    policy: StoragePolicy,
    previewer: Previewer,
    /// Those of the file that is read.
    parameters: Parameters,
    files: Vec<FileReport>,
}

/// What was understood of a file.
#[derive(Default)]
struct FileReport {
    name: String,
    shown: Vec<String>,
    forms: BTreeMap<String, usize>,
    services: BTreeMap<String, usize>,
    records: usize,
    timed: usize,
    levelled: usize,
    rejected: Vec<(u64, String)>,
    /// By the number of the rule.
    dropped: BTreeMap<usize, u64>,
    redacted: RedactionCounts,
    shown_redacted: usize,
}

impl<'a> Preview<'a> {
    pub(super) fn new(command: &'a SendCommand) -> anyhow::Result<Preview<'a>> {
        let config =
            command.config.clone().or_else(|| std::env::var_os("NEEDLE_CONFIG").map(Into::into));
        // No data folder is opened, and there may be no home folder.
        let (data, redact) = (Some(".".into()), command.redact.clone());
        let flags = ServeFlags { data, redact, ..ServeFlags::default() };
        let settings = match config.is_some() || !command.redact.is_empty() {
            true => Settings::load(config.as_deref(), &flags)?.ingest,
            false => IngestSettings::default(),
        };
        for warning in settings.policy.drop_rules.iter().filter_map(DropRule::warning) {
            note(&warning);
        }
        Ok(Preview {
            command,
            policy: settings.policy.clone(),
            previewer: Previewer::new(settings),
            parameters: Vec::new(),
            files: Vec::new(),
        })
    }

    /// What follows comes from `input`.
    pub(super) fn begin(&mut self, input: &Input) {
        self.parameters = super::parameters(self.command, input);
        self.files.push(FileReport { name: input.name(), ..FileReport::default() });
    }

    /// What drop rules and redaction would do to a file of the tenant `default`.
    fn changes(&self, file: &FileReport) -> Vec<String> {
        let dropped = self.policy.drop_rules.iter().zip(file.dropped.values());
        let dropped = dropped.map(|(rule, count)| match &rule.tenant {
            Some(tenant) if *tenant != Tenant::default() => {
                format!("rule {} is not tried: it is for the tenant {}", rule.name, tenant.as_str())
            }
            _ => format!("rule {} would drop {}", rule.name, plural(*count, "record")),
        });
        let kinds = file.redacted.by_kind().filter(|(_, count)| *count > 0);
        let kinds = Vec::from_iter(kinds.map(|(kind, count)| format!("{kind} {}", commas(count))));
        let kinds = if kinds.is_empty() { "nothing".to_owned() } else { kinds.join(", ") };
        let redacted = self.policy.redaction.is_on().then(|| format!("would be redacted: {kinds}"));
        dropped.chain(redacted).collect()
    }

    /// Some records of each file, and a table of all files.
    pub(super) fn print(&self, output: &mut Output) -> anyhow::Result<()> {
        for file in &self.files {
            output.line(&format!("{}:", shown(&file.name)))?;
            file.shown.iter().try_for_each(|line| output.line(&format!("  {line}")))?;
            for (line, reason) in &file.rejected {
                crate::missing_input::note_loss();
                output.line(&format!("  line {line} would be refused: {}", visible(reason)))?;
            }
            self.changes(file).iter().try_for_each(|line| output.line(&format!("  {line}")))?;
        }
        output.line("")?;
        let head =
            ["file", "form", "records", "with time", "with level", "service"].map(str::to_owned);
        let rows: Vec<[String; 6]> =
            std::iter::once(head).chain(self.files.iter().flat_map(FileReport::rows)).collect();
        let widths: Vec<usize> = (0..6)
            .map(|column| rows.iter().map(|row| width(&row[column])).max().unwrap_or(0))
            .collect();
        for row in rows {
            let cells = row
                .iter()
                .zip(&widths)
                .map(|(cell, wide)| format!("{cell}{}", " ".repeat(wide - width(cell))));
            output.line(cells.collect::<Vec<_>>().join("  ").trim_end())?;
        }
        Ok(())
    }
}

impl FileReport {
    /// One row for a file, and one for each further form in it.
    fn rows(&self) -> Vec<[String; 6]> {
        let mut forms: Vec<(&String, &usize)> = self.forms.iter().collect();
        forms.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
        let mut services: Vec<(&String, &usize)> = self.services.iter().collect();
        services.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
        let more = services.len().saturating_sub(SERVICES_MAX);
        let mut named = services
            .iter()
            .take(SERVICES_MAX)
            .map(|(name, _)| shown(name))
            .collect::<Vec<_>>()
            .join(", ");
        if more > 0 {
            named.push_str(&format!(" and {more} more"));
        }
        let of = |count: usize| {
            if count == self.records { "all".to_owned() } else { commas(count as u64) }
        };
        let first = forms.first().map_or("nothing", |(form, _)| form);
        let count = commas(self.records as u64);
        let whole =
            [shown(&self.name), first.to_owned(), count, of(self.timed), of(self.levelled), named];
        let others = forms.iter().skip(1);
        let others = others.map(|(form, count)| {
            [
                String::new(),
                (*form).clone(),
                format!("({})", commas(**count as u64)),
                String::new(),
                String::new(),
                String::new(),
            ]
        });
        std::iter::once(whole).chain(others).collect()
    }

    fn note(&mut self, record: Record) {
        let (common, level, text) = match record {
            Record::Log(log) => {
                let level = log.severity.name().to_owned();
                let text = log.message().unwrap_or_default().into_owned();
                (log.common, level, text)
            }
            Record::Span(span) => (span.common, "span".to_owned(), span.name),
        };
        self.records += 1;
        self.timed += usize::from(common.original_time.is_none());
        self.levelled += usize::from(!level.is_empty());
        *self.services.entry(common.service.clone()).or_default() += 1;
        if self.records <= SHOWN_MAX {
            self.show(&common, &level, &text);
        } else if self.shown_redacted < SHOWN_MAX && self.redacted != RedactionCounts::default() {
            let values = common.attributes.iter().map(|(_, value)| value.text());
            if values.chain([text.clone()]).any(|it| it.contains("[redacted:")) {
                self.shown_redacted += 1;
                self.show(&common, &level, &text);
            }
        }
    }

    fn show(&mut self, common: &CommonFields, level: &str, text: &str) {
        let time = Timestamp::from_nanosecond(i128::from(common.time.0))
            .map_or_else(|_| common.time.0.to_string(), |time| time.to_string());
        let time = if common.original_time.is_some() { "(no time)".to_owned() } else { time };
        let level = if level.is_empty() { "-" } else { level };
        self.shown.push(format!("{time} {level} {} {}", shown(&common.service), visible(text)));
        let ids = common.trace_id.map(|id| ("trace_id".to_owned(), id.to_string())).into_iter();
        let ids =
            ids.chain(common.request_ids.iter().map(|id| ("request_id".to_owned(), id.clone())));
        let fields = common.attributes.iter().map(|(key, value)| (key.clone(), value.text()));
        for (key, value) in
            ids.chain(fields.filter(|(key, _)| key != "request_id" && key != "log.file.path"))
        {
            self.shown.push(format!("    {}: {}", visible(&key), visible(&value)));
        }
    }
}

impl Target {
    /// The request that the server would get for a body.
    pub(super) fn request(self, body: Vec<u8>, parameters: &Parameters) -> RawRequest {
        let parameters = parameters.iter().filter(|_| self == Target::Lines);
        let (own, options): (Vec<_>, Vec<_>) = parameters
            .map(|(name, value)| ((*name).to_owned(), value.clone()))
            .partition(|(name, _)| name == "service" || name == "timezone");
        let own =
            |name: &str| own.iter().find(|(it, _)| it == name).map(|(_, value)| value.clone());
        RawRequest {
            tenant: Tenant::default(),
            format: match self {
                Target::Lines => BodyFormat::TextLogs,
                Target::Zipkin => BodyFormat::Zipkin,
                Target::Jaeger => BodyFormat::Jaeger,
                Target::OtlpJson(Signal::Logs) => BodyFormat::OtlpLogsJson,
                Target::OtlpJson(Signal::Traces) => BodyFormat::OtlpTracesJson,
                Target::OtlpProtobuf(Signal::Logs) => BodyFormat::OtlpLogsProtobuf,
                Target::OtlpProtobuf(Signal::Traces) => BodyFormat::OtlpTracesProtobuf,
            },
            arrival: UnixNanos(u64::try_from(Timestamp::now().as_nanosecond()).unwrap_or(0)),
            service: own("service"),
            timezone: own("timezone"),
            options,
            body: body.into(),
        }
    }
}

impl Sink for Preview<'_> {
    fn batch(&mut self, mut batch: Batch) -> anyhow::Result<()> {
        let request = batch.target.request(std::mem::take(&mut batch.body), &self.parameters);
        let Some(file) = self.files.last_mut() else { return Ok(()) };
        let preview =
            self.previewer.preview(request).map_err(|reason| anyhow!("{}: {reason}", file.name))?;
        file.redacted.add(preview.policy.redacted);
        for (rule, count) in preview.policy.dropped.iter().enumerate() {
            *file.dropped.entry(rule).or_default() += *count as u64;
        }
        let view = RecordsView::new(preview.decoded.signal, &preview.decoded.records);
        (0..view.len()).for_each(|row| file.note(view.record(row)));
        if batch.target != Target::Lines {
            let form = match batch.target {
                Target::Zipkin => "Zipkin",
                Target::Jaeger => "Jaeger",
                _ => "OTLP",
            };
            *file.forms.entry(form.to_owned()).or_default() += view.len();
        }
        for ((envelope, form), count) in preview.forms {
            let form =
                if envelope.is_empty() { form.to_owned() } else { format!("{envelope}: {form}") };
            *file.forms.entry(form).or_default() += count;
        }
        let lines = preview.rejected.into_iter();
        file.rejected.extend(lines.map(|(line, reason)| (batch.line_in_file(line as u64), reason)));
        Ok(())
    }

    fn describe(&mut self, parameters: Parameters) {
        self.parameters.extend(parameters);
    }

    fn reject(&mut self, line: u64, reason: &str) {
        if let Some(file) = self.files.last_mut() {
            file.rejected.push((line, reason.to_owned()));
        }
    }
}
