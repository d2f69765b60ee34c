//! `--live`, which reads a running cluster in place of PATH.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{ArgMatches, Args};
use raftscope::doctor::{DoctorReport, GateVerdict, LiveChecks, QuotedOutput};
use raftscope::evidence::Evidence;
use raftscope::fsm::table::TableName;
use raftscope::query::history::SecretValues;
use raftscope::replay::Replay;
use raftscope::support::shell::quote;

use crate::cli::args::ask;
use crate::cli::args::selection::Selection;
use crate::cli::error::CommandError;
use crate::cli::output::terminal::Reporter;

/// Suggested commands have this option in place of a path.
pub const OPTION: &str = "--live";

/// The options that need `--live`.
pub const NEEDING_CLUSTER: [&str; 4] = ["address", "region", "task-logs", "wait"];

pub const BACKUP_ADVICE: &str = "take a backup with `nomad operator snapshot save backup.snap`, and give it as PATH";

#[derive(Args, Debug, Default)]
pub struct LiveFlag {
    /// Read a running cluster in place of PATH. This sends only GET requests, and takes the address, the token and the
    /// rest from NOMAD_ADDR, NOMAD_TOKEN and the other variables of the `nomad` command.
    #[arg(id = "live", long = "live")]
    pub(super) is_set: bool,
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
        for (option, variable) in [("address", "NOMAD_ADDR"), ("region", "NOMAD_REGION")] {
            if let Ok(Some(value)) = matches.try_get_one::<String>(option)
                && !value.is_empty()
                && std::env::var(variable).as_ref() != Ok(value)
            {
                target.0.insert(variable, value.clone());
            }
        }
        target
    }

    /// Makes all later requests of this process go to this cluster.
    pub fn select(&self) {
        #[cfg(feature = "live")]
        raftscope_client::connect::override_variables(self.0.clone());
    }

    /// Says which variables to export. Without them, a suggested repair would go to another cluster.
    pub fn explain_suggestions(&self, reporter: &Reporter) {
        // An address can have a password.
        let shown = |value: &str| if value.contains('@') { "…".to_owned() } else { quote(value).into_owned() };
        let settings: String = self.0.iter().map(|(name, value)| format!(" {name}={}", shown(value))).collect();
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

/// What a running cluster has answered, apart from its state.
pub struct LiveAnswer {
    #[cfg(feature = "live")]
    cluster: raftscope::live::LiveCluster,
}

/// What was read, and from which address.
#[derive(Clone, Copy)]
pub struct LiveOrigin<'o> {
    place: &'o str,
    other_regions: Option<&'o str>,
    is_of_job: bool,
}

impl LiveOrigin<'_> {
    pub fn note(self, reporter: &Reporter) {
        let regions = self.other_regions.map(|regions| format!("; {regions}")).unwrap_or_default();
        reporter.note(format!("read {}{regions}", self.place));
    }

    /// Returns the sentence for the last line of a diagnosis. Without a job, that line already names the regions.
    pub fn sentence(self) -> String {
        match self.other_regions {
            Some(regions) if self.is_of_job => format!("Read {}; {regions}.", self.place),
            _ => format!("Read {}.", self.place),
        }
    }
}

/// The output of a failed allocation as `doctor` prints it. This type also exists without the feature `live`.
#[derive(serde::Serialize)]
pub struct EarlierFailure {
    pub job: String,
    pub output: Vec<QuotedOutput>,
    pub next: String,
}

/// The options of `doctor --wait`, which is the gate for a deploy.
#[cfg_attr(not(feature = "live"), expect(dead_code, reason = "nothing is read"))]
pub struct GateOptions<'o> {
    pub limit: Duration,
    pub submitted: Option<&'o Path>,
}

#[cfg(not(feature = "live"))]
fn lack_of_feature() -> CommandError {
    CommandError::usage(format!("this raftscope was built without the feature `live`, so it has no {OPTION}"))
}

#[cfg(feature = "live")]
impl LiveAnswer {
    /// Reads the cluster, and narrows the selection to the job or the namespace that was read.
    pub(super) fn read(
        need: &LiveNeed,
        selection: &mut Selection,
        reporter: &Reporter,
    ) -> Result<(Evidence, Self), CommandError> {
        use raftscope::error::Error;
        use raftscope::live::{self, LivePurpose, LiveRequest};

        let purpose = match need {
            LiveNeed::Counts => LivePurpose::Counts,
            LiveNeed::Diagnosis => LivePurpose::Diagnosis,
            LiveNeed::Tables(tables) | LiveNeed::History(tables) => LivePurpose::Tables(tables.clone()),
        };
        let name = selection.name_text();
        let namespace = selection.namespace_to_read();
        // If the name is the ID of a job's allocation or the like, it is enough to read that job.
        let owner = match (name, need) {
            (Some(id), LiveNeed::Diagnosis | LiveNeed::History(_)) => live::job_behind_id(id, namespace),
            _ => Ok(None),
        };
        // If the lookup fails, the usual reading gives an answer or a better error.
        if let Ok(Some(job)) = &owner {
            let job_name = format!("job:{job}");
            let request = LiveRequest { purpose: purpose.clone(), name: Some(&job_name), namespace };
            match live::read(&request, reporter.live_progress(), reporter) {
                Ok((evidence, mut cluster)) if cluster.job.as_ref() == Some(job) => {
                    cluster.asked_id = name.map(str::to_lowercase);
                    let answer = LiveAnswer { cluster };
                    // A problem does not list every allocation that it has affected.
                    if purpose == LivePurpose::Diagnosis {
                        answer.select_job(selection);
                    }
                    return Ok((evidence, answer));
                }
                // If the job has been purged, only the lists of the whole cluster have its rows.
                Ok(_) => {}
                Err(error) => {
                    let error = CommandError::from(error);
                    if !matches!(error.cause, Error::Usage(_) | Error::OutOfEvidence(_)) {
                        return Err(error);
                    }
                }
            }
        }
        let request = LiveRequest { purpose, name, namespace };
        let (evidence, cluster) = live::read(&request, reporter.live_progress(), reporter)?;
        if let (Err(error), None, LivePurpose::Diagnosis) = (owner, &cluster.job, &request.purpose) {
            reporter.warn(format!(
                "the ID could not be looked up, so the answer may lack the problems of its job: {error}"
            ));
        }
        if let (None, None, Some(namespace)) = (name, namespace, &cluster.namespace) {
            selection.narrow_to_namespace(namespace);
        }
        let answer = LiveAnswer { cluster };
        answer.select_job(selection);
        Ok((evidence, answer))
    }

