//! Tests an id index that has closed runs: results, costs over many days, and interrupted merges.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::*;

/// An id index that gets the same number of keys each day.
struct Days {
    objects: Arc<Watched>,
    id_index: IdIndex,
    flush_keys: usize,
    day_flushes: u64,
    today: u32,
    next_flush: u64,
    /// The flushes before this one have expired, but for each `kept_each`-th.
    expired: u64,
    kept_each: u64,
}

/// What one day has cost.
#[derive(Debug, Default)]
struct Costs {
    /// The most bytes that one task has written, and the longest time of one.
    task_bytes: usize,
    task_time: Duration,
    written_bytes: usize,
}

impl Days {
    fn new(limits: Limits, flush_keys: usize, day_flushes: u64) -> Days {
        let objects = Arc::new(Watched::new());
        let (id_index, _) = IdIndex::open_with(objects.clone(), folder(), limits).unwrap();
        let kept_each = u64::MAX;
        Days {
            objects,
            id_index,
            flush_keys,
            day_flushes,
            today: 1,
            next_flush: 1,
            expired: 0,
            kept_each,
        }
    }

    fn small() -> Days {
        Days::new(Limits { piece_blocks: 16, closed_entries: 20_000 }, 500, 240)
    }

    fn is_live(&self, flush_id: u64) -> bool {
        flush_id >= self.expired || flush_id.is_multiple_of(self.kept_each)
    }

    /// Does the next task of those that are not taken. Returns its names.
    fn step(&self, taken: &[String]) -> Option<Vec<String>> {
        let place = |flush_id: FlushId| self.is_live(flush_id.0).then_some(flush_id);
        let is_taken = |name: &str| taken.iter().any(|other| other == name);
        let task = self.id_index.next_task(self.today, &place, &is_taken)?;
        let names = task.names();
        let context =
            MergeContext { today: self.today, place: &place, next_run: &|| Ok(None), stop: &never };
        assert!(self.id_index.run_task(task, &context).unwrap());
        Some(names)
    }

    fn written(&self) -> usize {
        self.objects.put_bytes.load(Ordering::Relaxed)
    }

    fn settle(&self, costs: &mut Costs) {
        loop {
            let before = self.written();
            let began = Instant::now();
            if self.step(&[]).is_none() {
                return;
            }
            costs.task_bytes = costs.task_bytes.max(self.written() - before);
            costs.task_time = costs.task_time.max(began.elapsed());
        }
    }

    /// Adds the keys of a day. The next day begins, and nothing is merged on it yet.
    fn add_day(&mut self) -> Costs {
        let mut costs = Costs::default();
        let before = self.written();
        for _ in 0..self.day_flushes {
            let own = keys(self.next_flush, self.flush_keys);
            self.id_index.add(&[(FlushId(self.next_flush), own)]).unwrap();
            self.next_flush += 1;
            self.settle(&mut costs);
        }
        self.today += 1;
        Costs { written_bytes: self.written() - before, ..costs }
    }

    /// Looks up one key of each live flush. Returns the most reads in one run, which are in
    /// sequence.
    fn look_up_all(&self) -> usize {
        let runs = self.id_index.runs();
        let mut reads_max = 0;
        for flush_id in (1..self.next_flush).filter(|it| self.is_live(*it)) {
            let key = keys_of(flush_id).nth(flush_id as usize % self.flush_keys).unwrap();
            let mut found = BTreeSet::new();
            for run in &runs.whole {
                let mut reads = 0;
                let groups = run.find(&[key], &mut reads).unwrap();
                found.extend(groups.into_iter().flat_map(|group| group.flush_ids));
                reads_max = reads_max.max(reads);
            }
            assert!(runs.covered.contains(flush_id) && found.contains(&FlushId(flush_id)));
        }
        reads_max
    }

    /// The memory of the tables of the open runs, and of the closed ones.
    fn memory(&self) -> [usize; 2] {
        let runs = self.id_index.runs();
        [false, true].map(|is_closed| {
            let own = runs.all.iter().filter(|run| (run.header.closed_on > 0) == is_closed);
            own.map(|run| run.tables.memory_bytes()).sum()
        })
    }

    /// For each day with closed runs, the number of slices of each.
    fn closed(&self) -> BTreeMap<u32, Vec<usize>> {
        let mut days = BTreeMap::<u32, Vec<usize>>::new();
        for run in self.id_index.runs().whole.iter().filter(|run| run.header().closed_on > 0) {
            days.entry(run.header().closed_on).or_default().push(run.slices.len());
        }
        days
    }

    fn restart(&mut self) {
        let limits = self.id_index.limits;
        let (id_index, unreadable) =
            IdIndex::open_with(self.objects.clone(), folder(), limits).unwrap();
        assert_eq!(unreadable, Vec::<String>::new());
        self.id_index = id_index;
    }
}

