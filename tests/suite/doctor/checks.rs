//! Each check finds its symptom in a recording of real servers, and leaves a look-alike alone. A snapshot shows what
//! `doctor` prints at that moment. `scenarios/` has a readable story for each check.

use super::{
    CHECKS_A, DEPENDENCIES, DRAIN, EARLY_NIGHT, LONG_NIGHT, NIGHT_1, NIGHT_2, ORDINARY_DAY, POST_MORTEM, RENAMED_GROUP,
    SILENT_OUTAGES, VAULT_NIGHT, VERDICTS, all_of, all_problems, answer, names, open_of, problem, problems,
    problems_at, sentences, still_open, texts,
};
use crate::support::commands::{fixture, run_to};
use crate::support::transcript::{snapshot, transcript};

const BULK_STOPS: &str = "incidents/bulk-stops/raft.tar.zst";
const CLAIM: &str = "incidents/night-2/claim/server.tar.gz";
const CLONED: &str = "reports/cloned-node/raft.tar.gz";
const DUPLICATE: &str = "incidents/night-2/duplicate-name/server.tar.gz";
const FAILING_SNAPSHOTS: &str = "reports/snapshots-keep-failing/raft.tar.xz";
const FLAPPING: &str = "reports/leader-flapping/raft.tar.gz";
const KILLED: &str = "reports/batch-killed-by-drain/raft.tar.gz";
const LOST_KEY: &str = "reports/key-not-in-keystore/raft.tar.xz";
const RECONNECT: &str = "reports/reconnect-kills-1.10/raft.tar.gz";
const STUCK_CLAIM: &str = "reports/csi-stuck-claim/raft.tar.gz";
const UNREGISTERED: &str = "reports/service-not-registered/raft.tar.xz";
const UNUSED_PEERS: &str = "reports/peers-json-not-used/raft.tar.xz";
const VOLUMES: &str = "reports/host-volume-kept/raft.tar.gz";
const STALLED: &str = "incidents/night-2/stalled/server.tar.gz";

