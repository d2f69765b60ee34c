//! Finds the secrets in the login and the path of a URL, and the parts of a login that an error repeats. A login is the
//! `user:password` before an `@`.

use super::forms::is_token;
use super::name_hints;
use super::syntax::quoted;

/// A shorter word of a login is not searched for, because it could be any word of a message.
const SHORTEST_REPEATED_WORD: usize = 4;

/// A login has at most this many words that are searched for, which bounds the time for a hostile text.
const MAX_LOGIN_WORDS: usize = 16;

/// In a path, a UUID after one of these words is an ID of Nomad's.
const BEFORE_NOMAD_IDS: &str = "alloc allocation allocations allocs deployment evaluation node";

/// A name that has one of these parts is taken for the name of a build.
const PLATFORMS: &str = "aarch64 amd64 arm64 darwin linux windows x64 x86";

/// A shorter run of letters and digits is never taken for random.
const SHORTEST_RANDOM_RUN: usize = 12;

/// Returns the login at the start of `address`, which is a URL without its scheme or the name of an image. The password
/// can contain any character, even one that makes the URL invalid.
pub fn login(address: &str) -> Option<&str> {
    // Most words have no `@`, and looking for one character is much faster than looking for a text.
    address.find('@')?;
    let address = address.split_once("@sha256:").map_or(address, |(address, _)| address);
    without_query(address).rsplit_once('@').map(|(login, _)| login)
}

/// Removes the query, in which a value such as a mail address can have an `@` too. A `?` can also be part of a
/// password, so it counts only between a valid host with its path and a key with its value.
fn without_query(address: &str) -> &str {
    let Some((before, query)) = address.split_once('?') else { return address };
    let host_and_path = before.rsplit('@').next().unwrap_or_default();
    let has_host = host_and_path.split_once('/').is_some_and(|(authority, _)| !has_invalid_port(authority));
    let has_value = query.split('@').next().unwrap_or_default().contains('=');
    if has_host && has_value { before } else { address }
}

/// Returns true for `user:pass`, which is what remains of an authority if its password contains a delimiter.
fn has_invalid_port(authority: &str) -> bool {
    let host = authority.rsplit(']').next().unwrap_or_default();
    host.split_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_err() && !port.starts_with("${"))
}

/// Returns the URLs that a message has in double quotes. Such a URL can contain spaces and escaped quotes.
pub fn quoted_urls(mut text: &str) -> Vec<&str> {
    let mut urls = Vec::new();
    while let Some(at) = text.find('"') {
        let (quotation, rest) = quoted(text.split_at(at).1);
        if is_url(quotation) {
            urls.push(quotation);
        }
        text = rest;
    }
    urls
}

fn is_url(text: &str) -> bool {
    text.split_once("://").is_some_and(|(scheme, _)| scheme.chars().all(|c| c.is_alphanumeric() || ":+".contains(c)))
}

/// Returns the parts of `text` that repeat a part of `login`, as in `invalid port ":pass" after host`.
pub fn repeats_of_login<'t>(login: &str, text: &'t str) -> Vec<&'t str> {
    // A parser takes the user for a host only if the login has a delimiter. Otherwise only the password is searched
    // for, because the user's name can be a plain word.
    let secret = match login.split_once(':') {
        Some((_, password)) if !login.contains(['/', '?', '#']) => password,
        _ => login,
    };
    let secret_words: Vec<_> =
        words(secret).filter(|word| word.len() >= SHORTEST_REPEATED_WORD).take(MAX_LOGIN_WORDS).collect();
    let mut repeats: Vec<_> = words(text).filter(|word| secret_words.contains(word)).collect();
    let mut rest = text;
    for _ in 0..MAX_LOGIN_WORDS {
        let Some(at) = rest.find('"') else { break };
        let (quotation, after) = quoted(rest.split_at(at).1);
        let part = quotation.split_once("://").map_or(quotation, |(_, address)| address);
        let part = part.trim_start_matches(':');
        if secret.contains(part) {
            repeats.push(part);
        }
        rest = after;
    }
    repeats
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric())
}

/// Returns the words in the segments of a path that look random.
pub fn random_words(path: &str) -> Vec<&str> {
    let segments = path.split(['?', '#']).next().unwrap_or_default().split('/');
    // These are the two segments before the current one.
    let mut earlier = ["", ""];
    let mut random = Vec::new();
    for segment in segments {
        let is_public = is_id_or_digest(earlier, segment) || (earlier[1] == "manifests" && path.contains("v2/"));
        earlier = [earlier[1], segment];
        if is_public {
            continue;
        }
        let segment = segment.split_once("sha256:").map_or(segment, |(before, _)| before);
        let is_file = segment.contains('.');
        for word in segment.split(|c: char| !c.is_ascii_alphanumeric() && !"-_".contains(c)) {
            // The name of a file often has a product, a version and a platform, which together look like a token.
            if is_uuid(word) || word.split(['-', '_']).any(is_random) || (!is_file && is_token(word.as_bytes())) {
                random.push(word);
            }
        }
    }
    random
}

