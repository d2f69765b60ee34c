//! No log that lacks entries passes for a whole one: single bits flipped in everything that gives a file its structure,
//! pages zeroed, files cut and spliced, in each kind of evidence.
//!
//! `RAFTSCOPE_SWEEP=all cargo test --release --test suite -- --include-ignored never_clean` tries every bit; without it, a sample, and with
//! `RAFTSCOPE_SEED=7` another one.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{Read, Write};
use std::ops::{ControlFlow, Range};
use std::path::{Path, PathBuf};

use raftscope::error::Error;
use raftscope::evidence::{self, Damage, Scanned};
use raftscope::replay::{self, ReplayPlan, ReplaySource, Replayed, Subscriber};
use raftscope::types::Index;
use serde_json::{Value, json};

use crate::support::archives::unpack_into;
use crate::support::commands::{check_schema, run_to};
use crate::support::dice::{Dice, seed};
use crate::support::shown::joined;
use crate::support::transcript::snapshot;

const PAGE: usize = 4096;

/// Of a segment of 64 MiB only so much is held; the rest is zeros.
const ALLOTTED: usize = 1 << 20;

/// Evidence of one or several files, and the bytes that give it its structure, by file.
struct Source {
    name: &'static str,
    files: Vec<(String, Vec<u8>)>,
    structure: Vec<(usize, Range<usize>)>,
    /// Entries of a last batch, which may look like a write that was under way.
    tail: BTreeSet<u64>,
}

/// What was read: entries by index, with a digest of each, and the damage that was told.
#[derive(Default)]
struct Reading {
    entries: BTreeMap<u64, u64>,
    damage: Vec<String>,
    notes: String,
}

fn read(source: &Source, files: &[(String, Vec<u8>)], dir: &Path) -> Reading {
    for ((name, bytes), (_, whole)) in files.iter().zip(&source.files) {
        fs::create_dir_all(dir.join(name).parent().unwrap()).unwrap();
        fs::write(dir.join(name), bytes).unwrap();
        if name.ends_with(".wal") && bytes.len() == ALLOTTED && whole.len() == ALLOTTED {
            fs::File::options().write(true).open(dir.join(name)).unwrap().set_len(64 << 20).unwrap();
        }
    }
    let path = path(source, dir);
    let mut reading = Reading::default();
    let evidence = match replay::open(&path) {
        Ok(evidence) => evidence,
        Err(error) => {
            reading.damage.push(error.to_string());
            return reading;
        }
    };
    reading.notes = evidence.window.notes.join("\n");
    // As `logs` reads: from the first entry to the last, and then what is damaged around them.
    let (first, last) = evidence.log.bounds().unwrap_or((Index(0), Index(u64::MAX)));
    let scanned = evidence.log.scan(first..=last, &mut |scanned| {
        match scanned {
            Scanned::Entry(record) => drop(reading.entries.insert(record.index.0, record.hash())),
            Scanned::Damaged(damage) => reading.damage.push(damage.detail),
        }
        ControlFlow::Continue(())
    });
    let outside = evidence::damage_outside(&*evidence.log, first).unwrap_or_default();
    reading.damage.extend(outside.into_iter().map(|damage| damage.detail));
    reading.damage.extend(scanned.err().map(|error| error.to_string()));
    reading
}

fn path(source: &Source, dir: &Path) -> PathBuf {
    if source.files.len() > 1 { dir.to_path_buf() } else { dir.join(&source.files[0].0) }
}

/// Counts the reports of damage, each of which makes an audit incomplete.
#[derive(Default)]
struct Doubts(usize);

