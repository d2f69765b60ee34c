//! Decides how much of each incident a short terminal shows.

/// How much is said of an incident. Each level adds to the one before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum IncidentDetail {
    /// The incident is only counted.
    Omitted,
    Headline,
    /// The best line of a task's output, if it quotes any.
    BestLine,
    Reason,
    /// Its start and its causes.
    Causes,
    /// The suggested command and the first repair.
    Commands,
    /// The setting that decides, its earlier errors, and what held the room.
    Background,
    /// The reasons of its first few problems.
    MemberReasons,
    /// Its other problems if they are few, the hints, and an empty line.
    Usual,
    /// Every problem and every repair.
    All,
}

/// Even on a terminal that is too short, this many errors keep their headlines.
const MOST_HEADLINES: usize = 50;

/// What decides how early an incident gets its lines.
#[derive(Clone, Copy, Debug)]
pub struct IncidentClaim {
    pub is_error: bool,
    pub has_proven_cause: bool,
}

/// Returns the detail for each incident. `claims` has one item for each, in the order of their ranks. `height` gives the
/// number of lines that the incident at a position takes at a level.
///
/// Every error gets its headline first, and then its best quoted line. The lines that are left go to the errors whose
/// causes are proven, then to the reasons of the other errors, then to the headlines and best lines of warnings, and
/// then to further details. In each of these steps, the worst incident comes first.
pub fn share_lines(
    lines: usize,
    claims: &[IncidentClaim],
    height: impl Fn(usize, IncidentDetail) -> usize,
) -> Vec<IncidentDetail> {
    use IncidentDetail::{Background, BestLine, Causes, Commands, Headline, MemberReasons, Omitted, Reason, Usual};
    let positions = |is_wanted: fn(&IncidentClaim) -> bool| {
        claims
            .iter()
            .enumerate()
            .filter(|(_, claim)| is_wanted(claim))
            .map(|(position, _)| position)
            .collect::<Vec<_>>()
    };
    let errors = positions(|claim| claim.is_error);
    let proven = positions(|claim| claim.is_error && claim.has_proven_cause);
    let warnings = positions(|claim| !claim.is_error);
    let all = [errors.as_slice(), warnings.as_slice()].concat();
    let mut details = vec![Omitted; claims.len()];
    let mut used = 0;
    let steps = [
        (&errors, Omitted, Headline),
        (&errors, Headline, BestLine),
        (&proven, Headline, Causes),
        (&errors, Headline, Reason),
        (&warnings, Omitted, Headline),
        (&warnings, Headline, BestLine),
        (&all, Headline, Causes),
        (&all, Causes, Commands),
        (&all, Commands, Background),
        (&all, Background, MemberReasons),
        (&all, MemberReasons, Usual),
    ];
    for (step, (positions, least, level)) in steps.into_iter().enumerate() {
        for (rank, &position) in positions.iter().enumerate() {
            let Some(detail) = details.get_mut(position).filter(|detail| **detail >= least) else { break };
            if *detail >= level {
                continue;
            }
            let with_it = used + height(position, level) - height(position, *detail);
            if level == BestLine && with_it == used {
                continue;
            }
            let is_guaranteed = step == 0 && rank < MOST_HEADLINES;
            if with_it > lines && !is_guaranteed {
                match step {
                    0 => return details,
                    // What a later error has to say may be shorter, and it says more than a warning does.
                    1..=3 => continue,
                    _ => break,
                }
            }
            used = with_it;
            *detail = level;
        }
    }
    details
}

#[cfg(test)]
mod tests {
    use super::IncidentDetail::{BestLine, Causes, Commands, Headline, MemberReasons, Omitted, Reason, Usual};
    use super::*;

    const ERROR: IncidentClaim = IncidentClaim { is_error: true, has_proven_cause: false };
    const PROVEN: IncidentClaim = IncidentClaim { is_error: true, has_proven_cause: true };
    const WARNING: IncidentClaim = IncidentClaim { is_error: false, has_proven_cause: true };

    /// Nothing is quoted, and each other level takes one line more than the one before it.
    fn details(lines: usize, claims: &[IncidentClaim]) -> Vec<IncidentDetail> {
        share_lines(lines, claims, |_, detail| detail as usize - usize::from(detail >= BestLine))
    }

    #[test]
    fn the_best_quoted_line_is_the_last_detail_to_give_way() {
        assert_eq!(share_lines(6, &[PROVEN, ERROR, ERROR], |_, detail| detail as usize), [BestLine; 3]);
    }

    #[test]
    fn every_error_has_a_headline_before_any_has_details() {
        let incidents = [ERROR, ERROR, ERROR, WARNING];
        assert_eq!(details(1, &incidents), [Headline, Headline, Headline, Omitted]);
        assert_eq!(details(4, &incidents), [Reason, Headline, Headline, Omitted]);
        assert_eq!(details(8, &incidents), [Causes, Reason, Reason, Headline]);
        assert_eq!(details(13, &incidents), [Commands, Causes, Causes, Causes]);
        assert_eq!(details(25, &incidents), [Usual, MemberReasons, MemberReasons, MemberReasons]);
    }

    #[test]
    fn a_proven_cause_comes_before_the_reasons_of_other_errors() {
        let incidents = [ERROR, PROVEN, ERROR, WARNING];
        assert_eq!(details(5, &incidents), [Headline, Causes, Headline, Omitted]);
        assert_eq!(details(7, &incidents), [Reason, Causes, Reason, Omitted]);
    }

    #[test]
    fn a_flood_of_errors_is_cut() {
        let shown = details(20, &[ERROR; 500]).into_iter().filter(|detail| *detail != Omitted);
        assert_eq!(shown.into_iter().collect::<Vec<_>>(), [Headline; MOST_HEADLINES]);
    }
}
