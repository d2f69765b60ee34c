//! Generates system jobs that choose their nodes in many ways.

use serde_json::{Value, json};

use super::nodes::{CLASSES, NAMES, ODD_RELEASES, RACKS, RELEASES, SIZES, TAGS, pick};
use crate::dice::Dice;

pub struct SystemJob {
    pub id: String,
    pub spec: Value,
    /// False if raftscope may leave it to Nomad to say which nodes fit.
    pub is_decidable: bool,
}

struct Generator<'d> {
    dice: &'d mut Dice,
    is_decidable: bool,
    must_start: bool,
}

/// A job that `must_start` has one group, and asks for no CNI network, because the clients have no plugins.
pub fn generate(id: String, dice: &mut Dice, must_start: bool) -> SystemJob {
    let mut generator = Generator { dice, is_decidable: true, must_start };
    let spec = generator.job(&id);
    SystemJob { id, spec, is_decidable: generator.is_decidable }
}

/// Returns a constraint on the metadata of the generated nodes.
pub fn any_constraint(dice: &mut Dice) -> Value {
    Generator { dice, is_decidable: true, must_start: false }.constraint()
}

pub fn constraint(left: &str, operator: &str, right: &str) -> Value {
    json!({"LTarget": left, "Operand": operator, "RTarget": right})
}

impl Generator<'_> {
    fn pick(&mut self, choices: &[&'static str]) -> &'static str {
        pick(self.dice, choices)
    }

    fn one_in(&mut self, n: usize) -> bool {
        self.dice.below(n) == 0
    }

    fn version_bound(&mut self, operators: &[&'static str]) -> String {
        format!("{} {}", self.pick(operators), self.pick(&RELEASES))
    }

    fn constraint(&mut self) -> Value {
        let equality = self.pick(&["=", "==", "is", "!=", "!=", "not"]);
        let order = self.pick(&["<", "<=", ">", ">="]);
        let comparisons = ["", "=", "!=", "<", "<=", ">", ">=", ">="];
        let property = self.pick(&["${meta.rack}", "${meta.none}", "${node.class}", "${attr.kernel.name}", "${none}"]);
        match self.dice.below(15) {
            0 => constraint("${meta.rack}", equality, self.pick(&RACKS)),
            1 => constraint("${node.class}", equality, self.pick(&CLASSES[1..])),
            2 => constraint("${node.unique.name}", self.pick(&["!=", "<", ">="]), self.pick(&NAMES)),
            3 => {
                // An empty class may be compared with a missing property.
                self.is_decidable &= property != "${node.class}";
                constraint(property, equality, self.pick(&["${meta.rack}", "${meta.none}", "linux"]))
            }
            4 => constraint(property, self.pick(&["is_set", "is_not_set"]), ""),
            5 | 6 => constraint("${meta.size}", order, self.pick(&SIZES)),
            7 => {
                let operator = self.pick(&["set_contains", "set_contains_all", "set_contains_any"]);
                constraint("${meta.tags}", operator, self.pick(&TAGS))
            }
            8 => constraint("${meta.rack}", "regexp", self.pick(&["^r1$", "r1", r"r\d{2}", "(?i)R[2-9]", "[^r1]"])),
            9 => constraint("${meta.release}", "semver", &self.version_bound(&comparisons)),
            10 => constraint("${meta.release}", "version", &self.version_bound(&comparisons)),
            11 => constraint("${meta.release}", "version", &self.version_bound(&["~>"])),
            12 => {
                let bounds = [self.version_bound(&[">", ">="]), self.version_bound(&["<", "!="])];
                constraint("${meta.release}", self.pick(&["version", "semver"]), &bounds.join(", "))
            }
            13 => constraint("${node.datacenter}", "distinct_hosts", "true"),
            _ => {
                self.is_decidable = false;
                let bound = format!("{} {}", self.pick(&comparisons), self.pick(&["1.2.3", "1.3", ODD_RELEASES[0]]));
                constraint("${meta.build}", self.pick(&["version", "semver"]), &bound)
            }
        }
    }

    fn task_constraints(&mut self) -> Vec<Value> {
        // Nomad refuses `distinct_hosts` and `distinct_property` in a task.
        self.one_in(5)
            .then(|| self.constraint())
            .filter(|rule| rule["Operand"] != "distinct_hosts")
            .into_iter()
            .collect()
    }

    fn constraints(&mut self) -> Vec<Value> {
        let mut constraints: Vec<_> = self.one_in(3).then(|| self.constraint()).into_iter().collect();
        if self.one_in(8) {
            self.is_decidable = false;
            let property = self.pick(&["${meta.rack}", "${node.datacenter}", "${node.class}"]);
            constraints.push(constraint(property, "distinct_property", self.pick(&["", "1", "2", "3"])));
        }
        constraints
    }

    fn network(&mut self) -> Value {
        let modes = ["", "host", "none", "bridge", "cni/blue", "cni/green"];
        let mode = self.pick(if self.must_start { &modes[..2] } else { &modes });
        let host_network = self.pick(&["", "default", "inner", "outer", "${meta.network}", "${meta.none}"]);
        let ports: Vec<_> =
            self.one_in(2).then(|| json!({"Label": "http", "HostNetwork": host_network})).into_iter().collect();
        json!({"Mode": mode, "DynamicPorts": ports})
    }

    fn group(&mut self, name: &str) -> Value {
        let task = json!({
            "Name": "main",
            "Driver": if self.one_in(30) { "docker" } else { "raw_exec" },
            "Config": {"command": "sleep", "args": ["600"]},
            "Constraints": self.task_constraints(),
            "Resources": {"CPU": 1, "MemoryMB": 10},
            "LogConfig": {"Disabled": true, "MaxFiles": 1, "MaxFileSizeMB": 1},
        });
        let mut group = json!({
            "Name": name,
            "Count": u8::from(!self.one_in(25)),
            "Constraints": self.constraints(),
            "Networks": self.one_in(3).then(|| self.network()).into_iter().collect::<Vec<_>>(),
            "Update": {"HealthCheck": "task_states", "MinHealthyTime": 1},
            "EphemeralDisk": {"SizeMB": 10},
            "Tasks": [task],
        });
        for source in ["data", "logs"] {
            if self.one_in(7) {
                let volume = json!({"Name": source, "Type": "host", "Source": source, "ReadOnly": self.one_in(2)});
                group["Volumes"][source] = volume;
            }
        }
        group
    }

    fn job(&mut self, id: &str) -> Value {
        let mut groups = vec![self.group("first")];
        if !self.must_start && self.one_in(4) {
            groups.push(self.group("second"));
            // A group without a network may be judged by that of the other group.
            self.is_decidable &= groups[0]["Networks"][0].is_null() == groups[1]["Networks"][0].is_null();
        }
        let datacenters = self.pick(&["*", "*", "*", "*", "east-*", "*-1", "e*t*2 west-1", "east-? east-1"]);
        json!({
            "ID": id,
            "Type": "system",
            "Datacenters": datacenters.split(' ').collect::<Vec<_>>(),
            "NodePool": self.pick(&["", "default", "all", "all", "all", "all", "edge"]),
            "Constraints": self.constraints(),
            "TaskGroups": groups,
        })
    }
}
