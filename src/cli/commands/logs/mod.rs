//! The `logs` command prints the decoded entries of the log.
//!
//! This file selects the entries, `row.rs` turns each one into a row, and `columns.rs` shows it. `replayed.rs` lists
//! entries along a replay, which `--resolve` and filters by job need, and `counts.rs` follows the counts of parents in
//! that replay. `export.rs` checks that the JSON of a parent has all that changes its counts. `follow.rs` and
//! `salvage.rs` implement the options of the same names.

use std::ops::ControlFlow;
use std::sync::Arc;

use clap::Args;
use raftscope::evidence::{self, Damage, Evidence, Log, Record, Scanned};
use raftscope::query::filter::attribution::roster::{JobRoster, can_select_parents, selects_parent};
use raftscope::query::filter::attribution::{AttributedEntry, Attribution};
use raftscope::query::filter::{EntryType, Facts, JobFact, carried};
use raftscope::query::history::subject::Subject;
use raftscope::render::{Format, RowWriter};
use raftscope::replay::reconstruct::Reconstruction;
use raftscope::replay::rules::RulesName;
use raftscope::replay::{Replay, Replayed};
use raftscope::types::{Index, JobKey};

use self::status::KnownChanges;
use crate::cli::args::ask::{AskedName, NamespaceFlag};
use crate::cli::args::invocation::{Invocation, OptionId};
use crate::cli::args::job_operand::JobOperands;
use crate::cli::args::operands::OperandForm;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::backup::BackupFlag;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::args::source::json_log::ExcerptFlag;
use crate::cli::args::source::{EvidenceSource, ReplayRequest, SourceRequest};
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::Output;
use crate::cli::output::pager;
use crate::cli::output::terminal::{self, Reporter};

mod columns;
mod counts;
mod export;
mod follow;
mod heading;
mod replayed;
mod row;
mod salvage;
mod status;
mod unattributed;

use counts::{ParentCounts, RowCounts};
use export::{ExportCheck, Omission};
use heading::WaitingRows;
use replayed::ListedLog;
use row::{LogRow, RowDecoder, SalvageMark};
use unattributed::Unattributed;

const OPERANDS: &str = "JOB selects one job and its children, as in `web` or `shop/web`. PATH is a server's data \
                        directory, a copy of its log or a log in JSON; \
                        it defaults to the current directory";

const STATUS_NOTE: &str = "status= matches only the status that an entry carries; for the status after each entry, use \
                           `raftscope timeline`";

/// Print the decoded entries of the log.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope logs [OPTIONS] [JOB] [PATH]",
    mut_arg("operands", |operands| operands.help(OPERANDS)),
    before_help = "Examples:
  # List the entries of web's children, with the counts of web after each.
  raftscope logs --filter parent=web server/raft
  # List the registrations of the job web and its children.
  raftscope logs --filter type=JobRegister web server/raft
  # Print five minutes of entries with their bodies.
  raftscope logs --since 14:05 --until 14:10 --format ndjson server/raft
  # Print the ID of each job that was registered.
  raftscope logs --filter type=JobRegister --jq '.[].Body.Job.ID' server/raft",
    after_help = "With `--filter parent=JOB`, or with a JOB that has children, the table shows the parent's counts after \
each entry that changes them. ✗ marks the first negative count. A purge, registration, reconcile or restore that reset \
the counts is shown as context."
)]
pub struct LogsCommand {
    #[command(flatten)]
    operands: JobOperands,
    /// Show the jobs of entries that name only an allocation, evaluation or deployment. JOB, and a filter by parent,
    /// job or namespace, find these entries without this option.
    #[arg(long)]
    resolve: bool,
    /// For --resolve, JOB or a filter by job, replay as this version of Nomad, such as 1.0.4.
    #[arg(long, value_name = "VERSION")]
    rules: Vec<RulesName>,
    /// Also print the entries that the log has dropped, if their bytes are still in the file. These are older copies,
    /// removed or replaced entries, and entries on damaged pages. They are marked, and printed after the log.
    #[arg(long, conflicts_with_all = ["resolve", "backup"])]
    salvage: bool,
    /// Keep printing entries as a running server appends them.
    #[arg(long, conflicts_with_all = ["resolve", "salvage"])]
    follow: bool,
    /// Leave out the entries that are not proven to be committed.
    #[arg(long, conflicts_with = "salvage")]
    committed_only: bool,
    #[command(flatten)]
    namespace: NamespaceFlag,
    #[command(flatten)]
    backups: BackupFlag,
    #[command(flatten)]
    _excerpt: ExcerptFlag,
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    output: Output,
}

