//! The search for credentials in a text that is not secret as a whole.
//!
//! | found | example |
//! | --- | --- |
//! | the login in a URL or an image | `https://[Credential#1]@host/` |
//! | a part of that login that the same text repeats | `invalid port ":[Credential#2]"` |
//! | a random segment in the path of a URL or a check | `/health/[Credential#1]` |
//! | a value after `=`, unless it is a number, a boolean or a download option such as `ref` | `?sig=[Credential#1]` |
//! | after a credential's name: a quoted value, a number, or 8 or more characters with letters and digits | `password: "[Credential#1]"` |
//! | a bearer token, or a private key in PEM format | `Bearer [Credential#1]` |
//! | in a message, tag or URL: 16 or more characters with upper case, lower case and digits, unless they name a firewall chain of CNI | `denied: [Credential#1]` |

use raftscope_client::hiding::forms::{SHORTEST_TOKEN, is_token};
use raftscope_client::hiding::syntax::quoted;
use raftscope_client::hiding::{CREDENTIAL, SHORTEST_COPY, SecretSpan};

use super::secrecy::SearchMode;
use super::{acl_rules, name_hints, task_errors, urls};
use crate::entry::json_text;

/// In a sentence, a shorter number after a credential's name is a status code: `invalid token: 403`.
const SHORTEST_PIN: usize = 4;

/// The repeats of at most this many logins are searched for in one text, which bounds the time for a hostile one.
const MAX_LOGINS: usize = 8;

/// Notes where parts of one text are in it.
pub(super) struct SpanFinder<'t> {
    text: &'t str,
    spans: Vec<SecretSpan>,
    logins: Vec<&'t str>,
}

impl<'t> SpanFinder<'t> {
    fn new(text: &'t str) -> Self {
        SpanFinder { text, spans: Vec::new(), logins: Vec::new() }
    }

    /// Returns the part of an address that follows its login, or all of it if it has none.
    fn add_login(&mut self, name: &'static str, address: &'t str, is_url: bool) -> &'t str {
        let Some(login) = urls::login(address).filter(|login| is_url || login.contains(':')) else { return address };
        self.add(name, login);
        if self.logins.len() < MAX_LOGINS && !self.logins.contains(&login) {
            self.logins.push(login);
        }
        address.split_at(login.len()).1
    }

    pub fn add(&mut self, name: &'static str, part: &'t str) {
        let start = (part.as_ptr() as usize).wrapping_sub(self.text.as_ptr() as usize);
        if !part.is_empty() {
            self.spans.push(SecretSpan { range: start..start + part.len(), name });
        }
    }
}

/// The credentials in a text, in any order; they can overlap. If one is in bytes that are not UTF-8, it is all of them.
pub(super) fn find(search: SearchMode, raw: &[u8]) -> Vec<SecretSpan> {
    let name = search.marker_name();
    let Ok(text) = std::str::from_utf8(raw) else {
        let is_secret = matches!(search, SearchMode::Address(_))
            || raw.utf8_chunks().any(|chunk| !find(search, chunk.valid().as_bytes()).is_empty());
        return is_secret.then_some(SecretSpan { range: 0..raw.len(), name }).into_iter().collect();
    };
    let mut found = SpanFinder::new(text);
    match search {
        SearchMode::Address(_) => in_unit(text, search, &mut found),
        SearchMode::AclRules => {
            for part in acl_rules::suspect_parts(text) {
                in_prose(part, search, &mut found);
            }
        }
        SearchMode::Setting | SearchMode::Reference if json_text::is_word(raw) && !text.contains("://") => {}
        SearchMode::Setting | SearchMode::Reference | SearchMode::Prose => in_prose(text, search, &mut found),
        SearchMode::UrlPath => {
            in_prose(text, SearchMode::Setting, &mut found);
            for word in urls::random_words(text) {
                found.add(name, word);
            }
        }
    }
    found.spans
}

/// Returns the values that follow the name of a credential in a text.
pub(super) fn values_of_credentials(text: &str) -> Vec<&str> {
    let mut found = SpanFinder::new(text);
    labelled_values(text, &mut found);
    found.spans.into_iter().filter_map(|span| text.get(span.range)).collect()
}

