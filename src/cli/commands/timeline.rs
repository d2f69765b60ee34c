//! `timeline`: every index at which a job's status or summary changed.

use std::collections::BTreeMap;
use std::collections::HashSet;

use clap::Args;
use raftscope::audit::words::{self, job_name};
use raftscope::entry::message_type::short;
use raftscope::error::Error;
use raftscope::filter::{EntryType, Facts, JobFact, carried};
use raftscope::fsm::row::{Children, GroupSummary};
use raftscope::fsm::state::State;
use raftscope::ledger::LedgerFile;
use raftscope::questions::timeline::{JobView, TimelineRow, all_jobs, changed_jobs, differing_jobs};
use raftscope::render::{Cell, Field, Tone};
use raftscope::replay::clock::{EntryRef, EntryTime};
use raftscope::replay::{Purpose, Rebased, Replayed, Subscriber};
use raftscope::types::{Index, JobKey, Term};

use crate::cli::args::job_operand::JobOperands;
use crate::cli::args::operands::OperandForm;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::SourceRequest;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::args::source::ledger;
use crate::cli::args::source::options::CommandLine;
use crate::cli::legacy::db::LedgerFlag;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::Output;
use crate::cli::output::terminal::Reporter;

const MAX_WARNINGS: usize = 5;

/// A narrow terminal keeps the counts of children, and drops Groups first.
static FIELDS: &[Field<TimelineRow>] = &fields(true);

/// If no row counts a child, the counts that a narrow terminal must keep are in Groups.
static FIELDS_WITHOUT_CHILDREN: &[Field<TimelineRow>] = &fields(false);

const fn fields(has_children: bool) -> [Field<TimelineRow>; 14] {
    [
        Field::text("Time", "").spare().shown(|row| Cell::time(row.time.map(|at| at.time))),
        Field::number("Index", "index"),
        Field::number("Term", "term"),
        Field::hidden("time"),
        Field::text("Entry", "entry").spare().shown(|row| short(&row.entry).into()),
        Field::hidden("namespace"),
        Field::text("Job", "job").shown(|row| job_name(&row.job).into()),
        Field::text("Status", "status").shown(|row| match &row.view {
            Some(view) => view.status.as_str().into(),
            None => Cell::toned("(gone)", Tone::Dim),
        }),
        Field::hidden("children"),
        kept_if(has_children, Field::number("Pending", "")).shown(|row| count(row, |children| children.pending)),
        kept_if(has_children, Field::number("Running", "")).shown(|row| count(row, |children| children.running)),
        kept_if(has_children, Field::number("Dead", "")).shown(|row| count(row, |children| children.dead)),
        kept_if(!has_children, Field::text("Groups", "groups"))
            .shown(|row| row.view.as_ref().map(groups).unwrap_or_default().into()),
        Field::hidden("deleted"),
    ]
}

const fn kept_if(is_kept: bool, field: Field<TimelineRow>) -> Field<TimelineRow> {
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
         its log, a backup, a printed state or a ledger; it defaults to the current directory"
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
    selection: Selection,
    #[command(flatten)]
    output: Output,
}

impl TimelineCommand {
    pub fn run(mut self, line: &CommandLine, reporter: &Reporter) -> Result<Exit, Error> {
        let request = SourceRequest::new(line, &self.replay, &self.operands.operands, OperandForm::Job);
        let source = request.resolve(&mut self.selection, reporter)?;
        if let Some(ledger) = source.ledger() {
            return self.run_on_ledger(ledger, reporter);
        }
        let Some(mut replay) = self.db.open(&source, &self.selection, Purpose::History, reporter)? else {
            self.print(&[])?;
            return Ok(Exit::Success);
        };
        let mut found = FoundRows {
            rows: Vec::new(),
            wanted: &self.selection,
            from: replay.since().unwrap_or_default(),
            last: replay.last(),
        };
        reporter.run(&mut replay, &mut [&mut found])?;
        self.print(&found.rows)?;
        Ok(self.replay.judge(replay, reporter))
    }

