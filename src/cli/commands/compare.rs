//! The `compare` command checks whether the servers of a cluster hold the same log and would load the same state.

use std::path::PathBuf;

use clap::Args;
use raftscope::cluster::words::{abridged, counted};
use raftscope::query::compare::{
    self, CommitProof, Comparison, ComparisonVerdict, Configuration, Difference, DifferenceKind, Holders,
    ServerSummary, Shared, Standing, Why,
};
use raftscope::render::card::{Card, CardTable};
use raftscope::render::table::Heading;
use raftscope::render::{Cell, Format};
use raftscope::replay::rules::RulesName;
use raftscope::types::Index;

use crate::cli::args::invocation::Invocation;
use crate::cli::args::invocation::OptionId;
use crate::cli::args::paths::{all_different, expand_folder_of_servers};
use crate::cli::args::source::EvidenceSource;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::Output;
use crate::cli::output::terminal::Reporter;

/// The maximum number of differences that the text output describes.
const MAX_DIFFERENCES_SHOWN: usize = 20;

/// Compare the logs and the states of a cluster's servers.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope compare [OPTIONS] PATH PATH...",
    before_help = "Examples:
  # Check that three servers agree.
  raftscope compare s1/raft s2/raft s3/raft
  # Replay their logs as Nomad 2.0.5.
  raftscope compare --rules 2.0.5 s1/raft s2/raft s3/raft
  # Print the first entry of each difference.
  raftscope compare --jq '.differences[].first_index' s1/raft s2/raft",
    after_help = "`compare` exits with 0 if the logs agree wherever they overlap, and with 1 if they differ or belong to \
different clusters. It exits with 3 if they do not overlap, or if a part cannot be read."
)]
pub struct CompareCommand {
    /// Each PATH is the log of one server, and counts as one voter.
    #[arg(value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// Compare the states that this version of Nomad would load, such as 2.0.5. The default is the version in the logs.
    #[arg(long, value_name = "VERSION", default_value = "auto", hide_default_value = true)]
    rules: RulesName,
    /// Continue with a warning when part of the log is missing.
    #[arg(long)]
    allow_incomplete: bool,
    #[command(flatten)]
    output: Output,
}

impl CompareCommand {
    pub fn run(self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        let paths = expand_folder_of_servers(&self.paths)?;
        if paths.len() < 2 {
            return Err(CommandError::usage("compare takes two or more PATHs, one for each server"));
        }
        all_different("compare", &paths)?;
        let source = EvidenceSource::at_paths(invocation, &ReplayFlags::default(), paths, reporter)?;
        invocation.warn_of_unused(&[OptionId::Verbose], "on `compare`, which prints all that it knows", reporter);
        let servers = source.open_servers(reporter)?;
        let mut comparison = compare::compare(&servers)?;
        let rules = self.rules.rules(reporter);
        compare::compare_states(&servers, &mut comparison, rules, &mut self.output.redactor(), reporter)?;
        self.report_limits(&comparison, reporter);
        // A difference wins over a lack of evidence.
        let exit = match comparison.verdict {
            ComparisonVerdict::Differ | ComparisonVerdict::DifferentClusters => Exit::Findings,
            _ if comparison.complete || self.allow_incomplete => Exit::Success,
            _ => Exit::Incomplete,
        };
        match (&self.output.style.jq, self.output.style.format) {
            (None, Format::Table) if reporter.is_quiet() && exit == Exit::Success => {}
            (_, Format::Json) => self.output.document(&comparison)?,
            (None, Format::Table) => self.output.cards(&[card(&comparison)])?,
            _ => self.output.records("kind first_index last_index groups detail", &comparison.differences)?,
        }
        Ok(exit)
    }