    pub(super) fn wait_for_deploy(
        GateOptions { limit, submitted }: GateOptions<'_>,
        selection: &mut Selection,
        reporter: &Reporter,
    ) -> Result<(Evidence, Self, GateVerdict), CommandError> {
        use raftscope::live::{self, DeployRequest, JudgedDeploy};

        let Some(name) = selection.name_text() else {
            return Err(CommandError::usage(
                "--wait needs the name of a job, as in `raftscope doctor --live --wait 10m prod/pay`",
            ));
        };
        let request = DeployRequest { name, namespace: selection.namespace_to_read(), limit, submitted };
        let JudgedDeploy { verdict, evidence, cluster } = live::wait_for_deploy(&request, reporter)?;
        if cluster.job.is_none() {
            selection.name = None;
        }
        let answer = LiveAnswer { cluster };
        answer.select_job(selection);
        Ok((evidence, answer, verdict))
    }

    /// Replaces the name that was typed with the whole name of the job that was read.
    fn select_job(&self, selection: &mut Selection) {
        if let (Some(name), Some(job)) = (&mut selection.name, &self.cluster.job) {
            name.text = format!("job:{job}");
        }
    }

    pub fn origin(&self) -> Option<LiveOrigin<'_>> {
        let cluster = &self.cluster;
        Some(LiveOrigin {
            place: &cluster.origin,
            other_regions: cluster.other_regions.as_deref(),
            is_of_job: cluster.job.is_some(),
        })
    }

    pub fn checks(&self) -> Option<&Arc<LiveChecks>> {
        Some(&self.cluster.checks)
    }

    pub fn quote_output(
        &self,
        report: &mut DoctorReport,
        replay: &Replay,
        secret_values: SecretValues,
        reporter: &Reporter,
    ) -> Result<Option<EarlierFailure>, CommandError> {
        let earlier = self.cluster.quote_output(report, replay, secret_values, reporter)?;
        Ok(earlier.map(|failure| EarlierFailure { job: failure.job, output: failure.output, next: failure.next }))
    }
}

#[cfg(not(feature = "live"))]
impl LiveAnswer {
    pub(super) fn read(_: &LiveNeed, _: &mut Selection, _: &Reporter) -> Result<(Evidence, Self), CommandError> {
        Err(lack_of_feature())
    }

    pub(super) fn wait_for_deploy(
        _: GateOptions<'_>,
        _: &mut Selection,
        _: &Reporter,
    ) -> Result<(Evidence, Self, GateVerdict), CommandError> {
        Err(lack_of_feature())
    }

    pub fn origin(&self) -> Option<LiveOrigin<'_>> {
        None
    }

    pub fn checks(&self) -> Option<&Arc<LiveChecks>> {
        None
    }

    pub fn quote_output(
        &self,
        _: &mut DoctorReport,
        _: &Replay,
        _: SecretValues,
        _: &Reporter,
    ) -> Result<Option<EarlierFailure>, CommandError> {
        Ok(None)
    }
}

/// Refuses any operand but a single name, because `--live` takes the place of PATH.
pub(super) fn refuse_path(matches: &ArgMatches) -> Result<(), CommandError> {
    let operands = ["operands", "paths"].into_iter().filter_map(|id| matches.try_get_many::<PathBuf>(id).ok()?);
    match operands.flatten().collect::<Vec<_>>().as_slice() {
        [] => Ok(()),
        [name] if !ask::is_spelled_as_path(name) && !is_url(&name.to_string_lossy()) => Ok(()),
        _ => Err(CommandError::usage(format!("{OPTION} takes the place of PATH; give at most a name"))),
    }
}

/// An address without a scheme is recognised by its IP address or by Nomad's usual port.
pub fn is_url(operand: &str) -> bool {
    ["http://", "https://", "unix://"].iter().any(|scheme| operand.starts_with(scheme))
        || operand.parse::<std::net::SocketAddr>().is_ok()
        || operand.ends_with(":4646")
}
