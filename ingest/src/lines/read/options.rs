//! Defines what the sender of log lines can say about them, beside `service` and `timezone`.

use needle_storage::RawRequest;

use crate::lines::fields::Field;
use crate::notes::{MACHINE_ZONE, SEEDS, STREAM};

/// The formats that mean: tell it from the lines.
const DETECTED_FORMATS: [&str; 7] = ["", "auto", "json", "ndjson", "text", "csv", "logfmt"];

/// The query parameters of `POST /api/v1/logs` that become options of the request.
pub(crate) fn options_of(
    parameters: Vec<(String, String)>,
) -> Result<Vec<(String, String)>, String> {
    let mut options = Vec::new();
    for (name, value) in parameters {
        let is_field = |prefix: &str| name.strip_prefix(prefix).is_some_and(|key| !key.is_empty());
        let is_option = match name.as_str() {
            "format" if value == "raw" => true,
            "format" if DETECTED_FORMATS.contains(&value.as_str()) => false,
            "format" => {
                let shown: String = value.chars().take(100).collect();
                return Err(format!("format {shown:?} is not supported: use auto or raw"));
            }
            "encoding" | "default_service" | SEEDS | STREAM | MACHINE_ZONE => !value.is_empty(),
            _ => is_field("attr.") || is_field("resource."),
        };
        if is_option {
            options.push((name, value));
        }
    }
    Ok(options)
}

/// The options of a request.
#[derive(Debug, Default)]
pub(crate) struct Options<'r> {
    /// Whether each line is stored as it was sent.
    pub(crate) is_raw: bool,
    /// Whether the lines go on with those of the client's last request.
    pub(crate) is_stream: bool,
    /// The file that they are of.
    pub(crate) path: Option<&'r str>,
    /// Whether the name of that file has told the service, as that of a pod does.
    pub(crate) is_of_pod: bool,
    /// The service that the sender states.
    pub(crate) service: Option<&'r str>,
    /// The service of records for which nothing else names one.
    pub(crate) default_service: Option<&'r str>,
    /// Attributes of every record.
    pub(crate) attributes: Vec<Field<'r>>,
    /// The resource of every record.
    pub(crate) resource: Vec<(&'r str, &'r str)>,
}

impl<'r> Options<'r> {
    pub(crate) fn of(request: &'r RawRequest) -> Options<'r> {
        let with_prefix = |prefix: &'static str| {
            let options = request.options.iter();
            options
                .filter_map(move |(name, value)| Some((name.strip_prefix(prefix)?, value.as_str())))
        };
        let default_service = request.option("default_service");
        // The name of a pod's file is an envelope, and no mere default.
        let of_pod = default_service.filter(|_| request.option("resource.k8s.pod.name").is_some());
        Options {
            is_raw: request.option("format") == Some("raw"),
            is_stream: request.option(STREAM).is_some(),
            path: request.option("attr.log.file.path"),
            is_of_pod: of_pod.is_some(),
            service: request
                .service
                .as_deref()
                .or(request.option("resource.service.name"))
                .or(of_pod),
            default_service,
            attributes: with_prefix("attr.").map(|(key, value)| Field::text(key, value)).collect(),
            resource: with_prefix("resource.").collect(),
        }
    }
}
