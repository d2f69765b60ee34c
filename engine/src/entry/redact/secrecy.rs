//! Decides from a value's position in a message or a row whether it is secret, and how its bytes are shown.
//!
//! A printer starts with the [`Secrecy`] of the whole message or row. As it descends, [`Secrecy::value`] gives it the
//! secrecy of each field, and [`Secrecy::item`] that of the items of a list. A text is then public, hidden as a whole,
//! or "searched", which means that only the credentials in it are hidden. The names in a secrecy are those of its
//! markers.

use super::fields::find;
use super::name_hints;
use crate::entry::message_type::known_type;
use crate::entry::message_type::numbers::{AUTOPILOT, ONE_TIME_TOKEN_UPSERT, SCHEDULER_CONFIG};

/// The struct that a field belongs to, for the structs in which a field's name has a special meaning.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Owner {
    /// Any struct without rules of its own.
    Any,
    /// `ParameterizedJob`, whose Payload is only a word such as `optional`.
    Parameterized,
    AuthMethod,
    Submission,
    Variable,
    /// Vault's and Consul's old token accessors.
    Accessor,
    /// A request with settings for operators (message types 24 and 30).
    Operator,
    /// A message or struct that no community release knows, and everything inside it.
    Unknown,
    /// The configuration of a task's driver.
    Driver,
    /// A root key, a token or another struct that exists to hold a credential.
    Keyring,
}

