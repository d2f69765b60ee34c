//! Why a job cannot be placed: what it needs, and what the nodes have. A real scheduler judges the comparison itself, in
//! `tests/live/system_jobs/pairs`.

use jiff::ToSpan;
use serde_json::{Value, json};

use super::{printed, problem, sentences};
use crate::support::commands::check_schema;
use crate::support::story::{JobSpec, Story, service, system};
use crate::support::transcript::{snapshot, transcript};

const UNMET_NEEDS: &str = "reports/unmet-needs/raft.tar.xz";

fn open_problems(story: &Story) -> Vec<Value> {
    let report = story.answer_to(&["doctor", "-v", "--json"]).json();
    check_schema("doctor", &report);
    report["problems"].as_array().unwrap().clone()
}

/// Submits a job that the scheduler refuses, and returns the sentences of its problem.
fn reason(story: &mut Story, job: &JobSpec) -> String {
    story.submit(job).find_no_node(&job.name());
    sentences(&open_problems(story).into_iter().find(|problem| problem["object"] == job.name()).unwrap())
}

fn with_volume(job: JobSpec, kind: &str, source: &str) -> JobSpec {
    job.group(json!({"Volumes": {"data": {"Type": kind, "Source": source}}}))
}

#[test]
#[ignore = "runs in CI"]
fn each_need_comes_with_what_the_nodes_have() {
    let mut story = Story::new();
    for node in ["ash", "birch"] {
        story.change_node(node, json!({"Meta": {"disk": "nvme"}, "HostVolumes": {"certs": {}, "wiki_data": {}}}));
        story.report_driver(node, "docker", json!({"HealthDescription": "Failed to connect"}));
    }
    let consul = json!([{"LTarget": "${attr.consul.version}", "Operand": "semver", "RTarget": ">= 1.8.0"}]);
    let jobs = [
        service("blog").job(json!({"Datacenters": ["home"]})),
        service("search").constraint("${meta.disk}", "ssd"),
        with_volume(service("wiki"), "host", "wiki-data"),
        service("cache").task(json!({"Driver": "docker"})),
        service("shop").group(json!({"Services": [{"Name": "shop"}], "Constraints": consul})),
    ];
    snapshot!(jobs.map(|job| reason(&mut story, &job)).concat());
}

#[test]
#[ignore = "runs in CI"]
fn a_constraint_that_a_node_meets_is_no_reason_and_joins_no_jobs() {
    let mut story = Story::new();
    story.change_node("ash", json!({"Meta": {"storage": "true"}}));
    let mut text = String::new();
    for name in ["books", "music", "photos"] {
        text += &reason(&mut story, &with_volume(service(name).constraint("${meta.storage}", "true"), "csi", name));
    }
    snapshot!(text);
    assert!(open_problems(&story).windows(2).all(|pair| pair[0]["incident"] != pair[1]["incident"]));
}

#[test]
fn a_thing_in_another_pool_is_pointed_out() {
    let mut story = Story::new();
    story.change_node("birch", json!({"NodePool": "storage", "HostVolumes": {"media": {}}}));
    let player = with_volume(service("player").job(json!({"NodePool": "default"})), "host", "media");
    snapshot!(reason(&mut story, &player));
}

/// The card has less than 17 GiB, but more than 17 GB, so only the reason for `large` may name it.
#[test]
fn a_device_is_compared_in_its_units() {
    let mut story = Story::new();
    let card = json!({
        "Vendor": "nvidia", "Type": "gpu", "Name": "T4", "Instances": [{"ID": "0", "Healthy": true}],
        "Attributes": {"memory": {"Int": 16384, "Unit": "MiB"}},
    });
    story.change_node("ash", json!({"NodeResources": {"Devices": [card]}})).make_ineligible("birch");
    let mut text = String::new();
    for (name, least) in [("large", "17 GiB"), ("small", "17 GB")] {
        let rule = json!({"LTarget": "${device.attr.memory}", "Operand": ">=", "RTarget": least});
        let job =
            service(name).task(json!({"Resources": {"Devices": [{"Name": "gpu", "Count": 1, "Constraints": [rule]}]}}));
        text += &reason(&mut story, &job);
    }
    snapshot!(text);
}

