//! Embeds the data that the page's script needs as JSON, escaped so that no name can close the `<script>` element.

use std::collections::HashMap;

use maud::{Markup, PreEscaped, html};
use serde_json::{Value, json};

use super::text::visible;
use crate::report::LogView;
use crate::report::track::CountChange;
use crate::types::Index;

/// Serializes a value, and escapes each character that has a meaning in HTML or JavaScript.
fn escaped(value: &Value) -> String {
    let mut out = String::new();
    for c in value.to_string().chars() {
        match c {
            '<' | '>' | '&' | '\'' | '\u{2028}' | '\u{2029}' => out += &format!("\\u{:04x}", u32::from(c)),
            c => out.push(c),
        }
    }
    out
}

fn block(id: &str, value: &Value) -> Markup {
    html! { script type="application/json" id=(id) { (PreEscaped(escaped(value))) } }
}

/// Embeds the times of entries. `times` has pairs of an index and Unix seconds, and `days` is true if the axes show
/// the date.
pub fn times(log: &LogView) -> Markup {
    let times: Vec<(Index, i64)> = log.times.iter().map(|(index, time)| (*index, time.as_second())).collect();
    block("log", &json!({"times": times, "days": log.is_longer_than_a_day()}))
}

/// Embeds the changes of one chart as columns. `entry` and `child` hold positions in `names`, with -1 for no child.
/// `counts` has three numbers for each change, or three nulls where the parent is gone or its counts are unknown.
pub fn track(number: usize, changes: &[CountChange]) -> Markup {
    let mut names = Vec::new();
    let mut positions = HashMap::new();
    let mut position = |name: &str| {
        *positions.entry(name.to_owned()).or_insert_with(|| {
            names.push(visible(name));
            names.len() - 1
        })
    };
    let mut entry = Vec::new();
    let mut child = Vec::new();
    let mut counts = Vec::new();
    for change in changes {
        entry.push(position(&change.entry));
        child.push(change.child.as_deref().map_or(json!(-1), |name| json!(position(name))));
        counts.extend(change.counts.map_or([None; 3], |counts| counts.map(Some)));
    }
    let index: Vec<Index> = changes.iter().map(|change| change.index).collect();
    let value = json!({"index": index, "entry": entry, "child": child, "counts": counts, "names": names});
    block(&format!("track-{number}"), &value)
}
