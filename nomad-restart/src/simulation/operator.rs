//! Plays a scenario as a persistent operator would. A restart that was killed is resumed, and one that has failed is
//! resumed or repeated without a repair. After a few failures, everything is repaired, and the next command has to
//! complete.
//!
//! This file takes the place of `start` and `run`. A record passes from one command to the next only as the items of a
//! variable. The judge is told about each step, and checks it.

use std::collections::BTreeMap;

use super::answers::{JOB, SimulatedApi, alloc_id};
use super::cluster::{BEGINNING, Cluster, Event, Seconds};
use super::judge::{Judge, Violation};
use super::scenario::Scenario;
use crate::decide::{Decider, Disturbance, Progress, Settlement, Step};
use crate::observe::Observer;
use crate::record::{Record, Status, VARIABLE_BYTES};
use crate::settings::OnError;
use crate::source::Source;

const FAILURES_BEFORE_REPAIR: usize = 3;
const MAX_KILLS: usize = 2;
/// Every restart must have ended by this time.
const TIME_LIMIT: Seconds = BEGINNING + 3000;

/// How one command has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Exit {
    Complete,
    Failed,
    Killed,
}

pub struct Outcome {
    pub exits: Vec<Exit>,
    pub violation: Option<Violation>,
    pub log: Vec<String>,
}

struct Operator<'a> {
    api: &'a SimulatedApi,
    scenario: Scenario,
    judge: Judge,
    variable: Option<BTreeMap<String, String>>,
    exits: Vec<Exit>,
    log: Vec<String>,
}

pub fn play(mut scenario: Scenario) -> Outcome {
    let api = SimulatedApi::new(Cluster::new(scenario.spec.clone(), scenario.rng.fork()), scenario.can_read_nodes);
    let log = vec![format!("{scenario:?}")];
    let mut operator =
        Operator { api: &api, scenario, judge: Judge::default(), variable: None, exits: Vec::new(), log };
    let violation = operator.restart_until_complete().err();
    Outcome { exits: operator.exits, violation, log: operator.log }
}

