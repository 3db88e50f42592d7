//! Reads the file of `--alert-rules`, and notices when it changes.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use needle_query::Rule;
use needle_web::AuditEvent;

use crate::exit::ConfigError;
use crate::jobs::watched_file::{Change, WatchedFile};
use crate::settings::Settings;

pub(crate) struct RuleFile(WatchedFile);

impl RuleFile {
    /// The file of the settings, if there is one. It must be valid.
    pub(crate) fn open(settings: &Settings) -> Result<Option<RuleFile>, ConfigError> {
        let path = settings.alert_rules.clone().filter(|path| !path.as_os_str().is_empty());
        let Some(path) = path.filter(|_| settings.roles().query) else { return Ok(None) };
        let file = RuleFile(WatchedFile::open(path, "rule file"));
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
        let who = format!("file {}", self.0.path.display());
        for (tenant, name) in before.keys().filter(|id| !now.contains_key(id)) {
            AuditEvent::new("rule.delete", &who, Some(tenant), name.clone()).log();
        }
        for ((tenant, _), text) in now.iter().filter(|(id, text)| before.get(id) != Some(text)) {
            AuditEvent::new("rule.save", &who, Some(tenant), text.clone()).log();
        }
    }

    /// The rules of a file, or what is wrong with it.
    pub(crate) fn rules_of(path: &Path) -> Result<Vec<Rule>, String> {
        RuleFile(WatchedFile::open(path.to_owned(), "rule file")).rules()
    }

    /// The rules at the first call, and after each change.
    pub(super) fn change(&mut self) -> Option<Result<Vec<Rule>, String>> {
        Some(match self.0.change()? {
            Change::Emptied => {
                Err(self.0.problem("the file is empty: to remove all rules, leave a comment in it"))
            }
            Change::First | Change::Edited => self.rules(),
        })
    }

    fn rules(&self) -> Result<Vec<Rule>, String> {
        self.0.content().and_then(Rule::of_file).map_err(|problem| self.0.problem(&problem))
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
