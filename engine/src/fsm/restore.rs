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
use super::table::{Detail, RowKey, ScalingEvent, Submission, TableName, TableRow, global};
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
use crate::entry::wire::{Pairs, Wire, WireText};
use crate::evidence::msgpack::{DecodeError, Reader, Result as Decoded, length_of};
use crate::types::{Index, JobKey};

const JOB: u8 = 1;
const EVAL: u8 = 3;
const ALLOC: u8 = 4;
const JOB_VERSION: u8 = 9;

/// These types of record make up most of a snapshot. Each is decoded in one pass before it changes the state, and that
/// pass also finds its end.
const READ_ONCE: [u8; 4] = [JOB, EVAL, ALLOC, JOB_VERSION];

/// A state on its way out of a snapshot, and what of that servers would not take.
#[derive(Debug)]
pub struct Restore {
    rules: Rules,
    index: Index,
    copies: CopyFinder,
    pub state: State,
    /// Number of records by type, for types that no community release writes. They are left out.
    pub unknown: BTreeMap<u8, u64>,
    /// Number of records by type, for types that servers with these rules do not know. They are restored all the same.
    pub too_new: BTreeMap<u8, u64>,
    /// Damaged records, which are left out: the type, the offset in the stream, and what is wrong.
    pub undecodable: Vec<(u8, u64, DecodeError)>,
}

impl Restore {
    pub fn new(rules: &Rules, index: Index) -> Self {
        let (rules, state) = (rules.clone(), State::new(rules.node_pools));
        Restore {
            rules,
            index,
            copies: CopyFinder::default(),
            state,
            unknown: BTreeMap::new(),
            too_new: BTreeMap::new(),
            undecodable: Vec::new(),
        }
    }

    /// Whether a server with these rules accepts the snapshot.
    pub fn is_accepted(&self) -> bool {
        self.unknown.is_empty() && self.too_new.is_empty() && self.undecodable.is_empty()
    }

    /// `offset` is where the `value` begins in the snapshot's stream.
    pub fn record(&mut self, kind: u8, offset: u64, value: &[u8]) {
        let known = self.apply(kind, offset, value, &mut Reader::new(value));
        self.count(kind, offset, known);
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
        self.record(kind, offset, bytes.split_at(length).0);
        Ok(length)
    }

    fn apply<'v>(&mut self, kind: u8, offset: u64, value: &'v [u8], reader: &mut Reader<'v>) -> Decoded<bool> {
        let source = Source::Snapshot(self.index);
        let mut txn = Txn { start: offset, ..Txn::new(&mut self.state, &self.rules, source, value) };
        let known = txn.restore(kind, value, reader, &mut self.copies);
        self.state.clear_journal();
        known
    }

    fn count(&mut self, kind: u8, offset: u64, known: Decoded<bool>) {
        match known {
            Ok(true) if self.rules.knows_record(kind) => {}
            Ok(true) => *self.too_new.entry(kind).or_default() += 1,
            Ok(false) => *self.unknown.entry(kind).or_default() += 1,
            Err(error) => self.undecodable.push((kind, offset, error)),
        }
    }

    /// Cancels active deployments whose job does not exist, as servers do.
    pub fn finish(mut self) -> Self {
        let state = &mut self.state;
        let is_gone = |job: &JobKey| state.job(job).is_none() && state.coverage().is_none();
        let modify = state.table_indexes().get("deployment").copied().unwrap_or_default();
        let leaked: Vec<Arc<Deployment>> =
            state.deployments().filter(|d| d.is_active() && is_gone(&d.job)).cloned().collect();
        for deployment in leaked {
            let mut row = Deployment::clone(&deployment);
            row.status = Word::new("cancelled");
            row.description = "Cancelled because job is stopped".into();
            row.indexes.modify = modify;
            state.put_deployment(&deployment.id, Some(Arc::new(row)));
        }
        state.clear_journal();
        // In partial evidence, some allocations can have only an outline of their job.
        if state.coverage().is_none() {
            state.job_copies = std::mem::take(&mut self.copies).finish(self.index);
        }
        state.learn_version_limit();
        // Snapshots leave out the claims, but the table's index shows whether there ever was one.
        state.may_lack_claims = state.table_indexes().contains_key("task_volume");
        if self.unknown.keys().any(|kind| *kind >= FIRST_ENTERPRISE_RECORD) {
            state.may_be_enterprise = Some(true);
        }
        self
    }
}

impl Rules {
    /// Whether both make the same state of any snapshot.
    pub(crate) fn restores_like(&self, other: &Rules) -> bool {
        let used = |r: &Rules| [r.node_pools, r.default_identity, r.fills_system_counts(), r.accessors_ignored];
        used(self) == used(other)
    }
}

fn read<'a, T: Wire<'a>>(value: &'a [u8]) -> Decoded<T> {
    T::read(&mut Reader::new(value))
}

