//! Counts the log templates of many records.
//!
//! If more than [`WORDS_MAX`] different words occur in one position between the same separators,
//! the position is a variable: all of them become `<*>`, and their templates are merged. This
//! depends only on the set of templates, so they can be added in any order and from any source.

use std::collections::{HashMap, HashSet};

use serde::{Deserialize, Serialize};

use super::{VariableKind, split};
use crate::model::record_place::RecordPlace;
use crate::model::{RecordId, Severity, UnixNanos};

/// The maximum number of words in one position that count as constants of the program.
const WORDS_MAX: usize = if cfg!(test) { 8 } else { 1_024 };
/// The memory limit for templates; records with further templates are counted together.
const GATHERED_BYTES_MAX: usize = if cfg!(test) { 256 << 10 } else { 64 << 20 };
/// The approximate memory of a template besides its text and its counts.
const TEMPLATE_BYTES: usize = 160;
/// The memory of a word in the set of words of a position.
const WORD_BYTES: usize = 16;
/// The number of sample records for a template.
const NEWEST_MAX: usize = 3;

/// A log template, and the counts of its records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogTemplate {
    /// The text, in which each variable is one character.
    pub text: String,
    /// The numbers of the tokens that stand for too many different words.
    pub merged_tokens: Vec<u32>,
    /// The counts.
    pub counts: TemplateStats,
}

/// The counts for one template.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TemplateStats {
    /// The number of records.
    pub count: u64,
    /// The earliest time.
    pub first: UnixNanos,
    /// The latest time.
    pub last: UnixNanos,
    /// By bucket.
    pub buckets: Vec<u64>,
    /// By service, unordered; each once.
    pub services: Vec<(u32, u64)>,
    /// By level, from trace to fatal.
    pub levels: [u64; 6],
    /// The newest records, newest first.
    pub newest: Vec<RecentRecord>,
}

/// One of the newest records: its time, id and location.
pub type RecentRecord = (UnixNanos, RecordId, RecordPlace);

impl TemplateStats {
    /// Counts a record.
    pub fn add_record(
        &mut self,
        newest: RecentRecord,
        bucket: usize,
        buckets: usize,
        service: u32,
        severity: Severity,
    ) {
        if self.count == 0 {
            (self.first, self.last) = (newest.0, newest.0);
            self.buckets = vec![0; buckets];
        }
        self.first = self.first.min(newest.0);
        self.last = self.last.max(newest.0);
        self.add_older(1, bucket, service, severity);
        self.add_newest(newest);
    }

    /// Counts records without their times, after [`add_record`](Self::add_record) for a later one.
    pub fn add_older(&mut self, count: u64, bucket: usize, service: u32, severity: Severity) {
        self.count += count;
        self.buckets[bucket] += count;
        self.add_service(service, count);
        if (1..=24).contains(&severity.0) {
            self.levels[usize::from(severity.0 - 1) / 4] += count;
        }
    }

    /// Adds the counts of another part.
    pub fn add(&mut self, other: TemplateStats) {
        if self.count == 0 {
            *self = other;
            return;
        }
        self.count += other.count;
        self.first = self.first.min(other.first);
        self.last = self.last.max(other.last);
        self.buckets.iter_mut().zip(other.buckets).for_each(|(sum, count)| *sum += count);
        self.levels.iter_mut().zip(other.levels).for_each(|(sum, count)| *sum += count);
        other.services.into_iter().for_each(|(service, count)| self.add_service(service, count));
        other.newest.into_iter().for_each(|newest| self.add_newest(newest));
    }

    fn add_service(&mut self, service: u32, count: u64) {
        match self.services.iter_mut().find(|(known, _)| *known == service) {
            Some((_, sum)) => *sum += count,
            None => self.services.push((service, count)),
        }
    }

    /// Keeps a counted record if it is among the newest.
    pub fn add_newest(&mut self, newest: RecentRecord) {
        let place = |of: &RecentRecord| (of.0, of.1);
        if self.newest.len() == NEWEST_MAX
            && self.newest.last().is_some_and(|last| place(last) >= place(&newest))
        {
            return;
        }
        let at = self.newest.partition_point(|before| place(before) > place(&newest));
        self.newest.insert(at, newest);
        self.newest.truncate(NEWEST_MAX);
    }
}

