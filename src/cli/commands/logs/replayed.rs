//! Lists entries along a replay, which shows the jobs that each entry belongs to.
//!
//! A *trial* replays the first entries as the likeliest version of Nomad while the version is still being inferred. Its
//! rows are held back, and the listing starts over if the inference chooses other rules.

use std::sync::Arc;

use raftscope::evidence::{Evidence, Record};
use raftscope::query::filter::attribution::Attribution;
use raftscope::query::filter::attribution::roster::JobRoster;
use raftscope::replay::range::Range;
use raftscope::replay::reconstruct::Reconstruction;
use raftscope::replay::{
    Lookback, Purpose, Rebased, Replay, ReplaySource, Replayed, StartOptions, Subscriber, TrialReader,
};
use raftscope::run::replaying;
use raftscope::types::Index;

use super::counts::{self, DeferredNotes};
use super::export::ExportCheck;
use super::{LogsCommand, Pass};
use crate::cli::args::selection::Selection;
use crate::cli::error::CommandError;
use crate::cli::output::terminal::Reporter;

/// A trial of the rules ends once it holds this many rows, so that a long table takes little memory and begins soon.
/// The rows before the base are all held, however many there are.
const MAX_HELD_ROWS: usize = 4096;

/// The log to list, with a replay at its base if the command needs one.
pub(super) struct ListedLog {
    pub evidence: Arc<Evidence>,
    replay: Option<Replay>,
    /// The jobs of the log, if the table needs them to choose its columns. Looking up JOB finds them too.
    roster: Option<JobRoster>,
    notes: DeferredNotes,
}

