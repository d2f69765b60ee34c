//! The builds and the scheduled work of a good day.

use serde_json::json;

use super::{LARGE_ALLOCATION, SMALL_NODE, STEADY_POOL};
use crate::fleet::plan::scene::Scene;
use crate::fleet::plan::{Action, Change, Condition};

/// Adds a parameterized job whose runs are never tried again.
pub fn add_build_job(scene: &mut Scene<'_>, pool: &str) -> String {
    let job = scene.add_job(pool, 1..=1);
    let run_seconds = scene.number(6..=14);
    let plan = scene.job(&job);
    plan.make_parameterized(run_seconds);
    plan.group()["RestartPolicy"]["Attempts"] = json!(0);
    plan.group()["ReschedulePolicy"] = json!({"Attempts": 0, "Unlimited": false});
    job
}

/// Dispatches builds all day, with one burst. About one in five fails, but none of the first five, and at most three of
/// any ten in a row. Chance therefore never makes the job look broken.
pub fn dispatch_builds(scene: &mut Scene<'_>, job: &str) {
    let sender = scene.innocent_sender();
    let burst = scene.number(14..=40);
    let mut failed = Vec::new();
    for number in 0..110 {
        let job = job.to_owned();
        let recent_failures = failed.iter().filter(|earlier| number - **earlier < 10).count();
        if number >= 5 && recent_failures < 3 && scene.one_in(4) {
            failed.push(number);
            scene.innocent_by(&sender, Action::DispatchFailing { job });
        } else {
            scene.innocent_by(&sender, Action::Dispatch { job });
        }
        if !(burst..burst + 10).contains(&number) {
            scene.pause(3..=9);
        }
    }
}

/// The runners have room for six builds, so a burst has to queue.
pub fn builds(scene: &mut Scene<'_>) {
    let pool = scene.names.pools.draw();
    scene.add_nodes(&pool, 3, |node| node.memory = SMALL_NODE);
    let job = add_build_job(scene, &pool);
    scene.job(&job).apply(&Change::Memory(LARGE_ALLOCATION));
    dispatch_builds(scene, &job);
}

pub fn add_cron_job(scene: &mut Scene<'_>) -> String {
    let job = scene.add_job(STEADY_POOL, 1..=1);
    let run_seconds = scene.number(5..=12);
    scene.job(&job).make_periodic(run_seconds);
    job
}

/// Now and then, a run succeeds only at its second attempt.
pub fn cron(scene: &mut Scene<'_>) {
    let jobs = [add_cron_job(scene), add_cron_job(scene)];
    for job in jobs.iter().cycle().take(3) {
        scene.pause(75..=110);
        scene.innocent(Action::Await(Condition::Working { job: job.clone() }));
        scene.pause(1..=3);
        scene.innocent(Action::CrashOnce { job: job.clone() });
    }
}

/// The prestart task of a run is part of its work, so it may take more than five minutes.
pub fn long_prestart(scene: &mut Scene<'_>) {
    let job = scene.add_job(STEADY_POOL, 1..=1);
    scene.job(&job).make_parameterized(10);
    scene.add_prestart_task(&job, 240..=380);
    scene.pause(2..=15);
    scene.innocent(Action::Dispatch { job });
}