/// Templates, grouped by their separators.
#[derive(Default)]
pub struct TemplateCounts {
    groups: HashMap<String, Group, ahash::RandomState>,
    hash: Option<ahash::RandomState>,
    bytes: usize,
    /// Records whose template is above the memory limit.
    overflow: u64,
}

/// Templates with the same separators.
#[derive(Default)]
struct Group {
    places: Vec<PositionWords>,
    templates: HashMap<String, TemplateStats, ahash::RandomState>,
}

/// The words that occur in one position.
enum PositionWords {
    /// One of these words, by their hashes.
    Few(HashSet<u64, ahash::RandomState>),
    /// Too many: the position is a variable.
    Many,
}

impl TemplateCounts {
    /// Adds the counts of a template.
    pub fn add(&mut self, template: &str, counts: TemplateStats) {
        self.add_merged(template, &[], counts);
    }

    /// Adds a template of other counts, with the effect of all that were merged into it.
    pub fn add_merged(&mut self, template: &str, merged_tokens: &[u32], counts: TemplateStats) {
        let (tokens, separators) = split(template);
        // No text has this character.
        let skeleton = separators.join("\u{0}");
        if self.bytes > GATHERED_BYTES_MAX && !self.groups.contains_key(&skeleton) {
            self.overflow += counts.count;
            return;
        }
        let hash = self.hash.get_or_insert_with(ahash::RandomState::new);
        let skeleton_bytes = skeleton.len() + TEMPLATE_BYTES;
        let group = self.groups.entry(skeleton).or_insert_with(|| {
            self.bytes += skeleton_bytes;
            Group::default()
        });
        group.places.resize_with(tokens.len(), || PositionWords::Few(HashSet::default()));
        let mut widened = false;
        for ((place, token), number) in group.places.iter_mut().zip(&tokens).zip(0..) {
            let PositionWords::Few(words) = place else { continue };
            self.bytes += if words.insert(hash.hash_one(token)) { WORD_BYTES } else { 0 };
            if words.len() > WORDS_MAX || merged_tokens.contains(&number) {
                self.bytes = self.bytes.saturating_sub(words.len() * WORD_BYTES);
                *place = PositionWords::Many;
                widened = true;
            }
        }
        if widened {
            self.bytes = self.bytes.saturating_sub(group.join());
        }
        let text = group.widened(&tokens, &separators);
        let room = self.bytes <= GATHERED_BYTES_MAX;
        match group.templates.get_mut(&text) {
            Some(known) => known.add(counts),
            None if room => {
                self.bytes += bytes_of(&text, &counts);
                group.templates.insert(text, counts);
            }
            None => self.overflow += counts.count,
        }
    }

    /// The templates, sorted by text, and the number of records above the memory limit.
    pub fn finish(self) -> (Vec<LogTemplate>, u64) {
        let mut templates = Vec::new();
        for Group { places, templates: own } in self.groups.into_values() {
            let many = (0..).zip(&places).filter(|(_, words)| matches!(words, PositionWords::Many));
            let merged: Vec<u32> = many.map(|(number, _)| number).collect();
            let template =
                |(text, counts)| LogTemplate { text, merged_tokens: merged.clone(), counts };
            templates.extend(own.into_iter().map(template));
        }
        templates.sort_unstable_by(|one, other| one.text.cmp(&other.text));
        (templates, self.overflow)
    }
}

impl Group {
    /// A template with `<*>` in the positions with too many words.
    fn widened(&self, tokens: &[&str], separators: &[&str]) -> String {
        let mut text = separators[0].to_owned();
        for ((token, separator), words) in tokens.iter().zip(&separators[1..]).zip(&self.places) {
            match words {
                PositionWords::Few(_) => text.push_str(token),
                PositionWords::Many => text.push(VariableKind::Any.character()),
            }
            text.push_str(separator);
        }
        text
    }

    /// Merges templates that have become equal; returns how many bytes that frees.
    fn join(&mut self) -> usize {
        let mut given_back = 0;
        for (text, counts) in std::mem::take(&mut self.templates) {
            let (tokens, separators) = split(&text);
            let joined = self.widened(&tokens, &separators);
            given_back += bytes_of(&text, &counts);
            let known = self.templates.entry(joined).or_default();
            known.add(counts);
        }
        let kept: usize = self.templates.iter().map(|(text, counts)| bytes_of(text, counts)).sum();
        given_back.saturating_sub(kept)
    }
}

