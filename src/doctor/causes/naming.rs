//! Compares a client's error with what changed between two versions of a job.

use super::evidence::CauseEvidence;
use crate::acts::versions::is_same;
use crate::doctor::cluster::aspects::{Aspect, EXECUTION, IDENTITY, changed_fields, has_text, task_fields};
use crate::doctor::cluster::errors::{ClientError, ErrorKind, FailedStep, FailureReason};
use crate::health::stored::named;
use crate::rows::Row;

/// Returns what the error says about the change from `old` to `new`, or `None` if it neither accuses nor clears it.
pub fn evidence_in_error(error: &ClientError, old: &Row, new: &Row, group: &str) -> Option<CauseEvidence> {
    let ErrorKind { step, reason } = error.kind;
    let subjects = &error.subjects;
    let known = subjects.iter().filter(|subject| mentions(old, group, subject, error.kind)).count();
    let current = subjects.iter().filter(|subject| mentions(new, group, subject, error.kind)).count();
    if known == 0 && current > 0 {
        return Some(CauseEvidence::NamedInError);
    }
    // A template or a variable of the environment can compute a name that neither version spells out.
    let may_be_new = known < subjects.len() && !changed_fields(old, new, group, sources(step, new, group)).is_empty();
    match reason {
        FailureReason::NodeFault | FailureReason::DriverDown => Some(CauseEvidence::FaultOfNode),
        FailureReason::Unreachable if may_be_new && step != FailedStep::Other => None,
        FailureReason::Unreachable => Some(CauseEvidence::SameAddress),
        _ if may_be_new || has_changed_login(error.kind, old, new, group) => None,
        FailureReason::Denied => Some(CauseEvidence::SameAddress),
        // A command or a user that the job has always named can be missing from a new image.
        _ if matches!(step, FailedStep::Other | FailedStep::Render) => None,
        FailureReason::Unknown | FailureReason::Invalid
            if !changed_fields(old, new, group, fields_of(step)).is_empty() =>
        {
            None
        }
        _ => Some(CauseEvidence::OtherSubject),
    }
}

/// Returns the fields in which a job names what this step asks for.
fn fields_of(step: FailedStep) -> Aspect {
    use FailedStep::*;
    match step {
        Pull | Mount => task_fields(&["Config"]),
        Download => task_fields(&["Artifacts"]),
        VaultLogin | ConsulLogin => IDENTITY,
        VaultRead | ConsulRead | ServiceQuery | VariableRead | Render => task_fields(&["Templates"]),
        Other => task_fields(&["Config", "User"]),
    }
}

/// Returns the fields that decide what this step asks for.
fn sources(step: FailedStep, job: &Row, group: &str) -> Aspect {
    if reads_environment(job, group, fields_of(step)) { EXECUTION } else { fields_of(step) }
}

/// Returns true if one of these fields interpolates a variable, or is a template that reads one.
pub fn reads_environment(job: &Row, group: &str, aspect: Aspect) -> bool {
    has_task_text(job, group, aspect, &|text| text.contains("${") || text.contains("env \""))
}

fn has_task_text(job: &Row, group: &str, aspect: Aspect, test: &dyn Fn(&str) -> bool) -> bool {
    let tasks = named(job, "TaskGroups", group).list("Tasks");
    tasks.iter().any(|task| aspect.task.iter().any(|field| has_text(&task[field], test)))
}

/// Returns true if the job has the subject of an error as a whole name.
fn mentions(job: &Row, group: &str, subject: &str, kind: ErrorKind) -> bool {
    use FailedStep::{ConsulRead, ServiceQuery, VariableRead, VaultRead};
    let is_query = matches!(kind.step, ConsulRead | ServiceQuery | VariableRead | VaultRead);
    // A host or a repository is only the start of a name.
    let inner = if kind.is_outside_fault() && !is_query { "._-" } else { "._-/" };
    let is_inner = |c: char| {
        c.is_alphanumeric()
            || inner.contains(c)
            || (c == ':' && kind.step == FailedStep::Pull && !kind.is_outside_fault())
    };
    has_task_text(job, group, fields_of(kind.step), &|text| {
        text.match_indices(subject).any(|(at, _)| {
            let before = text.get(..at).unwrap_or_default();
            let after = text.get(at + subject.len()..).unwrap_or_default();
            let begins =
                if is_query { before.trim_end_matches('/').ends_with(['"', '`']) } else { !before.ends_with(is_inner) };
            begins && !after.starts_with(is_inner)
        })
    })
}

pub fn has_changed_login(kind: ErrorKind, old: &Row, new: &Row, group: &str) -> bool {
    match kind.step {
        FailedStep::Pull => {
            let configs = changed_fields(old, new, group, fields_of(kind.step));
            configs.iter().any(|config| !is_same(&config.old["auth"], &config.new["auth"]))
        }
        FailedStep::Download | FailedStep::Mount | FailedStep::Render | FailedStep::Other => false,
        _ => !changed_fields(old, new, group, IDENTITY).is_empty(),
    }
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
        evidence_in_error(&ClientError::parse(message), &old, &new, "g")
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
