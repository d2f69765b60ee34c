//! The entry that an early, unreleased design of job restarts wrote (issue hashicorp/nomad#698, draft PR #11533). No
//! release gave it a message type, so it is recognised by its keys or named by the user.

use std::collections::BTreeSet;

use crate::entry::wire::{Wire, WireText, wire_struct};
use crate::evidence::msgpack::{Reader, Result, Token};
use crate::evidence::time::GoTime;

/// The name with which `--message-type NUMBER=NAME` declares a number to be that of job restarts.
pub const NAME: &str = "JobRestartRequestType";

/// The fields of a job restart.
pub const KEYS: [&str; 9] =
    ["ID", "Namespace", "JobID", "BatchSize", "BatchWait", "Status", "RestartedAllocs", "StartedAt", "UpdatedAt"];

/// The other keys of a job restart, whose values raftscope does not read.
const INDEXES: [&str; 2] = ["CreateIndex", "ModifyIndex"];

/// The keys that every request can have (docs/nomad/fsm.md 1).
const COMMON_KEYS: [&str; 5] = ["Region", "Namespace", "AuthToken", "IdempotencyToken", "Forwarded"];

wire_struct! {
    JobRestart {
        id: WireText<'a> = "ID",
        namespace: WireText<'a> = "Namespace",
        job_id: WireText<'a> = "JobID",
        batch_size: i64 = "BatchSize",
        batch_wait: i64 = "BatchWait",
        /// `running`, `complete`, `cancelled` or `paused`.
        status: WireText<'a> = "Status",
        restarted: Vec<WireText<'a>> = "RestartedAllocs",
        started_at: Instant = "StartedAt",
        updated_at: Instant = "UpdatedAt",
    }
}

/// The smallest wait that is read as nanoseconds. A million seconds would be eleven days.
const MIN_WAIT_IN_NANOSECONDS: i64 = 1_000_000;

impl JobRestart<'_> {
    /// The wait between batches in nanoseconds. The known entries have whole seconds in the field, but a value of a
    /// million or more is read as a Go duration.
    pub fn wait_nanos(&self) -> i64 {
        match self.batch_wait {
            wait if wait < MIN_WAIT_IN_NANOSECONDS => wait.saturating_mul(1_000_000_000),
            wait => wait,
        }
    }
}

/// A time that is written either in Go's binary form or as the text that JSON prints.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Instant(pub GoTime);

impl Instant {
    /// Returns the time in Unix nanoseconds, or `None` if it is not set.
    pub fn nanos(self) -> Option<i64> {
        if self.0.is_zero() { None } else { Some(self.0.unix_nanos()) }
    }
}

impl<'a> Wire<'a> for Instant {
    fn read(r: &mut Reader<'a>) -> Result<Self> {
        let text = if let Token::Raw(raw) = r.clone().token()? { std::str::from_utf8(raw).ok() } else { None };
        match text.and_then(GoTime::parse) {
            Some(time) => r.skip().map(|()| Instant(time)),
            None => GoTime::read(r).map(Instant),
        }
    }
}

/// Returns true if a command's body, without its type byte, has exactly the keys of a job restart. The keys that every
/// request can have are not compared.
pub fn is_its_shape(body: &[u8]) -> bool {
    let mut present = BTreeSet::new();
    let read = Reader::new(body).fields(|key, r| {
        if !is_common_key(key) {
            present.insert(key);
        }
        r.skip()
    });
    let expected = KEYS.iter().chain(&INDEXES).map(|key| key.as_bytes()).filter(|key| !is_common_key(key));
    read.is_ok() && present == expected.collect()
}

fn is_common_key(key: &[u8]) -> bool {
    COMMON_KEYS.iter().any(|common| common.as_bytes() == key)
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;
    use crate::evidence::json::encode::encoded;

    fn body(keys: &[&str]) -> Vec<u8> {
        encoded(&keys.iter().map(|key| (*key, Value::Null)).collect())
    }

    #[test]
    fn a_restart_is_recognised_only_by_exactly_its_keys() {
        let keys: Vec<&str> = KEYS.iter().chain(&INDEXES).copied().collect();
        assert!(is_its_shape(&body(&keys)) && is_its_shape(&body(&[&keys[..], &COMMON_KEYS].concat())));
        assert!(!is_its_shape(&body(&[&keys[..], &["Services"]].concat())));
        assert!(!is_its_shape(&body(&keys[1..])));
        assert!(!is_its_shape(&body(&COMMON_KEYS)));
        assert!(!is_its_shape(&[]) && !is_its_shape(&[0xc0]) && !is_its_shape(&body(&keys)[..20]));
    }

    #[test]
    fn a_wait_is_in_seconds_unless_it_is_a_go_duration() {
        let wait = |n| JobRestart { batch_wait: n, ..JobRestart::default() }.wait_nanos();
        assert_eq!((wait(30), wait(0), wait(1_500_000_000)), (30_000_000_000, 0, 1_500_000_000));
    }
}
