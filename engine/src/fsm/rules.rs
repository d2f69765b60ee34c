//! Lists what differs between Nomad's versions. Each change of behaviour is a named switch in one table, with the
//! releases and pull requests that brought it. The rest of the program asks only for switches, and never compares
//! versions.
//!
//! The comment above each switch is printed by `raftscope rules`.

use std::borrow::Cow;

use serde::Serialize;

use crate::entry::message::{KNOWN, Message, MessageType};
use crate::entry::message_type::numbers;
use crate::entry::record_type;
use crate::entry::split;
use crate::evidence::msgpack::Result as Decoded;
use crate::evidence::{LogType, Record};
use crate::types::Version;

/// The name of the newest release's rules with [`Rules::reset_child_status`].
pub const RESET_CHILD_STATUS: &str = "reset-child-status";

/// One change of behaviour.
#[derive(Clone, Copy, Debug)]
pub struct Switch {
    /// The name of the switch's field or method in [`Rules`].
    pub name: &'static str,
    /// The first release with the change, followed by the patch releases of older lines to which it was backported.
    pub since: &'static [Version],
    /// The pull requests that made the change. The text is empty if they are unknown.
    pub pull_requests: &'static str,
    /// What the newer versions do.
    pub summary: &'static str,
}

impl Switch {
    pub(crate) fn is_on(&self, version: Version) -> bool {
        has_change(version, self.since)
    }
}

macro_rules! releases {
    ([$(($a:literal, $b:literal, $c:literal)),*]) => { const { &[$(Version::new($a, $b, $c)),*] } };
}

macro_rules! switch {
    ($name:ident, $since:tt, $prs:literal, $doc:literal) => {
        Switch {
            name: stringify!($name),
            since: releases!($since),
            pull_requests: $prs,
            summary: $doc.trim_ascii_start(),
        }
    };
}

