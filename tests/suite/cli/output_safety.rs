//! Output arrives, and text stays text.

use std::process::{Command, Stdio};

use raftscope::render::csv::CsvRows;
use raftscope::shell::quote;
use serde_json::json;

use crate::support::commands::{fixture, run_to};
use crate::support::transcript::{refusals, snapshot};

#[test]
fn csv_text_is_neither_a_formula_nor_an_escape_sequence() {
    let text = run_to(0, &["history", "--format", "csv", &fixture("servers/production/names.tar.xz")]).stdout;
    assert!(!text.contains(['\x1b', '\x07', '\r', '\u{202e}']));
    let records: Vec<_> = csv::Reader::from_reader(text.as_bytes()).records().map(Result::unwrap).collect();
    let cells: Vec<&str> = records.iter().flatten().collect();
    assert!(!cells.iter().any(|cell| cell.starts_with(['=', '+', '-', '@'])));
    for name in ["'=1+1", "'+1+1", "'-1+1", "'@SUM(1,1)", "l1\nl2", "q\"u'o,te", "größe"] {
        assert!(cells.contains(&name), "{name}");
    }
}

#[test]
fn csv_numbers_and_nested_json_keep_their_values() {
    let row = json!({"=a": -18, "b": "-1.5", "c": " =1", "d": ["\u{9b}"]});
    let mut out = Vec::new();
    let mut rows = CsvRows::new(row.as_object().unwrap().keys().cloned().collect(), Box::new(&mut out));
    rows.row(row.to_string().as_bytes()).unwrap();
    rows.finish().unwrap();
    drop(rows);
    assert_eq!(String::from_utf8(out).unwrap(), "'=a,b,c,d\n-18,-1.5,' =1,\"[\"\"\\u009b\"\"]\"\n");
}

#[test]
#[ignore = "runs in CI"]
fn suggested_commands_are_quoted() {
    assert_eq!(quote("server/raft-1.db"), "server/raft-1.db");
    assert_eq!(quote("a\x1b'b"), r"$'a\033\047b'");
    snapshot!(refusals(&[
        "logs 'job=a;b $(c)' oracles/healthy",
        "logs 'job=web*' oracles/healthy",
        "logs '10 minutes ago' oracles/healthy"
    ]));
}

#[test]
#[ignore = "needs script of util-linux"]
fn output_arrives_when_the_pager_is_missing_or_fails() {
    let on_terminal = |setting: &str| {
        let (program, log) = (quote(env!("CARGO_BIN_EXE_raftscope")), fixture("oracles/healthy"));
        let line = format!("stty cols 200 rows 5; {setting} {program} --progress never logs {}", quote(&log));
        let mut script = Command::new("script");
        script.args(["-qec", &line, "/dev/null"]).stdin(Stdio::null());
        let output = script.env("SHELL", "/bin/sh").env_remove("PAGER").env_remove("RAFTSCOPE_PAGER").output().unwrap();
        assert!(output.status.success(), "{line}");
        String::from_utf8(output.stdout).unwrap()
    };
    let whole = on_terminal("PAGER=cat");
    assert!(whole.lines().count() > 22);
    assert_eq!(on_terminal("PATH=/nowhere"), whole);
    for setting in ["PAGER=no-such-pager", "PAGER=false", "PAGER='cat >/dev/null; exit 1'"] {
        let shown = on_terminal(setting);
        assert!(shown.contains(&whole) && shown.contains("warning: the pager"), "{setting}: {shown}");
    }
}
