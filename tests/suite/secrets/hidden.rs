//! No secret of the case `secrets` is in anything that the program says or writes, unless it was asked for: every
//! command in every format and with every option, read off the program's own declaration of them, so that none can be
//! forgotten; answers, messages and files alike. `planted.ndjson` has a secret in each field that can hold one. Only
//! `spec` gives back a job with its secrets.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use memchr::memmem;
use raftscope::fsm::table::TableName;
use regex_lite::Regex;
use serde_json::Value;

use crate::support::commands::{fixture, planted_secrets};
use crate::support::declared::{self, DeclaredCommand};
use crate::support::readable::{compressed_in_ledger, readable, readable_files};
use crate::support::run::{interrupt, raftscope};

/// How every secret of the case begins, and nothing else in it does.
fn prefixes() -> Vec<String> {
    let case: Value = serde_json::from_slice(&fs::read(fixture("oracles/secrets/case.json")).unwrap()).unwrap();
    let prefixes = case["expected"]["secret_prefixes"].as_array().unwrap();
    let mut prefixes: Vec<String> = prefixes.iter().map(|prefix| prefix.as_str().unwrap().to_owned()).collect();
    assert!(planted_secrets().iter().all(|secret| prefixes.iter().any(|prefix| secret.starts_with(prefix))));
    prefixes.push("PLANT".to_owned());
    prefixes
}

/// The part of a text that begins with a secret.
fn leak(text: &str, prefixes: &[String]) -> Option<String> {
    let at = prefixes.iter().find_map(|prefix| memmem::find(text.as_bytes(), prefix.as_bytes()))?;
    Some(text[at..].chars().take(60).collect())
}

/// The case in several forms of evidence, and what options name.
struct Scene {
    dir: tempfile::TempDir,
}

