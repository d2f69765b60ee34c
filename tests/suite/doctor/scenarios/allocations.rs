//! Allocations that are missing, or are not where they belong.

use super::*;

pub fn unplaceable(check: &mut Scenario) {
    let mut story = Story::new();
    story.submit(&service("web").memory(8192)).find_no_memory("web");
    story.submit(&service("api")).wait(1.minute());
    check.fires(&story, "web", Error).has_no_cause();
    check.spares(&story, "api", "the scheduler has not tried to place it");

    story.start_job(&service("web").memory(1024));
    check.ends(&story);
}

/// The answer must not mention the lost allocation.
#[test]
fn a_loss_gives_way_to_the_blocked_template_of_its_replacement() {
    let mut story = Story::new();
    let old = story.start_job(&service("web"));
    let new = story.go_down("ash").mark_lost(old).replace(old, "birch");
    snapshot!(story.wait_for_variable(new, "nomad/jobs/web").wait(5.minutes()).printed("doctor web"));
}

pub fn allocs_lost(check: &mut Scenario) {
    let mut story = Story::new();
    let web = story.start_job(&service("web"));
    let agent = story.start_job(&system("agent").constraint("${node.unique.name}", "ash"));
    story.go_down("ash").mark_lost(web).mark_lost(agent);
    let web = story.replace(web, "birch");
    story.wait(20.seconds()).come_back("ash");
    check.fires(&story, "web", Error).has_cause();
    check.spares(&story, "agent", "a system job gets no replacement on another node");

    story.start(web).wait(1.minute());
    check.ends(&story);
}

pub fn preempted(check: &mut Scenario) {
    let mut story = Story::new();
    let crawler = story.start_job(&service("crawler").memory(3000));
    let web = story.run_on(&service("web").memory(3000), "birch");
    let urgent = story.submit(&service("urgent").memory(3000).job(json!({"Priority": 90}))).preempt(crawler, "urgent");
    story.shut_down(crawler).start(urgent).stop(web).shut_down(web).wait(20.seconds());
    check.fires(&story, "crawler", Warning).has_cause();
    check.spares(&story, "web", "no other job took its place");

    let crawler = story.replace(crawler, "birch");
    story.start(crawler).wait(1.minute());
    check.ends(&story);
}

pub fn too_few_running(check: &mut Scenario) {
    let mut story = Story::new();
    let web = story.submit(&service("web")).place("web", "ash");
    story.download_artifact(web).wait(2.minutes());
    let api = story.submit(&service("api")).place("api", "ash");
    story.download_artifact(api).wait(30.seconds());
    check.fires(&story, "web", Warning).has_no_cause();
    check.spares(&story, "api", "it still has time to start");

    story.start(web).wait(1.minute());
    check.ends(&story);
}

pub fn interrupted(check: &mut Scenario) {
    let mut story = Story::new();
    let web = story.start_job(&service("web"));
    let api = story.start_job(&service("api"));
    let web = story.deploy(web, &service("web").command("/bin/web-2"));
    story.wait(15.seconds()).deploy(api, &service("api").command("/bin/api-2"));
    story.wait(5.seconds());
    check.fires(&story, "web", Warning).has_cause();
    check.spares(&story, "api", "it has been down for only 5 seconds");

    story.start(web).wait(1.minute());
    check.ends(&story);
}

pub fn group_replaced(check: &mut Scenario) {
    let mut story = Story::new();
    let old = story.start_job(&service("web"));
    let api = story.start_job(&service("api"));
    let new = story.submit(&service("web").group(json!({"Name": "frontend"}))).stop(old).place("web", "ash");
    story.shut_down(old).deploy(api, &service("api").command("/bin/api-2"));
    story.wait(20.seconds());
    check.fires(&story, "web", Warning).has_cause();
    check.spares(&story, "api", "its update keeps the name of its group");

    story.start(new).wait(1.minute());
    check.ends(&story);
}

pub fn duplicate_name(check: &mut Scenario) {
    let mut story = Story::new();
    let web = service("web").update(json!({"Canary": 1}));
    story.start_job(&web);
    let canary = story.submit(&web.command("/bin/web-2")).place_canary("web", "birch");
    story.submit(&service("queue").count(2));
    let [first, twin] = ["ash", "birch"].map(|node| story.place_number("queue", 0, node));
    story.start(canary).start(first).start(twin);
    check.fires(&story, "queue", Error).has_no_cause();
    check.spares(&story, "web", "a canary shares a name by design");

    story.stop(twin).shut_down(twin).place_number("queue", 1, "birch");
    check.ends(&story);
}

pub fn misplaced(check: &mut Scenario) {
    let mut story = Story::new();
    story.change_node("ash", json!({"Meta": {"disk": "ssd", "rack": "r1"}}));
    story.start_job(&service("db").constraint("${meta.disk}", "ssd"));
    story.start_job(&service("web").constraint("${meta.rack}", "r1"));
    story.change_node("ash", json!({"Meta": {"disk": "hdd", "rack": "r1"}})).wait(1.minute());
    check.fires(&story, "db", Warning).has_cause();
    check.spares(&story, "web", "the node still meets its constraint");

    story.change_node("ash", json!({"Meta": {"disk": "ssd", "rack": "r1"}}));
    check.ends(&story);
}

pub fn stopped_in_bulk(check: &mut Scenario) {
    let mut story = Story::new();
    let [retired, web, api, db] = ["retired", "web", "api", "db"].map(|name| story.start_job(&service(name)));
    story.stop_job(retired).shut_down(retired).wait(1.hour());
    for alloc in [web, api, db] {
        story.stop_job(alloc).shut_down(alloc);
    }
    check.fires(&story, "web", Warning).has_cause();
    check.spares(&story, "retired", "it was stopped alone");

    story.wait(5.minutes()).start_job(&service("web"));
    check.ends(&story);
}
