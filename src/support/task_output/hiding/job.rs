//! Collects the values of a job that the output of its tasks must not show.
//!
//! These are the values of the job's secret fields, such as its environment, its arguments and its payload, and the
//! credentials in any other field. A task can print a part of a value alone, so the parts are collected too. Addresses,
//! host names and plain paths help to explain a failure, so they stay readable unless their key suggests a credential.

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

/// A payload that claims to be larger is not decompressed. Nomad itself accepts payloads of only 16 KiB.
const MAX_PAYLOAD_BYTES: usize = 1 << 20;

/// Describes where a value is in the job.
#[derive(Clone, Copy)]
struct ValueContext<'k> {
    secrecy: Secrecy,
    /// The key of the value, or the flag before it.
    key: &'k str,
    /// True if that key, or one above it, suggests a credential.
    is_credential: bool,
    /// True for a payload or a meta value. A file name in those can be the data of a request rather than a part of the
    /// job, so it is not left readable.
    is_request_data: bool,
}

impl ValueContext<'_> {
    /// Returns the context of a value that has this key, or follows this flag.
    fn under(self, key: &str) -> ValueContext<'_> {
        let is_credential = self.is_credential || KeyMeaning::of(key) != KeyMeaning::Other;
        ValueContext { key, is_credential, is_request_data: self.is_request_data || key == "Meta", ..self }
    }

    /// Returns the name for the marker that replaces the value.
    fn marker(self) -> &'static str {
        self.secrecy.hides_text().unwrap_or(CREDENTIAL)
    }

    /// Returns the part of a value that must be hidden. That is the whole value, or its host without the port, or an
    /// empty string if the value may stay readable.
    fn secret_part(self, value: &str) -> &str {
        if self.is_credential {
            return value;
        }
        let is_readable =
            |address: &str| is_address(address) || (suggests_host(self.key) && is_host_name(without_port(address)));
        if is_plain_path(value) || value.split(',').all(is_readable) {
            return "";
        }
        let host = without_port(value);
        let may_be_login = may_take_password(self.key) || ends_with_word(self.key, "u user login account");
        if !may_be_login && !self.is_request_data && is_plain_task_file(value) {
            return "";
        }
        if !may_be_login && is_host_name(host) { host } else { value }
    }
}

fn without_port(value: &str) -> &str {
    match value.rsplit_once(':') {
        Some((host, port)) if port.parse::<u16>().is_ok() => host,
        _ => value,
    }
}

pub(super) fn secrets_of(job: &Row) -> KnownSecrets {
    let mut secrets = JobSecrets::default();
    secrets.add_row(job, ValueContext { secrecy: Secrecy::ROW, key: "", is_credential: false, is_request_data: false });
    secrets.known
}

#[derive(Default)]
struct JobSecrets {
    known: KnownSecrets,
}

impl JobSecrets {
    fn add_row(&mut self, row: &Row, context: ValueContext<'_>) {
        match row {
            Row::Text(text) => self.add_text(text, context),
            Row::List(items) => {
                let context = ValueContext { secrecy: context.secrecy.item(), ..context };
                let mut previous = "";
                for item in items {
                    self.add_row(item, if is_flag(previous) { context.under(previous) } else { context });
                    previous = item.as_text().unwrap_or_default();
                }
            }
            Row::Object(fields) => {
                for (key, field) in fields {
                    let (secrecy, form) = context.secrecy.value(key.as_bytes());
                    let context = ValueContext { secrecy, ..context.under(key) };
                    match field.as_text() {
                        Some(payload) if form == Form::Payload => {
                            self.add_payload(payload, ValueContext { is_request_data: true, ..context });
                        }
                        Some(command) if key == "command" => self.add_text(secret_part_of_command(command), context),
                        _ => self.add_row(field, context),
                    }
                }
            }
            Row::Number(number) if context.secrecy.hides_number().is_some() => {
                self.add_value(&number.to_string(), context);
            }
            Row::Null | Row::Bool(_) | Row::Number(_) => {}
        }
    }

    fn add_text(&mut self, text: &str, context: ValueContext<'_>) {
        if context.secrecy.hides_text().is_some() {
            for line in text.lines() {
                self.add_value(line.trim(), context);
            }
            let is_shell_script = text.starts_with("#!") && text.lines().next().is_some_and(|line| line.contains("sh"));
            let is_shell_command = matches!(context.key, "-c" | "-ec" | "-xc" | "-lc" | "-exc" | "-euc" | "-euxc");
            if is_shell_script || is_shell_command {
                self.add_script(text, context);
            }
        }
        if text.len() >= SHORTEST_COPY {
            self.add_parts(text, context);
        }
    }

    /// Adds one line or one word from a secret field.
    fn add_value(&mut self, value: &str, context: ValueContext<'_>) {
        // In `--flag=argument`, the flag can make the argument readable, or a part of it.
        if let Some((flag, argument)) = value.split_once('=')
            && is_flag(flag)
        {
            let secret = context.under(flag).secret_part(argument);
            if secret != argument {
                self.known.add_start_of(context.marker(), argument, secret);
                return;
            }
        }
        let secret = context.secret_part(value);
        // A flag such as `-p` can take a password or a port.
        let is_password = KeyMeaning::of(context.key) > KeyMeaning::Ambiguous
            || (may_take_password(context.key) && secret.parse::<u16>().is_err());
        if is_password && !is_among(secret, "true false none null") {
            self.known.add_even_if_short(context.marker(), secret);
            self.known.add(context.marker(), &STANDARD_NO_PAD.encode(secret));
        } else {
            self.known.add_start_of(context.marker(), value, secret);
        }
        // The value can be a login of the form `user:password`.
        if (is_password || is_among(context.key, "-u --user"))
            && let Some((_, password)) = secret.split_once(':')
        {
            self.known.add(context.marker(), password);
        }
    }