impl Scene {
    fn new() -> Self {
        let scene = Scene { dir: tempfile::tempdir().unwrap() };
        let log =
            raftscope(["logs", "--unsafe-show-secrets", "--format", "ndjson", &fixture("oracles/secrets")]).stdout;
        let changed = |from: &str, to: &str| {
            assert!(log.contains(from), "the log lacks {from}");
            log.replace(from, to)
        };
        let write = |name: &str, text: &str| fs::write(scene.path(name), text).unwrap();
        write("log.ndjson", &log);
        // A server that holds something else in the middle, one that is not whole, and one with broken bodies.
        write("other.ndjson", &changed("-0016", "-9016"));
        write("cut.ndjson", &log[..log.find("SECRET-AUTH-0015").unwrap() + "SECRET-AUTH".len()]);
        write("broken.ndjson", &changed("\"Job\":{", "\"Job\":{\"Version\":\"SECRET-VERSION\",\"Periodic\":7,"));
        write("alone.json", &serde_json::to_string(&planted_secrets()[1]).unwrap());
        let bolt = fs::read(fixture("oracles/secrets/raft.db")).unwrap();
        fs::write(scene.path("cut.db"), &bolt[..bolt.len() * 2 / 3]).unwrap();
        scene
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn text(&self, name: &str) -> String {
        self.path(name).to_str().unwrap().to_owned()
    }

    fn forms(&self) -> Vec<String> {
        let made = ["log.ndjson", "broken.ndjson", "cut.ndjson", "cut.db", "alone.json"];
        let kept = [
            fixture("oracles/secrets"),
            fixture("oracles/secrets/planted.ndjson"),
            fixture("oracles/secrets/with_snapshot"),
        ];
        kept.into_iter().chain(made.map(|name| self.text(name))).collect()
    }
}

/// A command line. `OUT` in it is a folder of its own.
type Line = Vec<String>;

fn words(line: &str) -> Line {
    line.split(' ').map(str::to_owned).collect()
}

/// `spec` shows secrets on purpose. `ui` runs until it is ended; `at::ui` checks what it serves.
fn hiding_commands() -> Vec<DeclaredCommand> {
    declared::commands().into_iter().filter(|command| !["spec", "ui"].contains(&&*command.name)).collect()
}

/// What each command needs beside options, before the path; whether it takes a path.
fn operands(command: &str, scene: &Scene) -> (Vec<Line>, bool) {
    let (lines, path): (Vec<Line>, bool) = match command {
        "info" | "logs" | "state" | "audit" | "doctor" | "timeline" | "restarts" | "watch" => (vec![vec![]], true),
        // `at::answers` checks what it serves.
        "at" => (vec![words("24")], true),
        "record" => (vec![words("OUT/kept")], true),
        "blame" => (vec![words("invoice_mailer")], true),
        "diff" => ((1..=29).map(|at| vec![(at - 1).to_string(), at.to_string()]).collect(), true),
        "why" => ((1..=29).map(|at: u64| vec![at.to_string()]).collect(), true),
        "find" => {
            let all = [
                ".Jobs[].Stop",
                "error(.)",
                "debug | false",
                "stderr | false",
                ".Jobs + 1",
                ".ACLTokens[] | halt_error",
            ];
            (all.iter().map(|expression| vec![(*expression).to_owned()]).collect(), true)
        }
        "history" => (vec![vec![], words("invoice_mailer"), words("Bootstrap"), words("nobody")], true),
        "compare" => (vec![vec![scene.text("other.ndjson")], vec![scene.text("cut.ndjson")]], true),
        "export" => (vec![words("--cluster c --server s -o OUT/made")], true),
        "report" => (vec![words("-o OUT/made")], true),
        "rules" => (vec![vec![], words("1.0.3 2.0.5")], false),
        "completions" => (["bash", "elvish", "fish", "powershell", "zsh"].map(words).into(), false),
        "man" => (vec![vec![], words("audit")], false),
        other => panic!("say what `{other}` needs, so that it is looked at too"),
    };
    assert!(!lines.is_empty());
    (lines, path)
}

/// What each option that takes a value is tried with: good and bad.
fn values(option: &str, scene: &Scene) -> Vec<String> {
    let all: &[&str] = match option {
        "jq" => &[
            ".",
            "error(tojson)",
            "..|strings|debug|empty",
            "..|strings|stderr|empty",
            "halt_error",
            ".[] + 1",
            "..|strings|@base64",
            "tojson|@base64d",
        ],
        "filter" => &[
            "job=invoice_mailer",
            "job=invoice_mailr",
            "type=JobRegister",
            "status=running",
            "nokey=1",
            "term!=1",
            "eval=30720ad1*",
        ],
        "rules" => &["1.0.3", "2.0.5", "1.9", "99"],
        "skip" => &["17", "99"],
        // Not: one that puts a secret where none is expected. That is its author's own.
        "patch" => &[
            "17: error(.)",
            "17: .Job + 1",
            "17: debug",
            "17: ..|strings|stderr|empty",
            "17: halt_error",
            "17: .Job.TaskGroups = .AuthToken",
            "17: tojson",
            "17: .Job.Type = \"x\"",
            "24: .",
            "17: .Job.",
        ],
        "since" | "until" | "last-index" => &["17", "-2", "03:45:01", "2026-02-03T03:46:01Z", "1m", "99", "yesterday"],
        "from-index" => &["17", "@2026-02-03T03:46:01Z"],
        "append" | "baseline" | "write-baseline" => &["OUT/new", "PATH/log.ndjson"],
        "backup" => &[
            concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/oracles/secrets/with_snapshot/snapshots"),
            concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/oracles/secrets/canary.snap"),
            "PATH/log.ndjson",
        ],
        "interval" | "batch-wait" | "retention" | "wait" => &["1s", "x"],
        "metrics-listen" => &["no-port"],
        "limit" | "metrics-limit" | "batch-size" | "cancel-after" | "pause-after" => &["1", "x"],
        "message-type" => &["17=Seventeen", "5=JobGoes", "x"],
        "db" => &["OUT/kept", "PATH/log.ndjson", "PATH/none/kept"],
        "tables" => &["Jobs", "ACLTokens,Nodes", "Secrets"],
        "color" | "progress" => &["always", "never", "auto"],
        "fail-on" => &["now", "ever", "new", "note"],
        "min-running" => &["50%", "x"],
        "job" | "id" => &["invoice_mailer", "default", "x"],
        "by" => &["server", "Bootstrap Token", "nobody"],
        "namespace" | "group" | "region" => &["default", "x"],
        "address" => &["unix://PATH/absent.sock"],
        "tz" => &["Europe/Berlin", "local", "x"],
        "cluster" | "server" => &["c1", "a/b"],
        "output" | "submitted" => &["OUT/other", "PATH/log.ndjson"],
        other => panic!("say what --{other} is tried with, so that it is looked at too"),
    };
    all.iter().map(|value| value.replace("PATH", scene.dir.path().to_str().unwrap())).collect()
}

/// The values of `--format`, or none where there is no such option.
fn formats(command: &DeclaredCommand) -> Vec<Line> {
    let values = command.options.iter().filter(|option| option.name == "format").flat_map(|option| &option.values);
    values.map(|value| vec!["--format".to_owned(), value.clone()]).collect()
}

/// Every option of a command, each with what it is tried with.
fn options(command: &DeclaredCommand, scene: &Scene) -> Vec<Line> {
    let mut lines = Vec::new();
    for option in &command.options {
        let flag = format!("--{}", option.name);
        match &*option.name {
            // Asked for; and those of every format are tried elsewhere.
            "unsafe-show-secrets" | "format" | "help" => {}
            // It would contact Nomad's default address, so the tests in `live_cluster` look at it instead.
            "live" => {}
            name if option.takes_value => {
                lines.extend(values(name, scene).into_iter().map(|value| vec![flag.clone(), value]));
            }
            _ => lines.push(vec![flag]),
        }
    }
    lines
}

/// What only several options together do.
fn together() -> Vec<Line> {
    [
        "audit --rules 1.0.3 --all --prove",
        "audit --rules 1.0.3 --all --prove --format json",
        "diff --rules 1.0.3 --rules 2.0.5 --format json",
        "diff 1 24 --rules 1.0.3 --format json -v",
        "info --types --salvage --format json",
        "logs --resolve --filter job=invoice_mailer --format json --pretty",
        "logs --salvage --format json",
        "logs --salvage --jq .[].Body",
        "history invoice_mailer --all --format json",
        "report --prove -o -",
        "export --cluster c --server s --rules 1.0.3 -o OUT/fleet",
        "audit --exit-zero --db OUT/kept --format json",
    ]
    .map(words)
    .to_vec()
}

/// Each command in each format, on the log with most secrets. Other lines may be refused, but these must answer.
fn required_lines(scene: &Scene) -> BTreeSet<Line> {
    const WITH_SECRETS: &str = "ACLAuthMethods ACLTokens Allocs HostVolumes JobSubmissions JobVersions Jobs Nodes \
                                OneTimeTokens ScalingEvents ScalingPolicies ServiceRegistrations Variables";
    let all_tables = TableName::ALL.iter().map(|table| table.name()).collect::<Vec<_>>().join(",");
    let mut lines = BTreeSet::new();
    for command in &hiding_commands() {
        let (usual, takes_path) = operands(&command.name, scene);
        let path: Vec<_> = takes_path.then(|| fixture("oracles/secrets/planted.ndjson")).into_iter().collect();
        for format in formats(command).into_iter().chain([Vec::new()]) {
            let operands = match (&*command.name, format.last().map_or("", String::as_str)) {
                // `at` prints only what its command prints, the log has no restart, and `watch` refuses documents.
                ("at", _) | ("restarts", "ndjson") | ("watch", "csv" | "json") => Vec::new(),
                ("state", "csv") => WITH_SECRETS.split(' ').map(|table| words(&format!("--tables {table}"))).collect(),
                ("state", _) => vec![words(&format!("--tables {all_tables}"))],
                ("export", "csv" | "ndjson" | "sqlite") => vec![words("-o OUT/made")],
                ("find", _) => vec![words(".Jobs|length>0")],
                // Entry 17 registers the job.
                ("diff", _) => vec![words("16 17")],
                ("why", _) => vec![words("17")],
                _ => usual[..1].to_vec(),
            };
            let name = [command.name.clone()];
            lines.extend(operands.into_iter().map(|operands| [&name[..], &operands, &format, &path].concat()));
        }
    }
    lines
}

/// Every line that is tried; the options in turn only on the first two forms.
fn lines(scene: &Scene) -> BTreeSet<Line> {
    let commands = hiding_commands();
    let mut lines = BTreeSet::new();
    for (number, form) in scene.forms().into_iter().enumerate() {
        for command in &commands {
            let (operands, takes_path) = operands(&command.name, scene);
            let path = if takes_path { vec![form.clone()] } else { Vec::new() };
            let name = vec![command.name.clone()];
            let mut line = |operands: &Line, options: &Line| {
                lines.insert([&name, operands, options, &path].into_iter().flatten().cloned().collect());
            };
            let formats = formats(command);
            for operands in &operands {
                line(operands, &Vec::new());
            }
            for format in &formats {
                let some = if number < 2 { operands.len() } else { 1 };
                for operands in operands.iter().take(some) {
                    line(operands, format);
                }
            }
            if number < 2 {
                for options in &options(command, scene) {
                    line(&operands[0], options);
                }
            }
        }
        lines.extend(together().into_iter().map(|line| line.into_iter().chain([form.clone()]).collect::<Line>()));
    }
    lines
}

/// How a command line ended, and what it printed and wrote.
struct Said {
    code: i32,
    /// By the name of the file; the streams are `.stdout` and `.stderr`.
    texts: Vec<(String, String)>,
}

impl Said {
    fn by(line: &Line) -> Self {
        let out = tempfile::tempdir().unwrap();
        let folder = out.path().to_str().unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
        command.args(line.iter().map(|word| word.replace("OUT", folder)));
        let files = [out.path().join(".stdout"), out.path().join(".stderr")];
        let [stdout, stderr] = files.each_ref().map(|path| fs::File::create(path).unwrap());
        let mut child = command.stdin(Stdio::null()).stdout(stdout).stderr(stderr).spawn().unwrap();
        let follows = line.iter().any(|word| ["--follow", "watch", "record"].contains(&word.as_str()));
        let is_quiet = line.iter().any(|word| word == "-q" || word == "--quiet");
        // A follower says when it has caught up. A quiet one does not, but it finishes its read before it obeys a signal.
        let can_be_stopped = || {
            if is_quiet {
                fs::metadata(&files[0]).unwrap().len() > 0
            } else {
                String::from_utf8_lossy(&fs::read(&files[1]).unwrap()).contains("waiting for new entries")
            }
        };
        let started = Instant::now();
        let mut runs_forever = follows;
        let status = loop {
            if let Some(status) = child.try_wait().unwrap() {
                break status;
            }
            if runs_forever && can_be_stopped() {
                interrupt(&child);
                runs_forever = false;
            }
            if started.elapsed() > HANG {
                child.kill().unwrap();
                child.wait().unwrap();
                panic!("{line:?} hangs");
            }
            std::thread::sleep(Duration::from_millis(2));
        };
        let code = status.code().unwrap_or_else(|| panic!("{line:?}: {status}"));
        let texts = readable_files(out.path());
        let panicked = texts.iter().find(|(_, text)| memmem::find(text.as_bytes(), b"panicked at").is_some());
        assert!(panicked.is_none(), "{line:?}: {panicked:?}");
        Said { code, texts }
    }

