//! Describes the devices that a task asks for.

use super::constraints::Constraint;
use crate::entry::body::details::RequestedDevice;

#[derive(Debug)]
pub struct DeviceNeed {
    /// The name is a type, as in `gpu`, and can add a vendor and a model, as in `nvidia/gpu` or `nvidia/gpu/T4`.
    pub name: String,
    pub count: usize,
    pub constraints: Vec<Constraint>,
}

impl DeviceNeed {
    pub(super) fn of(request: &RequestedDevice<'_>) -> Self {
        DeviceNeed {
            name: request.name.to_string(),
            count: usize::try_from(request.count).unwrap_or(0),
            constraints: request.constraints.iter().map(Constraint::of).collect(),
        }
    }

    /// Returns true if the name selects this model of device.
    pub fn selects(&self, vendor: &str, kind: &str, model: &str) -> bool {
        if !self.name.contains('/') {
            return self.name == kind;
        }
        self.name.splitn(3, '/').zip([vendor, kind, model]).all(|(asked, actual)| asked.is_empty() || asked == actual)
    }
}
