//! Chooses the part of a long answer that a snapshot shows. The results end with an empty line, so they can be joined.
//!
//! Choose by the names in a recording, never by our own words, so that a new wording changes only the snapshots.

use serde_json::Value;

/// The JSON pointers of the sentences that go with the text of a problem or an incident.
const DETAILS: [&str; 5] = ["/cause/text", "/exposed_by/text", "/setting/text", "/repair/command", "/repair/note"];

/// Returns the text of a problem or an incident in JSON, with its cause, setting, repair and hints.
#[track_caller]
pub fn sentences(problem: &Value) -> String {
    let mut text = format!("{}\n", problem["text"].as_str().unwrap());
    for pointer in DETAILS {
        if let Some(detail) = problem.pointer(pointer).and_then(Value::as_str) {
            let key = pointer.trim_start_matches('/').trim_end_matches("/text");
            text += &format!("  {key}: {detail}\n");
        }
    }
    for hint in problem["hints"].as_array().into_iter().flatten() {
        text += &format!("  hint: {}\n", hint.as_str().unwrap());
    }
    text + "\n"
}

/// Returns the paragraphs that mention a name. In the text of `doctor`, each incident is a paragraph. The list of
/// headlines that begins a long answer is left out.
#[track_caller]
pub fn paragraphs_about(name: &str, text: &str) -> String {
    let is_list = |paragraph: &str| paragraph.lines().next().is_some_and(|line| line.ends_with(" incidents:"));
    let paragraphs: Vec<_> =
        text.split("\n\n").filter(|paragraph| paragraph.contains(name) && !is_list(paragraph)).collect();
    assert!(!paragraphs.is_empty(), "{name} is not in\n{text}");
    paragraphs.join("\n\n") + "\n\n"
}

/// Returns the lines that mention any of the names.
#[track_caller]
pub fn lines_about(names: &[&str], text: &str) -> String {
    for name in names {
        assert!(text.contains(name), "{name} is not in\n{text}");
    }
    let lines: Vec<_> = text.lines().filter(|line| names.iter().any(|name| line.contains(name))).collect();
    lines.join("\n") + "\n\n"
}
