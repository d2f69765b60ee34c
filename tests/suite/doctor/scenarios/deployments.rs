//! Deployments that wait, fail or are rolled back.

use super::*;

fn with_canary(name: &str) -> JobSpec {
    service(name).update(json!({"Canary": 1}))
}

fn with_auto_revert(name: &str) -> JobSpec {
    service(name).update(json!({"Canary": 1, "AutoRevert": true}))
}

/// Submits a version with another command, and starts its canary.
fn start_canary(story: &mut Story, job: JobSpec) -> Alloc {
    let name = job.name();
    let canary = story.submit(&job.command("/bin/next")).place_canary(&name, "birch");
    story.start(canary);
    canary
}

pub fn awaiting_promotion(check: &mut Scenario) {
    let mut story = Story::new();
    let automatic = service("api").update(json!({"Canary": 1, "AutoPromote": true}));
    story.start_job(&with_canary("web"));
    story.start_job(&automatic);
    let web = start_canary(&mut story, with_canary("web"));
    let api = start_canary(&mut story, automatic);
    story.become_healthy(web).become_healthy(api);
    check.fires(&story, "web", Warning).has_cause();
    check.spares(&story, "api", "the servers will promote it");

    story.promote("web");
    check.ends(&story);
}

pub fn deployment_paused(check: &mut Scenario) {
    let mut story = Story::new();
    for name in ["web", "api"] {
        story.start_job(&with_canary(name));
        start_canary(&mut story, with_canary(name));
    }
    story.pause_deployment("web");
    check.fires(&story, "web", Warning).has_cause();
    check.spares(&story, "api", "its deployment waits, but nobody has paused it");

    story.resume_deployment("web");
    check.ends(&story);
}

pub fn deployment_stalled(check: &mut Scenario) {
    let mut story = Story::new();
    story.start_job(&with_canary("web"));
    story.start_job(&with_canary("api"));
    let web = start_canary(&mut story, with_canary("web"));
    let api = start_canary(&mut story, with_canary("api"));
    story.become_healthy(api).wait(2.minutes());
    check.fires(&story, "web", Warning).has_cause();
    check.spares(&story, "api", "its canary is healthy, and waits for a promotion");

    story.become_healthy(web);
    check.ends(&story);
}

pub fn deployment_failed(check: &mut Scenario) {
    let mut story = Story::new();
    let old = story.start_job(&with_canary("web"));
    story.start_job(&with_auto_revert("api"));
    let web = start_canary(&mut story, with_canary("web"));
    start_canary(&mut story, with_auto_revert("api"));
    story.wait(10.minutes()).fail_deployment("web").stop(web).shut_down(web).fail_and_revert("api");
    check.fires(&story, "web", Error).has_cause();
    check.spares(&story, "api", "the version that failed is no longer its current one");

    let web = story.submit(&with_canary("web").command("/bin/fixed")).place_canary("web", "birch");
    story.start(web).become_healthy(web).promote("web").stop(old).shut_down(old).finish_deployment("web");
    check.ends(&story);
}

pub fn deployment_reverted(check: &mut Scenario) {
    let mut story = Story::new();
    let stable = story.start_job(&with_auto_revert("web"));
    story.start_job(&with_canary("api"));
    let web = start_canary(&mut story, with_auto_revert("web"));
    start_canary(&mut story, with_canary("api"));
    story.wait(10.minutes()).fail_deployment("api");
    story.fail_and_revert("web").update_in_place(stable).stop(web).shut_down(web);
    check.fires(&story, "web", Warning).has_cause();
    check.spares(&story, "api", "its deployment failed without a rollback");

    story.become_healthy(stable).finish_deployment("web");
    check.ends(&story);
}

pub fn frequent_rollbacks(check: &mut Scenario) {
    let mut story = Story::new();
    for (name, rollbacks) in [("api", 2), ("web", 3)] {
        let stable = story.start_job(&with_auto_revert(name));
        for _ in 0..rollbacks {
            let canary = start_canary(&mut story, with_auto_revert(name));
            story.wait(10.minutes()).fail_and_revert(name).stop(canary).shut_down(canary);
            story.update_in_place(stable).become_healthy(stable).finish_deployment(name);
        }
    }
    check.fires(&story, "web", Warning).has_cause();
    check.spares(&story, "api", "it was rolled back only twice");

    story.wait(61.minutes());
    check.ends(&story);
}

pub fn checks_failed(check: &mut Scenario) {
    let mut story = Story::new();
    let checked = json!({"Services": [{"Name": "http", "Provider": "nomad", "Checks": [{"Type": "tcp"}]}]});
    let job = service("web").update(json!({})).group(checked.clone());
    let web = story.start_job(&job);
    story.start_job(&with_canary("api"));
    let api = start_canary(&mut story, with_canary("api").group(checked));
    let web = story.miss_healthy_deadline(api).deploy(web, &job.clone().command("/bin/web-2"));
    story.start(web).miss_healthy_deadline(web);
    check.fires(&story, "web", Error).has_cause();
    check.spares(&story, "api", "only a canary is unhealthy, and the old version works");

    let web = story.deploy(web, &job);
    story.start(web).become_healthy(web).finish_deployment("web").wait(1.minute());
    check.ends(&story);
}
