//! `why`, `diff` and `find` on recorded logs.

use crate::support::commands;

use crate::support::commands::{check_schema, fixture, run_line, run_to};
use crate::support::restart_log::RestartLog;
use crate::support::transcript::{refusals, snapshot, transcript_to};
use serde_json::{Value, json};

fn hey(args: &[&str]) -> Vec<String> {
    let hey = fixture("horizontal_hey");
    args.iter().map(|arg| (*arg).to_owned()).chain(["--rules".into(), "1.0.4".into(), hey]).collect()
}

fn on_hey(code: i32, args: &[&str]) -> commands::Output {
    let args = hey(args);
    run_to(code, &args.iter().map(String::as_str).collect::<Vec<_>>())
}

#[test]
fn why_tells_what_the_guilty_entry_did() {
    let told = on_hey(0, &["why", "1609", "--json"]).json();
    check_schema("why", &told);
    assert_eq!(
        (&told["term"], &told["entry"], &told["outcome"]),
        (&json!(3), &json!("JobRegisterRequestType"), &json!("applied"))
    );
    assert_eq!(told["carries"]["jobs"].as_array().unwrap().len(), 1);
    let job = &told["carries"]["jobs"][0];
    assert_eq!((&job["parent"], &job["status"]), (&json!("horizontal_hey"), &json!("running")));
    let counter = &told["counters"][0];
    assert_eq!((&counter["from"], &counter["to"]), (&json!("running"), &json!("pending")));
    assert_eq!(counter["after"], json!({"Pending": 1, "Running": -1, "Dead": 12}));
    let changes = told["changes"].as_array().unwrap();
    let running = changes.iter().find(|c| c["field"] == "/Children/Running").unwrap();
    assert_eq!(
        (&running["table"], &running["before"], &running["after"]),
        (&json!("JobSummaries"), &json!(0), &json!(-1))
    );
    let child = changes.iter().find(|c| c["table"] == "Jobs" && c["change"] == "created").unwrap();
    assert_eq!(child["after"]["ParentID"], "horizontal_hey");
    let rows = on_hey(0, &["why", "1609", "--format", "ndjson"]).ndjson();
    assert_eq!(&rows, changes);
}

#[test]
fn why_explains_every_kind_of_entry() {
    for (case, index, outcome) in [
        ("oracles/rejected_entries", None, "refused"),
        ("oracles/unknown_types", Some("12"), "unknown_type"),
        ("oracles/healthy", Some("1"), "raft"),
    ] {
        let path = fixture(case);
        let index = index.map(str::to_owned).unwrap_or_else(|| {
            let refused = run_to(0, &["audit", "--all", "--json", "--exit-zero", &path]).json();
            let findings = crate::support::findings::all(&refused);
            findings.iter().find(|f| f["kind"] == "rejected_entry").unwrap()["index"].to_string()
        });
        let ran = commands::run(&["why", &index, "--json", &path]);
        let told = ran.json();
        check_schema("why", &told);
        assert_eq!(told["outcome"], outcome, "{case}");
    }
    snapshot!(refusals(&["why oracles/healthy", "why"]));
}

#[test]
#[ignore = "runs in CI"]
fn why_names_the_sender_and_hides_its_token() {
    let case = fixture("oracles/secrets");
    let mut senders = 0;
    for entry in commands::run(&["logs", "--format", "ndjson", &case]).ndjson() {
        let index = entry["Index"].to_string();
        let ran = commands::run(&["why", &index, "--json", &case]);
        let told = ran.json();
        check_schema("why", &told);
        senders += u32::from(!["", "server", "client"].contains(&told["by"].as_str().unwrap()));
        assert!(!ran.stdout.contains("SECRET-"), "{index}: {}", ran.stdout);
    }
    assert!(senders > 0);
}

