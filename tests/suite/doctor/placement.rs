//! Why a job cannot be placed: what it needs, and what the nodes have. A real scheduler judges the comparison itself, in
//! `tests/live/system_jobs/pairs`.

use jiff::ToSpan;
use serde_json::{Value, json};

use super::{assert_prints, problem, says};
use crate::support::commands::check_schema;
use crate::support::story::{JobSpec, Story, service, system};

const UNMET_NEEDS: &str = "reports/unmet-needs/raft.tar.xz";

fn open_problems(story: &Story) -> Vec<Value> {
    let report = story.ask(&["doctor", "-v", "--json"]).json();
    check_schema("doctor", &report);
    report["problems"].as_array().unwrap().clone()
}

/// Submits a job that the scheduler refuses, and returns the words between its state and its count.
fn reason(story: &mut Story, job: &JobSpec) -> String {
    story.submit(job).find_no_node(&job.name());
    let problem = open_problems(story).into_iter().find(|problem| problem["object"] == job.name()).unwrap();
    let text = problem["text"].as_str().unwrap().split_once("cannot be placed: ").unwrap().1;
    text.trim_end_matches("; 0 of 1 running").to_owned()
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
    for (job, expected) in [
        (
            service("blog").job(json!({"Datacenters": ["home"]})),
            "it asks for the datacenter home, and both nodes are in dc1",
        ),
        (
            service("search").constraint("${meta.disk}", "ssd"),
            "it asks for ${meta.disk} = ssd, and both nodes have nvme",
        ),
        (
            with_volume(service("wiki"), "host", "wiki-data"),
            "no node has the host volume wiki-data; 2 have wiki_data and certs",
        ),
        (
            service("cache").task(json!({"Driver": "docker"})),
            "the driver docker is undetected on both nodes (\"Failed to connect\")",
        ),
        (
            service("shop").group(json!({"Services": [{"Name": "shop"}], "Constraints": consul})),
            "its service uses Consul, which neither node has",
        ),
    ] {
        assert_eq!(reason(&mut story, &job), expected);
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_constraint_that_a_node_meets_is_no_reason_and_joins_no_jobs() {
    let mut story = Story::new();
    story.change_node("ash", json!({"Meta": {"storage": "true"}}));
    for name in ["books", "music", "photos"] {
        let job = with_volume(service(name).constraint("${meta.storage}", "true"), "csi", name);
        assert_eq!(
            reason(&mut story, &job),
            format!("the CSI volume {name} is not registered, and the namespace has no CSI volumes")
        );
    }
    assert!(open_problems(&story).windows(2).all(|pair| pair[0]["incident"] != pair[1]["incident"]));
}

#[test]
fn a_thing_in_another_pool_is_pointed_out() {
    let mut story = Story::new();
    story.change_node("birch", json!({"NodePool": "storage", "HostVolumes": {"media": {}}}));
    let reason =
        reason(&mut story, &with_volume(service("player").job(json!({"NodePool": "default"})), "host", "media"));
    assert!(reason.ends_with("birch has what it asks for, but is in the node pool storage"), "{reason}");
}

#[test]
fn a_device_is_compared_in_its_units() {
    let mut story = Story::new();
    let card = json!({
        "Vendor": "nvidia", "Type": "gpu", "Name": "T4", "Instances": [{"ID": "0", "Healthy": true}],
        "Attributes": {"memory": {"Int": 16384, "Unit": "MiB"}},
    });
    story.change_node("ash", json!({"NodeResources": {"Devices": [card]}})).make_ineligible("birch");
    for (name, least, is_too_small) in [("large", "17 GiB", true), ("small", "17 GB", false)] {
        let rule = json!({"LTarget": "${device.attr.memory}", "Operand": ">=", "RTarget": least});
        let job =
            service(name).task(json!({"Resources": {"Devices": [{"Name": "gpu", "Count": 1, "Constraints": [rule]}]}}));
        let reason = reason(&mut story, &job);
        assert_eq!(reason.ends_with("ash has 1 × nvidia/gpu/T4 with memory 16384 MiB"), is_too_small, "{reason}");
    }
}

#[test]
fn the_scheduler_is_quoted_if_a_node_seems_to_fit() {
    let mut story = Story::new();
    assert_eq!(reason(&mut story, &service("web")), "a constraint excludes 2 nodes");
    story.join("cedar");
    let problem = &open_problems(&story)[0];
    says(problem, "that reason is old");
    says(problem, "before node cedar joined");
    assert!(problem["placement"].is_null());
}

#[test]
fn a_preempted_allocation_holds_its_room_until_it_has_ended() {
    let mut story = Story::new();
    let crawler = story.make_ineligible("birch").run(&service("crawler").memory(3000));
    story.submit(&service("urgent").memory(2000)).preempt(crawler, "urgent");
    assert_eq!(
        reason(&mut story, &service("web").memory(500)),
        "memory is exhausted on ash (it needs 500 MB); birch is ineligible"
    );
}

#[test]
fn the_table_folds_equal_nodes_and_hides_secret_values() {
    let mut story = Story::new();
    story.join("cedar").change_node("cedar", json!({"Meta": {"api_token": "plumtree"}}));
    reason(&mut story, &service("web").memory(5000).constraint("${meta.api_token}", "other"));
    let text = story.ask(&["doctor", "-v", "web"]).stdout.split_whitespace().collect::<Vec<_>>().join(" ");
    for row in [
        "ash, birch ${meta.api_token} = other none 5000 MB of memory at most 4096 MB free of 4096 MB",
        "cedar ${meta.api_token} = other a hidden value",
    ] {
        assert!(text.contains(row), "{text}");
    }
    assert!(!text.contains("plumtree") && !json!(open_problems(&story)).to_string().contains("plumtree"));
}

#[test]
fn a_system_job_without_nodes_is_an_error_only_if_an_update_stopped_it() {
    let mut story = Story::new();
    let logs = system("logs").constraint("${node.unique.name}", "ash");
    let alloc = story.run(&logs);
    let elsewhere = json!({"Datacenters": ["hom"]});
    story.wait(5.minutes()).submit(&logs.job(elsewhere.clone())).stop(alloc).complete_evals("logs").shut_down(alloc);
    story.submit(&system("proxy").job(elsewhere)).complete_evals("proxy").wait(1.hour());
    let problems = open_problems(&story);
    let severities = Vec::from_iter(problems.iter().map(|problem| json!([problem["object"], problem["severity"]])));
    assert_eq!(severities, [json!(["logs", "error"]), json!(["proxy", "warning"])]);
    says(&problems[0], "it asks for the datacenter hom");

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
    let alloc = story.run(&system("logs").constraint("${node.unique.name}", "ash"));
    story.go_down("ash").mark_lost(alloc).wait(10.minutes());
    assert!(open_problems(&story).iter().all(|problem| problem["object"] == "ash"));
}

#[test]
fn a_large_node_is_named_although_a_small_one_lacks_less() {
    let mut story = Story::new();
    story.change_node("birch", json!({"NodeResources": {"Memory": {"MemoryMB": 16_000}}}));
    story.run_on(&service("cache").memory(10_000), "birch");
    let reason = reason(story.make_ineligible("birch"), &service("db").memory(8000));
    assert!(reason.contains("birch is ineligible") && !reason.contains("in all"), "{reason}");
}

#[test]
fn a_node_that_has_just_become_eligible_gets_time_for_its_evaluation() {
    let mut story = Story::new();
    let old = story.make_ineligible("birch").run(&system("logs"));
    story.wait(5.minutes()).stop(old).shut_down(old).replace(old, "ash");
    story.wait(20.seconds()).make_eligible("birch");
    assert!(open_problems(&story).iter().all(|problem| problem["severity"] == "warning"));
    let late = open_problems(story.wait(20.seconds()));
    assert!(late.iter().any(|problem| problem["object"] == "logs" && problem["severity"] == "error"), "{late:?}");
}

#[test]
#[ignore = "runs in CI"]
fn real_clients_show_dynamic_volumes_and_limits() {
    for (job, expected) in [
        ("books", "the host volume ledger is held by allocation 24cae87b of clerk"),
        ("mirror", "the host volume ledger on ash has other modes than the volume block"),
        ("audit", "is not in the job's namespace, but in default"),
        ("notes", "birch is ineligible; 1 other node is unable to provide the host volume pages"),
        ("shards", "no node has the host volume shard[1] (per_alloc); 1 has shard[0]"),
        ("typo", "no node has ${meta.rakc}; 3 have ${meta.rack}"),
        ("second", "node_max_allocs (1) is reached"),
        // Its port is still free on the node's IPv6 address.
        ("both", "placed: memory is exhausted"),
        ("patch", "it asked for the datacenter dc9"),
    ] {
        says(&problem(UNMET_NEEDS, &format!("unplaceable {job}")), expected);
    }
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
    let parts = ["for a canary of version 1", "ci updated exporter", "Setting: update.canary = 1"];
    assert_prints("doctor exporter", "reports/canary-without-a-node/raft.tar.xz", &parts);
    let later =
        assert_prints("doctor --all exporter", "reports/canary-without-a-node/after.tar.xz", &["node cedar joined"]);
    assert!(!later.contains("had not reported"), "{later}");
}

#[test]
fn only_the_volume_that_is_missing_or_read_only_is_named() {
    assert_prints(
        "doctor",
        "reports/which-host-volume/raft.tar.xz",
        &["the host volume cache_data, only cache-data", "the host volume certs is read-only on alder"],
    );
}

const SCHEDULER_RULES: &str = "reports/needs-that-nomad-does-not-have/raft.tar.xz";

#[test]
fn a_read_only_volume_block_asks_for_the_mode_of_a_reader() {
    let scorer = assert_prints("doctor --until 45 scorer", SCHEDULER_RULES, &["cache held 1500 MB"]);
    assert!(!scorer.contains("volume"), "{scorer}");
    assert_prints("doctor --until 45 backup", SCHEDULER_RULES, &["single-node-writer", "read_only rules out"]);
}

#[test]
fn a_static_port_can_use_a_second_address_since_nomad_1_8_3() {
    let proxy = assert_prints("doctor --until 45 proxy", SCHEDULER_RULES, &["memory is exhausted"]);
    assert!(!proxy.contains("8080"), "{proxy}");
    assert_prints("doctor --rules 1.8.2 --until 45 proxy", SCHEDULER_RULES, &["port 8080 is taken"]);
}

#[test]
fn the_folder_for_secrets_counts_as_memory() {
    assert_prints("doctor --until 45 certs", SCHEDULER_RULES, &["it needs 500 MB"]);
}

#[test]
fn distinct_hosts_is_off_if_its_first_value_is_false() {
    for (values, is_on) in [(&["False"][..], false), (&["0", "true"], false), (&["no"], true), (&["", "f"], true)] {
        let rules = Vec::from_iter(values.iter().map(|value| json!({"Operand": "distinct_hosts", "RTarget": value})));
        let mut story = Story::new();
        story.submit(&service("web").count(3).memory(3000).group(json!({"Constraints": rules})));
        story.place_number("web", 0, "ash");
        story.place_number("web", 1, "birch");
        let text = story.find_no_memory("web").ask(&["doctor", "web"]).stdout;
        assert_eq!(text.contains("distinct_hosts"), is_on, "{values:?}: {text}");
    }
}

#[test]
fn the_free_room_is_that_of_the_last_refusal() {
    let mut story = Story::new();
    story.change_node("birch", json!({"NodeResources": {"Memory": {"MemoryMB": 2500}}}));
    story.submit(&service("big").memory(5000)).find_no_memory("big");
    story.run_on(&service("filler").memory(2000), "ash");
    let text = story.submit(&service("big").memory(3000)).find_no_memory("big").ask(&["doctor", "big"]).stdout;
    assert!(text.contains("ash had 2096 MB free; of its 4096 MB, filler held 2000 MB"), "{text}");
}

#[test]
fn only_json_has_the_holders_for_a_job_that_is_larger_than_every_node() {
    let mut story = Story::new();
    story.run(&service("filler"));
    let text = story.submit(&service("big").memory(5000)).find_no_memory("big").ask(&["doctor", "big"]).stdout;
    assert!(text.contains("4096 MB in all") && !text.contains("filler"), "{text}");
    assert_eq!(open_problems(&story)[0]["room"]["holders"][0]["job"], "filler");
}

#[test]
fn reserved_memory_is_not_free() {
    let mut story = Story::new();
    for node in ["ash", "birch"] {
        story.change_node(node, json!({"ReservedResources": {"Memory": {"MemoryMB": 1024}}}));
    }
    story.submit(&service("web").memory(3500)).find_no_memory("web");
    let text = story.ask(&["doctor", "-v", "web"]).stdout;
    assert!(text.contains("3072 MB") && !text.contains("4096 MB"), "{text}");
}
