//! Tests which repair and which hints each situation of a job gets.

use crate::doctor::cluster::retries::{Retry, RetryOutlook};
use jiff::Timestamp;

use super::*;
use crate::doctor::advice::eligibility::IneligibleNode;
use crate::doctor::advice::stalled::StalledTasks;
use crate::doctor::problems::repair::RepairKind;

/// Changes one fact of a situation.
type Variation<T> = fn(&mut T);

/// Returns the kind of the repair that is offered, or `None` if the job gets none or something speaks against it.
fn kind(job: &JobSituation) -> Option<RepairKind> {
    let advice = decide(job);
    if advice.objection.is_some() { None } else { advice.repair.as_ref().map(RepairStep::kind) }
}

/// Asserts that the situation gets this repair, and that each objection alone takes it away.
#[track_caller]
fn assert_only_without(job: &JobSituation, repair: RepairKind, objections: &[Variation<JobSituation>]) {
    assert_eq!(kind(job), Some(repair));
    for object in objections {
        let mut job = job.clone();
        object(&mut job);
        assert_eq!(kind(&job), None, "{job:#?}");
    }
}

/// Returns a job whose failing version is a suspect. Only the variations give evidence for a revert.
fn with_suspect(variations: &[Variation<RevertCandidate>]) -> JobSituation {
    let mut candidate = RevertCandidate { has_new_run_steadily: true, ..RevertCandidate::default() };
    for vary in variations {
        vary(&mut candidate);
    }
    JobSituation { revert: Some(candidate), version: VersionHealth::Failing, ..JobSituation::default() }
}

fn waiting_deployments() -> [DeploymentState; 2] {
    [DeploymentState::AwaitingPromotion { short_id: "d".into() }, DeploymentState::Paused { short_id: "d".into() }]
}

/// Each of these facts alone speaks for a revert.
const EVIDENCE: [Variation<RevertCandidate>; 4] = [
    |candidate| candidate.old_works_beside = true,
    |candidate| candidate.is_change_named = true,
    |candidate| candidate.has_new_run_steadily = false,
    |candidate| candidate.crashed_soon_after_risky_change = true,
];

#[test]
fn a_revert_needs_one_piece_of_evidence_and_nothing_against_it() {
    assert_eq!(decide(&with_suspect(&[])), Advice::default());
    for evidence in EVIDENCE {
        assert_eq!(kind(&with_suspect(&[evidence])), Some(RepairKind::Revert));
        assert_eq!(decide(&with_suspect(&[evidence, |old| old.has_old_failed = true])), Advice::default());
        assert_eq!(decide(&with_suspect(&[evidence, |old| old.would_old_fail_too = true])), Advice::default());
    }
    assert_eq!(kind(&with_suspect(&[EVIDENCE[3], |candidate| candidate.has_other_suspect = true])), None);
}

#[test]
fn a_revert_with_a_cost_is_a_hint() {
    let costs: [Variation<RevertCandidate>; 3] = [
        |candidate| candidate.endangered_allocs = 2,
        |candidate| candidate.removed_groups = vec!["worker".into()],
        |candidate| candidate.forbids_current_count = true,
    ];
    for evidence in EVIDENCE {
        for cost in costs {
            let advice = decide(&with_suspect(&[evidence, cost]));
            assert_eq!(advice.repair, None);
            assert!(matches!(advice.hints[..], [Hint::CostlyRevert { .. }]), "{advice:?}");
        }
    }
}

#[test]
fn working_allocations_are_replaced_if_new_ones_can_start() {
    let endanger: Variation<RevertCandidate> = |candidate| candidate.endangered_allocs = 4;
    let too_large = with_suspect(&[endanger, EVIDENCE[1], |candidate| candidate.is_about_resources = true]);
    let leaking = with_suspect(&[endanger, EVIDENCE[3], |candidate| candidate.runs_between_crashes = true]);
    assert_eq!([kind(&too_large), kind(&leaking)], [Some(RepairKind::Revert); 2]);
}

#[test]
fn a_deployment_goes_on_only_with_a_version_that_works() {
    let kinds = [RepairKind::PromoteDeployment, RepairKind::ResumeDeployment];
    for (deployment, repair) in waiting_deployments().into_iter().zip(kinds) {
        let failing = JobSituation { deployment: deployment.clone(), ..with_suspect(&EVIDENCE) };
        assert_eq!(kind(&failing), Some(RepairKind::Revert));
        let job =
            JobSituation { deployment, version: VersionHealth::Working, outdated_allocs: 3, ..Default::default() };
        let objections: [Variation<JobSituation>; 7] = [
            |job| job.lacks_room = true,
            |job| job.version = VersionHealth::JustHealthy,
            |job| job.version = VersionHealth::Failing,
            |job| job.version = VersionHealth::Untried,
            |job| job.may_replacements_fail = true,
            |job| job.is_unplaceable = true,
            |job| job.is_scheduler_paused = true,
        ];
        assert_only_without(&job, repair, &objections);
    }
}

