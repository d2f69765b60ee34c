//! The recorder beside a cluster that is lost and rebuilt from a backup, with a lower, a higher and an equal term.

use std::cmp::Ordering;
use std::fs;

use serde_json::Value;

use super::acts::{Act, Users};
use super::cluster::Cluster;
use super::{Recorder, raftscope};
use crate::agent::{eventually, stdout_of, text};
use crate::dice::{Dice, seed};

/// Waits until the ledger has the act, and restarts the recorder whenever it has ended, as a service manager would.
fn record(recorder: &mut Recorder, cluster: &Cluster, act: &Act) {
    let has_it = eventually(|| {
        if recorder.0.try_wait().unwrap().is_some() {
            *recorder = Recorder::start(cluster, 0);
        }
        history(cluster)?.iter().any(|event| is_listed(act, event) && event["standing"].is_null()).then_some(())
    });
    has_it.expect("the ledger does not grow");
}

fn history(cluster: &Cluster) -> Option<Vec<Value>> {
    serde_json::from_slice(&raftscope(cluster, "history --json ledger.db").output().unwrap().stdout).ok()
}

fn is_listed(act: &Act, event: &Value) -> bool {
    let target = text(event, if event["job"] == "" { "object" } else { "job" });
    let time: Option<jiff::Timestamp> = event["time"].as_str().and_then(|time| time.parse().ok());
    event["index"] == act.index
        && [text(event, "by"), text(event, "accessor"), target] == [&act.by, &act.accessor, &act.target]
        && time.is_some_and(|time| act.sent.contains(&time))
}

#[test]
#[ignore = "needs Nomad 1.11.3"]
fn every_act_of_both_clusters_is_recorded_once() {
    let mut cluster = Cluster::start();
    let mut dice = Dice(seed(0x5eed_0043));
    cluster.elect_until(5);
    let mut recorder = Recorder::start(&cluster, 0);
    let mut users = Users::new(&cluster);
    let mut undone = Vec::new();
    let mut orders = Vec::new();
    for wanted in [Ordering::Less, Ordering::Greater, Ordering::Equal] {
        users.perform(20, &cluster, &mut dice);
        let _ = fs::remove_file(cluster.dir().join("backup.snap"));
        stdout_of(&mut cluster.nomad("operator snapshot save backup.snap"));
        let saved = users.memory();
        let first_lost = users.acts.len();
        users.perform(15, &cluster, &mut dice);
        record(&mut recorder, &cluster, users.acts.last().unwrap());
        undone.extend(first_lost..users.acts.len());

        let term = cluster.term();
        let root = cluster.root.clone();
        cluster.lose_all_servers();
        cluster.elect_until(term.saturating_add_signed(wanted as i64) * u64::from(wanted != Ordering::Less));
        orders.push(cluster.term().cmp(&term));
        stdout_of(&mut cluster.nomad("operator snapshot restore backup.snap"));
        cluster.root = root;
        users.go_back_to(saved);
        users.perform(10, &cluster, &mut dice);
        record(&mut recorder, &cluster, users.acts.last().unwrap());
    }
    // A split vote can skip a term, which makes one case the same as another.
    println!("the new terms were {orders:?}");

    let events = history(&cluster).unwrap();
    for (number, act) in users.acts.iter().enumerate() {
        let found: Vec<&Value> = events.iter().filter(|event| is_listed(act, event)).collect();
        let [event] = found[..] else { panic!("{act:?} is listed as {found:#?}") };
        assert_eq!(event["standing"] == "undone", undone.contains(&number), "{act:?}\n{event}");
    }
    stdout_of(&mut raftscope(&cluster, "info ledger.db"));
}
