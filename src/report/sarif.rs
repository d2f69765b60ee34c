//! Writes an audit as SARIF 2.1.0, for code-scanning views.

use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::audit::answer::scope::AuditScope;
use crate::audit::fault::Fault;
use crate::audit::finding::{Finding, FindingKind};
use crate::audit::report::{AuditReport, AuditVerdict, FailOn};
use crate::audit::words::verdict::ScopedVerdict;
use crate::audit::words::{self, FaultWords};
use crate::doctor::Problem;
use crate::types::Index;

/// The name of our fingerprint. Raise its number whenever the inputs of the hash change.
const FINGERPRINT: &str = "raftscopeFault/v2";

/// The rule that all faults share. Each kind of finding has its own rule.
const WRONG_COUNT: &str = Problem::WRONG_COUNT;

/// One SARIF result: a fault, which is a wrong count, or a finding about anything else.
struct Alert<'r> {
    rule_id: &'static str,
    /// The position in the list of rules.
    rule_index: usize,
    level: &'static str,
    text: String,
    namespace: Option<&'r str>,
    subject: Option<&'r str>,
    index: Index,
    /// True if the baseline has this alert too.
    known: bool,
    properties: serde_json::Result<Value>,
}

impl<'r> Alert<'r> {
    fn of_fault(fault: &'r Fault, verdict: ScopedVerdict<'_>) -> Self {
        Alert {
            rule_id: WRONG_COUNT,
            rule_index: 0,
            level: match (fault.wrong_now, fault.is_harmless()) {
                (true, false) => "error",
                (true, true) => "warning",
                (false, _) => "note",
            },
            text: verdict.fit_advice(fault, FaultWords::of(fault, None)).text(),
            namespace: Some(&fault.namespace),
            subject: Some(&fault.parent),
            index: fault.since.at.index,
            known: fault.known,
            properties: serde_json::to_value(fault),
        }
    }

    fn of_finding(finding: &'r Finding) -> Self {
        Alert {
            rule_id: finding.kind.name(),
            rule_index: finding.kind as usize + 1,
            level: finding.severity.name(),
            text: words::finding(finding),
            namespace: finding.namespace.as_deref(),
            subject: finding.parent.as_deref().or(finding.job.as_deref()),
            index: finding.at.index,
            known: finding.known,
            properties: serde_json::to_value(finding),
        }
    }
}

/// Faults that have healed are left out unless `all` or `fail_on` asks for them, so that code-scanning views close
/// their alerts.
pub fn log(report: &AuditReport, fail_on: FailOn, all: bool) -> Value {
    log_with_verdict(report, ScopedVerdict { report, scope: &AuditScope::default() }, fail_on, all)
}

/// The results are those of `report`, which a limit can have shortened.
#[doc(hidden)]
pub fn log_with_verdict(report: &AuditReport, verdict: ScopedVerdict<'_>, fail_on: FailOn, all: bool) -> Value {
    let mut invocation = json!({"executionSuccessful": report.verdict != AuditVerdict::Inconclusive});
    let caveats = verdict.caveats();
    if !caveats.is_empty() {
        invocation["toolExecutionNotifications"] =
            caveats.iter().map(|text| json!({"level": "note", "message": {"text": text}})).collect();
    }
    let wrong_count = rule(WRONG_COUNT, "A job's children or allocations are counted wrong.", "error");
    let kinds = FindingKind::ALL.iter().map(|kind| rule(kind.name(), kind.description(), kind.severity().name()));
    let rules: Vec<Value> = [wrong_count].into_iter().chain(kinds).collect();
    let faults = report.faults.iter().filter(|fault| all || fault.wrong_now || fail_on.fails_by(fault));
    let findings = report.findings.iter().filter(|finding| all || fail_on.lists(finding));
    let uri = uri(&report.evidence.path);
    let alerts = faults.map(|fault| Alert::of_fault(fault, verdict)).chain(findings.map(Alert::of_finding));
    let has_baseline = report.has_baseline || fail_on == FailOn::New;
    let results: Vec<Value> = alerts.map(|alert| result(alert, &uri, has_baseline)).collect();
    json!({
        "$schema": "https://json.schemastore.org/sarif-2.1.0.json",
        "version": "2.1.0",
        "runs": [{
            "tool": {"driver": {
                "name": env!("CARGO_PKG_NAME"),
                "version": env!("CARGO_PKG_VERSION"),
                "rules": rules,
            }},
            "artifacts": [{"location": {"uri": uri}}],
            "results": results,
            "properties": {
                "rules": report.evidence.rules,
                "verdict": report.verdict,
                "wrong_now": report.wrong_now,
                "healed": report.healed,
                "complete": report.complete,
                "summary": verdict.lines().join(" "),
            },
            "invocations": [invocation],
        }],
    })
}

fn rule(name: &str, text: &str, level: &str) -> Value {
    json!({"id": name, "shortDescription": {"text": text}, "defaultConfiguration": {"level": level}})
}

fn result(alert: Alert<'_>, uri: &str, has_baseline: bool) -> Value {
    let parts = [Some(alert.rule_id), alert.namespace, alert.subject];
    // A zero byte separates the parts, because no name contains one. The index is left out, because it would change
    // when the log is compacted.
    let fingerprint: String = parts.iter().flat_map(|part| [part.unwrap_or_default(), "\0"]).collect();
    let fingerprint: String = Sha256::digest(fingerprint).iter().map(|byte| format!("{byte:02x}")).collect();
    let mut result = json!({
        "ruleId": alert.rule_id,
        "ruleIndex": alert.rule_index,
        "level": alert.level,
        "message": {"text": alert.text},
        "locations": [{
            // A raft log has no lines; code-scanning views show no result without one.
            "physicalLocation": {"artifactLocation": {"uri": uri, "index": 0}, "region": {"startLine": 1}},
            "logicalLocations": logical_locations(&alert),
        }],
        // GitHub reads only the second key.
        "partialFingerprints": {FINGERPRINT: fingerprint, "primaryLocationLineHash": fingerprint},
        "properties": alert.properties.unwrap_or_default(),
    });
    if has_baseline {
        result["baselineState"] = if alert.known { "unchanged" } else { "new" }.into();
    }
    result
}

/// Returns the namespace, the job and the index as locations, each nested in the one before.
fn logical_locations(alert: &Alert<'_>) -> Vec<Value> {
    let index = format!("index {}", alert.index);
    let parts = [(alert.namespace, "namespace"), (alert.subject, "object"), (Some(&*index), "element")];
    let mut path = String::new();
    let mut locations = Vec::new();
    for (name, kind) in parts {
        let Some(name) = name else { continue };
        path += &format!("{}{name}", if path.is_empty() { "" } else { "/" });
        locations.push(json!({"name": name, "fullyQualifiedName": path, "kind": kind}));
    }
    locations
}

/// Converts a path to a relative or absolute URI reference (RFC 3986).
fn uri(path: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/-._~".contains(&byte);
    let encoded = |byte: u8| if plain(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") };
    path.replace('\\', "/").bytes().map(encoded).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_with_blanks_and_colons_is_a_valid_reference() {
        assert_eq!(uri("C:\\logs\\raft db"), "C%3A/logs/raft%20db");
    }
}
