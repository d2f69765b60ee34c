//! JSON for the script, which cannot end its element.

use std::collections::HashMap;

use maud::{Markup, PreEscaped, html};
use serde_json::{Value, json};

use super::text::visible;
use crate::report::LogView;
use crate::report::track::CountChange;
use crate::types::Index;

/// Leaves no character that means something to HTML or JavaScript.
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

/// When entries were written: `times` holds pairs of an index and unix seconds, `days` whether the axes show the date.
pub fn times(log: &LogView) -> Markup {
    let times: Vec<(Index, i64)> = log.times.iter().map(|(index, time)| (*index, time.as_second())).collect();
    block("log", &json!({"times": times, "days": log.is_longer_than_a_day()}))
}

/// One track: `entry` and `child` hold positions in `names` (-1 for no child), `counts` three numbers for each change, or
/// null where the parent is gone.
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
