//! The shortcuts of `state` give the same answers as building and writing each row whole.

use std::path::{Path, PathBuf};

use raftscope::entry::json_text::members;
use raftscope::entry::redact::Redactor;
use raftscope::fsm::table::TableName;
use raftscope::replay::{Purpose, Replay, ReplayPlan, ReplaySource};
use raftscope::rows::{self, LogBodies, Row, RowError, TablePrinter};
use serde_json::{Map, Value, json};
use tempfile::TempDir;

use crate::support::cases;
use crate::support::commands::{fixture, run, run_to};

/// Between them: allocations in entries and in snapshots, old and new writers, every secret, and several batches of rows.
const LOGS: [&str; 9] = [
    "history/acts/1.11.3.tar.xz",
    "oracles/compacted_with_overlap",
    "horizontal_hey",
    "servers/production/run-4.tar.xz",
    "servers/production/stopped-by-bob.snap",
    "oracles/real-1.0.4/s2",
    "oracles/real-2.0.5/s1",
    "oracles/secrets",
    "oracles/switch_preserve_counts",
];

fn replayed(path: &Path) -> Replay {
    let plan = ReplayPlan { purpose: Purpose::State, ..ReplayPlan::default() };
    let mut replay = ReplaySource::open(path, ()).unwrap().replay(&plan, ()).unwrap().unwrap();
    replay.run(&mut []).unwrap();
    replay
}

fn text(json: &[u8]) -> String {
    String::from_utf8(json.to_vec()).unwrap()
}

fn assert_prints_as_whole_rows(replay: &Replay) {
    for redactor in [Redactor::hiding, Redactor::showing] {
        let bodies = LogBodies::of(&replay.evidence);
        let mut plain = redactor();
        let [mut for_json, mut for_cells] = [(); 2].map(|()| TablePrinter::new(&replay.evidence, redactor()));
        for &table in TableName::ALL {
            let rows = rows::all(table, replay.state());
            let columns = ["ID", "StatusDescription", "Meta", "SecretID", "Job", "NoSuchField"];
            let mut objects = Vec::new();
            let mut cells = Vec::<Vec<String>>::new();
            let keep_object = |json: &[u8]| {
                objects.push(text(json));
                Ok::<_, RowError>(())
            };
            for_json.json(table, &rows, keep_object).unwrap();
            let keep_cells = |values: &[Vec<u8>]| {
                cells.push(values.iter().map(|value| text(value)).collect());
                Ok::<_, RowError>(())
            };
            for_cells.cells(table, &rows, &columns, keep_cells).unwrap();

            assert_eq!([objects.len(), cells.len()], [rows.len(); 2]);
            for (i, (id, row)) in rows.iter().enumerate() {
                let mut whole = Vec::new();
                row.build(&bodies).unwrap().write(table.secrecy(), &mut plain, &mut whole);
                assert_eq!(objects[i], text(&whole), "{table:?} {id}");
                let members = members(&whole);
                assert_eq!(cells[i], columns.map(|column| members.get(column).map_or("", |value| value.get())), "{id}");
            }
        }
    }
}

