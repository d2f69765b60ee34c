//! Builds a state from the records of a snapshot (docs/nomad/fsm.md 5). Nomad takes each record as it is and recomputes
//! nothing, so a count that was wrong when the snapshot was taken stays wrong.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::apply::{host_volume_of, volume_of};
use super::csi::{Half, JobShares, Plugin};
use super::id::{Id, Word};
use super::job_copies::CopyFinder;
use super::row::{Alloc, Deployment, Eval, Indexes, LastDrain, Node, NodeEvent, Source, Summary};
use super::rules::Rules;
use super::state::{State, fold};
use super::table::{Detail, RowKey, ScalingEvent, Submission, TableName, TableRow};
use super::{Txn, by_name};
use crate::entry::body::alloc::AllocBody;
use crate::entry::body::cluster::{AccessorBody, ClusterMetadata, RootKeyBody, SubmissionBody};
use crate::entry::body::eval::EvalBody;
use crate::entry::body::misc::ConfigBody;
use crate::entry::body::node::NodeBody;
use crate::entry::body::snapshot::{
    IndexBody, JobSummaryBody, PeriodicLaunchBody, RecordBody, ScalingEventBody, ScalingEventsBody, VariablesQuotaBody,
};
use crate::entry::body::volume::{CsiInfoBody, CsiPluginBody, JobDescriptionBody};
use crate::entry::message_type::FIRST_ENTERPRISE_RECORD;
use crate::entry::record_type;
use crate::entry::wire::{Pairs, Wire, WireText};
use crate::evidence::msgpack::{DecodeError, Reader, Result as Decoded, length_of};
use crate::types::{Index, JobKey};

/// These types of record make up most of a snapshot. Each is decoded in one pass before it changes the state, and that
/// pass also finds its end.
const READ_ONCE: [u8; 4] = [record_type::JOB, record_type::EVAL, record_type::ALLOC, record_type::JOB_VERSION];

/// A state that is being restored from a snapshot, and the records that a server would not accept.
#[derive(Debug)]
pub struct Restore {
    rules: Rules,
    index: Index,
    copies: CopyFinder,
    pub state: State,
    /// The number of records of each type that no community release writes. Those records are left out.
    pub unknown: BTreeMap<u8, u64>,
    /// The number of records of each type that servers with these rules do not know. Those records are still restored.
    pub too_new: BTreeMap<u8, u64>,
    /// The damaged records, which are left out. Each has its type, its offset in the stream, and the error.
    pub undecodable: Vec<(u8, u64, DecodeError)>,
}

impl Restore {
    pub fn new(rules: &Rules, index: Index) -> Self {
        Restore {
            rules: rules.clone(),
            index,
            copies: CopyFinder::default(),
            state: State::new(rules.node_pools),
            unknown: BTreeMap::new(),
            too_new: BTreeMap::new(),
            undecodable: Vec::new(),
        }
    }

    /// Returns true if a server with these rules accepts the snapshot.
    pub fn is_accepted(&self) -> bool {
        self.unknown.is_empty() && self.too_new.is_empty() && self.undecodable.is_empty()
    }

    /// Restores one record. `offset` is where its `value` begins in the snapshot's stream.
    pub fn record(&mut self, kind: u8, offset: u64, value: &[u8]) {
        let is_known = self.apply(kind, offset, value, &mut Reader::new(value));
        self.count(kind, offset, is_known);
    }

    /// Restores the record with which `bytes` begin, and returns its length. After an error, nothing has changed.
    pub(crate) fn leading_record(&mut self, kind: u8, offset: u64, bytes: &[u8]) -> Decoded<usize> {
        let mut reader = Reader::new(bytes);
        if READ_ONCE.contains(&kind)
            && let Ok(is_known) = self.apply(kind, offset, bytes, &mut reader)
        {
            self.count(kind, offset, Ok(is_known));
            return Ok(reader.position());
        }
        let length = length_of(bytes)?;
        let (value, _) = bytes.split_at(length);
        self.record(kind, offset, value);
        Ok(length)
    }

