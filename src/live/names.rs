//! Resolves the name that the user typed from Nomad's lists, before any details are read.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde_json::{Map, Value};

use super::ReadPlan;
use super::api::{ApiPath, ListedRow, NomadApi};
use super::failure::{LiveError, RequestFailure, none_if};
use super::lists::ListedJob;
use super::rights::NamespaceRight;
use super::traffic::together;
use crate::cluster::acts::object::ObjectKind;
use crate::cluster::acts::{Subject, Target, TargetKind};
use crate::cluster::coverage::of_unknown_name;
use crate::error::Error;
use crate::evidence::answers::AnsweredState;
use crate::evidence::coverage::{CoveredRows, TableCoverage};
use crate::fsm::table::TableName;
use crate::query::history::search::Search;
use crate::query::history::subject::MisspeltName;
use crate::types::{JobKey, suggest};

/// A name as it was typed: `web`, `shop/web`, `web@shop` or `job:web`.
#[derive(Clone, Copy)]
pub(super) struct TypedName<'n> {
    pub text: &'n str,
    /// The namespace of the question, if it has one.
    pub namespace: Option<&'n str>,
}

/// The jobs whose whole ID is the typed name.
#[derive(Default)]
pub(super) struct NamedJobs {
    pub jobs: Vec<ListedJob>,
    /// The list in which the jobs were found. It also has their runs.
    pub answer: Vec<ListedRow<ListedJob>>,
    /// The token may read these jobs, but may not list them.
    pub are_unlisted: bool,
}

impl<'n> TypedName<'n> {
    /// Returns each ID and namespace that the name can stand for, the likeliest first.
    fn interpretations(self, namespaces: &BTreeSet<String>) -> Vec<TypedName<'n>> {
        let text = self.text.strip_prefix("job:").unwrap_or(self.text);
        let mut names = Vec::new();
        if let Some((namespace, id)) = text.split_once('/')
            && namespaces.contains(namespace)
        {
            names.push(TypedName { text: id, namespace: Some(namespace) });
        }
        if let Some((id, namespace)) = text.rsplit_once('@')
            && namespaces.contains(namespace)
        {
            names.push(TypedName { text: id, namespace: Some(namespace) });
        }
        names.push(TypedName { text, ..self });
        names
    }

    /// Looks the name up in the lists of jobs that the token may read.
    pub fn among_listed(self, api: &NomadApi, namespaces: &BTreeSet<String>) -> Result<NamedJobs, LiveError> {
        for TypedName { text, namespace } in self.interpretations(namespaces) {
            let path = ApiPath::new("jobs").in_namespace(namespace).with("prefix", text);
            let answer = none_if(api.list::<ListedJob>("jobs", &path), LiveError::is_denied)?.unwrap_or_default();
            let jobs: Vec<_> = answer.iter().filter(|job| job.id == text).map(|job| ListedJob::clone(job)).collect();
            if !jobs.is_empty() {
                return Ok(NamedJobs { jobs, answer, are_unlisted: false });
            }
        }
        Ok(NamedJobs::default())
    }

    /// Asks for the job itself in each namespace whose jobs the token is not known to list. A failed request is an
    /// error, because the name could otherwise be taken for another job.
    pub fn among_unlisted(self, plan: &ReadPlan<'_>) -> Result<NamedJobs, LiveError> {
        let ReadPlan { api, rights, .. } = plan;
        for TypedName { text, namespace } in self.interpretations(&rights.namespaces) {
            let candidates =
                rights.namespaces.iter().filter(|candidate| namespace.is_none_or(|asked| asked == *candidate));
            let candidates = candidates.filter(|candidate| !rights.has_in(candidate, NamespaceRight::ListJobs));
            let keys: Vec<_> = candidates.map(|candidate| JobKey::new(&**candidate, text)).collect();
            let answers = api.each("jobs", &keys, |key| none_if(unlisted_job(api, key), LiveError::is_denied))?;
            let answer: Vec<_> = answers.into_iter().flatten().flatten().collect();
            if !answer.is_empty() {
                let jobs = answer.iter().map(|job| ListedJob::clone(job)).collect();
                return Ok(NamedJobs { jobs, answer, are_unlisted: true });
            }
        }
        Ok(NamedJobs::default())
    }
}

/// Returns a job as the list of jobs would have it, or `None` if it does not exist.
pub(super) fn unlisted_job(api: &NomadApi, key: &JobKey) -> Result<Option<ListedRow<ListedJob>>, LiveError> {
    let get = |suffix| {
        let path = ApiPath::of("job", &key.id, suffix).in_namespace(&*key.namespace);
        none_if(api.get::<Map<String, Value>>(&path), LiveError::is_missing)
    };
    // Only the summary shows that the job exists, because the path of the job `web/versions` has another meaning.
    let (job, summary) = together(|| get(""), || get("/summary"));
    let Some(summary) = summary? else { return Ok(None) };
    let Some(mut job) = job? else { return Ok(None) };
    let is_dispatched = job.remove("Dispatched") == Some(true.into());
    for (block, applies) in [("Periodic", true), ("ParameterizedJob", !is_dispatched)] {
        let is_set = applies && job.get(block).is_some_and(Value::is_object);
        job.insert(block.into(), is_set.into());
    }
    job.insert("JobSummary".into(), summary.into());
    Ok(Some(ListedRow::parse(serde_json::value::to_raw_value(&job)?)?))
}

