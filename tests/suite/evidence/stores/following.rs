//! Followers beside a server that changes its store.

use std::path::Path;

use raftscope::follow::{FollowPlan, Follower};
use raftscope::types::Index;
use serde_json::{Value, json};

use super::{Migrating, WayBack, info};
use crate::follow::program::Following;
use crate::ledger::queries::query;
use crate::support::commands::run;

/// The index and term of each entry that a follower holds to be true.
struct Reader {
    follower: Follower,
    entries: Vec<(u64, u64)>,
}

impl Reader {
    fn new(path: &Path) -> Self {
        let mut reader = Reader { follower: Follower::new(path, FollowPlan::default()), entries: Vec::new() };
        reader.read();
        reader
    }

    /// The first entry that was overwritten.
    fn read(&mut self) -> Option<Index> {
        let new = self.follower.entries(()).unwrap()?;
        self.entries.retain(|(index, _)| new.overwritten.is_none_or(|first| *index < first.0));
        new.evidence.log.entries(new.range, &mut |record| self.entries.push((record.index.0, record.term.0))).unwrap();
        new.overwritten
    }
}

fn expected(way: WayBack, last: u64) -> Vec<(u64, u64)> {
    (1..=last).map(|index| (index, if index > 10 { way.term() } else { 2 + u64::from(index > 5) })).collect()
}

#[test]
fn each_entry_is_read_once_there_and_back() {
    for way in WayBack::ALL {
        for (name, undone) in [("", 0), ("", 4), ("raft.db", 0), ("raft.db", 4)] {
            let mut server = Migrating::new();
            let mut reader = Reader::new(&if name.is_empty() { server.raft.clone() } else { server.raft.join(name) });
            server.migrate();
            server.snapshot();
            for _ in 0..undone {
                server.dispatch(1);
            }
            assert_eq!(reader.read(), None);
            server.go_back(way);
            assert_eq!(reader.read(), (undone > 0).then_some(Index(11)), "{way:?} {name}");
            server.dispatch(5);
            assert_eq!(reader.read(), None);
            assert_eq!(reader.entries, expected(way, 17), "{way:?} {name} {undone}");
        }
    }
}

#[test]
fn what_the_old_store_got_after_the_last_read_is_not_missed() {
    for way in WayBack::ALL {
        let mut server = Migrating::new();
        server.migrate();
        let mut readers = [server.raft.clone(), server.raft.join("wal")].map(|path| Reader::new(&path));
        server.dispatch(3);
        server.snapshot();
        server.go_back(way);
        for reader in &mut readers {
            assert_eq!(reader.read(), None);
            assert_eq!(
                reader.entries.iter().map(|entry| entry.0).collect::<Vec<_>>(),
                (1..=15).collect::<Vec<_>>(),
                "{way:?}"
            );
        }
    }
}

fn brief(lines: &[Value]) -> Vec<String> {
    lines.iter().map(|line| format!("{}/{} {}", line["index"], line["term"], line["kind"].as_str().unwrap())).collect()
}

fn history_and_recorder(way: WayBack) {
    let mut server = Migrating::new();
    let raft = server.raft.clone();
    let ledger = server.dir.path().join("ledger.db");
    server.migrate();
    server.snapshot();
    server.dispatch(1);
    let history = Following::with(&["history", "--follow"], &raft);
    let recorder = Following::with(&["audit", "--follow", "--db", ledger.to_str().unwrap()], &raft);
    while brief(&history.take(1)) != ["11/3 dispatched"] {}
    server.go_back(way);
    server.dispatch(2);
    let lines = history.terminate();
    let term = way.term();
    let acts = ["11/3 retracted", "11/T elected", "13/T dispatched", "14/T dispatched"];
    assert_eq!(brief(&lines), acts.map(|act| act.replace('T', &term.to_string())), "{way:?}");
    recorder.terminate();
    let recorded = query(&ledger, "SELECT idx FROM event WHERE kind = 'dispatched' AND idx > 9");
    assert_eq!(recorded, "10\n13\n14\n", "{way:?}");
    assert_eq!(info(0, &ledger, "[.last_index, .gaps]"), json!([14, []]));

    let resumed = Following::with(&["history", "--follow", "--since", lines[2]["id"].as_str().unwrap()], &raft);
    assert_eq!(resumed.terminate(), lines[3..]);

    // The store that was given up does not win its entry back.
    let wal = if way.moves_wal { server.dir.path() } else { &raft }.join("wal");
    run(&["audit", "--db", ledger.to_str().unwrap(), wal.to_str().unwrap()]);
    assert_eq!(query(&ledger, "SELECT log_type FROM entry WHERE idx = 11"), "LogNoop\n");
}

#[test]
#[ignore = "runs in CI"]
fn history_and_the_recorder_take_back_what_the_way_back_undid_and_go_on() {
    std::thread::scope(|scope| {
        for way in WayBack::ALL {
            scope.spawn(move || history_and_recorder(way));
        }
    });
}
