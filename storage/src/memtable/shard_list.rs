//! Lists the shards, and maps a flush id to the shard that has the records of that flush.
//!
//! A list is immutable, and consists of *pieces* of neighbours in time. A change copies only its
//! pieces, and a search looks only into the pieces whose [`Extent`] it needs. So neither costs much
//! more in a list of a million shards than in a short one.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Index, RangeInclusive};
use std::sync::{Arc, OnceLock};

use crate::id_index::LookupResult;
use crate::model::field_stats::FieldCounts;
use crate::model::{RecordId, UnixNanos};
use crate::shard::{FlushIdSet, ShardMeta};

const PIECE_SHARDS_MAX: usize = if cfg!(test) { 3 } else { 2_048 };

/// Shards, sorted by latest time. Readers share it.
#[derive(Debug, Default)]
pub(crate) struct ShardList {
    pieces: Vec<Piece>,
    /// The number of the first shard of each piece.
    firsts: Vec<usize>,
    /// None without shards.
    extent: Option<Extent>,
}

#[derive(Clone, Debug)]
struct Piece {
    extent: Extent,
    /// From its lowest flush id to its highest.
    flush_span: RangeInclusive<u64>,
    content: Arc<PieceContent>,
}

#[derive(Debug)]
struct PieceContent {
    shards: Vec<Arc<ShardMeta>>,
    /// Which flushes are in which of them, sorted by flush id.
    places: Vec<(RangeInclusive<u64>, u32)>,
    /// Whether a flush id is in two of them. 608b8a4 gave flush ids out again in a catalog that was
    /// moved without its sequences.
    has_repeated_flush: bool,
    /// Those whose flush ids are unknown.
    unnumbered: Vec<usize>,
    /// The fields of their records, once a query has read them.
    fields: OnceLock<FieldCounts>,
}

/// The bounds and sums of one shard or of several. A test of an extent that is true for a shard
/// has to be true for every group with that shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Extent {
    pub(crate) time_min: UnixNanos,
    pub(crate) time_max: UnixNanos,
    pub(crate) record_min: RecordId,
    pub(crate) record_max: RecordId,
    pub(crate) shards: usize,
    pub(crate) rows: u64,
    pub(crate) bytes: u64,
    /// The least that one shard has.
    pub(crate) rows_min: u64,
    pub(crate) bytes_min: u64,
    pub(crate) format_min: u32,
    /// Whether a shard is not compound.
    pub(crate) has_plain: bool,
}

impl Extent {
    pub(crate) fn of(shard: &ShardMeta) -> Extent {
        let &ShardMeta { time_min, time_max, record_min, record_max, rows, bytes, .. } = shard;
        Extent {
            time_min,
            time_max,
            record_min,
            record_max,
            shards: 1,
            rows,
            bytes,
            rows_min: rows,
            bytes_min: bytes,
            format_min: shard.format,
            has_plain: !shard.is_compound(),
        }
    }

    fn join(self, other: Extent) -> Extent {
        Extent {
            time_min: self.time_min.min(other.time_min),
            time_max: self.time_max.max(other.time_max),
            record_min: self.record_min.min(other.record_min),
            record_max: self.record_max.max(other.record_max),
            shards: self.shards + other.shards,
            rows: self.rows + other.rows,
            bytes: self.bytes + other.bytes,
            rows_min: self.rows_min.min(other.rows_min),
            bytes_min: self.bytes_min.min(other.bytes_min),
            format_min: self.format_min.min(other.format_min),
            has_plain: self.has_plain || other.has_plain,
        }
    }

    /// The earliest and the latest time.
    pub(crate) fn times(&self) -> (UnixNanos, UnixNanos) {
        (self.time_min, self.time_max)
    }
}

impl Piece {
    /// Pieces of equal size with these shards, which are sorted.
    fn split(shards: &[Arc<ShardMeta>]) -> impl Iterator<Item = Piece> {
        let count = shards.len().div_ceil(PIECE_SHARDS_MAX).max(1);
        shards.chunks(shards.len().div_ceil(count).max(1)).map(Piece::of)
    }

