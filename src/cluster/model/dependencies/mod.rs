//! Finds what a job offers to other jobs, and which services it needs. A need is met by an offer of the same
//! dependency.
//!
//! `names.rs` reads the ways to write the name of a service, and `variables.rs` fills in the variables in such a name.

mod names;
#[cfg(test)]
mod tests;
mod variables;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::checks::ServiceRegistry;
use super::templates::{InputKind, TemplateModel};
use super::texts::texts_in;
use super::{GroupModel, JobModel, TaskModel};
use crate::rows::Row;
use names::ServiceQuery;

/// Something that one job can provide, and another can need.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub enum JobDependency {
    NomadService {
        namespace: String,
        name: String,
    },
    /// The name is in lower case. The partition and the namespace are Consul's.
    ConsulService {
        partition: String,
        namespace: String,
        name: String,
    },
    /// The controllers of the CSI plugin with this ID.
    Controller(String),
    /// The instances that mount the volumes of the CSI plugin with this ID.
    NodePlugin(String),
}

/// A short hash that stands for a tag, because a proxy's tags can hold secrets, and checkpoints store the offers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TagDigest([u8; 3]);

/// What one `service` or `csi_plugin` block offers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct JobOffer {
    #[serde(rename = "facility")]
    pub dependency: JobDependency,
    /// The name as the job spells it. It keeps the variables that only a client can fill in.
    pub name: String,
    pub group: String,
    /// This is `None` for a service of the group.
    pub task: Option<String>,
    tags: Vec<TagDigest>,
    /// True if a tag has a variable, or if something outside Nomad may set tags.
    has_unknown_tags: bool,
    /// The job's datacenters, which can have wildcards.
    pub datacenters: Vec<String>,
}

/// A dependency that a task needs. The name of a service can come from a secret text, so only the name of a matching
/// [`JobOffer`] may be shown.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DependencyNeed {
    pub dependency: JobDependency,
    tag: Option<TagDigest>,
    /// A datacenter of Consul.
    pub datacenter: Option<String>,
    /// True if a template asks for the instances before the task starts.
    pub is_in_template: bool,
    /// True if the template has no `once`, so that the client notices when the instances change.
    pub is_watched: bool,
}

impl TagDigest {
    fn of(tag: &str) -> Self {
        TagDigest(Sha256::digest(tag.to_ascii_lowercase()).first_chunk().copied().unwrap_or_default())
    }
}

impl From<JobDependency> for DependencyNeed {
    fn from(dependency: JobDependency) -> Self {
        DependencyNeed { dependency, tag: None, datacenter: None, is_in_template: false, is_watched: false }
    }
}

impl JobOffer {
    /// Returns the offer of a Nomad service that is known only from a registration.
    pub fn of_registration(namespace: &str, name: &str) -> Self {
        JobOffer {
            dependency: JobDependency::NomadService { namespace: namespace.to_owned(), name: name.to_owned() },
            name: name.to_owned(),
            group: String::new(),
            task: None,
            tags: Vec::new(),
            has_unknown_tags: true,
            datacenters: Vec::new(),
        }
    }

    /// Returns true if this offer may meet the need. It ignores the datacenter, which depends on the nodes.
    pub fn may_meet(&self, need: &DependencyNeed) -> bool {
        self.dependency == need.dependency
            && need.tag.is_none_or(|tag| self.has_unknown_tags || self.tags.contains(&tag))
    }

    pub fn is_nomad_service(&self) -> bool {
        matches!(self.dependency, JobDependency::NomadService { .. })
    }

    /// Returns true if a client may register the service under this name.
    pub fn may_be_named(&self, registered: &str) -> bool {
        match (self.name.split_once("${"), self.name.rsplit_once('}')) {
            (Some((start, _)), Some((_, end))) => registered.starts_with(start) && registered.ends_with(end),
            _ => self.name == registered,
        }
    }
}

impl JobModel<'_> {
    pub fn offers(self) -> Vec<JobOffer> {
        let mut offers = Vec::new();
        for group in self.groups() {
            for task in [None].into_iter().chain(group.tasks().map(Some)) {
                let owner = BlockOwner { group, task };
                offers.extend(owner.row().list("Services").iter().map(|service| owner.service(service)));
                offers.extend(owner.plugin());
            }
        }
        offers
    }
}

/// Returns the services that these tasks name, each once.
pub fn services_needed<'j>(tasks: impl IntoIterator<Item = TaskModel<'j>>) -> Vec<DependencyNeed> {
    let mut needs = Vec::new();
    for task in tasks {
        let owner = BlockOwner { group: task.group(), task: Some(task) };
        needs.extend(task.templates().flat_map(|template| owner.services_in(template)));
        needs.extend(owner.dns_names(task));
        needs.extend(BlockOwner { task: None, ..owner }.upstreams());
    }
    needs.sort();
    needs.dedup();
    needs
}

/// A group, or one of its tasks.
#[derive(Clone, Copy)]
struct BlockOwner<'j> {
    group: GroupModel<'j>,
    task: Option<TaskModel<'j>>,
}

