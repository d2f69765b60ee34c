//! Describes an operation, which is a group of acts that come from one decision, such as a wave of drains.

use super::changes::{job_block, job_field, job_map, node_field};
use super::{counted, time_span, times};
use crate::cluster::acts::hidden_values::HiddenSetting;
use crate::cluster::acts::job_changes::{ChangedBlock, JobField};
use crate::cluster::acts::job_name;
use crate::cluster::acts::node_changes::{NodeField, NodeSetting};
use crate::cluster::acts::operations::{Operation, OperationKind, SharedChange, StopMethod};
use crate::cluster::acts::senders::Namesakes;

/// A clause in parts, so that it can be put in the active or the passive voice.
struct Clause {
    /// The past tense, which is also the past participle.
    verb: String,
    object: String,
    is_plural: bool,
    /// What follows the object, with a leading space.
    rest: String,
}

impl Clause {
    fn singular(verb: &str, object: String, rest: String) -> Self {
        Clause { verb: verb.to_owned(), object, is_plural: false, rest }
    }

    fn plural(verb: &str, object: String, rest: String) -> Self {
        Clause { is_plural: true, ..Clause::singular(verb, object, rest) }
    }
}

impl Operation {
    /// Returns a clause in the past tense, with the sender if it is known: `autoscaler drained 20 nodes of pool
    /// compute`.
    pub(crate) fn words(&self) -> String {
        self.words_by(self.sender.as_ref().map(|sender| &*sender.name))
    }

    /// Returns the clause of [`Operation::words`], with the sender's accessor if another token has the same name.
    pub(crate) fn words_among(&self, namesakes: &Namesakes) -> String {
        self.words_by(self.distinct_sender(namesakes).as_deref())
    }

    pub(crate) fn distinct_sender(&self, namesakes: &Namesakes) -> Option<String> {
        let sender = self.sender.as_ref()?;
        Some(namesakes.distinct(&sender.name, sender.accessor.as_deref().unwrap_or_default()))
    }

    /// Returns the line that replaces all acts of the operation. `names` are the names of its first objects.
    pub(crate) fn summary(&self, names: &[String], namesakes: &Namesakes) -> String {
        let names = match self.objects.saturating_sub(names.len()) {
            _ if names.is_empty() => String::new(),
            0 => format!(": {}", names.join(", ")),
            more => format!(": {} and {more} more", names.join(", ")),
        };
        let time = self.last.time.map(|time| format!("{}, ", times::beside(time, self.first.time))).unwrap_or_default();
        format!("{}{names} (until {time}entry {})", self.words_among(namesakes), self.last.index)
    }

    /// Returns the remark that follows the text of one of the operation's acts. If `is_repeated` is true, the remark
    /// does not describe the operation again.
    pub(crate) fn remark(&self, is_repeated: bool, namesakes: &Namesakes) -> String {
        if is_repeated {
            format!(" (part of the operation from entry {})", self.id())
        } else {
            format!(" (part of an operation from entry {}: {})", self.id(), self.words_among(namesakes))
        }
    }

    /// Returns the clause with this name for the sender, or in the passive voice without a sender.
    fn words_by(&self, sender: Option<&str>) -> String {
        let [jobs, nodes, runs] = ["job", "node", "run"].map(|noun| counted(self.objects, noun));
        let Clause { verb, object, is_plural, rest } = match &self.kind {
            OperationKind::JobChange { change, is_revert: true, .. } => {
                let rest = match change {
                    SharedChange::Value { field, to } => format!(" to versions with {} {to}", job_field(*field)),
                    _ => String::new(),
                };
                Clause::plural("reverted", jobs, rest)
            }
            OperationKind::JobChange { change, task, .. } => job_change(change, task.as_deref(), &jobs),
            OperationKind::Drains { pool } => {
                let pool = pool.as_ref().map(|pool| format!(" of pool {pool}")).unwrap_or_default();
                Clause::plural("drained", nodes + &pool, String::new())
            }
            OperationKind::Dispatches { parent } => {
                let span = self.last.since(self.first).map(|nanos| format!(" in {}", time_span(nanos)));
                Clause::plural("dispatched", format!("{runs} of {}", job_name(parent)), span.unwrap_or_default())
            }
            OperationKind::Stops { ways } => stops(ways, jobs),
            OperationKind::NodeUpgrade { values } => {
                // Only a client that was restarted can report another version of its system.
                let was_restarted = values.first().is_some_and(|value| value.system_rank().is_some());
                let verb = if was_restarted { "came back" } else { "registered again" };
                return format!("{nodes} {verb}{}", with_first_value(values));
            }
            OperationKind::NodeReplacement { pool, values } => {
                let drains = sender.map(|sender| format!(", where {sender} drained nodes")).unwrap_or_default();
                return format!(
                    "{}{} joined pool {pool}{drains}",
                    counted(self.objects, "new node"),
                    with_first_value(values)
                );
            }
        };
        match sender {
            Some(sender) => format!("{sender} {verb} {object}{rest}"),
            None => format!("{object} {} {verb}{rest}", if is_plural { "were" } else { "was" }),
        }
    }
}

