//! Looks through a log or a ledger for everything that a name or ID can mean.

use std::collections::{BTreeMap, BTreeSet};

use super::subject::{Haystack, Subject, unambiguous_name};
use crate::cluster::acts::object::{self, ClusterObject, ObjectKind};
use crate::cluster::acts::senders::{self, Sender, Senders};
use crate::cluster::acts::{Act, Action, Target, TargetKind, decode};
use crate::cluster::coverage::of_unknown_name;
use crate::cluster::words::{BACKUP_LACKS_THE_PAST, first_few};
use crate::entry::message::Message;
use crate::entry::message_type::numbers::JOB_REGISTER;
use crate::error::Error;
use crate::evidence::Record;
use crate::evidence::coverage::StateCoverage;
use crate::fsm::id::Id;
use crate::fsm::state::State;
use crate::fsm::table::{RowKey, TableName};
use crate::query::filter::attribution::roster::JobRoster;
use crate::query::filter::{EntryType, JobFact, carried};
use crate::replay::Replay;
use crate::rows::{self, Bodies, LogBodies};
use crate::types::{ChildId, Index, JobKey, suggest};

/// How well a subject fits the text, the best first. The variants with `Object` are for volumes, variables and the
/// like, which rank below jobs, nodes and tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    Whole,
    WholeObject,
    /// `web@shop`, as in the URLs of Nomad's web UI. It yields to an object that has this very name.
    JobAtNamespace,
    Beginning,
    BeginningOfObject,
}

pub(crate) struct Search<'t> {
    text: &'t str,
    /// `None` searches all namespaces.
    namespace: Option<&'t str>,
    matches: BTreeMap<Fit, BTreeSet<Subject>>,
    is_for_sender: bool,
    /// All names that were seen, from which a hint for a typo is chosen.
    names: BTreeSet<String>,
    /// True if the evidence has no entries, only a state.
    is_backup: bool,
    pub is_ledger: bool,
    /// The log that was searched. The user may not know which it is, because PATH has a default.
    path: Option<String>,
    coverage: Option<StateCoverage>,
    /// The jobs of a log. Once a job matches the whole name, unrelated jobs can be missing.
    pub roster: JobRoster,
}

impl<'t> Search<'t> {
    pub fn new(text: &'t str, namespace: Option<&'t str>) -> Self {
        let namespace = namespace.filter(|namespace| *namespace != "*");
        Search {
            text,
            namespace,
            matches: BTreeMap::new(),
            is_for_sender: false,
            names: BTreeSet::new(),
            is_backup: false,
            is_ledger: false,
            path: None,
            coverage: None,
            roster: JobRoster::default(),
        }
    }

    pub fn through(haystack: Haystack<'_>, text: &'t str, namespace: Option<&'t str>) -> Result<Self, Error> {
        Search::new(text, namespace).run(haystack)
    }

    pub fn for_sender(haystack: Haystack<'_>, text: &'t str) -> Result<Self, Error> {
        Search { is_for_sender: true, ..Search::new(text, None) }.run(haystack)
    }

    fn run(mut self, haystack: Haystack<'_>) -> Result<Self, Error> {
        match haystack {
            Haystack::Log(replay) => self.log(replay)?,
            Haystack::Ledger(events) => {
                self.is_ledger = true;
                for event in events {
                    self.act(&Act::of_event(event.clone()));
                }
            }
        }
        Ok(self)
    }

    /// Searches an act, and returns true if it adds a match or a name for the hint.
    pub fn learns_from(&mut self, act: &Act) -> bool {
        let size = |search: &Self| search.names.len() + search.matches.values().map(BTreeSet::len).sum::<usize>();
        let before = size(self);
        self.act(act);
        size(self) > before
    }

    fn log(&mut self, replay: &Replay) -> Result<(), Error> {
        let bodies = LogBodies::of(&replay.evidence);
        self.is_backup = replay.evidence.log.bounds().is_none();
        self.path = Some(replay.evidence.window.path.clone());
        self.coverage = replay.state().coverage().cloned();
        let mut senders = Senders::out_of(&bodies);
        senders.up_to_base(replay);
        self.state(replay.state(), &bodies)?;
        // The first snapshot after a restore or a hole can have rows that no entry wrote.
        let holdings = &replay.holdings;
        let resumed = holdings.holes.iter().filter_map(|hole| holdings.snapshots.iter().find(|at| **at >= hole.last));
        for index in resumed.filter(|index| **index > replay.base.index()).collect::<BTreeSet<_>>() {
            self.state(replay.again(Some(*index))?.0.state(), &bodies)?;
        }
        // Every exact match contains the text's last part, which follows any kind or namespace.
        let name = memchr::memmem::Finder::new(self.text.rsplit(['/', ':']).next().unwrap_or_default());
        replay.evidence.log.entries(Index(1)..=replay.range.1, &mut |record| {
            if !self.needs_only_namesakes() || name.find(record.data).is_some() {
                self.entry(&record, &bodies);
            }
        })?;
        for index in holdings.snapshots.iter().filter(|index| **index < replay.base.index()) {
            if self.matches.keys().all(|fit| *fit > Fit::WholeObject) {
                self.state(replay.again(Some(*index))?.0.state(), &bodies)?;
            }
        }
        for owner in senders.owners() {
            self.token(&owner.accessor, &owner.name);
        }
        Ok(())
    }

