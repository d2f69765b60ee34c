//! Summarises the difference between two backups, with one line for each changed object that people manage. Most other
//! rows are the scheduler's.

use std::collections::BTreeMap;

use raftscope::fsm::table::TableName;
use raftscope::query::questions::changes::ChangeLine;
use raftscope::query::questions::diff::StateChange;
use raftscope::render::card::{Card, CardTable};
use raftscope::render::table::Heading;
use raftscope::render::text::brief;
use raftscope::replay::Replay;
use raftscope::rows::{self, LogBodies, RowId};
use serde_json::Value;

use crate::cli::error::CommandError;

/// The overview leaves out the fields with these endings, because they change along with any other field.
const BOOKKEEPING: &[&str] =
    &["Index", "SubmitTime", "ModifyTime", "UpdatedAt", "Hash", "NomadTokenID", "Stable", "ComputedClass"];
/// A table with more lines would push the overview off the screen.
const MAX_TABLE_LINES: usize = 40;
const FIELDS_SHOWN: usize = 3;
const LONGEST_VALUE: usize = 40;

/// Returns a sentence for each changed object. `new` has the later of the two states.
pub fn sentences(changes: &[StateChange], new: &Replay) -> Result<Vec<String>, CommandError> {
    let bodies = LogBodies::of(&new.evidence);
    let mut names = Vec::new();
    for table in [TableName::Nodes, TableName::AclTokens, TableName::AclRoles, TableName::HostVolumes] {
        for (id, row) in rows::all(table, new.state()) {
            names.push((id, row.build(&bodies)?.text("Name").to_owned()));
        }
    }
    let lines = changes.iter().filter_map(|change| match change {
        StateChange::Row(_, line) => Some(line),
        StateChange::Table(..) => None,
    });
    let lines = lines.filter(|line| !BOOKKEEPING.iter().any(|name| line.field.ends_with(name)));
    let lines: Vec<_> = lines.filter(|line| !line.field.starts_with("/Events")).collect();
    Ok(lines.chunk_by(|a, b| a.id == b.id).filter_map(|lines| sentence(lines, new, &names)).collect())
}

/// Says how many rows of each table differ, in place of a long list of fields. Returns false if the list is short.
pub fn add_counts(card: &mut Card, changes: &[StateChange]) -> bool {
    let lines = changes.iter().filter_map(|change| match change {
        StateChange::Row(_, line) if !line.is_index_only() => Some(line),
        _ => None,
    });
    let lines: Vec<_> = lines.collect();
    if lines.len() <= MAX_TABLE_LINES {
        return false;
    }
    let mut tables: BTreeMap<&str, BTreeMap<&str, usize>> = BTreeMap::new();
    for line in lines.chunk_by(|a, b| a.id == b.id).filter_map(|row| row.first()) {
        *tables.entry(line.id.table.name()).or_default().entry(line.change).or_default() += 1;
    }
    let mut summary = CardTable::new([Heading::text("Table"), Heading::text("Rows")]);
    for (table, counts) in tables {
        let counts: Vec<_> = counts.iter().map(|(change, rows)| format!("{rows} {change}")).collect();
        summary.row(vec![table.into(), counts.join(", ").into()]);
    }
    card.table(summary);
    card.sentences(format!("To see the {} changes, add --tables, --filter, --limit or --json.", lines.len()));
    true
}

/// Returns the noun for a row of a table, or `None` if people do not manage its rows.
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

/// Describes the changes of one row. Returns `None` for a child job, and for any other row that people do not manage.
fn sentence(lines: &[&ChangeLine], new: &Replay, names: &[(RowId, String)]) -> Option<String> {
    let first = lines.first()?;
    let id = &first.id;
    let noun = noun(first.id.table)?;
    // A change without a field adds or removes the whole row.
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
    if lines.len() > FIELDS_SHOWN {
        fields.push(format!("and {} more", lines.len() - FIELDS_SHOWN));
    }
    let name = names.iter().find(|(row, name)| row == id && !name.is_empty());
    let name = name.map_or_else(|| id.to_string(), |(_, name)| format!("{name} ({})", brief(&id.to_string())));
    Some(format!("{noun} {name} changed: {}", fields.join(", ")))
}

fn field_words(line: &ChangeLine) -> String {
    let field = line.field_text();
    let before = line.before_text();
    let after = line.after_text();
    let is_short = |value: &str| (1..=LONGEST_VALUE).contains(&value.len());
    if is_short(&before) && is_short(&after) { format!("{field} {before} → {after}") } else { field }
}
