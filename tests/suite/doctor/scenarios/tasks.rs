//! Tasks that fail, restart or do not start.

use super::*;

pub fn crash_loop(check: &mut Scenario) {
    let mut story = Story::new();
    let web = story.start_job(&service("web"));
    let api = story.start_job(&service("api"));
    let web = story.deploy(web, &service("web").command("/bin/web-2"));
    story.start(web).wait(2.seconds()).crash_and_restart(web).wait(2.seconds()).crash(web);
    story.crash(api);
    check.fires(&story, "web", Error).has_cause();
    check.spares(&story, "api", "it has crashed only once");

    story.wait(15.seconds()).start(web).wait(10.minutes());
    check.ends(&story);
}

pub fn task_failed(check: &mut Scenario) {
    let mut story = Story::new();
    let export = story.start_job(&batch("export"));
    let import = story.start_job(&batch("import"));
    story.fail(export).succeed(import);
    check.fires(&story, "export", Error).has_no_cause();
    check.spares(&story, "import", "it exited with 0");

    let export = story.start_job(&batch("export").command("/bin/export-2"));
    story.succeed(export);
    check.ends(&story);
}

pub fn cannot_start(check: &mut Scenario) {
    let mut story = Story::new();
    let web = story.start_job(&service("web"));
    let api = story.start_job(&service("api"));
    let web = story.deploy(web, &service("web").command("/bin/wbe"));
    story.fail_to_start(web, "failed to launch command with executor: file /bin/wbe not found").crash(api);
    check.fires(&story, "web", Warning).has_cause();
    check.spares(&story, "api", "it started before it failed");

    let web = story.deploy(web, &service("web").command("/bin/web"));
    story.start(web).wait(1.minute());
    check.ends(&story);
}

pub fn template_waiting(check: &mut Scenario) {
    let mut story = Story::new();
    let template = r#"{{ with nomadVar "nomad/jobs/web" }}{{ .port }}{{ end }}"#;
    let web = story.submit(&service("web").template(template)).place("web", "ash");
    let api = story.submit(&service("api")).place("api", "ash");
    story.wait_for_variable(web, "nomad/jobs/web").download_artifact(api).wait(1.minute());
    check.fires(&story, "web", Error).has_no_cause();
    check.spares(&story, "api", "it waits for an artifact");

    story.add_root_key("key").put_variable("nomad/jobs/web", "key").start(web).wait(1.minute());
    check.ends(&story);
}

pub fn reschedules_exhausted(check: &mut Scenario) {
    let mut story = Story::new();
    let web = story.start_job(&service("web").without_restarts().without_reschedules());
    let api = story.start_job(&service("api").without_restarts());
    story.fail(web).fail(api);
    check.fires(&story, "web", Error).has_no_cause();
    check.spares(&story, "api", "its policy allows a replacement");

    let web = story.deploy(web, &service("web"));
    story.start(web).wait(1.minute());
    check.ends(&story);
}

pub fn frequent_restarts(check: &mut Scenario) {
    let mut story = Story::new();
    let web = story.start_job(&service("web"));
    let api = story.start_job(&service("api"));
    for _ in 0..3 {
        story.crash_and_restart(web).restart_on_request(api).wait(15.minutes());
    }
    check.fires(&story, "web", Error).has_no_cause();
    check.spares(&story, "api", "somebody asked for its restarts");

    story.wait(30.minutes());
    check.ends(&story);
}

#[test]
fn restarts_with_several_reasons_are_not_all_given_the_last_one() {
    let mut story = Story::new();
    let web = story.start_job(&service("web"));
    story.wait(15.minutes()).crash_and_restart(web);
    for _ in 0..3 {
        story.wait(1.minute()).restart_for_template(web);
    }
    snapshot!(story.printed("doctor web"));
}

/// The answer must have no problem of frequent restarts.
#[test]
fn the_templates_that_break_and_repair_a_task_are_part_of_its_crash_loop() {
    let mut story = Story::new();
    let web = story.start_job(&service("web"));
    for _ in 0..2 {
        story.restart_for_template(web).crash_and_restart(web).crash_and_restart(web);
    }
    snapshot!(story.restart_for_template(web).wait(1.minute()).printed("doctor --all web"));
}

#[test]
fn the_restarts_of_one_allocation_are_a_lower_bound_for_its_job() {
    let mut story = Story::new();
    let first = story.start_job(&service("web").count(2));
    let second = story.place_number("web", 1, "birch");
    story.start(second).crash_and_restart(first).crash_and_restart(second).crash_and_restart(first);
    snapshot!(story.wait(15.minutes()).printed("doctor --all web"));
}

#[test]
fn a_node_that_returns_does_not_revive_the_crash_loop_of_a_system_job() {
    let mut story = Story::new();
    let old = story.start_job(&system("agent"));
    let other = story.place("agent", "birch");
    story.start(other).crash_and_restart(old).crash_and_restart(old);
    story.drain("ash", 1.minute()).evict_by_drain(old).finish_drain("ash").wait(2.minutes());
    let new = story.make_eligible("ash").replace(old, "ash");
    snapshot!(story.start(new).printed("doctor --all agent"));
}

#[test]
fn a_failure_does_not_name_the_node_of_a_replacement() {
    let mut story = Story::new();
    let old = story.start_job(&service("web").without_restarts());
    let new = story.fail(old).wait(30.seconds()).replace(old, "birch");
    snapshot!(story.start(new).wait(15.minutes()).printed("doctor --all web"));
}

pub fn still_running(check: &mut Scenario) {
    let mut story = Story::new();
    let web = story.start_job(&service("web"));
    let api = story.start_job(&service("api"));
    story.stop_job(web).wait(1.minute()).stop_job(api).wait(30.seconds());
    check.fires(&story, "web", Warning).has_cause();
    check.spares(&story, "api", "it was told to stop only 30 seconds ago");

    story.shut_down(web);
    check.ends(&story);
}

pub fn service_unregistered(check: &mut Scenario) {
    let mut story = Story::new();
    let [api, web, cart] = ["api", "web", "cart"].map(|name| {
        let job = service(name).group(json!({"Services": [{"Name": name, "Provider": "nomad"}]}));
        let alloc = story.submit(&job).place(name, "ash");
        story.register_service(alloc, name).start(alloc);
        alloc
    });
    story.wait(2.minutes()).deregister_service("api").stop_job(web).deregister_service("web").wait(4.minutes());
    story.answer_to(&["doctor", "job:api"]).expect_code(0);
    story.wait(30.seconds()).deregister_service("cart").restart_on_request(cart).wait(50.seconds());
    check.fires(&story, "api", Error).has_no_cause();
    check.spares(&story, "web", "it is being stopped");
    check.spares(&story, "cart", "its task has not yet run for a minute");

    story.restart_on_request(api).register_service(api, "api");
    check.ends(&story);
}

pub fn stale_service(check: &mut Scenario) {
    let mut story = Story::new();
    let web = story.start_job(&service("web"));
    let api = story.start_job(&service("api"));
    story.register_service(api, "api-http").stop_job(api);
    // The registration arrives too late for the servers to remove it with its allocation.
    story.stop_job(web).shut_down(web).register_service(web, "web-http").wait(30.seconds());
    check.fires(&story, "web-http", Error).has_no_cause();
    check.spares(&story, "api-http", "its allocation is still shutting down");

    story.deregister_service("web-http");
    check.ends(&story);
}
