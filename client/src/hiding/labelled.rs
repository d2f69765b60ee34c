//! Finds the values whose keys suggest a secret.
//!
//! The hard part is that errors are written like keys and values: `vault token: permission denied`. So after a colon or
//! a space, a value stays readable if it begins with a word that such sentences use.
//!
//! `syntax.rs` offers every word of a text as a possible key, in a `KeyedText`. Its `before` is the text before the
//! key, and its `rest` is the text from the value on. The functions here decide whether a secret begins there, and
//! where it ends. All of them return slices of the text. `credential_forms.txt` and `readable_lines.txt` have examples.

use super::SHORTEST_COPY;
use super::forms::{is_address, is_plain_path};
use super::keys::{KeyMeaning, ends_with_word, is_upper_case, may_take_password};
use super::signs::{LogLevel, TextSigns, is_among};
use super::syntax::KeySeparator::{Colon, Comma, Equals, Space, SpacedColon, Tag};
use super::syntax::{KeyedText, QUOTES, around, brackets, is_in_key, keyed_texts, quotation, range_in, until};

/// These words can follow the name of a credential in a sentence, as can those that `signs.rs` knows.
const SENTENCE_WORDS: &str = "accepted access argument auth authentication bool can changed check configuration \
    configured connection context could dial does duration empty environment eof field file flag found get given hash \
    header incorrectly int key length loaded lookup mandatory needs ok open option parameter parse password permission \
    policy post provided put read request required requirements reset rotation set should signature specified string \
    supplied change default entered prompt timeout token too updated validation value variable verification";

/// Each encoding is replaced by its character with padding, so that all positions in the text stay the same.
const ENCODED_PUNCTUATION: [(&str, char); 16] = [
    ("&quot;", '"'),
    ("&#34;", '"'),
    ("&#39;", '"'),
    ("\\u0022", '"'),
    ("\\u0027", '"'),
    ("\\x22", '"'),
    ("%22", '"'),
    ("%3A", ':'),
    ("%3D", '='),
    ("\\u003d", '='),
    ("%20", ' '),
    ("%26", '&'),
    ("\\u0026", '&'),
    ("\\u003c", '<'),
    ("\\u003e", '>'),
    ("\\t", ' '),
];

/// A key with one of these values has no secret.
const EMPTY_VALUES: &str = "true false yes no null nil <nil> none undefined";

/// Returns the values that are labelled as credentials.
pub(super) fn credentials(text: &str) -> Vec<&str> {
    let mut secrets = plain_and_encoded_values(text, credential_after);
    secrets.extend(text.lines().flat_map(attached_passwords));
    secrets
}

/// Returns the values that `value_of` finds in the text as it is, and after its punctuation has been decoded.
fn plain_and_encoded_values(text: &str, value_of: fn(KeyedText<'_>) -> Option<&str>) -> Vec<&str> {
    let mut secrets = values(text, value_of);
    let decoded = decode_punctuation(text);
    if decoded != text {
        let decoded_values = values(&decoded, value_of);
        secrets.extend(decoded_values.into_iter().filter_map(|value| text.get(range_in(&decoded, value))));
    }
    secrets
}

fn decode_punctuation(text: &str) -> String {
    let mut decoded = text.to_owned();
    for (encoding, character) in ENCODED_PUNCTUATION {
        let padding = if character == '"' { "\\" } else { " " };
        decoded = decoded.replace(encoding, &format!("{}{character}", padding.repeat(encoding.len() - 1)));
    }
    decoded
}

/// Returns the values of environment variables and of queries, which can be secret whatever their keys are.
pub(super) fn possible_secrets(text: &str) -> Vec<&str> {
    plain_and_encoded_values(text, |keyed| environment_value(keyed).or_else(|| query_value(keyed)))
}

/// Applies `value_of` to each key in a text, except for the keys inside an earlier value.
fn values<'t>(text: &'t str, value_of: impl Fn(KeyedText<'t>) -> Option<&'t str>) -> Vec<&'t str> {
    let mut secrets = Vec::new();
    let mut last_end = 0;
    for keyed in keyed_texts(text) {
        // A key at the very end of a value can have a value of its own, as in `token: password: x`.
        if range_in(text, keyed.rest).start + 2 >= last_end
            && let Some(value) = value_of(keyed).filter(|value| !value.is_empty())
        {
            last_end = last_end.max(range_in(text, value).end);
            secrets.push(value);
        }
    }
    secrets
}

