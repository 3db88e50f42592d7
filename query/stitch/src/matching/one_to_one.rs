//! Gives each item one of its choices, so that no two items take the same slot.
//!
//! The likeliest choices are taken first. Then an item moves to another choice as long as that
//! makes the whole more likely; the item whose slot it takes moves to its best free choice.

use std::collections::HashMap;

/// Passes over all items in which they may move.
const ROUNDS_MAX: usize = 8;

/// What an item may choose.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Choice {
    /// How likely it is, compared with the other choices of the item. Above 0.
    pub(crate) weight: f64,
    /// What only one item can have. Each item has a choice without a slot.
    pub(crate) slot: Option<usize>,
}

/// The choice of each item.
pub(crate) struct Choices<'a> {
    items: &'a [Vec<Choice>],
    pub(crate) chosen: Vec<usize>,
    holders: HashMap<usize, usize, ahash::RandomState>,
}

impl<'a> Choices<'a> {
    pub(crate) fn best(items: &'a [Vec<Choice>]) -> Choices<'a> {
        let mut all: Vec<(usize, usize)> = Vec::new();
        for (item, choices) in items.iter().enumerate() {
            all.extend((0..choices.len()).map(|choice| (item, choice)));
        }
        all.sort_by(|a, b| items[b.0][b.1].weight.total_cmp(&items[a.0][a.1].weight));
        let chosen = vec![usize::MAX; items.len()];
        let mut choices = Choices { items, chosen, holders: HashMap::default() };
        for (item, choice) in all {
            if choices.chosen[item] == usize::MAX && choices.holder(item, choice).is_none() {
                choices.take(item, choice);
            }
        }
        for _ in 0..ROUNDS_MAX {
            if (0..items.len()).filter(|&item| choices.improve(item)).count() == 0 {
                break;
            }
        }
        choices
    }

    /// How likely the whole would be with another choice of one item, compared with now.
    pub(crate) fn likelihood(&self, item: usize, choice: usize) -> f64 {
        let ratio = |item: usize, choice: usize| {
            self.items[item][choice].weight / self.items[item][self.chosen[item]].weight
        };
        let displaced = self.displaced(item, choice);
        ratio(item, choice) * displaced.map_or(1.0, |(other, choice)| ratio(other, choice))
    }

    /// The item that holds the slot of a choice, and where it would go.
    fn displaced(&self, item: usize, choice: usize) -> Option<(usize, usize)> {
        let other = self.holder(item, choice).filter(|other| *other != item)?;
        let choices = &self.items[other];
        let is_free = |choice: &usize| self.holder(other, *choice).is_none_or(|held| held == item);
        let free = (0..choices.len()).filter(is_free);
        let best = free.max_by(|&a, &b| choices[a].weight.total_cmp(&choices[b].weight));
        Some((other, best.expect("each item has a choice without a slot")))
    }

    /// Moves an item if that makes the whole more likely, and says whether it did.
    fn improve(&mut self, item: usize) -> bool {
        // Rounding must not make two equal choices take turns.
        const GAIN_MIN: f64 = 1.001;
        let rated =
            (0..self.items[item].len()).map(|choice| (self.likelihood(item, choice), choice));
        let best = rated.max_by(|a, b| a.0.total_cmp(&b.0));
        let Some((_, choice)) = best.filter(|(gain, _)| *gain > GAIN_MIN) else { return false };
        let displaced = self.displaced(item, choice);
        if let Some(slot) = self.items[item][self.chosen[item]].slot {
            self.holders.remove(&slot);
        }
        self.take(item, choice);
        if let Some((other, choice)) = displaced {
            self.take(other, choice);
        }
        true
    }

    fn holder(&self, item: usize, choice: usize) -> Option<usize> {
        self.holders.get(&self.items[item][choice].slot?).copied()
    }

    fn take(&mut self, item: usize, choice: usize) {
        self.chosen[item] = choice;
        self.holders.extend(self.items[item][choice].slot.map(|slot| (slot, item)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_item_gives_up_its_best_slot_to_one_that_has_no_other() {
        let choices = |weights: [f64; 3]| {
            let slots = [Some(0), Some(1), None];
            weights.into_iter().zip(slots).map(|(weight, slot)| Choice { weight, slot }).collect()
        };
        let items = [choices([10.0, 8.0, 0.1]), choices([9.0, 0.9, 0.1])];
        let best = Choices::best(&items);
        assert_eq!(best.chosen, [1, 0]);
        assert!((best.likelihood(0, 0) - 0.125).abs() < 1e-9, "both would change places");
    }
}
