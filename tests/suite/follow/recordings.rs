//! Recordings of real servers, played back a few entries at a time: a follower says what one run over all of it says.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::path::Path;

use raftscope::evidence::configuration::Server;
use raftscope::evidence::snapshot::SnapshotInfo;
use raftscope::evidence::{Evidence, Record};
use raftscope::follow::{FollowPlan, FollowStep, Follower};
use raftscope::history::{Event, EventId, History, Scope};
use raftscope::replay::{self, Replay, ReplayPlan, ReplaySource};
use raftscope::rows::{Bodies, LogBodies};
use raftscope::types::{Index, Version};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::{BACKENDS, server};
use crate::support::cases::fixture;
use crate::support::recorded_entry::entry_of;
use crate::support::sampling::size;
use crate::support::synth::history::{Entry, LogType as Kind};
use crate::support::synth::server::{Backend, StandInServer};

#[derive(Clone)]
pub struct RecordedSnapshot {
    pub id: String,
    pub term: u64,
    pub state: Vec<u8>,
    servers: Vec<Server>,
    configuration_index: Index,
}

impl RecordedSnapshot {
    /// Adds the raft configuration to this snapshot's metadata in a raft directory.
    pub fn write_servers(&self, raft: &Path) {
        let path = raft.join("snapshots").join(&self.id).join("meta.json");
        let mut meta: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
        let servers = self.servers.iter().map(|server| {
            json!({"Suffrage": u8::from(server.suffrage != "Voter"), "ID": server.id, "Address": server.address})
        });
        meta["Configuration"] = json!({"Servers": servers.into_iter().collect::<Value>()});
        meta["ConfigurationIndex"] = self.configuration_index.0.into();
        std::fs::write(path, meta.to_string()).unwrap();
    }
}

/// What is still to be played, by index.
#[derive(Clone, Default)]
pub struct Playback {
    pub entries: BTreeMap<u64, Entry>,
    pub snapshots: BTreeMap<u64, RecordedSnapshot>,
}

impl Playback {
    /// Joins copies of one log.
    pub fn of(names: &[&str]) -> Self {
        let mut playback = Playback::default();
        for name in names {
            playback.add(&replay::open(&fixture(name)).unwrap());
        }
        playback
    }

    pub fn add(&mut self, evidence: &Evidence) {
        let mut add = |record: Record<'_>| _ = self.entries.insert(record.index.0, entry_of(&record));
        evidence.log.entries(Index(0)..=Index(u64::MAX), &mut add).unwrap();
        for snapshot in evidence.snapshots.iter().filter(|snapshot| snapshot.info().unfinished_folder().is_none()) {
            let mut state = vec![0x80];
            let read = snapshot.records(&mut |record| {
                state.extend([&[record.kind], record.value].concat());
                ControlFlow::Continue(())
            });
            assert_eq!(read.unwrap(), None);
            let SnapshotInfo { index, id, term, servers, configuration_index, .. } = snapshot.info().clone();
            let recorded = RecordedSnapshot { id: id.unwrap(), term: term.0, state, servers, configuration_index };
            self.snapshots.insert(index.0, recorded);
        }
    }

    pub fn last_index(&self) -> u64 {
        *self.entries.keys().last().unwrap()
    }

    pub fn snapshot_indexes(&self) -> Vec<u64> {
        self.snapshots.keys().copied().collect()
    }

    /// Writes the log of a server that has compacted all but `trailing` entries before the snapshot at `base`, and that
    /// has come to the entry `last`. A `base` of 0 gives the whole log.
    pub fn compacted(&self, base: u64, trailing: u64, last: u64) -> TempDir {
        let (dir, mut server) = server(Backend::Bolt);
        self.install(&mut server, base, trailing, last);
        dir
    }

    /// Adds the same snapshot and entries to a server. If that server is behind, its log gets a gap.
    pub fn install(&self, server: &mut StandInServer, base: u64, trailing: u64, last: u64) {
        if let Some(RecordedSnapshot { id, term, state, .. }) = self.snapshots.get(&base) {
            server.snapshot_with_id(id.clone(), base, *term, state);
        }
        let kept = self.entries.range((base + 1).saturating_sub(trailing)..=last);
        server.append(&kept.map(|(_, entry)| entry.clone()).collect::<Vec<_>>());
    }

    /// Plays up to `count` entries, with a compaction after each snapshot. Returns false if no entries were left.
    pub fn play(&mut self, count: usize, server: &mut StandInServer, trailing: u64) -> bool {
        let has_more = !self.entries.is_empty();
        for (index, entry) in std::iter::from_fn(|| self.entries.pop_first()).take(count) {
            while let Some(due) = self.snapshots.first_entry().filter(|due| *due.key() < index) {
                let (index, RecordedSnapshot { term, state, .. }) = due.remove_entry();
                server.snapshot(index, term, &state);
                server.compact(trailing);
            }
            server.append(&[entry]);
        }
        has_more
    }
}

