//! Describes a ledger for `info`.

use raftscope::cluster::words::times;
use raftscope::ledger::{CountGap, LedgerFile, LedgerInfo, RangeCoverage};
use raftscope::render::Format;
use raftscope::render::card::Card;
use raftscope::replay::range::Range;

use super::{entries_words, shortened};
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::Output;
use crate::cli::output::terminal::Reporter;

/// The columns of `info` in CSV.
const COLUMNS: &str = "path store size ledger_schema cluster_id rules first_index last_index first_time last_time entries \
                       entries_without_state complete gaps expired_through events specs problems count_gaps";

pub fn print(ledger: &LedgerFile, output: &Output, reporter: &Reporter) -> Result<Exit, CommandError> {
    let info = ledger.info()?;
    for warning in ledger.unrecorded()? {
        reporter.warn(warning);
    }
    let unreadable = ledger.span(&Range::default(), ())?.unreadable;
    for reason in unreadable.reasons() {
        reporter.warn(reason);
    }
    match output.style.format {
        Format::Json => output.document(&info),
        Format::Ndjson | Format::Csv => output.records(COLUMNS, [&info]),
        _ => output.cards(&[summary(&info)]),
    }?;
    // As in a log, an entry of an unknown type is not damage.
    Ok(if info.complete && unreadable.undecodable.is_empty() { Exit::Success } else { Exit::Incomplete })
}

fn summary(info: &LedgerInfo) -> Card {
    let mut card = Card::new(match info.first_index.zip(info.last_index) {
        Some((first, last)) => entries_words(first, last, info.entries),
        None => "No entries".to_owned(),
    });
    card.fact("Path", &info.path);
    card.fact("Store", format!("ledger, schema {}, {} bytes", info.ledger_schema, info.size));
    card.fact("Cluster", info.cluster_id.as_deref().unwrap_or("unknown"));
    card.fact("Time", info.first_time.zip(info.last_time).map(|(first, last)| times::span(first, last)));
    card.fact("Expired", info.expired_through.map(|last| format!("entries up to {last}")));
    if info.entries_without_state > 0 {
        card.fact("Detail", format!("less for {} of the entries, for lack of a state", info.entries_without_state));
    }
    if info.gaps.is_empty() {
        let partly = "no entry is missing, but the entries without a state lack some counts";
        card.fact("Gaps", if info.entries_without_state > 0 { partly } else { "none" });
    }
    for gap in shortened(info.gaps.iter().map(ToString::to_string)) {
        card.fact("Gaps", gap);
    }
    for gap in shortened(info.count_gaps.iter().map(count_gap_words)) {
        card.fact("No counts", gap);
    }
    for (label, rows) in [("Events", info.events), ("Specs", info.specs), ("Problems", info.problems)] {
        card.fact(label, rows.to_string());
    }
    card
}

fn count_gap_words(gap: &CountGap) -> String {
    let reason = match gap.coverage {
        RangeCoverage::Missing => "missing",
        _ => "not replayed; some counts of children may be reconstructed",
    };
    format!("{} ({reason})", gap.entries())
}