    /// It was not refused, and gave more than notes.
    fn is_answer(&self) -> bool {
        self.code != 2 && self.texts.iter().any(|(name, text)| name != ".stderr" && !text.is_empty())
    }

    fn leaks(&self, prefixes: &[String]) -> Vec<String> {
        self.texts.iter().filter_map(|(name, text)| Some(format!("{name}: {}", leak(text, prefixes)?))).collect()
    }
}

const HANG: Duration = Duration::from_secs(120);

#[test]
#[ignore = "runs in CI"]
fn no_secret_is_in_anything_that_any_command_says_or_writes() {
    let scene = Scene::new();
    let prefixes = prefixes();
    let required = required_lines(&scene);
    let lines: BTreeSet<Line> = lines(&scene).into_iter().chain(required.iter().cloned()).collect();
    let next = Mutex::new(lines.iter());
    let faults = Mutex::new(Vec::new());
    std::thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| {
                loop {
                    let Some(line) = next.lock().unwrap().next() else { break };
                    let said = Said::by(line);
                    let mut found = said.leaks(&prefixes);
                    // `--keep-specs` asks for the jobs in the ledger as they were submitted, and nowhere else.
                    if line.iter().any(|word| word == "--keep-specs") {
                        found.retain(|leak| !leak.starts_with("kept: "));
                    }
                    if required.contains(line) && !said.is_answer() {
                        found.push(format!("no answer to search: {:?}", said.texts));
                    }
                    faults.lock().unwrap().extend(found.iter().map(|fault| format!("{}\n    {fault}", line.join(" "))));
                }
            });
        }
    });
    println!("{} command lines", lines.len());
    let faults = faults.into_inner().unwrap();
    assert!(faults.is_empty(), "{} faults in {} lines:\n{}", faults.len(), lines.len(), faults.join("\n"));
}

