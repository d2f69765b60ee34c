//! Compares a client's error with what changed between two versions of a job.
//!
//! The *subjects* of an error are the names that it is about, such as an image, a host or a key. An update is accused
//! if it added all the subjects that the job spells out. It is cleared if the error is about something that it left
//! alone.

use std::collections::{BTreeMap, BTreeSet};

use super::evidence::CauseEvidence;
use crate::cluster::model::JobModel;
use crate::cluster::model::fields::{DriverSetting, FieldClass, JobLevel, changed_fields};
use crate::cluster::model::inputs::ArtifactModel;
use crate::cluster::model::texts::texts_in;
use crate::doctor::cluster::errors::{ClientError, ErrorKind, FailedStep, FailureReason};
use crate::rows::Row;

/// One group in two versions of its job.
pub struct TaskChange<'c> {
    pub old: &'c Row,
    pub new: &'c Row,
    pub group: &'c str,
    /// The task that has the error; `None` stands for any task of the group.
    pub task: Option<&'c str>,
}

impl TaskChange<'_> {
    /// Returns what the error says about the change, or `None` if it neither accuses nor clears it.
    pub fn evidence_in(&self, error: &ClientError) -> Option<CauseEvidence> {
        use FailureReason::*;
        let ErrorKind { step, reason } = error.kind;
        // These count the subjects that the update has added, and those that the job had before.
        let mut added = 0;
        let mut kept = 0;
        for subject in &error.subjects {
            let [old, new] = [self.old, self.new].map(|job| self.mentions(job, subject, error.kind));
            if !new.is_subset(&old) {
                added += 1;
            } else if !old.is_empty() {
                kept += 1;
            }
        }
        if added > 0 && kept == 0 {
            return Some(CauseEvidence::NamedInError);
        }
        // A template or an environment variable can compute a name that neither version spells out.
        let fields = fields_of(step);
        let sources = if reads_environment(self.new, self.group, fields) { FieldClass::Execution } else { fields };
        let may_be_new = kept < error.subjects.len() && self.has_changed(sources);
        match (reason, step) {
            (_, FailedStep::NetworkPlugin) if self.has_new_network_mode() => Some(CauseEvidence::NamedInError),
            (NodeFault | DriverDown, _) => Some(CauseEvidence::FaultOfNode),
            _ if self.has_changed(FieldClass::Unknown) => None,
            (Unreachable, FailedStep::Other) if self.has_changed_config(DriverSetting::Logging) => None,
            (Unreachable, FailedStep::Pull | FailedStep::Download) if may_be_new => None,
            (Unreachable, _) => Some(CauseEvidence::SameAddress),
            _ if may_be_new || self.has_new_login(step) => None,
            // A command or a user that the job has always named can be missing from a new image.
            (_, FailedStep::Other | FailedStep::Render) => None,
            // Object stores answer a request for a mistyped path with a refusal.
            (Unknown | Invalid, _) | (Denied, FailedStep::Download) if self.has_changed(fields) => None,
            (Denied, _) => Some(CauseEvidence::SameAddress),
            _ => Some(CauseEvidence::OtherSubject),
        }
    }

    fn has_changed(&self, class: FieldClass) -> bool {
        !changed_fields(self.old, self.new, self.group, class).is_empty()
    }

    fn has_changed_config(&self, setting: DriverSetting) -> bool {
        let configs = changed_fields(self.old, self.new, self.group, FieldClass::DriverConfig);
        configs.iter().any(|config| config.differs_in(setting))
    }

    fn has_new_network_mode(&self) -> bool {
        let [old, new] = [self.old, self.new].map(|job| JobModel::of(job).group(self.group)?.network_mode());
        new.is_some() && old != new
    }

    pub fn has_new_login(&self, step: FailedStep) -> bool {
        match step {
            FailedStep::Pull => self.has_changed_config(DriverSetting::RegistryLogin),
            FailedStep::Download => artifact_logins(self.old, self.group) != artifact_logins(self.new, self.group),
            FailedStep::Mount | FailedStep::NetworkPlugin | FailedStep::Render | FailedStep::Other => false,
            _ => self.has_changed(FieldClass::Identity),
        }
    }

    /// Returns the spellings in which the task has the subject of an error.
    fn mentions<'r>(&self, job: &'r Row, subject: &str, kind: ErrorKind) -> BTreeSet<&'r str> {
        let mut found = BTreeSet::new();
        for text in task_texts(job, self.group, self.task, fields_of(kind.step)) {
            found.extend(text.match_indices(subject).filter_map(|(at, _)| whole_name(text, at, subject.len(), kind)));
        }
        found
    }
}

/// Returns the logins of the artifacts for each task of a group that has any.
fn artifact_logins<'r>(job: &'r Row, group: &str) -> BTreeMap<&'r str, Vec<&'r str>> {
    let tasks = JobModel::of(job).select_tasks(group, None).into_iter();
    let logins = tasks.map(|task| (task.name(), task.artifacts().flat_map(ArtifactModel::logins).collect::<Vec<_>>()));
    logins.filter(|(_, logins)| !logins.is_empty()).collect()
}