/// An object right after an entry.
struct At(&'static str, u64);

/// Whether the check finds its symptom, in a problem of its own or in a stage of an outage.
fn is_open(check: &str, log: &str, At(object, entry): At) -> bool {
    // A shared replay neither runs the audit, which finds wrong counts, nor sees the files beside the log.
    let found = if check == "wrong_count" || object == "server" {
        problems(log, &["--until", &entry.to_string()])
    } else {
        problems_at(log, entry)
    };
    still_open(all_of(object, found)).iter().any(|problem| {
        let mut stages = problem["stages"].as_array().into_iter().flatten();
        problem["check"] == check || stages.any(|stage| stage["check"] == check && stage["until"].is_null())
    })
}

/// Returns true if the state has a job, node, service, variable, volume or token with exactly this name.
fn exists(log: &str, At(object, entry): At) -> bool {
    const TABLES: &str = "Jobs,Nodes,ServiceRegistrations,Variables,HostVolumes,ACLTokens";
    const NAMES: &str = "[.[][] | .Name, .ServiceName, .Path | values]";
    let names = answer(&["state", "--until", &entry.to_string(), "--tables", TABLES, "--jq", NAMES], log).json();
    texts(&names).contains(object)
}

/// Returns the last of the values, so that an optional part of a row overrides its default.
fn last<T: Copy>(values: &[T]) -> T {
    values[values.len() - 1]
}

macro_rules! checks {
    ($(
        $(#[$attribute:meta])*
        $check:ident in $log:ident:
        $sick:literal at $fires:literal $(until $ends:literal)? $(shown by $options:literal)?,
        not $well:literal at $calm:literal $(removed at $removal:literal)?,
    )*) => {
        pub const RECORDED: &[&str] = &[$(stringify!($check)),*];

        /// Returns the entries of a log that the rows ask about.
        pub fn entries_in(log: &str) -> Vec<u64> {
            let mut entries = Vec::new();
            $(if log == $log {
                entries.extend([$fires, $($ends,)? $calm]);
            })*
            entries
        }

        $(
            $(const _: () = assert!($ends > $fires, "a problem cannot end before it begins");)?

            #[test]
            $(#[$attribute])*
            fn $check() {
                let check = stringify!($check);
                assert!(is_open(check, $log, At($sick, $fires)), "it does not fire");
                $(assert!(!is_open(check, $log, At($sick, $ends)), "it does not end");)?
                let look_alike = At($well, last(&[$calm, $($removal - 1)?]));
                assert!($well == $sick || exists($log, look_alike), "the look-alike does not exist");
                assert!(!is_open(check, $log, At($well, $calm)), "it fires for the look-alike");

                let selection = last(&[$sick, $($options)?]);
                snapshot!(check, transcript(&[&format!("doctor --until {} {selection} {}", $fires, $log)]));
            }
        )*
    };
}

// The `truth.json` of each recording says what its look-alikes are. A plain `cargo test` runs only the checks whose
// recordings are short.
//
// - A row has no `until` if its recording ends with the problem open.
// - `shown by` gives the options that select the problem for the snapshot, if the object's name cannot.
// - `removed at` gives the entry that removes the look-alike, if the state no longer has it.
checks! {
    #[ignore = "runs in CI"]
    unplaceable in NIGHT_2: "status-page" at 199 until 1203, not "node-exporter" at 199,
    #[ignore = "runs in CI"]
    allocs_lost in NIGHT_2: "redis" at 379 until 1217, not "kiosk" at 463,
    #[ignore = "runs in CI"]
    preempted in NIGHT_1: "crawler" at 347 until 395, not "fraud-model" at 385,
    #[ignore = "runs in CI"]
    crash_loop in NIGHT_2: "pricing" at 486 until 1272, not "sessions" at 486,
    #[ignore = "runs in CI"]
    cannot_start in NIGHT_2: "pdf" at 284 until 1238, not "catalog" at 284,
    #[ignore = "runs in CI"]
    template_waiting in NIGHT_2: "loyalty" at 308 until 1241, not "shipping" at 308,
    #[ignore = "runs in CI"]
    reschedules_exhausted in NIGHT_2: "webhooks" at 355 until 1238, not "webhooks" at 330,
    #[ignore = "runs in CI"]
    task_failed in NIGHT_2: "export-orders" at 284 until 1214, not "seed-data" at 284,
    #[ignore = "runs in CI"]
    checks_failed in CHECKS_A: "checkout" at 420 until 1100, not "sessions" at 420,
    too_few_running in STALLED: "slow" at 51 until 52, not "prompt" at 36,
    #[ignore = "runs in CI"]
    deployment_failed in NIGHT_2: "search" at 435 until 1241, not "reviews" at 291,
    #[ignore = "runs in CI"]
    deployment_reverted in NIGHT_1: "cart" at 224 until 234, not "checkout" at 224,
    deployment_paused in STALLED: "rolling" at 36 until 41, not "rolling" at 35,
    #[ignore = "runs in CI"]
    awaiting_promotion in NIGHT_2: "wishlist" at 310 until 1232, not "profile" at 310,
    #[ignore = "runs in CI"]
    runs_failing in NIGHT_2: "settle" at 460 until 1271, not "sitemap" at 460,
    #[ignore = "runs in CI"]
    launches_blocked in NIGHT_2: "compact" at 460 until 1216, not "compact" at 343,
    #[ignore = "runs in CI"]
    node_down in NIGHT_2: "cedar" at 376 until 1157, not "fir" at 376,
    #[ignore = "runs in CI"]
    node_flapping in NIGHT_1: "worker-b" at 279 until 418, not "worker-b" at 237,
    #[ignore = "runs in CI"]
    node_ineligible in NIGHT_1: "worker-c" at 187 until 297, not "worker-b" at 383,
    #[ignore = "runs in CI"]
    drain_unfinished in NIGHT_2: "birch" at 464 until 1109, not "fir" at 304,
    #[ignore = "runs in CI"]
    scheduler_paused in NIGHT_1: "scheduler" at 334 until 339 shown by "--filter index=334", not "scheduler" at 413,
    #[ignore = "runs in CI"]
    waiting_for_scheduler in NIGHT_1: "hotfix" at 335 until 345, not "thumbnailer" at 335,
    #[ignore = "runs in CI"]
    registration_rejected in NIGHT_2: "scheduler" at 1098 until 1099 shown by "--filter index=1098", not "scheduler" at 495,
    #[ignore = "runs in CI"]
    eval_flood in NIGHT_2: "storefront" at 600 until 1284, not "proxy" at 600,
    service_unregistered in UNREGISTERED: "api" at 103, not "api" at 92,
    #[ignore = "runs in CI"]
    stale_service in NIGHT_2: "banner-http" at 67 until 1236, not "storefront-http" at 284,
    #[ignore = "runs in CI"]
    missing_key in NIGHT_2: "config/smtp" at 21 until 1228, not "config/current" at 284,
    missing_volume in CLAIM: "postgres-data" at 37 until 50 shown by "--filter index=37", not "minio-data" at 37,
    duplicate_name in DUPLICATE: "queue" at 61 until 79, not "queue" at 50,
    #[ignore = "runs in CI"]
    wrong_count in NIGHT_2: "resize" at 307 until 1259, not "settle" at 460,
    evals_failing in RECONNECT: "till" at 44 until 47, not "till" at 43,
    #[ignore = "runs in CI"]
    misplaced in POST_MORTEM: "checkout" at 170 until 321, not "cart" at 170,
    frequent_elections in FLAPPING: "servers" at 30 shown by "--filter index=23", not "servers" at 28,
    #[ignore = "runs in CI"]
    claim_stuck in STUCK_CLAIM: "orders-data" at 78, not "orders-data" at 60,
    volume_unreachable in VOLUMES: "vol-keeps" at 17, not "vol-drops" at 18 removed at 18,
    #[ignore = "runs in CI"]
    driver_unhealthy in LONG_NIGHT: "dogwood" at 3432, not "ash" at 3432,
    #[ignore = "runs in CI"]
    token_expired in EARLY_NIGHT: "ci-legacy" at 1196, not "ci-deploy" at 1196,
    #[ignore = "runs in CI"]
    launches_missed in DEPENDENCIES: "tick" at 221 until 223, not "tick" at 100,
    #[ignore = "runs in CI"]
    plugin_unhealthy in DEPENDENCIES: "mockdisk" at 279, not "mockdisk" at 130,
    #[ignore = "runs in CI"]
    frequent_restarts in VAULT_NIGHT: "flag-proxy" at 1600, not "ratings" at 1600,
    #[ignore = "runs in CI"]
    frequent_rollbacks in VAULT_NIGHT: "recommend" at 1600, not "catalog" at 1600,
    #[ignore = "runs in CI"]
    voter_lost in VAULT_NIGHT: "servers" at 1479 shown by "--filter index=1479", not "servers" at 900,
    run_unfinished in KILLED: "reindex" at 39, not "export" at 39,
    node_id_shared in CLONED: "f35b44ea" at 87, not "f35b44ea" at 61,
    #[ignore = "runs in CI"]
    still_running in VERDICTS: "stubborn" at 339, not "once-stopped" at 339 removed at 316,
    #[ignore = "runs in CI"]
    stopped_in_bulk in BULK_STOPS: "restarted" at 160 until 183, not "pair-a" at 177,
    #[ignore = "runs in CI"]
    schedule_unreadable in VERDICTS: "local-time" at 15 until 285, not "tick" at 100,
    #[ignore = "runs in CI"]
    tasks_ended in SILENT_OUTAGES: "app-3" at 182 until 280, not "app-1" at 315,
    group_replaced in RENAMED_GROUP: "web" at 31 until 35, not "web" at 15,
    #[ignore = "runs in CI"]
    interrupted in ORDINARY_DAY: "bi-server" at 3000 until 3700, not "encoder" at 3000,
    #[ignore = "runs in CI"]
    deployment_stalled in LONG_NIGHT: "checkout" at 3810, not "reviews" at 3810,
    peers_json_unusable in UNUSED_PEERS: "server" at 13 shown by "--all", not "server" at 12,
    snapshots_failing in FAILING_SNAPSHOTS: "server" at 132 shown by "--all", not "server" at 131,
    key_not_in_keystore in LOST_KEY: "server" at 31 shown by "--all", not "server" at 30,
}

#[test]
fn a_misspelt_look_alike_does_not_exist() {
    assert!(exists(STALLED, At("prompt", 36)));
    assert!(!exists(STALLED, At("promp", 36)));
}

#[test]
#[ignore = "slow"]
fn the_end_of_an_outage_is_not_a_stalled_deployment() {
    assert!(!is_open("deployment_stalled", EARLY_NIGHT, At("mailer", 1019)));
}

/// The variable `app/new` has a key that still exists, so it must not be listed.
#[test]
fn the_broken_references_that_people_reported() {
    let cases = ["duplicate-index", "root-key-removed", "stale-service"];
    let logs = cases.map(|case| fixture(&format!("reports/{case}/raft.tar.gz")));
    snapshot!(logs.map(|log| run_to(1, &["doctor", &log]).to_string()).concat());
}

#[test]
#[ignore = "slow"]
fn garbage_collection_ends_no_outage() {
    let logged = open_of("invoicer", problems_at(NIGHT_2, 1098));
    assert_eq!(names(&logged), ["reschedules_exhausted invoicer"]);
    let saved = problems("incidents/night-2/backup.snap", &["--filter", "job=invoicer"]);
    assert_eq!(names(&saved), ["too_few_running invoicer"]);
    // It ran until 61. Without its allocations, the backup shows only that it was down by then.
    assert_eq!((&saved[0]["since"]["index"], &saved[0]["since"]["or_earlier"]), (&1098.into(), &true.into()));
}

#[test]
fn a_revert_is_not_dated_by_the_version_that_it_brings_back() {
    assert_eq!(names(&problems(NIGHT_1, &["--until", "224", "--filter", "job=cart"])), ["deployment_reverted cart"]);
}

#[test]
#[ignore = "runs in CI"]
fn a_first_failure_that_became_a_crash_loop_is_not_listed_as_ended() {
    assert_eq!(names(&all_of("payments", all_problems(NIGHT_1))), ["crash_loop payments"]);
}

/// By the server's API, entry 1012 created the 1,000th of 1,010 evaluations, and entry 1045 completed the eleventh.
#[test]
#[ignore = "slow"]
fn a_backlog_of_evaluations_is_a_flood_until_it_shrinks() {
    let found = all_problems("incidents/night-2/backlog/server.tar.xz");
    let flood = found.iter().find(|problem| problem["check"] == "eval_flood").unwrap();
    assert_eq!(["since", "until", "cause"].map(|key| &flood[key]["index"]), [1012, 1045, 11]);
    assert_eq!([&flood["object"], &flood["cause"]["by"]], ["scheduler", "oncall"]);
}

#[test]
fn a_system_job_is_missing_from_a_node_that_no_evaluation_looks_at() {
    let missing = problem("reports/system-not-restored/raft.tar.gz", "too_few_running shipper");
    snapshot!(sentences(&missing));
    assert_eq!([&missing["since"]["index"], &missing["cause"]["index"]], [36, 30]);
}

#[test]
fn a_run_that_is_started_again_blocks_no_launch_that_took_place() {
    let skipped = problem("reports/sysbatch-rerun/raft.tar.gz", "launches_blocked logtrim");
    snapshot!(sentences(&skipped));
    assert_eq!(skipped["since"]["index"], 49);
}

#[test]
fn runs_fail_although_nomad_does_not_link_their_allocations() {
    let log = "reports/reschedule-limit-ignored/raft.tar.gz";
    snapshot!(sentences(&problem(log, "crash_loop render")) + &sentences(&problem(log, "unplaceable render")));
}

#[test]
fn a_node_that_joined_after_the_evaluation_is_compared_too() {
    let blocked = problem("post-mortem/noacl.tar.xz", "unplaceable 1234");
    snapshot!(format!("{}scheduler: {}", sentences(&blocked), blocked["placement"][0]["scheduler"]));
}

#[test]
#[ignore = "runs in CI"]
fn a_problem_lasts_until_its_job_runs_again() {
    // The scheduler places the allocation at 269.
    let placed = open_of("orders-db", problems_at(DRAIN, 269));
    snapshot!(sentences(&placed[0]));
    let ended = problem(DRAIN, "unplaceable orders-db");
    assert_eq!((&ended["id"], &ended["until"]["index"]), (&placed[0]["id"], &281.into()));
}

#[test]
fn a_crash_loop_goes_on_while_the_server_is_down() {
    assert_eq!(problem(DEPENDENCIES, "crash_loop api")["since"]["index"], 157);
}
