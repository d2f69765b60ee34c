//! Tests the comparison of two rows of an object, through the phrases that describe its changes.

use serde_json::json;

use super::*;
use crate::cluster::words::object_change;

#[test]
fn a_changed_secret_is_named_without_its_value() {
    let method = |secret, id| Row::from(json!({"Config": {"OIDCClientSecret": secret}, "Default": id, "Hash": secret}));
    let changed = changes(ObjectKind::AuthMethod, &method("old", false), &method("new", true));
    assert_eq!(
        changed.unwrap().iter().map(object_change).collect::<Vec<_>>(),
        ["Config.OIDCClientSecret", "Default false → true"]
    );
}

#[test]
fn rules_show_the_lines_that_changed() {
    let phrase = |before, after| object_change(&changed_lines(before, after));
    assert_eq!(phrase("a {\n p = 1\n}", "a {\n p = 2\n}"), "rules `p = 1` → `p = 2`");
    assert_eq!(phrase("a {\n p = 1\n}\n", "a {\n p = 1\n}\nb {\n p = 1\n}"), "rules extended by `b { p = 1 }`");
    assert_eq!(phrase("a {}\nb {}", "b {}"), "rules reduced by `a {}`");
}
