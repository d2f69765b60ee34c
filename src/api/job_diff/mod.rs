//! Computes the difference between two versions of a job, as a server does for `nomad job history -p`.
//!
//! `JobDiffer` walks both versions block by block. `blocks.rs` lists the blocks in the server's order, and `fields.rs`
//! compares the fields of one block as text. `written.rs` finds the fields that the server wrote, so that the diff
//! omits those that only a newer Nomad has.

mod blocks;
mod fields;
mod written;

use std::cell::RefCell;
use std::sync::Arc;

use serde::Serialize;
use serde_json::json;

use super::ApiCall;
use super::reply::ApiResult;
use crate::entry::redact::{Redactor, Secrecy};
use crate::evidence::msgpack::Reader;
use crate::fsm::row::Job;
use crate::rows::{Bodies, Row};
use blocks::{BlockForm, GROUPS, INLINE_MAPS, JOB, JobBlock, TASKS};
use fields::{DiffType, FieldDiff, FlatFields};
use written::WrittenFields;

/// The old and the new version of a block. A side on which the block does not exist is null.
type Sides<'r> = [&'r Row; 2];

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct BlockDiff {
    #[serde(rename = "Type")]
    kind: DiffType,
    name: String,
    fields: Vec<FieldDiff>,
    objects: Vec<BlockDiff>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    tasks: Vec<BlockDiff>,
}

impl BlockDiff {
    fn is_changed(&self) -> bool {
        self.kind != DiffType::None
    }

    fn sort_key(&self) -> impl Iterator<Item = [&str; 3]> {
        self.fields.iter().map(|field| [&*field.name, &field.old, &field.new])
    }
}

pub(super) struct JobDiffer<'a> {
    redactor: &'a RefCell<Redactor>,
    written: WrittenFields,
    /// True if the diff imitates Nomad 1.7, which compares fewer blocks and fields.
    is_old_server: bool,
}

impl<'a> JobDiffer<'a> {
    pub fn new(call: &ApiCall<'a>, versions: &[&Arc<Job>]) -> ApiResult<Self> {
        let mut written = WrittenFields::default();
        for job in versions {
            let body = call.bodies.body(job.origin)?;
            // Building the job's row has already reported a body that cannot be decoded.
            let _ = written.read(&mut Reader::at(&body.bytes, body.offset), JOB.key.as_bytes(), 0);
        }
        Ok(JobDiffer { redactor: &call.api.redactor, written, is_old_server: call.is_old_server() })
    }

    /// Returns the diff between two versions of a job, in the form of Nomad's API.
    pub fn diff_job(&self, old: &Row, new: &Row) -> Row {
        self.redactor.borrow_mut().enter_record(Row::secrets_of([old, new], Secrecy::ROW));
        let job = self.diff_block(&JOB, [old, new], Secrecy::ROW);
        let groups = self.diff_groups_or_tasks(&GROUPS, [old, new]);
        self.redactor.borrow_mut().leave_record();
        let kind = if groups.iter().any(BlockDiff::is_changed) { DiffType::Edited } else { job.kind };
        json!({"Type": kind, "ID": new["ID"], "Fields": job.fields, "Objects": job.objects, "TaskGroups": groups})
            .into()
    }

