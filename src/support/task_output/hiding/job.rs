//! Collects the values of a job that the output of its tasks must not show.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use raftscope_client::hiding::forms::{is_address, is_host_name, is_plain_path, is_plain_task_file, random_values};
use raftscope_client::hiding::keys::{KeyMeaning, ends_with_word, may_take_password, suggests_host};
use raftscope_client::hiding::signs::is_among;
use raftscope_client::hiding::syntax::{KeySeparator, QUOTES, is_in_key, keyed_texts, quotation};
use raftscope_client::hiding::urls::random_words;
use raftscope_client::hiding::{CREDENTIAL, KnownSecrets, SHORTEST_COPY, credentials_in};

use crate::entry::redact::{Form, Secrecy, secret_part_of_command};
use crate::rows::Row;

/// Nomad accepts payloads of 16 KiB.
const LONGEST_PAYLOAD: usize = 1 << 20;

/// Where a value stands in the job.
#[derive(Clone, Copy)]
struct ValuePlace<'k> {
    secrecy: Secrecy,
    /// The key of the value, or the flag before it.
    key: &'k str,
    /// True if that key, or one above it, suggests a credential.
    is_credential: bool,
    /// The name of a file in a payload or a meta value can be the data of a request, and not a part of the job.
    is_request: bool,
}

impl ValuePlace<'_> {
    fn under(self, key: &str) -> ValuePlace<'_> {
        let is_credential = self.is_credential || KeyMeaning::of(key) != KeyMeaning::Other;
        ValuePlace { key, is_credential, is_request: self.is_request || key == "Meta", ..self }
    }

    fn marker(self) -> &'static str {
        self.secrecy.hides_text().unwrap_or(CREDENTIAL)
    }

    /// Returns the start of a value that must be hidden, which is empty if an exception applies to all of it.
    fn secret_part(self, value: &str) -> &str {
        if self.is_credential {
            return value;
        }
        let is_readable = |one: &str| is_address(one) || (suggests_host(self.key) && is_host_name(without_port(one)));
        if is_plain_path(value) || value.split(',').all(is_readable) {
            return "";
        }
        let host = without_port(value);
        let may_be_login = may_take_password(self.key) || ends_with_word(self.key, "u user login account");
        if !may_be_login && !self.is_request && is_plain_task_file(value) {
            return "";
        }
        if !may_be_login && is_host_name(host) { host } else { value }
    }
}

fn without_port(value: &str) -> &str {
    value.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok()).map_or(value, |(host, _)| host)
}

pub(super) fn secrets_of(job: &Row) -> KnownSecrets {
    let mut secrets = JobSecrets::default();
    secrets.add_row(job, ValuePlace { secrecy: Secrecy::ROW, key: "", is_credential: false, is_request: false });
    secrets.known
}

#[derive(Default)]
struct JobSecrets {
    known: KnownSecrets,
}

impl JobSecrets {
    fn add_row(&mut self, row: &Row, place: ValuePlace<'_>) {
        match row {
            Row::Text(text) => self.add_text(text, place),
            Row::List(items) => {
                let place = ValuePlace { secrecy: place.secrecy.item(), ..place };
                let mut previous = "";
                for item in items {
                    self.add_row(item, if is_flag(previous) { place.under(previous) } else { place });
                    previous = item.as_text().unwrap_or_default();
                }
            }
            Row::Object(fields) => {
                for (key, field) in fields {
                    let (secrecy, form) = place.secrecy.value(key.as_bytes());
                    let place = ValuePlace { secrecy, ..place.under(key) };
                    match field.as_text() {
                        Some(payload) if form == Form::Payload => {
                            self.add_payload(payload, ValuePlace { is_request: true, ..place });
                        }
                        Some(command) if key == "command" => self.add_text(secret_part_of_command(command), place),
                        _ => self.add_row(field, place),
                    }
                }
            }
            Row::Number(number) if place.secrecy.hides_number().is_some() => {
                self.add_value(&number.to_string(), place);
            }
            Row::Null | Row::Bool(_) | Row::Number(_) => {}
        }
    }

    fn add_text(&mut self, text: &str, place: ValuePlace<'_>) {
        if place.secrecy.hides_text().is_some() {
            for line in text.lines() {
                self.add_value(line.trim(), place);
            }
            let has_shebang = text.starts_with("#!") && text.lines().take(1).any(|line| line.contains("sh"));
            if has_shebang || matches!(place.key, "-c" | "-ec" | "-xc" | "-lc" | "-exc" | "-euc" | "-euxc") {
                self.add_script(text, place);
            }
        }
        if text.len() >= SHORTEST_COPY {
            self.add_parts(text, place);
        }
    }

    fn add_value(&mut self, value: &str, place: ValuePlace<'_>) {
        if let Some((flag, argument)) = value.split_once('=')
            && is_flag(flag)
            && place.under(flag).secret_part(argument) != argument
        {
            self.known.add_start_of(place.marker(), argument, place.under(flag).secret_part(argument));
            return;
        }
        let secret = place.secret_part(value);
        let is_password = KeyMeaning::of(place.key) > KeyMeaning::Ambiguous
            || (may_take_password(place.key) && secret.parse::<u16>().is_err());
        if is_password && !is_among(secret, "true false none null") {
            self.known.add_even_if_short(place.marker(), secret);
            self.known.add(place.marker(), &STANDARD_NO_PAD.encode(secret));
        } else {
            self.known.add_start_of(place.marker(), value, secret);
        }
        if (is_password || is_among(place.key, "-u --user"))
            && let Some((_, password)) = secret.split_once(':')
        {
            self.known.add(place.marker(), password);
        }
    }

