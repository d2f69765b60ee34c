//! Partial evidence says less, and nothing else. Each recorded backup is printed, tables and namespaces are withheld
//! from the print, and the answers are compared with those for the backup.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::support::print::{PrintedBackup, Withheld};
use super::support::recording::dice_for;
use crate::laws::support::answer::program;
use crate::laws::support::selection::{Effort, all_backups};
use crate::laws::support::tally::{Rule, Tally, try_law};
use crate::support::run::run_build;

const SAME: Rule = Rule { text: "a print of every table gives the answer of its backup", minimum: 50 };
const PROBLEM: Rule = Rule { text: "the backup has the problem, and it is no milder there", minimum: 1000 };
const PROOF: Rule = Rule { text: "the backup proves a proven cause", minimum: 200 };
const REPAIR: Rule = Rule { text: "the backup has the same repair", minimum: 50 };
const FIGURE: Rule = Rule { text: "the backup has every figure", minimum: 1000 };
const ALL_CLEAR: Rule = Rule { text: "the backup confirms an all-clear", minimum: 200 };
const REMAINS: Rule = Rule { text: "a problem remains unless its own table is lacking", minimum: 800 };

/// The tables that `nomad operator snapshot state` prints.
const OF_PRINT: &[&str] = &[
    "ACLPolicies",
    "ACLTokens",
    "Allocs",
    "CSIPlugins",
    "CSIVolumes",
    "Deployments",
    "Evals",
    "Indexes",
    "JobSummaries",
    "JobVersions",
    "Jobs",
    "Nodes",
    "PeriodicLaunches",
    "RootKeys",
    "ScalingEvents",
    "ScalingPolicies",
];

/// The tables that a token with the policy `read` can list in its namespace.
const OF_READ_TOKEN: &[&str] = &[
    "Allocs",
    "CSIVolumes",
    "Deployments",
    "Evals",
    "HostVolumes",
    "JobSummaries",
    "JobVersions",
    "Jobs",
    "ScalingEvents",
    "ScalingPolicies",
    "ServiceRegistrations",
];

/// These errors of a job show only in other tables, whose lack gives a note and no exit code.
const SHOWN_BY_OTHER_OBJECTS: [&str; 4] =
    ["wrong_count", "waiting_for_scheduler", "launches_missed", "launches_blocked"];

struct Reply {
    json: Value,
    code: i32,
}

impl Reply {
    fn of(arguments: &[&str], path: &Path) -> Self {
        let output = run_build(&program(), arguments.iter().copied().chain(["--json"]).chain(path.to_str()));
        Reply { json: serde_json::from_str(&output.stdout).unwrap_or_default(), code: output.code }
    }

    fn list(&self, key: &str) -> &[Value] {
        self.json[key].as_array().map_or(&[], Vec::as_slice)
    }

    fn of_jobs(&self) -> impl Iterator<Item = &Value> {
        self.list("problems").iter().filter(|problem| problem["object_kind"] == "job")
    }

    fn like<'r>(&'r self, problem: &'r Value) -> impl Iterator<Item = &'r Value> {
        let has_object =
            move |other: &&Value| ["object_kind", "namespace", "object"].iter().all(|key| other[key] == problem[key]);
        self.list("problems").iter().filter(has_object)
    }
}

fn symptoms(problem: &Value) -> impl Iterator<Item = &Value> {
    problem["stages"].as_array().into_iter().flatten().chain([problem])
}

fn has_symptom(problem: &Value, check: &Value) -> bool {
    symptoms(problem).any(|stage| stage["check"] == *check)
}

fn proofs(problem: &Value) -> impl Iterator<Item = &Value> {
    symptoms(problem).filter(|stage| stage["cause"]["basis"] == "proven").map(|stage| &stage["cause"]["index"])
}

/// Evidence without the nodes quotes the scheduler. Fuller evidence has those words beside its own comparison.
fn figures(problem: &Value) -> BTreeSet<i64> {
    let groups = problem["placement"].as_array().into_iter().flatten();
    let texts = groups.flat_map(|group| group["scheduler"].as_array().unwrap()).chain([&problem["text"]]);
    let words = texts.flat_map(|text| text.as_str().unwrap().split([' ', ',', ';', ':', '(', ')']).skip(1));
    words.filter_map(|word| word.parse().ok()).collect()
}

fn chosen_backups() -> Vec<PathBuf> {
    let mut backups = all_backups();
    backups.sort_by_cached_key(|path| dice_for(path).next());
    if Effort::of_run() == Effort::Sample {
        backups.retain(|path| fs::metadata(path).unwrap().len() < 30_000);
        backups.truncate(4);
    }
    backups
}

/// A backup, its print, and the answers that the parts of the print are compared with.
struct Trial<'t> {
    backup: &'t Path,
    print: PrintedBackup,
    doctor: Reply,
    audit: Reply,
    /// A job with a problem, and what the backup says of it alone.
    job: Option<(String, Reply)>,
    file: &'t Path,
}