    /// Writes a record to the state, and returns false if its type is unknown.
    fn apply<'v>(&mut self, kind: u8, offset: u64, value: &'v [u8], reader: &mut Reader<'v>) -> Decoded<bool> {
        let source = Source::Snapshot(self.index);
        let mut txn = Txn { start: offset, ..Txn::new(&mut self.state, &self.rules, source, value) };
        let is_known = txn.restore(kind, value, reader, &mut self.copies);
        self.state.clear_journal();
        is_known
    }

    /// Notes a record that a server would not accept. `is_known` is the result of [`Self::apply`].
    fn count(&mut self, kind: u8, offset: u64, is_known: Decoded<bool>) {
        match is_known {
            Ok(true) if self.rules.knows_record(kind) => {}
            Ok(true) => *self.too_new.entry(kind).or_default() += 1,
            Ok(false) => *self.unknown.entry(kind).or_default() += 1,
            Err(error) => self.undecodable.push((kind, offset, error)),
        }
    }

    /// Ends the restore. It cancels the active deployments whose job does not exist, as servers do.
    pub fn finish(mut self) -> Self {
        let state = &mut self.state;
        let is_gone = |job: &JobKey| state.job(job).is_none() && state.coverage().is_none();
        let table_index = state.table_indexes().get("deployment").copied().unwrap_or_default();
        let orphaned: Vec<Arc<Deployment>> = state
            .deployments()
            .filter(|deployment| deployment.is_active() && is_gone(&deployment.job))
            .cloned()
            .collect();
        for deployment in orphaned {
            let mut row = Deployment::clone(&deployment);
            row.status = Word::new("cancelled");
            row.description = "Cancelled because job is stopped".into();
            row.indexes.modify = table_index;
            state.put_deployment(&deployment.id, Some(Arc::new(row)));
        }
        state.clear_journal();
        // In partial evidence, some allocations can have only an outline of their job.
        if state.coverage().is_none() {
            state.job_copies = std::mem::take(&mut self.copies).finish(self.index);
        }
        state.learn_version_limit();
        // Snapshots leave out the claims on sticky volumes, but the table's index shows whether there ever was one.
        state.may_lack_claims = state.table_indexes().contains_key("task_volume");
        if self.unknown.keys().any(|kind| *kind >= FIRST_ENTERPRISE_RECORD) {
            state.may_be_enterprise = Some(true);
        }
        self
    }
}

impl Rules {
    /// Returns true if both rules restore any snapshot to the same state.
    pub(crate) fn restores_like(&self, other: &Rules) -> bool {
        let relevant_switches = |rules: &Rules| {
            [rules.node_pools, rules.default_identity, rules.fills_system_counts(), rules.accessors_ignored]
        };
        relevant_switches(self) == relevant_switches(other)
    }
}

fn read<'a, T: Wire<'a>>(value: &'a [u8]) -> Decoded<T> {
    T::read(&mut Reader::new(value))
}

