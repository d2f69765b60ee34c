//! Finds the credentials in a text that is not secret as a whole.
//!
//! A "login" is the `user:password` before the `@` of an address. A "label" is the name before `:` or `=`. A "term" is
//! a piece of text without spaces or quotes, such as a word or a URL, or else a whole tag or address.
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

/// At most this many logins of a text are searched for repeats, which bounds the time for a hostile text.
const MAX_LOGINS: usize = 8;

/// Collects the positions of the credentials in one text.
pub(super) struct SpanFinder<'t> {
    text: &'t str,
    spans: Vec<SecretSpan>,
    /// The logins that were found, whose parts the text may repeat.
    logins: Vec<&'t str>,
}

impl<'t> SpanFinder<'t> {
    fn new(text: &'t str) -> Self {
        SpanFinder { text, spans: Vec::new(), logins: Vec::new() }
    }

    /// Notes the login of an address as a credential. Returns the part of the address that follows the login, or all of
    /// the address if it has none.
    fn add_login(&mut self, name: &'static str, address: &'t str, is_url: bool) -> &'t str {
        let Some(login) = urls::login(address) else { return address };
        if !is_url && !login.contains(':') {
            return address;
        }
        self.add(name, login);
        if self.logins.len() < MAX_LOGINS && !self.logins.contains(&login) {
            self.logins.push(login);
        }
        address.split_at(login.len()).1
    }

    /// Notes a credential whose marker gets this name. `part` must be a slice of the text, because its address gives
    /// its position.
    pub fn add(&mut self, name: &'static str, part: &'t str) {
        let start = (part.as_ptr() as usize).wrapping_sub(self.text.as_ptr() as usize);
        if !part.is_empty() {
            self.spans.push(SecretSpan { range: start..start + part.len(), name });
        }
    }
}

/// Returns the credentials in a text. They are in no order, and can overlap. If the bytes are not UTF-8 and contain a
/// credential, all of them are one credential.
pub(super) fn find(search: SearchMode, raw: &[u8]) -> Vec<SecretSpan> {
    let name = search.marker_name();
    let Ok(text) = std::str::from_utf8(raw) else {
        let is_secret = matches!(search, SearchMode::Address(_))
            || raw.utf8_chunks().any(|chunk| !find(search, chunk.valid().as_bytes()).is_empty());
        return if is_secret { vec![SecretSpan { range: 0..raw.len(), name }] } else { Vec::new() };
    };
    let mut finder = SpanFinder::new(text);
    match search {
        SearchMode::Address(_) => find_in_term(text, search, &mut finder),
        SearchMode::AclRules => {
            for part in acl_rules::suspect_parts(text) {
                find_in_prose(part, search, &mut finder);
            }
        }
        SearchMode::Setting | SearchMode::Reference if json_text::is_word(raw) && !text.contains("://") => {}
        SearchMode::Setting | SearchMode::Reference | SearchMode::Prose => find_in_prose(text, search, &mut finder),
        SearchMode::UrlPath => {
            find_in_prose(text, SearchMode::Setting, &mut finder);
            for word in urls::random_words(text) {
                finder.add(name, word);
            }
        }
    }
    finder.spans
}

/// Returns the values that follow the name of a credential in a text.
pub(super) fn values_of_credentials(text: &str) -> Vec<&str> {
    let mut finder = SpanFinder::new(text);
    find_labelled_values(text, &mut finder);
    finder.spans.into_iter().filter_map(|span| text.get(span.range)).collect()
}

impl SearchMode {
    pub(super) fn marker_name(self) -> &'static str {
        if let SearchMode::Address(name) = self { name } else { CREDENTIAL }
    }
}

