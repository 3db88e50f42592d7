//! Keeps the rules of the API and the states of all rules in the metadata store, as JSON. Each
//! tenant has one document with its rules, and each rule one with its state. All methods may block.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use needle_storage::model::{Tenant, UnixNanos};
use needle_storage::{
    Document, DocumentKey, DocumentKind, MemoryMetadata, MetadataError, MetadataStore,
};
use parking_lot::Mutex;
use twox_hash::XxHash3_64;

use super::alert::Alert;
use super::quotes::DeletedTest;
use super::rule::{ROLE_LABEL, Rule, RuleId, RuleSource, RuleText};
use super::state::RuleState;
use crate::output::plain_text::time_text;

const RULES: &str = "alert-rules";
const STATES: &str = "alert-states";
/// Of one tenant, without those of the file.
const RULES_MAX: usize = 500;

/// Rules and their states. Clones share what is only in memory.
#[derive(Clone, Debug)]
pub struct AlertStore {
    metadata: Arc<dyn MetadataStore>,
    memory: Arc<Mutex<Memory>>,
}

#[derive(Debug, Default)]
struct Memory {
    file_rules: Vec<Arc<Rule>>,
    /// Why the file has other rules than these.
    file_problem: Option<String>,
    /// States that the metadata store has refused, for example because the disk is full.
    unsaved: BTreeMap<RuleId, RuleState>,
}

/// The rules of the API.
#[derive(Clone, Debug, Default)]
pub struct StoredRules {
    /// The valid ones.
    pub rules: Vec<Arc<Rule>>,
    /// The tenants of which some rules cannot be read, and why.
    pub problems: BTreeMap<Tenant, String>,
}

/// The rules of a tenant.
#[derive(Clone, Debug, Default)]
pub struct RuleList {
    /// By name.
    pub rules: Vec<ListedRule>,
    /// Why rules are missing or out of date.
    pub problems: Vec<String>,
}

/// A rule with its state.
#[derive(Clone, Debug)]
pub struct ListedRule {
    /// As it is defined now.
    pub rule: RuleText,
    /// Where it is defined.
    pub source: RuleSource,
    /// What its evaluations have found.
    pub state: RuleState,
}

/// The rules that a client sees or changes.
#[derive(Clone, Debug)]
pub enum RuleAccess {
    /// All rules of its tenant.
    All,
    /// The rules of some roles.
    Roles {
        /// Their names.
        names: Vec<String>,
        /// Whether it also has the rules without a role.
        has_common: bool,
    },
}

impl RuleAccess {
    /// Whether it includes the rules with this role.
    pub fn has(&self, role: Option<&String>) -> bool {
        match (self, role) {
            (RuleAccess::All, _) => true,
            (RuleAccess::Roles { names, .. }, Some(role)) => names.contains(role),
            (RuleAccess::Roles { has_common, .. }, None) => *has_common,
        }
    }

    /// Leaves out what a rule has found while it had another owner.
    fn visible(&self, rule: &RuleText, mut state: RuleState) -> RuleState {
        let role_of = |alert: &Alert| alert.labels.get(ROLE_LABEL).cloned();
        let is_own = |alert: &Alert| self.has(role_of(alert).as_ref());
        if !rule.labels.contains_key(ROLE_LABEL) || rule.role.is_some() {
            state.alerts.retain(is_own);
            state.history.retain(is_own);
        }
        if !self.has(state.rule.role.as_ref()) {
            (state.evaluated, state.problem, state.notes) = (None, None, Vec::new());
        }
        state
    }
}

/// Why a rule or a state was not read or written.
#[derive(Clone, Debug, thiserror::Error)]
pub enum AlertStoreError {
    /// The client must change its request.
    #[error("{0}")]
    Refused(String),
    /// The metadata store has failed, or a document is damaged.
    #[error("{0}")]
    Storage(String),
}

impl From<MetadataError> for AlertStoreError {
    fn from(error: MetadataError) -> AlertStoreError {
        AlertStoreError::Storage(format!("rules and alerts are not available: {error}"))
    }
}

impl Default for AlertStore {
    fn default() -> AlertStore {
        AlertStore::new(Arc::new(MemoryMetadata::default()))
    }
}

impl AlertStore {
    /// Those of a data folder or a cluster.
    pub fn new(metadata: Arc<dyn MetadataStore>) -> AlertStore {
        AlertStore { metadata, memory: Arc::default() }
    }

    /// Replaces the rules of the file. With an error, the old ones stay.
    pub fn set_file_rules(&self, read: Result<Vec<Rule>, String>) {
        let mut memory = self.memory.lock();
        memory.file_problem = read.as_ref().err().cloned();
        if let Ok(rules) = read {
            memory.file_rules = rules.into_iter().map(Arc::new).collect();
        }
    }

    /// The rules of the file.
    pub fn file_rules(&self) -> Vec<Arc<Rule>> {
        self.memory.lock().file_rules.clone()
    }

    /// The rules of the API, of all tenants.
    pub fn stored_rules(&self) -> Result<StoredRules, AlertStoreError> {
        let mut stored = StoredRules::default();
        for document in self.metadata.list(&kind(RULES))? {
            self.add_rules(&document, &mut stored);
        }
        Ok(stored)
    }