impl Txn<'_> {
    /// Writes a record to the state, and returns false if its type is unknown. `reader` must be at the start of
    /// `value`. For a type in [`READ_ONCE`], it is at the end of the record afterwards.
    fn restore(&mut self, kind: u8, value: &[u8], reader: &mut Reader<'_>, copies: &mut CopyFinder) -> Decoded<bool> {
        let indexes = || read(value).map(|head: RecordBody<'_>| indexes_of(&head));
        match kind {
            record_type::NODE => self.restore_node(&read(value)?, indexes()?),
            record_type::JOB => {
                let body = Wire::read(reader)?;
                let mut row = self.job_row(&body, true);
                self.state.note_reschedule_policies(&row, &body);
                if self.rules.node_pools && row.node_pool.is_empty() {
                    row.node_pool = "default".into();
                }
                self.state.put_job(&row.key.clone(), Some(Arc::new(row)));
            }
            record_type::INDEX => {
                let body: IndexBody<'_> = read(value)?;
                self.state.put_table_index(body.key.into_owned().into(), Some(Index(body.value)));
            }
            record_type::EVAL => {
                let body = EvalBody::read(reader)?;
                let row =
                    Eval { indexes: stored_indexes(body.create_index, body.modify_index), ..self.eval_row(&body) };
                self.state.put_eval(&row.id.clone(), Some(Arc::new(row)));
            }
            record_type::ALLOC => {
                let body = AllocBody::read(reader)?;
                let row = self.alloc_row(&body, None);
                let row = Alloc {
                    indexes: stored_indexes(body.create_index, body.modify_index),
                    alloc_modify_index: Index(body.alloc_modify_index),
                    task_states: if body.task_states.is_present() { Some(row.origin) } else { None },
                    job_defaults: Some(self.job_defaults()),
                    ..row
                };
                if let Some(job) = &body.job {
                    copies.add(&row.job_key, job, self.origin(job.at).offset);
                }
                self.state.put_alloc(&row.id.clone(), Some(Arc::new(row)));
                self.state.note_reschedule_tracker(&body);
            }
            // Newer servers have no time table, and the replay needs none.
            record_type::TIME_TABLE => {}
            record_type::JOB_SUMMARY => self.restore_summary(&read(value)?, indexes()?),
            record_type::JOB_VERSION => {
                let body = Wire::read(reader)?;
                let row = self.job_row(&body, false);
                self.state.note_reschedule_policies(&row, &body);
                self.state.put_version(&fold(&row.key), row.version, Some(Arc::new(row)));
            }
            record_type::DEPLOYMENT => {
                let row = Deployment { indexes: indexes()?, ..self.deployment_row(&read(value)?) };
                self.state.put_deployment(&row.id.clone(), Some(Arc::new(row)));
            }
            // Newer servers still decode these records, but then discard them.
            record_type::VAULT_ACCESSOR | record_type::SI_TOKEN_ACCESSOR if self.rules.accessors_ignored => {
                read::<AccessorBody<'_>>(value)?;
            }
            _ => {
                let Some(table) = table_of_record(kind) else { return Ok(false) };
                self.restore_row(table, value)?;
            }
        }
        Ok(true)
    }

    /// Restores a record of one of the tables whose rows are [`TableRow`]s.
    fn restore_row(&mut self, table: TableName, value: &[u8]) -> Decoded<()> {
        let head: RecordBody<'_> = read(value)?;
        let key = key_of_record(table, &head);
        let row = match table {
            TableName::AclRoles => self.role_row(&read(value)?),
            TableName::AclAuthMethods => self.auth_method_row(&read(value)?),
            TableName::AclBindingRules => self.binding_rule_row(&read(value)?),
            TableName::ServiceRegistrations => self.service_row(&read(value)?),
            TableName::Variables => self.variable_row(&read(value)?),
            _ => self.new_row(head.at, self.restored_detail(table, &key, value)?),
        };
        self.put_row(table, &key, TableRow { indexes: indexes_of(&head), ..row });
        Ok(())
    }

    fn restored_detail(&self, table: TableName, key: &RowKey, value: &[u8]) -> Decoded<Detail> {
        Ok(match table {
            TableName::PeriodicLaunches => Detail::Launch(Some(read::<PeriodicLaunchBody<'_>>(value)?.launch)),
            TableName::SchedulerConfig => Detail::Scheduler(read::<ConfigBody<'_>>(value)?.pause_eval_broker),
            TableName::ClusterMetadata => Detail::Cluster((*read::<ClusterMetadata<'_>>(value)?.cluster_id).into()),
            TableName::ScalingPolicies => {
                let mut row = self.scaling_row(&read(value)?, None);
                if row.kind.is_empty() {
                    row.kind = "horizontal".into();
                }
                Detail::ScalingPolicy(Arc::new(row))
            }
            TableName::CsiPlugins => Detail::Plugin(self.restored_plugin(&read(value)?)),
            TableName::CsiVolumes => Detail::Volume(volume_of(&read(value)?)),
            TableName::ScalingEvents => {
                let event = |event: &ScalingEventBody<'_>| ScalingEvent {
                    origin: self.origin(event.at),
                    create_index: Index(event.create_index),
                };
                let body: ScalingEventsBody<'_> = read(value)?;
                Detail::ScalingEvents(by_name(&body.events, |events| events.iter().map(event).collect()))
            }
            TableName::VariablesQuotas => Detail::Quota(read::<VariablesQuotaBody<'_>>(value)?.size),
            TableName::RootKeys => Detail::RootKey(Word::new(&read::<RootKeyBody<'_>>(value)?.state)),
            TableName::JobSubmissions => {
                let body: SubmissionBody<'_> = read(value)?;
                let before = self.state.row(table, key).and_then(|row| row.submissions());
                let mut rows = before.cloned().unwrap_or_default();
                let job_modify_index = Index(body.job_modify_index);
                let origin = self.origin(body.at);
                rows.push(Submission { version: body.version, job_modify_index, origin });
                rows.sort_by_key(|submission| Reverse((submission.job_modify_index, submission.version)));
                Detail::Submissions(rows)
            }
            TableName::HostVolumes => Detail::HostVolume(host_volume_of(&read(value)?)),
            _ => Detail::Nothing,
        })
    }

    fn restore_node(&mut self, body: &NodeBody<'_>, indexes: Indexes) {
        let events = body
            .events
            .iter()
            .map(|event| NodeEvent::Carried { origin: self.origin(event.at), create_index: Index(event.create_index) });
        let last_drain = body.last_drain.as_ref().map(|last| LastDrain {
            started_at: last.started_at,
            updated_at: last.updated_at,
            status: Word::new(&last.status),
            accessor_id: (*last.accessor_id).into(),
            meta: last.meta.offset().map(|at| self.origin(at)),
        });
        let row = Node { indexes, events: events.collect(), last_drain, ..self.new_node_row(body) };
        self.state.put_node(&row.id.clone(), Some(Arc::new(row)));
        self.note_volume_gc(body);
    }

    fn restore_summary(&mut self, body: &JobSummaryBody<'_>, indexes: Indexes) {
        let row = Summary { groups: by_name(&body.groups, |group| *group), children: body.children, indexes };
        self.state.put_summary(&JobKey::new(&*body.namespace, &*body.job_id), Some(Arc::new(row)));
    }

    fn restored_plugin(&self, body: &CsiPluginBody<'_>) -> Plugin {
        let infos = |infos: &Pairs<WireText<'_>, CsiInfoBody<'_>>| {
            infos.iter().map(|(node, info)| (Id::new(node), self.csi_info(info))).collect()
        };
        Plugin {
            id: (*body.id).into(),
            provider: (*body.provider).into(),
            version: (*body.version).into(),
            controller_required: body.controller_required,
            controllers: Half {
                infos: infos(&body.controllers),
                jobs: shares(&body.controller_jobs),
                healthy: body.controllers_healthy,
                expected: body.controllers_expected,
            },
            nodes: Half {
                infos: infos(&body.nodes),
                jobs: shares(&body.node_jobs),
                healthy: body.nodes_healthy,
                expected: body.nodes_expected,
            },
            times: Some((body.create_time, body.modify_time)),
        }
    }
}

/// Returns the table that a type of record belongs to, for the tables whose rows are [`TableRow`]s.
fn table_of_record(kind: u8) -> Option<TableName> {
    Some(match kind {
        record_type::PERIODIC_LAUNCH => TableName::PeriodicLaunches,
        record_type::VAULT_ACCESSOR => TableName::VaultAccessors,
        record_type::ACL_POLICY => TableName::AclPolicies,
        record_type::ACL_TOKEN => TableName::AclTokens,
        record_type::SCHEDULER_CONFIG => TableName::SchedulerConfig,
        record_type::CLUSTER_METADATA => TableName::ClusterMetadata,
        record_type::SI_TOKEN_ACCESSOR => TableName::SiTokenAccessors,
        record_type::SCALING_POLICY => TableName::ScalingPolicies,
        record_type::CSI_PLUGIN => TableName::CsiPlugins,
        record_type::CSI_VOLUME => TableName::CsiVolumes,
        record_type::SCALING_EVENTS => TableName::ScalingEvents,
        record_type::SERVICE_REGISTRATION => TableName::ServiceRegistrations,
        record_type::VARIABLE => TableName::Variables,
        record_type::VARIABLES_QUOTA => TableName::VariablesQuotas,
        record_type::ROOT_KEY_META | record_type::ROOT_KEY => TableName::RootKeys,
        record_type::ACL_ROLE => TableName::AclRoles,
        record_type::ACL_AUTH_METHOD => TableName::AclAuthMethods,
        record_type::ACL_BINDING_RULE => TableName::AclBindingRules,
        record_type::NODE_POOL => TableName::NodePools,
        record_type::JOB_SUBMISSION => TableName::JobSubmissions,
        record_type::HOST_VOLUME => TableName::HostVolumes,
        record_type::NAMESPACE => TableName::Namespaces,
        _ => return None,
    })
}

/// Returns the key of a record in a table that [`table_of_record`] has returned.
fn key_of_record(table: TableName, head: &RecordBody<'_>) -> RowKey {
    let in_namespace = |id: &str| table.row_key(&head.namespace, id);
    let global = |id: &str| table.row_key("", id);
    match table {
        TableName::PeriodicLaunches
        | TableName::CsiVolumes
        | TableName::ServiceRegistrations
        | TableName::HostVolumes => in_namespace(&head.id),
        TableName::ScalingEvents | TableName::JobSubmissions => in_namespace(&head.job_id),
        TableName::Variables => in_namespace(&head.path),
        TableName::ScalingPolicies | TableName::CsiPlugins | TableName::AclRoles | TableName::AclBindingRules => {
            global(&head.id)
        }
        TableName::VaultAccessors => global(&head.accessor),
        TableName::AclTokens | TableName::SiTokenAccessors => global(&head.accessor_id),
        TableName::VariablesQuotas => global(&head.namespace),
        TableName::RootKeys => global(&head.key_id),
        TableName::SchedulerConfig | TableName::ClusterMetadata => global(""),
        // Policies, auth methods, node pools and namespaces are known by their names.
        _ => global(&head.name),
    }
}

fn indexes_of(head: &RecordBody<'_>) -> Indexes {
    stored_indexes(head.create_index, head.modify_index)
}

fn stored_indexes(create: u64, modify: u64) -> Indexes {
    // Accessors have no ModifyIndex.
    Indexes { create: Index(create), modify: Index(modify.max(create)) }
}

/// The jobs of one namespace that run a plugin, by their IDs.
type Shares<'a> = Pairs<WireText<'a>, JobDescriptionBody<'a>>;

fn shares(jobs: &Pairs<WireText<'_>, Shares<'_>>) -> JobShares {
    let of_namespace = |jobs: &Shares<'_>| jobs.iter().map(|(id, share)| ((**id).into(), share.expected)).collect();
    jobs.iter().map(|(namespace, jobs)| ((**namespace).into(), of_namespace(jobs))).collect()
}
