//! Finds the values whose keys suggest a secret.
//!
//! The hard part is that errors are written like keys and values: `vault token: permission denied`. So after a colon or
//! a space, a value stays readable if it begins with a word that such sentences use.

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

/// Each code is replaced by its sign with padding, so that all positions in the text stay the same.
const ENCODED_SIGNS: [(&str, char); 16] = [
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

const EMPTY_VALUES: &str = "true false yes no null nil <nil> none undefined";

/// Returns the values that are labelled as credentials.
pub(super) fn credentials(text: &str) -> Vec<&str> {
    let mut found = plain_and_encoded_values(text, credential_after);
    found.extend(text.lines().flat_map(attached_passwords));
    found
}

fn plain_and_encoded_values(text: &str, value_of: fn(KeyedText<'_>) -> Option<&str>) -> Vec<&str> {
    let mut found = values(text, value_of);
    let decoded = ENCODED_SIGNS.iter().fold(text.to_owned(), |text, (code, sign)| {
        let padding = if *sign == '"' { "\\" } else { " " };
        text.replace(code, &format!("{}{sign}", padding.repeat(code.len() - 1)))
    });
    if decoded != text {
        found.extend(values(&decoded, value_of).into_iter().filter_map(|own| text.get(range_in(&decoded, own))));
    }
    found
}

/// Returns the values of environment variables and of queries, which can be secret whatever their keys are.
pub(super) fn possible_secrets(text: &str) -> Vec<&str> {
    plain_and_encoded_values(text, |keyed| environment_value(keyed).or_else(|| query_value(keyed)))
}

fn values<'t>(text: &'t str, value_of: impl Fn(KeyedText<'t>) -> Option<&'t str>) -> Vec<&'t str> {
    let mut found = Vec::new();
    let mut done = 0;
    for keyed in keyed_texts(text) {
        // A key at the very end of a value can have a value of its own, as in `token: password: x`.
        if range_in(text, keyed.rest).start + 2 >= done
            && let Some(value) = value_of(keyed).filter(|value| !value.is_empty())
        {
            done = done.max(range_in(text, value).end);
            found.push(value);
        }
    }
    found
}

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
        _ if matches!(lookahead(rest).trim_end(), "" | "|" | "|-" | ">" | ">-") => indented_block(before, rest),
        _ => match enclosed_value(rest) {
            Some(value) => value,
            None if separator == SpacedColon && continues_sentence(keyed, meaning) => return None,
            None if meaning == KeyMeaning::Header => header_value(before, rest),
            None if meaning == KeyMeaning::Ambiguous && separator == Colon && is_sentence_word(bare_word(rest)) => {
                return None;
            }
            None => printed_struct(rest).unwrap_or_else(|| bare_phrase(rest)),
        },
    };
    (!is_among(value, EMPTY_VALUES) && !value.chars().all(|c| c == '*')).then_some(value)
}

