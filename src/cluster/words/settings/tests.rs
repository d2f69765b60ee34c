//! Tests the phrases for the changed settings of a job, and that they leave out its secrets.

use serde_json::{Value, json};

use crate::cluster::acts::job_changes::{JobChange, changes, changes_with};
use crate::cluster::acts::revealed_values::SecretValues;
use crate::cluster::words::{first_job_changes, job_changes};
use crate::rows::Row;

fn task_changes(before: &Value, after: &Value) -> Vec<JobChange> {
    let job = |task: &Value| Row::from(json!({"TaskGroups": [{"Name": "web", "Count": 1, "Tasks": [task]}]}));
    changes(&job(before), &job(after))
}

fn described(before: &Value, after: &Value) -> String {
    job_changes(&task_changes(before, after)).join(", ")
}

#[test]
fn any_setting_is_named_with_its_values() {
    let policy = |n: u64| json!({"RestartPolicy": {"Attempts": n, "Delay": n * 45_000_000_000}});
    assert_eq!(described(&policy(1), &policy(2)), "restart attempts 1 → 2, restart delay 45s → 1m 30s");
    let config = |n: u8| json!({"Config": {"image": format!("web:{n}"), "args": [n]}});
    assert_eq!(described(&config(1), &config(2)), "image web:1 → 2, config args changed");
    let identity = |env: bool| json!({"Identity": {"Env": env}});
    assert_eq!(described(&identity(false), &identity(true)), "identity env false → true");
    assert_eq!(described(&json!({}), &json!({"NewTLSLevel": 2})), "new_tls_level none → 2");
}

