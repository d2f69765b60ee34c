//! Elections, changes of the servers, restores, and gaps in the log.

use std::collections::BTreeSet;

use super::recall::Prior;
use super::{ActReader, jobs};
use crate::acts::object::{ClusterObject, ObjectId, ObjectKind};
use crate::acts::senders::Sender;
use crate::acts::{
    Act, Action, ClusterAction, Effect, JobAction, JobTarget, ObjectAction, Rollback, Stamp, Undone, UndoneItem,
};
use crate::evidence::configuration::{self, Server};
use crate::evidence::{Evidence, LogType, Record};
use crate::fsm::state::State;
use crate::replay::clock::EntryTime;
use crate::types::{Index, JobKey, Term};

/// The states around a restore, as far as the evidence has them.
#[derive(Clone, Copy, Default)]
pub(super) struct RestoreStates<'s> {
    pub before: Option<&'s State>,
    pub after: Option<&'s State>,
}

impl ActReader<'_> {
    /// Moves on to an entry, and adds the acts of raft itself.
    pub(super) fn advance(&mut self, record: &Record<'_>, time: Option<EntryTime>) {
        self.skip_to(record.index.prev(), record.term, None);
        let is_new_term = record.term != self.at.term;
        self.time = time.or(self.time);
        self.at = Stamp { index: record.index, term: record.term, time: self.time };
        self.effect = Effect::Applied;
        match record.kind {
            // A restore appends an empty entry too, within the term. An election on an outdated store repeats a term.
            LogType::Noop
                if is_new_term || self.evidence.as_ref().is_some_and(|log| !log.ends_restore(record.index)) =>
            {
                self.leader_since = Some(self.at);
                self.add(Sender::Server, Action::Cluster(ClusterAction::Elected));
            }
            LogType::Configuration => self.configuration(record),
            _ => {}
        }
    }

    /// Accounts for the indexes without an entry up to `index`, where the state is `state`.
    pub(super) fn skip_to(&mut self, index: Index, term: Term, state: Option<&State>) {
        if index <= self.at.index {
            return;
        }
        self.acts.extend(self.in_gaps.extract_if(.., |act| act.at.index <= index));
        if let Some(evidence) = self.evidence.as_ref().filter(|evidence| evidence.restored_at(index)) {
            if let Some((_, last)) = evidence.missed_before_restore(index) {
                self.skip_to(last, term, None);
            }
            return self.restored(index, term, RestoreStates { before: None, after: state });
        }
        let (first, spans_election) = (self.at.index.next(), term > self.at.term);
        self.at = Stamp { index, term: self.at.term, time: None };
        if first > Index(1) {
            self.add_with(
                Effect::Applied,
                Sender::Unnamed,
                Action::Cluster(ClusterAction::Missing { first, spans_election }),
            );
        }
        self.recall.forget_changes();
    }

    fn configuration(&mut self, record: &Record<'_>) {
        let Ok(servers) = configuration::servers(record.data) else { return };
        let action = match &self.servers {
            None => ClusterAction::Servers(addresses(&servers, &[])),
            Some(before) => ClusterAction::ServersChanged {
                added: addresses(&servers, before),
                removed: addresses(before, &servers),
            },
        };
        self.servers = Some(servers);
        self.add(Sender::Server, Action::Cluster(action));
    }

    /// Takes the servers from the snapshots. A peers.json recovery writes a snapshot whose configuration claims index 1,
    /// and empties the log, which then begins with an election (`docs/nomad/storage.md` 7, 7).
    pub(super) fn first_servers(&mut self, evidence: &Evidence) {
        let Some(start) = evidence.window.terms.first() else { return };
        let snapshots = evidence.snapshots.iter().map(|snapshot| snapshot.info());
        let known: Vec<_> =
            snapshots.filter(|s| !s.servers.is_empty() && s.configuration_index < start.first_index).collect();
        let Some(snapshot) = known.iter().find(|snapshot| snapshot.index.next() >= start.first_index) else { return };
        self.servers = Some(snapshot.servers.clone());
        let starts_over = snapshot.index.next() == start.first_index && snapshot.term < start.term;
        if starts_over && snapshot.configuration_index == Index(1) {
            let time = EntryTime::at(&*evidence.log, start.first_index).ok().flatten();
            let action = Action::Cluster(ClusterAction::Recovered(addresses(&snapshot.servers, &[])));
            let at = Stamp { index: snapshot.index, term: snapshot.term, time };
            self.push(Act::new(at, Sender::Unnamed, action));
        }
    }

    /// A restore writes no request, so nothing shows who did it.
    pub(super) fn restored(&mut self, index: Index, term: Term, states: RestoreStates<'_>) {
        let next = self.evidence.as_ref().and_then(|evidence| EntryTime::at(&*evidence.log, index.next()).ok()?);
        self.at = Stamp { index, term, time: next.or(self.time) };
        self.effect = Effect::Applied;
        self.leader_since = Some(self.at);
        let mut changes = match (states.before, states.after) {
            (Some(before), Some(after)) => [jobs_undone(before, after), self.objects_undone(before, after)].concat(),
            (None, Some(after)) => self.recalled_jobs_undone(after),
            _ => Vec::new(),
        };
        let backup = states.after.and_then(|state| state.table_indexes().values().max().copied());
        let undone = changes.iter().filter_map(undone).collect();
        self.add(Sender::Unnamed, Action::Cluster(ClusterAction::Restored { backup, undone }));
        if states.before.is_none() {
            changes.insert(0, Action::Cluster(ClusterAction::RestoreUnexplained));
        }
        changes.into_iter().for_each(|action| self.add(Sender::Unnamed, action));
        self.recall.forget_changes();
    }

    /// Without the earlier state, only the jobs that earlier requests named can be compared.
    fn recalled_jobs_undone(&self, after: &State) -> Vec<Action> {
        let keys: BTreeSet<&JobKey> = self.recall.jobs.keys().collect();
        let action = |key: &JobKey| {
            let how = match (self.recall.jobs.get(key)?, after.job(key)) {
                (Prior::Absent, Some(_)) => Rollback::BroughtBack,
                (Prior::Present(_), None) => Rollback::Removed,
                (Prior::Present(Some(recalled)), Some(job)) if recalled.at > job.job_modify_index => {
                    Rollback::RolledBack
                }
                _ => return None,
            };
            Some(job_undone(key, how, after))
        };
        keys.into_iter().filter_map(action).collect()
    }

    fn objects_undone(&self, before: &State, after: &State) -> Vec<Action> {
        // Services and plugins follow their allocations, and snapshots lack the configuration of autopilot.
        let kinds = ObjectKind::ALL
            .iter()
            .filter(|kind| !matches!(kind, ObjectKind::Service | ObjectKind::CsiPlugin | ObjectKind::AutopilotConfig));
        let mut actions = Vec::new();
        for &kind in kinds {
            let table = kind.table();
            for key in before.rows(table).chain(after.rows(table)).map(|(key, _)| key).collect::<BTreeSet<_>>() {
                let [old, new] = [before, after].map(|state| state.row(table, key));
                let Some(how) = rollback([old, new].map(|row| row.map(|row| row.indexes.modify))) else { continue };
                let row = new.or(old).and_then(|row| self.object_row(&ObjectId { kind, key: key.clone() }, row));
                actions.push(Action::Object(ClusterObject::new(kind, key, row.as_ref()), ObjectAction::Restored(how)));
            }
        }
        actions
    }
}

