//! Finds what a client's error quotes from a task's command or templates.
//!
//! The form of the error decides, because the entry that reports it does not carry the job.

use super::copies::SHORTEST_COPY;
use super::credentials::{SpanFinder, after, quoted};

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

pub(super) fn find<'t>(text: &'t str, found: &mut SpanFinder<'t>) {
    for (opening, closing) in AROUND_COMMANDS {
        if let Some((command, _)) = after(text, opening).and_then(|rest| rest.split_once(closing)) {
            found.add("Command", secret_part_of_command(command));
        }
    }
    if let Some(rest) = after(text, " with arguments").or_else(|| after(text, " --- args="))
        && let Some((_, list)) = rest.split_once('[')
    {
        found.add("Args", list.rsplit_once(']').map_or(list, |(arguments, _)| arguments));
    }
    if let Some(error) = after(text, "Template failed").or_else(|| after(text, "template: :")) {
        template_quotes(error, found);
    }
}

/// A quotation is from the template, or from a value that it read, unless it is the URL of a request that failed.
fn template_quotes<'t>(mut error: &'t str, found: &mut SpanFinder<'t>) {
    while let Some((before, quote)) = error.find(['"', '`']).map(|at| error.split_at(at)) {
        let (quotation, rest) = quoted(quote);
        // The name of a function is code, and Nomad itself replaces some values.
        if !before.ends_with(" function ") && quotation != "[redacted]" && !is_request(before, quotation) {
            found.add("EmbeddedTmpl", quotation);
        }
        error = rest;
    }
}

/// Go reports a failed request as `Get "URL": …`. The search for credentials covers that URL like any other.
fn is_request(before: &str, quotation: &str) -> bool {
    [": Get ", ": Put ", ": Post "].iter().any(|method| before.ends_with(method))
        && ["http://", "https://"].iter().any(|scheme| quotation.starts_with(scheme))
        && !quotation.contains(char::is_whitespace)
}

/// A command without the file name of its program, if that is too short to count as a secret. Errors about a command
/// are much clearer with that name.
#[doc(hidden)]
pub fn secret_part_of_command(command: &str) -> &str {
    let (directory, name) = command.rsplit_once('/').unwrap_or(("", command));
    if name.len() < SHORTEST_COPY && !command.contains(char::is_whitespace) { directory } else { command }
}
