//! Tests that the secrets in a task's output are hidden, and that the rest stays readable.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use raftscope_client::hiding::{CREDENTIAL_FORMS, READABLE_LINES};
use serde_json::{Value, json};

use super::*;
use crate::support::task_output::{choose_excerpt, decode_log};

fn hidden(task: Value, text: &str) -> String {
    OutputHider::for_job(&Row::from(json!({"TaskGroups": [{"Tasks": [task]}]}))).hide(text)
}

fn with_args(args: &[&str]) -> Value {
    json!({"Config": {"args": args}})
}

#[test]
fn lines_without_secrets_stay_readable() {
    for line in READABLE_LINES.lines() {
        assert_eq!(hidden(json!({}), line), line);
    }
}

#[test]
fn addresses_paths_and_hosts_are_readable_unless_their_key_suggests_a_credential() {
    for (key, value, shown) in [
        ("PEER", "10.20.30.40", "10.20.30.40"),
        ("PEER", "[fd00::1]:5432", "[fd00::1]:5432"),
        ("PEER", "db.internal:5432", "[Env#1]:5432"),
        ("PEER", "redis:6379", "[Env#1]:6379"),
        ("TOKEN", "redis:6379", "[Env#1]"),
        ("DB_ADDR", "db.internal:5432", "db.internal:5432"),
        ("LOGIN", "deployer:4821", "[Env#1]"),
        ("PGHOST", "orders-db", "orders-db"),
        ("RULES", "/local/rules.yml", "/local/rules.yml"),
        ("HOOK", "/hooks/9f3a7c1e5b2d8046", "[Env#1]"),
        ("BLOB", "/kQz8/Xw2LpR7", "[Env#1]"),
        ("DB_HOST", "app:opensesame@db", "[Env#1]"),
        ("PASSWORD", "/correct/horse", "[Env#1]"),
        ("TOKEN", "10.20.30.40", "[Env#1]"),
        ("SECRET_HOST", "db.internal:5432", "[Env#1]"),
        ("DB_PASSWORD", "otter", "[Env#1]"),
    ] {
        assert_eq!(hidden(json!({"Env": {key: value}}), &format!("at {value} now")), format!("at {shown} now"));
    }
    let task = with_args(&["--host=db.internal", "--password", "/open/sesame", "/data/correcthorse", "correcthorse"]);
    assert_eq!(hidden(task, "db.internal /open/sesame /data/correcthorse"), "db.internal [args#1] /data/[args#2]");
}

#[test]
fn a_port_stays_readable_unless_the_same_value_is_also_a_password() {
    assert_eq!(
        hidden(with_args(&["--peer=redis:6379"]), "redis at --peer=redis:6379"),
        "redis at --peer=[args#1]:6379"
    );
    assert_eq!(hidden(with_args(&["redis:6379", "-p", "redis:6379"]), "at redis:6379"), "at [args#1]");
}

#[test]
fn a_value_without_quotes_ends_before_a_key_or_an_error() {
    for rest in [", port=1", ", but the login failed", " (access denied)", " --verbose"] {
        assert_eq!(hidden(json!({}), &format!("password=é{rest}")), format!("password=[Credential#1]{rest}"));
    }
    assert!(!hidden(json!({}), "password=correcthorse for bob\nsent correcthorse twice").contains("horse"));
}

#[test]
fn encoded_tags_and_cut_logins_are_recognised() {
    for line in [r"\u003cpassword\u003eotter\u003c/password\u003e", "postgres://bob:12.otter"] {
        assert!(!hidden(json!({}), line).contains("otter"), "{line}");
    }
}

#[test]
fn a_value_of_the_job_is_found_if_it_is_escaped_wrapped_or_cut() {
    for copy in [r#"open \"sesame\" \u0026 co"#, "open+%22sesame%22%20%26+co", "open \"ses\name\" & co", "open \"ses"] {
        assert_eq!(hidden(with_args(&["open \"sesame\" & co"]), &format!("got {copy}\n")), "got [args#1]\n");
    }
}

#[test]
fn a_script_has_secret_arguments_but_readable_messages() {
    let task = with_args(&["-c", "set -x; login bob correcthorse || echo database unreachable"]);
    assert_eq!(
        hidden(task, "+ login bob correcthorse\ndatabase unreachable"),
        "+ login bob [args#1]\ndatabase unreachable"
    );
}

