//! Describes what a snapshot restore changed.

use super::acts::line;
use super::{Event, counted, first_few, kind};
use crate::cluster::acts::{Rollback, StatusRollback, Undone, UndoneItem, job_name};

/// Returns the clauses of a restore's own line, as in `; brought back job web; removed node alder, job api`.
pub(super) fn rollbacks(undone: &[Undone]) -> String {
    let mut text = String::new();
    for how in [Rollback::BroughtBack, Rollback::Removed, Rollback::RolledBack] {
        let names = names_of(undone, how);
        if !names.is_empty() {
            text += &format!("; {} {}", verb(how), names.join(", "));
        }
    }
    text
}

/// Returns the names of the first few objects that a restore changed in this way, with counts for the rest.
fn names_of(undone: &[Undone], how: Rollback) -> Vec<String> {
    const SHOWN_NODES: usize = 8;
    // Nodes have a list of their own, so that many jobs cannot hide them, nor many nodes the jobs.
    let mut nodes = Vec::new();
    let mut others = Vec::new();
    for item in undone.iter().filter(|item| item.how == how) {
        match &item.what {
            UndoneItem::Node(node) => nodes.push(format!("node {}", node.name)),
            UndoneItem::Job(key) => others.push(format!("job {}", job_name(key))),
            UndoneItem::Object(object) => others.push(object.title()),
        }
    }
    nodes.sort();
    let more = nodes.len().saturating_sub(SHOWN_NODES);
    let mut names: Vec<String> = nodes.into_iter().take(SHOWN_NODES).collect();
    if more > 0 {
        names.push(counted(more, "more node"));
    }
    if !others.is_empty() {
        names.push(first_few(&others));
    }
    names
}

/// Returns the event for one object that a restore changed, without the object's name.
pub(super) fn rollback(how: Rollback, detail: &str) -> Event {
    let kind = if how == Rollback::Removed { kind::UNDONE } else { kind::RESTORED };
    line(kind, format!("{} by a snapshot restore{detail}", verb(how)))
}

pub(super) fn status_rollback(StatusRollback { how, status }: &StatusRollback) -> Event {
    let detail = status.as_ref().map(|status| format!(": {} in the backup", status.as_str()));
    rollback(*how, &detail.unwrap_or_default())
}

fn verb(how: Rollback) -> &'static str {
    match how {
        Rollback::BroughtBack => "brought back",
        Rollback::Removed => "removed",
        Rollback::RolledBack => "rolled back",
    }
}
