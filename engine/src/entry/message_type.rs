//! The names of message types, and what users call them.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::body::restart;
use super::message::{KNOWN, MessageType};
use crate::evidence::{LogType, Record};
use crate::types::Version;

/// The largest message type: the byte's top bit is the ignore flag.
pub const MAX_NUMBER: u8 = 127;

/// Types that are recognised without decoding the message.
#[doc(hidden)]
pub mod numbers {
    pub const NODE_REGISTER: u8 = 0;
    pub const NODE_STATUS: u8 = 2;
    pub const JOB_REGISTER: u8 = 4;
    pub const JOB_DEREGISTER: u8 = 5;
    pub const EVAL_UPDATE: u8 = 6;
    pub const EVAL_DELETE: u8 = 7;
    pub const CLIENT_UPDATE: u8 = 9;
    pub const PLAN: u8 = 13;
    pub const SCHEDULER_CONFIG: u8 = 30;
    pub const SCALING_EVENT: u8 = 38;
    pub const ROOT_KEY_META: u8 = 51;
    pub const VERSION_TAG: u8 = 61;
}

/// Nomad Enterprise numbers its own snapshot records from here (docs/nomad/fsm.md 5).
pub(crate) const FIRST_ENTERPRISE_RECORD: u8 = 65;

/// Returns true for a message of Nomad Enterprise. A private build can use one of its numbers for job restarts.
#[doc(hidden)]
pub fn is_enterprise_command(record: &Record<'_>) -> bool {
    let Some(command) = super::split(record.data) else { return false };
    record.kind == LogType::Command && is_enterprise(command.kind) && !restart::is_its_shape(command.body)
}

/// Whether a number is reserved for Nomad Enterprise.
pub fn is_enterprise(number: u8) -> bool {
    matches!(number, 66..=74 | 78)
}

/// The table's row of a number; `None` for a number that no community release has named.
pub fn known_type(number: u8) -> Option<&'static MessageType> {
    KNOWN.binary_search_by_key(&number, |k| k.number).ok().and_then(|i| KNOWN.get(i))
}

/// A constant's name without its ending: `JobRegister` from `JobRegisterRequestType`,
/// `UpsertNodeEvents` from `UpsertNodeEventsType`. Other text stays as it is.
pub fn short(name: &str) -> &str {
    name.strip_suffix("RequestType").or_else(|| name.strip_suffix("Type")).unwrap_or(name)
}

/// The number of a name, as [`MessageTypes::lookup`] finds it without names of the user.
pub fn number_of(name: &str) -> Option<u8> {
    MessageTypes::new().lookup(name)
}

/// Whether two names mean the same type: with or without their ending, in any case.
fn is_same(a: &str, b: &str) -> bool {
    a.eq_ignore_ascii_case(b) || short(a).eq_ignore_ascii_case(short(b))
}

/// The names of message types, with the user's own on top (`--message-type NUMBER=NAME`).
#[derive(Clone, Debug, Default)]
pub struct MessageTypes {
    overrides: BTreeMap<u8, String>,
}

impl MessageTypes {
    pub fn new() -> Self {
        Self::default()
    }

    /// Takes one `NUMBER=NAME` argument; a later name for the same number wins.
    pub fn parse_override(&mut self, argument: &str) -> Result<(), String> {
        let bad = |detail: &str| {
            let wanted = "write NUMBER=NAME with a number from 0 to 127, as in 78=QuotaUsage";
            format!("{argument:?} names no message type: {detail}; {wanted}")
        };
        let (number, name) = argument.split_once('=').ok_or_else(|| bad("there is no '='"))?;
        let number = number.trim().parse().map_err(|_| bad("what stands before '=' is no such number"))?;
        match name.trim() {
            _ if number > MAX_NUMBER => Err(bad("the number is too large")),
            "" => Err(bad("the name is empty")),
            // It would read as a number where a type is asked for by name.
            name if name.bytes().all(|b| b.is_ascii_digit()) => Err(bad("the name is a number")),
            name => {
                self.overrides.insert(number, name.to_owned());
                Ok(())
            }
        }
    }

    /// What `CommandType` and `entry` show for a number: the user's name, the newest constant, or the number itself.
    pub fn name(&self, number: u8) -> Cow<'_, str> {
        match (self.overrides.get(&number), known_type(number)) {
            (Some(name), _) => Cow::Borrowed(name),
            (None, Some(known)) => Cow::Borrowed(known.name),
            (None, None) => Cow::Owned(number.to_string()),
        }
    }

    /// The release that a number came with. None where no community release has it, or the user has given it another
    /// name: then it is of a build with another table, and tells nothing of a release (docs/nomad/fsm.md 8).
    pub fn since(&self, number: u8) -> Option<Version> {
        let known = known_type(number)?;
        let same = |name: &String| is_same(known.name, name) || is_same(known.was, name);
        self.overrides.get(&number).is_none_or(same).then_some(known.since)
    }

    /// The number that `text` means: a number up to [`MAX_NUMBER`], or a name with or without its ending, in any case.
    /// The user's own names are tried first, then the newest names, then names that were given up.
    pub fn lookup(&self, text: &str) -> Option<u8> {
        let text = text.trim();
        if let Ok(number) = text.parse::<u8>() {
            return (number <= MAX_NUMBER).then_some(number);
        }
        let given = self.overrides.iter().find(|(_, name)| is_same(name, text)).map(|(&number, _)| number);
        let newest = || KNOWN.iter().find(|k| !self.overrides.contains_key(&k.number) && is_same(k.name, text));
        let older = || KNOWN.iter().find(|k| !k.was.is_empty() && is_same(k.was, text));
        given.or_else(|| newest().or_else(older).map(|k| k.number))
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
    fn endings_are_cut_for_short_names() {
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