#[derive(Default)]
struct Followed {
    events: Vec<Event>,
    /// At each start.
    versions: Vec<Version>,
}

fn follow(names: &[&str], backend: Backend, step: usize) -> Followed {
    let (dir, mut server) = server(backend);
    let mut playback = Playback::of(names);
    let mut follower = Follower::new(dir.path(), FollowPlan { whole_log: true, ..FollowPlan::default() });
    assert!(follower.start(()).unwrap().is_none(), "the log is empty");
    playback.play(step, &mut server, 20);
    let bodies = follower.bodies();
    let mut followed = Followed::default();
    let mut heard = Index(0);
    loop {
        let mut replay = follower.start(()).unwrap().unwrap();
        followed.versions.push(replay.chosen.rules.version);
        let mut history = History::of_log(&replay, &bodies, Scope::Job);
        let repeated = heard;
        loop {
            match follower.advance(&mut replay, &mut [&mut history], ()).unwrap() {
                FollowStep::StartOver => break,
                FollowStep::Grew => {
                    followed
                        .events
                        .extend(history.news(replay.state()).into_iter().filter(|event| event.index > repeated));
                    heard = replay.range.1;
                }
                FollowStep::Idle if playback.play(step, &mut server, 20) => {}
                FollowStep::Idle => return followed,
            }
        }
    }
}

fn whole_log(path: &Path) -> Replay {
    ReplaySource::open(path, ()).unwrap().replay_whole_log(&ReplayPlan::default(), ()).unwrap().unwrap()
}

