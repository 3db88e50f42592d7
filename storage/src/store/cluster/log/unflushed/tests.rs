use super::*;
use crate::model::{Signal, UnixNanos};

const SECOND: Duration = Duration::from_secs(1);

/// Versions 1 to 5, each with 10 records of 100 bytes, and seen at that second.
fn log() -> UnflushedLog {
    let mut log = UnflushedLog::default();
    for version in 1..=5 {
        let object = LogObject {
            version,
            session: 1,
            number: version,
            bytes: 1,
            record_first: RecordId(10 * version),
            records: 10,
            memory: 100,
            repeated: Vec::new(),
        };
        let (tenant, signal, time) = (Tenant::default(), Signal::Logs, UnixNanos(version));
        let summary = BatchSummary { tenant, signal, time_min: time, time_max: time, bytes: 100 };
        log.insert(object, vec![summary], true, SECOND * version as u32, None);
    }
    log
}

#[test]
fn a_node_keeps_the_newest_objects_and_says_what_it_lacks() {
    let (mut log, mut state) = (log(), StoreState::default());
    let mut keep = |bytes_max| {
        let unread = log.keep_newest(bytes_max, &[]);
        log.set_batches(unread.iter().map(|it| (it, Ok(Vec::new()))).collect());
        log.install(&mut state);
        let lacking =
            state.held_by_others.iter().find_map(|it| Some(it.gap.as_ref()?[..2].to_owned()));
        (Vec::from_iter(unread.iter().map(|it| it.object.version)), lacking, state.first_unread)
    };
    assert_eq!(keep(250), (vec![5, 4], Some("30".to_owned()), Some(RecordId(10))));
    assert_eq!(keep(1), (vec![], Some("40".to_owned()), Some(RecordId(10))));
    assert_eq!(keep(500), (vec![4, 3, 2, 1], None, None));
}

#[test]
fn each_object_has_one_holder_and_the_memory_of_all_nodes_counts() {
    let node =
        |session| QueryNode { session, address: format!("node-{session}"), ..QueryNode::default() };
    let view = |sessions: [u64; 2], bytes_max| {
        let (mut log, mut state) = (log(), StoreState::default());
        let own = log.keep_newest(bytes_max, &sessions.map(node));
        log.set_batches(own.iter().map(|it| (it, Ok(Vec::new()))).collect());
        log.install(&mut state);
        let is_complete = state.held_by_others.iter().all(|batch| batch.gap.is_none());
        state.held_by_others.retain(|batch| batch.gap.is_none());
        let others = state.held_by_others.iter().rev().map(|batch| batch.object.version);
        let own = Vec::from_iter(own.iter().map(|it| it.object.version));
        (own, others.collect::<Vec<_>>(), is_complete)
    };
    let ((own, others, is_complete), other_view) = (view([7, 8], 400), view([8, 7], 400));
    assert!(is_complete && own.len() + others.len() == 5, "{own:?} {others:?}");
    assert_eq!(other_view, (others, own, true));
    assert_eq!(view([7, 1], 400), (vec![], vec![5, 4, 3, 2], false), "the writer holds them");
}

#[test]
fn objects_are_due_by_size_by_age_or_on_request_and_postponed_ones_alone() {
    let due = |log: &UnflushedLog, (second, bytes_max), wanted, claimed: &[u64]| {
        let rule = FlushRule { now: SECOND * second, age_max: SECOND * 60, bytes_max };
        let due = log.due(rule, wanted, &claimed.iter().copied().collect());
        Vec::from_iter(due.iter().map(|(object, _)| object.version))
    };
    let mut log = log();
    assert_eq!(due(&log, (10, 600), 0, &[]), [0; 0]);
    assert_eq!(due(&log, (10, 150), 0, &[1]), [2, 3]);
    assert_eq!(due(&log, (61, 600), 0, &[]), [1, 2, 3, 4, 5]);
    assert_eq!(due(&log, (61, 600), 0, &[1]), [0; 0]);
    assert_eq!(due(&log, (10, 600), 2, &[1]), [2, 3, 4, 5]);
    log.postpone(1, SECOND * 61);
    assert_eq!(due(&log, (60, 600), 1, &[]), [0; 0]);
    assert_eq!(due(&log, (61, 600), 1, &[]), [1]);
}

#[test]
fn a_tenant_that_sends_little_keeps_its_parts_of_all_objects() {
    let [busy, quiet] = ["busy", "quiet"].map(|name| Tenant::new(name).unwrap());
    let mut log = UnflushedLog::default();
    for entry in self::log().0.into_values() {
        let summary = |tenant: &Tenant, bytes| BatchSummary {
            tenant: tenant.clone(),
            bytes,
            ..entry.parts[0].listed[0].summary.clone()
        };
        let summaries = vec![summary(&busy, 90), summary(&quiet, 10)];
        log.insert(entry.object, summaries, true, SECOND, None);
    }
    let mut state = StoreState::default();
    let mut keep = |bytes_max| {
        let wanted = log.keep_newest(bytes_max, &[]);
        log.set_batches(wanted.iter().map(|it| (it, Ok(Vec::new()))).collect());
        log.install(&mut state);
        assert!(state.held_by_others.iter().all(|batch| batch.summary.tenant == busy));
        let gap = state.held_by_others.first().and_then(|batch| batch.gap.clone());
        let rule = FlushRule { now: SECOND, age_max: Duration::ZERO, bytes_max: u64::MAX };
        let whole = log.due(rule, 0, &HashSet::new()).into_iter().filter(|it| it.1.is_some());
        (Vec::from_iter(wanted.into_iter().map(|it| it.tenants)), gap, whole.count())
    };
    let only = |tenant: &Tenant| Some(BTreeSet::from([tenant.clone()]));
    let (wanted, gap, whole) = keep(250);
    assert_eq!(wanted, [None, None, only(&quiet), only(&quiet), only(&quiet)]);
    assert!(gap.unwrap().starts_with("about 27 records wait"));
    assert_eq!(whole, 2, "a flush reads the others again");
    assert_eq!(keep(500), (vec![only(&busy); 3], None, 5));
}
