//! Secrets are replaced by markers before anything is printed.
//!
//! A marker is `[Name#N]`: the field in which the secret first appeared in this output, and one running number for
//! all secrets, in order of first appearance. Equal secrets get the same marker wherever they stand, so a token
//! and the requests made with it can still be told to belong together, and the same input gives the same output.

mod acl_rules;
mod secrecy;

use std::borrow::Cow;
use std::collections::HashMap;
use std::fmt;

use foldhash::fast::FixedState;
use sha2::{Digest, Sha256};

use super::json_text;

pub use secrecy::{Form, Owner, Secrecy};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Marker {
    name: &'static str,
    number: u32,
}

impl fmt::Display for Marker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[{}#{}]", self.name, self.number)
    }
}

impl Marker {
    pub fn write(self, out: &mut Vec<u8>) {
        out.extend_from_slice(b"\"[");
        out.extend_from_slice(self.name.as_bytes());
        out.push(b'#');
        json_text::integer(out, self.number);
        out.extend_from_slice(b"]\"");
    }
}

/// Hides the secrets of one output, and numbers them.
#[derive(Debug)]
pub struct Redactor {
    show: bool,
    seen: HashMap<Box<[u8]>, Marker, FixedState>,
    /// How secrets begin that are looked for in other texts, and their lengths, each a bit.
    heads: HashMap<u64, u128, FixedState>,
}

/// Shorter secrets are looked for nowhere else: they could be any word.
const HEAD: usize = 8;

/// Secrets up to this many bytes are remembered as they are, longer ones by their hash.
const SHORT: usize = 64;

impl Redactor {
    pub fn hiding() -> Self {
        Redactor { show: false, seen: HashMap::default(), heads: HashMap::default() }
    }

    /// For `--unsafe-show-secrets`.
    pub fn showing() -> Self {
        Redactor { show: true, ..Self::hiding() }
    }

    pub(crate) fn is_hiding(&self) -> bool {
        !self.show
    }

    /// The marker for a secret that is about to be printed; the first one for it gives its name.
    pub fn marker(&mut self, name: &'static str, secret: &[u8]) -> Marker {
        let key = &*fingerprint(secret);
        if let Some(&marker) = self.seen.get(key) {
            return marker;
        }
        let number = u32::try_from(self.seen.len() + 1).unwrap_or(u32::MAX);
        let marker = Marker { name, number };
        self.seen.insert(key.into(), marker);
        if let Some(head) = secret.first_chunk()
            && secret.len() <= SHORT
        {
            *self.heads.entry(u64::from_ne_bytes(*head)).or_default() |= 1 << secret.len();
        }
        marker
    }

    /// The marker for text, or `None` if it is shown. Empty text stays empty.
    #[inline]
    pub fn hide(&mut self, secrecy: Secrecy, text: &[u8]) -> Option<Marker> {
        if self.show || text.is_empty() {
            return None;
        }
        secrecy.hides_text().map(|name| self.marker(name, text))
    }

    /// The marker for a number, or `None` if it is shown. 0 stays 0.
    #[inline]
    pub fn hide_number(&mut self, secrecy: Secrecy, number: impl fmt::Display) -> Option<Marker> {
        if self.show {
            return None;
        }
        let name = secrecy.hides_number()?;
        let text = number.to_string();
        (text != "0").then(|| self.marker(name, text.as_bytes()))
    }

    /// Appends a number or its marker.
    pub fn write_number<N>(&mut self, secrecy: Secrecy, number: N, out: &mut Vec<u8>, write: fn(&mut Vec<u8>, N))
    where
        N: Copy + fmt::Display,
    {
        match self.hide_number(secrecy, number) {
            Some(marker) => marker.write(out),
            None => write(out, number),
        }
    }

    /// Appends text as a JSON string, or its marker.
    pub(crate) fn write_text(&mut self, secrecy: Secrecy, text: &[u8], out: &mut Vec<u8>) {
        match self.hide(secrecy, text) {
            Some(marker) => marker.write(out),
            None => self.write(secrecy, text, out),
        }
    }

    /// Appends text that is not secret as a whole as a JSON string, the credentials in it hidden.
    #[inline]
    pub fn write(&mut self, secrecy: Secrecy, raw: &[u8], out: &mut Vec<u8>) {
        let (name, whole) = match secrecy {
            Secrecy::Partly(name) => (name, true),
            // One word is a name, an ID or a status, unless it is a token that was hidden before.
            _ if !(self.known(raw) > 0 && is_token(raw)) && json_text::word(raw, out) => return,
            _ => ("Credential", false),
        };
        match std::str::from_utf8(raw) {
            Ok(text) if !self.show && secrecy == Secrecy::ACL_RULES => {
                let text = acl_rules::redact(text, |part| self.partly("Credential", false, part));
                json_text::string_or_base64(out, text.as_bytes());
            }
            Ok(text) if !self.show && secrecy != Secrecy::Open => {
                json_text::string_or_base64(out, self.partly(name, whole, text).as_bytes());
            }
            Err(_) if !self.show && whole => self.marker(name, raw).write(out),
            _ => json_text::string_or_base64(out, raw),
        }
    }