fn at_once<T>(name: &str, scope: Scope, read: impl FnOnce(&mut History<'_>, &Replay) -> T) -> T {
    let mut replay = whole_log(&fixture(name));
    let evidence = replay.evidence.clone();
    let bodies: &dyn Bodies = &LogBodies::of(&evidence);
    let mut history = History::of_log(&replay, bodies, scope);
    replay.run(&mut [&mut history]).unwrap();
    read(&mut history, &replay)
}

fn news(name: &str, scope: Scope) -> Vec<Event> {
    at_once(name, scope, |history, replay| history.news(replay.state()))
}

fn lines(events: &[Event]) -> Vec<String> {
    let line = |(id, event): (&EventId, &Event)| format!("{id} {} by {}", event.sentence(), event.by);
    EventId::of_all(events).iter().zip(events).map(line).collect()
}

#[track_caller]
fn assert_same(ours: &[String], theirs: &[String], what: &str) {
    let only = |a: &[String], b: &[String]| a.iter().filter(|line| !b.contains(line)).cloned().collect::<Vec<_>>();
    let extra = only(ours, theirs);
    let missing = only(theirs, ours);
    assert!(extra.is_empty() && missing.is_empty(), "{what}: extra {extra:#?}, missing {missing:#?}");
    assert!(ours.len() == theirs.len() && !ours.is_empty(), "{what}: {} and {} lines", ours.len(), theirs.len());
}

#[test]
#[ignore = "slow"]
fn a_night_and_restores_are_followed_from_the_first_entry() {
    for name in [
        "night-1/server.tar.gz",
        "servers/production/after-restore.tar.xz",
        "servers/restored_fault/raft.tar.xz",
        "oracles/real-2.0.5/s1",
    ] {
        for (backend, step) in BACKENDS.into_iter().zip([7, 3]) {
            assert_same(
                &lines(&follow(&[name], backend, step).events),
                &lines(&news(name, Scope::Job)),
                &format!("{name} {backend:?}"),
            );
        }
    }
}

#[test]
#[ignore = "slow"]
fn the_version_becomes_clear_and_changes_with_an_upgrade() {
    for versions in ["1.3.14", "1.7.7", "1.11.2", "no-client", "1.5.6-to-1.7.7", "1.7.7-to-1.11.3"] {
        let name = format!("replay/versions/{versions}/raft.tar.xz");
        let followed = follow(&[&name], Backend::Bolt, 2);
        let last = whole_log(&fixture(&name)).chosen.rules.version;
        assert!(
            followed.versions.last() == Some(&last) && followed.versions.len() < 10,
            "{name}: {:?}",
            followed.versions
        );
        assert_same(&lines(&followed.events), &lines(&news(&name, Scope::Job)), &name);
    }
}

const RUNS: [&str; 4] = [
    "servers/production/run-1.tar.xz",
    "servers/production/run-2-missed.tar.xz",
    "servers/production/run-3.tar.xz",
    "servers/production/run-4.tar.xz",
];

#[test]
#[ignore = "slow"]
fn six_real_compactions_need_no_new_start_and_each_copy_has_the_same_ids() {
    for backend in BACKENDS {
        let followed = follow(&RUNS, backend, 9);
        assert_eq!(followed.versions.len(), 1);
        for name in RUNS {
            let copy = whole_log(&fixture(name));
            let part = |events: &[Event], first: Index| -> Vec<Event> {
                let is_in =
                    |event: &&Event| event.scope == Scope::Cluster && (first..=copy.last()).contains(&event.index);
                events.iter().filter(is_in).cloned().collect()
            };
            let both = [&followed.events, &news(name, Scope::Cluster)];
            let [ours, theirs] = both.map(|events| lines(&part(events, copy.base.index().next())));
            assert_same(&ours, &theirs, name);
            let [ours, theirs] = both.map(|events| EventId::of_all(&part(events, copy.holdings.bounds.unwrap().0)));
            assert_eq!(ours, theirs, "{name}");
        }
    }
}

#[test]
fn an_act_has_the_same_id_without_any_state() {
    for name in ["night-1/server.tar.gz", "history/acts/1.11.3.tar.xz", "history/acts/1.7.7.tar.xz"] {
        let (dir, mut server) = server(Backend::Bolt);
        let mut playback = Playback::of(&[name]);
        playback.snapshots.clear();
        playback.entries.remove(&1);
        playback.play(usize::MAX, &mut server, 0);
        let both = [news(name, Scope::Cluster), news(dir.path().to_str().unwrap(), Scope::Cluster)];
        // Only the state shows that a request had no effect, so each side has entries of its own.
        let [ours, theirs] =
            both.each_ref().map(|events| events.iter().map(|event| event.index).collect::<BTreeSet<_>>());
        let [replayed, bare] = both.map(|mut events| {
            events.retain(|event| ours.contains(&event.index) && theirs.contains(&event.index));
            EventId::of_all(&events)
                .iter()
                .zip(&events)
                .map(|(id, event)| format!("{id} {}", event.object))
                .collect::<Vec<_>>()
        });
        assert_same(&bare, &replayed, name);
    }
}

#[test]
#[ignore = "slow"]
fn a_drained_history_settles_each_stretch_once_and_then_forgets_it() {
    let names = ["night-1/server.tar.gz", "nomad_restart/labelled.raft.db.xz", "history/real-1.10.5/raft.db.xz"];
    for name in names.into_iter().take(size(2, 3)) {
        let (dir, mut server) = server(Backend::Bolt);
        let mut playback = Playback::of(&[name]);
        let last = playback.entries.last_key_value().unwrap().1.clone();
        // A month in which nothing happens.
        for hour in 1..=720 {
            let index = last.index + hour;
            let appended_at = last.appended_at.map(|at| at + hour as i64 * 3_600_000_000_000);
            playback.entries.insert(index, Entry { index, appended_at, kind: Kind::Barrier, data: Vec::new(), ..last });
        }
        let mut plan = FollowPlan { whole_log: true, ..FollowPlan::default() };
        plan.replay.rules = replay::rules::RulesName::Version(whole_log(&fixture(name)).chosen.rules.version);
        playback.play(1, &mut server, u64::MAX);
        let mut follower = Follower::new(dir.path(), plan);
        let bodies = follower.bodies();
        let mut replay = follower.start(()).unwrap().unwrap();
        let mut history = History::of_log(&replay, &bodies, Scope::Job);
        let mut settled = Vec::new();
        let mut open = Vec::new();
        while playback.play(47, &mut server, u64::MAX) {
            assert_eq!(follower.advance(&mut replay, &mut [&mut history], ()).unwrap(), FollowStep::Grew);
            let drained = history.drain(replay.state());
            settled.extend(drained.settled);
            open = drained.open;
        }
        let lasts = |job: &str| open.iter().any(|stretch| stretch.event.job == job && stretch.last == replay.last());
        assert!(!settled.is_empty() && open.iter().all(|stretch| lasts(&stretch.event.job)), "{name}: {open:?}");
        let line = |event: &Event| format!("{} {} by {}", event.index, event.sentence(), event.by);
        let whole = at_once(dir.path().to_str().unwrap(), Scope::Job, |history, _| {
            history.events.clear();
            history.finish().iter().map(line).collect::<Vec<_>>()
        });
        assert_same(&settled.iter().chain(&open).map(|stretch| line(&stretch.event)).collect::<Vec<_>>(), &whole, name);
    }
}
