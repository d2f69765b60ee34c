//! Files, moments and filters as people bring and type them.

use std::fs;
use std::io::{Cursor, Write};
use std::path::Path;

use flate2::write::GzEncoder;
use raftscope::replay::range::LogMoment;
use serde_json::{Value, json};
use tempfile::{TempDir, tempdir};
use zip::write::SimpleFileOptions;

use crate::support::archives::unpack_into;
use crate::support::commands::{check_schema, fixture, run, run_to};
use crate::support::run::cost;
use crate::support::shown::{joined, refusal};
use crate::support::transcript::snapshot;

pub fn bytes(name: &str) -> Vec<u8> {
    fs::read(fixture(name)).unwrap()
}

/// Writes a file below `dir` and returns its path.
pub fn put(dir: &TempDir, name: &str, content: &[u8]) -> String {
    let path = dir.path().join(name);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(&path, content).unwrap();
    path.to_str().unwrap().to_owned()
}

pub fn info(path: impl AsRef<Path>) -> Value {
    let document = run_to(0, &["info", "--types", "--json", path.as_ref().to_str().unwrap()]).json();
    check_schema("info", &document);
    document
}

fn zipped(name: &str, content: &[u8]) -> Vec<u8> {
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    archive.start_file(name, SimpleFileOptions::default().compression_method(zip::CompressionMethod::Stored)).unwrap();
    archive.write_all(content).unwrap();
    archive.finish().unwrap().into_inner()
}

#[test]
fn zip_and_bzip2_archives_are_read() {
    let [zip, bzip2] = ["raft.zip", "raft.tar.bz2"].map(|name| fixture(&format!("servers/production/{name}")));
    let entries = run_to(0, &["logs", "--json", &zip]).json();
    assert_eq!(entries[0]["LogType"], "LogConfiguration");
    assert_eq!(entries, run_to(0, &["logs", "--json", &bzip2]).json());
    let dir = tempdir().unwrap();
    let windows = put(&dir, "a.zip", &zipped(r"server\raft\raft.db", &bytes("oracles/healthy/raft.db")));
    assert_eq!(info(&windows)["path"], format!("{windows}/server/raft/raft.db"));
    let nested = put(&dir, "b.zip", &zipped("raft.tar.xz", &bytes("servers/production/run-1.tar.xz")));
    assert_eq!(info(nested)["last_index"], 765);
}

#[test]
fn a_zip_with_bzip2_and_a_long_zstd_window_are_read() {
    let dir = tempdir().unwrap();
    let log = bytes("oracles/healthy/raft.db");
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    zip.start_file("raft.db", SimpleFileOptions::default().compression_method(zip::CompressionMethod::Bzip2)).unwrap();
    zip.write_all(&log).unwrap();
    // This frame declares a window of 1 GiB, as `zstd --long=30` does. It has raw blocks, and an empty last one.
    let mut zstd = b"\x28\xb5\x2f\xfd\x00\xa0".to_vec();
    for block in log.chunks(4096) {
        zstd.extend(&(block.len() << 3).to_le_bytes()[..3]);
        zstd.extend(block);
    }
    zstd.extend([1, 0, 0]);
    let entries = |path: &str| run_to(0, &["logs", "--json", path]).json();
    let expected = entries(&fixture("oracles/healthy/raft.db"));
    assert_eq!(entries(&put(&dir, "raft.zip", &zip.finish().unwrap().into_inner())), expected);
    assert_eq!(entries(&put(&dir, "raft.db.zst", &zstd)), expected);
}

#[test]
fn a_bad_zip_is_refused_or_incomplete() {
    let dir = tempdir().unwrap();
    let log = bytes("oracles/healthy/raft.db");
    let mut whole = zipped("raft.db", &log);
    let cut = refusal(&["audit", &put(&dir, "cut", &whole[..whole.len() / 2])]);
    let outside = refusal(&["audit", &put(&dir, "outside", &zipped("../raft.db", &log))]);
    let deep = (0..5).fold(whole.clone(), |inner, _| zipped("inner.zip", &inner));
    snapshot!(joined([cut, outside, refusal(&["audit", &put(&dir, "deep", &deep)])]));
    // Only the archive's checksum covers the unused part of a meta page.
    whole[2000] ^= 1;
    snapshot!("warning_about_a_damaged_zip", run_to(3, &["info", &put(&dir, "flipped", &whole)]).stderr);
}

