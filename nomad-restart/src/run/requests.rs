//! Sends the requests that restart or stop allocations. Each has a thread, because its answer can take minutes.

use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use crate::api::Api;
use crate::decide::{Decider, Disturbance};
use crate::http::Error;
use crate::model::Alloc;
use crate::settings::Scope;

/// Each request holds a connection until its answer, and by default Nomad allows 100 connections for an address.
const MAX_CONNECTIONS: usize = 50;
const POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Default)]
pub struct Requests(Vec<OpenRequest>);

struct OpenRequest {
    alloc: String,
    thread: JoinHandle<Result<(), Error>>,
}

impl Requests {
    pub fn send(&mut self, api: &Api, scope: &Scope, disturbance: Disturbance, alloc: Alloc) {
        let api = api.for_batch();
        let scope = scope.clone();
        let id = alloc.id.clone();
        let thread = thread::spawn(move || request(&api, &scope, &alloc, disturbance));
        self.0.push(OpenRequest { alloc: id, thread });
    }

    /// Waits until there are enough free connections for another allocation. Returns false if `deadline` passes first.
    pub fn wait_for_room(&self, scope: &Scope, deadline: Instant) -> bool {
        // With `--task`, each task needs a connection.
        let max_allocs = (MAX_CONNECTIONS / scope.tasks.len().max(1)).max(1);
        self.wait_until_fewer_than(max_allocs, deadline)
    }

    pub fn wait_for_answers(&self, deadline: Instant) {
        self.wait_until_fewer_than(1, deadline);
    }

    fn wait_until_fewer_than(&self, count: usize, deadline: Instant) -> bool {
        while self.0.iter().filter(|request| !request.thread.is_finished()).count() >= count {
            if Instant::now() >= deadline {
                return false;
            }
            thread::sleep(POLL_INTERVAL);
        }
        true
    }

    /// Tells the decider about the answers that have arrived. Fails if Nomad has refused a request for good.
    pub fn deliver_answers(&mut self, decider: &mut Decider) -> Result<(), Error> {
        // A late answer about a slot that has left the batch changes nothing.
        self.0.retain(|request| decider.record.is_in_batch(&request.alloc));
        let mut result = Ok(());
        for OpenRequest { alloc, thread } in self.0.extract_if(.., |request| request.thread.is_finished()) {
            match thread.join() {
                Ok(Ok(())) => {}
                // Nomad also answers 404 while it cannot reach the client.
                Ok(Err(e)) if e.is_transient() || e.is_missing() => {
                    decider.lost_answer(&alloc, e.to_string(), Instant::now());
                }
                Ok(Err(e)) => {
                    decider.refused(&alloc);
                    result = Err(e);
                }
                Err(_) => decider.lost_answer(&alloc, "the request broke off".into(), Instant::now()),
            }
        }
        result
    }
}

fn request(api: &Api, scope: &Scope, alloc: &Alloc, disturbance: Disturbance) -> Result<(), Error> {
    match disturbance {
        Disturbance::Restart => restart(api, scope, alloc),
        Disturbance::Stop => api.stop(&alloc.id, scope.no_shutdown_delay),
        Disturbance::StopAndEvaluate => {
            api.stop(&alloc.id, scope.no_shutdown_delay)?;
            // If this fails, the decision asks for another evaluation, and the driver reports the error of that one.
            let _ = api.evaluate(&alloc.job);
            Ok(())
        }
    }
}

fn restart(api: &Api, scope: &Scope, alloc: &Alloc) -> Result<(), Error> {
    if scope.tasks.is_empty() {
        return api.restart(&alloc.id, scope.all_tasks);
    }
    // The tasks restart side by side, so that a pause does not come between them.
    thread::scope(|threads| {
        let named = alloc.tasks().filter(|(name, _)| scope.names_task(name));
        let calls: Vec<_> = named.map(|(name, _)| threads.spawn(move || api.restart_task(&alloc.id, name))).collect();
        calls.into_iter().try_for_each(|call| call.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}
