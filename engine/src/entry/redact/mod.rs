//! This module replaces secrets with markers before anything is printed.
//!
//! A marker has the form `[Name#N]`. `Name` is the field in which the secret first appeared in this output. `N` numbers
//! all secrets in order of first appearance. Equal secrets get the same marker everywhere, so a reader can still match
//! a token to the requests made with it. The same input always gives the same output.
//!
//! `Redactor` assigns the markers. `secrecy` decides from a value's place in a message or row whether it is secret. It
//! uses the known fields in `fields`, and `name_hints` for unknown ones. `credentials`, `urls`, `acl_rules` and
//! `task_errors` find secrets inside longer texts. `copies` finds copies of a secret in other fields of its record, and
//! `variables` finds the credentials that were passed to a job as variables, which `variable_files` reads from HCL.
//! A "record" is one entry, or one row of the state.
//!
//! `name_hints` and `urls` are in the crate `raftscope-client`, because nomad-restart needs them too.

mod acl_rules;
mod copies;
mod credentials;
mod fields;
mod secrecy;
mod task_errors;
#[cfg(test)]
mod url_tests;
mod variable_files;
mod variables;

use std::borrow::Cow;
use std::collections::HashMap;
use std::fmt;
use std::ops::Range;

use foldhash::fast::FixedState;
use raftscope_client::hiding::forms::is_token;
use raftscope_client::hiding::{SecretSpan, name_hints, urls};
use sha2::{Digest, Sha256};

use super::json_text;
use secrecy::{SearchMode, TextClass};

#[doc(hidden)]
pub use copies::{RecordSecrets, SecretCollector};
pub(crate) use raftscope_client::hiding::SHORTEST_COPY;
pub use secrecy::{Form, Owner, Secrecy};
#[doc(hidden)]
pub use task_errors::secret_part_of_command;
#[doc(hidden)]
pub use variables::CredentialVariables;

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

/// Returns true if the text contains a marker. That happens when raftscope reads its own output, and means that the
/// value is unknown.
#[doc(hidden)]
pub fn holds_marker(text: &str) -> bool {
    text.split('[').skip(1).any(|after_bracket| {
        let Some((inside, _)) = after_bracket.split_once(']') else { return false };
        let Some((name, number)) = inside.split_once('#') else { return false };
        let is_name = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        is_name && number.parse::<u32>().is_ok()
    })
}

/// Hides the secrets of one output, and numbers them.
#[derive(Debug)]
pub struct Redactor {
    shows_secrets: bool,
    /// The marker of each secret that was hidden so far, by its [`fingerprint`].
    markers: HashMap<Box<[u8]>, Marker, FixedState>,
    /// Finds the hidden secrets that are searched for in later texts. The key is a secret's first eight bytes. In the
    /// value, bit N is set if a secret of N bytes begins with those.
    lengths_by_head: HashMap<u64, u128, FixedState>,
    /// The secrets of the records that are being printed, with the outermost record first.
    records: Vec<RecordSecrets>,
    variables: CredentialVariables,
}

/// Secrets of up to this many bytes are remembered as they are, and longer ones by their hash.
const MAX_UNHASHED: usize = 64;

impl Redactor {
    pub fn hiding() -> Self {
        Redactor {
            shows_secrets: false,
            markers: HashMap::default(),
            lengths_by_head: HashMap::default(),
            records: Vec::new(),
            variables: CredentialVariables::default(),
        }
    }

    /// Returns a redactor that hides nothing, for `--unsafe-show-secrets`.
    pub fn showing() -> Self {
        Redactor { shows_secrets: true, ..Self::hiding() }
    }

    pub(crate) fn is_hiding(&self) -> bool {
        !self.shows_secrets
    }

    /// Calls `learn` with the variables whose values are hidden in all searched text. A redactor that shows secrets
    /// skips the call. Call this before printing jobs or allocations.
    #[doc(hidden)]
    pub fn learn_variables(&mut self, learn: impl FnOnce(&mut CredentialVariables)) {
        if !self.shows_secrets {
            learn(&mut self.variables);
        }
    }

    /// Replaces only the values of variables, in a text whose other secrets are already hidden.
    #[doc(hidden)]
    pub fn without_variables(&mut self, text: &str) -> String {
        let spans = self.variables.spans(text.as_bytes()).collect();
        self.with_markers(text, spans)
    }

    /// Hides copies of these secrets in all searched text, until [`Redactor::leave_record`]. Records can be nested.
    #[doc(hidden)]
    pub fn enter_record(&mut self, secrets: RecordSecrets) {
        self.records.push(secrets);
    }

