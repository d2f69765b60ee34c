//! Reads the history in a ledger. A year of acts does not fit in memory, so they are handed out a page at a time.
//!
//! The acts of single entries come from the table `event`. Others are few, and are merged into the pages. Those are the
//! job restarts and shortfalls, the undone acts, the gaps, and what an older schema shows only indirectly.

use std::collections::VecDeque;
use std::ops::RangeInclusive;

use rusqlite::{Connection, Result as Sqlite};

use super::{LedgerFile, LedgerSpan};
use crate::cluster::acts::object::ObjectKind;
use crate::cluster::acts::released::ReleasedEvent;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{Act, ActValidity, Action, Scope, Stamp, Subject, Target, TargetKind};
use crate::cluster::words::{Event, kind};
use crate::doctor::Mark;
use crate::error::Error;
use crate::fsm::id::Id;
use crate::ledger::store::event::ActRow;
use crate::ledger::store::spec::VersionWithoutAct;
use crate::ledger::unrecorded::Unrecorded;
use crate::ledger::{LedgerError, store};
use crate::query::history::{Folding, Wanted};
use crate::replay::clock::EntryTime;
use crate::types::Index;

/// A page has about this many acts, or the acts of this many entries.
const PAGE: usize = 4096;

/// An act, and the index of the current history at which it is listed. An undone act has another index of its own.
pub(super) struct PlacedAct {
    pub listed_at: Index,
    pub act: Act,
}

impl From<Act> for PlacedAct {
    fn from(act: Act) -> Self {
        PlacedAct { listed_at: act.at.index, act }
    }
}

impl LedgerFile {
    /// Returns a warning if an older schema left events or their accessors out.
    pub fn unrecorded_events(&self) -> Result<Option<String>, LedgerError> {
        self.read(|conn| Ok(Unrecorded::Events.warning(conn)?.or(Unrecorded::Accessors.warning(conn)?)))
    }

    /// Returns a warning about what the ledger lacks of the wanted history.
    #[doc(hidden)]
    pub fn unrecorded_acts(&self, wanted: &Wanted) -> Result<Option<String>, LedgerError> {
        Ok(match wanted.subject {
            Some(Subject::Node(..)) => self.read(|conn| Ok(Unrecorded::Nodes.warning(conn)?))?,
            Some(Subject::Object(ref object)) if object.kind == ObjectKind::CsiVolume => {
                // The schema that first had the status changes of nodes also first had claims.
                self.read(|conn| Ok(Unrecorded::Nodes.through(conn)?))?.map(|last| {
                    format!("claims up to entry {last} were not recorded by the raftscope that wrote this ledger")
                })
            }
            Some(Subject::Object(_)) => None,
            _ => (wanted.scope() == Scope::Object).then(|| {
                "a ledger keeps what people did, failures and the ends of runs; only the log has every step of \
                 allocations and evaluations"
                    .to_owned()
            }),
        })
    }

    /// Returns the index of the oldest event. It can precede the first entry, because snapshots show older versions of
    /// jobs.
    pub fn first_event(&self) -> Result<Option<Index>, LedgerError> {
        self.query(store::event::search::first_index)
    }

    /// Returns the time of the first recorded act.
    pub fn began(&self) -> Result<Option<EntryTime>, LedgerError> {
        Ok(self.query(store::event::search::first_time)?.map(|time| EntryTime { time, time_from: None }))
    }

