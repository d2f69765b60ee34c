//! One line for each changed object that people manage. Between two backups, most other rows are the scheduler's.

use raftscope::fsm::table::TableName;
use raftscope::questions::changes::ChangeLine;
use raftscope::questions::diff::StateChange;
use raftscope::render::text::visible;
use raftscope::replay::Replay;
use serde_json::Value;

/// Fields that change along with any other.
const BOOKKEEPING: &[&str] = &["Index", "SubmitTime", "ModifyTime", "UpdatedAt", "Hash", "NomadTokenID", "Stable"];
const FIELDS_SHOWN: usize = 3;
const LONGEST_VALUE: usize = 40;

pub fn text(changes: &[StateChange], new: &Replay, limit: Option<usize>) -> String {
    let lines = changes.iter().filter_map(|change| match change {
        StateChange::Row(_, line) => Some(line),
        StateChange::Table(..) => None,
    });
    let lines: Vec<_> = lines.filter(|line| !BOOKKEEPING.iter().any(|name| line.field.ends_with(name))).collect();
    let sentences = lines.chunk_by(|a, b| a.id == b.id).filter_map(|lines| sentence(lines, new));
    let text: String =
        sentences.take(limit.unwrap_or(usize::MAX)).map(|line| visible(&line).into_owned() + "\n").collect();
    if text.is_empty() { text } else { text + "\n" }
}

fn noun(table: TableName) -> Option<&'static str> {
    Some(match table {
        TableName::Jobs => "job",
        TableName::Nodes => "node",
        TableName::NodePools => "node pool",
        TableName::Namespaces => "namespace",
        TableName::Variables => "variable",
        TableName::AclPolicies => "policy",
        TableName::AclTokens => "token",
        TableName::AclRoles => "role",
        TableName::AclAuthMethods => "auth method",
        TableName::AclBindingRules => "binding rule",
        TableName::CsiVolumes | TableName::HostVolumes => "volume",
        _ => return None,
    })
}

/// Describes the changes of one row.
fn sentence(lines: &[&ChangeLine], new: &Replay) -> Option<String> {
    let first = lines.first()?;
    let (id, noun) = (&first.id, noun(first.id.table)?);
    if first.field.is_empty() {
        let row: Value = serde_json::from_slice(&first.after.as_ref().or(first.before.as_ref())?.0).ok()?;
        let text = |key: &str| row.get(key)?.as_str().filter(|text| !text.is_empty() && **text != *id.key.id);
        let name = text("Name").map_or_else(|| id.to_string(), |name| format!("{name} ({id})"));
        let verb = if first.after.is_some() { "is new" } else { "is gone" };
        return text("ParentID").is_none().then(|| format!("{noun} {name} {verb}"));
    }
    if id.table == TableName::Jobs && new.state().job(&id.key)?.parent().is_some() {
        return None;
    }
    let mut fields: Vec<_> = lines.iter().take(FIELDS_SHOWN).map(|line| field_words(line)).collect();
    fields.extend((lines.len() > FIELDS_SHOWN).then(|| format!("and {} more", lines.len() - FIELDS_SHOWN)));
    Some(format!("{noun} {id} changed: {}", fields.join(", ")))
}

fn field_words(line: &ChangeLine) -> String {
    let (field, before, after) = (line.field_text(), line.before_text(), line.after_text());
    let is_short = |value: &str| (1..=LONGEST_VALUE).contains(&value.len());
    if is_short(&before) && is_short(&after) { format!("{field} {before} → {after}") } else { field }
}
