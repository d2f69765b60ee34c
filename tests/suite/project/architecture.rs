//! Modules import only from those before them, and no two exported types share a name.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use regex_lite::Regex;

use crate::support::source::read_code;

/// Each top-level module may use only those before it.
const MODULES: &[&str] = &[
    "types",
    "error",
    "evidence",
    "entry",
    "filter_expression",
    "fsm",
    "rows",
    "replay",
    "follow",
    "encoding",
    "shell",
    "jq",
    "quoting",
    "model",
    "acts",
    "words",
    "coverage",
    "filter",
    "questions",
    "compare",
    "health",
    "restarts",
    "history",
    "audit",
    "doctor",
    "live",
    "feed",
    "ledger",
    "render",
    "metrics",
    "record",
    "auditor",
    "diagnosis",
    "api",
    "report",
    "cli",
];

/// A file's path, its top-level module, and its lines without comments.
type SourceFile = (PathBuf, String, Vec<String>);

/// Returns every source file, apart from the aliases in `src/compat/`.
fn files() -> &'static [SourceFile] {
    static FILES: LazyLock<Vec<SourceFile>> = LazyLock::new(read_files);
    &FILES
}

fn read_files() -> Vec<SourceFile> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let (mut folders, mut found) = (vec![root.join("engine/src"), root.join("src")], Vec::new());
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.extend(Some(path).filter(|folder| !folder.ends_with("src/compat")));
            } else if path.extension().is_some_and(|extension| extension == "rs") && !path.ends_with("tests.rs") {
                let inside = path.strip_prefix(root).unwrap().to_path_buf();
                let module = inside.iter().skip_while(|part| *part != "src").nth(1).unwrap().to_str().unwrap();
                let module = module.trim_end_matches(".rs").to_owned();
                let lines = read_code(&path).lines().map(|line| line.trim().to_owned()).collect();
                found.push((inside, module, lines));
            }
        }
    }
    found
}