    /// `whole`: the text is one URL, tag or address, not a sentence.
    fn partly<'a>(&mut self, name: &'static str, whole: bool, text: &'a str) -> Cow<'a, str> {
        let mut found = Vec::new();
        // Most messages have nothing that a credential needs.
        if text.bytes().fold(false, |any, b| any | matches!(b, b'@' | b'=' | b'0'..=b'9')) {
            let ends = |c: char| !whole && (c.is_whitespace() || "\"'`".contains(c));
            text.split(ends).for_each(|unit| credentials(unit, &mut found));
        }
        let mut found = found.into_iter().map(|secret| {
            let start = secret.as_ptr() as usize - text.as_ptr() as usize;
            start..start + secret.len()
        });
        let mut next = found.next();
        let (mut out, mut done, mut before) = (String::new(), 0, b' ');
        for (at, byte) in text.bytes().enumerate() {
            let begins = !std::mem::replace(&mut before, byte).is_ascii_alphanumeric();
            if at < done {
                continue;
            }
            while next.as_ref().is_some_and(|secret| secret.end <= at) {
                next = found.next();
            }
            let end = match &next {
                Some(secret) if secret.start <= at => secret.end,
                _ if begins => at + self.known(text.as_bytes().get(at..).unwrap_or_default()),
                _ => continue,
            };
            if let Some(secret) = text.get(at..end).filter(|secret| !secret.is_empty()) {
                out.push_str(text.get(done..at).unwrap_or_default());
                out.push_str(&self.marker(name, secret.as_bytes()).to_string());
                done = end;
            }
        }
        if done == 0 {
            return Cow::Borrowed(text);
        }
        out.push_str(text.get(done..).unwrap_or_default());
        Cow::Owned(out)
    }

    /// The length of the hidden secret with which `text` begins, or 0.
    fn known(&self, text: &[u8]) -> usize {
        let lengths = text.first_chunk().and_then(|head| self.heads.get(&u64::from_ne_bytes(*head)));
        let Some(lengths) = lengths else { return 0 };
        let is_hidden = |length: &usize| {
            lengths >> length & 1 == 1 && text.get(..*length).is_some_and(|t| self.seen.contains_key(t))
        };
        (HEAD..=SHORT).rev().find(is_hidden).unwrap_or(0)
    }
}

/// What a secret is remembered by. It gets the same marker as the secret itself.
pub(crate) fn fingerprint(secret: &[u8]) -> Cow<'_, [u8]> {
    if secret.len() <= SHORT { secret.into() } else { Sha256::digest(secret).to_vec().into() }
}

/// False if [`Redactor::write_text`] prints the text as it is, whatever secrets came before it.
pub(crate) fn may_hide(secrecy: Secrecy, text: &[u8]) -> bool {
    match secrecy {
        _ if text.is_empty() => false,
        Secrecy::Open => false,
        Secrecy::Partly(_) => true,
        _ => secrecy.hides_text().is_some() || !json_text::is_word(text) || is_token(text),
    }
}

/// Finds what looks like a credential in a word, URL or tag, in order.
fn credentials<'a>(unit: &'a str, found: &mut Vec<&'a str>) {
    let (is_url, mut rest) = match unit.split_once("://") {
        Some((scheme, rest)) if !scheme.contains('=') => (true, rest),
        _ => (false, unit),
    };
    // Before the host of a URL, or of an image, which can have no scheme and end in a digest.
    let address = rest.split_once("@sha256:").map_or(rest, |(address, _)| address);
    let user = until(address, |c| c == '?').rsplit_once('@').or_else(|| until(address, |c| c == '/').rsplit_once('@'));
    if let Some((user, _)) = user
        && (is_url || user.contains(':'))
    {
        found.push(user);
        rest = rest.get(user.len()..).unwrap_or_default();
    }
    let is_query = unit.contains('?');
    for part in rest.split(|c| is_query && "?&#".contains(c)) {
        if let Some((key, value)) = part.split_once('=') {
            // A version constraint such as `>=1.2,<2`, or the bracket that opens a list.
            let is_bound = key.ends_with(['<', '>'])
                && value.split_once('.').is_some_and(|(major, _)| major.parse::<u16>().is_ok());
            let is_syntax = is_bound || value.chars().all(|c| "[]{}()".contains(c));
            let key = key.rsplit(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or_default();
            // An operator, or the end of base64.
            let value = value.trim_start_matches('=');
            let is_number = value.len() < 16 && value.bytes().all(|b| b.is_ascii_digit() || b == b'.');
            let is_harmless = HARMLESS.contains(&key) && !value.contains('=');
            if !is_syntax && !is_number && !is_harmless && !matches!(value, "true" | "false") {
                found.push(value);
                continue;
            }
        }
        // A part of a file's name can look like one.
        let mut words = part.split(|c: char| !c.is_ascii_alphanumeric() && !"-_".contains(c)).peekable();
        while let Some(word) = words.next() {
            let after = part.get(word.as_ptr() as usize - part.as_ptr() as usize + word.len()..).unwrap_or_default();
            if is_token(word.as_bytes())
                && !(after.starts_with('.') && words.peek().is_some_and(|next| !next.is_empty()))
            {
                found.push(word);
            }
        }
    }
}

