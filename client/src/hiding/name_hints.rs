//! Judges what the name of an unknown field, an attribute or a key in a text suggests about its value.
//!
//! `SigningKey`, `RegistryPassword` and `ExtraEnv` suggest a secret, and all text below such a field is hidden.
//! `TokenTTL` and `SecretName` only describe a secret, so their text is searched like any other.

use std::collections::HashMap;
use std::sync::LazyLock;

use foldhash::fast::FixedState;

/// What one word of a name suggests.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Hint {
    Credential,
    /// The word names a kind of field that often contains secrets, such as `env` or `header`.
    Carrier,
    /// At the end of a name, the word describes a secret and is not the secret itself, as in `TokenTTL`.
    Property,
    /// A property that names something.
    Name,
    Id,
}

static HINTS: LazyLock<HashMap<&str, Hint, FixedState>> = LazyLock::new(|| {
    let credentials = "assertion auth authorization bearer ciphertext cookie cred dsn hmac jwt kek key license otp \
                       pass pem pin plaintext private psk pw pwd salt seed sig signature signed";
    let carriers = "arg argument blob body cmd command config connection content data env environment header meta \
                    metadata param parameter payload script template tmpl var variable";
    let properties = "algorithm at count description enabled error file format index kind message method mode path \
                      provider reason state status time ttl type uri url version";
    let lists = [
        (credentials, Hint::Credential),
        (carriers, Hint::Carrier),
        (properties, Hint::Property),
        ("name namespace", Hint::Name),
        ("id", Hint::Id),
    ];
    lists.into_iter().flat_map(|(words, hint)| words.split(' ').map(move |word| (word, hint))).collect()
});

/// Words for a credential that also count at either end of a longer word: `clientsecret`.
const CREDENTIAL_PARTS: &[&str] =
    &["accesskey", "apikey", "credential", "passphrase", "passwd", "password", "privatekey", "secret", "token"];

/// Returns true if a value with this name is probably a credential.
pub fn suggests_credential(name: &[u8]) -> bool {
    suggests(name, &[Hint::Credential])
}

/// At the end of a variable's name, these words say what the value is, whatever the other words suggest.
const PUBLIC_VALUES: &str = "addr address cidr class datacenter dc dir domain endpoint host hostname image ip network \
                             pool port region registry repo repository server service subnet tag zone";

/// Returns true if a job's variable with this name is probably a credential. This is stricter than
/// [`suggests_credential`], because the value of a variable such as `private_dc` would be hidden in every job.
pub fn suggests_credential_variable(name: &str) -> bool {
    let words = words(name.as_bytes());
    let last = words.split_ascii_whitespace().next_back().unwrap_or_default();
    let is_public = PUBLIC_VALUES.split(' ').any(|word| matches!(last.strip_prefix(word), Some("" | "s" | "es")));
    !is_public && suggests_credential(name.as_bytes())
}

/// Returns true if a number after this key is probably a credential. The key can have several segments. Words such as
/// `auth` count only in the last segment, because they often name a service, as in `routers.auth.priority`.
pub fn suggests_numeric_credential(key: &str) -> bool {
    let mut segments = key.rsplit(|c: char| !c.is_ascii_alphanumeric() && !"-_".contains(c));
    let last = segments.find(|segment| segment.contains(|c: char| c.is_ascii_alphabetic())).unwrap_or_default();
    let is_password =
        |word: &str| ["pass", "passcode", "passwd", "password", "pincode"].iter().any(|end| word.ends_with(end));
    suggests_credential_variable(last) || words(key.as_bytes()).split(' ').any(is_password)
}

/// Returns true if a field with this name is probably a credential, or can contain one as an environment does.
pub fn suggests_secret(name: &[u8]) -> bool {
    suggests(name, &[Hint::Credential, Hint::Carrier])
}

/// Returns true if a field with this name probably holds names or IDs.
pub fn suggests_name(name: &[u8]) -> bool {
    matches!(words(name).split_ascii_whitespace().next_back().and_then(hint), Some(Hint::Name | Hint::Id))
}

/// Returns true if any word of a name has one of the `hints`, and its last word does not show that it is harmless.
fn suggests(name: &[u8], hints: &[Hint]) -> bool {
    let words = words(name);
    let mut earlier = words.split_ascii_whitespace().rev().peekable();
    match earlier.next().and_then(hint) {
        Some(Hint::Property | Hint::Name) => false,
        // The ID of a token or a secret can be the credential itself, but that of a key is public.
        Some(Hint::Id) if earlier.peek() == Some(&"key") => false,
        last => last.into_iter().chain(earlier.filter_map(hint)).any(|hint| hints.contains(&hint)),
    }
}

fn hint(word: &str) -> Option<Hint> {
    let singular = word.strip_suffix('s');
    if let Some(hint) = HINTS.get(word).or_else(|| HINTS.get(singular?)) {
        return Some(*hint);
    }
    let word = singular.unwrap_or(word);
    let has_credential_part = CREDENTIAL_PARTS.iter().any(|part| word.starts_with(part) || word.ends_with(part));
    has_credential_part.then_some(Hint::Credential)
}

/// Returns the words of a name in lower case, with spaces between them. Both `OIDCClientIDs` and `oidc.client_ids` give
/// `oidc client ids`.
pub fn words(name: &[u8]) -> String {
    let mut words = String::with_capacity(name.len() + 8);
    let is_lower = |at: usize| name.get(at).is_some_and(u8::is_ascii_lowercase);
    for (at, letter) in name.iter().enumerate() {
        if at > 0 && letter.is_ascii_uppercase() {
            let is_plural = name.get(at + 1) == Some(&b's') && !is_lower(at + 2);
            let begins_word = is_lower(at - 1) || (is_lower(at + 1) && !is_plural);
            if begins_word {
                words.push(' ');
            }
        }
        words.push(if letter.is_ascii_alphabetic() { char::from(letter.to_ascii_lowercase()) } else { ' ' });
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_judged_by_their_words() {
        assert_eq!(words(b"OIDCClientIDs"), "oidc client ids");
        assert_eq!(words(b"oidc.client_IDS"), "oidc client ids");
        for name in ["SSHKey", "DB_PASSWORD", "vault.token", "clientsecret", "TokenID", "JWTs", "X-Api-Key", "Pass2"] {
            assert!(suggests_credential(name.as_bytes()), "{name}");
        }
        for name in ["TokenTTL", "KeyID", "SecretName", "Author", "nomad.bridge.hairpin_mode", "Passing", "Env", ""] {
            assert!(!suggests_credential(name.as_bytes()), "{name}");
        }
        assert!(suggests_secret(b"ExtraEnv") && suggests_secret(b"ProxyHeaders"));
    }
}
