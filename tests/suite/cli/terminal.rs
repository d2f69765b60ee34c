//! On a terminal: tables that fit, colours that say nothing alone, a pager for what is long, and names that do nothing.

use std::process::Command;

use raftscope::render::table::{Heading, StreamedRow, Table};
use raftscope::render::{Cell, Format, Style, Tone};
use unicode_width::UnicodeWidthStr;

use crate::report::page::log_of;
use crate::support::commands::{fixture, run};
use crate::support::run::on_terminal;

/// What a terminal of that size shows of a command line.
pub(crate) fn shown(columns: u32, rows: u32, settings: &[(&str, &str)], arguments: &[&str]) -> String {
    on_terminal(columns, rows, settings, arguments).stdout
}

/// The text without escape codes.
fn plain(text: &str) -> String {
    let mut out = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("\x1b[") {
        out += before;
        rest = after.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';');
        rest = rest.get(1..).unwrap_or_default();
    }
    out + rest
}

/// Commands that print tables, each with more than a few rows.
fn tables() -> Vec<Vec<String>> {
    let hey = fixture("horizontal_hey");
    let real = fixture("oracles/real-2.0.5/s1");
    let line = |words: &[&str], path: &str| words.iter().chain(&[path]).map(|word| (*word).to_owned()).collect();
    vec![
        line(&["audit", "--all"], &hey),
        line(&["audit", "--all", "--fail-on", "ever"], &real),
        line(&["timeline", "--filter", "index=1500..1700"], &hey),
        line(&["timeline"], &real),
        line(&["logs", "--limit", "1500"], &hey),
        line(&["logs"], &real),
        line(&["restarts"], &real),
        line(&["restarts", "--single"], &real),
        line(&["info", "--types"], &hey),
        line(&["why", "1609"], &hey),
        line(&["diff", "1608", "1614"], &hey),
        line(&["state", "--format", "table", "--tables", "Jobs,JobSummaries,Allocs"], &real),
        line(&["rules", "1.0.3"], "2.0.5"),
    ]
}

#[test]
#[ignore = "needs script from util-linux"]
fn tables_fit_at_80_and_at_200_columns() {
    let mut wide = Vec::new();
    for columns in [80, 200] {
        for words in tables() {
            // Notes are sentences, which the terminal breaks.
            let words: Vec<&str> = words.iter().map(String::as_str).chain(["--quiet"]).collect();
            let text = shown(columns, 50, &[], &words);
            assert!(text.lines().count() > 2, "{words:?}: {text}");
            for line in plain(&text).lines() {
                // A path that is longer than the terminal is not broken, so that it can be copied.
                if line.width() > columns as usize && line.trim().contains(' ') {
                    wide.push(format!("{words:?} at {columns}: {} columns: {line}", line.width()));
                }
            }
        }
    }
    assert!(wide.is_empty(), "{}", wide.join("\n"));
}

#[test]
#[ignore = "needs script from util-linux"]
fn colour_says_nothing_alone_and_can_be_had_or_not() {
    let path = fixture("horizontal_hey");
    for words in [&["audit", &path][..], &["timeline", "--filter", "index=1600..1620", &path], &["why", "1609", &path]]
    {
        let coloured = shown(100, 60, &[], words);
        assert!(coloured.contains("\x1b["), "{words:?}");
        let without = shown(100, 60, &[("NO_COLOR", "1")], words);
        assert!(!without.contains('\x1b'), "{words:?}");
        assert_eq!(plain(&coloured), without, "{words:?}: the same words with and without");
        assert!(!shown(100, 60, &[("TERM", "dumb")], words).contains('\x1b'));
        assert!(!shown(100, 60, &[], &[&["--color", "never"][..], words].concat()).contains("\x1b[1;31"));
    }
    let piped = |settings: &[(&str, &str)], more: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
        command.args(["audit", &path]).args(more).env_remove("NO_COLOR").env_remove("CLICOLOR_FORCE");
        let output = command.envs(settings.iter().copied()).output().unwrap();
        String::from_utf8(output.stdout).unwrap().contains('\x1b')
    };
    assert!(!piped(&[], &[]));
    assert!(piped(&[("CLICOLOR_FORCE", "1")], &[]));
    assert!(!piped(&[("CLICOLOR_FORCE", "0")], &[]));
    assert!(!piped(&[("CLICOLOR_FORCE", "1"), ("NO_COLOR", "1")], &[]));
    assert!(!piped(&[("CLICOLOR_FORCE", "1")], &["--color", "never"]));
    assert!(piped(&[("NO_COLOR", "1")], &["--color", "always"]));
}