/// Whether a word looks like a token: long, and of capitals, small letters and digits.
fn is_token(word: &[u8]) -> bool {
    let has = |kind: fn(&u8) -> bool| word.iter().any(kind);
    word.len() >= 16 && has(u8::is_ascii_uppercase) && has(u8::is_ascii_lowercase) && has(u8::is_ascii_digit)
}

/// The part of a text before the first letter that ends it.
fn until(text: &str, ends: impl FnMut(char) -> bool) -> &str {
    text.split(ends).next().unwrap_or_default()
}

/// Keys whose values say what to fetch and not who fetches it.
const HARMLESS: &[&str] = &["ref", "depth", "archive", "checksum", "filename", "region", "version"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_numbered_in_order_and_equal_ones_stay_equal() {
        let mut r = Redactor::hiding();
        let token = Secrecy::Secret("AuthToken");
        assert_eq!(r.hide(token, b"one").unwrap().to_string(), "[AuthToken#1]");
        assert_eq!(r.hide(Secrecy::Secret("Env"), b"two").unwrap().to_string(), "[Env#2]");
        assert_eq!(r.hide(Secrecy::Secret("SecretID"), b"one").unwrap().to_string(), "[AuthToken#1]");
        let long = [b'x'; 500];
        assert_eq!(r.hide(token, &long).unwrap().to_string(), "[AuthToken#3]");
        assert_eq!(r.hide(token, &long).unwrap().to_string(), "[AuthToken#3]");
        assert_eq!(r.hide(token, b""), None);
        assert_eq!(r.hide(Secrecy::ROW, b"one"), None);
        assert_eq!(Redactor::showing().hide(token, b"one"), None);
    }

    #[test]
    fn numbers_are_hidden_only_where_they_are_the_secret() {
        let mut r = Redactor::hiding();
        assert_eq!(r.hide_number(Secrecy::Secret("auth"), 1234).unwrap().to_string(), "[auth#1]");
        assert_eq!(r.hide_number(Secrecy::Secret("auth"), 0), None);
        assert_eq!(r.hide_number(Secrecy::Closed(Owner::Driver, "Config"), 1234), None);
    }

    #[test]
    fn credentials_in_a_text_are_hidden_and_the_rest_stays() {
        let mut r = Redactor::hiding();
        r.hide(Secrecy::Secret("Env"), b"correct horse/1").unwrap();
        for (whole, text, want) in [
            (true, "https://example.test/a.zip", ""),
            (true, "git::https://me:pw@example.test/r.git?ref=v1", "git::https://[X#2]@example.test/r.git?ref=v1"),
            (true, "s3::https://b/k?aws_secret=k&archive=zip&x=", "s3::https://b/k?aws_secret=[X#3]&archive=zip&x="),
            (true, "git@github.test:a/b", ""),
            (true, "https://me:p@ss@h/?", "https://[X#4]@h/?"),
            (true, "https://x.test/OpenJDK17U-jdk_x64_17.0.9.tar.gz", ""),
            (true, "traefik.enable=true", ""),
            (false, "JobID == \"etl_load\" AA==", ""),
            (false, "ports=[\"http\"] version >=1.2.0-beta,<2", ""),
            (true, "urlprefix-/app", ""),
            (true, "a.users=me:x y,you:z", "a.users=[X#5]"),
            (
                false,
                "me:pw@registry.test/app:1@sha256:0123456789abcdef",
                "[X#2]@registry.test/app:1@sha256:0123456789abcdef",
            ),
            (false, "app:1@sha256:0123456789abcdef0123456789abcdef", ""),
            (false, "pull me:pw@registry.test/app:1 failed", "pull [X#2]@registry.test/app:1 failed"),
            (false, "Get \"https://me:pw@h/a?sig=k\": 404", "Get \"https://[X#2]@h/a?sig=[X#3]\": 404"),
            (true, "?ref=a;token=b", "?ref=[X#6]"),
            (false, "Exit Code: 137, Signal: 9, version >= 1.2", ""),
            (false, "exec /bin/x correct horse/1: not found", "exec /bin/x [Env#1]: not found"),
            (false, "denied: hvs.CAESIJ3kq8x-Zz01. Try again", "denied: hvs.[X#7]. Try again"),
        ] {
            assert_eq!(r.partly("X", whole, text), if want.is_empty() { text } else { want });
        }
        let mut name = |text: &str| {
            let mut out = Vec::new();
            r.write(Secrecy::ROW, text.as_bytes(), &mut out);
            String::from_utf8(out).unwrap()
        };
        assert_eq!(name("MyInvoiceMailer2"), "\"MyInvoiceMailer2\"");
        assert_eq!(name("CAESIJ3kq8x-Zz01"), "\"[X#7]\"");
    }
}
