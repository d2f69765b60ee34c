//! Checks the manual's examples, links, messages and numbers.
//!
//! A session is a `console` block with `$ raftscope …` and its standard output. A line `…` skips lines, and
//! `; echo $?` after the command adds its exit code. With BLESS set, the blocks without `…` are rewritten.
//!
//! The other command lines show no output. Each of them must parse. Those in blocks are also run, unless they need a
//! cluster or never end.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

use crate::support::archives::unpack_into;
use crate::support::commands::{copy_tree, fixture, run_to};
use crate::support::files::repository_files;
use crate::support::run::raftscope;
use crate::support::source::read_code;

fn root() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR"))
}

/// README.md, CONTRIBUTING.md and every page below `docs/`.
fn manual() -> Vec<PathBuf> {
    let mut pages = repository_files(&["docs"], &["md"]);
    pages.splice(0..0, ["README.md", "CONTRIBUTING.md"].map(|page| root().join(page)));
    pages
}

/// The manual, the changelog, and the pages that describe single folders.
fn all_pages() -> Vec<PathBuf> {
    let others = ["CHANGELOG.md", "fuzz/README.md", "nomad-restart/README.md", "nomad-restart/REFERENCE.md"]
        .map(|page| root().join(page));
    [manual(), others.to_vec(), repository_files(&["deploy", "fixtures"], &["md"])].concat()
}

fn read(page: &str) -> String {
    fs::read_to_string(root().join(page)).unwrap()
}

fn events(text: &str) -> Parser<'_> {
    Parser::new_ext(text, Options::ENABLE_TABLES)
}

/// Returns the output of an example. It uses `--jq` in place of a pipe into `jq -c`, so the test needs no tool.
fn printed(command: &str) -> String {
    let mut words = arguments(command).unwrap_or_else(|| panic!("{command}"));
    if let Some((_, filter)) = command.split_once(" | jq -c ") {
        words.extend(["--jq".to_owned(), filter.trim_matches('\'').to_owned()]);
    }
    let ran = raftscope(words);
    if command.ends_with("; echo $?") { format!("{}{}\n", ran.stdout, ran.code) } else { ran.stdout }
}

/// Checks one session, and returns it as it should be.
fn session(block: &str, page: &Path) -> String {
    let (command, shown) = block.split_once('\n').unwrap();
    let printed = printed(command);
    let is_shortened = shown.lines().any(|line| line == "…");
    if !is_shortened {
        if std::env::var_os("BLESS").is_none() {
            assert_eq!(shown, printed, "{}: {command}", page.display());
        }
        return format!("{command}\n{printed}");
    }
    let mut rest = printed.as_str();
    for part in shown.split("…\n") {
        let at = rest.find(part);
        let at = at.unwrap_or_else(|| panic!("{}: {command}\nno longer prints\n{part}but\n{printed}", page.display()));
        rest = &rest[at + part.len()..];
    }
    assert!(shown.ends_with("…\n") || rest.is_empty(), "{}: {command}\nprints more:\n{rest}", page.display());
    block.to_owned()
}

#[test]
#[ignore = "runs in CI"]
fn every_session_in_the_manual_is_what_the_program_prints() {
    let mut sessions = 0;
    for page in manual() {
        let text = fs::read_to_string(&page).unwrap();
        let mut parts = text.split("```console\n");
        let mut blessed = parts.next().unwrap().to_owned();
        for part in parts {
            let (block, after) = part.split_once("```").unwrap();
            blessed += &format!("```console\n{}```{after}", session(block, &page));
            sessions += 1;
        }
        if blessed != text {
            fs::write(&page, blessed).unwrap();
        }
    }
    assert!(sessions > 25, "{sessions}");
}

/// Splits a line of shell into the words of each command, and drops its comment and its redirections.
fn commands_in(line: &str) -> Vec<Vec<String>> {
    let mut commands = Vec::new();
    let mut words = Vec::new();
    let mut word = String::new();
    let mut quote = None;
    for letter in line.chars().chain([';']) {
        if quote == Some(letter) {
            quote = None;
        } else if quote.is_some() || !" '\"|;&>#".contains(letter) {
            word.push(letter);
        } else if "'\"".contains(letter) {
            quote = Some(letter);
        } else {
            if !word.is_empty() {
                words.push(std::mem::take(&mut word));
            }
            if letter != ' ' {
                commands.push(std::mem::take(&mut words));
            }
            if letter == '#' {
                break;
            }
        }
    }
    commands
}

