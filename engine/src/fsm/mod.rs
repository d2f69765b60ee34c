//! This module implements Nomad's state machine: `(state, entry, rules) -> step`. It reads no clock and prints nothing,
//! so replaying a log twice gives the same answer. It sees the rest of the evidence only through `lookup`.
//!
//! `Fsm` applies one entry at a time. [`rules`] says what differs between Nomad versions, [`state`] holds the tables,
//! and `apply` has a function for each message type. `row` and `table` define the rows, `outcome` describes what an
//! entry did, and `restore` builds a state from a snapshot. `docs/nomad/fsm.md` describes the behaviour that all of
//! this follows.
//!
//! Nomad keeps a "table index" for each table, which is the index of the last entry that wrote to it. To "bump" or
//! "move" a table's index is to set it to the current entry.

/// Returns an error that says why Nomad refuses the entry.
macro_rules! refuse {
    ($($text:tt)*) => {
        return Err($crate::fsm::outcome::Refusal(format!($($text)*)))
    };
}

pub mod csi;
#[doc(hidden)]
pub mod doubt;
pub mod id;
#[doc(hidden)]
pub mod job_copies;
pub(crate) mod lookup;
pub mod outcome;
pub mod restore;
pub mod row;
pub mod rules;
pub mod state;
pub mod table;

mod alternatives;
mod apply;
mod presuppose;
mod status;
mod summary;
#[cfg(test)]
mod tests;
mod versions;

use std::sync::Arc;

use crate::entry::content::Digest;
use crate::entry::message::Message;
use crate::entry::message_type::is_enterprise_command;
use crate::entry::wire::{Pairs, Wire, WireText};
use crate::entry::{RaftCommand, split};
use crate::evidence::msgpack::{Reader, Result as Decoded};
use crate::evidence::{LogType, Record};
use crate::types::{Index, JobKey};
use alternatives::Alternative;
use doubt::{DoubtfulEntry, ReplayDoubt};
use lookup::{EvidenceLookup, NoEvidence};
use outcome::{FsmStep, Outcome, Refusal, TxnResult};
use row::{Alloc, Eval, Indexes, Node, Origin, Source, Summary};
use rules::Rules;
use state::State;
use table::{Detail, RowKey, TableName, TableRow, global};

/// A state, and the rules by which entries change it.
#[derive(Debug)]
pub struct Fsm {
    state: State,
    rules: Rules,
    /// True if the rows that an entry refers to may be missing only because they are older than the log, as in a replay
    /// without a snapshot. A missing row is then usually no reason to refuse the entry.
    pub(crate) blind: bool,
    /// The rules that apply later, each with the index of its first entry. The next upgrade is the last item.
    pub(crate) upgrades: Vec<(Index, Rules)>,
    /// The other versions that this state machine also stands for.
    alternatives: Vec<Alternative>,
}

impl Fsm {
    /// Returns the state machine of a server before its first entry.
    pub fn new(rules: Rules) -> Self {
        let state = State::new(rules.node_pools);
        Fsm::from_state(rules, state)
    }

    pub fn from_state(rules: Rules, state: State) -> Self {
        Fsm { state, rules, blind: false, upgrades: Vec::new(), alternatives: Vec::new() }
    }

    /// Continues from another state, and returns the old one. The doubts so far are kept, and count as settled.
    pub(crate) fn go_on_from(&mut self, mut state: State) -> State {
        self.settle_doubts();
        state.doubts = std::mem::take(&mut self.state.doubts);
        std::mem::replace(&mut self.state, state)
    }

    /// Notes that the state now agrees with a snapshot, so that earlier doubts explain no later difference.
    pub(crate) fn settle_doubts(&mut self) {
        for entry in &mut self.state.doubts {
            entry.is_settled = true;
        }
        self.state.pruning.forget_pruned();
    }

    /// Replaces the state with the one that a restarted server loads. The differences between the two are reported
    /// among the changes of the next entry.
    pub(crate) fn reload(&mut self, state: State) {
        // The new state comes from a replay of the same entries, so their doubts stay open.
        let doubts = std::mem::take(&mut self.state.doubts);
        let before = self.go_on_from(state);
        self.state.doubts = doubts;
        self.state.journal_changes_since(&before);
    }

    /// Switches to the rules that apply at an index.
    pub(crate) fn upgrade_to(&mut self, index: Index) {
        while let Some((_, rules)) = self.upgrades.pop_if(|(first, _)| *first <= index) {
            self.state.add_built_ins(rules.node_pools);
            self.rules = rules;
        }
    }