/// Once another node has joined, the reason is called old.
#[test]
fn the_scheduler_is_quoted_if_a_node_seems_to_fit() {
    let mut story = Story::new();
    let quoted = reason(&mut story, &service("web"));
    story.join("cedar");
    let problem = &open_problems(&story)[0];
    assert!(problem["placement"].is_null());
    snapshot!(quoted + &sentences(problem));
}

#[test]
fn a_preempted_allocation_holds_its_room_until_it_has_ended() {
    let mut story = Story::new();
    let crawler = story.make_ineligible("birch").start_job(&service("crawler").memory(3000));
    story.submit(&service("urgent").memory(2000)).preempt(crawler, "urgent");
    snapshot!(reason(&mut story, &service("web").memory(500)));
}

#[test]
fn the_table_folds_equal_nodes_and_hides_secret_values() {
    let mut story = Story::new();
    story.join("cedar").change_node("cedar", json!({"Meta": {"api_token": "plumtree"}}));
    reason(&mut story, &service("web").memory(5000).constraint("${meta.api_token}", "other"));
    let text = story.printed("doctor -v web");
    assert!(!text.contains("plumtree") && !json!(open_problems(&story)).to_string().contains("plumtree"));
    snapshot!(text);
}

#[test]
fn a_system_job_without_nodes_is_an_error_only_if_an_update_stopped_it() {
    let mut story = Story::new();
    let logs = system("logs").constraint("${node.unique.name}", "ash");
    let alloc = story.start_job(&logs);
    let elsewhere = json!({"Datacenters": ["hom"]});
    story.wait(5.minutes()).submit(&logs.job(elsewhere.clone())).stop(alloc).complete_evals("logs").shut_down(alloc);
    story.submit(&system("proxy").job(elsewhere)).complete_evals("proxy").wait(1.hour());
    let problems = open_problems(&story);
    let severities: Vec<_> = problems.iter().map(|problem| json!([problem["object"], problem["severity"]])).collect();
    assert_eq!(severities, [json!(["logs", "error"]), json!(["proxy", "warning"])]);
    snapshot!(sentences(&problems[0]));

    story.change_node("ash", json!({"Datacenter": "hom"}));
    for job in ["logs", "proxy"] {
        let alloc = story.evaluate(job).place(job, "ash");
        story.complete_evals(job).start(alloc);
    }
    assert_eq!(open_problems(story.wait(1.minute())), [Value::Null; 0]);
}

#[test]
fn a_system_job_whose_node_is_only_down_still_fits_it() {
    let mut story = Story::new();
    let alloc = story.start_job(&system("logs").constraint("${node.unique.name}", "ash"));
    story.go_down("ash").mark_lost(alloc).wait(10.minutes());
    assert!(open_problems(&story).iter().all(|problem| problem["object"] == "ash"));
}

/// The reason must not say that the job is larger than every node.
#[test]
fn a_large_node_is_named_although_a_small_one_lacks_less() {
    let mut story = Story::new();
    story.change_node("birch", json!({"NodeResources": {"Memory": {"MemoryMB": 16_000}}}));
    story.run_on(&service("cache").memory(10_000), "birch");
    snapshot!(reason(story.make_ineligible("birch"), &service("db").memory(8000)));
}

#[test]
fn a_node_that_has_just_become_eligible_gets_time_for_its_evaluation() {
    let mut story = Story::new();
    let old = story.make_ineligible("birch").start_job(&system("logs"));
    story.wait(5.minutes()).stop(old).shut_down(old).replace(old, "ash");
    story.wait(20.seconds()).make_eligible("birch");
    assert!(open_problems(&story).iter().all(|problem| problem["severity"] == "warning"));
    let late = open_problems(story.wait(20.seconds()));
    assert!(late.iter().any(|problem| problem["object"] == "logs" && problem["severity"] == "error"), "{late:?}");
}

/// The port of `both` is still free on the node's IPv6 address, so that job lacks only memory.
#[test]
#[ignore = "runs in CI"]
fn real_clients_show_dynamic_volumes_and_limits() {
    let jobs = ["books", "mirror", "audit", "notes", "shards", "typo", "second", "both", "patch"];
    snapshot!(jobs.map(|job| sentences(&problem(UNMET_NEEDS, &format!("unplaceable {job}")))).concat());
    let stopped = problem(UNMET_NEEDS, "unplaceable agent");
    assert_eq!([&stopped["cause"]["basis"], &stopped["repair"]["kind"]], ["proven", "revert"]);
}

