//! Tests each rule with the settings that it explains, and with similar ones that it must not.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::NomadReaction::*;
use super::rules::SettingRule::{self, *};
use super::*;
use crate::cluster::model::JobModel;
use crate::cluster::model::settings::GroupSettings;
use crate::rows::Row;

const SECOND: i64 = 1_000_000_000;

/// Returns the setting that decides for a service with Nomad's defaults, after these fields were changed.
fn decided(reaction: NomadReaction, changes: &[(&str, Value)]) -> Option<DecidingSetting> {
    let mut job = json!({"Type": "service", "Update": {"Stagger": 30 * SECOND}, "TaskGroups": [{
        "Name": "web", "Count": 3, "Services": null, "ShutdownDelay": null, "MaxClientDisconnect": null,
        "RestartPolicy": {"Attempts": 2, "Interval": 1800 * SECOND, "Delay": 15 * SECOND, "Mode": "fail"},
        "ReschedulePolicy": {
            "Attempts": 0, "Interval": 0, "Unlimited": true,
            "Delay": 30 * SECOND, "DelayFunction": "exponential", "MaxDelay": 3600 * SECOND,
        },
        "Update": {
            "MaxParallel": 1, "Canary": 0, "AutoRevert": false, "AutoPromote": false, "HealthCheck": "checks",
            "MinHealthyTime": 10 * SECOND, "HealthyDeadline": 300 * SECOND, "ProgressDeadline": 600 * SECOND,
        },
        "Migrate": {"MaxParallel": 1, "MinHealthyTime": 10 * SECOND},
        "Disconnect": {"LostAfter": 0, "Replace": null, "StopOnClientAfter": null},
        "Tasks": [{"Name": "app", "KillTimeout": 5 * SECOND, "ShutdownDelay": 0, "RestartPolicy": null}],
    }]});
    for (path, value) in changes {
        let path = if *path == "Type" { "/Type".to_owned() } else { format!("/TaskGroups/0/{path}") };
        *job.pointer_mut(&path).unwrap() = value.clone();
    }
    DecidingSetting::of(
        reaction,
        &GroupSettings::of(JobModel::of(&Row::from(job)).group("web").unwrap()).unwrap().tasks()[0],
    )
}

/// Gives the group one check for each limit of `check_restart`.
fn checks(limits: &[i64]) -> (&'static str, Value) {
    let checks: Vec<_> =
        limits.iter().map(|limit| json!({"CheckRestart": {"Limit": limit, "Grace": SECOND}})).collect();
    ("Services", json!([{"Checks": checks}]))
}

fn restarts(failures: i64, longest_run: i64, is_delayed: bool) -> NomadReaction {
    Restarts { failures, longest_run: SignedDuration::from_secs(longest_run), is_delayed }
}

fn fails_deployment(is_at_deadline: bool, has_stable_version: bool) -> NomadReaction {
    FailsDeployment(FailedRollout { is_at_deadline, has_stable_version })
}

