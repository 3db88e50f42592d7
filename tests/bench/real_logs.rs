//! Reads the container logs of Nezha's Train Ticket from the public data, as JSON lines.

use std::path::Path;

use needle_test_support::csv;
use serde_json::{Value, json};

use crate::lines;

const FOLDER: &str = "nezha_trainticket/2023-01-29";

/// The number of lines and the bodies of their requests; none if the data is missing.
pub(crate) fn bodies(data: &Path) -> Option<(usize, Vec<String>)> {
    let folder = Some(data.join(FOLDER)).filter(|folder| folder.is_dir())?;
    let line = |row: csv::Row| {
        let of_docker: Value = serde_json::from_str(&row["Log"]).ok()?;
        // The name of a pod is that of its deployment, a hash and a suffix.
        let service = row["PodName"].rsplitn(3, '-').last()?;
        let message = of_docker["log"].as_str()?.trim_end();
        let (time, pod) = (&row["Timestamp"], &row["PodName"]);
        Some(json!({"time": time, "service": service, "pod": pod, "message": message}).to_string())
    };
    let lines = Vec::from_iter(csv::rows(&folder, "_log.csv").into_iter().filter_map(line));
    Some((lines.len(), lines::in_requests(&lines)))
}
