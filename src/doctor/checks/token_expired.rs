//! An ACL token that was in regular use has expired. Refused requests leave no entry.

use super::*;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TokenExpired {
    /// How many entries the token has sent.
    requests: usize,
    last_use: Mark,
}

impl Check for TokenExpired {
    const INFO: CheckInfo = CheckInfo::new("token_expired");
    const GATE: GateRole = GateRole::NotAboutJobs;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::AfterTimeout,
        reload: None,
    };

    fn token<'e>(token: &'e TrackedToken, cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        if token.is_replaced {
            return None;
        }
        let uses = token.uses?;
        let used_for = uses.last.elapsed(uses.first)?;
        let unused_for = token.expires.elapsed(uses.last)?;
        // A token that has been idle for much longer than it was ever used has been retired.
        let was_in_use = used_for >= REGULAR_TOKEN_USE && unused_for <= used_for.saturating_mul(3);
        if !was_in_use || !cluster.has_come(token.expires) || cluster.has_passed(EXPIRED_TOKEN_MEMORY, token.expires) {
            return None;
        }
        found(move || {
            Diagnosis::new(
                Mark { time: token.expires.time, ..cluster.by_now() },
                TokenExpired { requests: uses.count, last_use: uses.last },
            )
        })
    }

    fn words(&self, _: Tense) -> String {
        "expired while it was in use".to_owned()
    }

    fn reason(&self, wording: Wording) -> Option<String> {
        let time = self.last_use.time.map(|time| format!("{}, ", wording.time(time))).unwrap_or_default();
        let requests = counted(self.requests, "request");
        Some(format!("it sent {requests}, the last at {time}entry {}", self.last_use.index))
    }
}
