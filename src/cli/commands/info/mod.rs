//! The `info` command describes what a log, a backup or a ledger holds.
//!
//! `contents.rs` prints the tables that `--types` shows for a snapshot. `ledger.rs` describes a ledger, and
//! `partial.rs` a printed state or a debug bundle.

use std::fmt::Display;
use std::ops::ControlFlow;

use clap::Args;
use raftscope::cluster::words::times::{self, TimeStyle};
use raftscope::evidence::configuration::Server;
use raftscope::evidence::salvage::Carver;
use raftscope::evidence::{self, Evidence, Log, Scanned};
use raftscope::query::questions::busiest::{BusyName, BusyTally};
use raftscope::query::questions::contents::SnapshotContents;
use raftscope::query::questions::info::{
    DatedTerm, EvidenceInfo, IndexRun, LargeEntry, LogTally, ReplayReach, SalvageCount, SnapshotCheck, TypeCount,
};
use raftscope::render::card::Card;
use raftscope::render::table::Clip;
use raftscope::render::{Field, Format};
use raftscope::run::input::{NOTHING_TO_CARVE, OVERTAKEN};
use raftscope::types::Index;

use crate::cli::args::flags::TypeNames;
use crate::cli::args::invocation::Invocation;
use crate::cli::args::paths::PathArg;
use crate::cli::args::source::EvidenceSource;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::Output;
use crate::cli::output::terminal::Reporter;

mod contents;
mod ledger;
mod partial;

use partial::PartialInfo;

/// The columns of the one row in CSV.
const LOG_COLUMNS: &str = "path store size first_index last_index entries bytes complete terms gaps damage \
                           undecodable servers writer stable";

static TYPES: &[Field<TypeCount>] = &[
    Field::text("Type", "type").shown(|row| row.label().into()),
    Field::number("Number", "number").spare(),
    Field::number("Entries", "entries"),
    Field::number("Bytes", "bytes"),
    Field::number("Largest", "largest").spare(),
    Field::number("First", "first_index").spare(),
    Field::number("Last", "last_index").spare(),
];

static LARGEST: &[Field<LargeEntry>] = &[
    Field::number("Index", "index"),
    Field::number("Term", "term"),
    Field::text("Entry", "entry"),
    Field::number("Bytes", "bytes"),
];

static BUSIEST: &[Field<BusyName>] = &[
    Field::text("Busiest", "kind"),
    Field::text("Name", "name").clipped(Clip::Middle),
    Field::number("Evaluations", "evaluations").spare(),
    Field::number("Bytes", "bytes"),
    Field::text("Mostly since", "").shown(|row| row.time.map(|at| TimeStyle::Full.of(at)).unwrap_or_default().into()),
    Field::number("Index", "since").spare(),
];

/// Describe what a log, a backup or a ledger holds.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope info [OPTIONS] [PATH]",
    mut_arg("paths", PathArg::with_ledger),
    before_help = "Examples:
  # Show which entries and snapshots a log has.
  raftscope info server/raft
  # Show which jobs and nodes fill the log.
  raftscope info --types server/raft
  # List the log's terms.
  raftscope info --jq '.terms[].term' server/raft"
)]
pub struct InfoCommand {
    #[command(flatten)]
    path: PathArg,
    /// Count the entries by type, list the largest, and name the jobs, nodes and triggers that fill the log. For a
    /// snapshot, list its tables and largest jobs.
    #[arg(long)]
    types: bool,
    /// Also count entries that the log has dropped and whose bytes are still in the file.
    #[arg(long)]
    salvage: bool,
    #[command(flatten)]
    names: TypeNames,
    #[command(flatten)]
    output: Output,
}

