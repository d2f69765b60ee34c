//! Reads the acts of raft itself: elections, changes of the servers, and gaps in the log.

use super::ActReader;
use super::restore::RestoreStates;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::servers::{self, addresses};
use crate::cluster::acts::{Act, Action, ClusterAction, Effect, Stamp};
use crate::evidence::configuration::Server;
use crate::evidence::{Evidence, LogType, Record};
use crate::fsm::state::State;
use crate::replay::clock::EntryTime;
use crate::types::{Index, Term};

impl ActReader<'_> {
    /// Moves on to an entry, and adds the acts of raft itself.
    pub(super) fn advance(&mut self, record: &Record<'_>, time: Option<EntryTime>) {
        self.skip_to(record.index.prev(), record.term, None);
        let is_new_term = record.term != self.at.term;
        self.time = time.or(self.time);
        self.at = Stamp { index: record.index, term: record.term, time: self.time };
        self.effect = Effect::Applied;
        match record.kind {
            LogType::Noop if self.is_skipped(record.index) => {}
            // A restore appends an empty entry too, within the term. An election on an outdated store repeats a term.
            LogType::Noop
                if is_new_term || self.evidence.as_ref().is_some_and(|log| !log.ends_restore(record.index)) =>
            {
                self.leader_since = Some(self.at);
                self.add(Sender::Server, Action::Cluster(ClusterAction::Elected));
            }
            _ => self.read_configuration(record),
        }
    }

    /// Returns true if `--skip` has emptied this entry.
    pub fn is_skipped(&self, index: Index) -> bool {
        self.evidence.as_ref().is_some_and(|evidence| evidence.log.facts().skipped.contains(&index))
    }

    /// Moves on to `index`, and adds a gap or a restore for the indexes without an entry on the way. `state` is the
    /// state at `index`, if it is known.
    pub(super) fn skip_to(&mut self, index: Index, term: Term, state: Option<&State>) {
        let is_excerpt = self.evidence.as_ref().is_some_and(|evidence| evidence.log.facts().excerpt.is_some());
        if index <= self.at.index || is_excerpt {
            return;
        }
        self.acts.extend(self.in_gaps.extract_if(.., |act| act.at.index <= index));
        if let Some(evidence) = &self.evidence
            && evidence.restored_at(index)
        {
            if let Some((_, last)) = evidence.missed_before_restore(index) {
                self.skip_to(last, term, None);
            }
            return self.read_restore(index, term, RestoreStates { before: None, after: state });
        }
        self.servers = self.servers_in_snapshot(index);
        let first = self.at.index.next();
        let spans_election = term > self.at.term;
        self.at = Stamp { index, term: self.at.term, time: None };
        if first > Index(1) {
            self.add_with(
                Effect::Applied,
                Sender::Unnamed,
                Action::Cluster(ClusterAction::Missing { first, spans_election }),
            );
        }
        self.inferred.forget_changes();
    }

    /// Returns the servers after the entry `index`, if a snapshot shows them.
    pub(super) fn servers_in_snapshot(&self, index: Index) -> Option<Vec<Server>> {
        let mut snapshots = self.evidence.as_ref()?.snapshots.iter().map(|snapshot| snapshot.info());
        let next = snapshots.find(|snapshot| snapshot.index >= index && !snapshot.servers.is_empty())?;
        (next.configuration_index <= index).then(|| next.servers.clone())
    }

    fn read_configuration(&mut self, record: &Record<'_>) {
        let Some(servers) = servers::set_by(record) else { return };
        let action = match &self.servers {
            None => ClusterAction::Servers(addresses(&servers, &[])),
            Some(before) => servers::change(before, &servers),
        };
        self.servers = Some(servers);
        self.add(Sender::Server, Action::Cluster(action));
    }

    /// Takes the servers at the start of the log from the snapshots, and adds an act for a peers.json recovery. Such a
    /// recovery writes a snapshot whose configuration claims index 1, and empties the log, which then begins with an
    /// election (`docs/nomad/storage.md` 7, 7).
    pub(super) fn learn_first_servers(&mut self, evidence: &Evidence) {
        let Some(start) = evidence.window.terms.first() else { return };
        let snapshots = evidence.snapshots.iter().map(|snapshot| snapshot.info());
        let candidates: Vec<_> =
            snapshots.filter(|s| !s.servers.is_empty() && s.configuration_index < start.first_index).collect();
        let Some(snapshot) = candidates.iter().find(|snapshot| snapshot.index.next() >= start.first_index) else {
            return;
        };
        self.servers = Some(snapshot.servers.clone());
        let starts_over = snapshot.index.next() == start.first_index && snapshot.term < start.term;
        if starts_over && snapshot.configuration_index == Index(1) {
            let time = EntryTime::at(&*evidence.log, start.first_index).ok().flatten();
            let action = Action::Cluster(ClusterAction::Recovered(addresses(&snapshot.servers, &[])));
            let at = Stamp { index: snapshot.index, term: snapshot.term, time };
            self.push(Act::new(at, Sender::Unnamed, action));
        }
    }
}
