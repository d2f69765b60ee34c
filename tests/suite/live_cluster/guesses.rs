//! A guessed command line answers, or its error has the command that does.

use std::process::Command;

use super::server::{PlayedCluster, Token};
use crate::support::shown::joined;
use crate::support::transcript::snapshot;

/// A user whose shell has `NOMAD_ADDR` and `NOMAD_TOKEN`, in a folder without a log.
struct NewUser {
    cluster: PlayedCluster,
    folder: tempfile::TempDir,
}

struct Reply {
    code: i32,
    text: String,
}

impl NewUser {
    fn new() -> Self {
        NewUser { cluster: super::past::cluster(), folder: tempfile::tempdir().unwrap() }
    }

    fn types(&self, line: &str) -> Reply {
        let secret = Token::Recommended.secret();
        let before = self.cluster.requests().len();
        let line = line.replace("URL", &self.cluster.address).replace("SECRET", secret);
        let output = Command::new(env!("CARGO_BIN_EXE_raftscope"))
            .args(line.split_whitespace())
            .env_clear()
            .envs([("NOMAD_ADDR", &*self.cluster.address), ("NOMAD_TOKEN", secret)])
            .current_dir(&self.folder)
            .output()
            .unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(!text.contains(secret), "{line} shows the token");
        assert!(line.contains("-live") || self.cluster.requests().len() == before, "{line} contacts the cluster");
        Reply { code: output.status.code().unwrap(), text: text.replace(&self.cluster.address, "URL") }
    }
}

#[test]
#[ignore = "slow"]
fn a_guess_with_one_meaning_is_answered() {
    let user = NewUser::new();
    let crash = "exit code 1";
    for (line, words) in [
        ("--live", crash),
        ("--live api", crash),
        ("--live doctor", crash),
        ("--live --namespace shop history api", crash),
        ("doctor --live", crash),
        ("doctor -live", crash),
        ("doctor --live api", crash),
        ("doctor --live ap", crash),
        ("doctor --live 42eee0c6", crash),
        ("doctor --live 87b4f799", crash),
        ("--live help", "Examples:"),
        ("--live --version", env!("CARGO_PKG_VERSION")),
        ("doctor --live node-1", crash),
        ("doctor --live -address=URL", crash),
        ("doctor --live -namespace=default -json", "\"problems\""),
        ("doctor --live -namespace *", crash),
        ("history --live api", "version 1"),
        ("why --live api", crash),
        ("why --live 87b4f799", crash),
        ("spec --live web", "\"TaskGroups\""),
        ("version", env!("CARGO_PKG_VERSION")),
    ] {
        let Reply { code, text } = user.types(line);
        assert!(code != 2 && text.contains(words), "{line}: {text}");
    }
    assert!(user.types("").text.contains("raftscope doctor --live\n"));
    assert!(user.types("doctor --live rankr").text.contains("did you mean `ranker`?"));
}

#[test]
#[ignore = "runs in CI"]
fn any_other_guess_gets_a_command_that_answers() {
    let user = NewUser::new();
    let mut tried = std::collections::HashSet::new();
    for (line, working) in [
        ("doctor", "doctor --live"),
        ("doctor api", "doctor --live api"),
        ("audit", "audit --live"),
        ("history api --json", "history --live --json api"),
        ("why api", "why --live api"),
        ("spec web", "spec --live web"),
        ("doctor --live web api", "doctor --live web"),
        ("doctor --live web api", "doctor --live api"),
        ("doctor --address URL", "doctor --live --address URL"),
        ("doctor URL", "doctor --live --address URL"),
        ("URL/ui/jobs/api@shop", "doctor --live --address URL api@shop"),
        ("doctor --live -token=SECRET", "doctor --live"),
        ("-token SECRET status -job api", "doctor --live api"),
        ("logs --live api", "doctor --live --task-logs api"),
        ("alloc logs -stderr -f -job api", "doctor --live --task-logs api"),
        ("logs --live -n shop api", "doctor --live --namespace shop --task-logs api"),
        ("doctor --live rankr", "doctor --live ranker"),
        ("doctor live", "doctor --live"),
        ("doctor --live job api", "doctor --live api"),
        ("doctor --live --task-logs=api", "doctor --live --task-logs api"),
        ("status", "doctor --live"),
        ("job inspect web", "spec --live web"),
        ("--live docter api", "doctor --live api"),
        ("doctor --lvie", "doctor --live"),
        ("doctor --live --follow", "doctor --live"),
        ("report --live", "report --live --output report.html"),
        ("doctor --task-logs api", "doctor --live --task-logs api"),
    ] {
        let Reply { code, text } = user.types(line);
        assert!(code == 2 && text.contains(&format!("`raftscope {working}`")), "{line}: {text}");
        if tried.insert(working) {
            let Reply { code, text } = user.types(working);
            assert_ne!(code, 2, "{working}: {text}");
        }
    }
    assert!(user.types("doctor -ca-cert ca.pem").text.contains("`NOMAD_CACERT=ca.pem raftscope doctor --live`"));
    assert!(user.types("ui --live").text.contains("`nomad operator snapshot save backup.snap`"));
}

#[test]
fn an_error_is_about_the_mistake_that_was_made() {
    let user = NewUser::new();
    let mut shown = Vec::new();
    for line in [
        "doctor api.v2",
        "doctor minecraft",
        "doctor web data",
        "why 1609",
        "job stop",
        "--live job delete web",
        "--live node drain",
        "doctor --since 1hx",
        "spec --live --all -o out web",
        "doctor --live --address=",
    ] {
        let Reply { code, text } = user.types(line);
        assert_eq!(code, 2, "{line}: {text}");
        shown.push(format!("$ raftscope {line}\n{text}\n"));
    }
    snapshot!(joined(shown));
    assert_eq!(user.cluster.requests(), [""; 0]);
}

#[test]
fn no_mistake_repeats_a_token() {
    let user = NewUser::new();
    for line in [
        "logs --job web --token SECRET ./raft",
        "doctor --since -token=SECRET",
        "doctor --live -tokne SECRET",
        "-token=SECRET",
        "doctor -token= SECRET",
        "doctor -token = SECRET",
        "doctor -token:SECRET",
        "doctor --live web NOMAD_TOKEN=SECRET",
        "doctor --live web VAULT_TOKEN=SECRET",
        "doctor -- https://ops:SECRET@127.0.0.1",
        "audit --backup=https://ops:SECRET@127.0.0.1/backup",
    ] {
        assert_eq!(user.types(line).code, 2, "{line}");
    }
}

#[test]
fn the_address_and_the_region_override_the_environment() {
    let usual = PlayedCluster::new(Token::Recommended);
    let other = PlayedCluster::new(Token::Recommended);
    let notes = usual.run_line(1, &format!("audit --address {}", other.address)).stderr;
    assert!(notes.contains(&format!("`export NOMAD_ADDR={}`", other.address)), "{notes}");
    assert_eq!(usual.requests(), [""; 0]);
    usual.run_with(&[("NOMAD_REGION", "us")], "audit -region=eu");
    assert!(usual.requests()[0].contains("region=eu"));
}