#[test]
fn each_rule_applies_only_to_the_values_that_explain_the_reaction() {
    let batch = ("Type", json!("batch"));
    let system = ("Type", json!("system"));
    let reverts = ("Update/AutoRevert", json!(true));
    let canary = ("Update/Canary", json!(1));
    let limited = ("ReschedulePolicy/Unlimited", json!(false));
    let lost_after = ("Disconnect/LostAfter", json!(60 * SECOND));
    let table = [
        (RestartsAfterExitZero, vec![], Some(ServiceKeepsRunning)),
        (RestartsAfterExitZero, vec![batch.clone()], None),
        (fails_deployment(true, false), vec![reverts.clone()], Some(NothingToRevertTo)),
        (RollsBack, vec![reverts], Some(AutomaticRollback)),
        (RollsBack, vec![], None),
        (CallsUnhealthy, vec![], Some(UnhealthyAtDeadline)),
        (fails_deployment(true, true), vec![], Some(DeadlineWithoutRollback)),
        (fails_deployment(true, false), vec![], Some(DeadlineWithoutProgress)),
        (fails_deployment(false, true), vec![("Update/ProgressDeadline", json!(0))], Some(NoProgressDeadline)),
        (fails_deployment(false, true), vec![limited.clone()], Some(NoSecondAttempt)),
        (fails_deployment(false, true), vec![], None),
        (AwaitsPromotion, vec![canary.clone()], Some(ManualPromotion)),
        (AwaitsPromotion, vec![canary.clone(), ("Update/AutoPromote", json!(true))], None),
        (NeedsRoomForCanary, vec![canary.clone()], Some(RoomForCanary)),
        (AwaitsHealth, vec![("Update/HealthCheck", json!("manual"))], Some(ManualHealth)),
        (AwaitsHealth, vec![("Update/MinHealthyTime", json!(120 * SECOND))], Some(LongProbation)),
        (WatchesNewAllocation, vec![], None),
        (AwaitsHealth, vec![], Some(TimeToBecomeHealthy)),
        (AwaitsHealth, vec![("Update", Value::Null)], None),
        (OverlooksCheck, vec![("Update/HealthCheck", json!("task_states"))], Some(ChecksIgnored)),
        (OverlooksCheck, vec![], None),
        (UpdatesAll, vec![("Update/MaxParallel", json!(3))], Some(UpdateOfAll)),
        (UpdatesAll, vec![("Update/MaxParallel", json!(3)), canary], None),
        (UpdatesAll, vec![("Update/MaxParallel", json!(0))], Some(UpdateWithoutDeployment)),
        (UpdatesAll, vec![], None),
        (DelaysNextNodes, vec![system.clone()], Some(StaggeredUpdate)),
        (KeepsRestartPolicy, vec![], Some(OldRestartPolicy)),
        (restarts(3, 1, true), vec![("RestartPolicy/Mode", json!("delay"))], Some(RestartsAfterInterval)),
        (restarts(2, 1, false), vec![("RestartPolicy/Mode", json!("delay"))], None),
        (restarts(5, 700, false), vec![], Some(AttemptsNeverSpent)),
        (restarts(5, 10, false), vec![], None),
        (restarts(1, 1, true), vec![("RestartPolicy/Delay", json!(300 * SECOND))], Some(LongRestartDelay)),
        (DoesNotReplace, vec![system], Some(SystemJobStaysFailed)),
        (DoesNotReplace, vec![("Type", json!("sysbatch")), limited.clone()], Some(SysbatchJobRunsOnce)),
        (DoesNotReplace, vec![limited.clone()], Some(ReschedulesForbidden)),
        (DoesNotReplace, vec![limited, ("ReschedulePolicy/Attempts", json!(2))], Some(ReschedulesSpent)),
        (DoesNotReplace, vec![], None),
        (DelaysReplacement { was_rescheduled: true }, vec![], Some(GrowingRescheduleDelay)),
        (DelaysReplacement { was_rescheduled: false }, vec![], Some(LongRescheduleDelay)),
        (FailsAllocation { failures: 1 }, vec![("RestartPolicy/Attempts", json!(0))], Some(NoRestart)),
        (FailsAllocation { failures: 3 }, vec![], Some(AttemptsSpent)),
        (FailsAllocation { failures: 1 }, vec![], None),
        (Migrates { allocs: 2, nodes: 2 }, vec![], Some(DrainsTogether)),
        (Migrates { allocs: 2, nodes: 1 }, vec![], Some(DrainBeyondLimit)),
        (Migrates { allocs: 1, nodes: 1 }, vec![("Count", json!(1))], Some(MigrationOfAll)),
        (Migrates { allocs: 1, nodes: 1 }, vec![], None),
        (HoldsUpDrain, vec![batch], Some(BatchFinishesFirst)),
        (HoldsUpDrain, vec![("Migrate/MaxParallel", json!(0))], Some(NoMigration)),
        (HoldsUpDrain, vec![], Some(MigrationInSteps)),
        (HoldsUpDrain, vec![("Count", json!(1))], None),
        (AwaitsClient, vec![lost_after.clone(), ("Disconnect/Replace", json!(false))], Some(NoReplacementWhileAway)),
        (AwaitsClient, vec![lost_after], Some(ReplacementWhileAway)),
        (AwaitsClient, vec![("MaxClientDisconnect", json!(60 * SECOND))], Some(ReplacementWhileAway)),
        (AwaitsClient, vec![], None),
        (LeavesLost, vec![("Disconnect/StopOnClientAfter", json!(60 * SECOND))], Some(ReplacementAfterStop)),
        (LeavesLost, vec![], None),
        (AwaitsStop, vec![("Tasks/0/KillTimeout", json!(100 * SECOND))], Some(SlowStop)),
        (AwaitsStop, vec![("ShutdownDelay", json!(100 * SECOND))], Some(SlowStop)),
        (AwaitsStop, vec![], None),
        (OverlooksCheck, vec![checks(&[0])], Some(NoCheckRestart)),
        (OverlooksCheck, vec![checks(&[0, 3])], None),
        (RestartsForCheck, vec![checks(&[0, 3])], Some(RestartAfterGrace)),
        (RestartsForCheck, vec![checks(&[2, 3])], None),
    ];
    for (reaction, changes, rule) in &table {
        assert_eq!(decided(*reaction, changes).map(|setting| setting.rule), *rule, "{reaction:?} {changes:?}");
    }
    let tested: BTreeSet<_> = table.iter().filter_map(|(_, _, rule)| *rule).collect();
    assert_eq!(tested.into_iter().collect::<Vec<_>>(), SettingRule::ALL);
}

#[test]
fn the_line_has_the_values_that_are_set_as_a_job_file_has_them() {
    let slow = decided(AwaitsStop, &[("Tasks/0/ShutdownDelay", json!(90 * SECOND))]).unwrap();
    assert_eq!(
        slow.within(Some("group web".into())).words(),
        "shutdown_delay = 1m30s and kill_timeout = 5s in group web, so the client can take that long to stop the task"
    );
}

#[test]
fn the_restart_policy_of_a_task_overrides_that_of_its_group() {
    let changes = [("Tasks/0/RestartPolicy", json!({"Attempts": 0, "Mode": "fail"}))];
    assert!(decided(FailsAllocation { failures: 1 }, &changes).unwrap().words().starts_with("restart.attempts = 0 "));
}
