//! Sends requests and records the replies. A request need not make sense, because refusals are part of the test.

use std::path::Path;
use std::process::Command;
use std::sync::{Barrier, LazyLock};
use std::{fs, thread};

use jiff::Timestamp;
use raftscope::types::Version;
use regex_lite::{Captures, Regex};
use serde_json::{Value, json};

use super::record::{BARE_LOG, Backup, Exchange, RAFT_DIRECTORY, Record, Reply};
use crate::agent::{Agent, eventually, stdout_of};
use crate::dice::Dice;
use crate::fleet::clients::Connection;
use crate::http;

#[derive(Clone, Copy, PartialEq)]
pub enum Manner {
    Plain,
    /// Every UUID is spelled in capitals.
    Capitals,
    /// Some requests have their UUIDs in capitals, and some are sent twice at once.
    Erratic,
}

#[derive(Clone)]
pub struct Request {
    act: &'static str,
    method: &'static str,
    path: String,
    body: Value,
}

impl Request {
    pub fn new(act: &'static str, method: &'static str, path: &str, body: Value) -> Self {
        Request { act, method, path: path.to_owned(), body }
    }

    fn spell_uuids_in_capitals(&mut self) {
        // Nomad's handler panics at a deployment in capitals, before it writes an entry.
        if self.path.starts_with("deployment/") {
            return;
        }
        self.path = with_capital_uuids(&self.path);
        self.body = serde_json::from_str(&with_capital_uuids(&self.body.to_string())).unwrap();
    }

    fn send_over_http(&self, agent: &Agent, mark: &str) -> Reply {
        let separator = if self.path.contains('?') { '&' } else { '?' };
        let path = format!("{}{separator}idempotency_token={mark}", self.path);
        let Ok(response) = http::send(agent.ports.http, agent.root_secret(), self.method, &path, &self.body) else {
            return Reply::Missing;
        };
        let body: Value = serde_json::from_str(&response.body).unwrap_or_default();
        if response.head.starts_with("HTTP/1.0 409") && body.is_object() || body["Updated"] == false {
            Reply::Conflict
        } else if response.is_success() {
            Reply::Success(body)
        } else {
            Reply::Error(response.body)
        }
    }

    fn exchange(self, number: usize, send: impl FnOnce(&Request, &str) -> Reply) -> Exchange {
        let mark = format!("request-{number}");
        let sent = Timestamp::now();
        let reply = send(&self, &mark);
        Exchange {
            act: self.act.to_owned(),
            mark,
            request: format!("{} {}", self.method, self.path),
            body: self.body,
            sent,
            answered: Timestamp::now(),
            reply,
            rows_at_stake: Vec::new(),
        }
    }
}

fn with_capital_uuids(text: &str) -> String {
    static UUID: LazyLock<Regex> = LazyLock::new(|| Regex::new("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}").unwrap());
    UUID.replace_all(text, |found: &Captures<'_>| found[0].to_uppercase()).into_owned()
}

pub fn has_host_volumes(version: Version) -> bool {
    version >= Version::new(1, 10, 0)
}

pub fn has_crashed(agent: &Agent) -> bool {
    has_printed(agent, "\npanic: ")
}

pub fn has_printed(agent: &Agent, message: &str) -> bool {
    String::from_utf8_lossy(&fs::read(agent.path("data.log")).unwrap()).contains(message)
}

pub struct Operator<'a> {
    pub agent: &'a Agent,
    pub dice: Dice,
    pub manner: Manner,
    pub record: Record,
    dir: &'a Path,
    /// The exchanges of the latest call of `send_together` begin at this position.
    latest: usize,
}

impl<'a> Operator<'a> {
    pub fn new(agent: &'a Agent, dice: Dice, dir: &'a Path) -> Self {
        assert!(!dir.exists(), "{} exists; remove it first", dir.display());
        Operator { agent, dice, manner: Manner::Plain, record: Record::default(), dir, latest: 0 }
    }

    /// Returns the server's answer, or null unless the request succeeded.
    pub fn send(&mut self, act: &'static str, method: &'static str, path: &str, body: Value) -> Value {
        let mut request = Request::new(act, method, path, body);
        let is_erratic = self.manner == Manner::Erratic;
        if self.manner == Manner::Capitals || is_erratic && self.one_in(4) {
            request.spell_uuids_in_capitals();
        }
        let copies = if is_erratic && self.one_in(8) { 2 } else { 1 };
        self.send_together(vec![request; copies]);
        match &self.record.exchanges[self.latest].reply {
            Reply::Success(answer) => answer.clone(),
            _ => Value::Null,
        }
    }