/// The fields by which a row of any list is named.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct RowNames {
    #[serde(rename = "ID", alias = "Path", alias = "AccessorID")]
    id: String,
    name: String,
    namespace: String,
}

/// What the lists say of a name that is not the whole ID of a job.
pub(super) enum NameMeaning {
    /// The name is the beginning of this job's ID, and fits nothing else as well.
    Job(JobKey),
    /// Only the whole state can decide.
    Undecided,
    /// The name fits nothing, or is ambiguous.
    Nothing(Error),
}

impl ReadPlan<'_> {
    pub(super) fn meaning_of(&self, text: &str) -> NameMeaning {
        let may_be_id = text.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
        let has_other_kind = text.split_once(':').is_some_and(|(kind, _)| kind != "job");
        if may_be_id || has_other_kind {
            return NameMeaning::Undecided;
        }
        let Ok(ClusterNames { targets, has_nodes }) = self.all_names() else { return NameMeaning::Undecided };
        let mut search = Search::new(text, self.scope.namespace.as_deref());
        for target in &targets {
            search.target(target);
        }
        match search.best(|_| true) {
            Ok(Subject::Job(job)) => return NameMeaning::Job(job),
            Ok(_) => return NameMeaning::Undecided,
            Err(ambiguity) if search.has_match() => return NameMeaning::Nothing(ambiguity),
            Err(_) => {}
        }
        let mut coverage = AnsweredState::default().coverage;
        coverage.set(TableName::Jobs, self.access.jobs.clone());
        if has_nodes {
            coverage.set(TableName::Nodes, TableCoverage::of(CoveredRows::All));
        }
        let is_qualified = text.contains(['/', '@']);
        let names: BTreeSet<_> = targets
            .into_iter()
            .map(|target| match target.kind {
                TargetKind::Job if is_qualified => format!("{}/{}", target.namespace, target.job),
                _ => target.name,
            })
            .collect();
        let hint = suggest::hint(text, names.iter().map(String::as_str));
        let complaint = format!("nothing has the name or ID `{text}`{hint}");
        let error = of_unknown_name(complaint, &search.likely_tables(), &coverage);
        NameMeaning::Nothing(MisspeltName::wrap(error, suggest::nearest(text, names.iter().map(String::as_str))))
    }

    fn all_names(&self) -> Result<ClusterNames, LiveError> {
        use TargetKind::{Job, Node, Object};
        let namespace = self.scope.listed_namespace();
        let mut lists = vec![
            (Job, ApiPath::new("jobs").in_namespace(namespace)),
            (Node, ApiPath::new("nodes")),
            (Object(ObjectKind::Variable), ApiPath::new("vars").in_namespace(namespace)),
            (Object(ObjectKind::CsiVolume), ApiPath::new("volumes").with("type", "csi").in_namespace(namespace)),
            (Object(ObjectKind::HostVolume), ApiPath::new("volumes").with("type", "host").in_namespace(namespace)),
            (Object(ObjectKind::CsiPlugin), ApiPath::new("plugins").with("type", "csi")),
        ];
        if self.rights.is_management() {
            lists.push((Object(ObjectKind::Token), ApiPath::new("acl/tokens")));
        }
        let is_hidden = |error: &LiveError| {
            error.is_denied() || error.is_missing() || matches!(error.failure(), Some(RequestFailure::Empty))
        };
        let (answers, services) = together(
            || self.api.each("names", &lists, |(_, path)| none_if(self.api.list::<RowNames>("names", path), is_hidden)),
            || none_if(self.service_names(), is_hidden),
        );
        let mut names = ClusterNames::default();
        for ((kind, _), rows) in lists.iter().zip(answers?) {
            names.has_nodes |= *kind == Node && rows.is_some();
            for row in rows.iter().flatten() {
                names.add(*kind, &row.namespace, &row.id, &row.name);
            }
        }
        for service in services?.iter().flatten() {
            names.add(Object(ObjectKind::Service), &service.namespace, &service.id, "");
        }
        for name in &self.rights.namespaces {
            names.add(Object(ObjectKind::Namespace), "", name, "");
        }
        names.add(Object(ObjectKind::SchedulerConfig), "", "scheduler", "");
        Ok(names)
    }
}

#[derive(Default)]
struct ClusterNames {
    targets: Vec<Target>,
    /// The token may list the nodes.
    has_nodes: bool,
}

impl ClusterNames {
    fn add(&mut self, kind: TargetKind, namespace: &str, id: &str, name: &str) {
        let is_job = kind == TargetKind::Job;
        self.targets.push(Target {
            kind,
            namespace: namespace.to_owned(),
            job: if is_job { id } else { "" }.to_owned(),
            object: id.to_owned(),
            name: if is_job || name.is_empty() { id } else { name }.to_owned(),
        });
    }
}
