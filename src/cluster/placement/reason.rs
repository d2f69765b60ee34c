//! Sums up what several nodes have instead of one need, without secrets. Ledgers store these types, and JSON shows
//! them.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::need::{Hurdle, Lack, Need};
use super::request::{NodeFit, UnmetNeed};
use crate::cluster::acts::node_changes::shown_property;

/// A reason has at most this many values, and this many names of nodes.
pub(super) const SHOWN: usize = 3;
/// Only this many characters count for the similarity of two texts, which bounds the time.
pub(super) const LONGEST_COMPARED: usize = 100;

/// One unmet need, and what a set of nodes has instead.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NeedReason {
    pub need: Need,
    pub lack: Lack,
    /// The nodes that the values are from.
    pub nodes: NodeSample,
    pub scope: ReasonScope,
    /// What the nodes have instead. The value that is most similar to the wanted one is first.
    pub has: Vec<CountedValue>,
    /// The nodes have more values than `has` lists.
    pub has_more: bool,
    /// How many of the nodes lack the property for which the others have the values.
    pub unset: usize,
    /// The most that one of the nodes has of an exhausted resource, whether in use or free.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capacity: Option<i64>,
    /// What keeps the group from the nearest of the nodes that meet this need.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub elsewhere: Option<Box<NeedReason>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReasonScope {
    /// The reason holds for every node of the cluster.
    Cluster,
    /// The reason holds for every node of the job's pool.
    Pool,
    /// The reason is given only for the nodes that it names.
    Some,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NodeSample {
    pub count: usize,
    /// The first few names in the alphabet.
    pub names: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CountedValue {
    /// `None` stands for all values that are hidden.
    pub value: Option<String>,
    pub nodes: usize,
}

impl NodeSample {
    pub(super) fn of(fits: &[&NodeFit<'_>]) -> Self {
        let mut names: Vec<_> = fits.iter().map(|fit| &fit.node.name).collect();
        if names.len() > SHOWN {
            names.select_nth_unstable(SHOWN);
            names.truncate(SHOWN);
        }
        names.sort();
        NodeSample { count: fits.iter().map(|fit| fit.weight).sum(), names: names.into_iter().cloned().collect() }
    }
}

impl NeedReason {
    /// Sums up the nodes among `fits` that fall short in the same way as the example.
    pub fn of<'f>(
        example: &UnmetNeed<'_>,
        fits: impl IntoIterator<Item = &'f NodeFit<'f>>,
        scope: ReasonScope,
    ) -> Self {
        let need = example.need;
        let (nodes, shortcomings): (Vec<_>, Vec<_>) =
            fits.into_iter().filter_map(|fit| Some((fit, &fit.find(example)?.has))).unzip();
        let lack = if shortcomings.iter().any(|shortcoming| shortcoming.lack == Lack::Different) {
            Lack::Different
        } else {
            example.has.lack
        };
        let capacity =
            shortcomings.iter().filter_map(|shortcoming| shortcoming.amounts).map(|amounts| amounts.capacity).max();
        let mut counts = BTreeMap::<&str, usize>::new();
        let mut unset = 0;
        for (fit, shortcoming) in nodes.iter().zip(&shortcomings) {
            if shortcoming.lack != lack {
                unset += fit.weight;
                continue;
            }
            for value in &shortcoming.values {
                *counts.entry(value).or_default() += fit.weight;
            }
        }
        let mut has = without_secrets(counts, need, lack);
        has.sort_by_cached_key(|counted| {
            let wanted = need.wanted(lack);
            let least_distance =
                counted.value.as_ref().and_then(|value| wanted.iter().map(|text| distance(value, text)).min());
            (counted.value.is_none(), least_distance, Reverse(counted.nodes))
        });
        let has_more = has.len() > SHOWN;
        has.truncate(SHOWN);
        NeedReason {
            need: need.clone(),
            lack,
            nodes: NodeSample::of(&nodes),
            scope,
            has,
            has_more,
            unset,
            capacity,
            elsewhere: None,
        }
    }

    pub fn hurdle(&self) -> Hurdle {
        self.need.hurdle(self.lack)
    }
}

/// Hides the values that may be secret. Only the value of a property can be; other values are names, or messages whose
/// secrets were removed when they were read.
fn without_secrets(counts: BTreeMap<&str, usize>, need: &Need, lack: Lack) -> Vec<CountedValue> {
    let mut shown = BTreeMap::<Option<String>, usize>::new();
    for (value, count) in counts {
        let value = match need.property() {
            Some(property) if lack != Lack::Missing && !property.starts_with("node.") => {
                shown_property(property, value)
            }
            _ => Some(value.to_owned()),
        };
        *shown.entry(value).or_default() += count;
    }
    shown.into_iter().map(|(value, nodes)| CountedValue { value, nodes }).collect()
}

/// Returns how different two texts are, from 0 to 1000.
fn distance(a: &str, b: &str) -> u32 {
    let [a, b] =
        [a, b].map(|text| text.chars().take(LONGEST_COMPARED).map(|c| c.to_ascii_lowercase()).collect::<String>());
    (1000.0 * (1.0 - strsim::jaro_winkler(&a, &b))) as u32
}

/// Keeps the names that a reason would show, and one more, which shows that there are others.
pub(super) fn most_similar<'t>(names: impl Iterator<Item = &'t str>, wanted: &str) -> Vec<String> {
    let mut names: Vec<_> = names.collect();
    names.sort_by_cached_key(|name| (distance(name, wanted), *name));
    names.into_iter().take(SHOWN + 1).map(str::to_owned).collect()
}
