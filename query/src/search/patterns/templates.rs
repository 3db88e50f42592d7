//! Finds out which words of log messages are variables.
//!
//! The input are masked messages: texts in which numbers, ids and the like are already replaced.
//! Only those with the same separators are compared. They are split at the position with the fewest
//! different words (as IPLoM does; Makanju et al., KDD 2009, doi:10.1145/1557019.1557154), until
//! all messages of a group agree, or until every position at which they differ has more than a few
//! words while most others agree. Those positions are variables. The algorithm depends only on the
//! set of messages, so the result does not depend on the order of records, as it would with Drain
//! (He et al., ICWS 2017, doi:10.1109/ICWS.2017.13).
//!
//! For example, `user ann logged in`, `user bob logged in` and at least four more users become
//! `user <*> logged in`.

use std::collections::{BTreeMap, BTreeSet};

use needle_storage::{LogTemplate, TemplateStats, is_masked, split};

/// Up to this many different words at one position are kept apart. More are a variable, if most of
/// the message agrees.
const DISTINCT_WORDS_MAX: usize = 5;

/// Messages that were probably written by the same line of code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Template {
    /// The text, in which each mask is a single character.
    pub(crate) text: String,
    /// The statistics of its records.
    pub(crate) counts: TemplateStats,
    /// Indexes of its masked messages in the input.
    pub(crate) shapes: Vec<usize>,
}

/// The templates of the masked messages, most frequent first.
pub(crate) fn templates(shapes: &[LogTemplate]) -> Vec<Template> {
    let mut groups: BTreeMap<Vec<&str>, Vec<Line<'_>>> = BTreeMap::new();
    for (shape, LogTemplate { text, .. }) in shapes.iter().enumerate() {
        let (tokens, separators) = split(text);
        groups.entry(separators).or_default().push(Line { tokens, shapes: vec![shape] });
    }
    let mut templates = Vec::new();
    for (separators, lines) in groups {
        let mut parts = Vec::new();
        split_group(lines, &mut parts);
        merge_similar(&mut parts);
        templates.extend(parts.into_iter().map(|line| line.template(&separators, shapes)));
    }
    templates.sort_unstable_by(|one, other| {
        other.counts.count.cmp(&one.counts.count).then_with(|| one.text.cmp(&other.text))
    });
    templates
}

/// Messages that were merged, and the tokens in which they agree.
struct Line<'s> {
    tokens: Vec<&'s str>,
    shapes: Vec<usize>,
}

/// The token at the position of a variable.
const ANY: &str = "\u{f}";

impl<'s> Line<'s> {
    /// The word at a position. All masks count as the same word.
    fn word(&self, place: usize) -> &'s str {
        let token = self.tokens[place];
        if is_masked(token) { ANY } else { token }
    }

    /// Merges several lines, with a variable at each position where they differ.
    fn of(lines: Vec<Line<'s>>) -> Line<'s> {
        let mut lines = lines.into_iter();
        let mut one = lines.next().expect("only non-empty groups are merged");
        for line in lines {
            let tokens = one.tokens.iter_mut().zip(line.tokens);
            tokens.filter(|(known, token)| **known != *token).for_each(|(known, _)| *known = ANY);
            one.shapes.extend(line.shapes);
        }
        one
    }

    fn template(self, separators: &[&str], shapes: &[LogTemplate]) -> Template {
        let mut text = separators[0].to_owned();
        for (token, separator) in self.tokens.iter().zip(&separators[1..]) {
            text.push_str(token);
            text.push_str(separator);
        }
        let mut counts = TemplateStats::default();
        self.shapes.iter().for_each(|shape| counts.add(shapes[*shape].counts.clone()));
        Template { text, counts, shapes: self.shapes }
    }
}

/// Whether lines that agree only at these positions can be merged: at least half of the positions
/// agree, and one of them is a word.
fn are_alike(places: usize, agreed: impl Iterator<Item = bool>) -> bool {
    let (mut all, mut words) = (0, 0);
    agreed.for_each(|is_word| (all, words) = (all + 1, words + usize::from(is_word)));
    words > 0 && all * 2 >= places
}

/// Splits lines into groups until the lines of each group can be merged.
fn split_group<'s>(lines: Vec<Line<'s>>, parts: &mut Vec<Line<'s>>) {
    let places = lines[0].tokens.len();
    let words = |place: usize| lines.iter().map(|line| line.word(place)).collect::<BTreeSet<_>>();
    let different: Vec<BTreeSet<&str>> = (0..places).map(words).collect();
    let fewest = (0..places)
        .filter(|place| different[*place].len() > 1)
        .min_by_key(|place| (different[*place].len(), *place));
    let Some(place) = fewest else { return parts.push(Line::of(lines)) };
    let agreed =
        different.iter().filter(|words| words.len() == 1).map(|words| !words.contains(ANY));
    if different[place].len() > DISTINCT_WORDS_MAX && are_alike(places, agreed) {
        return parts.push(Line::of(lines));
    }
    let mut by_word: BTreeMap<&str, Vec<Line<'s>>> = BTreeMap::new();
    for line in lines {
        by_word.entry(line.word(place)).or_default().push(line);
    }
    by_word.into_values().for_each(|lines| split_group(lines, parts));
}

