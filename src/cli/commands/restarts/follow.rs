//! `restarts --follow`: the steps of restarts as they happen.

use raftscope::query::restarts::listing::{ListedRestart, RestartLister};
use raftscope::query::restarts::story::RestartStep;
use raftscope::render::Format;
use raftscope::render::text::visible;
use raftscope::replay::follow::StartCause;
use raftscope::run::feed::StepFeed;
use raftscope::types::Index;
use serde::Serialize;

use super::{RestartsCommand, alloc, pick};
use crate::cli::args::source::EvidenceSource;
use crate::cli::args::source::verdict;
use crate::cli::commands::audit;
use crate::cli::commands::follow;
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;

#[derive(Serialize)]
struct StepLine<'l> {
    /// Only without `--id`.
    #[serde(skip_serializing_if = "Option::is_none")]
    restart: Option<&'l str>,
    #[serde(flatten)]
    step: &'l RestartStep,
}

impl RestartsCommand {
    /// Ends with a signal, or with the restart that `--id` names.
    pub(super) fn follow(&self, source: &EvidenceSource, reporter: &Reporter) -> Result<Exit, CommandError> {
        follow::check_format(&self.output, "steps")?;
        let flags = &self.replay;
        let range = self.selection.range;
        if let Some(id) = self.id.clone().filter(|_| !flags.can_continue(range)) {
            return self.follow_altered(source, id, reporter);
        }
        let mut following = flags.follow(source.path(), flags.follow_plan(&self.selection)?, reporter)?;
        let bodies = following.bodies();
        let mut id = self.id.clone();
        let mut feed = StepFeed::default();
        while let Some(mut replay) = following.start()? {
            if following.cause() == StartCause::First {
                self.selection.filter.check(&replay.evidence)?;
            }
            feed.start_over(following.cause());
            let mut lister = RestartLister::new(&bodies);
            while following.advance(&mut replay, &mut [&mut lister])? {
                let mut found = self.found(&lister, &replay);
                if let Some(id) = &mut id {
                    if self.print_one(pick(&found, id)?, id, &mut feed, replay.range.1, reporter)? {
                        // The follower has warned already.
                        return Ok(source.exit(verdict::of_replay(replay, &reporter.muted())));
                    }
                } else {
                    found.restarts.extend(found.singles.into_iter().filter(|_| self.single));
                    self.print_new(&found.restarts, &mut feed, replay.range.1)?;
                }
                lister.forget_settled(replay.state());
            }
        }
        Ok(following.exit())
    }

    fn follow_altered(
        &self,
        source: &EvidenceSource,
        mut id: String,
        reporter: &Reporter,
    ) -> Result<Exit, CommandError> {
        let mut feed = StepFeed::default();
        let quiet = reporter.quieter();
        audit::follow::on_each_change(audit::follow::INTERVAL, source.paths(), reporter, |[before, _]| {
            let (restart, _, replay) = self.find_one(source, &id, if before.is_none() { reporter } else { &quiet })?;
            let has_ended = self.print_one(restart, &mut id, &mut feed, replay.range.1, reporter)?;
            Ok(if has_ended { Some(source.exit(verdict::of_replay(replay, reporter))) } else { None })
        })
    }

    /// True when the restart has ended.
    fn print_one(
        &self,
        listed: ListedRestart,
        id: &mut String,
        feed: &mut StepFeed,
        now: Index,
        reporter: &Reporter,
    ) -> Result<bool, CommandError> {
        let restart = &listed.restart;
        // Another one may begin like it later.
        id.clone_from(&restart.id);
        self.print_new(std::slice::from_ref(&listed), feed, now)?;
        if !restart.goes_on() {
            reporter.note(format!("{}: {}", restart.id, restart.status));
        }
        Ok(!restart.goes_on())
    }

    fn print_new(&self, restarts: &[ListedRestart], feed: &mut StepFeed, now: Index) -> Result<(), CommandError> {
        feed.news(restarts, now).iter().try_for_each(|(restart, step)| {
            self.print_step(&StepLine { restart: self.id.is_none().then_some(&restart.id), step })
        })
    }

    fn print_step(&self, line: &StepLine<'_>) -> Result<(), CommandError> {
        if self.output.style.format != Format::Table {
            return Ok(self.output.document(line)?);
        }
        let step = line.step;
        let restart = line.restart.map(|id| format!("{id}  ")).unwrap_or_default();
        let batch = step.batch.map(|batch| format!("batch {batch}")).unwrap_or_default();
        let time = step.time.as_deref().unwrap_or_default();
        let text = format!("{:>7}  {time:<30}  {restart}{batch:<8}  {:<8}  {}", step.index, alloc(step), step.what);
        Ok(self.output.ready_text(&format!("{}\n", visible(&text)))?)
    }
}
