//! Converts between the numbers of message types and their names, which users can override.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::body::restart;
use super::message::{KNOWN, MessageType};
use crate::evidence::{LogType, Record};
use crate::types::Version;

/// The largest number of a message type. The top bit of the type byte is the ignore flag.
pub const MAX_NUMBER: u8 = 127;

/// The numbers of the types that are recognised without decoding the message (docs/nomad/fsm.md 1).
#[doc(hidden)]
pub mod numbers {
    pub const NODE_REGISTER: u8 = 0;
    pub const NODE_STATUS: u8 = 2;
    pub const JOB_REGISTER: u8 = 4;
    pub const JOB_DEREGISTER: u8 = 5;
    pub const EVAL_UPDATE: u8 = 6;
    pub const EVAL_DELETE: u8 = 7;
    pub const ALLOC_UPDATE: u8 = 8;
    pub const CLIENT_UPDATE: u8 = 9;
    pub const RECONCILE: u8 = 10;
    pub const VAULT_ACCESSOR_REGISTER: u8 = 11;
    pub const VAULT_ACCESSOR_DEREGISTER: u8 = 12;
    pub const PLAN: u8 = 13;
    pub const DEPLOYMENT_STATUS: u8 = 14;
    pub const DEPLOYMENT_PROMOTE: u8 = 15;
    pub const DEPLOYMENT_ALLOC_HEALTH: u8 = 16;
    pub const DEPLOYMENT_DELETE: u8 = 17;
    pub const JOB_STABILITY: u8 = 18;
    pub const ACL_TOKEN_UPSERT: u8 = 21;
    pub const ACL_TOKEN_BOOTSTRAP: u8 = 23;
    pub const AUTOPILOT: u8 = 24;
    pub const JOB_BATCH_DEREGISTER: u8 = 26;
    pub const DESIRED_TRANSITION: u8 = 27;
    pub const BATCH_NODE_DRAIN: u8 = 29;
    pub const SCHEDULER_CONFIG: u8 = 30;
    pub const CLUSTER_METADATA: u8 = 32;
    pub const SI_ACCESSOR_REGISTER: u8 = 33;
    pub const SI_ACCESSOR_DEREGISTER: u8 = 34;
    pub const CSI_VOLUME_REGISTER: u8 = 35;
    pub const CSI_VOLUME_DEREGISTER: u8 = 36;
    pub const CSI_VOLUME_CLAIM: u8 = 37;
    pub const SCALING_EVENT: u8 = 38;
    pub const CSI_VOLUME_CLAIM_BATCH: u8 = 39;
    pub const EVENT_SINK_UPSERT: u8 = 41;
    pub const EVENT_SINK_DELETE: u8 = 42;
    pub const EVENT_SINK_PROGRESS: u8 = 43;
    pub const ONE_TIME_TOKEN_UPSERT: u8 = 44;
    pub const SERVICE_UPSERT: u8 = 47;
    pub const SERVICE_DELETE_BY_ID: u8 = 48;
    pub const SERVICE_DELETE_BY_NODE: u8 = 49;
    pub const VARIABLE_APPLY: u8 = 50;
    pub const ROOT_KEY_META: u8 = 51;
    pub const VERSION_TAG: u8 = 61;
    pub const NAMESPACE_UPSERT: u8 = 64;
    pub const NAMESPACE_DELETE: u8 = 65;
    pub const HOST_VOLUME_REGISTER: u8 = 75;
    pub const HOST_VOLUME_DELETE: u8 = 76;
    pub const VOLUME_CLAIM_DELETE: u8 = 77;
}

/// The lowest type of Nomad Enterprise's own snapshot records (docs/nomad/fsm.md 5).
pub(crate) const FIRST_ENTERPRISE_RECORD: u8 = 65;

/// Returns true for a message of Nomad Enterprise. A private build can use one of its numbers for job restarts.
#[doc(hidden)]
pub fn is_enterprise_command(record: &Record<'_>) -> bool {
    let Some(command) = super::split(record.data) else { return false };
    record.kind == LogType::Command && is_enterprise(command.kind) && !restart::is_its_shape(command.body)
}

/// Returns true if a number is reserved for Nomad Enterprise.
pub fn is_enterprise(number: u8) -> bool {
    matches!(number, 66..=74 | 78)
}

/// Returns the message type with this number, or `None` if no community release has named it.
pub fn known_type(number: u8) -> Option<&'static MessageType> {
    let position = KNOWN.binary_search_by_key(&number, |known| known.number).ok()?;
    KNOWN.get(position)
}

/// Returns a constant's name without its suffix: `JobRegister` for `JobRegisterRequestType`, and `UpsertNodeEvents` for
/// `UpsertNodeEventsType`. Other text stays as it is.
pub fn short(name: &str) -> &str {
    name.strip_suffix("RequestType").or_else(|| name.strip_suffix("Type")).unwrap_or(name)
}

/// Returns the number that a name means, as [`MessageTypes::lookup`] does without any overrides.
pub fn number_of(name: &str) -> Option<u8> {
    MessageTypes::new().lookup(name)
}

/// Returns true if two names mean the same type. Their suffixes and their case do not matter.
fn is_same_name(a: &str, b: &str) -> bool {
    a.eq_ignore_ascii_case(b) || short(a).eq_ignore_ascii_case(short(b))
}

/// The names of message types, with the user's overrides (`--message-type NUMBER=NAME`).
#[derive(Clone, Debug, Default)]
pub struct MessageTypes {
    overrides: BTreeMap<u8, String>,
}

