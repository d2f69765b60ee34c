//! Where in a message or a row a value stands, which decides whether it is secret and how its bytes are shown.
//!
//! One table for everything that is printed: message bodies, rows of `state`, and messages that no release knows.

use std::collections::HashMap;
use std::sync::LazyLock;

use foldhash::fast::FixedState;

/// The struct that a map is, if the meaning of its fields depends on that.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Owner {
    Any,
    /// `ParameterizedJob`, whose Payload is a word.
    Parameterized,
    AuthMethod,
    Submission,
    Variable,
    /// Vault's and Consul's old token accessors.
    Accessor,
    /// A request with settings for operators (message types 24 and 30).
    Operator,
    /// Something that no community release knows; holds for all that is below it.
    Unknown,
    Driver,
    /// The wrapped keys of a root key.
    Keyring,
}

/// What is secret in a value, which follows from its position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Secrecy {
    /// A struct: the rules decide field by field.
    Fields(Owner),
    /// A map or list of structs; the keys are names that people chose.
    Named,
    /// Nothing is secret, whatever the keys.
    Open,
    /// All text and numbers are hidden, under this name.
    Secret(&'static str),
    /// A field that is a map of secrets in one struct and a list of structs in another.
    Secrets,
    /// The list of structs of [`Secrecy::Secrets`].
    SecretList,
    /// All text is hidden, under this name, but for fields that the table opens.
    Closed(Owner, &'static str),
    /// A URL, a tag or an address, and all below it: only credentials in it are hidden.
    Partly(&'static str),
    /// A node's attributes: secret if their name says so.
    Attributes,
}

/// How the content of a raw value is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// As text if it is text, as a time if it can be nothing else, or as base64.
    Plain,
    /// As base64: the field is bytes in Nomad.
    Bytes,
    Time,
    /// As base64 of what snappy's block format holds: a dispatch payload.
    Payload,
}

impl Secrecy {
    pub fn message(kind: u8) -> Self {
        Secrecy::Fields(match kind {
            24 | 30 => Owner::Operator,
            _ if crate::entry::message_type::known_type(kind).is_some() => Owner::Any,
            _ => Owner::Unknown,
        })
    }

    /// A row of `state`, or any other struct of Nomad's.
    pub const ROW: Secrecy = Secrecy::Fields(Owner::Any);

    /// ACL rules and selectors. They are full of `=` and of names, and people need to read them exactly.
    pub(super) const ACL_RULES: Secrecy = Secrecy::Partly("Rules");

    /// The secrecy and form of the value under `key` of a map.
    #[inline]
    pub fn value(self, key: &[u8]) -> (Secrecy, Form) {
        match self {
            Secrecy::Fields(Owner::Unknown) => match find(&[Owner::Unknown, Owner::Any], key) {
                Some(rule) if rule.0.hides() => *rule,
                rule => (self, rule.map_or(Form::Plain, |(_, form)| *form)),
            },
            Secrecy::Fields(owner) => *find(&[owner, Owner::Any], key).unwrap_or(&(Secrecy::ROW, Form::Plain)),
            Secrecy::Closed(owner, _) => *find(&[owner], key).unwrap_or(&(self, Form::Plain)),
            Secrecy::Named => (Secrecy::ROW, Form::Plain),
            Secrecy::SecretList if key == b"Path" => (Secrecy::Secret("Path"), Form::Plain),
            Secrecy::SecretList | Secrecy::ACL_RULES => Secrecy::ROW.value(key),
            Secrecy::Attributes => {
                let is_secret = ["token", "secret", "password"].iter().any(|name| key.ends_with(name.as_bytes()));
                (if is_secret { Secrecy::Secret("Attributes") } else { Secrecy::Open }, Form::Plain)
            }
            Secrecy::Secrets => (Secrecy::Secret("Secrets"), Form::Plain),
            Secrecy::Open | Secrecy::Secret(_) | Secrecy::Partly(_) => (self, Form::Plain),
        }
    }

    /// The secrecy of the items of a list.
    #[inline]
    pub fn item(self) -> Secrecy {
        match self {
            Secrecy::Named => Secrecy::ROW,
            Secrecy::Secrets => Secrecy::SecretList,
            other => other,
        }
    }

    /// The name under which text that stands here is hidden as a whole.
    #[inline]
    pub fn hides_text(self) -> Option<&'static str> {
        match self {
            Secrecy::Secret(name) | Secrecy::Closed(_, name) => Some(name),
            Secrecy::Secrets | Secrecy::SecretList => Some("Secrets"),
            _ => None,
        }
    }

    #[inline]
    pub fn hides_number(self) -> Option<&'static str> {
        match self {
            Secrecy::Closed(..) => None,
            other => other.hides_text(),
        }
    }

    /// Whether text is hidden, as a whole or in part.
    fn hides(self) -> bool {
        (matches!(self, Secrecy::Partly(_)) && self != Secrecy::ACL_RULES) || self.hides_text().is_some()
    }
}

