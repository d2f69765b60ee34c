//! `diff` of two backups, `spec --all`, and a backup on standard input.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::support::commands::{Output, check_schema, fixture, run_line, run_to};
use crate::support::run::{cost, stamps};
use crate::support::transcript::{refusals, snapshot};

fn backups() -> [String; 2] {
    ["monday", "tuesday"].map(|day| fixture(&format!("reports/two-backups/{day}.snap")))
}

/// The files below a folder, sorted.
fn files(root: &Path) -> Vec<String> {
    let paths = stamps(root).into_keys().filter(|path| path.is_file());
    paths.map(|path| path.strip_prefix(root).unwrap().to_str().unwrap().replace('\\', "/")).collect()
}

fn spec_all(code: i32, folder: &Path, arguments: &[&str]) -> Output {
    run_to(code, &[&["spec", "--all", "-o", folder.to_str().unwrap()], arguments].concat())
}

/// Writes a log that registers these jobs.
fn log_of(path: &Path, jobs: impl IntoIterator<Item = Value>) -> String {
    let entry = |(mut job, index): (Value, u64)| {
        job["Namespace"] = "default".into();
        job["Type"] = "service".into();
        job["NodePool"] = "default".into();
        job["TaskGroups"] = json!([{"Name": "app", "Count": 1}]);
        let entry = json!({"Index": index, "Term": 1, "LogType": "LogCommand", "CommandType": "JobRegisterRequestType",
                           "Body": {"Job": job}});
        format!("{entry}\n")
    };
    fs::write(path, jobs.into_iter().zip(1..).map(entry).collect::<String>()).unwrap();
    path.to_str().unwrap().into()
}

#[test]
fn diff_says_what_changed_between_two_backups() {
    let [monday, tuesday] = backups();
    snapshot!(run_line(1, "diff reports/two-backups/monday.snap reports/two-backups/tuesday.snap").paragraphs(1));
    check_schema("diff", &run_to(1, &["diff", "--json", &monday, &tuesday]).json());
    assert_eq!(run_to(0, &["diff", "--json", &monday, &monday]).json(), json!([]));
    snapshot!(refusals(&["diff reports/two-backups/monday.snap missing.snap"]));
}

#[test]
fn diff_filters_by_a_job_that_only_one_backup_has() {
    let [monday, tuesday] = backups();
    for (filter, operation) in [("job=mailer", "add\n"), ("job=billing", "remove\n")] {
        let line = ["diff", "--tables", "Jobs", "--filter", filter, "-r", "--jq", ".[].op", &monday, &tuesday];
        assert_eq!(run_to(1, &line).stdout, operation);
    }
}

#[test]
fn diff_reads_each_row_from_its_own_evidence() {
    let dir = tempfile::tempdir().unwrap();
    let [a, b] = ["a", "b"].map(|name| log_of(&dir.path().join(name), [json!({"ID": "web", "Meta": {"key": name}})]));
    let patch = run_to(1, &["diff", "--tables", "Jobs", "--jq", ".[] | [.path, .was, .value]", &a, &b]).json();
    assert_eq!(patch, json!(["/Jobs/0/Meta/key", "[Meta#1]", "[Meta#2]"]));
}

#[test]
fn diff_of_a_log_and_a_backup_ignores_what_only_one_form_records() {
    let line = ["diff", "--json", "--allow-incomplete", "--tables", "NodePools,AutopilotConfig"];
    assert_eq!(
        run_to(0, &[&line[..], &[&fixture("oracles/secrets/raft.db"), &backups()[0]]].concat()).json(),
        json!([])
    );
}

#[test]
fn spec_all_writes_private_files_by_namespace() {
    let [monday, _] = backups();
    let dir = tempfile::tempdir().unwrap();
    let out = dir.path().join("jobs");
    let script = spec_all(0, &out, &[&monday]).stdout;
    assert!(script.starts_with("nomad namespace apply shop\n") && script.matches("job run").count() == 3, "{script}");
    assert_eq!(files(&out), ["default/billing.nomad.hcl", "default/web.nomad.hcl", "shop/cart.nomad.hcl"]);
    let web = fs::read_to_string(out.join("default/web.nomad.hcl")).unwrap();
    assert_eq!(web, run_to(0, &["spec", "web", &monday]).stdout);
    #[cfg(unix)]
    for path in stamps(&out).keys() {
        assert_eq!(std::os::unix::fs::MetadataExt::mode(&path.metadata().unwrap()) & 0o077, 0, "{path:?}");
    }
}

#[test]
fn spec_all_writes_nothing_if_one_file_exists() {
    let [monday, _] = backups();
    let dir = tempfile::tempdir().unwrap();
    spec_all(0, dir.path(), &["--json", "--namespace", "shop", &monday]);
    assert_eq!(files(dir.path()), ["shop/cart.json"]);
    let before = stamps(dir.path());
    snapshot!(spec_all(2, dir.path(), &["--json", &monday]));
    assert_eq!(stamps(dir.path()), before);
    snapshot!(refusals(&[
        "spec --all reports/two-backups/monday.snap",
        "spec -o TMP/jobs web reports/two-backups/monday.snap"
    ]));
}

#[test]
fn spec_all_gives_every_id_a_file_of_its_own_and_skips_children() {
    let dir = tempfile::tempdir().unwrap();
    let long = "x".repeat(200);
    let ids = ["../up", "-flag", "Web", "web", "é*", &format!("{long}a"), &format!("{long}b")];
    let jobs = ids.map(|id| json!({"ID": id})).into_iter().chain([json!({"ID": "web/child", "ParentID": "web"})]);
    let out = dir.path().join("jobs");
    spec_all(0, &out, &[&log_of(&dir.path().join("log"), jobs)]);
    let names = ["%2Dflag", "%2E.%2Fup", "%C3%A9%2A", "Web", "web~2", &long, &format!("{long}~2")];
    assert_eq!(files(&out), names.map(|name| format!("default/{name}.json")));
}

#[test]
fn a_piped_backup_gets_a_name_and_advice_on_the_next_command() {
    let [monday, _] = backups();
    let piped = |arguments: &[&str]| cost(arguments, Some(Path::new(&monday))).output;
    let answers = [
        piped(&["doctor", "-"]).messages(),
        // A file needs no advice.
        run_to(1, &["doctor", &monday]).messages(),
        piped(&["-"]).head(1),
        piped(&["report", "--format", "markdown", "-"]).head(1),
    ];
    snapshot!(answers.map(|answer| answer.to_string()).concat());
}
