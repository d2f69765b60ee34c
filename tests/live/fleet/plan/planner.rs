//! The dice, the names and the parts of the fleet that all scenes share.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use super::names::{MISLEADING_WORDS, Names, shuffled};
use super::outside_faults::System;
use super::{JobPlan, NodePlan, Plan};
use crate::dice::Dice;
use crate::fleet::server::VERSION;

pub const DEFAULT_POOL: &str = "default";

/// A node with this many megabytes never runs out of memory here.
const AMPLE_MEMORY: u32 = 65_536;

pub struct Planner {
    pub plan: Plan,
    pub names: Names,
    pub innocent_senders: Vec<String>,
    /// These datacenters never fail.
    pub datacenters: Vec<String>,
    pub registry: String,
    pub env_keys: Vec<&'static str>,
    /// The systems outside Nomad that a fault has already used.
    pub used_systems: Vec<System>,
    dice: Dice,
    /// Two faults never share a key, so the scheduler never gives the same reason for both.
    meta_keys: Vec<&'static str>,
    /// Two faults never share one of these codes, because no reader could tell them apart if they began together.
    exit_codes: Vec<u8>,
    nodes_made: usize,
    serial: u32,
}

impl Planner {
    pub fn new(mut dice: Dice) -> Self {
        let mut names = Names::misleading(&mut dice);
        let innocent_senders = names.senders.draw_several(4);
        let plan = Plan {
            namespaces: names.namespaces.draw_several(2),
            senders: innocent_senders.clone(),
            founder: innocent_senders[0].clone(),
            ..Plan::default()
        };
        let datacenters = names.datacenters.draw_several(2);
        let registry = names.registries.draw();
        let exit_codes = shuffled(&[2, 3, 64, 69, 70, 78, 127, 134, 139], &mut dice);
        let env_keys =
            shuffled(&["POOL_SIZE", "CACHE_TTL", "MEMORY_LIMIT", "TIMEOUT_MS", "VAULT_RETRIES", "RETRIES"], &mut dice);
        let mut planner = Planner {
            plan,
            names,
            innocent_senders,
            datacenters,
            registry,
            env_keys,
            used_systems: Vec::new(),
            meta_keys: shuffled(&MISLEADING_WORDS, &mut dice),
            dice,
            exit_codes,
            nodes_made: 0,
            serial: 0,
        };
        let count = planner.number(8..=11);
        planner.add_nodes(DEFAULT_POOL, count, |node| node.is_spare = true);
        planner
    }

    pub fn number(&mut self, range: RangeInclusive<u32>) -> u32 {
        range.start() + self.dice.below((range.end() - range.start() + 1) as usize) as u32
    }

    pub fn one_in(&mut self, chances: usize) -> bool {
        self.dice.below(chances) == 0
    }

    pub fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        items[self.dice.below(items.len())].clone()
    }

    pub fn shuffled<T: Clone>(&mut self, items: &[T]) -> Vec<T> {
        shuffled(items, &mut self.dice)
    }

    pub fn exit_code(&mut self) -> u8 {
        self.exit_codes.pop().unwrap()
    }

    pub fn meta_key(&mut self) -> &'static str {
        self.meta_keys.pop().unwrap()
    }

    pub fn misleading_word(&mut self) -> &'static str {
        self.pick(&MISLEADING_WORDS)
    }

    /// A number that no other tag or value of the plan has.
    pub fn serial(&mut self) -> u32 {
        self.serial += 1;
        self.serial
    }

    pub fn new_node(&mut self, pool: &str) -> NodePlan {
        let number = self.nodes_made;
        self.nodes_made += 1;
        let attributes = [
            ("nomad.version", VERSION),
            ("kernel.version", "6.1.0-28-cloud-amd64"),
            ("consul.version", "1.20.1"),
            ("os.version", "12.8"),
            ("platform.aws.ami-id", "ami-03c1f5a7d20b9e644"),
        ];
        NodePlan {
            number,
            name: format!("{}-{number:02}", if pool == DEFAULT_POOL { "host" } else { pool }),
            pool: pool.to_owned(),
            datacenter: self.datacenters[number % self.datacenters.len()].clone(),
            memory: AMPLE_MEMORY,
            attributes: BTreeMap::from(attributes.map(|(name, value)| (name, value.to_owned()))),
            meta: BTreeMap::new(),
            is_faulty: false,
            is_spare: false,
        }
    }

    /// Adds nodes that exist from the start, and returns their names.
    pub fn add_nodes(&mut self, pool: &str, count: u32, adjust: impl Fn(&mut NodePlan)) -> Vec<String> {
        let add = |_| {
            let mut node = self.new_node(pool);
            adjust(&mut node);
            self.plan.nodes.push(node.clone());
            node.name
        };
        (0..count).map(add).collect()
    }

    /// Adds a service with a count from this range, and returns its name.
    pub fn add_job(&mut self, pool: &str, counts: RangeInclusive<u32>) -> String {
        let name = self.names.jobs.draw();
        let count = self.number(counts);
        let namespace = self.pick(&self.plan.namespaces.clone());
        let mut job = JobPlan::service(name.clone(), namespace, &self.registry, count);
        job.spec["NodePool"] = pool.into();
        job.spec["Datacenters"] = self.datacenters.clone().into();
        self.plan.jobs.push(job);
        name
    }

    pub fn add_jobs(&mut self, pool: &str, jobs: RangeInclusive<u32>, counts: RangeInclusive<u32>) -> Vec<String> {
        (0..self.number(jobs)).map(|_| self.add_job(pool, counts.clone())).collect()
    }

    pub fn job(&mut self, name: &str) -> &mut JobPlan {
        self.plan.jobs.iter_mut().find(|job| job.name == name).unwrap()
    }
}
