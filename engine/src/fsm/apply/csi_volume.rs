//! Applies the messages about CSI volumes and their claims (docs/nomad/state-rows.md 6.7).

use super::*;
use crate::entry::body::volume::{
    CsiVolumeBody, CsiVolumeClaim, CsiVolumeClaimBatch, CsiVolumeDeregister, CsiVolumeRegister,
};
use crate::fsm::csi::{Refreshed, TAKEN, Volume};

const TABLE: TableName = TableName::CsiVolumes;

impl Txn<'_> {
    fn volume(&self, key: &RowKey) -> Option<&Volume> {
        self.state.row(TABLE, key)?.volume()
    }

    pub(super) fn csi_volume_register(&mut self, request: &CsiVolumeRegister<'_>) -> ApplyResult {
        self.atomically(|txn| {
            for body in &request.volumes {
                txn.register_volume(body)?;
            }
            txn.applied_to("csi_volumes")
        })
    }

    fn register_volume(&mut self, body: &CsiVolumeBody<'_>) -> TxnResult {
        if self.lacks_row(TableName::Namespaces, &body.namespace) {
            refuse!("volume {} is in nonexistent namespace {:?}", body.id, body.namespace);
        }
        let key = RowKey::new(&*body.namespace, &*body.id);
        let volume = volume_of(body);
        let old = self.volume(&key);
        let identity =
            |volume: &Volume| [volume.external_id.clone(), volume.plugin_id.clone(), volume.plugin.provider.clone()];
        if old.is_some_and(|old| identity(old) != identity(&volume)) {
            refuse!("volume {key} is another one: its identity cannot be changed");
        }
        if old.is_some_and(Volume::is_in_use) && !self.switch(Rules::claimed_volume_updated) {
            refuse!("volume cannot be updated while in use ({key})");
        }
        // An update keeps the CreateIndex that the request carries, and not the stored one.
        let indexes = self.new_indexes(if old.is_some() { Some(Index(body.create_index)) } else { None });
        let row = TableRow { indexes, ..self.new_row(body.at, Detail::Volume(volume)) };
        self.put_row(TABLE, &key, row);
        Ok(())
    }

    pub(super) fn csi_volume_deregister(&mut self, request: &CsiVolumeDeregister<'_>) -> ApplyResult {
        self.atomically(|txn| {
            for id in &request.ids {
                let key = RowKey::new(or_default(&request.namespace), &**id);
                let Some(volume) = txn.volume(&key) else {
                    if txn.may_lack_rows {
                        continue;
                    }
                    refuse!("volume not found: {}", key.id);
                };
                if volume.is_in_use() && !(request.force && txn.is_claimed_only_by_ended_allocs(volume)) {
                    refuse!("volume {key} is in use");
                }
                txn.delete_row(TABLE, &key);
            }
            txn.applied_to("csi_volumes")
        })
    }

    fn is_claimed_only_by_ended_allocs(&self, volume: &Volume) -> bool {
        let mut allocs = volume.read_allocs.iter().chain(&volume.write_allocs);
        allocs.all(|id| self.state.alloc(id).is_none_or(|alloc| alloc.is_terminal()))
    }

    /// Applies CSIVolumeClaimBatch (39). Each claim is a transaction, and the first refused claim ends the batch.
    pub(super) fn csi_volume_claim_batch(&mut self, request: &CsiVolumeClaimBatch<'_>) -> ApplyResult {
        if request.claims.is_empty() {
            return Ok(Outcome::NoEffect("it has no claim".into()));
        }
        for claim in &request.claims {
            self.atomically(|txn| txn.claim_volume(claim))?;
        }
        Ok(Outcome::Applied)
    }

    pub(super) fn claim_volume(&mut self, request: &CsiVolumeClaim<'_>) -> TxnResult {
        let key = RowKey::new(or_default(&request.namespace), &*request.volume_id);
        let Some(volume) = self.volume(&key) else {
            refuse!("volume not found: {}", key.id);
        };
        let mut volume = volume.clone();
        self.refresh_from_plugin(&mut volume);
        self.release_ended(&mut volume);
        volume.rebuilt = true;
        let alloc = Id::new(&request.allocation_id);
        if alloc.is_empty() && request.state == TAKEN && self.switch(Rules::claim_needs_alloc) {
            refuse!("Unknown allocation: the claim on volume {key} names none");
        }
        // A claim without an allocation still writes the row, which wakes the volume's watchers.
        if !alloc.is_empty() {
            let exists = self.state.alloc(&alloc).is_some() || self.may_lack_rows;
            let claimed = volume.claim(&alloc, exists, request);
            claimed.map_err(|why| Refusal(format!("allocation {alloc} cannot claim volume {key}: {why}")))?;
        }
        volume.modify_time = request.timestamp;
        self.change_row(TABLE, &key, Detail::Volume(volume));
        self.bump_index("csi_volumes");
        Ok(())
    }

    /// Copies the provider and the health of a volume's plugin into the volume.
    fn refresh_from_plugin(&self, volume: &mut Volume) {
        let row = self.state.row(TableName::CsiPlugins, &global(&volume.plugin_id));
        let Some(plugin) = row.and_then(|row| row.plugin()) else {
            volume.plugin.controllers_healthy = 0;
            volume.plugin.nodes_healthy = 0;
            volume.plugin.schedulable = false;
            return;
        };
        volume.plugin = Refreshed {
            provider: plugin.provider.clone(),
            provider_version: plugin.version.clone(),
            controller_required: plugin.controller_required,
            controllers_healthy: plugin.controllers.healthy,
            controllers_expected: plugin.controllers.expected,
            nodes_healthy: plugin.nodes.healthy,
            nodes_expected: plugin.nodes.expected,
            schedulable: plugin.nodes.healthy > 0 && (!plugin.controller_required || plugin.controllers.healthy > 0),
        };
    }

    /// Adds a past claim for each allocation that has ended or is gone. Before 1.11, an allocation also counts as ended
    /// once it is told to stop.
    fn release_ended(&self, volume: &mut Volume) {
        let allocs = volume.read_allocs.iter().chain(&volume.write_allocs);
        let has_ended = |alloc: &Alloc| {
            alloc.is_client_terminal() || (alloc.is_terminal() && !self.switch(Rules::claim_outlasts_stop))
        };
        let ended = allocs.filter(|id| self.state.alloc(id).is_none_or(|alloc| has_ended(alloc)));
        volume.past_claims.extend(ended.cloned());
    }
}

