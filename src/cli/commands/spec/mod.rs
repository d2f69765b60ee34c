//! The `spec` command prints a job's specification, ready to be submitted again.
//!
//! `spec/all.rs` implements `--all`, which writes every job into a folder. `spec/tags.rs` finds the version of a job
//! that has a given tag, and `spec/versions.rs` lists the versions that exist.

mod all;
mod tags;
mod versions;

use std::collections::BTreeSet;
use std::path::PathBuf;

use clap::{Args, ValueEnum};
use raftscope::cluster::words::times::TimeStyle;
use raftscope::entry::json_text;
use raftscope::entry::message_type::MessageTypes;
use raftscope::entry::redact::holds_marker;
use raftscope::fsm::state::fold;
use raftscope::fsm::table::TableName;
use raftscope::ledger::LedgerFile;
use raftscope::query::filter::Filter;
use raftscope::query::history::subject::{self, Haystack};
use raftscope::query::questions::spec::{
    FileFlaw, JobSpec, SpecCaveat, SpecKeeper, UnprovenEntries, in_older_snapshot,
};
use raftscope::replay::Replay;
use raftscope::replay::range::{LogMoment, Range};
use raftscope::rows::LogBodies;
use raftscope::run::replaying;
use raftscope::types::JobKey;

use crate::cli::args::ask::NamespaceFlag;
use crate::cli::args::invocation::{Invocation, OptionId};
use crate::cli::args::operands::OperandForm;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::args::source::live::LiveFlag;
use crate::cli::args::source::live_past::PastQuestion;
use crate::cli::args::source::verdict::{self, Verdict};
use crate::cli::args::source::{EvidenceSource, ReplayRequest, SourceRequest, ledger, partial};
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;
use tags::VersionTags;

/// Print a job as it was submitted, even after a purge.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope spec [OPTIONS] JOB [PATH]\n       raftscope spec [OPTIONS] --all -o DIR [PATH]",
    disable_version_flag = true,
    before_help = "Examples:
  # Print the latest version of the job web.
  raftscope spec web server/raft
  # Print it from a running cluster.
  raftscope spec --live web
  # Save it for `nomad job run -json web.json`.
  raftscope spec web --json server/raft > web.json
  # Print an earlier version.
  raftscope spec web --version 1 server/raft
  # Print the job as it was after entry 200.
  raftscope spec web --until 200 server/raft
  # Write every job of a backup to a file.
  raftscope spec --all -o jobs backup.snap
  # Print the job as it was at some time, from a ledger.
  raftscope spec web --until '2026-11-30 15:30' ledger.db",
    after_help = "`spec` prints the submitted file if running it gives the same job again. Otherwise, as for a job that \
was run with -var, it prints JSON for `nomad job run -json` and says why.

