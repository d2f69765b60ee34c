//! Tests the parsing and the evaluation of filter expressions.

use serde_json::json;

use super::FilterExpression;

fn outcome(text: &str) -> Result<bool, String> {
    let row = json!({
        "Name": "web", "Priority": 50, "Stop": false, "Periodic": null, "Datacenters": ["east", "west"],
        "Meta": {"a.b": "x", "owner": "ops"}, "TaskGroups": [{"Name": "app", "Count": 3}, {"Name": "db", "Count": 1}],
    });
    FilterExpression::parse(text)?.matches(&row)
}

#[test]
fn each_operator_holds_and_fails() {
    for (holds, fails) in [
        ("Name == web", "Name != \"w\\u0065b\""),
        ("Priority == 50 and Stop != true", "Priority == `51` or Stop == true"),
        ("Stop == true and Name == x or Name == web", "Stop == true and (Name == x or Name == web)"),
        (r#"Name == "\x77\145b" and Name == "/web""#, r#"Name == `/web` or Name == "/web/" or Name == "\x2fweb""#),
        (r#"Priority == "0x32" and Priority == "062" and Stop == 0"#, "Priority == -50 or Stop == T"),
        ("not Name == x", "not (Name == x or Name == web)"),
        ("Name contains eb", "Datacenters contains eas"),
        ("east in Datacenters", "owner not in Meta"),
        ("Name matches \"(?i)^WE\"", "Name not matches `^\\w+$`"),
        ("Periodic is nil and Meta is not empty", "Periodic is not nil or Name is empty"),
        ("Meta.other != x and Meta.other is empty", "Meta.other == x or Periodic.Enabled == true"),
        ("Meta[\"a.b\"] == x and \"/TaskGroups/1/Name\" == db", "TaskGroups[\"0\"].Count == 1"),
        ("any TaskGroups as g { g.Count == 1 and Name == web }", "all TaskGroups as g { g.Count == 1 }"),
        ("any Meta as k { k == owner }", "any Meta as k, v { k == owner and v == x }"),
    ] {
        assert_eq!([outcome(holds), outcome(fails)], [Ok(true), Ok(false)], "{holds}; {fails}");
    }
}

#[test]
fn an_error_says_what_is_wrong() {
    for (text, words) in [
        ("Nope == x", "no field \"Nope\""),
        ("Priority == x", "Priority has a type"),
        ("Priority > 5", "unexpected '>'"),
        ("Name ==", "a value at the end"),
        ("(Name == x", "expected `)`"),
        ("Name == \"x", "not closed"),
        ("Name == x y", "before \"y\""),
        ("Name matches \"(\"", "group"),
        (&"(".repeat(100_000), "nests deeper"),
    ] {
        let error = outcome(text).unwrap_err();
        assert!(error.contains(words), "{text}: {error}");
    }
}

#[test]
fn a_known_struct_distinguishes_a_missing_key_from_an_error() {
    let row = json!({"WaitUntil": "x", "QueuedAllocations": null, "FailedTGAllocs": {"g": {"NodesEvaluated": 0}}});
    let outcome = |text: &str, allows_missing_key: bool| {
        FilterExpression::parse(text).unwrap().matches_struct("Evaluation", &row, &|| allows_missing_key).ok()
    };
    assert_eq!(outcome("FailedTGAllocs.g.NodesEvaluated == 0", false), Some(true));
    assert_eq!([true, false].map(|allows| outcome("QueuedAllocations.g != 1", allows)), [Some(true), None]);
    for text in
        ["WaitUntil != y", "QueuedAllocations != 1", "FailedTGAllocs.g.Nope != 1", "FailedTGAllocs.x.NodePool != a"]
    {
        assert_eq!(outcome(text, true), None, "{text}");
    }
}