#[test]
fn a_job_that_fits_no_node_is_an_error_without_a_log_too() {
    for (backup, job) in [("backup", "agent"), ("backup", "sweep"), ("collected", "probe")] {
        let found = problem(&format!("reports/unmet-needs/{backup}.snap"), &format!("unplaceable {job}"));
        assert_eq!(found["severity"], "error", "{job}");
    }
}

#[test]
fn an_unplaced_canary_is_named_and_its_wait_is_not_blamed_on_a_client() {
    snapshot!(transcript(&[
        "doctor exporter reports/canary-without-a-node/raft.tar.xz",
        "doctor --all exporter reports/canary-without-a-node/after.tar.xz",
    ]));
}

#[test]
fn only_the_volume_that_is_missing_or_read_only_is_named() {
    snapshot!(transcript(&["doctor reports/which-host-volume/raft.tar.xz"]));
}

const SCHEDULER_RULES: &str = "reports/needs-that-nomad-does-not-have/raft.tar.xz";

/// `scorer` lacks only memory, so its answer must not mention a volume.
#[test]
fn a_read_only_volume_block_asks_for_the_mode_of_a_reader() {
    snapshot!(
        printed("doctor --until 45 scorer", SCHEDULER_RULES) + &printed("doctor --until 45 backup", SCHEDULER_RULES)
    );
}

/// Only the answer for Nomad 1.8.2 may mention port 8080.
#[test]
fn a_static_port_can_use_a_second_address_since_nomad_1_8_3() {
    let commands = ["doctor --until 45 proxy", "doctor --rules 1.8.2 --until 45 proxy"];
    snapshot!(commands.map(|command| printed(command, SCHEDULER_RULES)).concat());
}

/// With that folder, the job needs 500 MB.
#[test]
fn the_folder_for_secrets_counts_as_memory() {
    snapshot!(printed("doctor --until 45 certs", SCHEDULER_RULES));
}

#[test]
fn distinct_hosts_is_off_if_its_first_value_is_false() {
    for (values, is_on) in [(&["False"][..], false), (&["0", "true"], false), (&["no"], true), (&["", "f"], true)] {
        let rules: Vec<_> = values.iter().map(|value| json!({"Operand": "distinct_hosts", "RTarget": value})).collect();
        let mut story = Story::new();
        story.submit(&service("web").count(3).memory(3000).group(json!({"Constraints": rules})));
        story.place_number("web", 0, "ash");
        story.place_number("web", 1, "birch");
        let text = story.find_no_memory("web").answer_to(&["doctor", "web"]).stdout;
        assert_eq!(text.contains("distinct_hosts"), is_on, "{values:?}: {text}");
    }
}

#[test]
fn the_free_room_is_that_of_the_last_refusal() {
    let mut story = Story::new();
    story.change_node("birch", json!({"NodeResources": {"Memory": {"MemoryMB": 2500}}}));
    story.submit(&service("big").memory(5000)).find_no_memory("big");
    story.run_on(&service("filler").memory(2000), "ash");
    snapshot!(story.submit(&service("big").memory(3000)).find_no_memory("big").printed("doctor big"));
}

#[test]
fn only_json_has_the_holders_for_a_job_that_is_larger_than_every_node() {
    let mut story = Story::new();
    story.start_job(&service("filler"));
    snapshot!(story.submit(&service("big").memory(5000)).find_no_memory("big").printed("doctor big"));
    assert_eq!(open_problems(&story)[0]["room"]["holders"][0]["job"], "filler");
}

/// Of the 4096 MB of each node, only 3072 MB may count as free.
#[test]
fn reserved_memory_is_not_free() {
    let mut story = Story::new();
    for node in ["ash", "birch"] {
        story.change_node(node, json!({"ReservedResources": {"Memory": {"MemoryMB": 1024}}}));
    }
    story.submit(&service("web").memory(3500)).find_no_memory("web");
    snapshot!(story.printed("doctor -v web"));
}