impl MessageTypes {
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds the override in one `NUMBER=NAME` argument. A later name for the same number replaces an earlier one.
    pub fn parse_override(&mut self, argument: &str) -> Result<(), String> {
        let invalid = |detail: &str| {
            let wanted = "write NUMBER=NAME with a number from 0 to 127, as in 78=QuotaUsage";
            format!("{argument:?} names no message type: {detail}; {wanted}")
        };
        let (number, name) = argument.split_once('=').ok_or_else(|| invalid("there is no '='"))?;
        let number = number.trim().parse().map_err(|_| invalid("what stands before '=' is no such number"))?;
        if number > MAX_NUMBER {
            return Err(invalid("the number is too large"));
        }
        let name = name.trim();
        if name.is_empty() {
            return Err(invalid("the name is empty"));
        }
        // `lookup` would read such a name as a number.
        if name.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(invalid("the name is a number"));
        }
        self.overrides.insert(number, name.to_owned());
        Ok(())
    }

    /// Returns what `CommandType` and `entry` show for a number: the user's name, the newest constant, or else the
    /// number.
    pub fn name(&self, number: u8) -> Cow<'_, str> {
        match (self.overrides.get(&number), known_type(number)) {
            (Some(name), _) => Cow::Borrowed(name),
            (None, Some(known)) => Cow::Borrowed(known.name),
            (None, None) => Cow::Owned(number.to_string()),
        }
    }

    /// Returns the release that added a type, or `None` if no community release has it. It is also `None` if the user
    /// has given the number another name. The log then comes from a build with other types, so the number does not
    /// identify a release (docs/nomad/fsm.md 8).
    pub fn since(&self, number: u8) -> Option<Version> {
        let known = known_type(number)?;
        if let Some(name) = self.overrides.get(&number)
            && !is_same_name(known.name, name)
            && !is_same_name(known.was, name)
        {
            return None;
        }
        Some(known.since)
    }

    /// Returns the number that `text` means. It can be a number up to [`MAX_NUMBER`], or a name in any case, with or
    /// without its suffix. The user's overrides are tried first, then the current names, and then former names.
    pub fn lookup(&self, text: &str) -> Option<u8> {
        let text = text.trim();
        if let Ok(number) = text.parse::<u8>() {
            return (number <= MAX_NUMBER).then_some(number);
        }
        if let Some((&number, _)) = self.overrides.iter().find(|(_, name)| is_same_name(name, text)) {
            return Some(number);
        }
        let mut not_overridden = KNOWN.iter().filter(|known| !self.overrides.contains_key(&known.number));
        if let Some(known) = not_overridden.find(|known| is_same_name(known.name, text)) {
            return Some(known.number);
        }
        let renamed = KNOWN.iter().find(|known| !known.was.is_empty() && is_same_name(known.was, text))?;
        Some(renamed.number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_is_in_order_of_number() {
        assert!(KNOWN.windows(2).all(|w| w[0].number < w[1].number));
    }

    #[test]
    fn numbers_without_a_community_name_stay_numbers() {
        let types = MessageTypes::new();
        for number in [63, 66, 70, 74, 78, 127] {
            assert_eq!(types.name(number), number.to_string());
        }
        assert_eq!(types.name(51), "RootKeyMetaUpsertRequestType");
        assert_eq!(types.name(52), "WrappedRootKeysDeleteRequestType");
    }

    #[test]
    fn short_names_have_no_suffix() {
        let names = ["JobRegisterRequestType", "UpsertNodeEventsType", "BatchEventSinkUpdateProgressType", "63"];
        assert_eq!(names.map(short), ["JobRegister", "UpsertNodeEvents", "BatchEventSinkUpdateProgress", "63"]);
    }

    #[test]
    fn a_type_is_found_by_either_name_in_any_case_and_by_number() {
        let types = MessageTypes::new();
        for text in ["JobRegister", "JobRegisterRequestType", "jobregister", "JOBREGISTERREQUESTTYPE", "4", " 4 "] {
            assert_eq!(types.lookup(text), Some(4), "{text}");
        }
        assert_eq!(types.lookup("UpsertNodeEvents"), Some(25));
        assert_eq!(types.lookup("upsertnodeeventstype"), Some(25));
        assert_eq!(types.lookup("RootKeyMetaDelete"), Some(52));
        assert_eq!(types.lookup("78"), Some(78));
        for text in ["", "RequestType", "Type", "Job", "128", "-1", "256"] {
            assert_eq!(types.lookup(text), None, "{text}");
        }
    }

    #[test]
    fn a_users_name_wins_over_a_known_number() {
        let mut types = MessageTypes::new();
        types.parse_override("78=QuotaUsageRequestType").unwrap();
        types.parse_override("4=Mine").unwrap();
        assert_eq!(types.name(78), "QuotaUsageRequestType");
        assert_eq!(types.name(4), "Mine");
        assert_eq!(types.lookup("quotausage"), Some(78));
        assert_eq!(types.lookup("mine"), Some(4));
        types.parse_override("47=JobRestartRequestType").unwrap();
        types.parse_override("50=varapplystate").unwrap();
        assert_eq!(
            [47, 50, 78, 6].map(|number| types.since(number)),
            [None, Some(Version::new(1, 4, 0)), None, Some(Version::new(0, 1, 0))]
        );
        for bad in ["78", "=x", "128=x", "300=x", "7=", "7= ", "7=8", "x=y"] {
            assert!(types.parse_override(bad).is_err(), "{bad}");
        }
    }
}
