//! The types of the records in a snapshot (docs/nomad/fsm.md 5).
//!
//! A record is one type byte followed by one msgpack value. These numbers are unrelated to those of message types.

pub(crate) const NODE: u8 = 0;
pub(crate) const JOB: u8 = 1;
pub(crate) const INDEX: u8 = 2;
pub(crate) const EVAL: u8 = 3;
pub(crate) const ALLOC: u8 = 4;
pub(crate) const TIME_TABLE: u8 = 5;
pub(crate) const PERIODIC_LAUNCH: u8 = 6;
pub(crate) const JOB_SUMMARY: u8 = 7;
pub(crate) const VAULT_ACCESSOR: u8 = 8;
pub(crate) const JOB_VERSION: u8 = 9;
pub(crate) const DEPLOYMENT: u8 = 10;
pub(crate) const ACL_POLICY: u8 = 11;
pub(crate) const ACL_TOKEN: u8 = 12;
pub(crate) const SCHEDULER_CONFIG: u8 = 13;
pub(crate) const CLUSTER_METADATA: u8 = 14;
pub(crate) const SI_TOKEN_ACCESSOR: u8 = 15;
pub(crate) const SCALING_POLICY: u8 = 16;
pub(crate) const CSI_PLUGIN: u8 = 17;
pub(crate) const CSI_VOLUME: u8 = 18;
pub(crate) const SCALING_EVENTS: u8 = 19;
pub(crate) const SERVICE_REGISTRATION: u8 = 21;
pub(crate) const VARIABLE: u8 = 22;
pub(crate) const VARIABLES_QUOTA: u8 = 23;
pub(crate) const ROOT_KEY_META: u8 = 24;
pub(crate) const ACL_ROLE: u8 = 25;
pub(crate) const ACL_AUTH_METHOD: u8 = 26;
pub(crate) const ACL_BINDING_RULE: u8 = 27;
pub(crate) const NODE_POOL: u8 = 28;
pub(crate) const JOB_SUBMISSION: u8 = 29;
pub(crate) const ROOT_KEY: u8 = 30;
pub(crate) const HOST_VOLUME: u8 = 31;
pub(crate) const NAMESPACE: u8 = 64;