    /// Returns true once a job has the whole name. Neither a lesser match nor a hint can matter then.
    fn needs_only_namesakes(&self) -> bool {
        !self.is_for_sender && self.wholly_named_jobs().next().is_some()
    }

    fn wholly_named_jobs(&self) -> impl Iterator<Item = &JobKey> {
        let whole = self.matches.get(&Fit::Whole).into_iter().flatten();
        whole.filter_map(|subject| if let Subject::Job(job) = subject { Some(job) } else { None })
    }

    pub fn names_several_jobs(&self) -> bool {
        self.wholly_named_jobs().count() > 1
    }

    fn state(&mut self, state: &State, bodies: &LogBodies<'_>) -> Result<(), Error> {
        self.roster.add_state(state);
        for job in state.jobs() {
            self.job(&job.key.namespace, &job.key.id);
        }
        // A printed state can have the summaries without their jobs.
        for (job, _) in state.summaries().filter(|(job, _)| state.job(job).is_none()) {
            self.job(&job.namespace, &job.id);
        }
        for alloc in state.allocs() {
            self.id(&alloc.id.to_string(), Subject::Alloc);
        }
        for eval in state.evals() {
            self.id(&eval.id.to_string(), Subject::Eval);
        }
        for deployment in state.deployments() {
            self.id(&deployment.id.to_string(), Subject::Deployment);
        }
        for node in state.nodes() {
            let body = bodies.body(node.origin)?;
            let name = senders::text_at(&body.bytes, body.offset as u64, b"Name").unwrap_or_default();
            self.node(&node.id.to_string(), &name);
        }
        for &kind in ObjectKind::ALL {
            for (id, row) in rows::all(kind.table(), state) {
                self.object(ClusterObject::new(kind, &id.key, Some(&row.build(bodies)?)));
            }
        }
        Ok(())
    }

    fn entry(&mut self, record: &Record<'_>, bodies: &LogBodies<'_>) {
        let (facts, _) = carried::facts(record);
        for JobFact { namespace, job, .. } in &facts.jobs {
            self.job(namespace.as_deref().unwrap_or_default(), job.as_deref().unwrap_or_default());
        }
        for id in &facts.allocs {
            self.id(id, Subject::Alloc);
        }
        for id in &facts.evals {
            self.id(id, Subject::Eval);
        }
        for id in &facts.deployments {
            self.id(id, Subject::Deployment);
        }
        // Most entries carry an evaluation and none of the following, so they are not decoded again.
        let is_job = facts.kind == EntryType::Command(JOB_REGISTER);
        if !facts.evals.is_empty() && !is_job {
            return;
        }
        let Some(message) = decode(record) else { return };
        if let Message::JobRegister(register) = &message {
            self.roster.add_registration(register);
            let tasks = register.job.iter().flat_map(|job| &job.groups).flat_map(|group| &group.csi_tasks.0);
            for task in tasks {
                self.object(ClusterObject::plugin(&task.id));
            }
        }
        if let Message::NodeRegister(register) = &message
            && let Some(node) = &register.node
        {
            self.node(&node.id, &senders::text_at(record.data, node.at, b"Name").unwrap_or_default());
            self.object(ClusterObject::pool(&node.node_pool));
            let plugins = node.csi_controllers.0.iter().chain(&node.csi_nodes.0);
            for (id, _) in plugins {
                self.object(ClusterObject::plugin(id));
            }
        }
        for write in object::writes(&message, record.index) {
            self.object(ClusterObject::new(write.id.kind, &write.id.key, write.row(bodies).as_ref()));
        }
    }

    fn act(&mut self, act: &Act) {
        if !matches!(act.action, Action::Refused(_)) {
            self.target(&act.target());
        }
        if let Sender::Token(owner) = &act.sender {
            self.token(&owner.accessor, owner.shown());
        }
    }

