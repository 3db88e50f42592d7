//! Reads a profile from the shared `config` and `credentials` files of AWS
//! (<https://docs.aws.amazon.com/sdkref/latest/guide/file-format.html>).

use std::collections::HashMap;

use super::variables::Variables;

/// Settings with which the tools of AWS obtain a key from elsewhere.
const KEY_SOURCES: [&str; 5] =
    ["role_arn", "sso_session", "sso_start_url", "credential_process", "login_session"];

/// Settings by name. One that is indented below another is named `outer.inner`.
type Settings = HashMap<String, String>;

#[derive(Default)]
pub(super) struct Profile {
    /// None for the default profile, which need not exist.
    name: Option<String>,
    settings: Settings,
}

impl Profile {
    pub(super) fn load(variables: &Variables, named: Option<&str>) -> Result<Profile, String> {
        let name = named.unwrap_or("default");
        let config = read(variables, "AWS_CONFIG_FILE", "config", named.is_some())?;
        let keys = read(variables, "AWS_SHARED_CREDENTIALS_FILE", "credentials", named.is_some())?;
        let sections = [
            section(&config, "default").filter(|_| name == "default"),
            section(&config, &format!("profile {name}")),
            section(&keys, name),
        ];
        if name != "default" && sections.iter().all(Option::is_none) {
            return Err(format!(
                "the profile {name} is in neither ~/.aws/config nor ~/.aws/credentials: correct \
                 AWS_PROFILE or ?profile=, or set AWS_CONFIG_FILE or AWS_SHARED_CREDENTIALS_FILE"
            ));
        }
        let mut settings: Settings = sections.into_iter().flatten().flatten().collect();
        // https://docs.aws.amazon.com/sdkref/latest/guide/feature-ss-endpoints.html
        let services = settings.get("services").map(|name| format!("services {name}"));
        let of_s3 = services.and_then(|name| section(&config, &name)?.remove("s3.endpoint_url"));
        settings.extend(of_s3.map(|endpoint| ("endpoint_url".to_owned(), endpoint)));
        Ok(Profile { name: named.map(str::to_owned), settings })
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.settings.get(name).map(String::as_str)
    }

    /// The id and the secret of its key, if it has one.
    pub(super) fn key(&self) -> Result<Option<(&str, &str)>, String> {
        let name = self.name.as_deref().unwrap_or("default");
        if let Some(source) = KEY_SOURCES.into_iter().find(|source| self.get(source).is_some()) {
            let refusal = format!(
                "{source} in the profile {name} is not supported: use a profile with a key, or \
                 the variables of `aws configure export-credentials --format env`"
            );
            if self.name.is_some() {
                return Err(refusal);
            }
            // Nobody asked for this profile, and the role of the machine may be meant.
            tracing::warn!("{refusal}");
            return Ok(None);
        }
        match (self.get("aws_access_key_id"), self.get("aws_secret_access_key")) {
            (Some(id), Some(secret)) => Ok(Some((id, secret))),
            (None, None) => Ok(None),
            _ => Err(format!(
                "the profile {name} has half a key: give both aws_access_key_id and \
                 aws_secret_access_key"
            )),
        }
    }
}

/// The text of a file; empty if it is missing. A service may have no access to its home folder, so
/// only a file that somebody asked for has to be readable.
fn read(
    variables: &Variables,
    variable: &str,
    file: &str,
    is_needed: bool,
) -> Result<String, String> {
    let named = variables.get(variable);
    let path = named.map_or_else(|| format!("~/.aws/{file}"), str::to_owned);
    let path = match (path.strip_prefix("~/"), variables.get("HOME")) {
        (Some(below), Some(home)) => format!("{home}/{below}"),
        (Some(_), None) => return Ok(String::new()),
        (None, _) => path,
    };
    match std::fs::read_to_string(&path) {
        Err(error)
            if error.kind() != std::io::ErrorKind::NotFound && (is_needed || named.is_some()) =>
        {
            Err(format!("{path} cannot be read ({error}): allow it, or correct {variable}"))
        }
        text => Ok(text.unwrap_or_default()),
    }
}

/// The settings below all headers with this title; none if there is no such header.
pub(super) fn section(text: &str, title: &str) -> Option<Settings> {
    let (mut found, mut is_inside) = (None, false);
    // The last setting without a value, and its indentation.
    let mut outer: Option<(String, usize)> = None;
    for line in text.lines() {
        let indentation = line.len() - line.trim_start().len();
        let line = without_comment(line).trim();
        if let Some((header, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            let words = header.split_whitespace().map(|word| word.trim_matches('"'));
            (is_inside, outer) = (words.eq(title.split_whitespace()), None);
            if is_inside {
                found.get_or_insert_with(Settings::new);
            }
        } else if is_inside
            && let Some((settings, (name, value))) = found.as_mut().zip(line.split_once('='))
        {
            let (name, value) = (name.trim().to_ascii_lowercase(), value.trim().to_owned());
            outer = outer.filter(|(_, depth)| indentation > *depth);
            match &outer {
                Some((outer, _)) => _ = settings.insert(format!("{outer}.{name}"), value),
                None if value.is_empty() => outer = Some((name, indentation)),
                None => _ = settings.insert(name, value),
            }
        }
    }
    found
}

/// A comment begins a line or follows a space, so a secret may contain `#` and `;`.
fn without_comment(line: &str) -> &str {
    let mut starts = line.match_indices(['#', ';']).map(|(at, _)| at);
    let start = starts.find(|at| *at == 0 || line[..*at].ends_with([' ', '\t']));
    &line[..start.unwrap_or(line.len())]
}
