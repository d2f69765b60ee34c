//! The evidence lists the files beside a log, and a replay hands them out only with the state that they describe.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use raftscope::evidence::server_files::{PeersFile, ServerFiles};
use raftscope::fsm::state::State;
use raftscope::replay::follow::{FollowPlan, FollowStep, Follower};
use raftscope::replay::range::{LogMoment, Range};
use raftscope::replay::{self, ReplayPlan, ReplaySource, Replayed, Subscriber};
use tempfile::{TempDir, tempdir};
use zip::write::SimpleFileOptions;

use crate::support::archives::unpack_into;
use crate::support::commands::{fixture, run, run_to};

const KEY: &str = "1d6a12ad-7df1-3c21-9bd0-0d810c2632b0";
const FAILING: &str = "reports/snapshots-keep-failing/raft.tar.xz";

/// Returns a data directory whose keystore has only [`KEY`].
fn data_dir() -> TempDir {
    let dir = tempdir().unwrap();
    unpack_into(fixture("reports/key-not-in-keystore/raft.tar.xz"), dir.path());
    dir
}

fn files_of(path: &Path) -> Option<ServerFiles> {
    Some(replay::open(path).unwrap().log.facts().server_files?.files.clone())
}

fn tar_of(dir: &Path) -> PathBuf {
    let path = dir.join("server.tar");
    let mut tar = tar::Builder::new(fs::File::create(&path).unwrap());
    tar.append_dir_all("server", dir.join("server")).unwrap();
    tar.finish().unwrap();
    path
}

#[test]
fn every_path_to_a_server_gives_the_same_files() {
    let dir = data_dir();
    fs::write(dir.path().join("server/raft/peers.json"), "[]").unwrap();
    let expected = ServerFiles {
        node_id: fs::read_to_string(dir.path().join("server/node-id")).ok(),
        raft_protocol: Some(3),
        peers: Some(PeersFile::Servers(Vec::new())),
        has_peers_info: true,
        are_snapshots_listed: true,
        failed_snapshots: None,
        keystore: Some(BTreeSet::from([KEY.to_owned()])),
    };
    let paths = ["", "server", "server/raft", "server/raft/raft.db"].map(|path| dir.path().join(path));
    for path in paths.into_iter().chain([tar_of(dir.path())]) {
        assert_eq!(files_of(&path).as_ref(), Some(&expected), "{}", path.display());
    }
}

#[test]
fn an_empty_keystore_differs_from_a_missing_one_also_in_archives() {
    let dir = data_dir();
    let keystore = dir.path().join("server/keystore");
    fs::remove_file(keystore.join(format!("{KEY}.nks.json"))).unwrap();
    let zip_path = dir.path().join("server.zip");
    let mut zip = zip::ZipWriter::new(fs::File::create(&zip_path).unwrap());
    zip.add_directory("server/keystore", SimpleFileOptions::default()).unwrap();
    zip.start_file("server/raft/raft.db", SimpleFileOptions::default()).unwrap();
    std::io::copy(&mut fs::File::open(dir.path().join("server/raft/raft.db")).unwrap(), &mut zip).unwrap();
    zip.finish().unwrap();
    for path in [dir.path().to_owned(), tar_of(dir.path()), zip_path] {
        assert_eq!(files_of(&path).unwrap().keystore, Some(BTreeSet::new()), "{}", path.display());
    }

    fs::remove_dir(keystore).unwrap();
    for path in [dir.path().to_owned(), tar_of(dir.path())] {
        assert_eq!(files_of(&path).unwrap().keystore, None, "{}", path.display());
    }
}

/// A link to nothing cannot be opened, so only its name can have been read.
#[cfg(unix)]
#[test]
fn only_the_names_in_a_keystore_are_read() {
    let dir = data_dir();
    for name in ["a.nks.json", "b.awskms.nks.json", "c.nks.json.bak"] {
        std::os::unix::fs::symlink("nothing", dir.path().join("server/keystore").join(name)).unwrap();
    }
    assert_eq!(files_of(dir.path()).unwrap().keystore, Some([KEY, "a", "b"].map(String::from).into()));
}

/// If the search opened the file in the keystore, it would find a log there.
#[test]
fn a_search_opens_no_file_of_a_keystore() {
    let log = fs::read(data_dir().path().join("server/raft/raft.db")).unwrap();
    for (folder, is_found) in [("other", true), ("keystore", false)] {
        let dir = tempdir().unwrap();
        let folder = dir.path().join("host/data/server").join(folder);
        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join(format!("{KEY}.nks.json")), &log).unwrap();
        assert_eq!(replay::open(dir.path()).is_ok(), is_found, "{}", folder.display());
    }
}

