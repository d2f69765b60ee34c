//! The state needs a root key whose material is neither in the log nor in the keystore (docs/nomad/storage.md 9.3).

use std::collections::BTreeSet;

use super::*;
use crate::cluster::acts::job_name;
use crate::entry::body::details::{AllocSigningDetails, RootKeyDetails, VariableDetails};
use crate::fsm::id::Id;
use crate::fsm::table::TableName;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct KeyNotInKeystore {
    /// The short IDs of the root keys.
    root_keys: NameList,
    has_active_key: bool,
    /// The variables that these keys have encrypted.
    variables: NameList,
    /// The number of live allocations whose identities these keys have signed.
    signed_allocs: usize,
    /// True if the server may be able to fetch the keys from another one.
    has_peers: bool,
}

impl KeyNotInKeystore {
    /// Returns `None` if nothing needs the keys that the keystore lacks.
    fn find(keystore: &BTreeSet<String>, cluster: &ClusterView<'_>) -> Option<Self> {
        let mut absent = BTreeSet::new();
        let mut needed = BTreeSet::new();
        for (key, row) in cluster.state.rows(TableName::RootKeys) {
            // A redacted backup changes the IDs of its keys, and no file can bring those back.
            if keystore.contains(&*key.id) || !matches!(Id::new(&key.id), Id::Uuid(_)) || may_be_in_log(row, cluster) {
                continue;
            }
            absent.insert(&*key.id);
            if row.root_key().is_some_and(|state| *state == "active") {
                needed.insert(&*key.id);
            }
        }
        if absent.is_empty() {
            return None;
        }
        let has_active_key = !needed.is_empty();
        let mut variables = Vec::new();
        for (name, row) in cluster.state.rows(TableName::Variables) {
            if let Some(key) = absent.get(&*cluster.stored.value(row.origin).read::<VariableDetails<'_>>().key_id) {
                needed.insert(*key);
                variables.push(job_name(name));
            }
        }
        let mut signed_allocs = 0;
        for alloc in cluster.state.untraced().allocs().filter(|alloc| !alloc.is_terminal()) {
            if let Some(key) = absent.get(&*cluster.stored.value(alloc.origin).read::<AllocSigningDetails<'_>>().key_id)
            {
                needed.insert(*key);
                signed_allocs += 1;
            }
        }
        (!needed.is_empty()).then(|| KeyNotInKeystore {
            root_keys: NameList::of(needed.iter().map(short)),
            has_active_key,
            variables: NameList::of(variables),
            signed_allocs,
            has_peers: cluster.tracker.voters.count() != 1,
        })
    }
}

/// Returns true if the key's row has its material, or cannot be read.
fn may_be_in_log(row: &TableRow, cluster: &ClusterView<'_>) -> bool {
    let body = cluster.stored.value(row.origin);
    body.read::<Option<RootKeyDetails<'_>>>().is_none_or(|key| !key.wrapped_keys.is_empty())
}

/// Returns the last restore if it has replaced the cluster to which the keystore belongs. The keystore then has files,
/// but none for a key from the backup.
fn restore_without_keystore(keystore: &BTreeSet<String>, cluster: &ClusterView<'_>) -> Option<Mark> {
    let restore = cluster.tracker.restored?;
    let mut foreign_files = keystore.len();
    let mut has_restored_key = false;
    for (key, row) in cluster.state.rows(TableName::RootKeys) {
        let is_restored = row.indexes.create <= restore.index;
        if keystore.contains(&*key.id) {
            if is_restored {
                return None;
            }
            foreign_files -= 1;
        }
        has_restored_key |= is_restored;
    }
    (has_restored_key && foreign_files > 0).then_some(restore)
}

impl Check for KeyNotInKeystore {
    const INFO: CheckInfo = CheckInfo {
        noun: Some("missing key file"),
        has_answer_in_reason: true,
        ..CheckInfo::new("key_not_in_keystore")
    };
    const GATE: GateRole = GateRole::NotAboutJobs;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Never,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn server_files<'e>(files: &'e ServerFiles, cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        let keystore = files.keystore.as_ref()?;
        let symptom = Self::find(keystore, cluster)?;
        found(move || {
            let restore = restore_without_keystore(keystore, cluster);
            let count = symptom.root_keys.len();
            // A missing key does harm only if no server has it, and the other keystores are unknown.
            let is_only_server = !symptom.has_peers;
            Diagnosis::new(restore.unwrap_or(cluster.now.as_upper_bound()), symptom)
                .effect_if(is_only_server, SymptomEffect::Stuck)
                .magnitude(count)
                .set_by(move || Some(cluster.event(restore?, ChangedObject::Cluster, ActChange::Restored)))
                .next_nomad("operator root keyring list", "", "")
        })
    }

    fn can_judge_files(files: &ServerFiles) -> bool {
        files.keystore.is_some()
    }

    fn words(&self, tense: Tense) -> String {
        let noun = match (self.root_keys.len(), self.has_active_key) {
            (1, true) => "active root key",
            (1, false) => "root key",
            _ => "root keys",
        };
        format!("{} the {noun} {} in its keystore", tense.pick("lacks", "lacked"), self.root_keys)
    }

    fn reason(&self, Wording { tense, .. }: Wording) -> Option<String> {
        let mut losses = Vec::new();
        if self.has_active_key {
            losses.extend(["place allocations", "write variables"].map(String::from));
        }
        if !self.variables.is_empty() {
            let noun = if self.variables.len() == 1 { "variable" } else { "variables" };
            losses.push(format!("read the {noun} {}", self.variables));
        }
        if self.signed_allocs > 0 {
            losses.push(format!("verify the identities of {}", counted(self.signed_allocs, "allocation")));
        }
        let last = losses.pop()?;
        let losses = if losses.is_empty() { last } else { format!("{} or {last}", losses.join(", ")) };
        let files = if self.root_keys.len() == 1 { "file" } else { "files" };
        let effect = format!("it {} {losses}", tense.pick("cannot", "could not"));
        if self.has_peers {
            return Some(format!("unless another server {} the {files}, {effect}", tense.pick("has", "had")));
        }
        let advice = format!("; copy the {files} from the old keystore, and restart the server");
        Some(effect + tense.pick(&advice, ""))
    }
}