#[test]
#[ignore = "runs in CI"]
fn the_search_finds_secrets_on_both_streams_and_in_files() {
    let log = fixture("oracles/secrets/planted.ndjson");
    for (line, place) in [
        ("state --json", ".stdout"),
        ("logs --format csv", ".stdout"),
        ("why 17 --json", ".stdout"),
        ("logs --jq debug|empty", ".stderr"),
    ] {
        let line = [words(line), words("--unsafe-show-secrets"), vec![log.clone()]].concat();
        let leaks = Said::by(&line).leaks(&prefixes());
        assert!(leaks.iter().any(|leak| leak.starts_with(place)), "{line:?}: {leaks:?}");
    }
    for line in ["audit --keep-specs --db OUT/kept", "record OUT/kept --keep-specs"] {
        let leaks = Said::by(&[words(line), vec![log.clone()]].concat()).leaks(&prefixes());
        assert!(leaks.iter().any(|leak| leak.starts_with("kept")), "{line}: {leaks:?}");
    }
}

/// A real server's log and backup. Its secrets begin with `canary`, which is also the name of a job.
#[test]
#[ignore = "runs in CI"]
fn copies_headers_locks_and_quotations_of_a_real_server_are_hidden() {
    let log = fixture("oracles/secrets/canaries.tar.xz");
    let backup = fixture("oracles/secrets/canary.snap");
    let whole = raftscope(["logs", "--json", "--unsafe-show-secrets", &log]).stdout;
    let pattern = Regex::new("canary[0-9A-Za-z]+|59f7c817-28d7").unwrap();
    let secrets: BTreeSet<_> = pattern.find_iter(&whole).map(|secret| secret.as_str()).collect();
    for secret in ["canary8Q", "canarygwset", "canarytplliteral", "canarycommand", "59f7c817-28d7"] {
        assert!(secrets.contains(secret), "{secret}");
    }
    for (line, evidence, shown) in [
        ("logs --json", &log, "\"ClientSecret\":\"[ClientSecret#"),
        ("logs --json --filter type=AllocClientUpdate", &log, "/run\\\" could not be found"),
        ("logs --format csv", &log, "RequestHeaders"),
        ("state --json", &log, "ACLAuthMethods"),
        ("state --json --tables Variables", &backup, "\"ID\":\"[Lock#"),
        ("diff 107 111", &log, "RequestHeaders"),
        ("why 57 --json", &log, "locks/a"),
        ("doctor --all", &log, "/run\" could not be found"),
        ("doctor --all", &backup, "invalid syntax"),
        ("history --all", &log, "invalid syntax"),
        ("history --all cfg1", &backup, "could not be found"),
        ("report -o OUT/page", &log, "invalid syntax"),
        ("audit --db OUT/ledger", &log, "invalid syntax"),
    ] {
        let said = Said::by(&[words(line), vec![evidence.clone()]].concat());
        let text: String = said.texts.into_iter().map(|(_, text)| text).collect();
        assert!(text.contains(shown), "{line} {evidence} lacks {shown}");
        assert_eq!(secrets.iter().find(|secret| text.contains(**secret)), None, "{line} {evidence}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn no_checkpoint_has_a_secret_that_a_client_quoted() {
    let dir = tempfile::tempdir().unwrap();
    let log = fixture("oracles/secrets/canaries.tar.xz");
    let ledger = dir.path().join("ledger.db");
    let last = raftscope(["info", "--jq", ".last_index", &log]).stdout.trim().parse::<u64>().unwrap();
    let mut kept = String::new();
    for until in (20..=last).step_by(10) {
        raftscope(["audit", "--db", ledger.to_str().unwrap(), "--until", &until.to_string(), &log]);
        kept += &compressed_in_ledger(&ledger);
    }
    assert!(kept.contains("\"tracker\"") && kept.contains("invalid syntax"));
    assert_eq!(Regex::new("canary[0-9A-Za-z]+|59f7c817-28d7").unwrap().find(&kept).map(|found| found.as_str()), None);
}

/// The search would find each: in the words of the log, or in base64.
#[test]
fn every_secret_is_shown_where_it_is_asked_for() {
    let ran = raftscope(["logs", "--unsafe-show-secrets", "--format", "ndjson", &fixture("oracles/secrets")]);
    let text = readable(ran.stdout.as_bytes());
    let mut unseen = planted_secrets();
    unseen.retain(|secret| !text.contains(secret));
    // Its entry is cut off, and nothing of it is printed.
    assert_eq!(unseen, ["SECRET-AUTH-0032"]);

    let planted = fixture("oracles/secrets/planted.ndjson");
    let ran = raftscope(["logs", "--unsafe-show-secrets", "--format", "ndjson", &planted]);
    // Two are bytes, which are base64 in JSON already.
    let text = readable(readable(ran.stdout.as_bytes()).as_bytes());
    let numbers: BTreeSet<&str> = text.split("PLANT").skip(1).map(|text| &text[..2]).collect();
    assert_eq!(numbers.len(), 83);
}