/// How the value under a key is treated in the structs of one owner.
type Rule = (Owner, (Secrecy, Form));

/// What is secret (docs/nomad/storage.md 7.13), what is bytes and what is a time (docs/nomad/state-rows.md 1.4, 1.5,
/// 10), by key. A field that is not named here is shown. An owner's own rule wins over that of [`Owner::Any`].
static RULES: LazyLock<HashMap<&[u8], Vec<Rule>, FixedState>> = LazyLock::new(|| {
    use Owner::{Accessor, Any, AuthMethod, Driver, Keyring, Operator, Parameterized, Submission, Unknown, Variable};
    use Secrecy::{Closed, Fields, Named, Open, Partly, Secret};

    let mut rules: HashMap<&[u8], Vec<Rule>, FixedState> = HashMap::default();
    let mut add = |owner: Owner, keys: &'static str, form: Form, secrecy: fn(&'static str) -> Secrecy| {
        for key in keys.split_whitespace() {
            rules.entry(key.as_bytes()).or_default().push((owner, (secrecy(key), form)));
        }
    };
    // Tokens, and the keys of login methods.
    let tokens = "AuthToken SecretID OneTimeSecretID BootstrapSecret IdempotencyToken DispatchIdempotencyToken
        VaultToken ConsulToken LeaderACL SignedIdentities SignedIdentity
        OIDCClientSecret ExtraHeaders PrivateKey PemKey";
    add(Any, tokens, Form::Plain, Secret);
    add(Any, "Accessors", Form::Plain, |_| Fields(Accessor));
    add(Accessor, "Accessor AccessorID", Form::Plain, Secret);
    add(Any, "AuthMethods", Form::Plain, |_| Fields(AuthMethod));
    add(AuthMethod, "Config", Form::Plain, |_| Secrecy::ROW);
    add(Any, "Rules Selector Filter", Form::Plain, |_| Secrecy::ACL_RULES);
    // The keyring, and the variables that it encrypts.
    add(Any, "WrappedKeys", Form::Plain, |key| Closed(Keyring, key));
    let keys = "KeyEncryptionKey Ciphertext Iv Hmac Plaintext ClientData Key WrappedKey";
    add(Keyring, keys, Form::Bytes, Secret);
    add(Keyring, "Provider ProviderID KeyId HmacKeyId", Form::Plain, |_| Open);
    add(Any, "KeyEncryptionKey WrappedDataEncryptionKey WrappedRSAKey", Form::Bytes, Secret);
    add(Any, "Var", Form::Plain, |_| Fields(Variable));
    add(Variable, "Data", Form::Bytes, Secret);
    // What jobs carry.
    let of_jobs = "Env Meta CanaryMeta EmbeddedTmpl Args Header DriverState Body GetterHeaders GetterOptions Command";
    add(Any, of_jobs, Form::Plain, Secret);
    add(Any, "GetterSource Tags CanaryTags TaggedAddresses Links", Form::Plain, Partly);
    add(Any, "Payload", Form::Payload, Secret);
    add(Any, "ParameterizedJob", Form::Plain, |_| Fields(Parameterized));
    add(Parameterized, "Payload", Form::Plain, |_| Secrecy::ROW);
    add(Any, "Submission", Form::Plain, |_| Fields(Submission));
    add(Submission, "Source Variables VariableFlags", Form::Plain, Secret);
    // The autoscaler's configuration.
    add(Any, "Policy", Form::Plain, |key| Closed(Unknown, key));
    // A driver's configuration: what it may say is the driver's business, so only what is known to be harmless is
    // shown.
    add(Any, "Config", Form::Plain, |key| Closed(Driver, key));
    add(Operator, "Config", Form::Plain, |_| Secrecy::ROW);
    add(Driver, "image", Form::Plain, |_| Secrecy::ROW);
    add(Driver, "ports network_mode", Form::Plain, Partly);
    add(Driver, "args auth env environment password token secret", Form::Plain, Secret);
    // Volumes.
    add(Any, "Secrets", Form::Plain, |_| Secrecy::Secrets);
    add(Any, "MountOptions MountFlags Parameters Context", Form::Plain, Secret);
    // Enterprise's messages are read without knowing them.
    let of_unknown = "License Signed Blob Policy Source Variables VariableFlags Data Key Secret Token Password";
    add(Unknown, of_unknown, Form::Plain, Secret);
    // Maps whose keys are names, and maps that mean nothing to Nomad.
    let names = "Tasks TaskStates TaskResources TaskLifecycles TaskGroups Summary Allocs Jobs Updates NodeEvents
        Drivers HostVolumes HostNetworks Volumes CSIControllerPlugins CSINodePlugins Controllers
        ScalingEvents FailedTGAllocs ResourcesExhausted DesiredTGUpdates ReadClaims WriteClaims PastClaims";
    add(Any, names, Form::Plain, |_| Named);
    add(Any, "Attributes", Form::Plain, |_| Secrecy::Attributes);
    add(Any, "Target QueuedAllocations ClassEligibility", Form::Plain, |_| Open);
    // Bytes and times.
    add(Any, "Hash Distances", Form::Bytes, |_| Open);
    add(Any, "Nodes", Form::Bytes, |_| Named);
    let times = "CreateTime ModifyTime ForceDeadline StartedAt FinishedAt LastRestart UpdatedAt UpdateTime Timestamp
        Time WaitUntil RequireProgressBy ExpirationTime ExpiresAt ResourceExhausted Launch";
    add(Any, times, Form::Time, |_| Secrecy::ROW);
    rules
});