impl SearchMode {
    pub(super) fn marker_name(self) -> &'static str {
        if let SearchMode::Address(name) = self { name } else { CREDENTIAL }
    }
}

fn in_prose<'t>(text: &'t str, search: SearchMode, found: &mut SpanFinder<'t>) {
    // Most messages lack what each kind of credential needs, and one pass shows that.
    let kinds = text.bytes().fold(0, |kinds, byte| kinds | BYTE_KINDS[usize::from(byte)]);
    let has_long_word = || text.as_bytes().split(|b| !is_word_byte(*b)).any(|word| word.len() >= SHORTEST_TOKEN);
    let has_url = kinds & LABEL != 0 && text.contains("://");
    if has_url && kinds & SIGN != 0 {
        for (_, address) in urls::quoted_urls(text).into_iter().filter_map(|url| url.split_once("://")) {
            found.add_login(CREDENTIAL, address, true);
        }
    }
    if has_url || kinds & SIGN != 0 || (kinds & TOKEN == TOKEN && text.len() >= SHORTEST_TOKEN && has_long_word()) {
        let units = text.split(|c: char| c.is_whitespace() || matches!(c, '"' | '\'' | '`'));
        for unit in units {
            in_unit(unit, search, found);
        }
    }
    for login in std::mem::take(&mut found.logins) {
        for part in urls::repeats_of_login(login, text) {
            found.add(CREDENTIAL, part);
        }
    }
    if kinds & LABEL != 0 {
        labelled_values(text, found);
        task_errors::find_docker_settings(text, found);
    }
    if kinds & QUOTATION != 0 {
        task_errors::find(text, found);
    }
    let mut rest = text;
    while let Some(token) = after(rest, "Bearer ") {
        rest = token;
        if first_word(token).len() >= SHORTEST_COPY {
            found.add(CREDENTIAL, first_word(token));
        }
    }
    if let Some(key) = after(text, "PRIVATE KEY-----") {
        found.add(CREDENTIAL, key.rsplit_once("-----END").map_or(key, |(key, _)| key).trim());
    }
}

const SIGN: u8 = 1;
const LABEL: u8 = 2;
/// A quote, or the beginning of a path or a list.
const QUOTATION: u8 = 4;
const UPPER_CASE: u8 = 8;
const LOWER_CASE: u8 = 16;
const DIGIT: u8 = 32;
const TOKEN: u8 = UPPER_CASE | LOWER_CASE | DIGIT;

static BYTE_KINDS: [u8; 256] = {
    let mut kinds = [0; 256];
    let mut byte = 0;
    while byte < 0x7f {
        kinds[byte as usize] = match byte {
            b'@' => SIGN,
            b'=' => SIGN | LABEL,
            b':' => LABEL,
            b'"' | b'`' | b'/' | b'[' => QUOTATION,
            b'A'..=b'Z' => UPPER_CASE,
            b'a'..=b'z' => LOWER_CASE,
            b'0'..=b'9' => DIGIT,
            _ => 0,
        };
        byte += 1;
    }
    kinds
};

/// What follows the first occurrence of `words`. Few texts have them, and `contains` is many times faster at that.
#[inline]
pub(super) fn after<'t>(text: &'t str, words: &str) -> Option<&'t str> {
    text.contains(words).then(|| text.split_once(words)).flatten().map(|(_, rest)| rest)
}

/// Values after the name of a credential: `password = "x"`, `"token": "x"`, `secret: hunter2hunter2`.
fn labelled_values<'t>(text: &'t str, found: &mut SpanFinder<'t>) {
    let mut rest = text;
    while let Some((before, spaced)) = rest.split_once([':', '=']) {
        rest = spaced.trim_start_matches(' ');
        let is_quoted = rest.starts_with(['"', '\'']);
        let (value, after_value) = if is_quoted { quoted(rest) } else { (first_word(rest), rest) };
        // Without quotes, most values are the next words of an error: `vault token: permission denied`.
        let has = |kind: fn(&u8) -> bool| value.as_bytes().iter().any(kind);
        let is_odd = || value.len() >= SHORTEST_COPY && has(u8::is_ascii_digit) && has(u8::is_ascii_alphabetic);
        let number = value.trim_end_matches(['.', ';', ')']);
        let is_pin = || number.len() >= SHORTEST_PIN && number.bytes().all(|byte| byte.is_ascii_digit());
        let label = || before.trim_end_matches([' ', '"', '\'']).as_bytes().rsplit(|b| !is_word_byte(*b)).next();
        if (is_quoted || (rest.len() < spaced.len() && (is_odd() || is_pin()) && !value.contains('/')))
            && label().is_some_and(name_hints::suggests_credential)
        {
            found.add(CREDENTIAL, value);
            rest = after_value;
        }
    }
}

