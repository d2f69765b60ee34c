//! `history`: every act in a real log is one line, and nothing is there that nobody did.
//!
//! The acts are listed from what `logs` prints, without the code that `history` uses.

use std::collections::{BTreeMap, HashSet};

use serde_json::Value;

use crate::support::commands::{check_schema, fixture, refused, run_to};

/// Something that was done: the entry and its time, the ID or name of what it was done to, and the sender.
type Act = (u64, String, String, String);

/// When an entry was written. Before Nomad 1.3, only what its body carries tells.
fn time(row: &Value) -> Option<String> {
    fn newest(value: &Value) -> i64 {
        let fields = value.as_object().into_iter().flatten();
        let own = fields.clone().filter(|(key, _)| ["ModifyTime", "SubmitTime", "UpdatedAt"].contains(&key.as_str()));
        let own = own.filter_map(|(_, value)| value.as_i64()).max().unwrap_or(0);
        let inner = fields.map(|(_, value)| value).chain(value.as_array().into_iter().flatten());
        inner.map(newest).max().unwrap_or(0).max(own)
    }
    let carried = Some(newest(&row["Body"])).filter(|nanos| *nanos > 0);
    let carried = carried.map(|nanos| jiff::Timestamp::from_nanosecond(nanos.into()).unwrap().to_string());
    row["AppendedAt"].as_str().map(str::to_owned).or(carried)
}

/// The N of a schedule that launches every N seconds, which is the kind that the recorded clusters forced.
fn period(job: &Value) -> Option<i64> {
    job["Periodic"]["Spec"].as_str()?.strip_prefix("*/")?.strip_suffix(" * * * * * *")?.parse().ok()
}

/// Everything that people, tools and elections did.
fn acts(path: &str) -> Vec<Act> {
    let log = run_to(0, &["logs", "--format", "ndjson", "--unsafe-show-secrets", "-q", path]).ndjson();
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let (mut tokens, mut restarts, mut submitted) = (BTreeMap::new(), HashSet::new(), HashSet::new());
    let (mut acts, mut now) = (Vec::new(), String::new());
    let (mut periods, mut elected) = (BTreeMap::new(), jiff::Timestamp::UNIX_EPOCH);
    let (mut taken_over, mut down) = (HashSet::new(), HashSet::new());
    for row in log {
        let (index, body) = (row["Index"].as_u64().unwrap(), &row["Body"]);
        now = time(&row).unwrap_or(now);
        let by_request = body["Region"] != "";
        let kind = row["CommandType"].as_str().unwrap_or(row["LogType"].as_str().unwrap());
        let kind = kind.trim_end_matches("RequestType");
        for token in list(&body["Tokens"]).iter().chain([&body["Token"]]).filter(|token| token.is_object()) {
            tokens.insert(token["SecretID"].to_string(), text(token, "Name"));
        }
        let job = |job: &Value| format!("{}/{}", job["Namespace"], job["ID"]);
        let texts = |values: Vec<Value>, key: &str| values.iter().map(|value| text(value, key)).collect::<Vec<_>>();
        // What the sender and the servers did it to.
        let (mut sent, mut server) = (Vec::new(), Vec::new());
        match kind {
            "LogConfiguration" | "LogRemovePeerDeprecated" => server.push(String::new()),
            "LogNoop" => {
                elected = now.parse().unwrap_or(elected);
                taken_over = periods.keys().cloned().collect();
                server.push(String::new());
            }
            "JobRegister" if text(&body["Job"], "ID").contains("/periodic-") => {
                submitted.insert(job(&body["Job"]));
                // A launch outside the schedule was forced, unless a new leader is making up for a missed one.
                let id = text(&body["Job"], "ID");
                let (parent, second) = id.rsplit_once("/periodic-").unwrap();
                let second: i64 = second.parse().unwrap();
                let period = periods.get(parent).copied().flatten();
                let catches_up = taken_over.contains(parent) && second <= elected.as_second() + 10;
                if period.is_some_and(|period| second % 60 % period != 0) && !catches_up {
                    server.push(id);
                }
            }
            "JobRegister" => {
                periods.insert(text(&body["Job"], "ID"), period(&body["Job"]));
                taken_over.remove(&text(&body["Job"], "ID"));
                if body["Eval"].is_null() && body["EnforceIndex"] == false {
                    submitted.insert(job(&body["Job"]));
                }
                sent.push(text(&body["Job"], "ID"));
            }
            // Submitted without a change. Before 1.1 each register is followed by its evaluation.
            "EvalUpdate" => {
                let mut evals = list(&body["Evals"]);
                evals.retain(|eval| eval["TriggeredBy"] == "job-register" && eval["Status"] == "pending");
                evals.retain(|eval| !submitted.remove(&format!("{}/{}", eval["Namespace"], eval["JobID"])));
                sent = texts(evals, "JobID");
            }
            // Drains and deployments give their evaluations other reasons.
            "AllocUpdateDesiredTransition"
                if ["alloc-stop", "job-register"].contains(&&*text(&body["Evals"][0], "TriggeredBy")) =>
            {
                sent.extend(body["Allocs"].as_object().into_iter().flatten().map(|(id, _)| id.clone()));
                if sent.is_empty() {
                    sent.push(text(&body["Evals"][0], "JobID"));
                }
            }
            "DeploymentPromote" if by_request => sent.push(text(body, "DeploymentID")),
            "DeploymentStatusUpdate" => {
                let update = &body["DeploymentUpdate"];
                if !text(update, "StatusDescription").starts_with("Failed due") {
                    sent.push(text(update, "DeploymentID"));
                }
                if !body["Job"].is_null() {
                    server.push(text(update, "DeploymentID"));
                }
            }
            "NamespaceUpsert" => sent = texts(list(&body["Namespaces"]), "Name"),
            "ACLTokenUpsert" => sent = texts(list(&body["Tokens"]), "AccessorID"),
            "ACLTokenBootstrap" => sent.push(text(&body["Token"], "AccessorID")),
            "JobDeregister" | "JobStability" => sent.push(text(body, "JobID")),
            "NodeUpdateDrain" | "NodeUpdateEligibility" => sent.push(text(body, "NodeID")),
            "NodeUpdateStatus" => {
                let node = text(body, "NodeID");
                if body["Status"] == "down" && down.insert(node.clone()) {
                    server.push(node);
                } else if body["Status"] == "ready" && down.remove(&node) {
                    acts.push((index, now.clone(), node, "client".to_owned()));
                }
            }
            "VarApplyState" => sent.push(text(&body["Var"], "Path")),
            "ReconcileJobSummaries" => sent.push(String::new()),
            _ => {}
        }
        for alloc in list(&body["Alloc"]) {
            // One request restarts all tasks.
            let tasks = alloc["TaskStates"].as_object().into_iter().flatten();
            let mut events = tasks.flat_map(|(_, state)| list(&state["Events"])).filter(|event| {
                event["Type"] == "Restart Signaled" && event["RestartReason"].as_str().unwrap().starts_with("User")
            });
            if events.any(|event| restarts.insert(format!("{} {}", alloc["ID"], event["Time"]))) {
                acts.push((index, now.clone(), text(&alloc, "ID"), String::new()));
            }
        }
        let by = match body["AuthToken"].as_str().unwrap_or_default() {
            "" => String::new(),
            token => tokens.get(&Value::from(token).to_string()).cloned().unwrap_or("unknown token".into()),
        };
        acts.extend(sent.into_iter().map(|object| (index, now.clone(), object, by.clone())));
        acts.extend(server.into_iter().map(|object| (index, now.clone(), object, "server".to_owned())));
    }
    acts.sort();
    acts
}

