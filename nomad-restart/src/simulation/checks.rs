//! Simulates the health check of a task. The check runs at an interval, so its last result can be out of date.

use fastrand::Rng;

use super::cluster::Seconds;

#[derive(Clone, Copy, Debug)]
pub struct CheckSpec {
    pub interval: Seconds,
    /// If this is `None`, Nomad itself runs the check.
    pub consul: Option<ConsulSpec>,
}

#[derive(Clone, Copy, Debug)]
pub struct ConsulSpec {
    pub failures_before_critical: u64,
    /// Consul's servers learn of each result a second later.
    pub is_delayed: bool,
}

impl CheckSpec {
    /// Returns how long a pass can remain visible after the task has stopped serving.
    pub fn blind_time(&self) -> Seconds {
        match self.consul {
            None => self.interval,
            Some(consul) => self.interval * consul.failures_before_critical + Seconds::from(consul.is_delayed),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum CheckState {
    /// Consul has no such check.
    Deregistered,
    /// Nomad calls this pending, and Consul calls it critical.
    NotRun,
    Passed(Seconds),
    Failed(Seconds),
}

pub struct SimCheck {
    spec: CheckSpec,
    /// The time of the check's next run. It is 0 until the task has started.
    next_probe: Seconds,
    /// The number of failures in a row.
    failures: u64,
    state: CheckState,
    /// The state that the API shows, which can lag behind the true one.
    pub shown: CheckState,
}

impl SimCheck {
    pub fn new(spec: CheckSpec) -> SimCheck {
        let state = if spec.consul.is_some() { CheckState::Deregistered } else { CheckState::NotRun };
        SimCheck { spec, next_probe: 0, failures: 0, state, shown: state }
    }

    /// A check in Nomad keeps its schedule and its result when the task restarts. A check in Consul is registered
    /// again.
    pub fn task_starts(&mut self, time: Seconds, rng: &mut Rng) {
        if self.spec.consul.is_some() || self.next_probe == 0 {
            self.next_probe = time + rng.u64(1..=self.spec.interval);
            self.failures = 0;
            self.state = CheckState::NotRun;
        }
    }

    pub fn task_ends(&mut self) {
        if self.spec.consul.is_some() {
            self.state = CheckState::Deregistered;
        }
    }

    /// Lets one second pass.
    pub fn tick(&mut self, time: Seconds, serves: bool) {
        let earlier = self.state;
        if self.next_probe != 0 && time >= self.next_probe && self.state != CheckState::Deregistered {
            self.next_probe = time + self.spec.interval;
            self.probe(time, serves);
        }
        self.shown = if self.spec.consul.is_some_and(|consul| consul.is_delayed) { earlier } else { self.state };
    }

    fn probe(&mut self, time: Seconds, serves: bool) {
        self.failures = if serves { 0 } else { self.failures + 1 };
        if serves {
            self.state = CheckState::Passed(time);
        } else if self.spec.consul.is_none_or(|consul| self.failures >= consul.failures_before_critical) {
            self.state = CheckState::Failed(time);
        }
    }
}

/// Compares the simulated check with recordings of real ones.
mod recorded {
    use serde::Deserialize;

    use super::*;

    const INTERVAL: Seconds = 5;

    #[derive(Deserialize)]
    struct Line {
        time: f64,
        step: Option<String>,
        probe: Option<bool>,
        result: Option<RealResult>,
    }

    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct RealResult {
        status: String,
    }

    /// Sends the recorded probes to a simulated check. A second after each probe, the real check must have shown the
    /// same result.
    fn compare(recording: &str, consul: Option<ConsulSpec>) {
        let lines: Vec<Line> = recording.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        let mut check = SimCheck::new(CheckSpec { interval: INTERVAL, consul });
        let mut last_probe: Option<f64> = None;
        let mut compared = 0;
        for line in &lines {
            if matches!(line.step.as_deref(), Some("start" | "restart" | "crash")) {
                check.task_ends();
                let schedule = check.next_probe;
                check.task_starts(line.time as Seconds, &mut Rng::with_seed(0));
                if check.next_probe != schedule {
                    last_probe = None;
                }
            }
            let Some(serves) = line.probe else { continue };
            // A task that is down records no probe, so the gap can be several intervals.
            if let Some(last) = last_probe.replace(line.time) {
                assert_eq!((line.time - last).round() as Seconds % INTERVAL, 0, "the probe at {}", line.time);
            }
            check.probe(0, serves);
            let earlier = lines.iter().take_while(|other| other.time <= line.time + 1.0);
            let real = earlier.filter_map(|other| other.result.as_ref()).last().unwrap();
            let passes = ["success", "passing"].contains(&&*real.status);
            assert_eq!(check.state == CheckState::Passed(0), passes, "the result at {}", line.time);
            compared += 1;
        }
        assert!(compared >= 25, "only {compared} probes were found");
    }

    #[test]
    fn the_simulated_checks_answer_as_nomad_and_consul_did() {
        compare(include_str!("../../tests/recordings/checks/nomad.ndjson"), None);
        let consul = ConsulSpec { failures_before_critical: 3, is_delayed: false };
        compare(include_str!("../../tests/recordings/checks/consul.ndjson"), Some(consul));
    }
}