#[test]
fn a_payload_and_its_values_are_hidden() {
    let payload = r#"{"customer": "Maren Holt", "card": 41117}"#;
    for bytes in [payload.into(), snap::raw::Encoder::new().compress_vec(payload.as_bytes()).unwrap()] {
        let mut hider = OutputHider::for_job(&Row::from(json!({"Payload": STANDARD.encode(bytes)})));
        assert_eq!(hider.hide(&format!("{payload}: Maren Holt, 41117")), "[Payload#1]: [Payload#2], [Payload#3]");
    }
}

#[test]
fn a_labelled_credential_is_hidden_in_the_other_stream_too() {
    let streams = BothStreams { stderr: "correcthorse was refused", stdout: "password=correcthorse" };
    assert_eq!(OutputHider::for_job(&Row::Null).hide_in_both(streams).stderr, "[Credential#1] was refused");
}

#[test]
fn secrets_of_several_lines_are_hidden_without_the_error_after_them() {
    for secret in [
        "-----BEGIN EC PRIVATE KEY-----\notter\n-----END EC PRIVATE KEY-----",
        "otter\n-----END PRIVATE KEY-----",
        "-----BEGIN PRIVATE KEY-----\notter",
        "password: |\n  otter\n  otter",
        "\"secrets\": {\n  \"db\": \"otter\"\n}",
        "[\"password\"]=>\nstring(5) \"otter\"",
        "app --password \\\n  otter",
        "GREETING='one\notter'",
    ] {
        let shown = hidden(json!({}), &format!("{secret}\nthe disk is full"));
        assert!(!shown.contains("otter") && shown.ends_with("\nthe disk is full"), "{shown}");
    }
}

/// Returns all that can be printed of a log whose read begins at `start`.
fn printed(task: Value, log: &str, start: usize) -> String {
    let text = hidden(task, &decode_log(&log.as_bytes()[start..], start > 0));
    format!("{text} {:?}", choose_excerpt(BothStreams { stderr: &text, stdout: "" }, None))
}

fn shows_part_of(secret: &str, text: &str) -> bool {
    (0..=secret.len() - 6).any(|at| text.contains(&secret[at..at + 6]))
}

proptest::proptest! {
    #![proptest_config(proptest::test_runner::Config {
        cases: 8,
        rng_seed: proptest::test_runner::RngSeed::Fixed(8),
        failure_persistence: None,
        ..Default::default()
    })]

    #[test]
    fn no_planted_credential_is_printed(
        secret in "[A-Za-z0-9]{5}[!#$%&*+/;?^~_.-]?[A-Za-z0-9]{7,20}|(Falcon|otter)-?(quartz|meadow)-?(nickel|37)",
        padding in 0..150_usize,
        cut in 1..60_usize,
    ) {
        for form in CREDENTIAL_FORMS.lines() {
            let line = form.replace("SECRET", &secret);
            let long = format!("error: {}{line} {}\n", ". ".repeat(padding), ". ".repeat(150 - padding));
            let escaped = json!({"level": "error", "msg": line}).to_string();
            let mut logs = vec![(line.as_str(), 0), (&line, cut % line.len()), (&long, 0), (&escaped, 0)];
            // Without a scheme, only the `@` after a password shows that it is one.
            if !form.contains("SECRET@") || form.contains("://") {
                logs.push((&line[..line.find(&secret).unwrap() + 10], 0));
            }
            for (log, start) in logs {
                let text = printed(json!({}), log, start);
                proptest::prop_assert!(!shows_part_of(&secret, &text), "{log}\n{text}");
            }
        }
    }

    #[test]
    fn no_argument_made_of_words_is_printed(secret in "(falcon|Otter)[-._ ]?(quartz|meadow)[-._ ]?(nickel|com)") {
        for before in ["-a", "-p", "db.internal"] {
            let log = format!("+ app {before} {secret}\nerror: '{secret}' was refused\nbad: {}", &secret[..9]);
            for start in [0, 12] {
                let text = printed(with_args(&["-h", before, &secret]), &log, start);
                proptest::prop_assert!(!shows_part_of(&secret, &text), "{text}");
            }
        }
    }
}
