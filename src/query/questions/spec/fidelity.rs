//! Would the stored file give the stored job again?
//!
//! Nomad keeps the file as it was typed. It does not keep the files that this one reads, nor flags such as `-namespace`
//! and `-preserve-counts`. Snapshots and ledgers lack the request too, so the file is compared with the job itself.

use std::collections::BTreeMap;

use super::JobSpec;
use super::settings::Setting;

/// Why a version's file cannot stand for it. The text completes "the file …".
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum FileFlaw {
    #[error("was not kept")]
    Missing,
    #[error("is older than a change to the job")]
    Outdated,
    #[error("needs variables")]
    NeedsVariables,
    #[error("calls {0}(), which needs the submitter's files")]
    ReadsFiles(String),
    #[error("calls {0}(), which gives a new value each time")]
    NotRepeatable(String),
    #[error("differs from the job in {0}")]
    Differs(String),
    #[error("computes {0} in a way that raftscope cannot check")]
    Computes(String),
    #[error("cannot be parsed")]
    Unreadable,
}

type Checked = Result<(), FileFlaw>;

impl JobSpec {
    /// Checks that running the file, without flags and in the job's region, gives this job.
    pub fn check_file(&self) -> Result<(), FileFlaw> {
        check_job(&self.file_settings()?, &Setting::of_json(&self.json)?)
    }

    /// The job's region, if that is not the default and the file leaves it to the server.
    pub fn unstated_region(&self) -> Option<String> {
        let job = Setting::of_json(&self.json).ok()?;
        let region = job.get("region").text().filter(|region| !["", "global"].contains(region))?;
        self.file_settings().ok()?.get("region").is_unset().then(|| region.to_owned())
    }

    fn file_settings(&self) -> Result<Setting, FileFlaw> {
        match &self.file {
            None => Err(FileFlaw::Missing),
            Some(file) if !file.is_own => Err(FileFlaw::Outdated),
            Some(file) if file.has_variables => Err(FileFlaw::NeedsVariables),
            Some(file) if file.format == "json" => Setting::of_json(file.source.as_bytes()),
            Some(file) if ["hcl1", "hcl2"].contains(&&*file.format) => Setting::of_hcl(&file.source),
            Some(_) => Err(FileFlaw::Unreadable),
        }
    }
}

fn check_job(file: &Setting, job: &Setting) -> Checked {
    let both = Counterparts { file, job, place: String::new() };
    both.equal("namespace", "default")?;
    both.equal("region", job.get("region").text().unwrap_or_default())?;
    both.equal("consul_namespace", "")?;
    both.equal("vault_namespace", "")?;
    both.agree(&["id", "name", "type", "priority", "datacenters", "node_pool"])?;
    both.same_map("meta")?;
    // Nomad wraps a task outside of any group in a group of the same name.
    let wrap = |task: &Setting| {
        Setting::Fields([("name".into(), task.get("name").clone()), ("task".into(), task.clone())].into())
    };
    let wrapped: Vec<Setting> = both.stated("task")?.iter().map(wrap).collect();
    both.blocks("group", both.stated("group")?.iter().chain(&wrapped))?.iter().try_for_each(check_group)
}

fn check_group(group: &Counterparts<'_>) -> Checked {
    let scaling = group.inner("scaling");
    group
        .equal("count", scaling.job.get("min").text().filter(|_| !scaling.file.get("min").is_unset()).unwrap_or("1"))?;
    scaling.equal("enabled", "true")?;
    scaling.agree(&["min", "max"])?;
    Counterparts { place: format!(" of Consul{}", group.place), ..group.inner("consul") }.equal("namespace", "")?;
    group.same_map("meta")?;
    group.blocks("task", group.stated("task")?)?.iter().try_for_each(check_task)
}

fn check_task(task: &Counterparts<'_>) -> Checked {
    let resources = task.inner("resources");
    resources.equal("cores", "0")?;
    let has_cores = resources.job.get("cores").text().is_some_and(|cores| cores != "0");
    resources.equal("cpu", if has_cores { "0" } else { "100" })?;
    resources.equal("memory", "300")?;
    resources.equal("memory_max", "0")?;
    resources.equal("secrets", "0")?;
    resources.inner("numa").equal("affinity", "none")?;
    resources.same_blocks("network", "mbits")?;
    resources
        .blocks("device", resources.stated("device")?)?
        .iter()
        .try_for_each(|device| device.equal("count", "1"))?;
    // No flag changes the rest. But a job that arrives through the API without a file inherits that of an older version.
    task.agree(&["driver", "user"])?;
    task.same_blocks("template", "data")?;
    task.same_blocks("artifact", "source")?;
    ["config", "env", "meta"].into_iter().try_for_each(|name| task.same_map(name))
}