/// Adds days, and checks that the last one costs as much as the second. Returns a table.
fn assert_level_costs(mut days: Days, count: u32) -> String {
    let mut table =
        "day  keys  runs  longest merge  written  memory open, closed  reads\n".to_owned();
    let mut all = Vec::new();
    for day in 1..=count {
        let costs = days.add_day();
        let reads = days.look_up_all();
        let size = days.id_index.size();
        let [open, closed] = days.memory();
        table += &format!(
            "{day}  {}  {}  {} bytes in {:.2?}  {} bytes  {open}, {closed} bytes  {reads}\n",
            size.entries, size.runs, costs.task_bytes, costs.task_time, costs.written_bytes
        );
        assert!(reads <= 3 && size.runs <= 14 + day as usize, "{table}");
        assert!(closed as u64 * 1_000 < size.bytes, "{table}");
        all.push(costs);
    }
    for costs in &all[2..] {
        assert!(costs.task_bytes * 10 <= all[1].task_bytes * 11, "{table}");
        assert!(costs.written_bytes * 10 <= all[1].written_bytes * 13, "{table}");
    }
    table
}

#[test]
fn the_costs_of_a_day_do_not_grow_with_the_days() {
    assert_level_costs(Days::small(), 6);
}

/// `make bench IN=cluster` runs it with 100 million keys.
#[test]
#[ignore = "needs soak"]
fn the_costs_of_a_day_do_not_grow_with_millions_of_keys() {
    let keys: usize = std::env::var("ID_INDEX_KEYS").map_or(10_000_000, |it| it.parse().unwrap());
    let limits = Limits { closed_entries: keys as u64 / 50, ..Limits::DEFAULT };
    println!("{}", assert_level_costs(Days::new(limits, keys / 5_000, 500), 10));
}

#[test]
fn the_slices_of_a_day_are_written_by_anyone_and_after_a_restart() {
    let mut days = Days::small();
    days.add_day();
    let sources = days.closed()[&1].len();
    assert!(sources > 1, "{:?}", days.closed());
    assert_eq!(days.step(&[]).unwrap().len(), sources);
    let lead = days.id_index.runs().unfinished[0].lead.header.run;
    let taken = [format!("slice 1 of run {lead}")];
    while days.step(&taken).is_some() {
        days.restart();
        days.look_up_all();
    }
    assert_eq!(days.closed()[&1].len(), sources, "lookups read the sources");
    assert_eq!(days.step(&[]).unwrap(), taken);
    assert!(matches!(days.closed()[&1][..], [slices] if slices >= 3), "{:?}", days.closed());
    days.look_up_all();
    days.restart();
    assert!(days.id_index.runs().unused.is_empty() && days.step(&[]).is_none());
    assert_eq!(days.id_index.size().entries, 120_000);
    let verified = VerifiedRuns::read(days.objects.clone(), folder()).unwrap();
    assert_eq!(verified.missed(&BTreeSet::from([7]), &keys(7, 501)).unwrap(), 1);
}

#[test]
fn a_day_that_lacks_a_slice_covers_nothing() {
    let mut days = Days::small();
    days.add_day();
    days.settle(&mut Costs::default());
    let runs = days.id_index.runs();
    let slice = runs.all.iter().find(|run| run.header.slice.number == 2).unwrap();
    slice.delete().unwrap();
    days.restart();
    assert!(days.closed().is_empty() && !days.id_index.covered().contains(1));
}

#[test]
fn an_expired_day_is_dropped_without_a_rewrite_and_what_outlives_it_is_kept() {
    for kept_each in [u64::MAX, 10] {
        let mut days = Days { kept_each, ..Days::small() };
        (0..3).for_each(|_| _ = days.add_day());
        days.settle(&mut Costs::default());
        let before = days.written();
        while days.closed().contains_key(&1) {
            days.expired += 10;
            days.settle(&mut Costs::default());
        }
        assert_eq!(days.written() > before, kept_each == 10);
        assert!(days.closed().contains_key(&2));
        days.look_up_all();
    }
}

#[test]
fn keys_that_are_not_evenly_spread_are_found_in_a_closed_run() {
    let objects = Arc::new(Watched::new());
    let limits = Limits { piece_blocks: 64, closed_entries: 50_000 };
    let (id_index, _) = IdIndex::open_with(objects, folder(), limits).unwrap();
    let hubs = keys(FOREIGN, 3);
    let own = |flush_id| [keys(flush_id, 2), hubs.clone()].concat();
    for first in (0..32_000).step_by(4_000) {
        let flushes = (first..first + 4_000).map(|flush_id| (FlushId(flush_id), own(flush_id)));
        id_index.add(&Vec::from_iter(flushes)).unwrap();
    }
    merge_all(&id_index, apart);
    assert_eq!(id_index.runs().all[0].header.fence_blocks, 64);
    assert!(hubs.iter().all(|hub| found(&id_index, *hub).len() == 32_000));
    for flush_id in (0..32_000).step_by(31).filter(|it| *it != FOREIGN) {
        let hits = id_index.find(&keys(flush_id, 1));
        assert!(hits.flush_ids == BTreeSet::from([FlushId(flush_id)]) && hits.reads <= 4);
    }
}

#[test]
fn flush_ids_have_64_bits() {
    let objects = Arc::new(Watched::new());
    let id_index = open(&objects, PIECE_BLOCKS);
    let flush_id = |number: u64| FlushId((1 << 32) - 4 + number);
    (0..9).for_each(|number| id_index.add(&[(flush_id(number), keys(number, 9))]).unwrap());
    merge_all(&id_index, apart);
    let again = open(&objects, PIECE_BLOCKS);
    assert_eq!(found(&again, keys(8, 1)[0]), BTreeSet::from([flush_id(8)]));
}
