//! Variables, volumes and CSI plugins.

use super::*;

pub fn missing_key(check: &mut Scenario) {
    let mut story = Story::new();
    story.add_root_key("old").put_variable("config/smtp", "old").put_variable("config/db", "old");
    story.add_root_key("new").put_variable("config/db", "new").remove_root_key("old");
    check.fires(&story, "config/smtp", Error).has_cause();
    check.spares(&story, "config/db", "it was written again with the new key");

    story.put_variable("config/smtp", "new");
    check.ends(&story);
}

pub fn missing_volume(check: &mut Scenario) {
    let mut story = Story::new();
    let volumes = json!({"Volumes": {"data": {"Type": "host", "Source": "db-data", "Sticky": true}}});
    let db = story.create_host_volume("db-data", "ash").start_job(&service("db").group(volumes));
    story.drain("ash", 1.hour()).evict_by_drain(db).finish_drain("ash");
    check.spares(&story, "db-data", "it is unused, but still exists");

    story.delete_host_volume("db-data");
    check.fires(&story, "db-data", Error).has_cause();

    story.delete_sticky_claim();
    check.ends(&story);
}

pub fn volume_unreachable(check: &mut Scenario) {
    let mut story = Story::new();
    story.create_host_volume("db-data", "ash").create_host_volume("cache-data", "birch");
    story.go_down("ash").make_ineligible("birch");
    check.fires(&story, "db-data", Warning).has_cause();
    check.spares(&story, "cache-data", "its node is ineligible, but up");

    story.come_back("ash");
    check.ends(&story);
}

pub fn claim_stuck(check: &mut Scenario) {
    let mut story = Story::new();
    let db = story.start_job(&service("db"));
    let cache = story.start_job(&service("cache"));
    story.report_healthy_plugin("disks", "ash");
    story.register_csi_volume("db-data", "disks").claim("db-data", db);
    story.register_csi_volume("cache-data", "disks").claim("cache-data", cache);
    story.stop_job(db).shut_down(db).wait(1.minute()).stop_job(cache).shut_down(cache).wait(1.minute());
    check.fires(&story, "db-data", Error).has_cause();
    check.spares(&story, "cache-data", "its allocation ended only a minute ago");

    story.release("db-data", db);
    check.ends(&story);
}

pub fn plugin_unhealthy(check: &mut Scenario) {
    let mut story = Story::new();
    story.report_healthy_plugin("disks", "ash").register_csi_volume("db-data", "disks");
    story.report_healthy_plugin("shares", "birch").register_csi_volume("uploads", "shares");
    story.report_unhealthy_plugin("disks", "ash").wait(1.minute());
    story.report_unhealthy_plugin("shares", "birch").wait(30.seconds());
    check.fires(&story, "disks", Error).has_no_cause();
    check.spares(&story, "shares", "it may only be restarting");

    story.report_healthy_plugin("disks", "ash");
    check.ends(&story);
}