/// The rule for a key of the first of these owners that has one.
fn find(owners: &[Owner], key: &[u8]) -> Option<&'static (Secrecy, Form)> {
    let rules = RULES.get(key)?;
    let of = |owner: &Owner| rules.iter().find(|(of, _)| of == owner);
    owners.iter().find_map(of).map(|(_, rule)| rule)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(root: Secrecy, path: &[&str]) -> (Secrecy, Form) {
        path.iter().fold((root, Form::Plain), |(secrecy, _), key| match *key {
            "[]" => (secrecy.item(), Form::Plain),
            key => secrecy.value(key.as_bytes()),
        })
    }

    #[test]
    fn no_field_has_two_rules_of_one_owner() {
        for (key, rules) in RULES.iter() {
            let twice = |(i, rule): (usize, &Rule)| rules[i + 1..].iter().any(|other| other.0 == rule.0);
            assert!(!rules.iter().enumerate().any(twice), "{} stands twice", String::from_utf8_lossy(key));
        }
    }

    #[test]
    fn a_fields_meaning_depends_on_where_it_stands() {
        let job = Secrecy::message(4);
        assert_eq!(at(job, &["Job", "Payload"]), (Secrecy::Secret("Payload"), Form::Payload));
        assert_eq!(at(job, &["Job", "ParameterizedJob", "Payload"]).0, Secrecy::ROW);
        assert_eq!(at(Secrecy::message(30), &["Config", "SchedulerAlgorithm"]).0, Secrecy::ROW);
        let task = ["Job", "TaskGroups", "[]", "Tasks", "[]"];
        let config = at(job, &[&task[..], &["Config"]].concat()).0;
        assert_eq!(config.value(b"image").0, Secrecy::ROW);
        assert_eq!(at(config, &["auth", "[]", "username"]).0.hides_text(), Some("auth"));
        assert_eq!(at(config, &["mount", "[]", "source"]).0.hides_text(), Some("Config"));
        assert_eq!(config.value(b"privileged").0.hides_number(), None);
        assert_eq!(at(Secrecy::message(55), &["AuthMethods", "[]", "Config", "OIDCDiscoveryURL"]).0, Secrecy::ROW);
        assert_eq!(
            at(Secrecy::message(55), &["AuthMethods", "[]", "Config", "OIDCClientSecret"]).0.hides_text(),
            Some("OIDCClientSecret")
        );
    }

    #[test]
    fn secrets_of_volumes_are_hidden_and_those_of_tasks_keep_their_names() {
        assert_eq!(at(Secrecy::message(35), &["Volumes", "[]", "Secrets", "key"]).0.hides_text(), Some("Secrets"));
        let task = at(Secrecy::message(4), &["Job", "TaskGroups", "[]", "Tasks", "[]", "Secrets", "[]"]).0;
        assert_eq!(task.value(b"Provider").0.hides_text(), None);
        assert_eq!(task.value(b"Env").0.hides_text(), Some("Env"));
        assert_eq!(task.hides_text(), Some("Secrets"));
    }

    #[test]
    fn a_task_called_like_a_field_is_still_a_task() {
        let states = at(Secrecy::message(9), &["Alloc", "[]", "TaskStates", "Meta", "State"]);
        assert_eq!(states.0, Secrecy::ROW);
    }

    #[test]
    fn unknown_messages_hide_every_known_secret_at_any_depth() {
        let unknown = Secrecy::message(70);
        for path in
            [&["License", "Signed"][..], &["X", "[]", "Y", "Secret"], &["A", "AuthToken"], &["B", "Config", "x"]]
        {
            assert!(at(unknown, path).0.hides_text().is_some(), "{path:?}");
        }
        assert_eq!(at(unknown, &["Quotas", "[]", "Name"]).0.hides_text(), None);
        assert_eq!(at(unknown, &["Job", "Artifacts", "[]", "GetterSource"]).0, Secrecy::Partly("GetterSource"));
    }
}