impl InfoCommand {
    pub fn run(self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        let source = EvidenceSource::at(invocation, &ReplayFlags::default(), &self.path.one("info")?, reporter)?;
        if let Some(ledger) = source.ledger() {
            return ledger::print(ledger, &self.output, reporter);
        }
        let (evidence, carver) =
            if self.salvage { source.open_to_carve(reporter)? } else { (source.open_unaltered(reporter)?, None) };
        let Evidence { log, window, snapshots } = &evidence;
        let mut busy = BusyTally::default();
        let tally = self.tally_log(&evidence, &mut busy, reporter)?;
        for damage in &tally.damage {
            reporter.warn(damage.detail.as_str());
        }
        for problem in evidence.snapshot_problems() {
            reporter.warn(problem);
        }
        let mut snapshots: Vec<_> = snapshots.iter().map(SnapshotCheck::of).collect();
        snapshots.sort_by_key(|snapshot| snapshot.index);
        let are_all_unusable = !snapshots.is_empty() && snapshots.iter().all(|snapshot| snapshot.problem.is_some());
        let is_lost = log.bounds().is_none() && (carver.is_some() || are_all_unusable);
        let mut info = EvidenceInfo::new(&**log, window, &tally, snapshots, self.types, &self.names.0);
        if self.types {
            info.busiest = Some(busy.busiest());
            let newest = evidence.snapshots.iter().rfind(|snapshot| snapshot.is_usable());
            info.contents = newest.map(SnapshotContents::of).transpose()?;
        }
        if let Some(carver) = &carver {
            info.salvaged = Some(count_carved(carver, &**log, reporter)?);
        } else if self.salvage {
            reporter.note(NOTHING_TO_CARVE);
        }
        self.print(&info, PartialInfo::of(&evidence)?.as_ref())?;
        Ok(if is_lost || tally.is_damaged() { Exit::Incomplete } else { Exit::Success })
    }

    /// Reads the whole log, and counts its entries and its damage. With `--types`, it also fills `busy`.
    fn tally_log(
        &self,
        evidence: &Evidence,
        busy: &mut BusyTally,
        reporter: &Reporter,
    ) -> Result<LogTally, CommandError> {
        let Evidence { log, window, snapshots } = evidence;
        let mut tally = LogTally::default();
        if let Some((first, last)) = log.bounds() {
            if self.types {
                for snapshot in snapshots.iter().filter(|snapshot| snapshot.is_usable()) {
                    busy.learn_allocs(snapshot);
                }
            }
            let mut progress = reporter.progress("reading", first, last);
            log.scan(first..=last, &mut |scanned| {
                match scanned {
                    Scanned::Entry(record) => {
                        progress.tick(record.index);
                        tally.entry(&record, &self.names.0);
                        if self.types {
                            busy.entry(&record);
                        }
                    }
                    Scanned::Damaged(damage) => tally.damage.push(damage),
                }
                ControlFlow::Continue(())
            })?;
            tally.damage.extend(evidence::damage_outside(&**log, first)?);
        } else {
            match evidence::check_empty(&**log, &window.path) {
                Err(error) if !self.salvage => return Err(error.into()),
                Err(error) => reporter.warn(error.to_string()),
                Ok(()) if !snapshots.is_empty() => {}
                Ok(()) => reporter.note(format!("{}: the log is empty", window.path)),
            }
        }
        tally.finish(evidence, &self.names.0)?;
        Ok(tally)
    }

    /// With `--types`, NDJSON and CSV have a row for each type, or for each table of a snapshot without a log.
    fn print(&self, info: &EvidenceInfo<'_>, partial: Option<&PartialInfo>) -> Result<(), CommandError> {
        let output = &self.output;
        let mut document = serde_json::to_value(info).map_err(|error| CommandError::internal(error.to_string()))?;
        if let Some(members) = document.as_object_mut() {
            members.retain(|_, value| !value.is_null());
            if let Some(partial) = partial {
                members.insert("store".into(), partial.source.name().into());
                members.insert("coverage".into(), serde_json::json!(partial));
            }
        }
        match (output.style.format, &info.types) {
            (Format::Json, _) => Ok(output.document(&document)?),
            (Format::Ndjson | Format::Csv, Some(types)) => match &info.contents {
                Some(snapshot) if types.is_empty() => Ok(output.rows(contents::TABLES).write_all(&snapshot.tables)?),
                _ => Ok(output.rows(TYPES).write_all(types)?),
            },
            (Format::Ndjson | Format::Csv, None) => Ok(output.records(LOG_COLUMNS, [&document])?),
            (_, types) => {
                output.cards(&[partial.map_or_else(|| summary(info), |partial| partial.summary(info))])?;
                if let Some(types) = types.as_ref().filter(|types| !types.is_empty()) {
                    output.later_caption(Card::new("The entries by type"))?;
                    output.rows(TYPES).write_all(types)?;
                    output.later_caption(Card::new("The largest entries"))?;
                    output.rows(LARGEST).write_all(info.largest.unwrap_or_default())?;
                    output.later_caption(Card::new("What fills the log"))?;
                    output.rows(BUSIEST).write_all(info.busiest.iter().flatten())?;
                }
                if let Some(snapshot) = &info.contents {
                    contents::print(snapshot, output)?;
                }
                Ok(())
            }
        }
    }
}