    #[doc(hidden)]
    pub fn leave_record(&mut self) {
        self.records.pop();
    }

    /// Returns the marker for a secret that is about to be printed. `name` is used only if the secret has no marker
    /// yet.
    pub fn marker(&mut self, name: &'static str, secret: &[u8]) -> Marker {
        let key = &*fingerprint(secret);
        if let Some(&marker) = self.markers.get(key) {
            return marker;
        }
        let number = u32::try_from(self.markers.len() + 1).unwrap_or(u32::MAX);
        let marker = Marker { name, number };
        self.markers.insert(key.into(), marker);
        if let Some(head) = secret.first_chunk()
            && secret.len() <= MAX_UNHASHED
        {
            *self.lengths_by_head.entry(u64::from_ne_bytes(*head)).or_default() |= 1 << secret.len();
        }
        marker
    }

    /// Returns the marker for a text that is secret as a whole, or else `None`. Empty text is never hidden.
    #[inline]
    pub fn hide(&mut self, secrecy: Secrecy, text: &[u8]) -> Option<Marker> {
        if self.shows_secrets || text.is_empty() {
            return None;
        }
        secrecy.hides_text().map(|name| self.marker(name, text))
    }

    /// Returns the marker for a secret number, or else `None`. The number 0 is never hidden.
    #[inline]
    pub fn hide_number(&mut self, secrecy: Secrecy, number: impl fmt::Display) -> Option<Marker> {
        if self.shows_secrets {
            return None;
        }
        let name = secrecy.hides_number()?;
        let text = number.to_string();
        if text == "0" { None } else { Some(self.marker(name, text.as_bytes())) }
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

    /// Appends a text that is not secret as a whole as a JSON string, with markers for the credentials in it.
    #[inline]
    pub fn write(&mut self, secrecy: Secrecy, raw: &[u8], out: &mut Vec<u8>) {
        let search = match secrecy.class() {
            TextClass::Public => return json_text::string_or_base64(out, raw),
            TextClass::Searched(search) => search,
            TextClass::Secret(_) => SearchMode::Prose,
        };
        json_text::string_or_base64(out, &self.hide_parts(search, raw));
    }

    /// Returns a message or any other free text with markers for its credentials and for copies of known secrets.
    #[doc(hidden)]
    pub fn without_credentials<'t>(&mut self, text: &'t str) -> Cow<'t, str> {
        match self.hide_parts(SearchMode::Prose, text.as_bytes()) {
            Cow::Borrowed(_) => Cow::Borrowed(text),
            Cow::Owned(bytes) => Cow::Owned(String::from_utf8_lossy(&bytes).into_owned()),
        }
    }

    /// Replaces the credentials and the copies of known secrets in a text with markers. Bytes that are not UTF-8 are
    /// replaced as a whole if they contain any.
    fn hide_parts<'t>(&mut self, search: SearchMode, raw: &'t [u8]) -> Cow<'t, [u8]> {
        if self.shows_secrets || is_short_word(raw) {
            return Cow::Borrowed(raw);
        }
        let mut spans = credentials::find(search, raw);
        let credential_count = spans.len();
        if search != SearchMode::Reference {
            for record in &self.records {
                record.find_copies(raw, &mut spans);
            }
        }
        self.find_earlier_secrets(search, raw, &mut spans);
        if spans.len() > credential_count
            && let Ok(text) = std::str::from_utf8(raw)
        {
            // A job can use one commit hash both in its image and in a secret, such as a URL or its environment.
            let copies = spans.split_off(credential_count);
            spans.extend(copies.into_iter().filter(|copy| !is_in_image_tag(text, &copy.range)));
        }
        if search != SearchMode::Reference {
            spans.extend(self.variables.spans(raw));
        }
        let Some(first) = spans.first() else { return Cow::Borrowed(raw) };
        let hidden = match std::str::from_utf8(raw) {
            Ok(text) => self.with_markers(text, spans),
            Err(_) => self.marker(first.name, raw).to_string(),
        };
        Cow::Owned(hidden.into_bytes())
    }

    /// Finds copies of the secrets that this output has already hidden. This search is more cautious than that within a
    /// record, because the secret of one job can be an ordinary word in the next.
    fn find_earlier_secrets(&self, search: SearchMode, raw: &[u8], spans: &mut Vec<SecretSpan>) {
        let name = search.marker_name();
        match search {
            SearchMode::AclRules => {
                let rules = std::str::from_utf8(raw).unwrap_or_default();
                for part in acl_rules::suspect_parts(rules) {
                    let offset = part.as_ptr() as usize - raw.as_ptr() as usize;
                    self.find_at_word_starts(part.as_bytes(), offset, name, spans);
                }
            }
            SearchMode::Address(_) => self.find_at_word_starts(raw, 0, name, spans),
            _ if json_text::is_word(raw) && !is_token(raw) => {}
            _ => self.find_at_word_starts(raw, 0, name, spans),
        }
    }

    /// Finds the hidden secrets in `part` that do not follow a letter or a digit. `offset` is where `part` begins in
    /// its text.
    fn find_at_word_starts(&self, part: &[u8], offset: usize, name: &'static str, spans: &mut Vec<SecretSpan>) {
        let mut previous = b' ';
        let mut end_of_last_secret = 0;
        for (at, &byte) in part.iter().enumerate() {
            let is_word_start = !previous.is_ascii_alphanumeric();
            previous = byte;
            if is_word_start
                && at >= end_of_last_secret
                && let Some(length) = self.length_of_secret_at(part.get(at..).unwrap_or_default())
            {
                end_of_last_secret = at + length;
                spans.push(SecretSpan { range: offset + at..offset + end_of_last_secret, name });
            }
        }
    }

    /// Replaces the spans of a text with markers. Spans that overlap share one marker.
    #[doc(hidden)]
    pub fn with_markers(&mut self, text: &str, mut spans: Vec<SecretSpan>) -> String {
        spans.sort_by_key(|span| (span.range.start, std::cmp::Reverse(span.range.end)));
        let mut out = String::new();
        let mut copied_until = 0;
        let mut spans = spans.into_iter().peekable();
        while let Some(SecretSpan { range: Range { mut start, mut end }, name }) = spans.next() {
            // A secret that is not valid UTF-8 can begin or end inside a character.
            while !text.is_char_boundary(start) {
                start -= 1;
            }
            loop {
                end = (end..text.len()).find(|at| text.is_char_boundary(*at)).unwrap_or(text.len());
                let Some(next) = spans.next_if(|next| next.range.start < end) else { break };
                end = end.max(next.range.end);
            }
            out.push_str(text.get(copied_until..start).unwrap_or_default());
            out.push_str(&self.marker(name, text.get(start..end).unwrap_or_default().as_bytes()).to_string());
            copied_until = end;
        }
        out + text.get(copied_until..).unwrap_or_default()
    }

    /// Returns the length of the longest hidden secret with which `text` begins.
    fn length_of_secret_at(&self, text: &[u8]) -> Option<usize> {
        let lengths = self.lengths_by_head.get(&u64::from_ne_bytes(*text.first_chunk()?))?;
        (SHORTEST_COPY..=MAX_UNHASHED).rev().find(|&length| {
            let is_possible = (lengths >> length) & 1 == 1;
            is_possible && text.get(..length).is_some_and(|candidate| self.markers.contains_key(candidate))
        })
    }
}