impl LogsCommand {
    pub fn run(mut self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        self.selection.add_namespace(&self.namespace);
        // `open` leaves out the uncommitted entries, after it has checked the filter.
        let flags = ReplayFlags { committed_only: false, ..self.replay_flags() };
        let request = SourceRequest::new(invocation, &flags, &self.operands.operands, OperandForm::Job);
        let source = request.resolve(&mut self.selection, reporter)?;
        if !self.rules.is_empty() && self.salvage {
            return Err(CommandError::usage("--rules does not work with --salvage; leave one of them out"));
        }
        // JOB becomes a part of the filter only after it has been looked up.
        let will_replay = self.needs_replay() || self.selection.name.is_some();
        if !self.rules.is_empty() && !will_replay {
            return Err(CommandError::usage("--rules needs a replay; name a job, or add --resolve"));
        }
        if self.follow || self.salvage {
            self.look_up_job(&source, reporter)?;
        }
        if self.follow {
            return follow::print(self, source.path(), reporter);
        }
        if self.salvage {
            return salvage::print(&self, &source, reporter);
        }
        let mut out = self.output.rows(columns::ENTRIES);
        let evidence = self.open(&source, reporter)?;
        // A plain listing does not miss the entries before its first.
        let last_missing = evidence.log.facts().json.and_then(|json| json.last_missing_between_entries());
        let has_gaps = last_missing.is_some_and(|index| !evidence.restore_explains_gap(index));
        let mut listed = ListedLog::new(&self, evidence, reporter);
        if has_gaps || self.needs_replay() {
            listed = source.advise_on_gaps(listed, reporter);
        }
        let mut listed = listed?;
        let evidence = listed.evidence.clone();
        let log = &*evidence.log;
        let Some((first, last)) = log.bounds() else {
            evidence::check_empty(log, &evidence.window.path)?;
            let hint = if evidence.snapshots.is_empty() {
                ""
            } else {
                ", because this is only a state; `raftscope state` prints it"
            };
            reporter.note(format!("{}: the log is empty{hint}", evidence.window.path));
            return Ok(out.finish().map(|()| Exit::Success)?);
        };
        let Some((from, to)) = self.selection.range.resolve(log, first, last, reporter)? else {
            return Ok(out.finish().map(|()| Exit::Success)?);
        };
        let gap_at_end = match self.selection.range.until {
            Some(until) => until.missing_after(&evidence, to)?,
            None => None,
        };
        let (from, to) = self.selection.filter.index_bounds(from, to);
        let mut pass = Pass::new(&self, last, out, reporter);
        listed.list(&mut pass, from, to)?;
        pass.check_end_of_log(log, to)?;
        if let Some(gap) = gap_at_end
            && !pass.is_done()
        {
            pass.damage(&gap);
        }
        pass.end()
    }

    /// Looks up JOB in a replay of its own. `--follow` opens the log later, and `--salvage` must also find a job that
    /// only carved entries name.
    fn look_up_job(&self, source: &EvidenceSource, reporter: &Reporter) -> Result<(), CommandError> {
        if self.selection.name.is_none() {
            return Ok(());
        }
        let flags = ReplayFlags { salvage: self.salvage, allow_incomplete: true, ..self.replay_flags() };
        let source = EvidenceSource::at(source.invocation(), &flags, source.path(), reporter)?;
        let replay = source.start_replay(&Selection::default(), ReplayRequest::WHOLE_LOG, &reporter.muted())?;
        match replay {
            Some(mut replay) => self.selection.look_up_name(&mut replay),
            None => Ok(()),
        }
    }

    fn open(&self, source: &EvidenceSource, reporter: &Reporter) -> Result<Evidence, CommandError> {
        if !self.committed_only && self.backups.paths.is_empty() && !source.invocation().has(OptionId::IgnoreGaps) {
            let evidence = source.open_unaltered(reporter)?;
            self.selection.filter.check(&evidence)?;
            return Ok(evidence);
        }
        let mut opened = source.open(&self.selection.types, reporter)?.source;
        // A name that only an unproven entry has is not a typo.
        self.selection.filter.check(&opened.evidence)?;
        if self.committed_only {
            opened.leave_out_uncommitted(reporter)?;
        }
        Ok(opened.evidence)
    }

    fn replay_flags(&self) -> ReplayFlags {
        ReplayFlags {
            backups: self.backups.clone(),
            rules: self.rules.clone(),
            committed_only: self.committed_only,
            ..ReplayFlags::default()
        }
    }

    fn needs_replay(&self) -> bool {
        self.resolve || self.selection.filter.needs_jobs()
    }

