//! Reads the name of the called peer from the attributes of a span.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::LazyLock;

use needle_storage::model::conventions::{
    Convention, DATABASE, DATABASE_SYSTEM, MESSAGING_SYSTEM, PEER, URL,
};
use needle_storage::model::labels::{
    LabelSource, LabelSourceReader, Target, TargetKind, target_keys,
};
use needle_storage::model::{AttributeColumn, ColumnValue, RecordsView};
use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_64;

use crate::response::PeerNaming;
use crate::stitch::duplicate_statements::product_of;
use crate::stitch::peer_names::{authority_of, host_of, name_similarity};

/// The attributes that name a peer, by priority, and then those with its type. The type also names
/// it if no other attribute does.
static KEYS: LazyLock<Vec<&str>> = LazyLock::new(|| {
    [PEER, DATABASE, DATABASE_SYSTEM, MESSAGING_SYSTEM]
        .into_iter()
        .flat_map(Convention::keys)
        .collect()
});

/// The attributes that a scan of peers reads.
pub(super) fn scanned_keys() -> Vec<&'static str> {
    KEYS.iter().copied().chain(target_keys()).collect()
}

/// A called peer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Peer {
    /// The name in lower case.
    pub(super) name: String,
    /// The type of the peer: `postgresql`, `kafka`.
    pub(super) system: Option<String>,
    pub(super) target: Option<Target>,
}

/// The number of a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PeerNumber {
    pub(super) number: u32,
    /// Whether it is a database, a queue or a model, and no endpoint.
    pub(super) is_system: bool,
    pub(super) database: Option<Database>,
}

/// What tells whether two spans may record the same statement. Both are hashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Database {
    pub(super) product: u16,
    /// The instrumentation that has recorded the call.
    pub(super) scope: u32,
}

/// The name and the type of a peer, as a span has them.
type PeerTexts<'a> = [Option<Cow<'a, str>>; 2];

/// What decides the [`PeerNumber`] of a span. The last part is the code of its scope.
type PeerKey<'a> = (PeerTexts<'a>, LabelSource<'a>, Option<usize>);

/// Reads the peers of the spans in one view.
pub(super) struct PeerReader<'v, 'a> {
    view: &'v RecordsView<'a>,
    /// Each with the position of its key in [`KEYS`], ascending.
    columns: Vec<(usize, AttributeColumn<'a>)>,
    /// So many of [`KEYS`] name a peer.
    names: usize,
    sources: LabelSourceReader<'v, 'a>,
    numbers: HashMap<PeerKey<'a>, Option<PeerNumber>, ahash::RandomState>,
}

impl<'v, 'a> PeerReader<'v, 'a> {
    pub(super) fn new(view: &'v RecordsView<'a>) -> Self {
        let column_of = |key| view.attribute_columns().iter().find(|column| column.key == key);
        let columns =
            KEYS.iter().copied().enumerate().filter_map(|(at, key)| Some((at, *column_of(key)?)));
        let names = PEER.keys().count() + DATABASE.keys().count();
        let sources = LabelSourceReader::new(view);
        PeerReader { view, columns: columns.collect(), names, sources, numbers: HashMap::default() }
    }

    /// The number of the peer that the span of a row names.
    pub(super) fn number(
        &mut self,
        row: usize,
        number_of: impl FnOnce(&Peer) -> u32,
    ) -> Option<PeerNumber> {
        let (mut texts, mut best) = (PeerTexts::default(), [KEYS.len(); 2]);
        let mut offer = |at: usize, value: ColumnValue<'a>| {
            let part = usize::from(at >= self.names);
            if at < best[part]
                && let Some(text) = text_of(KEYS[at], value)
            {
                (texts[part], best[part]) = (Some(text), at);
            }
        };
        for (at, column) in &self.columns {
            column.get(row).into_iter().for_each(|value| offer(*at, value));
        }
        for (key, value) in self.view.other_attributes(row) {
            KEYS.iter().position(|known| *known == key).into_iter().for_each(|at| offer(at, value));
        }
        let scopes = self.view.scope();
        let key = (texts, self.sources.get(row).for_target(), scopes.and_then(|it| it.code(row)));
        *self.numbers.entry(key).or_insert_with_key(|(texts, source, _)| {
            let peer = Peer::of(texts, source.target())?;
            let kind = peer.target.as_ref().map_or(TargetKind::Endpoint, |target| target.kind);
            let scope = scopes.and_then(|scopes| scopes.get(row)).unwrap_or_default();
            let system = peer.target.as_ref().and_then(|target| target.system.as_deref());
            let hash = |text: &str| XxHash3_64::oneshot(text.as_bytes());
            let database = system
                .filter(|_| matches!(kind, TargetKind::Database | TargetKind::Cache))
                .map(|system| Database {
                    product: hash(product_of(system)) as u16,
                    scope: hash(scope) as u32,
                });
            let is_system = kind != TargetKind::Endpoint;
            Some(PeerNumber { number: number_of(&peer), is_system, database })
        })
    }
}

/// The part of a value that names a peer.
fn text_of<'a>(key: &str, value: ColumnValue<'a>) -> Option<Cow<'a, str>> {
    match value {
        ColumnValue::Text(_, "") => None,
        _ if !URL.has(key) => Some(value.text()),
        ColumnValue::Text(_, url) => Some(host_of(authority_of(url)?).into()),
        _ => None,
    }
}

impl Peer {
    fn of(texts: &PeerTexts<'_>, target: Option<Target>) -> Option<Peer> {
        let [name, system] = texts.each_ref().map(|text| Some(text.as_ref()?.to_lowercase()));
        let name = name.filter(|name| !name.is_empty());
        let of_target = || Some(target.as_ref()?.to_string().to_lowercase());
        Some(Peer { name: name.or_else(|| system.clone()).or_else(of_target)?, system, target })
    }

    /// The peer as a graph shows it. Several peers may give the same one.
    pub(super) fn named(&self, naming: PeerNaming) -> Peer {
        match self.target.clone().filter(|_| naming == PeerNaming::Targets) {
            Some(it) => Peer { name: it.to_string(), system: it.system.clone(), target: Some(it) },
            None => Peer { target: None, ..self.clone() },
        }
    }

    /// Whether the peer name means this service, which is in lower case. A database that is named
    /// after a service (`orders-db`) is not that service.
    pub(super) fn means(&self, service: &str) -> bool {
        let similarity = name_similarity(&self.name, service);
        if self.system.is_some() { similarity == 1.0 } else { similarity > 0.0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_database_named_after_a_service_is_not_the_service() {
        let peer = |name: &str, system: Option<&str>| Peer {
            name: name.to_owned(),
            system: system.map(str::to_owned),
            target: None,
        };
        assert!(peer("orders.shop.svc", None).means("orders"));
        assert!(peer("orders-api", None).means("orders"));
        assert!(!peer("orders-db", Some("postgresql")).means("orders"));
        assert!(peer("orders", Some("kafka")).means("orders"));
        assert!(!peer("10.0.0.7", None).means("orders"));
    }
}