    fn of(shards: &[Arc<ShardMeta>]) -> Piece {
        let (mut places, mut unnumbered) = (Vec::with_capacity(shards.len()), Vec::new());
        for (at, shard) in shards.iter().enumerate() {
            places.extend(shard.flush_ids.ranges().iter().map(|range| (range.clone(), at as u32)));
            unnumbered.extend(shard.flush_ids.is_empty().then_some(at));
        }
        places.sort_by_key(|(range, _)| *range.start());
        let first = places.first().map_or(0, |(range, _)| *range.start());
        let last = places.iter().map(|(range, _)| *range.end()).max().unwrap_or(0);
        let extent = shards.iter().map(|shard| Extent::of(shard)).reduce(Extent::join);
        Piece {
            extent: extent.expect("a piece has a shard"),
            flush_span: first..=last,
            content: Arc::new(PieceContent {
                shards: shards.to_vec(),
                has_repeated_flush: !places.is_sorted_by(|one, next| one.0.end() < next.0.start()),
                places,
                unnumbered,
                fields: OnceLock::new(),
            }),
        }
    }
}

impl ShardList {
    pub(crate) fn new(mut shards: Vec<Arc<ShardMeta>>) -> ShardList {
        shards.sort_by_key(|shard| shard.time_max);
        ShardList::of_pieces(Piece::split(&shards).collect())
    }

    fn of_pieces(pieces: Vec<Piece>) -> ShardList {
        let (mut firsts, mut extent) = (Vec::with_capacity(pieces.len()), None::<Extent>);
        for piece in &pieces {
            firsts.push(extent.map_or(0, |extent| extent.shards));
            extent = Some(extent.map_or(piece.extent, |extent| extent.join(piece.extent)));
        }
        ShardList { pieces, firsts, extent }
    }

    /// The list without some of its shards, and with others.
    pub(crate) fn changed(
        &self,
        removed: &[Arc<ShardMeta>],
        added: &[Arc<ShardMeta>],
    ) -> ShardList {
        if self.pieces.is_empty() {
            return ShardList::new(added.to_vec());
        }
        let mut changed = BTreeMap::<usize, Vec<Arc<ShardMeta>>>::new();
        let shards_of = |at: usize| self.pieces[at].content.shards.clone();
        for shard in removed {
            let is_it =
                |other: &ShardMeta| other.path == shard.path && other.offset == shard.offset;
            for at in self.pieces_around(shard.time_max) {
                let shards = changed.entry(at).or_insert_with(|| shards_of(at));
                let first = shards.partition_point(|other| other.time_max < shard.time_max);
                let mut same =
                    shards[first..].iter().take_while(|it| it.time_max == shard.time_max);
                if let Some(place) = same.position(|other| is_it(other)) {
                    shards.remove(first + place);
                    break;
                }
            }
        }
        for shard in added {
            let at = self.pieces.partition_point(|piece| piece.extent.time_max <= shard.time_max);
            let at = at.min(self.pieces.len() - 1);
            changed.entry(at).or_insert_with(|| shards_of(at)).push(shard.clone());
        }
        let (mut pieces, mut small) = (Vec::with_capacity(self.pieces.len() + 1), Vec::new());
        for (at, piece) in self.pieces.iter().enumerate() {
            match changed.remove(&at) {
                None if small.is_empty() => pieces.push(piece.clone()),
                // What is left of a piece joins the next one, so that pieces stay large.
                shards => {
                    small.extend(shards.unwrap_or_else(|| shards_of(at)));
                    small.sort_by_key(|shard| shard.time_max);
                    if small.len() * 4 > PIECE_SHARDS_MAX {
                        pieces.extend(Piece::split(&std::mem::take(&mut small)));
                    }
                }
            }
        }
        pieces.extend(Piece::split(&small));
        ShardList::of_pieces(pieces)
    }

    /// The pieces that may have shards with this latest time.
    fn pieces_around(&self, time_max: UnixNanos) -> std::ops::Range<usize> {
        let first = self.pieces.partition_point(|piece| piece.extent.time_max < time_max);
        let last = self.pieces.partition_point(|piece| piece.extent.time_max <= time_max);
        first..self.pieces.len().min(last + 1)
    }