impl Txn<'_> {
    /// Returns false if the record's type is unknown. `reader` is at the start of `value`, and a record of a type in
    /// [`READ_ONCE`] moves it to the end.
    fn restore(&mut self, kind: u8, value: &[u8], reader: &mut Reader<'_>, copies: &mut CopyFinder) -> Decoded<bool> {
        let indexes = || read(value).map(|head: RecordBody<'_>| indexes_of(&head));
        match kind {
            0 => self.restore_node(&read(value)?, indexes()?),
            JOB => {
                let body = Wire::read(reader)?;
                let mut row = self.job_row(&body, true);
                self.state.note_reschedule_policies(&row, &body);
                if self.rules.node_pools && row.node_pool.is_empty() {
                    row.node_pool = "default".into();
                }
                self.state.put_job(&row.key.clone(), Some(Arc::new(row)));
            }
            2 => {
                let body: IndexBody<'_> = read(value)?;
                self.state.put_table_index(body.key.into_owned().into(), Some(Index(body.value)));
            }
            EVAL => {
                let body = EvalBody::read(reader)?;
                let row =
                    Eval { indexes: stored_indexes(body.create_index, body.modify_index), ..self.eval_row(&body) };
                self.state.put_eval(&row.id.clone(), Some(Arc::new(row)));
            }
            ALLOC => {
                let body = AllocBody::read(reader)?;
                let row = self.alloc_row(&body, None);
                let row = Alloc {
                    indexes: stored_indexes(body.create_index, body.modify_index),
                    alloc_modify_index: Index(body.alloc_modify_index),
                    task_states: body.task_states.0.map(|_| row.origin),
                    job_defaults: Some(self.job_defaults()),
                    ..row
                };
                if let Some(job) = &body.job {
                    copies.add(&row.job_key, job, self.origin(job.at).offset);
                }
                self.state.put_alloc(&row.id.clone(), Some(Arc::new(row)));
                self.state.note_reschedule_tracker(&body);
            }
            // The time table, which newer servers do not have.
            5 => {}
            7 => self.restore_summary(&read(value)?, indexes()?),
            JOB_VERSION => {
                let body = Wire::read(reader)?;
                let row = self.job_row(&body, false);
                self.state.note_reschedule_policies(&row, &body);
                self.state.put_version(&fold(&row.key), row.version, Some(Arc::new(row)));
            }
            10 => {
                let row = Deployment { indexes: indexes()?, ..self.deployment_row(&read(value)?) };
                self.state.put_deployment(&row.id.clone(), Some(Arc::new(row)));
            }
            // Tokens of Vault and Consul.
            8 | 15 if self.rules.accessors_ignored => _ = read::<AccessorBody<'_>>(value)?,
            6 | 8 | 11..=19 | 21..=31 | 64 => self.restore_row(kind, value)?,
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// A record of the tables that share [`TableRow`].
    fn restore_row(&mut self, kind: u8, value: &[u8]) -> Decoded<()> {
        let head: RecordBody<'_> = read(value)?;
        let in_namespace = |id: &str| RowKey::new(&*head.namespace, id);
        let named = global(&head.name);
        let (table, key) = match kind {
            6 => (TableName::PeriodicLaunches, in_namespace(&head.id)),
            8 => (TableName::VaultAccessors, global(&head.accessor)),
            11 => (TableName::AclPolicies, named),
            12 => (TableName::AclTokens, global(&head.accessor_id)),
            13 => (TableName::SchedulerConfig, global("")),
            14 => (TableName::ClusterMetadata, global("")),
            15 => (TableName::SiTokenAccessors, global(&head.accessor_id)),
            16 => (TableName::ScalingPolicies, global(&head.id)),
            17 => (TableName::CsiPlugins, global(&head.id)),
            18 => (TableName::CsiVolumes, in_namespace(&head.id)),
            19 => (TableName::ScalingEvents, in_namespace(&head.job_id)),
            21 => (TableName::ServiceRegistrations, in_namespace(&head.id)),
            22 => (TableName::Variables, in_namespace(&head.path)),
            23 => (TableName::VariablesQuotas, global(&head.namespace)),
            24 | 30 => (TableName::RootKeys, global(&head.key_id)),
            25 => (TableName::AclRoles, global(&head.id)),
            26 => (TableName::AclAuthMethods, named),
            27 => (TableName::AclBindingRules, global(&head.id)),
            28 => (TableName::NodePools, named),
            29 => (TableName::JobSubmissions, in_namespace(&head.job_id)),
            31 => (TableName::HostVolumes, in_namespace(&head.id)),
            _ => (TableName::Namespaces, named),
        };
        let key = table.row_key(&key.namespace, &key.id);
        let row = match table {
            TableName::AclRoles => self.role_row(&read(value)?),
            TableName::AclAuthMethods => self.auth_method_row(&read(value)?),
            TableName::AclBindingRules => self.binding_rule_row(&read(value)?),
            TableName::ServiceRegistrations => self.service_row(&read(value)?),
            TableName::Variables => self.variable_row(&read(value)?),
            _ => self.made(head.at, self.restored_detail(table, &key, value)?),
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
                rows.sort_by_key(|s| Reverse((s.job_modify_index, s.version)));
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
            meta: last.meta.0.map(|at| self.origin(at)),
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
            infos.0.iter().map(|(node, info)| (Id::new(node), self.csi_info(info))).collect()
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

fn indexes_of(head: &RecordBody<'_>) -> Indexes {
    stored_indexes(head.create_index, head.modify_index)
}

fn stored_indexes(create: u64, modify: u64) -> Indexes {
    // Accessors have no ModifyIndex.
    Indexes { create: Index(create), modify: Index(modify.max(create)) }
}

type Shares<'a> = Pairs<WireText<'a>, JobDescriptionBody<'a>>;

fn shares(jobs: &Pairs<WireText<'_>, Shares<'_>>) -> JobShares {
    let inner = |jobs: &Shares<'_>| jobs.0.iter().map(|(id, share)| ((**id).into(), share.expected)).collect();
    jobs.0.iter().map(|(namespace, jobs)| ((**namespace).into(), inner(jobs))).collect()
}
