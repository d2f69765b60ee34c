//! Evidence is never touched: content, names, times and modes are the same after every command, and a
//! read-only directory is enough.

use std::fs;
use std::path::{Path, PathBuf};

use crate::support::cases::fixtures;
use crate::support::run::{raftscope, stamps};
use tempfile::{TempDir, tempdir};

/// Every command that reads evidence and ends by itself: what stands before the path.
fn commands(elsewhere: &Path) -> Vec<Vec<String>> {
    let out = |name: &str| elsewhere.join(name).to_str().unwrap().to_owned();
    let lines = [
        "info".into(),
        "info --types --salvage".into(),
        "logs --format ndjson".into(),
        "logs --resolve --filter type=JobRegister".into(),
        "logs --salvage".into(),
        "timeline --format ndjson".into(),
        "state".into(),
        "state --last-index 30 --format table".into(),
        "audit --exit-zero".into(),
        "audit --exit-zero --rules 1.0.4 --all --prove".into(),
        "audit --exit-zero --format json --progress auto --committed-only".into(),
        format!("audit --exit-zero --db {}", out("ledger.db")),
        "diff -3 -1".into(),
        "diff --rules 1.0.3 --rules 2.0.5".into(),
        "why -3".into(),
        "find .Jobs[].Stop".into(),
        "restarts".into(),
        #[cfg(feature = "parquet")]
        format!("export --cluster c --server s -o {}", out("tables")),
        format!("report -o {}", out("page.html")),
    ];
    let words = |line: &String| line.split(' ').map(str::to_owned).collect();
    lines.iter().map(words).collect()
}

/// A tree with a log in every form that evidence takes, and the paths of these.
fn tree() -> (TempDir, Vec<PathBuf>) {
    let dir = tempdir().unwrap();
    let raft = dir.path().join("bolt/server/raft");
    copy(&fixtures().join("oracles/compacted_with_overlap"), &raft, &["raft.db", "snapshots"]);
    fs::write(raft.join("version"), "3").unwrap();
    fs::write(dir.path().join("bolt/server/node-id"), "8beab86a-50b2-f8ef-dd7b-1c81ab8d2d16").unwrap();
    let both = dir.path().join("both");
    copy(&fixtures().join("oracles/wal_and_stale_db"), &both, &["raft.db", "wal"]);
    let parcel = dir.path().join("parcel.tar.gz");
    let backup = dir.path().join("backup.snap");
    fs::copy(fixtures().join("oracles/real-2.0.5/s2.tar.gz"), &parcel).unwrap();
    fs::copy(fixtures().join("oracles/real-1.0.4/backup.snap"), &backup).unwrap();
    let printed = dir.path().join("logs.json");
    let log = raftscope(["logs", "--json", fixtures().join("oracles/healthy").to_str().unwrap()]);
    fs::write(&printed, log.expect_code(0).stdout).unwrap();
    let state = fs::read_dir(raft.join("snapshots")).unwrap().next().unwrap().unwrap().path().join("state.bin");
    let forms = vec![
        dir.path().join("bolt"),
        raft.join("raft.db"),
        state,
        both.clone(),
        both.join("wal"),
        parcel,
        backup,
        printed,
    ];
    (dir, forms)
}

fn copy(from: &Path, to: &Path, names: &[&str]) {
    fs::create_dir_all(to).unwrap();
    for name in names {
        let from = from.join(name);
        let to = to.join(name);
        if from.is_dir() {
            let inner: Vec<_> = fs::read_dir(&from).unwrap().map(|entry| entry.unwrap().file_name()).collect();
            copy(&from, &to, &inner.iter().map(|name| name.to_str().unwrap()).collect::<Vec<_>>());
        } else {
            fs::copy(from, to).unwrap();
        }
    }
}

/// Runs every command on a form. What it answers is held elsewhere: that it does answer is enough here.
fn run_all(path: &Path) {
    let elsewhere = tempdir().unwrap();
    for arguments in commands(elsewhere.path()) {
        let output = raftscope(arguments.iter().map(String::as_str).chain([path.to_str().unwrap()]));
        // 3: a state is not in the evidence, or none is proven to be committed.
        assert!([0, 1, 3].contains(&output.code), "{}\n{}", output.line, output.stderr);
    }
}