    /// Saves a rule in place of the one with its name.
    pub fn save_rule(&self, rule: &Rule, access: &RuleAccess) -> Result<(), AlertStoreError> {
        self.change_rules(&rule.id, access, |rules| {
            rules.insert(rule.id.name.clone(), rule.text.clone());
            match rules.len() {
                0..=RULES_MAX => Ok(()),
                _ => Err(format!("there are {RULES_MAX} rules already: delete one first")),
            }
        })
    }

    /// Deletes a rule, and returns whether there was one.
    pub fn remove_rule(&self, id: &RuleId, access: &RuleAccess) -> Result<bool, AlertStoreError> {
        self.change_rules(id, access, |rules| Ok(rules.remove(&id.name).is_some()))
    }

    /// The states of all tenants. A damaged one is left out, so its rule starts again.
    pub fn states(&self) -> Result<BTreeMap<RuleId, RuleState>, AlertStoreError> {
        self.states_of(|_| true)
    }

    /// Saves a state. If a deletion has changed the saved one, that stays and is returned.
    pub fn save_state(&self, state: &RuleState) -> Result<Option<RuleState>, AlertStoreError> {
        let saved = self.metadata.update(&state_key(&state.id), |content| {
            let erased =
                read_state(content.as_deref()).filter(|saved| saved.erasures > state.erasures);
            if erased.is_none() {
                *content = Some(state_json(state));
            }
            Ok::<_, MetadataError>(erased)
        });
        match saved {
            Ok(_) => self.memory.lock().unsaved.remove(&state.id),
            Err(_) => self.memory.lock().unsaved.insert(state.id.clone(), state.clone()),
        };
        Ok(saved?)
    }

    /// The labels and words in the states of a tenant that may come from records.
    pub(crate) fn quotes(&self, tenant: &Tenant) -> Result<BTreeSet<String>, AlertStoreError> {
        Ok(self.states_of(|of| of == tenant)?.into_values().flat_map(RuleState::quotes).collect())
    }

    /// Erases quotes, and the samples with a deleted record, from the states of a tenant.
    pub(crate) fn erase(
        &self,
        tenant: &Tenant,
        gone: &BTreeSet<String>,
        has_deleted: &DeletedTest<'_>,
    ) -> Result<(), AlertStoreError> {
        for id in self.states_of(|of| of == tenant)?.keys() {
            self.metadata.update(&state_key(id), |content| {
                let Some(mut state) = read_state(content.as_deref()) else { return Ok(()) };
                if state.erase(gone, has_deleted) {
                    state.erasures += 1;
                    *content = Some(state_json(&state));
                }
                Ok::<_, MetadataError>(())
            })?;
        }
        Ok(())
    }

    /// Deletes a state.
    pub fn remove_state(&self, id: &RuleId) -> Result<(), AlertStoreError> {
        self.memory.lock().unsaved.remove(id);
        Ok(self.metadata.set(&state_key(id), None)?)
    }

    /// Forgets the states that were not saved, because another node has newer ones.
    pub fn forget_unsaved(&self) {
        self.memory.lock().unsaved.clear();
    }

    /// The rules of a tenant that a client sees, with their states.
    pub fn list(
        &self,
        tenant: &Tenant,
        access: &RuleAccess,
        now: UnixNanos,
    ) -> Result<RuleList, AlertStoreError> {
        let mut stored = StoredRules::default();
        if let Some(document) = self.metadata.get(&rules_key(tenant))? {
            self.add_rules(&document, &mut stored);
        }
        let mut problems = Vec::from_iter(stored.problems.into_values());
        // The message may quote the query of another tenant.
        problems.extend(self.memory.lock().file_problem.clone().map(|problem| {
            let reason = if *tenant == Tenant::default() { &problem } else { "see the server log" };
            format!("the rule file is invalid, and its last valid rules apply: {reason}")
        }));
        if !access.has(None) {
            problems.clear();
        }
        let mut states = self.states_of(|of| of == tenant)?;
        let mut rules = BTreeMap::new();
        for rule in stored.rules.iter().chain(&self.file_rules()) {
            let is_of_tenant = rule.id.tenant == *tenant;
            let replaced = is_of_tenant.then(|| rules.insert(rule.id.clone(), rule.clone()));
            if replaced.flatten().is_some_and(|saved| access.has(saved.text.role.as_ref())) {
                problems.push(format!("the file replaces the saved rule {:?}", rule.id.name));
            }
        }
        let listed = |rule: Arc<Rule>| {
            let state = states.remove(&rule.id).unwrap_or_else(|| RuleState::new(&rule));
            ListedRule { rule: rule.text.clone(), source: rule.source, state }
        };
        let mut rules: Vec<ListedRule> = rules.into_values().map(listed).collect();
        // The node that evaluates may have another file than this one.
        let others =
            states.into_values().filter(|it| it.source == RuleSource::File && !it.is_removed);
        rules.extend(others.map(|it| ListedRule {
            rule: it.rule.clone(),
            source: it.source,
            state: it,
        }));
        rules.retain(|listed| access.has(listed.rule.role.as_ref()));
        let visible =
            |it: ListedRule| ListedRule { state: access.visible(&it.rule, it.state), ..it };
        let mut rules = Vec::from_iter(rules.into_iter().map(visible));
        rules.sort_by(|a, b| a.rule.name.cmp(&b.rule.name));
        problems.extend(rules.iter().filter_map(|ListedRule { rule, state, .. }| {
            let last = state.evaluated.filter(|last| super::rule::is_overdue(rule, *last, now))?;
            Some(format!("the rule {:?} was not evaluated since {}", rule.name, time_text(last)))
        }));
        Ok(RuleList { rules, problems })
    }

