//! A variable is encrypted with a root key that is no longer in the keyring.

use super::*;
use crate::doctor::causes::Deed;
use crate::doctor::charts::acts::ActTarget;
use crate::entry::body::details::VariableDetails;
use crate::fsm::table::{TableName, global};

pub struct MissingKey;

impl Check for MissingKey {
    fn name(&self) -> &'static str {
        "missing_key"
    }

    fn row<'e>(&self, _: &'e RowKey, row: &'e TableRow, exam: &'e Exam<'e>) -> Option<Symptom<'e>> {
        row.variable()?;
        let id = exam.stored.value(row.origin).read::<VariableDetails<'_>>().key_id.into_owned();
        if id.is_empty() || exam.state.row(TableName::RootKeys, &global(&id)).is_some() {
            return None;
        }
        symptom(move || {
            let object = &format!("the root key {}", short(&id));
            let cause = exam.deletion(&ActTarget::RootKey(id), Deed { verb: "removed", object, rest: "" });
            let since = cause.as_ref().map_or(exam.by_now(), |cause| cause.at());
            Diagnosis::error(since, format!("cannot be decrypted: {object} is not in the keyring")).because(|| cause)
        })
    }
}
