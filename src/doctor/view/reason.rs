//! Words the reason of a problem for a card, whose headline has already named the object.
//!
//! Alerts and reports can show a reason without its headline, so theirs begins with the name.

use crate::doctor::problems::headline::Account;
use crate::doctor::problems::problem::Problem;
use crate::doctor::types::wording::Audience;

/// Returns what the reason of `account` adds to its headline, or `None` if it adds nothing.
pub(super) fn below_headline(problem: &Problem, account: &Account, audience: Audience) -> Option<String> {
    let whole = account.reason.as_ref()?;
    // A wrong count, and a problem that an older release has stored, have only their whole sentence.
    let Some(facts) = problem.record.links.facts.as_deref() else { return Some(whole.clone()) };
    let lead = match facts.described_stages().next() {
        Some(lead) if !lead.symptom.is_older() => lead,
        _ => return Some(whole.clone()),
    };

    let clause = if account.has_symptom_in_headline || lead.symptom.check().info().is_clear_from_details {
        facts.details(audience)
    } else {
        format!("it {}", facts.symptoms(audience))
    };
    if clause.is_empty() { None } else { Some(clause + &facts.own_start(audience)) }
}