#[test]
#[ignore = "needs script from util-linux"]
fn only_what_is_longer_than_the_terminal_goes_through_the_pager() {
    let path = fixture("horizontal_hey");
    let long = ["timeline", "--quiet", "--filter", "job=horizontal_hey", &path];
    let pager = [("PAGER", "sed 's/^/paged: /'")];
    let text = shown(120, 24, &pager, &long);
    assert!(text.lines().count() > 80 && text.lines().all(|line| line.starts_with("paged: ")), "{text}");
    let straight = |rows: u32, settings: &[(&str, &str)], words: &[&str]| {
        let text = shown(120, rows, settings, words);
        assert!(!text.is_empty() && !text.contains("paged: "), "{words:?}: {text}");
    };
    straight(100, &pager, &long);
    straight(24, &pager, &[&long[..], &["--no-pager"]].concat());
    straight(24, &[("PAGER", "sed 's/^/paged: /'"), ("RAFTSCOPE_PAGER", "")], &long);
    straight(24, &[("PAGER", "cat")], &long);
    straight(24, &pager, &["why", "1561", &path]);
    // A pager that is left early ends the program quietly, and what was to be said comes behind it.
    let text = shown(120, 24, &[("PAGER", "head -n 3; echo left")], &["logs", &path]);
    assert!(text.lines().count() <= 5 && text.trim_end().ends_with("left"), "{text}");
    let altered = ["timeline", "--filter", "job=horizontal_hey", "--skip", "1609", "--allow-incomplete", &path];
    let text = shown(120, 24, &pager, &altered);
    assert!(
        plain(&text).lines().skip_while(|line| line.starts_with("paged: ")).any(|line| line.starts_with("warning: ")),
        "{text}"
    );
    // Where there is no terminal there is no pager.
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
    let output = command.args(long).env("PAGER", "sed 's/^/paged: /'").output().unwrap();
    assert!(!String::from_utf8(output.stdout).unwrap().contains("paged: "));
}

#[test]
fn a_hostile_name_is_made_visible_by_every_command() {
    let name = "report\u{1b}[2J\u{202e}gnp\u{200b}\u{7}\r\n";
    let (_dir, path) = log_of(name);
    let commands: [&[&str]; 9] = [
        &["audit", "--rules", "1.0.4", &path],
        &["logs", &path],
        &["timeline", &path],
        &["state", "--format", "table", &path],
        &["why", "3", &path],
        &["diff", "1", "3", &path],
        &["info", "--types", &path],
        &["find", ".Jobs[] | .ParentID != \"\"", &path],
        &["timeline", "--filter", "job=report\u{1b}[2J\u{202e}gnp\u{200b}\u{7}x", &path],
    ];
    for words in commands {
        let ran = run(words);
        for text in [&ran.stdout, &ran.stderr] {
            let bad = text
                .chars()
                .find(|c| matches!(c, '\0'..='\x09' | '\x0b'..='\x1f' | '\u{200b}' | '\u{202e}' | '\u{7f}'));
            assert_eq!(bad, None, "{words:?}: {text:?}");
        }
        if words[0] != "info" {
            assert!((ran.stdout + &ran.stderr).contains("report\\u{1b}[2J\\u{202e}gnp\\u{200b}\\u{7}"), "{words:?}");
        }
    }
}

