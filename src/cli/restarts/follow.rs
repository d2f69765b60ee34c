//! `restarts --follow`: the steps of restarts as they happen.

use std::collections::HashSet;
use std::path::Path;

use raftscope::error::Error;
use raftscope::follow::StartCause;
use raftscope::render::Format;
use raftscope::render::text::visible;
use raftscope::restarts::listing::{ListedRestart, RestartLister};
use raftscope::restarts::story::RestartStep;
use raftscope::types::{Index, Term};
use serde::Serialize;

use super::{RestartsCommand, alloc, pick};
use crate::cli::audit;
use crate::cli::exit::Exit;
use crate::cli::follow::{self, Following};
use crate::cli::terminal::Reporter;

/// A step without its batch and time, which later entries can correct.
#[derive(PartialEq, Eq, Hash)]
struct StepKey {
    index: Index,
    term: Term,
    alloc: Option<String>,
    what: String,
}

#[derive(Default)]
struct PrintedSteps {
    /// Of the restarts that are still remembered.
    keys: HashSet<StepKey>,
    /// A replay that has just started over repeats the entries up to this one.
    repeated: Index,
}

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
    pub(super) fn follow(&self, path: &Path, reporter: &Reporter) -> Result<Exit, Error> {
        follow::check_format(&self.output, "steps")?;
        let (flags, range) = (&self.query.replay, self.query.range.get());
        if let Some(id) = self.id.clone().filter(|_| !flags.can_continue(range)) {
            return self.follow_altered(path, id, reporter);
        }
        let mut following = Following::open(path, flags.follow_plan(range, &self.query.rows.types)?, reporter)?;
        let bodies = following.bodies();
        let (mut id, mut printed, mut heard) = (self.id.clone(), PrintedSteps::default(), Index(0));
        while let Some(mut replay) = following.start()? {
            match following.cause() {
                StartCause::First => self.query.rows.filter.check(&replay.evidence)?,
                StartCause::Replaced => printed = PrintedSteps::default(),
                StartCause::Reinterpreted => printed.repeated = heard,
                StartCause::Overwritten(first) => printed.repeated = first.prev(),
            }
            let mut lister = RestartLister::new(&bodies);
            while following.advance(&mut replay, &mut [&mut lister])? {
                let mut found = self.found(&lister, &replay);
                if let Some(id) = &mut id {
                    if self.print_one(pick(&found, id)?, id, &mut printed, reporter)? {
                        // The follower has warned already.
                        return Ok(flags.judge(replay, &reporter.muted()));
                    }
                } else {
                    found.restarts.extend(found.singles.into_iter().filter(|_| self.single));
                    self.print_new(&found.restarts, &mut printed)?;
                }
                lister.forget_settled(replay.state());
                heard = replay.range.1;
            }
        }
        Ok(following.exit())
    }

    fn follow_altered(&self, path: &Path, mut id: String, reporter: &Reporter) -> Result<Exit, Error> {
        let (mut printed, quiet) = (PrintedSteps::default(), reporter.quieter());
        audit::follow::on_each_change(audit::follow::INTERVAL, &[path.to_path_buf()], reporter, |[before, _]| {
            let (restart, _, replay) = self.find_one(path, &id, if before.is_none() { reporter } else { &quiet })?;
            let has_ended = self.print_one(restart, &mut id, &mut printed, reporter)?;
            Ok(has_ended.then(|| self.query.replay.judge(replay, reporter)))
        })
    }

    /// True when the restart has ended.
    fn print_one(
        &self,
        listed: ListedRestart,
        id: &mut String,
        printed: &mut PrintedSteps,
        reporter: &Reporter,
    ) -> Result<bool, Error> {
        let restart = &listed.restart;
        // Another one may begin like it later.
        id.clone_from(&restart.id);
        self.print_new(std::slice::from_ref(&listed), printed)?;
        if !restart.goes_on() {
            reporter.note(format!("{}: {}", restart.id, restart.status));
        }
        Ok(!restart.goes_on())
    }

    fn print_new(&self, restarts: &[ListedRestart], printed: &mut PrintedSteps) -> Result<(), Error> {
        let before = std::mem::take(printed);
        for listed in restarts {
            for step in &listed.story() {
                let key =
                    StepKey { index: step.index, term: step.term, alloc: step.alloc.clone(), what: step.what.clone() };
                if step.index > before.repeated && !before.keys.contains(&key) {
                    self.print_step(&StepLine { restart: self.id.is_none().then_some(&listed.restart.id), step })?;
                }
                printed.keys.insert(key);
            }
        }
        Ok(())
    }

    fn print_step(&self, line: &StepLine<'_>) -> Result<(), Error> {
        if self.output.style.format != Format::Table {
            return self.output.document(line);
        }
        let step = line.step;
        let restart = line.restart.map(|id| format!("{id}  ")).unwrap_or_default();
        let batch = step.batch.map(|batch| format!("batch {batch}")).unwrap_or_default();
        let time = step.time.as_deref().unwrap_or_default();
        let text = format!("{:>7}  {time:<30}  {restart}{batch:<8}  {:<8}  {}", step.index, alloc(step), step.what);
        self.output.ready_text(&format!("{}\n", visible(&text)))
    }
}
