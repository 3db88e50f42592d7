//! Defines a format, as the settings have it and as needle learns it.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A source has at most so many layouts, and so many keys for a role.
const ALTERNATIVES_MAX: usize = 16;

/// How the lines of a source are read. A part that is not set is learned.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LineFormat {
    /// The name of the service; `*` stands for any text.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub service: String,
    /// The name of the file, or with a `/` its path; `*` stands for any text.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
    /// The envelope of its lines, where a line alone may not show it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub envelope: Option<EnvelopeKind>,
    /// The layout of what a tool has put before each line.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub prefix: Option<String>,
    /// The columns of text lines, such as `{time} {level} [{logger}] {message}`. The first layout
    /// that fits a line counts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub layouts: Option<Vec<String>>,
    /// A regular expression with named groups. `time`, `level`, `message` and `service` give those
    /// of the record, and the others become attributes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pattern: Option<String>,
    /// Regular expressions whose named groups give a message its attributes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub message_patterns: Vec<String>,
    /// A regular expression that the first line of each record matches, and no other line.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_line: Option<String>,
    /// Whether a line without a time, a level or an id continues the record before it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub joins_plain_lines: Option<bool>,
    /// How the time is written, in the notation of strptime.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_format: Option<String>,
    /// The zone of times that name none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timezone: Option<String>,
    /// The order of the numbers in a date such as `05/06/2026`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub date_order: Option<DateOrder>,
    /// The key whose value is the line of another logger.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub line_key: Option<Keys>,
    /// The key or column that has the time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_key: Option<Keys>,
    /// The key that has the level.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub level_key: Option<Keys>,
    /// The level that each value of that key stands for.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub levels: BTreeMap<String, String>,
    /// The key that has the message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message_key: Option<Keys>,
    /// The only key that names the service. If it is empty, the name of the sender counts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service_key: Option<Keys>,
    /// Unless it is empty, only these values of that key name a service.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub service_values: Vec<String>,
    /// The key that names the process.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub instance_key: Option<Keys>,
    /// The key that has the version of the service.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version_key: Option<Keys>,
    /// The keys of request ids, beside the usual ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id_key: Option<Keys>,
    /// The key that has the method of a request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub method_key: Option<Keys>,
    /// The key that has its path.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path_key: Option<Keys>,
    /// The key that has the whole URL of a call.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub url_key: Option<Keys>,
    /// The key that has the HTTP status.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status_key: Option<Keys>,
    /// The key that has the duration.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub duration_key: Option<Keys>,
    /// The unit of a duration that is only a number, unless its key names one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub duration_unit: Option<String>,
    /// The key that has the text of an error.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error_key: Option<Keys>,
    /// Whether needle finds requests in messages, such as `GET /cart 200 in 5ms`. By default it
    /// does.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub finds_requests: Option<bool>,
}

/// An envelope that looks like the start of a sentence, or like the row of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum EnvelopeKind {
    /// `db  | `
    Compose,
    /// `db-0 postgres `
    Stern,
    /// Neither of them.
    None,
}

/// The order of day, month and year.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DateOrder {
    /// `26/12/31`
    #[serde(rename = "ymd")]
    YearMonthDay,
    /// `12/31/2026`
    #[serde(rename = "mdy")]
    MonthDayYear,
    /// `31/12/2026`
    #[serde(rename = "dmy")]
    DayMonthYear,
}

/// The keys of a role, by priority. The settings have one text, or a list. An empty one is no key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Keys(pub Vec<String>);

impl Keys {
    /// None without any key.
    pub(crate) fn of<K: Into<String>>(keys: impl IntoIterator<Item = K>) -> Option<Keys> {
        let keys = Vec::from_iter(keys.into_iter().take(ALTERNATIVES_MAX).map(Into::into));
        (!keys.is_empty()).then_some(Keys(keys))
    }
}

impl Serialize for Keys {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match &self.0[..] {
            [] => "".serialize(serializer),
            [key] => key.serialize(serializer),
            keys => keys.serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for Keys {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Keys, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged, expecting = "a key or a list of keys")]
        enum Written {
            One(String),
            Several(Vec<String>),
        }
        let mut keys = match Written::deserialize(deserializer)? {
            Written::One(key) => vec![key],
            Written::Several(keys) => keys,
        };
        keys.retain(|key| !key.is_empty());
        Ok(Keys(keys))
    }
}

impl LineFormat {
    /// Returns this format, with the parts that it lacks from another.
    pub(crate) fn filled_from(mut self, other: &LineFormat) -> LineFormat {
        // The learned details of a role do not hold for another key.
        if self.service_key.is_none() && self.service_values.is_empty() {
            self.service_values.clone_from(&other.service_values);
        }
        if self.duration_key.is_none() || self.duration_key == other.duration_key {
            fill(&mut self.duration_unit, &other.duration_unit);
        }
        if self.message_key.is_none() {
            fill(&mut self.line_key, &other.line_key);
        }
        if self.layouts.is_none() && self.pattern.is_none() {
            fill(&mut self.prefix, &other.prefix);
        }
        fill(&mut self.envelope, &other.envelope);
        fill(&mut self.layouts, &other.layouts);
        fill(&mut self.joins_plain_lines, &other.joins_plain_lines);
        fill(&mut self.timezone, &other.timezone);
        fill(&mut self.date_order, &other.date_order);
        let mut other = other.clone();
        self.roles().into_iter().zip(other.roles()).for_each(|(own, other)| fill(own, other));
        self
    }

