//! Decides how much of each incident a short terminal shows.

/// How much is said of an incident. Each level adds to the one before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum IncidentDetail {
    /// The incident is only counted.
    Omitted,
    Headline,
    Reason,
    /// Its times and its causes.
    Causes,
    /// The suggested command and the first repair.
    Commands,
    /// The reasons of its first few problems.
    MemberReasons,
    /// Its other problems if they are few, the hints, and an empty line.
    Usual,
    /// Every problem and every repair.
    All,
}

/// Even on a terminal that is too short, this many errors keep their headlines.
const MOST_HEADLINES: usize = 50;

/// Returns the detail for each incident. `are_errors` has one item for each, in the order of their ranks. `height` gives
/// the number of lines that the incident at a position takes at a level.
///
/// Every error gets its headline first. The lines that are left go to the reasons of errors, then to the headlines of
/// warnings, and then to further details. In each of these steps, the worst incident comes first.
pub fn share_lines(
    lines: usize,
    are_errors: &[bool],
    height: impl Fn(usize, IncidentDetail) -> usize,
) -> Vec<IncidentDetail> {
    use IncidentDetail::{Causes, Commands, Headline, MemberReasons, Omitted, Reason, Usual};
    let positions = |is_error: bool| (0..are_errors.len()).filter(move |at| are_errors.get(*at) == Some(&is_error));
    let (errors, warnings) = (Vec::from_iter(positions(true)), Vec::from_iter(positions(false)));
    let all = [errors.as_slice(), warnings.as_slice()].concat();
    let mut details = vec![Omitted; are_errors.len()];
    let mut used = 0;
    let steps = [
        (&errors, Omitted, Headline),
        (&errors, Headline, Reason),
        (&warnings, Omitted, Headline),
        (&all, Headline, Causes),
        (&all, Causes, Commands),
        (&all, Commands, MemberReasons),
        (&all, MemberReasons, Usual),
    ];
    for (step, (positions, least, level)) in steps.into_iter().enumerate() {
        for (rank, &position) in positions.iter().enumerate() {
            let Some(detail) = details.get_mut(position).filter(|detail| **detail >= least) else { break };
            let with_it = used + height(position, level) - height(position, *detail);
            let is_guaranteed = step == 0 && rank < MOST_HEADLINES;
            if with_it > lines && !is_guaranteed {
                match level {
                    Headline if step == 0 => return details,
                    // The reason of a later error may be shorter, and it says more than a warning does.
                    Reason => continue,
                    _ => break,
                }
            }
            (used, *detail) = (with_it, level);
        }
    }
    details
}

#[cfg(test)]
mod tests {
    use super::IncidentDetail::{Causes, Commands, Headline, MemberReasons, Omitted, Reason, Usual};
    use super::*;

    /// Each level takes one line more than the one before it.
    fn details(lines: usize, are_errors: &[bool]) -> Vec<IncidentDetail> {
        share_lines(lines, are_errors, |_, detail| detail as usize)
    }

    #[test]
    fn every_error_has_a_headline_before_any_has_details() {
        let incidents = [true, true, true, false];
        assert_eq!(details(1, &incidents), [Headline, Headline, Headline, Omitted]);
        assert_eq!(details(4, &incidents), [Reason, Headline, Headline, Omitted]);
        assert_eq!(details(8, &incidents), [Causes, Reason, Reason, Headline]);
        assert_eq!(details(13, &incidents), [Commands, Causes, Causes, Causes]);
        assert_eq!(details(21, &incidents), [Usual, MemberReasons, MemberReasons, MemberReasons]);
    }

    #[test]
    fn a_flood_of_errors_is_cut() {
        let shown = details(20, &[true; 500]).into_iter().filter(|detail| *detail != Omitted);
        assert_eq!(Vec::from_iter(shown), [Headline; MOST_HEADLINES]);
    }
}