    fn run_on_ledger(&self, file: &LedgerFile, reporter: &Reporter) -> Result<Exit, Error> {
        let Some(counts) = ledger::asked_counts(file, &self.selection, &self.replay, reporter)? else {
            self.print(&[])?;
            return Ok(Exit::Success);
        };
        let rows = counts.timeline(&self.selection.filter, self.selection.max_rows())?;
        let mut damage = counts.damage()?;
        if Some(rows.len()) == self.selection.limit {
            // Damage after the last row cannot have changed the rows.
            damage.retain(|finding| rows.last().is_some_and(|last| finding.at.index <= last.index));
        }
        for omission in counts.omissions()? {
            reporter.note(omission);
        }
        // A pager must not keep the transaction open, because a writer can be waiting for it.
        drop(counts);
        self.print(&rows)?;
        let exit = if damage.is_empty() || self.replay.allow_incomplete { Exit::Success } else { Exit::Incomplete };
        if let Some(last) = damage.iter().map(|finding| finding.at.index).max() {
            let unreplayed = file.unreplayed_up_to(last)?;
            for reason in unreplayed.reasons() {
                reporter.warn(reason);
            }
            let named: HashSet<_> = unreplayed.undecodable.iter().chain(&unreplayed.unknown_type).collect();
            damage.retain(|finding| !named.contains(&finding.at.index));
        }
        for finding in damage.iter().take(MAX_WARNINGS) {
            reporter.warn(words::finding(finding));
        }
        if damage.len() > MAX_WARNINGS {
            reporter.warn("more entries are missing or unreadable; `raftscope audit --all` lists them");
        }
        Ok(exit)
    }

    fn print(&self, rows: &[TimelineRow]) -> Result<(), Error> {
        let mut counts = rows.iter().filter_map(|row| row.view.as_ref()?.children);
        let has_children = counts.any(|children| children != Children::default());
        self.output.rows(if has_children { FIELDS } else { FIELDS_WITHOUT_CHILDREN }).write_all(rows)
    }
}

struct FoundRows<'p> {
    rows: Vec<TimelineRow>,
    wanted: &'p Selection,
    from: Index,
    last: Index,
}

impl FoundRows<'_> {
    /// Adds a row if the filter lets it through. `facts` are those of the entry, without jobs.
    fn add(&mut self, row: TimelineRow, parent: Option<&str>, facts: &Facts<'_>) {
        if self.is_done() {
            return;
        }
        let filter = &self.wanted.filter;
        if !filter.is_empty() {
            let job = JobFact {
                parent: Some(parent.unwrap_or_default().into()),
                status: row.view.as_ref().map(|v| v.status.as_str().into()),
                ..JobFact::of(&row.job)
            };
            if !filter.matches(&Facts { jobs: vec![job], ..facts.clone() }, self.last) {
                return;
            }
        }
        self.rows.push(row);
    }

    /// Rows of a snapshot; a job's parent is looked up in the first of the states that has the job.
    fn snapshot(&mut self, jobs: BTreeMap<JobKey, Option<JobView>>, states: &[&State], index: Index, term: Term) {
        let facts = Facts::of(index, term, EntryType::Snapshot);
        for job in jobs {
            let parent = states.iter().find_map(|s| s.job(&job.0)).map(|j| j.parent_id.to_string());
            let row = TimelineRow { entry: "snapshot".into(), ..TimelineRow::new(index, term, job) };
            self.add(row, parent.as_deref(), &facts);
        }
    }
}

impl Subscriber for FoundRows<'_> {
    fn base(&mut self, state: &State, index: Index, term: Term) {
        if index >= self.from && index > Index(0) {
            self.snapshot(all_jobs(state), &[state], index, term);
        }
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        if rebased.index >= self.from {
            let jobs = differing_jobs(rebased.before, rebased.state);
            self.snapshot(jobs, &[rebased.state, rebased.before], rebased.index, rebased.term);
        }
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        let record = entry.record;
        let kind = carried::entry_type(record);
        let (filter, last) = (&self.wanted.filter, self.last);
        if record.index < self.from || !filter.may_match(record.index, record.term, kind, last) {
            return;
        }
        let changed = changed_jobs(&entry);
        if changed.is_empty() {
            return;
        }
        let mut facts = Facts::of(record.index, record.term, kind);
        if filter.needs_body() {
            facts = Facts { jobs: Vec::new(), sender: filter.sender_of_entry(record), ..carried::facts(record).0 };
        }
        let (name, time) = (EntryRef::of(record, &self.wanted.types).entry.to_string(), EntryTime::of(&entry));
        for job in changed {
            let parent = parent(&job.0, &entry);
            let row = TimelineRow { time, entry: name.clone(), ..TimelineRow::new(record.index, record.term, job) };
            self.add(row, parent.as_deref(), &facts);
        }
    }

    fn is_done(&self) -> bool {
        self.wanted.limit.is_some_and(|limit| self.rows.len() >= limit)
    }
}

/// Returns the ParentID of a job, also if the entry deleted the job.
fn parent(key: &JobKey, entry: &Replayed<'_>) -> Option<String> {
    let deleted = || entry.net.jobs.iter().find(|row| row.key == key).and_then(|row| row.before);
    entry.state.job(key).or_else(deleted).map(|job| job.parent_id.to_string())
}

/// `web: running 2, complete 1; db: -`: the numbers that are not zero.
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
