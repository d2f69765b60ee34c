//! `--live`, which reads a running cluster in place of PATH.

use std::cell::RefCell;
use std::ffi::OsString;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{ArgMatches, Args};
use raftscope::audit::report::FailOn;
use raftscope::doctor::{DoctorReport, GateVerdict, LiveChecks};
use raftscope::error::Error;
use raftscope::evidence::{Evidence, EvidenceError};
use raftscope::fsm::table::TableName;
use raftscope::history::SecretValues;
use raftscope::replay::Replay;
use raftscope::shell::quote;

use super::ask::{self, AskedName};
use super::flags::Query;
use super::terminal::Reporter;

/// It stands where a path would in suggested commands.
const OPTION: &str = "--live";

/// The options that need the entries of a log, by their IDs.
const NEEDING_LOG: [&str; 14] = [
    "since",
    "until",
    "last_index",
    "from_index",
    "backup",
    "skip",
    "patch",
    "append",
    "committed_only",
    "salvage",
    "follow",
    "db",
    "prove",
    "min_running",
];

#[derive(Args, Debug, Default)]
#[command(next_help_heading = "Evidence")]
pub struct LiveFlag {
    /// Read a running cluster in place of PATH. This sends only GET requests, and takes the address, the token and the
    /// rest from NOMAD_ADDR, NOMAD_TOKEN and the other variables of the `nomad` command.
    #[arg(id = "live", long = "live")]
    pub is_set: bool,
}

/// What a command needs of a cluster.
pub enum LiveNeed {
    Counts,
    Diagnosis,
    Tables(#[cfg_attr(not(feature = "live"), expect(dead_code, reason = "nothing is read"))] Vec<TableName>),
}

/// What a query keeps of a cluster that has been read for it.
#[derive(Default)]
pub struct LiveAnswer {
    evidence: RefCell<Option<Evidence>>,
    #[cfg(feature = "live")]
    cluster: Option<raftscope::live::LiveCluster>,
}

impl fmt::Debug for LiveAnswer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LiveAnswer")
    }
}

impl LiveAnswer {
    pub fn take_evidence(&self) -> Option<Evidence> {
        self.evidence.take()
    }
}

fn name_among(operands: &[PathBuf], command: &str) -> Result<Option<String>, Error> {
    match operands {
        [] => Ok(None),
        [name] if !ask::is_spelled_as_path(name) && !is_url(name) => {
            Ok(Some(AskedName::new(command, name, None)?.text))
        }
        _ => {
            let advice = "give at most a name, and put the address in NOMAD_ADDR";
            Err(Error::Usage(format!("{OPTION} takes the place of PATH; {advice}")))
        }
    }
}

/// Waits until the deploy of the job in `operands` works or has failed.
#[cfg(feature = "live")]
pub fn wait_for_deploy(
    operands: &[PathBuf],
    namespace: Option<&str>,
    limit: Duration,
    reporter: &Reporter,
) -> Result<GateVerdict, Error> {
    let Some(name) = &name_among(operands, "doctor")? else {
        return Err(Error::Usage(
            "--wait needs the name of a job, as in `raftscope doctor --live --wait 10m prod/pay`".into(),
        ));
    };
    raftscope::live::wait_for_deploy(&raftscope::live::DeployRequest { name, namespace, limit }, reporter)
}

#[cfg(not(feature = "live"))]
pub fn wait_for_deploy(_: &[PathBuf], _: Option<&str>, _: Duration, _: &Reporter) -> Result<GateVerdict, Error> {
    Err(lack_of_feature())
}

#[cfg(not(feature = "live"))]
fn lack_of_feature() -> Error {
    Error::Usage(format!("this raftscope was built without the feature `live`, so it has no {OPTION}"))
}

impl Query {
    /// Reads the cluster, and returns what takes the place of the path. `operands` may have a name, and no path.
    /// `namespace` is the value of `--namespace`.
    pub fn read_cluster(
        &mut self,
        command: &str,
        operands: &[PathBuf],
        namespace: Option<&str>,
        need: LiveNeed,
        reporter: &Reporter,
    ) -> Result<PathBuf, Error> {
        let name = name_among(operands, command)?;
        let takes_any_object = matches!(need, LiveNeed::Diagnosis);
        let name = self.connect(name, namespace, need, reporter)?;
        if let Some(name) = name {
            let namespace = self.rows.filter.one_namespace();
            let name = AskedName::new(command, Path::new(&name), namespace)?;
            self.rows.name = Some(if takes_any_object { name } else { name.of_job(namespace, None) });
        }
        Ok(PathBuf::from(OPTION))
    }
}

