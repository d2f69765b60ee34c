//! `history`: every act in a real log is one line, and nothing is there that nobody did.
//!
//! The acts are listed from what `logs` prints, without the code that `history` uses.

use std::collections::{BTreeMap, HashSet};

use serde_json::Value;

use crate::support::commands::{check_schema, fixture, run_line, run_to};
use crate::support::transcript::{refusals, snapshot, transcript};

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
    history(args).iter().map(line_of).collect()
}

fn line_of(event: &Value) -> String {
    let words = [event["index"].to_string(), text(event, "job"), text(event, "text"), text(event, "by")];
    words.into_iter().filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" | ")
}

/// Returns the [`lines`] of `history ARGUMENTS` for a snapshot. Unlike the table, they are neither padded nor folded.
#[track_caller]
pub fn listing(arguments: &str) -> String {
    listing_where(arguments, |_| true)
}

/// Returns the part of a [`listing`] that is about these entries, and fails if one of them has no line.
#[track_caller]
pub fn listing_at(indexes: &[u64], arguments: &str) -> String {
    let listing = listing_where(arguments, |event| indexes.iter().any(|index| event["index"] == *index));
    for index in indexes {
        assert!(listing.contains(&format!("\n{index} | ")), "entry {index} is not in {listing}");
    }
    listing
}

/// Returns the part of a [`listing`] whose events, in JSON, satisfy `is_wanted`.
#[track_caller]
pub fn listing_where(arguments: &str, is_wanted: impl Fn(&Value) -> bool) -> String {
    let mut listing = format!("history {arguments}\n");
    for event in run_line(0, &format!("history --format ndjson -q {arguments}")).ndjson() {
        if is_wanted(&event) {
            listing += &(line_of(&event) + "\n");
        }
    }
    listing + "\n"
}

#[test]
fn an_update_is_told_in_the_words_of_an_audit_log() {
    let path = fixture("oracles/real-2.0.5/s1");
    snapshot!(listing_at(&[15, 22, 112, 156, 210, 239, 254], "oracles/real-2.0.5/s1"));
    check_schema("history", &run_to(0, &["history", "--all", "--json", &path]).json());
}

#[test]
#[ignore = "runs in CI"]
fn anything_at_hand_names_what_is_asked_for() {
    let path = fixture("oracles/real-2.0.5/s1");
    assert_eq!(lines(&["prod/etl", &path]), lines(&["etl", "--namespace", "prod", &path]));
    let token = lines(&["Bootstrap Token", &path]);
    assert_eq!(token[1..], lines(&["--by", "Bootstrap Token", &path]));
    let listings = [
        listing_at(&[156], "etl oracles/real-2.0.5/s1"),
        listing("34b015a4 oracles/real-2.0.5/s1"),
        listing_at(&[254], "client1 oracles/real-2.0.5/s1"),
        listing("ci oracles/real-2.0.5/s1"),
        format!("The first line of the token: {}", token[0]),
    ];
    snapshot!(listings.concat());
    snapshot!(refusals(&[
        "history render_report oracles/real-2.0.5/s1",
        "history scan_host5 oracles/real-2.0.5/s1",
        "history --by web oracles/real-2.0.5/s1"
    ]));
}

#[test]
#[ignore = "slow"]
fn the_life_of_a_job_has_its_restarts_and_shortfalls() {
    let older = lines(&["web", &fixture("oracles/real-2.0.5/s2.tar.gz")]);
    let listings = [
        listing("web oracles/real-2.0.5/s1"),
        listing_at(&[1817, 4187, 5692], "svc-a history/real-1.10.5/raft.db.xz"),
        format!("The first line of a compacted log: {}", older[0]),
    ];
    snapshot!(listings.concat());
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
    snapshot!(listing_at(&[156], &format!("--by 'Bootstrap Token' {db}")));
    snapshot!(
        transcript(&[&format!("history {db} | head -1")])
            + &refusals(&[&format!("history --by 'Bootstrap Tokn' {db}")])
    );
}
