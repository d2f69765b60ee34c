//! Implements `restarts --follow`, which prints the steps of restarts as they happen.

use raftscope::query::restarts::listing::{ListedRestart, RestartLister};
use raftscope::query::restarts::story::RestartStep;
use raftscope::render::Format;
use raftscope::render::table::StreamedRow;
use raftscope::replay::follow::StartCause;
use raftscope::run::feed::StepFeed;
use raftscope::types::Index;
use serde::Serialize;

use super::{RestartsCommand, pick, short_alloc_id};
use crate::cli::args::source::EvidenceSource;
use crate::cli::args::source::verdict;
use crate::cli::commands::audit;
use crate::cli::commands::follow;
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;

#[derive(Serialize)]
struct StepLine<'l> {
    /// The ID of the restart, which is left out with `--id`.
    #[serde(skip_serializing_if = "Option::is_none")]
    restart: Option<&'l str>,
    #[serde(flatten)]
    step: &'l RestartStep,
}

impl RestartsCommand {
    /// Follows the log until a signal arrives, or until the restart that `--id` names has ended.
    pub(super) fn follow(&self, source: &EvidenceSource, reporter: &Reporter) -> Result<Exit, CommandError> {
        follow::check_format(&self.output, "steps")?;
        let flags = &self.replay;
        let range = self.selection.range;
        if let Some(id) = &self.id
            && !flags.can_continue(range)
        {
            return self.follow_altered(source, id.clone(), reporter);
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
                let mut list = self.selected_restarts(&lister, &replay);
                if let Some(id) = &mut id {
                    if self.print_one(pick(&list, id)?, id, &mut feed, replay.range.1, reporter)? {
                        // The follower has warned already.
                        return Ok(source.exit(verdict::of_replay(replay, &reporter.muted())));
                    }
                } else {
                    if self.single {
                        list.restarts.append(&mut list.singles);
                    }
                    self.print_new(&list.restarts, &mut feed, replay.range.1)?;
                }
                lister.forget_settled(replay.state());
            }
        }
        Ok(following.exit())
    }

    /// Follows one restart when the options keep a replay from continuing, by replaying again after each change.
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

    /// Prints the new steps of one restart, and returns true if it has ended.
    fn print_one(
        &self,
        listed: ListedRestart,
        id: &mut String,
        feed: &mut StepFeed,
        now: Index,
        reporter: &Reporter,
    ) -> Result<bool, CommandError> {
        let restart = &listed.restart;
        // `id` may be only a prefix, which a later restart could match too.
        id.clone_from(&restart.id);
        self.print_new(std::slice::from_ref(&listed), feed, now)?;
        if !restart.goes_on() {
            reporter.note(format!("{}: {}", restart.id, restart.status));
        }
        Ok(!restart.goes_on())
    }

    fn print_new(&self, restarts: &[ListedRestart], feed: &mut StepFeed, now: Index) -> Result<(), CommandError> {
        for (restart, step) in &feed.news(restarts, now) {
            self.print_step(&StepLine { restart: self.id.is_none().then_some(&restart.id), step })?;
        }
        Ok(())
    }

    fn print_step(&self, line: &StepLine<'_>) -> Result<(), CommandError> {
        if self.output.style.format != Format::Table {
            return Ok(self.output.document(line)?);
        }
        let step = line.step;
        let time = step.time.as_deref().unwrap_or_default();
        let mut row = StreamedRow::new(&self.output.style).number(step.index.0, 7).text(time, 30);
        if let Some(id) = line.restart {
            row = row.text(id, 0);
        }
        let batch = step.batch.map(|batch| format!("batch {batch}")).unwrap_or_default();
        Ok(self.output.streamed_row(row.text(&batch, 8).text(short_alloc_id(step), 8), &step.what)?)
    }
}
