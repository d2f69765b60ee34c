//! Finds the signs that an entry near the end of a replay was committed (docs/nomad/storage.md 7).

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use crate::entry::message::Message;
use crate::evidence::configuration::{self, Server};
use crate::evidence::{LogType, Record, Scanned};
use crate::replay::Replay;
use crate::replay::committed::{self, Committed};
use crate::types::Index;

#[derive(Default)]
pub(crate) struct CommitSigns {
    /// The number of voters for the entries after each index. It is `None` if the evidence does not show it.
    voters: BTreeMap<Index, Option<usize>>,
    /// The last entry that the entries after the replay's range prove to be committed.
    proven: Index,
    /// The log continues without damage at least to this entry.
    continues_to: Index,
}

impl CommitSigns {
    /// Reads the configurations of the snapshots, and as many entries after the range as can remove a doubt.
    pub fn of(replay: &Replay) -> Self {
        let snapshots = replay.evidence.snapshots.iter().map(|snapshot| snapshot.info());
        let voters = snapshots.map(|info| (info.index, Some(count_voters(&info.servers)))).collect();
        let mut signs = CommitSigns { voters, ..CommitSigns::default() };
        let end = replay.range.1;
        if end >= replay.last() {
            return signs;
        }
        // An entry that cannot be read proves nothing.
        let _ = replay.evidence.log.scan(end.next()..=replay.last(), &mut |scanned| {
            let Scanned::Entry(record) = scanned else { return ControlFlow::Break(()) };
            let message = if record.kind == LogType::Command { Message::read(record.data) } else { None };
            let proven = committed::proves(&record, message.as_ref(), || None).unwrap_or_default();
            signs.proven = signs.proven.max(proven);
            signs.continues_to = record.index;
            match Committed::of(end, signs.proven, record.index) {
                Committed::Unknown => ControlFlow::Continue(()),
                _ => ControlFlow::Break(()),
            }
        });
        signs
    }

    /// Notes the number of voters if the entry changes raft's configuration.
    pub fn entry(&mut self, record: &Record<'_>) {
        if !matches!(record.kind, LogType::Command | LogType::Noop | LogType::Barrier) {
            let servers = configuration::servers(record.data).ok();
            self.voters.insert(record.index, servers.as_deref().map(count_voters));
        }
    }

    /// Notes that the replay continues from a snapshot. The entries that it has skipped may have added voters.
    pub fn skip_to(&mut self, index: Index) {
        self.voters.entry(index).or_insert(None);
    }

    /// Returns how certain it is that the entry `at` was committed. `proven` is the last entry that the replay has
    /// proven to be committed, and `last` is the last that it has seen.
    pub fn judge(&self, at: Index, proven: Index, last: Index) -> Committed {
        let voters = self.voters.range(..at).next_back().and_then(|(_, voters)| *voters);
        match Committed::of(at, proven.max(self.proven), last.max(self.continues_to)) {
            // The only voter is a majority, so no other leader can replace what it has written.
            Committed::Unknown if voters == Some(1) => Committed::Inferred,
            committed => committed,
        }
    }
}

fn count_voters(servers: &[Server]) -> usize {
    servers.iter().filter(|server| server.suffrage == "Voter").count()
}
