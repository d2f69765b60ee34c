//! Tests the content of the HTML page that `report` writes, without a browser.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use raftscope::audit::Audited;
use raftscope::audit::finding::{Finding, FindingKind, Until};
use raftscope::audit::report::{AuditReport, EvidenceSummary, FailOn, ReplayBase};
use raftscope::evidence::window::TermSpan;
use raftscope::replay::clock::EntryRef;
use raftscope::report::fit::fitted;
use raftscope::report::html;
use raftscope::report::track::CountChange;
use raftscope::report::{Chart, LogView, ReportPage};
use raftscope::types::{Index, JobKey, Term};
use regex_lite::Regex;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::support::cases;
use crate::support::commands::{fixture, planted_secrets, run, run_to};
use crate::support::memo::Memo;
use crate::support::transcript::{refusals, snapshot};

mod post_mortem;

/// The page of a log, made with these further arguments. Each page is made once, so the log must not change.
pub fn page(code: i32, path: &str, more: &[&str]) -> String {
    static PAGES: Memo<String> = Memo::new();
    let arguments = [&["report", "-o", "-", path], more].concat();
    PAGES.get(&format!("{code} {arguments:?}"), || run_to(code, &arguments).stdout)
}

/// The text of a page: no tags, no scripts, entities resolved.
pub fn text(page: &str) -> String {
    let mut rest = page.to_owned();
    for element in ["script", "style"] {
        while let Some(from) = rest.find(&format!("<{element}")) {
            let to = rest[from..].find(&format!("</{element}>")).unwrap() + from;
            rest.replace_range(from..to, "");
        }
    }
    // What is linked or printed as code is a part of its sentence.
    static WORD: LazyLock<Regex> = LazyLock::new(|| Regex::new(r#"<span class="word">([^<]*)</span>"#).unwrap());
    rest = WORD.replace_all(&rest, "$1").into_owned();
    for tag in ["</a>", "<code>", "<code class=\"quoted\">", "</code>"] {
        rest = rest.replace(tag, "");
    }
    let mut parts = rest.split("<a ");
    let mut rest = parts.next().unwrap().to_owned();
    rest.extend(parts.map(|link| link.split_once('>').unwrap().1));
    let text: String =
        rest.split('<').skip(1).filter_map(|part| part.split_once('>')).map(|(_, after)| format!("{after} ")).collect();
    let text = text.replace("&lt;", "<").replace("&gt;", ">").replace("&quot;", "\"").replace("&amp;", "&");
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the text of a page's headline.
#[track_caller]
pub fn headline(page: &str) -> String {
    let start = page.find("<h1").unwrap();
    let end = page.find("</h1>").unwrap();
    text(&page[start..end + "</h1>".len()])
}

/// Returns the distinct paragraphs, rows, headings and tooltips of a page that contain `word`, one on each line. Fails if
/// there is none.
#[track_caller]
pub fn passages_with(page: &str, word: &str) -> String {
    static INVISIBLE: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"(?s)<script.*?</script>|<style.*?</style>").unwrap());
    static BLOCK: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(
            r#"</?(p|li|tr|h[1-6]|title|text|div|summary|dt|caption|section|svg)( [^>]*)?>|<span class="fact[^>]*>"#,
        )
        .unwrap()
    });

    let mut found: Vec<String> = Vec::new();
    for block in BLOCK.split(&INVISIBLE.replace_all(page, "")) {
        let passage = text(&format!("<p>{block}")) + "\n";
        if passage.contains(word) && passage != "\n" && !found.contains(&passage) {
            found.push(passage);
        }
    }
    assert!(!found.is_empty(), "{word:?} is not in\n{}", text(page));
    found.concat()
}

/// A log in which a child of `parent` is registered with a status under a new leader.
pub fn log_of(parent: &str) -> (TempDir, String) {
    let register = |index: u64, term: u64, id: &str, parent: &str, status: &str| {
        let periodic = if parent.is_empty() {
            json!({"Enabled": true, "Spec": "@hourly", "SpecType": "cron"})
        } else {
            Value::Null
        };
        let job = json!({"ID": id, "Name": id, "Namespace": "default", "Type": "batch", "Status": status, "ParentID": parent,
                         "Periodic": periodic, "TaskGroups": [{"Name": "g", "Count": 1, "Tasks": [{"Name": "t"}]}]});
        json!({"LogType": "LogCommand", "CommandType": "JobRegisterRequestType", "Index": index, "Term": term,
               "Body": {"Job": job, "Namespace": "default"}})
    };
    let entries = [
        register(1, 1, parent, "", ""),
        json!({"LogType": "LogNoop", "Index": 2, "Term": 2}),
        register(3, 2, &format!("{parent}/periodic-1"), parent, "running"),
    ];
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("logs.ndjson");
    fs::write(&file, entries.iter().map(|entry| format!("{entry}\n")).collect::<String>()).unwrap();
    (dir, file.to_str().unwrap().to_owned())
}

