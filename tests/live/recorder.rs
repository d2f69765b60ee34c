//! `record` beside one of three real servers, through compactions, a killed leader, a restore, and ten
//! `kill -9` of the recorder. `RAFTSCOPE_LONG=1` performs 2,000 acts in place of 400.

mod acts;
pub mod cluster;
mod rebuild;

use std::fs::{self, File};
use std::process::{Child, Command};
use std::time::Duration;

use serde_json::Value;

use crate::agent::{eventually, stdout_of, text};
use crate::dice::{Dice, seed};
use crate::sampling;
use acts::Users;
use cluster::Cluster;

/// A round writes fewer entries than a server keeps, and ends when the ledger has them. So a slow machine leaves no gap.
const ACTS_PER_ROUND: usize = 20;
const KILLS: usize = 10;

fn raftscope(cluster: &Cluster, line: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
    command.args(line.split(' ')).current_dir(cluster.dir());
    command
}

/// Dropping it is a `kill -9`.
struct Recorder(Child);

impl Recorder {
    fn start(cluster: &Cluster, server: usize) -> Self {
        let log = File::options().create(true).append(true).open(cluster.dir().join("recorder.log")).unwrap();
        let mut command = raftscope(cluster, &format!("record --keep-specs ledger.db s{server}"));
        Recorder(command.stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap())
    }

    fn wait_for(&mut self, cluster: &Cluster, index: u64) {
        let reached = eventually(|| {
            assert_eq!(self.0.try_wait().unwrap(), None, "the recorder has ended");
            let info = raftscope(cluster, "info --json ledger.db").output().unwrap();
            serde_json::from_slice::<Value>(&info.stdout).ok().filter(|info| info["last_index"].as_u64() >= Some(index))
        });
        assert_eq!(reached.expect("the ledger does not grow")["complete"], true);
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
#[ignore = "needs Nomad 1.11.3"]
fn every_act_is_recorded_once() {
    let (rounds, least_compactions) = if std::env::var_os("RAFTSCOPE_LONG").is_some() { (100, 20) } else { (20, 4) };
    let mut cluster = Cluster::start();
    let mut dice = Dice(seed(0x5eed_0035));
    let server = cluster.leader();
    let mut recorder = Recorder::start(&cluster, server);
    let mut users = Users::new(&cluster);
    for round in 1..=rounds {
        let killed = (round == rounds / 2 - 1).then(|| cluster.leader());
        if let Some(leader) = killed {
            cluster.kill(leader);
        }
        if round == rounds * 3 / 4 {
            stdout_of(&mut cluster.nomad("operator snapshot save backup.snap"));
            stdout_of(&mut cluster.nomad("operator snapshot restore backup.snap"));
        }
        let early = dice.below(ACTS_PER_ROUND);
        users.perform(early, &cluster, &mut dice);
        if round % (rounds / KILLS) == 0 {
            std::thread::sleep(Duration::from_millis(dice.below(600) as u64));
            drop(recorder);
            users.perform(ACTS_PER_ROUND - early, &cluster, &mut dice);
            recorder = Recorder::start(&cluster, server);
        } else {
            users.perform(ACTS_PER_ROUND - early, &cluster, &mut dice);
        }
        if let Some(leader) = killed {
            cluster.spawn(leader);
        }
        recorder.wait_for(&cluster, users.acts.last().unwrap().index);
    }
    stdout_of(Command::new("sh").args(["-c", &format!("kill -TERM {}", recorder.0.id())]));
    assert!(recorder.0.wait().unwrap().success());

    let compactions =
        fs::read_to_string(cluster.dir().join(format!("s{server}.log"))).unwrap().matches("compacting logs").count();
    println!("{} acts, {} failed requests, {compactions} compactions", users.acts.len(), users.failures);
    assert!(compactions >= least_compactions);
    check_ledger(&cluster, &users);
    stdout_of(
        cluster
            .nomad("job validate")
            .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/deploy/nomad/raftscope-record.nomad.hcl")),
    );
}

fn check_ledger(cluster: &Cluster, users: &Users) {
    let events: Vec<Value> =
        serde_json::from_slice(&stdout_of(&mut raftscope(cluster, "history --json ledger.db"))).unwrap();
    for act in &users.acts {
        let found: Vec<&Value> = events.iter().filter(|event| event["index"] == act.index).collect();
        let [event] = found[..] else { panic!("{act:?} is listed as {found:#?}") };
        let target = text(event, if event["job"] == "" { "object" } else { "job" });
        assert_eq!(
            [text(event, "by"), text(event, "accessor"), target],
            [&act.by, &act.accessor, &act.target],
            "{event}"
        );
        assert!(act.kinds.contains(&text(event, "kind")), "{act:?}\n{event}");
    }
    let submissions = users.acts.iter().filter_map(|act| Some((act, act.file.as_ref()?)));
    for (act, file) in sampling::every_nth(4, submissions) {
        let spec = stdout_of(&mut raftscope(cluster, &format!("spec {} --until {} ledger.db", act.target, act.index)));
        assert_eq!(String::from_utf8(spec).unwrap(), *file, "{act:?}");
    }
    let sent = events.iter().filter(|event| !["", "server"].contains(&text(event, "by"))).count();
    assert!(sent <= users.acts.len() + users.failures, "{sent} events have a sender");
    let count = |kind: &str| events.iter().filter(|event| event["kind"] == kind).count();
    assert!(count("elected") >= 2 && count("restored") == 1);
}
