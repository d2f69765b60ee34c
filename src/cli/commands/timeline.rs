//! The `timeline` command lists every entry that changed a job's status or summary.

use std::collections::BTreeMap;
use std::collections::HashSet;

use clap::Args;
use raftscope::audit::answer::reconstructed::ReconstructedRanges;
use raftscope::audit::words::{self, job_name};
use raftscope::entry::message_type::short;
use raftscope::evidence::{Log, Record};
use raftscope::fsm::row::{Children, GroupSummary};
use raftscope::fsm::state::State;
use raftscope::ledger::LedgerFile;
use raftscope::query::filter::{EntryType, Facts, JobFact, carried};
use raftscope::query::questions::timeline::{JobView, TimelineRow, all_jobs, changed_jobs, differing_jobs};
use raftscope::render::table::Clip;
use raftscope::render::{Cell, Field, Tone};
use raftscope::replay::base::Base;
use raftscope::replay::clock::{EntryRef, EntryTime};
use raftscope::replay::reconstruct::{CountedEntry, Reconstruction};
use raftscope::replay::{Rebased, Replayed, Subscriber};
use raftscope::run::replaying;
use raftscope::types::{Index, JobKey, Term};
use serde::Serialize;

use crate::cli::args::invocation::Invocation;
use crate::cli::args::job_operand::JobOperands;
use crate::cli::args::operands::OperandForm;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::args::source::json_log::ExcerptFlag;
use crate::cli::args::source::ledger;
use crate::cli::args::source::verdict::{self, Verdict};
use crate::cli::args::source::{EvidenceSource, ReplayRequest, SourceRequest};
use crate::cli::error::CommandError;
use crate::cli::legacy::db::LedgerFlag;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::Output;
use crate::cli::output::terminal::Reporter;

const MAX_WARNINGS: usize = 5;

#[derive(Serialize)]
struct ListedRow {
    #[serde(flatten)]
    row: TimelineRow,
    /// True if the entry had no state, so that the row lacks the job's groups.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    reconstructed: bool,
}

/// A narrow terminal keeps the counts of children, and drops Groups first.
static FIELDS: &[Field<ListedRow>] = &fields(true);

/// If no row counts a child, the counts that a narrow terminal must keep are in Groups.
static FIELDS_WITHOUT_CHILDREN: &[Field<ListedRow>] = &fields(false);

const fn fields(has_children: bool) -> [Field<ListedRow>; 14] {
    [
        Field::text("Time", "").spare().shown(|ListedRow { row, .. }| Cell::time(row.time.map(|at| at.time))),
        Field::number("Index", "index"),
        Field::number("Term", "term").shown(|ListedRow { row, .. }| Cell::term(row.term)),
        Field::hidden("time"),
        Field::text("Entry", "entry").spare().shown(|ListedRow { row, .. }| short(&row.entry).into()),
        Field::hidden("namespace"),
        Field::text("Job", "job").clipped(Clip::Middle).shown(|ListedRow { row, .. }| job_name(&row.job).into()),
        Field::text("Status", "status").shown(|ListedRow { row, .. }| match &row.view {
            Some(view) => view.status.as_str().into(),
            None => Cell::toned("(gone)", Tone::Dim),
        }),
        Field::hidden("children"),
        kept_if(has_children, Field::number("Pending", ""))
            .shown(|ListedRow { row, .. }| count(row, |children| children.pending)),
        kept_if(has_children, Field::number("Running", ""))
            .shown(|ListedRow { row, .. }| count(row, |children| children.running)),
        kept_if(has_children, Field::number("Dead", ""))
            .shown(|ListedRow { row, .. }| count(row, |children| children.dead)),
        kept_if(!has_children, Field::text("Groups", "groups")).shown(|listed| match &listed.row.view {
            Some(_) if listed.reconstructed => Cell::toned("(unknown)", Tone::Dim),
            Some(view) => groups(view).into(),
            None => "".into(),
        }),
        Field::hidden("deleted"),
    ]
}

const fn kept_if(is_kept: bool, field: Field<ListedRow>) -> Field<ListedRow> {
    if is_kept { field } else { field.spare() }
}

fn count(row: &TimelineRow, counter: fn(Children) -> i64) -> Cell {
    count_cell(row.view.as_ref().and_then(|view| view.children).map(counter))
}

