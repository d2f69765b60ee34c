//! Checks whether the job file that Nomad has stored would produce the stored job again.
//!
//! Nomad keeps the file as it was typed. It does not keep the files that this one reads, nor flags such as `-namespace`
//! and `-preserve-counts`. Snapshots and ledgers lack the request too, so the file is compared with the job itself.

use std::collections::BTreeMap;

use super::JobSpec;
use super::settings::Setting;

/// The reason why a version's file may not reproduce that version. The text completes "the file …".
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
    let both = Counterparts { file, job, location: String::new() };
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
    for group in &both.blocks("group", both.stated("group")?.iter().chain(&wrapped))? {
        check_group(group)?;
    }
    Ok(())
}

fn check_group(group: &Counterparts<'_>) -> Checked {
    let scaling = group.inner("scaling");
    // A group without a count gets the minimum of its scaling block, or else 1.
    let default_count =
        if scaling.file.get("min").is_unset() { "1" } else { scaling.job.get("min").text().unwrap_or("1") };
    group.equal("count", default_count)?;
    scaling.equal("enabled", "true")?;
    scaling.agree(&["min", "max"])?;
    Counterparts { location: format!(" of Consul{}", group.location), ..group.inner("consul") }
        .equal("namespace", "")?;
    group.same_map("meta")?;
    for task in &group.blocks("task", group.stated("task")?)? {
        check_task(task)?;
    }
    Ok(())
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
    for device in &resources.blocks("device", resources.stated("device")?)? {
        device.equal("count", "1")?;
    }
    // No flag changes the rest. But a job that arrives through the API without a file inherits that of an older
    // version.
    task.agree(&["driver", "user"])?;
    task.same_blocks("template", "data")?;
    task.same_blocks("artifact", "source")?;
    task.same_map("config")?;
    task.same_map("env")?;
    task.same_map("meta")
}

/// A block of the job file, paired with the matching block of the stored job.
struct Counterparts<'s> {
    file: &'s Setting,
    job: &'s Setting,
    /// The end of a message that says where the block is, such as ` of task t of group g`.
    location: String,
}

impl<'s> Counterparts<'s> {
    fn inner(&self, name: &str) -> Self {
        Counterparts { file: self.file.get(name), job: self.job.get(name), location: self.location.clone() }
    }

    fn named(&self, name: &str) -> String {
        format!("`{name}`{}", self.location)
    }

    fn require(&self, name: &str, is_same: bool) -> Checked {
        if is_same { Ok(()) } else { Err(FileFlaw::Differs(self.named(name))) }
    }

    /// Returns the values that the file gives for a name. It fails if only Nomad can compute them.
    fn stated(&self, name: &str) -> Result<&'s [Setting], FileFlaw> {
        self.file.get(name).items().ok_or_else(|| FileFlaw::Computes(self.named(name)))
    }

    /// Checks a value that a flag or a later request can override. The file's value must be known and equal.
    fn equal(&self, name: &str, default: &str) -> Checked {
        self.stated(name)?;
        let default = Setting::Text(default.to_owned());
        self.require(name, self.file.get(name).or(&default) == self.job.get(name).or(&default))
    }

    /// Checks values that only have to match if the file states them plainly.
    fn agree(&self, names: &[&str]) -> Checked {
        for name in names.iter().filter(|name| !self.file.get(name).is_unset()) {
            self.require(name, may_be_equal(self.file.get(name), self.job.get(name)))?;
        }
        Ok(())
    }

    fn same_map(&self, name: &str) -> Checked {
        let Some(file) = self.file.get(name).fields() else { return Ok(()) };
        let file: BTreeMap<_, _> = file.collect();
        let job: BTreeMap<_, _> = self.job.get(name).fields().into_iter().flatten().collect();
        let is_in_job = |(key, value): (&&String, &&Setting)| {
            job.get(key).map_or(value.text().is_none(), |job| may_be_equal(value, job))
        };
        self.require(name, file.iter().all(is_in_job) && job.keys().all(|key| file.contains_key(key)))
    }

    /// Compares blocks without a name by their number and their main field.
    fn same_blocks(&self, kind: &str, field: &str) -> Checked {
        let Some((file, job)) = self.file.get(kind).items().zip(self.job.get(kind).items()) else { return Ok(()) };
        let agree = |(file, job): (&Setting, &Setting)| may_be_equal(file.get(field), job.get(field));
        self.require(kind, file.len() == job.len() && file.iter().zip(job).all(agree))
    }

    /// Pairs blocks by their names.
    fn blocks(&self, kind: &str, stated: impl IntoIterator<Item = &'s Setting>) -> Result<Vec<Self>, FileFlaw> {
        let mut unpaired: Vec<&Setting> = self.job.get(kind).items().unwrap_or_default().iter().collect();
        let mut pairs = Vec::new();
        for file in stated {
            let name = file.get("name").text().ok_or_else(|| FileFlaw::Computes(self.named(kind)))?;
            let at = unpaired.iter().position(|job| job.get("name").text() == Some(name));
            let job = unpaired.remove(at.ok_or_else(|| FileFlaw::Differs(self.named(kind)))?);
            pairs.push(Counterparts { file, job, location: format!(" of {kind} {name}{}", self.location) });
        }
        // The server adds the proxies of Consul's service mesh, each with a kind.
        self.require(kind, unpaired.iter().all(|task| !task.get("kind").is_unset()))?;
        Ok(pairs)
    }
}

/// False if the values plainly differ. Parsers indent heredocs and undo `$${` and `%%{` differently, so that is
/// ignored.
fn may_be_equal(file: &Setting, job: &Setting) -> bool {
    let is_significant = |c: &char| !c.is_whitespace() && !"$%".contains(*c);
    match (file, job) {
        (Setting::Text(file), Setting::Text(job)) => {
            file.chars().filter(is_significant).eq(job.chars().filter(is_significant))
        }
        (Setting::List(file), Setting::List(job)) => {
            file.len() == job.len() && file.iter().zip(job).all(|(file, job)| may_be_equal(file, job))
        }
        _ => true,
    }
}