impl<'j> BlockOwner<'j> {
    fn row(self) -> &'j Row {
        self.task.map_or(self.group.row(), TaskModel::row)
    }

    fn job(self) -> &'j Row {
        self.group.job().row()
    }

    fn namespace(self) -> &'j str {
        first_or_default([self.job().text("Namespace")])
    }

    /// Returns the service that a query means. If the query has no Consul namespace or partition, it gets those of this
    /// block, or else of its group or job.
    fn dependency(self, registry: ServiceRegistry, query: ServiceQuery<'_>) -> JobDependency {
        if registry == ServiceRegistry::Nomad {
            return JobDependency::NomadService { namespace: self.namespace().to_owned(), name: query.name.to_owned() };
        }
        let [of_block, of_group] = [self.row(), self.group.row()].map(|row| &row["Consul"]);
        let of_job = self.job().text("ConsulNamespace");
        let namespace =
            first_or_default([query.namespace, of_block.text("Namespace"), of_group.text("Namespace"), of_job]);
        let partition = first_or_default([query.partition, of_block.text("Partition"), of_group.text("Partition")]);
        JobDependency::ConsulService {
            partition: partition.to_ascii_lowercase(),
            namespace: namespace.to_ascii_lowercase(),
            name: query.name.to_ascii_lowercase(),
        }
    }

    fn offer(self, dependency: JobDependency, name: &str) -> JobOffer {
        JobOffer {
            dependency,
            name: name.to_owned(),
            group: self.group.name().to_owned(),
            task: self.task.map(|task| task.name().to_owned()),
            tags: Vec::new(),
            has_unknown_tags: false,
            datacenters: self.job().list("Datacenters").iter().filter_map(Row::as_text).map(str::to_owned).collect(),
        }
    }

    fn service(self, service: &Row) -> JobOffer {
        let name = self.interpolate(service.text("Name"));
        let dependency = self.dependency(ServiceRegistry::of(service.text("Provider")), ServiceQuery::named(&name));
        let tags: Vec<_> =
            service.list("Tags").iter().filter_map(Row::as_text).map(|tag| self.interpolate(tag)).collect();
        // A tag such as `traefik.rule=${X}` is a setting, which no job asks for.
        let has_variable = tags.iter().any(|tag| tag.contains("${") && !tag.contains(['=', '/']));
        JobOffer {
            has_unknown_tags: has_variable || service["EnableTagOverride"] == Row::Bool(true),
            tags: tags.iter().map(|tag| TagDigest::of(tag)).collect(),
            ..self.offer(dependency, &name)
        }
    }

    fn plugin(self) -> Vec<JobOffer> {
        let block = &self.row()["CSIPluginConfig"];
        let id = block.text("ID");
        let dependencies = match block.text("Type") {
            "controller" => vec![JobDependency::Controller(id.to_owned())],
            "node" => vec![JobDependency::NodePlugin(id.to_owned())],
            "monolith" => vec![JobDependency::Controller(id.to_owned()), JobDependency::NodePlugin(id.to_owned())],
            _ => Vec::new(),
        };
        dependencies.into_iter().map(|dependency| self.offer(dependency, id)).collect()
    }

    fn need(self, registry: ServiceRegistry, query: ServiceQuery<'_>) -> DependencyNeed {
        DependencyNeed {
            tag: (!query.tag.is_empty()).then(|| TagDigest::of(query.tag)),
            datacenter: (!query.datacenter.is_empty()).then(|| query.datacenter.to_owned()),
            ..self.dependency(registry, query).into()
        }
    }

    fn services_in(self, template: TemplateModel<'j>) -> impl Iterator<Item = DependencyNeed> {
        template.inputs().filter_map(move |input| {
            let mut query = ServiceQuery::in_template(input.query)?;
            let registry = match input.kind {
                InputKind::ConsulService => ServiceRegistry::Consul,
                // After the name of a Nomad service, `@` introduces a region.
                InputKind::NomadService if ["", self.group.job().region()].contains(&query.datacenter) => {
                    query.datacenter = "";
                    ServiceRegistry::Nomad
                }
                _ => return None,
            };
            Some(DependencyNeed {
                is_in_template: true,
                is_watched: template.watches_inputs(),
                ..self.need(registry, query)
            })
        })
    }

    /// Returns the services whose Consul DNS names appear in the task's environment, command line or templates.
    fn dns_names(self, task: TaskModel<'j>) -> Vec<DependencyNeed> {
        let row = task.row();
        let mut values = vec![&row["Env"]];
        values.extend(["args", "command", "entrypoint", "jvm_options"].map(|key| &row["Config"][key]));
        values.extend(row.list("Templates").iter().map(|template| &template[TemplateModel::TEXT]));
        let mut needs = Vec::new();
        for text in texts_in(values) {
            let text = names::with_whole_hosts(&self.interpolate(text).to_ascii_lowercase());
            needs.extend(ServiceQuery::in_text(&text).map(|query| self.need(ServiceRegistry::Consul, query)));
        }
        needs
    }

    fn upstreams(self) -> Vec<DependencyNeed> {
        let proxies = self.row().list("Services").iter().map(|service| &service["Connect"]["SidecarService"]["Proxy"]);
        let mut needs = Vec::new();
        for upstream in proxies.flat_map(|proxy| proxy.list("Upstreams")) {
            if !upstream.text("DestinationPeer").is_empty() || upstream.text("DestinationType") == "prepared_query" {
                continue;
            }
            let name = self.interpolate(upstream.text("DestinationName"));
            let query = ServiceQuery {
                datacenter: upstream.text("Datacenter"),
                namespace: upstream.text("DestinationNamespace"),
                partition: upstream.text("DestinationPartition"),
                ..ServiceQuery::named(&name)
            };
            needs.push(self.need(ServiceRegistry::Consul, query));
        }
        needs
    }
}

/// Returns the first name that is not empty, or `default`.
fn first_or_default<const N: usize>(names: [&str; N]) -> &str {
    names.into_iter().find(|name| !name.is_empty()).unwrap_or("default")
}
