//! Divides the rows of a shard into sections, so that a query on one service reads few pages.
//!
//! A service has a section of its own, unless it shares both its journeys and its fields with the
//! others. Such services stay together in the first section, the *shared* one. Apart, each of them
//! would repeat the ids of a journey, and a lookup would read a page of each.

use std::collections::HashMap;

use super::summary::TextCodes;
use crate::model::RecordsView;

/// The number of rows of a page, which a lookup decompresses. Larger pages save little space.
pub(super) const PAGE_ROWS: u32 = 2_048;
/// The same if a lookup reads pages of many sections, and if these are shorter than such a page.
const MEDIUM_PAGE_ROWS: u32 = 1_024;
const SMALL_PAGE_ROWS: u32 = 512;
/// Up to so many sections, pages are large.
const FEW_SECTIONS: usize = 4;
/// A service may repeat the ids of a journey in one of so many rows. That costs two bytes a row.
const ROWS_PER_REPETITION: usize = 16;
/// A key is a service's own if half of its rows have it, and at most one in so many of the shard.
const OWN_KEY_SHARE: usize = 4;
/// The keys of a service are counted in so many of its rows.
const SAMPLE_ROWS: usize = 32;

/// A row of the input: its view, and its number there.
pub(super) type SourceRow = (usize, usize);

/// How the rows of a shard are divided.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Sections {
    /// The number of rows in the shared section; none if the shard has only one section.
    pub(super) shared_rows: Option<u32>,
    pub(super) page_rows: u32,
    /// Whether many journeys have rows in several sections.
    pub(super) repeats_ids: bool,
}

/// The rows of one service.
#[derive(Clone, Default)]
struct Service {
    /// Their places among all rows.
    places: Vec<u32>,
    /// The number of its journeys that have rows of other services.
    shared_journeys: usize,
}

impl Service {
    fn shares_journeys(&self) -> bool {
        self.shared_journeys * ROWS_PER_REPETITION > self.places.len()
    }
}

impl Sections {
    /// Moves rows that are sorted by journey into their sections. `journeys` has the journey of
    /// each.
    pub(super) fn divide(
        views: &[RecordsView<'_>],
        rows: Vec<SourceRow>,
        journeys: &[u32],
    ) -> (Vec<SourceRow>, Sections) {
        let services = services_of(views, &rows, journeys);
        let mut are_apart: Vec<bool> = services.iter().map(|it| !it.shares_journeys()).collect();
        if are_apart.contains(&false) {
            let has_own_keys = have_own_keys(views, &rows, &services);
            are_apart.iter_mut().zip(has_own_keys).for_each(|(is_apart, has)| *is_apart |= has);
        }
        let (apart, shared): (Vec<_>, Vec<_>) =
            services.iter().zip(are_apart).partition(|(_, is_apart)| *is_apart);
        let sections = apart.len() + usize::from(!shared.is_empty());
        if sections <= 1 {
            return (
                rows,
                Sections { shared_rows: None, page_rows: PAGE_ROWS, repeats_ids: false },
            );
        }
        let mut places: Vec<u32> = shared.iter().flat_map(|(it, _)| &it.places).copied().collect();
        places.sort_unstable();
        let shared_rows = places.len();
        places.extend(apart.iter().flat_map(|(service, _)| &service.places));
        let page_rows = match rows.len() / sections {
            _ if sections <= FEW_SECTIONS || 2 * shared_rows >= rows.len() => PAGE_ROWS,
            average if average >= MEDIUM_PAGE_ROWS as usize => MEDIUM_PAGE_ROWS,
            _ => SMALL_PAGE_ROWS,
        };
        let repetitions: usize = apart.iter().map(|(service, _)| service.shared_journeys).sum();
        let repeats_ids = repetitions * ROWS_PER_REPETITION > rows.len();
        let rows = places.into_iter().map(|place| rows[place as usize]).collect();
        (rows, Sections { shared_rows: Some(shared_rows as u32), page_rows, repeats_ids })
    }
}

/// The services that have rows, by name.
fn services_of(views: &[RecordsView<'_>], rows: &[SourceRow], journeys: &[u32]) -> Vec<Service> {
    let mut names = TextCodes::default();
    let codes: Vec<_> = views.iter().map(|it| names.of_rows(it.services(), it.len())).collect();
    let unnamed = names.code_of("");
    let number_at = |place: u32| {
        let (view, row) = rows[place as usize];
        codes[view][row].unwrap_or(unnamed) as usize
    };
    let mut services = vec![Service::default(); names.len()];
    let (mut start, mut members) = (0, Vec::new());
    for journey in journeys.chunk_by(u32::eq) {
        let end = start + journey.len() as u32;
        members.clear();
        for place in start..end {
            let places = &mut services[number_at(place)].places;
            members.extend(places.last().is_none_or(|it| *it < start).then(|| number_at(place)));
            places.push(place);
        }
        if members.len() > 1 {
            members.iter().for_each(|member| services[*member].shared_journeys += 1);
        }
        start = end;
    }
    services.retain(|service| !service.places.is_empty());
    services.sort_by_key(|service| {
        let (view, row) = rows[service.places[0] as usize];
        views[view].service(row)
    });
    services
}

/// For each service, whether it has a key of its own.
fn have_own_keys(views: &[RecordsView<'_>], rows: &[SourceRow], services: &[Service]) -> Vec<bool> {
    let mut rows_with_key: HashMap<&str, usize, ahash::RandomState> = HashMap::default();
    let mut usual_keys: Vec<Vec<&str>> = Vec::new();
    for Service { places, .. } in services {
        let sample = places.iter().step_by(places.len().div_ceil(SAMPLE_ROWS));
        let sampled = sample.len();
        let mut counts: HashMap<&str, usize, ahash::RandomState> = HashMap::default();
        for (view, row) in sample.map(|place| rows[*place as usize]) {
            views[view].attributes(row).for_each(|(key, _)| *counts.entry(key).or_default() += 1);
        }
        for (key, count) in &counts {
            *rows_with_key.entry(key).or_default() += count * places.len() / sampled;
        }
        counts.retain(|_, count| 2 * *count >= sampled);
        usual_keys.push(counts.into_keys().collect());
    }
    let is_rare = |key: &&str| rows_with_key[key] * OWN_KEY_SHARE <= rows.len();
    usual_keys.iter().map(|keys| keys.iter().any(is_rare)).collect()
}

#[cfg(test)]
mod tests;
