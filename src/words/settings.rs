//! The words for a changed setting of a job, such as `check "alive" path / → /healthz`.

use crate::acts::job_settings::{SettingChange, SettingEdit, SettingStep};

pub(super) fn setting_change(SettingChange { path, how }: &SettingChange) -> String {
    // The innermost label identifies the block, so the steps before it are left out.
    let start = path.iter().rposition(|step| label(step).is_some()).unwrap_or(0);
    let name = Vec::from_iter(path.iter().skip(start).map(step)).join(" ");
    match how {
        SettingEdit::Value { from, to } => {
            let [from, to] = [from, to].map(|value| if value.is_empty() { "none" } else { value });
            format!("{name} {from} → {to}")
        }
        SettingEdit::Added => format!("{name} added"),
        SettingEdit::Removed => format!("{name} removed"),
        SettingEdit::Changed => format!("{name} changed"),
    }
}

fn step(step: &SettingStep) -> String {
    match label(step) {
        Some(label) => format!("{} \"{label}\"", field_name(&step.field)),
        None => field_name(&step.field),
    }
}

/// Nomad calls an unnamed check `service: "web" check`, which only repeats the label of its service.
fn label(step: &SettingStep) -> Option<&str> {
    step.item.as_deref().filter(|label| !label.starts_with("service: \""))
}

/// Returns the name that a job file has for a field. For most fields, that is the stored name in snake case.
fn field_name(field: &str) -> String {
    let name = match field {
        "Actions" | "Artifacts" | "Checks" | "Constraints" | "Devices" | "Networks" | "Secrets" | "Services"
        | "Spreads" | "Templates" | "VolumeMounts" | "Volumes" => field.trim_end_matches('s'),
        "RestartPolicy" | "ReschedulePolicy" => field.trim_end_matches("Policy"),
        "Affinities" => "affinity",
        "Identities" => "identity",
        "DestPath" | "RelativeDest" => "destination",
        "DynamicPorts" | "PortLabel" => "port",
        "ReservedPorts" => "static port",
        "EmbeddedTmpl" => "data",
        "Envvars" => "env",
        "LogConfig" => "logs",
        "LTarget" => "attribute",
        "RTarget" => "value",
        "ParameterizedJob" => "parameterized",
        "Specs" => "crons",
        _ => field.trim_start_matches("Getter"),
    };
    snake_case(name)
}

fn snake_case(name: &str) -> String {
    let mut snake = String::new();
    let mut previous = ' ';
    let mut letters = name.chars().peekable();
    while let Some(letter) = letters.next() {
        let follows_acronym = previous.is_ascii_uppercase() && letters.peek().is_some_and(char::is_ascii_lowercase);
        if letter.is_ascii_uppercase() && (previous.is_ascii_lowercase() || follows_acronym) {
            snake.push('_');
        }
        snake.push(letter.to_ascii_lowercase());
        previous = letter;
    }
    snake
}

#[cfg(test)]
mod tests;