#[test]
fn a_folder_of_backups_means_the_newest_one_of_nomad() {
    assert_eq!(info(fixture("servers/production/backups"))["snapshots"][0]["index"], 95);
    let dir = tempdir().unwrap();
    put(&dir, "a", &bytes("reports/not-nomad/vault.snap"));
    snapshot!(refusal(&["audit", dir.path().to_str().unwrap()]));
    put(&dir, "b", &bytes("servers/production/backups/b1.snap"));
    assert_eq!(info(&dir)["snapshots"][0]["index"], 19);
}

#[test]
fn a_folder_with_one_json_log_is_read_and_several_are_named() {
    let dir = tempdir().unwrap();
    put(&dir, "notes.txt", b"the cluster is down");
    put(&dir, "s1.gz", &bytes("oracles/real-2.0.5/s1.logs.ndjson.gz"));
    assert_eq!(info(&dir)["last_index"], 303);
    put(&dir, "s2.json", &bytes("servers/production/first-line.ndjson"));
    snapshot!(refusal(&["audit", dir.path().to_str().unwrap()]));
}

#[test]
fn a_compressed_log_keeps_the_snapshots_beside_it() {
    let dir = tempdir().unwrap();
    unpack_into(fixture("servers/production/run-1.tar.xz"), &dir);
    let plain = dir.path().join("raft.db");
    let mut gzip = GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gzip.write_all(&fs::read(&plain).unwrap()).unwrap();
    fs::remove_file(plain).unwrap();
    let file = put(&dir, "raft.db.gz", &gzip.finish().unwrap());
    for found in [info(file), info(&dir)] {
        assert_eq!(found["window"]["states"], json!([{"first": 640, "last": 765}]));
    }
}

#[test]
fn stray_first_lines_are_skipped() {
    let dir = tempdir().unwrap();
    let text = fs::read_to_string(fixture("servers/production/first-line.ndjson")).unwrap();
    let (warning, log) = text.split_once('\n').unwrap();
    for stray in [warning, "Password:", "$ nomad operator raft logs ${DATA}", "==> \"unclosed {"] {
        let path = put(&dir, "log", format!("{stray}\n{log}").as_bytes());
        assert_eq!(info(path)["entries"], log.lines().count(), "{stray}");
    }
}

