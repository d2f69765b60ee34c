//! Batch jobs, their schedules and their runs.

use super::*;

const HOURLY: &str = "0 * * * *";

/// Launches a periodic job, and starts its run.
fn start_run(story: &mut Story, parent: &str) -> Alloc {
    let run = story.launch(parent);
    let alloc = story.place(&run, "ash");
    story.start(alloc);
    alloc
}

pub fn run_unfinished(check: &mut Scenario) {
    let mut story = Story::new();
    let reindex = story.start_job(&batch("reindex"));
    let export = story.start_job(&batch("export"));
    story.drain("ash", 1.minute()).succeed(export).wait(1.minute()).evict_by_drain(reindex).finish_drain("ash");
    check.fires(&story, "reindex", Error).has_cause();
    check.spares(&story, "export", "it finished before the deadline of the drain");

    let reindex = story.run_on(&batch("reindex"), "birch");
    story.succeed(reindex);
    check.ends(&story);
}

pub fn runs_failing(check: &mut Scenario) {
    let mut story = Story::new();
    story.submit(&periodic("backup", HOURLY)).submit(&periodic("report", HOURLY)).wait(1.hour());
    for _ in 0..2 {
        let [backup, report] = ["backup", "report"].map(|job| start_run(&mut story, job));
        story.fail(backup).stop_job(report).shut_down(report).wait(1.hour());
    }
    check.fires(&story, "backup", Error).has_no_cause();
    check.spares(&story, "report", "somebody stopped its runs");

    let backup = start_run(&mut story, "backup");
    story.succeed(backup);
    check.ends(&story);
}

pub fn launches_blocked(check: &mut Scenario) {
    let mut story = Story::new();
    story.submit(&periodic("backup", HOURLY).schedule(json!({"ProhibitOverlap": true})));
    story.submit(&periodic("report", HOURLY)).wait(1.hour());
    let backup = start_run(&mut story, "backup");
    start_run(&mut story, "report");
    story.wait(61.minutes());
    check.fires(&story, "backup", Warning).has_no_cause();
    check.spares(&story, "report", "its runs may overlap");

    story.succeed(backup);
    check.ends(&story);
}

/// Only one launch is skipped.
#[test]
fn a_run_that_starts_again_blocks_only_later_launches() {
    let mut story = Story::new();
    story.submit(&periodic("backup", HOURLY).schedule(json!({"ProhibitOverlap": true}))).wait(1.hour());
    let run = story.launch("backup");
    let first = story.place(&run, "ash");
    story.start(first).succeed(first).wait(130.minutes()).evaluate(&run);
    let second = story.place(&run, "birch");
    story.start(second).wait(1.hour());
    snapshot!(story.printed("doctor backup"));
}

pub fn launches_missed(check: &mut Scenario) {
    let mut story = Story::new();
    story.submit(&periodic("backup", HOURLY));
    story.submit(&periodic("report", HOURLY).schedule(json!({"Enabled": false}))).wait(61.minutes());
    check.fires(&story, "backup", Warning).has_no_cause();
    check.spares(&story, "report", "its schedule is disabled");

    start_run(&mut story, "backup");
    check.ends(&story);
}

#[test]
fn a_live_run_excuses_no_missed_launch_if_runs_may_overlap() {
    let mut story = Story::new();
    story.submit(&periodic("backup", HOURLY)).wait(1.hour());
    start_run(&mut story, "backup");
    let checks = story.wait(61.minutes()).answer_to(&["doctor", "--jq", "[.problems[].check]"]).json();
    assert_eq!(checks, json!(["launches_missed"]));
}

pub fn schedule_unreadable(check: &mut Scenario) {
    let mut story = Story::new();
    story.submit(&periodic("backup", HOURLY).schedule(json!({"TimeZone": "Local"})));
    story.submit(&periodic("report", HOURLY).schedule(json!({"TimeZone": "Europe/Berlin"})));
    check.fires(&story, "backup", Warning).has_no_cause();
    check.spares(&story, "report", "its time zone does not depend on the server");

    story.submit(&periodic("backup", HOURLY));
    check.ends(&story);
}

pub fn wrong_count(check: &mut Scenario) {
    let mut story = Story::new();
    story.submit(&periodic("backup", HOURLY)).submit(&periodic("report", HOURLY)).wait(1.hour());
    let [backup, report] = ["backup", "report"].map(|job| start_run(&mut story, job));
    story.purge("backup").submit(&periodic("backup", HOURLY)).succeed(backup);
    story.submit(&periodic("report", HOURLY)).succeed(report);
    check.fires(&story, "backup", Error).has_cause();
    check.spares(&story, "report", "it was submitted again without a purge");

    story.reconcile_summaries();
    check.ends(&story);
}