The output contains the job's secrets, because the job would not run without them. The submitter's tokens are left out."
)]
pub struct SpecCommand {
    /// JOB is a job's name, as in `web` or `shop/web`. PATH is a server's data directory, a copy of its log, a log in JSON, a backup, or
    /// a ledger that was written with --keep-specs. It defaults to the current directory.
    #[arg(value_name = "JOB PATH")]
    operands: Vec<PathBuf>,
    /// Write every job that people submitted, and print the commands that run them on an empty cluster.
    #[arg(long, requires = "output", conflicts_with = "version")]
    all: bool,
    /// Write the files of --all to this folder. No file in it is overwritten.
    #[arg(short = 'o', long, value_name = "DIR", requires = "all")]
    output: Option<PathBuf>,
    #[command(flatten)]
    namespace: NamespaceFlag,
    #[arg(skip)]
    selection: Selection,
    /// Print the job as it was at this moment, such as 15:30, 10m or 1609.
    #[arg(long, value_name = "MOMENT", allow_hyphen_values = true)]
    until: Option<LogMoment>,
    /// Print the version of the job that has this number or tag.
    #[arg(id = "version", long = "version", value_name = "N|TAG")]
    number_or_tag: Option<String>,
    #[arg(skip)]
    version: Option<u64>,
    /// Print the stored file even if running it would not give this job.
    #[arg(long)]
    hcl: bool,
    /// Print JSON for `nomad job run -json`, even if the stored file would do.
    #[arg(long, conflicts_with = "hcl")]
    json: bool,
    /// This is another way to write --hcl or --json.
    #[arg(long, value_name = "FORMAT", conflicts_with_all = ["hcl", "json"])]
    format: Option<SpecFormat>,
    #[command(flatten)]
    live: LiveFlag,
    #[command(flatten)]
    replay: ReplayFlags,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum SpecFormat {
    Hcl,
    Json,
}

impl SpecCommand {
    pub fn run(mut self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        let range = Range { since: None, until: self.until };
        self.selection = Selection::for_history(Filter::default(), range, &MessageTypes::new());
        self.selection.add_namespace(&self.namespace);
        if self.all {
            self.check_all()?;
        }
        let form = if self.all { OperandForm::Path } else { OperandForm::RequiredJob };
        let need = PastQuestion::Specification.need();
        let request = SourceRequest::new(invocation, &self.replay, &self.operands, form);
        let source = request.or_cluster(&self.live, need).resolve(&mut self.selection, reporter)?;
        let verdict = self.answer(&source, reporter)?;
        Ok(source.exit(verdict))
    }

    /// Prints the answer, and returns its verdict.
    fn answer(&mut self, source: &EvidenceSource, reporter: &Reporter) -> Result<Verdict, CommandError> {
        if self.all
            && let Some(folder) = &self.output
        {
            return self.write_all(folder, source, reporter);
        }
        source.invocation().warn_of_unused(&[OptionId::Output], "without --all", reporter);
        self.version = self.number_or_tag.as_ref().and_then(|text| text.parse().ok());
        let tag = if self.version.is_none() { self.number_or_tag.clone() } else { None };
        let name = self.selection.name_text().unwrap_or_default().to_owned();
        if let Some(ledger) = source.ledger() {
            if tag.is_some() {
                let text = "--version: a ledger needs the number; `raftscope history` shows which version was tagged";
                return Err(CommandError::usage(text));
            }
            return self.of_ledger(&name, ledger, source, reporter);
        }
        let replay = source.start_replay(&self.selection, ReplayRequest::WHOLE_LOG, reporter)?;
        let replay = replay.ok_or_else(|| CommandError::out_of_evidence("the log is empty"))?;
        self.of_replay(&name, tag, replay, source, reporter)
    }

    fn of_replay(
        &mut self,
        name: &str,
        tag: Option<String>,
        mut replay: Replay,
        source: &EvidenceSource,
        reporter: &Reporter,
    ) -> Result<Verdict, CommandError> {
        // The replay runs at least to its base, even if --until is earlier. The base and the entries up to it show more
        // about an earlier version, such as its number.
        let (_, end) = &mut replay.range;
        let mut until = None;
        if *end < replay.base.index() {
            until = Some(*end);
            *end = replay.base.index();
        }
        let key = subject::find_job(name, self.selection.namespace(), Haystack::Log(&replay))?;
        if source.is_cluster() {
            require_specification(&key, &replay)?;
        }
        let mut keeper = SpecKeeper::new(key.clone());
        let unproven = UnprovenEntries::of(&key, &replay);
        let mut tags = VersionTags::new(key.clone());
        replaying::run(&mut replay, &mut [&mut keeper, &mut tags], reporter)?;
        if let Some(tag) = tag {
            self.version = Some(tags.version(&tag)?);
        }
        let mut found = keeper.search(self.version, until, &LogBodies::of(&replay.evidence))?;
        if found.is_none() {
            found = in_older_snapshot(&key, self.version, &replay)?;
        }
        let mut other_versions = BTreeSet::new();
        if found.is_none() {
            partial::require_tables(replay.state(), &[TableName::JobVersions], "spec")?;
            other_versions = keeper.versions(until, &replay)?;
        }
        let is_current = replay.state().coverage().is_none_or(|coverage| coverage.stale.is_none());
        let evidence_verdict = verdict::with_checked_tables(replay, is_current, reporter);
        let found = found.ok_or_else(|| self.not_found(&key, &other_versions))?;
        let version = found.version.is_some().then_some(found.spec.version);
        self.print(&key, &found.spec, version, source, reporter)?;
        for caveat in &found.caveats {
            report_caveat(&key, *caveat, reporter);
        }
        let unproven = unproven.behind(&found);
        if let Some(at) = unproven {
            reporter.warn(format!(
                "entry {at} is unproven: the cluster may not have committed this change of {key}; --committed-only \
                 leaves it out"
            ));
        }
        let has_doubt = found
            .caveats
            .iter()
            .any(|caveat| matches!(caveat, SpecCaveat::BeforeGap(_) | SpecCaveat::PreservedUnknown));
        Ok(if unproven.is_some() || has_doubt { Verdict::Inconclusive } else { evidence_verdict })
    }