impl Subscriber for Doubts {
    fn entry(&mut self, _: Replayed<'_>) {}

    fn damage(&mut self, _: &Damage) {
        self.0 += 1;
    }
}

/// Whether an audit of what was last read would call itself complete.
fn is_complete(source: &Source, dir: &Path) -> bool {
    let plan = ReplayPlan { rules: "2.0.5".parse().unwrap(), ..ReplayPlan::default() };
    let replay = ReplaySource::open(&path(source, dir), ()).map_err(Error::from).and_then(|s| s.replay(&plan, ()));
    let Ok(replay) = replay else { return false };
    let Some(mut replay) = replay else { return true };
    let mut doubts = Doubts::default();
    replay.run(&mut [&mut doubts]).is_ok() && replay.reached.is_sure() && doubts.0 == 0
}

/// The length up to the last byte that is not zero.
pub(super) fn used(mut bytes: &[u8]) -> usize {
    // Tests are not optimised, so it is much faster to skip a segment's zeros a page at a time.
    while bytes.ends_with(&[0; PAGE]) {
        bytes = &bytes[..bytes.len() - PAGE];
    }
    bytes.iter().rposition(|byte| *byte != 0).map_or(1, |at| at + 1)
}

/// How many damaged copies were read, and in how many of them entries were lost without a word.
fn sweep(source: &Source, share: f64) {
    let dir = tempfile::tempdir().unwrap();
    let whole = read(source, &source.files, dir.path());
    assert!(whole.damage.is_empty() && !whole.entries.is_empty(), "{}: {:?}", source.name, whole.damage);
    let mut dice = Dice(seed(0x9e37_79b9_7f4a_7c15));
    let mut files = source.files.clone();
    let mut failed = Vec::new();
    let mut tried = 0;
    let mut check = |files: &[(String, Vec<u8>)], what: String| {
        tried += 1;
        let got = read(source, files, dir.path());
        let lost: Vec<u64> = whole.entries.keys().filter(|index| !got.entries.contains_key(index)).copied().collect();
        // Zeros up to the end are what the server found there when it wrote the last batch that is left.
        let ends_early = files.iter().zip(&source.files).any(|((_, now), (_, whole))| used(now) < used(whole));
        let is_tail = lost.iter().all(|index| source.tail.contains(index)) || (ends_early && !source.tail.is_empty());
        let excused = is_tail && got.notes.contains("does not count");
        // A single bit in a value changes what an entry says; nothing in a bolt file can show that.
        let other = what.ends_with("zeroed") && got.entries.iter().any(|(index, hash)| whole.entries[index] != *hash);
        if other && got.damage.is_empty() {
            failed.push(format!("{what}: entries have other content"));
        }
        if !lost.is_empty() && got.damage.is_empty() && !excused {
            failed.push(format!("{what}: {} entries from {} on are lost; {}", lost.len(), lost[0], got.notes));
        } else if !lost.is_empty() && !excused && is_complete(source, dir.path()) {
            failed.push(format!(
                "{what}: {} entries from {} on are lost, and an audit is complete",
                lost.len(),
                lost[0]
            ));
        }
    };
    for (file, range) in &source.structure {
        for (at, bit) in range.clone().flat_map(|at| (0..8).map(move |bit| (at, bit))) {
            if share < 1.0 && dice.below(1 << 20) as f64 >= share * f64::from(1 << 20) {
                continue;
            }
            files[*file].1[at] ^= 1 << bit;
            check(&files, format!("bit {bit} of byte {at} of {} flipped", files[*file].0));
            files[*file].1[at] ^= 1 << bit;
        }
    }
    let coarse = if share < 1.0 { 12 } else { 400 };
    for n in 0..coarse {
        let file = dice.below(files.len());
        let bytes = &source.files[file].1;
        let used = used(bytes);
        let at = dice.below(used);
        let page = at / PAGE * PAGE..(at / PAGE * PAGE + PAGE).min(bytes.len());
        let name = &source.files[file].0;
        let what = match n % 3 {
            0 => {
                files[file].1[page.clone()].fill(0);
                format!("{name}: page at {} zeroed", page.start)
            }
            1 => {
                files[file].1.truncate(at);
                format!("{name}: cut at {at}")
            }
            _ => {
                let from = dice.below(used.div_ceil(PAGE)) * PAGE;
                let from = from.min(bytes.len() - page.len());
                files[file].1.copy_within(from..from + page.len(), page.start);
                format!("{name}: {} bytes from {from} copied to {}", page.len(), page.start)
            }
        };
        check(&files, what);
        files[file].1.clone_from(bytes);
    }
    let shown = failed.iter().take(30).cloned().collect::<Vec<_>>().join("\n");
    assert!(failed.is_empty(), "{}: {} of {tried} damaged copies pass for whole:\n{shown}", source.name, failed.len());
    // Past the test harness, which keeps what a passing test prints to itself.
    let _ = writeln!(std::io::stderr(), "{}: none of {tried} damaged copies passes for whole", source.name);
}

/// Sweeps with about `flips` bit flips, or a quarter of that outside a full run. `RAFTSCOPE_SWEEP=all` flips every bit.
fn sample(source: &Source, flips: usize) {
    let bits: usize = source.structure.iter().map(|(_, range)| 8 * range.len()).sum();
    let all = std::env::var("RAFTSCOPE_SWEEP").is_ok_and(|value| value == "all");
    let flips = if crate::support::full() { flips } else { flips / 4 };
    sweep(source, if all { 1.0 } else { flips as f64 / bits as f64 });
}

fn fixture(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures").join(path)
}

fn u64_at(bytes: &[u8], at: usize) -> usize {
    u64::from_le_bytes(bytes[at..at + 8].try_into().unwrap()) as usize
}

fn u32_at(bytes: &[u8], at: usize) -> usize {
    u32::from_le_bytes(bytes[at..at + 4].try_into().unwrap()) as usize
}

/// Meta pages, and of each page in use its header, its elements and their keys.
fn bolt_structure(bytes: &[u8]) -> Vec<Range<usize>> {
    let meta = if u64_at(bytes, 64) > u64_at(bytes, PAGE + 64) { 0 } else { PAGE };
    let mut found = vec![0..80, PAGE..PAGE + 80];
    let mut due = vec![u64_at(bytes, meta + 32)];
    while let Some(page) = due.pop() {
        let at = page * PAGE;
        let count = usize::from(u16::from_le_bytes([bytes[at + 10], bytes[at + 11]]));
        found.push(at..at + 16 + 16 * count);
        for element in (0..count).map(|n| at + 16 + 16 * n) {
            if bytes[at + 8] == 1 {
                due.push(u64_at(bytes, element + 8));
                continue;
            }
            let key = element + u32_at(bytes, element + 4);
            let value = key + u32_at(bytes, element + 8);
            found.push(key..value);
            if bytes[element] & 1 != 0 {
                match u64_at(bytes, value) {
                    0 => found.push(value..value + 32 + 16 * usize::from(bytes[value + 26])),
                    root => {
                        found.push(value..value + 8);
                        due.push(root);
                    }
                }
            }
        }
    }
    found
}

fn bolt(name: &'static str) -> Source {
    let bytes = fs::read(fixture(name)).unwrap();
    let structure = bolt_structure(&bytes).into_iter().map(|range| (0, range)).collect();
    Source { name, files: vec![("raft.db".into(), bytes)], structure, tail: BTreeSet::new() }
}

/// A server's directory: a `raft.db` with snapshots beside it.
fn server(name: &'static str, dir: &Path) -> Source {
    let mut files = vec![("raft.db".to_owned(), fs::read(dir.join("raft.db")).unwrap())];
    for snapshot in fs::read_dir(dir.join("snapshots")).unwrap().map(|entry| entry.unwrap().path()) {
        for file in ["meta.json", "state.bin"].map(|file| snapshot.join(file)) {
            let name = file.strip_prefix(dir).unwrap().to_str().unwrap().to_owned();
            files.push((name, fs::read(file).unwrap()));
        }
    }
    let structure = bolt_structure(&files[0].1).into_iter().map(|range| (0, range)).collect();
    Source { name, files, structure, tail: BTreeSet::new() }
}

/// Headers of segments and frames, and the list of segments with its bolt file.
fn wal(name: &'static str, dir: &Path) -> Source {
    let mut files = Vec::new();
    let mut structure = Vec::new();
    let mut tail = BTreeSet::new();
    let mut names: Vec<PathBuf> = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).collect();
    names.sort();
    for path in names {
        let file = path.file_name().unwrap().to_string_lossy().into_owned();
        let mut bytes = fs::read(&path).unwrap();
        bytes.truncate(ALLOTTED);
        let n = files.len();
        if let Some(base) = file.strip_suffix(".wal") {
            structure.push((n, 0..32));
            let mut index = base[..20].parse::<u64>().unwrap();
            let mut at = 32;
            let mut begins = true;
            while bytes.get(at).is_some_and(|kind| *kind != 0) {
                structure.push((n, at..at + 8));
                match bytes[at] {
                    3 => (at, begins) = (at + 8, true),
                    kind => {
                        if kind == 1 {
                            if std::mem::take(&mut begins) {
                                tail.clear();
                            }
                            tail.insert(index);
                            index += 1;
                        }
                        at += 8 + u32_at(&bytes, at + 4).next_multiple_of(8);
                    }
                }
            }
        } else {
            structure.extend(bolt_structure(&bytes).into_iter().map(|range| (n, range)));
            let list = bytes.windows(13).position(|text| text == br#"{"NextSegment"#).unwrap();
            let end = list + bytes[list..].iter().position(|byte| *byte == b']').unwrap();
            // A later first index looks like a compaction.
            let mut at = list - 1;
            for (found, key) in String::from_utf8_lossy(&bytes[list..end + 2]).match_indices("\"MinIndex\":") {
                let digits = list + found + key.len();
                structure.push((n, at..digits));
                at = digits + bytes[digits..].iter().position(|byte| !byte.is_ascii_digit()).unwrap();
            }
            structure.push((n, at..end + 2));
        }
        files.push((file, bytes));
    }
    Source { name, files, structure, tail }
}

fn one_file(name: &'static str, file: &str, bytes: Vec<u8>) -> Source {
    let structure = vec![(0, 0..bytes.len())];
    Source { name, files: vec![(file.into(), bytes)], structure, tail: BTreeSet::new() }
}

fn unpacked(path: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    flate2::read::GzDecoder::new(fs::File::open(fixture(path)).unwrap()).read_to_end(&mut bytes).unwrap();
    bytes
}

#[test]
#[ignore = "slow"]
fn bolt_files() {
    sample(&bolt("oracles/real-1.0.4/s2/raft.db"), 150);
    sample(&bolt("horizontal_hey/raft.db"), 80);
    sample(&bolt("oracles/healthy/raft.db"), 300);
    sample(&server("real-1.0.4 s3", &unpack("oracles/real-1.0.4/s3.tar.gz").path().join("s3")), 80);
}

#[test]
#[ignore = "runs in CI"]
fn write_ahead_logs() {
    sample(&wal("oracles/wal_and_stale_db", &fixture("oracles/wal_and_stale_db/wal")), 400);
    let dir = unpack("oracles/real-2.0.5/s3.tar.gz");
    sample(&wal("real-2.0.5 s3", &dir.path().join("s3/wal")), 60);
}

#[test]
#[ignore = "runs in CI"]
fn json() {
    let array = unpacked("oracles/real-1.0.4/logs.json.gz");
    // Its last entries, in an array of their own.
    let start = array.len() - 30_000 + array[array.len() - 30_000..].windows(4).position(|at| at == b"\n  {").unwrap();
    sample(&one_file("an array", "logs.json", [b"[", &array[start..]].concat()), 300);
    let lines = unpacked("oracles/real-2.0.5/s1.logs.ndjson.gz");
    let end = 20_000 + lines[20_000..].iter().position(|byte| *byte == b'\n').unwrap();
    sample(&one_file("lines", "logs.ndjson", lines[..end + 1].to_vec()), 300);
}

#[test]
fn packed_logs() {
    let db = fs::read(fixture("oracles/healthy/raft.db")).unwrap();
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gzip.write_all(&db).unwrap();
    sample(&one_file("gzip", "raft.db.gz", gzip.finish().unwrap()), 200);
    let mut zstd = zstd::Encoder::new(Vec::new(), 1).unwrap();
    zstd.include_checksum(true).unwrap();
    zstd.write_all(&db).unwrap();
    sample(&one_file("zstd", "raft.db.zst", zstd.finish().unwrap()), 200);
}

/// Damage that once passed for a whole log: what was done, how many entries must still be read, and a word of what is told.
#[test]
#[ignore = "runs in CI"]
fn known_damage_is_told() {
    let read = |source: &Source, files: &[(String, Vec<u8>)]| read(source, files, tempfile::tempdir().unwrap().path());
    let check = |source: &Source, files: &[(String, Vec<u8>)], entries: usize, word: &str| {
        let got = read(source, files);
        let told = got.damage.join("\n");
        assert!(got.entries.len() == entries && told.contains(word), "{word}: {} entries, {told}", got.entries.len());
    };
    let db = bolt("oracles/real-1.0.4/s2/raft.db");
    for (at, bit, word) in [(643_270, 1, "is read as \"logs\""), (634_890, 0x80, ""), (806_922, 4, "")] {
        let mut files = db.files.clone();
        files[0].1[at] ^= bit;
        check(&db, &files, 302, word);
    }
    let mut files = db.files.clone();
    let first = files[0].1.chunks(PAGE).rposition(|page| {
        // The leaf of entry 1 that is in use is the one that was written last.
        page[8] == 2 && page[10] > 1 && page[16 + u32_at(page, 20)..].starts_with(&1_u64.to_be_bytes())
    });
    let first = first.unwrap() * PAGE;
    files[0].1[first..first + PAGE].fill(0);
    let got = read(&db, &files);
    assert!(got.entries.len() == 302 || got.damage.join("").contains("entries 1 to "), "{:?}", got.damage);
    // An overflow page, and a sector, that lie inside of an entry: it could still be decoded.
    for lost in [671_744..671_744 + PAGE, 741_888..742_400] {
        let mut files = db.files.clone();
        files[0].1[lost].fill(0);
        check(&db, &files, 301, "are zeros, as a disk leaves a sector that it lost");
    }

    // The newest meta page holds a copy of the other one, which is a transaction older.
    let mut files = db.files.clone();
    let meta = usize::from(u64_at(&db.files[0].1, 64) < u64_at(&db.files[0].1, PAGE + 64)) * PAGE;
    files[0].1.copy_within(PAGE - meta..2 * PAGE - meta, meta);
    let got = read(&db, &files);
    assert!(got.damage.join("").contains("it is a copy of the other one"), "{:?}", got.damage);

    // The number of the first leaf, in the branch above it.
    let healthy = bolt("oracles/healthy/raft.db");
    let mut files = healthy.files.clone();
    files[0].1[53_279] ^= 1;
    check(&healthy, &files, 13, "entries 1 to 9 are missing");

    // The number of elements of a leaf, and the place of the first, which tells the number as well.
    let short = bolt("oracles/switch_reset_on_create/raft.db");
    let mut files = short.files.clone();
    files[0].1[16_393..16_409].fill(0);
    check(&short, &files, 6, "page 4 has lost its elements");

    let wal = wal("oracles/wal_and_stale_db", &fixture("oracles/wal_and_stale_db/wal"));
    let mut files = wal.files.clone();
    files[2].1[8440] ^= 1;
    check(&wal, &files, 45, "wal-meta.db");
    let mut files = wal.files.clone();
    files[0].1[..32].fill(7);
    check(&wal, &files, 12, "entries 1 to 33 are missing");
    check(&wal, &[wal.files[0].clone(), wal.files[2].clone()], 33, "is listed in wal-meta.db and is not there");

    // The first batch of all: zeros in its place look like the end.
    let mut files = wal.files.clone();
    files[0].1[32..].fill(0);
    check(&wal, &files, 12, "only zeros follow");
    // Zeros over the end of a batch and the beginning of the last one: no single write leaves that.
    let commits =
        wal.structure.iter().filter(|(file, at)| *file == 1 && wal.files[1].1[at.start] == 3 && at.start > 32);
    let commits: Vec<usize> = commits.map(|(_, at)| at.start).collect();
    let before = commits[commits.len() - 2];
    let mut files = wal.files.clone();
    files[1].1[before - 8..before + 16].fill(0);
    check(&wal, &files, 42, "may be missing: a part of what was written there is lost");
    // A byte too many moves all that follows from its place.
    let mut files = wal.files.clone();
    files[1].1.insert(100, 0);
    files[1].1.pop();
    check(&wal, &files, 33, "entries from 34 on may be missing: there is no frame at byte");

    let array = String::from_utf8(unpacked("oracles/real-1.0.4/logs.json.gz")).unwrap();
    let cut = array.replacen("\n  },", "\n", 11).replacen("\n\n", "\n  },\n", 10);
    let json = one_file("json", "logs.json", array.into_bytes());
    check(&json, &[("logs.json".into(), cut.into_bytes())], 301, "breaks off at byte");

    let packed = fs::read(fixture("oracles/real-1.0.4/logs.json.gz")).unwrap();
    let gzip = one_file("gzip", "logs.json.gz", packed);
    let mut files = gzip.files.clone();
    let sum = files[0].1.len() - 8;
    files[0].1[sum] ^= 1;
    check(&gzip, &files, 302, "is cut off or damaged");
}

#[test]
#[ignore = "runs in CI"]
fn text_with_a_byte_order_mark_is_read() {
    let lines = String::from_utf8(unpacked("oracles/real-2.0.5/s1.logs.ndjson.gz")).unwrap();
    let marked = format!("\u{feff}{lines}");
    let wide = |bytes: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(bytes).collect::<Vec<u8>>();
    let dir = tempfile::tempdir().unwrap();
    let source = one_file("marked", "logs.ndjson", lines.into_bytes());
    let whole = read(&source, &source.files, dir.path());
    for bytes in [marked.clone().into_bytes(), wide(u16::to_le_bytes), wide(u16::to_be_bytes)] {
        let got = read(&source, &[("logs.ndjson".into(), bytes)], dir.path());
        assert!(got.entries == whole.entries && got.damage.is_empty(), "{:?}", got.damage);
    }
}

/// A packed server directory of a real cluster.
fn unpack(archive: &str) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    unpack_into(fixture(archive), dir.path());
    dir
}

