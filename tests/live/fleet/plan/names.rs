//! Names that vary with the seed, so that no rule can rely on one. Any token can be guilty or innocent.

use crate::dice::Dice;

const SENDERS: &str = "ci-main ci-release deploy-bot autoscaler platform-team on-call provisioner config-sync \
                       nightly-script ops-console release-train infra-pipeline";
const NAMESPACES: &str = "prod shop core apps live backend retail media";
const POOLS: &str = "compute edge storage workers highmem ingest render stream";
const DATACENTERS: &str = "north south east west harbor valley summit delta";
const REGISTRIES: &str = "images.invalid registry.invalid containers.invalid mirror.invalid";
const SUBJECTS: &str = "orders billing search ledger catalog session invoice routing profile pricing stock report \
                        upload notify basket review quota tenant export audit";
const ROLES: &str = "api web worker gateway cache sync indexer proxy";

/// Errors of Nomad, Docker, Vault and Consul have these words too. In a name, they mean nothing.
pub const MISLEADING_WORDS: [&str; 14] = [
    "timeout",
    "claims",
    "vault",
    "denied",
    "memory",
    "consul",
    "unauthorized",
    "refused",
    "disk",
    "port",
    "drivers",
    "missing",
    "sealed",
    "exhausted",
];

pub fn shuffled<T: Clone>(items: &[T], dice: &mut Dice) -> Vec<T> {
    let mut items = items.to_vec();
    for last in (1..items.len()).rev() {
        items.swap(last, dice.below(last + 1));
    }
    items
}

/// A shuffled list of words. Each word is drawn only once.
pub struct Deck(Vec<String>);

impl Deck {
    fn new(words: &str, dice: &mut Dice) -> Self {
        Deck(shuffled(&words.split_whitespace().map(str::to_owned).collect::<Vec<_>>(), dice))
    }

    fn add_misleading(&mut self, suffix: &str, dice: &mut Dice) {
        self.0.extend(MISLEADING_WORDS.map(|word| format!("{word}{suffix}")));
        self.0 = shuffled(&self.0, dice);
    }

    pub fn draw(&mut self) -> String {
        self.0.pop().expect("the plan needs more names")
    }

    pub fn draw_several(&mut self, count: usize) -> Vec<String> {
        (0..count).map(|_| self.draw()).collect()
    }
}

pub struct Names {
    pub senders: Deck,
    pub namespaces: Deck,
    pub pools: Deck,
    pub datacenters: Deck,
    pub registries: Deck,
    pub jobs: Deck,
}

impl Names {
    pub fn new(dice: &mut Dice) -> Self {
        let with_roles = |subject| ROLES.split_whitespace().map(move |role| format!("{subject}-{role}"));
        let jobs: Vec<String> = SUBJECTS.split_whitespace().flat_map(with_roles).collect();
        Names {
            senders: Deck::new(SENDERS, dice),
            namespaces: Deck::new(NAMESPACES, dice),
            pools: Deck::new(POOLS, dice),
            datacenters: Deck::new(DATACENTERS, dice),
            registries: Deck::new(REGISTRIES, dice),
            jobs: Deck(shuffled(&jobs, dice)),
        }
    }

    /// About half of these names contain one of the [`MISLEADING_WORDS`].
    pub fn misleading(dice: &mut Dice) -> Self {
        let mut names = Names::new(dice);
        names.senders.add_misleading("-team", dice);
        names.namespaces.add_misleading("", dice);
        names.pools.add_misleading("-pool", dice);
        names.registries.add_misleading("-images.invalid", dice);
        names.jobs.add_misleading("", dice);
        for role in ROLES.split_whitespace() {
            names.jobs.add_misleading(&format!("-{role}"), dice);
        }
        names
    }
}