/// What is secret in a value, which follows from its position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Secrecy {
    /// A struct, whose fields have classes of their own. Text in its place is searched for credentials.
    Fields(Owner),
    /// A map whose keys are names that people chose, or a list. Its values are structs or searched text.
    Named,
    /// Nothing is secret, whatever the keys.
    Open,
    /// All text and numbers are hidden, under this name.
    Secret(&'static str),
    /// A field that is a map of secrets in one struct and a list of structs in another.
    Secrets,
    /// An item of a [`Secrecy::Secrets`] field that is a list.
    SecretList,
    /// All text is hidden under this name, except in the fields for which this owner has another rule.
    Closed(Owner, &'static str),
    /// Only the credentials in each URL, tag or address are hidden, under this name.
    Partly(&'static str),
    /// A node's attributes. Each is secret if its name suggests that, and is searched otherwise.
    Attributes,
}

/// How the content of a raw value is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// The value is shown as a time if it can be nothing else, as text if it is UTF-8, and otherwise as base64.
    Plain,
    /// The field has bytes in Nomad, so it is shown as base64.
    Bytes,
    Time,
    /// The field is a dispatch payload, so it is decompressed with snappy and shown as base64.
    Payload,
}

/// How a text is searched for credentials.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SearchMode {
    /// A message or a description. Any word can be a token.
    Prose,
    /// A path, a host or an expression. A word is only taken for a token inside a URL.
    Setting,
    /// A setting that is the path of a URL, as in an HTTP check.
    UrlPath,
    /// A setting that names something, such as an image. It stays visible even if it equals a secret of its record.
    Reference,
    /// One URL, tag or address, even if it has spaces. Its markers get this name.
    Address(&'static str),
    AclRules,
}

/// How a text is treated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TextClass {
    Public,
    Secret(&'static str),
    Searched(SearchMode),
}

impl Secrecy {
    /// Returns the secrecy of the body of a message type.
    pub fn message(kind: u8) -> Self {
        Secrecy::Fields(match kind {
            AUTOPILOT | SCHEDULER_CONFIG => Owner::Operator,
            ONE_TIME_TOKEN_UPSERT => Owner::Keyring,
            _ if known_type(kind).is_some() => Owner::Any,
            _ => Owner::Unknown,
        })
    }

    /// A row of `state`, or any other struct of Nomad's.
    pub const ROW: Secrecy = Secrecy::Fields(Owner::Any);

    /// A struct that exists to hold a credential. Its unknown fields are hidden, and so is text in its place.
    pub(crate) const CREDENTIAL: Secrecy = Secrecy::Fields(Owner::Keyring);

    // The enum is public and cannot get new variants, so these constants serve as variants. Each is `Partly` with a
    // name that no field has, and must be matched before the general `Partly`.

    /// A name or an ID, which is always shown. A map in its place is a struct.
    pub(super) const NAME: Secrecy = Secrecy::Partly("(name)");
    /// See [`SearchMode::Setting`]. A map in its place is a struct.
    pub(super) const SETTING: Secrecy = Secrecy::Partly("(setting)");
    /// A health check or an exposed path. It is a struct whose `Path` is that of a URL, and not that of a file.
    pub(super) const HTTP_ENDPOINT: Secrecy = Secrecy::Partly("(endpoint)");
    /// See [`SearchMode::UrlPath`]. A map in its place is a struct.
    const URL_PATH: Secrecy = Secrecy::Partly("(path)");
    /// See [`SearchMode::Reference`]. A map in its place is an unknown struct.
    pub(super) const REFERENCE: Secrecy = Secrecy::Partly("(reference)");
    /// ACL rules and selectors. They are full of `=` and of names, and people need to read them exactly.
    pub(super) const ACL_RULES: Secrecy = Secrecy::Partly("(rules)");

    const UNKNOWN: Secrecy = Secrecy::Fields(Owner::Unknown);
    const UNKNOWN_SECRET: Secrecy = Secrecy::Closed(Owner::Unknown, "Secret");

    /// Returns the secrecy and form of the value under `key` in a map with this secrecy.
    #[inline]
    pub fn value(self, key: &[u8]) -> (Secrecy, Form) {
        self.rule(key).unwrap_or_else(|| (self.of_unknown_field(key), Form::Plain))
    }

    /// Returns the secrecy of a number under `key`. Most numbers have no rule, and are shown.
    #[inline]
    pub(crate) fn of_number(self, key: &[u8]) -> Secrecy {
        self.rule(key).map_or(Secrecy::Open, |(secrecy, _)| secrecy)
    }

    /// Returns false if the field under `key` has no rule, so that its secrecy is guessed from its name and its struct.
    #[doc(hidden)]
    pub fn classifies(self, key: &[u8]) -> bool {
        self.rule(key).is_some()
    }

    #[inline]
    fn rule(self, key: &[u8]) -> Option<(Secrecy, Form)> {
        let plain = |secrecy| Some((secrecy, Form::Plain));
        match self {
            Secrecy::Fields(Owner::Unknown) | Secrecy::REFERENCE => {
                find(&[Owner::Unknown, Owner::Any], key).map(|(secrecy, form)| (secrecy.in_unknown_struct(), form))
            }
            Secrecy::Fields(owner) => find(&[owner, Owner::Any], key),
            Secrecy::HTTP_ENDPOINT if key == b"Path" => plain(Secrecy::URL_PATH),
            Secrecy::NAME | Secrecy::SETTING | Secrecy::HTTP_ENDPOINT | Secrecy::URL_PATH => find(&[Owner::Any], key),
            Secrecy::Closed(owner, _) => find(&[owner], key).or(plain(self)),
            Secrecy::Named => plain(Secrecy::ROW),
            Secrecy::SecretList if key == b"Path" => plain(Secrecy::Secret("Path")),
            Secrecy::SecretList => find(&[Owner::Any], key),
            Secrecy::Attributes if name_hints::suggests_credential(key) => plain(Secrecy::Secret("Attributes")),
            Secrecy::Attributes => plain(Secrecy::SETTING),
            Secrecy::ACL_RULES if name_hints::suggests_credential(key) => plain(Secrecy::UNKNOWN_SECRET),
            Secrecy::Secrets => plain(Secrecy::Secret("Secrets")),
            Secrecy::Open | Secrecy::Secret(_) | Secrecy::Partly(_) => plain(self),
        }
    }

    /// Adapts the secrecy of a known field to an unknown struct. The name can mean something else there, so only a
    /// secrecy that hides is kept.
    fn in_unknown_struct(self) -> Secrecy {
        match self.class() {
            TextClass::Secret(_) | TextClass::Searched(SearchMode::Address(_)) => self,
            TextClass::Public => Secrecy::REFERENCE,
            TextClass::Searched(_) => Secrecy::UNKNOWN,
        }
    }

    /// Guesses the secrecy of a field without a rule. In a struct that exists to hold secrets, the field is hidden.
    #[cold]
    fn of_unknown_field(self, key: &[u8]) -> Secrecy {
        use Owner::{Accessor, AuthMethod, Keyring, Submission, Variable};
        match self {
            Secrecy::Fields(Accessor | AuthMethod | Keyring | Submission | Variable) | Secrecy::SecretList => {
                Secrecy::UNKNOWN_SECRET
            }
            _ if name_hints::suggests_secret(key) => Secrecy::UNKNOWN_SECRET,
            _ if name_hints::suggests_name(key) => Secrecy::REFERENCE,
            _ => Secrecy::UNKNOWN,
        }
    }

    /// Returns the secrecy of the items of a list.
    #[inline]
    pub fn item(self) -> Secrecy {
        match self {
            Secrecy::Named => Secrecy::ROW,
            Secrecy::Secrets => Secrecy::SecretList,
            _ => self,
        }
    }

    #[inline]
    pub(super) fn class(self) -> TextClass {
        match self {
            Secrecy::Open | Secrecy::NAME => TextClass::Public,
            Secrecy::Secret(name) | Secrecy::Closed(_, name) => TextClass::Secret(name),
            Secrecy::Secrets | Secrecy::SecretList => TextClass::Secret("Secrets"),
            Secrecy::CREDENTIAL => TextClass::Secret("Token"),
            Secrecy::SETTING => TextClass::Searched(SearchMode::Setting),
            Secrecy::HTTP_ENDPOINT => TextClass::Searched(SearchMode::Prose),
            Secrecy::URL_PATH => TextClass::Searched(SearchMode::UrlPath),
            Secrecy::REFERENCE => TextClass::Searched(SearchMode::Reference),
            Secrecy::ACL_RULES => TextClass::Searched(SearchMode::AclRules),
            Secrecy::Partly(name) => TextClass::Searched(SearchMode::Address(name)),
            Secrecy::Fields(_) | Secrecy::Named | Secrecy::Attributes => TextClass::Searched(SearchMode::Prose),
        }
    }

    /// Returns the name for the marker if text with this secrecy is hidden as a whole.
    #[inline]
    pub fn hides_text(self) -> Option<&'static str> {
        if let TextClass::Secret(name) = self.class() { Some(name) } else { None }
    }

    /// Returns the name for the marker if a number with this secrecy is hidden.
    #[inline]
    pub fn hides_number(self) -> Option<&'static str> {
        match self {
            Secrecy::Secret(_) | Secrecy::Secrets | Secrecy::SecretList => self.hides_text(),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entry::message_type::number_of;

    /// A message type of Nomad Enterprise, which has no name.
    const ENTERPRISE_TYPE: &str = "70";

    fn message(message_type: &str) -> Secrecy {
        Secrecy::message(number_of(message_type).unwrap())
    }

    /// Follows a path of keys from `root`. The key `[]` selects the items of a list.
    fn at(root: Secrecy, path: &[&str]) -> (Secrecy, Form) {
        path.iter().fold((root, Form::Plain), |(secrecy, _), key| match *key {
            "[]" => (secrecy.item(), Form::Plain),
            key => secrecy.value(key.as_bytes()),
        })
    }

    #[test]
    fn a_fields_secrecy_depends_on_its_position() {
        let job = message("JobRegister");
        assert_eq!(at(job, &["Job", "Payload"]), (Secrecy::Secret("Payload"), Form::Payload));
        assert_eq!(at(job, &["Job", "ParameterizedJob", "Payload"]).0, Secrecy::NAME);
        assert_eq!(at(message("SchedulerConfig"), &["Config", "SchedulerAlgorithm"]).0, Secrecy::NAME);
        let task = ["Job", "TaskGroups", "[]", "Tasks", "[]"];
        let config = at(job, &[&task[..], &["Config"]].concat()).0;
        assert_eq!(config.value(b"image").0, Secrecy::REFERENCE);
        assert_eq!(at(config, &["auth", "[]", "username"]).0.hides_text(), Some("auth"));
        assert_eq!(at(config, &["mount", "[]", "source"]).0.hides_text(), Some("Config"));
        assert_eq!(config.value(b"privileged").0.hides_number(), None);
        assert_eq!(
            at(message("ACLAuthMethodsUpsert"), &["AuthMethods", "[]", "Config", "OIDCDiscoveryURL"]).0,
            Secrecy::SETTING
        );
        assert_eq!(
            at(message("ACLAuthMethodsUpsert"), &["AuthMethods", "[]", "Config", "OIDCClientSecret"]).0.hides_text(),
            Some("OIDCClientSecret")
        );
    }

    #[test]
    fn secrets_of_volumes_are_hidden_and_those_of_tasks_keep_their_names() {
        assert_eq!(
            at(message("CSIVolumeRegister"), &["Volumes", "[]", "Secrets", "key"]).0.hides_text(),
            Some("Secrets")
        );
        let task = at(message("JobRegister"), &["Job", "TaskGroups", "[]", "Tasks", "[]", "Secrets", "[]"]).0;
        assert_eq!(task.value(b"Provider").0.hides_text(), None);
        assert_eq!(task.value(b"Env").0.hides_text(), Some("Env"));
        assert_eq!(task.hides_text(), Some("Secrets"));
    }

    #[test]
    fn a_task_called_like_a_field_is_still_a_task() {
        let states = at(message("AllocClientUpdate"), &["Alloc", "[]", "TaskStates", "Meta", "State"]);
        assert_eq!(states.0, Secrecy::NAME);
    }

    #[test]
    fn unknown_messages_hide_every_known_secret_at_any_depth() {
        let unknown = message(ENTERPRISE_TYPE);
        for path in
            [&["License", "Signed"][..], &["X", "[]", "Y", "Secret"], &["A", "AuthToken"], &["B", "Config", "x"]]
        {
            assert!(at(unknown, path).0.hides_text().is_some(), "{path:?}");
        }
        assert_eq!(at(unknown, &["Quotas", "[]", "Name"]).0.hides_text(), None);
        assert_eq!(at(unknown, &["Job", "Artifacts", "[]", "GetterSource"]).0, Secrecy::Partly("GetterSource"));
    }

    #[test]
    fn an_unknown_field_is_hidden_by_its_name_or_place_and_searched_otherwise() {
        let class = |kind, path: &str| at(message(kind), &path.split('.').collect::<Vec<_>>()).0.class();
        for (kind, path) in [
            ("JobRegister", "Job.RegistryPassword"),
            ("JobRegister", "Job.Key"),
            ("JobRegister", "Job.Token"),
            ("JobRegister", "Job.Credentials.Name"),
            ("JobRegister", "Job.Mirror.[].apikey"),
            ("JobRegister", "Job.TaskGroups.[].Tasks.[].Vault.Wrapped"),
            ("JobRegister", "Job.TaskGroups.[].Tasks.[].Secrets.[].Inline"),
            ("JobRegister", "Submission.Includes"),
            ("ACLTokenUpsert", "Tokens.[].Previous"),
            ("OneTimeTokenUpsert", "Nonce"),
            ("VarApplyState", "Var.Preview"),
            ("ACLAuthMethodsUpsert", "AuthMethods.[].Config.OIDCClientAssertion.Proof"),
            ("WrappedRootKeysUpsert", "WrappedRootKeys.Material"),
            (ENTERPRISE_TYPE, "Quotas.[].Name.SigningKey"),
        ] {
            assert!(matches!(class(kind, path), TextClass::Secret(_)), "{path}");
        }
        for path in ["Job.Owner", "Job.Mirror.Description", "Job.PasswordFile", "Job.Keyboard"] {
            assert_eq!(class("JobRegister", path), TextClass::Searched(SearchMode::Prose), "{path}");
        }
        for path in ["Job.TeamName", "Job.WrappingKeyID", "Job.Mirror.Name"] {
            assert_eq!(class("JobRegister", path), TextClass::Searched(SearchMode::Reference), "{path}");
        }
        assert_eq!(Secrecy::ROW.value(b"MaxTokens").0.hides_number(), None);
    }
}