impl ListedLog {
    /// Starts a replay if the command needs one, and looks up JOB unless that was done before.
    pub fn new(command: &LogsCommand, evidence: Evidence, reporter: &Reporter) -> Result<Self, CommandError> {
        let selection = &command.selection;
        let has_entries = evidence.log.bounds().is_some();
        // A backup has no entry to list, but it shows whether JOB is a typo.
        let can_have_jobs = has_entries || !evidence.snapshots.is_empty();
        let needs_lookup = selection.name.is_some() && selection.filter.subject().is_none() && can_have_jobs;
        let needs_replay = needs_lookup || (command.needs_replay() && has_entries);
        let mut notes = DeferredNotes::new(reporter);
        if !needs_replay {
            return Ok(ListedLog { evidence: Arc::new(evidence), replay: None, roster: None, notes });
        }
        let path = evidence.window.path.clone();
        let plan = command
            .replay_flags()
            .plan(&Selection::within(Range::default(), &command.selection.types), Purpose::History)?;
        let source = ReplaySource { evidence, proven: Index(0), altered: Vec::new() };
        let mut roster = (selection.name.is_none() && command.can_show_counts()).then(JobRoster::default);
        let mut add_to_roster = roster.as_mut().map(|roster| |record: &Record<'_>| roster.add_entry(record));
        let options = StartOptions {
            lookback: Lookback::Entries,
            // The rows of other formats have whole bodies, which are too large to hold back.
            infers_lazily: command.is_plain_table(),
            preview: add_to_roster.as_mut().map(|add| add as _),
        };
        let replay = if command.resolve {
            source.start(&plan, options, reporter)?
        } else {
            source.start(&plan, options, &mut notes)?
        };
        let Some(mut replay) = replay else {
            return Err(CommandError::out_of_evidence(format!("{path}: the log has no entry to replay")));
        };
        if let Some(roster) = &mut roster {
            roster.add_snapshots(&replay)?;
        }
        if needs_lookup {
            selection.look_up_name(&mut replay)?;
        }
        Ok(ListedLog { evidence: replay.evidence.clone(), replay: Some(replay), roster, notes })
    }

    /// Prints the entries from `from` to `to`, also those that the replay cannot reach.
    pub fn list(&mut self, pass: &mut Pass<'_>, from: Index, to: Index) -> Result<(), CommandError> {
        let Some(replay) = &mut self.replay else { return pass.scan(&self.evidence, from, to) };
        let reporter = pass.reporter;
        let base = replay.base.index();
        let is_replay_asked_for = pass.command.resolve;
        let mut listing = Listing::new(pass, replay, self.roster.as_ref(), from)?;
        if replay.is_on_trial() {
            let end = listing.begin_trial(base, to)?;
            let mut reader = ListingOnTrial { listing: &mut listing, roster: self.roster.as_ref(), first: from };
            if is_replay_asked_for {
                replay.settle_rules(end, &mut reader, reporter)?;
            } else {
                replay.settle_rules(end, &mut reader, &mut self.notes)?;
            }
        }
        let has_counts = listing.pass.counts.is_some();
        listing.catch_up(to.min(base))?;
        let needs_entries = listing.needs_entries(to);
        if needs_entries {
            let mut progress = reporter.progress("replaying", replay.reached.index.next(), to);
            replay.run_to(to, &mut [&mut progress, &mut listing])?;
        }
        if needs_entries || replay.reached.index > base {
            if has_counts && !is_replay_asked_for {
                self.notes.report(reporter);
            }
            if has_counts || is_replay_asked_for {
                replay.warn_of_mismatches(reporter);
            }
        }
        if has_counts || is_replay_asked_for {
            replaying::note_unused_entries(replay, reporter);
        }
        if has_counts {
            counts::note_limits(replay, listing.pass.first_printed, reporter);
        }
        listing.finish(replay, to)
    }

    /// Prepares `pass` for entries that are not part of the log.
    pub fn prepare_for_carved(&self, pass: &mut Pass<'_>) -> Result<(), CommandError> {
        if !pass.command.needs_replay() {
            return Ok(());
        }
        let attribution = pass.attribution.get_or_insert_with(|| Attribution::new(self.evidence.clone()));
        if let Some(replay) = &self.replay {
            attribution.continue_without_state(replay)?;
        }
        Ok(())
    }
}

/// Hands each replayed entry to a [`Pass`], after the entries before it that have no state.
pub(super) struct Listing<'l, 'p> {
    pub pass: &'l mut Pass<'p>,
    evidence: Arc<Evidence>,
    /// The first index that is not listed yet.
    pub next: Index,
}

impl<'l, 'p> Listing<'l, 'p> {
    /// Begins a listing along a replay that is at its base. Without a `roster`, a table with counts reads the log for
    /// its jobs.
    pub fn new(
        pass: &'l mut Pass<'p>,
        replay: &Replay,
        roster: Option<&JobRoster>,
        next: Index,
    ) -> Result<Self, CommandError> {
        prepare_pass(pass, replay, roster, next)?;
        Ok(Listing { pass, evidence: replay.evidence.clone(), next })
    }

    /// Holds back the rows from now on, and lists the entries up to the `base`. Returns the last entry that a trial of
    /// the rules has to pass on.
    fn begin_trial(&mut self, base: Index, to: Index) -> Result<Index, CommandError> {
        self.pass.held = Some(Vec::new());
        self.catch_up(to.min(base))?;
        Ok(if self.needs_entries(to) { to } else { base })
    }

    fn needs_entries(&self, to: Index) -> bool {
        self.next <= to && !self.is_done()
    }

    /// Lists the entries up to `to` that the replay did not reach.
    pub fn finish(&mut self, replay: &Replay, to: Index) -> Result<(), CommandError> {
        if self.next <= to && !self.pass.is_done() {
            if let Some(attribution) = &mut self.pass.attribution {
                attribution.continue_without_state(replay)?;
            }
            if replay.reached.stopped_by.is_some()
                && let Some(counts) = &mut self.pass.counts
            {
                counts.continue_without_state();
            }
        }
        self.catch_up(to)
    }

