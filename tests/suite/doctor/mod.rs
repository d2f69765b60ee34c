//! Tests `doctor` on recordings of real servers. Each file has one subject, and `replays.rs` shares the answers
//! between the tests.
//!
//! Tests assert facts, such as entries and severities, and leave the wording to snapshots. If a snapshot must lack
//! something, the name or the comment of its test says so. This command rewrites the snapshots:
//!
//! ```text
//! INSTA_UPDATE=always cargo test --test suite -- --include-ignored doctor:: --skip laws::
//! ```

mod batch_runs;
mod before_snapshot;
mod bulk_stops;
mod causes;
mod checks;
mod claims;
mod collected_jobs;
mod command;
mod counts;
mod downtime;
mod endings;
mod excerpts;
mod headlines;
mod held_jobs;
mod ids;
mod incidents;
mod job_conditions;
mod labelled_nights;
#[cfg(unix)]
mod laws;
mod lost_events;
mod named_objects;
mod next;
mod node_contacts;
mod outages;
mod placement;
mod plugins_and_services;
mod pool_queues;
mod post_mortems;
mod printed_states;
mod recipe;
mod reconnects;
mod repairs;
mod repeats;
mod replays;
mod scenarios;
mod server_files;
mod settings;
mod severity;
mod stops;
mod system_jobs;
mod templates;
mod text;

use std::collections::BTreeSet;

use serde_json::Value;

use crate::support::cases::{self, read_text};
use excerpts::{lines_about, paragraphs_about, sentences};
use replays::{all_problems, answer, doctor_text, exit_code, printed, problems, problems_at, report, report_at};

const NIGHT_1: &str = "night-1/server.tar.gz";
const NIGHT_2: &str = "incidents/night-2/server.tar.gz";

const LONG_NIGHT: &str = "incidents/long-night/server.tar.gz";
const DEPENDENCIES: &str = "incidents/dependencies/server.tar.xz";
const VAULT_NIGHT: &str = "vault-night/server.tar.gz";
const CHECKS_A: &str = "incidents/health-checks/a-after.tar.xz";
const VERDICTS: &str = "incidents/verdicts/server.tar.xz";
const ORDINARY_DAY: &str = "incidents/ordinary-day/raft.tar.xz";
const SILENT_OUTAGES: &str = "incidents/silent-outages/raft.tar.xz";
const RENAMED_GROUP: &str = "reports/group-renamed/raft.tar.xz";
const FIRST_WEEK: &str = "incidents/first-week/raft.tar.xz";
const POST_MORTEM: &str = "post-mortem/acl-end.tar.xz";
const CHECKS_B: &str = "incidents/health-checks/b-after.tar.xz";
const CLIENT_UPGRADE: &str = "incidents/client-upgrade/raft.tar.zst";
const DOCKER: &str = "incidents/docker-deploys/later.tar.xz";
const DRAIN: &str = "post-mortem/acl.tar.xz";
const EARLY_NIGHT: &str = "incidents/long-night/early.tar.gz";
const FLEET_60: &str = "incidents/fleet-60/raft.tar.zst";
const FLEET_OPERATIONS: &str = "incidents/fleet-operations/raft.tar.zst";
const HARMFUL: &str = "repairs/harmful.tar.xz";
const OUTAGES_AFTER_40S: &str = "reports/long-outages/after-40s.snap";
const OUTAGES_AFTER_5M: &str = "reports/long-outages/after-5m.snap";
const OUTAGES_AFTER_12M: &str = "reports/long-outages/after-12m.snap";
const SERVING: &str = "incidents/serving/raft.tar.xz";
const STORE_DAY: &str = "incidents/store-day/raft.tar.xz";

// These are the last entries of the logs whose shared replay runs to the end.
const CHECKS_B_END: u64 = 1372;
const HARMFUL_END: u64 = 859;
const SERVING_END: u64 = 692;
const STORE_DAY_END: u64 = 2895;

fn list(value: &Value) -> &[Value] {
    value.as_array().unwrap()
}

fn texts(values: &Value) -> BTreeSet<&str> {
    list(values).iter().map(|name| name.as_str().unwrap()).collect()
}

fn truth(folder: &str) -> Value {
    serde_json::from_str(&read_text(&cases::fixture(folder).join("truth.json"))).unwrap()
}

fn still_open(mut problems: Vec<Value>) -> Vec<Value> {
    problems.retain(|problem| problem["open"] == true);
    problems
}

/// Keeps the problems of one object, whether they are open or have ended.
fn all_of(object: &str, mut problems: Vec<Value>) -> Vec<Value> {
    problems.retain(|problem| problem["object"] == object);
    problems
}

/// Keeps the open problems of one object, which must have at least one.
#[track_caller]
fn open_of(object: &str, problems: Vec<Value>) -> Vec<Value> {
    let own = still_open(all_of(object, problems));
    assert!(!own.is_empty(), "{object} has no open problem");
    own
}

/// The only problem of a check and an object, open or ended.
fn problem(evidence: &str, name: &str) -> Value {
    let all = all_problems(evidence);
    let found: Vec<_> = names(&all).into_iter().zip(&all).filter(|(own, _)| own == name).collect();
    assert_eq!(found.len(), 1, "{name} in {:?}", names(&all));
    found[0].1.clone()
}

/// `check object` of each.
fn names(problems: &[Value]) -> Vec<String> {
    problems.iter().map(|p| format!("{} {}", p["check"].as_str().unwrap(), p["object"].as_str().unwrap())).collect()
}
