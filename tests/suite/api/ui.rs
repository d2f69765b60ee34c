//! `ui` with a stand-in for `nomad`. `tests/live/ui/` runs the real one, and a browser.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::answers::all_answers;
use super::port::assert_only_the_owner_gets_in;
use super::{Answer, MONDAY, Served, at};
use crate::support::commands::{fixture, planted_secrets};
use crate::support::served_ui::{ServedUi, ui_command};

pub(super) const VAULT_NIGHT: &str = "vault-night/server.tar.gz";

/// Its agent ignores SIGTERM.
const NOMAD: &str = r#"case "$*" in
    agent*) trap '' TERM; PATH=/usr/bin:/bin exec sleep 600 ;;
    *assets/app.js) echo 'the script' ;;
    operator*) echo '<html><body class="x"><script src="/ui/assets/app.js"></script></body></html>' ;;
esac"#;

fn folder_with_nomad(script: &str) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("nomad"), format!("#!/bin/sh\n{script}\n")).unwrap();
    fs::set_permissions(folder.path().join("nomad"), fs::Permissions::from_mode(0o755)).unwrap();
    folder
}

pub(super) struct Site {
    ui: ServedUi,
    /// Also its TMPDIR.
    folder: TempDir,
}

impl Site {
    pub(super) fn start(evidence: &str, flags: &[&str]) -> Self {
        let folder = folder_with_nomad(NOMAD);
        let ui = ServedUi::start(ui_command(folder.path(), flags).arg(fixture(evidence)).env("TMPDIR", folder.path()));
        Site { ui, folder }
    }

    fn token_header(&self) -> String {
        format!("Authorization: Bearer {}", self.ui.token())
    }

    /// As a page at that moment asks.
    pub(super) fn get(&self, moment: &str, path: &str) -> Answer {
        let headers = [&*self.token_header(), &format!("X-Raftscope-At: {moment}")];
        Answer::over_tcp(self.ui.host(), &format!("GET {path}"), &headers)
    }

    /// With its marks.
    #[track_caller]
    fn bar(&self, moment: &str) -> Value {
        let parts = ["/raftscope/bar", "/raftscope/marks"].map(|path| self.get(moment, path).json());
        parts.iter().flat_map(|part| part.as_object().unwrap().clone()).collect()
    }
}

#[test]
fn it_says_why_it_cannot_start() {
    let refusal = |folder: TempDir, code, flags: &[&str]| {
        let output = ui_command(folder.path(), flags).arg(fixture(MONDAY)).output().unwrap();
        assert_eq!((output.status.code(), &*output.stdout), (Some(code), &b""[..]));
        String::from_utf8(output.stderr).unwrap()
    };
    assert!(refusal(tempfile::tempdir().unwrap(), 2, &[]).contains("`nomad` program, which is not in PATH"));
    for (script, words) in [
        (&*NOMAD.replace("/ui/assets/app.js", ""), "was built without the web UI"),
        ("echo Usage >&2; exit 127", "`nomad tls ca create` failed: Usage; the web UI needs Nomad 1.5"),
        ("[ $1 = tls ] || { echo no space >&2; exit 1; }", "did not start: no space"),
    ] {
        let text = refusal(folder_with_nomad(script), 2, &[]);
        assert!(text.contains(words), "{text}");
    }
    assert!(refusal(folder_with_nomad(NOMAD), 3, &["--until", "5"]).contains("only one moment, at index 24"));
}

#[test]
fn the_cookie_opens_the_files_and_only_the_token_opens_the_log() {
    let site = Site::start(MONDAY, &[]);
    assert_only_the_owner_gets_in(site.ui.host(), &site.token_header());
    let get = |path: &str, header| Answer::over_tcp(site.ui.host(), &format!("GET {path}"), &[header]);
    let page = get(site.ui.url.split_once(site.ui.host()).unwrap().1, "Accept: text/html");
    assert!(page.body.find("/raftscope/page.js").unwrap() < page.body.find("/ui/assets/app.js").unwrap());
    assert!(page.header("content-security-policy").unwrap().contains("default-src 'none'; connect-src 'self';"));
    let cookie = format!("Cookie: a=b; {}", page.header("set-cookie").unwrap().split(';').next().unwrap());
    assert!(!cookie.contains(site.ui.token()));
    for (path, with_cookie) in [
        ("/", 307),
        ("/ui/jobs/web?token=wrong", 200),
        ("/ui/assets/app.js", 200),
        ("/ui/assets/missing.js", 404),
        ("/raftscope/page.js", 200),
        ("/raftscope/bar", 403),
        ("/raftscope/marks", 403),
        ("/raftscope/diagnosis", 403),
        ("/v1/jobs", 403),
    ] {
        assert_eq!([get(path, "Cookie: a=b").status, get(path, &cookie).status], [403, with_cookie], "{path}");
    }
    assert_eq!(get("/ui/assets/app.js", &cookie).body, "the script\n");
    assert_eq!(get("/ui/../v1/assets/app.js", &cookie).body, page.body, "the agent gets no such path");
}