/// The arguments that a line of shell gives to raftscope, or `None` if it does not run raftscope.
fn arguments(line: &str) -> Option<Vec<String>> {
    for words in commands_in(line) {
        let words: Vec<_> = words.iter().map(String::as_str).collect();
        let (["raftscope" | "ExecStart=/usr/bin/raftscope", arguments @ ..]
        | ["$", "raftscope", arguments @ ..]
        | ["sudo", "$(command -v raftscope)", arguments @ ..]
        | ["ssh", _, _, _, _, "raftscope", arguments @ ..]
        | ["cargo", "run", "--", arguments @ ..]) = words.as_slice()
        else {
            continue;
        };
        return Some(arguments.iter().map(|word| (*word).to_owned()).collect());
    }
    None
}

/// A command line of the manual.
struct Example {
    page: PathBuf,
    arguments: Vec<String>,
    /// True for a line of a block that shows no output. A command in a sentence or a table can be a mere pattern.
    is_complete: bool,
}

fn examples() -> Vec<Example> {
    let mut examples = Vec::new();
    for page in manual() {
        let text = fs::read_to_string(&page).unwrap();
        let mut is_in_block = false;
        // After a `cd` into a fixture, that fixture is the PATH of each command.
        let mut folder = None;
        for event in events(&text) {
            let code = match event {
                Event::Start(Tag::CodeBlock(_)) | Event::End(TagEnd::CodeBlock) => {
                    is_in_block = !is_in_block;
                    continue;
                }
                Event::Text(code) if is_in_block => code,
                Event::Code(code) => code,
                _ => continue,
            };
            for line in code.lines() {
                if let Some(target) = line.strip_prefix("cd ") {
                    folder = target.starts_with("fixtures/").then(|| target.to_owned());
                }
                let Some(mut arguments) = arguments(line) else { continue };
                arguments.extend(folder.clone());
                let is_complete = is_in_block && !line.starts_with("$ ");
                examples.push(Example { page: page.clone(), arguments, is_complete });
            }
        }
    }
    examples
}

/// The program reads the arguments in their order, so it prints the help only if all before `--help` are valid.
fn parses(arguments: &[String]) -> bool {
    let before_separator = arguments.iter().map(String::as_str).take_while(|word| *word != "--");
    raftscope(before_separator.chain(["--help"])).code == 0
}

#[test]
#[ignore = "runs in CI"]
fn every_command_line_in_the_manual_parses() {
    let mut parsed = 0;
    let mut tried = BTreeSet::new();
    for Example { page, arguments, .. } in examples() {
        let is_pattern = |word: &String| ["COMMAND", "VERSION", "$last"].contains(&word.as_str());
        let has_no_command = arguments.first().is_none_or(|first| first == "PATH");
        if has_no_command || arguments.iter().any(is_pattern) {
            continue;
        }
        if tried.insert(arguments.clone()) {
            assert!(parses(&arguments), "{}: {arguments:?}", page.display());
        }
        parsed += 1;
    }
    assert!(parsed > 100, "{parsed}");
    for mistake in ["doctor --live --task-log web", "doctor --live --wait soon web", "doctors --live"] {
        assert!(!parses(&commands_in(mistake)[0]), "{mistake}");
    }
}

/// A folder with the files that the examples name. Their cluster is `night-1`, which has a job `web` and a token `ci`.
fn scene() -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name);
    let log = fixture("night-1/server.tar.gz");
    unpack_into(&log, path("data"));
    copy_tree(&path("data/server/raft"), &path("raft"));
    for (name, recording) in [
        ("copy.tar.gz", "night-1/server.tar.gz"),
        ("backup.snap", "reports/two-backups/monday.snap"),
        ("monday.snap", "reports/two-backups/monday.snap"),
        ("excerpt.json", "hand-written/log.ndjson"),
        ("state.json", "servers/production/snapshot-state.json"),
        ("nomad-debug.tar.gz", "servers/prints-and-bundles/1.11.3/debug-default.tgz"),
    ] {
        fs::copy(fixture(recording), path(name)).unwrap();
    }
    run_to(0, &["audit", "--exit-zero", "--db", path("ledger.db").to_str().unwrap(), &log]);
    dir
}

