//! With a backup from index N, a compacted log gives the same states from N on as the whole log does.

use std::fs;
use std::ops::RangeInclusive;
use std::path::Path;

use raftscope::entry::redact::Redactor;
use raftscope::evidence::{EvidenceError, Log, LogSink, NoLog, Record, Scanned};
use raftscope::replay::notes::{Level, Notes};
use raftscope::replay::range::{LogMoment, Range};
use raftscope::replay::whatif::Altered;
use raftscope::replay::{Purpose, ReplayPlan, ReplaySource};
use raftscope::rows::LogBodies;
use raftscope::types::{Index, IndexSpan, Term, Version};
use serde_json::Value;

use crate::support::cases::fixture;
use crate::support::dice::{Dice, seed};
use crate::support::rows::whole_state;
use crate::support::shown::joined;
use crate::support::table_judge::{differences, saved_tables};
use crate::support::transcript::snapshot;

/// A log without its entries before `first`, and with `added_terms` more in the term of each entry.
struct Compacted {
    log: Box<dyn Log>,
    first: Index,
    added_terms: u64,
}

impl Log for Compacted {
    fn bounds(&self) -> IndexSpan {
        self.log.bounds().map(|(_, last)| (self.first, last))
    }

    fn scan(&self, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        if *range.end() < self.first {
            return Ok(());
        }
        self.log.scan(self.first.max(*range.start())..=*range.end(), &mut |scanned| match scanned {
            Scanned::Entry(record) => {
                sink(Scanned::Entry(Record { term: Term(record.term.0 + self.added_terms), ..record }))
            }
            damage => sink(damage),
        })
    }

    fn data(&self, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        if index < self.first { Ok(None) } else { self.log.data(index) }
    }
}

fn compacted(path: &Path, first: u64, added_terms: u64) -> ReplaySource {
    let mut source = ReplaySource::open(path, ()).unwrap();
    let log = std::mem::replace(&mut source.evidence.log, Box::new(NoLog));
    source.evidence.log = Box::new(Compacted { log, first: Index(first), added_terms });
    source
}

#[derive(Default)]
struct Warnings(Vec<String>);

impl Notes for Warnings {
    fn add(&mut self, level: Level, text: String) {
        self.0.extend((level == Level::Warning).then_some(text));
    }
}

fn state_at(source: ReplaySource, at: u64, purpose: Purpose) -> (Value, Version) {
    let range = Range { since: None, until: Some(LogMoment::At(at)) };
    let mut warnings = Warnings::default();
    let mut replay =
        source.replay(&ReplayPlan { purpose, range, ..ReplayPlan::default() }, &mut warnings).unwrap().unwrap();
    replay.run(&mut []).unwrap();
    replay.warn_of_mismatches(&mut warnings);
    assert!(warnings.0.is_empty() && replay.reached.is_sure(), "{:?} {:?}", warnings.0, replay.reached);
    assert_eq!(replay.reached.index, Index(at));
    let version = replay.chosen.rules.version;
    let text =
        whole_state(replay.state(), &LogBodies::of(&replay.evidence), &saved_tables(version), Redactor::showing());
    (text.parse().unwrap(), version)
}

#[test]
#[ignore = "runs in CI"]
fn a_backup_and_a_compacted_log_give_the_states_of_the_whole_log() {
    let mut dice = Dice(seed(0x5eed_bac0));
    for folder in ["live-1.7.7", "live-1.11.3", "simulated-1.5.6", "simulated-1.9.7", "host-volume-states"] {
        let folder = fixture(&format!("replay/tables/{folder}"));
        let log = folder.join("raft.tar.xz");
        let files = fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap().path());
        let mut backups: Vec<_> =
            files.filter(|path| path.extension().is_some_and(|ending| ending == "snap")).collect();
        backups.sort();
        let backup = &backups[dice.below(backups.len())];
        let from: usize = backup.file_stem().unwrap().to_str().unwrap().parse().unwrap();
        let last = ReplaySource::open(&log, ()).unwrap().evidence.log.bounds().unwrap().1.0 as usize;
        // The first round has the shortest log that continues from the backup, and the second is given all backups.
        for (first, given, purpose) in
            [(from + 1, backup, Purpose::State), (2 + dice.below(from), &folder, Purpose::History)]
        {
            let at = (from + dice.below(last - from + 1)) as u64;
            let mut source = compacted(&log, first as u64, 0);
            source.add_backups(std::slice::from_ref(given), ()).unwrap();
            let (extended, _) = state_at(source, at, purpose);
            let (whole, version) = state_at(ReplaySource::open(&log, ()).unwrap(), at, Purpose::History);
            // The whole log lacks what each server takes from its own clock, which a backup has.
            let found = differences(&whole, &extended, &saved_tables(version), version);
            assert!(found.is_empty(), "{} from {first}, at {at}:\n{}", backup.display(), found.join("\n"));
        }
    }
}

#[test]
fn a_backup_with_another_term_than_its_entry_is_refused() {
    let mut source = compacted(&fixture("reports/backups-hide-the-past/raft.tar.gz"), 77, 1);
    let error = source.add_backups(&[fixture("reports/backups-hide-the-past/backups/noon.snap")], ()).unwrap_err();
    snapshot!(error);
}

#[test]
fn a_replay_from_a_backup_is_checked_even_if_it_ends_before_the_next_snapshot() {
    let mut source = ReplaySource::open(&fixture("reports/backups-hide-the-past/raft.tar.gz"), ()).unwrap();
    source.add_backups(&[fixture("reports/backups-hide-the-past/backups")], ()).unwrap();
    let mut altered = Altered::new(std::mem::replace(&mut source.evidence.log, Box::new(NoLog)));
    altered.skip(Index(166)).unwrap();
    source.evidence.log = Box::new(altered);
    let range = Range { since: None, until: Some(LogMoment::At(160)) };
    let mut warnings = Warnings::default();
    source.replay(&ReplayPlan { purpose: Purpose::State, range, ..ReplayPlan::default() }, &mut warnings).unwrap();
    snapshot!(joined(&warnings.0));
}
