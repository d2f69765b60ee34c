//! Followers beside a stand-in server: what they serve, and what time alone changes.

use std::fs;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;

use serde_json::Value;
use tempfile::TempDir;

use super::Metrics;
use crate::follow::program::Following;
use crate::follow::recordings::Playback;
use crate::ledger::file::released;
use crate::support::archives::unpack_into;
use crate::support::commands::{fixture, run, run_to};
use crate::support::scrape::{http_request, scrape_until};
use crate::support::synth::history::{Entry, LogType};
use crate::support::synth::server::{Backend, StandInServer};

const NIGHT: &str = "night-1/server.tar.gz";

fn server_with(entries: usize) -> (TempDir, StandInServer, Playback) {
    let dir = tempfile::tempdir().unwrap();
    let mut server = StandInServer::new(dir.path(), Backend::Bolt);
    let mut playback = Playback::of(&[NIGHT]);
    playback.play(entries, &mut server, u64::MAX);
    (dir, server, playback)
}

/// Appends a leader's barrier at `index`, dated `seconds` later than the recording's entry `after`.
fn barrier(server: &mut StandInServer, index: u64, after: u64, seconds: i64) {
    let filter = format!("index={after}");
    let entry = &run_to(0, &["logs", "--format", "ndjson", "--filter", &filter, &fixture(NIGHT)]).ndjson()[0];
    let time = entry["AppendedAt"].as_str().unwrap().parse::<jiff::Timestamp>().unwrap().as_nanosecond() as i64;
    let term = entry["Term"].as_u64().unwrap();
    let appended_at = Some(time + seconds * 1_000_000_000);
    server.append(&[Entry { index, term, kind: LogType::Barrier, data: Vec::new(), appended_at }]);
}

pub(super) struct Serving {
    pub(super) following: Following,
    pub(super) address: SocketAddr,
}

impl Serving {
    pub(super) fn start(command: &[&str], path: &Path) -> Self {
        let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let following =
            Following::with(&[command, &["--follow", "--metrics-listen", &address.to_string()]].concat(), path);
        Serving { following, address }
    }

    #[track_caller]
    pub(super) fn scrape_until(&self, is_done: impl Fn(&Metrics) -> bool) -> Metrics {
        Metrics::parse(&scrape_until(self.address, |text| is_done(&Metrics::parse(text))))
    }
}

#[test]
#[ignore = "slow"]
fn both_followers_serve_what_a_single_run_prints_and_their_durations_advance() {
    let (dir, mut server, mut playback) = server_with(174);
    let out = tempfile::tempdir().unwrap();
    let ledger = out.path().join("ledger.db").display().to_string();
    let followers = [&["doctor"][..], &["audit", "--db", &ledger]].map(|command| Serving::start(command, dir.path()));
    playback.play(usize::MAX, &mut server, u64::MAX);
    let once = Metrics::of(&[dir.path().to_str().unwrap()]);
    for follower in &followers {
        let served = follower.scrape_until(|metrics| metrics.value("last_index") == once.value("last_index"));
        for name in ["incident_start_timestamp_seconds", "job_working_allocations", "first_index", "gaps"] {
            assert!(!once.samples(name).is_empty(), "{name}");
            assert_eq!(served.samples(name), once.samples(name));
        }
        let has_grown = |later: &Metrics, name| later.value(name) > served.value(name);
        follower.scrape_until(|later| {
            has_grown(later, "incident_duration_seconds") && has_grown(later, "last_entry_age_seconds")
        });
    }
    let recorded = followers[1].scrape_until(|_| true);
    assert!(recorded.value("ledger_size_bytes") > Some(0.0));
    let mut commands: Vec<_> =
        recorded.samples("incident_info").iter().filter_map(|one| one.labels.get("next").cloned()).collect();
    commands.retain(|next| next.starts_with("raftscope history"));
    assert!(!commands.is_empty() && commands.iter().all(|next| next.ends_with(&ledger)), "{commands:?}");
}

