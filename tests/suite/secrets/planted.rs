//! Credentials in fields that are only searched reach no output and no ledger.
//!
//! In the recording `secrets-in-artifact-urls`, a deploy changes the `-var token` in the artifact of the job `art-path`,
//! and the download then fails. The property test puts random credentials into both versions of that job. It
//! plants them in a sample of the searched fields; a test in `engine/src/entry/redact/fields.rs` tries all of them.

use std::fs;

use memchr::memmem;
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use crate::support::commands::{fixture, run, run_to};
use crate::support::dice::{Dice, seed};
use crate::support::readable::readable_files;

const ARTIFACTS: &str = "reports/secrets-in-artifact-urls/raft.tar.xz";

/// The values of the variable before and after the recorded deploy.
const RECORDED_TOKENS: [&str; 2] = ["Ravenbwft313", "Ottermapr843"];

const AWKWARD: &[u8] = b"/?#@:%&=+ \"'\\$;,<[!";

/// In the recording, these entries deploy the second value and report the failed download.
const DEPLOY_AND_FAILURE: [u64; 2] = [206, 226];

fn recorded_entries() -> Vec<Value> {
    run_to(0, &["logs", "--unsafe-show-secrets", "--format", "ndjson", &fixture(ARTIFACTS)]).ndjson()
}

fn write_log(entries: &[Value]) -> NamedTempFile {
    let log = NamedTempFile::with_suffix(".ndjson").unwrap();
    fs::write(&log, entries.iter().map(|entry| format!("{entry}\n")).collect::<String>()).unwrap();
    log
}