    pub fn state(&self) -> &State {
        &self.state
    }

    pub fn into_state(self) -> State {
        self.state
    }

    pub fn rules(&self) -> &Rules {
        &self.rules
    }

    /// Applies one log entry. The caller decodes the `message` with [`Rules::decode`], which it can do on another
    /// thread.
    pub fn apply(&mut self, record: &Record<'_>, message: Option<&Decoded<Message<'_>>>) -> FsmStep {
        self.apply_with(record, message, &NoEvidence)
    }

    pub(crate) fn apply_with(
        &mut self,
        record: &Record<'_>,
        message: Option<&Decoded<Message<'_>>>,
        lookup: &dyn EvidenceLookup,
    ) -> FsmStep {
        self.upgrade_to(record.index);
        let outcome = match (record.kind, split(record.data), message) {
            (LogType::Command, Some(command), Some(message)) => self.command(record, command, message, lookup),
            (LogType::Command, ..) => Outcome::Empty,
            _ => Outcome::NotForFsm,
        };
        let (changes, moves) = self.state.take_journal();
        FsmStep { outcome, changes, moves }
    }

    fn command(
        &mut self,
        record: &Record<'_>,
        command: RaftCommand<'_>,
        message: &Decoded<Message<'_>>,
        lookup: &dyn EvidenceLookup,
    ) -> Outcome {
        if !self.rules.knows_type(command.kind) {
            if is_enterprise_command(record) {
                self.state.may_be_enterprise = Some(true);
            }
            return Outcome::UnknownType { ignored: command.ignore_unknown };
        }
        match message {
            Ok(message) => {
                let index = record.index;
                let txn = Txn::new(&mut self.state, &self.rules, Source::Entry(index), record.data);
                let mut txn = Txn { alternatives: &self.alternatives, lookup, may_lack_rows: self.blind, ..txn };
                let outcome = txn.message(message);
                if let Some(doubt) = txn.doubt
                    && !matches!(outcome, Outcome::Refused(_) | Outcome::Crashed(_))
                {
                    self.state.doubts.push(DoubtfulEntry { index, doubt, is_settled: false });
                }
                outcome
            }
            // Servers do not decode a type that they ignore, so a damaged body does no harm.
            Err(_) if self.rules.ignores_type(command.kind) => Outcome::NoEffect("servers ignore this type".into()),
            Err(error) => {
                self.state.explained_error = lookup.explain(record, *error).map(|text| (record.index, text));
                Outcome::Undecodable(*error)
            }
        }
    }
}

/// Converts each value of a map with `convert`, and returns the results with their keys, sorted by key.
fn by_name<V, T>(map: &Pairs<WireText<'_>, V>, convert: impl Fn(&V) -> T) -> Vec<(Arc<str>, T)> {
    let mut pairs: Vec<(Arc<str>, T)> = map.iter().map(|(name, value)| (Arc::from(&**name), convert(value))).collect();
    pairs.sort_by(|(a, _), (b, _)| a.cmp(b));
    pairs
}

/// The context in which one log entry or one snapshot record is applied to the state.
struct Txn<'s> {
    state: &'s mut State,
    rules: &'s Rules,
    alternatives: &'s [Alternative],
    lookup: &'s dyn EvidenceLookup,
    index: Index,
    source: Source,
    /// The bytes that the message was read from.
    payload: &'s [u8],
    /// The offset of `payload` in its source. It is 0 for an entry.
    start: u64,
    /// True if a row may be missing only because it is older than the log.
    may_lack_rows: bool,
    /// The reason why a real server crashes on the entry, if it does. [`Txn::crash`] sets it.
    crash: Option<String>,
    doubt: Option<ReplayDoubt>,
}

impl<'s> Txn<'s> {
    fn new(state: &'s mut State, rules: &'s Rules, source: Source, payload: &'s [u8]) -> Self {
        let (Source::Entry(index) | Source::Snapshot(index)) = source;
        Txn {
            state,
            rules,
            alternatives: &[],
            lookup: &NoEvidence,
            index,
            source,
            payload,
            start: 0,
            may_lack_rows: false,
            crash: None,
            doubt: None,
        }
    }

