//! Finds the values that look like credentials, and recognises those that are harmless.

use std::net::{IpAddr, SocketAddr};

use super::keys::ends_with_word;
use super::signs::is_among;
use super::syntax::{around, is_in_key, range_in, until};
use super::urls::{is_name_of_build, is_uuid, login, quoted_urls, random_words, repeats_of_login};

/// Issuers begin their tokens in these ways. `eyJ` begins JSON in base64, and so every JWT.
const TOKEN_PREFIXES: &str = "AKIA ASIA AIza SG. eyJ ghp_ gho_ ghs_ github_pat_ glpat- hvb. hvs. rk_live_ sk- sk_live_ \
                              sk_test_ whsec_ xoxb- xoxp-";

/// A random word is an ID or a digest if it follows one of these words.
const BEFORE_IDS: &str = "build checksum commit container digest etag hash id image instance md request rev revision \
                          sha span trace traceparent version";

const VOWELS: [char; 6] = ['a', 'e', 'i', 'o', 'u', 'y'];
const SHORTEST_RANDOM_WORD: usize = 16;
pub const SHORTEST_TOKEN: usize = 16;

/// The repeats of at most this many logins are searched for in one line, which bounds the time for a hostile one.
const MAX_LOGINS: usize = 4;

/// Splits a text at white space and double quotes, and trims other quotes and backslashes from each field.
fn fields(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| c.is_whitespace() || c == '"').map(|field| field.trim_matches(['\'', '`', '\\']))
}

/// Returns the logins in addresses, their passwords, and the parts of a login that an error repeats. A login is the
/// `user:password` before an `@`.
pub(super) fn logins(text: &str) -> Vec<&str> {
    let mut secrets = Vec::new();
    for line in text.lines().filter(|line| line.contains('@')) {
        for (position, login) in fields(line).chain(quoted_urls(line)).filter_map(login_in).enumerate() {
            secrets.push(login);
            if let Some((_, password)) = login.split_once(':') {
                secrets.push(password);
            }
            if position < MAX_LOGINS {
                secrets.extend(repeats_of_login(login, line));
            }
        }
    }
    secrets.extend(fields(text).filter_map(password_of_cut_url));
    secrets
}

fn login_in(field: &str) -> Option<&str> {
    match field.split_once("://").or_else(|| field.split_once(r":\/\/")) {
        Some((_, address)) if address.starts_with('/') => None,
        Some((_, address)) => login(address),
        None => {
            let login = login(field)?;
            // Some databases write `user/password@host:port`, whereas a package has a version after its `@`.
            let (_, after_login) = around(field, login);
            let host = until(after_login, |c| c == '/');
            let has_port = host.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
            let has_password = login.contains(':') || (has_port && login.trim_matches('/').contains('/'));
            has_password.then_some(login)
        }
    }
}

/// Returns the password of a URL that was cut before its `@`.
fn password_of_cut_url(field: &str) -> Option<&str> {
    let (_, address) = field.split_once("://")?;
    let (user, password) = address.split_once(':')?;
    let port = until(password, |c| "/?,;:)]}>'\\".contains(c)).trim_end_matches('.');
    let is_port = port.is_empty() || port.parse::<u16>().is_ok();
    (!is_port && !address.contains('@') && user.chars().all(is_in_key)).then_some(password)
}

/// Returns private keys, tokens, and the random segments of URLs.
pub fn random_values(text: &str) -> Vec<&str> {
    let mut secrets = private_keys(text);
    for field in fields(text).filter(|field| field.len() >= SHORTEST_RANDOM_WORD) {
        if let Some((_, path)) = field.split_once("://").and_then(|(_, address)| address.split_once('/')) {
            secrets.extend(random_words(path));
        }
        secrets.extend(field.split(|c: char| !c.is_ascii_alphanumeric() && c != '+' && c != '/').filter(is_base64));
        for name in field.split(|c| !is_in_key(c)).filter(|name| name.len() >= SHORTEST_RANDOM_WORD) {
            if name.len() >= 20 && TOKEN_PREFIXES.split(' ').any(|prefix| name.starts_with(prefix)) {
                secrets.push(name.trim_end_matches('.'));
            }
            secrets.extend(name.split('.').filter(|word| is_random_in(text, word)));
        }
    }
    secrets
}

/// Returns true if a word is long, has capitals, small letters and digits, and is not the name of a build.
pub fn is_token(word: &[u8]) -> bool {
    let has = |kind: fn(&u8) -> bool| word.iter().any(kind);
    word.len() >= SHORTEST_TOKEN
        && has(u8::is_ascii_uppercase)
        && has(u8::is_ascii_lowercase)
        && has(u8::is_ascii_digit)
        && !std::str::from_utf8(word).is_ok_and(is_name_of_build)
}

