//! Carries out a good day, and samples how much of each service works.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Instant;

use super::{Run, Script};
use crate::agent::text;
use crate::fleet::plan::{DayFault, MAIN_TASK, Plan};
use crate::fleet::truth::{ActKind, Capacity, Sample};

// All these times are in seconds.
const HEARTBEAT_GRACE: u32 = 30;
/// Every condition of a good day comes true, unless garbage collection removes a deployment just as it ends.
const AWAIT_LIMIT: u32 = 300;
const FIRST_HARM_LIMIT: u32 = 900;

/// Leaves the truth and the whole log in `dir`. The day ends when its fault has been watched for long enough, whatever
/// else is under way.
pub fn record(seed: u64, dir: &Path) {
    let mut plan = Plan::good_day(seed);
    let mut scripts = Script::take_all(&mut plan, AWAIT_LIMIT);
    let mut run = Run::start(plan, HEARTBEAT_GRACE);
    run.server.configure_scheduler(true);
    let start = Instant::now();
    loop {
        run.pass_second();
        let sample = run.sample(start);
        let second = sample.second;
        if run.truth.first_harm.is_none() && run.has_harm(&sample) {
            run.truth.first_harm = Some(second);
        }
        run.truth.samples.push(sample);
        match run.truth.first_harm {
            Some(harm) if second >= harm + DayFault::of_seed(seed).watched_seconds() => break,
            Some(_) => {}
            None => assert!(second < FIRST_HARM_LIMIT, "the fault of seed {seed} does no harm"),
        }
        for script in &mut scripts {
            run.advance_script(script);
        }
    }
    let Run { clients, server, truth, .. } = run;
    drop(clients);
    server.save_log(dir);
    truth.write(dir);
}

impl Run {
    fn sample(&self, start: Instant) -> Sample {
        let is_working = format!("ClientStatus==running and TaskStates.{MAIN_TASK}.State==running");
        let filter = format!("DesiredStatus==run and (ClientStatus==unknown or ({is_working}))");
        let filter = filter.replace('=', "%3D").replace(' ', "+");
        let response = self.server.get(&format!("allocations?namespace=*&task_states=false&filter={filter}"));
        let rows = response.body.as_array().unwrap();
        let mut services = BTreeMap::new();
        for job in self.jobs.values().filter(|job| job.is_service()) {
            let is_wanted =
                self.latest_act(&job.name, &[ActKind::Register]) > self.latest_act(&job.name, &[ActKind::Stop]);
            let wanted = if is_wanted { job.count() } else { 0 };
            let count = |status: &str| {
                rows.iter().filter(|row| text(row, "JobID") == job.name && row["ClientStatus"] == status).count() as u32
            };
            services
                .insert(job.name.clone(), Capacity { wanted, working: count("running"), unknown: count("unknown") });
        }
        Sample { second: start.elapsed().as_secs() as u32, index: self.index.max(response.index.unwrap()), services }
    }

    /// True if the fault has made a task fail, or if one of its services is short of allocations.
    fn has_harm(&self, sample: &Sample) -> bool {
        self.truth.faults[DayFault::NUMBER].hits.iter().any(|hit| {
            hit.allocation.is_some() || sample.services.get(&hit.object).is_some_and(|capacity| capacity.is_short())
        })
    }
}