fn job_change(change: &SharedChange, task: Option<&str>, jobs: &str) -> Clause {
    let added_or_removed = |object, is_added| {
        if is_added {
            Clause::singular("added", object, format!(" to {jobs}"))
        } else {
            Clause::singular("removed", object, format!(" from {jobs}"))
        }
    };
    match change {
        SharedChange::Value { field: JobField::Image, to } => {
            let (object, to) = match (task, to.rsplit_once(':').filter(|(_, tag)| !tag.contains('/'))) {
                (Some(task), Some((_, tag))) if !to.contains('@') => (format!("the image of task {task}"), tag),
                (Some(task), _) => (format!("the image of task {task}"), &**to),
                (None, _) => ("an image".to_owned(), &**to),
            };
            Clause::singular("updated", object, format!(" to {to} in {jobs}"))
        }
        SharedChange::Value { field, to } => {
            let task = task.map(|task| format!(" of task {task}")).unwrap_or_default();
            let name = if *field == JobField::Cores { "number of cores" } else { job_field(*field) };
            Clause::singular("set", format!("the {name}{task}"), format!(" to {to} in {jobs}"))
        }
        SharedChange::Task { name, is_added } => added_or_removed(format!("task {name}"), *is_added),
        SharedChange::Group { name, is_added } => added_or_removed(format!("group {name}"), *is_added),
        SharedChange::KeyRemoved { map, key } => added_or_removed(format!("{} {key}", job_map(*map)), false),
        SharedChange::Hidden(setting) => {
            let rest = format!(" to the same new value in {jobs}");
            match setting {
                HiddenSetting::Key { map, key } => Clause::singular("set", format!("{} {key}", job_map(*map)), rest),
                HiddenSetting::Block(block) => {
                    let is_plural =
                        !matches!(block, ChangedBlock::Networks | ChangedBlock::Update | ChangedBlock::Config);
                    Clause { is_plural, ..Clause::singular("set", format!("the {}", job_block(*block)), rest) }
                }
            }
        }
    }
}

fn stops(ways: &[StopMethod], jobs: String) -> Clause {
    if ways == [StopMethod::ScaledToZero] {
        // The acts do not show whether the jobs have other groups.
        return Clause::plural("scaled", format!("groups of {jobs}"), " to 0".to_owned());
    }
    let verbs = ways.iter().map(|way| match way {
        StopMethod::Stopped => "stopped",
        StopMethod::Purged => "purged",
        StopMethod::ScaledToZero => "scaled down",
    });
    let verb = match verbs.collect::<Vec<_>>()[..] {
        [first, second, third] => format!("{first}, {second} or {third}"),
        ref verbs => verbs.join(" or "),
    };
    Clause::plural(&verb, jobs, String::new())
}

/// Returns a phrase for the first of the values, such as ` with nomad.version 1.12.0`.
fn with_first_value(values: &[NodeSetting]) -> String {
    let with = |NodeSetting { field, value }: &NodeSetting| match field {
        NodeField::Attribute(key) => format!(" with {key} {value}"),
        _ => format!(" with {} {value}", node_field(field)),
    };
    values.first().map(with).unwrap_or_default()
}
