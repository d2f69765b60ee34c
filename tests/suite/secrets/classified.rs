//! Every field with text, a list or a map has a class: in all recordings, and in the structs that `state` prints.
//!
//! `RAFTSCOPE_RECORDINGS=FOLDER` checks the logs and snapshots of another folder in place of `fixtures/`.

use std::collections::{BTreeMap, HashMap};
use std::fs;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use raftscope::entry::json::BodyTokens;
use raftscope::entry::message_type::known_type;
use raftscope::entry::redact::Secrecy;
use raftscope::entry::split;
use raftscope::evidence::LogType;
use raftscope::evidence::msgpack::Token;
use raftscope::fsm::table::TableName;
use raftscope::replay;
use raftscope::types::Index;
use rayon::prelude::*;

use crate::support::cases;

/// For each field without a class, one place where it was found.
#[derive(Default)]
struct Unclassified(BTreeMap<String, String>);

impl Unclassified {
    /// Checks one message or snapshot record. Nothing of an undecodable one is printed.
    fn check(&mut self, msgpack: &[u8], secrecy: Secrecy, origin: &dyn Fn() -> String) {
        if let Ok(tokens) = BodyTokens::read(msgpack) {
            self.check_value(&tokens, 0, secrecy, origin);
        }
    }

    fn check_value(&mut self, tokens: &BodyTokens<'_>, at: usize, secrecy: Secrecy, path: &dyn Fn() -> String) {
        for item in tokens.items(at) {
            self.check_value(tokens, item, secrecy.item(), path);
        }
        for (key, value) in tokens.pairs(at) {
            if !matches!(tokens.token(value), Token::Raw(_) | Token::Ext(_) | Token::Array(_) | Token::Map(_)) {
                continue;
            }
            let key = tokens.key(key);
            let path = || format!("{}.{}", path(), String::from_utf8_lossy(&key));
            if secrecy.classifies(&key) {
                self.check_value(tokens, value, secrecy.value(&key).0, &path);
            } else {
                self.0.entry(String::from_utf8_lossy(&key).into_owned()).or_insert_with(path);
            }
        }
    }

    #[track_caller]
    fn assert_none(&self) {
        let lines: Vec<_> = self.0.iter().map(|(field, place)| format!("{field:30} {place}")).collect();
        assert!(lines.is_empty(), "add these fields to engine/src/entry/redact/fields.rs:\n{}", lines.join("\n"));
    }
}

/// The secrecy of the rows that a type of snapshot record becomes (docs/nomad/fsm.md 5). `None` for Enterprise's.
fn record_secrecy(kind: u8) -> Option<Secrecy> {
    let table = match kind {
        2 => TableName::Indexes,
        8 | 15 => TableName::VaultAccessors,
        12 => TableName::AclTokens,
        22 => TableName::Variables,
        24 | 30 => TableName::RootKeys,
        26 => TableName::AclAuthMethods,
        29 => TableName::JobSubmissions,
        ..=64 => return Some(Secrecy::ROW),
        _ => return None,
    };
    Some(table.secrecy())
}

/// Every log, snapshot and archive below a folder.
fn recordings(folder: &Path) -> Vec<PathBuf> {
    let below = |path: PathBuf| {
        let name = path.file_name().unwrap().to_str().unwrap();
        let is_json_log = name.contains("json") && (name.starts_with("log") || name.contains(".logs."));
        let is_binary = [".tar", ".zip", ".snap", "raft.db", "state.bin"].iter().any(|part| name.contains(part));
        match name {
            "not-nomad" => Vec::new(),
            "wal" => vec![path],
            _ if path.is_dir() => recordings(&path),
            _ => (is_json_log || is_binary).then_some(path).into_iter().collect::<Vec<_>>(),
        }
    };
    fs::read_dir(folder).unwrap().flat_map(|entry| below(entry.unwrap().path())).collect()
}