#[test]
#[ignore = "needs script from util-linux"]
fn json_on_a_terminal_has_no_control_character_either() {
    let (_dir, path) = log_of("report\u{9b}2J");
    for words in [&["state", "--json", &path][..], &["logs", "--format", "json", &path], &["logs", "--jq", ".", &path]]
    {
        let text = shown(100, 60, &[], words);
        assert!(text.contains("report\\u009b2J") && !text.contains('\u{9b}'), "{words:?}: {text}");
        assert!(run(words).stdout.contains("report\u{9b}2J"), "{words:?}: elsewhere the text is as it is");
    }
}

/// A coloured table of a number, a spare column and a name. Without `finish`, only what was streamed.
fn drawn(width: Option<usize>, rows: &[(u64, &str)], finish: bool) -> String {
    let style = Style { format: Format::Table, pretty: false, raw: false, color: true, width, jq: None };
    let headings =
        ["N", "Spare", "Job"].map(|text| Heading { text, is_number: text == "N", is_spare: text == "Spare" });
    let mut out = Vec::new();
    let mut table = Table::new(&style, headings.into(), Box::new(&mut out));
    for (number, name) in rows {
        table.row(vec![number.into(), "-".into(), Cell::toned(name, Tone::Bad)]).unwrap();
    }
    if finish {
        table.finish().unwrap();
    }
    drop(table);
    String::from_utf8(out).unwrap()
}

#[test]
fn a_narrow_table_drops_spare_columns_and_then_moves_a_cell_below_its_row() {
    let at = |width| drawn(width, &[(12, "prod/report/periodic-1")], true);
    for width in [None, Some(33), Some(usize::MAX)] {
        assert_eq!(plain(&at(width)), " N  Spare  Job\n12  -      prod/report/periodic-1\n");
    }
    assert_eq!(plain(&at(Some(32))), " N  Job\n12  prod/report/periodic-1\nA wider terminal also shows:\nSpare.\n");
    let moved = drawn(Some(30), &[(1_000_000_000, "prod/report/periodic-1"), (2, "web")], true);
    assert!(plain(&moved).contains("1000000000\n    Job:\n      prod/report/periodic-1\n         2  web\n"), "{moved}");
    assert!(moved.contains("\x1b[1;31mprod/report/periodic-1\x1b[0m\n"), "{moved}");
}

#[test]
fn a_streamed_row_wraps_only_on_a_terminal() {
    let at = |width| {
        let style = Style { format: Format::Table, pretty: false, raw: false, color: false, width, jq: None };
        StreamedRow::new(&style).number(7, 3).text("a\nb", 6).ending_with("allocation a418ed17 was asked to stop")
    };
    assert_eq!(at(None), "  7  a\\nb    allocation a418ed17 was asked to stop\n");
    assert_eq!(at(Some(40)), "  7  a\\nb    allocation a418ed17 was\n             asked to stop\n");
    assert_eq!(at(Some(30)), "  7  a\\nb\n    allocation a418ed17 was\n    asked to stop\n");
}

#[test]
#[cfg(unix)]
#[ignore = "needs script from util-linux"]
fn only_less_is_opened_at_the_marked_row() {
    let folder = tempfile::tempdir().unwrap();
    let paged = |name: &str| {
        let pager = folder.path().join(name);
        std::os::unix::fs::symlink("/bin/echo", &pager).unwrap();
        let settings = [("PAGER", pager.to_str().unwrap())];
        shown(80, 24, &settings, &["logs", "--quiet", "--filter", "parent=horizontal_hey", "horizontal_hey"])
    };
    let whole = shown(80, 24, &[], &["logs", "--quiet", "--filter", "parent=horizontal_hey", "horizontal_hey"]);
    let row = plain(&whole).lines().position(|line| line.ends_with('✗')).unwrap() + 1;
    assert_eq!(paged("less"), format!("+{row}g\n"));
    assert_eq!(paged("more"), "\n");
}

#[test]
fn one_long_cell_does_not_widen_a_piped_table() {
    let table = run(&["history", &fixture("night-1/server.tar.gz")]).stdout;
    let heading = table.lines().find(|line| line.ends_with(" By")).unwrap();
    assert!(heading.len() < 130 && table.lines().any(|line| line.len() > 150), "{table}");
}