/// Returns the sentence of each finding that is about the log, and not about a count.
fn findings_about_the_log(report: &Value) -> String {
    joined(report["findings"].as_array().unwrap().iter().map(|finding| finding["detail"].as_str().unwrap()))
}

#[test]
fn what_lies_before_a_hole_and_after_the_next_snapshot_is_audited() {
    let dir = unpack("oracles/real-1.0.4/s3.tar.gz");
    let path = dir.path().join("s3/raft.db");
    let mut bytes = fs::read(&path).unwrap();
    bytes[91 * PAGE..92 * PAGE].fill(0);
    fs::write(&path, bytes).unwrap();
    let path = dir.path().join("s3");
    let path = path.to_str().unwrap();
    let report = run_to(3, &["audit", "--json", path]).json();
    check_schema("audit", &report);
    assert_eq!((&report["complete"], &report["evidence"]["base"]["index"]), (&json!(false), &json!(0)));
    let fault = report["faults"].as_array().unwrap().iter().find(|fault| fault["parent"] == "render_report").unwrap();
    assert_eq!((&fault["since"]["index"], &fault["until"]), (&json!(15), &json!({ "between": [142, 281] })));
    snapshot!(findings_about_the_log(&report));
    assert_eq!(run_to(0, &["why", "138", "--json", path]).json()["index"], 138);
}

