//! Adds the conditions that come from a name before PATH, `--namespace` and `--by` to a filter, and matches acts
//! against it. The *subject* of a filter is the job, node or other object that the name before PATH refers to.

use super::{Condition, EntryType, Facts, Filter, JobFact, Key, Value};
use crate::cluster::acts::{Act, Action, Subject, TargetKind};
use crate::cluster::coverage::QuestionScope;
use crate::error::Error;
use crate::types::{ChildId, Index, JobKey};

impl Filter {
    #[doc(hidden)]
    pub fn require_namespace(&mut self, namespace: &str) {
        self.conditions.push(Condition::new(Key::Namespace, false, vec![Value::Text(vec![namespace.to_owned()])]));
    }

    /// Selects the rows of one sender. Only a token can be looked up, so only a token has to exist in the evidence.
    #[doc(hidden)]
    pub fn require_sender(&mut self, name: &str, is_token: bool) {
        let name = name.strip_prefix("token:").unwrap_or(name);
        let condition = Condition::new(Key::By, false, vec![Value::Text(vec![name.to_owned()])]);
        self.conditions.push(Condition { must_exist: is_token, ..condition });
    }

    /// Allows a token, a volume or a similar object as the subject.
    #[doc(hidden)]
    pub fn take_objects(&mut self) {
        self.takes_objects = true;
    }

    /// Only rows about `subject` match from now on; for a job, also those about its children.
    #[doc(hidden)]
    pub fn require_subject(&self, subject: Subject) -> Result<(), Error> {
        let history = "`raftscope history` shows what happened to it";
        match subject {
            Subject::Token(..) | Subject::Object(_) if self.takes_objects => {
                self.subject.get_or_init(|| subject);
                Ok(())
            }
            Subject::Token(..) => Err(Error::Usage(format!("that is {subject}; write --by for what a token did"))),
            Subject::Object(_) => Err(Error::Usage(format!("that is {subject}, not a job or a node; {history}"))),
            _ => {
                self.subject.get_or_init(|| subject);
                Ok(())
            }
        }
    }

    #[doc(hidden)]
    pub fn subject(&self) -> Option<&Subject> {
        self.subject.get()
    }

    /// Returns the conditions alone, without the name before PATH.
    #[doc(hidden)]
    pub fn without_subject(&self) -> Filter {
        Filter { subject: Default::default(), ..self.clone() }
    }

    pub(crate) fn without_sender(&self) -> Filter {
        let mut rest = self.clone();
        rest.conditions.retain(|condition| condition.key != Key::By);
        rest
    }

    /// Returns the conditions that remain to be checked if the name is that of a token, a volume or the like.
    pub(crate) fn conditions_beside_object(&self) -> Option<Filter> {
        let has_namespace = match self.subject()? {
            Subject::Token(..) => false,
            Subject::Object(object) => !object.key.namespace.is_empty(),
            _ => return None,
        };
        // An object outside all namespaces is visible from each of them.
        let mut rest = self.without_subject();
        rest.conditions.retain(|condition| has_namespace || condition.key != Key::Namespace);
        Some(rest)
    }

    /// False if the filter asks about a node, a sender or another object that need not have anything to do with a
    /// count.
    pub(crate) fn expects_counts(&self) -> bool {
        let mut positive = self.conditions.iter().filter(|condition| !condition.negated);
        matches!(self.subject(), None | Some(Subject::Job(_)))
            && !positive.any(|condition| condition.key.is_id() || condition.key == Key::By)
    }

    /// Returns true if the filter lets through every row of the job, node or object that it names.
    #[doc(hidden)]
    pub fn has_only_names(&self) -> bool {
        self.conditions
            .iter()
            .all(|condition| !condition.negated && [Key::Job, Key::Namespace].contains(&condition.key))
    }

    /// The value of `job=`, if there is just one, without a wildcard.
    #[doc(hidden)]
    pub fn one_job(&self) -> Option<&str> {
        self.one_value(Key::Job)
    }

    /// The value of `namespace=`, if there is exactly one and it has no wildcard.
    #[doc(hidden)]
    pub fn one_namespace(&self) -> Option<&str> {
        self.one_value(Key::Namespace)
    }

