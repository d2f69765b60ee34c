//! The thread that talks to the server for one node. Heartbeats go on however long the simulation is busy.

use std::collections::HashMap;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use serde::Serialize;
use serde_json::{Value, json};

use super::allocation::{AllocationReport, ServiceRequest};
use super::driver::{Driver, NodeEvent};
use super::rpc::Connection;

const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(3);

enum Message {
    Register { node: Registration, index: Sender<u64> },
    Emit { event: NodeEvent, index: Sender<u64> },
    Report(Vec<AllocationReport>),
    ChangeService(ServiceRequest),
    SetConnected(bool),
    HastenHeartbeat,
    Close,
}

pub struct Link {
    messages: Sender<Message>,
    thread: Option<JoinHandle<()>>,
}

impl Link {
    pub fn open(port: u16, node: &str, secret: &str) -> Self {
        let (messages, inbox) = mpsc::channel();
        let worker = Worker {
            connection: Connection::open(port, secret),
            node: node.to_owned(),
            unsent: HashMap::new(),
            is_connected: false,
            next_heartbeat: Instant::now(),
        };
        Link { messages, thread: Some(thread::spawn(move || worker.serve(&inbox))) }
    }

    /// Returns the index of the registration.
    pub fn register(&self, description: Value, docker: Driver) -> u64 {
        let node = Registration { description, drivers: HashMap::from([("docker", docker)]) };
        let (index, answer) = mpsc::channel();
        self.messages.send(Message::Register { node, index }).unwrap();
        answer.recv().unwrap()
    }

    /// Returns the index of the event.
    pub fn emit(&self, event: NodeEvent) -> u64 {
        let (index, answer) = mpsc::channel();
        self.messages.send(Message::Emit { event, index }).unwrap();
        answer.recv().unwrap()
    }

    pub fn report(&self, reports: Vec<AllocationReport>) {
        self.messages.send(Message::Report(reports)).unwrap();
    }

    pub fn change_service(&self, request: ServiceRequest) {
        self.messages.send(Message::ChangeService(request)).unwrap();
    }

    pub fn hasten_heartbeat(&self) {
        self.messages.send(Message::HastenHeartbeat).unwrap();
    }

    pub fn set_connected(&self, is_connected: bool) {
        self.messages.send(Message::SetConnected(is_connected)).unwrap();
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        // A thread that has panicked has already printed why.
        let _ = self.messages.send(Message::Close);
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Reports<'a> {
    alloc: Vec<&'a AllocationReport>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Registration {
    #[serde(flatten)]
    description: Value,
    drivers: HashMap<&'static str, Driver>,
}

struct Worker {
    connection: Connection,
    node: String,
    /// The latest report of each allocation that the server has not accepted yet.
    unsent: HashMap<String, AllocationReport>,
    is_connected: bool,
    next_heartbeat: Instant,
}

impl Worker {
    fn serve(mut self, inbox: &Receiver<Message>) {
        loop {
            match inbox.recv_timeout(Duration::from_secs(1)) {
                Ok(Message::Register { node, index }) => {
                    let registered = self.connection.call("Node.Register", HashMap::from([("Node", node)])).unwrap();
                    self.is_connected = true;
                    self.send_heartbeat();
                    index.send(registered).unwrap();
                }
                Ok(Message::Emit { event, index }) => {
                    let request = HashMap::from([("NodeEvents", HashMap::from([(&self.node, [event])]))]);
                    index.send(self.connection.call("Node.EmitEvents", request).unwrap()).unwrap();
                }
                Ok(Message::Report(reports)) => {
                    self.unsent.extend(reports.into_iter().map(|report| (report.id.clone(), report)));
                }
                Ok(Message::ChangeService(request)) => self.change_service(request),
                Ok(Message::SetConnected(is_connected)) => self.is_connected = is_connected,
                Ok(Message::HastenHeartbeat) => self.next_heartbeat = Instant::now(),
                Ok(Message::Close) | Err(RecvTimeoutError::Disconnected) => return,
                Err(RecvTimeoutError::Timeout) => {}
            }
            if self.is_connected {
                if Instant::now() >= self.next_heartbeat {
                    self.send_heartbeat();
                }
                self.send_reports();
            }
        }
    }

    fn send_heartbeat(&mut self) {
        self.next_heartbeat = Instant::now() + HEARTBEAT_INTERVAL;
        self.connection.call("Node.UpdateStatus", json!({"NodeID": self.node, "Status": "ready"})).unwrap();
    }

    fn change_service(&mut self, request: ServiceRequest) {
        match request {
            ServiceRequest::Register(service) => {
                self.connection.call("ServiceRegistration.Upsert", json!({"Services": [service]})).unwrap();
            }
            ServiceRequest::Delete(service) => {
                let request = json!({"ID": service["ID"], "Namespace": service["Namespace"]});
                // The server deletes the registrations of a lost node and of an ended allocation by itself.
                if let Err(refusal) = self.connection.call("ServiceRegistration.DeleteByID", request) {
                    assert!(refusal.contains("not found"), "{refusal}");
                }
            }
        }
    }

    fn send_reports(&mut self) {
        if self.unsent.is_empty() {
            return;
        }
        match self.connection.call("Node.UpdateAlloc", Reports { alloc: self.unsent.values().collect() }) {
            Ok(_) => self.unsent.clear(),
            // The server refuses reports while it takes the node for down.
            Err(refusal) => assert!(refusal.contains("not allowed to update allocs"), "{refusal}"),
        }
    }
}