/// Shows a count of children, and highlights a negative one.
pub(super) fn count_cell(count: Option<i64>) -> Cell {
    match count {
        Some(n) if n < 0 => Cell::toned(n, Tone::Bad),
        Some(n) => n.into(),
        None => Cell::default(),
    }
}

/// List each entry that changed a job's status or summary.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope timeline [OPTIONS] [JOB] [PATH]",
    mut_arg("operands", |operands| operands.help(
        "JOB selects one job and its children, as in `web` or `shop/web`. PATH is a server's data directory, a copy of \
         its log, a log in JSON, a backup, a printed state or a ledger; it defaults to the current directory"
    )),
    before_help = "Examples:
  # List the changes of the job web and its children.
  raftscope timeline web server/raft
  # List 20 changes of its children, beginning at entry 1600.
  raftscope timeline --filter parent=web --since 1600 --limit 20 server/raft
  # Print every change as JSON, under the rules of Nomad 1.0.4.
  raftscope timeline --format ndjson --rules 1.0.4 server/raft"
)]
pub struct TimelineCommand {
    #[command(flatten)]
    operands: JobOperands,
    #[command(flatten)]
    db: LedgerFlag,
    #[command(flatten)]
    replay: ReplayFlags,
    #[command(flatten)]
    _excerpt: ExcerptFlag,
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    output: Output,
}

impl TimelineCommand {
    pub fn run(mut self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        let request = SourceRequest::new(invocation, &self.replay, &self.operands.operands, OperandForm::Job);
        let source = request.resolve(&mut self.selection, reporter)?;
        let verdict = self.answer(&source, reporter)?;
        Ok(source.exit(verdict))
    }

    /// Prints the answer, and returns its verdict.
    fn answer(&self, source: &EvidenceSource, reporter: &Reporter) -> Result<Verdict, CommandError> {
        if let Some(ledger) = source.ledger() {
            return self.run_on_ledger(ledger, reporter);
        }
        let Some(mut replay) = self.db.open(source, &self.selection, ReplayRequest::COUNTS, reporter)? else {
            self.print(&[])?;
            return Ok(source.verdict_without_entries(Verdict::Clean, reporter));
        };
        let evidence = replay.evidence.clone();
        let reconstruction = replay.reconstruction();
        let mut collector = RowCollector {
            rows: Vec::new(),
            selection: &self.selection,
            last_state: Index(0),
            from: replay.since().unwrap_or_default(),
            to: replay.range.1,
            last: replay.last(),
            log: &*evidence.log,
            reconstruction: &reconstruction,
            lacks_state: matches!(replay.base, Base::Nothing(_)),
            counted_parents: reconstruction.ranges.iter().flat_map(|range| range.opening.keys()).collect(),
        };
        replaying::run(&mut replay, &mut [&mut collector], reporter)?;
        collector.add_reconstructed_up_to(replay.range.1);
        if let Some(clause) = ReconstructedRanges::in_replay(&replay).clause() {
            reporter.note(clause);
        }
        if let Err(no_state) = replay.check_last_state() {
            return self.print_without_state(&collector.rows, no_state.into(), reporter);
        }
        self.print(&collector.rows)?;
        Ok(verdict::of_replay(replay, reporter))
    }

    /// Prints the rows of a range that ends before the oldest state. It fails if none of them was reconstructed.
    fn print_without_state(
        &self,
        rows: &[ListedRow],
        no_state: CommandError,
        reporter: &Reporter,
    ) -> Result<Verdict, CommandError> {
        if rows.is_empty() {
            return Err(no_state);
        }
        self.print(rows)?;
        reporter.warn(no_state.to_string());
        Ok(Verdict::Inconclusive)
    }

