//! `report --format markdown` on a log. It has no charts, so one replay is enough.

use raftscope::audit::words;
use raftscope::doctor::{DoctorReport, Mark};
use raftscope::error::Error;
use raftscope::replay::Purpose;
use raftscope::report::markdown::{self, ReportSource};
use raftscope::report::postmortem::PostMortem;
use raftscope::types::Index;

use super::{MadePage, ReportCommand};
use crate::cli::args::source::Source;
use crate::cli::output::terminal::Reporter;

impl ReportCommand {
    pub(super) fn markdown_of_log(&self, source: &Source, reporter: &Reporter) -> Result<MadePage, Error> {
        let mut origin = ReportSource { doubts: Vec::new(), is_filtered: false };
        let Some(mut replay) = self.db.open(source, &self.selection, Purpose::History, reporter)? else {
            origin.doubts.push("nothing was checked, because there are no entries".to_owned());
            let nothing = PostMortem::of_acts(
                DoctorReport::new(Vec::new(), &[], Mark::default(), false, source.path()),
                0,
                &[],
                None,
            );
            return Ok(MadePage { text: markdown::post_mortem(&nothing, &origin), complete: false, is_empty: true });
        };
        // A name becomes part of the filter when the log is opened.
        origin.is_filtered = !self.selection.filter.is_empty();
        let (audit, mortem) = self.examine(&mut replay, source, reporter)?;
        let complete = mortem.diagnosis().is_answered();
        if !audit.evidence.altered.is_empty() {
            origin.doubts.push(format!(
                "this is not what happened: the log was altered ({})",
                audit.evidence.altered.join("; ")
            ));
        }
        origin.doubts.extend(audit.findings.iter().filter(|finding| finding.is_about_evidence()).map(words::finding));
        if let Some(limits) = mortem.diagnosis().coverage.as_ref().filter(|limits| !limits.short_text.is_empty()) {
            origin.doubts.push(limits.short_text.clone());
        } else if !complete {
            origin
                .doubts
                .push("a problem could hide in the part of the evidence that is missing or unreadable".to_owned());
        }
        origin.doubts.extend(not_listed_before(replay.base.index(), replay.since().unwrap_or_default()));
        let text = markdown::post_mortem(&mortem, &origin);
        Ok(MadePage { text, complete, is_empty: audit.nothing_checked.is_some() })
    }
}

/// `base` is the first entry with a state, and `first` is where the report begins.
pub(super) fn not_listed_before(base: Index, first: Index) -> Option<String> {
    (base > Index(0) && base >= first.prev())
        .then(|| format!("which problems had ended by entry {base}: the evidence has no older state"))
}