    /// Returns true for a table without carved entries. Those have no counts, and their origin needs the room.
    fn is_plain_table(&self) -> bool {
        self.output.style.format == Format::Table && !self.salvage
    }

    /// Returns JOB if it is a parent, and if the output is a log that `audit --ignore-gaps` can read.
    fn exported_parent(&self) -> Option<&JobKey> {
        let style = &self.output.style;
        if !matches!(style.format, Format::Json | Format::Ndjson) || style.jq.is_some() || self.follow {
            return None;
        }
        let Some(Subject::Job(job)) = self.selection.filter.subject() else { return None };
        self.selection.name.as_ref()?.roster()?.parents.get(job)
    }

    fn can_show_counts(&self) -> bool {
        self.is_plain_table() && can_select_parents(&self.selection.filter)
    }
}

/// Returns the index of the restore that left this gap, if one did. The listing can end inside the skipped indexes.
fn restore_at(evidence: &Evidence, gap: &Damage) -> Option<Index> {
    // Damage with an offset is a part of a file that cannot be read, and not a skipped index.
    if gap.offset.is_some() {
        return None;
    }
    let (next, _) = evidence::at_or_after(&*evidence.log, gap.last?)?;
    let whole_gap = Damage { last: Some(next.prev()), ..gap.clone() };
    evidence.is_restore(&whole_gap).then(|| next.prev())
}

/// One pass over the log, which filters the entries, prints their rows and remembers what to warn of.
struct Pass<'p> {
    command: &'p LogsCommand,
    reporter: &'p Reporter,
    /// The last index of the log, from which `index=~10` counts.
    last: Index,
    decoder: RowDecoder,
    out: RowWriter<'p, LogRow>,
    /// Rows wait here until the inference has confirmed the version that the replay has tried.
    held: Option<Vec<LogRow>>,
    /// This is set while a table with counts waits for its heading.
    waiting: Option<WaitingRows>,
    /// The number of matching entries so far. Rows of context do not count.
    printed: usize,
    first_printed: Option<Index>,
    /// This is `None` unless the table shows the counts of parents.
    counts: Option<ParentCounts<'p>>,
    /// This is `None` unless the output is the export of a parent.
    export: Option<ExportCheck>,
    terminal_width: Option<usize>,
    /// Entries that were left out but might have matched, had they been readable to the end.
    unsure: Vec<Index>,
    /// Finds the jobs of each entry. This is `None` if the jobs that an entry names are enough.
    attribution: Option<Attribution>,
    reconstruction: Arc<Reconstruction>,
    unattributed: Unattributed,
    is_damaged: bool,
    has_enterprise: bool,
    failed: Option<CommandError>,
}

impl<'p> Pass<'p> {
    fn new(command: &'p LogsCommand, last: Index, out: RowWriter<'p, LogRow>, reporter: &'p Reporter) -> Self {
        command.output.suggest_json(reporter);
        if command.selection.filter.needs_status() {
            reporter.note(STATUS_NOTE);
        }
        let decoder = RowDecoder::new(command.output.redactor(), command.output.style.format == Format::Table);
        Pass {
            command,
            reporter,
            last,
            decoder,
            out,
            held: None,
            waiting: None,
            printed: 0,
            first_printed: None,
            counts: None,
            export: None,
            terminal_width: terminal::width(),
            unsure: Vec::new(),
            attribution: None,
            reconstruction: Arc::default(),
            unattributed: Unattributed::default(),
            is_damaged: false,
            has_enterprise: false,
            failed: None,
        }
    }

    /// Gives the table columns of counts if the filter selects parents. The replay must be at its base.
    fn add_count_columns(&mut self, replay: &Replay, roster: Option<&JobRoster>) -> Result<(), CommandError> {
        let Selection { filter, name, .. } = &self.command.selection;
        if !self.command.can_show_counts() {
            return Ok(());
        }
        let mut parents = match roster.or(name.as_ref().and_then(AskedName::roster)) {
            Some(roster) => roster.parents.clone(),
            None => JobRoster::of(replay)?.parents,
        };
        parents.retain(|parent| selects_parent(filter, parent));
        let (fields, only_parent) = match parents.len() {
            0 => return Ok(()),
            1 => (columns::ONE_PARENT, parents.pop_first()),
            _ => (columns::SEVERAL_PARENTS, None),
        };
        self.out = self.command.output.rows(fields).on_one_line(self.terminal_width);
        self.counts = Some(ParentCounts::new(filter, only_parent));
        if self.terminal_width.is_some() && !self.command.follow {
            self.waiting = Some(WaitingRows::default());
        }
        Ok(())
    }