/// False for an example that needs a cluster, `nomad`, standard input or an ID of its own, or that never ends.
fn runs_alone(arguments: &[String]) -> bool {
    let is_export = arguments[0] == "export";
    let needs_more =
        |word: &String| ["--live", "--follow", "-"].contains(&word.as_str()) || word.starts_with("/var/lib/");
    !["record", "ui", "at"].contains(&arguments[0].as_str())
        && !arguments.iter().any(needs_more)
        && (!is_export || cfg!(feature = "parquet"))
}

#[test]
#[ignore = "runs in CI"]
fn every_example_that_needs_no_cluster_gets_an_answer() {
    let scene = scene();
    let mut ran = 0;
    for Example { page, arguments, is_complete } in examples() {
        if !is_complete || !runs_alone(&arguments) {
            continue;
        }
        // These pages write a ledger of another cluster than the scene's.
        let has_own_ledger = ["README.md", "docs/counts.md"].iter().any(|name| page == root().join(name));
        let in_scene = |word: &String| match word.strip_prefix("fixtures/") {
            Some(name) => fixture(name),
            None if has_own_ledger && word == "ledger.db" => "own-ledger.db".to_owned(),
            None => word.replace("/opt/nomad/data", "data").replace("$NOMAD_DATA", "data").replace("03:12", "00:42"),
        };
        let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
        command.args(arguments.iter().map(in_scene)).current_dir(scene.path()).env_remove("RAFTSCOPE_TZ");
        let output = command.stdin(Stdio::null()).output().unwrap();
        // The bundle lacks a namespace, so its answer is incomplete.
        let answers: &[i32] = if arguments.iter().any(|word| word == "nomad-debug.tar.gz") { &[3] } else { &[0, 1] };
        let is_answered = output.status.code().is_some_and(|code| answers.contains(&code));
        assert!(is_answered, "{}: {arguments:?}\n{}", page.display(), String::from_utf8_lossy(&output.stderr));
        ran += 1;
    }
    assert!(ran > 35, "{ran}");
}

#[test]
#[ignore = "runs in CI"]
fn the_query_for_counts_finds_the_entry() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = dir.path().join("ledger.db");
    run_to(1, &["audit", "--db", ledger.to_str().unwrap(), &fixture("horizontal_hey")]);
    let page = read("docs/counts.md");
    let conn = rusqlite::Connection::open(ledger).unwrap();
    let queries: Vec<_> = page.split("```sql\n").skip(1).collect();
    assert!(queries.len() >= 2);
    for query in queries {
        let (sql, rest) = query.split_once("```\n```text\n").unwrap();
        assert_eq!(crate::ledger::queries::rows(&conn, sql), rest.split_once("```").unwrap().0);
    }
}

/// The anchors of a page's headings, as GitHub makes them.
fn anchors(text: &str) -> Vec<String> {
    let mut anchors = Vec::new();
    let mut heading = String::new();
    for event in events(text) {
        match event {
            Event::Start(Tag::Heading { .. }) => heading.clear(),
            Event::Text(words) | Event::Code(words) => heading += &words,
            Event::End(TagEnd::Heading(_)) => {
                let letters = heading.chars().filter(|c| c.is_alphanumeric() || " -_".contains(*c));
                anchors.push(letters.into_iter().collect::<String>().to_lowercase().replace(' ', "-"));
            }
            _ => {}
        }
    }
    anchors
}

/// The targets of a page's links and pictures, apart from those on the web.
fn links(text: &str) -> Vec<String> {
    let mut links = Vec::new();
    for event in events(text) {
        match event {
            Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => links.push(dest_url.to_string()),
            Event::Html(html) | Event::InlineHtml(html) => {
                let values = html.split(" src=\"").skip(1).chain(html.split(" srcset=\"").skip(1));
                links.extend(values.filter_map(|rest| rest.split('"').next()).map(str::to_owned));
            }
            _ => {}
        }
    }
    links.retain(|link| !link.starts_with("http"));
    links
}

fn has_anchor(file: &Path, anchor: &str) -> bool {
    anchor.is_empty() || anchors(&fs::read_to_string(file).unwrap()).iter().any(|heading| heading == anchor)
}

#[test]
fn every_link_leads_to_its_file_and_heading() {
    let mut linked = Vec::new();
    let mut broken = Vec::new();
    for page in all_pages() {
        for link in links(&fs::read_to_string(&page).unwrap()) {
            let (file, anchor) = link.split_once('#').unwrap_or((&link, ""));
            let target = if file.is_empty() { page.clone() } else { page.parent().unwrap().join(file) };
            if !target.exists() || !has_anchor(&target, anchor) {
                broken.push(format!("{}: {link}", page.display()));
            } else if !file.is_empty() {
                linked.push(target.canonicalize().unwrap());
            }
        }
    }
    assert!(broken.is_empty(), "these links are broken:\n{}", broken.join("\n"));
    for file in repository_files(&["docs"], &["md", "png"]) {
        assert!(linked.contains(&file.canonicalize().unwrap()), "no page links to {}", file.display());
    }
}