/// Also returns how many messages and records it has checked.
fn unclassified_in(path: &Path) -> (Unclassified, usize) {
    let mut fields = Unclassified::default();
    let mut checked = 0;
    let evidence = replay::open(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let mut check = |msgpack: &[u8], secrecy, what: &str, number: u64| {
        fields.check(msgpack, secrecy, &|| format!("{}, {what} {number}: ", path.display()));
        checked += 1;
    };
    let every_entry = Index(0)..=Index(u64::MAX);
    let read = evidence.log.entries(every_entry, &mut |record| match split(record.data) {
        _ if record.kind != LogType::Command => check(record.data, Secrecy::ROW, "entry", record.index.0),
        Some(command) if known_type(command.kind).is_some() => {
            check(command.body, Secrecy::message(command.kind), "entry", record.index.0);
        }
        _ => {}
    });
    read.unwrap();
    for snapshot in &evidence.snapshots {
        let read = snapshot.records(&mut |record| {
            if let Some(secrecy) = record_secrecy(record.kind) {
                check(record.value, secrecy, "record of type", record.kind.into());
            }
            ControlFlow::Continue(())
        });
        read.unwrap();
    }
    (fields, checked)
}

#[test]
#[ignore = "runs in CI"]
fn every_field_of_every_recording_has_a_class() {
    let random = cases::random();
    let paths = match std::env::var_os("RAFTSCOPE_RECORDINGS") {
        Some(folder) => recordings(folder.as_ref()),
        None => [recordings(&cases::fixtures()), recordings(random.path())].concat(),
    };
    let (found, checked): (Vec<_>, Vec<_>) = paths.par_iter().map(|path| unclassified_in(path)).unzip();
    assert!(checked.iter().sum::<usize>() > paths.len(), "{} recordings hold next to nothing", paths.len());
    Unclassified(found.into_iter().flat_map(|fields| fields.0).collect()).assert_none();
}

#[test]
fn a_field_without_a_class_is_listed() {
    let mut fields = Unclassified::default();
    fields.check(b"\x81\xa3Job\x83\xa2ID\xa1a\xa3New\xa0\xa6Number\x07", Secrecy::message(4), &String::new);
    assert_eq!(fields.0.into_iter().collect::<Vec<_>>(), [("New".to_owned(), ".Job.New".to_owned())]);
}

/// The fields of each struct of `shapes.txt`, with their kinds.
type Shapes<'t> = HashMap<&'t str, Vec<(&'t str, &'t str)>>;

fn check_shape(shapes: &Shapes<'_>, name: &str, secrecy: Secrecy, fields: &mut Unclassified) {
    for (key, kind) in shapes.get(name).into_iter().flatten() {
        if ["int", "float", "bool"].contains(&kind.trim_end_matches(['?', '~'])) {
            continue;
        }
        if !secrecy.classifies(key.as_bytes()) {
            fields.0.insert((*key).to_owned(), name.to_owned());
        }
        let value = secrecy.value(key.as_bytes()).0;
        let inner = match kind.as_bytes()[0] {
            b'[' => value.item(),
            b'{' => value.value(b"any").0,
            _ => value,
        };
        if kind.starts_with('{') && !value.classifies(b"any") {
            fields.0.insert((*key).to_owned(), format!("{name}, where it is a map"));
        }
        check_shape(shapes, kind.trim_matches(|c: char| !c.is_alphabetic()), inner, fields);
    }
}

#[test]
fn every_field_of_the_printed_structs_has_a_class() {
    let structs =
        include_str!("../../../engine/src/types/shapes.txt").split("\n\n").filter(|text| !text.starts_with('#'));
    let field = |text: &'static str| text.trim().split_once(char::is_whitespace).map(|(key, kind)| (key, kind.trim()));
    let shape = |(name, fields): (_, &'static str)| (name, fields.split(',').filter_map(field).collect());
    let shapes: Shapes<'_> = structs.filter_map(|text| text.split_once(':')).map(shape).collect();
    assert!(shapes["Task"].contains(&("Env", "{text}")));

    let mut fields = Unclassified::default();
    let kinds: Vec<_> =
        shapes.values().flatten().map(|(_, kind)| kind.trim_matches(|c: char| !c.is_alphabetic())).collect();
    for name in shapes.keys().filter(|name| !kinds.contains(name)) {
        let secrecy = if *name == "VariableEncrypted" { TableName::Variables.secrecy() } else { Secrecy::ROW };
        check_shape(&shapes, name, secrecy, &mut fields);
    }
    fields.assert_none();
}
