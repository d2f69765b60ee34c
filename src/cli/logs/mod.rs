//! The `logs` command prints the decoded entries of the log.
//!
//! This file selects the entries, and `row.rs` turns each one into a row. `follow.rs`, `resolve.rs` and `salvage.rs`
//! implement the options of the same names.

use std::ops::ControlFlow;

use clap::Args;
use raftscope::error::Error;
use raftscope::evidence::{self, Damage, Evidence, Log, Record, Scanned};
use raftscope::filter::carried;
use raftscope::render::{Format, RowWriter};
use raftscope::replay::rules::RulesName;
use raftscope::replay::{self, Purpose, Replay, Replayed, Subscriber};
use raftscope::types::Index;

use super::exit::Exit;
use super::flags::{Output, PathArg, RangeFlags, ReplayFlags, Selection};
use super::terminal::Reporter;

mod follow;
pub mod resolve;
mod row;
pub mod salvage;

use row::{LogRow, RowDecoder, SalvageMark};

/// The entries of the log, decoded.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope logs [OPTIONS] [PATH]",
    before_help = "Examples:
  raftscope logs --filter parent=report --filter type=JobRegister server/raft
  raftscope logs --since 14:05 --until 14:10 --format ndjson server/raft
  raftscope logs --jq '.[] | select(.CommandType == \"JobRegisterRequestType\") | [.Index, .Body.Job.ID]' server/raft"
)]
pub struct LogsCommand {
    #[command(flatten)]
    path: PathArg,
    /// Replay the log to find the jobs of entries that name only an allocation, evaluation or deployment.
    #[arg(long)]
    resolve: bool,
    /// The Nomad version for --resolve, such as 1.0.4.
    #[arg(long, value_name = "VERSION", requires = "resolve")]
    rules: Vec<RulesName>,
    /// Also print entries that the log has dropped and whose bytes are still in the file: older copies, removed and
    /// replaced entries, and those of damaged pages. They come after the log and are marked.
    #[arg(long, conflicts_with = "resolve")]
    salvage: bool,
    /// Keep printing entries as a running server appends them.
    #[arg(long, conflicts_with_all = ["resolve", "salvage"])]
    follow: bool,
    /// Leave out the entries that are not proven to be committed.
    #[arg(long, conflicts_with = "salvage", hide_short_help = true)]
    committed_only: bool,
    #[command(flatten)]
    range: RangeFlags,
    #[command(flatten)]
    rows: Selection,
    #[command(flatten)]
    output: Output,
}

impl LogsCommand {
    pub fn run(self, reporter: &Reporter) -> Result<Exit, Error> {
        let path = self.path.one("logs")?;
        if self.follow {
            return follow::print(self, &path, reporter);
        }
        if self.salvage {
            return salvage::print(&self, &path, reporter);
        }
        let mut out = self.output.rows(row::FIELDS);
        if self.resolve {
            // The listing goes on where the replay cannot; a warning says so.
            let replay = ReplayFlags { rules: self.rules.clone(), allow_incomplete: true, ..self.replay_flags() };
            return match replay.open(&path, self.range.get(), Purpose::History, &self.rows.types, reporter)? {
                Some(replay) => {
                    self.rows.filter.check(&replay.evidence)?;
                    resolved(Pass::new(&self, replay.last(), out, reporter), replay)
                }
                None => out.finish().map(|()| Exit::Success),
            };
        }
        let evidence = replay::open(&path)?;
        self.rows.filter.check(&evidence)?;
        evidence.window.notes.iter().for_each(|n| reporter.note(n.as_str()));
        let evidence = if self.committed_only { committed_part(evidence, reporter)? } else { evidence };
        let log = &*evidence.log;
        let Some((first, last)) = log.bounds() else {
            evidence::check_empty(log, &evidence.window.path)?;
            reporter.note(format!("{}: the log is empty", evidence.window.path));
            return out.finish().map(|()| Exit::Success);
        };
        let Some((from, to)) = self.range.get().resolve(log, first, last, reporter)? else {
            return out.finish().map(|()| Exit::Success);
        };
        let (from, to) = self.rows.filter.index_bounds(from, to);
        let mut pass = Pass::new(&self, last, out, reporter);
        pass.scan(&evidence, from, to)?;
        pass.look_behind(log, to)?;
        pass.end()
    }

    fn replay_flags(&self) -> ReplayFlags {
        ReplayFlags { committed_only: self.committed_only, ..ReplayFlags::default() }
    }
}

fn committed_part(evidence: Evidence, reporter: &Reporter) -> Result<Evidence, Error> {
    let proven = replay::committed::by_snapshots(&evidence);
    let mut source = replay::ReplaySource { evidence, proven, altered: Vec::new() };
    source.leave_out_uncommitted(reporter)?;
    Ok(source.evidence)
}

/// The index of the restore that left this gap. The listing can end inside the skipped indexes.
fn restore_at(evidence: &Evidence, gap: &Damage) -> Option<Index> {
    let (next, _) = evidence::at_or_after(&*evidence.log, gap.last.filter(|_| gap.offset.is_none())?)?;
    evidence.is_restore(&Damage { last: Some(next.prev()), ..gap.clone() }).then(|| next.prev())
}