    fn of_ledger(
        &self,
        name: &str,
        ledger: &LedgerFile,
        source: &EvidenceSource,
        reporter: &Reporter,
    ) -> Result<Verdict, CommandError> {
        if let Some(warning) = ledger.unrecorded_specs()? {
            reporter.warn(warning);
        }
        let range = ledger::committed(ledger, self.selection.range, &self.replay, reporter)?;
        let mut span = ledger.event_span(&range, reporter)?;
        let missing = |error| ledger::unless_in_gap(error, &span, &self.replay, reporter);
        let key = ledger.find_job(name, self.selection.namespace()).map_err(|error| missing(error.into()))?;
        let (_, mut until) = span.entries.unwrap_or_default();
        // With --committed-only, step back until the specification comes from a committed entry.
        let (spec, unproven) = loop {
            let Some(spec) = ledger.spec(&key, self.version, until)? else {
                return Err(missing(self.not_found(&key, &ledger.spec_versions(&key, until)?)));
            };
            match ledger.unproven_spec(&key, &spec, until)? {
                Some(at) if self.replay.committed_only => until = at.prev(),
                unproven => break (spec, unproven),
            }
        };
        // A ledger gives `u64::MAX` for a version whose number is unknown.
        let version = if spec.version == u64::MAX { None } else { Some(spec.version) };
        self.print(&key, &spec, version, source, reporter)?;
        let doubts = ledger.spec_doubts(&key, &span)?;
        span.gaps = doubts.gaps;
        let evidence_verdict = ledger::judge(&span, reporter);
        if let Some(at) = unproven {
            reporter.warn(format!("entry {at} is unproven: the cluster may not have committed it"));
            return Ok(Verdict::Inconclusive);
        }
        if self.version.is_none()
            && let Some(at) = doubts.unkept
        {
            reporter.warn(format!("entry {at} changed {key} again, and no run with --keep-specs saved that version"));
            return Ok(Verdict::Inconclusive);
        }
        Ok(evidence_verdict)
    }

    fn not_found(&self, key: &JobKey, other_versions: &BTreeSet<u64>) -> CommandError {
        let what = self.version.map_or("specification".to_owned(), |n| format!("version {n}"));
        let when = self.until.map(|until| format!(" as of {until}")).unwrap_or_default();
        let error = CommandError::usage(format!("there is no {what} of job {key} here{when}"));
        match versions::hint(other_versions) {
            Some(hint) if self.version.is_some() => error.with_hint(hint),
            _ => error,
        }
    }

    fn print(
        &self,
        key: &JobKey,
        spec: &JobSpec,
        version: Option<u64>,
        source: &EvidenceSource,
        reporter: &Reporter,
    ) -> Result<(), CommandError> {
        let text = self.text(spec, version, source, reporter)?;
        crate::cli::print_paged(&text)?;
        if holds_marker(&String::from_utf8_lossy(&text)) {
            reporter.warn(
                "the evidence was printed with hidden values, such as [Env#1]; replace them before you run the job",
            );
        }
        if let Some((at, time)) = spec.purged {
            let time = time.map(|time| format!("at {} ", TimeStyle::Full.of(time.time))).unwrap_or_default();
            let last = if self.version.is_none() { "; this is its last specification" } else { "" };
            reporter.note(format!("{key} was removed {time}by entry {at}{last}"));
        }
        if spec.has_secrets {
            reporter
                .note("arguments, environment variables and the like are shown as they are, with any secrets in them");
        }
        Ok(())
    }