    /// Adds the credentials and the assigned values in a text, because a task can print those alone.
    fn add_parts(&mut self, text: &str, place: ValuePlace<'_>) {
        let in_path = if text.starts_with('/') { random_words(text) } else { Vec::new() };
        // A script that mentions a credential has the name of a variable there, which an error may need to show.
        let credentials = credentials_in(text).into_iter().filter(|value| !value.starts_with("${"));
        for credential in credentials.chain(random_values(text)).chain(in_path) {
            self.known.add(CREDENTIAL, credential);
            let last_part = credential.split_once(':').map(|(_, password)| password);
            let first_word = credential.split([' ', ',', ';', '&']).next();
            for part in last_part.into_iter().chain(first_word) {
                self.known.add(CREDENTIAL, part);
            }
        }
        for unit in text.split(|c: char| c.is_whitespace() || QUOTES.contains(&c)) {
            let is_query = unit.contains('?');
            for (key, value) in unit.split(|c| is_query && "?&#".contains(c)).filter_map(|part| part.split_once('=')) {
                let secret = place.under(key).secret_part(value);
                self.known.add_start_of(CREDENTIAL, value, secret);
                self.known.add(CREDENTIAL, secret.split_once(':').map_or("", |(_, password)| password));
            }
        }
    }

    /// Adds the literal arguments of the commands in a shell script, apart from files and from what it only prints.
    fn add_script(&mut self, script: &str, place: ValuePlace<'_>) {
        // Interpreters of other languages take their code after `-c` too.
        const WITHOUT_SECRETS: &str = "echo printf export unset cd cp mkdir import from raise except class return \
                                       select insert update delete";
        let before_here_document = script.split("<<").next().unwrap_or_default();
        for command in before_here_document.replace("\\\n", " ").split(['\n', ';', '|', '&']) {
            let words = shlex::split(command).unwrap_or_default();
            let is_prefix = |word: &&String| word.contains('=') || is_among(word, "do else exec if then until while {");
            let mut words = words.iter().skip_while(is_prefix);
            let Some(mut previous) = words.next().filter(|program| !is_among(program, WITHOUT_SECRETS)) else {
                continue;
            };
            for word in words {
                let is_file = word.rsplit_once('.').is_some_and(|(_, extension)| (1..=4).contains(&extension.len()));
                if !is_file && !word.starts_with(['-', '$']) && !word.contains([' ', '/', '=', '(']) {
                    self.add_value(word, place.under(if is_flag(previous) { previous } else { "" }));
                }
                previous = word;
            }
        }
    }

    /// Nomad's API gives the payload compressed in some answers, and as it was sent in others.
    fn add_payload(&mut self, encoded: &str, place: ValuePlace<'_>) {
        let unpack = |packed: &Vec<u8>| {
            snap::raw::decompress_len(packed).ok().filter(|length| *length <= LONGEST_PAYLOAD)?;
            snap::raw::Decoder::new().decompress_vec(packed).ok()
        };
        for bytes in std::iter::successors(STANDARD.decode(encoded).ok(), unpack).take(3) {
            self.known.add(place.marker(), &STANDARD.encode(&bytes));
            let text = String::from_utf8_lossy(&bytes);
            for line in text.lines() {
                self.known.add_even_if_short(place.marker(), line.trim());
            }
            match serde_json::from_str::<serde_json::Value>(&text) {
                Ok(document) => self.add_payload_fields(&Row::from(document), place),
                Err(_) => self.add_payload_words(&text, place),
            }
            self.add_parts(&text, place);
        }
    }

    /// A task that parses its payload can print single values of it, or all of them in another format.
    fn add_payload_fields(&mut self, row: &Row, place: ValuePlace<'_>) {
        match row {
            Row::Text(text) => {
                for line in text.lines().map(str::trim).filter(|line| !place.secret_part(line).is_empty()) {
                    self.known.add_even_if_short(place.marker(), line);
                    self.known.add(place.marker(), place.secret_part(line));
                }
            }
            Row::Number(number) => self.known.add_even_if_short(place.marker(), &number.to_string()),
            Row::List(items) => {
                for item in items {
                    self.add_payload_fields(item, place);
                }
            }
            Row::Object(fields) => {
                for (key, own) in fields {
                    self.add_payload_fields(own, place.under(key));
                }
            }
            Row::Null | Row::Bool(_) => {}
        }
    }

    fn add_payload_words(&mut self, text: &str, place: ValuePlace<'_>) {
        for word in text.split(|c: char| c.is_whitespace() || ",;:=&|<>\"'".contains(c)) {
            self.known.add_start_of(place.marker(), word, place.secret_part(word));
        }
        for keyed in keyed_texts(text).filter(|keyed| keyed.separator != KeySeparator::Space) {
            self.known.add(place.marker(), quotation(keyed.rest).map_or("", |quoted| quoted.inside));
        }
    }
}

fn is_flag(word: &str) -> bool {
    word.starts_with('-') && word.chars().all(is_in_key)
}