impl<'t> Trial<'t> {
    /// Returns `None` for a backup that is damaged.
    fn of(backup: &'t Path, file: &'t Path) -> Option<Self> {
        let doctor = Reply::of(&["doctor"], backup);
        if doctor.json["complete"] != true {
            return None;
        }
        let troubled: Vec<_> = doctor.of_jobs().collect();
        let chosen = troubled.get(dice_for(backup).next() as usize % troubled.len().max(1));
        let name =
            chosen.map(|one| format!("job:{}/{}", one["namespace"].as_str().unwrap(), one["object"].as_str().unwrap()));
        let job = name.map(|name| (name.clone(), Reply::of(&["doctor", &name], backup)));
        Some(Trial {
            backup,
            print: PrintedBackup::of(backup),
            audit: Reply::of(&["audit"], backup),
            doctor,
            job,
            file,
        })
    }

    /// Withholds each table, each namespace, and seeded combinations of them.
    fn variants(&self) -> Vec<Withheld> {
        let tables = self.print.tables();
        let namespaces = self.print.namespaces();
        let mut variants: Vec<_> =
            tables.iter().map(|one| Withheld { tables: [one.clone()].into(), ..Withheld::default() }).collect();
        variants
            .extend(namespaces.iter().map(|one| Withheld { namespaces: [one.clone()].into(), ..Withheld::default() }));
        let mut dice = dice_for(self.backup);
        for _ in 0..3 {
            let mut is_drawn = |_: &&String| dice.next().is_multiple_of(5);
            let tables = tables.iter().filter(&mut is_drawn).cloned().collect();
            variants.push(Withheld { tables, namespaces: namespaces.iter().filter(is_drawn).cloned().collect() });
        }
        variants
    }

    /// Returns false if the print seems to be filtered, as it does after an operator has deleted most evaluations.
    fn compare_whole(&self, tally: &mut Tally) -> bool {
        fs::write(self.file, self.print.without(&Withheld::default())).unwrap();
        let printed = Reply::of(&["doctor"], self.file);
        if printed.json["coverage"]["tables"] != json!([]) {
            println!("{}: {}", self.backup.display(), printed.json["coverage"]["text"]);
            return false;
        }
        let said = |reply: &Reply| {
            let keys = ["text", "severity", "since", "cause", "repair", "hints", "room"];
            reply.list("problems").iter().map(|problem| keys.map(|key| problem[key].clone())).collect::<Vec<_>>()
        };
        tally.check(SAME, said(&printed) == said(&self.doctor) && printed.json["complete"] == true, || {
            let own = said(&printed);
            let whole = said(&self.doctor);
            let difference = own.iter().zip(&whole).find(|(own, whole)| own != whole);
            format!("{}: {} {difference:?}", self.backup.display(), printed.json["coverage"]["text"])
        });
        true
    }

    /// Returns the doctor's answer for the rest of the print.
    fn compare(&self, withheld: &Withheld, tally: &mut Tally) -> Reply {
        fs::write(self.file, self.print.without(withheld)).unwrap();
        let context = format!("{} {withheld}", self.backup.display());
        let less = Reply::of(&["doctor"], self.file);
        assert!(matches!(less.code, 0 | 1 | 3), "{context}");
        for problem in less.list("problems") {
            self.compare_problem(problem, &context, tally);
        }
        let is_hidden_error = |problem: &&Value| {
            problem["severity"] == "error"
                && !SHOWN_BY_OTHER_OBJECTS.iter().any(|check| problem["check"] == *check)
                && less.like(problem).next().is_none()
        };
        let hidden = self.doctor.of_jobs().find(is_hidden_error).filter(|_| less.json["coverage"]["answered"] == true);
        let is_all = less.list("problems").len() == self.doctor.list("problems").len();
        tally.check(ALL_CLEAR, hidden.is_none() && (is_all || less.json["complete"] == false), || {
            format!("{context}: {}", hidden.map_or(&Value::Null, |problem| &problem["text"]))
        });
        self.compare_verdict(&context, tally);
        if !withheld.namespaces.is_empty()
            || ["Jobs", "JobSummaries", "Allocs"].iter().any(|one| withheld.tables.contains(*one))
        {
            self.compare_audit(&context, tally);
        }
        less
    }

    /// Compares what Nomad's print or a read token shows, which must also keep the problems of its namespaces.
    fn compare_usual(&self, withheld: &Withheld, seems_filtered: bool, tally: &mut Tally) {
        let less = self.compare(withheld, tally);
        let is_lacking = |table: &str| withheld.tables.contains(table) || (seems_filtered && table == "Evals");
        for problem in self.doctor.of_jobs() {
            if withheld.namespaces.iter().any(|one| problem["namespace"] == *one) {
                continue;
            }
            let remains = less.like(problem).any(|own| has_symptom(problem, &own["check"]));
            let is_hidden = self.table_that_shows(problem).is_some_and(is_lacking);
            tally.check(REMAINS, remains || is_hidden, || {
                format!("{} {withheld}: {}", self.backup.display(), problem["text"])
            });
        }
    }

