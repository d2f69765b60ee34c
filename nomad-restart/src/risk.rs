//! How a plan can take a whole group down. Nobody reads the plan under `--yes`, so the last lines repeat it.

use crate::settings::Period;

pub struct Risk {
    pub group: String,
    pub kind: RiskKind,
}

pub enum RiskKind {
    /// The budget lets all allocations go at once.
    NoFloor,
    ConsulUnseen,
    /// With `--min-healthy-time`.
    NoCheck(Period),
}

impl Risk {
    pub fn in_plan(&self) -> String {
        let text = match self.kind {
            RiskKind::NoFloor => "all of its allocations may be down at once",
            RiskKind::ConsulUnseen => {
                "its checks in Consul cannot be seen through Nomad; set CONSUL_HTTP_ADDR, or give it time with --min-healthy-time"
            }
            RiskKind::NoCheck(time) => {
                &format!("no check gates it; an allocation counts after running for {time}, serving or not")
            }
        };
        format!("{}: {text}", self.group)
    }

    pub fn at_end(&self) -> String {
        let why = match self.kind {
            RiskKind::NoFloor => "the plan kept none up; see --min-running",
            RiskKind::ConsulUnseen => "its checks in Consul were not seen; set CONSUL_HTTP_ADDR",
            RiskKind::NoCheck(_) => "no check showed that they serve",
        };
        format!("{}: all of its allocations may have been down at once: {why}", self.group)
    }
}