fn find_in_prose<'t>(text: &'t str, search: SearchMode, finder: &mut SpanFinder<'t>) {
    // Each kind of credential needs certain characters. Most messages lack them, and one pass shows that.
    let kinds = text.bytes().fold(0, |kinds, byte| kinds | BYTE_KINDS[usize::from(byte)]);
    let has_at_or_equals = kinds & AT_OR_EQUALS != 0;
    let has_label = kinds & AFTER_LABEL != 0;
    let has_url = has_label && text.contains("://");
    let has_token_characters = kinds & TOKEN_CHARACTERS == TOKEN_CHARACTERS;
    if has_url && has_at_or_equals {
        for (_, address) in urls::quoted_urls(text).into_iter().filter_map(|url| url.split_once("://")) {
            finder.add_login(CREDENTIAL, address, true);
        }
    }
    if has_url || has_at_or_equals || (has_token_characters && has_long_word(text)) {
        for term in text.split(|c: char| c.is_whitespace() || matches!(c, '"' | '\'' | '`')) {
            find_in_term(term, search, finder);
        }
    }
    for login in std::mem::take(&mut finder.logins) {
        for part in urls::repeats_of_login(login, text) {
            finder.add(CREDENTIAL, part);
        }
    }
    if has_label {
        find_labelled_values(text, finder);
        task_errors::find_docker_settings(text, finder);
    }
    if kinds & QUOTATION != 0 {
        task_errors::find(text, finder);
    }
    let mut rest = text;
    while let Some(after_bearer) = after(rest, "Bearer ") {
        rest = after_bearer;
        let token = first_word(after_bearer);
        if token.len() >= SHORTEST_COPY {
            finder.add(CREDENTIAL, token);
        }
    }
    if let Some(key) = after(text, "PRIVATE KEY-----") {
        finder.add(CREDENTIAL, key.rsplit_once("-----END").map_or(key, |(key, _)| key).trim());
    }
}

/// Returns true if the text has a word that is long enough to be a token.
fn has_long_word(text: &str) -> bool {
    text.len() >= SHORTEST_TOKEN
        && text.as_bytes().split(|byte| !is_word_byte(*byte)).any(|word| word.len() >= SHORTEST_TOKEN)
}

// These flags are the kinds of bytes in `BYTE_KINDS`.
const AT_OR_EQUALS: u8 = 1;
/// A colon or an equals sign.
const AFTER_LABEL: u8 = 2;
/// A quote, or the beginning of a path or a list.
const QUOTATION: u8 = 4;
const UPPER_CASE: u8 = 8;
const LOWER_CASE: u8 = 16;
const DIGIT: u8 = 32;
/// A token has characters of all three kinds.
const TOKEN_CHARACTERS: u8 = UPPER_CASE | LOWER_CASE | DIGIT;

static BYTE_KINDS: [u8; 256] = {
    let mut kinds = [0; 256];
    let mut byte = 0;
    while byte < 0x7f {
        kinds[byte as usize] = match byte {
            b'@' => AT_OR_EQUALS,
            b'=' => AT_OR_EQUALS | AFTER_LABEL,
            b':' => AFTER_LABEL,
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

/// Returns the text after the first occurrence of `words`.
#[inline]
pub(super) fn after<'t>(text: &'t str, words: &str) -> Option<&'t str> {
    // Few texts have the words, and `contains` shows that many times faster than `split_once`.
    if !text.contains(words) {
        return None;
    }
    text.split_once(words).map(|(_, rest)| rest)
}

/// Finds the values after the name of a credential, as in `password = "x"`, `"token": "x"` and `secret:
/// hunter2hunter2`.
fn find_labelled_values<'t>(text: &'t str, finder: &mut SpanFinder<'t>) {
    let mut rest = text;
    while let Some((before_sign, after_sign)) = rest.split_once([':', '=']) {
        rest = after_sign.trim_start_matches(' ');
        let follows_space = rest.len() < after_sign.len();
        let is_quoted = rest.starts_with(['"', '\'']);
        let (value, after_value) = if is_quoted { quoted(rest) } else { (first_word(rest), rest) };
        let can_be_secret = is_quoted || (follows_space && looks_like_password(value));
        if can_be_secret && last_word(before_sign).is_some_and(name_hints::suggests_credential) {
            finder.add(CREDENTIAL, value);
            rest = after_value;
        }
    }
}

/// Returns true for a long word with letters and digits, or for a PIN. Most other values without quotes are only the
/// next word of an error, as in `vault token: permission denied`.
fn looks_like_password(value: &str) -> bool {
    let is_mixed = value.len() >= SHORTEST_COPY
        && value.bytes().any(|byte| byte.is_ascii_digit())
        && value.bytes().any(|byte| byte.is_ascii_alphabetic());
    let number = value.trim_end_matches(['.', ';', ')']);
    let is_pin = number.len() >= SHORTEST_PIN && number.bytes().all(|byte| byte.is_ascii_digit());
    (is_mixed || is_pin) && !value.contains('/')
}

/// Returns the word with which a text ends, apart from spaces and quotes.
fn last_word(text: &str) -> Option<&[u8]> {
    text.trim_end_matches([' ', '"', '\'']).as_bytes().rsplit(|byte| !is_word_byte(*byte)).next()
}