/// Merges lines that differ at one position only, if there are more than a few words or a variable
/// at it. They were split because the position had few words within a larger group.
fn merge_similar(lines: &mut Vec<Line<'_>>) {
    let places = lines[0].tokens.len();
    let mut joined = true;
    while joined {
        let before = lines.len();
        for place in 0..places {
            let mut alike: BTreeMap<Vec<&str>, Vec<Line<'_>>> = BTreeMap::new();
            for line in lines.drain(..) {
                let mut others: Vec<&str> = (0..places).map(|other| line.word(other)).collect();
                others[place] = "";
                alike.entry(others).or_default().push(line);
            }
            for (others, found) in alike {
                let words: BTreeSet<&str> = found.iter().map(|line| line.word(place)).collect();
                let agreed = others
                    .iter()
                    .enumerate()
                    .filter(|(other, _)| *other != place)
                    .map(|(_, word)| *word != ANY);
                if found.len() > 1
                    && (words.len() == 1
                        || (words.len() > DISTINCT_WORDS_MAX && are_alike(places, agreed)))
                {
                    lines.push(Line::of(found));
                } else {
                    lines.extend(found);
                }
            }
        }
        joined = lines.len() < before;
    }
}

#[cfg(test)]
mod tests {
    use needle_storage::{VariableKind, readable, template_of};

    use super::*;

    fn shapes<'t>(texts: impl IntoIterator<Item = &'t str>) -> Vec<LogTemplate> {
        let mut shapes: BTreeMap<String, u64> = BTreeMap::new();
        texts.into_iter().for_each(|text| *shapes.entry(template_of(text)).or_default() += 1);
        shapes
            .into_iter()
            .map(|(text, count)| LogTemplate {
                text,
                merged_tokens: Vec::new(),
                counts: TemplateStats { count, ..TemplateStats::default() },
            })
            .collect()
    }

    fn found(texts: &[String]) -> Vec<(String, u64)> {
        let shapes = shapes(texts.iter().map(String::as_str));
        templates(&shapes)
            .into_iter()
            .map(|template| (readable(&template.text), template.counts.count))
            .collect()
    }

    fn names(count: u8) -> impl Iterator<Item = String> {
        (0..count).map(|number| {
            format!("{}{}", char::from(b'a' + number / 26), char::from(b'a' + number % 26))
        })
    }

    #[test]
    fn many_words_at_a_position_are_a_variable_and_few_are_kept_apart() {
        let logins = names(20).map(|name| format!("user {name} logged in from 10.0.0.1"));
        let logouts = names(DISTINCT_WORDS_MAX as u8)
            .map(|name| format!("user {name} logged out from 10.0.0.1"));
        let found = found(&logins.chain(logouts).collect::<Vec<_>>());
        assert_eq!(found[0], ("user <*> logged in from <ip>".to_owned(), 20));
        assert_eq!(found.len(), 1 + DISTINCT_WORDS_MAX, "{found:?}");
    }

    #[test]
    fn words_that_change_together_are_variables_too() {
        let copies = names(20).map(|name| format!("copied {name} to x{name} at night"));
        assert_eq!(
            found(&copies.collect::<Vec<_>>()),
            [("copied <*> to <*> at night".to_owned(), 20)]
        );
    }

    #[test]
    fn different_messages_of_the_same_length_stay_separate() {
        let messages = [
            "cache miss for key",
            "server shutting down now",
            "no route to host",
            "token near its expiry",
            "retry limit was reached",
        ];
        let more = names(12).map(|name| format!("{name} {name}x {name}y {name}z"));
        let texts: Vec<String> =
            messages.iter().map(|text| (*text).to_owned()).chain(more).collect();
        assert_eq!(found(&texts).len(), texts.len());
    }

    #[test]
    fn different_masks_at_a_position_are_one_variable() {
        let texts = ["took 5 of 7", "took 10ms of 7", "took 7d3f9a52 of 7"].map(str::to_owned);
        assert_eq!(found(&texts), [("took <*> of <num>".to_owned(), 3)]);
    }

    proptest::proptest! {
        #[test]
        fn every_record_is_counted_in_one_template_that_matches_it(
            texts in proptest::collection::vec("(user|get|put) [a-z]{1,2} (in|out)? \
                ?[a-c]{0,2}[0-9]?", 1..80),
        ) {
            let shapes = shapes(texts.iter().map(String::as_str));
            let templates = templates(&shapes);
            let counted: u64 = templates.iter().map(|template| template.counts.count).sum();
            proptest::prop_assert_eq!(counted, texts.len() as u64);
            for template in &templates {
                let (words, separators) = split(&template.text);
                for shape in &template.shapes {
                    let (tokens, own) = split(&shapes[*shape].text);
                    proptest::prop_assert_eq!(&own, &separators);
                    let fits = tokens.iter().zip(&words)
                        .all(|(token, word)| token == word
                            || word.starts_with(VariableKind::Any.character()));
                    proptest::prop_assert!(fits, "{:?} {:?}", tokens, words);
                }
            }
        }
    }
}
