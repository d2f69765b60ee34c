//! The services of a job as Nomad's API gives them, and the checks that Nomad registers for them in Consul.

use std::time::Duration;

use serde::Deserialize;

/// The name and the ID of a Connect sidecar are those of its service with this suffix.
pub(super) const SIDECAR_SUFFIX: &str = "-sidecar-proxy";

/// The `consul` block of a group or a task.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ConsulBlock {
    namespace: String,
}

impl ConsulBlock {
    /// Returns the namespace of a service. The block of its task overrides that of its group.
    pub fn namespace<'j>(of_task: Option<&'j Self>, of_group: Option<&'j Self>) -> Option<&'j str> {
        [of_task, of_group].into_iter().flatten().map(|block| &*block.namespace).find(|name| !name.is_empty())
    }
}

/// A `service` block of a group or a task.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ServiceSpec {
    pub name: String,
    pub provider: String,
    port_label: String,
    connect: Option<Connect>,
    checks: Option<Vec<CheckSpec>>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Connect {
    sidecar_service: Option<Sidecar>,
}

#[derive(Clone, Debug, Deserialize)]
struct Sidecar {
    #[serde(rename = "DisableDefaultTCPCheck", default)]
    lacks_tcp_check: bool,
}

/// A `check` block of a service. Its times are in nanoseconds.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct CheckSpec {
    pub name: String,
    #[serde(rename = "Type")]
    pub(super) kind: String,
    pub(super) path: String,
    port_label: String,
    on_update: OnUpdate,
    interval: u64,
    timeout: u64,
    failures_before_critical: u32,
}

/// The `on_update` setting of a check, which says what results a deployment accepts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OnUpdate {
    Ignore,
    IgnoreWarnings,
    #[default]
    #[serde(other)]
    RequireHealthy,
}

impl ServiceSpec {
    pub fn checks(&self) -> &[CheckSpec] {
        self.checks.as_deref().unwrap_or_default()
    }

    fn has_sidecar(&self) -> bool {
        !self.sidecar_checks().is_empty()
    }

    /// Returns the names of the checks that Nomad gives the service's Connect sidecar.
    fn sidecar_checks(&self) -> &'static [&'static str] {
        const ALIAS: &str = "Connect Sidecar Aliasing ${service}";
        match self.connect.as_ref().and_then(|connect| connect.sidecar_service.as_ref()) {
            None => &[],
            Some(Sidecar { lacks_tcp_check: true }) => &[ALIAS],
            Some(Sidecar { lacks_tcp_check: false }) => &[ALIAS, "Connect Sidecar Listening"],
        }
    }
}

impl CheckSpec {
    pub fn interval(&self) -> Duration {
        Duration::from_nanos(self.interval)
    }

    /// Returns how long the check can take to notice that its service is down.
    pub fn lag(&self) -> Duration {
        Duration::from_nanos(self.interval.saturating_add(self.timeout))
            .saturating_mul(self.failures_before_critical.max(1))
    }
}

/// A port that the scheduler has given to an allocation.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct AllocPort {
    label: String,
    value: u16,
}

/// A service, together with the group and the task that declare it.
#[derive(Clone, Copy, Debug)]
pub struct PlacedService<'j> {
    pub group: &'j str,
    /// The task is `None` for a service of the group.
    pub task: Option<&'j str>,
    /// The namespace in Consul, if the job names one.
    pub namespace: Option<&'j str>,
    /// This is false if the task runs only at the start or the end of an allocation.
    pub is_lasting: bool,
    /// The ports of the allocation, if they are known. They only help to tell checks with the same name apart.
    pub ports: &'j [AllocPort],
    pub spec: &'j ServiceSpec,
}

/// A check that Nomad registers in Consul. Its name and that of its service can contain variables such as `${JOB}`,
/// whose values only the allocation's client knows.
#[derive(Clone, Debug, PartialEq)]
pub struct ExpectedCheck<'j> {
    pub name: &'j str,
    pub service: String,
    /// The part of the service's ID that follows the ID of the allocation.
    pub(super) end_of_id: String,
    /// The port that the check connects to, if it is known.
    pub(super) port: Option<u16>,
    pub task: Option<&'j str>,
    pub is_lasting: bool,
    /// The spec is `None` for a check that Nomad adds to a Connect sidecar.
    pub spec: Option<&'j CheckSpec>,
}

impl<'j> ExpectedCheck<'j> {
    /// Returns the checks of these services and their sidecars. Identical checks of one service count once, because
    /// Nomad registers them under one ID.
    pub(super) fn all_of(services: &[PlacedService<'j>]) -> Vec<Self> {
        let mut checks = Vec::new();
        for service in services {
            let declared = service.spec.checks().iter().map(|spec| service.expected_check(&spec.name, Some(spec)));
            let of_sidecar = service.spec.sidecar_checks().iter().map(|name| service.expected_check(name, None));
            for check in declared.chain(of_sidecar) {
                if !checks.contains(&check) {
                    checks.push(check);
                }
            }
        }
        checks
    }

    pub fn on_update(&self) -> OnUpdate {
        self.spec.map(|spec| spec.on_update).unwrap_or_default()
    }
}

impl<'j> PlacedService<'j> {
    /// Returns true if a running allocation must have results for this service.
    pub fn expects_results(&self) -> bool {
        self.is_lasting && (!self.spec.checks().is_empty() || self.spec.has_sidecar())
    }

    fn port_of(&self, check: &CheckSpec) -> Option<u16> {
        let label = if check.port_label.is_empty() { &self.spec.port_label } else { &check.port_label };
        match self.ports.iter().find(|port| port.label == *label) {
            Some(port) => Some(port.value),
            // A job can give a number in place of a label.
            None => label.parse().ok(),
        }
    }

    fn expected_check(&self, name: &'j str, spec: Option<&'j CheckSpec>) -> ExpectedCheck<'j> {
        let owner = self.task.map_or_else(|| format!("group-{}", self.group), str::to_owned);
        let suffix = if spec.is_some() { "" } else { SIDECAR_SUFFIX };
        ExpectedCheck {
            name,
            service: format!("{}{suffix}", self.spec.name),
            end_of_id: format!("-{owner}-{}-{}{suffix}", self.spec.name, self.spec.port_label),
            port: spec.and_then(|spec| self.port_of(spec)),
            task: self.task,
            is_lasting: self.is_lasting,
            spec,
        }
    }
}