#[test]
#[ignore = "runs in CI"]
fn why_follows_an_allocation_from_the_request_to_its_replacement() {
    let path = fixture("oracles/real-2.0.5/s1");
    let state = run_to(0, &["state", "--tables", "Allocs", "--last-index", "250", &path]).json();
    // It was replaced by the update at 210.
    let replaced =
        |alloc: &&Value| alloc["JobID"] == "web" && alloc["NextAllocation"] != "" && alloc["Job"]["Version"] == 0;
    let alloc = state["Allocs"].as_array().unwrap().iter().rfind(replaced).unwrap();
    let rows = run_to(0, &["why", &alloc["ID"].as_str().unwrap()[..8], "--format", "ndjson", &path]).ndjson();
    let kinds: Vec<&str> = rows.iter().map(|row| row["kind"].as_str().unwrap()).collect();
    let at = |kind: &str| kinds.iter().position(|known| *known == kind).unwrap_or_else(|| panic!("{kind}: {rows:#?}"));
    assert!(at("evaluation") < at("placed") && at("placed") < at("stop") && at("stop") <= at("replaced"), "{rows:#?}");
    assert!(rows.iter().any(|row| row["index"] == alloc["CreateIndex"]));
    let of_others = rows.iter().filter(|row| row["job"] != "web" && row["job"] != "");
    assert_eq!(of_others.count(), 0, "{rows:#?}");
    snapshot!(run_to(0, &["why", "web", &path]).messages());
}

#[test]
fn why_names_a_scaling_that_puts_an_old_job_back() {
    snapshot!(run_line(0, "why 3 --rules 2.0.0 replay/corners/scale_reverts").paragraphs(1));
    // By the newest rules it is refused. Other requests are refused for other reasons, and must not cite the same bug.
    snapshot!(transcript_to(0, &["history replay/corners/scale_reverts", "history oracles/rejected_entries"]));
}

