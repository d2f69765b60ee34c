//! `report --format markdown` on a log. It has no charts, so one replay is enough.

use std::path::Path;

use raftscope::audit::words;
use raftscope::doctor::{DoctorReport, Mark};
use raftscope::error::Error;
use raftscope::replay::Purpose;
use raftscope::report::markdown::{self, ReportSource};
use raftscope::report::postmortem::PostMortem;
use raftscope::types::Index;

use super::{MadePage, ReportCommand};
use crate::cli::output::terminal::Reporter;

impl ReportCommand {
    pub(super) fn markdown_of_log(&self, path: &Path, reporter: &Reporter) -> Result<MadePage, Error> {
        let mut source = ReportSource { doubts: Vec::new(), is_filtered: false };
        let Some(mut replay) = self.db.open(&self.query, path, Purpose::History, reporter)? else {
            source.doubts.push("nothing was checked, because there are no entries".to_owned());
            let nothing =
                PostMortem::of_acts(DoctorReport::new(Vec::new(), &[], Mark::default(), false, path), 0, &[], None);
            return Ok(MadePage { text: markdown::post_mortem(&nothing, &source), complete: false, is_empty: true });
        };
        // A name becomes part of the filter when the log is opened.
        source.is_filtered = !self.query.rows.filter.is_empty();
        let (audit, mortem) = self.examine(&mut replay, path, reporter)?;
        let complete = mortem.diagnosis().is_answered();
        if !audit.evidence.altered.is_empty() {
            source.doubts.push(format!(
                "this is not what happened: the log was altered ({})",
                audit.evidence.altered.join("; ")
            ));
        }
        source.doubts.extend(audit.findings.iter().filter(|finding| finding.is_about_evidence()).map(words::finding));
        if let Some(limits) = mortem.diagnosis().coverage.as_ref().filter(|limits| !limits.short_text.is_empty()) {
            source.doubts.push(limits.short_text.clone());
        } else if !complete {
            source
                .doubts
                .push("a problem could hide in the part of the evidence that is missing or unreadable".to_owned());
        }
        source.doubts.extend(not_listed_before(replay.base.index(), replay.since().unwrap_or_default()));
        let text = markdown::post_mortem(&mortem, &source);
        Ok(MadePage { text, complete, is_empty: audit.nothing_checked.is_some() })
    }
}

/// `base` is the first entry with a state, and `first` is where the report begins.
pub(super) fn not_listed_before(base: Index, first: Index) -> Option<String> {
    (base > Index(0) && base >= first.prev())
        .then(|| format!("which problems had ended by entry {base}: the evidence has no older state"))
}