    /// Prints notes and warnings about the parts of the logs that could not be compared.
    fn report_limits(&self, comparison: &Comparison, reporter: &Reporter) {
        for server in &comparison.servers {
            let path = &server.path;
            if !server.content_compared {
                reporter.note(format!(
                    "{path}: `nomad operator raft logs` does not print all of an entry; only its term and type are compared"
                ));
            }
            for damage in &server.damage {
                reporter.warn(format!("{path}: {damage}"));
            }
            for hole in server.missing.iter().filter(|missing| missing.why == Why::Hole) {
                let lost = entries(hole.first_index, hole.last_index);
                reporter.warn(format!("{path}: the log is missing {lost}, and no snapshot covers the gap"));
            }
        }
        if let Some(more) = comparison.differences_left_out {
            reporter.note(format!("the list leaves out {}", counted(more, "more difference")));
        }
        if !comparison.complete {
            let alone = comparison.servers.iter().filter(|server| server.shared_entries == 0);
            let alone: Vec<&str> = alone.map(|server| &*server.path).collect();
            let what = if alone.is_empty() {
                "the evidence is incomplete: the parts that cannot be read may differ".to_owned()
            } else {
                format!(
                    "no other log overlaps with that of {}; give logs that have entries in common",
                    alone.join(", ")
                )
            };
            let allowed = if self.allow_incomplete { "" } else { " (--allow-incomplete accepts that)" };
            reporter.warn(format!("{what}{allowed}"));
        }
    }
}

/// Describes the comparison for people: the verdict, the differences, each server, and what is committed.
fn card(comparison: &Comparison) -> Card {
    let mut verdict = Card::new(headline(comparison));
    for difference in comparison.differences.iter().take(MAX_DIFFERENCES_SHOWN) {
        add_difference(&mut verdict, difference, comparison);
    }
    let more = comparison.differences.len().saturating_sub(MAX_DIFFERENCES_SHOWN);
    if more > 0 {
        verdict.sentences(format!("Use --format ndjson to see {}.", counted(more, "more difference")));
    }
    verdict.table(server_table(&comparison.servers));
    verdict.fact("Overlap", comparison.shared.as_ref().map_or("the logs share no entry".to_owned(), overlap));
    if let Some(newest) = &comparison.most_up_to_date {
        let is_everyone = newest.servers.len() == comparison.servers.len();
        let who = if is_everyone { "every server".to_owned() } else { newest.servers.join(", ") };
        verdict.fact("Newest", format!("{who} (term {}, index {})", newest.last_term, newest.last_index));
    }
    if let Some(Configuration { index, voters, majority, .. }) = &comparison.configuration {
        let source = if *index == Index(0) { String::new() } else { format!(" in the configuration of entry {index}") };
        verdict.fact("Voters", format!("{voters}{source}, so a majority needs {majority}"));
    }
    verdict.fact("Proof", commit_line(comparison));
    verdict
}

fn headline(comparison: &Comparison) -> &'static str {
    let has_separation = comparison.differences.iter().any(|difference| is_separation(difference, comparison));
    match comparison.verdict {
        ComparisonVerdict::Same => "The logs are the same where they overlap.",
        ComparisonVerdict::Differ if has_separation => "The servers do not have the same history.",
        ComparisonVerdict::Differ if comparison.logs_agree() => {
            "The logs are the same where they overlap, but the servers would load different states."
        }
        ComparisonVerdict::Differ => "The logs differ.",
        ComparisonVerdict::DifferentClusters => "These are logs of different clusters.",
        ComparisonVerdict::NotComparable => "The logs cannot be compared: they do not overlap.",
    }
}

/// Returns true if the difference is that servers of one cluster began as separate clusters.
fn is_separation(difference: &Difference, comparison: &Comparison) -> bool {
    comparison.verdict == ComparisonVerdict::Differ && difference.kind == DifferenceKind::DifferentClusters
}

fn add_difference(card: &mut Card, difference: &Difference, comparison: &Comparison) {
    card.fact(kind_label(difference.kind), &difference.detail);
    if difference.last_index > difference.first_index && difference.kind == DifferenceKind::Divergence {
        card.fact("Range", entries(difference.first_index, difference.last_index));
    }
    if difference.kind != DifferenceKind::State && !is_separation(difference, comparison) {
        for group in &difference.groups {
            card.fact("Held by", holders_line(group));
        }
    }
}