    /// Adds what further lines of the source have shown.
    fn extend(&mut self, mut further: LineFormat) {
        if self.duration_key.is_some() && self.duration_unit != further.duration_unit {
            further.duration_key = None;
        }
        if let Some((own, further)) = self.layouts.as_mut().zip(further.layouts.as_ref()) {
            add_new(own, further);
        }
        for (own, further) in self.roles().into_iter().zip(further.roles()) {
            if let Some((own, further)) = own.as_mut().zip(further.as_ref()) {
                add_new(&mut own.0, &further.0);
            }
        }
        *self = std::mem::take(self).filled_from(&further);
    }

    fn roles(&mut self) -> [&mut Option<Keys>; 13] {
        [
            &mut self.time_key,
            &mut self.level_key,
            &mut self.message_key,
            &mut self.service_key,
            &mut self.instance_key,
            &mut self.version_key,
            &mut self.id_key,
            &mut self.method_key,
            &mut self.path_key,
            &mut self.url_key,
            &mut self.status_key,
            &mut self.duration_key,
            &mut self.error_key,
        ]
    }

    /// Whether it says nothing but which lines it is for.
    pub(crate) fn is_empty(&self) -> bool {
        let (service, file) = (self.service.clone(), self.file.clone());
        *self == LineFormat { service, file, ..LineFormat::default() }
    }
}

fn fill<T: Clone>(own: &mut Option<T>, other: &Option<T>) {
    if own.is_none() {
        own.clone_from(other);
    }
}

/// Adds the texts that a list lacks. The oldest make room.
fn add_new(all: &mut Vec<String>, further: &[String]) {
    for text in further {
        if !all.contains(text) {
            all.push(text.clone());
        }
    }
    all.drain(..all.len().saturating_sub(ALTERNATIVES_MAX));
}

/// What needle has learned of a source.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct LearnedFormat {
    pub(crate) format: LineFormat,
    /// The parts that the lines do not prove, each as `setting: reason`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) guesses: Vec<String>,
    /// What the lines suggest too weakly, in the same form.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) hints: Vec<String>,
}

impl LearnedFormat {
    /// Returns this format with what further lines of the source have shown.
    pub(crate) fn extended(&self, further: LearnedFormat) -> LearnedFormat {
        let mut all = self.clone();
        all.format.extend(further.format);
        add_new(&mut all.guesses, &further.guesses);
        add_new(&mut all.hints, &further.hints);
        all
    }
}

/// Names a source for which needle keeps a format.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct SourceName {
    pub(crate) service: String,
    /// The name of its file, with a `*` for each number: rotated files have one format.
    pub(crate) file: Option<String>,
}

impl SourceName {
    pub(crate) fn new(service: &str, path: Option<&str>) -> SourceName {
        SourceName { service: service.to_owned(), file: path.map(file_pattern) }
    }

    /// The source that a learned format is of.
    pub(crate) fn of_format(format: &LineFormat) -> SourceName {
        SourceName { service: format.service.clone(), file: format.file.clone() }
    }
}

/// `app-*.log` for `/var/log/app-2026-12-01.log`.
fn file_pattern(path: &str) -> String {
    let mut pattern = String::new();
    for letter in file_name(path).chars() {
        if !letter.is_ascii_digit() {
            pattern.push(letter);
        } else if pattern.trim_end_matches(['-', '_', '.', 'T']).ends_with('*') {
            pattern.truncate(pattern.rfind('*').map_or(0, |star| star + 1));
        } else {
            pattern.push('*');
        }
    }
    pattern
}

pub(super) fn file_name(path: &str) -> &str {
    path.rsplit(['/', '\\']).next().unwrap_or(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rotated_files_of_a_log_have_one_name() {
        for (path, pattern) in [
            ("/var/log/app-2026-12-01.log", "app-*.log"),
            ("C:\\logs\\u_ex261201.log", "u_ex*.log"),
            ("api.log.12", "api.log.*"),
        ] {
            assert_eq!(file_pattern(path), pattern);
        }
    }

    #[test]
    fn a_stated_key_does_not_get_the_unit_of_a_learned_one() {
        let duration = |key: &str, unit: Option<&str>| LineFormat {
            duration_key: Keys::of([key]),
            duration_unit: unit.map(str::to_owned),
            ..LineFormat::default()
        };
        let learned = duration("took", Some("ns"));
        assert_eq!(duration("total", None).filled_from(&learned), duration("total", None));
        assert_eq!(duration("took", None).filled_from(&learned), learned);
    }
}
