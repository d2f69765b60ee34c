//! Modules import only from those before them, and no two exported types share a name.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

/// Each top-level module may use only those before it.
const MODULES: &[&str] = &[
    "types",
    "error",
    "evidence",
    "entry",
    "fsm",
    "rows",
    "replay",
    "follow",
    "shell",
    "jq",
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
    "record",
    "render",
    "metrics",
    "diagnosis",
    "api",
    "report",
    "cli",
];

/// Each source file, with its top-level module and its lines without comments. The aliases in `src/moved/` are left out.
fn files() -> Vec<(PathBuf, String, Vec<String>)> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let (mut folders, mut found) = (vec![root.join("engine/src"), root.join("src")], Vec::new());
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.extend(Some(path).filter(|folder| !folder.ends_with("src/moved")));
            } else if path.extension().is_some_and(|extension| extension == "rs") && !path.ends_with("tests.rs") {
                let inside = path.strip_prefix(root).unwrap().to_path_buf();
                let module = inside.iter().skip_while(|part| *part != "src").nth(1).unwrap().to_str().unwrap();
                let module = module.trim_end_matches(".rs").to_owned();
                let text = fs::read_to_string(&path).unwrap();
                let lines = text.lines().map(str::trim).filter(|line| !line.starts_with("//")).map(str::to_owned);
                found.push((inside, module, lines.collect()));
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
        if ["mod.rs", "continuation.rs", "limits.rs", "manual.rs", "watch.rs", "watch"].contains(&folder) {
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

#[test]
fn only_the_decision_proves_a_cause() {
    let proves = |line: &String| line.replace("== CauseBasis::Proven", "").contains("CauseBasis::Proven");
    let provers =
        Vec::from_iter(files().into_iter().filter(|(.., lines)| lines.iter().any(proves)).map(|(file, ..)| file));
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