pub(in crate::fsm) fn volume_of(body: &CsiVolumeBody<'_>) -> Volume {
    let capabilities = body
        .capabilities
        .iter()
        .map(|capability| ((*capability.attachment_mode).into(), (*capability.access_mode).into()));
    Volume {
        external_id: (*body.external_id).into(),
        plugin_id: (*body.plugin_id).into(),
        plugin: Refreshed {
            provider: (*body.provider).into(),
            provider_version: (*body.provider_version).into(),
            controller_required: body.controller_required,
            controllers_healthy: body.controllers_healthy,
            controllers_expected: body.controllers_expected,
            nodes_healthy: body.nodes_healthy,
            nodes_expected: body.nodes_expected,
            schedulable: body.schedulable,
        },
        resource_exhausted: body.resource_exhausted,
        access_mode: (*body.access_mode).into(),
        attachment_mode: (*body.attachment_mode).into(),
        capabilities: capabilities.collect(),
        read_allocs: ids(&body.read_allocs),
        write_allocs: ids(&body.write_allocs),
        past_claims: ids(&body.past_claims),
        rebuilt: false,
        modify_time: body.modify_time,
    }
}

fn ids(allocs: &Pairs<WireText<'_>, WireOffset>) -> BTreeSet<Id> {
    allocs.iter().map(|(id, _)| Id::new(id)).collect()
}
