//! A folder gives the evidence that its owner means.

use std::fs;
use std::path::PathBuf;

use tempfile::TempDir;

use crate::support::archives::unpack_into;
use crate::support::cases::{fixture, fixtures};
use crate::support::run::{Output, raftscope_in, split};
use crate::support::transcript::snapshot;

/// A log that ends at entry 102, and a backup of that entry.
const LOG: &str = "incidents/unchecked-proofs/raft.tar.xz";
const BACKUP: &str = "incidents/unchecked-proofs/backup.snap";

/// Two logs of another cluster, and its backups at entries 19 and 95.
const LOG_TO_91: &str = "servers/production/before-restore.tar.xz";
const LOG_TO_95: &str = "servers/production/after-restore.tar.xz";
const BACKUP_AT_19: &str = "servers/production/backups/b1.snap";
const BACKUP_AT_95: &str = "servers/production/backups/b2.snap";

/// A job in the log of `horizontal_hey`.
const CHILD_JOB: &str = "horizontal_hey/periodic-1610938954";

/// A temporary folder, in which the commands of a test run.
struct Folder(TempDir);

impl Folder {
    /// Makes a folder from pairs of a name and the fixture to copy to it.
    fn with(files: &[(&str, &str)]) -> Self {
        let folder = Folder(tempfile::tempdir().unwrap());
        for (name, source) in files {
            folder.write(name, fs::read(fixture(source)).unwrap());
        }
        folder
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        let path = self.path(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }

    fn run(&self, line: &str) -> Output {
        raftscope_in(self.0.path(), split(line))
    }

    /// Prints the path of the evidence that raftscope chooses, with its warnings but without its notes.
    fn choice(&self) -> Output {
        self.run("info --quiet --jq .path .").expect_code(0)
    }

    #[track_caller]
    fn expect_silent_choice(&self, name: &str) {
        let choice = self.choice();
        assert!(choice.stdout.contains(name) && choice.stderr.is_empty(), "{choice}");
    }
}

fn tar_of_notes() -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    archive.append_path_with_name(fixture("README.md"), "notes.txt").unwrap();
    archive.into_inner().unwrap()
}

