//! Finds the secrets in the login and the path of a URL, and the parts of a login that an error repeats.

use super::credentials::{is_token, quoted};

/// A shorter word of a login could be any word of a message.
const SHORTEST_REPEATED_WORD: usize = 4;

/// A login has at most this many words that are searched for, which bounds the time for a hostile text.
const MAX_LOGIN_WORDS: usize = 16;

/// In a path, the segment after one of these words is a digest, an image's tag, or an ID of Nomad or Docker.
const BEFORE_IDS: &str = "alloc allocation allocations blobs containers deployment evaluation manifests node sha256";

/// Returns the login at the start of a URL without its scheme, or of an image. A password can contain any character,
/// although a URL with such a password is invalid.
pub(super) fn login(address: &str) -> Option<&str> {
    let address = address.split_once("@sha256:").map_or(address, |(address, _)| address);
    let authority = address.split(['/', '?', '#']).next().unwrap_or_default();
    // In a query, a value such as a mail address can have an `@` too. Such a URL is valid without a login.
    let (before_at, _) = address.split_once('@')?;
    let is_in_value = before_at.split_once('?').is_some_and(|(path, query)| path.contains('/') && query.contains('='));
    if is_in_value && !has_invalid_port(authority) {
        return None;
    }
    address.rsplit_once('@').map(|(login, _)| login)
}

/// Returns true for `user:pass`, which is what remains of an authority if its password contains a delimiter.
fn has_invalid_port(authority: &str) -> bool {
    let host = authority.rsplit(['@', ']']).next().unwrap_or_default();
    host.split_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_err() && !port.starts_with("${"))
}

/// Returns the URLs that a message has in double quotes. Such a URL can contain spaces and escaped quotes.
pub(super) fn quoted_urls(mut text: &str) -> Vec<&str> {
    let mut urls = Vec::new();
    while let Some(at) = text.find('"') {
        let (quotation, rest) = quoted(text.split_at(at).1);
        urls.extend(is_url(quotation).then_some(quotation));
        text = rest;
    }
    urls
}

fn is_url(text: &str) -> bool {
    text.split_once("://").is_some_and(|(scheme, _)| scheme.chars().all(|c| c.is_alphanumeric() || ":+".contains(c)))
}

/// Returns the parts of `text` that repeat a part of `login`, as in `invalid port ":pass" after host`.
pub(super) fn repeats_of_login<'t>(login: &str, text: &'t str) -> Vec<&'t str> {
    // A parser takes the user for a host only if the login has a delimiter. Otherwise its name can be a plain word.
    let secret = match login.split_once(':') {
        Some((_, password)) if !login.contains(['/', '?', '#']) => password,
        _ => login,
    };
    let secret_words =
        Vec::from_iter(words(secret).filter(|word| word.len() >= SHORTEST_REPEATED_WORD).take(MAX_LOGIN_WORDS));
    let mut repeats = Vec::from_iter(words(text).filter(|word| secret_words.contains(word)));
    let mut rest = text;
    for _ in 0..MAX_LOGIN_WORDS {
        let Some(at) = rest.find('"') else { break };
        let (quotation, after) = quoted(rest.split_at(at).1);
        let part = quotation.split_once("://").map_or(quotation, |(_, address)| address);
        if login.contains(part) {
            repeats.push(part.trim_start_matches(':'));
        }
        rest = after;
    }
    repeats
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric())
}

/// Returns the words in the segments of a path that look random.
pub(super) fn random_words(path: &str) -> Vec<&str> {
    let segments = path.split(['?', '#']).next().unwrap_or_default().split('/');
    let mut previous = "";
    let mut found = Vec::new();
    for segment in segments {
        let is_id = BEFORE_IDS.split(' ').any(|word| word == previous);
        previous = segment;
        if is_id {
            continue;
        }
        let segment = segment.split_once("sha256:").map_or(segment, |(before, _)| before);
        let is_file = segment.contains('.');
        for word in segment.split(|c: char| !c.is_ascii_alphanumeric() && !"-_".contains(c)) {
            // The name of a file often has a product, a version and a platform, which together look like a token.
            if is_uuid(word) || word.split(['-', '_']).any(is_random) || (!is_file && is_token(word.as_bytes())) {
                found.push(word);
            }
        }
    }
    found
}

fn is_uuid(word: &str) -> bool {
    word.split('-').map(str::len).eq([8, 4, 4, 4, 12]) && word.bytes().all(|b| b == b'-' || b.is_ascii_hexdigit())
}

/// Judges a run of letters and digits. The shorter it is, the more often it must switch between them to count.
fn is_random(run: &str) -> bool {
    let bytes = run.as_bytes();
    let switches = |kind: fn(&u8) -> bool| bytes.chunk_by(|a, b| kind(a) == kind(b)).count().saturating_sub(1);
    let is_hex = bytes.iter().all(u8::is_ascii_hexdigit);
    match bytes.len() {
        0..12 => false,
        12..16 => switches(u8::is_ascii_digit) >= 4,
        length => {
            let capitals = bytes.iter().filter(|byte| byte.is_ascii_uppercase()).count();
            is_hex
                || switches(u8::is_ascii_digit) >= 2
                || (capitals * 4 > length && switches(u8::is_ascii_uppercase) >= 4)
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::entry::redact::Redactor;

    #[test]
    fn random_segments_and_repeated_logins_are_hidden() {
        for (text, want) in [
            ("http://h/hook/512c17b8ed411fa6512c17b8ed411fa6", "http://h/hook/[Credential#1]"),
            ("http://me:a@b?c=d@h/a", "http://[Credential#1]@h/a"),
            ("http://h/k3j9x0q7m2w8z5r1.json", "http://h/[Credential#1].json"),
            ("http://h/ping/b9a5128e-0b1c-2d3e-aaaa-0123456789ab/fail", "http://h/ping/[Credential#1]/fail"),
            (
                r#"parse "http://me:cedar/x y@h/a": invalid port ":cedar" after host"#,
                r#"parse "http://[Credential#1]@h/a": invalid port ":[Credential#2]" after host"#,
            ),
            (
                r#"parse "http://me:a%zz?b@h/a": invalid URL escape "%zz""#,
                r#"parse "http://[Credential#1]@h/a": invalid URL escape "[Credential#2]""#,
            ),
        ] {
            assert_eq!(Redactor::hiding().without_credentials(text), want);
        }
    }

    #[test]
    fn names_tags_digests_and_ids_stay_visible() {
        for text in [
            "http://h/releases/node_exporter-1.8.2.linux-amd64.tar.gz",
            "http://h/v1/allocation/b9a5128e-0b1c-2d3e-aaaa-0123456789ab",
            "https://h/v2/app/manifests/512c17b8ed411fa6512c17b8ed411fa6",
            "https://h/v2/app/blobs/sha256:512c17b8ed411fa6512c17b8ed411fa6",
            "http://h/find?ref=me@example.test",
            "http://h/api/getCurrentUserProfile/20261228103000",
            "pull registry.test/app:512c17b8ed411fa6512c17b8ed411fa6 failed",
        ] {
            assert_eq!(Redactor::hiding().without_credentials(text), text);
        }
    }
}
