//! A variable is encrypted with a root key that is no longer in the keyring.

use super::*;
use crate::doctor::causes::ActWords;
use crate::doctor::tracker::acts::ActTarget;
use crate::entry::body::details::VariableDetails;
use crate::fsm::table::{TableName, global};

pub struct MissingKey;

impl Check for MissingKey {
    fn name(&self) -> &'static str {
        "missing_key"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow { finds: "a variable whose root key was removed", severity: ManualSeverity::Error }
    }

    fn of_several(&self, tense: Tense) -> Option<&'static str> {
        Some(tense.pick("cannot be decrypted", "could not be decrypted"))
    }

    fn row<'e>(&self, _: &'e RowKey, row: &'e TableRow, cluster: &'e ClusterView<'e>) -> Option<Symptom<'e>> {
        row.variable()?;
        let id = cluster.stored.value(row.origin).read::<VariableDetails<'_>>().key_id.into_owned();
        if id.is_empty() || cluster.state.row(TableName::RootKeys, &global(&id)).is_some() {
            return None;
        }
        symptom(move || {
            let object = &format!("the root key {}", short(&id));
            let cause = cluster.deletion(&ActTarget::RootKey(id), ActWords { verb: "removed", object, rest: "" });
            let since = cause.as_ref().map_or(cluster.by_now(), |cause| cause.at());
            let (object, error) = (object.clone(), SharedError::exact(&format!("{object} is not in the keyring")));
            Diagnosis::error(since, move |t| {
                format!("{} be decrypted: {object} {} not in the keyring", t.pick("cannot", "could not"), t.is())
            })
            .with_error(error)
            .because(|| cause)
        })
    }
}
