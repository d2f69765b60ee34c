//! The devices, cores and storage that nodes offer, and the share of them that an allocation was granted.

use super::details::AllocPort;
use crate::entry::wire::{Pairs, Wire, WireText, wire_struct};
use crate::evidence::msgpack::{Reader, Result, Token};

/// A floating-point number.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct WireFloat(pub f64);

impl<'a> Wire<'a> for WireFloat {
    fn read(reader: &mut Reader<'a>) -> Result<Self> {
        // In evidence that was read from JSON, a whole number is an integer.
        match reader.clone().token()? {
            Token::Float(number) => reader.skip().map(|()| WireFloat(number)),
            _ => reader.int().map(|number| WireFloat(number as f64)),
        }
    }
}

wire_struct! {
    NodeCpu {
        reservable_cores: Vec<i64> = "ReservableCpuCores",
        reserved_cores: Vec<i64> = "ReservedCpuCores",
        shares: i64 = "CpuShares",
        total_cores: i64 = "TotalCpuCores",
    }
    NodeMemory {
        megabytes: i64 = "MemoryMB",
    }
    NodeDisk {
        megabytes: i64 = "DiskMB",
    }
    /// The devices of one model on one node.
    OfferedDevice {
        vendor: WireText<'a> = "Vendor",
        kind: WireText<'a> = "Type",
        model: WireText<'a> = "Name",
        instances: Vec<DeviceInstance<'a>> = "Instances",
        attributes: Pairs<WireText<'a>, DeviceAttribute<'a>> = "Attributes",
    }
    DeviceInstance {
        id: WireText<'a> = "ID",
        is_healthy: bool = "Healthy",
        description: WireText<'a> = "HealthDescription",
    }
    /// An attribute of a device. Only one of `float`, `int`, `text` and `flag` is set.
    DeviceAttribute {
        float: Option<WireFloat> = "Float",
        int: Option<i64> = "Int",
        text: Option<WireText<'a>> = "String",
        flag: Option<bool> = "Bool",
        unit: WireText<'a> = "Unit",
    }
    NodePlugin {
        is_healthy: bool = "Healthy",
        description: WireText<'a> = "HealthDescription",
        limits: PluginLimits<'a> = "NodeInfo",
    }
    PluginLimits {
        max_volumes: i64 = "MaxVolumes",
        topology: TopologyDetails<'a> = "AccessibleTopology",
    }
    TopologyDetails {
        segments: Pairs<WireText<'a>, WireText<'a>> = "Segments",
    }
    /// The topologies and capabilities that limit who can use a CSI volume or a dynamic host volume.
    VolumeTerms {
        topologies: Vec<TopologyDetails<'a>> = "Topologies",
        capabilities: Vec<super::volume::CapabilityBody<'a>> = "RequestedCapabilities",
    }
    /// The networks and devices that the scheduler granted to one task.
    TaskGrant {
        networks: Vec<GrantedNetwork<'a>> = "Networks",
        devices: Vec<GrantedDevices<'a>> = "Devices",
    }
    GrantedNetwork {
        address: WireText<'a> = "IP",
        static_ports: Vec<AllocPort<'a>> = "ReservedPorts",
        dynamic_ports: Vec<AllocPort<'a>> = "DynamicPorts",
    }
    GrantedDevices {
        ids: Vec<WireText<'a>> = "DeviceIDs",
    }
}