fn log_of(dir: &TempDir, commands: impl IntoIterator<Item = (&'static str, Value)>) -> PathBuf {
    let line = |((kind, body), index): ((&str, Value), u64)| {
        json!({"LogType": "LogCommand", "CommandType": kind, "Term": 1, "Index": index, "Body": body}).to_string()
            + "\n"
    };
    let path = dir.path().join("log.ndjson");
    std::fs::write(&path, commands.into_iter().zip(1..).map(line).collect::<String>()).unwrap();
    path
}

fn job(id: &str, group: &Value) -> Value {
    json!({"ID": id, "Name": id, "Namespace": "default", "Type": "batch", "NodePool": "default", "TaskGroups": [group]})
}

fn register(job: Value) -> (&'static str, Value) {
    ("JobRegisterRequestType", json!({"Job": job}))
}

fn group_with(task: Value) -> Value {
    json!({"Name": "g", "Count": 1, "Tasks": [task]})
}

#[test]
#[ignore = "runs in CI"]
fn recorded_tables_print_as_their_whole_rows_do() {
    for log in LOGS {
        assert_prints_as_whole_rows(&replayed(&cases::fixture(log)));
    }
}

#[test]
fn equal_task_groups_keep_what_each_job_adds_to_them() {
    let groups = [
        group_with(json!({"Name": "t", "Env": {"A": "1", "B": "2"}})),
        group_with(json!({"Name": "t", "Env": {"B": "2", "A": "1"}})),
        group_with(json!({"Name": "t", "Env": {"B": "1", "A": "2"}})),
        group_with(json!({"Name": "t", "Services": [{"Name": "web", "Provider": "nomad"}]})),
        group_with(json!({"Name": "t", "Services": [{"Name": "${BASE}"}]})),
        json!({"Name": "g", "Services": [{"Name": "${JOB}"}]}),
        json!({"Name": "g", "Scaling": {"ID": "policy", "Max": 3}}),
    ];
    let mut commands = vec![("NamespaceUpsertRequestType", json!({"Namespaces": [{"Name": "other"}]}))];
    for (i, group) in groups.iter().enumerate() {
        for (key, value) in
            [("Name", "a"), ("Name", "b"), ("Type", "service"), ("Type", "system"), ("Namespace", "other")]
        {
            let mut job = job(&format!("{i}-{value}"), group);
            job[key] = value.into();
            commands.push(register(job));
        }
    }
    let large = json!({"Name": "g", "Count": 7, "Tasks": [{"Name": "t", "Resources": {"CPU": 900}}]});
    for option in ["PreserveCounts", "PreserveResources"] {
        commands.push(register(job(option, &large)));
        commands.push(("JobRegisterRequestType", json!({"Job": job(option, &groups[0]), option: true})));
    }
    let dir = TempDir::new().unwrap();
    let replay = replayed(&log_of(&dir, commands));
    assert_eq!(replay.state().all_versions().count(), 39);
    assert_prints_as_whole_rows(&replay);
}

#[test]
fn shared_task_groups_hide_a_secret_once_it_is_known() {
    let token = "Zm9vYmFy0Secret1Token";
    let config = json!({"auth": [0, 0.0, -0.0, 7, 1.5, 2.0, true, ""], "limit": 7});
    let shared = group_with(json!({"Name": "t", "User": token, "Kind": "says correct horse", "Config": config}));
    let telling = group_with(json!({"Name": "t", "Env": {"A": token, "B": "correct horse", "C": "2"}}));
    let dir = TempDir::new().unwrap();
    let path = log_of(&dir, [job("a", &shared), job("b", &telling), job("c", &shared)].map(register));
    assert_prints_as_whole_rows(&replayed(&path));
    let task = &run_to(0, &["state", path.to_str().unwrap()]).json()["JobVersions"][2]["TaskGroups"][0]["Tasks"][0];
    assert!(task["User"].as_str().unwrap().starts_with("[Env#"), "{task}");
    assert!(task["Kind"].as_str().unwrap().starts_with("says [Env#"), "{task}");
}

#[test]
#[ignore = "runs in CI"]
fn task_groups_that_outgrow_the_cache_print_the_same() {
    let large = |n: usize| job(&n.to_string(), &group_with(json!({"Name": "t", "User": "x".repeat(n * 50_000)})));
    let dir = TempDir::new().unwrap();
    let replay = replayed(&log_of(&dir, (12..22).map(large).map(register)));
    assert_eq!(replay.state().jobs().count(), 10);
    assert_prints_as_whole_rows(&replay);
}

#[test]
#[ignore = "runs in CI"]
fn an_outline_has_the_fields_that_filters_read() {
    let fields = "ID Namespace JobID ParentID Status EvalID AllocID NodeID DeploymentID Target CreateIndex ModifyIndex";
    let read = |row: &Row| fields.split(' ').map(|field| row[field].clone()).collect::<Vec<_>>();
    for log in LOGS {
        let replay = replayed(&cases::fixture(log));
        let bodies = LogBodies::of(&replay.evidence);
        let rows: Vec<_> = TableName::ALL.iter().flat_map(|table| rows::all(*table, replay.state())).collect();
        let mut outlines = Vec::new();
        rows::outline_all(&rows, &replay.evidence, |row| row.map(|row| outlines.push(row))).unwrap();
        assert_eq!(outlines.len(), rows.len());
        for ((id, row), outline) in rows.iter().zip(&outlines) {
            assert_eq!(read(outline), read(&row.build(&bodies).unwrap()), "{log} {id}");
        }
    }
}

#[test]
fn a_look_up_finds_what_a_scan_does() {
    let open = || raftscope::replay::open(&cases::fixture("horizontal_hey")).unwrap().log;
    // One has read each page before the look-up, and the other has not.
    let scanned = open();
    let fresh = open();
    let (first, last) = scanned.bounds().unwrap();
    let mut entries = Vec::new();
    scanned.entries(first..=last, &mut |record| entries.push((record.index, record.data.to_vec()))).unwrap();
    assert_eq!(entries.len(), 3045);
    for log in [scanned, fresh] {
        assert!(entries.iter().all(|(index, data)| log.data(*index).unwrap().as_ref() == Some(data)));
        assert_eq!([first.prev(), last.next()].map(|index| log.data(index).unwrap()), [None, None]);
    }
}

#[test]
#[ignore = "runs in CI"]
fn jq_answers_as_it_does_on_the_whole_state() {
    let log = fixture("oracles/secrets");
    for expression in [
        ".Jobs[]",
        ".Nodes[].SecretID",
        ".JobRestarts[]",
        ".Missing[]",
        ".Jobs[] | .ID, error(\"stop\")",
        "true or .Indexes[]",
        "[.Nodes, .Allocs, .Missing]",
        "1",
    ] {
        // An expression that begins with `.` alone is given everything.
        let [narrow, whole] = ["", ". | "].map(|start| run(&["state", "--jq", &format!("{start}{expression}"), &log]));
        assert_eq!((narrow.code, narrow.stdout), (whole.code, whole.stdout), "{expression}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn table_and_csv_have_the_values_of_the_json() {
    let log = fixture("horizontal_hey");
    let print = |format| run_to(0, &["state", "--tables", "Evals", "--format", format, &log]);
    let evals: Vec<Map<String, Value>> = serde_json::from_value(print("json").json()["Evals"].take()).unwrap();
    let plain = |value: &Value| match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };

    let table = print("table").stdout;
    let lines: Vec<Vec<&str>> = table.lines().skip(2).map(|line| line.split_whitespace().collect()).collect();
    let cells: Vec<Vec<String>> =
        evals.iter().map(|eval| lines[0].iter().map(|key| plain(&eval[*key])).collect()).collect();
    assert_eq!(lines[1..], cells);

    let csv = print("csv").stdout;
    let mut reader = csv::Reader::from_reader(csv.as_bytes());
    assert!(reader.headers().unwrap().iter().eq(evals[0].keys()));
    let values: Vec<Vec<String>> = evals.iter().map(|eval| eval.values().map(plain).collect()).collect();
    assert_eq!(reader.records().map(Result::unwrap).collect::<Vec<_>>(), values);
}

#[test]
fn a_table_prints_late_rows_as_it_prints_early_ones() {
    let names = ["plain", "say \"<hi>\"", "名前", "red\u{1b}[31m"];
    let eval = |n: usize| json!({"ID": format!("{n:04}"), "Namespace": "default", "JobID": names[n % 4]});
    let dir = TempDir::new().unwrap();
    let log = log_of(&dir, [("EvalUpdateRequestType", json!({"Evals": (0..1100).map(eval).collect::<Value>()}))]);
    let table = run_to(0, &["state", "--tables", "Evals", "--format", "table", log.to_str().unwrap()]).stdout;
    let without_ids: Vec<&str> = table.lines().skip(3).map(|line| &line[4..]).collect();
    assert_eq!(without_ids[..4], without_ids[1096..]);
    assert!(without_ids[1].contains(names[1]) && without_ids[3].contains("red\\u{1b}[31m"), "{:?}", &without_ids[..4]);
}
