//! Compares raftscope's answers with the script and the server's API.

use std::collections::BTreeSet;
use std::process::Command;

use serde_json::Value;

use crate::agent::{Agent, stdout_of, text};
use crate::script::Act;

pub struct Checks<'a> {
    agent: &'a Agent,
    copies: usize,
    /// The first entry of each copy.
    beginnings: BTreeSet<u64>,
    acts_before_base: usize,
    named_in_snapshots: usize,
    summaries: usize,
}

#[track_caller]
fn raftscope(arguments: &[&str]) -> String {
    String::from_utf8(stdout_of(Command::new(env!("CARGO_BIN_EXE_raftscope")).args(arguments))).unwrap()
}

#[track_caller]
fn json(arguments: &[&str]) -> Value {
    serde_json::from_str(&raftscope(&[arguments, &["--json"]].concat())).unwrap()
}

fn history(arguments: &[&str]) -> Vec<Value> {
    serde_json::from_value(json(&[&["history"], arguments].concat())).unwrap()
}

fn index(event: &Value) -> u64 {
    event["index"].as_u64().unwrap()
}

/// As in [`Act::target`].
fn target(event: &Value) -> String {
    let name = if event["job"] == "" { text(event, "object") } else { text(event, "job") };
    if event["namespace"] == "" { name.to_owned() } else { format!("{}/{name}", text(event, "namespace")) }
}

fn is_by(event: &Value, act: &Act) -> bool {
    text(event, "by") == act.sender.name && text(event, "accessor") == act.sender.accessor
}

/// Exactly one event describes the act. Up to `base`, the log may not show whether its target existed or was stopped.
fn assert_once(act: &Act, events: &[Value], base: u64) {
    // The server and the client also act by themselves, at any time. The client registers its node, or reports its status.
    let is_unasked = |event: &Value| event["by"] == "server" || (event["by"] == "client" && event["kind"] == "node");
    let found: Vec<_> =
        events.iter().filter(|event| act.entries.contains(&index(event)) && !is_unasked(event)).collect();
    let [event] = found[..] else { panic!("`nomad {}` in {:?} is listed as {found:#?}", act.line, act.entries) };
    let is_vaguer = match (act.kind, text(event, "kind")) {
        ("created" | "changed", "written") | ("started", "updated") => true,
        ("updated" | "started", "registered") => text(event, "text").starts_with("registered or updated"),
        _ => false,
    };
    assert!(event["kind"] == act.kind || (is_vaguer && index(event) <= base), "{act:?}\n{event}");
    assert!(is_by(event, act) && target(event) == act.target, "{act:?}\n{event}");
}

impl<'a> Checks<'a> {
    pub fn new(agent: &'a Agent) -> Self {
        Checks {
            agent,
            copies: 0,
            beginnings: BTreeSet::new(),
            acts_before_base: 0,
            named_in_snapshots: 0,
            summaries: 0,
        }
    }

    pub fn ledger(&self) -> String {
        self.agent.path("ledger.db")
    }

    /// Copies the raft directory, checks it, and adds it to the ledger. Returns the copy.
    pub fn log(&mut self, acts: &[Act]) -> String {
        self.copies += 1;
        let jobs = self.agent.jobs();
        let copy = self.agent.copy_raft(&format!("copy-{}", self.copies));
        let audit = json(&["audit", "--all", "--exit-zero", "--keep-specs", "--db", &self.ledger(), &copy]);
        assert_eq!(audit["complete"], true, "{audit}");
        assert!(audit["findings"].as_array().unwrap().iter().all(|f| f["kind"] != "snapshot_mismatch"), "{audit}");
        let [first, base] =
            ["/evidence/first_index", "/evidence/base/index"].map(|key| audit.pointer(key).unwrap().as_u64().unwrap());
        self.beginnings.insert(first);
        let events = history(&[&copy]);
        for act in acts.iter().filter(|act| *act.entries.start() >= first) {
            assert_once(act, &events, base);
            self.acts_before_base += usize::from(*act.entries.end() <= base);
        }
        self.older_senders(acts, &events);
        let all = history(&["--all", &copy]);
        assert!(all.is_sorted_by_key(index), "{copy}");
        assert_eq!(all.iter().map(Value::to_string).collect::<BTreeSet<_>>().len(), all.len(), "{copy}");
        self.state(&copy, &jobs);
        copy
    }