#[test]
fn every_file_that_the_manual_names_exists() {
    let folders = ["docs/", "engine/", "src/", "tests/", "fixtures/", "deploy/"];
    for page in manual() {
        for event in events(&fs::read_to_string(&page).unwrap()) {
            let Event::Code(name) = event else { continue };
            let is_path = folders.iter().any(|folder| name.starts_with(folder)) && !name.contains([' ', '*']);
            assert!(!is_path || root().join(&*name).exists(), "{} names {name}", page.display());
        }
    }
}

/// The source of the program as one line. Strings that continue on the next line are joined.
fn source_text() -> String {
    let files = repository_files(&["src", "engine/src", "client/src"], &["rs"]);
    let files = files.iter().filter(|file| !file.ends_with("tests.rs"));
    let text: String = files.map(|file| read_code(file)).collect();
    text.split_whitespace().filter(|word| *word != "\\").collect::<Vec<_>>().join(" ")
}

#[test]
#[ignore = "runs in CI"]
fn every_message_of_the_troubleshooting_page_is_in_the_program() {
    let source = source_text();
    let page = read("docs/troubleshooting.md");
    let mut messages = 0;
    for table in page.split("| message | what to do |\n| --- | --- |\n").skip(1) {
        for row in table.lines().take_while(|line| !line.is_empty()) {
            for part in row.split('`').nth(1).unwrap().split('…').map(str::trim) {
                assert!(source.contains(part), "no message has the words {part:?}");
            }
            messages += 1;
        }
    }
    assert!(messages > 20, "{messages}");
}

#[test]
fn the_alert_rules_agree_with_the_manual_and_the_program() {
    let rules: serde_json::Value = serde_saphyr::from_str(&read("deploy/prometheus/raftscope.rules.yml")).unwrap();
    let page = read("docs/alerts.md");
    let help = raftscope(["help", "doctor"]).expect_code(0).stdout;
    let rules = rules["groups"][0]["rules"].as_array().unwrap();
    let alerts: Vec<_> = rules.iter().filter(|rule| rule["alert"].is_string()).collect();
    let table = page.split_once("| alert | fires when | severity |\n| --- | --- | --- |\n").unwrap().1;
    let rows: Vec<_> = table.lines().take_while(|line| !line.is_empty()).collect();
    assert_eq!(rows.len(), alerts.len());
    for (row, alert) in rows.iter().zip(alerts) {
        let name = alert["alert"].as_str().unwrap();
        let severity = alert["labels"]["severity"].as_str().unwrap();
        assert!(row.starts_with(&format!("| `{name}` |")) && row.ends_with(&format!("| {severity} |")), "{row}");
        let description = alert["annotations"]["description"].as_str().unwrap();
        for option in description.split_whitespace().filter(|word| word.starts_with("--")) {
            assert!(help.contains(option.trim_end_matches(['.', ','])), "{name} recommends {option}");
        }
    }
}

#[test]
fn the_index_of_fixtures_describes_every_recording() {
    let index = read("fixtures/README.md");
    for group in ["", "history", "incidents", "ledgers", "replay", "reports", "servers"] {
        for folder in fs::read_dir(root().join("fixtures").join(group)).unwrap().map(|entry| entry.unwrap().path()) {
            let name = folder.file_name().unwrap().to_str().unwrap();
            let is_described = index.contains(&format!("`{name}`")) || index.contains(&format!("`{name}/`"));
            assert!(is_described || !folder.is_dir(), "fixtures/README.md lacks {}", folder.display());
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn the_manual_has_the_right_number_of_recorded_logs() {
    let cases = crate::support::cases::folders().len();
    let random = crate::support::cases::random();
    let histories = crate::support::cases::below(random.path()).len();
    let page = fs::read_to_string(root().join("docs/internals/architecture.md")).unwrap();
    let page = page.split_whitespace().collect::<Vec<_>>().join(" ");
    for words in [format!("{cases} recorded cases"), format!("{histories} random histories")] {
        assert!(page.contains(&words), "the manual does not say {words:?}");
    }
}