    /// Concurrent requests can all pass the leader's checks, which leaves the refusal to the state machine.
    pub fn send_together(&mut self, requests: Vec<Request>) {
        self.latest = self.record.exchanges.len();
        let agent = self.agent;
        let start = &Barrier::new(requests.len());
        thread::scope(|scope| {
            let mut senders = Vec::new();
            for (request, number) in requests.into_iter().zip(self.latest..) {
                senders.push(scope.spawn(move || {
                    start.wait();
                    request.exchange(number, |request, mark| request.send_over_http(agent, mark))
                }));
            }
            self.record.exchanges.extend(senders.into_iter().map(|sender| sender.join().unwrap()));
        });
    }

    /// Sends the request of a simulated client.
    pub fn call(&mut self, connection: &mut Connection, method: &'static str, body: Value) {
        let exchange =
            Request::new(method, "RPC", method, body).exchange(self.record.exchanges.len(), |request, mark| {
                let mut body = request.body.clone();
                body["IdempotencyToken"] = json!(mark);
                connection.call(method, body).map_or_else(Reply::Error, |index| Reply::Success(json!(index)))
            });
        self.record.exchanges.push(exchange);
    }

    /// Names the rows that may differ if the replay states a doubt about the latest request.
    pub fn put_at_stake(&mut self, rows: &[String]) {
        for exchange in &mut self.record.exchanges[self.latest..] {
            exchange.rows_at_stake = rows.to_vec();
        }
    }

    fn claims(&self) -> Option<Value> {
        self.has_host_volumes().then(|| self.agent.get("volumes/claims?namespace=*"))
    }

    pub fn save_backup(&mut self) {
        let number = self.record.backups.len();
        let file = format!("{number}.snap");
        let before = self.claims();
        self.agent.save_backup(&file);
        let claims = if self.claims() == before { before } else { None };
        self.record.backups.push(Backup { file, printed_file: format!("{number}.json"), claims });
    }

    /// Writes the recording, with the server's own messages in `data.log`.
    pub fn finish(self) {
        let Operator { agent, dir, record, .. } = self;
        let raft = agent.copy_raft(RAFT_DIRECTORY);
        fs::create_dir_all(dir.join(BARE_LOG)).unwrap();
        stdout_of(Command::new("cp").args(["-r", &raft, &agent.path("data.log")]).arg(dir));
        fs::hard_link(dir.join(RAFT_DIRECTORY).join("raft.db"), dir.join(BARE_LOG).join("raft.db")).unwrap();
        for Backup { file, printed_file, .. } in &record.backups {
            fs::copy(agent.path(file), dir.join(file)).unwrap();
            let printed = stdout_of(agent.nomad("", "operator snapshot state").arg(file));
            fs::write(dir.join(printed_file), printed).unwrap();
        }
        record.save(dir);
    }

    pub fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.dice.below(choices.len())]
    }

    pub fn one_in(&mut self, n: usize) -> bool {
        self.dice.below(n) == 0
    }

    pub fn rows(&self, listing: &str) -> Vec<Value> {
        let answer = eventually(|| {
            let answer = self.agent.send("GET", listing, &Value::Null).ok();
            assert!(answer.is_some() || !has_crashed(self.agent), "the server has crashed");
            answer
        });
        match answer.expect(listing) {
            Value::Array(rows) => rows,
            _ => Vec::new(),
        }
    }

    /// Returns any row of a listing that `fits`, or null without one.
    pub fn any(&mut self, listing: &str, fits: impl Fn(&Value) -> bool) -> Value {
        let mut rows = self.rows(listing);
        rows.retain(fits);
        if rows.is_empty() { Value::Null } else { rows.swap_remove(self.dice.below(rows.len())) }
    }

    pub fn namespace(&mut self) -> &'static str {
        self.pick(&["default", "default", "shop"])
    }

    pub fn has_host_volumes(&self) -> bool {
        has_host_volumes(self.agent.version.parse().unwrap())
    }
}