#[test]
fn a_placement_is_advised_only_if_it_spreads_no_failure() {
    let objections: [Variation<JobSituation>; 5] = [
        |job| job.has_failing_tasks = true,
        |job| job.outdated_allocs = 2,
        |job| job.deployment = DeploymentState::Failed,
        |job| job.deployment = DeploymentState::Collected,
        |job| {
            job.deployment = DeploymentState::Running;
            job.version = VersionHealth::Failing;
            job.outdated_allocs = 2;
        },
    ];
    let idle = JobSituation { lacks_evaluation: true, ..Default::default() };
    assert_only_without(&idle, RepairKind::Evaluate, &objections);
    assert_only_without(&idle, RepairKind::Evaluate, &[|job| job.lacks_room = true]);
    let node = IneligibleNode { has_room: true, ..Default::default() };
    let displaced = JobSituation { ineligible_node: Some(node), ..Default::default() };
    assert_only_without(&displaced, RepairKind::MakeEligible, &objections);
    let of_node: [Variation<JobSituation>; 3] = [
        |job| job.ineligible_node.as_mut().unwrap().drain_message = Some("Spot interruption notice".into()),
        |job| job.ineligible_node.as_mut().unwrap().is_in_wave = true,
        |job| job.ineligible_node.as_mut().unwrap().has_room = false,
    ];
    assert_only_without(&displaced, RepairKind::MakeEligible, &of_node);
}

#[test]
fn an_allocation_with_a_working_task_is_replaced_only_by_a_hint() {
    let stalled = StalledTasks { delayed_allocs: ["a".into()].into(), is_cause_undone: true, ..Default::default() };
    let mut job = JobSituation { stalled, ..Default::default() };
    let objections: [Variation<JobSituation>; 3] = [
        |job| job.stalled.is_cause_undone = false,
        |job| job.deployment = DeploymentState::Running,
        |job| _ = job.stalled.delayed_allocs.insert("b".into()),
    ];
    assert_only_without(&job, RepairKind::ReplaceAllocation, &objections);
    job.stalled.working_tasks.insert("app".into());
    let hint = Hint::SkipRestartDelay { short_id: "a".into(), working_tasks: vec!["app".into()] };
    assert_eq!(decide(&job), Advice { repair: None, objection: None, hints: vec![hint] });
}

#[test]
fn a_job_that_was_given_up_is_started_again_once_the_obstacle_is_gone() {
    let stalled = StalledTasks { is_cause_undone: true, ..Default::default() };
    let new_version = Some(NewVersion::SameCount { group: "web".into(), count: 2 });
    let mut job = JobSituation { stalled, new_version, deployment: DeploymentState::Failed, ..Default::default() };
    let objections: [Variation<JobSituation>; 3] =
        [|job| job.stalled.is_cause_undone = false, |job| job.outdated_allocs = 1, |job| job.new_version = None];
    assert_only_without(&job, RepairKind::Redeploy, &objections);

    job.new_version = Some(NewVersion::ChangedMeta { check_index: Default::default() });
    assert_only_without(&job, RepairKind::Resubmit, &[|job| job.has_working_allocs = true]);

    job.stalled.is_cause_undone = false;
    assert!(matches!(decide(&job).hints[..], [Hint::GivenUp { step: Some(_), .. }]));
    job.revert = with_suspect(&[]).revert;
    assert!(matches!(decide(&job).hints[..], [Hint::GivenUp { step: None, .. }]), "a suspect is not rolled out again");
}

#[test]
fn a_job_without_room_needs_room_before_another_attempt() {
    let causes: [Variation<StalledTasks>; 2] =
        [|stalled| stalled.is_cause_undone = true, |stalled| stalled.awaits_outside_system = true];
    for cause in causes {
        let new_version = Some(NewVersion::SameCount { group: "web".into(), count: 2 });
        let mut job = JobSituation { new_version, deployment: DeploymentState::Failed, ..Default::default() };
        cause(&mut job.stalled);
        assert_only_without(&job, RepairKind::Redeploy, &[|job| job.lacks_room = true]);
        job.lacks_room = true;
        assert!(matches!(
            decide(&job),
            Advice { repair: Some(RepairStep::Redeploy(_)), objection: Some(Objection::NeedsRoom), .. }
        ));
    }
    let mut suspect = with_suspect(&EVIDENCE);
    suspect.stalled.is_cause_undone = true;
    assert_only_without(&suspect, RepairKind::Reschedule, &[|job| job.lacks_room = true]);
}

/// Returns a job that gets a revert, and whose failed tasks have these next attempts.
fn with_retries(deployment: DeploymentState, retries: &[Retry]) -> JobSituation {
    let stalled = StalledTasks { outlook: RetryOutlook::of(retries.iter().copied()), ..Default::default() };
    JobSituation { deployment, stalled, ..with_suspect(&[|revert| revert.is_change_named = true]) }
}

#[test]
fn no_hint_denies_an_attempt_that_nomad_will_make() {
    let spent = Retry::Never(NoRetry::ReschedulesSpent);
    for deployment in [DeploymentState::Done, DeploymentState::Failed, DeploymentState::Collected] {
        assert_eq!(decide(&with_retries(deployment.clone(), &[spent])).hints, [Hint::NeedsRepair]);
        for attempt in [Retry::Soon, Retry::Restart(Timestamp::MAX), Retry::Reschedule(Timestamp::MAX)] {
            let hints = decide(&with_retries(deployment.clone(), &[spent, attempt])).hints;
            assert!(matches!(hints[..], [Hint::GivenUp { is_partial: true, step: None, .. }]), "{hints:?}");
        }
    }
}

#[test]
fn a_collected_deployment_is_given_up_only_without_an_evaluation() {
    let job = with_retries(DeploymentState::Collected, &[]);
    assert_eq!(decide(&job).hints, [Hint::NeedsRepair]);
    assert_eq!(decide(&JobSituation { is_rollout_resuming: true, ..job }).hints, []);
}