/// Returns the value after a key if it is a credential.
fn credential_after(keyed: KeyedText<'_>) -> Option<&str> {
    let KeyedText { before, key, separator, rest } = keyed;
    let meaning = KeyMeaning::of(key);
    if meaning == KeyMeaning::Other {
        return credential_after_other_key(keyed);
    }
    let value = match separator {
        Tag => until(rest.strip_prefix("<![CDATA[").unwrap_or(rest), |c| c == '<' || c == '\n'),
        Space | Comma if key.starts_with('-') => argument(rest)?,
        Comma if meaning > KeyMeaning::Ambiguous => second_of_pair(rest)?,
        Comma => return None,
        Space => match rest.strip_prefix("value=").or(rest.strip_prefix("Value:")) {
            Some(value) => argument(value)?,
            None => value_in_sentence(keyed, meaning)?,
        },
        Equals if before.ends_with("[\"") && rest.starts_with('\n') => until(rest.trim_start(), |c| c == '\n'),
        Colon | SpacedColon if is_file_or_host(keyed, meaning) => return None,
        // In YAML, a value can be a block of indented lines.
        _ if matches!(lookahead(rest).trim_end(), "" | "|" | "|-" | ">" | ">-") => indented_block(before, rest),
        _ => inline_value(keyed, meaning)?,
    };
    let is_masked = value.chars().all(|c| c == '*');
    if is_masked || is_among(value, EMPTY_VALUES) { None } else { Some(value) }
}

/// Returns the value that begins on the line of its key, or `None` if a sentence continues there.
fn inline_value(keyed: KeyedText<'_>, meaning: KeyMeaning) -> Option<&str> {
    let KeyedText { before, separator, rest, .. } = keyed;
    if let Some(value) = enclosed_value(rest) {
        return Some(value);
    }
    if separator == SpacedColon && continues_sentence(keyed, meaning) {
        return None;
    }
    if meaning == KeyMeaning::Header {
        return Some(header_value(before, rest));
    }
    if meaning == KeyMeaning::Ambiguous && separator == Colon && is_sentence_word(bare_word(rest)) {
        return None;
    }
    Some(printed_struct(rest).unwrap_or_else(|| bare_phrase(rest)))
}

/// Finds the credentials whose keys do not name one, as in `-p x`, `-u name:x`, `Basic x` and `IDENTIFIED BY 'x'`.
fn credential_after_other_key(KeyedText { before, key, separator, rest }: KeyedText<'_>) -> Option<&str> {
    if may_take_password(key) && matches!(separator, Space | Comma | Equals) && !is_among(last_word(before), "mkdir cp")
    {
        let is_ports = |value: &str| value.split(':').all(|port| port.parse::<u16>().is_ok());
        return argument(rest).filter(|value| !is_ports(value) && !is_address(value) && !is_plain_path(value));
    }
    let ends_with_user_flag = key.starts_with('-') && key.len() <= 6 && key.ends_with(['u', 'U']);
    if ends_with_user_flag || is_among(key, "--user --proxy-user --login login userinfo") {
        let may_be_login = (separator != Colon || rest.starts_with(['"', '\\'])) && lookahead(rest).contains(':');
        if !may_be_login {
            return None;
        }
        let login = argument(rest)?;
        let (_, password) = login.split_once(':')?;
        let has_password = !password.is_empty() && !password.starts_with("//");
        return has_password.then_some(login);
    }
    if separator == Space && key.eq_ignore_ascii_case("basic") {
        let word = bare_word(rest);
        let is_credential = word.len() >= SHORTEST_COPY && !is_plain_word(word);
        return is_credential.then_some(word);
    }
    let is_sql = key.eq_ignore_ascii_case("by") && is_among(last_word(before), "identified");
    if is_sql { enclosed_value(rest) } else { None }
}

