//! `--baseline` and `--write-baseline`: a file of known findings, which do not fail an audit.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufReader, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftscope::audit::fault::Fault;
use raftscope::audit::finding::Finding;
use raftscope::audit::report::AuditReport;
use raftscope::audit::words::job_name;
use raftscope::error::Error;
use raftscope::render::text::visible;
use serde::{Deserialize, Serialize};

use crate::cli::output::terminal::Reporter;

const SCHEMA_VERSION: u32 = 1;

/// Identifies a finding without its index, which changes when the log is compacted.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Fingerprint {
    kind: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    namespace: Option<Arc<str>>,
    /// The job, if the finding names no parent.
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
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Baseline {
    schema_version: u32,
    findings: BTreeSet<Fingerprint>,
}

impl Baseline {
    pub fn read(path: &str) -> Result<Self, String> {
        let hint = "make one with --write-baseline";
        let file = File::open(path).map_err(|error| format!("{path}: {error}; {hint}"))?;
        // The parser's message could quote a secret from a file that was named by mistake.
        let baseline: Baseline = serde_json::from_reader(BufReader::new(file)).map_err(|error| {
            format!("{path} is not a baseline (line {}, column {}); {hint}", error.line(), error.column())
        })?;
        match baseline.schema_version {
            ..=SCHEMA_VERSION => Ok(baseline),
            other => Err(format!("{path} has schema {other}, but baselines have schema {SCHEMA_VERSION}; {hint}")),
        }
    }

    pub fn knows(&self, finding: &Finding) -> bool {
        self.findings.contains(&Fingerprint::of(finding))
    }
}

/// Parses `--write-baseline`. Only a baseline is ever replaced, so a slip cannot destroy evidence.
pub fn destination(path: &str) -> Result<PathBuf, String> {
    let file = PathBuf::from(path);
    let is_free = !file.exists() || file.is_file() && Baseline::read(path).is_ok();
    if is_free { Ok(file) } else { Err(format!("{path} exists and is not a baseline; name another file")) }
}

pub fn write(report: &AuditReport, path: &Path, reporter: &Reporter) -> Result<(), Error> {
    let findings = report.all_findings().into_iter().map(Fingerprint::of).collect();
    let baseline = Baseline { schema_version: SCHEMA_VERSION, findings };
    let save = || -> std::io::Result<()> {
        let path = path.canonicalize().or_else(|_| std::path::absolute(path))?;
        let folder = path.parent().unwrap_or(&path);
        // `create_new` gives the usual permissions; a temporary file would be private.
        let mut draft = tempfile::Builder::new().make_in(folder, |draft| File::create_new(draft))?;
        writeln!(draft, "{}", serde_json::to_string_pretty(&baseline)?)?;
        draft.persist(&path)?;
        Ok(())
    };
    save().map_err(|error| Error::Usage(format!("--write-baseline {}: {error}", path.display())))?;
    reporter.note(format!("findings written to {}: {}", path.display(), baseline.findings.len()));
    Ok(())
}

/// A paragraph that names the jobs of the known faults; empty if there are none.
pub fn known_jobs<'f>(faults: impl IntoIterator<Item = &'f Fault>) -> String {
    let jobs: BTreeSet<_> = faults.into_iter().filter(|fault| fault.known).map(Fault::key).collect();
    let names: Vec<String> = jobs.iter().map(job_name).collect();
    if names.is_empty() { String::new() } else { format!("In the baseline: {}\n\n", visible(&names.join(", "))) }
}
