//! On a terminal of any width, a table keeps its words whole, fits, and names the columns that it leaves out.

use std::collections::BTreeSet;

use raftscope::render::text::brief;
use regex_lite::Regex;
use unicode_width::UnicodeWidthStr;

use crate::support::cases::fixtures;
use crate::support::run::{on_terminal, raftscope_in, split};

const COMMANDS: &[&str] = &[
    "blame horizontal_hey horizontal_hey",
    "compare oracles/real-2.0.5/s1 oracles/real-2.0.5/s2.tar.gz",
    "diff 1608 1614 horizontal_hey",
    "diff --rules 1.0.3 --rules 2.0.5 --tables JobSummaries horizontal_hey",
    "find '.JobSummaries[] | .Children.Running < 0' horizontal_hey",
    "history night-1/server.tar.gz",
    "info --types oracles/real-2.0.5/s3.tar.gz",
    "logs oracles/real-2.0.5/s1",
    "logs --limit 1500 horizontal_hey",
    "logs --filter parent=horizontal_hey --until 1620 horizontal_hey",
    "restarts --single oracles/real-2.0.5/s1",
    "restarts --id web@80 oracles/real-2.0.5/s1",
    "rules 1.0.3 2.0.5",
    "state --format table reports/status-behind-a-negative-count/raft.tar.xz",
    "timeline oracles/real-2.0.5/s1",
];

/// These lines appear only on a terminal.
const TERMINAL_LINES: &str = r"(?m)^(?:A count of [^.]*\.| *A wider terminal also shows:[^.]*\.|[-\d]{10} UTC$)";

/// JSON can break after a comma, and a moved cell has a colon after its heading.
fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split([' ', '\n', ',']).map(|word| word.trim_end_matches(':')).filter(|word| !word.is_empty())
}

fn is_whole(word: &str, piped_words: &BTreeSet<&str>) -> bool {
    match word.split_once('…') {
        _ if piped_words.contains(word) => true,
        // A long name can lose a part, but the type of an entry, which begins with a capital, cannot.
        Some((start, end)) => piped_words
            .iter()
            .any(|name| name.starts_with(start) && name.ends_with(end) && !name.starts_with(char::is_uppercase)),
        // Beside its parent's counts, a child has only its own part of its name.
        None => piped_words.iter().any(|name| name.ends_with(&format!("/{word}"))),
    }
}

/// Returns the headings in a piped answer that have some text below them.
fn headings(piped: &str) -> Vec<&str> {
    let heading_line = Regex::new(r"^ *[A-Z][A-Za-z ]*  [A-Z][A-Za-z ]*$").unwrap();
    let heading = Regex::new(r"\S+(?: \S+)*").unwrap();
    let lines: Vec<&str> = piped.lines().collect();
    let mut headings = Vec::new();
    for (number, line) in lines.iter().enumerate().filter(|(_, line)| heading_line.is_match(line)) {
        let rows = lines[number + 1..].iter().take_while(|row| !row.is_empty());
        for found in heading.find_iter(line) {
            if rows.clone().any(|row| row.chars().skip(found.start()).take(found.len()).any(|c| c != ' ')) {
                headings.push(found.as_str());
            }
        }
    }
    headings
}

#[test]
#[ignore = "runs in CI; needs script from util-linux"]
fn every_table_keeps_its_words_whole_and_fits() {
    let terminal_lines = Regex::new(TERMINAL_LINES).unwrap();
    let mut faults = BTreeSet::new();
    for command in COMMANDS {
        let arguments = split(command);
        let piped = raftscope_in(&fixtures(), &arguments);
        let headings = headings(&piped.stdout);
        assert!(headings.len() > 1, "{piped}");
        // A column without a heading is called Remarks.
        let all_forms = ["Remarks", &piped.stdout, &brief(&piped.stdout), &piped.stderr].join("\n");
        let piped_words: BTreeSet<&str> = words(&all_forms).collect();
        for width in [60, 80, 140] {
            let shown = on_terminal(width, 24, &[("NO_COLOR", "1")], &arguments).stdout;
            let mut report = |fault: String| faults.insert(format!("{command} at {width}: {fault}"));
            for word in words(&terminal_lines.replace_all(&shown, "")).filter(|word| !is_whole(word, &piped_words)) {
                report(format!("`{word}` is broken"));
            }
            // A word that is wider than the terminal cannot fit, and has a line of its own or one with its label.
            for line in shown.lines().filter(|line| line.width() > width as usize && words(line).count() > 2) {
                report(format!("too wide: {line}"));
            }
            let unwrapped = shown.split_whitespace().collect::<Vec<_>>().join(" ");
            for heading in headings.iter().filter(|heading| !unwrapped.contains(**heading)) {
                report(format!("the column {heading} is left out silently"));
            }
        }
    }
    assert!(faults.is_empty(), "{faults:#?}");
}