    pub fn target(&mut self, Target { kind, namespace, job, object, name }: &Target) {
        self.job(namespace, job);
        match *kind {
            TargetKind::Job if object.contains('/') => self.job(namespace, object),
            TargetKind::Cluster | TargetKind::Job => {}
            TargetKind::Allocation => self.id(object, Subject::Alloc),
            TargetKind::Evaluation => self.id(object, Subject::Eval),
            TargetKind::Deployment => self.id(object, Subject::Deployment),
            TargetKind::Node => self.node(object, name),
            TargetKind::Object(kind) => {
                let name = if name.is_empty() { object } else { name }.clone();
                self.object(ClusterObject { kind, key: RowKey::new(&**namespace, &**object), name });
            }
        }
    }

    /// Returns true if the text is `name`, with or without its namespace and the `prefix` of its kind.
    fn is_named(&self, prefix: &str, namespace: &str, name: &str) -> bool {
        let is_name =
            |text: &str| text == name || text.strip_prefix(namespace).and_then(|t| t.strip_prefix('/')) == Some(name);
        is_name(self.text)
            || self.text.strip_prefix(prefix).and_then(|rest| rest.strip_prefix(':')).is_some_and(is_name)
    }

    /// Checks whether the text is an ID or its prefix. IDs are hexadecimal, so their case does not matter.
    fn id_fit(&self, id: &str) -> Option<Fit> {
        let begins = !id.is_empty() && id.get(..self.text.len())?.eq_ignore_ascii_case(self.text);
        begins.then_some(if id.len() == self.text.len() { Fit::Whole } else { Fit::Beginning })
    }

    fn is_elsewhere(&self, namespace: &str) -> bool {
        !namespace.is_empty() && self.namespace.is_some_and(|wanted| wanted != namespace)
    }

    fn job(&mut self, namespace: &str, id: &str) {
        let namespace = if namespace.is_empty() { "default" } else { namespace };
        if id.is_empty() || self.is_elsewhere(namespace) {
            return;
        }
        let is_child_of_text = id.strip_prefix(self.text).is_some_and(|rest| rest.starts_with('/'));
        // Answers name a child without its parent, and that name can have slashes of its own.
        let is_ending = id.strip_suffix(self.text).is_some_and(|rest| rest.ends_with('/'));
        let is_partial = !is_child_of_text && (id.starts_with(self.text) || is_ending);
        let fit = if self.is_named("job", namespace, id) {
            Some(Fit::Whole)
        } else if self.text.strip_prefix("job:").unwrap_or(self.text).rsplit_once('@') == Some((id, namespace)) {
            Some(Fit::JobAtNamespace)
        } else {
            is_partial.then_some(Fit::Beginning)
        };
        self.add(fit, || Subject::Job(JobKey::canonical(namespace, id)));
        if ChildId::parse(id).is_none() {
            self.suggest(id);
        }
    }

    fn node(&mut self, id: &str, name: &str) {
        let fit = if self.is_named("node", "", name) { Some(Fit::Whole) } else { self.id_fit(id) };
        self.add(fit, || Subject::Node(Id::new(id), name.to_owned()));
        self.suggest(name);
    }

    pub fn token(&mut self, accessor: &str, name: &str) {
        let fit = if self.is_named("token", "", name) { Some(Fit::Whole) } else { self.id_fit(accessor) };
        self.add(fit, || Subject::Token(accessor.to_owned(), name.to_owned()));
        self.suggest(name);
    }

    fn object(&mut self, object: ClusterObject) {
        let ClusterObject { kind, key, name } = &object;
        if *kind == ObjectKind::Token {
            return self.token(&key.id, name);
        }
        if name.is_empty() || self.is_elsewhere(&key.namespace) {
            return;
        }
        self.suggest(name);
        let fit = if [name, &*key.id].iter().any(|name| self.is_named(kind.prefix(), &key.namespace, name)) {
            Some(Fit::WholeObject)
        } else {
            self.id_fit(&key.id).map(|_| Fit::BeginningOfObject)
        };
        self.add(fit, || Subject::Object(object));
    }

    fn id(&mut self, id: &str, subject: fn(Id) -> Subject) {
        self.add(self.id_fit(id), || subject(Id::new(id)));
    }

    fn add(&mut self, fit: Option<Fit>, subject: impl FnOnce() -> Subject) {
        if let Some(fit) = fit {
            self.matches.entry(fit).or_default().insert(subject());
        }
    }

    fn suggest(&mut self, name: &str) {
        if !self.names.contains(name) {
            self.names.insert(name.to_owned());
        }
    }

