//! The diagnosis that a page gets is that of `doctor` at the page's moment.

use std::process::Command;

use serde_json::Value;

use super::ui::{Site, VAULT_NIGHT};
use crate::support::commands::fixture;
use crate::support::sampling::every_nth;

fn doctor(evidence: &str, until: impl ToString, arguments: &[&str]) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
    command.args(["doctor", "--until", &until.to_string()]).args(arguments).arg(fixture(evidence));
    String::from_utf8(command.output().unwrap().stdout).unwrap()
}

fn diagnosis(site: &Site, index: u64, query: &str) -> Value {
    site.get(&index.to_string(), &format!("/raftscope/diagnosis?{query}")).json()
}

fn list(value: &Value) -> &[Value] {
    value.as_array().unwrap()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

/// Returns the facts of a card that come before its members, each as `Label: value`.
fn facts(card: &str) -> Vec<&str> {
    card.lines().skip(1).map(str::trim_start).take_while(|line| !line.starts_with(['✗', '!', '-'])).collect()
}

/// Checks an incident's headline, reason, times, causes and command.
#[track_caller]
fn assert_same_incident(incident: &Value, card: &str) {
    let facts = facts(card);
    let fact = |label: &str| facts.iter().find_map(|line| line.strip_prefix(label));
    let sign = if incident["severity"] == "error" { '✗' } else { '!' };
    let headline = format!("{sign} {}", text(&incident["headline"]));
    let length = incident["length"].as_str();
    // A card gives the length only beside the start.
    let without_length = length.map(|length| headline.replacen(&format!(" for {length}"), "", 1));
    let first_line = card.lines().next().unwrap();
    assert!(first_line == headline || Some(first_line) == without_length.as_deref(), "{headline}\n{card}");
    let mut since = text(&incident["since"]["text"]).to_owned();
    if let Some(length) = length {
        since += &format!(" ({length})");
    }
    assert_eq!(fact("Since: ").and_then(|times| times.split(';').next()), Some(&*since), "{card}");
    // The reason on a card does not begin with the name.
    let reason = fact("Reason: ").unwrap_or_default().trim_start_matches("it ");
    let shown_reason = incident["reason"].as_str().unwrap_or_default();
    assert!(shown_reason.ends_with(reason) && reason.is_empty() == shown_reason.is_empty(), "{incident}\n{card}");
    assert_eq!(fact("Next: "), incident["next"].as_str(), "{card}");
    let labels = ["Cause", "Suspect", "Exposed by", "Capacity", "Setting", "Errors", "History"];
    let printed = facts.iter().filter_map(|line| line.split_once(": ")).filter(|(label, _)| labels.contains(label));
    assert_eq!(printed.clone().count(), list(&incident["attributions"]).len(), "{incident}\n{card}");
    for ((label, value), attribution) in printed.zip(list(&incident["attributions"])) {
        let at = attribution["at"]["text"].as_str().map(|at| format!(" ({at})")).unwrap_or_default();
        let without_stage = if value.starts_with('(') { value.split_once(") ").unwrap().1 } else { value };
        let sentence = format!("{}{at}", text(&attribution["sentence"]));
        let start = match label {
            "Cause" if sentence.starts_with("The cause") => "The cause",
            // These two statements are whole sentences, which need no label.
            "Cause" if sentence == "No common cause is known" => "No common cause",
            "History" => "The",
            label => label,
        };
        assert!(sentence.starts_with(start), "{sentence}\n{card}");
        assert!(sentence.to_lowercase().ends_with(&without_stage.to_lowercase()), "{sentence}\n{card}");
    }
}

/// Checks the incidents and their order, the status and the totals.
#[track_caller]
fn assert_same(shown: &Value, printed: &str) {
    let cards: Vec<_> = printed.split("\n\n").collect();
    let incidents: Vec<_> = cards.iter().filter(|card| card.starts_with(['✗', '!'])).collect();
    assert_eq!(shown["openIncidents"], incidents.len(), "{printed}");
    for (incident, card) in list(&shown["incidents"]).iter().zip(incidents) {
        assert_same_incident(incident, card);
    }
    if let Some(summary) = shown["summary"].as_str() {
        let mut clauses = summary.trim_end_matches('.').split("; ");
        assert!(clauses.all(|clause| cards[0].contains(clause)), "{summary}\n{printed}");
    }
    let first_sentence = |totals: &str| totals.split_inclusive('.').next().unwrap().to_owned();
    assert_eq!(first_sentence(text(&shown["totals"])), first_sentence(cards.last().unwrap()));
    assert_eq!(shown["complete"], !printed.contains("a problem could hide"), "{printed}");
}

#[test]
#[ignore = "slow"]
fn the_list_has_the_incidents_of_doctor_at_moments_in_any_order() {
    for evidence in
        [VAULT_NIGHT, "horizontal_hey", "servers/restored_fault/raft.tar.xz", "servers/production/run-3.tar.xz"]
    {
        let site = Site::start(evidence, &[]);
        let bar = site.get("", "/raftscope/bar").json();
        let [first, last] = ["first", "last"].map(|end| bar[end]["index"].as_u64().unwrap());
        // The night takes longest to replay, so its sample has only one step forward and one step back.
        let step = if evidence == VAULT_NIGHT { 3 } else { 1 };
        for tenths in every_nth(step, [7, 10, 0, 3]) {
            let index = first + (last - first) * tenths / 10;
            assert_same(&diagnosis(&site, index, ""), &doctor(evidence, index, &[]));
        }
    }
}

#[test]
#[ignore = "slow"]
fn each_link_leads_to_a_job_or_node_with_the_verdict_of_doctor() {
    let site = Site::start(VAULT_NIGHT, &[]);
    let all = diagnosis(&site, 1000, "");
    let incident = |words| list(&all["incidents"]).iter().find(|it| text(&it["headline"]).contains(words)).unwrap();
    let cart = incident("shop/cart is crash-looping");
    assert_eq!(cart["page"], "/ui/jobs/cart@shop");
    assert!(text(&cart["since"]["text"]).ends_with("entry 411 or earlier"), "{cart}");
    let verdict = diagnosis(&site, 1000, "job=cart&namespace=shop");
    assert_eq!((&verdict["incidents"][0]["headline"], &verdict["healthy"]), (&cart["headline"], &false.into()));

    let links = list(&incident("node db-1")["objects"]["items"]);
    assert!(links.iter().any(|link| link["page"] == "/ui/jobs/postgres@data"), "{links:?}");
    let node = links.iter().find_map(|link| text(&link["page"]).strip_prefix("/ui/clients/")).unwrap();
    for (index, query, name) in [
        (1000, "job=cart&namespace=shop", "shop/cart"),
        (1000, "job=postgres&namespace=data", "data/postgres"),
        (900, "job=postgres&namespace=data", "data/postgres"),
        (1000, &format!("node={node}"), node),
        (900, &format!("node={node}"), node),
    ] {
        let verdict = diagnosis(&site, index, query);
        let printed = doctor(VAULT_NIGHT, index, &[name]);
        assert_same(&verdict, &printed);
        assert_eq!([verdict["healthy"] == true, verdict["summary"].is_string()], [index == 900; 2], "{printed}");
    }
    assert_eq!(diagnosis(&site, 1000, "job=missing")["healthy"], false);
}

#[test]
#[ignore = "runs in CI"]
fn a_log_with_a_gap_gets_no_all_clear() {
    let gapped = "servers/production/wal-zeroed-tail.tar.xz";
    let site = Site::start(gapped, &[]);
    let last = site.get("", "/raftscope/bar").json()["now"]["index"].as_u64().unwrap();
    let shown = diagnosis(&site, last, "");
    // The last page stands for the end of the log, after which entries are lost.
    assert_same(&shown, &doctor(gapped, "now", &[]));
    assert_eq!(shown["complete"], false);
    for job in list(&site.get("", "/v1/jobs").json()) {
        assert_eq!(diagnosis(&site, last, &format!("job={}", text(&job["ID"])))["healthy"], false, "{job}");
    }
}

#[test]
fn a_moment_that_doctor_refuses_gets_no_diagnosis() {
    let lagged = "servers/three_servers/lagged.tar.xz";
    let site = Site::start(lagged, &[]);
    assert_eq!((&*doctor(lagged, 10, &[]), site.get("10", "/v1/jobs").status), ("", 200));
    let answer = site.get("10", "/raftscope/diagnosis");
    assert!(answer.status == 400 && answer.body.contains("before a gap"), "{}", answer.body);
    assert_same(&diagnosis(&site, 120, ""), &doctor(lagged, 120, &[]));
}