#[test]
fn items_are_paired_by_label_and_not_by_position() {
    let checks = |checks: Value| json!({"Services": [{"Name": "web", "Checks": checks}]});
    let before = checks(json!([{"Name": "alive", "Path": "/"}]));
    let after = checks(json!([{"Name": "ready", "Path": "/"}, {"Name": "alive", "Path": "/healthz"}]));
    assert_eq!(described(&before, &after), r#"check "alive" path / → /healthz, check "ready" added"#);
    let rack = |rack| json!({"Constraints": [{"LTarget": "${meta.rack}", "Operand": "=", "RTarget": rack}]});
    assert_eq!(described(&rack("a"), &rack("b")), "constraint ${meta.rack} = a → ${meta.rack} = b");
    assert_eq!(described(&rack("a"), &json!({})), r#"constraint "${meta.rack} = a" removed"#);
}

#[test]
fn no_secret_and_no_copy_of_one_is_stored() {
    let task = |secret: &str| {
        let check = json!({"Name": "c", "Path": format!("/{secret}"), "Args": [secret], "Header": {"X": [secret]}});
        json!({
            "Config": {"auth": [{"password": secret}], "labels": [{secret: 1}], "command": secret},
            "Env": {"KEY": secret},
            "Templates": [{"DestPath": secret, "EmbeddedTmpl": secret}],
            "Artifacts": [{"GetterSource": "https://me:sesame@example.com/a", "GetterOptions": {"k": secret}}],
            "Constraints": [{"LTarget": "${meta.a}", "Operand": "=", "RTarget": secret}],
            "Services": [{"Name": "web", "Tags": [secret], "Meta": {"k": secret}, "Checks": [check]}],
        })
    };
    let [old, new, empty] = [task("oldsesame"), task("newsesame"), json!({})];
    for (before, after) in [(&old, &new), (&empty, &new), (&old, &empty)] {
        let stored = json!(task_changes(before, after)).to_string();
        assert!(stored.contains("labels") && !stored.contains("sesame"), "{stored}");
    }
}

#[test]
fn a_long_value_keeps_its_difference_and_a_long_list_is_cut() {
    let artifact =
        |n: u8| json!({"Artifacts": [{"GetterSource": format!("https://a.test/{}v{n}", "dir/".repeat(30))}]});
    let expected = "artifact source …ir/dir/dir/dir/dir/v1 → …ir/dir/dir/dir/dir/v2";
    assert_eq!(described(&artifact(1), &artifact(2)), expected);
    let keys: Value = (10..40).map(|n| (format!("k{n}"), "text")).collect();
    let changes = task_changes(&json!({}), &json!({"Config": keys}));
    assert_eq!(first_job_changes(&changes, 1), ["config k10 added", "and 29 more fields"]);
}

#[test]
fn a_block_from_an_earlier_release_keeps_its_name() {
    let stored: JobChange = serde_json::from_value(json!({"block": {"within": null, "block": "config"}})).unwrap();
    assert_eq!(job_changes(&[stored]), ["driver configuration"]);
}

#[test]
fn a_tag_is_named_by_its_key_without_any_secret() {
    let task = |tags: &[&str]| json!({"Env": {"KEY": "sesame=open"}, "Services": [{"Tags": tags}]});
    for (old, new, expected) in [
        (&["port=80", "a"][..], &["port=81", "a"][..], r#"service tag "port" 80 → 81"#),
        (&["a.password=1234"], &["a.password=5678"], r#"service tag "a.password" changed"#),
        (&[], &["a.sesame=open"], r#"service tag "a.…" added"#),
        (&[], &["Xk29fjQp0sLm38ZtVb71=x"], r#"service tag "…" added"#),
        (&["a", "b"], &["b", "a"], "service tags order changed"),
    ] {
        assert_eq!(described(&task(old), &task(new)), expected);
    }
}

#[test]
fn what_a_template_reads_is_searched_for_secrets() {
    let task = |text: &str| json!({"Env": {"KEY": "opensesame"}, "Templates": [{"EmbeddedTmpl": text}]});
    for (call, expected) in [
        (r#"keyOrDefault "a/b" "hunter2""#, "key a/b"),
        (r#"key "a/opensesame/b""#, "key a/…/b"),
        (r#"key "a/login:hunter2""#, "key a/login…"),
        (r#"secret "a?password=1234""#, "secret a?password=…"),
        (r#"nomadVar "512c17b8ed411fa608e360ddfcfc69e2/a""#, "variable …/a"),
    ] {
        let text = described(&task(&format!("{{{{ {call} }}}}")), &task("plain"));
        assert_eq!(text, format!("template data changed (no longer reads {expected})"));
    }
}

#[test]
fn shown_values_are_worded_and_never_serialized() {
    let [old, new] = ["old", "new"].map(|value| {
        let task = json!({
            "Config": {"args": [value]},
            "Env": {"KEY": value},
            "Services": [{"Tags": [format!("rule={value}")]}],
            "Templates": [{"EmbeddedTmpl": format!("a\nb\nc={value}")}],
        });
        Row::from(json!({"TaskGroups": [{"Tasks": [task]}]}))
    });
    let shown = changes_with(&old, &new, SecretValues::Shown);
    let expected = [
        r#"config args ["old"] → ["new"]"#,
        "env KEY old → new",
        r#"service tag "rule" old → new"#,
        "template data … c=old → … c=new",
    ];
    assert_eq!(job_changes(&shown), expected);
    assert_eq!(json!(shown), json!(changes(&old, &new)));
}

#[test]
fn a_constraint_is_left_out_only_if_a_block_asks_for_it() {
    let rules = json!([{"LTarget": "${attr.vault.version}", "Operand": "semver", "RTarget": ">= 0.6.1"}]);
    let vault = json!({"Role": "web"});
    let both = json!({"Constraints": rules, "Vault": vault});
    assert_eq!(described(&json!({}), &both), "vault added");
    assert_eq!(described(&json!({"Vault": vault}), &both), "settings that Nomad derives changed");
    assert_eq!(described(&both, &json!({"Constraints": rules})), "vault removed");
    assert!(described(&json!({}), &json!({"Constraints": rules})).starts_with("constraint"));
}

#[test]
fn an_added_template_shows_its_text_on_request() {
    let job = |task: Value| Row::from(json!({"TaskGroups": [{"Tasks": [task]}]}));
    let new = job(json!({"Templates": [{"DestPath": "local/env", "EmbeddedTmpl": "LEVEL=debug"}]}));
    let text = job_changes(&changes_with(&job(json!({})), &new, SecretValues::Shown)).concat();
    assert!(text.contains("local/env") && text.contains("LEVEL=debug"), "{text}");
}

#[test]
fn reordering_derived_constraints_is_not_a_change() {
    let task = |plugins: [&str; 2]| {
        let attributes = plugins.map(|name| format!("${{attr.plugins.secrets.{name}.version}}"));
        let rules = attributes.map(|attribute| json!({"LTarget": attribute, "Operand": "is_set"}));
        json!({"Constraints": rules, "Secrets": [{"Provider": "a"}, {"Provider": "b"}]})
    };
    assert_eq!(described(&task(["a", "b"]), &task(["b", "a"])), "");
}
