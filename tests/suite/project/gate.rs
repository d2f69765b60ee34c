//! How `docs/ci/gate.sh` waits and tries again, with stand-ins for `nomad` and for the clock.
//!
//! `tests/live/alerts/gate.rs` tests it on real deploys.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::Command;

use crate::support::commands::fixture;

/// The job `prod/gb` of `git-revert.snap`, as the gate's templates print it. A test's own lines replace `SCRIPT`.
///
/// The job was submitted at second 0, in entry 493. `runs` takes the seconds at which its task starts and crashes in turn.
const NOMAD: &str = r#"
now=$(cat "$HOME/clock") request="$1 $2" id=gb deployment=successful restarts=0 backup=git-revert.snap
fail() { echo "$1" >&2; exit 1; }
deny() { fail 'Unexpected response code: 403 (Permission denied)'; }
fact() { [ "$request" != "$1" ] || { shift; (IFS=$(printf '\t'); echo "$*") >>"$HOME/facts"; }; }
runs() {
    event=Started
    for second; do
        [ "$second" -le "$now" ] || break
        fact 'job allocs' event $event "${second}000000000" 3
        if [ $event = Started ]; then event=Terminated; else event=Started; fi
    done
}
: >"$HOME/facts"
[ "$request" != 'operator snapshot' ] || echo "$now" >>"$HOME/backups"
SCRIPT
case $request in
'job inspect')
    case $3$4 in
    '-namespace*') printf 'prod gb\nprod gb-worker\n' ;;
    *) printf '%s\njob\t2\t493\trunning\tfalse\tfalse\tservice\t0\n' "$id" ;;
    esac ;;
'job deployments') printf 'deployment\t2\t%s\tNo reason\t515\n' "$deployment" ;;
'job allocs') printf 'alloc\t2\trun\trunning\tgb.g[0]\tnode\t\t\ntask\tg\tt\trunning\t%s\n' "$restarts" ;;
'operator snapshot') cp "$BACKUPS/$backup" "$4" ;;
esac
cat "$HOME/facts""#;

const ONLY_BACKUPS: &str = r#"[ "$request" = 'operator snapshot' ] || deny"#;

struct GateRun {
    printed: String,
    /// The second at which each backup was requested.
    backups: Vec<u64>,
    seconds: u64,
}

impl GateRun {
    #[track_caller]
    fn says(self, words: &str) -> Self {
        assert!(self.printed.contains(words), "{words} is not in\n{}", self.printed);
        self
    }
}