    /// `jobs` are what the API listed just before the copy. A row that changed since then has a higher index.
    fn state(&mut self, copy: &str, jobs: &[Value]) {
        let state = json(&["state", copy]);
        assert_eq!(state["Jobs"].as_array().unwrap().len(), jobs.len(), "{copy}");
        for live in jobs {
            let row = |table: &str, id: &str| {
                let mut rows = state[table].as_array().unwrap().iter();
                rows.find(|row| row["Namespace"] == live["Namespace"] && row[id] == live["ID"]).unwrap()
            };
            let is_current = |row: &Value, live: &Value| row["ModifyIndex"].as_u64() <= live["ModifyIndex"].as_u64();
            let job = row("Jobs", "ID");
            let summary = row("JobSummaries", "JobID");
            for key in
                ["CreateIndex", "JobModifyIndex", "Stop"].into_iter().chain(is_current(job, live).then_some("Status"))
            {
                assert_eq!(job[key], live[key], "{key} in {copy}: {live}");
            }
            if is_current(summary, &live["JobSummary"]) {
                assert_eq!(summary, &live["JobSummary"], "{copy}");
                self.summaries += 1;
            }
        }
    }

    /// A version in a snapshot names its true sender, or nobody.
    fn older_senders(&mut self, acts: &[Act], events: &[Value]) {
        for event in events.iter().filter(|event| event["kind"] == "older" && event["by"] != "") {
            let act = acts.iter().find(|act| act.entries.contains(&index(event))).unwrap();
            assert!(is_by(event, act) && target(event) == act.target, "{act:?}\n{event}");
            self.named_in_snapshots += 1;
        }
    }

    /// Saves a backup, checks it and returns it.
    pub fn backup(&mut self, acts: &[Act]) -> String {
        self.copies += 1;
        let backup = self.agent.save_backup(&format!("backup-{}.snap", self.copies));
        self.older_senders(acts, &history(&[&backup]));
        backup
    }

    /// `nomad job plan` finds no change in the specification of any live job, from any of the sources.
    pub fn specs(&self, sources: &[&str]) {
        for job in self.agent.jobs().iter().filter(|job| job["Stop"] == false && job["ParentID"] == "") {
            let name = format!("{}/{}", text(job, "Namespace"), text(job, "ID"));
            for spec in sources.iter().map(|source| raftscope(&["spec", &name, source])).collect::<BTreeSet<_>>() {
                self.agent.write("spec", &spec);
                let line = format!("job plan -no-color {} spec", if spec.starts_with('{') { "-json" } else { "" });
                let plan = self.agent.nomad(self.agent.root_secret(), &line).output().unwrap();
                let plan = String::from_utf8([plan.stdout, plan.stderr].concat()).unwrap();
                let is_same_job = plan.contains(&format!("Job Modify Index: {}\n", job["JobModifyIndex"]));
                assert!(plan.starts_with("Job: ") && is_same_job, "{name} from {sources:?}:\n{plan}\n{spec}");
            }
        }
    }

    /// The ledger has every act, and the run met the cases that this suite exists for.
    pub fn coverage(&self, acts: &[Act]) {
        let events = history(&[&self.ledger()]);
        for act in acts {
            assert_once(act, &events, u64::MAX);
        }
        let Checks { acts_before_base, named_in_snapshots, summaries, .. } = *self;
        let acts = acts.len();
        let compactions = self.beginnings.len() - 1;
        println!(
            "Nomad {}: {acts} acts, {compactions} compactions; checked {acts_before_base} acts before a base, \
             {named_in_snapshots} senders from snapshots and {summaries} summaries",
            self.agent.version
        );
        assert!(
            acts >= 200 && compactions >= 3 && acts_before_base >= 50 && named_in_snapshots >= 20 && summaries >= 50
        );
    }

    /// Restores a backup from before [`crate::script::Script::swap_jobs`].
    pub fn restore(&mut self, backup: &str, acts: &[Act]) {
        stdout_of(self.agent.nomad(self.agent.root_secret(), "operator snapshot restore").arg(backup));
        let copy = self.log(acts);
        let info = json(&["info", &copy]);
        let snapshots = info["snapshots"].as_array().unwrap();
        for source in [&copy, &self.ledger()] {
            let mut events = history(&[source]);
            events.retain(|event| index(event) > *acts.last().unwrap().entries.end());
            let [restore, rest @ ..] = &events[..] else { panic!("{source} lacks the restore") };
            // The client can change its node between the backup and the restore.
            let jobs = text(restore, "text").trim_end_matches("; rolled back node live");
            assert!(jobs.ends_with("; brought back job work; removed job late"), "{restore}");
            // Now and then, raft takes a snapshot right after a restore, and so deletes the last one from before it.
            let has_earlier_state = snapshots.iter().any(|snapshot| index(snapshot) < index(restore));
            let expected: &[&str] = if has_earlier_state { &[] } else { &["gap"] };
            assert_eq!(
                rest.iter().map(|event| text(event, "kind")).collect::<Vec<_>>(),
                expected,
                "{source}: {events:#?}"
            );
            assert!(raftscope(&["spec", "late", source]).contains("late"));
        }
        self.specs(&[&copy, &self.ledger()]);
    }
}
