//! The answers behind the pages equal the real server's.

use serde_json::{Value, json};

use super::{last_change, with_ids};
use crate::agent::{Agent, text};
use crate::http;
use crate::served_ui::ServedUi;

const PATHS: &str = "job/web/scale job/crash/scale job/web/services allocation/ALLOC/services node/pools
    node/pool/storage node/pool/storage/jobs node/pool/all/nodes volumes?type=csi volume/csi/data plugins?type=csi
    plugin/csi/disks scaling/policies regions status/leader status/peers
    jobs?filter=Meta.owner+matches+%22%5Eh%22+or+Type==batch&per_page=3
    allocations?filter=Job.Type!=service+and+ClientStatus+not+contains+plete
    evaluations?filter=any+QueuedAllocations+as+k,v+%7B+v+!=+0+%7D
    nodes?filter=%22kernel.name%22+in+Attributes";

const NEWER_PATHS: &str = "jobs/statuses?namespace=* jobs/statuses?per_page=2&reverse=true
    jobs/statuses?include_children=true&filter=ParentID+is+not+empty jobs/statuses?filter=Periodic+is+not+nil
    volumes?type=host volume/host/VOLUME";

/// The first place where the replay's answer differs. It may have further fields, and lack those that are zero.
fn difference(real: &Value, replayed: &Value) -> Option<String> {
    let is_zero =
        |value: &Value| [json!(null), json!(0), json!(""), json!(false), json!([]), json!({})].contains(value);
    let within = |name: &dyn std::fmt::Display, real, replayed| Some(format!("/{name}{}", difference(real, replayed)?));
    match (real, replayed) {
        (Value::Object(fields), Value::Object(_)) => {
            fields.iter().find_map(|(key, real)| within(key, real, &replayed[key]))
        }
        (Value::Array(real), Value::Array(replayed)) if real.len() == replayed.len() => {
            real.iter().zip(replayed).enumerate().find_map(|(i, (real, replayed))| within(&i, real, replayed))
        }
        // In a state, an unset time is Go's zero time.
        (Value::Null, _) if replayed == "0001-01-01T00:00:00Z" => None,
        _ if real == replayed || is_zero(real) && replayed.is_null() => None,
        _ => Some(format!(" is {replayed}, not {real}")),
    }
}

/// `None` if the server has moved on from `index`.
pub fn compare(agent: &Agent, ui: &ServedUi, index: u64) -> Option<()> {
    let mut paths = with_ids(agent, PATHS);
    if agent.version != "1.7.7" {
        paths += &format!(" {NEWER_PATHS}").replace("VOLUME", text(&agent.get("volumes?type=host")[0], "ID"));
    }
    let port = ui.host().split_once(':').unwrap().1.parse().unwrap();
    let differences: Vec<_> = paths
        .split_whitespace()
        .filter_map(|path| {
            let mut real = agent.get(path);
            assert_ne!(real, json!([]), "{path}");
            // A server takes the times of a plugin from its own clock.
            if let Some(plugin) = real.as_object_mut().filter(|_| path.starts_with("plugin/")) {
                plugin.retain(|key, _| !key.ends_with("Time"));
            }
            let replayed =
                http::request(port, ui.token(), "GET", path, &Value::Null).map_or_else(Value::from, |it| it.body);
            Some(format!("{path}: {}", difference(&real, &replayed)?))
        })
        .collect();
    (last_change(agent) == index).then(|| assert!(differences.is_empty(), "{differences:#?}"))
}