/// Returns the passwords in the forms `-pSECRET` and `-uNAME:SECRET`. A long flag can look alike, as `-port` does.
fn attached_passwords(line: &str) -> impl Iterator<Item = &str> {
    let has_user = line.contains(" -u") || line.contains(" --user");
    line.match_indices('-').filter_map(move |(_, dash)| {
        let (before, after) = around(line, dash);
        if !before.is_empty() && !before.ends_with([' ', '"', '\'']) {
            return None;
        }
        let rest = after.strip_prefix(['p', 'u'])?;
        if before.ends_with(QUOTES) && rest.starts_with(['"', '\'', '\\']) {
            return None;
        }
        let value = quotation(rest).map_or_else(|| bare_word(lookahead(rest)), |quoted| quoted.inside);
        let name = value.split('=').next()?.trim_end_matches(':');
        let is_flag = name.len() < 12 && name.chars().all(|c| c.is_ascii_lowercase() || c == '-');
        let is_secret = if after.starts_with('u') { name.contains(':') } else { has_user || !is_flag };
        (is_secret && value.len() >= 4 && value.parse::<u16>().is_err()).then_some(value)
    })
}

/// Returns the value after a key that is written like an environment variable.
fn environment_value(KeyedText { before, key, separator, rest }: KeyedText<'_>) -> Option<&str> {
    if !is_upper_case(key.rsplit(['.', '-']).next()?) {
        return None;
    }
    let is_in_map = before.ends_with(QUOTES) || (key.contains('_') && !key.starts_with("ERR"));
    match separator {
        Equals => Some(enclosed_value(rest).unwrap_or_else(|| bare_phrase(rest))),
        _ if LogLevel::named(key).is_some() || is_among(key, "message msg level") => None,
        Colon | SpacedColon if is_in_map || before.ends_with("  ") => match quotation(rest) {
            Some(quoted) => Some(quoted.inside),
            None if is_in_map && (separator == Colon || !TextSigns::of(lookahead(rest)).reports_trouble()) => {
                argument(rest)
            }
            None => None,
        },
        _ => None,
    }
}

/// Returns the value of a parameter in the query of a URL, unless it is short.
fn query_value(KeyedText { before, separator, rest, .. }: KeyedText<'_>) -> Option<&str> {
    if separator != Equals || !before.ends_with(['?', '&']) {
        return None;
    }
    let value = until(rest, |c| c.is_whitespace() || "&\"'\\".contains(c));
    (value.len() >= SHORTEST_COPY).then_some(value)
}

/// Returns true if the key is a file or a host, as in `auth.py:12`, `token-api:8080` and `/secrets/token: is empty`.
fn is_file_or_host(KeyedText { before, key, separator, rest }: KeyedText<'_>, meaning: KeyMeaning) -> bool {
    if separator == SpacedColon {
        return before.ends_with('/') && TextSigns::of(lookahead(rest)).reports_trouble();
    }
    let number = until(rest, |c| !c.is_alphanumeric() && c != '-');
    meaning == KeyMeaning::Ambiguous
        && !ends_with_word(key, "pin otp key")
        && (number == "line" || number.parse::<u16>().is_ok())
}

/// Returns true if the text after a key and its colon is not a secret. Either it continues a sentence, as in
/// `token: permission denied`, or it is an empty value such as `null`. After the key of a password, a single word can
/// be the password, so it never counts as a sentence.
pub fn is_prose(keyed: KeyedText<'_>) -> bool {
    let meaning = KeyMeaning::of(keyed.key);
    let line = lookahead(keyed.rest);
    let word = bare_word(line);
    let (_, after_word) = around(line, word);
    let may_be_password = meaning == KeyMeaning::Password && !after_word.starts_with(' ');
    is_among(word, EMPTY_VALUES) || (!may_be_password && continues_sentence(keyed, meaning))
}

