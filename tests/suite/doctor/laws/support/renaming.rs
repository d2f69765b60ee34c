//! Renames jobs, keys, images and meta values throughout a log.
//!
//! A name is replaced wherever it is a whole word, so errors, paths and constraints follow it. A name that Nomad or a
//! driver also uses as a word of its own, such as a job called `batch`, is left alone.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use regex_lite::Regex;

use super::packed::Packed;
use crate::follow::recordings::Playback;
use crate::support::synth::dice::Dice;
use crate::support::synth::msgpack::Encode;

/// These fields hold keywords, or maps whose keys are keywords.
const KEYWORD_FIELDS: &[&str] = &[
    "Attributes",
    "ChangeMode",
    "ClientStatus",
    "Config",
    "DesiredStatus",
    "Details",
    "DimensionExhausted",
    "Driver",
    "Drivers",
    "HealthCheck",
    "Hook",
    "Mode",
    "Operand",
    "Provider",
    "State",
    "Status",
    "TriggeredBy",
    "Type",
];
/// These fields hold sentences, in which a word beside a space may not be a name.
const SENTENCE_FIELDS: &[&str] =
    &["ClientDescription", "DesiredDescription", "DisplayMessage", "HealthDescription", "Message", "StatusDescription"];
/// These words have a meaning in paths, templates, constraints or the answer.
const RESERVED: &[&str] = &[
    "all",
    "attr",
    "block",
    "consul",
    "data",
    "default",
    "false",
    "global",
    "health",
    "host",
    "jobs",
    "key",
    "kv",
    "latest",
    "list",
    "meta",
    "missing",
    "node",
    "nomad",
    "read",
    "scheduler",
    "secret",
    "servers",
    "true",
    "var",
    "vault",
    "volume",
];

static TEMPLATE_KEY: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r#"\b(?:key|keyOrDefault|secret|nomadVar|nomadService|service) +"([^"]+)""#).unwrap());

fn is_separator(letter: char) -> bool {
    !letter.is_alphanumeric() && letter != '-' && letter != '_'
}

#[derive(Default)]
pub struct Vocabulary {
    names: BTreeSet<String>,
    keywords: BTreeSet<String>,
    /// An entry deletes evaluations by a filter, which can match any part of a name.
    has_filter: bool,
}

impl Vocabulary {
    pub fn of(log: &Playback) -> Self {
        let mut vocabulary = Vocabulary::default();
        vocabulary.keywords.extend(RESERVED.iter().copied().map(str::to_owned));
        let records = log.snapshots.values().flat_map(|snapshot| Packed::records(&snapshot.state));
        for mut value in log.entries.values().filter_map(Packed::body).chain(records) {
            value.walk("", &mut |field, value| vocabulary.read(field, value));
        }
        vocabulary
    }

    /// Names must stay distinct, so at most one becomes the word itself, and the others get the word as a suffix.
    /// Returns `None` if no name can be replaced.
    pub fn renaming(&self, word: &str, dice: &mut Dice) -> Option<Renaming> {
        let names: Vec<_> = self.names.difference(&self.keywords).cloned().collect();
        if names.is_empty() || self.has_filter {
            return None;
        }
        let mut new_names: BTreeMap<_, _> = names.iter().map(|name| (name.clone(), format!("{name}-{word}"))).collect();
        let chosen = dice.pick(&names);
        if !self.names.contains(word) {
            new_names.insert(chosen.clone(), word.to_owned());
        }
        Some(Renaming(new_names))
    }

    fn read(&mut self, field: &str, value: &Packed<'_>) {
        match field {
            "Filter" => self.has_filter |= !value.text().is_empty(),
            "JobID" => self.add_names(value.text().split('/').next().unwrap()),
            "image" => self.add_names(value.text().rsplit('/').next().unwrap()),
            "Meta" => {
                for (_, value) in value.pairs() {
                    self.add_name(value.text());
                }
            }
            "Constraints" if value.get("LTarget").text().starts_with("${meta.") => {
                self.add_name(value.get("RTarget").text());
            }
            "EmbeddedTmpl" => {
                for found in TEMPLATE_KEY.captures_iter(value.text()) {
                    self.add_names(&found[1]);
                }
            }
            _ if !value.text().contains(|letter: char| letter.is_lowercase()) => {}
            _ if KEYWORD_FIELDS.contains(&field) => {
                self.keywords.extend(value.text().split(is_separator).map(str::to_owned));
            }
            _ if SENTENCE_FIELDS.contains(&field) => {
                let words = value.text().split(' ').map(|word| word.trim_end_matches([':', ',', '.']));
                self.keywords.extend(words.filter(|word| word.chars().all(char::is_alphabetic)).map(str::to_owned));
            }
            _ => {}
        }
    }

    fn add_names(&mut self, path: &str) {
        for word in path.split(is_separator) {
            self.add_name(word);
        }
    }

    /// The fields of Nomad's structs begin with a capital, and a shorter word occurs in binary data by chance.
    fn add_name(&mut self, word: &str) {
        let is_word = word.starts_with(char::is_lowercase) && !word.contains(is_separator);
        if is_word && word.len() > 2 {
            self.names.insert(word.to_owned());
        }
    }
}

/// The new name for each old one.
#[derive(Default)]
pub struct Renaming(BTreeMap<String, String>);

impl Renaming {
    pub fn text(&self, text: &str) -> String {
        let mut renamed = String::with_capacity(text.len());
        for piece in text.split_inclusive(is_separator) {
            let word = piece.trim_end_matches(is_separator);
            renamed += self.0.get(word).map_or(word, String::as_str);
            renamed += &piece[word.len()..];
        }
        renamed
    }

    pub fn log(&self, log: &Playback) -> Playback {
        edited(log, &mut |_, value| {
            let mut words = value.text().split(is_separator);
            if words.any(|word| word.starts_with(char::is_lowercase) && self.0.contains_key(word)) {
                *value = Packed::of(self.text(value.text()));
            }
        })
    }
}

/// Returns a copy of the log in which `edit` has seen every value, with the name of its field.
pub fn edited(log: &Playback, edit: &mut impl FnMut(&str, &mut Packed<'_>)) -> Playback {
    let mut copy = log.clone();
    for entry in copy.entries.values_mut() {
        if let Some(mut body) = Packed::body(entry) {
            body.walk("", &mut |field, value| edit(field, value));
            *entry = body.to_entry(entry);
        }
    }
    for snapshot in copy.snapshots.values_mut() {
        for mut record in Packed::records(&std::mem::take(&mut snapshot.state)) {
            record.walk("", &mut |field, value| edit(field, value));
            record.encode(&mut snapshot.state);
        }
    }
    copy
}