pub fn history(args: &[&str]) -> Vec<Value> {
    run_to(0, &[&["history", "--format", "ndjson", "-q"], args].concat()).ndjson()
}

fn text(row: &Value, key: &str) -> String {
    row[key].as_str().unwrap_or_default().to_owned()
}

/// The promotion that the state machine of a real Nomad 1.10.5 refused.
const REFUSED: (&str, u64) = ("history/real-1.10.5/raft.db.xz", 356);

#[test]
#[ignore = "runs in CI"]
fn every_act_of_a_real_cluster_is_one_line() {
    let servers = ["oracles/real-2.0.5/s1", "oracles/real-1.0.4/s2", "history/real-1.10.5/raft.db.xz"];
    for server in &servers[..if crate::support::full() { 3 } else { 2 }] {
        let path = fixture(server);
        let act = |row: &Value| {
            let object = [text(row, "object"), text(row, "job")].into_iter().find(|name| !name.is_empty());
            (row["index"].as_u64().unwrap(), text(row, "time"), object.unwrap_or_default(), text(row, "by"))
        };
        let mut told: Vec<Act> = history(&[&path]).iter().map(act).collect();
        told.sort();
        let mut acts = acts(&path);
        acts.retain(|(index, ..)| (*server, *index) != REFUSED);
        let missing: Vec<_> = acts.iter().filter(|act| !told.contains(act)).collect();
        let invented: Vec<_> = told.iter().filter(|line| !acts.contains(line)).collect();
        assert!(missing.is_empty() && invented.is_empty(), "{server}: missing {missing:?}, invented {invented:?}");
        assert_eq!(told, acts, "{server}");
    }
}

/// Index, job, text and sender of each line.
pub fn lines(args: &[&str]) -> Vec<String> {
    let line = |row: &Value| {
        let words = [row["index"].to_string(), text(row, "job"), text(row, "text"), text(row, "by")];
        words.into_iter().filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" | ")
    };
    history(args).iter().map(line).collect()
}