/// A damaged snapshot hides whether the server counted as the replay does, and a hole before the log that it bridged.
#[test]
fn a_damaged_snapshot_leaves_an_audit_unsure() {
    let dir = tempfile::tempdir().unwrap();
    let snapshot = dir.path().join("snapshots/3-90-1610953454943");
    fs::create_dir_all(&snapshot).unwrap();
    let from = fixture("oracles/compacted_old_rules");
    fs::copy(from.join("raft.db"), dir.path().join("raft.db")).unwrap();
    let audit = |code| run_to(code, &["audit", "--json", dir.path().to_str().unwrap()]).json();
    let mut shown = Vec::new();
    for (harmed, place, other) in [
        ("meta.json", &b"\"Index\":90"[..], &b"\"Index\":91"[..]),
        ("state.bin", &b"stock_sync"[..], &b"stock_sink"[..]),
    ] {
        for file in ["meta.json", "state.bin"] {
            fs::copy(from.join("snapshots/3-90-1610953454943").join(file), snapshot.join(file)).unwrap();
        }
        assert_eq!(audit(1)["complete"], true);
        let mut bytes = fs::read(snapshot.join(harmed)).unwrap();
        let at = bytes.windows(place.len()).position(|found| found == place).unwrap();
        bytes[at..at + place.len()].copy_from_slice(other);
        fs::write(snapshot.join(harmed), bytes).unwrap();
        let report = audit(3);
        assert_eq!(report["complete"], false);
        shown.push(format!("With a changed {harmed}:\n{}\n", findings_about_the_log(&report)));
    }

    let dir = unpack("oracles/real-2.0.5/s2.tar.gz");
    let path = dir.path().join("s2");
    fs::write(path.join("snapshots/3-292-1796047682289/state.bin"), "").unwrap();
    let report = run_to(3, &["audit", "--json", path.to_str().unwrap()]).json();
    assert_eq!((&report["complete"], &report["evidence"]["entries"]), (&json!(false), &json!(0)));
    shown.push(format!("With an empty state.bin:\n{}", findings_about_the_log(&report)));
    snapshot!(joined(shown));
}

