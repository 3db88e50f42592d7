//! Reads some lines with other formats, and says which value has which role.

use needle_api::{FormatPreview, PreviewedRecord, PreviewedValue};
use needle_ingest::{IngestSettings, LineFormat, Previewer};
use needle_query::{human_duration, time_text};
use needle_storage::model::conventions::{Convention, METHOD, PATH, STATUS, URL};
use needle_storage::model::{Log, Record, RecordsView, Tenant, UnixNanos};
use needle_storage::predicate::stated_duration;
use needle_storage::{BodyFormat, RawRequest};

const PATH_KEY: &str = "log.file.path";

/// Reads the lines of a service and a file as a server with these settings and formats would.
pub(super) fn read(
    server: IngestSettings,
    line_formats: Vec<LineFormat>,
    (service, file): (&str, Option<&str>),
    lines: &str,
) -> Result<FormatPreview, String> {
    // The lines are stored, so no drop rule and no retention must hide them.
    let IngestSettings { request_id_keys, record_bytes_max, .. } = server;
    let settings =
        IngestSettings { line_formats, request_id_keys, record_bytes_max, ..Default::default() };
    settings.check()?;

    let body = lines.as_bytes().to_vec();
    let mut request =
        RawRequest::of(Tenant::default(), BodyFormat::TextLogs, UnixNanos::now(), body);
    request.options.push(("default_service".to_owned(), service.to_owned()));
    request.options.extend(file.map(|file| (format!("attr.{PATH_KEY}"), file.to_owned())));
    let preview = Previewer::new(settings).preview(request)?;
    let view = RecordsView::new(preview.decoded.signal, &preview.decoded.records);
    let record = |(row, line)| match view.record(row) {
        Record::Log(log) => Some(describe(&log, line)),
        Record::Span(_) => None,
    };
    Ok(FormatPreview { records: (0..view.len()).zip(preview.lines).filter_map(record).collect() })
}

fn describe(log: &Log, line: String) -> PreviewedRecord {
    let common = &log.common;
    let text_of = |convention: Convention| Some(convention.value_in(&common.attributes)?.text());
    let ids = common.request_ids.iter().cloned().chain(common.trace_id.map(|id| id.to_string()));
    let roles = [
        ("time", common.original_time.is_none().then(|| time_text(common.time))),
        ("level", Some(log.severity.name().to_owned())),
        ("service", Some(common.service.clone())),
        ("message", log.message().map(String::from)),
        ("id", Some(Vec::from_iter(ids).join(" "))),
        ("method", text_of(METHOD)),
        ("path", text_of(PATH)),
        ("url", text_of(URL)),
        ("status", text_of(STATUS)),
        ("duration", stated_duration(&common.attributes).map(human_duration)),
    ];
    let value = |name: &str, value| PreviewedValue { name: name.to_owned(), value };
    let role =
        |(name, text): (_, Option<String>)| Some(value(name, text.filter(|it| !it.is_empty())?));
    let attributes = common.attributes.iter().filter(|(key, _)| key != PATH_KEY);
    PreviewedRecord {
        line,
        roles: roles.into_iter().filter_map(role).collect(),
        attributes: attributes.map(|(key, it)| value(key, it.text())).collect(),
    }
}