fn jobs_undone(before: &State, after: &State) -> Vec<Action> {
    let keys: BTreeSet<&JobKey> = before.jobs().chain(after.jobs()).map(|job| &job.key).collect();
    let action = |key: &JobKey| {
        let how = rollback([before, after].map(|state| state.job(key).map(|job| job.job_modify_index)))?;
        Some(job_undone(key, how, after))
    };
    keys.into_iter().filter_map(action).collect()
}

fn job_undone(key: &JobKey, how: Rollback, after: &State) -> Action {
    let parent = jobs::parent_by_name(key);
    let version = after.job(key).filter(|_| parent.is_none()).map(|job| job.version);
    Action::Job(JobTarget { key: key.clone(), parent }, JobAction::Restored { how, version })
}

/// Compares the last change of a row before and after a restore.
fn rollback([before, after]: [Option<Index>; 2]) -> Option<Rollback> {
    match (before, after) {
        _ if before == after => None,
        (None, _) => Some(Rollback::BroughtBack),
        (_, None) => Some(Rollback::Removed),
        _ => Some(Rollback::RolledBack),
    }
}

/// Children would crowd out the rest, so only the history of their parent lists them.
fn undone(action: &Action) -> Option<Undone> {
    match action {
        Action::Job(JobTarget { key, parent: None }, JobAction::Restored { how, .. }) => {
            Some(Undone { what: UndoneItem::Job(key.clone()), how: *how })
        }
        Action::Object(object, ObjectAction::Restored(how)) => {
            Some(Undone { what: UndoneItem::Object(object.clone()), how: *how })
        }
        _ => None,
    }
}

fn addresses(servers: &[Server], except: &[Server]) -> Vec<String> {
    let others = servers.iter().filter(|server| except.iter().all(|other| other.id != server.id));
    others.map(|server| server.address.clone()).collect()
}