#[test]
fn an_update_is_told_in_the_words_of_an_audit_log() {
    let path = fixture("oracles/real-2.0.5/s1");
    let all = lines(&[&path]);
    for line in [
        "15 | web | registered: front ×4 | Bootstrap Token",
        "22 | ACL token ci created | Bootstrap Token",
        "112 | new leader elected, term 3 | server",
        "156 | etl | purged | Bootstrap Token",
        "210 | web | updated: front 4 → 6 | Bootstrap Token",
        "239 | web | scaled: front 6 → 3 | Bootstrap Token",
        "254 | node client1 began draining | Bootstrap Token",
    ] {
        assert!(all.iter().any(|told| told == line), "{line}: {all:#?}");
    }
    check_schema("history", &run_to(0, &["history", "--all", "--json", &path]).json());
}

#[test]
#[ignore = "runs in CI"]
fn anything_at_hand_names_what_is_asked_for() {
    let path = fixture("oracles/real-2.0.5/s1");
    assert_eq!(lines(&["prod/etl", &path]), lines(&["etl", "--namespace", "prod", &path]));
    let purged = lines(&["etl", &path]);
    assert!(purged.contains(&"156 | etl | purged | Bootstrap Token".to_owned()), "{purged:#?}");
    let alloc = lines(&["34b015a4", &path]);
    assert!(alloc.iter().any(|line| line.contains("replaces 04e64880")), "{alloc:#?}");
    assert!(lines(&["client1", &path]).iter().any(|line| line.contains("began draining")));
    let token = lines(&["Bootstrap Token", &path]);
    assert_eq!(token[0], "8 | ACL token Bootstrap Token created");
    assert_eq!(token[1..], lines(&["--by", "Bootstrap Token", &path]));
    assert_eq!(lines(&["ci", &path]), ["22 | ACL token ci created | Bootstrap Token"]);
    refused(&["history", "render_report", &path], &["render_report@default", "render_report@prod"]);
    refused(&["history", "scan_host5", &path], &["did you mean `scan_hosts`"]);
    refused(&["history", "--by", "web", &path], &["web"]);
}

#[test]
#[ignore = "slow"]
fn the_life_of_a_job_has_its_restarts_and_shortfalls() {
    let web = lines(&["web", &fixture("oracles/real-2.0.5/s1")]);
    assert_eq!(
        web,
        [
            "15 | web | registered: front ×4 | Bootstrap Token",
            "33 | web | deployment 836b3c48 successful | server",
            "80 | web | restarted in place, 2 at a time; at least 2 of 4 running (not necessarily serving)",
            "85 | web | 4 allocations replaced, 2 at a time; at least 2 of 4 running (not necessarily serving)",
            "210 | web | updated: front 4 → 6 | Bootstrap Token",
            "220 | web | deployment e0156426 successful | server",
            "239 | web | scaled: front 6 → 3 | Bootstrap Token",
            "252 | web | deployment 7ede955c successful | server",
            "254 | web | 2 of 3 running for 7 s, during the drain of node client1 | Bootstrap Token",
            "260 | web | lost allocation a2df6adc to the drain of node client1 | server",
            "261 | web | evaluation d42cdfba complete; front not placed: no node is available | server",
        ]
    );
    let busy = lines(&["svc-a", &fixture("history/real-1.10.5/raft.db.xz")]);
    for line in [
        "1817 | svc-a | 1 of 2 running for 3 s, during the drain of node c2",
        "4187 | svc-a | reverted to version 7 by the failed deployment 1c12a538 | server",
        "5692 | svc-a | restarted in place, 2 at a time; at least 1 of 3 running (not necessarily serving)",
    ] {
        assert!(busy.iter().any(|told| told == line), "{line}: {busy:#?}");
    }
    let older = lines(&["web", &fixture("oracles/real-2.0.5/s2.tar.gz")]);
    assert!(older[0].contains("submitted, before the log begins | Bootstrap Token"), "{older:#?}");
}

#[test]
#[ignore = "runs in CI"]
fn a_ledger_keeps_the_history() {
    let (dir, log) = (tempfile::tempdir().unwrap(), fixture("oracles/real-2.0.5/s1"));
    let db = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    run_to(0, &["audit", "--exit-zero", "--db", &db, &log]);
    let web = lines(&["web", &db]);
    assert_eq!(web, lines(&["web", &log]));
    assert_eq!(lines(&["prod/etl", &db]), lines(&["prod/etl", &log]));
    let by = lines(&["--by", "Bootstrap Token", &db]);
    assert!(by.contains(&"156 | etl | purged | Bootstrap Token".to_owned()), "{by:#?}");
    refused(&["history", "--by", "Bootstrap Tokn", &db], &["did you mean `Bootstrap Token`"]);
    assert!(run_to(0, &["history", &db]).stdout.starts_with("2026-11-30, the ledger begins at 14:04:33 UTC\n"));
}