/// Returns true if the text after a key and its colon is the rest of a message, and not a value.
fn continues_sentence(KeyedText { before, key, rest, .. }: KeyedText<'_>, meaning: KeyMeaning) -> bool {
    let line = lookahead(rest);
    let word = bare_word(line);
    let (_, after_word) = around(line, word);
    let is_only_word = !after_word.trim_start_matches([',', ';']).starts_with(' ');
    let reports_failure = TextSigns::of(line).reports_trouble();

    // An example is `token: 403`.
    let is_status = meaning != KeyMeaning::Password && word.len() <= 3 && word.parse::<u16>().is_ok();
    // A header can begin with `Token`, and a passphrase with `the`, so more than the first word must fit.
    let is_header_scheme = meaning == KeyMeaning::Header && is_among(word, "token key signature");
    let is_operation = meaning < KeyMeaning::Password && is_among(word, "get post put dial read");
    let is_sentence = is_sentence_word(word) && !is_header_scheme && (is_only_word || is_operation || reports_failure);
    // In `missing key: DB_HOST`, the word is the name of a setting.
    let is_about_name = (key == "key" || (is_upper_case(word) && word.contains('_')))
        && is_among(last_word(before), "missing unknown duplicate required config");
    // In `token: x509: unknown authority`, the word is the package of the next error.
    let is_package = meaning < KeyMeaning::Password && word.ends_with(':') && word.len() <= 5 && reports_failure;
    // In `TokenManager: could not renew`, the key is the component that has logged the message.
    let is_component = ends_with_word(key, "auth client controller filter handler license manager service session");
    let is_message =
        is_component && is_plain_word(word) && !is_only_word && (reports_failure || line.split(' ').count() > 2);
    is_status || is_sentence || is_about_name || is_package || is_message
}

/// Finds the value in `with password "x"`, `the token is x1y2z3` and `requirepass x`.
fn value_in_sentence(KeyedText { before, key, rest, .. }: KeyedText<'_>, meaning: KeyMeaning) -> Option<&str> {
    // This finds the value in `password for alice: x`.
    if meaning > KeyMeaning::Ambiguous && rest.starts_with("for ") {
        let (_, value) = lookahead(rest).split_once(": ")?;
        return if value.contains(' ') && TextSigns::of(value).reports_trouble() {
            None
        } else {
            argument(rest.get(range_in(rest, value).start..)?)
        };
    }
    let verbs = ["is: ", "is ", "was ", "set to "];
    let rest = verbs.iter().find_map(|verb| rest.strip_prefix(verb)).unwrap_or(rest);
    let is_ambiguous = meaning == KeyMeaning::Ambiguous && key != "AUTH";
    if is_ambiguous && !is_among(key, "key auth pin otp jwt") {
        return None;
    }
    let rest = if is_ambiguous { rest } else { rest.trim_start_matches(['(', '[']) };
    let quoted = quotation(rest).map(|quoted| quoted.inside);
    let value = quoted.unwrap_or_else(|| bare_word(rest).trim_end_matches(['.', ':']));
    let is_key = is_ambiguous && value.trim_end_matches('=').contains('=');
    let is_location = is_plain_path(value) || value.contains("://");
    if value.len() < 4 || is_sentence_word(value) || is_location || is_key || value.starts_with(['(', '-']) {
        return None;
    }
    let is_mixed_with_digits = value.len() >= 6 && value.contains(|c: char| c.is_ascii_digit());
    let may_be_ordinary_word = meaning == KeyMeaning::Password
        || is_among(key, "bearer auth")
        || is_among(last_word(before), "with using invalid bad");
    let shortest = if may_be_ordinary_word { 6 } else { 12 };
    let is_variable = is_upper_case(value) && value.contains('_');
    let is_quoted_or_long = quoted.is_some() || value.len() >= shortest;
    let is_secret = is_mixed_with_digits || (!is_ambiguous && !is_variable && is_quoted_or_long);
    is_secret.then_some(value)
}

