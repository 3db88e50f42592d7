//! Finds the attributes that were read out of a secret. The line `token: {"access": "…"}` has the
//! attribute `access`, whose key does not say that it is one.

use std::cell::OnceCell;
use std::collections::HashSet;

use super::escapes::Unescaped;
use super::rules::Kind;

/// Words are compared, because an attribute has other quotes, escapes and blanks than its line.
fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|it: char| !it.is_alphanumeric()).filter(|word| !word.is_empty())
}

/// The texts of one record after redaction.
pub(super) struct RedactedTexts<'t> {
    kind: Kind,
    removed: HashSet<String, ahash::RandomState>,
    texts: Vec<&'t str>,
    kept: OnceCell<HashSet<&'t str, ahash::RandomState>>,
}

impl<'t> RedactedTexts<'t> {
    /// None if nothing was removed from them.
    pub(super) fn new(parts: &[(String, Kind)], texts: Vec<&'t str>) -> Option<Self> {
        let (kind, mut removed) = (parts.first()?.1, HashSet::default());
        for (part, _) in parts {
            let levels = std::iter::successors(Unescaped::of(part), |it| Unescaped::of(&it.text));
            levels.take(2).for_each(|it| removed.extend(words(&it.text).map(str::to_owned)));
            removed.extend(words(part).map(str::to_owned));
        }
        Some(RedactedTexts { kind, removed, texts, kept: OnceCell::new() })
    }

    /// The kind of the marker for an attribute whose value was removed from the texts.
    pub(super) fn source_of(&self, key: &str, value: &str) -> Option<Kind> {
        let all_kept = || self.texts.iter().flat_map(|text| words(text)).collect();
        let is_kept = |word: &str| self.kept.get_or_init(all_kept).contains(word);
        let is_copy = words(value).all(|word| self.removed.contains(word))
            && !words(value).all(is_kept)
            && words(key).any(|word| self.removed.contains(word) || is_kept(word));
        is_copy.then_some(self.kind)
    }
}