    /// Compares the groups of a job or the tasks of a group. Unlike other blocks, they are listed even if unchanged.
    fn diff_groups_or_tasks(&self, block: &JobBlock, parents: Sides<'_>) -> Vec<BlockDiff> {
        let diff = |sides: Sides<'_>| BlockDiff {
            name: sides.iter().find_map(|side| side["Name"].as_text()).unwrap_or_default().into(),
            tasks: self.diff_groups_or_tasks(&TASKS, sides),
            ..self.diff_block(block, sides, Secrecy::ROW)
        };
        let mut diffs: Vec<_> = pair_blocks(block, parents).into_iter().map(diff).collect();
        diffs.sort_by(|a, b| a.name.cmp(&b.name));
        diffs
    }

    fn diff_block(&self, block: &JobBlock, sides: Sides<'_>, secrecy: Secrecy) -> BlockDiff {
        let [old, new] = sides.map(|side| self.flat_fields(block, side, secrecy));
        let mut fields = old.diff(&new, &mut self.redactor.borrow_mut());
        fields.retain(|field| block.has_context || field.kind != DiffType::None);
        let objects: Vec<_> =
            block.children.iter().flat_map(|child| self.diff_children(child, sides, secrecy)).collect();
        let shows_change =
            fields.iter().any(|field| field.kind != DiffType::None) || objects.iter().any(BlockDiff::is_changed);
        let kind = match sides {
            [old, new] if old == new => DiffType::None,
            [Row::Null, _] => DiffType::Added,
            [_, Row::Null] => DiffType::Deleted,
            // Only these two blocks need a visible change. The others count as edited even if the change is not shown.
            _ if ["Job", "Update"].contains(&block.key) && !shows_change => DiffType::None,
            _ => DiffType::Edited,
        };
        BlockDiff { kind, name: block.name.into(), fields, objects, tasks: Vec::new() }
    }

    /// Compares the blocks of one kind inside a parent, and returns those that the diff shows.
    fn diff_children(&self, block: &JobBlock, parents: Sides<'_>, parent_secrecy: Secrecy) -> Vec<BlockDiff> {
        if self.is_old_server && ["Migrate", "VolumeMounts", "TransparentProxy"].contains(&block.key) {
            return Vec::new();
        }
        let (list_secrecy, _form) = parent_secrecy.value(block.key.as_bytes());
        let secrecy = list_secrecy.item();
        if block.form == BlockForm::Members {
            return self.diff_string_set(block, parents, secrecy).into_iter().collect();
        }
        let diffs = pair_blocks(block, parents).into_iter().map(|sides| self.diff_block(block, sides, secrecy));
        let mut diffs: Vec<_> = diffs.filter(|diff| diff.is_changed() || block.key == "TransparentProxy").collect();
        diffs.sort_by(|a, b| a.fields.len().cmp(&b.fields.len()).then_with(|| a.sort_key().cmp(b.sort_key())));
        diffs
    }

    /// Compares a set of strings, such as the tags of a service. Returns `None` if the diff does not show the set.
    fn diff_string_set(&self, block: &JobBlock, parents: Sides<'_>, secrecy: Secrecy) -> Option<BlockDiff> {
        let [old, new] = parents.map(|parent| {
            let mut members = FlatFields::default();
            for member in parent.list(block.key) {
                members.add(member.as_text().unwrap_or_default().into(), member, secrecy);
            }
            members
        });
        let mut fields = old.diff(&new, &mut self.redactor.borrow_mut());
        fields.sort_by_key(|field| field.kind != DiffType::Added);
        for field in &mut fields {
            field.name = block.name.into();
        }
        let has_added = fields.iter().any(|field| field.kind == DiffType::Added);
        let has_deleted = fields.iter().any(|field| field.kind == DiffType::Deleted);
        let kind = match (has_added, has_deleted) {
            (true, true) => DiffType::Edited,
            (true, false) => DiffType::Added,
            (false, true) => DiffType::Deleted,
            _ if block.has_context && !fields.is_empty() => DiffType::None,
            _ => return None,
        };
        Some(BlockDiff { kind, name: block.name.into(), fields, objects: Vec::new(), tasks: Vec::new() })
    }

    /// Returns the fields of one version of a block that a server compares. Nested blocks are compared separately.
    fn flat_fields(&self, block: &JobBlock, row: &Row, secrecy: Secrecy) -> FlatFields {
        let mut fields = FlatFields::default();
        // A row leaves out an empty host name, but a server's diff has that field.
        if block.key == "Networks" {
            fields.add("Hostname".into(), &"".into(), secrecy);
        }
        for (key, value) in row.fields().filter(|(key, _)| !block.omitted.split(' ').any(|omitted| omitted == key)) {
            let (secrecy, _form) = secrecy.value(key.as_bytes());
            let mut add = |value: &Row| fields.add(key.to_string(), value, secrecy);
            match value {
                _ if block.form == BlockForm::Flat => add(value),
                Row::Object(_) if INLINE_MAPS.contains(&&**key) => add(value),
                Row::List(items) if block.key == "DNS" && !items.is_empty() => {
                    add(&items.iter().filter_map(Row::as_text).collect::<Vec<_>>().join(",").into());
                }
                Row::Object(_) | Row::List(_) => {}
                Row::Null if key == "StopOnClientAfter" => add(&"".into()),
                _ if self.is_old_server && key == "IgnoreCollision" => {}
                _ if self.written.lacks(block.key, key) => {}
                _ => add(value),
            }
        }
        fields
    }
}

/// Matches the old blocks of one kind with the new ones. An added or a deleted block is paired with null.
fn pair_blocks<'r>(block: &JobBlock, parents: Sides<'r>) -> Vec<Sides<'r>> {
    let identifying_fields = match block.form {
        BlockForm::Paired(sets) => sets,
        BlockForm::Unpaired => &[],
        BlockForm::Single | BlockForm::Members | BlockForm::Flat => {
            return vec![parents.map(|parent| null_if_empty(&parent[block.key]))];
        }
    };
    let [mut old, mut new] = parents.map(|parent| blocks_in(&parent[block.key]));
    let mut pairs = take_pairs(&mut old, &mut new, |old, new| old == new);
    for keys in identifying_fields {
        pairs.extend(take_pairs(&mut old, &mut new, |old, new| keys.split(' ').all(|key| old[key] == new[key])));
    }
    pairs.extend(new.into_iter().map(|new| [&Row::Null, new]));
    pairs.extend(old.into_iter().map(|old| [old, &Row::Null]));
    pairs
}

fn null_if_empty(row: &Row) -> &Row {
    if row.is_empty() { &Row::Null } else { row }
}

/// Returns the items of a list, or the values of a map.
fn blocks_in(collection: &Row) -> Vec<&Row> {
    match collection {
        Row::List(items) => items.iter().collect(),
        _ => collection.fields().map(|(_, value)| value).collect(),
    }
}

/// Pairs each old block with the first new block that matches it, and removes both from their lists.
fn take_pairs<'r>(
    old: &mut Vec<&'r Row>,
    new: &mut Vec<&'r Row>,
    is_match: impl Fn(&Row, &Row) -> bool,
) -> Vec<Sides<'r>> {
    let mut pairs = Vec::new();
    for old_block in std::mem::take(old) {
        match new.iter().position(|new_block| is_match(old_block, new_block)) {
            Some(position) => pairs.push([old_block, new.remove(position)]),
            None => old.push(old_block),
        }
    }
    pairs
}
