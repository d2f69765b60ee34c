//! Turns the JSON of a request into the bytes of an entry.

use serde_json::{Value, json};

use super::msgpack::{Encode, List, Pairs, Time};

/// Nomad's numbers for the message types that stories and clusters write.
#[derive(Clone, Copy)]
pub enum Request {
    NodeRegister = 0,
    NodeDeregister = 1,
    NodeStatus = 2,
    NodeDrain = 3,
    JobRegister = 4,
    JobDeregister = 5,
    EvalUpdate = 6,
    EvalDelete = 7,
    ClientUpdate = 9,
    ReconcileSummaries = 10,
    Plan = 13,
    DeploymentStatus = 14,
    DeploymentPromote = 15,
    TokenUpsert = 21,
    JobBatchDeregister = 26,
    DesiredTransition = 27,
    NodeEligibility = 28,
    BatchNodeDrain = 29,
    SchedulerConfig = 30,
    CsiVolumeRegister = 35,
    CsiVolumeClaim = 37,
    ServiceUpsert = 47,
    ServiceDelete = 48,
    Variable = 50,
    RootKeyDelete = 52,
    NodePoolUpsert = 59,
    RootKeyUpsert = 62,
    NamespaceUpsert = 64,
    HostVolumeRegister = 75,
    HostVolumeDelete = 76,
    VolumeClaimDelete = 77,
}

impl Request {
    pub fn encode(self, body: &Value) -> Vec<u8> {
        let mut data = vec![self as u8];
        GoValue(body).encode(&mut data);
        data
    }
}

/// Appends a value without the type of a request before it.
pub fn encode_value(value: &Value, out: &mut Vec<u8>) {
    GoValue(value).encode(out);
}

const TIME_KEY: &str = "$time";

/// Returns a placeholder for a Go `time.Time`, whose bytes JSON cannot hold.
pub fn go_time(nanos: i64) -> Value {
    json!({TIME_KEY: nanos})
}

/// Sets these fields of an object, and keeps its others.
pub fn merge(object: &mut Value, fields: Value) {
    let Value::Object(fields) = fields else { panic!("{fields} is not an object") };
    for (key, value) in fields {
        object[key] = value;
    }
}

/// Encodes as a server does, with binary times and with fields sorted by name.
struct GoValue<'v>(&'v Value);

impl Encode for GoValue<'_> {
    fn encode(&self, out: &mut Vec<u8>) {
        match self.0 {
            Value::Object(fields) if fields.contains_key(TIME_KEY) => Time(fields[TIME_KEY].as_i64()).encode(out),
            Value::Object(fields) => {
                let mut pairs: Vec<_> = fields.iter().map(|(key, value)| (key.as_str(), GoValue(value))).collect();
                pairs.sort_by_key(|(key, _)| *key);
                Pairs(pairs).encode(out);
            }
            Value::Array(items) => List(&items.iter().map(GoValue).collect::<Vec<_>>()).encode(out),
            scalar => scalar.encode(out),
        }
    }
}
