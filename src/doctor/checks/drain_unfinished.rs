//! A node is draining.

use super::*;
use crate::acts::job_name;
use crate::entry::body::details::DrainDetails;
use crate::fsm::row::Alloc;
use crate::words::times;

pub struct DrainUnfinished;

impl Check for DrainUnfinished {
    fn name(&self) -> &'static str {
        "drain_unfinished"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow { finds: "a drain, with the jobs that hold it up", severity: ManualSeverity::Warning }
    }

    fn of_several(&self, tense: Tense) -> Option<&'static str> {
        Some(tense.pick("are draining", "were draining"))
    }

    fn node<'e>(&self, node: CheckedNode<'e>) -> Option<Symptom<'e>> {
        let (cluster, drain) = (node.cluster, node.row.drain?);
        symptom(move || {
            let mut left: Vec<&Alloc> =
                cluster.tracker.allocs_on(&node.row.id).filter_map(|id| Some(&**cluster.state.alloc(id)?)).collect();
            // System jobs are stopped last, so they hold up nothing.
            left.retain(|alloc| alloc.job.as_ref().is_none_or(|job| !job.system));
            let holders = listed(left.iter().map(|alloc| holder(cluster, alloc)));
            let deadline = cluster.stored.value(drain.origin).read::<DrainDetails<'_>>().deadline;
            let deadline = match Mark::at(cluster.now.index, deadline.unix_nanos()).time.filter(|_| !deadline.is_zero())
            {
                Some(time) => format!("deadline {}", times::in_utc(time)),
                None => "no deadline".to_owned(),
            };
            let cause = causes::nodes::drain(node);
            let unknown = || cluster.onset(node.row.indexes.modify, drain.started_at.unix_nanos());
            let since = cause.as_ref().map_or_else(unknown, |cause| cause.at());
            let text = move |t: Tense| {
                let left = if holders.is_empty() {
                    String::new()
                } else {
                    format!(": it still {} {holders}", t.pick("runs", "ran"))
                };
                format!("{} ({deadline}){left}", t.pick("has not finished draining", "was draining"))
            };
            Diagnosis::warning(since, text).because(|| cause).in_allocs(left)
        })
    }
}

fn holder(cluster: &ClusterView<'_>, alloc: &Alloc) -> String {
    let reason =
        if cluster.tracker.job(&alloc.job_key).unplaced.as_ref().is_some_and(|unplaced| !unplaced.is_superseded) {
            " (its replacement cannot be placed)"
        } else if cluster.state.job(&alloc.job_key).is_some_and(|job| job.kind == "batch") {
            " (a batch job, which may finish first)"
        } else {
            ""
        };
    job_name(&alloc.job_key) + reason
}