/// The word at the beginning of `text`.
fn word(text: &str) -> &str {
    text.split(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or_default()
}

#[test]
fn imports_run_one_way() {
    let place = |module: &str| MODULES.iter().position(|known| *known == module);
    let mut wrong = Vec::new();
    for (file, module, lines) in files().iter().filter(|(_, module, _)| !["lib", "main"].contains(&module.as_str())) {
        let own = place(module).unwrap_or_else(|| panic!("{module} is not in the list of modules"));
        for line in lines {
            for used in line.split("crate::").skip(1).map(word) {
                if place(used).is_some_and(|used| used > own) {
                    wrong.push(format!("{}: {line}", file.display()));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "a module uses one that comes after it:\n{}", wrong.join("\n"));
}

/// Each stage of the doctor may use only those before it.
const STAGES: &[&str] = &[
    "cluster",
    "settings",
    "checks",
    "severity",
    "causes",
    "problems",
    "advice",
    "endings",
    "episodes",
    "incidents",
    "view",
    "gate",
];

#[test]
fn the_stages_of_the_doctor_import_one_way() {
    let place = |stage: &str| STAGES.iter().position(|known| *known == stage);
    let mut wrong = Vec::new();
    for (file, _, lines) in files() {
        let Ok(inside) = file.strip_prefix("src/doctor") else { continue };
        let folder = inside.iter().next().unwrap().to_str().unwrap();
        if ["mod.rs", "continuation.rs", "limits.rs", "watch.rs", "watch"].contains(&folder) {
            continue;
        }
        let own = place(folder).unwrap_or_else(|| panic!("{folder} is not a stage"));
        let depth = inside.iter().count() - usize::from(inside.ends_with("mod.rs"));
        for line in lines.iter().take_while(|line| *line != "mod tests {") {
            // A path must name its stage, because the doctor's own exports come from every stage.
            for prefix in ["crate::doctor::".to_owned(), "super::".repeat(depth)] {
                if line.split(&prefix).skip(1).any(|path| place(word(path)).is_none_or(|used| used > own)) {
                    wrong.push(format!("{}: {line}", file.display()));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "a stage uses one that comes after it:\n{}", wrong.join("\n"));
}

/// These modules ask `model/` about jobs and statuses.
const USERS_OF_THE_MODEL: &[&str] = &["acts", "health", "doctor", "live"];

/// These files read other rows than jobs by key, such as nodes, tokens and summaries.
const READERS_OF_OTHER_ROWS: &[&str] = &[
    "src/cluster/acts/node_changes.rs",
    "src/cluster/acts/read/before_log.rs",
    "src/cluster/acts/read/jobs.rs",
    "src/cluster/acts/read/links.rs",
    "src/cluster/acts/read/lives.rs",
    "src/cluster/acts/read/object_acts.rs",
    "src/cluster/acts/senders.rs",
    "src/cluster/acts/storage.rs",
    "src/doctor/checks/drain_unfinished.rs",
    "src/doctor/cluster/tracker/policies.rs",
    "src/live/allocs.rs",
    "src/live/jobs.rs",
    "src/live/launches.rs",
];

/// Returns the lines of these modules that match a pattern, apart from their tests and the exempt files.
fn lines_matching(modules: &[&str], pattern: &str, exempt: &[&str]) -> Vec<String> {
    let needs_quote = pattern.contains('"');
    let pattern = Regex::new(pattern).unwrap();
    // Patterns are slow in a debug build, and most lines have no text.
    let matches = |line: &&String| (!needs_quote || line.contains('"')) && pattern.is_match(line);
    let mut found = Vec::new();
    for (file, module, lines) in files() {
        if modules.contains(&module.as_str()) && !exempt.iter().any(|path| file == Path::new(path)) {
            let code = lines.iter().take_while(|line| *line != "mod tests {");
            found.extend(code.filter(matches).map(|line| format!("{}: {line}", file.display())));
        }
    }
    found
}

/// Returns a pattern for `row["Key"]`, `row.text("Key")` and the like.
fn read_by_key(keys: &str) -> String {
    format!(r#"(?:[\w)\]?]\[|\.(?:text|int|list|list_mut|get|get_mut)\()"({keys})""#)
}

/// Returns the fields of a struct in `shapes.txt`.
fn fields_in(shape: &str) -> impl Iterator<Item = &str> {
    shape.split([':', ',']).skip(1).map(|field| word(field.trim().trim_start_matches('-')))
}

const SHAPES: &str = include_str!("../../../engine/src/types/shapes.txt");

#[test]
#[ignore = "runs in CI"]
fn only_the_model_reads_the_fields_of_a_job() {
    let mut wrong = lines_matching(USERS_OF_THE_MODEL, &read_by_key(r"[A-Z]\w*"), READERS_OF_OTHER_ROWS);
    // The readers of other rows need the keys that those share with a job.
    let shared = ["ID", "Name", "Namespace", "NodePool", "Meta", "StatusDescription", "CreateIndex", "ModifyIndex"];
    let job = SHAPES.split("\n\n").find(|shape| shape.starts_with("Job:")).unwrap();
    let own = Vec::from_iter(fields_in(job).filter(|field| !shared.contains(field)));
    assert!(own.contains(&"TaskGroups"));
    wrong.extend(lines_matching(USERS_OF_THE_MODEL, &read_by_key(&own.join("|")), &[]));
    wrong.extend(lines_matching(USERS_OF_THE_MODEL, r"\b(Job|Group|Task)Details\b", &[]));
    assert!(wrong.is_empty(), "add a method to src/cluster/model/ instead:\n{}", wrong.join("\n"));
}

#[test]
fn the_model_reads_only_fields_that_nomad_has() {
    let values_in_lists = ["UTC"];
    let known = Vec::from_iter(SHAPES.split("\n\n").flat_map(fields_in).chain(values_in_lists));
    // The keys of a path or a list follow a bracket or a comma.
    let read = Regex::new(r#"(?:\[|, |\.(?:text|int|list|list_mut|get|get_mut|set)\()"([A-Z]\w*)""#).unwrap();
    let lines = lines_matching(&["model"], read.as_str(), &[]);
    assert!(!lines.is_empty());
    for line in lines {
        assert!(read.captures_iter(&line).all(|key| known.contains(&&key[1])), "shapes.txt lacks a key in {line}");
    }
}

#[test]
fn no_status_is_compared_with_text() {
    let declared = lines_matching(&["model"], r#"[A-Z][a-z]+ = "[a-z]+""#, &[]);
    let declared = declared.iter().filter(|line| line.contains("statuses.rs"));
    let words = Vec::from_iter(declared.flat_map(|line| line.split('"').skip(1).step_by(2)));
    assert!(words.contains(&"running") && words.contains(&"sysbatch"));
    let text = format!(r#""({})""#, words.join("|"));
    let comparison =
        format!(r"[=!]= (Some\()?{text}|{text}[\w, ()]* (=>|\| |if )|matches!\(.*{text}|{text}.*\]\.contains");
    let wrong = lines_matching(USERS_OF_THE_MODEL, &comparison, &[]);
    assert!(wrong.is_empty(), "use the types in src/cluster/model/statuses.rs:\n{}", wrong.join("\n"));
}

#[test]
fn the_model_reads_neither_files_nor_the_state() {
    let wrong = lines_matching(&["model"], r"std::(fs|io|net|env)|::now\(|replay::|fsm::state|Bodies", &[]);
    assert!(wrong.is_empty(), "pass the value to the model instead:\n{}", wrong.join("\n"));
}

#[test]
fn only_the_decision_proves_a_cause() {
    let proves = |line: &String| line.replace("== CauseBasis::Proven", "").contains("CauseBasis::Proven");
    let provers = Vec::from_iter(files().iter().filter(|(.., lines)| lines.iter().any(proves)).map(|(file, ..)| file));
    assert_eq!(provers, [Path::new("src/doctor/causes/decision.rs")]);
}

#[test]
fn a_type_name_that_leaves_its_module_is_unique() {
    let mut names: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (file, _, lines) in files() {
        for line in lines.iter().filter(|line| line.starts_with("pub")) {
            let mut words = line.split_whitespace().skip(1);
            if ["struct", "enum", "trait", "type", "union"].contains(&words.next().unwrap_or_default()) {
                let name = word(words.next().unwrap_or_default()).to_owned();
                names.entry(name).or_default().push(file.display().to_string());
            }
        }
    }
    // Macros declare types under a name that they are given.
    names.retain(|name, files| !name.is_empty() && files.len() > 1);
    assert!(names.is_empty(), "several modules export a type of one name: {names:#?}");
}

#[test]
fn the_command_line_has_no_tests_inside() {
    // `Cargo.toml` does not build them, so they would never run.
    for (file, _, lines) in files().iter().filter(|(_, module, _)| ["cli", "main"].contains(&module.as_str())) {
        assert!(!lines.iter().any(|line| line == "#[test]"), "{}: tests belong in tests/suite/", file.display());
    }
}
