//! Implements `--baseline` and `--write-baseline`. A baseline is a file of known findings, which do not fail an audit.
//!
//! Each *line* of a baseline is the fingerprint of a finding.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftscope::audit::baseline::AcceptedFindings;
use raftscope::audit::fault::Fault;
use raftscope::audit::finding::{Finding, FindingKind, Until};
use raftscope::audit::report::{AuditReport, FailOn};
use raftscope::audit::words::job_name;
use raftscope::cluster::words::first_of;
use raftscope::query::filter::JobFact;
use raftscope::render::card::Card;
use raftscope::support::encoding::decode_text;
use raftscope::types::JobKey;
use serde::{Deserialize, Serialize};

use crate::cli::args::selection::Selection;
use crate::cli::error::CommandError;
use crate::cli::output::terminal::Reporter;

const SCHEMA_VERSION: u32 = 1;

/// A large file that was named by mistake is read only this far.
const MAX_BYTES: u64 = 32 << 20;

/// A note names at most this many lines of a baseline.
const NAMED_LINES: usize = 10;

/// Identifies a finding without its index, which changes when the log is compacted.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Fingerprint {
    kind: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    namespace: Option<Arc<str>>,
    /// The parent job, or the job itself if the finding names no parent.
    #[serde(skip_serializing_if = "Option::is_none")]
    parent: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    counter: Option<String>,
}

impl Fingerprint {
    pub fn of(finding: &Finding) -> Self {
        Fingerprint {
            kind: finding.kind.name().into(),
            namespace: finding.namespace.clone(),
            parent: finding.parent.clone().or_else(|| finding.job.clone()),
            counter: finding.counter.map(Into::into),
        }
    }

    /// A line about a counter accepts that counter whether or not it is negative at the moment.
    fn accepts(&self, finding: &Fingerprint) -> bool {
        let negative = FindingKind::Negative.name();
        let is_same_count =
            self.namespace == finding.namespace && self.parent == finding.parent && self.counter == finding.counter;
        is_same_count && (self.kind == finding.kind || self.kind == negative || finding.kind == negative)
    }

    fn job(&self) -> Option<JobKey> {
        Some(JobKey::new(self.namespace.clone()?, self.parent.clone()?))
    }

    /// Returns a phrase such as `Running of etl (negative)`.
    fn words(&self) -> String {
        match (&self.counter, self.job()) {
            (Some(counter), Some(job)) => format!("{counter} of {} ({})", job_name(&job), self.kind),
            (None, Some(job)) => format!("{} ({})", job_name(&job), self.kind),
            (_, None) => self.kind.clone(),
        }
    }

    /// Returns true if every audit looks for findings of this line's kind, and such a finding can fail under `fail_on`.
    fn can_excuse(&self, fail_on: FailOn) -> bool {
        let Some(&kind) = FindingKind::ALL.iter().find(|kind| kind.name() == self.kind) else { return false };
        let lasting = Finding { until: Some(Until::Never), ..Finding::new(kind, Default::default()) };
        kind != FindingKind::RestartBelowThreshold && (self.counter.is_some() || fail_on.fails(&lasting))
    }

