//! Describes a ledger for `info`.

use raftscope::ledger::{CountGap, LedgerFile, LedgerInfo, RangeCoverage};
use raftscope::render::Format;
use raftscope::replay::range::Range;

use super::shortened;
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
        _ => output.exact_text(&summary(&info)),
    }?;
    // As in a log, an entry of an unknown type is not damage.
    Ok(if info.complete && unreadable.undecodable.is_empty() { Exit::Success } else { Exit::Incomplete })
}

fn summary(info: &LedgerInfo) -> String {
    let mut text = String::new();
    let mut line = |label: &str, value: &str| text += &format!("{label:<10} {value}\n");
    line("Path", &info.path);
    line("Store", &format!("ledger, schema {}, {} bytes", info.ledger_schema, info.size));
    line("Cluster", info.cluster_id.as_deref().unwrap_or("unknown"));
    match info.first_index.zip(info.last_index) {
        Some((first, last)) => line("Entries", &format!("{}, from index {first} to {last}", info.entries)),
        None => line("Entries", "none"),
    }
    if info.entries_without_state > 0 {
        line("", &format!("{} of them with less detail, for lack of a state", info.entries_without_state));
    }
    if let Some((first, last)) = info.first_time.zip(info.last_time) {
        line("Time", &raftscope::cluster::words::times::span(first, last));
    }
    if let Some(last) = info.expired_through {
        line("Expired", &format!("entries up to {last}"));
    }
    if info.gaps.is_empty() {
        let partly = "no entry is missing, but the entries without a state lack some counts";
        line("Gaps", if info.entries_without_state > 0 { partly } else { "none" });
    }
    let gaps = shortened(info.gaps.iter().map(ToString::to_string));
    let count_gaps = shortened(info.count_gaps.iter().map(count_gap_words));
    for (label, ranges) in [("Gaps", gaps), ("No counts", count_gaps)] {
        for (position, range) in ranges.iter().enumerate() {
            line(if position == 0 { label } else { "" }, range);
        }
    }
    for (label, rows) in [("Events", info.events), ("Specs", info.specs), ("Problems", info.problems)] {
        line(label, &rows.to_string());
    }
    text
}

fn count_gap_words(gap: &CountGap) -> String {
    let reason = match gap.coverage {
        RangeCoverage::Missing => "missing",
        _ => "not replayed; some counts of children may be reconstructed",
    };
    format!("{} ({reason})", gap.entries())
}