#[test]
fn files_that_are_not_evidence_are_ignored() {
    let folder = Folder::with(&[("raft.tar.xz", LOG), ("truth.json", "vault-night/truth.json")]);
    folder.write("README.md", "Copied from server-1.\n");
    folder.write("SHA256SUMS", format!("{}  raft.tar.xz\n", "0".repeat(64)));
    folder.write("raft.tar.xz.sig", [0x89, 0x02, 0x33, 0x04, 0x00]);
    folder.write("screenshot.png", b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR");
    folder.write("jobs/web.nomad.hcl", "job \"web\" {}\n");
    folder.write("meta.json", r#"{"ticket": 4711}"#);
    folder.write("jobs/meta.json", r#"{"team": "shop"}"#);
    folder.write("expected.json", r#"{"causes": [{"Index": 5, "CommandType": "JobRegisterRequestType"}]}"#);
    folder.write("inventory.json", r#"{"Jobs": ["web"]}"#);
    folder.write("notes.tar", tar_of_notes());
    folder.write(".DS_Store", [0, 0, 0, 1]);
    folder.write(".Trash/old.snap", fs::read(fixture(BACKUP_AT_95)).unwrap());
    folder.expect_silent_choice("raft.tar.xz");
}

#[test]
fn several_archived_logs_are_listed() {
    let folder = Folder::with(&[("a.tar.xz", LOG), ("b.tar.xz", LOG_TO_91)]);
    folder.write("notes.tar", tar_of_notes());
    snapshot!(folder.run("audit").expect_refusal());
}

#[test]
fn a_folder_with_a_slash_is_a_path_and_no_other_log_is_read() {
    let folder = Folder::with(&[("raft.db", "oracles/healthy/raft.db")]);
    folder.write("cases/monday/README.md", "The log is still to be copied.\n");
    let lines = ["doctor cases/monday", "history cases/monday/", "doctor cases/"];
    snapshot!(lines.map(|line| folder.run(line).expect_refusal().to_string()).concat());
}

#[test]
fn a_folder_does_not_hide_the_child_job_that_it_is_named_after() {
    let folder = Folder::with(&[("raft.db", "horizontal_hey/raft.db")]);
    let lines = [format!("history {CHILD_JOB}"), format!("timeline {CHILD_JOB}"), format!("timeline . {CHILD_JOB}")];
    let without_folder = lines.each_ref().map(|line| folder.run(line).expect_code(0).stdout);
    folder.write(&format!("{CHILD_JOB}/stdout.txt"), "hey\n");
    assert_eq!(lines.each_ref().map(|line| folder.run(line).expect_code(0).stdout), without_folder);
    folder.run(&format!("history {CHILD_JOB}/")).expect_refusal();
}

#[test]
fn an_archived_log_wins_over_a_backup_of_its_last_entry() {
    let folder = Folder::with(&[("raft.tar.xz", LOG), ("backup.snap", BACKUP)]);
    folder.expect_silent_choice("raft.tar.xz");
    snapshot!(folder.run("info .").expect_code(0).grep("raft.db"));
}

#[test]
fn an_archived_log_wins_over_an_unpacked_backup() {
    let folder = Folder::with(&[("raft.tar.xz", LOG)]);
    unpack_into(fixture(BACKUP), folder.path("backup"));
    folder.expect_silent_choice("raft.tar.xz");
}

#[test]
fn the_log_that_reaches_the_newest_backup_wins() {
    let folder = Folder::with(&[
        ("monday.snap", BACKUP_AT_19),
        ("monday.tar.xz", LOG_TO_91),
        ("tuesday.snap", BACKUP_AT_95),
        ("tuesday.tar.xz", LOG_TO_95),
    ]);
    folder.expect_silent_choice("tuesday.tar.xz");
}

#[test]
fn a_folder_with_a_log_and_its_backup_wins_over_its_subfolders() {
    let choice = raftscope_in(&fixture("incidents/night-2"), split("info --quiet --jq .path .")).expect_code(0);
    assert!(choice.stdout.starts_with("\"./server.tar.gz/"), "{choice}");
}

#[test]
fn a_newer_backup_is_read_and_names_the_log() {
    snapshot!(Folder::with(&[("raft.tar.xz", LOG_TO_91), ("backup.snap", BACKUP_AT_95)]).choice());
}

#[test]
fn a_backup_of_another_cluster_is_read_and_names_the_log() {
    snapshot!(Folder::with(&[("raft.tar.xz", LOG), ("backup.snap", BACKUP_AT_19)]).choice());
}

#[test]
fn a_backup_names_an_archive_that_cannot_be_read() {
    let folder = Folder::with(&[("backup.snap", BACKUP)]);
    folder.write("raft.zip", &fs::read(fixture("servers/production/raft.zip")).unwrap()[..4000]);
    snapshot!(folder.choice());
}

#[test]
fn a_backup_names_a_compressed_file_that_is_cut_off() {
    let folder = Folder::with(&[("backup.snap", BACKUP)]);
    folder.write("raft.tar.xz", &fs::read(fixture("servers/restored_fault/raft.tar.xz")).unwrap()[..200]);
    snapshot!(folder.choice());
}

#[test]
fn an_unpacked_log_is_read_and_names_a_newer_backup() {
    let folder = Folder::with(&[("backup.snap", BACKUP_AT_95)]);
    unpack_into(fixture(LOG_TO_91), folder.path(""));
    snapshot!(folder.choice());
}

#[test]
fn a_json_log_wins_over_a_backup_of_its_last_entry() {
    let folder = Folder::with(&[("backup.snap", BACKUP)]);
    folder.write("log.json", raftscope_in(&fixtures(), ["logs", "--json", LOG]).expect_code(0).stdout);
    let choice = folder.choice();
    assert!(choice.stdout.contains("log.json") && !choice.stderr.contains("backup.snap"), "{choice}");
}

#[test]
fn a_search_that_is_cut_short_chooses_nothing() {
    let folder = Folder::with(&[("copy-00.db", "oracles/healthy/raft.db")]);
    for number in 1..40 {
        fs::hard_link(folder.path("copy-00.db"), folder.path(&format!("copy-{number:02}.db"))).unwrap();
    }
    snapshot!(["doctor", ""].map(|line| folder.run(line).expect_refusal().to_string()).concat());
}

#[test]
fn compare_takes_each_log_in_a_folder_of_servers() {
    let folder =
        Folder::with(&[("all/s2.tar.xz", "servers/copies/s2.tar.xz"), ("all/s3.tar.xz", "servers/copies/s3.tar.xz")]);
    unpack_into(fixture("servers/copies/s1.tar.xz"), folder.path("all/s1"));
    folder.write("all/notes.tar", tar_of_notes());
    let of_folder = folder.run("compare --json all");
    let of_paths = folder.run("compare --json all/s1/raft all/s2.tar.xz all/s3.tar.xz");
    assert_eq!((of_folder.code, of_folder.json()), (of_paths.code, of_paths.json()));
}