#[cfg(feature = "live")]
impl Query {
    /// Returns the name that is to be looked up in the evidence.
    fn connect(
        &mut self,
        name: Option<String>,
        namespace: Option<&str>,
        need: LiveNeed,
        reporter: &Reporter,
    ) -> Result<Option<String>, Error> {
        use raftscope::live::{self, LivePurpose, LiveRequest};

        let purpose = match need {
            LiveNeed::Counts => LivePurpose::Counts,
            LiveNeed::Diagnosis => LivePurpose::Diagnosis,
            LiveNeed::Tables(tables) => LivePurpose::Tables(tables),
        };
        let namespace = namespace.or(self.rows.filter.one_namespace());
        let request = LiveRequest { purpose, name: name.as_deref(), namespace };
        let (evidence, cluster) = live::read(&request, reporter.live_progress(), reporter)?;
        if let (None, None, Some(namespace)) = (&name, namespace, &cluster.namespace) {
            self.rows.filter.require_namespace(namespace);
        }
        let name = cluster.job.as_ref().map(|job| format!("job:{job}")).or(name);
        self.live = LiveAnswer { evidence: Some(evidence).into(), cluster: Some(cluster) };
        Ok(name)
    }
}

#[cfg(feature = "live")]
impl LiveAnswer {
    pub fn checks(&self) -> Option<&Arc<LiveChecks>> {
        self.cluster.as_ref().map(|cluster| &cluster.checks)
    }

    pub fn quote_output(
        &self,
        report: &mut DoctorReport,
        replay: &Replay,
        secret_values: SecretValues,
        reporter: &Reporter,
    ) -> Result<(), Error> {
        self.cluster.iter().try_for_each(|cluster| cluster.quote_output(report, replay, secret_values, reporter))
    }
}

#[cfg(not(feature = "live"))]
impl Query {
    fn connect(
        &mut self,
        _: Option<String>,
        _: Option<&str>,
        _: LiveNeed,
        _: &Reporter,
    ) -> Result<Option<String>, Error> {
        Err(lack_of_feature())
    }
}

#[cfg(not(feature = "live"))]
impl LiveAnswer {
    pub fn checks(&self) -> Option<&Arc<LiveChecks>> {
        None
    }

    pub fn quote_output(&self, _: &mut DoctorReport, _: &Replay, _: SecretValues, _: &Reporter) -> Result<(), Error> {
        Ok(())
    }
}

/// Refuses the options that need a log, for any command.
pub fn check(matches: ArgMatches) -> Result<ArgMatches, clap::Error> {
    let Some((_, options)) = matches.subcommand() else { return Ok(matches) };
    let is_given = |id: &&str| {
        options.ids().any(|known| known == id) && options.value_source(id) == Some(ValueSource::CommandLine)
    };
    if !is_given(&"live") {
        return Ok(matches);
    }
    let is_about_past =
        options.try_get_one::<FailOn>("fail_on").ok().flatten().is_some_and(|when| *when != FailOn::default());
    match NEEDING_LOG.into_iter().find(is_given).or(is_about_past.then_some("fail_on")) {
        Some(id) => {
            let option = id.replace('_', "-");
            let text = format!(
                "--{option} needs a log, and {OPTION} has only the present state; give a server's data directory"
            );
            Err(clap::Error::raw(ErrorKind::ValueValidation, text))
        }
        None => Ok(matches),
    }
}

fn is_url(operand: &Path) -> bool {
    operand
        .to_str()
        .is_some_and(|text| ["http://", "https://", "unix://"].iter().any(|scheme| text.starts_with(scheme)))
}

/// Suggests `--live` to somebody who has no log, and who gave an address or a name, or has set NOMAD_ADDR.
pub fn suggest(error: Error, typed: &[OsString]) -> Error {
    let text = error.to_string();
    let mut urls = typed.iter().filter(|word| is_url(Path::new(word))).filter_map(|word| word.to_str());
    let own_command = typed
        .get(1)
        .and_then(|word| word.to_str())
        .filter(|word| ["doctor", "audit", "state", "report"].contains(word));
    let command = format!("raftscope {} {OPTION}", own_command.unwrap_or("doctor"));
    // The address is not repeated, because it can have a password.
    if urls.any(|url| text.contains(url)) {
        return Error::Usage(format!(
            "PATH cannot be an address; to read a running cluster, set NOMAD_ADDR and run `{command}`"
        ));
    }
    let Error::Room(cause) = &error else { return error };
    let Some(EvidenceError::NotEvidence { path, .. }) = cause.downcast_ref() else { return error };
    if own_command.is_some() && is_lone_name(path, typed) {
        return Error::Usage(format!("{text}; to ask a running cluster about a job, run `{command} {}`", quote(path)));
    }
    if std::env::var_os("NOMAD_ADDR").is_some_and(|address| !address.is_empty()) {
        return Error::Usage(format!("{text}; to read the cluster at NOMAD_ADDR, run `{command}`"));
    }
    error
}

/// Returns true if a path that does not exist can be a job's name, and no other operand comes before it.
fn is_lone_name(path: &str, typed: &[OsString]) -> bool {
    let first_operand = typed.iter().skip(2).find(|word| !word.to_string_lossy().starts_with('-'));
    first_operand.is_some_and(|word| word == path)
        && typed.iter().all(|word| word != "--backup")
        && !Path::new(path).exists()
        && !path.contains('.')
        && !ask::is_spelled_as_path(Path::new(path))
        && !path.ends_with("raft")
}