/// Writes the log of [`log_of`], in which a token with the name `sender` has registered the jobs.
pub fn log_sent_by(parent: &str, sender: &str) -> (TempDir, String) {
    let (dir, path) = log_of(parent);
    let secret = "22222222-2222-4222-8222-222222222222";
    let token = json!({"AccessorID": "11111111-1111-4111-8111-111111111111", "SecretID": secret, "Name": sender, "Type": "client"});
    let creation = json!({"LogType": "LogCommand", "CommandType": "ACLTokenUpsertRequestType", "Index": 1, "Term": 1,
                          "Body": {"Tokens": [token]}});
    let mut log = format!("{creation}\n");
    for (line, index) in fs::read_to_string(&path).unwrap().lines().zip(2_u64..) {
        let mut entry: Value = serde_json::from_str(line).unwrap();
        entry["Index"] = index.into();
        if let Some(body) = entry.get_mut("Body") {
            body["AuthToken"] = secret.into();
        }
        log += &format!("{entry}\n");
    }
    fs::write(&path, log).unwrap();
    (dir, path)
}

#[test]
fn the_name_of_a_token_is_never_a_command() {
    let (_dir, path) = log_sent_by("etl", "`nomad job stop -purge web`");
    let page = page(0, &path, &["--rules", "1.0.4"]);
    assert!(page.contains("&quot;`nomad job stop -purge web`&quot;"), "{page}");
    assert!(!page.contains("<code>nomad job stop"), "{page}");
}

#[test]
#[ignore = "slow"]
fn the_page_says_what_the_audit_says_and_links_to_the_entries() {
    let page = page(0, &fixture("horizontal_hey"), &[]);
    let text = text(&page);
    let audit = run_to(1, &["audit", &fixture("horizontal_hey")]).stdout;
    let facts = audit.lines().filter_map(|line| line.trim().split_once(": "));
    let facts: Vec<_> = facts.filter(|(label, _)| ["Cause", "Bug", "Repair", "Note"].contains(label)).collect();
    assert!(facts.len() >= 3, "{audit}");
    for (label, value) in facts {
        assert_eq!(
            text.matches(&format!("{label}: {}", value.replace('`', ""))).count(),
            1,
            "{label}: {value}\n{text}"
        );
    }
    let rows = audit.lines().filter(|line| line.contains("child registered"));
    let rows: Vec<_> = rows.map(|row| row.replace(['>', '*'], "").replace('-', "−")).collect();
    assert!(rows.len() >= 3, "{audit}");
    for row in rows {
        assert!(text.contains(&row.split_whitespace().collect::<Vec<_>>().join(" ")), "{row}\nis not on the page");
    }
    snapshot!(
        ["boltdb", "Should be", "−18", "1.0.5", "3045 ", "1561", "1609:", "entry 1609", "periodic-1610940918 was"]
            .map(|word| passages_with(&page, word))
            .join("\n")
    );
    for link in page.split("href=\"#").skip(1).filter_map(|rest| rest.split('"').next()) {
        assert_eq!(page.matches(&format!("id=\"{link}\"")).count(), 1, "{link}");
    }
    assert_eq!(run_to(0, &["report", "-o", "-", &fixture("horizontal_hey")]).stdout, page, "the same each time");
}

#[test]
#[ignore = "runs in CI"]
fn nothing_on_the_page_points_outside_of_it() {
    // The name of SVG's elements looks like an address, and is never asked for.
    let page = page(0, &fixture("oracles/real-2.0.5/s1"), &[]).replace("\"http://www.w3.org/2000/svg\"", "");
    for forbidden in
        ["http:", "https:", "url(h", "@import", "<iframe", "<object", "<base", " style=", " onclick=", " src="]
    {
        assert!(!page.contains(forbidden), "{forbidden}");
    }
    assert!(page.contains("default-src 'none'"));
}