/// Declares [`Rules`] and [`SWITCHES`] from one table. Each row is `name: [releases], "pull requests";`, as in
/// [`Switch`].
macro_rules! switches {
    (
        $(#[doc = $doc:literal] $name:ident: $since:tt, $prs:literal;)*
        methods { $(#[doc = $method_doc:literal] $method:ident: $method_since:tt, $method_prs:literal;)* }
    ) => {
        /// How one version behaves: its switches, on or off.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub struct Rules {
            pub version: Version,
            /// The message type that is read as a job restart (`--message-type NUMBER=JobRestartRequestType`).
            pub restart_type: Option<u8>,
            /// True if the status that a new job arrives with is ignored. No release does so (docs/counts.md).
            pub reset_child_status: bool,
            $(#[doc = $doc] pub $name: bool,)*
        }

        impl Rules {
            pub fn for_version(version: Version) -> Self {
                Rules {
                    version,
                    restart_type: None,
                    reset_child_status: false,
                    $($name: has_change(version, releases!($since)),)*
                }
            }

            $(
                #[doc = $method_doc]
                pub(crate) fn $method(&self) -> bool {
                    has_change(self.version, releases!($method_since))
                }
            )*
        }

        /// The fields of [`Rules`], oldest first, then the switches that are its methods.
        pub const SWITCHES: &[Switch] = &[
            $(switch!($name, $since, $prs, $doc),)*
            $(switch!($method, $method_since, $method_prs, $method_doc),)*
        ];
    };
}

switches! {
    /// A register's version number is kept where it is above the existing job's.
    incoming_version_kept: [(0, 12, 0)], "";
    /// A register or deregister applies the evaluation that it carries.
    eval_in_register: [(0, 12, 1)], "#8435";
    /// Namespaces are rows, and a job needs its namespace to exist.
    namespaces: [(1, 0, 0)], "";
    /// A new job keeps the version number that it arrives with.
    first_version_kept: [(1, 0, 0)], "";
    /// A client update carries the network status.
    network_status: [(1, 0, 0)], "";
    /// A delete of nodes of which one does not exist returns no error.
    node_delete_errors_dropped: [(1, 0, 0)], "";
    /// A new job's status change counts from the status it arrived with, not from none.
    new_job_status_kept: [(1, 0, 4)], "#9768, #9884";
    /// A node remembers its last drain.
    last_drain: [(1, 1, 0)], "";
    /// Jobs of type sysbatch are known to the scheduler inside a reconcile.
    sysbatch: [(1, 2, 0)], "#9160";
    /// A deregister can skip the shutdown delay of the job's allocations.
    no_shutdown_delay: [(1, 2, 4)], "#11596";
    /// A desired transition moves an allocation's AllocModifyIndex.
    transition_moves_alloc_index: [(1, 2, 4)], "";
    /// The client status unknown is counted, and a plan may set it.
    unknown_client_status: [(1, 3, 0)], "#12476";
    /// A purge moves the index of the CSI plugins only where the job uses one.
    purge_keeps_csi_index: [(1, 3, 0), (1, 2, 7), (1, 1, 13)], "#12114";
    /// An operator's delete of evaluations needs the eval broker paused.
    eval_delete_by_user: [(1, 3, 2)], "#13492";
    /// A plan marks nodes ineligible that rejected too many plans.
    plan_marks_nodes: [(1, 3, 2)], "";
    /// A delete that finds nothing leaves the tables' indexes alone.
    empty_delete_keeps_indexes: [(1, 3, 2)], "";
    /// Evaluations can be deleted by filter, without a status recompute.
    eval_delete_by_filter: [(1, 4, 3)], "#15117";
    /// AllocUpdate (8) is ignored.
    alloc_update_ignored: [(1, 4, 3)], "#15117";
    /// A register applies the deployment that it carries.
    deployment_in_register: [(1, 5, 0), (1, 4, 5), (1, 3, 10)], "";
    /// A node remembers the index of its last allocation report and of its last missed heartbeat.
    node_tracks_reports: [(1, 5, 0), (1, 4, 5), (1, 3, 10)], "";
    /// A canceled blocked evaluation names the one that completed, not itself, and gets its time.
    cancel_takes_time: [(1, 6, 0), (1, 5, 6), (1, 4, 10), (1, 3, 15)], "";
    /// The groups of a system job get a Count of 1 for 0.
    system_count_filled: [(1, 6, 0), (1, 5, 6)], "";
    /// Node pools are rows, and a job needs its pool to exist.
    node_pools: [(1, 6, 0)], "";
    /// The source of a job is kept beside its versions.
    job_submissions: [(1, 6, 0)], "";
    /// A stop takes over the request's submit time.
    stop_sets_submit_time: [(1, 6, 4), (1, 5, 11)], "";
    /// Each task gets a default identity.
    default_identity: [(1, 7, 0)], "";
    /// The event of a node that rejected too many plans links to developer.hashicorp.com.
    rejection_links_to_developer_site: [(1, 7, 0)], "";
    /// A purge completes the job's pending evaluations and deletes its allocations and deployments.
    purge_cleans_up: [(1, 8, 0), (1, 7, 3), (1, 6, 6), (1, 5, 13)], "#19609";
    /// A refused delete of a namespace returns its error.
    namespace_delete_errors: [(1, 8, 0), (1, 7, 3), (1, 6, 6), (1, 5, 13)], "#19609";
    /// Deleting a deployment that is not there is no error.
    deployment_delete_skips_missing: [(1, 8, 0), (1, 7, 3), (1, 6, 6), (1, 5, 13)], "#19609";
    /// A plan's allocations keep their job as the plan has it.
    plan_jobs_as_written: [(1, 8, 0), (1, 7, 5), (1, 6, 8), (1, 5, 15)], "#19937";
    /// A purge moves the index of the allocations.
    purge_moves_allocs: [(1, 8, 0)], "";
    /// A batch deregister has no evaluations; those in older entries are ignored.
    batch_deregister_without_evals: [(1, 8, 0)], "#20510";
    /// Service registrations end with their allocation on its client, with its deletion, and when its node goes down.
    services_end_with_allocs: [(1, 8, 0)], "";
    /// Versions can be tagged, and tagged ones are never pruned.
    version_tags: [(1, 9, 0)], "#24055";
    /// Keys of the keyring are in the state with their material, and their table has another name.
    wrapped_root_keys: [(1, 9, 0)], "";
    /// A server crashes on a plan's new allocation without AllocatedResources.
    new_allocs_need_resources: [(1, 9, 0)], "";
    /// A deployment keeps the time of its last change.
    deployment_modify_time: [(1, 9, 2)], "";
    /// A system job's Count of 0 stays 0, as before the switch system_count_filled.
    system_count_kept: [(1, 9, 4)], "";
    /// A stopped job without evaluations is dead, and ended allocations alone make none dead.
    stop_is_dead: [(1, 9, 6), (1, 8, 10), (1, 7, 18)], "#24974";
    /// The row of a job's version follows its status.
    version_row_follows_status: [(1, 9, 6), (1, 8, 10), (1, 7, 18)], "#24974, #25081";
    /// Accessors of Vault and Consul tokens are ignored.
    accessors_ignored: [(1, 10, 0)], "";
    /// Task groups claim the host volumes that they stay with.
    sticky_volumes: [(1, 10, 0)], "";
    /// A reconnecting allocation cancels its follow-up evaluation.
    reconnect_cancels_eval: [(1, 10, 2), (1, 9, 10), (1, 8, 14)], "#25923";
    /// A plan's update keeps an allocation's NextAllocation.
    next_allocation_kept: [(1, 10, 2), (1, 9, 10), (1, 8, 14)], "#25923";
    /// A stop disables the job's scaling policies.
    stop_disables_scaling: [(1, 10, 2), (1, 9, 10), (1, 8, 14)], "#25911";
    /// A register's request to keep counts or resources is resolved by the FSM.
    preserve_in_fsm: [(1, 11, 0), (1, 10, 6)], "#26841";
    /// A node's status update carries the key that signed its identity.
    node_identity: [(1, 11, 0)], "";
    /// A plan applies updates before stops, ignores the old lists, and a stop overwrites AllocStates.
    plan_updates_first: [(1, 11, 1), (1, 10, 7), (1, 8, 19)], "#27129";
    /// A plan's new allocations of stopped or missing jobs are left out.
    allocs_of_stopped_jobs_skipped: [(1, 11, 2)], "#27419";
    /// A second dispatch with the same idempotency token has no effect.
    idempotency_in_fsm: [(1, 11, 2), (1, 10, 8), (1, 8, 20)], "#27353";
    /// A job's evaluations are found by its exact ID, not by prefix as since the switch stop_is_dead.
    exact_job_evals: [(1, 11, 3), (1, 10, 9), (1, 8, 21)], "#27516";
    /// A plan keeps the counters of a deployment that clients own, and may not take back a promotion.
    deployment_counters_merged: [(1, 11, 3)], "";
    /// A register with EnforceIndex is refused where the index does not fit.
    enforce_index_in_fsm: [(2, 0, 1), (1, 11, 5), (1, 10, 11)], "#27832";
    /// An active deployment keeps its job running.
    deployment_keeps_running: [(2, 0, 1), (1, 11, 5)], "#27852";
    /// A client update computes statuses once, after all its allocations, and forces none to running.
    client_updates_batched: [(2, 0, 1), (1, 11, 5)], "#27852";
    /// A version tag can name the latest version.
    tag_latest_version: [(2, 0, 1)], "";
    /// A deployment's status update starts its progress deadline anew.
    status_update_resets_deadline: [(2, 0, 1), (1, 11, 5), (1, 10, 11)], "#27804";
    /// Only an update to running or paused does so.
    deadline_reset_when_unfinished: [(2, 0, 5), (1, 11, 9), (1, 10, 15)], "#28225";

    // A new field would break users of the library, so later switches are methods.
    methods {
        /// A CSI volume can be registered again while it is in use.
        claimed_volume_updated: [(1, 6, 3)], "#18359";
        /// A scaling policy targets the group that it is in, whatever it names.
        scaling_target_rebuilt: [(1, 9, 0), (1, 8, 5), (1, 7, 13)], "#24065";
        /// A deleted node takes its host volumes with it, if it has asked for that.
        volumes_end_with_node: [(1, 10, 2)], "";
        /// Service registrations outlast their node going down, and end when a plan writes their allocation as ended.
        services_outlast_node: [(1, 10, 4), (1, 9, 12), (1, 8, 16)], "#26424";
        /// A claim that takes a CSI volume is refused if it names no allocation.
        claim_needs_alloc: [(1, 0, 0)], "";
        /// An ACL policy can belong to a job, and is refused if it names only the job's namespace.
        policies_of_jobs: [(1, 4, 0)], "";
        /// A filter treats a key that a map lacks as nil, and not as an error.
        filter_allows_missing_key: [(1, 5, 4), (1, 4, 9)], "";
        /// The setting job_tracked_versions says how many versions of a job are kept.
        tracked_versions_configurable: [(1, 6, 2)], "";
        /// Deleting a root key that does not exist is no error.
        key_delete_skips_missing: [(1, 9, 0)], "#23977";
        /// An ACL policy can belong to all jobs of a namespace.
        policies_of_namespaces: [(1, 10, 2)], "";
        /// A claim on a CSI volume is released when its allocation has ended, and not when it is told to stop.
        claim_outlasts_stop: [(1, 11, 0)], "";
        /// A new allocation claims only the sticky volumes of its own group, and takes over existing claims.
        sticky_claim_taken_over: [(1, 11, 3)], "#27613";
        /// A host volume is in use if a request has its name as the source, and not as the label.
        volume_in_use_by_source: [(2, 0, 4), (1, 11, 8), (1, 10, 14)], "#28198, #28205";
        /// A claim on a sticky volume can be deleted only in its own namespace.
        claim_delete_checks_namespace: [(2, 0, 4), (1, 11, 8), (1, 10, 14)], "#28198, #28205";
    }
}

impl Rules {
    /// Returns the name that `--rules` takes. Store and print this instead of the version, because not all rules are
    /// those of a release.
    pub fn name(&self) -> String {
        if self.reset_child_status { RESET_CHILD_STATUS.to_owned() } else { self.version.to_string() }
    }

    /// True if a node that goes down loses its service registrations with the same entry.
    #[doc(hidden)]
    pub fn drops_services_of_down_nodes(&self) -> bool {
        self.services_end_with_allocs && !self.services_outlast_node()
    }

    /// Returns true if a job's evaluations are looked up by prefix, so that those of "web-2" also count for "web".
    /// Nomad does that from 1.9.6 to 1.11.2, and in the backports of that change.
    pub(super) fn finds_evals_by_prefix(&self) -> bool {
        self.stop_is_dead && !self.exact_job_evals
    }

    pub(super) fn fills_system_counts(&self) -> bool {
        self.system_count_filled && !self.system_count_kept
    }

    /// Returns true if servers know a message type. They crash on one that they do not know, unless the entry has the
    /// ignore flag (docs/nomad/fsm.md 1).
    pub(crate) fn knows_type(&self, number: u8) -> bool {
        let known = KNOWN.iter().any(|known| known.number == number && self.version >= known.since);
        known || self.restart_type == Some(number)
    }

    /// Returns true if servers know a message type, but ignore it without decoding it.
    pub(crate) fn ignores_type(&self, number: u8) -> bool {
        match number {
            numbers::ALLOC_UPDATE => self.alloc_update_ignored,
            numbers::VAULT_ACCESSOR_REGISTER
            | numbers::VAULT_ACCESSOR_DEREGISTER
            | numbers::SI_ACCESSOR_REGISTER
            | numbers::SI_ACCESSOR_DEREGISTER => self.accessors_ignored,
            numbers::EVENT_SINK_UPSERT | numbers::EVENT_SINK_DELETE | numbers::EVENT_SINK_PROGRESS => true,
            _ => false,
        }
    }

    /// Returns true if servers know a type of snapshot record. They refuse a snapshot with a type that they do not
    /// know.
    pub(crate) fn knows_record(&self, kind: u8) -> bool {
        RECORDS.iter().any(|(kinds, since)| kinds.contains(&kind) && has_change(self.version, since))
    }

    /// Decodes the message of an entry. Returns `None` for raft's own entries, and for a command without data.
    pub fn decode<'a>(&self, record: &Record<'a>) -> Option<Decoded<Message<'a>>> {
        if record.kind != LogType::Command {
            return None;
        }
        match split(record.data) {
            Some(command) if Some(command.kind) == self.restart_type => Message::read_restart(record.data),
            _ => Message::read(record.data),
        }
    }
}

/// The types of snapshot records, with the releases that brought them as in [`Switch`] (docs/nomad/fsm.md 5). Event
/// sinks (20) are missing, because no version can restore one.
const RECORDS: &[(&[u8], &[Version])] = {
    use record_type::*;
    &[
        (&[NODE, JOB, INDEX, EVAL, ALLOC, TIME_TABLE, PERIODIC_LAUNCH], &[Version::new(0, 1, 0)]),
        (&[JOB_SUMMARY], &[Version::new(0, 4, 1)]),
        (&[VAULT_ACCESSOR], &[Version::new(0, 5, 0)]),
        (&[JOB_VERSION, DEPLOYMENT], &[Version::new(0, 6, 0)]),
        (&[ACL_POLICY, ACL_TOKEN], &[Version::new(0, 7, 0)]),
        (&[SCHEDULER_CONFIG], &[Version::new(0, 9, 0)]),
        (&[CLUSTER_METADATA, SI_TOKEN_ACCESSOR], &[Version::new(0, 10, 4)]),
        (&[SCALING_POLICY, CSI_PLUGIN, CSI_VOLUME, SCALING_EVENTS], &[Version::new(0, 11, 0)]),
        (&[NAMESPACE], &[Version::new(1, 0, 0)]),
        (&[SERVICE_REGISTRATION], &[Version::new(1, 3, 0)]),
        (&[VARIABLE, VARIABLES_QUOTA, ROOT_KEY_META, ACL_ROLE], &[Version::new(1, 4, 0)]),
        (&[ACL_AUTH_METHOD, ACL_BINDING_RULE], &[Version::new(1, 5, 0)]),
        (&[NODE_POOL], &[Version::new(1, 6, 0)]),
        (&[JOB_SUBMISSION], &[Version::new(1, 8, 0), Version::new(1, 7, 3), Version::new(1, 6, 6)]),
        (&[ROOT_KEY], &[Version::new(1, 9, 0)]),
        (&[HOST_VOLUME], &[Version::new(1, 10, 0)]),
    ]
};

/// Returns true if a version has a change that came with the releases `since`, as in [`Switch::since`]. A backport
/// counts only for its own line, so one in 1.7.3 says nothing about 1.8.
fn has_change(version: Version, since: &[Version]) -> bool {
    let Some((first, backports)) = since.split_first() else { return false };
    let is_in_line = |backport: &Version| (version.major, version.minor) == (backport.major, backport.minor);
    version >= *first || backports.iter().any(|backport| is_in_line(backport) && version >= *backport)
}

/// A switch or a message type, as `raftscope rules` prints it.
#[derive(Clone, Debug, Serialize)]
pub struct RuleRow {
    /// The name of the switch, or `message_type_N` for a message type.
    pub switch: Cow<'static, str>,
    /// Whether the switch is on in the first of the compared rules.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub a: Option<bool>,
    /// Whether the switch is on in the second of the compared rules.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub b: Option<bool>,
    /// The releases that brought the switch, as in [`Switch::since`].
    pub since: Vec<String>,
    pub pull_requests: Vec<&'static str>,
    pub summary: Cow<'static, str>,
}

/// Lists the switches, and says whether each is on in the given rules. For two sets of rules, it lists only what
/// differs between them, and includes message types.
pub fn compare(rules: &[Rules]) -> Vec<RuleRow> {
    let mut switches = SWITCHES.to_vec();
    switches.sort_by_key(|switch| switch.since.first());
    let mut rows: Vec<RuleRow> = switches.iter().map(|switch| switch_row(switch, rules)).collect();
    if rules.iter().any(|rules| rules.reset_child_status) {
        rows.push(reset_child_status_row(rules));
    }
    if rules.len() > 1 {
        rows.extend(KNOWN.iter().map(|message_type| message_type_row(message_type, rules)));
        rows.retain(|row| row.a != row.b);
    }
    rows
}

fn switch_row(switch: &Switch, rules: &[Rules]) -> RuleRow {
    let is_on = |rules: &Rules| switch.is_on(rules.version);
    RuleRow {
        switch: switch.name.into(),
        a: rules.first().map(is_on),
        b: rules.get(1).map(is_on),
        since: switch.since.iter().map(Version::to_string).collect(),
        pull_requests: switch.pull_requests.split(", ").filter(|number| !number.is_empty()).collect(),
        summary: switch.summary.into(),
    }
}

fn reset_child_status_row(rules: &[Rules]) -> RuleRow {
    let is_on = |rules: &Rules| rules.reset_child_status;
    RuleRow {
        switch: "reset_child_status".into(),
        a: rules.first().map(is_on),
        b: rules.get(1).map(is_on),
        since: Vec::new(),
        pull_requests: vec!["#10145"],
        summary: "A new job always starts without a status. No release does so.".into(),
    }
}

fn message_type_row(message_type: &MessageType, rules: &[Rules]) -> RuleRow {
    let MessageType { number, name, since, .. } = message_type;
    let is_known = |rules: &Rules| rules.knows_type(*number);
    RuleRow {
        switch: format!("message_type_{number}").into(),
        a: rules.first().map(is_known),
        b: rules.get(1).map(is_known),
        since: vec![since.to_string()],
        pull_requests: Vec::new(),
        summary: format!("{name} is known; a server that lacks it crashes on one without the ignore flag.").into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules(text: &str) -> Rules {
        Rules::for_version(text.parse().unwrap())
    }

    #[test]
    fn a_backport_holds_in_its_own_line_only() {
        assert!(rules("1.7.3").purge_cleans_up);
        assert!(!rules("1.7.2").purge_cleans_up);
        assert!(!rules("1.4.14").purge_cleans_up);
        assert!(rules("1.8.0").purge_cleans_up);
        assert!(rules("1.8.10").stop_is_dead && !rules("1.9.5").stop_is_dead && rules("1.9.6").stop_is_dead);
        assert!(rules("1.11.5").deployment_keeps_running && !rules("2.0.0").deployment_keeps_running);
        assert!(rules("1.10.7").plan_updates_first && !rules("1.11.0").plan_updates_first);
    }

    #[test]
    fn a_type_is_known_from_its_release_on() {
        assert!(rules("1.0.4").knows_type(4) && rules("1.0.4").knows_type(64));
        assert!(!rules("1.5.0").knows_type(59) && rules("1.6.0").knows_type(59));
        for enterprise in [63, 66, 78, 127] {
            assert!(!rules("2.0.5").knows_type(enterprise));
        }
    }

    #[test]
    fn a_snapshot_record_is_read_from_its_release_on() {
        assert!(!rules("1.2.0").knows_record(28) && rules("1.6.0").knows_record(28));
        assert!(rules("1.6.6").knows_record(29) && !rules("1.7.0").knows_record(29));
        assert!(
            !rules("2.0.5").knows_record(20) && !rules("2.0.5").knows_record(65) && !rules("2.0.5").knows_record(200)
        );
    }

    #[test]
    fn every_switch_lists_its_releases_newest_first() {
        for switch in SWITCHES {
            assert!(switch.since.windows(2).all(|w| w[0] > w[1]), "{}", switch.name);
            assert!(!switch.since.is_empty() && !switch.summary.is_empty(), "{}", switch.name);
        }
    }

    #[test]
    fn rules_differ_in_switches_and_types() {
        let names = |a: Rules, b: Rules| -> Vec<(String, bool, bool)> {
            let rows = compare(&[a, b]).into_iter();
            rows.map(|row| (row.switch.into_owned(), row.a.unwrap(), row.b.unwrap())).collect()
        };
        assert_eq!(names(rules("1.0.3"), rules("1.0.4")), [("new_job_status_kept".into(), false, true)]);
        assert_eq!(names(rules("1.0.4"), rules("1.0.6")), []);
        let new = [55, 56, 57, 58].map(|n| (format!("message_type_{n}"), false, true));
        assert_eq!(names(rules("1.4.8"), rules("1.5.0")), new);
        let backports = ["filter_allows_missing_key", "cancel_takes_time"].map(|name| (name.to_owned(), true, false));
        assert_eq!(names(rules("1.4.14"), rules("1.5.0"))[..2], backports);
    }
}