    fn run_on_ledger(&self, file: &LedgerFile, reporter: &Reporter) -> Result<Verdict, CommandError> {
        let Some(counts) = ledger::asked_counts(file, &self.selection, &self.replay, reporter)? else {
            self.print(&[])?;
            return Ok(Verdict::Clean);
        };
        let rows = counts.timeline(&self.selection.filter, self.selection.max_rows())?;
        let mut damage = counts.damage()?;
        if Some(rows.len()) == self.selection.limit {
            // Damage after the last row cannot have changed the rows.
            damage.retain(|finding| rows.last().is_some_and(|last| finding.at.index <= last.index));
        }
        let rows: Vec<_> = rows
            .into_iter()
            .map(|row| {
                let reconstructed = row.entry != "snapshot" && counts.reconstructed.contains(row.index);
                ListedRow { row, reconstructed }
            })
            .collect();
        for omission in counts.omissions()?.into_iter().chain(counts.reconstructed.clause()) {
            reporter.note(omission);
        }
        let has_state = counts.check_last_state();
        // A pager must not keep the transaction open, because a writer can be waiting for it.
        drop(counts);
        if let Err(no_state) = has_state {
            return self.print_without_state(&rows, no_state.into(), reporter);
        }
        self.print(&rows)?;
        let verdict = verdict::clean_if(damage.is_empty());
        if let Some(last) = damage.iter().map(|finding| finding.at.index).max() {
            let unreadable = file.unreadable_up_to(last)?;
            for reason in unreadable.reasons() {
                reporter.warn(reason);
            }
            let named: HashSet<_> = unreadable.undecodable.iter().chain(&unreadable.unknown_type).collect();
            damage.retain(|finding| !named.contains(&finding.at.index));
        }
        for finding in damage.iter().take(MAX_WARNINGS) {
            reporter.warn(words::finding(finding));
        }
        if damage.len() > MAX_WARNINGS {
            reporter.warn("more entries are missing or unreadable; `raftscope audit --all` lists them");
        }
        Ok(verdict)
    }

    fn print(&self, rows: &[ListedRow]) -> Result<(), CommandError> {
        let mut counts = rows.iter().filter_map(|listed| listed.row.view.as_ref()?.children);
        let has_children = counts.any(|children| children != Children::default());
        Ok(self.output.rows(if has_children { FIELDS } else { FIELDS_WITHOUT_CHILDREN }).write_all(rows)?)
    }
}

/// Collects the rows along a replay, and adds the reconstructed rows of the entries that have no state.
struct RowCollector<'p> {
    rows: Vec<ListedRow>,
    selection: &'p Selection,
    /// The last entry that was replayed, or the last snapshot.
    last_state: Index,
    /// The first index of the range.
    from: Index,
    /// The last index of the range.
    to: Index,
    /// The last index of the log.
    last: Index,
    log: &'p dyn Log,
    reconstruction: &'p Reconstruction,
    /// True if the replay starts from nothing. The rows of parents then come only from the reconstruction.
    lacks_state: bool,
    /// The parents whose counts were reconstructed.
    counted_parents: HashSet<&'p JobKey>,
}

impl RowCollector<'_> {
    /// Adds a row if the filter lets it through. `facts` are those of the entry, without jobs.
    fn add(&mut self, listed: ListedRow, parent: Option<&str>, facts: &Facts<'_>) {
        let row = &listed.row;
        if self.is_done() {
            return;
        }
        let filter = &self.selection.filter;
        if !filter.is_empty() {
            let job = JobFact {
                parent: Some(parent.unwrap_or_default().into()),
                status: row.view.as_ref().map(|view| view.status.as_str().into()),
                ..JobFact::of(&row.job)
            };
            if !filter.matches(&Facts { jobs: vec![job], ..facts.clone() }, self.last) {
                return;
            }
        }
        self.rows.push(listed);
    }

    fn wants(&self, record: &Record<'_>) -> bool {
        let Record { index, term, .. } = *record;
        (self.from..=self.to).contains(&index)
            && self.selection.filter.may_match(index, term, carried::entry_type(record), self.last)
    }

    /// Returns what the filter needs to know of an entry, without its jobs.
    fn facts<'r>(&self, record: &Record<'r>) -> Facts<'r> {
        let filter = &self.selection.filter;
        if !filter.needs_body() {
            return Facts::of(record.index, record.term, carried::entry_type(record));
        }
        Facts { jobs: Vec::new(), sender: filter.sender_of_entry(record), ..carried::facts(record).0 }
    }

    /// Adds the rows of the entries between the last state and `last`.
    fn add_reconstructed_up_to(&mut self, last: Index) {
        let RowCollector { log, reconstruction, .. } = *self;
        let first = std::mem::replace(&mut self.last_state, last).next();
        let ranges = reconstruction.after(first.prev()).iter();
        let entries = ranges.flat_map(|range| range.entries.range(first..));
        for (&index, entry) in entries.take_while(|(index, _)| **index <= last) {
            // The reconstruction has just read this entry.
            let _ = log.entries(index..=index, &mut |record| self.add_counted(entry, &record));
        }
    }

    fn add_counted(&mut self, entry: &CountedEntry, record: &Record<'_>) {
        if !self.wants(record) {
            return;
        }
        let facts = self.facts(record);
        let EntryRef { index, term, entry: name, time } = EntryRef::of(record, &self.selection.types);
        for (key, job) in entry.changed_jobs() {
            if !self.lacks_state || entry.parents.contains_key(key) {
                let row = TimelineRow { index, term, time, entry: name.to_string(), job: key.clone(), view: job.view };
                self.add(ListedRow { row, reconstructed: true }, job.parent.map(|parent| &*parent.id), &facts);
            }
        }
    }

    /// Adds a row for each of these jobs of a snapshot. A job's parent comes from the first of the states that has the
    /// job.
    fn snapshot(&mut self, jobs: BTreeMap<JobKey, Option<JobView>>, states: &[&State], index: Index, term: Term) {
        let facts = Facts::of(index, term, EntryType::Snapshot);
        for (key, view) in jobs {
            let parent = states.iter().find_map(|state| state.job(&key)).map(|job| job.parent_id.to_string());
            let row = TimelineRow { entry: "snapshot".into(), ..TimelineRow::new(index, term, (key, view)) };
            self.add(ListedRow { row, reconstructed: false }, parent.as_deref(), &facts);
        }
    }
}

