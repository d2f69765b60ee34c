//! Describes the ways in which a plan can take a whole group down. Nobody reads the plan under `--yes`, so the last
//! lines of the output repeat these risks.

use crate::settings::Period;

pub struct Risk {
    pub group: String,
    pub kind: RiskKind,
}

pub enum RiskKind {
    /// The settings let all allocations go down at once.
    NoFloor,
    /// The group has checks in Consul, and no Consul is configured.
    ConsulUnseen,
    /// No check shows that an allocation serves. It counts as up after this `--min-healthy-time`.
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
