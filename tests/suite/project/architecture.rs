//! Modules import only from those before them, and each kind of knowledge stays in its module.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use regex_lite::Regex;

use crate::support::source::read_code;

/// Each layer may use only those before it. The modules of one layer may use each other.
const LAYERS: &[&[&str]] = &[
    &["types"],
    &["error"],
    &["evidence"],
    &["entry"],
    &["filter_expression"],
    &["fsm"],
    &["rows"],
    &["replay"],
    &["support"],
    &["cluster::model"],
    &["cluster::acts"],
    &["cluster::words"],
    &["cluster::coverage"],
    &["cluster::health", "cluster::placement"],
    &["query::filter"],
    &["query::questions"],
    &["query::compare"],
    &["query::restarts"],
    &["query::history"],
    &["audit"],
    &["doctor"],
    &["live"],
    &["ledger"],
    &["render"],
    &["run::feed", "run::input", "run::replaying"],
    &["run::auditor"],
    &["run::diagnosis"],
    &["api"],
    &["report"],
    &["cli"],
];

/// These modules only list others.
const LISTS_OF_MODULES: &[&str] = &["lib", "main", "cluster::mod", "query::mod", "run::mod"];

struct SourceFile {
    path: PathBuf,
    /// The path below `src/`, written as in Rust, such as `audit::verdict` or `audit::mod`.
    module: String,
    /// The lines without their comments and indentation.
    lines: Vec<String>,
}

/// Returns every source file, apart from unit tests and the aliases in `src/compat/`.
fn files() -> &'static [SourceFile] {
    static FILES: LazyLock<Vec<SourceFile>> = LazyLock::new(read_files);
    &FILES
}

fn read_files() -> Vec<SourceFile> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut folders = vec![root.join("engine/src"), root.join("src")];
    let mut found = Vec::new();
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.ends_with("src/compat") || path.ends_with("tests.rs") {
                continue;
            }
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let lines = read_code(&path).lines().map(|line| line.trim().to_owned()).collect();
                let path = path.strip_prefix(root).unwrap().to_path_buf();
                let (_, below_src) = path.to_str().unwrap().split_once("src/").unwrap();
                let module = below_src.trim_end_matches(".rs").replace('/', "::");
                found.push(SourceFile { path, module, lines });
            }
        }
    }
    found
}

/// Returns true if `text` begins with the whole path of `module`.
fn is_in(text: &str, module: &str) -> bool {
    text.strip_prefix(module).is_some_and(|rest| word(rest).is_empty())
}

fn layer_of(text: &str) -> Option<usize> {
    LAYERS.iter().position(|modules| modules.iter().any(|module| is_in(text, module)))
}

