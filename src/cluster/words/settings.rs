//! Describes a changed setting of a job, as in `check "alive" path / → /healthz`.

use super::first_of;
use crate::cluster::acts::job_settings::{InputChange, SettingChange, SettingEdit, SettingStep};
use crate::cluster::model::derived::is_default_check_name;
use crate::cluster::model::fields::blocks::{has_public_keys, is_tag_list, name_in_job_file};
use crate::cluster::model::templates::InputKind;

const MAX_NAMED_INPUTS: usize = 6;

pub(super) fn setting_change(SettingChange { path, how, inputs, revealed }: &SettingChange) -> String {
    // The innermost label of a block identifies it, so the steps before it are left out.
    let is_block = |step: &SettingStep| !is_tag_list(&step.field) && !has_public_keys(&step.field);
    let start = path.iter().rposition(|step| is_block(step) && label(step).is_some()).unwrap_or(0);
    let name = path.iter().skip(start).map(step_words).collect::<Vec<_>>().join(" ");
    let edit = match (revealed, how) {
        (Some(values), _) => from_to(&values.from, &values.to),
        (None, SettingEdit::Value { from, to }) => from_to(from, to),
        (None, SettingEdit::Added) => "added".to_owned(),
        (None, SettingEdit::Removed) => "removed".to_owned(),
        (None, SettingEdit::Changed) => "changed".to_owned(),
        (None, SettingEdit::Reordered) => "order changed".to_owned(),
    };
    match [true, false].map(|is_added| input_names(inputs, is_added)) {
        [Some(added), Some(removed)] => format!("{name} {edit} (now reads {added} instead of {removed})"),
        [Some(added), None] => format!("{name} {edit} (now reads {added})"),
        [None, Some(removed)] => format!("{name} {edit} (no longer reads {removed})"),
        [None, None] => format!("{name} {edit}"),
    }
}

pub(super) fn from_to(from: &str, to: &str) -> String {
    [from, to].map(|value| if value.is_empty() { "none" } else { value }).join(" → ")
}

fn input_names(inputs: &[InputChange], is_added: bool) -> Option<String> {
    let names: Vec<_> = inputs.iter().filter(|input| input.is_added == is_added).map(input_name).collect();
    (!names.is_empty()).then(|| first_of(&names, MAX_NAMED_INPUTS))
}

fn input_name(input: &InputChange) -> String {
    let kind = match input.kind {
        InputKind::ConsulKey => "key",
        InputKind::ConsulKeyPrefix => "keys under",
        InputKind::ConsulService => "Consul service",
        InputKind::NomadService => "Nomad service",
        InputKind::Variable => "variable",
        InputKind::VariablePrefix => "variables under",
        InputKind::VaultSecret => "secret",
    };
    format!("{kind} {}", input.name)
}

fn step_words(step: &SettingStep) -> String {
    let field = name_in_job_file(&step.field);
    match label(step) {
        Some(label) if is_tag_list(&step.field) => format!("{} \"{label}\"", field.trim_end_matches('s')),
        Some(label) => format!("{field} \"{label}\""),
        None => field,
    }
}

/// Returns the label of a step, unless it is the name that Nomad gives a check by default.
fn label(step: &SettingStep) -> Option<&str> {
    step.item.as_deref().filter(|label| !is_default_check_name(label))
}

#[cfg(test)]
mod tests;