    /// Returns the table that a problem needs beside the rows of its job.
    fn table_that_shows(&self, problem: &Value) -> Option<&'static str> {
        match problem["check"].as_str()? {
            "wrong_count" => None,
            "waiting_for_scheduler" => Some("SchedulerConfig"),
            "launches_blocked" => Some("PeriodicLaunches"),
            "misplaced" => Some("Nodes"),
            _ if self.print.runs_on_every_node(&problem["namespace"], &problem["object"]) => Some("Nodes"),
            "too_few_running" => Some("Evals"),
            _ => None,
        }
    }

    fn compare_problem(&self, problem: &Value, context: &str, tally: &mut Tally) {
        let describe = || {
            let whole = self.doctor.like(problem).map(|own| format!("\n{} {}", own["severity"], own["text"]));
            format!("{context}\n{} {}{}", problem["severity"], problem["text"], whole.into_iter().collect::<String>())
        };
        let is_as_bad = |whole: &Value| {
            (problem["severity"] != "error" || whole["severity"] == "error")
                && ["outage", "never_worked"].iter().all(|key| problem[key] != true || whole[key] == true)
        };
        let same: Vec<_> = self.doctor.like(problem).filter(|whole| has_symptom(whole, &problem["check"])).collect();
        tally.check(PROBLEM, same.iter().any(|whole| is_as_bad(whole)), describe);
        for act in proofs(problem) {
            tally.check(PROOF, self.doctor.like(problem).flat_map(proofs).any(|proven| proven == act), describe);
        }
        if !problem["repair"].is_null() {
            tally.check(REPAIR, self.doctor.like(problem).any(|whole| whole["repair"] == problem["repair"]), describe);
        }
        let has_figures = |whole: &&Value| {
            figures(problem).is_subset(&figures(whole))
                && ["room", "next_attempt"].iter().all(|key| problem[key].is_null() || problem[key] == whole[key])
        };
        tally.check(FIGURE, same.is_empty() || same.iter().any(has_figures), describe);
    }

    fn compare_verdict(&self, context: &str, tally: &mut Tally) {
        let Some((job, whole)) = &self.job else { return };
        let less = Reply::of(&["doctor", job], self.file);
        let is_clear = less.list("problems").is_empty();
        let agrees = |key: &&str| less.json[key].is_null() || less.json[key] == whole.json[key];
        tally.check(ALL_CLEAR, !is_clear || ["summary", "condition"].iter().all(agrees), || {
            format!("{context}: {} but {}", less.json["summary"], whole.json["problems"][0]["text"])
        });
    }

    fn compare_audit(&self, context: &str, tally: &mut Tally) {
        let less = Reply::of(&["audit"], self.file);
        let is_part =
            |own: &Value, whole: &Value| own.as_object().into_iter().flatten().all(|(key, value)| whole[key] == *value);
        for fault in less.list("faults") {
            let mut all = self.audit.list("faults").iter();
            let same = all.find(|whole| ["namespace", "parent"].iter().all(|key| fault[key] == whole[key]));
            let has_counts = |whole: &Value| ["counters", "groups"].iter().all(|key| is_part(&fault[key], &whole[key]));
            tally.check(FIGURE, same.is_some_and(has_counts), || format!("{context}: {fault}"));
            let has_remedy = fault["remedy"].is_null() || same.is_some_and(|whole| whole["remedy"] == fault["remedy"]);
            tally.check(REPAIR, has_remedy, || format!("{context}: {fault}"));
        }
        tally.check(ALL_CLEAR, less.code != 0 || self.audit.code == 0, || format!("{context}: audit exits with 0"));
    }
}

#[test]
#[ignore = "slow"]
fn withheld_tables_and_namespaces_add_no_claim() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("state.json");
    let mut backups = 0;
    let mut doubted = 0;
    try_law(&[SAME, PROBLEM, PROOF, REPAIR, FIGURE, ALL_CLEAR, REMAINS], &chosen_backups(), |backup, tally| {
        let Some(trial) = Trial::of(backup, &file) else { return };
        backups += 1;
        let seems_filtered = !trial.compare_whole(tally);
        doubted += usize::from(seems_filtered);
        for withheld in trial.variants() {
            trial.compare(&withheld, tally);
        }
        trial.compare_usual(&Withheld::all_but(OF_PRINT), seems_filtered, tally);
        for own in trial.print.namespaces() {
            let namespaces = trial.print.namespaces().into_iter().chain(["other".to_owned()]).filter(|one| *one != own);
            let withheld = Withheld { namespaces: namespaces.collect(), ..Withheld::all_but(OF_READ_TOKEN) };
            trial.compare_usual(&withheld, seems_filtered, tally);
        }
    });
    if Effort::of_run() != Effort::Sample {
        assert!(20 * doubted <= backups, "{doubted} of {backups} whole prints seem to be filtered");
    }
}
