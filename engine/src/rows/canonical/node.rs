//! Fills in the defaults of a node (docs/nomad/state-rows.md 7.3). Most of them convert the processors and networks
//! that older clients report to the newer form.

use super::{Row, default, filled, json, zeros};

/// Fills in the defaults of a node that was registered or restored from a snapshot.
pub fn node(node: &mut Row) {
    default(node, "NodePool", "default");
    if !node["DrainStrategy"].is_null() {
        node.set("SchedulingEligibility", "ineligible");
    }
    default(node, "SchedulingEligibility", "eligible");
    if let Some(resources) = node.get_mut("NodeResources") {
        convert_processors(resources);
        convert_networks(resources);
    }
}

/// Derives a missing topology from the older field `Cpu`, and then recomputes `Cpu` from the topology.
fn convert_processors(resources: &mut Row) {
    let cpu = resources["Cpu"].clone();
    if !cpu.is_object() {
        return;
    }
    let Some(processors) = resources.get_mut("Processors") else { return };
    if processors["Topology"].is_null() {
        processors.set("Topology", synthetic_topology(&cpu));
    }
    let topology = &processors["Topology"];
    let cores = topology.list("Cores");
    if cores.is_empty() {
        return;
    }
    let usable = || cores.iter().filter(|core| core["Disable"] != Row::Bool(true));
    let shares = match topology.int("OverrideTotalCompute") {
        total @ 1.. => total,
        _ => usable().map(core_speed).fold(0, i64::saturating_add),
    };
    let mut ids: Vec<i64> = usable().map(|core| core.int("ID")).collect();
    ids.sort();
    if let Some(cpu) = resources.get_mut("Cpu") {
        cpu.set("CpuShares", shares);
        cpu.set("TotalCpuCores", ids.len());
        cpu.set("ReservableCpuCores", ids);
    }
}

/// Returns the first of a core's speeds that is known, or 0.
fn core_speed(core: &Row) -> i64 {
    let speeds = ["MaxSpeed", "BaseSpeed", "GuessSpeed"].map(|key| core.int(key));
    speeds.into_iter().find(|speed| *speed > 0).unwrap_or(0)
}

/// Limits the cores that a bogus count can make us allocate. It is far above the cores of any real machine.
const MAX_CORES: i64 = 1 << 16;

/// Makes a topology for a client that reports only its CPU shares and the number of its cores.
fn synthetic_topology(cpu: &Row) -> Row {
    let shares = cpu.int("CpuShares");
    let cores = cpu.int("TotalCpuCores");
    if shares <= 0 || cores <= 0 {
        return zeros("Topology");
    }
    let reservable: Vec<i64> = cpu.list("ReservableCpuCores").iter().filter_map(Row::as_int).collect();
    let ids = if reservable.is_empty() { (0..cores.min(MAX_CORES)).collect() } else { reservable };
    let speed = shares / ids.len() as i64;
    let core = |id| filled("Core", json!({"ID": id, "Grade": true, "GuessSpeed": speed}));
    let topology = json!({
        "Nodes": "AA==",
        "Distances": ["Cg=="],
        "Cores": ids.into_iter().map(core).collect::<Row>(),
        "OverrideTotalCompute": shares,
        // This field is unsigned in Nomad, so it wraps around if the division above left a remainder.
        "OverrideWitholdCompute": speed.wrapping_mul(cores).wrapping_sub(shares) as u64,
    });
    filled("Topology", topology)
}

/// Converts the networks of older clients to the newer form.
fn convert_networks(resources: &mut Row) {
    let old = resources.list("Networks");
    if !resources["NodeNetworks"].is_null() || old.is_empty() {
        return;
    }
    let new: Row = old.iter().map(node_network).collect();
    resources.set("NodeNetworks", new);
}

fn node_network(old: &Row) -> Row {
    let ip = old.text("IP");
    let address = filled("NodeNetworkAddress", json!({"Alias": "default", "Address": ip}));
    let addresses = if ip.is_empty() { None } else { Some([address]) };
    let fields = json!({
        "Mode": old.text("Mode"),
        "Speed": old.int("MBits"),
        "Device": old.text("Device"),
        "Addresses": addresses,
    });
    filled("NodeNetworkResource", fields)
}