#[test]
fn a_quoted_name_survives_being_made_visible() {
    let quoted = raftscope::shell::quote("a\u{202e}b");
    assert_eq!(raftscope::render::text::visible(&quoted), r"$'a\342\200\256b'");
}

#[test]
fn a_long_table_is_streamed_and_its_numbers_stay_whole() {
    let mut rows = vec![(1, "a"); 1001];
    rows.push((100, "b"));
    let start = format!("N  Spare  Job\n{}", "1  -      a\n".repeat(1001));
    assert_eq!(plain(&drawn(None, &rows, false)), format!("{start}100  -      b\n"));
    assert_eq!(plain(&drawn(Some(80), &rows, false)), format!("{start}  N  Spare  Job\n100  -      b\n"));
}

#[test]
#[ignore = "slow"]
fn odd_names_lose_nothing_at_any_width() {
    for name in ["名前/ジョブ e\u{301}❤\u{fe0f}❤\u{fe0f}", "a\x1f\x1b[2J\nb", &"x".repeat(70_000)] {
        for width in [0, 1, 5, 9, 20, 80] {
            let text = plain(&drawn(Some(width), &[(7, name)], true));
            for word in raftscope::render::text::visible(name).split(' ') {
                assert!(text.split_whitespace().any(|shown| shown == word), "{width}: {text}");
            }
        }
    }
}

#[test]
#[ignore = "needs script from util-linux"]
fn a_short_terminal_gets_the_whole_diagnosis() {
    let on_terminal_with = |rows| shown(80, rows, &[], &["doctor", "night-1/server.tar.gz"]);
    let short = on_terminal_with(10);
    assert!(short.lines().count() > 10 && short.contains('✗'), "{short}");
    assert_eq!(short, on_terminal_with(500));
}

#[test]
#[ignore = "needs script from util-linux"]
fn logs_keep_the_term_the_index_the_status_and_the_counts_at_80_columns() {
    let text = plain(&shown(80, 24, &[], &["logs", "--filter", "parent=horizontal_hey", &fixture("horizontal_hey")]));
    let row = text.lines().find(|line| line.contains(" 1609 ")).unwrap();
    let cells: Vec<&str> = row.split_whitespace().collect();
    assert_eq!(cells[..3], ["3", "1609", "JobRegister"]);
    assert!(cells[3].ends_with("610940918"), "{row}");
    assert_eq!(cells[4..], ["\"running\"", "1", "-1", "12", "✗"]);
    // The snapshot of `logs` at 80 columns has the sentence before the table.
    let table: Vec<&str> = text.lines().filter(|line| !line.starts_with("note: ")).skip(2).collect();
    assert_eq!(table.len(), 1 + 146 + 1, "the heading, a line for each entry and the dropped columns, but no day");
    assert!(table.iter().all(|line| line.width() <= 80 && !line.contains("horizontal_hey")), "{text}");
}

#[test]
fn a_spare_column_comes_back_for_an_error() {
    let style = Style { format: Format::Table, pretty: false, raw: false, color: false, width: Some(16), jq: None };
    let heading = |text, is_spare| Heading { text, is_number: false, is_spare };
    let mut out = Vec::new();
    let mut table = Table::new(&style, vec![heading("Job", false), heading("Carries", true)], Box::new(&mut out));
    for _ in 0..1500 {
        table.row(vec!["thumbnailer".into(), "eval".into()]).unwrap();
    }
    table.row(vec!["web".into(), Cell::toned("bad", Tone::Bad)]).unwrap();
    table.finish().unwrap();
    drop(table);
    let text = String::from_utf8(out).unwrap();
    assert!(text.contains("bad\n") && !text.contains("eval"), "{text}");
}

#[test]
fn the_front_page_obeys_the_option_for_colours() {
    let shown = |when| on_terminal(80, 50, &[], &["oracles/dispatch_running", "--color", when]).stdout;
    assert!(shown("auto").contains('\x1b'));
    assert!(!shown("never").contains('\x1b'));
}