/// Follows a log until it has been read twice: a follower reads once more after Ctrl-C.
#[cfg(unix)]
fn follow(path: &Path) {
    crate::follow::program::Following::with(&["audit", "--follow"], path).end();
}

#[cfg(not(unix))]
fn follow(_: &Path) {}

#[test]
#[ignore = "slow"]
fn no_command_changes_content_names_times_or_modes() {
    let (dir, forms) = tree();
    let before = stamps(dir.path());
    for path in forms.iter().step_by(if crate::support::full() { 1 } else { 3 }) {
        run_all(path);
        assert!(stamps(dir.path()) == before, "changed by reading {}", path.display());
    }
    follow(&forms[0]);
    follow(&dir.path().join("both/wal"));
    let several = ["bolt", "bolt/server/raft/raft.db", "both"].map(|name| dir.path().join(name));
    for command in [&["compare"][..], &["audit", "--exit-zero"]] {
        let paths = several[..2].iter().map(|path| path.to_str().unwrap());
        raftscope(command.iter().copied().chain(paths));
        raftscope(command.iter().copied().chain([several[0].to_str().unwrap(), several[2].to_str().unwrap()]));
    }
    assert!(stamps(dir.path()) == before, "changed by watching or comparing");
}

#[test]
fn a_kept_ledger_and_a_page_are_written_where_it_is_told_and_nothing_else_is() {
    let (dir, forms) = tree();
    let elsewhere = tempdir().unwrap();
    let before = stamps(dir.path());
    let written = elsewhere.path().join("ledger.db");
    raftscope(["audit", "--exit-zero", "--db", written.to_str().unwrap(), forms[0].to_str().unwrap()]).expect_code(0);
    assert!(written.is_file());
    assert_eq!(stamps(elsewhere.path()).len(), 2, "the folder and the ledger");
    assert!(stamps(dir.path()) == before);
}

#[cfg(unix)]
#[test]
#[ignore = "slow"]
fn a_read_only_directory_is_enough() {
    use std::os::unix::fs::PermissionsExt;

    let (dir, forms) = tree();
    let set = |mode: u32, file_mode: u32| {
        for path in stamps(dir.path()).keys() {
            let mode = if path.is_dir() { mode } else { file_mode };
            fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
        }
    };
    set(0o555, 0o444);
    let before = stamps(dir.path());
    for path in [&forms[0], &forms[3], &forms[5]] {
        run_all(path);
    }
    follow(&forms[0]);
    assert!(stamps(dir.path()) == before);
    set(0o755, 0o644);
}

#[cfg(unix)]
#[test]
#[ignore = "runs in CI"]
fn only_earlier_files_of_raftscope_are_replaced() {
    use std::os::unix::fs::symlink;

    let dir = tempdir().unwrap();
    let path = |name: &str| dir.path().join(name);
    fs::copy(fixtures().join("oracles/healthy/raft.db"), path("raft.db")).unwrap();
    fs::hard_link(path("raft.db"), path("hard")).unwrap();
    fs::write(path("notes"), "mine").unwrap();
    symlink(path("raft.db"), path("link")).unwrap();
    symlink("/dev/null", path("device")).unwrap();
    fs::create_dir(path("folder")).unwrap();
    let log = path("raft.db");
    let run = |command: &str, output: &Path| {
        let words = command.split(' ').chain([output.to_str().unwrap(), log.to_str().unwrap()]);
        raftscope(words)
    };
    let before = stamps(dir.path());
    for name in ["raft.db", "hard", "notes", "link", "device", "folder"] {
        for command in ["report -o", "audit --db"] {
            let refused = run(command, &path(name)).expect_code(2);
            assert!(refused.stderr.contains("name another"), "{}\n{}", refused.line, refused.stderr);
        }
    }
    assert!(stamps(dir.path()) == before);

    // A link to an earlier page stays a link.
    run("report -o", &path("page.html")).expect_code(0);
    let page = fs::read(path("page.html")).unwrap();
    fs::write(path("page.html"), &page[..page.len() / 2]).unwrap();
    symlink(path("page.html"), path("latest")).unwrap();
    run("report -o", &path("latest")).expect_code(0);
    assert!(path("latest").is_symlink() && fs::read(path("page.html")).unwrap() == page);
}
