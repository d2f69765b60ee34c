//! What a client reports about its Docker driver.

use serde::Serialize;
use serde_json::{Value, json};

use super::events::WireTime;

#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Driver {
    detected: bool,
    healthy: bool,
    health_description: &'static str,
    update_time: WireTime,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct NodeEvent {
    subsystem: &'static str,
    message: &'static str,
    details: Value,
    timestamp: WireTime,
}

impl Driver {
    pub fn healthy() -> Self {
        Driver { detected: true, healthy: true, health_description: "Healthy", update_time: WireTime::now() }
    }

    pub fn dead() -> Self {
        Driver { healthy: false, health_description: "Failed to connect to docker daemon", ..Driver::healthy() }
    }

    /// The event that announces a change to this state.
    pub fn event(&self) -> NodeEvent {
        let details = json!({"driver": "docker"});
        NodeEvent { subsystem: "Driver", message: self.health_description, details, timestamp: self.update_time }
    }
}
