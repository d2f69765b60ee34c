//! Writes the summary: whether incidents are open, how much was affected, and the serious incidents.

use super::text::{fact, plain};
use super::unexamined;
use crate::cluster::acts::job_name;
use crate::cluster::words::counted;
use crate::cluster::words::times::TimeStyle;
use crate::report::basis::ReportBasis;
use crate::report::outline::{NumberedIncident, ReportClock, ReportOutline};
use crate::report::postmortem::{PostMortem, ReportSubject};

/// The summary lists at most this many incidents.
const INCIDENTS: usize = 10;

pub(super) fn section(mortem: &PostMortem, outline: &ReportOutline<'_>) -> String {
    if mortem.has_no_entries() {
        return String::new();
    }
    let incidents = &outline.incidents;
    let clock = outline.clock;
    let (leading, _) = outline.leading_and_rest();
    let serious = leading.len();
    let listed = if outline.has_one_incident() { &[] } else { outline.shown_first(INCIDENTS) };
    let items: Vec<_> = listed.iter().map(|incident| item(incident, clock)).collect();
    let mut answer = answer(mortem, outline);
    if (1..incidents.len()).contains(&items.len()) {
        answer += &match items.len() {
            1 => " This is the only serious incident:".to_owned(),
            count if count == serious => format!(" These are the {count} serious incidents:"),
            count => format!(" These are the first {count} of the {} incidents below:", incidents.len()),
        };
    }
    let mut scope = format!("This report {}.", mortem.coverage_words());
    if let Some(time) = clock.today.time {
        let zone = TimeStyle::Zone.of(time);
        let date = TimeStyle::Date.of(time);
        scope += &format!(" Times are in {zone}; those without a date are on {date}.");
    }
    if !mortem.doctor.is_live() && incidents.iter().any(|incident| !incident.is_minor && incident.view.next.is_some()) {
        let evidence = match mortem.basis() {
            ReportBasis::Log => "log, backup or ledger".to_owned(),
            other => other.noun(),
        };
        scope += &format!(" In commands, `PATH` stands for the {evidence} from which the report was made.");
    }
    if let Some(checks) = &mortem.checks_read {
        scope += &format!(" {}", plain(checks));
    }
    let list = if items.is_empty() { String::new() } else { items.concat() + "\n" };
    let stops = mortem.stops.iter().take(INCIDENTS);
    let mut stops: String =
        stops.map(|stop| format!("{} ({}).\n\n", plain(&stop.headline(clock)), stop.span(clock))).collect();
    if mortem.stops.len() > INCIDENTS {
        let more = mortem.stops.len() - INCIDENTS;
        stops += &format!("This summary leaves out {}.\n\n", counted(more, "more stop"));
    }
    let unexamined = unexamined::paragraph(mortem, clock);
    format!("## Summary\n\n{answer}\n\n{list}{stops}{unexamined}{scope}\n")
}

/// Returns the first paragraph. Its counts are the same as in the last line of `raftscope doctor`.
fn answer(mortem: &PostMortem, outline: &ReportOutline<'_>) -> String {
    let totals = mortem.doctor.totals();
    let mut answer = match totals.open_words() {
        None if mortem.doctor.has_relevant_gap() => {
            "**The evidence is incomplete.** It shows no open incident.".to_owned()
        }
        None => match &mortem.subject {
            ReportSubject::Job(job) => format!("**No incident of {} is open.**", plain(&job_name(job))),
            _ if outline.is_filtered || mortem.unlisted > 0 => "**No matching incident is open.**".to_owned(),
            _ if !mortem.doctor.complete => "**No open incident was found.**".to_owned(),
            _ => "**No incident is open.**".to_owned(),
        },
        Some(problems) if totals.incidents == 1 => format!("**1 incident is open**, with {problems}."),
        Some(problems) => format!("**{} incidents are open**, with {problems}.", totals.incidents),
    };
    let omission = outline.omission(mortem).map(|omission| format!(" {omission}")).unwrap_or_default();
    if matches!(mortem.subject, ReportSubject::Job(_)) {
        return answer + &omission;
    }
    if let Some(ended) = totals.ended_words() {
        answer += &format!(" {ended}.");
    }
    answer + &omission + &outline.impact.totals()
}

fn item(incident: &NumberedIncident<'_>, clock: ReportClock) -> String {
    let sentences: String = incident.explanation(clock).iter().map(|line| format!(" {}.", fact(line, clock))).collect();
    format!(
        "{}. {} ({}).{sentences}\n",
        incident.number,
        plain(&incident.view.headline.to_string()),
        incident.when(clock)
    )
}
