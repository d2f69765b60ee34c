//! Samples every allocation over HTTP, and notes what the API shows about it.

use std::time::UNIX_EPOCH;

use serde_json::{Value, json};

use super::jobs::TASK;
use super::record::{Allocation, Event, JobRecord, Record, Reply, Sample, Status, Tick};
use crate::agent::{Agent, eventually, text};
use crate::http;

/// Adds one tick to the record. Its last step writes a variable, because the log's time advances only with its entries.
pub fn sample(server: &Agent, record: &mut Record) {
    let tick = record.ticks.len();
    let from = UNIX_EPOCH.elapsed().unwrap().as_nanos() as i64;
    for row in server.get("allocations").as_array().unwrap() {
        let job = record.jobs.iter_mut().find(|job| row["JobID"] == job.situation.job).unwrap();
        let allocation = find_or_add(job, row, server, tick);
        allocation.samples.push(Sample(status(row), probe(allocation)));
        add_events(allocation, row, tick);
    }
    let variable = json!({"Items": {"tick": tick.to_string()}});
    let written = eventually(|| server.send("PUT", "var/clock", &variable).ok()).expect("the server refuses a write");
    let to = written["ModifyTime"].as_i64().unwrap();
    let index = written["ModifyIndex"].as_u64().unwrap();
    record.ticks.push(Tick { from, to, index });
}

fn find_or_add<'a>(job: &'a mut JobRecord, row: &Value, server: &Agent, tick: usize) -> &'a mut Allocation {
    let id = text(row, "ID");
    if let Some(position) = job.allocations.iter().position(|allocation| allocation.id == id) {
        return &mut job.allocations[position];
    }
    let whole = server.get(&format!("allocation/{id}"));
    job.allocations.push(Allocation {
        id: id.to_owned(),
        name: text(row, "Name").to_owned(),
        group: text(row, "TaskGroup").to_owned(),
        node: text(row, "NodeName").to_owned(),
        port: whole["AllocatedResources"]["Shared"]["Ports"][0]["Value"].as_u64().unwrap() as u16,
        first_tick: tick,
        ..Allocation::default()
    });
    job.allocations.last_mut().unwrap()
}

fn status(row: &Value) -> Status {
    match (text(row, "ClientStatus"), text(row, "DesiredStatus")) {
        ("lost", _) => Status::Lost,
        ("unknown", "run") => Status::Disconnected,
        ("running", "run") if row["TaskStates"][TASK]["State"] == "running" => Status::Running,
        _ => Status::Inactive,
    }
}

/// Asks an allocation whatever its status is. A reply must have its ID, because a later one can get the same port.
fn probe(allocation: &Allocation) -> Reply {
    match http::exchange(allocation.port, "GET / HTTP/1.0\r\n\r\n") {
        Ok(response) if !response.ends_with(&allocation.id) => Reply::Silence,
        Ok(response) if response.starts_with("HTTP/1.0 200") => Reply::Ok,
        Ok(_) => Reply::Unavailable,
        Err(_) => Reply::Silence,
    }
}

/// The API shows only the last ten events of a task, so they are collected over the whole run.
fn add_events(allocation: &mut Allocation, row: &Value, tick: usize) {
    for event in row["TaskStates"][TASK]["Events"].as_array().into_iter().flatten() {
        let kind = text(event, "Type");
        let time = event["Time"].as_i64().unwrap();
        if !allocation.events.iter().any(|known| known.time == time && known.kind == kind) {
            let message = text(event, "DisplayMessage").to_owned();
            allocation.events.push(Event { kind: kind.to_owned(), message, time, tick });
        }
    }
    allocation.events.sort_by_key(|event| event.time);
}
