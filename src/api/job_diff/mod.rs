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

/// The old and the new form of a block. A missing one is null.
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
    /// Compares as Nomad 1.7 does.
    is_old: bool,
}

impl<'a> JobDiffer<'a> {
    pub fn new(call: &ApiCall<'a>, versions: &[&Arc<Job>]) -> ApiResult<Self> {
        let mut written = WrittenFields::default();
        for job in versions {
            let body = call.bodies.body(job.origin)?;
            // Building the job's row has already reported a body that cannot be decoded.
            let _ = written.read(&mut Reader::at(&body.bytes, body.offset), JOB.key.as_bytes(), 0);
        }
        Ok(JobDiffer { redactor: &call.api.redactor, written, is_old: call.is_old_server() })
    }

    pub fn job(&self, old: &Row, new: &Row) -> Row {
        self.redactor.borrow_mut().enter_record(Row::secrets_of([old, new], Secrecy::ROW));
        let job = self.block(&JOB, [old, new], Secrecy::ROW);
        let groups = self.named(&GROUPS, [old, new]);
        self.redactor.borrow_mut().leave_record();
        let kind = if groups.iter().any(BlockDiff::is_changed) { DiffType::Edited } else { job.kind };
        json!({"Type": kind, "ID": new["ID"], "Fields": job.fields, "Objects": job.objects, "TaskGroups": groups})
            .into()
    }

    /// Groups or tasks, which are listed even if they are unchanged.
    fn named(&self, block: &JobBlock, owners: Sides<'_>) -> Vec<BlockDiff> {
        let diff = |sides: Sides<'_>| BlockDiff {
            name: sides.iter().find_map(|side| side["Name"].as_text()).unwrap_or_default().into(),
            tasks: self.named(&TASKS, sides),
            ..self.block(block, sides, Secrecy::ROW)
        };
        let mut diffs: Vec<_> = pairs(block, owners).into_iter().map(diff).collect();
        diffs.sort_by(|a, b| a.name.cmp(&b.name));
        diffs
    }

    fn block(&self, block: &JobBlock, sides: Sides<'_>, secrecy: Secrecy) -> BlockDiff {
        let [old, new] = sides.map(|side| self.fields(block, side, secrecy));
        let mut fields = old.diff(&new, &mut self.redactor.borrow_mut());
        fields.retain(|field| block.has_context || field.kind != DiffType::None);
        let objects: Vec<_> = block.children.iter().flat_map(|child| self.children(child, sides, secrecy)).collect();
        let shows_change =
            fields.iter().any(|field| field.kind != DiffType::None) || objects.iter().any(BlockDiff::is_changed);
        let kind = match sides {
            [old, new] if old == new => DiffType::None,
            [Row::Null, _] => DiffType::Added,
            [_, Row::Null] => DiffType::Deleted,
            // Other blocks count as edited even if only a part that is not shown has changed.
            _ if ["Job", "Update"].contains(&block.key) && !shows_change => DiffType::None,
            _ => DiffType::Edited,
        };
        BlockDiff { kind, name: block.name.into(), fields, objects, tasks: Vec::new() }
    }

    /// The changed blocks of one kind.
    fn children(&self, block: &JobBlock, owners: Sides<'_>, owner_secrecy: Secrecy) -> Vec<BlockDiff> {
        if self.is_old && ["Migrate", "VolumeMounts", "TransparentProxy"].contains(&block.key) {
            return Vec::new();
        }
        let secrecy = owner_secrecy.value(block.key.as_bytes()).0.item();
        if block.form == BlockForm::Members {
            return self.members(block, owners, secrecy).into_iter().collect();
        }
        let diffs = pairs(block, owners).into_iter().map(|sides| self.block(block, sides, secrecy));
        let mut diffs: Vec<_> = diffs.filter(|diff| diff.is_changed() || block.key == "TransparentProxy").collect();
        diffs.sort_by(|a, b| a.fields.len().cmp(&b.fields.len()).then_with(|| a.sort_key().cmp(b.sort_key())));
        diffs
    }

    fn members(&self, block: &JobBlock, owners: Sides<'_>, secrecy: Secrecy) -> Option<BlockDiff> {
        let [old, new] = owners.map(|owner| {
            let mut members = FlatFields::default();
            for member in owner.list(block.key) {
                members.add(member.as_text().unwrap_or_default().into(), member, secrecy);
            }
            members
        });
        let mut fields = old.diff(&new, &mut self.redactor.borrow_mut());
        fields.sort_by_key(|field| field.kind != DiffType::Added);
        for field in &mut fields {
            field.name = block.name.into();
        }
        let kind = match [DiffType::Added, DiffType::Deleted].map(|kind| fields.iter().any(|field| field.kind == kind))
        {
            [true, true] => DiffType::Edited,
            [true, false] => DiffType::Added,
            [false, true] => DiffType::Deleted,
            _ if block.has_context && !fields.is_empty() => DiffType::None,
            _ => return None,
        };
        Some(BlockDiff { kind, name: block.name.into(), fields, objects: Vec::new(), tasks: Vec::new() })
    }

    fn fields(&self, block: &JobBlock, row: &Row, secrecy: Secrecy) -> FlatFields {
        let mut fields = FlatFields::default();
        // Rows leave out an empty host name.
        if block.key == "Networks" {
            fields.add("Hostname".into(), &"".into(), secrecy);
        }
        for (key, value) in row.fields().filter(|(key, _)| !block.omitted.split(' ').any(|omitted| omitted == key)) {
            let secrecy = secrecy.value(key.as_bytes()).0;
            let mut add = |value: &Row| fields.add(key.to_string(), value, secrecy);
            match value {
                _ if block.form == BlockForm::Flat => add(value),
                Row::Object(_) if INLINE_MAPS.contains(&&**key) => add(value),
                Row::List(items) if block.key == "DNS" && !items.is_empty() => {
                    add(&items.iter().filter_map(Row::as_text).collect::<Vec<_>>().join(",").into());
                }
                Row::Object(_) | Row::List(_) => {}
                Row::Null if key == "StopOnClientAfter" => add(&"".into()),
                _ if self.is_old && key == "IgnoreCollision" => {}
                _ if self.written.lacks(block.key, key) => {}
                _ => add(value),
            }
        }
        fields
    }
}

/// Matches the old blocks of one kind with the new ones.
fn pairs<'r>(block: &JobBlock, owners: Sides<'r>) -> Vec<Sides<'r>> {
    let identities = match block.form {
        BlockForm::Paired(identities) => identities,
        BlockForm::Unpaired => &[],
        _ => {
            return vec![
                owners.map(|owner| Some(&owner[block.key]).filter(|row| !row.is_empty()).unwrap_or(&Row::Null)),
            ];
        }
    };
    let [mut old, mut new] = owners.map(|owner| {
        owner.list(block.key).iter().chain(owner[block.key].fields().map(|(_, row)| row)).collect::<Vec<_>>()
    });
    let mut pairs = Vec::new();
    let mut take = |is_same: &dyn Fn(&Row, &Row) -> bool| {
        old.retain(|old| {
            let found = new.iter().position(|new| is_same(old, new));
            pairs.extend(found.map(|at| [*old, new.remove(at)]));
            found.is_none()
        });
    };
    take(&|old, new| old == new);
    for keys in identities {
        take(&|old, new| keys.split(' ').all(|key| old[key] == new[key]));
    }
    pairs.extend(new.into_iter().map(|new| [&Row::Null, new]));
    pairs.extend(old.into_iter().map(|old| [old, &Row::Null]));
    pairs
}