fn count_carved(carver: &Carver, log: &dyn Log, reporter: &Reporter) -> Result<SalvageCount, CommandError> {
    let mut count = SalvageCount { page_size: carver.page_size(), ..SalvageCount::default() };
    carver.carve(log, Index(0)..=Index(u64::MAX), &mut |carved| {
        count.add(&carved);
        ControlFlow::Continue(())
    })?;
    if !carver.is_unchanged() {
        reporter.warn(OVERTAKEN);
    }
    Ok(count)
}

/// Says which entries the evidence has, or else which state.
fn headline(info: &EvidenceInfo<'_>) -> String {
    if let Some((first, last)) = info.first_index.zip(info.last_index) {
        let until = info.time.map(|last| format!(", until {}", times::of_entry(last))).unwrap_or_default();
        return entries_words(first, last, info.entries) + &until;
    }
    match info.snapshots.iter().rfind(|snapshot| snapshot.problem.is_none()) {
        Some(snapshot) => format!("No entries, but the state after index {}", snapshot.index),
        None => "No entries".to_owned(),
    }
}

fn entries_words(first: Index, last: Index, count: impl Display) -> String {
    format!("Entries {first} to {last} ({count} in all)")
}

fn summary(report: &EvidenceInfo<'_>) -> Card {
    let mut card = Card::new(headline(report));
    card.fact("Path", report.path);
    let store =
        serde_json::to_value(report.store).ok().and_then(|value| value.as_str().map(str::to_owned)).unwrap_or_default();
    card.fact("Store", store + &report.size.map(|size| format!(", {size} bytes")).unwrap_or_default());
    for span in terms(report) {
        card.fact("Term", span);
    }
    for index in &report.restores {
        let is_whole = report.gaps.iter().all(|gap| gap.last != *index);
        let missing = if is_whole { "; no entry is missing there" } else { ", after a gap" };
        card.fact("Restore", format!("snapshot restored at index {index}{missing}"));
    }
    if let Some(count) = report.enterprise_entries {
        let entries = if count == 1 { "entry" } else { "entries" };
        card.fact("Enterprise", format!("{count} {entries} of Nomad Enterprise, which raftscope cannot replay"));
    }
    for gap in shortened(report.gaps.iter().map(|gap| format!("indexes {} to {} are missing", gap.first, gap.last))) {
        card.fact("Gap", gap);
    }
    for damage in shortened(report.damage.iter().map(|damage| damage.detail.clone())) {
        card.fact("Damage", damage);
    }
    if let Some(first) = report.undecodable_first {
        let count = report.undecodable;
        let list = first.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        let more = if count > first.len() as u64 { ", …" } else { "" };
        card.fact("Undecodable", format!("{count} entries: {list}{more}"));
    }
    for snapshot in &report.snapshots {
        card.fact("Snapshot", snapshot_words(snapshot));
    }
    card.fact("Base", base_words(&report.window));
    card.fact("States", states_words(&report.window));
    if let Some(salvaged) = &report.salvaged {
        card.fact("Carved", carved_words(salvaged));
    }
    match report.servers {
        Some(configuration) => {
            let source = match report.servers_snapshot {
                Some(index) => format!("the snapshot at index {index}"),
                None => format!("entry {}", configuration.index),
            };
            for Server { suffrage, address, id } in &configuration.servers {
                card.fact("Server", format!("{suffrage} {address} ({id}, by {source})"));
            }
        }
        None => card.fact("Servers", "not named by any entry or snapshot"),
    }
    if let Some(chosen) = report.chosen {
        card.fact("Version", format!("Nomad {}", chosen.versions()));
    }
    card.fact("Writer", writer(report));
    if let Some(term) = report.stable.current_term {
        let vote = match (&report.stable.last_vote_candidate, report.stable.last_vote_term) {
            (Some(candidate), Some(term)) => format!(", last vote for {candidate} in term {term}"),
            _ => String::new(),
        };
        card.fact("Stable", format!("current term {term}{vote}"));
    }
    for option in &report.suggested_options {
        card.fact("Try", format!("{option}: bodies of this type have exactly the shape of job restarts"));
    }
    card
}