/// Asserts that no command prints or stores one of `secrets`, and returns what `history` says about `job`. `why`
/// explains each of `entries`.
fn assert_hidden(log: &str, job: &str, entries: &[u64], secrets: &[String]) -> String {
    let dir = tempfile::tempdir().unwrap();
    let ledger = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    run_to(0, &["audit", "--exit-zero", "--db", &ledger, log]);
    run_to(0, &["report", "-o", dir.path().join("report.html").to_str().unwrap(), log]);
    let mut texts: Vec<_> =
        readable_files(dir.path()).into_iter().map(|(_, text)| ("a file".to_owned(), text)).collect();
    let history = format!("history {job}");
    let find = format!(r#"find --json --changes .Allocs[]|select(.JobID=="{job}")|[.Job,.TaskStates]"#);
    let explanations: Vec<_> = entries.iter().map(|index| format!("why --json {index}")).collect();
    let lines = [
        "doctor --all -v --json",
        "doctor --format prometheus",
        "history --all --json",
        "report --format markdown",
        "logs --json",
        "state --json",
        "diff --json 20 -1",
        &find,
        &history,
    ];
    for line in lines.into_iter().chain(explanations.iter().map(String::as_str)) {
        let output = run(&line.split(' ').chain([log]).collect::<Vec<_>>());
        assert!(output.code < 2 && !output.stdout.is_empty(), "{line}: {}", output.stderr);
        texts.push((line.to_owned(), output.stdout + &output.stderr));
    }
    for (source, text) in &texts {
        if let Some(at) = secrets.iter().find_map(|secret| memmem::find(text.as_bytes(), secret.as_bytes())) {
            let around = String::from_utf8_lossy(&text.as_bytes()[at.saturating_sub(150)..text.len().min(at + 60)]);
            panic!("{source} shows a secret: {around}");
        }
    }
    texts.into_iter().find(|(source, _)| *source == history).unwrap().1
}

#[test]
#[ignore = "runs in CI"]
fn a_token_in_the_path_of_a_check_is_hidden() {
    let log = fixture("reports/token-in-check-path/raft.tar.xz");
    let history = assert_hidden(&log, "api", &[], &["512c17b8ed411fa6", "08e360ddfcfc69e2"].map(String::from));
    assert!(history.contains(r#"check "alive" path changed"#), "{history}");
}

#[test]
#[ignore = "runs in CI"]
fn a_variable_and_the_repeated_part_of_a_login_are_hidden() {
    let secrets = [RECORDED_TOKENS[0], RECORDED_TOKENS[1], "Cedarstre596"].map(String::from);
    let history = assert_hidden(&fixture(ARTIFACTS), "art-slash", &DEPLOY_AND_FAILURE, &secrets);
    assert!(history.contains("invalid port"), "{history}");
}

#[test]
#[ignore = "runs in CI"]
fn a_variable_stays_hidden_after_its_job_is_purged() {
    let mut entries = recorded_entries();
    let purge = json!({
        "LogType": "LogCommand", "CommandType": "JobDeregisterRequestType",
        "Body": {"JobID": "art-path", "Namespace": "default", "Purge": true},
    });
    let late_report = entries.iter().find(|entry| entry["Index"] == DEPLOY_AND_FAILURE[1]).unwrap().clone();
    let last = entries.last().unwrap().clone();
    let mut index = last["Index"].as_u64().unwrap();
    for mut entry in [purge, late_report] {
        index += 1;
        entry["Index"] = json!(index);
        entry["Term"] = last["Term"].clone();
        entry["AppendedAt"] = last["AppendedAt"].clone();
        entries.push(entry);
    }
    let log = write_log(&entries);
    let history = assert_hidden(log.path().to_str().unwrap(), "art-path", &[index], &RECORDED_TOKENS.map(String::from));
    assert!(history.contains("purged"), "{history}");
}

#[test]
fn logs_hides_a_variable_whose_submission_it_does_not_list() {
    for options in ["--filter index=226", "--since 207", "--since 207 --filter job=art-path"] {
        let log = fixture(ARTIFACTS);
        let shown =
            run_to(0, &["logs", "--json", &log].into_iter().chain(options.split(' ')).collect::<Vec<_>>()).stdout;
        assert!(shown.contains("[VariableFlags#") && !shown.contains(RECORDED_TOKENS[1]), "{options}");
    }
}

/// The credentials of one version of the job.
struct Credentials {
    password: String,
    segment: String,
    variable: String,
}

impl Credentials {
    /// Adds each word of the credentials to `words`.
    fn random(dice: &mut Dice, words: &mut Vec<String>) -> Self {
        let mut word = |dice: &mut Dice, alphabet: &[u8], length: usize| {
            let word: String = (0..length).map(|_| char::from(alphabet[dice.below(alphabet.len())])).collect();
            words.push(word.clone());
            word
        };
        let mut awkward = |dice: &mut Dice| {
            let mut text = word(dice, b"GHJKmnpq", 9) + "7";
            for _ in 0..2 {
                text.push(char::from(AWKWARD[dice.below(AWKWARD.len())]));
                text += &(word(dice, b"GHJKmnpq", 9) + "7");
            }
            text
        };
        let password = awkward(dice);
        let variable = awkward(dice);
        Credentials { password, variable, segment: word(dice, b"0123456789abcdef", 32) }
    }

    fn url(&self) -> String {
        format!("http://deploy:{}@files.test/{}/a.txt", self.password, self.segment)
    }

    /// The error with which Go's parser of URLs refuses a password that has a delimiter.
    fn error(&self) -> String {
        let port = format!(":{}", self.password.split(['/', '?', '#']).next().unwrap());
        format!(
            "failed to download artifact {0} to {2}: parse {0}: invalid port {1} after host",
            json!(self.url()),
            json!(port),
            json!(format!("local/{}", self.variable))
        )
    }

    fn plant_in_job(&self, job: &mut Value) {
        let url = self.url();
        let variable = &self.variable;
        let path = format!("/health/{}/{variable}", self.segment);
        job["UI"] = json!({"Description": format!("uses {variable}"), "Links": [{"Label": "docs", "Url": url}]});
        let group = &mut job["TaskGroups"][0];
        group["Affinities"] = json!([{"LTarget": "${meta.key}", "Operand": "=", "RTarget": variable, "Weight": 50}]);
        group["Services"] = json!([{
            "Name": "web", "Provider": "nomad", "Address": url, "Tags": [url, variable], "CanaryTags": [url],
            "TaggedAddresses": {"public": url},
            "Checks": [{"Name": "alive", "Type": "http", "Path": path, "GRPCService": variable, "Notes": variable}],
        }]);
        let task = &mut group["Tasks"][0];
        task["User"] = json!(variable);
        task["Artifacts"][0]["GetterSource"] = json!(url);
        task["Artifacts"][0]["RelativeDest"] = json!(format!("local/{variable}"));
        task["Templates"] =
            json!([{"SourcePath": format!("local/{variable}"), "DestPath": format!("secrets/{variable}")}]);
    }

    /// Puts these credentials wherever the recording has `token`.
    fn plant(&self, value: &mut Value, token: &str) {
        match value {
            Value::String(text) if text == token => text.clone_from(&self.variable),
            Value::String(text) if text.contains(token) => *text = self.error(),
            Value::Array(items) => {
                for item in items.iter_mut() {
                    self.plant(item, token);
                }
            }
            Value::Object(job) if job.contains_key("TaskGroups") && json!(job).to_string().contains(token) => {
                self.plant_in_job(value);
            }
            Value::Object(fields) => {
                for field in fields.values_mut() {
                    self.plant(field, token);
                }
            }
            _ => {}
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn random_credentials_that_a_deploy_changes_are_hidden() {
    let recorded = recorded_entries();
    let mut dice = Dice(seed(72));
    for _ in 0..8 {
        let mut entries = recorded.clone();
        let mut words = Vec::new();
        for token in RECORDED_TOKENS {
            let credentials = Credentials::random(&mut dice, &mut words);
            for entry in &mut entries {
                credentials.plant(entry, token);
            }
        }
        let log = write_log(&entries);
        let text = fs::read_to_string(&log).unwrap();
        assert!(words.iter().all(|word| text.contains(word)));
        let history = assert_hidden(log.path().to_str().unwrap(), "art-path", &DEPLOY_AND_FAILURE, &words);
        assert!(history.contains("updated") && history.contains("invalid port"), "{history}");
    }
}
