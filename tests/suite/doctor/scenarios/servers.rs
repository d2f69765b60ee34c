//! The servers, their scheduler and their ACL tokens.

use super::*;

pub fn scheduler_paused(check: &mut Scenario) {
    let mut story = Story::new();
    story.configure_scheduler(json!({"RejectJobRegistration": true}));
    check.spares(&story, "scheduler", "it rejects new jobs, but goes on scheduling");

    story.configure_scheduler(json!({"PauseEvalBroker": true}));
    check.fires(&story, "scheduler", Warning).has_cause();

    story.configure_scheduler(json!({"PauseEvalBroker": false}));
    check.ends(&story);
}

pub fn registration_rejected(check: &mut Scenario) {
    let mut story = Story::new();
    story.configure_scheduler(json!({"PauseEvalBroker": true}));
    check.spares(&story, "scheduler", "it is paused, but accepts jobs");

    story.configure_scheduler(json!({"RejectJobRegistration": true}));
    check.fires(&story, "scheduler", Warning).has_cause();

    story.configure_scheduler(json!({"RejectJobRegistration": false}));
    check.ends(&story);
}

pub fn waiting_for_scheduler(check: &mut Scenario) {
    let mut story = Story::new();
    story.start_job(&service("api"));
    story.configure_scheduler(json!({"PauseEvalBroker": true}));
    story.submit(&service("web")).evaluate_for("api", "node-update").wait(2.minutes());
    check.fires(&story, "web", Error).has_cause();
    check.spares(&story, "api", "it works, and its evaluation is routine");

    let web = story.configure_scheduler(json!({"PauseEvalBroker": false})).place("web", "ash");
    story.start(web).wait(1.minute());
    check.ends(&story);
}

pub fn eval_flood(check: &mut Scenario) {
    let mut story = Story::new();
    story.start_job(&service("web"));
    story.start_job(&service("api"));
    for _ in 0..50 {
        story.evaluate("web").complete_evals("web");
        story.evaluate_for("api", "node-drain").complete_evals("api");
    }
    check.fires(&story, "web", Warning).has_no_cause();
    check.spares(&story, "api", "drains are expected to create many evaluations");

    story.wait(2.minutes());
    check.ends(&story);
}

#[test]
fn a_flood_ends_with_its_last_evaluation() {
    let mut story = Story::new();
    story.start_job(&service("web"));
    for _ in 0..50 {
        story.evaluate("web").complete_evals("web");
    }
    let report = story.wait(10.minutes()).answer_to(&["doctor", "--all", "--json"]).json();
    assert!(report["problems"][0]["seconds"].as_i64().unwrap() < 60, "{report}");
}

pub fn evals_failing(check: &mut Scenario) {
    let mut story = Story::new();
    story.start_job(&service("web"));
    story.evaluate("web").fail_evals("web");
    story.submit(&service("api").memory(8192)).find_no_memory("api");
    check.fires(&story, "web", Warning).has_no_cause();
    check.spares(&story, "api", "its evaluation completed, although it placed nothing");

    story.evaluate("web").complete_evals("web");
    check.ends(&story);
}

pub fn frequent_elections(check: &mut Scenario) {
    let mut story = Story::new();
    story.wait(1.hour());
    for _ in 0..3 {
        story.elect_leader().wait(1.minute());
    }
    check.spares(&story, "servers", "a restart of three servers can take three elections");

    story.elect_leader();
    check.fires(&story, "servers", Warning).has_no_cause();

    story.wait(5.minutes());
    check.ends(&story);
}

pub fn voter_lost(check: &mut Scenario) {
    let mut story = Story::new();
    story.set_voters(4).set_voters(3);
    check.spares(&story, "servers", "three voters tolerate as many failures as four");

    story.set_voters(2);
    check.fires(&story, "servers", Error).has_no_cause();

    story.set_voters(3);
    check.ends(&story);
}

#[test]
fn each_lost_voter_is_reported_with_the_entry_that_removed_it() {
    let mut story = Story::new();
    snapshot!(story.set_voters(2).set_voters(1).printed("doctor --jq .problems[].text"));
}

pub fn token_expired(check: &mut Scenario) {
    let mut story = Story::new();
    let pipeline = story.create_token("pipeline", 1.hour());
    let one_off = story.create_token("one-off", 1.hour());
    story.submit_with(&pipeline, &periodic("backup", "0 3 * * *")).wait(50.minutes());
    story.submit_with(&pipeline, &periodic("backup", "0 4 * * *"));
    story.submit_with(&one_off, &periodic("report", "0 5 * * *")).wait(15.minutes());
    check.fires(&story, "pipeline", Warning).has_no_cause();
    check.spares(&story, "one-off", "it was used only once");

    story.create_token("pipeline", 24.hours());
    check.ends(&story);
}