/// Returns true if `word`, which is a slice of `text`, looks random and its context does not show it to be code or an
/// ID.
fn is_random_in(text: &str, word: &str) -> bool {
    if word.len() < SHORTEST_RANDOM_WORD || is_uuid(word) || (word.starts_with("0x") && word.len() <= 18) {
        return false;
    }
    let (before, after) = around(text, word);
    let is_dotted = after.strip_prefix('.').is_some_and(|next| next.starts_with(char::is_alphabetic));
    let is_code = is_dotted || after.starts_with(['(', '$']) || ends_with_word(word, "error exception");
    if before.ends_with("::") || (is_code && !has_random_case(word)) {
        return false;
    }
    let label = before.rsplit(|c: char| !c.is_alphanumeric()).find(|word| !word.is_empty()).unwrap_or_default();
    let has_digit = word.contains(|c: char| c.is_ascii_digit());
    let is_mixed = has_digit && word.contains(char::is_alphabetic) && !random_words(word).is_empty();
    is_token(word.as_bytes()) || ((is_mixed || has_random_case(word)) && !ends_with_word(label, BEFORE_IDS))
}

/// Returns true if capitals and small letters alternate more often than they do in names.
fn has_random_case(word: &str) -> bool {
    let runs = word.as_bytes().chunk_by(|a, b| a.is_ascii_uppercase() == b.is_ascii_uppercase()).count();
    let capitals = word.matches(char::is_uppercase).count();
    let syllables = word.split(|c: char| !c.is_lowercase()).filter(|run| run.len() > 1 && run.contains(VOWELS));
    let is_pronounceable = syllables.map(str::len).sum::<usize>() * 5 > word.len() * 3;
    !is_pronounceable
        && runs > 4
        && runs * 3 > word.len()
        && capitals * 10 > word.len() * 3
        && word.contains(char::is_lowercase)
}

fn is_base64(run: &&str) -> bool {
    run.len() >= 24 && run.contains(['+', '/']) && has_random_case(run)
}

/// Returns the bodies of keys in PEM format. The text can lack the start of the first, and the end of the last.
fn private_keys(text: &str) -> Vec<&str> {
    let mut secrets = Vec::new();
    // The next body begins at `start`. A key whose first line is missing begins with the text.
    let mut start = Some(0);
    let mut is_open = false;
    for label in text.split("-----").filter(|part| part.len() < 40 && part.contains("PRIVATE KEY")) {
        let (before, after) = around(text, label);
        if label.starts_with("END") {
            if let Some(body) = start.take().and_then(|start| before.get(start..)) {
                secrets.push(body);
            }
            is_open = false;
        } else if label.starts_with("BEGIN") && !is_open {
            start = Some(text.len() - after.len());
            is_open = true;
        }
    }
    if is_open && let Some(body) = start.and_then(|start| text.get(start..)) {
        secrets.push(unterminated_key(body));
    }
    secrets.into_iter().map(|body| body.trim_matches('-').trim()).collect()
}

/// Returns the lines at the start of `body` that can belong to a key whose last line is missing.
fn unterminated_key(body: &str) -> &str {
    let is_of_key = |line: &&str| !line.trim().contains(' ') || line.split(' ').any(|word| word.len() >= 40);
    let mut lines = body.lines();
    let first_line = lines.next().unwrap_or(body);
    let last_line = lines.take_while(is_of_key).last().unwrap_or(first_line);
    &body[..range_in(body, last_line).end]
}

/// Returns true for an IP address, with or without a port.
pub fn is_address(value: &str) -> bool {
    value.parse::<IpAddr>().is_ok() || value.parse::<SocketAddr>().is_ok()
}

/// Returns true for a path that begins with `/`, `./` or `../`, and has no random segment.
pub fn is_plain_path(value: &str) -> bool {
    matches!(value.split_once('/'), Some(("" | "." | "..", _))) && has_plain_segments(value)
}

/// Returns true for a path such as `local/run` or `bin/start.sh`. A slash or a dot alone is no sign of a path, because
/// logins and passwords have those too.
pub fn is_plain_task_file(value: &str) -> bool {
    const EXTENSIONS: &str =
        "bash cfg conf crt csv env hcl ini jar js json mjs pem php properties py rb sh sql toml ts txt xml yaml yml";
    const FOLDERS: &str = "alloc bin config dist local scripts secrets src tmp";
    let is_in_usual_folder = value.split_once('/').is_some_and(|(folder, _)| is_among(folder, FOLDERS));
    let has_extension = value.rsplit_once('.').is_some_and(|(_, extension)| is_among(extension, EXTENSIONS));
    (is_in_usual_folder || has_extension) && !value.starts_with('-') && has_plain_segments(value)
}

fn has_plain_segments(value: &str) -> bool {
    value.chars().all(|c| is_in_key(c) || c == '/') && !has_random_part(value)
}

pub fn is_host_name(value: &str) -> bool {
    value.starts_with(char::is_alphanumeric) && value.chars().all(is_in_key) && !has_random_part(value)
}

fn has_random_part(value: &str) -> bool {
    let kinds = [char::is_uppercase, char::is_lowercase, char::is_numeric];
    let is_mixed = |part: &str| part.len() >= 8 && kinds.iter().all(|kind| part.contains(*kind));
    !random_words(value).is_empty()
        || has_random_case(value)
        || value.split(['/', '.', '-', '_']).any(|part| is_mixed(part) || has_random_case(part))
}