    /// Hands out the events of `span` in order, with a line for each gap. In the history of a job, a restart stands
    /// for its steps.
    pub fn history(
        &self,
        subject: Option<&Subject>,
        span: &LedgerSpan,
        mut take: impl FnMut(Vec<Event>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        // The caller chooses among the events, so nothing else may be folded.
        let wanted = Wanted { subject: subject.cloned(), all: true, ..Wanted::default() };
        self.acts(&wanted, span, &mut |acts| take(acts.iter().map(Event::from).collect()))
    }

    /// Hands out the acts of `span` in order. They include all that are wanted, and can include others.
    #[doc(hidden)]
    pub fn acts(
        &self,
        wanted: &Wanted,
        span: &LedgerSpan,
        take: &mut dyn FnMut(Vec<Act>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let undone = self.query(|_| self.undone_acts(span))?;
        let Some((from, to)) = span.entries else { return take(undone.into_iter().map(|placed| placed.act).collect()) };
        let subject = wanted.subject.as_ref();
        let folding = Folding::of(wanted, from);
        let summaries = self.query(|_| self.summaries(subject, folding, from, to))?;
        let unproven = self.read(|_| Ok(self.unproven()?))?;
        let mut extra_acts = summaries.listed.acts.clone();
        extra_acts.extend(span.gaps.iter().map(|gap| gap.act(to)));
        if let Some(Subject::Node(id, _)) = subject {
            extra_acts.extend(self.query(|conn| older_node_outages(conn, id))?);
        }
        extra_acts.retain(|act| (from..=to).contains(&act.at.index));
        let extra = extra_acts.into_iter().map(PlacedAct::from).chain(undone).collect();
        self.each_page(subject, wanted.scope(), from..=to, extra, &mut |mut page| {
            page.retain(|act| act.validity != ActValidity::Current || !summaries.sums_up(act));
            for act in page.iter_mut().filter(|act| act.validity == ActValidity::Current && !act.is_gap()) {
                if unproven.contains(act.at.index) {
                    act.validity = ActValidity::Unproven;
                }
            }
            take(page)
        })
    }

    /// Returns those of all acts in the ledger that `keep` selects.
    pub(super) fn acts_where(&self, keep: &mut dyn FnMut(&Act) -> bool) -> Result<Vec<Act>, LedgerError> {
        let all = Index(0)..=Index(u64::MAX);
        let mut kept = Vec::new();
        let summaries = self.query(|_| self.summaries(None, Folding::Restarts, Index(0), self.last))?;
        let extra = summaries.listed.acts.into_iter().map(PlacedAct::from).collect();
        self.each_page(None, Scope::Object, all, extra, &mut |page| {
            kept.extend(page.into_iter().filter(&mut *keep));
            Ok::<_, LedgerError>(())
        })?;
        Ok(kept)
    }

    /// Hands out the acts of single entries, merged with the `extra` ones. No lock is held while `take` runs, so a
    /// pager cannot block a writer.
    fn each_page<E: From<LedgerError>>(
        &self,
        subject: Option<&Subject>,
        scope: Scope,
        entries: RangeInclusive<Index>,
        mut extra: Vec<PlacedAct>,
        take: &mut dyn FnMut(Vec<Act>) -> Result<(), E>,
    ) -> Result<(), E> {
        let versions = self.query(store::spec::versions_without_acts)?;
        extra.extend(versions.iter().filter(|version| entries.contains(&version.index)).map(act_of_version));
        extra.sort_by_key(|placed| placed.listed_at);
        let mut extra = VecDeque::from(extra);
        let (mut first, end) = entries.into_inner();
        if let Some(subject) = subject {
            let about_subject = self.query(|conn| store::event::search::entries_about(conn, subject, first, end))?;
            for page in about_subject.into_iter().collect::<Vec<_>>().chunks(PAGE) {
                let rows = self.query(|conn| store::event::search::at_entries(conn, page))?;
                take(merged_page(rows, &mut extra, page.last().copied().unwrap_or(end)))?;
            }
            return take(merged_page(Vec::new(), &mut extra, Index(u64::MAX)));
        }
        loop {
            let last = self.query(|conn| store::event::search::end_of_page(conn, first, end, PAGE))?;
            let rows = self.query(|conn| store::event::search::in_range(conn, first, last, scope))?;
            if last == end {
                return take(merged_page(rows, &mut extra, Index(u64::MAX)));
            }
            take(merged_page(rows, &mut extra, last))?;
            first = last.next();
        }
    }
}

/// Returns the acts of single entries among `rows`, together with the `extra` acts up to the index `last`.
fn merged_page(rows: Vec<ActRow>, extra: &mut VecDeque<PlacedAct>, last: Index) -> Vec<Act> {
    let of_entries = rows.into_iter().filter(|row| row.until.is_none());
    let mut page: Vec<_> = of_entries.map(|row| PlacedAct::from(row.act)).collect();
    page.extend(extra.drain(..extra.partition_point(|placed| placed.listed_at <= last)));
    page.sort_by_key(|placed| placed.listed_at);
    page.into_iter().map(|placed| placed.act).collect()
}

/// Schema 9 kept no status changes of a node, but its problems show when the node went down and came back.
fn older_node_outages(conn: &Connection, node: &Id) -> Sqlite<Vec<Act>> {
    let last_unrecorded = Unrecorded::Nodes.through(conn)?.unwrap_or_default();
    let mut acts = Vec::new();
    for problem in store::problem::outages_of_node(conn, &node.to_string())? {
        let text = problem.text();
        let target =
            Target { kind: TargetKind::Node, object: node.to_string(), name: problem.object, ..Target::default() };
        acts.push(node_act(target.clone(), problem.since, text.clone()));
        if let Some(until) = problem.until {
            acts.push(node_act(target, until, format!("[resolved] {text}")));
        }
    }
    acts.retain(|act| act.at.index <= last_unrecorded);
    Ok(acts)
}

fn node_act(target: Target, at: Mark, text: String) -> Act {
    let event = ReleasedEvent { target, kind: "node".into(), text, scope: Scope::Object };
    let time = at.time.map(|time| EntryTime { time, time_from: None });
    Act::new(Stamp { index: at.index, time, ..Stamp::default() }, Sender::Unnamed, Action::Released(event))
}

fn act_of_version(VersionWithoutAct { index, job, version }: &VersionWithoutAct) -> PlacedAct {
    let target = Target {
        kind: TargetKind::Job,
        namespace: job.namespace.to_string(),
        job: job.id.to_string(),
        ..Target::default()
    };
    let text = format!("version {version} created by an entry that the ledger lacks");
    let event = ReleasedEvent { target, kind: kind::OLDER.into(), text, scope: Scope::Job };
    Act::new(Stamp { index: *index, ..Stamp::default() }, Sender::Unnamed, Action::Released(event)).into()
}
