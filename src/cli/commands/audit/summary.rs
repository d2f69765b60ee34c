//! Explains each count in the summary of one job, for `audit JOB`.

use raftscope::audit::answer::summary::{CountKind, ExplainedCount, ExplainedSummary};
use raftscope::audit::words::job_name;
use raftscope::render::card::{Card, CardTable};
use raftscope::render::table::Heading;
use raftscope::types::JobKey;

const HEADINGS: [Heading; 3] = [Heading::text("Counter"), Heading::number("Now"), Heading::text("Meaning")];

pub fn cards(summary: &ExplainedSummary) -> Vec<Card> {
    let mut cards = Vec::new();
    let job = job_name(&JobKey::new(summary.namespace.clone(), summary.job.clone()));
    for counts in summary.counts.chunk_by(|a, b| a.group == b.group) {
        let counted = match counts.first().and_then(|count| count.group.as_ref()) {
            Some(group) => format!("allocations of group {group}"),
            None => "children".to_owned(),
        };
        let mut table = CardTable::new(HEADINGS);
        for count in counts {
            let value = count.value.map_or("?".to_owned(), |value| value.to_string());
            table.row(vec![count.counter.into(), value.into(), meaning(count, summary).into()]);
        }
        let mut card = Card::new(format!("The summary of {job} at entry {}, for the {counted}:", summary.index));
        card.table(table);
        cards.push(card);
    }
    let mut note = "A total also counts what Nomad has since removed, which is not a fault. \
                    `nomad system reconcile summaries` lowers it to what still exists."
        .to_owned();
    if let Some(index) = summary.reconciled_at {
        note += &format!(" That command last ran at entry {index}.");
    }
    cards.push(Card::of_sentences([note]));
    cards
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