    /// The part of the cluster that the filter is about.
    #[doc(hidden)]
    pub fn scope(&self) -> QuestionScope<'_> {
        match (self.subject(), self.one_namespace()) {
            (Some(Subject::Job(key)), _) => QuestionScope::Job(key),
            (_, Some(namespace)) => QuestionScope::Namespace(namespace),
            _ => QuestionScope::Cluster,
        }
    }

    /// The value of `by=`, if there is exactly one, it has no wildcard, and the filter asks for nothing else.
    pub(crate) fn only_sender(&self) -> Option<&str> {
        if self.conditions.len() == 1 && self.subject().is_none() { self.one_value(Key::By) } else { None }
    }

    fn one_value(&self, key: Key) -> Option<&str> {
        let condition = self.conditions.iter().find(|condition| condition.key == key && !condition.negated)?;
        let [value] = &condition.values[..] else { return None };
        let [text] = value.pieces()? else { return None };
        Some(text)
    }

    #[doc(hidden)]
    pub fn needs_status(&self) -> bool {
        self.conditions.iter().any(|condition| condition.key == Key::Status)
    }

    /// The values of `node=` that can be names. Nomad's short IDs have eight hexadecimal digits.
    #[doc(hidden)]
    pub fn node_names(&self) -> Vec<String> {
        let is_id = |text: &str| text.len() >= 8 && text.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
        let values = self.conditions.iter().filter(|c| c.key == Key::Node).flat_map(|condition| &condition.values);
        values.filter_map(Value::typed).filter(|text| !is_id(text)).collect()
    }

    /// Learns the name of a node.
    #[doc(hidden)]
    pub fn learn_subject(&self, subject: &Subject) {
        if let Subject::Node(id, name) = subject {
            self.learn_node(&id.to_string(), name);
        }
    }

    pub(super) fn learn_node(&self, id: &str, name: &str) {
        let name = name.to_ascii_lowercase();
        for condition in self.conditions.iter().filter(|c| c.key == Key::Node && c.values.iter().any(|v| v.fits(&name)))
        {
            condition.learned.borrow_mut().insert(id.to_ascii_lowercase());
        }
    }

    /// `kind` is the type of the act's entry. A gap matches, because it can hide any act.
    #[doc(hidden)]
    pub fn matches_act(&self, act: &Act, kind: EntryType, last: Index) -> bool {
        if self.is_empty() || act.is_gap() {
            return true;
        }
        let target = act.target();
        let mut facts = Facts::of(act.at.index, act.at.term, kind);
        let related = act.related.iter().map(|other| (other.kind, &*other.namespace, &*other.id));
        let main_target = (target.kind, &*target.namespace, &*target.object);
        // A shortfall names the node whose drain caused it.
        let drained = matches!(act.action, Action::Summary(..)).then_some((TargetKind::Node, "", &*target.object));
        for (kind, namespace, id) in related.chain([main_target]).chain(drained).filter(|(.., id)| !id.is_empty()) {
            match kind {
                TargetKind::Allocation => facts.allocs.push(id.into()),
                TargetKind::Evaluation => facts.evals.push(id.into()),
                TargetKind::Deployment => facts.deployments.push(id.into()),
                TargetKind::Node => facts.nodes.push(id.into()),
                TargetKind::Job => facts.add_job(job_fact(namespace, id, &target.job)),
                TargetKind::Cluster | TargetKind::Object(_) => {}
            }
        }
        if !target.namespace.is_empty() {
            facts.add_job(job_fact(&target.namespace, &target.job, &target.job));
        }
        facts.sender = Some(self.shown_sender(&act.sender.to_string(), act.sender.accessor()));
        self.matches(&facts, last)
    }
}

/// An empty `id` leaves only the namespace. `owner` is the job that the act is listed under, which for an act on a
/// child is its real parent.
fn job_fact<'a>(namespace: &'a str, id: &'a str, owner: &'a str) -> JobFact<'a> {
    if id.is_empty() {
        return JobFact { namespace: Some(namespace.into()), ..JobFact::default() };
    }
    let parent = if ChildId::is_child_of(id, owner) { owner } else { ChildId::parent_of(id).unwrap_or_default() };
    JobFact { namespace: Some(namespace.into()), job: Some(id.into()), parent: Some(parent.into()), status: None }
}

pub(super) fn is_about(facts: &Facts<'_>, subject: &Subject) -> bool {
    let (ids, id) = match subject {
        Subject::Job(key) => return facts.jobs.iter().any(|job| is_job_or_child(job, key)),
        Subject::Alloc(id) => (&facts.allocs, id),
        Subject::Eval(id) => (&facts.evals, id),
        Subject::Deployment(id) => (&facts.deployments, id),
        Subject::Node(id, _) => (&facts.nodes, id),
        Subject::Token(..) | Subject::Object(_) => return false,
    };
    ids.contains(&id.to_string().into())
}

pub(super) fn is_job_or_child(job: &JobFact<'_>, key: &JobKey) -> bool {
    let names = [job.job.as_deref(), job.parent.as_deref(), job.job.as_deref().and_then(ChildId::parent_of)];
    Key::Namespace.of_job(job) == Some(&key.namespace) && names.contains(&Some(&key.id))
}