/// The word at the beginning of `text`.
fn word(text: &str) -> &str {
    text.split(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or_default()
}

#[test]
fn imports_run_one_way() {
    let mut wrong = Vec::new();
    for SourceFile { path, module, lines } in files() {
        if LISTS_OF_MODULES.contains(&module.as_str()) {
            continue;
        }
        let layer = layer_of(module).unwrap_or_else(|| panic!("{module} is in no layer"));
        for line in lines {
            // A released alias, such as `crate::filter`, is in no layer. It would hide the layer of what it imports.
            let is_allowed = |used: &str| is_in(used, "compat") || layer_of(used).is_some_and(|used| used <= layer);
            if !line.split("crate::").skip(1).all(is_allowed) {
                wrong.push(format!("{}: {line}", path.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "a module uses one that comes after it:\n{}", wrong.join("\n"));
}

/// Each stage of the doctor may use only those before it.
const STAGES: &[&str] = &[
    "cluster",
    "settings",
    "types",
    "checks",
    "severity",
    "causes",
    "problems",
    "advice",
    "endings",
    "episodes",
    "incidents",
    "status",
    "view",
    "gate",
];

#[test]
fn the_stages_of_the_doctor_import_one_way() {
    let place = |stage: &str| STAGES.iter().position(|known| *known == stage);
    let mut wrong = Vec::new();
    for SourceFile { path: file, lines, .. } in files() {
        let Ok(inside) = file.strip_prefix("src/doctor") else { continue };
        let folder = inside.iter().next().unwrap().to_str().unwrap();
        if ["mod.rs", "continuation.rs", "limits.rs", "server_files.rs", "watch.rs", "watch"].contains(&folder) {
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
const USERS_OF_THE_MODEL: &[&str] = &["cluster::acts", "cluster::health", "cluster::placement", "doctor", "live"];

/// These files read other rows than jobs by key, such as nodes, tokens and summaries.
const READERS_OF_OTHER_ROWS: &[&str] = &[
    "src/cluster/acts/node_changes.rs",
    "src/cluster/acts/read/before_log.rs",
    "src/cluster/acts/read/jobs.rs",
    "src/cluster/acts/read/links.rs",
    "src/cluster/acts/read/lifecycles.rs",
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
    for SourceFile { path: file, module, lines } in files() {
        if modules.iter().any(|wanted| is_in(module, wanted)) && !exempt.iter().any(|path| file == Path::new(path)) {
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
    let own: Vec<_> = fields_in(job).filter(|field| !shared.contains(field)).collect();
    assert!(own.contains(&"TaskGroups"));
    wrong.extend(lines_matching(USERS_OF_THE_MODEL, &read_by_key(&own.join("|")), &[]));
    wrong.extend(lines_matching(USERS_OF_THE_MODEL, r"\b(Job|Group|Task)Details\b", &[]));
    assert!(wrong.is_empty(), "add a method to src/cluster/model/ instead:\n{}", wrong.join("\n"));
}

#[test]
fn the_model_reads_only_fields_that_nomad_has() {
    let values_in_lists = ["UTC"];
    let known: Vec<_> = SHAPES.split("\n\n").flat_map(fields_in).chain(values_in_lists).collect();
    // The keys of a path or a list follow a bracket or a comma.
    let read = Regex::new(r#"(?:\[|, |\.(?:text|int|list|list_mut|get|get_mut|set)\()"([A-Z]\w*)""#).unwrap();
    let lines = lines_matching(&["cluster::model"], read.as_str(), &[]);
    assert!(!lines.is_empty());
    for line in lines {
        assert!(read.captures_iter(&line).all(|key| known.contains(&&key[1])), "shapes.txt lacks a key in {line}");
    }
}

#[test]
fn no_status_is_compared_with_text() {
    let declared = lines_matching(&["cluster::model"], r#"[A-Z][a-z]+ = "[a-z]+""#, &[]);
    let declared = declared.iter().filter(|line| line.contains("statuses.rs"));
    let words: Vec<_> = declared.flat_map(|line| line.split('"').skip(1).step_by(2)).collect();
    assert!(words.contains(&"running") && words.contains(&"sysbatch"));
    let text = format!(r#""({})""#, words.join("|"));
    let comparison =
        format!(r"[=!]= (Some\()?{text}|{text}[\w, ()]* (=>|\| |if )|matches!\(.*{text}|{text}.*\]\.contains");
    let wrong = lines_matching(USERS_OF_THE_MODEL, &comparison, &[]);
    assert!(wrong.is_empty(), "use the types in src/cluster/model/statuses.rs:\n{}", wrong.join("\n"));
}

#[test]
fn the_model_reads_neither_files_nor_the_state() {
    let wrong = lines_matching(&["cluster::model"], r"std::(fs|io|net|env)|::now\(|replay::|fsm::state|Bodies", &[]);
    assert!(wrong.is_empty(), "pass the value to the model instead:\n{}", wrong.join("\n"));
}

#[test]
fn only_the_store_of_the_ledger_has_sql() {
    let words = ["SELECT ", " INTO ", " FROM ", " WHERE ", "PRAGMA ", "execute_batch(", ".pragma_", "CachedQueries"];
    // `older/` has the SQL for earlier schemas, and one refusal tells the user which statement to run.
    let may_have_sql =
        |file: &&SourceFile| ["ledger::store", "ledger::older"].iter().any(|module| is_in(&file.module, module));
    let has_sql = |line: &&String| words.iter().any(|word| line.contains(word)) && !line.contains("`sqlite3 FILE");
    assert!(files().iter().filter(may_have_sql).any(|file| file.lines.iter().any(|line| has_sql(&line))));
    for file in files().iter().filter(|file| !may_have_sql(file)) {
        assert_eq!(file.lines.iter().find(has_sql), None, "{}: SQL belongs in src/ledger/store/", file.path.display());
    }
}

#[test]
fn only_the_decision_proves_a_cause() {
    let proves = |line: &String| line.replace("== CauseBasis::Proven", "").contains("CauseBasis::Proven");
    let provers: Vec<_> = files().iter().filter(|file| file.lines.iter().any(proves)).map(|file| &file.path).collect();
    assert_eq!(provers, [Path::new("src/doctor/causes/decision.rs")]);
}

#[test]
fn the_command_line_has_no_tests_inside() {
    // `Cargo.toml` does not build them, so they would never run.
    for file in files().iter().filter(|file| is_in(&file.module, "cli") || file.module == "main") {
        let has_test = file.lines.iter().any(|line| line == "#[test]");
        assert!(!has_test, "{}: tests belong in tests/suite/", file.path.display());
    }
}
