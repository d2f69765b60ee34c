//! The post-mortem as Markdown, short enough to paste into a ticket.

mod impact;
mod incidents;
mod text;
mod timeline;
mod unknown;

use super::postmortem::PostMortem;
use crate::doctor::{Incident, Mark, ProblemSeverity};
use crate::words::counted;
use crate::words::times::{self, TimeStyle};
use text::{ReportClock, plain};

/// The first bytes of every report. Only files that begin like this may be overwritten.
pub const MARK: &str = "# raftscope report on ";

/// In bytes. A comment on GitHub holds 65,536 characters.
const LARGEST: usize = 60_000;

/// What the report says about its evidence.
pub struct ReportSource {
    pub path: String,
    /// Why problems can be missing or wrong, a sentence each.
    pub doubts: Vec<String>,
    pub is_filtered: bool,
}

/// An incident with all its listed problems, open or not, and the number by which the report refers to it.
struct NumberedIncident<'p> {
    number: usize,
    incident: Incident<'p>,
}

pub fn post_mortem(mortem: &PostMortem, source: &ReportSource) -> String {
    let all = mortem.doctor.whole_incidents().into_iter().zip(1..);
    let incidents = Vec::from_iter(all.map(|(incident, number)| NumberedIncident { number, incident }));
    let clock = ReportClock { today: mortem.doctor.at };
    let write = |parts: usize| {
        let sections = [
            header(mortem, source, &incidents),
            incidents::section(&incidents, clock, parts),
            impact::section(&incidents, clock, parts),
            timeline::section(mortem, source, &incidents, parts),
            unknown::section(source, &incidents),
        ];
        Vec::from_iter(sections.into_iter().filter(|section| !section.is_empty())).join("\n")
    };
    [1, 2, 4, 8].into_iter().map(write).find(|text| text.len() < LARGEST).unwrap_or_else(|| write(16))
}

fn header(mortem: &PostMortem, source: &ReportSource, incidents: &[NumberedIncident<'_>]) -> String {
    let open = Vec::from_iter(incidents.iter().map(|one| &one.incident).filter(|incident| incident.open));
    let errors = open.iter().filter(|incident| incident.severity == ProblemSeverity::Error).count();
    let mut answer = match open.len() {
        0 if !mortem.doctor.complete => "**The evidence is incomplete.** It shows no open incident.".to_owned(),
        0 if source.is_filtered || mortem.unlisted > 0 => "**No matching incident is open.**".to_owned(),
        0 => "**No incident is open.**".to_owned(),
        1 => format!("**1 incident is open**, {}.", if errors == 1 { "an error" } else { "a warning" }),
        all if errors == all => format!("**{all} incidents are open**, all of them errors."),
        all if errors == 0 => format!("**{all} incidents are open**, all of them warnings."),
        all => {
            format!("**{all} incidents are open**: {}, {}.", counted(errors, "error"), counted(all - errors, "warning"))
        }
    };
    if let ended @ 1.. = incidents.len() - open.len() {
        answer += &format!(" {} ended.", counted(ended, "earlier incident"));
    }
    if mortem.unlisted > 0 {
        answer += &format!(" The filter or limit leaves out {}.", counted(mortem.unlisted, "open problem"));
    }
    let end = mortem.doctor.at;
    let extent = match (mortem.start.filter(|start| start.index < end.index), end.time) {
        (Some(Mark { index, time: Some(from), .. }), Some(to)) => {
            format!("covers {}, entries {index} to {}", times::span(from, to), end.index)
        }
        (Some(start), Some(to)) => {
            format!("covers entries {} to {}, up to {}", start.index, end.index, TimeStyle::Full.of(to))
        }
        (Some(start), None) => format!("covers entries {} to {}", start.index, end.index),
        (None, Some(time)) => format!("shows the cluster at {}, entry {}", TimeStyle::Full.of(time), end.index),
        (None, None) => format!("shows the cluster at entry {}", end.index),
    };
    let zone = end.time.map(|time| {
        format!(" Times are in {}; those without a date are on {}.", TimeStyle::Zone.of(time), TimeStyle::Date.of(time))
    });
    format!("{MARK}{}\n\n{answer}\n\nThis report {extent}.{}\n", plain(&source.path), zone.unwrap_or_default())
}

/// `crash loop` for `crash_loop`.
fn check_words(check: &str) -> String {
    check.replace('_', " ")
}
