//! Defaults of a node: above all what older clients say about their processors and networks (docs/nomad/state-rows.md
//! 7.3).

use super::{Row, default, filled, json, zeros};

/// Canonicalizes the node of a register or of a snapshot.
pub fn node(node: &mut Row) {
    default(node, "NodePool", "default");
    if !node["DrainStrategy"].is_null() {
        node.set("SchedulingEligibility", "ineligible");
    }
    default(node, "SchedulingEligibility", "eligible");
    if let Some(resources) = node.get_mut("NodeResources") {
        processors(resources);
        networks(resources);
    }
}

fn processors(resources: &mut Row) {
    let cpu = resources["Cpu"].clone();
    let Some(processors) = resources.get_mut("Processors").filter(|_| cpu.is_object()) else { return };
    if processors["Topology"].is_null() {
        processors.set("Topology", synthetic(&cpu));
    }
    let topology = &processors["Topology"];
    let cores = topology.list("Cores");
    if cores.is_empty() {
        return;
    }
    let usable = || cores.iter().filter(|core| core["Disable"] != Row::Bool(true));
    let speed = |core: &Row| {
        let speeds = ["MaxSpeed", "BaseSpeed", "GuessSpeed"].map(|key| core.int(key));
        speeds.into_iter().find(|n| *n > 0).unwrap_or(0)
    };
    let shares = match topology.int("OverrideTotalCompute") {
        total @ 1.. => total,
        _ => usable().map(speed).fold(0, i64::saturating_add),
    };
    let mut ids: Vec<i64> = usable().map(|core| core.int("ID")).collect();
    ids.sort();
    if let Some(cpu) = resources.get_mut("Cpu") {
        cpu.set("CpuShares", shares);
        cpu.set("TotalCpuCores", ids.len());
        cpu.set("ReservableCpuCores", ids);
    }
}

/// An upper limit against made-up numbers, far above any machine.
const MAX_CORES: i64 = 1 << 16;

/// A topology for a client that only knows its shares and the number of its cores.
fn synthetic(cpu: &Row) -> Row {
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
        // Unsigned in Nomad, so it wraps when the division left a rest.
        "OverrideWitholdCompute": speed.wrapping_mul(cores).wrapping_sub(shares) as u64,
    });
    filled("Topology", topology)
}

/// Converts the networks of older clients to the newer form.
fn networks(resources: &mut Row) {
    let old = resources.list("Networks");
    if !resources["NodeNetworks"].is_null() || old.is_empty() {
        return;
    }
    let converted = |network: &Row| {
        let ip = network.text("IP");
        let address = filled("NodeNetworkAddress", json!({"Alias": "default", "Address": ip}));
        let fields = json!({
            "Mode": network.text("Mode"),
            "Speed": network.int("MBits"),
            "Device": network.text("Device"),
            "Addresses": Some([address]).filter(|_| !ip.is_empty()),
        });
        filled("NodeNetworkResource", fields)
    };
    let new: Row = old.iter().map(converted).collect();
    resources.set("NodeNetworks", new);
}
