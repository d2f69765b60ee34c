//! Runs a replay for a command: it reports the progress, and warns of what the replay has come across.

use crate::cluster::words::{entry_and_term, json_log};
use crate::error::Error;
use crate::evidence::Damage;
use crate::evidence::window::StoreKind;
use crate::replay::notes::Notes;
use crate::replay::{Replay, Subscriber, preceded_by};
use crate::types::Index;

/// Replays to the end of the range.
pub fn run(replay: &mut Replay, subscribers: &mut [&mut dyn Subscriber], mut notes: impl Notes) -> Result<(), Error> {
    let mut progress = notes.replay_progress(replay.reached.index.next(), replay.range.1);
    replay.run(&mut preceded_by(&mut *progress, subscribers))?;
    drop(progress);
    replay.warn_of_mismatches(&mut notes);
    warn_of_miscased_keys(replay, &mut notes);
    if replay.suggests_salvage && can_salvage_help(replay) {
        notes.note("--salvage replays the entries that can be carved from the damaged log");
    }
    describe_end(replay, notes);
    Ok(())
}

/// Replays up to and including the entry `last`. A further run continues from there.
pub fn run_to(
    replay: &mut Replay,
    last: Index,
    subscribers: &mut [&mut dyn Subscriber],
    mut notes: impl Notes,
) -> Result<(), Error> {
    let mut progress = notes.replay_progress(replay.reached.index.next(), last);
    replay.run_to(last, &mut preceded_by(&mut *progress, subscribers))?;
    drop(progress);
    replay.warn_of_mismatches(&mut notes);
    warn_of_miscased_keys(replay, notes);
    Ok(())
}

/// Adds a detail that says how far a replay went.
pub fn describe_end(replay: &Replay, mut notes: impl Notes) {
    notes.add_detail(format!("the state after {}", entry_and_term(replay.reached.index, replay.reached.term)));
}

/// Names the entries of a JSON log that a replay could not use, for a command whose answer does not show them.
pub fn note_unused_entries(replay: &Replay, mut notes: impl Notes) {
    warn_of_miscased_keys(replay, &mut notes);
    let unused = replay.unused_entries();
    for clause in json_log::without_effect(replay).into_iter().chain(json_log::undecodable(unused)) {
        notes.note(clause);
    }
}

/// An ignored key in a JSON log can turn a fault into a pass, so even a quiet run warns of it.
fn warn_of_miscased_keys(replay: &Replay, mut notes: impl Notes) {
    for clause in json_log::miscased_keys(replay.unused_entries()) {
        notes.warn_despite_quiet(clause);
    }
}

/// Returns true if the replay has ended at damage in a file that can be carved.
fn can_salvage_help(replay: &Replay) -> bool {
    let is_unreadable = |damage: &Damage| damage.offset.is_some() || replay.evidence.log.bounds().is_none();
    matches!(replay.evidence.window.store, StoreKind::Boltdb | StoreKind::Wal)
        && replay.altered.is_empty()
        && replay.reached.stopped_by.as_ref().is_some_and(is_unreadable)
}