/// Returns the name that has `length` bytes at the position `at` of a text, unless it is only a part of another name.
fn whole_name(text: &str, at: usize, length: usize, kind: ErrorKind) -> Option<&str> {
    use FailedStep::{ConsulRead, Pull, ServiceQuery, VariableRead, VaultRead};
    const QUOTES: [char; 2] = ['"', '`'];
    let (before, rest) = text.split_at_checked(at)?;
    let (name, after) = rest.split_at_checked(length)?;
    // These are the characters that continue a name in this step, apart from letters and digits.
    let punctuation = match kind.step {
        // A `secret` block has its path in a field of its own.
        VariableRead | VaultRead if name == text => return Some(name),
        // A query is quoted, and can end with a qualifier such as a datacenter.
        ConsulRead | ServiceQuery | VariableRead | VaultRead => {
            let after = if kind.step == VariableRead { after.trim_start_matches('/') } else { after };
            let is_whole =
                before.trim_end_matches('/').ends_with(QUOTES) && after.starts_with(['"', '`', '@', '|', '?']);
            return if is_whole { rest.split(QUOTES).next() } else { None };
        }
        // A host or a repository is only the start of a name.
        _ if kind.is_outside_fault() => "._-",
        Pull => "._-/:",
        _ => "._-/",
    };
    let is_part = |c: char| c.is_alphanumeric() || punctuation.contains(c);
    (!before.ends_with(is_part) && !after.starts_with(is_part)).then_some(name)
}

/// Returns the fields in which a job names what this step asks for.
pub fn fields_of(step: FailedStep) -> FieldClass {
    use FailedStep::*;
    match step {
        Pull | Mount => FieldClass::DriverConfig,
        Download => FieldClass::Download,
        NetworkPlugin => FieldClass::Network,
        VaultLogin | ConsulLogin => FieldClass::Identity,
        VaultRead | ConsulRead | ServiceQuery | VariableRead | Render => FieldClass::Inputs,
        Other => FieldClass::Launch,
    }
}

/// Returns true if one of these fields interpolates a variable, or is a template that reads one.
pub fn reads_environment(job: &Row, group: &str, class: FieldClass) -> bool {
    task_texts(job, group, None, class).iter().any(|text| text.contains("${") || text.contains("env \""))
}

/// Returns the texts and the keys in these fields of one task, or of all tasks of the group.
fn task_texts<'r>(job: &'r Row, group: &str, task: Option<&str>, class: FieldClass) -> Vec<&'r str> {
    let mut values = Vec::new();
    for task in JobModel::of(job).select_tasks(group, task) {
        values.extend(JobLevel::Task.fields_of(class).map(|field| &task.row()[field]));
    }
    texts_in(values)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::CauseEvidence::*;
    use super::*;

    fn evidence(message: &str, tasks: [Value; 2]) -> Option<CauseEvidence> {
        let [old, new] = tasks.map(|mut task| {
            task["Name"] = "t".into();
            Row::from(json!({"TaskGroups": [{"Name": "g", "Tasks": [task]}]}))
        });
        TaskChange { old: &old, new: &new, group: "g", task: Some("t") }.evidence_in(&ClientError::parse(message))
    }

    #[test]
    fn the_reason_of_a_failed_pull_must_fit_the_change() {
        for (reason, old, expected) in [
            ("manifest unknown", "hub.test/web:1", Some(NamedInError)),
            ("manifest unknown", "hub.test/web:2.1", Some(NamedInError)),
            ("manifest unknown", "hub.test/web:2", Some(OtherSubject)),
            ("write /var/x: no space left on device", "hub.test/web:1", Some(FaultOfNode)),
            ("connection refused", "hub.test/web:1", Some(SameAddress)),
            ("connection refused", "old.test/web:2", Some(NamedInError)),
            ("dial tcp: lookup hub.test: server misbehaving", "hub.test/web:1", Some(SameAddress)),
            ("unauthorized", "hub.test/web:1", Some(SameAddress)),
            ("unauthorized", "hub.test/shop:2", Some(NamedInError)),
            ("open /var/x: no such file or directory", "hub.test/web:1", None),
        ] {
            let tasks = [old, "hub.test/web:2"].map(|image| json!({"Config": {"image": image}}));
            assert_eq!(
                evidence(&format!("Failed to pull `hub.test/web:2`: {reason}"), tasks),
                expected,
                "{reason} {old}"
            );
        }
    }

    #[test]
    fn a_change_of_an_unknown_field_is_not_cleared() {
        for reason in ["manifest unknown", "connection refused", "unauthorized"] {
            let tasks = ["a", "b"].map(|mirror| json!({"Config": {"image": "hub.test/web:2"}, "Mirror": mirror}));
            assert_eq!(evidence(&format!("Failed to pull `hub.test/web:2`: {reason}"), tasks), None, "{reason}");
        }
    }

    #[test]
    fn a_new_qualifier_or_a_refused_new_path_is_not_cleared() {
        let templates =
            [r#"{{ key "db" }}"#, r#"{{ key "db@dc2" }}"#].map(|text| json!({"Templates": [{"EmbeddedTmpl": text}]}));
        assert_eq!(evidence("Missing: kv.block(db@dc2)", templates), Some(NamedInError));
        let artifacts =
            ["http://s3.test/a", "http://s3.test/b"].map(|url| json!({"Artifacts": [{"GetterSource": url}]}));
        assert_eq!(
            evidence(r#"failed to download artifact "http://s3.test/b": bad response code: 403"#, artifacts),
            None
        );
    }

    #[test]
    fn a_template_is_named_only_if_no_older_key_is_missing() {
        for (message, expected) in [
            ("Missing: kv.block(timeout)", Some(NamedInError)),
            ("Missing: kv.block(db), kv.block(timeout)", None),
            ("Missing: kv.block(db)", Some(OtherSubject)),
            ("Template failed: kv.block(timeout): connection refused", Some(SameAddress)),
        ] {
            let texts = [r#"{{ key "db" }} timeout=3"#, r#"{{ key "db" }} timeout={{ key "timeout" }}"#];
            let tasks = texts.map(|text| json!({"Templates": [{"EmbeddedTmpl": text}]}));
            assert_eq!(evidence(message, tasks), expected, "{message}");
        }
    }
}