/// `at` starts from the newest snapshot, whose rows have null for fields that older entries lack.
fn without_nulls(value: Value) -> Value {
    match value {
        Value::Array(items) => items.into_iter().map(without_nulls).collect(),
        Value::Object(fields) => {
            fields.into_iter().filter(|(_, value)| !value.is_null()).map(|(key, it)| (key, without_nulls(it))).collect()
        }
        other => other,
    }
}

#[test]
#[ignore = "slow"]
fn moments_in_any_order_have_the_state_that_at_serves() {
    let logs = [
        "horizontal_hey",
        "replay/versions/1.7.7-to-1.11.3/raft.tar.xz",
        "servers/restored_fault/raft.tar.xz",
        "servers/production/run-3.tar.xz",
    ];
    for evidence in logs {
        let site = Site::start(evidence, &["--unsafe-show-secrets"]);
        let [first, last] = ["first", "last"].map(|end| site.bar("")[end]["index"].as_u64().unwrap());
        for tenths in [7, 2, 10, 3, 0, 9] {
            let index = (first + (last - first) * tenths / 10).to_string();
            let api = Served::start(at(&index, evidence).arg("--unsafe-show-secrets"));
            for list in ["jobs", "allocations", "evaluations", "deployments", "nodes"] {
                let path = format!("{list}?namespace=*");
                let answers = [site.get(&index, &format!("/v1/{path}")), api.request("GET", &path)];
                let [ui, at] = answers.map(|answer| without_nulls(answer.json()));
                assert!(ui == at, "{evidence} {index} {list}");
            }
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn the_bar_has_the_acts_and_incidents_around_its_moment() {
    let site = Site::start("night-1/server.tar.gz", &["--until", "166", "--tz", "+01:00"]);
    assert!(site.ui.url.contains("?at=166&"));
    let bar = site.bar("");
    assert_eq!(bar["now"], json!({"index": 166, "time": "2026-12-25 01:40:46 +01"}));
    let next = site.bar("165")["nextAct"].take();
    assert!(
        next["index"] == 166 && next["text"].as_str().unwrap().starts_with("ci: data/analytics registered"),
        "{next}"
    );
    assert_eq!(site.bar("167")["previousAct"], next);
    let is_outage = |mark: &&Value| mark["text"].as_str().unwrap().starts_with("node worker-c stopped sending");
    let outage = bar["marks"].as_array().unwrap().iter().find(is_outage).unwrap();
    assert_eq!(json!([outage["kind"], outage["index"], outage["until"]]), json!(["error", 377, null]));
    let open = |moment| site.bar(moment)["openIncidents"].as_u64().unwrap();
    assert_eq!(open("377"), open("376") + 1);
    assert!(site.bar("01%3A42%3A13")["now"]["time"].as_str().unwrap().contains("01:42:13"));
    assert_eq!(site.bar("-1")["nextEntry"], Value::Null);
    for (typed, words) in
        [("9999", "the last one is 437"), ("15:3O", "invalid time"), ("2031-01-01", "the log ends before")]
    {
        let answer = site.get(typed, "/raftscope/bar");
        assert!(answer.status == 400 && answer.body.contains(words), "{typed}: {}", answer.body);
    }
}

#[test]
#[ignore = "runs in CI"]
fn the_bar_accepts_the_moments_that_pages_show() {
    let site = Site::start("night-1/server.tar.gz", &["--tz", "Europe/Berlin"]);
    let now = |typed: &str| {
        let typed = utf8_percent_encode(typed, NON_ALPHANUMERIC).to_string();
        site.get(&typed, "/raftscope/bar").json()["now"].take()
    };
    let wanted = now("2026-12-25T00:42:13Z");
    assert_eq!(wanted["time"], "2026-12-25 01:42:13 CET");
    for typed in [
        "Dec 25 00:42:13 +0000",
        "Dec 24, '26 19:42:13 -0500",
        "Dec 25, 2026 01:42:13",
        "2026-12-25 01:42:13 CET",
        "about 2026-12-25 01:42:13 CET",
    ] {
        assert_eq!(now(typed), wanted, "{typed}");
    }
    for typed in ["entry 166", "Entry 166", "2026-12-25 01:40:46 CET, entry 166", "01:40:46, entry 166 or earlier"] {
        assert_eq!(now(typed)["index"], 166, "{typed}");
    }
    for typed in ["entry", "entry 0", "entry 9999", "Dec 32 00:42:13", "Dec 26 00:42:13 +0000"] {
        assert_eq!(site.get(typed, "/raftscope/bar").status, 400, "{typed}");
    }
    let time: jiff::Timestamp = "2026-12-25T00:40:46Z".parse().unwrap();
    assert_eq!(site.bar("166")["unixMilliseconds"].as_i64().unwrap() / 1000, time.as_second());
}

#[test]
#[ignore = "runs in CI"]
fn a_page_learns_what_the_log_has_of_a_variable_and_of_a_hidden_file() {
    let site = Site::start(VAULT_NIGHT, &[]);
    let path = "/v1/var/nomad%2Fjobs%2Fkafka-bridge?namespace=data";
    let answer = site.get("700", path);
    assert_eq!(json!([answer.json()["ModifyIndex"], answer.json()["Items"]]), json!([620, {}]));
    assert!(answer.header("x-raftscope-caveat").unwrap().contains("encrypted"));
    assert_eq!(site.get("700", "/v1/var/missing").status, 404);
    let of_program = |path| Answer::over_tcp(site.ui.host(), &format!("GET {path}"), &[&site.token_header()]);
    assert_eq!(of_program(path).status, 501);

    let path = "/v1/job/cart/submission?namespace=shop&version=0";
    assert!(of_program(path).json()["Source"].as_str().unwrap().starts_with("[Source#"));
    let note = site.get("700", path).json()["Source"].take();
    let command = shlex::split(note.as_str().unwrap().lines().last().unwrap()).unwrap();
    let printed = Command::new(env!("CARGO_BIN_EXE_raftscope")).args(&command[1..]).output().unwrap().stdout;
    let file = Site::start(VAULT_NIGHT, &["--unsafe-show-secrets"]).get("700", path).json()["Source"].take();
    assert_eq!(String::from_utf8(printed).unwrap(), file);
}

#[test]
#[ignore = "slow"]
fn the_bar_says_that_a_log_was_altered() {
    let bar = Site::start("horizontal_hey", &["--skip", "1609"]).bar("");
    assert!(bar["warnings"][0].as_str().unwrap().contains("1609"), "{}", bar["warnings"]);
}

#[test]
#[ignore = "runs in CI"]
fn secrets_are_hidden_unless_asked_for() {
    let found = |flags: &[&str]| {
        let site = Site::start("oracles/secrets/raft.db", flags);
        let own = site.bar("").to_string() + &site.get("23", "/raftscope/diagnosis").body;
        let answers = all_answers(|path| site.get("23", &format!("/v1/{path}"))) + &own;
        planted_secrets().into_iter().filter(|secret| answers.contains(secret)).collect::<Vec<_>>()
    };
    assert_eq!(found(&[]), [""; 0]);
    assert_ne!(found(&["--unsafe-show-secrets"]), [""; 0]);
}

#[test]
#[cfg(target_os = "linux")]
fn nothing_outlives_kill_9() {
    let Site { ui, folder } = Site::start(MONDAY, &[]);
    let files = || fs::read_dir(folder.path()).unwrap().count();
    assert_eq!((files(), ui.children().len()), (2, 2));
    ui.kill_and_await_children();
    assert_eq!(files(), 1);
}

#[test]
fn a_refusal_gives_the_time_bar_its_reason_without_the_name_of_the_program() {
    let answer = Site::start(MONDAY, &[]).get("caf%C3%A9", "/raftscope/bar");
    let reason = percent_decode_str(answer.header("x-raftscope-reason").unwrap()).decode_utf8().unwrap();
    assert!(reason.contains("café"), "{reason}");
    assert_eq!(answer.body, format!("raftscope: {reason}"));
}