    /// The listed shard with the path and the latest time of this one.
    pub(crate) fn find(&self, shard: &ShardMeta) -> Option<&Arc<ShardMeta>> {
        let pieces = &self.pieces[self.pieces_around(shard.time_max)];
        pieces.iter().flat_map(|piece| &piece.content.shards).find(|it| it.path == shard.path)
    }

    pub(crate) fn len(&self) -> usize {
        self.extent.map_or(0, |extent| extent.shards)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.pieces.is_empty()
    }

    /// Of all shards; none if there are none.
    pub(crate) fn extent(&self) -> Option<Extent> {
        self.extent
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = &Arc<ShardMeta>> {
        self.pieces.iter().flat_map(|piece| &piece.content.shards)
    }

    /// The wanted shards with their numbers, by latest time.
    pub(crate) fn select<'a>(
        &'a self,
        is_wanted: impl Fn(&Extent) -> bool + Copy + 'a,
    ) -> impl DoubleEndedIterator<Item = (usize, &'a Arc<ShardMeta>)> {
        let pieces = self.numbered().filter(move |(_, piece)| is_wanted(&piece.extent));
        let shards = pieces.flat_map(|(first, piece)| {
            piece.content.shards.iter().enumerate().map(move |(at, shard)| (first + at, shard))
        });
        shards.filter(move |(_, shard)| is_wanted(&Extent::of(shard)))
    }

    /// The list of the wanted shards. It shares the pieces of which it has all shards.
    pub(crate) fn part(&self, is_wanted: impl Fn(&Extent) -> bool) -> ShardList {
        let part = |piece: &Piece| {
            let mut shards = piece.content.shards.clone();
            shards.retain(|shard| is_wanted(&Extent::of(shard)));
            match shards.len() {
                0 => None,
                count if count == piece.extent.shards => Some(piece.clone()),
                _ => Some(Piece::of(&shards)),
            }
        };
        let pieces = self.pieces.iter().filter(|piece| is_wanted(&piece.extent));
        ShardList::of_pieces(pieces.filter_map(part).collect())
    }

    /// Each piece as a list, with the number of its first shard and the place for its fields.
    pub(crate) fn pieces(
        &self,
    ) -> impl Iterator<Item = (usize, ShardList, &OnceLock<FieldCounts>)> {
        let list = |piece: &Piece| ShardList::of_pieces(vec![piece.clone()]);
        self.numbered().map(move |(first, piece)| (first, list(piece), &piece.content.fields))
    }

    fn numbered(&self) -> impl DoubleEndedIterator<Item = (usize, &Piece)> {
        self.firsts.iter().copied().zip(&self.pieces)
    }

    /// The shards that have records of a flush. See [`PieceContent::has_repeated_flush`].
    pub(crate) fn of_flush(&self, flush_id: u64) -> impl Iterator<Item = usize> {
        let pieces = self.numbered().filter(move |(_, it)| it.flush_span.contains(&flush_id));
        pieces.flat_map(move |(first, Piece { content, .. })| {
            let places = &content.places;
            let end = places.partition_point(|(range, _)| *range.start() <= flush_id);
            let start = if content.has_repeated_flush { 0 } else { end.saturating_sub(1) };
            let found = places[start..end].iter().filter(move |it| it.0.contains(&flush_id));
            found.map(move |(_, at)| first + *at as usize)
        })
    }

    /// The shards with a flush that is not among some, and those whose flush ids are unknown.
    pub(crate) fn not_covered(&self, covered: &FlushIdSet) -> BTreeSet<usize> {
        let mut shards = BTreeSet::new();
        for (first, Piece { flush_span, content, .. }) in self.numbered() {
            shards.extend(content.unnumbered.iter().map(|at| first + at));
            if !covered.contains_all(flush_span) {
                let others = content.places.iter().filter(|(own, _)| !covered.contains_all(own));
                shards.extend(others.map(|(_, at)| first + *at as usize));
            }
        }
        shards
    }