    /// Returns true if the selection cannot have hidden a finding that this line accepts.
    fn is_within(&self, selection: &Selection, fail_on: FailOn) -> bool {
        let filter = &selection.filter;
        let range = selection.range;
        if range.until.is_some() || (range.since.is_some() && !matches!(fail_on, FailOn::Now | FailOn::New)) {
            return false;
        }
        let is_selected = self.job().is_some_and(|job| filter.asks_for(&JobFact::of(&job)));
        filter.is_empty() || (filter.has_only_names() && is_selected && self.counter.is_some())
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Baseline {
    schema_version: u32,
    findings: BTreeSet<Fingerprint>,
}

impl Baseline {
    pub fn read(path: &str) -> Result<Self, String> {
        let hint = "make one with --write-baseline";
        let mut bytes = Vec::new();
        let read = File::open(path).and_then(|file| file.take(MAX_BYTES).read_to_end(&mut bytes));
        read.map_err(|error| format!("{path}: {error}; {hint}"))?;
        let text = decode_text(&bytes).ok_or_else(|| format!("{path} is not a baseline (it is not text); {hint}"))?;
        let baseline: Baseline = serde_json::from_str(&text).map_err(|error| {
            // A message about the data could quote a secret from a file that was named by mistake.
            if error.is_data() {
                format!("{path} is not a baseline (line {}, column {}); {hint}", error.line(), error.column())
            } else {
                format!("{path} is not a baseline (invalid JSON: {error}); correct it, or {hint}")
            }
        })?;
        match baseline.schema_version {
            ..=SCHEMA_VERSION => Ok(baseline),
            other => Err(format!("{path} has schema {other}, but baselines have schema {SCHEMA_VERSION}; {hint}")),
        }
    }

    /// Notes the lines that excuse nothing in a report.
    pub fn note_stale_lines(&self, report: &AuditReport, selection: &Selection, fail_on: FailOn, reporter: &Reporter) {
        if !report.complete || !report.evidence.altered.is_empty() {
            return;
        }
        let faults = report.faults.iter().filter(|fault| fault.wrong_now || fail_on.objects_to_fault(fault));
        let others =
            report.findings.iter().filter(|finding| finding.until == Some(Until::Never) || fail_on.objects_to(finding));
        let needed: BTreeSet<_> = faults.flat_map(|fault| &fault.findings).chain(others).map(Fingerprint::of).collect();
        let unneeded = self.findings.iter().filter(|line| !needed.iter().any(|fingerprint| line.accepts(fingerprint)));
        let stale: Vec<_> =
            unneeded.filter(|line| line.can_excuse(fail_on) && line.is_within(selection, fail_on)).collect();
        if stale.is_empty() {
            return;
        }
        let names = first_of(&stale.iter().map(|line| line.words()).collect::<Vec<_>>(), NAMED_LINES);
        let (noun, verb, pronoun) =
            if stale.len() == 1 { ("entry", "matches", "it") } else { ("entries", "match", "them") };
        reporter.note(format!(
            "{} {noun} of the baseline no longer {verb} an open fault, and would excuse a later one; remove {pronoun}: {names}",
            stale.len()
        ));
    }
}

impl AcceptedFindings for Baseline {
    fn accepts(&self, finding: &Finding) -> bool {
        let fingerprint = Fingerprint::of(finding);
        self.findings.iter().any(|line| line.accepts(&fingerprint))
    }
}

/// Parses `--write-baseline`. Only a baseline is ever replaced, so a slip cannot destroy evidence.
pub fn destination(path: &str) -> Result<PathBuf, String> {
    let file = PathBuf::from(path);
    let is_free = !file.exists() || file.is_file() && Baseline::read(path).is_ok();
    if is_free { Ok(file) } else { Err(format!("{path} exists and is not a baseline; name another file")) }
}

pub fn write(report: &AuditReport, path: &Path, reporter: &Reporter) -> Result<(), CommandError> {
    let findings = report.all_findings().into_iter().map(Fingerprint::of).collect();
    let baseline = Baseline { schema_version: SCHEMA_VERSION, findings };
    save(&baseline, path)
        .map_err(|error| CommandError::usage(format!("--write-baseline {}: {error}", path.display())))?;
    reporter.note(format!("findings written to {}: {}", path.display(), baseline.findings.len()));
    Ok(())
}

/// Replaces the file in one step, so that a failure leaves the old baseline.
fn save(baseline: &Baseline, path: &Path) -> std::io::Result<()> {
    let path = path.canonicalize().or_else(|_| std::path::absolute(path))?;
    let folder = path.parent().unwrap_or(&path);
    // `create_new` gives the usual permissions; a temporary file would be private.
    let mut draft = tempfile::Builder::new().make_in(folder, |draft| File::create_new(draft))?;
    writeln!(draft, "{}", serde_json::to_string_pretty(baseline)?)?;
    draft.persist(&path)?;
    Ok(())
}

/// Returns a paragraph with the jobs that the baseline excuses, and the counts that fail because it lacks them.
pub fn comparison(faults: &[&Fault], fail_on: FailOn) -> Card {
    let mut known: BTreeSet<_> = faults.iter().filter(|fault| fault.known).map(|fault| fault.key()).collect();
    let mut new = BTreeSet::new();
    for fault in faults.iter().filter(|fault| fail_on.fails_by(fault)) {
        known.remove(&fault.key());
        new.extend(fault.findings.iter().filter(|finding| !finding.known).map(Fingerprint::of));
    }
    let mut card = Card::default();
    for (label, names) in [
        ("In the baseline", known.iter().map(job_name).collect::<Vec<_>>()),
        ("New since the baseline", new.iter().map(Fingerprint::words).collect::<Vec<_>>()),
    ] {
        if !names.is_empty() {
            card.sentences(format!("{label}: {}", names.join(", ")));
        }
    }
    card
}
