//! Tests the parser with real error messages.

use serde_json::json;

use super::*;

/// Each line has a step, a reason, the subjects and a message. Nomad 1.11.3 recorded the messages with real Docker,
/// Vault and Consul. Their names and addresses were then replaced, and their lines were joined.
const MESSAGES: &str = include_str!("messages.tsv");

#[test]
fn real_errors_mean_the_same_with_any_name() {
    for name in ["app", "timeout", "denied", "unauthorized", "vault", "consul", "missing", "toomanyrequests", "eof"] {
        for line in MESSAGES.replace("app", name).lines() {
            let [step, reason, subjects, message] = line.split('\t').collect::<Vec<_>>()[..] else { panic!("{line}") };
            let error = ClientError::parse(message);
            assert_eq!(json!(error.kind), json!({"step": step, "reason": reason}), "{message}");
            assert_eq!(error.subjects.join(" "), subjects, "{message}");
        }
    }
}

#[test]
fn a_full_disk_is_not_the_fault_of_a_registry() {
    let system = |reason| ErrorKind { step: FailedStep::Pull, reason }.system();
    assert_eq!(system(FailureReason::NodeFault), None);
    assert_eq!(system(FailureReason::Unreachable), Some(ExternalSystem::Registry));
}
