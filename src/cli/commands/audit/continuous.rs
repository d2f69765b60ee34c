//! `audit --follow` on one server's log: a single replay that continues, and with `--db` a commit after each read.

use std::collections::HashSet;
use std::path::Path;

use raftscope::audit::negative::NegativeTracker;
use raftscope::audit::report::{AuditReport, FailOn};
use raftscope::audit::{Audit, Audited};
use raftscope::doctor::IncidentWatch;
use raftscope::error::Error;
use raftscope::filter::Filter;
use raftscope::ledger::Ledger;
use raftscope::metrics::Observation;
use raftscope::record::{self, Recorder};
use raftscope::replay::Replay;

use super::AuditCommand;
use super::follow::{FindingLines, INTERVAL};
use crate::cli::commands::follow::{Turn, check_format};
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;

impl AuditCommand {
    pub(super) fn follow_log(&self, path: &Path, reporter: &Reporter) -> Result<Exit, Error> {
        check_format(&self.output, "findings")?;
        let (types, options, reporter) = (&self.selection.types, self.options(), &reporter.immediate());
        let plan = self.replay.follow_plan(&self.selection)?;
        let mut following = self.replay.follow(path, plan, reporter)?;
        following.interval = self.old.interval.unwrap_or(INTERVAL);
        let bodies = following.bodies();
        let (server, mut watch) = (self.metrics.serve(reporter)?, IncidentWatch::new(path.to_owned()));
        let mut ledger = options.db.map(Ledger::open_to_record).transpose()?;
        let (mut findings, mut summary) = (FindingLines::new(&self.output), None);
        while let Some(mut replay) = following.start()? {
            if summary.is_none() {
                self.selection.filter.check(&replay.evidence)?;
            }
            findings.feed.start_over(following.cause());
            watch.start_over(following.cause(), &replay);
            let mut audit = Audit::of_log(&replay, &bodies, types.clone(), options.min_running);
            let recorder = ledger.take().map(|ledger| Recorder::new(ledger, &replay, &bodies, types, options.ledger));
            let mut recorder = recorder.transpose()?.map(|one| one.deferring_flushes(following.longest_turn()));
            let (mut revision, mut reported) = (None, HashSet::new());
            loop {
                // A finding is printed in the turn that replays its entry.
                let mut negatives = NegativeTracker::default();
                let mut subscribers = record::subscribers(&mut audit, recorder.as_mut());
                subscribers.push(&mut negatives);
                let Some(turn) = following.advance_or_wait(&mut replay, &mut subscribers)? else { break };
                audit.proven = audit.proven.max(replay.proven);
                let has_changed = turn == Turn::Grew && revision.replace(audit.revision()) != Some(audit.revision());
                let mut audited = has_changed.then(|| audit.so_far(replay.state()));
                if let Some(recorder) = recorder.as_mut().filter(|_| turn == Turn::Grew) {
                    if let Some(audited) = audited.as_mut().filter(|_| self.fail_on == FailOn::New) {
                        recorder.mark_known(audited);
                    }
                    recorder.commit(replay.state(), audited.as_mut(), audit.forgotten().before, reporter)?;
                }
                if let Some((server, recorder)) = server.as_ref().zip(recorder.as_mut()) {
                    let is_due = turn != Turn::Unknown && server.wants_observation();
                    let observation = is_due.then(|| observe(recorder, &mut watch, &replay));
                    server.publish(observation.transpose()?, following.failed_reads());
                }
                if let Some(recorder) = &mut recorder {
                    recorder.flush_if_due(&replay)?;
                }
                let Some(audited) = audited else { continue };
                // A report tries the remedy on a copy of the state, so only a new finding is worth one.
                let found: HashSet<_> = audited.all_findings().iter().map(|f| (f.kind, f.at.index)).collect();
                if !found.is_subset(&reported) {
                    findings.print_new(&self.report_so_far(&audit, audited, &mut replay)?, &negatives)?;
                }
                reported = found;
                audit.forget_settled(replay.state());
            }
            ledger = recorder.map(|recorder| recorder.stop(replay.state())).transpose()?;
            // The files can be gone if the replay starts over; the next one then brings the summary.
            summary = Some(self.report_so_far(&audit, audit.so_far(replay.state()), &mut replay));
        }
        findings.summary(&summary.unwrap_or_else(|| super::of_nothing(path))?, reporter)?;
        Ok(following.exit())
    }

    fn report_so_far(&self, audit: &Audit<'_>, audited: Audited, replay: &mut Replay) -> Result<AuditReport, Error> {
        // This learns of new tokens. A name that the log has since lost is no mistake.
        let _ = self.selection.filter.check(&replay.evidence);
        let mut report = self.plan().report(audited, replay, ())?;
        self.apply_baseline(&mut report);
        report.complete &= !audit.forgotten().has_damage;
        if self.selection.filter.is_empty() && replay.since().is_none() {
            report.healed += audit.forgotten().healed;
        }
        Ok(report)
    }
}

/// Like the ledger, the metrics cover the whole cluster.
fn observe(recorder: &mut Recorder<'_>, watch: &mut IncidentWatch, replay: &Replay) -> Result<Observation, Error> {
    let report = recorder.diagnose(watch, replay)?;
    let observation = Observation::of_replay(report, recorder.doctor(), replay, &Filter::default());
    Ok(observation.with_ledger(&recorder.ledger_summary()?))
}