    /// The shards that a lookup does not rule out: those with a flush that was found, or that the
    /// lookup did not cover; by latest time.
    pub(crate) fn not_ruled_out(&self, hits: &LookupResult) -> Vec<usize> {
        let mut shards = self.not_covered(hits.covered());
        shards.extend(hits.flush_ids.iter().flat_map(|flush_id| self.of_flush(flush_id.0)));
        shards.into_iter().collect()
    }
}

impl Index<usize> for ShardList {
    type Output = Arc<ShardMeta>;

    fn index(&self, number: usize) -> &Arc<ShardMeta> {
        let at = self.firsts.partition_point(|first| *first <= number) - 1;
        &self.pieces[at].content.shards[number - self.firsts[at]]
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::model::{Signal, Tenant};
    use crate::shard::FooterRegion;

    fn shard(number: u32, time_max: u64) -> Arc<ShardMeta> {
        Arc::new(ShardMeta {
            id: String::new(),
            tenant: Tenant::default(),
            signal: Signal::Logs,
            path: number.to_string(),
            offset: 0,
            time_min: UnixNanos(time_max / 2),
            time_max: UnixNanos(time_max),
            record_min: RecordId(0),
            record_max: RecordId(0),
            rows: number.into(),
            bytes: 1,
            format: 1,
            flush_ids: if number.is_multiple_of(9) {
                FlushIdSet::default()
            } else {
                // Some shards have the same flush id.
                FlushIdSet::one(u64::from(if number.is_multiple_of(7) { 5 } else { number }))
            },
            footer: FooterRegion::default(),
        })
    }

    #[test]
    fn a_change_copies_only_its_piece() {
        let list = ShardList::new((0..30).map(|number| shard(number, number.into())).collect());
        let changed = list.changed(&[list[13].clone()], &[shard(30, 13)]);
        let pairs = list.pieces.iter().zip(&changed.pieces);
        let copied = pairs.filter(|(old, new)| !Arc::ptr_eq(&old.content, &new.content));
        assert_eq!((copied.count(), changed[13].path.as_str()), (1, "30"));
    }

    proptest! {
        #[test]
        fn it_is_a_sorted_list_after_any_changes(
            changes in prop::collection::vec(
                (prop::collection::vec(0..12_u64, 0..6), prop::collection::vec(0..40_usize, 0..5)),
                1..12,
            ),
        ) {
            let (mut list, mut plain, mut numbers) = (ShardList::default(), Vec::new(), 1..);
            for (times, places) in changes {
                let mut removed = Vec::new();
                for place in places {
                    removed.extend((place < plain.len()).then(|| plain.remove(place)));
                }
                let added = Vec::from_iter(times.iter().zip(&mut numbers).map(|(at, it)| shard(it, *at)));
                list = list.changed(&removed, &added);
                plain.extend(added);
                plain.sort_by_key(|shard| shard.time_max);
                prop_assert!(list.iter().eq(&plain));
                prop_assert!((0..list.len()).map(|at| &list[at]).eq(&plain));
                prop_assert!(removed.iter().all(|it| list.find(it).is_none()));
                prop_assert!(plain.iter().all(|it| list.find(it) == Some(it)));
                let numbers_of = |is_wanted: &dyn Fn(&ShardMeta) -> bool| {
                    Vec::from_iter((0..plain.len()).filter(|at| is_wanted(&plain[*at])))
                };
                let early = list.select(|it| it.time_min < UnixNanos(3)).map(|(at, _)| at);
                prop_assert!(early.eq(numbers_of(&|it| it.time_min < UnixNanos(3))));
                let covered = FlushIdSet::of_range(2..=20);
                let is_open = |it: &ShardMeta| it.flush_ids.last().is_none_or(|id| !covered.contains(id));
                prop_assert!(list.not_covered(&covered).into_iter().eq(numbers_of(&is_open)));
                for flush_id in 0..60 {
                    let holding = numbers_of(&|it| it.flush_ids.contains(flush_id));
                    prop_assert!(BTreeSet::from_iter(list.of_flush(flush_id)).iter().eq(&holding));
                }
            }
        }
    }
}
