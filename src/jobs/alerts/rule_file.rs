//! Reads the file of `--alert-rules`, and notices when it changes.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use needle_query::Rule;
use needle_web::AuditEvent;

use crate::exit::ConfigError;
use crate::settings::Settings;

const BYTES_MAX: u64 = 4 << 20;

/// The content of the file, or why it cannot be read.
type Content = Result<Vec<u8>, String>;

/// The file is compared by content, because Kubernetes replaces a link to it, and an editor the
/// file itself.
pub(crate) struct RuleFile {
    path: PathBuf,
    last_read: Content,
    /// What was last returned as a change.
    applied: Option<Content>,
}

impl RuleFile {
    /// The file of the settings, if there is one. It must be valid.
    pub(crate) fn open(settings: &Settings) -> Result<Option<RuleFile>, ConfigError> {
        let path = settings.alert_rules.clone().filter(|path| !path.as_os_str().is_empty());
        let Some(path) = path.filter(|_| settings.roles().query) else { return Ok(None) };
        let file = RuleFile { last_read: read(&path), path, applied: None };
        file.rules().map_err(ConfigError)?;
        Ok(Some(file))
    }

    /// Logs how its rules differ from those in use. Who has edited it is not known.
    pub(super) fn audit(&self, before: &[Arc<Rule>], now: &[Rule]) {
        let entry = |rule: &Rule| {
            let text = serde_json::to_string(&rule.text).expect("a rule is a plain struct");
            ((rule.id.tenant.clone(), rule.id.name.clone()), text)
        };
        let before = BTreeMap::from_iter(before.iter().map(|rule| entry(rule)));
        let now = BTreeMap::from_iter(now.iter().map(entry));
        let who = format!("file {}", self.path.display());
        for (tenant, name) in before.keys().filter(|id| !now.contains_key(id)) {
            AuditEvent::new("rule.delete", &who, Some(tenant), name.clone()).log();
        }
        for ((tenant, _), text) in now.iter().filter(|(id, text)| before.get(id) != Some(text)) {
            AuditEvent::new("rule.save", &who, Some(tenant), text.clone()).log();
        }
    }

    /// The rules of a file, or what is wrong with it.
    pub(crate) fn rules_of(path: &Path) -> Result<Vec<Rule>, String> {
        RuleFile { last_read: read(path), path: path.to_owned(), applied: None }.rules()
    }

    /// The rules at the first call, and after each change. A change counts when two calls read the
    /// same: a file that is being written lacks rules, whose alerts would end.
    pub(super) fn change(&mut self) -> Option<Result<Vec<Rule>, String>> {
        if let Some(applied) = &self.applied {
            let before = std::mem::replace(&mut self.last_read, read(&self.path));
            if self.last_read != before || self.last_read == *applied {
                return None;
            }
            // A generator that fails leaves an empty file.
            if self.last_read.as_ref().is_ok_and(|content| content.trim_ascii().is_empty()) {
                self.applied = Some(self.last_read.clone());
                let problem = "the file is empty: to remove all rules, leave a comment in it";
                return Some(Err(format!("{}: {problem}", self.path.display())));
            }
        }
        self.applied = Some(self.last_read.clone());
        Some(self.rules())
    }

    fn rules(&self) -> Result<Vec<Rule>, String> {
        let rules = self.last_read.as_deref().map_err(String::clone).and_then(Rule::of_file);
        rules.map_err(|problem| format!("{}: {problem}", self.path.display()))
    }
}

fn read(path: &Path) -> Content {
    let mut content = Vec::new();
    match File::open(path).and_then(|file| file.take(BYTES_MAX + 1).read_to_end(&mut content)) {
        Ok(bytes) if bytes as u64 > BYTES_MAX => Err("a rule file has at most 4 MiB".to_owned()),
        Ok(_) => Ok(content),
        Err(error) => Err(format!("cannot read the rule file: {error}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_is_being_written_changes_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let (path, rule) = (folder.path().join("rules.toml"), "[[rule]]\nname='a'\nwhy=true\n");
        std::fs::write(&path, rule).unwrap();
        let settings = Settings { alert_rules: Some(path.clone()), ..Settings::default() };
        let mut file = RuleFile::open(&settings).unwrap().unwrap();
        let mut after = |content: &str| {
            std::fs::write(&path, content).unwrap();
            file.change().map(|rules| rules.map(|rules| rules.len()).ok())
        };
        assert_eq!([rule, "", rule, rule].map(&mut after), [Some(Some(1)), None, None, None]);
        assert_eq!(["[", "[", "["].map(&mut after), [None, Some(None), None]);
        assert_eq!(["", "", "#", "#"].map(after), [None, Some(None), None, Some(Some(0))]);
    }
}
