//! `--live`, which reads a running cluster in place of PATH.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{ArgMatches, Args};
use raftscope::audit::report::FailOn;
use raftscope::doctor::{DoctorReport, GateVerdict, LiveChecks};
use raftscope::error::Error;
use raftscope::evidence::Evidence;
use raftscope::fsm::table::TableName;
use raftscope::history::SecretValues;
use raftscope::replay::Replay;
use raftscope::shell::quote;

use crate::cli::args::ask::{self, AskedName};
use crate::cli::args::flags::Query;
use crate::cli::output::terminal::Reporter;

/// It stands where a path would in suggested commands.
pub const OPTION: &str = "--live";

/// The options that need the entries of a log, by their IDs.
pub const NEEDING_LOG: [&str; 14] = [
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

/// The options that need `--live`.
pub const NEEDING_CLUSTER: [&str; 4] = ["address", "region", "task-logs", "wait"];

pub const BACKUP_ADVICE: &str = "take a backup with `nomad operator snapshot save backup.snap`, and give it as PATH";

#[derive(Args, Debug, Default)]
#[command(next_help_heading = "Evidence")]
pub struct LiveFlag {
    /// Read a running cluster in place of PATH. This sends only GET requests, and takes the address, the token and the
    /// rest from NOMAD_ADDR, NOMAD_TOKEN and the other variables of the `nomad` command.
    #[arg(id = "live", long = "live")]
    pub is_set: bool,
    /// With --live, read the cluster at this address in place of NOMAD_ADDR.
    #[arg(id = "address", long = "address", value_name = "URL", requires = "live")]
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    _address: Option<String>,
    /// With --live, read this region in place of NOMAD_REGION.
    #[arg(id = "region", long = "region", value_name = "NAME", requires = "live")]
    _region: Option<String>,
}

/// The variables of the `nomad` command that `--address` and `--region` give another value.
#[derive(Default)]
pub struct ClusterTarget(BTreeMap<&'static str, String>);

impl ClusterTarget {
    pub fn of(matches: &ArgMatches) -> Self {
        let mut target = ClusterTarget::default();
        let Some((_, options)) = matches.subcommand() else { return target };
        for (option, variable) in [("address", "NOMAD_ADDR"), ("region", "NOMAD_REGION")] {
            if let Ok(Some(value)) = options.try_get_one::<String>(option)
                && !value.is_empty()
                && std::env::var(variable).as_ref() != Ok(value)
            {
                target.0.insert(variable, value.clone());
            }
        }
        target
    }

    pub fn select(&self) {
        #[cfg(feature = "live")]
        raftscope_client::connect::override_variables(self.0.clone());
    }

    /// Without these variables, a suggested repair would go to another cluster.
    pub fn explain_suggestions(&self, reporter: &Reporter) {
        // An address can have a password.
        let shown = |value: &str| if value.contains('@') { "…".to_owned() } else { quote(value).into_owned() };
        let settings = String::from_iter(self.0.iter().map(|(name, value)| format!(" {name}={}", shown(value))));
        if !settings.is_empty() {
            reporter.note(format!("a suggested command reaches this cluster only after `export{settings}`"));
        }
    }
}

/// What a command needs of a cluster.
pub enum LiveNeed {
    Counts,
    Diagnosis,
    /// The tables for the history of one object. An ID narrows them to the rows of its job.
    History(#[cfg_attr(not(feature = "live"), expect(dead_code, reason = "nothing is read"))] Vec<TableName>),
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
    // `check` has refused any other operands.
    operands.first().map(|name| Ok(AskedName::new(command, name, None)?.text)).transpose()
}

/// The options of the gate.
#[cfg_attr(not(feature = "live"), expect(dead_code, reason = "nothing is read"))]
pub struct GateOptions<'o> {
    pub limit: Duration,
    pub submitted: Option<&'o Path>,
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
    /// Waits until the deploy of the job in `operands` works or has failed, and keeps the reading that showed it.
    pub fn wait_for_deploy(
        &mut self,
        operands: &[PathBuf],
        namespace: Option<&str>,
        GateOptions { limit, submitted }: GateOptions<'_>,
        reporter: &Reporter,
    ) -> Result<GateVerdict, Error> {
        use raftscope::live::{self, DeployRequest, JudgedDeploy};

        let Some(name) = &name_among(operands, "doctor")? else {
            return Err(Error::Usage(
                "--wait needs the name of a job, as in `raftscope doctor --live --wait 10m prod/pay`".into(),
            ));
        };
        let filtered = self.rows.filter.one_namespace();
        let request = DeployRequest { name, namespace: namespace.or(filtered), limit, submitted };
        let JudgedDeploy { verdict, evidence, cluster } = live::wait_for_deploy(&request, reporter)?;
        if let Some(job) = &cluster.job {
            self.rows.name = Some(AskedName::new("doctor", Path::new(&format!("job:{job}")), filtered)?);
        }
        self.live = LiveAnswer { evidence: Some(evidence).into(), cluster: Some(cluster) };
        Ok(verdict)
    }

    /// Returns the name that is to be looked up in the evidence.
    fn connect(
        &mut self,
        name: Option<String>,
        namespace: Option<&str>,
        need: LiveNeed,
        reporter: &Reporter,
    ) -> Result<Option<String>, Error> {
        use raftscope::live::{self, LivePurpose, LiveRequest};

        let takes_id = matches!(need, LiveNeed::Diagnosis | LiveNeed::History(_));
        let purpose = match need {
            LiveNeed::Counts => LivePurpose::Counts,
            LiveNeed::Diagnosis => LivePurpose::Diagnosis,
            LiveNeed::Tables(tables) | LiveNeed::History(tables) => LivePurpose::Tables(tables),
        };
        let namespace = namespace.or(self.rows.filter.one_namespace());
        let owner = name.as_ref().filter(|_| takes_id).map_or(Ok(None), |id| live::job_behind_id(id, namespace));
        // If the lookup fails, the usual reading gives an answer or a better error.
        if let Ok(Some(job)) = &owner {
            let job_name = format!("job:{job}");
            let request = LiveRequest { purpose: purpose.clone(), name: Some(&job_name), namespace };
            match live::read(&request, reporter.live_progress(), reporter) {
                Ok((evidence, cluster)) if cluster.job.as_ref() == Some(job) => {
                    self.live = LiveAnswer { evidence: Some(evidence).into(), cluster: Some(cluster) };
                    // A problem does not list every allocation that it has affected.
                    return Ok(if purpose == LivePurpose::Diagnosis { Some(job_name) } else { name });
                }
                Err(error) if !is_unknown_name(&error) => return Err(error),
                // If the job has been purged, only the lists of the whole cluster have its rows.
                _ => {}
            }
        }
        let request = LiveRequest { purpose, name: name.as_deref(), namespace };
        let (evidence, cluster) = live::read(&request, reporter.live_progress(), reporter)?;
        if let (Err(error), None, LivePurpose::Diagnosis) = (owner, &cluster.job, &request.purpose) {
            reporter.warn(format!(
                "the ID could not be looked up, so the answer may lack the problems of its job: {error}"
            ));
        }
        if let (None, None, Some(namespace)) = (&name, namespace, &cluster.namespace) {
            self.rows.filter.require_namespace(namespace);
        }
        let name = cluster.job.as_ref().map(|job| format!("job:{job}")).or(name);
        self.live = LiveAnswer { evidence: Some(evidence).into(), cluster: Some(cluster) };
        Ok(name)
    }
}

#[cfg(feature = "live")]
fn is_unknown_name(error: &Error) -> bool {
    match error {
        Error::Room(cause) => cause.is::<raftscope::history::subject::MisspeltName>(),
        _ => matches!(error, Error::Usage(_) | Error::OutOfEvidence(_)),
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
    pub fn wait_for_deploy(
        &mut self,
        _: &[PathBuf],
        _: Option<&str>,
        _: GateOptions<'_>,
        _: &Reporter,
    ) -> Result<GateVerdict, Error> {
        Err(lack_of_feature())
    }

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

/// Refuses a PATH and the options that need a log, for any command.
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
    let refusal = |text| Err(clap::Error::raw(ErrorKind::ValueValidation, text));
    if let Some(id) = NEEDING_LOG.into_iter().find(is_given).or(is_about_past.then_some("fail_on")) {
        return refusal(format!("{}; give a server's data directory", lack_of_log(&id.replace('_', "-"))));
    }
    let operands = ["operands", "paths"].into_iter().filter_map(|id| options.try_get_many::<PathBuf>(id).ok()?);
    match Vec::from_iter(operands.flatten()).as_slice() {
        [] => Ok(matches),
        [name] if !ask::is_spelled_as_path(name) && !is_url(&name.to_string_lossy()) => Ok(matches),
        _ => refusal(format!("{OPTION} takes the place of PATH; give at most a name")),
    }
}

pub fn lack_of_log(option: &str) -> String {
    format!("--{option} needs a log, and {OPTION} has only the present state")
}

/// An address without a scheme is recognised by its IP address or by Nomad's usual port.
pub fn is_url(operand: &str) -> bool {
    ["http://", "https://", "unix://"].iter().any(|scheme| operand.starts_with(scheme))
        || operand.parse::<std::net::SocketAddr>().is_ok()
        || operand.ends_with(":4646")
}
