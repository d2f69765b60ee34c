//! `doctor JOB` says so if the job was stopped, purged or scaled to 0: it then has no problem, and runs nothing.

use raftscope::error::Error;
use raftscope::history::subject::{self, Haystack, Subject};
use raftscope::history::{ActHistory, IdleJob, IdleWatch, Wanted};
use raftscope::ledger::LedgerFile;
use raftscope::render::Format;
use raftscope::replay::Replay;
use raftscope::replay::range::Range;
use raftscope::rows::LogBodies;
use raftscope::types::JobKey;

use super::DoctorCommand;
use crate::cli::terminal::Reporter;

impl DoctorCommand {
    /// The job that the name or the filter asks about.
    fn job(&self, find: impl FnOnce(&str, Option<&str>) -> Result<JobKey, Error>) -> Option<JobKey> {
        let filter = &self.query.rows.filter;
        match filter.subject() {
            Some(Subject::Job(key)) => Some(key.clone()),
            Some(_) => None,
            None => find(filter.one_job()?, filter.one_namespace()).ok(),
        }
    }

    /// The subscribers that find out, if the question is about one job.
    pub(super) fn watch_job<'b>(
        &self,
        replay: &Replay,
        bodies: &'b LogBodies<'_>,
    ) -> Option<(IdleWatch, ActHistory<'b>)> {
        let job = self.job(|name, namespace| subject::find_job(name, namespace, Haystack::Log(replay)))?;
        let wanted = Wanted { subject: Some(Subject::Job(job.clone())), ..Wanted::default() };
        Some((IdleWatch::new(job), ActHistory::answering(&wanted, replay, bodies)))
    }

    pub(super) fn idle_in_ledger(&self, ledger: &LedgerFile) -> Result<Option<IdleJob>, Error> {
        let Some(job) = self.job(|name, namespace| ledger.find_job(name, namespace)) else { return Ok(None) };
        let range = Range { since: None, ..self.query.range.get() };
        let wanted = Wanted { subject: Some(Subject::Job(job.clone())), ..Wanted::default() };
        let mut acts = Vec::new();
        ledger.acts(&wanted, &ledger.event_span(&range, ())?, |page| {
            acts.extend(page.into_iter().filter(|act| wanted.takes_act(act)));
            Ok(())
        })?;
        Ok(IdleJob::of_acts(&job, &acts))
    }

    pub(super) fn print_idle(&self, idle: Option<IdleJob>, reporter: &Reporter) -> Result<(), Error> {
        match idle.filter(|_| !reporter.is_quiet()) {
            Some(idle) if self.output.style.format == Format::Table => self.output.text(&format!("{idle}.\n\n"))?,
            Some(idle) => reporter.note(idle.to_string()),
            None => {}
        }
        Ok(())
    }
}
