//! Tells whether a field would hide a value that OTLP states.
//!
//! A query reads an attribute before the resource, and `status` before
//! `http.response.status_code`. So a field of a body must not take the place of such a value.

use std::collections::{HashMap, HashSet};
use std::sync::LazyLock;

use needle_storage::model::conventions::{
    METHOD, PATH, ROUTE, SAME_ATTRIBUTE, STATUS, URL, duration_keys,
};
use needle_storage::model::origin::{OF_PROCESS, SERVICE_OF_LINE};

/// The meanings of a key, with one bit for each.
#[derive(Clone, Copy, Debug, Default)]
struct Meanings {
    stated: u64,
    /// Those for which queries may read it before other keys.
    hidden: u64,
}

static MEANINGS: LazyLock<HashMap<&str, Meanings, ahash::RandomState>> = LazyLock::new(|| {
    let mut groups = vec![Vec::from_iter(duration_keys())];
    groups.extend([METHOD, PATH, STATUS].map(|convention| convention.keys().collect()));
    groups.extend([[&["route"], ROUTE.standard].concat(), [&["url"], URL.standard].concat()]);
    groups.extend(SAME_ATTRIBUTE.map(<[_]>::to_vec));

    // Queries read the other keys of a process last, so these hide nothing.
    let of_process = OF_PROCESS.map(|(name, it)| ([&[name], it.standard].concat(), it.others));
    let groups = groups.into_iter().map(|keys| (keys, &[][..])).chain(of_process);
    let mut all: HashMap<&str, Meanings, _> = HashMap::default();
    for (number, (keys, last_keys)) in groups.enumerate() {
        for key in keys.iter().chain(last_keys) {
            let meanings = all.entry(*key).or_default();
            meanings.stated |= 1 << number;
            meanings.hidden |= u64::from(keys.contains(key)) << number;
        }
    }
    all
});

/// The keys of a resource.
#[derive(Debug, Default)]
pub(crate) struct StatedKeys {
    keys: HashSet<String, ahash::RandomState>,
    meanings: u64,
}

impl StatedKeys {
    pub(crate) fn of<'k>(keys: impl Iterator<Item = &'k str> + Clone) -> StatedKeys {
        // The service has a column of its own, which no attribute hides.
        let others = keys.clone().filter(|key| !SERVICE_OF_LINE.contains(key));
        StatedKeys { keys: others.map(str::to_owned).collect(), meanings: meanings_of(keys) }
    }

    /// Returns a test for the keys that would hide one of these keys, or the meaning of an
    /// attribute.
    pub(crate) fn hidden_by<'k, K: Iterator<Item = &'k str>>(
        &self,
        attributes: K,
    ) -> impl Fn(&str) -> bool {
        let meanings = self.meanings | meanings_of(attributes);
        move |key| {
            self.keys.contains(key) || MEANINGS.get(key).is_some_and(|it| it.hidden & meanings != 0)
        }
    }
}

fn meanings_of<'k>(keys: impl Iterator<Item = &'k str>) -> u64 {
    keys.filter_map(|key| MEANINGS.get(key)).fold(0, |all, own| all | own.stated)
}