    fn states_of(
        &self,
        is_wanted: impl Fn(&Tenant) -> bool,
    ) -> Result<BTreeMap<RuleId, RuleState>, AlertStoreError> {
        let read = |document: &Document| {
            let state = serde_json::from_slice::<RuleState>(&document.content);
            let place = || self.metadata.place(&document.key);
            state.inspect_err(|error| tracing::warn!("damaged alerts in {}: {error}", place())).ok()
        };
        let documents = self.metadata.list(&kind(STATES))?;
        let wanted = documents.iter().filter(|it| it.key.tenant().is_some_and(&is_wanted));
        let mut states: Vec<RuleState> = wanted.filter_map(read).collect();
        states.extend(
            self.memory.lock().unsaved.values().filter(|it| is_wanted(&it.id.tenant)).cloned(),
        );
        Ok(states.into_iter().map(|state| (state.id.clone(), state)).collect())
    }

    fn add_rules(&self, document: &Document, stored: &mut StoredRules) {
        let Some(tenant) = document.key.tenant() else { return };
        let texts = self.parse(&document.key, Some(&document.content));
        let checked = texts.map_err(|error| error.to_string()).map(|texts| {
            let tenant = Some(tenant.as_str().to_owned());
            let rule =
                |text| Rule::new(RuleText { tenant: tenant.clone(), ..text }, RuleSource::Api);
            texts.into_values().map(rule).collect()
        });
        for rule in checked.unwrap_or_else(|problem| vec![Err(problem)]) {
            match rule {
                Ok(rule) => stored.rules.push(Arc::new(rule)),
                Err(problem) => drop(stored.problems.insert(tenant.clone(), problem)),
            }
        }
    }

    fn change_rules<T>(
        &self,
        id: &RuleId,
        access: &RuleAccess,
        change: impl Fn(&mut BTreeMap<String, RuleText>) -> Result<T, String>,
    ) -> Result<T, AlertStoreError> {
        let (key, is_in_file) =
            (rules_key(&id.tenant), self.file_rules().iter().any(|it| it.id == *id));
        self.metadata.update(&key, |content| {
            let mut rules = self.parse(&key, content.as_deref())?;
            if rules.get(&id.name).is_some_and(|saved| !access.has(saved.role.as_ref())) {
                let problem =
                    format!("the name {:?} is that of a rule outside your roles", id.name);
                return Err(AlertStoreError::Refused(problem));
            }
            let was_saved = rules.contains_key(&id.name);
            let outcome = change(&mut rules).map_err(AlertStoreError::Refused)?;
            // A saved rule that the file replaces can still be deleted.
            if is_in_file && (!was_saved || rules.contains_key(&id.name)) {
                let problem =
                    format!("the rule {:?} is in the rule file: change it there", id.name);
                return Err(AlertStoreError::Refused(problem));
            }
            let json =
                serde_json::to_vec_pretty(&rules).expect("a rule has only texts and numbers");
            *content = (!rules.is_empty()).then_some(json);
            Ok(outcome)
        })
    }

    fn parse(
        &self,
        key: &DocumentKey,
        content: Option<&[u8]>,
    ) -> Result<BTreeMap<String, RuleText>, AlertStoreError> {
        content.map_or_else(|| Ok(BTreeMap::new()), serde_json::from_slice).map_err(|error| {
            AlertStoreError::Storage(format!(
                "the rules in {} cannot be read ({error}): correct or restore them",
                self.metadata.place(key)
            ))
        })
    }
}

fn read_state(content: Option<&[u8]>) -> Option<RuleState> {
    serde_json::from_slice(content?).ok()
}

fn state_json(state: &RuleState) -> Vec<u8> {
    serde_json::to_vec(state).expect("a state has only texts and numbers")
}

fn kind(name: &str) -> DocumentKind {
    DocumentKind::new(name).expect("the kinds have only letters and dashes")
}

fn rules_key(tenant: &Tenant) -> DocumentKey {
    DocumentKey::new(Some(tenant.clone()), kind(RULES), "rules").expect("the name is a word")
}

fn state_key(id: &RuleId) -> DocumentKey {
    let name = format!("{:016x}", XxHash3_64::oneshot(id.name.as_bytes()));
    DocumentKey::new(Some(id.tenant.clone()), kind(STATES), &name).expect("the name is hex digits")
}