fn entries(first: Index, last: Index) -> String {
    if first == last { format!("entry {first}") } else { format!("entries {first} to {last}") }
}

fn overlap(shared: &Shared) -> String {
    let verb = |count: u64| if count == 1 { "is" } else { "are" };
    let Shared { first_index, last_index, entries: total, equal, on_all } = *shared;
    if equal == total && on_all == total {
        return format!("{}; {total} {} on every server and equal", entries(first_index, last_index), verb(total));
    }
    format!(
        "{}; {total} {} on at least two servers, {equal} {} equal, and {on_all} {} on every server",
        entries(first_index, last_index),
        verb(total),
        verb(equal),
        verb(on_all)
    )
}

fn kind_label(kind: DifferenceKind) -> &'static str {
    match kind {
        DifferenceKind::Divergence => "Divergence",
        DifferenceKind::Corruption | DifferenceKind::LogMatching => "Conflict",
        DifferenceKind::Bootstrap => "Note",
        DifferenceKind::State => "State",
        DifferenceKind::DifferentClusters => "Clusters",
    }
}

/// Describes one version of an entry, and names the servers that hold it.
fn holders_line(group: &Holders) -> String {
    let who = group.servers.join(", ");
    let mut text = format!("{who}: term {}", group.term);
    if let Some(kind) = &group.log_type {
        text.push_str(&format!(", {kind}"));
    }
    if let Some(bytes) = group.bytes {
        text.push_str(&format!(", {}", counted(bytes, "byte")));
    }
    if let Some(sum) = group.sha256.as_ref().and_then(|sum| sum.get(..12)) {
        text.push_str(&format!(", SHA-256 {sum}…"));
    }
    text.push_str(match group.standing {
        Some(Standing::Proven) => "; this entry was committed",
        Some(Standing::Refuted) => "; this entry was never committed",
        Some(Standing::Unknown) => "; it is unknown whether this entry was committed",
        None => "",
    });
    text
}

fn server_table(servers: &[ServerSummary]) -> CardTable {
    let mut table = CardTable::new([
        Heading::text("Server"),
        Heading::text("Entries"),
        Heading::number("Last term").spare(),
        Heading::number("Snapshot").spare(),
        Heading::text("Lacks"),
    ]);
    for server in servers {
        let range = server.first_index.zip(server.last_index).map(|(first, last)| range_words(first, last));
        table.row(vec![
            Cell::from(&server.path),
            range.unwrap_or("no log".to_owned()).into(),
            server.last_term.map(Cell::from).unwrap_or_default(),
            server.snapshot_index.map(Cell::from).unwrap_or_default(),
            lacking_ranges(server).into(),
        ]);
    }
    table
}

fn range_words(first: Index, last: Index) -> String {
    if first == last { first.to_string() } else { format!("{first} to {last}") }
}

fn lacking_ranges(server: &ServerSummary) -> String {
    let mut ranges = Vec::new();
    for missing in &server.missing {
        let why = match missing.why {
            Why::Compacted => "compacted",
            Why::Behind => "not yet received",
            Why::Snapshot => "covered by a snapshot",
            Why::Hole => "missing",
        };
        ranges.push(format!("{why}: {}", range_words(missing.first_index, missing.last_index)));
    }
    abridged(ranges, |count| format!("{count} more ranges, which --json lists")).join("; ")
}

/// Says how far the log is proven to be committed, and by what.
fn commit_line(comparison: &Comparison) -> String {
    let committed = &comparison.committed;
    let proof = match committed.by {
        Some(CommitProof::Majority) => "A majority",
        Some(CommitProof::Snapshot) => "A snapshot",
        None if committed.proven_to > Index(0) => "A later entry",
        None => {
            let reason = committed.detail.as_ref().map(|detail| format!(": {detail}")).unwrap_or_default();
            return format!("No entry is proven to be committed{reason}.");
        }
    };
    let mut text = format!("{proof} proves that the log is committed up to entry {}.", committed.proven_to);
    if let Some(detail) = &committed.detail {
        text.push_str(&format!(" No entry after that is proven to be committed: {detail}."));
    }
    text
}
