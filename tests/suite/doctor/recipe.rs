//! Fails if a step of docs/internals/recipes.md#add-a-check was forgotten, and neither the compiler nor a
//! scenario would.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use super::{checks, scenarios};
use crate::support::source::read_code;

/// The scenarios of these checks play back the answers of a real cluster.
const LIVE_CHECKS: [&str; 2] = ["check_failing", "check_warning"];

fn in_repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

fn read(path: &str) -> String {
    fs::read_to_string(in_repository(path)).unwrap()
}

struct CheckFile {
    name: String,
    code: String,
}

fn check_files() -> Vec<CheckFile> {
    let mut files = Vec::new();
    for entry in fs::read_dir(in_repository("src/doctor/checks")).unwrap() {
        let path = entry.unwrap().path();
        let code = code_in(&path);
        if code.contains("impl Check for") {
            files.push(CheckFile { name: path.file_stem().unwrap().to_str().unwrap().to_owned(), code });
        }
    }
    assert!(!files.is_empty());
    files
}

/// Returns the code of a file or a folder, without its comments and unit tests.
fn code_in(path: &Path) -> String {
    if path.is_dir() {
        return fs::read_dir(path).unwrap().map(|entry| code_in(&entry.unwrap().path())).collect();
    }
    read_code(path).split("#[cfg(test)]\nmod tests {").next().unwrap().to_owned()
}

fn identifiers(code: &str) -> impl Iterator<Item = &str> {
    code.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|word| !word.is_empty())
}

#[test]
fn every_check_has_a_scenario_and_a_recording() {
    for CheckFile { name, code } in check_files() {
        assert_eq!(code.matches("impl Check for").count(), 1, "{name}: each check needs a file of its own");
        assert!(scenarios::CHECKS.contains(&&*name), "{name} needs a scenario in tests/suite/doctor/scenarios/");
        let is_live = LIVE_CHECKS.contains(&&*name);
        assert!(is_live || checks::RECORDED.contains(&&*name), "{name} needs a row in tests/suite/doctor/checks.rs");
    }
}

#[test]
fn every_check_has_a_snapshot_of_a_real_cluster() {
    for CheckFile { name, .. } in check_files() {
        let folder =
            if LIVE_CHECKS.contains(&&*name) { "scenarios/snapshots/health_checks" } else { "snapshots/checks" };
        let path = format!("tests/suite/doctor/{folder}/{name}.snap");
        assert!(in_repository(&path).exists(), "{path} is missing; run the test of {name} with INSTA_UPDATE=always");
    }
}

#[test]
fn the_manual_describes_every_check_in_its_own_words() {
    let manual = read("docs/doctor.md");
    let (_, table) = manual.split_once("| check | finds |\n").unwrap();
    let mut descriptions = BTreeSet::new();
    for (_, finds) in table.lines().map_while(|row| row.split_once(" | ")) {
        assert!(descriptions.insert(finds), "two checks have the description {finds}");
    }
    for CheckFile { name, .. } in check_files() {
        assert!(table.contains(&format!("| `{name}` |")), "{name} needs a row in docs/doctor.md");
    }
}

#[test]
fn checks_take_their_lengths_of_time_from_the_thresholds() {
    for CheckFile { name, code } in check_files() {
        let has_own =
            identifiers(&code).any(|word| ["from_millis", "from_secs", "from_mins", "from_hours"].contains(&word));
        assert!(!has_own, "{name}: put the length of time into src/cluster/health/thresholds.rs");
    }
}

#[test]
fn every_table_that_a_check_names_has_a_topic() {
    let topics = code_in(&in_repository("src/cluster/coverage/topics.rs"));
    let lists = topics.split("CheckTopic::new(").skip(1).map(|rest| rest.split_once(']').unwrap().0);
    // Not even a whole snapshot has the claims on sticky volumes, so partial evidence lacks nothing more.
    let known: BTreeSet<_> = lists.flat_map(identifiers).chain(["TaskGroupHostVolumeClaims"]).collect();
    for CheckFile { name, code } in check_files() {
        for table in code.split("TableName::").skip(1).filter_map(|rest| identifiers(rest).next()) {
            assert!(
                known.contains(table),
                "{name} reads {table}, which needs a topic in src/cluster/coverage/topics.rs"
            );
        }
    }
}

#[test]
fn the_changelog_names_every_new_check() {
    /// The changelog describes these checks of 0.6.0 and earlier releases without their names.
    const UNNAMED: &str = "
        allocs_lost awaiting_promotion cannot_start check_failing check_warning checks_failed claim_stuck crash_loop
        deployment_failed deployment_paused deployment_reverted deployment_stalled drain_unfinished driver_unhealthy
        duplicate_name eval_flood evals_failing frequent_elections frequent_restarts frequent_rollbacks
        launches_blocked launches_missed misplaced missing_key missing_volume node_down node_flapping
        node_ineligible plugin_unhealthy preempted registration_rejected reschedules_exhausted runs_failing
        schedule_unreadable scheduler_paused stale_service still_running stopped_in_bulk task_failed
        template_waiting token_expired too_few_running unplaceable volume_unreachable waiting_for_scheduler";
    let changelog = read("CHANGELOG.md");
    for CheckFile { name, .. } in check_files() {
        let is_old = identifiers(UNNAMED).any(|old| old == name);
        assert!(is_old || changelog.contains(&format!("`{name}`")), "CHANGELOG.md does not mention `{name}`");
    }
}

/// Returns `Type.field` for each field without which serde cannot read a type in this formatted code.
fn required_fields(code: &str) -> Vec<String> {
    let mut required = Vec::new();
    for item in code.split("\n#[derive(").skip(1) {
        let item = item.split("\n}").next().unwrap();
        let Some((head, body)) = item.split_once('{') else { continue };
        if !head.contains("Deserialize") || head.contains(';') || head.contains("serde(default") {
            continue;
        }
        let owner = identifiers(head).skip_while(|word| !["struct", "enum"].contains(word)).nth(1).unwrap();
        let mut has_default = false;
        for line in body.lines().map(str::trim) {
            if line.starts_with("#[") {
                has_default |= identifiers(line).any(|word| word == "default" || word == "skip");
                continue;
            }
            for (colon, _) in line.match_indices(": ") {
                if !has_default && !line[colon..].starts_with(": Option<") {
                    required.push(format!("{owner}.{}", identifiers(&line[..colon]).last().unwrap()));
                }
            }
            has_default = false;
        }
    }
    required
}

#[test]
fn a_field_is_required_unless_it_is_optional_or_has_a_default() {
    let code = "
#[derive(Deserialize)]
pub struct DiskFull {
    free: u64,
    mount: Option<String>,
    #[serde(default)]
    is_root: bool,
    pub size: u64,
}";
    assert_eq!(required_fields(code), ["DiskFull.free", "DiskFull.size"]);
}

#[test]
fn a_stored_symptom_needs_no_field_that_old_ledgers_lack() {
    let listed: BTreeSet<_> = include_str!("stored_fields.txt").split_whitespace().collect();
    let code = code_in(&in_repository("src/doctor/checks")) + &code_in(&in_repository("src/doctor/types"));
    let mut unlisted = required_fields(&code);
    unlisted.retain(|field| !listed.contains(field.as_str()));
    assert!(
        unlisted.is_empty(),
        "Old ledgers lack these fields, so give them #[serde(default)]. If no release has stored their struct or \
         variant, add them to tests/suite/doctor/stored_fields.txt instead:\n{}",
        unlisted.join("\n")
    );
}
