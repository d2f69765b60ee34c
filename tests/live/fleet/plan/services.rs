//! Gives jobs their services, and lets some of them name the services of others, about as often as public job files do.

use serde_json::json;

use super::planner::Planner;
use super::{Change, JobPlan};

// Of 747 public job files, so many have each feature.
const JOB_FILES: u32 = 747;
const WITH_CONSUL_SERVICE: u32 = 437;
const WITH_NOMAD_SERVICE: u32 = 32;
const WITH_SERVICE: u32 = WITH_CONSUL_SERVICE + WITH_NOMAD_SERVICE;
const WITH_CHECK: u32 = 354;
const WITH_ONE_ALLOCATION: u32 = 684;
const NAMING_ANOTHER: u32 = 102;

/// The way in which a job finds a service.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Discovery {
    /// The template restarts the task when the instances of the service change.
    Template,
    DnsInEnvironment,
    DnsInArguments,
}

impl JobPlan {
    pub fn has_service(&self) -> bool {
        self.spec["TaskGroups"][0]["Services"].is_array()
    }
}

impl Planner {
    /// Adds a service that mostly has one allocation, and returns its name.
    pub fn add_typical_job(&mut self, pool: &str) -> String {
        let counts = if self.number(1..=JOB_FILES) <= WITH_ONE_ALLOCATION { 1..=1 } else { 2..=4 };
        self.add_job(pool, counts)
    }

    pub fn add_typical_jobs(&mut self, pool: &str, jobs: std::ops::RangeInclusive<u32>) -> Vec<String> {
        (0..self.number(jobs)).map(|_| self.add_typical_job(pool)).collect()
    }

    /// Gives the job a service, unless it has one.
    pub fn add_service(&mut self, job: &str) {
        if self.job(job).has_service() {
            return;
        }
        let provider = if self.number(1..=WITH_SERVICE) <= WITH_NOMAD_SERVICE { "nomad" } else { "consul" };
        let name = if self.one_in(2) { job.to_owned() } else { format!("endpoint-{}", self.serial()) };
        self.job(job).group()["Services"] =
            json!([{"Name": name, "Provider": provider, "PortLabel": "http", "Tags": ["primary"]}]);
    }

    /// Makes `user` name the service of `provider`. A user of a Nomad service moves to that service's namespace.
    pub fn connect(&mut self, user: &str, provider: &str) -> Discovery {
        use Discovery::*;
        self.add_service(provider);
        let service = self.job(provider).group()["Services"][0].clone();
        let tag = if self.one_in(4) { "primary." } else { "" };
        let name = format!("{tag}{}", service["Name"].as_str().unwrap());
        if service["Provider"] == "nomad" {
            let namespace = self.job(provider).namespace.clone();
            let user = self.job(user);
            user.spec["Namespace"] = json!(namespace);
            user.namespace = namespace;
            user.add_template("nomadService", &name);
            return Template;
        }
        let discovery = self.pick(&[Template, Template, DnsInEnvironment, DnsInArguments]);
        let address = format!("tcp://{name}.service.consul:5432/main");
        self.job(user).apply(&match discovery {
            Template => Change::template("service", &name),
            DnsInEnvironment => Change::Env { key: "BACKEND", value: address },
            DnsInArguments => Change::Config { key: "args", value: json!([format!("--backend={address}")]) },
        });
        discovery
    }

    /// Gives services and checks to the usual share of the jobs that the plan has so far.
    pub fn add_usual_services(&mut self) {
        for job in self.service_jobs() {
            let draw = self.number(1..=JOB_FILES);
            if draw <= WITH_SERVICE {
                self.add_service(&job);
            }
            if draw <= WITH_CHECK {
                let has_check_restart = self.one_in(2);
                self.job(&job).add_health_check(has_check_restart);
            }
        }
    }

    /// Lets some jobs name one of these jobs, which never fail. Two faults that shared such a job would look like one.
    pub fn add_innocent_dependencies(&mut self, mut providers: Vec<String>) {
        providers.retain(|job| self.job(job).group()["Services"].get(0).is_some_and(|own| own["Provider"] == "consul"));
        for job in self.service_jobs() {
            let is_in_chain = self.plan.faults.iter().any(|fault| fault.chain.contains(&job));
            if !is_in_chain
                && self.number(1..=JOB_FILES) <= NAMING_ANOTHER
                && let Some(provider) = providers.pop_if(|provider| *provider != job)
            {
                self.connect(&job, &provider);
            }
        }
    }

    pub fn service_jobs(&self) -> Vec<String> {
        self.plan.jobs.iter().filter(|job| job.is_service()).map(|job| job.name.clone()).collect()
    }
}

#[test]
fn most_services_are_in_consul() {
    for plan_of in [super::Plan::new, super::Plan::good_day] {
        let jobs: Vec<_> = (0..20).flat_map(|seed| plan_of(seed).jobs).collect();
        let percent = |provider: &str| {
            let own = jobs.iter().filter(|job| job.spec["TaskGroups"][0]["Services"][0]["Provider"] == provider);
            100 * own.count() / jobs.len()
        };
        assert!((45..=70).contains(&percent("consul")), "{}", percent("consul"));
        assert!((1..=8).contains(&percent("nomad")), "{}", percent("nomad"));
    }
}