/// Returns true if a segment has both the form and the position of a digest, or of an ID of Nomad or Docker. `earlier`
/// has the two segments before it.
fn is_id_or_digest(earlier: [&str; 2], segment: &str) -> bool {
    match earlier {
        [_, "blobs" | "containers" | "sha256"] | ["sha256", _] => segment.len() == 64 && is_hex(segment),
        ["csi" | "fs", _] => is_uuid(segment),
        [_, previous] => is_uuid(segment) && BEFORE_NOMAD_IDS.split(' ').any(|word| word == previous),
    }
}

/// Removes the tag from a path if the scheme is that of an image.
pub fn without_image_tag<'t>(scheme: &str, path: &'t str) -> &'t str {
    let is_image = scheme.ends_with("docker") || scheme.ends_with("oci");
    match path.rsplit_once(':') {
        Some((name, tag)) if is_image && !tag.contains('/') => name,
        _ => path,
    }
}

/// Returns true if `word` is a hash in the tag of an image, in a text about images. `before` and `after` surround it.
pub fn is_hash_in_image_tag(before: &str, word: &str, after: &str) -> bool {
    // Looking back only this far bounds the time for a hostile text.
    const CONTEXT: usize = 400;
    if !is_hex(word) || after.starts_with('@') {
        return false;
    }
    let first_byte = before.len().saturating_sub(CONTEXT);
    // That byte can be inside a character, so the context begins at the next boundary.
    let before = (first_byte..before.len()).find_map(|at| before.get(at..)).unwrap_or("");
    let is_in_name = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    let before_tag = before.trim_end_matches(is_in_name);
    let Some(image) = before_tag.strip_suffix(':').or(before_tag.strip_suffix("/manifests/")) else { return false };
    let name = image.rsplit(|c| !is_in_name(c)).next().unwrap_or_default();
    let is_about_images = ["pull", "image", "docker://", "oci://"].iter().any(|word| image.contains(word));
    is_about_images && !name.is_empty() && !name_hints::suggests_credential(name.as_bytes())
}

fn is_hex(word: &str) -> bool {
    word.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Returns true for a name such as `OpenJDK17U-jdk_x64_linux`, which has a platform or a time and only short parts.
pub fn is_name_of_build(word: &str) -> bool {
    let parts = || word.split(['-', '_']);
    parts().all(|part| part.len() < SHORTEST_RANDOM_RUN || is_time(part))
        && parts().any(|part| is_time(part) || PLATFORMS.split(' ').any(|platform| platform == part))
}

/// Returns true for `20261228T103000Z`, and for a Unix time in microseconds or nanoseconds.
fn is_time(run: &str) -> bool {
    let is_number = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    match run.trim_end_matches('Z').split_once('T') {
        Some((date, time)) => date.len() == 8 && time.len() == 6 && is_number(date) && is_number(time),
        None => matches!(run.len(), 16 | 19) && run.starts_with('1') && is_number(run),
    }
}

/// Returns true for a run such as `oauth2callback1a`, which is mostly words in lower case that can be pronounced.
fn is_made_of_words(run: &str) -> bool {
    let is_vowel = |c: char| "aeiou".contains(c);
    let is_word = |letters: &&str| {
        letters.len() >= 4
            && letters.bytes().all(|byte| byte.is_ascii_lowercase())
            && letters.split(is_vowel).all(|consonants| consonants.len() <= 3)
    };
    let in_words: usize = run.split(|c: char| c.is_ascii_digit()).filter(is_word).map(str::len).sum();
    in_words * 4 > run.len() * 3 && run.matches(is_vowel).count() * 3 >= in_words && !is_hex(run)
}

pub fn is_uuid(word: &str) -> bool {
    word.split('-').map(str::len).eq([8, 4, 4, 4, 12]) && word.bytes().all(|b| b == b'-' || b.is_ascii_hexdigit())
}

/// Returns true if a run of letters and digits looks random. A short run must switch between letters and digits more
/// often than a long one.
fn is_random(run: &str) -> bool {
    let bytes = run.as_bytes();
    let switches = |kind: fn(&u8) -> bool| bytes.chunk_by(|a, b| kind(a) == kind(b)).count().saturating_sub(1);
    match bytes.len() {
        0..SHORTEST_RANDOM_RUN => false,
        _ if is_time(run) || is_made_of_words(run) => false,
        SHORTEST_RANDOM_RUN..16 => switches(u8::is_ascii_digit) >= 4,
        length => {
            let capitals = bytes.iter().filter(|byte| byte.is_ascii_uppercase()).count();
            is_hex(run)
                || switches(u8::is_ascii_digit) >= 2
                || (capitals * 4 > length && switches(u8::is_ascii_uppercase) >= 4)
        }
    }
}