    pub fn has_match(&self) -> bool {
        !self.matches.is_empty()
    }

    pub fn has_whole_match(&self) -> bool {
        self.matches.contains_key(&Fit::Whole)
    }

    /// The accessor of an ACL token, the name that several tokens share, or the workload identities of a job.
    pub fn sender(&self) -> Result<String, Error> {
        // Only the prefix `job:` selects a job, so that a mistyped token is not taken for one.
        let is_job = self.text.starts_with("job:");
        match self.best(|subject| matches!((subject, is_job), (Subject::Token(..), _) | (Subject::Job(_), true)))? {
            Subject::Token(accessor, name) => Ok(if accessor.is_empty() { name } else { accessor }),
            Subject::Job(key) => Ok(senders::workload_name(&key)),
            other => Err(Error::Usage(format!("`{}` is not a token but {other}", self.text))),
        }
    }

    pub fn job_key(&self) -> Result<JobKey, Error> {
        match self.best(|subject| matches!(subject, Subject::Job(_)))? {
            Subject::Job(key) => Ok(key),
            other => Err(Error::Usage(format!("`{}` is not a job but {other}", self.text))),
        }
    }

    /// Returns the tables in which somebody who has typed the text would expect it.
    pub fn likely_tables(&self) -> Vec<TableName> {
        let prefix = self.text.split_once(':').map_or("", |(prefix, _)| prefix);
        let is_id = self.text.len() >= 4 && self.text.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
        match ObjectKind::ALL.iter().find(|kind| kind.prefix() == prefix) {
            Some(kind) => vec![kind.table()],
            None if prefix == "job" || self.text.contains(['/', '@']) => vec![TableName::Jobs],
            None if is_id => vec![TableName::Allocs, TableName::Evals, TableName::Deployments, TableName::Nodes],
            None => vec![TableName::Jobs, TableName::Nodes],
        }
    }

    /// Returns the wanted subject that fits best. It fails if there is none, or if several fit equally well.
    pub fn best(&self, is_wanted: impl Fn(&Subject) -> bool) -> Result<Subject, Error> {
        let wanted = self.matches.values().map(|matches| matches.iter().filter(|s| is_wanted(s)).collect::<Vec<_>>());
        let mut matches = wanted.into_iter().find(|matches| !matches.is_empty()).unwrap_or_default();
        matches.dedup_by(|a, b| is_renamed(a, b));
        let text = self.text;
        let is_namesake = |s: &&Subject| matches!(s, Subject::Token(_, name) if self.is_named("token", "", name));
        match matches.as_slice() {
            [] => {
                let hint = suggest::hint(text, self.names.iter().map(String::as_str).filter(|name| *name != text));
                if let Some(coverage) = &self.coverage {
                    let complaint = format!("nothing has the name or ID `{text}`{hint}");
                    return Err(of_unknown_name(complaint, &self.likely_tables(), coverage));
                }
                let (evidence, limit) = if self.is_backup {
                    ("this backup", BACKUP_LACKS_THE_PAST)
                } else if self.is_ledger {
                    ("this ledger", "")
                } else {
                    ("this log", "")
                };
                let searched = self.namespace.map_or(evidence.to_owned(), |namespace| format!("namespace {namespace}"));
                let path = self.path.as_ref().map(|path| format!("{path}: ")).unwrap_or_default();
                Err(Error::Usage(format!("{path}nothing in {searched} has the name or ID `{text}`{limit}{hint}")))
            }
            [only] => Ok((*only).clone()),
            [Subject::Token(_, name), ..] if matches.iter().all(is_namesake) => {
                Ok(Subject::Token(String::new(), name.clone()))
            }
            _ if self.names_several_jobs() && matches.iter().all(|subject| matches!(subject, Subject::Job(_))) => {
                let names = first_few(&self.wholly_named_jobs().map(unambiguous_name).collect::<Vec<_>>());
                Err(Error::Usage(format!("several jobs have the name `{text}`; give one of {names}")))
            }
            _ => {
                let names: Vec<String> = matches.iter().map(ToString::to_string).collect();
                Err(Error::Usage(format!("`{text}` can be {}; write more of it", first_few(&names))))
            }
        }
    }
}

/// Returns true if two subjects are one object under two names.
fn is_renamed(a: &Subject, b: &Subject) -> bool {
    match (a, b) {
        (Subject::Node(a, _), Subject::Node(b, _)) => a == b,
        (Subject::Token(a, _), Subject::Token(b, _)) => a == b,
        (Subject::Object(a), Subject::Object(b)) => a.kind == b.kind && a.key == b.key,
        _ => false,
    }
}
