//! Nodes that fail or take no work.

use super::*;

pub fn node_down(check: &mut Scenario) {
    let mut story = Story::new();
    story.start_job(&service("web"));
    story.drain("birch", 1.hour()).finish_drain("birch");
    story.go_down("ash").go_down("birch").wait(6.minutes());
    check.fires(&story, "ash", Error).has_cause();
    check.spares(&story, "birch", "it was drained first");

    story.come_back("ash");
    check.ends(&story);
}

pub fn node_flapping(check: &mut Scenario) {
    let mut story = Story::new();
    for node in ["ash", "birch", "ash", "birch", "ash"] {
        story.go_down(node).wait(30.seconds()).come_back(node).wait(30.seconds());
    }
    check.fires(&story, "ash", Error).has_cause();
    check.spares(&story, "birch", "it went down only twice");

    story.wait(10.minutes());
    check.ends(&story);
}

pub fn node_ineligible(check: &mut Scenario) {
    let mut story = Story::new();
    story.make_ineligible("ash").drain("birch", 1.hour());
    check.fires(&story, "ash", Warning).has_cause();
    check.spares(&story, "birch", "it is still draining");

    story.make_eligible("ash");
    check.ends(&story);
}

pub fn drain_unfinished(check: &mut Scenario) {
    let mut story = Story::new();
    let export = story.start_job(&batch("export"));
    story.drain("ash", 1.hour()).make_ineligible("birch").wait(5.minutes());
    check.fires(&story, "ash", Warning).has_cause();
    check.spares(&story, "birch", "it is ineligible without a drain");

    story.succeed(export).finish_drain("ash");
    check.ends(&story);
}

pub fn driver_unhealthy(check: &mut Scenario) {
    let mut story = Story::new();
    story.report_driver("ash", "docker", json!({"Detected": true, "Healthy": true})).wait(1.minute());
    for node in ["ash", "birch"] {
        story.report_driver(node, "docker", json!({"Detected": false, "Healthy": false}));
    }
    check.fires(&story, "ash", Warning).has_cause();
    check.spares(&story, "birch", "it never had that driver");

    story.report_driver("ash", "docker", json!({"Detected": true, "Healthy": true}));
    check.ends(&story);
}

pub fn node_id_shared(check: &mut Scenario) {
    let mut story = Story::new();
    for name in ["clone", "ash", "clone"] {
        story.change_node("ash", json!({"Name": name})).wait(1.minute());
    }
    for name in ["birch-1", "birch-2", "birch-3"] {
        story.change_node("birch", json!({"Name": name})).wait(1.minute());
    }
    check.fires(&story, &story.short_id("ash"), Error).has_no_cause();
    check.spares(&story, &story.short_id("birch"), "it never went back to an earlier name");

    story.wait(1.hour());
    check.ends(&story);
}

pub fn tasks_ended(check: &mut Scenario) {
    let mut story = Story::new();
    let on_ash = ["web", "api", "db"].map(|name| story.run_on(&service(name), "ash"));
    let on_birch = ["mail", "cache", "queue"].map(|name| story.run_on(&service(name), "birch"));
    for (crashing, restarted) in on_ash.into_iter().zip(on_birch) {
        story.crash(crashing).restart_on_request(restarted);
    }
    story.wait(15.seconds());
    check.fires(&story, "ash", Warning).has_no_cause();
    check.spares(&story, "birch", "somebody asked for its restarts");

    for alloc in on_ash {
        story.start(alloc);
    }
    story.wait(2.minutes());
    check.ends(&story);
}
