//! The post-mortem as Markdown, short enough to paste into a ticket.

mod impact;
mod incidents;
mod text;
mod timeline;
mod unknown;

use super::postmortem::PostMortem;
use crate::doctor::Incident;
use crate::words::counted;
use crate::words::times::TimeStyle;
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
            header(mortem, source),
            incidents::section(&incidents, clock, parts),
            impact::section(&incidents, clock, parts),
            timeline::section(mortem, source, &incidents, parts),
            unknown::section(source, &incidents),
        ];
        Vec::from_iter(sections.into_iter().filter(|section| !section.is_empty())).join("\n")
    };
    [1, 2, 4, 8].into_iter().map(write).find(|text| text.len() < LARGEST).unwrap_or_else(|| write(16))
}

fn header(mortem: &PostMortem, source: &ReportSource) -> String {
    let totals = mortem.doctor.totals();
    let mut answer = match totals.open_words() {
        None if !mortem.doctor.complete => "**The evidence is incomplete.** It shows no open incident.".to_owned(),
        None if source.is_filtered || mortem.unlisted > 0 => "**No matching incident is open.**".to_owned(),
        None => "**No incident is open.**".to_owned(),
        Some(problems) if totals.incidents == 1 => format!("**1 incident is open**, with {problems}."),
        Some(problems) => format!("**{} incidents are open**, with {problems}.", totals.incidents),
    };
    if let Some(ended) = totals.ended_words() {
        answer += &format!(" {ended}.");
    }
    if mortem.unlisted > 0 {
        answer += &format!(" The filter or limit leaves out {}.", counted(mortem.unlisted, "open problem"));
    }
    let end = mortem.doctor.at;
    let extent = mortem.extent();
    let zone = end.time.map(|time| {
        format!(" Times are in {}; those without a date are on {}.", TimeStyle::Zone.of(time), TimeStyle::Date.of(time))
    });
    format!("{MARK}{}\n\n{answer}\n\nThis report {extent}.{}\n", plain(&source.path), zone.unwrap_or_default())
}

/// `crash loop` for `crash_loop`.
fn check_words(check: &str) -> String {
    check.replace('_', " ")
}
