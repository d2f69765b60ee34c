//! Judges what a key or a flag in a text suggests about its value.

use super::name_hints::{suggests_credential, words as words_of_name};
use super::signs::is_among;

/// What a key says about its value. The variants are ordered, and callers compare them with `<` and `>`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum KeyMeaning {
    Other,
    /// The key can name a credential, but sentences and names use it for other things too, as with `key` and `auth`.
    Ambiguous,
    Credential,
    /// The value is a credential that can consist of ordinary words.
    Password,
    /// The value is a credential of several parts, which lasts to the end of the line.
    Header,
}

impl KeyMeaning {
    pub fn of(key: &str) -> Self {
        let words = words_of_name(key.as_bytes());
        let mut words = words.split_ascii_whitespace();
        let last = words.next_back().unwrap_or_default();
        let ends_with = |endings: &[&str]| endings.iter().any(|ending| last.ends_with(ending));
        match last {
            "exception" | "warning" | "bypass" | "compass" => KeyMeaning::Other,
            "authorization" | "cookie" | "cookies" => KeyMeaning::Header,
            "pw" | "masterauth" => KeyMeaning::Password,
            _ if ends_with(&["password", "passwd", "passphrase", "passcode", "pass", "pwd"]) => KeyMeaning::Password,
            "key" if words.next().is_some() => KeyMeaning::Credential,
            _ if last.ends_with("key") && last.len() > "monkey".len() => KeyMeaning::Credential,
            "bearer" | "creds" | "credentials" | "pincode" => KeyMeaning::Credential,
            _ if ends_with(&["secret", "token", "apikey", "credential"]) => KeyMeaning::Credential,
            "appkey" | "sshkey" | "session" | "sessionid" | "jsessionid" | "sid" | "pat" | "totp" | "mnemonic" => {
                KeyMeaning::Ambiguous
            }
            "id" if words.next_back() == Some("session") => KeyMeaning::Ambiguous,
            _ if suggests_credential(key.as_bytes()) => KeyMeaning::Ambiguous,
            _ => KeyMeaning::Other,
        }
    }
}

/// Returns true if the last word of a key, such as `host` in `dbHost`, is in `list`, whose words are separated by
/// spaces.
pub fn ends_with_word(key: &str, list: &str) -> bool {
    words_of_name(key.as_bytes()).split_ascii_whitespace().next_back().is_some_and(|last| is_among(last, list))
}

pub fn suggests_host(key: &str) -> bool {
    let words = "addr address addresses addrs bind broker brokers domain endpoint hostname hosts listen server servers \
                 upstream";
    key == "-h" || key.to_ascii_lowercase().ends_with("host") || ends_with_word(key, words)
}

/// Returns true for the short flags that take a password in some programs, and a port or a path in others.
pub fn may_take_password(flag: &str) -> bool {
    matches!(flag, "-a" | "-p" | "-P" | "-w")
}

/// Returns true if a key is written like an environment variable.
pub(super) fn is_upper_case(key: &str) -> bool {
    key.starts_with(|c: char| c.is_ascii_uppercase() || c == '_')
        && key.chars().all(|c| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_')
}