    /// Prints the notes about the entries that were listed since the last call.
    fn report(&mut self) {
        self.unattributed.report(self.reporter);
        if let Some(counts) = &mut self.counts {
            counts.report(self.reporter);
        }
    }

    fn is_done(&self) -> bool {
        self.failed.is_some() || self.command.selection.limit.is_some_and(|limit| self.printed >= limit)
    }

    /// Lists the entries from `from` to `to` without replaying them.
    fn scan(&mut self, evidence: &Evidence, from: Index, to: Index) -> Result<(), CommandError> {
        self.decoder.learn_before(&*evidence.log, from);
        if from > to || self.is_done() {
            return Ok(());
        }
        let mut progress = self.reporter.progress("reading", from, to);
        evidence.log.scan(from..=to, &mut |scanned| {
            match &scanned {
                Scanned::Entry(record) => {
                    progress.tick(record.index);
                    self.unreplayed_entry(record);
                }
                Scanned::Damaged(damage) => match restore_at(evidence, damage) {
                    Some(index) => self.restore(evidence, index),
                    None => self.damage(damage),
                },
            }
            if self.is_done() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        Ok(())
    }

    fn restore(&mut self, evidence: &Evidence, index: Index) {
        self.reporter.note(format!("snapshot restored at index {index}; no entry is missing there"));
        if let Some(export) = &mut self.export {
            export.add(Omission::Restore(index));
        }
        // A restore has no entry, but the same leader writes the one after it.
        if let Some(counts) = &self.counts
            && let Some((_, term)) = evidence::at_or_after(&*evidence.log, index)
            && self.command.selection.filter.may_match(index, term, EntryType::Snapshot, self.last)
        {
            for counts in counts.after_restore(index) {
                self.write(LogRow::for_restore(index, term).into_context(counts));
            }
        }
    }

    /// Prints a row, or holds it back while the version is on trial.
    fn write(&mut self, row: LogRow) {
        self.first_printed.get_or_insert(row.index);
        if let Some(held) = &mut self.held {
            held.push(row);
        } else if let Err(error) = self.print(row) {
            self.failed = Some(error);
        }
    }

    fn print_held_rows(&mut self) -> Result<(), CommandError> {
        for row in self.held.take().unwrap_or_default() {
            self.print(row)?;
        }
        Ok(())
    }

    /// Prints a row, or lets it wait for the heading of the table.
    fn print(&mut self, row: LogRow) -> Result<(), CommandError> {
        let Some(waiting) = &mut self.waiting else { return Ok(self.out.row(&row)?) };
        waiting.push(row);
        if waiting.is_ready() { self.print_waiting_rows() } else { Ok(()) }
    }

    fn print_waiting_rows(&mut self) -> Result<(), CommandError> {
        let Some(WaitingRows { rows, heading }) = self.waiting.take() else { return Ok(()) };
        if let Some(heading) = heading {
            self.command.output.caption(heading)?;
            pager::open_at_next(counts::MARK);
        }
        Ok(rows.iter().try_for_each(|row| self.out.row(row))?)
    }

    /// Forgets the entries that were listed so far. All their rows must still be held.
    fn start_again(&mut self) {
        self.reporter.begin_again();
        *self = Pass::new(self.command, self.last, self.command.output.rows(columns::ENTRIES), self.reporter);
    }

    fn unreplayed_entry(&mut self, record: &Record<'_>) {
        if let Some(counts) = &mut self.counts {
            counts.begin_unreplayed(record.index);
        }
        let printed_before = self.printed;
        self.entry(record, None, None);
        if let Some(counts) = &mut self.counts {
            counts.end_entry(record, self.printed > printed_before);
        }
        if let Some(export) = &mut self.export
            && let Some(entry) = self.reconstruction.entry(record.index)
        {
            export.reconstructed(entry, self.printed > printed_before);
        }
    }

    /// Prints an entry if the filter lets it through. `replayed` is `None` for an entry without a state, and `salvaged`
    /// is the origin of a carved entry.
    fn entry(&mut self, record: &Record<'_>, replayed: Option<&Replayed<'_>>, salvaged: Option<SalvageMark>) {
        let Selection { filter, types, .. } = &self.command.selection;
        self.decoder.learn_variables(record);
        if self.is_done() || !filter.may_match(record.index, record.term, carried::entry_type(record), self.last) {
            return;
        }
        let reconstruction = self.reconstruction.clone();
        let changes = match replayed {
            Some(entry) => Some(KnownChanges::Replayed(entry)),
            None => reconstruction.entry(record.index).map(KnownChanges::Reconstructed),
        };
        let mut facts = None;
        if filter.needs_body() || self.attribution.is_some() {
            facts = self.matching_facts(record, replayed, changes);
            if facts.is_none() {
                if let Some(counts) = self.counts.as_ref().and_then(ParentCounts::after_reset) {
                    let row = self.decoder.row(record, types, None, changes, None);
                    self.write(row.into_context(counts));
                }
                return;
            }
        }
        let counts = match (&self.counts, &mut facts) {
            (Some(counts), Some(facts)) => counts.for_row(&mut facts.jobs),
            _ => RowCounts::default(),
        };
        let mut row = self.decoder.row(record, types, facts, changes, salvaged);
        row.counts = counts;
        if self.terminal_width.is_some() {
            row.omit_parent();
        }
        self.is_damaged |= row.error.is_some();
        if row.is_enterprise && !self.has_enterprise {
            self.has_enterprise = true;
            self.reporter
                .note(format!("entry {} is from Nomad Enterprise, whose types have only numbers", record.index));
        }
        self.printed += 1;
        self.write(row);
    }

    /// Returns the facts to show for an entry, or `None` if the filter rejects it.
    fn matching_facts<'a>(
        &mut self,
        record: &Record<'a>,
        replayed: Option<&Replayed<'_>>,
        changes: Option<KnownChanges<'_>>,
    ) -> Option<Facts<'a>> {
        let filter = &self.command.selection.filter;
        let AttributedEntry { mut facts, named_jobs, is_complete, error } = match &mut self.attribution {
            Some(attribution) => attribution.attribute(record, replayed),
            None => AttributedEntry::of_carried(record),
        };
        // The counts can prove that an entry moved a child of a parent, although nothing shows which child it was.
        if !is_complete && let Some(entry) = self.reconstruction.entry(record.index) {
            for (parent, _) in entry.parents.iter().filter(|(_, step)| counts::moves_unknown_child(step)) {
                let namespace = Some(parent.namespace.to_string().into());
                facts.jobs.push(JobFact {
                    namespace,
                    parent: Some(parent.id.to_string().into()),
                    ..JobFact::default()
                });
            }
        }
        facts.sender = filter.sender_of_entry(record);
        let is_match = filter.matches(&facts, self.last);
        if error.is_some() && !is_match {
            self.unsure.push(record.index);
        } else if !is_complete && filter.depends_on_other_jobs(&facts, self.last) {
            self.unattributed.add(record.index, is_match);
        }
        if !is_match {
            return None;
        }
        // A job that an entry changes without naming it is shown only if nothing else explains the match.
        if !filter.needs_jobs() || facts.jobs.iter().take(named_jobs).any(|job| filter.asks_for(job)) {
            facts.jobs.truncate(named_jobs);
        }
        // The table labels an entry with its first job.
        if let Some(changes) = changes {
            if self.counts.is_some() {
                changes.lead_with_counted(&mut facts.jobs);
            }
            changes.lead_with_subtracted(&mut facts.jobs);
        }
        facts.jobs.sort_by_key(|job| !filter.asks_for(job));
        Some(facts)
    }