#[test]
fn a_copy_that_may_have_lost_files_lists_none() {
    let dir = data_dir();
    let raft = dir.path().join("server/raft");
    let log = fs::read(raft.join("raft.db")).unwrap();
    for copy in [dir.path().join("raft.db"), raft.join("raft.db.old")] {
        fs::write(&copy, &log).unwrap();
        assert_eq!(files_of(&copy), None, "{}", copy.display());
    }

    let files = [("raft/raft.db", &log[..]), ("raft/peers.json", b"[]"), ("raft/version", &[b'3'; 2000])];
    let tar = crate::support::synth::tar::tarred(&files).unwrap();
    let cut = dir.path().join("cut.tar");
    fs::write(&cut, &tar[..tar.len() - 2000]).unwrap();
    assert_eq!(files_of(&cut), None);
}

#[test]
fn a_huge_or_deeply_nested_peers_file_costs_little() {
    let dir = data_dir();
    let path = dir.path().join("server/raft/peers.json");
    fs::File::create(&path).unwrap().set_len(1 << 36).unwrap();
    assert_eq!(files_of(dir.path()).unwrap().peers, Some(PeersFile::Unread));
    fs::write(&path, "[".repeat(200_000)).unwrap();
    assert_eq!(files_of(dir.path()).unwrap().peers, Some(PeersFile::InvalidJson { line: 1 }));
}

#[derive(Default)]
struct ReceivedFiles(Vec<ServerFiles>);

impl Subscriber for ReceivedFiles {
    fn entry(&mut self, _: Replayed<'_>) {}

    fn server_files(&mut self, files: &ServerFiles, _: &State) {
        self.0.push(files.clone());
    }
}

#[test]
fn only_the_real_state_after_the_last_entry_has_the_files() {
    for (until, is_altered, expected) in [(132, false, 1), (131, false, 0), (132, true, 0)] {
        let mut source = ReplaySource::open(fixture(FAILING).as_ref(), ()).unwrap();
        source.altered.extend(is_altered.then(|| "skip 5".to_owned()));
        let range = Range { since: None, until: Some(LogMoment::At(until)) };
        let mut replay = source.replay(&ReplayPlan { range, ..ReplayPlan::default() }, ()).unwrap().unwrap();
        let mut received = ReceivedFiles::default();
        replay.run(&mut [&mut received]).unwrap();
        assert_eq!(received.0.len(), expected, "until {until}, altered: {is_altered}");
    }
}

#[test]
fn a_follower_notices_a_new_file_without_a_new_entry() {
    let dir = data_dir();
    let mut follower = Follower::new(dir.path(), FollowPlan::default());
    let mut replay = follower.start(()).unwrap().unwrap();
    let mut received = ReceivedFiles::default();
    let mut advance = || follower.advance(&mut replay, &mut [&mut received], ()).unwrap();
    assert_eq!([advance(), advance()], [FollowStep::Grew, FollowStep::Idle]);
    fs::write(dir.path().join("server/raft/peers.json"), "").unwrap();
    assert_eq!([advance(), advance()], [FollowStep::Grew, FollowStep::Idle]);
    let peers: Vec<_> = received.0.into_iter().map(|files| files.peers).collect();
    assert_eq!(peers, [None, Some(PeersFile::Blank)]);
}

#[test]
fn unfinished_snapshots_get_one_warning_and_the_indexes_of_their_folders() {
    let info = run_to(0, &["info", "--json", &fixture(FAILING)]);
    let report = info.json();
    let indexes: Vec<_> = report["snapshots"].as_array().unwrap().iter().map(|row| row["index"].as_u64()).collect();
    assert_eq!(indexes, [44, 68, 85, 100, 119, 132, 132].map(Some));
    for messages in [info.stderr, run_to(0, &["audit", &fixture(FAILING)]).stderr] {
        assert_eq!(messages.matches("warning:").count(), 1, "{messages}");
    }
}

#[test]
fn unfinished_snapshots_get_their_warning_unless_the_doctor_reports_them() {
    let path = fixture(FAILING);
    for (command, expected) in
        [(&["state"][..], 1), (&["history", "--all"], 1), (&["doctor", "--until", "131"], 1), (&["doctor"], 0)]
    {
        let messages = run(&[command, &[path.as_str()]].concat()).stderr;
        assert_eq!(messages.matches("7 snapshots were never finished").count(), expected, "{command:?}: {messages}");
    }
}