fn bytes_of(text: &str, counts: &TemplateStats) -> usize {
    TEMPLATE_BYTES
        + text.len()
        + counts.buckets.len() * size_of::<u64>()
        + NEWEST_MAX * size_of::<RecentRecord>()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn counts(time: u64) -> TemplateStats {
        let mut counts = TemplateStats::default();
        let newest = (UnixNanos(time), RecordId(time), RecordPlace::in_memory(0, time as u32));
        counts.add_record(newest, time as usize % 3, 3, time as u32 % 2, Severity(time as u8 % 25));
        counts
    }

    fn sorted(templates: Vec<LogTemplate>) -> Vec<LogTemplate> {
        let order = |mut template: LogTemplate| {
            template.counts.services.sort_unstable();
            template
        };
        templates.into_iter().map(order).collect()
    }

    fn gathered(templates: &[(String, u64)]) -> TemplateCounts {
        let mut gathered = TemplateCounts::default();
        templates.iter().for_each(|(text, time)| gathered.add(text, counts(*time)));
        gathered
    }

    fn any_shape() -> impl Strategy<Value = String> {
        prop_oneof![
            (0..30_u8, 0..4_u8).prop_map(|(user, verb)| format!("user n{user} v{verb}")),
            (0..30_u8, 0..30_u8).prop_map(|(one, other)| format!("copy n{one}, n{other}")),
            (0..5_u8).prop_map(|number| format!("w{number}")),
            Just("user \u{1} v1".to_owned()),
        ]
    }

    proptest! {
        #[test]
        fn templates_do_not_depend_on_order_nor_on_parts(
            texts in prop::collection::vec(any_shape(), 0..120),
            cut in 0..120_usize,
            seed in any::<u64>(),
        ) {
            let templates: Vec<(String, u64)> = texts.into_iter().zip(1..).collect();
            let expected = sorted(gathered(&templates).finish().0);
            let mut shuffled = templates.clone();
            let hash = ahash::RandomState::with_seeds(seed, 1, 2, 3);
            shuffled.sort_by_key(|(_, time)| hash.hash_one(time));
            prop_assert_eq!(sorted(gathered(&shuffled).finish().0), expected.clone());

            // Counted in two parts first, as with shards.
            let mut whole = TemplateCounts::default();
            let (one, other) = templates.split_at(cut.min(templates.len()));
            for part in [other, one] {
                let mut counted: HashMap<&str, TemplateStats> = HashMap::new();
                part.iter().for_each(|(text, time)| counted.entry(text).or_default().add(counts(*time)));
                counted.into_iter().for_each(|(text, counts)| whole.add(text, counts));
            }
            prop_assert_eq!(sorted(whole.finish().0), expected.clone());

            // Merged in two parts first, as with rollups.
            let mut whole = TemplateCounts::default();
            for merged in [other, one].into_iter().flat_map(|part| gathered(part).finish().0) {
                whole.add_merged(&merged.text, &merged.merged_tokens, merged.counts);
            }
            prop_assert_eq!(sorted(whole.finish().0), expected);
        }
    }

    #[test]
    fn many_words_in_one_place_are_a_variable() {
        let users: Vec<(String, u64)> =
            (0..=WORDS_MAX as u64).map(|user| (format!("user {user}x in"), user + 1)).collect();
        let few = gathered(&users[1..]).finish().0;
        assert_eq!(few.len(), WORDS_MAX);
        let many = gathered(&users).finish().0;
        assert_eq!(many.len(), 1);
        assert_eq!(
            (many[0].text.as_str(), many[0].counts.count),
            ("user \u{f} in", WORDS_MAX as u64 + 1)
        );
        let newest: Vec<u64> = many[0].counts.newest.iter().map(|(time, ..)| time.0).collect();
        assert_eq!(newest, [9, 8, 7]);
    }

    #[test]
    fn templates_beyond_the_limit_are_counted_together() {
        let mut gathered = TemplateCounts::default();
        let templates = 10_000;
        for number in 1..=templates {
            let text =
                "-,".repeat(number as usize % 400 + 1).replacen('-', &format!("w{number}"), 1);
            gathered.add(&text, counts(number));
        }
        assert!(gathered.bytes < 2 * GATHERED_BYTES_MAX);
        let (kept, beyond) = gathered.finish();
        assert!(beyond > 0 && kept.len() > 100);
        assert_eq!(
            kept.iter().map(|template| template.counts.count).sum::<u64>() + beyond,
            templates
        );
    }
}