fn carved_words(salvaged: &SalvageCount) -> String {
    let (Some(first), Some(last)) = (salvaged.first_index, salvaged.last_index) else {
        return "nothing that the log does not hold".to_owned();
    };
    format!(
        "{} entries between index {first} and {last}: {} not in the log, {} of another term than the log's, {} of other content",
        salvaged.entries, salvaged.not_in_log, salvaged.superseded, salvaged.other_content
    )
}

/// Leaves out the middle of a long list.
fn shortened(lines: impl Iterator<Item = String>) -> Vec<String> {
    raftscope::cluster::words::abridged(lines.collect(), omission)
}

fn omission(count: usize) -> String {
    format!("({count} more; all are in --json)")
}

/// Describes each term, or only the first and the last if there are many.
fn terms(report: &EvidenceInfo<'_>) -> Vec<String> {
    const MAX_TERMS_SHOWN: usize = 12;
    let term_words = |term: &DatedTerm| {
        let since = term.time.map(|at| format!(" since {}", times::of_entry(at))).unwrap_or_default();
        format!("{}{since}, entries {} to {}", term.span.term, term.span.first_index, term.span.last_index)
    };
    match &report.terms[..] {
        [first, .., last] if report.terms.len() > MAX_TERMS_SHOWN => {
            vec![term_words(first), omission(report.terms.len() - 2), term_words(last)]
        }
        all => all.iter().map(term_words).collect(),
    }
}

/// Says which releases of Nomad can have written the log.
fn writer(report: &EvidenceInfo<'_>) -> String {
    let Some(writer) = &report.writer else { return "unknown, because no entry shows it".to_owned() };
    let range = match (writer.release.at_least, writer.release.before) {
        (Some(least), Some(before)) => format!("{least} or newer, before {before}"),
        (Some(least), None) => format!("{least} or newer"),
        (None, Some(before)) => format!("before {before}"),
        (None, None) => "of any version".to_owned(),
    };
    // After an upgrade, the range holds only for the leader that wrote the entry.
    let has_upgrade = report.chosen.is_some_and(|chosen| chosen.stretches.len() > 1);
    let scope = match report.terms.iter().rfind(|term| term.span.first_index <= writer.index) {
        Some(term) if has_upgrade => format!(", in term {}", term.span.term),
        _ => String::new(),
    };
    format!("Nomad {range}{scope} (by the keys of entry {})", writer.index)
}

fn snapshot_words(row: &SnapshotCheck) -> String {
    let checksum = match (row.checksum, &row.problem) {
        (_, Some(problem)) => return format!("index {} (term {}), cannot be used: {problem}", row.index, row.term),
        ("none", _) => "without a checksum",
        _ => "checksum fits",
    };
    format!("index {} (term {}), {} bytes, {checksum}: {}", row.index, row.term, row.size, row.path)
}

/// Says where a replay starts.
fn base_words(reach: &ReplayReach) -> String {
    match &reach.base {
        Some(base) if base.kind == "empty" => "before the first entry".to_owned(),
        Some(base) => format!("the snapshot at index {}", base.index),
        None => "none: the log begins above index 1, and no snapshot that can be used leads to it".to_owned(),
    }
}

/// Says after which entries the state is known.
fn states_words(reach: &ReplayReach) -> String {
    let run = |run: &IndexRun| {
        if run.first == run.last { run.first.to_string() } else { format!("{} to {}", run.first, run.last) }
    };
    let states = shortened(reach.states.iter().map(run));
    if states.is_empty() { "none".to_owned() } else { format!("after index {}", states.join(", ")) }
}