    /// Reads a value of the message again as another type. That gives access to fields which the message's struct
    /// lacks, and cannot get because it is released.
    fn read_at<T: Wire<'s> + Default>(&self, offset: u64) -> T {
        T::read(&mut Reader::at(self.payload, offset as usize)).unwrap_or_default()
    }

    /// Runs one of Nomad's transactions, and undoes its writes if it fails. An entry can have several transactions.
    fn atomically<T, E>(&mut self, work: impl FnOnce(&mut Self) -> Result<T, E>) -> Result<T, E> {
        let mark = self.state.mark();
        let result = work(self);
        if result.is_err() {
            self.state.undo_to(mark);
        }
        result
    }

    /// Stops applying the entry, at a point where Nomad has a bug that crashes the server.
    fn crash<T>(&mut self, why: String) -> TxnResult<T> {
        self.crash = Some(why.clone());
        Err(Refusal(why))
    }

    fn origin(&self, offset: u64) -> Origin {
        Origin { source: self.source, offset: self.start + offset }
    }

    /// Returns the indexes of a row that this entry writes. `create` is the CreateIndex to keep, or `None` for a new
    /// row.
    fn new_indexes(&self, create: Option<Index>) -> Indexes {
        Indexes { create: create.unwrap_or(self.index), modify: self.index }
    }

    fn write_alloc(&mut self, mut row: Alloc) -> Arc<Alloc> {
        row.indexes.modify = self.index;
        let row = Arc::new(row);
        self.state.put_alloc(&row.id, Some(row.clone()));
        self.bump_index("allocs");
        row
    }

    fn write_eval(&mut self, mut row: Eval) {
        row.indexes.modify = self.index;
        self.state.put_eval(&row.id.clone(), Some(Arc::new(row)));
        self.bump_index("evals");
    }

    fn write_node(&mut self, mut row: Node) {
        row.indexes.modify = self.index;
        self.state.put_node(&row.id.clone(), Some(Arc::new(row)));
        self.bump_index("nodes");
    }

    fn write_summary(&mut self, job: &JobKey, mut row: Summary) {
        row.indexes.modify = self.index;
        self.state.put_summary(job, Some(Arc::new(row)));
        self.bump_index("job_summary");
    }

    /// Returns a new row with this entry's indexes. `at` is the offset in the payload of the value that the row is made
    /// from, if there is one.
    fn new_row(&self, at: impl Into<Option<u64>>, detail: Detail) -> TableRow {
        let origin = at.into().map(|at| self.origin(at));
        TableRow { indexes: self.new_indexes(None), origin, first: origin, content: Digest::default(), detail }
    }

    fn put_row(&mut self, table: TableName, key: &RowKey, row: TableRow) {
        self.state.put_row(table, key, Some(Arc::new(row)));
    }

    /// Writes a row. If it replaces one, it keeps that row's CreateIndex and the origin of its first write.
    fn upsert_row(&mut self, table: TableName, key: &RowKey, mut row: TableRow) {
        if let Some(before) = self.state.row(table, key) {
            row.indexes.create = before.indexes.create;
            row.first = before.first;
        }
        self.put_row(table, key, row);
    }

    /// Replaces the detail of an existing row.
    fn change_row(&mut self, table: TableName, key: &RowKey, detail: Detail) {
        let Some(before) = self.state.row(table, key) else { return };
        let indexes = self.new_indexes(Some(before.indexes.create));
        let row = TableRow { indexes, detail, ..TableRow::clone(before) };
        self.put_row(table, key, row);
    }

    /// Returns true if the row with this name is known not to exist, which is a reason to refuse an entry that needs
    /// it.
    fn lacks_row(&self, table: TableName, name: &str) -> bool {
        !self.may_lack_rows && self.state.row(table, &global(name)).is_none()
    }

    /// Deletes a row, and returns false if it did not exist.
    fn delete_row(&mut self, table: TableName, key: &RowKey) -> bool {
        let exists = self.state.row(table, key).is_some();
        if exists {
            self.state.put_row(table, key, None);
        }
        exists
    }

    /// Deletes the rows that match, and returns their number.
    fn delete_rows(&mut self, table: TableName, matches: impl Fn(&RowKey, &TableRow) -> bool) -> usize {
        let matching = self.state.rows(table).filter(|(key, row)| matches(key, row));
        let keys: Vec<RowKey> = matching.map(|(key, _)| key.clone()).collect();
        self.delete_keys(table, &keys)
    }

    /// Deletes the rows with these keys, and returns how many of them existed.
    fn delete_keys(&mut self, table: TableName, keys: &[RowKey]) -> usize {
        let mut deleted = 0;
        for key in keys {
            if self.delete_row(table, key) {
                deleted += 1;
            }
        }
        deleted
    }

    /// Sets a table's index to that of this entry.
    fn bump_index(&mut self, table: &'static str) {
        self.state.put_table_index(table.into(), Some(self.index));
    }
}