fn is_in_image_tag(text: &str, range: &Range<usize>) -> bool {
    match (text.get(..range.start), text.get(range.clone()), text.get(range.end..)) {
        (Some(before), Some(word), Some(after)) => urls::is_hash_in_image_tag(before, word, after),
        _ => false,
    }
}

/// Returns the bytes by which a secret is remembered. They get the same marker as the secret itself.
pub(crate) fn fingerprint(secret: &[u8]) -> Cow<'_, [u8]> {
    if secret.len() <= MAX_UNHASHED { secret.into() } else { Sha256::digest(secret).to_vec().into() }
}

/// Returns false if [`Redactor::write_text`] prints the text as it is, whatever secrets came before it.
pub(crate) fn may_hide(secrecy: Secrecy, text: &[u8]) -> bool {
    match secrecy.class() {
        TextClass::Public => false,
        TextClass::Secret(_) => !text.is_empty(),
        TextClass::Searched(_) => !is_short_word(text),
    }
}

/// Returns true if a text is too short for a token or a copy, and lacks the characters that any other credential has.
fn is_short_word(text: &[u8]) -> bool {
    text.len() < SHORTEST_COPY && json_text::is_word(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_numbered_in_order_and_equal_ones_stay_equal() {
        let mut redactor = Redactor::hiding();
        let token = Secrecy::Secret("AuthToken");
        assert_eq!(redactor.hide(token, b"one").unwrap().to_string(), "[AuthToken#1]");
        assert_eq!(redactor.hide(Secrecy::Secret("Env"), b"two").unwrap().to_string(), "[Env#2]");
        assert_eq!(redactor.hide(Secrecy::Secret("SecretID"), b"one").unwrap().to_string(), "[AuthToken#1]");
        let long = [b'x'; 500];
        assert_eq!(redactor.hide(token, &long).unwrap().to_string(), "[AuthToken#3]");
        assert_eq!(redactor.hide(token, &long).unwrap().to_string(), "[AuthToken#3]");
        assert_eq!(redactor.hide(token, b""), None);
        assert_eq!(redactor.hide(Secrecy::ROW, b"one"), None);
        assert_eq!(Redactor::showing().hide(token, b"one"), None);
    }

    #[test]
    fn markers_are_recognised_in_any_text() {
        assert!(["[Meta#1]", "https://[Credential#12]@host", "[a] [api_key#3]"].into_iter().all(holds_marker));
        assert!(!["", "r1", "web.api[0]", "[#1]", "[Meta#]", "[a b#1]", "Meta#1"].into_iter().any(holds_marker));
    }

    #[test]
    fn numbers_are_hidden_only_where_they_are_the_secret() {
        let mut redactor = Redactor::hiding();
        assert_eq!(redactor.hide_number(Secrecy::Secret("auth"), 1234).unwrap().to_string(), "[auth#1]");
        assert_eq!(redactor.hide_number(Secrecy::Secret("auth"), 0), None);
        assert_eq!(redactor.hide_number(Secrecy::Closed(Owner::Driver, "Config"), 1234), None);
    }

    #[test]
    fn credentials_in_a_text_are_hidden_and_the_rest_stays() {
        let mut redactor = Redactor::hiding();
        redactor.hide(Secrecy::Secret("Env"), b"correct horse/1").unwrap();
        for (is_address, text, want) in [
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
            (false, "denied: hvs.CAESIJ3kq8x-Zz01. Try again", "denied: hvs.[Credential#7]. Try again"),
        ] {
            let shown = redactor
                .hide_parts(if is_address { SearchMode::Address("X") } else { SearchMode::Prose }, text.as_bytes());
            assert_eq!(String::from_utf8_lossy(&shown), if want.is_empty() { text } else { want });
        }
        let mut as_setting = |text: &str| {
            let mut out = Vec::new();
            redactor.write(Secrecy::SETTING, text.as_bytes(), &mut out);
            String::from_utf8(out).unwrap()
        };
        assert_eq!(as_setting("build 17.0.15+6-Debian-1deb12u1"), "\"build 17.0.15+6-Debian-1deb12u1\"");
        assert_eq!(as_setting("MyInvoiceMailer2"), "\"MyInvoiceMailer2\"");
        assert_eq!(as_setting("CAESIJ3kq8x-Zz01"), "\"[Credential#7]\"");
    }

    #[test]
    fn credentials_are_found_by_their_label_and_form() {
        for (text, want) in [
            (r#"login with password = "a \" b" failed"#, r#"login with password = "[Credential#1]" failed"#),
            (r#"{"user":"me","api_key":"k"}"#, r#"{"user":"me","api_key":"[Credential#1]"}"#),
            ("old password: hunter2hunter2, rotated", "old password: [Credential#1], rotated"),
            ("sent Bearer opensesame twice", "sent Bearer [Credential#1] twice"),
            ("ghp_Abcdefghij0123456789", "[Credential#1]"),
            (
                "-----BEGIN EC PRIVATE KEY-----\nab\ncd\n-----END",
                "-----BEGIN EC PRIVATE KEY-----\n[Credential#1]\n-----END",
            ),
        ] {
            assert_eq!(Redactor::hiding().without_credentials(text), want);
            assert_eq!(Redactor::showing().without_credentials(text), text);
        }
    }

    #[test]
    fn a_number_is_hidden_only_after_the_name_of_a_credential() {
        let shown = |search, text: &str| Redactor::hiding().hide_parts(search, text.as_bytes()).into_owned();
        for search in [SearchMode::Address("Credential"), SearchMode::Prose, SearchMode::Setting] {
            for key in [
                "widget.password=",
                "db.password.prod=",
                "token.0=",
                "dbpass=",
                "passcode=",
                "pw=",
                "DB_PASS=",
                "--secret-id=",
                "https://a.test/?n=1&token=",
                "pin = ",
            ] {
                let text = String::from_utf8(shown(search, &format!("{key}4815"))).unwrap();
                assert!(text.ends_with("[Credential#1]"), "{text}");
            }
            for text in ["routers.auth.priority=10", "auth_port=9091", "token_ttl=3600", "invalid token: 403"] {
                assert_eq!(shown(search, text), text.as_bytes(), "{text}");
            }
        }
        assert_eq!(shown(SearchMode::Prose, "password: 48151623"), b"password: [Credential#1]");
    }

    #[test]
    fn commands_and_templates_that_errors_quote_are_hidden() {
        for (text, want) in [
            (r#"binary "/opt/a/run" could not be found"#, r#"binary "[Command#1]/run" could not be found"#),
            (r#"binary "/opt/opensesame" could not be found"#, r#"binary "[Command#1]" could not be found"#),
            (r#"exec: "login -p a/b": executable file not found"#, r#"exec: "[Command#1]": executable file not found"#),
            (
                r#"start command path="/a/run" --- args=["/a/run" "pw"]: no"#,
                r#"start command path="[Command#1]/run" --- args=[[Args#2]]: no"#,
            ),
            (
                r#"Template failed: kv.block(a): Get "https://me:pw@consul/v1/kv/a?token=t0p&wait=5s": EOF"#,
                r#"Template failed: kv.block(a): Get "https://[Credential#1]@consul/v1/kv/a?token=[Credential#2]&wait=5s": EOF"#,
            ),
            (
                r#"Template failed: parsing "https://hooks.test/private": invalid syntax"#,
                r#"Template failed: parsing "[EmbeddedTmpl#1]": invalid syntax"#,
            ),
            ("denied: CNI-a1b2c3d4e5f6a7b8c9d0e1f2a3b4", "denied: [Credential#1]"),
            ("fork/exec /opt/a/run: permission denied", "fork/exec [Command#1]/run: permission denied"),
            (
                "Template failed to run script /opt/a/run with arguments [-p pw] on change",
                "Template failed to run script [Command#1]/run with arguments [[Args#2]] on change",
            ),
            (
                r#"Template failed: executing "" at <index . `pw`>: parsing "a\"b": invalid syntax"#,
                r#"Template failed: executing "" at <index . `[EmbeddedTmpl#1]`>: parsing "[EmbeddedTmpl#2]": invalid syntax"#,
            ),
        ] {
            assert_eq!(Redactor::hiding().without_credentials(text), want);
        }
    }

    #[test]
    fn ordinary_messages_stay_as_they_are() {
        for text in [
            "Vault: failed to derive vault token: failed to login with JWT: Code: 503. Errors: * Vault is sealed",
            r#"Template failed: (dynamic): parse: template: :1: function "nosuchfunc" not defined"#,
            "Missing: nomad.var.block(nomad/jobs/chat@default.global), vault.read(secret/data/db1)",
            r#"Exit Code: 137, Exit Message: "OOM Killed""#,
            r#"healthcheck: check "service: \"search\" check" unhealthy"#,
            "Failed to pull `registry.test/checkout:2.0`: manifest unknown",
            "Preempted by alloc ID b9a5128e-0b1c-2d3e-aaaa-0123456789ab",
            r#"binary "redis" could not be found"#,
            "Bearer token for the night shift",
            r#"Template failed: kv.block(geo/db): Get "http://127.0.0.1:8500/v1/kv/geo/db?stale=&wait=60000ms": EOF"#,
            "running [/usr/sbin/iptables -t nat -N CNI-5f0b7c1d2e3a4b5c6d7e8f90 --wait]: exit status 4",
            "iptables: chain CNI-DN-5f0b7c1d2e3a4b5c6d7e8 already exists",
        ] {
            assert_eq!(Redactor::hiding().without_credentials(text), text);
        }
    }

    proptest::proptest! {
        #[test]
        fn a_secret_of_any_bytes_leaves_valid_text(text in "[é€a =:\"@]{8,40}", from in 0usize..8, length in 8usize..20) {
            let mut secrets = SecretCollector::default();
            let mut redactor = Redactor::hiding();
            let secret: Vec<u8> = text.bytes().skip(from).take(length).collect();
            secrets.add(Secrecy::Secret("X"), &secret);
            redactor.enter_record(secrets.finish());
            let shown = redactor.hide_parts(SearchMode::Prose, text.as_bytes());
            assert!(std::str::from_utf8(&shown).is_ok());
            assert!(secret.len() < SHORTEST_COPY || !shown.windows(secret.len()).any(|part| part == secret));
        }
    }
}