/// Returns the argument of a flag, unless another flag or a sentence follows it.
fn argument(rest: &str) -> Option<&str> {
    // A command can continue on the next line.
    let rest = if rest.starts_with("\\\n") || rest.starts_with("\n ") { rest[2..].trim_start() } else { rest };
    if rest.starts_with("--") {
        return None;
    }
    let value = enclosed_value(rest).unwrap_or_else(|| bare_word(rest));
    let is_flag = value.starts_with('-') && value.len() == 2;
    (!is_flag && !is_sentence_word(value)).then_some(value)
}

/// Finds the value in `("password", "x")` and in `"name": "password", "value": "x"`.
fn second_of_pair(rest: &str) -> Option<&str> {
    let second = quotation(rest.trim_start().trim_start_matches('<'))?;
    match second.after.strip_prefix(':') {
        Some(value) if is_among(second.inside, "value") => enclosed_value(value.trim_start()),
        Some(_) => None,
        None => Some(second.inside),
    }
}

/// Returns a value in quotes or brackets. The name of a type can precede it, as in `b'x'` and `Some("x")`.
fn enclosed_value(rest: &str) -> Option<&str> {
    let name = until(rest, |c| !c.is_ascii_alphabetic() && c != '$');
    let opened = rest.split_at(name.len()).1;
    let is_type = matches!(name, "" | "b" | "u" | "$" | "map") || opened.starts_with("(\"") || opened.starts_with("('");
    if !is_type {
        return None;
    }
    let enclosed = quotation(opened).or_else(|| brackets(opened))?;
    let (_, after_inside) = around(rest, enclosed.inside);
    let is_unclosed = after_inside.len() == enclosed.after.len();
    if opened.starts_with(QUOTES) && is_unclosed {
        // A quotation that its line leaves open can be closed at the end of a later line.
        if let Some((later_lines, after_quote)) =
            enclosed.after.split_once(|c| QUOTES.contains(&c) && opened.starts_with(c))
            && (after_quote.is_empty() || after_quote.starts_with('\n'))
        {
            return rest.get(range_in(rest, enclosed.inside).start..range_in(rest, later_lines).end);
        }
    }
    // The value can continue after the closing quote or bracket, as in `'it'\''s'`, `{noop}x` and `[]string{"x"}`.
    let is_delimiter = |c: char| c.is_whitespace() || ",;:)]}>/".contains(c);
    let following = enclosed.after.trim_start_matches(['"', '\\', '.']);
    if following.is_empty() || following.starts_with(is_delimiter) || enclosed.after.starts_with("\\n") {
        return Some(enclosed.inside);
    }
    let items = brackets(enclosed.after.trim_start_matches(char::is_alphanumeric));
    let after = items.map_or(enclosed.after, |items| items.after);
    rest.get(..range_in(rest, bare_phrase(after)).end)
}

/// Returns a value such as `Login(user=a, word=x)` or `&{User:a Word:x}`, unless it describes an error.
fn printed_struct(rest: &str) -> Option<&str> {
    let after_name = rest.trim_start_matches('&').trim_start_matches(is_in_key);
    let opened = if after_name.starts_with(" {") { after_name.trim_start() } else { after_name };
    if TextSigns::of(lookahead(opened)).reports_trouble() {
        return None;
    }
    let after = brackets(opened)?.after;
    rest.get(..range_in(rest, bare_phrase(after)).end)
}

/// Returns the text up to the next space, or up to the end of the JSON string that contains it. Closing punctuation is
/// trimmed.
fn bare_word(rest: &str) -> &str {
    let word = until_tail(rest, |tail| {
        tail.starts_with(char::is_whitespace) || tail.starts_with(",\"") || tail.starts_with(",\\\"")
    });
    word.trim_end_matches([',', ';', ')', ']', '}', '"', '\'', '\\'])
}