    /// Returns the submitted file if it gives this job again or was asked for, and otherwise JSON.
    fn text(
        &self,
        spec: &JobSpec,
        version: Option<u64>,
        source: &EvidenceSource,
        reporter: &Reporter,
    ) -> Result<Vec<u8>, CommandError> {
        if self.json || self.format == Some(SpecFormat::Json) {
            return Ok(json(spec, reporter));
        }
        let wants_file = self.hcl || self.format == Some(SpecFormat::Hcl);
        let version = version.map_or("this version".to_owned(), |n| format!("version {n}"));
        let doubt = spec.check_file().err().map(|flaw| match flaw {
            FileFlaw::Missing if source.is_cluster() => format!("the cluster gave no file for {version}"),
            FileFlaw::Missing => format!("the log has no file for {version}"),
            FileFlaw::Outdated => format!("{version} was changed after its file was submitted"),
            flaw => format!("the file of {version} {flaw}"),
        });
        match (&spec.file, doubt) {
            (Some(file), None) => {
                if file.format != "hcl2" {
                    reporter.note(format!("run it with `nomad job run -{}`", file.format));
                }
                if let Some(region) = spec.unstated_region() {
                    reporter.note(format!("the file names no region; run it in {region}, or use --json"));
                }
                Ok(file.source.clone().into())
            }
            (Some(file), Some(doubt)) if wants_file => {
                reporter.warn(doubt);
                Ok(file.source.clone().into())
            }
            (None, Some(doubt)) if wants_file => Err(CommandError::usage(format!("{doubt}; use --json instead"))),
            (file, doubt) => {
                let hint = if file.is_some() { "; --hcl prints it" } else { "" };
                reporter.note(format!("{}{hint}; this is JSON for `nomad job run -json`", doubt.unwrap_or_default()));
                Ok(json(spec, reporter))
            }
        }
    }
}

/// Fails if a cluster has shown the job only in its list of jobs, which would pass for a specification without groups.
fn require_specification(job: &JobKey, replay: &Replay) -> Result<(), CommandError> {
    let state = replay.state();
    if !state.versions(&fold(job)).is_empty() {
        return Ok(());
    }
    let right = state.coverage().and_then(|coverage| coverage.of(TableName::JobVersions).missing_right.as_ref());
    let advice = right.map(|right| format!("; the token needs the right \"{right}\"")).unwrap_or_default();
    Err(CommandError::out_of_evidence(format!("the specification of {job} could not be read{advice}")))
}

fn json(spec: &JobSpec, reporter: &Reporter) -> Vec<u8> {
    if spec.was_child {
        reporter.note("it was a child; submitted again, it becomes a job of its own");
    }
    let mut text = Vec::new();
    json_text::indent(&spec.json, &mut text, 0);
    text.push(b'\n');
    text
}

fn report_caveat(key: &JobKey, caveat: SpecCaveat, reporter: &Reporter) {
    match caveat {
        SpecCaveat::RemovedByRestore(at) => {
            reporter.note(format!("{key} was removed by the snapshot restore at index {at}"));
        }
        SpecCaveat::GoneBy(at) => reporter.note(format!("{key} no longer existed after index {at}")),
        SpecCaveat::FromPlan(at) => reporter
            .note(format!("{key} was registered before the log begins; this is the copy in the plan at entry {at}")),
        SpecCaveat::BeforeGap(at) => {
            reporter.warn(format!("{key} may have changed since: the log has a gap or a restore at index {at}"));
        }
        SpecCaveat::PreservedUnknown => reporter
            .warn("counts or resources may be wrong: they were preserved from a version that is not in the evidence"),
    }
}