/// Lists along a replay, and without it before its base and after a hole.
fn resolved(mut pass: Pass<'_>, mut replay: Replay) -> Result<Exit, Error> {
    let reporter = pass.reporter;
    let evidence = replay.evidence.clone();
    let log = &*evidence.log;
    let (mut from, to) = replay.range;
    if let Some((first, _)) = log.bounds().filter(|_| replay.since().is_none()) {
        from = first;
    }
    let base = replay.base.index();
    if from <= base {
        reporter.note(format!("up to index {base} nothing is resolved: the replay starts behind it"));
    }
    let mut listing = Listing { pass: &mut pass, evidence: &evidence, next: from };
    reporter.run(&mut replay, &mut [&mut listing])?;
    let next = listing.next;
    if replay.reached.stopped_by.is_some() {
        let index = replay.reached.index;
        reporter.warn(format!("behind index {index} nothing is resolved: the replay ends at a hole in the log"));
    }
    let to = log.bounds().map_or(Index(0), |(_, last)| last.min(to));
    pass.scan(&evidence, next, to)?;
    pass.look_behind(log, to)?;
    pass.end()
}

struct Listing<'l, 'p> {
    pass: &'l mut Pass<'p>,
    evidence: &'l Evidence,
    /// The first index that is not listed yet.
    next: Index,
}

impl Subscriber for Listing<'_, '_> {
    fn entry(&mut self, entry: Replayed<'_>) {
        let index = entry.record.index;
        if index < self.next {
            return;
        }
        // The replay passes over entries before its base, and between a hole and the next snapshot.
        if let Err(error) = self.pass.scan(self.evidence, self.next, index.prev()) {
            self.pass.failed = Some(error);
        }
        self.pass.entry(entry.record, Some(&entry), None);
        self.next = index.next();
    }

    fn is_done(&self) -> bool {
        self.pass.is_done()
    }
}

struct Pass<'p> {
    command: &'p LogsCommand,
    reporter: &'p Reporter,
    /// The last index of the log, from which `index=~10` counts.
    last: Index,
    decoder: RowDecoder,
    out: RowWriter<'p, LogRow>,
    printed: usize,
    /// Entries that were left out but might have matched, had they been readable to the end.
    unsure: Vec<Index>,
    damaged: bool,
    has_enterprise: bool,
    failed: Option<Error>,
}

impl<'p> Pass<'p> {
    fn new(command: &'p LogsCommand, last: Index, out: RowWriter<'p, LogRow>, reporter: &'p Reporter) -> Self {
        let decoder = RowDecoder::new(command.output.redactor(), command.output.style.format == Format::Table);
        let (unsure, damaged, failed) = (Vec::new(), false, None);
        Pass { command, reporter, last, decoder, out, printed: 0, unsure, damaged, has_enterprise: false, failed }
    }

    fn is_done(&self) -> bool {
        self.failed.is_some() || self.command.rows.limit.is_some_and(|limit| self.printed >= limit)
    }

    fn scan(&mut self, evidence: &Evidence, from: Index, to: Index) -> Result<(), Error> {
        if from > to || self.is_done() {
            return Ok(());
        }
        let mut progress = self.reporter.progress("reading", from, to);
        evidence.log.scan(from..=to, &mut |scanned| {
            match &scanned {
                Scanned::Entry(record) => {
                    progress.tick(record.index);
                    self.entry(record, None, None);
                }
                Scanned::Damaged(damage) => match restore_at(evidence, damage) {
                    Some(index) => {
                        self.reporter.note(format!("snapshot restored at index {index}; no entry is missing there"))
                    }
                    None => self.damage(damage),
                },
            }
            if self.is_done() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        Ok(())
    }

    /// Prints an entry, if the filter lets it through; `replayed` knows what it names, `salvaged` where a
    /// carved one comes from.
    fn entry(&mut self, record: &Record<'_>, replayed: Option<&Replayed<'_>>, salvaged: Option<SalvageMark>) {
        let Selection { filter, types, .. } = &self.command.rows;
        if self.is_done() || !filter.may_match(record.index, record.term, carried::entry_type(record), self.last) {
            return;
        }
        let mut facts = None;
        if filter.needs_body() || replayed.is_some() {
            let (mut found, error) = carried::facts(record);
            if let Some(replayed) = replayed {
                resolve::resolve(&mut found, replayed);
            }
            if !filter.matches(&found, self.last) {
                if error.is_some() {
                    self.unsure.push(record.index);
                }
                return;
            }
            facts = Some(found);
        }
        let row = self.decoder.row(record, types, facts, salvaged);
        self.damaged |= row.error.is_some();
        if row.is_enterprise && !std::mem::replace(&mut self.has_enterprise, true) {
            self.reporter
                .note(format!("entry {} is from Nomad Enterprise, whose types have only numbers", record.index));
        }
        self.printed += 1;
        self.failed = self.out.row(&row).err();
    }

    /// Warns of entries that are lost after the last one, where the listing was to come to it.
    fn look_behind(&mut self, log: &dyn Log, to: Index) -> Result<(), Error> {
        let last = log.bounds().filter(|(_, last)| *last == to && self.command.range.get().is_open(*last));
        if let Some((first, _)) = last.filter(|_| !self.is_done()) {
            evidence::damage_outside(log, first)?.iter().for_each(|damage| self.damage(damage));
        }
        Ok(())
    }

    fn damage(&mut self, damage: &Damage) {
        self.damaged = true;
        self.reporter.warn(damage.detail.as_str());
    }

    /// Writes what is due, warns of what was left out, and decides the exit code.
    fn end(mut self) -> Result<Exit, Error> {
        if let Some(error) = self.failed {
            return Err(error);
        }
        self.out.finish()?;
        if let Some(first) = self.unsure.first() {
            self.reporter.warn(format!(
                "{} entries that cannot be decoded are left out, though they might match the filter: index {first}{}; \
                 leave the filter out to see them",
                self.unsure.len(),
                if self.unsure.len() > 1 { " and others" } else { "" },
            ));
        }
        Ok(if self.damaged || !self.unsure.is_empty() { Exit::Incomplete } else { Exit::Success })
    }
}