/// Returns the text before the first position at which `is_end` accepts the remaining text.
fn until_tail(text: &str, is_end: impl Fn(&str) -> bool) -> &str {
    let end = text.char_indices().map(|(at, _)| at).find(|at| is_end(&text[*at..]));
    &text[..end.unwrap_or(text.len())]
}

/// Returns a value without quotes, which can have spaces. It ends before the next key, or where a sentence goes on.
fn bare_phrase(rest: &str) -> &str {
    let first = bare_word(rest);
    let mut end = first.len();
    while let Some(next) = rest[end..].strip_prefix(' ') {
        let word = bare_word(next);
        let is_key = word.trim_end_matches("==").trim_start_matches(is_in_key).starts_with([':', '=']);
        if is_key || !word.starts_with(char::is_alphanumeric) {
            break;
        }
        end += 1 + word.len();
    }
    let later_words = rest[first.len()..end].trim_start();
    let is_sentence =
        is_sentence_word(bare_word(later_words)) && TextSigns::of(lookahead(later_words)).reports_trouble();
    if is_sentence { first } else { extend_over_punctuation(rest, end) }
}

/// Extends the value that ends at `end`, because `one, two & three` can be one secret. The value still ends at a
/// closing quote or bracket, and before a key, a long flag or the words of an error.
fn extend_over_punctuation(text: &str, mut end: usize) -> &str {
    let mut rest = &text[end..];
    if TextSigns::of(lookahead(rest)).reports_trouble() {
        return &text[..end];
    }
    while let Some(next) = rest.trim_start_matches([',', ';']).strip_prefix(' ') {
        let word = bare_word(next);
        if word.contains(char::is_alphanumeric) {
            let before_url = word.trim_end_matches("==").split("://").next().unwrap_or_default();
            let is_key = before_url.contains([':', '=']);
            if is_key || word.starts_with("--") {
                break;
            }
            end = range_in(text, word).end;
        }
        rest = &next[word.len()..];
    }
    &text[..end]
}

/// Returns the value of an HTTP header, which lasts to the end of its line or of the string that contains it.
fn header_value<'t>(before: &str, rest: &'t str) -> &'t str {
    let closings = ["\n", "\",\"", "\"}", "\\r\\n"];
    let is_in_single_quotes = before.ends_with('\'');
    until_tail(rest, |tail| {
        closings.iter().any(|closing| tail.starts_with(closing)) || (is_in_single_quotes && tail.starts_with('\''))
    })
}

/// Returns the lines after a key that are indented further than the key's own line.
fn indented_block<'t>(before: &str, rest: &'t str) -> &'t str {
    let indent = |line: &str| line.len() - line.trim_start().len();
    let key_indent = indent(before.rsplit('\n').next().unwrap_or_default());
    let later_lines = rest.split_once('\n').map_or("", |(_, later_lines)| later_lines);
    let length: usize =
        later_lines.split_inclusive('\n').take_while(|line| indent(line) > key_indent).map(str::len).sum();
    later_lines[..length].trim()
}

/// Returns the rest of the line, but at most 160 characters. Without that limit, a long line would be read again for
/// each of its keys.
fn lookahead(rest: &str) -> &str {
    let letters = rest.chars().take(160).take_while(|letter| *letter != '\n');
    let length: usize = letters.map(char::len_utf8).sum();
    &rest[..length]
}

fn last_word(text: &str) -> &str {
    text.trim_end().rsplit(|c| !is_in_key(c)).next().unwrap_or_default()
}

/// Returns true for a word of letters in which only the first can be a capital.
fn is_plain_word(word: &str) -> bool {
    word.starts_with(char::is_alphabetic) && word.chars().skip(1).all(|c| c.is_lowercase() || c == '\'')
}

/// Returns true if the word is common in error messages.
fn is_sentence_word(word: &str) -> bool {
    let word = word.trim_end_matches([':', '.']);
    is_among(word, SENTENCE_WORDS) || (is_plain_word(word) && TextSigns::of(word).other_words == 0)
}