/// Returns the word with which a text begins. A word also ends at `:` and `=`, so that a text full of labels is read
/// only once.
fn first_word(text: &str) -> &str {
    let ends_word = |c: char| c.is_whitespace() || matches!(c, '"' | '\'' | '`' | ',' | ':' | '=');
    text.split(ends_word).next().unwrap_or_default()
}

fn is_word_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_')
}

/// Finds what looks like a credential in a word, URL or tag.
fn find_in_term<'t>(term: &'t str, search: SearchMode, finder: &mut SpanFinder<'t>) {
    let name = search.marker_name();
    let (is_url, scheme, address) = match term.split_once("://") {
        Some((scheme, rest)) if !scheme.contains('=') => (true, scheme, rest),
        _ => (false, "", term),
    };
    // An image has no scheme, and can have a login too.
    let rest = finder.add_login(name, address, is_url);
    if search != SearchMode::Reference && (is_url || matches!(search, SearchMode::Address(_))) {
        let path = urls::without_image_tag(scheme, rest.split_once('/').map_or("", |(_, path)| path));
        for word in urls::random_words(path) {
            finder.add(name, word);
        }
    }
    let is_query = term.contains('?');
    // In a setting, only the words of a URL can be tokens, because versions and paths have long words too.
    let can_have_tokens = is_url || is_query || !matches!(search, SearchMode::Setting | SearchMode::Reference);
    for part in rest.split(|c| is_query && "?&#".contains(c)) {
        if let Some(value) = secret_value_of_assignment(part) {
            finder.add(name, value);
        } else if can_have_tokens {
            find_tokens(part, name, finder);
        }
    }
}

/// Returns the value of `label=value`, unless it is clearly not a secret.
fn secret_value_of_assignment(assignment: &str) -> Option<&str> {
    let (label, value) = assignment.split_once('=')?;
    // An example of a version constraint is `>=1.2,<2`.
    let is_version_constraint =
        label.ends_with(['<', '>']) && value.split_once('.').is_some_and(|(major, _)| major.parse::<u16>().is_ok());
    let has_only_brackets = value.chars().all(|c| "[]{}()".contains(c));
    if is_version_constraint || has_only_brackets {
        return None;
    }
    let key = label.rsplit(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or_default();
    // Further equals signs belong to the operator `==`, or to the padding of base64.
    let value = value.trim_start_matches('=');
    let is_number = value.len() < 16 && value.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    let is_plain_number = is_number && (value.is_empty() || !name_hints::suggests_numeric_credential(label));
    let is_download_option = DOWNLOAD_OPTIONS.contains(&key) && !value.contains('=');
    if is_plain_number || is_download_option || matches!(value, "true" | "false") { None } else { Some(value) }
}

/// Finds the words that look like random tokens. Their markers get this name.
fn find_tokens<'t>(text: &'t str, name: &'static str, finder: &mut SpanFinder<'t>) {
    let mut words = text.split(|c: char| !c.is_ascii_alphanumeric() && !"-_".contains(c)).peekable();
    while let Some(word) = words.next() {
        if !is_token(word.as_bytes()) || is_firewall_chain(word) {
            continue;
        }
        // A part of a file's name can look like a token. Such a part is followed by a dot and another word.
        let word_end = word.as_ptr() as usize - text.as_ptr() as usize + word.len();
        let is_before_dot = text.get(word_end..).is_some_and(|following| following.starts_with('.'));
        let is_in_file_name = is_before_dot && words.peek().is_some_and(|next| !next.is_empty());
        if !is_in_file_name {
            finder.add(name, word);
        }
    }
}

/// Returns true for the name that a CNI plugin gives an iptables chain: a prefix such as `CNI-DN-`, and then a hash.
fn is_firewall_chain(word: &str) -> bool {
    const LONGEST_CHAIN: usize = 28;
    let hash = ["CNI-DN-", "CNI-SN-", "CNI-"].iter().find_map(|prefix| word.strip_prefix(prefix));
    word.len() <= LONGEST_CHAIN && hash.is_some_and(|hash| hash.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

/// The keys whose values say what to fetch, and not who fetches it.
const DOWNLOAD_OPTIONS: &[&str] =
    &["ref", "depth", "archive", "checksum", "filename", "region", "version", "dc", "wait"];