/// It also ends at the sign after a label, so that a text full of labels is read only once.
fn first_word(text: &str) -> &str {
    until(text, |c| c.is_whitespace() || matches!(c, '"' | '\'' | '`' | ',' | ':' | '='))
}

fn is_word_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_')
}

/// Finds what looks like a credential in a word, URL or tag.
fn in_unit<'t>(unit: &'t str, search: SearchMode, found: &mut SpanFinder<'t>) {
    let name = search.marker_name();
    let (is_url, scheme, address) = match unit.split_once("://") {
        Some((scheme, rest)) if !scheme.contains('=') => (true, scheme, rest),
        _ => (false, "", unit),
    };
    // An image has no scheme, and can have a login too.
    let rest = found.add_login(name, address, is_url);
    if search != SearchMode::Reference && (is_url || matches!(search, SearchMode::Address(_))) {
        let path = urls::without_image_tag(scheme, rest.split_once('/').map_or("", |(_, path)| path));
        for word in urls::random_words(path) {
            found.add(name, word);
        }
    }
    let is_query = unit.contains('?');
    for part in rest.split(|c| is_query && "?&#".contains(c)) {
        if let Some((key, value)) = part.split_once('=') {
            // A version constraint such as `>=1.2,<2`, or the bracket that opens a list.
            let is_bound = key.ends_with(['<', '>'])
                && value.split_once('.').is_some_and(|(major, _)| major.parse::<u16>().is_ok());
            let is_syntax = is_bound || value.chars().all(|c| "[]{}()".contains(c));
            let label = key;
            let key = key.rsplit(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or_default();
            // An operator, or the end of base64.
            let value = value.trim_start_matches('=');
            let is_number = value.len() < 16 && value.bytes().all(|b| b.is_ascii_digit() || b == b'.');
            let is_plain_number = is_number && (value.is_empty() || !name_hints::suggests_numeric_credential(label));
            let is_harmless = HARMLESS.contains(&key) && !value.contains('=');
            if !is_syntax && !is_plain_number && !is_harmless && !matches!(value, "true" | "false") {
                found.add(name, value);
                continue;
            }
        }
        // Versions and paths have long words too.
        if matches!(search, SearchMode::Setting | SearchMode::Reference) && !is_url && !is_query {
            continue;
        }
        // A part of a file's name can look like a token.
        let mut words = part.split(|c: char| !c.is_ascii_alphanumeric() && !"-_".contains(c)).peekable();
        while let Some(word) = words.next() {
            let following =
                part.get(word.as_ptr() as usize - part.as_ptr() as usize + word.len()..).unwrap_or_default();
            if is_token(word.as_bytes())
                && !is_firewall_chain(word)
                && !(following.starts_with('.') && words.peek().is_some_and(|next| !next.is_empty()))
            {
                found.add(name, word);
            }
        }
    }
}

/// Whether a word is the name that a CNI plugin gives an iptables chain: `CNI-` or `CNI-DN-`, and then a hash.
fn is_firewall_chain(word: &str) -> bool {
    const LONGEST_CHAIN: usize = 28;
    let hash = ["CNI-DN-", "CNI-SN-", "CNI-"].iter().find_map(|prefix| word.strip_prefix(prefix));
    word.len() <= LONGEST_CHAIN && hash.is_some_and(|hash| hash.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

/// The part of a text before the first letter that ends it.
fn until(text: &str, ends: impl FnMut(char) -> bool) -> &str {
    text.split(ends).next().unwrap_or_default()
}

/// Keys whose values say what to fetch and not who fetches it.
const HARMLESS: &[&str] = &["ref", "depth", "archive", "checksum", "filename", "region", "version", "dc", "wait"];