    /// Warns of damage after the log's last entry, if the listing was meant to go that far.
    fn check_end_of_log(&mut self, log: &dyn Log, to: Index) -> Result<(), CommandError> {
        if let Some((first, last)) = log.bounds()
            && last == to
            && self.command.selection.range.is_open(last)
            && !self.is_done()
        {
            for damage in &evidence::damage_outside(log, first)? {
                self.damage(damage);
            }
        }
        Ok(())
    }

    fn damage(&mut self, damage: &Damage) {
        self.is_damaged = true;
        self.reporter.warn(damage.detail.as_str());
        if let Some(export) = &mut self.export {
            export.add(Omission::Damage);
        }
    }

    /// Prints the remaining rows, warns of the entries that were left out, and returns the exit code.
    fn end(mut self) -> Result<Exit, CommandError> {
        if let Some(error) = self.failed.take() {
            return Err(error);
        }
        self.print_waiting_rows()?;
        self.out.finish()?;
        self.report();
        if let Some(warning) = self.export.as_ref().and_then(ExportCheck::warning) {
            // The audit of this export can pass where that of the log fails, so even a quiet run warns.
            self.reporter.warn_always(&warning);
        }
        if let Some(first) = self.unsure.first() {
            self.reporter.warn(format!(
                "{} entries that cannot be decoded are left out, though they might match the filter: index {first}{}; \
                 leave the filter out to see them",
                self.unsure.len(),
                if self.unsure.len() > 1 { " and others" } else { "" },
            ));
        }
        Ok(if self.is_damaged || !self.unsure.is_empty() { Exit::Incomplete } else { Exit::Success })
    }
}