/// Applies a JSON Patch.
fn apply(document: &mut Value, patch: &Value) {
    for op in patch.as_array().unwrap() {
        let path = op["path"].as_str().unwrap();
        let (parent, key) = path.rsplit_once('/').unwrap();
        let key = key.replace("~1", "/").replace("~0", "~");
        let parent = document.pointer_mut(parent).unwrap_or_else(|| panic!("{path} leads nowhere"));
        match (op["op"].as_str().unwrap(), parent) {
            ("add", Value::Array(items)) => items.insert(key.parse().unwrap(), op["value"].clone()),
            ("remove", Value::Array(items)) => assert_eq!(items.remove(key.parse::<usize>().unwrap()), op["was"]),
            ("add" | "replace", Value::Object(map)) => drop(map.insert(key, op["value"].clone())),
            ("replace", Value::Array(items)) => items[key.parse::<usize>().unwrap()] = op["value"].clone(),
            ("remove", Value::Object(map)) => assert_eq!(map.remove(&key).as_ref(), op.get("was")),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_diff_applied_to_one_state_gives_the_other() {
    let cases = [
        ("horizontal_hey", 3045),
        ("oracles/healed_by_reconcile", 20),
        ("oracles/restart_inplace", 20),
        ("oracles/switch_purge_removes_allocs", 12),
        ("oracles/real-2.0.5/s1", 300),
        ("oracles/real-1.0.4/s2", 200),
    ];
    // The first and the real clusters are long.
    let cases = if crate::support::full() { &cases[..] } else { &cases[1..4] };
    for &(case, last) in cases {
        let path = fixture(case);
        let state = |index: u64| {
            run_to(0, &["state", "--jq", ".", "--unsafe-show-secrets", "--last-index", &index.to_string(), &path])
                .json()
        };
        for (a, b) in [(2, last / 2), (last / 2, last / 2 + 3), (last / 3, last - 1), (last - 1, 3)] {
            let (from, to) = (a.to_string(), b.to_string());
            let patch = commands::run(&["diff", &from, &to, "--unsafe-show-secrets", "--json", &path]);
            let patch = patch.json();
            check_schema("diff", &patch);
            let mut document = state(a);
            apply(&mut document, &patch);
            let want = state(b);
            for (table, rows) in want.as_object().unwrap() {
                assert!(document.get(table) == Some(rows), "{case} {a} to {b}: {table} differs");
            }
            assert_eq!(document.as_object().unwrap().len(), want.as_object().unwrap().len());
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_diff_of_equal_states_is_empty_and_ends_with_0() {
    assert_eq!(on_hey(0, &["diff", "5", "5", "--json"]).json(), json!([]));
    let rows =
        on_hey(1, &["diff", "1608", "1609", "--tables", "JobSummaries", "--filter", "job=horizontal_hey"]).stdout;
    assert!(rows.contains("Children.Running") && !rows.contains("ModifyIndex"), "{rows}");
    snapshot!(on_hey(1, &["diff", "1608", "1609"]).messages());
    let ops = on_hey(1, &["diff", "1608", "1609", "--tables", "JobSummaries", "--format", "ndjson"]).ndjson();
    let running = ops.iter().find(|op| op["path"].as_str().unwrap().ends_with("/Children/Running")).unwrap();
    assert_eq!(
        (&running["was"], &running["value"], &running["row"]),
        (&json!(0), &json!(-1), &json!("default/horizontal_hey"))
    );
    snapshot!(refusals(&["diff 5 oracles/healthy", "diff 1 2 --last-index 5 oracles/healthy"]));
}

#[test]
#[ignore = "runs in CI"]
fn rule_books_part_where_the_recordings_do() {
    let path = fixture("horizontal_hey");
    let args = ["diff", "--rules", "1.0.3", "--rules", "1.0.4"];
    let told = run_to(1, &[&args[..], &["--json", &path]].concat()).json();
    check_schema("diff-rules", &told);
    let rows = |rules| run_to(0, &["timeline", "--rules", rules, "--format", "ndjson", &path]).ndjson();
    let (old, new) = (rows("1.0.3"), rows("1.0.4"));
    let first = old.iter().zip(&new).find(|(a, b)| a != b).map(|(a, b)| a["index"].as_u64().min(b["index"].as_u64()));
    assert_eq!(told["first"]["index"].as_u64(), first.unwrap());
    let is_pending = |row: &&Value| row["row"] == "default/horizontal_hey" && row["field"] == "/Children/Pending";
    let pending = told["differences"].as_array().unwrap().iter().find(is_pending).unwrap();
    let last = |rows: &[Value]| rows.iter().rfind(|r| r["job"] == "horizontal_hey").unwrap()["children"].clone();
    assert_eq!((&pending["a"], &pending["b"]), (&last(&old)["Pending"], &last(&new)["Pending"]));
    snapshot!(run_to(1, &[&args[..], &[&path]].concat()).head(8));
    let same = run_to(0, &["diff", "--rules", "1.0.4", "--rules", "1.0.6", "--json", &path]).json();
    check_schema("diff-rules", &same);
    assert_eq!((&same["first"], &same["differences"]), (&Value::Null, &json!([])));
}

#[test]
fn rule_books_that_leave_a_job_with_another_specification_part() {
    let path = fixture("replay/corners/scale_reverts");
    let args = ["diff", "--rules", "2.0.0", "--rules", "2.0.1"];
    let told = run_to(1, &[&args[..], &["--json", &path]].concat()).json();
    check_schema("diff-rules", &told);
    assert_eq!(told["first"], json!({"index": 3, "term": 2, "entry": "JobRegisterRequestType"}));
    let of_job = |field: &str| {
        let differences = told["differences"].as_array().unwrap().iter();
        let mut found = differences.filter(|row| row["table"] == "Jobs" && row["field"] == field);
        let row = found.next().unwrap();
        (row["a"].clone(), row["b"].clone(), row["since"]["index"].clone())
    };
    assert_eq!(of_job("/TaskGroups/0/Count"), (json!(3), json!(2), json!(3)));
    assert_eq!(of_job("/Version"), (json!(2), json!(1), json!(3)));
    // The counts alone agree.
    let same = [&args[..], &["--tables", "JobSummaries", &path]].concat();
    snapshot!(run_to(0, &same));
}

#[test]
#[ignore = "slow"]
fn find_stops_at_the_first_entry_after_which_the_expression_is_true() {
    for expression in [
        ".JobSummaries[] | .Children != null and .Children.Running < 0",
        "[.JobSummaries[].Children.Running | numbers | select(. < 0)] | length > 0",
        "any(.JobSummaries[]; .Children.Running < 0)",
        "[.. | .Running? // 0 | numbers] | min < 0",
    ] {
        let last: &[&str] = if expression.contains("..") { &["--since", "1608"] } else { &[] };
        let found = on_hey(0, &[&["find", expression, "--json"], last].concat()).json();
        check_schema("find", &found);
        assert_eq!((&found[0]["index"], found.as_array().unwrap().len()), (&json!(1609), 1), "{expression}");
    }
    let rows =
        on_hey(0, &["find", ".JobSummaries[] | .Children.Running < 0", "--limit", "3", "--format", "ndjson"]).ndjson();
    assert_eq!(rows.len(), 3);
    assert!(rows[0]["row"].as_str().is_some_and(|row| row.starts_with("default/")));
}

#[test]
#[ignore = "slow"]
fn find_lists_every_value_that_an_expression_had() {
    let expression = ".JobSummaries[] | select(.JobID == \"horizontal_hey\") | .Children.Running";
    let found = on_hey(0, &["find", "--changes", expression, "--format", "ndjson"]).ndjson();
    let found: Vec<_> = found.iter().map(|row| (row["index"].clone(), row["value"].clone())).collect();
    let timeline = on_hey(0, &["timeline", "--filter", "job=horizontal_hey", "--format", "ndjson"]).ndjson();
    let mut want: Vec<_> =
        timeline.iter().map(|row| (row["index"].clone(), row["children"]["Running"].clone())).collect();
    want.dedup_by(|next, kept| next.1 == kept.1);
    assert_eq!(found, want);
    assert!(found.len() > 20);
    // A whole table, and a row that comes and goes.
    let path = fixture("oracles/real-2.0.5/s1");
    let of = |expression: &str| {
        let rows = run_to(0, &["find", "--changes", expression, "--format", "ndjson", &path]).ndjson();
        rows.into_iter().map(|row| (row["index"].as_u64().unwrap(), row["value"].clone())).collect::<Vec<_>>()
    };
    let count = "[.Jobs[] | select(.ID == \"etl\")] | length";
    assert_eq!(of(count), [(16, json!(1)), (156, json!(0)), (162, json!(1)), (285, json!(0))]);
    let row = ".Jobs[] | select(.ID == \"etl\") | .Stop";
    let stops = [(16, json!(false)), (156, json!(null)), (162, json!(false)), (208, json!(true)), (285, json!(null))];
    assert_eq!(of(row), stops);
}

#[test]
#[ignore = "slow"]
fn find_can_match_no_entry_or_the_first_of_its_range() {
    let nothing = on_hey(1, &["find", ".Jobs[] | .ID == \"nobody\"", "--json"]);
    assert_eq!(nothing.json(), json!([]));
    run_to(3, &["find", ".Jobs[] | .ID == \"nobody\"", &fixture("oracles/unknown_types")]);
    let late = on_hey(0, &["find", ".Jobs[] | .ID == \"horizontal_hey\"", "--since", "2000", "--json"]).json();
    assert_eq!(late[0]["index"], 2000, "true already, so at the first entry that counts");
}

#[test]
fn find_explains_a_wrong_expression() {
    snapshot!(refusals(&[
        "find '.jobs[] | .ID' oracles/healthy",
        "find .Jobs[ oracles/healthy",
        "find '.Jobs[] | .ID | tonumber' oracles/healthy",
        "find"
    ]));
}

#[test]
fn an_expression_may_call_itself_thousands_of_times() {
    let deep = "def f($n): if $n == 0 then .Jobs[0].Version else 1 + f($n - 1) end; f(5000) == 5000";
    run_to(0, &["find", deep, "--last-index", "20", &fixture("oracles/healthy")]);
}

#[test]
#[ignore = "runs in CI"]
fn endless_recursion_is_an_error_that_the_expression_cannot_catch() {
    snapshot!(run_line(2, "state --jq 'def f($x): try (1 + f([$x])) catch f(0); f(0)' oracles/healthy"));
}

#[test]
fn an_error_names_its_volume() {
    let mut log = RestartLog::new("web", 2, 2);
    let plugin = json!({"ceph0": {"PluginID": "ceph0", "Healthy": true, "NodeInfo": {"ID": "n"}}});
    log.command(
        "NodeRegisterRequestType",
        json!({"Node": {"ID": "n", "Name": "n", "Status": "ready", "CSINodePlugins": plugin}}),
    );
    let capability = json!({"AccessMode": "single-node-writer", "AttachmentMode": "file-system"});
    for id in ["photos", "mails"] {
        let volume =
            json!({"ID": id, "Namespace": "default", "PluginID": "ceph0", "RequestedCapabilities": [capability]});
        log.command("CSIVolumeRegisterRequestType", json!({"Volumes": [volume]}));
    }
    for alloc in log.ids(&[0, 1]) {
        let claim = json!({"VolumeID": "mails", "AllocationID": alloc, "Claim": 1, "State": 0,
            "AccessMode": "single-node-writer", "AttachmentMode": "file-system"});
        log.command("CSIVolumeClaimRequestType", claim);
    }
    snapshot!(run_to(0, &["why", "max claims reached", &log.path()]));
    assert!(run_to(1, &["why", "no such words", &log.path()]).stdout.is_empty());
}