impl Subscriber for RowCollector<'_> {
    fn base(&mut self, state: &State, index: Index, term: Term) {
        self.add_reconstructed_up_to(index);
        if (self.from..=self.to).contains(&index) && index > Index(0) {
            self.snapshot(all_jobs(state), &[state], index, term);
        }
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.add_reconstructed_up_to(rebased.index);
        if rebased.index >= self.from {
            let jobs = differing_jobs(rebased.before, rebased.state);
            self.snapshot(jobs, &[rebased.state, rebased.before], rebased.index, rebased.term);
        }
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        let record = entry.record;
        self.last_state = record.index;
        if !self.wants(record) {
            return;
        }
        let mut changed = changed_jobs(&entry);
        if self.lacks_state {
            changed.retain(|(job, _)| !self.counted_parents.contains(job));
            if let Some(counted) = self.reconstruction.entry(record.index) {
                self.add_counted(counted, record);
            }
        }
        if changed.is_empty() {
            return;
        }
        let facts = self.facts(record);
        let name = EntryRef::of(record, &self.selection.types).entry.to_string();
        let time = EntryTime::of(&entry);
        for (key, view) in changed {
            let parent = parent(&key, &entry);
            let row =
                TimelineRow { time, entry: name.clone(), ..TimelineRow::new(record.index, record.term, (key, view)) };
            self.add(ListedRow { row, reconstructed: false }, parent.as_deref(), &facts);
        }
    }

    fn is_done(&self) -> bool {
        self.selection.limit.is_some_and(|limit| self.rows.len() >= limit)
    }
}

/// Returns the ParentID of a job, also if the entry deleted the job.
fn parent(key: &JobKey, entry: &Replayed<'_>) -> Option<String> {
    let deleted = || entry.net.jobs.iter().find(|row| row.key == key).and_then(|row| row.before);
    entry.state.job(key).or_else(deleted).map(|job| job.parent_id.to_string())
}

/// Lists the counts of each group that are not zero, as in `web: running 2 complete 1; db: -`.
pub fn groups(view: &JobView) -> String {
    let Some(groups) = &view.groups else { return "no summary".into() };
    let texts = groups.iter().map(|(name, group)| format!("{name}: {}", numbers(group)));
    texts.collect::<Vec<_>>().join("; ")
}

fn numbers(group: &GroupSummary) -> String {
    let all = [
        ("queued", group.queued),
        ("starting", Some(group.starting)),
        ("running", Some(group.running)),
        ("unknown", Some(group.unknown)),
        ("complete", Some(group.complete)),
        ("failed", Some(group.failed)),
        ("lost", Some(group.lost)),
    ];
    let shown = all.into_iter().filter_map(|(name, n)| match n {
        Some(0) => None,
        Some(n) => Some(format!("{name} {n}")),
        None => Some(format!("{name} ?")),
    });
    let text = shown.collect::<Vec<_>>().join(" ");
    if text.is_empty() { "-".into() } else { text }
}
