//! An ACL token that was in regular use has expired. Refused requests leave no entry.

use super::*;
use crate::doctor::tracker::tokens::REMEMBERED;
use crate::words::times;

/// A token that is made for one run of a pipeline is used for a shorter time.
const REGULAR_USE: i64 = MINUTE;

pub struct TokenExpired;

impl Check for TokenExpired {
    fn name(&self) -> &'static str {
        "token_expired"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "an ACL token that sent requests over a minute or more, until shortly before it expired. It \
                    ends after a day, or when another token takes its name or its work",
            severity: ManualSeverity::Warning,
        }
    }

    fn token<'e>(&self, token: &'e TrackedToken, cluster: &'e ClusterView<'e>) -> Option<Symptom<'e>> {
        let uses = token.uses.filter(|_| !token.is_replaced)?;
        let (used_for, unused_for) = (uses.last.since(uses.first)?, token.expires.since(uses.last)?);
        let was_in_use = used_for >= REGULAR_USE && unused_for <= used_for.saturating_mul(3);
        if !was_in_use || !cluster.has_passed(0, token.expires) || cluster.has_passed(REMEMBERED, token.expires) {
            return None;
        }
        symptom(move || {
            let last = uses.last.time.map(|time| format!("{}, ", times::in_utc(time))).unwrap_or_default();
            let text = move |_| {
                format!(
                    "expired while it was in use: it sent {}, the last at {last}entry {}",
                    counted(uses.count, "request"),
                    uses.last.index
                )
            };
            Diagnosis::warning(Mark { time: token.expires.time, ..cluster.by_now() }, text)
        })
    }
}