#[test]
fn snapshots_without_the_log_beside_them_are_not_all() {
    let dir = unpack("oracles/real-2.0.5/s2.tar.gz");
    let path = dir.path().join("s2");
    fs::remove_file(path.join("raft.db")).unwrap();
    let path = path.to_str().unwrap();
    snapshot!(run_to(2, &["logs", path]));
    assert_eq!(run_to(3, &["audit", "--json", path]).json()["complete"], false);
}

#[test]
fn a_hole_in_a_write_ahead_log_ends_a_stretch() {
    let dir = unpack("oracles/real-2.0.5/s3.tar.gz");
    let names = fs::read_dir(dir.path().join("s3/wal")).unwrap().map(|entry| entry.unwrap().path());
    let segment = names.filter(|path| path.extension().is_some_and(|extension| extension == "wal")).min().unwrap();
    let mut bytes = fs::read(&segment).unwrap();
    bytes[100_000] ^= 1;
    fs::write(&segment, bytes).unwrap();
    let report = run_to(3, &["audit", "--json", dir.path().to_str().unwrap()]).json();
    // 40 entries before the hole, and 13 after the snapshot at 290.
    assert_eq!((&report["complete"], &report["evidence"]["entries"]), (&json!(false), &json!(53)));
    snapshot!(findings_about_the_log(&report));
}