#[test]
#[ignore = "runs in CI"]
fn a_restarted_recorder_serves_the_ids_that_its_ledger_had() {
    for (case, paged) in
        [("first-problem-ended", "aab16dea0380"), ("collected", "1bd3c1aab819"), ("rebuilt", "2b4b8cbe149d")]
    {
        let (dir, ledger) = released(10, case);
        unpack_into(fixture(&format!("ledgers/paging/{case}.tar.xz")), dir.path());
        assert!(Metrics::of(&[&ledger]).by("incident_open", "incident").contains_key(paged));
        // The first recorder migrates the ledger, and the second resumes from a checkpoint.
        for _ in 0..2 {
            let recorder = Serving::start(&["audit", "--db", &ledger], &dir.path().join("raft"));
            let served = recorder.scrape_until(|metrics| metrics.value("incident_open").is_some());
            recorder.following.terminate();
            let kept = Metrics::of(&[&ledger]);
            assert!(served.by("incident_open", "incident").contains_key(paged), "{case}");
            for name in ["incident_open", "incident_start_timestamp_seconds"] {
                let served = served.samples(name);
                let kept = kept.samples(name);
                assert!(kept.iter().all(|sample| served.contains(sample)), "{case}: {served:?} {kept:?}");
            }
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_problem_opens_while_no_entry_comes_and_stays_out_of_the_ledger() {
    // Entry 30 places the first allocations of `web`. They get a minute to start a task.
    let (dir, mut server, _) = server_with(30);
    barrier(&mut server, 31, 30, 58);
    let path = dir.path().to_str().unwrap();
    assert_eq!(run_to(0, &["doctor", "--json", path]).json()["problems"], Value::Array(Vec::new()));
    let out = tempfile::tempdir().unwrap();
    let ledger = out.path().join("ledger.db").display().to_string();
    let recorder = Serving::start(&["audit", "--db", &ledger], dir.path());
    let doctor = Following::with(&["doctor", "--follow"], dir.path());
    let early = doctor.next();
    assert_eq!([&early["object"], &early["severity"]], ["web", "warning"]);
    let served = recorder.scrape_until(|metrics| metrics.value("incident_open").is_some());
    assert_eq!(early["incident"], served.samples("incident_open")[0].labels["incident"]);
    assert_eq!(run_to(0, &["doctor", "--json", &ledger]).json()["problems"], Value::Array(Vec::new()));

    // The next entry opens the same problem, so nothing new is reported.
    barrier(&mut server, 32, 30, 62);
    assert_eq!(run_to(0, &["doctor", "--json", path]).json()["problems"][0]["id"], early["id"]);
    assert!(doctor.terminate().iter().all(|line| line["id"] != early["id"]));
}

#[test]
#[ignore = "runs in CI"]
fn a_problem_that_time_ends_is_printed_as_ended_once() {
    use raftscope::doctor::{Mark, Problem};
    use raftscope::types::Index;

    let open: Problem =
        serde_json::from_value(run(&["doctor", "--json", &fixture(NIGHT)]).json()["problems"][0].clone()).unwrap();
    let at = |index| Mark { index: Index(index), ..Mark::default() };
    let mut feed = raftscope::run::feed::ProblemFeed::after(Index(u64::MAX));
    assert_eq!(feed.news(vec![open.clone()], at(10)).len(), 1);
    let mut ends_at = |index| {
        let mut ended = open.clone();
        ended.open = false;
        ended.until = Some(at(index));
        feed.news(vec![ended], at(index)).len()
    };
    assert_eq!([10, 10, 11].map(&mut ends_at), [1, 0, 0]);
}

#[test]
#[ignore = "runs in CI"]
fn a_log_that_cannot_be_read_is_counted_and_changes_no_diagnosis() {
    let (dir, _server, _) = server_with(174);
    let follower = Serving::start(&["doctor"], dir.path());
    assert_eq!(follower.scrape_until(|_| true).value("read_errors_total"), Some(0.0));
    fs::remove_file(dir.path().join("raft.db")).unwrap();
    let failing = follower.scrape_until(|metrics| metrics.value("read_errors_total") > Some(0.0));
    let later = follower.scrape_until(|later| {
        later.value("read_errors_total") > failing.value("read_errors_total").map(|errors| errors + 6.0)
    });
    assert_eq!(later.samples("incident_duration_seconds"), failing.samples("incident_duration_seconds"));
    assert!(later.value("incident_open").is_some());
}

#[test]
fn only_the_flag_opens_a_port_and_an_idle_client_blocks_nobody() {
    let sockets = |following: &Following| {
        let files = fs::read_dir(format!("/proc/{}/fd", following.id())).unwrap();
        let links: Vec<_> = files.filter_map(|file| fs::read_link(file.ok()?.path()).ok()).collect();
        let tcp = fs::read_to_string("/proc/net/tcp").unwrap();
        let inodes = tcp.lines().filter_map(|line| line.split_whitespace().nth(9));
        inodes.filter(|inode| links.iter().any(|link| *link == Path::new(&format!("socket:[{inode}]")))).count()
    };
    let (dir, _server, _) = server_with(174);
    let follower = Serving::start(&["doctor"], dir.path());
    assert!(sockets(&follower.following) > 0);
    assert_eq!(sockets(&Following::with(&["doctor", "--follow"], dir.path())), 0);
    let _idle = TcpStream::connect(follower.address).unwrap();
    for (request, status) in [("GET /metrics?x=1", "200"), ("GET /", "404"), ("POST /metrics", "405")] {
        assert_eq!(http_request(follower.address, request).split(' ').nth(1), Some(status), "{request}");
    }
}
