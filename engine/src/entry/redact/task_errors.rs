//! Finds what a client's error quotes from a task's command, configuration or templates.
//!
//! The form of the error decides, because the entry that reports it does not carry the job.

use raftscope_client::hiding::SHORTEST_COPY;
use raftscope_client::hiding::syntax::quoted;

use super::credentials::{SpanFinder, after};

/// The words before and after a command in the errors of drivers and of a template's change script.
const AROUND_COMMANDS: &[(&str, &str)] = &[
    ("binary \"", "\" could not be found"),
    ("exec: \"", "\": "),
    ("exec: \\\"", "\\\": "),
    ("fork/exec ", ": "),
    ("command path=\"", "\" --- "),
    ("file ", " not found under path"),
    (" script ", " with arguments"),
];

/// The words before and after a setting in Docker's errors. Docker often quotes only a part of a setting, which the
/// search for copies of the job's secrets cannot find. An empty closing stands for the end of the error.
const AROUND_SETTINGS: &[(&str, &str)] = &[
    ("error mounting \"", "\""),
    (" to rootfs at \"", "\""),
    ("invalid volume specification: '", "'"),
    ("invalid mount path: '", "'"),
    ("source path does not exist: ", ""),
    ("working directory '", "'"),
    ("/merged", ": "),
    ("custom device \"", "\""),
    ("add-host: \"", "\""),
    ("invalid security_opt: \"", "\""),
    ("invalid size: '", "'"),
    (" soft ulimit ", ""),
    (" hard ulimit ", ""),
];

/// Finds the settings that an error of Docker quotes.
pub(super) fn find_docker_settings<'t>(text: &'t str, finder: &mut SpanFinder<'t>) {
    let Some(error) = after(text, " container") else { return };
    for (opening, closing) in AROUND_SETTINGS {
        for setting in quotation_and_copies(error, opening, closing) {
            finder.add("Config", setting);
        }
    }
}

/// Finds the commands, arguments and parts of templates that an error quotes.
pub(super) fn find<'t>(text: &'t str, finder: &mut SpanFinder<'t>) {
    for (opening, closing) in AROUND_COMMANDS {
        for command in quotation_and_copies(text, opening, closing) {
            finder.add("Command", secret_part_of_command(command));
        }
    }
    if let Some(rest) = after(text, " with arguments").or_else(|| after(text, " --- args="))
        && let Some((_, list)) = rest.split_once('[')
    {
        finder.add("Args", list.rsplit_once(']').map_or(list, |(arguments, _)| arguments));
    }
    if let Some(error) = after(text, "Template failed").or_else(|| after(text, "template: :")) {
        find_template_quotations(error, finder);
    }
}

/// Returns the text between `opening` and `closing`, and each later copy of it. An error that wraps another one often
/// repeats its subject, as in `exec: "/app/serve": stat /app/serve`.
fn quotation_and_copies<'t>(text: &'t str, opening: &str, closing: &str) -> Vec<&'t str> {
    let Some(after_opening) = after(text, opening) else { return Vec::new() };
    let Some((quotation, rest)) = split_at_closing(after_opening, closing) else { return Vec::new() };
    if quotation.is_empty() {
        return Vec::new();
    }
    // Go escapes a quoted value much as JSON does, and a copy without quotes has no escapes.
    let unescaped = serde_json::from_str::<String>(&format!("\"{quotation}\""));
    let mut parts = vec![quotation];
    for (at, copy) in rest.match_indices(unescaped.as_deref().unwrap_or(quotation)) {
        let (before_copy, _) = rest.split_at(at);
        let (_, after_copy) = rest.split_at(at + copy.len());
        let is_inside_word =
            before_copy.ends_with(char::is_alphanumeric) || after_copy.starts_with(char::is_alphanumeric);
        if !is_inside_word {
            parts.push(copy);
        }
    }
    parts
}

/// Splits a text before the words that close its quotation. An escaped quote closes it only if nothing else does.
fn split_at_closing<'t>(text: &'t str, closing: &str) -> Option<(&'t str, &'t str)> {
    if closing.is_empty() {
        return Some((text, ""));
    }
    let splits = || text.match_indices(closing).map(|(at, _)| text.split_at(at));
    splits().find(|(quotation, _)| !quotation.ends_with('\\')).or_else(|| splits().next())
}

/// Finds the quotations in a template's error. Each comes from the template or from a value that the template read,
/// unless it is the URL of a request that failed.
fn find_template_quotations<'t>(mut error: &'t str, finder: &mut SpanFinder<'t>) {
    while let Some((before, quote)) = error.find(['"', '`']).map(|at| error.split_at(at)) {
        let (quotation, rest) = quoted(quote);
        // The name of a function is code, and Nomad itself replaces some values.
        if !before.ends_with(" function ") && quotation != "[redacted]" && !is_request(before, quotation) {
            finder.add("EmbeddedTmpl", quotation);
        }
        error = rest;
    }
}

/// Returns true for the URL of a failed request, which Go reports as `Get "URL": …`. That URL is searched for
/// credentials like any other.
fn is_request(before: &str, quotation: &str) -> bool {
    [": Get ", ": Put ", ": Post "].iter().any(|method| before.ends_with(method))
        && ["http://", "https://"].iter().any(|scheme| quotation.starts_with(scheme))
        && !quotation.contains(char::is_whitespace)
}

/// Returns the part of a command that must be hidden. If the command is only a path, and the program's file name is too
/// short to count as a secret, that name is left out, because errors are much clearer with it.
#[doc(hidden)]
pub fn secret_part_of_command(command: &str) -> &str {
    let (directory, name) = command.rsplit_once('/').unwrap_or(("", command));
    if name.len() < SHORTEST_COPY && !command.contains(char::is_whitespace) { directory } else { command }
}
