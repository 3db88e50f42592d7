//! Defines what a team sets for its browser UI: columns, and links to other tools.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

const PLACEHOLDERS: [&str; 5] = ["value", "service", "time", "start_ms", "end_ms"];
/// As many as the parameter `fields` takes.
const COLUMNS_MAX: usize = 32;

/// The columns and links of the browser UI.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct UiSettings {
    /// Fields that lists of records show until a user chooses others. Example:
    /// `["pod", "user.id"]`.
    #[schema(required)]
    pub record_columns: Vec<String>,
    /// The same for lists of requests. Example: `["env", "user.id"]`.
    #[schema(required)]
    pub request_columns: Vec<String>,
    /// Links from the value of a field to other tools. Example:
    /// `[{ field = "user.id", title = "CRM", url = "https://crm.example/{value}" }]`.
    #[schema(required)]
    pub links: Vec<FieldLink>,
}

/// A link from the value of a field to another tool.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FieldLink {
    /// The key of an attribute, or `service`, `trace_id`, `span_id` or `request_id`.
    pub field: String,
    /// The text of the link.
    pub title: String,
    /// The address, with `{value}`, `{service}`, `{time}`, `{start_ms}` and `{end_ms}`.
    pub url: String,
}

impl UiSettings {
    /// Checks the values. The error begins with the name of a setting.
    pub fn check(&self) -> Result<(), String> {
        for (name, columns) in
            [("record_columns", &self.record_columns), ("request_columns", &self.request_columns)]
        {
            if columns.len() > COLUMNS_MAX {
                return Err(format!(
                    "{name} has {} names: use at most {COLUMNS_MAX}",
                    columns.len()
                ));
            }
            let is_unusable = |column: &&String| {
                column.trim().is_empty()
                    || column.contains(',')
                    || ["has", "is"].contains(&column.as_str())
            };
            if let Some(column) = columns.iter().find(is_unusable) {
                return Err(format!("{name} has {column:?}: give the name of one field"));
            }
        }
        self.links
            .iter()
            .try_for_each(|link| link.check().map_err(|problem| format!("links: {problem}")))
    }
}

impl FieldLink {
    fn check(&self) -> Result<(), String> {
        let FieldLink { field, title, url } = self;
        if field.trim().is_empty() || title.trim().is_empty() {
            return Err(format!("the link to {url:?} needs a field and a title"));
        }
        let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
        // With a placeholder in the host, the sender of a log could choose the site.
        let host = rest.and_then(|rest| rest.split(['/', '?', '#']).next());
        if host.is_none_or(|host| host.is_empty() || host.contains('{')) {
            return Err(format!("{url:?} must begin with http:// or https:// and a fixed host"));
        }
        // Braces around anything but a word are text, as in the JSON of Grafana's addresses.
        let is_word = |name: &&str| {
            !name.is_empty() && name.chars().all(|c| c.is_alphanumeric() || "_.".contains(c))
        };
        let names = url.split('{').skip(1).filter_map(|part| Some(part.split_once('}')?.0));
        match names.filter(is_word).find(|name| !PLACEHOLDERS.contains(name)) {
            Some(name) => {
                Err(format!("{url:?} has {{{name}}}: use one of {}", PLACEHOLDERS.join(", ")))
            }
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_has_a_fixed_host_and_known_placeholders() {
        for (url, problem) in [
            ("https://crm.example/{value}?left={\"from\":\"{start_ms}\"}", ""),
            ("javascript:alert({value})", "must begin with http"),
            ("https://{value}/", "a fixed host"),
            ("https://crm.example/{user}", "has {user}"),
        ] {
            let link = FieldLink { field: "user".into(), title: "CRM".into(), url: url.into() };
            let found = link.check().err().unwrap_or_default();
            assert!(
                found.contains(problem) && found.is_empty() == problem.is_empty(),
                "{url}: {found}"
            );
        }
    }
}