impl Operator<'_> {
    fn restart_until_complete(&mut self) -> Result<(), Violation> {
        loop {
            // Before the first command, the pause lets a client disconnect and return.
            let pause = self.scenario.rng.choice([0, 0, 2, 8, 25]).unwrap();
            self.pass(pause);
            let exit = match self.variable.as_ref().map(|items| Record::read(items).unwrap()) {
                Some(last) if last.status == Status::Running || self.scenario.rng.bool() => self.resume(last)?,
                last => self.begin(last.as_ref())?,
            };
            self.exits.push(exit);
            self.note(format!("{exit:?}"));
            match exit {
                Exit::Complete => return self.judge.check_completion(&self.api.cluster.borrow()),
                Exit::Failed if self.scenario.is_mild => return Err("the restart failed without a reason".into()),
                Exit::Failed if self.count(Exit::Failed) == FAILURES_BEFORE_REPAIR => {
                    self.scenario.end_disruptions(self.time());
                    self.pass(120);
                }
                Exit::Failed | Exit::Killed => {}
            }
        }
    }

    fn begin(&mut self, last: Option<&Record>) -> Result<Exit, Violation> {
        self.note("nomad-restart".into());
        let mut observer = Observer::new(self.api);
        let state = observer.job(JOB).unwrap().unwrap();
        let record = Record::begin(&state, self.scenario.settings.clone(), last);
        let reading = observer.read_all(state, &record).unwrap();
        let mut decider = Decider::new(record, self.api.time().instant);
        decider.review(&reading);
        if let Some(why) = decider.refusal(&reading) {
            self.note(why);
            return Ok(Exit::Failed);
        }
        self.judge.begin_run(&self.api.cluster.borrow(), &self.scenario.settings);
        if decider.record.has_no_work() {
            return Ok(Exit::Complete);
        }
        self.drive(observer, decider)
    }

    fn resume(&mut self, mut record: Record) -> Result<Exit, Violation> {
        self.note("nomad-restart --resume".into());
        record.settings = self.scenario.settings.clone();
        self.drive(Observer::new(self.api), Decider::resume(record, self.api.time()))
    }

    fn drive(&mut self, mut observer: Observer, mut decider: Decider) -> Result<Exit, Violation> {
        self.judge.begin_driver(&self.api.cluster.borrow());
        while self.time() < TIME_LIMIT {
            if let Some(exit) = self.tick(&mut observer, &mut decider)? {
                if exit == Exit::Failed {
                    decider.record.status = Status::Failed;
                    self.judge.excuse_all();
                }
                self.variable = Some(decider.record.items(VARIABLE_BYTES));
                return Ok(exit);
            }
            self.pass(1);
        }
        Err("the restart never ended".into())
    }

    fn tick(&mut self, observer: &mut Observer, decider: &mut Decider) -> Result<Option<Exit>, Violation> {
        decider.withdraw_unsent();
        let state = observer.job(JOB).unwrap().unwrap();
        let reading = observer.read(state, &decider.record).unwrap();
        self.judge.note_reading(&self.api.cluster.borrow());
        let decision = decider.decide(&reading);
        for report in decision.reports.iter().filter(|report| !matches!(report.progress, Progress::Waiting(_))) {
            self.note(format!("{}: {:?}", report.alloc, report.progress));
            if let Progress::Settled(Settlement::Proven { holder: Some(holder), .. }) = &report.progress {
                self.judge.note_restarted(self.api.cluster.borrow().alloc(holder.parse().unwrap()).unwrap());
            }
        }
        match decision.step {
            Step::ReadAgain(_) | Step::Wait(_) | Step::Confirm => {}
            Step::Evaluate => {
                self.judge.check_evaluation(&self.api.cluster.borrow())?;
                self.apply(Event::Evaluate);
                decider.evaluated();
            }
            Step::Disturb(batch, disturbance) => {
                let batch: Vec<_> = batch.iter().map(|alloc| alloc.id.parse().unwrap()).collect();
                return self.disturb(&batch, disturbance, decider);
            }
            Step::SlotFailed(failure) => {
                self.note(format!("{failure:?}"));
                if self.scenario.settings.on_error == OnError::Fail {
                    return Ok(Some(Exit::Failed));
                }
                self.judge.excuse(failure.alloc.parse().unwrap());
                decider.skip(&failure.alloc, self.api.time());
            }
            Step::FailForSkipped(_) => return Ok(Some(Exit::Failed)),
            Step::Fail(why) => {
                self.note(why);
                return Ok(Some(Exit::Failed));
            }
            Step::Complete(_) => return Ok(Some(Exit::Complete)),
        }
        Ok(self.is_killed(80).then_some(Exit::Killed))
    }

    /// Sends the requests of a batch. The write of the record can fail first, and the driver can die before each
    /// request.
    fn disturb(
        &mut self,
        batch: &[u64],
        disturbance: Disturbance,
        decider: &mut Decider,
    ) -> Result<Option<Exit>, Violation> {
        self.note(format!("the batch is {batch:?}"));
        self.judge.check_batch(batch, &self.api.cluster.borrow(), &self.scenario.settings)?;
        if disturbance != Disturbance::Restart {
            self.judge.check_evaluation(&self.api.cluster.borrow())?;
        }
        if self.happens_once_in(20) {
            return Ok(None);
        }
        for id in batch {
            if self.is_killed(20) {
                return Ok(Some(Exit::Killed));
            }
            decider.sent(&alloc_id(*id), self.api.time().instant);
            if !self.deliver(*id, disturbance)? || self.happens_once_in(10) {
                decider.lost_answer(&alloc_id(*id), "no answer".into(), self.api.time().instant);
            }
        }
        Ok(None)
    }

    /// Lets Nomad carry out a request, and returns false if the request does not arrive.
    fn deliver(&mut self, id: u64, disturbance: Disturbance) -> Result<bool, Violation> {
        let replace = disturbance != Disturbance::Restart;
        let cluster = self.api.cluster.borrow();
        let alloc = cluster.alloc(id).unwrap();
        let is_unreachable = !replace && !cluster.is_reachable(alloc);
        if is_unreachable || (!self.scenario.is_mild && self.happens_once_in(10)) {
            return Ok(false);
        }
        if replace && cluster.spec.is_system && self.scenario.can_read_nodes && cluster.nodes[alloc.node].is_ineligible
        {
            return Err(format!("{id} was stopped on an ineligible node"));
        }
        self.judge.check_request(alloc, cluster.time)?;
        drop(cluster);
        self.apply(if replace { Event::Stop(id) } else { Event::Restart(id) });
        Ok(true)
    }

    /// Lets time pass, with the events of the scenario.
    fn pass(&mut self, seconds: Seconds) {
        for _ in 0..seconds {
            self.api.cluster.borrow_mut().tick();
            self.judge.follow(&self.api.cluster.borrow(), &self.scenario.settings);
            let events = self.scenario.events(&self.api.cluster.borrow(), self.judge.some_owed_slot());
            for event in events {
                self.apply(event);
            }
        }
    }

    fn apply(&mut self, event: Event) {
        self.api.cluster.borrow_mut().apply(event);
        if !matches!(event, Event::Collect) {
            self.note(format!("{event:?}"));
            self.judge.follow(&self.api.cluster.borrow(), &self.scenario.settings);
        }
    }

    fn is_killed(&mut self, odds: u8) -> bool {
        self.count(Exit::Killed) < MAX_KILLS && self.happens_once_in(odds)
    }

    fn happens_once_in(&mut self, odds: u8) -> bool {
        self.scenario.rng.u8(0..odds) == 0
    }

    fn count(&self, exit: Exit) -> usize {
        self.exits.iter().filter(|earlier| **earlier == exit).count()
    }

    fn time(&self) -> Seconds {
        self.api.cluster.borrow().time
    }

    /// Adds a line to the log. It also lists the live allocations, as `ID=GROUP.SLOT[NAME]@NODE`.
    fn note(&mut self, text: String) {
        let cluster = self.api.cluster.borrow();
        let live = cluster.allocs.iter().filter(|alloc| alloc.is_live());
        let live = live.map(|alloc| {
            format!("{}={}.{}[{}]@{}", alloc.id, alloc.slot.group, alloc.slot.number, alloc.name, alloc.node)
        });
        self.log.push(format!("{} {text} | {}", cluster.time, live.collect::<Vec<_>>().join(" ")));
    }
}
