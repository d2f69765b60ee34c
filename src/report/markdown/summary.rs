//! The summary: how the cluster stands, how much was affected, and the serious incidents.

use super::ReportSource;
use super::text::plain;
use crate::report::impact::JobImpact;
use crate::report::outline::{NumberedIncident, ReportClock};
use crate::report::postmortem::PostMortem;
use crate::words::counted;
use crate::words::times::TimeStyle;

/// The summary lists at most this many incidents.
const INCIDENTS: usize = 10;

pub(super) fn section(
    mortem: &PostMortem,
    source: &ReportSource,
    incidents: &[NumberedIncident<'_>],
    impact: &JobImpact<'_>,
) -> String {
    let clock = ReportClock { today: mortem.doctor.at };
    let serious = incidents.partition_point(|one| !one.is_minor);
    let listed = if (1..INCIDENTS).contains(&serious) { serious } else { INCIDENTS };
    let items = Vec::from_iter(incidents.iter().take(listed).map(|one| item(one, clock)));
    let mut answer = answer(mortem, source) + &impact.totals();
    if items.len() < incidents.len() {
        answer += &match items.len() {
            1 => " This is the only serious incident:".to_owned(),
            count if count == serious => format!(" These are the {count} serious incidents:"),
            count => format!(" These are the first {count} of the {} incidents below:", incidents.len()),
        };
    }
    let mut scope = format!("This report {}.", mortem.extent());
    if let Some(time) = clock.today.time {
        let (zone, date) = (TimeStyle::Zone.of(time), TimeStyle::Date.of(time));
        scope += &format!(" Times are in {zone}; those without a date are on {date}.");
    }
    if incidents.iter().any(|one| !one.is_minor && one.view.next.is_some()) {
        scope += " In commands, `PATH` stands for the log, backup or ledger from which the report was made.";
    }
    let list = if items.is_empty() { String::new() } else { items.concat() + "\n" };
    format!("## Summary\n\n{answer}\n\n{list}{scope}\n")
}

/// The counts are those of the last line of `doctor`.
fn answer(mortem: &PostMortem, source: &ReportSource) -> String {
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
    answer
}

fn item(NumberedIncident { number, view, .. }: &NumberedIncident<'_>, clock: ReportClock) -> String {
    // The headline of several objects says how they stand now, which need not have been so from the start.
    let when = match view.is_open && !view.names.is_empty() {
        true => format!("the incident began at {}", clock.time(view.period.since)),
        false => clock.span(view.period),
    };
    let mut text = format!("{number}. {} ({when}).", plain(&view.headline.to_string()));
    let cause = view.telling_attributions().next().map(|cause| cause.words(clock.today.time).sentence);
    let explanation = cause.or_else(|| Some(format!("Reason: {}", view.reason.as_ref()?)));
    if let Some(sentence) = explanation.filter(|_| view.cause_in_headline.is_none()) {
        text += &format!(" {}.", plain(&sentence));
    }
    text + "\n"
}