    /// Adds the credentials and the assigned values in a text, because a task can print those alone.
    fn add_parts(&mut self, text: &str, context: ValueContext<'_>) {
        let random_path_segments = if text.starts_with('/') { random_words(text) } else { Vec::new() };
        // In a script, a credential is often a variable such as `${TOKEN}`. Its name is no secret, and an error may
        // show it.
        let credentials = credentials_in(text).into_iter().filter(|value| !value.starts_with("${"));
        for credential in credentials.chain(random_values(text)).chain(random_path_segments) {
            self.known.add(CREDENTIAL, credential);
            if let Some((_, password)) = credential.split_once(':') {
                self.known.add(CREDENTIAL, password);
            }
            if let Some(first_word) = credential.split([' ', ',', ';', '&']).next() {
                self.known.add(CREDENTIAL, first_word);
            }
        }
        // Add the value of each `key=value`, also in the query of a URL.
        for word in text.split(|c: char| c.is_whitespace() || QUOTES.contains(&c)) {
            let is_query = word.contains('?');
            for (key, value) in word.split(|c| is_query && "?&#".contains(c)).filter_map(|part| part.split_once('=')) {
                let secret = context.under(key).secret_part(value);
                self.known.add_start_of(CREDENTIAL, value, secret);
                self.known.add(CREDENTIAL, secret.split_once(':').map_or("", |(_, password)| password));
            }
        }
    }

    /// Adds the literal arguments of the commands in a shell script, except for file names and the messages that it
    /// prints.
    fn add_script(&mut self, script: &str, context: ValueContext<'_>) {
        // The list also has keywords of Python and SQL, because their interpreters take code after `-c` too.
        const SKIPPED_PROGRAMS: &str = "echo printf export unset cd cp mkdir import from raise except class return \
                                       select insert update delete";
        let before_here_document = script.split("<<").next().unwrap_or_default();
        for command in before_here_document.replace("\\\n", " ").split(['\n', ';', '|', '&']) {
            let words = shlex::split(command).unwrap_or_default();
            let precedes_program =
                |word: &&String| word.contains('=') || is_among(word, "do else exec if then until while {");
            let mut words = words.iter().skip_while(precedes_program);
            let Some(mut previous) = words.next().filter(|program| !is_among(program, SKIPPED_PROGRAMS)) else {
                continue;
            };
            for word in words {
                let is_file = word.rsplit_once('.').is_some_and(|(_, extension)| (1..=4).contains(&extension.len()));
                if !is_file && !word.starts_with(['-', '$']) && !word.contains([' ', '/', '=', '(']) {
                    self.add_value(word, context.under(if is_flag(previous) { previous } else { "" }));
                }
                previous = word;
            }
        }
    }

    /// Adds the payload of a dispatched job. Nomad's API gives the payload compressed in some answers, and as it was
    /// sent in others, so each form is added.
    fn add_payload(&mut self, encoded: &str, context: ValueContext<'_>) {
        let forms = std::iter::successors(STANDARD.decode(encoded).ok(), |packed| decompress(packed));
        for bytes in forms.take(3) {
            self.known.add(context.marker(), &STANDARD.encode(&bytes));
            let text = String::from_utf8_lossy(&bytes);
            for line in text.lines() {
                self.known.add_even_if_short(context.marker(), line.trim());
            }
            match serde_json::from_str::<serde_json::Value>(&text) {
                Ok(document) => self.add_payload_fields(&Row::from(document), context),
                Err(_) => self.add_payload_words(&text, context),
            }
            self.add_parts(&text, context);
        }
    }

    /// Adds each value in a JSON payload, because a task can print single values, or all of them in another format.
    fn add_payload_fields(&mut self, row: &Row, context: ValueContext<'_>) {
        match row {
            Row::Text(text) => {
                for line in text.lines().map(str::trim).filter(|line| !context.secret_part(line).is_empty()) {
                    self.known.add_even_if_short(context.marker(), line);
                    self.known.add(context.marker(), context.secret_part(line));
                }
            }
            Row::Number(number) => self.known.add_even_if_short(context.marker(), &number.to_string()),
            Row::List(items) => {
                for item in items {
                    self.add_payload_fields(item, context);
                }
            }
            Row::Object(fields) => {
                for (key, field) in fields {
                    self.add_payload_fields(field, context.under(key));
                }
            }
            Row::Null | Row::Bool(_) => {}
        }
    }

    /// Adds each word and each quoted value in a payload that is not JSON.
    fn add_payload_words(&mut self, text: &str, context: ValueContext<'_>) {
        for word in text.split(|c: char| c.is_whitespace() || ",;:=&|<>\"'".contains(c)) {
            self.known.add_start_of(context.marker(), word, context.secret_part(word));
        }
        for keyed in keyed_texts(text).filter(|keyed| keyed.separator != KeySeparator::Space) {
            self.known.add(context.marker(), quotation(keyed.rest).map_or("", |quoted| quoted.inside));
        }
    }
}

fn decompress(packed: &[u8]) -> Option<Vec<u8>> {
    if snap::raw::decompress_len(packed).ok()? > MAX_PAYLOAD_BYTES {
        return None;
    }
    snap::raw::Decoder::new().decompress_vec(packed).ok()
}

fn is_flag(word: &str) -> bool {
    word.starts_with('-') && word.chars().all(is_in_key)
}
