//! Keeps a follower from printing a long series of harmless refused entries, such as those of a client that returns.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::audit::finding::{Finding, FindingKind, Severity};
use crate::entry::message_type::short;

/// This many harmless refusals of one type of entry are printed within a period.
const SHOWN: usize = 2;
const PERIOD: Duration = Duration::from_secs(600);

struct RefusalSeries {
    start: Instant,
    count: usize,
}

#[derive(Default)]
pub struct HarmlessRefusals {
    by_type: HashMap<Arc<str>, RefusalSeries>,
}

impl HarmlessRefusals {
    /// Removes the refusals that continue a series. It returns a sentence for each series that has just become too long.
    pub fn fold(&mut self, findings: &mut Vec<&Finding>, now: Instant) -> Vec<String> {
        self.by_type.retain(|_, series| now.duration_since(series.start) < PERIOD);
        let mut sentences = Vec::new();
        findings.retain(|finding| {
            if finding.kind != FindingKind::RejectedEntry || finding.severity != Severity::Note {
                return true;
            }
            let series = self.by_type.entry(finding.at.entry.clone()).or_insert(RefusalSeries { start: now, count: 0 });
            series.count += 1;
            if series.count == SHOWN + 1 {
                sentences.push(format!(
                    "More entries of the type {} were refused without harm to any count; `raftscope audit --all` lists them.",
                    short(&finding.at.entry)
                ));
            }
            series.count <= SHOWN
        });
        sentences
    }
}

#[cfg(test)]
mod tests {
    use crate::replay::clock::EntryRef;

    use super::*;

    #[test]
    fn only_harmless_refusals_are_folded_and_only_for_a_while() {
        let refusal = |severity| Finding { severity, ..Finding::new(FindingKind::RejectedEntry, EntryRef::default()) };
        let harmless = refusal(Severity::Note);
        let harmful = refusal(Severity::Warning);
        let mut refusals = HarmlessRefusals::default();
        let start = Instant::now();
        let mut lines = |finding, now| {
            let mut findings = vec![finding; 45];
            refusals.fold(&mut findings, now).len() + findings.len()
        };
        assert_eq!(lines(&harmless, start), 3);
        assert_eq!(lines(&harmless, start), 0);
        assert_eq!(lines(&harmful, start), 45);
        assert_eq!(lines(&harmless, start + PERIOD), 3);
    }
}