#[test]
fn a_hostile_name_is_text_and_nothing_else() {
    let name = "</script><script>alert(1)</script><img src=x onerror=alert(2)>\"'&\u{202e}evil\u{1b}[31m";
    let (_dir, path) = log_of(name);
    let page = page(0, &path, &["--rules", "1.0.4"]);
    assert_eq!(page.matches("<script").count(), 4, "what is known of the log, two tracks, the script");
    assert!(!page.contains("<img") && !page.contains("alert(1)</script><img"), "{page}");
    assert!(!page.contains('\u{202e}') && !page.contains('\u{1b}'));
    assert!(
        text(&page)
            .contains("</script><script>alert(1)</script><img src=x onerror=alert(2)>\"'&\\u{202e}evil\\u{1b}[31m")
    );
}

#[test]
#[ignore = "runs in CI"]
fn no_secret_of_the_secrets_case_is_on_the_page() {
    let secrets = planted_secrets();
    // Every entry is explained somewhere below.
    let last = run(&["info", "--jq", ".last_index", &fixture("oracles/secrets")]).stdout.trim().parse::<u64>().unwrap();
    let mut shown = page(3, &fixture("oracles/secrets"), &[]);
    for index in 1..=last {
        shown += &run(&["why", &index.to_string(), "--allow-incomplete", &fixture("oracles/secrets")]).stdout;
    }
    for secret in secrets {
        assert!(!shown.contains(&secret), "{secret}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn no_secret_of_the_secrets_case_is_in_any_text() {
    let secrets = planted_secrets();
    let path = fixture("oracles/secrets");
    let mut lines: Vec<Vec<&str>> = vec![vec!["info", "--types"], vec!["info", "--json"], vec!["report", "-o", "-"]];
    for format in ["table", "json", "ndjson", "csv"] {
        for command in ["logs", "state", "audit", "timeline", "restarts"] {
            lines.push(vec![command, "--format", format]);
        }
        lines.push(vec!["diff", "1", "0", "--format", format]);
        lines.push(vec!["find", ".Jobs[] | .ID != \"\"", "--format", format]);
    }
    lines.push(vec!["audit", "--format", "sarif"]);
    lines.push(vec!["audit", "--format", "junit"]);
    lines.push(vec!["logs", "--resolve"]);
    // What an expression fails on is told in the message.
    lines.push(vec!["logs", "--jq", ".[] | .Body | tojson | error"]);
    lines.push(vec!["state", "--jq", "tojson | error"]);
    lines.push(vec!["state", "--tables", "ACLTokens,Variables,RootKeys,JobSubmissions,CSIVolumes"]);
    for line in lines {
        let mut words = line.clone();
        words.extend(["--allow-incomplete"].iter().filter(|_| !matches!(line[0], "info" | "logs")));
        words.push(&path);
        let ran = run(&words);
        assert!(!ran.stdout.is_empty() || !ran.stderr.is_empty(), "{line:?}");
        for secret in &secrets {
            assert!(!ran.stdout.contains(secret) && !ran.stderr.contains(secret), "{line:?}: {secret}");
        }
    }
    let shown = page(3, &path, &["--unsafe-show-secrets"]);
    assert!(text(&shown).contains("With secrets."), "a page that shows them says so");
}

#[test]
fn a_page_without_a_fault_shows_the_cluster_and_what_fills_the_log() {
    let html = page(0, &fixture("oracles/healthy"), &[]);
    let first =
        |name: &str| run(&["info", "--types", "--jq", name, &fixture("oracles/healthy")]).stdout.trim().to_owned();
    let largest = first("[.types[] | select(.number)] | max_by(.bytes) | \"\\(.type) \\(.entries)\"");
    let (name, entries) = largest.trim_matches('"').split_once("RequestType ").unwrap();
    assert!(text(&html).contains(&format!(" kB {name} {entries} ")), "{largest} is not the first row");
    snapshot!(passages_with(&html, ""));
}

#[test]
#[ignore = "slow"]
fn a_filter_draws_the_parents_that_it_names() {
    let page = page(0, &fixture("horizontal_hey"), &["--filter", "parent=invoice_mailer"]);
    snapshot!(
        ["counted right", "of prod/invoice_mailer", "Pending 0", "Filtered"]
            .map(|word| passages_with(&page, word).lines().next().unwrap().to_owned())
            .join("\n")
    );
}

#[test]
fn a_fault_is_told_once_and_no_section_is_empty() {
    let (_dir, path) = log_of("etl");
    let page = page(0, &path, &["--rules", "1.0.4"]);
    let text = text(page.split_once("<body>").unwrap().1);
    assert_eq!(text.matches("nomad system reconcile summaries").count(), 1, "{text}");
    assert!(!text.contains('`'), "{text}");
    assert!(page.find("<nav>").unwrap() < page.find("<h1").unwrap());
    for section in ["incidents", "impact"] {
        assert!(
            !page.contains(&format!("\"#{section}\"")) && !page.contains(&format!("id=\"{section}\"")),
            "{section}"
        );
    }
}

#[test]
fn an_unknown_job_is_refused() {
    snapshot!(refusals(&["report -q --job nosuch -o - oracles/healthy"]));
}

#[test]
fn only_an_earlier_page_is_written_over() {
    let dir = tempfile::tempdir().unwrap();
    let file = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
    let out = file("report.html");
    let evidence = file("raft.db");
    fs::copy(fixture("oracles/healthy/raft.db"), &evidence).unwrap();
    run_to(0, &["report", "-o", &out, &evidence]);
    let first = fs::read(&out).unwrap();
    assert!(first.starts_with(html::MARK.as_bytes()));
    run_to(0, &["report", "-o", &out, &evidence]);
    assert_eq!(fs::read(&out).unwrap(), first);
    let before = fs::read(&evidence).unwrap();
    snapshot!(run(&["report", "-o", &evidence, &evidence]).expect_refusal());
    assert_eq!(fs::read(&evidence).unwrap(), before);
    snapshot!(run(&["report", "-o", dir.path().to_str().unwrap(), &evidence]).expect_refusal());
    let names: BTreeSet<PathBuf> = fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().path()).collect();
    assert_eq!(names.len(), 2, "no half page is left: {names:?}");
}

#[test]
#[ignore = "slow"]
fn a_page_of_nothing_wrong_says_so_and_one_of_half_a_log_does_not() {
    let unknown = page(3, &fixture("oracles/unknown_types"), &[]);
    let altered = page(0, &fixture("horizontal_hey"), &["--skip", "1609"]);
    let parts = [
        headline(&page(0, &fixture("oracles/healthy"), &[])),
        headline(&unknown),
        // These passages must not say that every count is right.
        passages_with(&unknown, "count"),
        passages_with(&unknown, "missing"),
        passages_with(&altered, "skip 1609"),
    ];
    snapshot!(parts.join("\n"));
}

fn summary(entries: u64) -> EvidenceSummary {
    EvidenceSummary {
        path: "raft.db".into(),
        store: "boltdb".into(),
        first_index: Some(Index(1)),
        last_index: Some(Index(entries)),
        entries,
        base: ReplayBase { kind: "empty", index: Index(0), term: Term(0) },
        gaps: Vec::new(),
        undecodable: 0,
        rejected: 0,
        rules: "2.0.5".into(),
        rules_from: "default".into(),
        rules_also_possible: Vec::new(),
        altered: Vec::new(),
        cluster: None,
        stopped_at: None,
    }
}

/// Running of the first parent below zero, for one entry.
fn negative(index: u64) -> Finding {
    let at = EntryRef { index: Index(index), term: Term(1), entry: "JobRegisterRequestType".into(), time: None };
    Finding {
        counter: Some("Running"),
        value: Some(-1),
        until: Some(Until::Index(Index(index + 1))),
        ..Finding::new(FindingKind::Negative, at).about_parent(&JobKey::new("default", "parent-0"))
    }
}

#[test]
#[ignore = "slow"]
fn a_hundred_thousand_changes_make_less_than_two_megabytes() {
    const CHANGES: u64 = 100_000;
    let change = |i: u64| CountChange {
        index: Index(10 * i + 1),
        entry: ["JobRegister", "ApplyPlanResults", "AllocClientUpdate"][i as usize % 3].into(),
        child: Some(format!("a_parent_with_a_long_name/periodic-{}", 1_610_000_000 + i / 3).into()),
        counts: Some([i64::from(i.is_multiple_of(3)), -((i / 7) as i64), (i / 3) as i64]),
    };
    let changes: Vec<CountChange> = (0..CHANGES).map(change).collect();
    let last = Index(10 * CHANGES);
    let chart = |n| Chart {
        parent: Some(JobKey::new("default", format!("parent-{n}"))),
        // Only the first chart has all the changes; more charts of that size would only slow the test down.
        changes: changes.iter().take(if n == 0 { changes.len() } else { 2_000 }).cloned().collect(),
        findings: if n == 0 { (0..20_000).map(|i| negative(10 * i + 1)).collect() } else { Vec::new() },
    };
    let span = |t: u64| TermSpan { term: Term(t + 1), first_index: Index(50 * t + 1), last_index: Index(50 * (t + 1)) };
    let log = LogView {
        range: (Index(1), last),
        cluster: Chart { parent: None, ..chart(0) },
        found: (0..50).map(chart).collect(),
        others: (50..200).map(chart).collect(),
        terms: (0..20_000).map(span).collect(),
        times: (0..CHANGES).map(|i| (Index(10 * i + 1), jiff::Timestamp::from_second(i as i64 * 7).unwrap())).collect(),
        events: (0..5000).map(|i| (Index(200 * i + 1), "reconcile")).collect(),
        ..LogView::default()
    };
    let report = AuditReport::new(summary(last.0), Audited::default(), FailOn::default(), true);
    let mut full = ReportPage::new(report, log);
    let page = fitted(&full, 1);
    assert_eq!((page.log.found.len(), page.log.others.len()), (40, 100));
    snapshot!(page.left_out.join("\n"));
    let sizes: Vec<usize> = [1, 2, 4, 8].map(|parts| html::page(&fitted(&full, parts)).len()).into();
    assert!(sizes.is_sorted_by(|a, b| a > b) && sizes[0] < 4_000_000 && sizes[1] < 2_000_000, "{sizes:?}");
    // The usual case: one parent of that length.
    full.log.found.truncate(1);
    full.log.others.clear();
    let page = html::page(&fitted(&full, 1));
    assert!(page.len() < 2_000_000, "{} bytes", page.len());
}

/// A real run of that length; the page has to say what it left out.
#[test]
#[ignore = "slow"]
fn a_long_log_makes_no_large_page_and_what_is_thinned_is_told() {
    use crate::support::synth::bolt::Layout;
    use crate::support::synth::history::{Fault, History, Mechanism, Plot};
    let long = crate::support::full();
    let entries = if long { 60_000 } else { 12_000 };
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("raft.db");
    let fault = Fault { mechanism: Mechanism::RegisterWithStatus, from: entries / 2 };
    let mut history =
        History::new(Plot { seed: 3, parents: 1, services: 0, varied: false, atomic: true, fault: Some(fault) });
    crate::support::synth::write_bolt(&file, Layout::default(), &mut history, entries).unwrap();
    let page = page(0, file.to_str().unwrap(), &["--rules", "1.0.4"]);
    assert!(page.len() < 2_000_000, "{} bytes", page.len());
    let text = text(&page);
    let says = |words: &str| text.contains(words);
    assert!(says("are simplified") && says("prints every change."), "{}", &text[..1000]);
    let at = history.planted().unwrap().index;
    let row = passages_with(&page, "child registered as \"running\"");
    assert!(row.starts_with(&format!("{at} ")), "the page does not blame entry {at}: {row}");
    assert!(page.contains(&format!("id=\"entry-{at}\"")), "the page does not explain entry {at}");
}

#[test]
#[ignore = "slow"]
fn the_page_is_written_for_every_case() {
    for path in cases::folders() {
        if Path::new(&path).join("raft.db").is_file() {
            let ran = run(&["report", "-o", "-", path.to_str().unwrap()]);
            assert!(
                [0, 3].contains(&ran.code) && ran.stdout.ends_with("</html>"),
                "{}: {}",
                path.display(),
                ran.stderr
            );
        }
    }
}

#[test]
#[ignore = "slow"]
fn report_draws_the_parents_that_job_and_all_ask_for() {
    let log = fixture("oracles/real-2.0.5/s1");
    let charts = |more: &[&str]| {
        let page = run_to(0, &[&["report", "--filter", "parent=etl", "-o", "-", &log], more].concat()).stdout;
        page.matches("id=\"job-").count()
    };
    let filtered = charts(&[]);
    assert_eq!(charts(&["--job", "nightly_rollup"]), filtered + 1);
    assert!(charts(&["--all"]) > filtered + 1);
}