    /// Lists the entries up to `to` without a state.
    fn catch_up(&mut self, to: Index) -> Result<(), CommandError> {
        let from = self.next;
        self.next = from.max(to.next());
        self.pass.scan(&self.evidence, from, to)
    }
}

/// Prepares a pass to list the entries from `next` along a replay that is at its base.
fn prepare_pass(
    pass: &mut Pass<'_>,
    replay: &Replay,
    roster: Option<&JobRoster>,
    next: Index,
) -> Result<(), CommandError> {
    pass.attribution = Some(Attribution::of_whole_log(replay)?);
    // Only the rows of entries without a state need the reconstruction. A followed log can get a hole at any time.
    if next <= replay.base.index() || !replay.holdings.holes.is_empty() || pass.command.follow {
        pass.reconstruction = replay.reconstruction();
    }
    // A followed log can start over, and its table keeps the columns that it began with.
    if pass.counts.is_none() && pass.printed == 0 {
        pass.add_count_columns(replay, roster)?;
    }
    if let Some(counts) = &mut pass.counts {
        counts.start(replay, next);
    }
    pass.export = pass.command.exported_parent().map(|parent| ExportCheck::new(parent.clone(), replay, next));
    Ok(())
}

/// Lists the first entries while the version is inferred, and prints them only if their rules are confirmed.
struct ListingOnTrial<'t, 'l, 'p> {
    listing: &'t mut Listing<'l, 'p>,
    roster: Option<&'t JobRoster>,
    /// The first index to list.
    first: Index,
}

impl TrialReader for ListingOnTrial<'_, '_, '_> {
    type Error = CommandError;

    fn trial_subscribers(&mut self) -> Vec<&mut dyn Subscriber> {
        vec![self.listing]
    }

    fn confirm(&mut self) -> Result<(), CommandError> {
        self.listing.pass.print_held_rows()
    }

    fn start_over(&mut self, replay: &Replay) -> Result<(), CommandError> {
        self.listing.pass.start_again();
        self.listing.next = self.first;
        prepare_pass(self.listing.pass, replay, self.roster, self.first)
    }
}

impl Subscriber for Listing<'_, '_> {
    fn entry(&mut self, entry: Replayed<'_>) {
        let index = entry.record.index;
        // The replay skips the entries before its base, and those between a hole and the next snapshot.
        if let Err(error) = self.catch_up(index.prev()) {
            self.pass.failed = Some(error);
        }
        if let Some(attribution) = &mut self.pass.attribution {
            attribution.remember_deleted(&entry);
        }
        if self.pass.is_done() {
            return;
        }
        if let Some(counts) = &mut self.pass.counts {
            counts.begin_entry(&entry);
        }
        let printed_before = self.pass.printed;
        if index == self.next {
            self.pass.entry(entry.record, Some(&entry), None);
            self.next = index.next();
        }
        if let Some(counts) = &mut self.pass.counts {
            counts.end_entry(entry.record, self.pass.printed > printed_before);
        }
        if let Some(export) = &mut self.pass.export {
            export.replayed(&entry, self.pass.printed > printed_before);
        }
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        if self.next <= rebased.index
            && let Some(attribution) = &mut self.pass.attribution
            && let Err(error) = attribution.cross_hole(&rebased)
        {
            self.pass.failed = Some(error.into());
        }
        if let Some(counts) = &mut self.pass.counts {
            counts.continue_from_snapshot(rebased.state, rebased.index);
        }
    }

    fn reconstructed(&mut self, reconstruction: &Arc<Reconstruction>) {
        self.pass.reconstruction = reconstruction.clone();
        if let Some(counts) = &mut self.pass.counts {
            counts.reconstruction = reconstruction.clone();
        }
    }

    fn refreshed(&mut self, evidence: &Arc<Evidence>) {
        self.evidence = evidence.clone();
        self.pass.last = evidence.log.bounds().map_or(self.pass.last, |(_, last)| last);
        if let Some(attribution) = &mut self.pass.attribution {
            attribution.refresh(evidence);
        }
    }

    fn is_done(&self) -> bool {
        self.pass.is_done() || self.pass.held.as_ref().is_some_and(|held| held.len() >= MAX_HELD_ROWS)
    }
}