#[track_caller]
fn gate(arguments: &[&str], script: &str, code: i32) -> GateRun {
    let [home, temporary] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (path, read) = (|name| home.path().join(name), |name| fs::read_to_string(home.path().join(name)).unwrap());
    let programs = [
        ("nomad", &*NOMAD.replace("SCRIPT", script)),
        ("date", r#"cat "$HOME/clock""#),
        ("sleep", r#"now=$(cat "$HOME/clock"); echo $((now + $1)) >"$HOME/clock""#),
    ];
    for (name, text) in programs {
        fs::write(path(name), format!("#!/bin/sh\n{text}\n")).unwrap();
        fs::set_permissions(path(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
    symlink(env!("CARGO_BIN_EXE_raftscope"), path("raftscope")).unwrap();
    fs::write(path("clock"), "0").unwrap();
    fs::write(path("backups"), "").unwrap();

    let mut gate = Command::new("/bin/sh");
    gate.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/ci/gate.sh")).args(arguments).env_clear();
    gate.env("PATH", format!("{}:/usr/bin:/bin", home.path().display())).env("HOME", home.path());
    let output =
        gate.env("TMPDIR", temporary.path()).env("BACKUPS", fixture("reports/gate-verdicts")).output().unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{printed}");
    assert_eq!(temporary.path().read_dir().unwrap().count(), 0, "a backup was left behind");
    let backups = read("backups").lines().map(|second| second.parse().unwrap()).collect();
    GateRun { printed, backups, seconds: read("clock").trim().parse().unwrap() }
}

#[test]
fn it_takes_one_backup_when_the_deploy_has_been_over_for_thirty_seconds() {
    for name in ["prod/gb", "gb"] {
        let run = gate(&[name], "[ $now -ge 100 ] || deployment=running", 0).says("2 of 2 running");
        assert_eq!(run.backups, [130]);
    }
}

#[test]
fn a_restart_begins_the_thirty_seconds_again() {
    assert_eq!(gate(&["prod/gb"], "[ $now -lt 20 ] || restarts=1", 0).backups, [50]);
    gate(&["prod/gb", "100"], "restarts=$((now / 25))", 1).says("it does not run steadily");
}

#[test]
fn a_job_that_works_at_the_time_limit_is_still_watched() {
    assert_eq!(gate(&["prod/gb", "5"], "", 0).backups, [30]);
}

#[test]
fn a_deploy_that_fails_is_cancelled_or_does_not_end_fails_although_the_job_works() {
    for (status, words, second) in [("failed", "failed", 20), ("cancelled", "was cancelled", 20), ("paused", "", 60)] {
        let script = format!("deployment=running; [ $now -lt 20 ] || deployment={status}");
        let run = gate(&["prod/gb", "60"], &script, 1).says(&format!("the deployment of version 2 {words}"));
        assert_eq!(run.backups, [second]);
    }
}

#[test]
#[ignore = "slow"]
fn earlier_crashes_lengthen_the_watch_but_cannot_fail_the_deploy() {
    let script = "runs -279 -265 -246 -29 -12";
    assert_eq!(gate(&["prod/gb"], script, 0).backups, [240]);
    assert_eq!(gate(&["prod/gb", "60"], script, 0).backups, [30]);
}

#[test]
#[ignore = "slow"]
fn a_task_that_crashes_after_the_deploy_has_until_the_time_limit_to_recover() {
    assert_eq!(gate(&["prod/gb"], "runs 0 1 2 3 4 5 6 26 30", 0).backups, [120]);
    for script in ["runs 0 25 30 90 95", "runs -60 -10 -5 45 50"] {
        assert_eq!(gate(&["prod/gb", "100"], script, 1).says("to run steadily after its crash").seconds, 100);
    }
}

#[test]
#[ignore = "slow"]
fn one_crash_after_a_long_run_does_not_use_up_the_time_limit() {
    let script = "runs 0 210 225; [ $now -ge 240 ] || fact 'eval list' eval pending 999 rolling-update 0";
    assert_eq!(gate(&["prod/gb"], script, 0).backups, [270]);
}

#[test]
fn a_crash_still_counts_after_its_allocation_was_replaced() {
    let script = "runs 25; fact 'job allocs' alloc 2 stop failed 'gb.g[0]' node next
        fact 'job allocs' task g t dead 0; runs 0 20";
    assert_eq!(gate(&["prod/gb"], script, 0).backups, [120]);
}

#[test]
fn a_retry_after_a_failed_deployment_passes_only_if_running_tasks_are_proof_enough() {
    let retry = "deployment=failed; fact 'eval list' eval complete 547 job-register 0";
    assert_eq!(gate(&["prod/gb"], retry, 0).backups, [30]);
    for fact in ["'job inspect' checked", "'job allocs' alloc 1 run running 'gb.g[1]'"] {
        gate(&["prod/gb"], &format!("{retry}; fact {fact}"), 1).says("only a new version starts another");
    }
}

#[test]
fn it_waits_if_only_the_backup_shows_that_the_job_does_not_work_yet() {
    let run = gate(&["prod/payments", "60"], "id=payments backup=deploying.snap", 1);
    assert_eq!(run.says("after 60 seconds, it still waits for `doctor`").backups, [30, 70]);
}

#[test]
#[ignore = "slow"]
fn it_tries_again_after_each_kind_of_request_has_failed() {
    for request in ["job inspect", "eval list", "job deployments", "job allocs", "operator snapshot"] {
        let script = format!("[ \"$request\" != '{request}' ] || [ $now -ge 50 ] || fail 'No cluster leader'");
        gate(&["prod/gb"], &script, 0).says("trying again: No cluster leader");
    }
    let script = format!("{ONLY_BACKUPS}; [ $now -ge 20 ] || fail 'No cluster leader'");
    assert_eq!(gate(&["prod/gb"], &script, 0).backups, [0, 10, 30, 60]);
}

#[test]
fn an_outage_until_the_time_limit_is_no_answer() {
    let run = gate(&["prod/gb", "60"], "fail 'connection refused'", 2);
    assert_eq!(run.says("no answer from Nomad after 60 seconds: connection refused").seconds, 60);
}

#[test]
fn a_failed_deployment_fails_the_gate_without_a_backup_too() {
    let script = "deployment=failed; [ \"$request\" != 'operator snapshot' ] || fail 'No cluster leader'";
    assert_eq!(gate(&["prod/gb"], script, 1).says("no diagnosis without a backup").backups, [0, 10, 20]);
}

#[test]
fn it_does_not_wait_for_a_permission_or_for_a_job() {
    assert_eq!(gate(&["prod/gb"], "deny", 2).says("no permission to take a backup").seconds, 0);
    // Both `nomad` and `doctor` would take this for a prefix of `prod/gb`.
    assert_eq!(gate(&["prod/g"], "", 2).says("the cluster has no job prod/g").seconds, 0);
    gate(&["prod/g"], ONLY_BACKUPS, 2).says("the cluster has no job prod/g");
}

#[test]
fn a_name_in_two_namespaces_needs_its_namespace() {
    gate(&["gb"], "[ \"$4\" != '*' ] || echo 'test gb'", 2).says("several namespaces have a job gb");
}

#[test]
fn without_the_api_the_intervals_grow() {
    let run = gate(&["prod/payments", "300"], &format!("{ONLY_BACKUPS}; backup=deploying.snap"), 1);
    let run = run.says("no permission to read prod/payments").says("after 300 seconds, it still waits");
    assert_eq!(run.backups, [0, 10, 30, 70, 150, 230, 300]);
}

#[test]
fn an_older_nomad_leaves_the_backups() {
    let script = r#"[ "$request" != 'eval list' ] || fail 'flag provided but not defined: -job'"#;
    assert_eq!(gate(&["prod/gb"], script, 0).says("waits on backups").backups, [0, 30]);
}

#[test]
fn backups_alone_tell_a_rollback_from_an_untried_version() {
    let with = |backup: &str| format!("{ONLY_BACKUPS}; backup={backup}");
    assert_eq!(gate(&["web"], &with("rolled-back.snap"), 1).says("rolled its deploy back").backups, [0]);
    gate(&["prod/gp"], &with("periodic-repair.snap"), 0).says("has not run yet");
}

#[test]
fn wrong_arguments_get_the_usage() {
    for arguments in [&[][..], &[""], &["gb", "10m"], &["gb", "60", "more"]] {
        gate(arguments, "", 2).says("usage: gate.sh JOB [SECONDS]");
    }
}