fn credential_after_other_key(KeyedText { before, key, separator, rest }: KeyedText<'_>) -> Option<&str> {
    if may_take_password(key) && matches!(separator, Space | Comma | Equals) && !is_among(last_word(before), "mkdir cp")
    {
        let is_ports = |value: &str| value.split(':').all(|port| port.parse::<u16>().is_ok());
        return argument(rest).filter(|value| !is_ports(value) && !is_address(value) && !is_plain_path(value));
    }
    let ends_with_user_flag = key.starts_with('-') && key.len() <= 6 && key.ends_with(['u', 'U']);
    if ends_with_user_flag || is_among(key, "--user --proxy-user --login login userinfo") {
        let is_login =
            |value: &str| value.split_once(':').is_some_and(|(_, own)| !own.is_empty() && !own.starts_with("//"));
        let is_likely = (separator != Colon || rest.starts_with(['"', '\\'])) && lookahead(rest).contains(':');
        return if is_likely { argument(rest).filter(|value| is_login(value)) } else { None };
    }
    if separator == Space && key.eq_ignore_ascii_case("basic") {
        return Some(bare_word(rest)).filter(|word| word.len() >= SHORTEST_COPY && !is_plain_word(word));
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

/// Returns true if the text after a key and its colon goes on with a sentence, or says that there is no value.
pub fn is_prose(keyed: KeyedText<'_>) -> bool {
    let meaning = KeyMeaning::of(keyed.key);
    let line = lookahead(keyed.rest);
    let word = bare_word(line);
    let may_be_password = meaning == KeyMeaning::Password && !around(line, word).1.starts_with(' ');
    is_among(word, EMPTY_VALUES) || (!may_be_password && continues_sentence(keyed, meaning))
}

fn continues_sentence(KeyedText { before, key, rest, .. }: KeyedText<'_>, meaning: KeyMeaning) -> bool {
    let line = lookahead(rest);
    let word = bare_word(line);
    let is_alone = !around(line, word).1.trim_start_matches([',', ';']).starts_with(' ');
    let is_status = meaning != KeyMeaning::Password && word.len() <= 3 && word.parse::<u16>().is_ok();
    // A header can begin with `Token`, and a phrase with `the`, so more than the first word must fit.
    let is_sentence = is_sentence_word(word)
        && !(meaning == KeyMeaning::Header && is_among(word, "token key signature"))
        && (is_alone
            || (meaning < KeyMeaning::Password && is_among(word, "get post put dial read"))
            || TextSigns::of(line).reports_trouble());
    let is_about_name = (key == "key" || (is_upper_case(word) && word.contains('_')))
        && is_among(last_word(before), "missing unknown duplicate required config");
    let has_trouble = TextSigns::of(line).reports_trouble();
    // In `token: x509: unknown authority`, the word is the package of the next error.
    let is_package = meaning < KeyMeaning::Password && word.ends_with(':') && word.len() <= 5 && has_trouble;
    let is_subject = ends_with_word(key, "auth client controller filter handler license manager service session");
    let is_message = is_subject && is_plain_word(word) && !is_alone && (has_trouble || line.split(' ').count() > 2);
    is_status || is_sentence || is_about_name || is_package || is_message
}

/// Finds the value in `with password "x"`, `the token is x1y2z3` and `requirepass x`.
fn value_in_sentence(KeyedText { before, key, rest, .. }: KeyedText<'_>, meaning: KeyMeaning) -> Option<&str> {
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
    let is_odd = value.len() >= 6 && value.contains(|c: char| c.is_ascii_digit());
    let takes_words = meaning == KeyMeaning::Password
        || is_among(key, "bearer auth")
        || is_among(last_word(before), "with using invalid bad");
    let is_long = value.len() >= if takes_words { 6 } else { 12 };
    let is_variable = is_upper_case(value) && value.contains('_');
    (is_odd || (!is_ambiguous && !is_variable && (quoted.is_some() || is_long))).then_some(value)
}

/// Returns the argument of a flag, unless another flag or a sentence follows it.
fn argument(rest: &str) -> Option<&str> {
    let rest = if rest.starts_with("\\\n") || rest.starts_with("\n ") { rest.split_at(2).1.trim_start() } else { rest };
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
    if opened.starts_with(QUOTES) && around(rest, enclosed.inside).1.len() == enclosed.after.len() {
        // A quotation that its line leaves open can be closed at the end of a later line.
        let closing = enclosed.after.split_once(|c| QUOTES.contains(&c) && opened.starts_with(c));
        if let Some((further, _)) = closing.filter(|(_, after)| after.is_empty() || after.starts_with('\n')) {
            return rest.get(range_in(rest, enclosed.inside).start..range_in(rest, further).end);
        }
    }
    // More can follow at once, as in `'it'\''s'`, `{noop}x` and `[]string{"x"}`.
    let is_closed = |c: char| c.is_whitespace() || ",;:)]}>/".contains(c);
    let following = enclosed.after.trim_start_matches(['"', '\\', '.']);
    if following.is_empty() || following.starts_with(is_closed) || enclosed.after.starts_with("\\n") {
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

/// Returns the text up to the next space, or up to the end of the JSON string in which it stands.
fn bare_word(rest: &str) -> &str {
    let ends = |(at, letter): &(usize, char)| {
        let tail = rest.split_at(*at).1;
        letter.is_whitespace() || tail.starts_with(",\"") || tail.starts_with(",\\\"")
    };
    let end = rest.char_indices().find(ends).map_or(rest.len(), |(at, _)| at);
    rest.split_at(end).0.trim_end_matches([',', ';', ')', ']', '}', '"', '\'', '\\'])
}

/// Returns a value without quotes, which can have spaces. It ends before the next key, or where a sentence goes on.
fn bare_phrase(rest: &str) -> &str {
    let first = bare_word(rest);
    let mut end = first.len();
    while let Some(next) = rest.split_at(end).1.strip_prefix(' ') {
        let word = bare_word(next);
        let is_key = word.trim_end_matches("==").trim_start_matches(is_in_key).starts_with([':', '=']);
        if is_key || !word.starts_with(char::is_alphanumeric) {
            break;
        }
        end += 1 + word.len();
    }
    let phrase = rest.split_at(end).0;
    let further = phrase.split_at(first.len()).1.trim_start();
    let is_sentence = is_sentence_word(bare_word(further)) && TextSigns::of(lookahead(further)).reports_trouble();
    if is_sentence { first } else { extend_over_punctuation(rest, end) }
}

/// Extends the value that ends at `end`, because `one, two & three` can be one secret. The value still ends at a
/// closing quote or bracket, and before a key, a long flag or the words of an error.
fn extend_over_punctuation(text: &str, mut end: usize) -> &str {
    let mut rest = text.split_at(end).1;
    if TextSigns::of(lookahead(rest)).reports_trouble() {
        return text.split_at(end).0;
    }
    while let Some(next) = rest.trim_start_matches([',', ';']).strip_prefix(' ') {
        let word = bare_word(next);
        if word.contains(char::is_alphanumeric) {
            let is_key = word.trim_end_matches("==").split("://").take(1).any(|start| start.contains([':', '=']));
            if is_key || word.starts_with("--") {
                break;
            }
            end = range_in(text, word).end;
        }
        rest = next.split_at(word.len()).1;
    }
    text.split_at(end).0
}

fn header_value<'t>(before: &str, rest: &'t str) -> &'t str {
    let ends = |(at, letter): &(usize, char)| {
        let tail = rest.split_at(*at).1;
        let closings = ["\n", "\",\"", "\"}", "\\r\\n"];
        closings.iter().any(|closing| tail.starts_with(closing)) || (*letter == '\'' && before.ends_with('\''))
    };
    rest.split_at(rest.char_indices().find(ends).map_or(rest.len(), |(at, _)| at)).0
}

/// Returns the lines after a key that are indented further than the key's own line.
fn indented_block<'t>(before: &str, rest: &'t str) -> &'t str {
    let indent = |line: &str| line.len() - line.trim_start().len();
    let own = indent(before.rsplit('\n').next().unwrap_or_default());
    let block = rest.split_once('\n').map_or("", |(_, block)| block);
    block.split_at(block.split_inclusive('\n').take_while(|line| indent(line) > own).map(str::len).sum()).0.trim()
}

/// Returns the start of the rest of a line. Its limit keeps a long line of keys from being read once for each.
fn lookahead(rest: &str) -> &str {
    let mut letters = 0;
    until(rest, |letter| {
        letters += 1;
        letter == '\n' || letters > 160
    })
}

fn last_word(text: &str) -> &str {
    text.trim_end().rsplit(|c| !is_in_key(c)).next().unwrap_or_default()
}

fn is_plain_word(word: &str) -> bool {
    word.starts_with(char::is_alphabetic) && word.chars().skip(1).all(|c| c.is_lowercase() || c == '\'')
}

fn is_sentence_word(word: &str) -> bool {
    let word = word.trim_end_matches([':', '.']);
    is_among(word, SENTENCE_WORDS) || (is_plain_word(word) && TextSigns::of(word).other_words == 0)
}