/// A block of the job file, paired with the matching block of the stored job.
struct Counterparts<'s> {
    file: &'s Setting,
    job: &'s Setting,
    /// ` of task t of group g`
    place: String,
}

impl<'s> Counterparts<'s> {
    fn inner(&self, name: &str) -> Self {
        Counterparts { file: self.file.get(name), job: self.job.get(name), place: self.place.clone() }
    }

    fn named(&self, name: &str) -> String {
        format!("`{name}`{}", self.place)
    }

    fn require(&self, name: &str, is_same: bool) -> Checked {
        if is_same { Ok(()) } else { Err(FileFlaw::Differs(self.named(name))) }
    }

    fn stated(&self, name: &str) -> Result<&'s [Setting], FileFlaw> {
        self.file.get(name).items().ok_or_else(|| FileFlaw::Computes(self.named(name)))
    }

    /// For a value that a flag or a later request can override: it must be known.
    fn equal(&self, name: &str, default: &str) -> Checked {
        self.stated(name)?;
        let default = Setting::Text(default.to_owned());
        self.require(name, self.file.get(name).or(&default) == self.job.get(name).or(&default))
    }

    /// For values that only have to match if the file plainly states them.
    fn agree(&self, names: &[&str]) -> Checked {
        let mut stated = names.iter().filter(|name| !self.file.get(name).is_unset());
        stated.try_for_each(|name| self.require(name, can_be(self.file.get(name), self.job.get(name))))
    }

    fn same_map(&self, name: &str) -> Checked {
        let Some(file) = self.file.get(name).fields() else { return Ok(()) };
        let file: BTreeMap<_, _> = file.collect();
        let job: BTreeMap<_, _> = self.job.get(name).fields().into_iter().flatten().collect();
        let is_in_job =
            |(key, value): (&&String, &&Setting)| job.get(key).map_or(value.text().is_none(), |job| can_be(value, job));
        self.require(name, file.iter().all(is_in_job) && job.keys().all(|key| file.contains_key(key)))
    }

    /// Compares blocks without a name by their number and their main field.
    fn same_blocks(&self, kind: &str, field: &str) -> Checked {
        let Some((file, job)) = self.file.get(kind).items().zip(self.job.get(kind).items()) else { return Ok(()) };
        let agree = |(file, job): (&Setting, &Setting)| can_be(file.get(field), job.get(field));
        self.require(kind, file.len() == job.len() && file.iter().zip(job).all(agree))
    }

    /// Pairs blocks by their names.
    fn blocks(&self, kind: &str, stated: impl IntoIterator<Item = &'s Setting>) -> Result<Vec<Self>, FileFlaw> {
        let mut left: Vec<&Setting> = self.job.get(kind).items().unwrap_or_default().iter().collect();
        let mut pairs = Vec::new();
        for file in stated {
            let name = file.get("name").text().ok_or_else(|| FileFlaw::Computes(self.named(kind)))?;
            let at = left.iter().position(|job| job.get("name").text() == Some(name));
            let job = left.remove(at.ok_or_else(|| FileFlaw::Differs(self.named(kind)))?);
            pairs.push(Counterparts { file, job, place: format!(" of {kind} {name}{}", self.place) });
        }
        // The server adds the proxies of Consul's service mesh, each with a kind.
        self.require(kind, left.iter().all(|task| !task.get("kind").is_unset()))?;
        Ok(pairs)
    }
}

/// False if the values plainly differ. Parsers indent heredocs and undo `$${` and `%%{` differently, so that is ignored.
fn can_be(file: &Setting, job: &Setting) -> bool {
    let counts = |c: &char| !c.is_whitespace() && !"$%".contains(*c);
    match (file, job) {
        (Setting::Text(file), Setting::Text(job)) => file.chars().filter(counts).eq(job.chars().filter(counts)),
        (Setting::List(file), Setting::List(job)) => {
            file.len() == job.len() && file.iter().zip(job).all(|(file, job)| can_be(file, job))
        }
        _ => true,
    }
}