#[test]
fn other_files_are_called_what_they_are() {
    let dir = tempdir().unwrap();
    snapshot!(joined([
        refusal(&["audit", &put(&dir, "a", b"7z\xbc\xaf\x27\x1c\0\x04")]),
        refusal(&["audit", &put(&dir, "b", br#"{"Job": {}}"#)]),
        refusal(&["audit", &put(&dir, "c", br#"{"LogType":"LogNoop","Index":"1"}"#)])
    ]));
}

#[test]
#[ignore = "runs in CI"]
fn commands_read_standard_input_like_a_file() {
    let path = fixture("servers/production/small.tar.xz");
    for line in [
        "",
        "audit",
        "logs",
        "info",
        "state",
        "timeline",
        "restarts",
        "why 13",
        "diff 11 13",
        "diff --rules 1.7.7 --rules 1.11.3",
    ] {
        let words: Vec<&str> = line.split_whitespace().collect();
        let file = run(&[&words[..], &[&path, "--json"]].concat());
        let piped = cost(&[&words[..], &["-", "--json"]].concat(), Some(path.as_ref())).output.expect_code(file.code);
        assert!(file.code < 2, "{line}: {}", file.stderr);
        assert_eq!(piped.stdout, file.stdout.replace(&path, "standard input"), "{line}");
    }
    snapshot!(refusal(&["-"]));
}

#[test]
#[ignore = "runs in CI"]
fn moments_are_read_as_people_type_them() {
    for (meant, spellings) in [
        ("1609", &["1,609", "1_609", " 1609 "][..]),
        ("10m", &["10 minutes ago", "10 Minutes", "10m ago", "-10m"]),
        ("1h", &["an hour ago"]),
        ("09:30:00", &["9:30", "9:30:00", "9:30am", "9:30 AM", "09:30Z", "9:30 UTC", "T09:30"]),
        ("13:06:00", &["14:06+01:00", "14:06 +0100", "8:06-05:00", "1:06 pm", "14:06 UTC+01:00"]),
        ("23:00:00", &["00:00+01:00", "11pm"]),
        ("09:30:01.5", &["09:30:01.500"]),
        ("2026-11-30T08:30:00Z", &["2026-11-30 8:30", "2026/11/30 08:30 UTC", "2026-11-30 09:30:00 +0100 CET"]),
        ("yesterday 00:00:00", &["yesterday", "Yesterday"]),
        ("0", &["now"]),
    ] {
        for text in spellings {
            assert_eq!(text.parse::<LogMoment>().map(|moment| moment.to_string()).as_deref(), Ok(meant), "{text}");
        }
    }
    let mistakes =
        ["14:06 CET", "01/02/26", "30.11.2026 14:06", "14:00-15:00", "25:00:00", "2 months ago", "16,09", "1M"];
    let errors = mistakes.map(|text| format!("{text}: {}", text.parse::<LogMoment>().expect_err(text)));
    snapshot!("invalid_moments", joined(errors));
    snapshot!(refusal(&["audit", "--since", "10", "minutes", "ago", &fixture("oracles/healthy")]));
    for since in ["10 minutes ago", "yesterday"] {
        assert!(run_to(1, &["audit", "--since", since, &fixture("horizontal_hey")]).stdout.contains("-18"));
    }
}

#[test]
#[ignore = "runs in CI"]
fn filters_ignore_case_and_refuse_what_cannot_match() {
    let hey = fixture("horizontal_hey");
    assert!(run_to(1, &["audit", "--filter", "STATUS=RUNNING", &hey]).stdout.contains("-18"));
    let first = |filter: &str| {
        run_to(0, &["logs", "--format", "JSON", "--limit", "1", "--filter", filter, &hey]).json()[0].take()
    };
    assert_eq!(first("Index=1,609")["Index"], 1609);
    let register = first("type=NODEREG*");
    assert_eq!(first(&format!("node={}", register["Body"]["Node"]["ID"].as_str().unwrap().to_uppercase())), register);
    let mut refusals = Vec::new();
    for filter in ["status=runing", "status!=runing", "status=failed"] {
        refusals.push(refusal(&["audit", "--filter", filter, &hey]));
    }
    for filter in ["alloc=", "index=100,200", "term=99"] {
        refusals.push(refusal(&["audit", "--filter", filter, &hey]));
    }
    run_to(0, &["restarts", "--filter", "status=FAILED", &hey]);
    refusals.push(refusal(&["restarts", "--filter", "status=dead", &hey]));
    snapshot!(joined(refusals));
}

#[test]
fn zeros_that_a_user_wrote_are_not_a_lost_sector() {
    let found = info(fixture("servers/production/zeros-in-meta.tar.xz"));
    assert_eq!((&found["entries"], &found["damage"]), (&json!(98), &json!([])));
}

#[test]
fn a_restore_is_not_damage() {
    let path = fixture("servers/production/after-restore.tar.xz");
    let found = info(&path);
    assert_eq!((&found["restores"], &found["gaps"]), (&json!([92]), &json!([])));
    assert_eq!(found["window"]["base"], json!({"kind": "empty", "index": 0}));
    assert!(run_to(0, &["info", "--salvage", &path]).stdout.contains("snapshot restored at index 92"));
    for option in ["--no-pager", "--resolve", "--salvage"] {
        let listed = run_to(0, &["logs", option, "--format", "ndjson", &path]);
        assert_eq!(listed.ndjson().len(), 94, "{option}");
        assert!(listed.stderr.contains("snapshot restored at index 92"), "{option}");
    }
}

#[test]
fn info_gives_the_version_that_a_replay_uses() {
    assert_eq!(info(fixture("reports/scale-called-refused/raft.tar.gz"))["versions"][0]["rules"], "1.11.3");
}

#[test]
fn servers_come_from_the_snapshot_if_no_entry_has_them() {
    let recovered = info(fixture("reports/peers-recovery/recovered.tar.gz"));
    let voter =
        json!({"suffrage": "Voter", "id": "46b87cd3-e02e-6cbd-19ac-cbceb27ef54e", "address": "127.0.0.1:22031"});
    assert_eq!((&recovered["servers"]["servers"], &recovered["servers_snapshot"]), (&json!([voter]), &json!(17)));
    assert_eq!(recovered.get("restores"), None);
    let old = info(fixture("reports/peers-recovery/old-peer.tar.gz"));
    assert_eq!(old["servers"]["servers"].as_array().unwrap().len(), 3);
    assert_eq!(info(fixture("servers/production/run-4.tar.xz"))["servers_snapshot"], 1038);
}
