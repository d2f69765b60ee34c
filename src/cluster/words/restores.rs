//! Words for what a snapshot restore changed.

use super::acts::line;
use super::{Event, counted, first_few, kind};
use crate::cluster::acts::{Rollback, StatusRollback, Undone, UndoneItem, job_name};

/// The clauses of a restore's own line, as in `; brought back job web; removed node alder, job api`.
pub(super) fn rollbacks(undone: &[Undone]) -> String {
    const SHOWN_NODES: usize = 8;
    let clause = |how: Rollback| {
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
        names.extend((more > 0).then(|| counted(more, "more node")));
        names.extend((!others.is_empty()).then(|| first_few(&others)));
        (!names.is_empty()).then(|| format!("; {} {}", verb(how), names.join(", ")))
    };
    [Rollback::BroughtBack, Rollback::Removed, Rollback::RolledBack].into_iter().filter_map(clause).collect()
}

/// The line for one object, without its name.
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
