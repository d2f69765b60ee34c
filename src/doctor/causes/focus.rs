//! Orders the changes of an update, so that the one which bears on the symptom comes first.
//!
//! The order is only for the reader. No decision about a cause or a repair depends on it.

use std::sync::Arc;

use super::candidate::Candidate;
use super::evidence::CauseEvidence;
use crate::cluster::acts::job_changes::JobChange;
use crate::cluster::acts::job_settings::{SettingChange, SettingEdit};
use crate::cluster::model::fields::suspects::SuspectFields;
use crate::cluster::model::fields::values_at;
use crate::cluster::model::texts::texts_in;
use crate::cluster::model::{JobModel, TaskModel};
use crate::doctor::cluster::acts::{ActChange, KnownAct};
use crate::doctor::cluster::versions::JobVersion;
use crate::rows::Row;

/// The part of a job at which a symptom points.
#[derive(Clone, Copy)]
pub struct ChangeFocus<'f> {
    pub group: &'f str,
    /// `None` stands for any task of the group.
    pub task: Option<&'f str>,
    /// The fields that can cause the symptom, in the order of their likelihood.
    pub fields: SuspectFields,
    /// The names in the error or in the scheduler's reason.
    pub subjects: &'f [String],
}

/// The change that bears most on the symptom sorts first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ChangeRank {
    /// The change is in another task or group.
    is_elsewhere: bool,
    /// The error does not name the new value.
    is_unnamed: bool,
    /// The position of the changed field among the suspect fields.
    field_position: usize,
}

impl<'f> ChangeFocus<'f> {
    pub fn on(group: &'f str, fields: SuspectFields) -> Self {
        ChangeFocus { group, task: None, fields, subjects: &[] }
    }

    /// Proposes a version as [`Candidate::update`] does, with its changes in order.
    pub fn update(self, version: JobVersion<'_>, evidence: CauseEvidence) -> Option<Candidate> {
        let candidate = Candidate::update(version, evidence)?;
        Some(Candidate { act: self.ordered(candidate.act, version.row()), ..candidate })
    }

    /// Returns the act that made a version, with its changes in order.
    pub fn act(self, version: JobVersion<'_>) -> KnownAct {
        self.ordered(version.act(), version.row())
    }

    fn ordered(self, mut act: KnownAct, job: &Row) -> KnownAct {
        if let ActChange::Updated { changes, .. } | ActChange::Reverted { changes, .. } =
            &mut Arc::make_mut(&mut act.what).change
        {
            self.sort(changes, job);
        }
        act
    }

    fn sort(self, changes: &mut [JobChange], job: &Row) {
        let tasks = JobModel::of(job).select_tasks(self.group, self.task);
        let mut rows: Vec<_> = tasks.iter().map(|task| task.row()).collect();
        if let (None, Some(group)) = (self.task, JobModel::of(job).group(self.group)) {
            rows.extend([group.row(), job]);
        }
        for change in changes.iter_mut() {
            if let JobChange::Block { settings, .. } | JobChange::Field { settings, .. } = change {
                settings.listed.sort_by_cached_key(|setting| self.rank_of_setting(setting, &rows));
            }
        }
        changes.sort_by_cached_key(|change| self.rank(change, &tasks, &rows));
    }

    fn rank(self, change: &JobChange, tasks: &[TaskModel<'_>], rows: &[&Row]) -> ChangeRank {
        let rank = match change.settings().and_then(|settings| settings.listed.first()) {
            Some(setting) => self.rank_of_setting(setting, rows),
            None => self.rank_of_path(&change.path(), rows),
        };
        let is_in_focus = |name: &str| name == self.group || tasks.iter().any(|task| task.name() == name);
        ChangeRank { is_elsewhere: !change.within().is_none_or(is_in_focus), ..rank }
    }

    fn rank_of_setting(self, setting: &SettingChange, rows: &[&Row]) -> ChangeRank {
        let mut rank = self.rank_of_path(&setting.path.iter().map(|step| &*step.field).collect::<Vec<_>>(), rows);
        let shown = match &setting.how {
            SettingEdit::Value { to, .. } => Some(to),
            _ => setting.path.last().and_then(|step| step.item.as_ref()),
        };
        if shown.is_some_and(|text| self.has_subject(text)) {
            rank.is_unnamed = false;
        }
        rank
    }

    /// Ranks the change of a field. `rows` are the parts of the job in focus. Their values show whether the error names
    /// one that is too secret to be in the change.
    fn rank_of_path(self, path: &[&str], rows: &[&Row]) -> ChangeRank {
        let is_named = !path.is_empty() && texts_in(values_at(rows, path)).iter().any(|text| self.has_subject(text));
        let field_position = self.fields.rank(path).unwrap_or(usize::MAX);
        ChangeRank { is_elsewhere: false, is_unnamed: !is_named, field_position }
    }

    fn has_subject(self, text: &str) -> bool {
        self.subjects.iter().any(|subject| text.contains(subject))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::cluster::acts::job_changes::changes;
    use crate::cluster::words::job_changes;

    fn first_change(fields: SuspectFields, subjects: &[String]) -> String {
        let [old, new] = [1, 2].map(|n| {
            let proxy = json!({"Name": "proxy", "Config": {"image": format!("proxy:{n}")}});
            let config = json!({"args": [n], "image": format!("app:{n}"), "mount": [{"source": format!("/srv/{n}")}]});
            let app = json!({"Name": "app", "Config": config, "Resources": {"MemoryMB": n}});
            Row::from(json!({"TaskGroups": [{"Name": "web", "Tasks": [proxy, app]}]}))
        });
        let mut changes = changes(&old, &new);
        ChangeFocus { group: "web", task: Some("app"), fields, subjects }.sort(&mut changes, &new);
        job_changes(&changes).remove(0)
    }

    #[test]
    fn the_change_at_which_the_symptom_points_comes_first() {
        assert_eq!(first_change(SuspectFields::Usual, &[]), "app image app:1 → 2");
        assert_eq!(first_change(SuspectFields::MemoryLimit, &[]), "app memory 1 → 2");
        assert_eq!(first_change(SuspectFields::Usual, &["/srv/2".to_owned()]), "app config mount changed");
    }
}
