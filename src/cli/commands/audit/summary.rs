//! Explains each count in the summary of one job, for `audit JOB`.

use raftscope::audit::answer::summary::{CountKind, ExplainedCount, ExplainedSummary};
use raftscope::audit::words::job_name;
use raftscope::render::Style;
use raftscope::types::JobKey;

use super::text::line;

pub fn text(summary: &ExplainedSummary, style: &Style) -> String {
    let mut text = String::new();
    let job = job_name(&JobKey::new(summary.namespace.clone(), summary.job.clone()));
    for counts in summary.counts.chunk_by(|a, b| a.group == b.group) {
        let counted = match counts.first().and_then(|count| count.group.as_ref()) {
            Some(group) => format!("allocations of group {group}"),
            None => "children".to_owned(),
        };
        line(&mut text, 0, &format!("The summary of {job} at entry {}, for the {counted}:", summary.index), style);
        let width = counts.iter().map(|count| label(count).len()).max().unwrap_or_default();
        for count in counts {
            let start = format!("  {:width$}  ", label(count));
            let mut wrapped = String::new();
            line(&mut wrapped, start.len(), &meaning(count, summary), style);
            text += &(start + wrapped.trim_start());
        }
        text.push('\n');
    }
    let mut note = "A total also counts what Nomad has since removed, which is not a fault. \
                    `nomad system reconcile summaries` lowers it to what still exists."
        .to_owned();
    if let Some(index) = summary.reconciled_at {
        note += &format!(" That command last ran at entry {index}.");
    }
    line(&mut text, 2, &note, style);
    text + "\n"
}

fn label(count: &ExplainedCount) -> String {
    format!("{:8} {}", count.counter, count.value.map_or("?".to_owned(), |value| value.to_string()))
}

fn meaning(count: &ExplainedCount, summary: &ExplainedSummary) -> String {
    let Some(value) = count.value else {
        return "current; a reconcile computed it, and the log lacks the result".to_owned();
    };
    if count.stale
        && let Some(group) = &count.group
    {
        return format!("stale: the job no longer has the group {group}; a reconcile removes its counts");
    }
    let Some(existing) = count.existing else {
        return "current: waiting for a place, as the scheduler last reported".to_owned();
    };
    match count.kind {
        CountKind::Current if value == existing => "current".to_owned(),
        CountKind::Current => format!("current, but should be {existing}"),
        CountKind::Total if value < existing => format!("total, but lower than the {existing} still listed"),
        CountKind::Total if value == 0 => "total".to_owned(),
        CountKind::Total => format!("total: {existing} still listed{}", gone_parts(count, summary)),
    }
}

/// Lists the parts of a total that no longer exist, each after a comma.
fn gone_parts(count: &ExplainedCount, summary: &ExplainedSummary) -> String {
    let snapshot = summary.snapshot_index.unwrap_or_default();
    let earlier = format!("removed before the snapshot at entry {snapshot}, probably by garbage collection");
    let parts = [
        (count.gone.collected, "removed by garbage collection"),
        (count.gone.purged, "purged"),
        (count.gone.before_snapshot, earlier.as_str()),
        (count.gone.unaccounted, "counted earlier and changed since"),
    ];
    parts.iter().filter(|(number, _)| *number > 0).map(|(number, words)| format!(", {number} {words}")).collect()
}
