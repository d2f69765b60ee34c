//! Writes an audit as JUnit XML, so that a pipeline shows it among its tests. Each periodic or parameterized job is one
//! test case.

use std::collections::BTreeMap;
use std::io;

use quick_xml::Writer;
use quick_xml::events::BytesText;

use crate::audit::answer::scope::AuditScope;
use crate::audit::report::{AuditReport, AuditVerdict, FailOn};
use crate::audit::words::verdict::ScopedVerdict;
use crate::audit::words::{self, FaultWords};
use crate::types::JobKey;

#[derive(Default)]
struct Case {
    failures: Vec<Failure>,
    /// These texts are printed as the case's output, and do not fail it.
    mentioned: Vec<String>,
    /// Why the audit has no answer.
    error: Option<String>,
}

struct Failure {
    headline: String,
    text: String,
}

/// A fault fails its test case if it fails the audit under `fail_on`.
pub fn write(report: &AuditReport, fail_on: FailOn, out: &mut dyn io::Write) -> io::Result<()> {
    write_with_verdict(report, ScopedVerdict { report, scope: &AuditScope::default() }, fail_on, out)
}

/// The cases are those of `report`, which a limit can have shortened.
#[doc(hidden)]
pub fn write_with_verdict(
    report: &AuditReport,
    verdict: ScopedVerdict<'_>,
    fail_on: FailOn,
    mut out: &mut dyn io::Write,
) -> io::Result<()> {
    let cases = cases(report, verdict, fail_on);
    let failures = cases.iter().filter(|(_, case)| !case.failures.is_empty()).count();
    let mut xml = Writer::new_with_indent(&mut out, b' ', 2);
    xml.write_event(quick_xml::events::Event::Decl(quick_xml::events::BytesDecl::new("1.0", Some("UTF-8"), None)))?;
    let tests = cases.len().to_string();
    let failures = failures.to_string();
    let errors = cases.iter().filter(|(_, case)| case.error.is_some()).count().to_string();
    let totals = [("tests", tests.as_str()), ("failures", failures.as_str()), ("errors", errors.as_str())];
    let suite = clean(&format!("raftscope audit {}", report.evidence.path));
    xml.create_element("testsuites").with_attributes(totals).write_inner_content(|xml| {
        let element = xml.create_element("testsuite").with_attribute(("name", suite.as_str()));
        element.with_attributes(totals).write_inner_content(|xml| {
            for (key, case) in &cases {
                write_case(xml, key, case)?;
            }
            Ok(())
        })?;
        Ok(())
    })?;
    out.write_all(b"\n")
}

/// Returns a case for each parent, for each other job with a fault, and a last one for the findings about the log.
fn cases(report: &AuditReport, verdict: ScopedVerdict<'_>, fail_on: FailOn) -> Vec<(JobKey, Case)> {
    let mut cases: BTreeMap<JobKey, Case> = BTreeMap::new();
    // A parent without a listed fault can pass only if no fault was left out.
    if report.lists_all_faults() {
        cases.extend(report.parents.iter().map(|key| (key.clone(), Case::default())));
    }
    for fault in &report.faults {
        let case = cases.entry(fault.key()).or_default();
        if fail_on.fails_by(fault) {
            let words = verdict.fit_advice(fault, FaultWords::of(fault, None));
            case.failures.push(Failure { headline: words.headline.clone(), text: words.text() });
        } else {
            case.mentioned.push(words::summary(fault));
        }
    }
    let mut log = Case::default();
    if report.verdict == AuditVerdict::Inconclusive {
        log.error = Some(clean(&verdict.caveats().join(" ")));
    } else {
        log.mentioned = verdict.caveats();
    }
    for finding in &report.findings {
        let text = words::finding(finding);
        if fail_on.fails(finding) {
            log.failures.push(Failure { headline: text.clone(), text });
        } else {
            log.mentioned.push(text);
        }
    }
    cases.into_iter().chain([(JobKey::new("log", "entries"), log)]).collect()
}

fn write_case<W: io::Write>(xml: &mut Writer<W>, key: &JobKey, case: &Case) -> io::Result<()> {
    let element = xml
        .create_element("testcase")
        .with_attributes([("classname", clean(&key.namespace).as_str()), ("name", clean(&key.id).as_str())]);
    if case.failures.is_empty() && case.mentioned.is_empty() && case.error.is_none() {
        element.write_empty()?;
        return Ok(());
    }
    element.write_inner_content(|xml| {
        if let Some(error) = &case.error {
            xml.create_element("error")
                .with_attributes([("message", error.as_str()), ("type", "nothing_checked")])
                .write_empty()?;
        }
        for Failure { headline, text } in &case.failures {
            xml.create_element("failure")
                .with_attributes([("message", clean(headline).as_str()), ("type", "wrong_count")])
                .write_text_content(BytesText::new(&clean(text)))?;
        }
        if !case.mentioned.is_empty() {
            xml.create_element("system-out").write_text_content(BytesText::new(&clean(&case.mentioned.join("\n"))))?;
        }
        Ok(())
    })?;
    Ok(())
}

/// Replaces control characters, U+FFFE and U+FFFF, which XML 1.0 forbids. Text from the log can contain them.
fn clean(text: &str) -> String {
    let is_forbidden = |c: char| c.is_control() && !matches!(c, '\n' | '\t') || matches!(c, '\u{fffe}' | '\u{ffff}');
    text.chars().map(|c| if is_forbidden(c) { '\u{fffd}' } else { c }).collect()
}
