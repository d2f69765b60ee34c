//! A variable is encrypted with a root key that is no longer in the keyring.

use super::*;
use crate::cluster::health::acts::ActTarget;
use crate::entry::body::details::VariableDetails;
use crate::fsm::table::{TableName, global};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MissingKey {
    /// The short ID of the root key.
    key: String,
}

impl Check for MissingKey {
    const INFO: CheckInfo = CheckInfo {
        plural: Some(PluralPhrase { present: "cannot be decrypted", past: "could not be decrypted" }),
        ..CheckInfo::new("missing_key")
    };
    const GATE: GateRole = GateRole::NotAboutJobs;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Never,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn row<'e>(_: &'e RowKey, row: &'e TableRow, cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        row.variable()?;
        let id = cluster.stored.value(row.origin).read::<VariableDetails<'_>>().key_id.into_owned();
        if id.is_empty() || cluster.state.row(TableName::RootKeys, &global(&id)).is_some() {
            return None;
        }
        found(move || {
            let key = short(&id);
            let object = &format!("the root key {key}");
            let act = cluster.deletion(&ActTarget::RootKey(id.clone()), ChangedObject::RootKey { id });
            let since = act.as_ref().map_or(cluster.by_now(), |act| act.at());
            let error = SharedError::exact(&format!("{object} is not in the keyring"));
            Diagnosis::new(since, MissingKey { key }).effect(SymptomEffect::Stuck).with_error(error).set_by(|| act)
        })
    }

    fn words(&self, tense: Tense) -> String {
        format!("{} be decrypted", tense.pick("cannot", "could not"))
    }

    fn reason(&self, Wording { tense, .. }: Wording) -> Option<String> {
        Some(format!("the root key {} {} not in the keyring", self.key, tense.is()))
    }
}
