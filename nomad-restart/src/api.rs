//! Sends the requests of a restart to Nomad's HTTP API and to Consul.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use jiff::Timestamp;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::connect::{self, DEFAULT_ADDRESS, Tls, non_empty, variable};
use crate::consul::{self, ConsulTransport};
use crate::expiry::TokenExpiry;
use crate::http::{Answer, Client, Error, TIMEOUT, escape, with_query};
use crate::model::{
    Alloc, AllocJob, Check, Deployment, Evaluation, Job, ListedJob, Node, RegisteredService, VariableName,
};
use crate::record::{self, OLD_VARIABLE_BYTES, Record, VARIABLE_BYTES};
use crate::source::{Moment, Source};

/// Nomad answers a request to restart only when the old process has ended, which can take its whole `kill_timeout`.
const RESTART_TIMEOUT: Duration = Duration::from_secs(3600);
/// A request to a frozen client hangs, and must not hold up the heartbeat.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(4);
/// A server that has just started refuses every token until it has replayed its log.
const TOKEN_GRACE: Duration = Duration::from_secs(30);
/// A filter for more nodes could be too long for a proxy.
const MAX_NODES_IN_FILTER: usize = 40;
const OWN_TOKEN: &str = "acl/token/self";

#[derive(clap::Args)]
pub struct Cluster {
    /// Nomad's address; also unix:///path
    #[arg(long, env = "NOMAD_ADDR", hide_env_values = true, value_name = "URL", default_value = DEFAULT_ADDRESS)]
    address: String,
    /// The job's namespace, or * to search all
    #[arg(long, env = "NOMAD_NAMESPACE", value_name = "NAME", default_value = "default")]
    namespace: String,
    /// The job's region
    #[arg(long, env = "NOMAD_REGION", value_name = "NAME")]
    region: Option<String>,
    /// The secret of an ACL token [env: NOMAD_TOKEN]
    #[arg(long, value_name = "SECRET")]
    token: Option<String>,
    #[command(flatten)]
    tls: Tls,
}

impl Cluster {
    pub fn region(&self) -> Option<&str> {
        non_empty(&self.region)
    }

    pub fn token_source(&self) -> &'static str {
        if non_empty(&self.token).is_some() { "--token" } else { "NOMAD_TOKEN" }
    }
}

/// The clients for Nomad and Consul, with the token, the namespace and the region of every request.
#[derive(Clone)]
pub struct Api {
    client: Client,
    /// A server limits the connections of each address. Restarts and stops use this client, so that they never take the
    /// connection that the driver needs for its record.
    batch_client: Client,
    pub namespace: String,
    region: Option<String>,
    /// When a request last had a transient error, which can mean that a server has restarted.
    last_transient_error: Arc<Mutex<Option<Instant>>>,
    token_source: &'static str,
    token_expires: OnceLock<Timestamp>,
    /// The server's limit for the size of a variable, once it is known.
    variable_bytes: OnceLock<usize>,
    /// This client is set up on first use, so that Consul's settings do not matter to jobs without its checks.
    consul: OnceLock<Client>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Variable {
    pub items: BTreeMap<String, String>,
    pub index: u64,
    /// The time since the last write, by the server's clock or by this machine's, whichever gives less.
    pub age: Duration,
    /// The time of the last write, by the server's clock.
    pub written: Timestamp,
}

/// The outcome of a check-and-set on a variable.
pub enum WriteOutcome {
    /// The write has succeeded, and the variable now has this index.
    Done(u64),
    /// Somebody else wrote first.
    Conflict,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct WriteAnswer {
    modify_index: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct VariableAnswer {
    items: BTreeMap<String, String>,
    modify_index: u64,
    modify_time: i64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct OwnToken {
    expiration_time: Option<Timestamp>,
}

fn mentions_expiry(error: &Error) -> bool {
    matches!(error, Error::Refused { text, .. } if text.contains("ACL token expired"))
}

impl Api {
    pub fn new(cluster: &Cluster) -> Result<Api, Error> {
        let mut tls = cluster.tls.clone();
        tls.tls_skip_verify |= connect::boolean_variable("NOMAD_SKIP_VERIFY") == Some(true);
        let token = non_empty(&cluster.token).map(str::to_owned).or_else(|| variable("NOMAD_TOKEN"));
        let connect = || {
            let client = Client::new(&cluster.address, "NOMAD_ADDR or --address", &tls, variable("NOMAD_HTTP_AUTH"))?;
            client.with_token("X-Nomad-Token", token.clone(), cluster.token_source())
        };
        Ok(Api {
            client: connect()?,
            batch_client: connect()?,
            namespace: if cluster.namespace.is_empty() { "default" } else { &cluster.namespace }.into(),
            region: cluster.region().map(str::to_owned),
            last_transient_error: Arc::default(),
            token_source: cluster.token_source(),
            token_expires: OnceLock::new(),
            variable_bytes: OnceLock::new(),
            consul: OnceLock::new(),
        })
    }

    pub fn in_namespace(&self, namespace: &str) -> Api {
        Api { namespace: namespace.into(), ..self.clone() }
    }

    /// Returns a copy for the requests of a batch.
    pub fn for_batch(&self) -> Api {
        Api { client: self.batch_client.clone(), ..self.clone() }
    }

    /// Returns true if the namespace is `*`, in which only requests for lists work.
    pub fn is_in_all_namespaces(&self) -> bool {
        self.namespace == "*"
    }

    fn request(&self, method: &str, path: &str, body: Option<Value>, timeout: Duration) -> Result<Answer, Error> {
        let path = with_query(path, "namespace", Some(&self.namespace));
        self.client.send(method, &with_query(&path, "region", self.region.as_deref()), body, timeout)
    }

    /// Sends a request, and finds out why the token is refused if it is.
    fn send(&self, method: &str, path: &str, body: Option<Value>, timeout: Duration) -> Result<Answer, Error> {
        let answer = self.request(method, path, body, timeout);
        if answer.as_ref().is_err_and(|e| self.is_due_to_expiry(e)) {
            let when = match self.token_expires.get() {
                Some(time) => format!("expired at {time:.0}"),
                None => "has expired".into(),
            };
            return Err(Error::Other(format!("the token in {} {when}; use a new token", self.token_source)));
        }
        let mut last_error = self.last_transient_error.lock().unwrap_or_else(PoisonError::into_inner);
        match &answer {
            Err(e) if e.is_transient() => *last_error = Some(Instant::now()),
            Err(e) if e.is_denied() && last_error.is_some_and(|time| time.elapsed() < TOKEN_GRACE) => {
                return Err(Error::TokenNotLoaded);
            }
            _ => {}
        }
        answer
    }

    /// Returns true if a request has failed because the token has expired. Most endpoints only deny such a token, so
    /// this asks for the token itself. Once Nomad has collected the token, only its remembered expiry time shows the
    /// cause.
    fn is_due_to_expiry(&self, error: &Error) -> bool {
        if !error.is_denied() {
            return mentions_expiry(error);
        }
        let Err(token_error) = self.request("GET", OWN_TOKEN, None, TIMEOUT) else { return false };
        mentions_expiry(error)
            || mentions_expiry(&token_error)
            || self.token_expires.get().is_some_and(|time| *time <= Timestamp::now())
    }

    /// Returns `None` if the token does not expire or cannot be read, as in a cluster without ACLs.
    pub fn token_expiry(&self) -> Option<TokenExpiry> {
        let answer = self.request("GET", OWN_TOKEN, None, TIMEOUT).ok()?;
        let time = self.client.read::<OwnToken>(OWN_TOKEN, &answer).ok()?.expiration_time?;
        self.token_expires.get_or_init(|| time);
        let remaining = time.duration_since(answer.time.unwrap_or_else(Timestamp::now));
        Some(TokenExpiry { time, remaining: remaining.try_into().unwrap_or_default() })
    }

    fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, Error> {
        self.client.read(path, &self.send("GET", path, None, TIMEOUT)?)
    }

    /// Reads an object, or returns `None` if it does not exist.
    fn find<T: DeserializeOwned>(&self, path: &str) -> Result<Option<T>, Error> {
        match self.get(path) {
            Err(e) if e.is_missing() => Ok(None),
            answer => answer,
        }
    }

    pub fn jobs(&self, prefix: &str) -> Result<Vec<ListedJob>, Error> {
        self.find(&with_query("jobs", "prefix", Some(prefix))).map(Option::unwrap_or_default)
    }

    /// Restarts the running tasks in place, or all tasks. It returns when the old processes have ended.
    pub fn restart(&self, alloc: &str, all_tasks: bool) -> Result<(), Error> {
        self.restart_with(alloc, json!({ "AllTasks": all_tasks }))
    }

    pub fn restart_task(&self, alloc: &str, task: &str) -> Result<(), Error> {
        self.restart_with(alloc, json!({ "TaskName": task }))
    }

    fn restart_with(&self, alloc: &str, body: Value) -> Result<(), Error> {
        self.send("PUT", &format!("client/allocation/{}/restart", escape(alloc)), Some(body), RESTART_TIMEOUT).map(drop)
    }

    /// Stops an allocation, so that the scheduler replaces it.
    pub fn stop(&self, alloc: &str, no_shutdown_delay: bool) -> Result<(), Error> {
        let path = format!("allocation/{}/stop?no_shutdown_delay={no_shutdown_delay}", escape(alloc));
        self.send("PUT", &path, None, TIMEOUT).map(drop)
    }

    pub fn evaluate(&self, job: &str) -> Result<(), Error> {
        self.send("PUT", &format!("job/{}/evaluate", escape(job)), Some(json!({ "JobID": job })), TIMEOUT).map(drop)
    }

    pub fn variables(&self, prefix: &str) -> Result<Vec<VariableName>, Error> {
        self.find(&with_query("vars", "prefix", Some(prefix))).map(Option::unwrap_or_default)
    }

    /// Reads a variable, or returns `None` if it does not exist. With `newer_than`, Nomad waits a few seconds for a
    /// version after that index.
    pub fn variable(&self, path: &str, newer_than: Option<u64>) -> Result<Option<Variable>, Error> {
        let wait = newer_than.map(|index| format!("?index={index}&wait=5s")).unwrap_or_default();
        let path = format!("var/{path}{wait}");
        let answer = match self.send("GET", &path, None, TIMEOUT) {
            Err(e) if e.is_missing() => return self.require_variables(&e).map(|()| None),
            answer => answer?,
        };
        let time = answer.time.unwrap_or_else(Timestamp::now);
        let answer: VariableAnswer = self.client.read(&path, &answer)?;
        let written = Timestamp::from_nanosecond(answer.modify_time.into()).unwrap_or(time);
        let age_on_server = Duration::try_from(time.duration_since(written)).unwrap_or_default();
        let age = age_on_server.min(self.time().since(written));
        Ok(Some(Variable { items: answer.items, index: answer.modify_index, age, written }))
    }

    /// Fails if the server has no variables at all. Nomad 1.3 answers 404 for every variable, without a text. A proxy
    /// can also drop the text, so a request for the list of variables decides.
    fn require_variables(&self, missing: &Error) -> Result<(), Error> {
        if Client::says(missing, "variable not found") {
            return Ok(());
        }
        match self.send("GET", &with_query("vars", "prefix", Some(record::FOLDER)), None, TIMEOUT) {
            Err(e) if e.is_missing() => Err(Error::Other(
                "the server has no variables, in which a restart keeps its record; use Nomad 1.4 or newer".into(),
            )),
            _ => Ok(()),
        }
    }

    /// Returns how many bytes this server allows in a variable. The minimal ACL policy cannot read the server's
    /// version, so this sends a write that every version refuses, and reads the limit from the refusal.
    pub fn variable_bytes(&self, job: &str) -> Result<usize, Error> {
        if let Some(bytes) = self.variable_bytes.get() {
            return Ok(*bytes);
        }
        let path = record::path(job);
        let body = json!({ "Path": path, "Items": { "size": "x".repeat(VARIABLE_BYTES) } });
        // No variable has the index 1, so the write also fails if a later Nomad allows its size.
        let bytes = match self.request("PUT", &format!("var/{path}?cas=1"), Some(body), TIMEOUT) {
            Err(e) if Client::says(&e, "limited to 16KiB") => OLD_VARIABLE_BYTES,
            Err(e) if e.is_transient() && !Client::says(&e, "limited to") => return Err(e),
            _ => VARIABLE_BYTES,
        };
        Ok(*self.variable_bytes.get_or_init(|| bytes))
    }

    /// Writes a record if its variable still has the modify index `index`. The index 0 means that there is no variable.
    pub fn put_record(&self, index: u64, record: &Record) -> Result<WriteOutcome, Error> {
        let path = record::path(&record.job);
        let mut items = record.items(VARIABLE_BYTES);
        if record::size(&items) > OLD_VARIABLE_BYTES {
            items = record.items(self.variable_bytes(&record.job)?);
        }
        let body = json!({ "Path": path, "Items": items });
        let target = with_query(&format!("var/{path}?cas={index}"), "idempotency_token", Some(&record.label(index)));
        match self.send("PUT", &target, Some(body), TIMEOUT) {
            Ok(answer) => {
                self.client.read::<WriteAnswer>("var", &answer).map(|written| WriteOutcome::Done(written.modify_index))
            }
            Err(Error::Refused { status: 409, .. }) => Ok(WriteOutcome::Conflict),
            Err(e) => Err(e),
        }
    }
}

impl Source for Api {
    fn time(&self) -> Moment {
        Moment { instant: Instant::now(), wall: Timestamp::now() }
    }

    fn job(&self, job: &str) -> Result<Option<Job>, Error> {
        self.find(&format!("job/{}", escape(job)))
    }

    fn allocs(&self, job: &str) -> Result<Vec<Alloc>, Error> {
        self.get(&format!("job/{}/allocations", escape(job)))
    }

    fn job_of(&self, alloc: &str) -> Result<Option<Job>, Error> {
        Ok(self.find::<AllocJob>(&format!("allocation/{}", escape(alloc)))?.and_then(|alloc| alloc.job))
    }

    fn deployment(&self, job: &str) -> Result<Option<Deployment>, Error> {
        self.get(&format!("job/{}/deployment", escape(job)))
    }

    fn deployment_allocs(&self, deployment: &str) -> Result<Vec<Alloc>, Error> {
        self.get(&format!("deployment/allocations/{}", escape(deployment)))
    }

    fn evaluations(&self, job: &str) -> Result<Vec<Evaluation>, Error> {
        self.get(&format!("job/{}/evaluations", escape(job)))
    }

    /// The filter keeps the answer short in a large cluster.
    fn ineligible_nodes_and(&self, ids: &BTreeSet<&str>) -> Result<Vec<Node>, Error> {
        if ids.len() > MAX_NODES_IN_FILTER {
            return self.get("nodes");
        }
        let mut filter = r#"SchedulingEligibility == "ineligible""#.to_owned();
        if !ids.is_empty() {
            let ids = ids.iter().copied().collect::<Vec<_>>().join("|");
            filter += &format!(" or ID matches {}", json!(ids));
        }
        self.get(&with_query("nodes", "filter", Some(&filter)))
    }

    /// A proxy can answer 404 too, so a node counts as removed only if the answer has Nomad's text.
    fn is_node_removed(&self, node: &str) -> Result<bool, Error> {
        match self.get::<Node>(&format!("node/{}", escape(node))) {
            Err(Error::Refused { status: 404, text }) => Ok(text.contains("node not found")),
            answer => answer.map(|_| false),
        }
    }

    fn drain_ignores_system_jobs(&self, node: &str) -> Result<bool, Error> {
        let node = self.find::<Value>(&format!("node/{}", escape(node)))?;
        Ok(node.and_then(|node| node.pointer("/DrainStrategy/IgnoreSystemJobs")?.as_bool()).unwrap_or_default())
    }

    fn services(&self, job: &str) -> Result<Vec<RegisteredService>, Error> {
        self.find::<Option<_>>(&format!("job/{}/services", escape(job))).map(|all| all.flatten().unwrap_or_default())
    }

    fn checks(&self, alloc: &str) -> Result<Vec<Check>, Error> {
        let path = format!("client/allocation/{}/checks", escape(alloc));
        let checks: Option<BTreeMap<String, Check>> =
            self.client.read(&path, &self.send("GET", &path, None, CLIENT_TIMEOUT)?)?;
        Ok(checks.unwrap_or_default().into_values().collect())
    }

    fn has_consul(&self) -> bool {
        consul::is_configured()
    }

    fn ask_consul(&self, path: &str) -> Result<Value, Error> {
        if let Some(client) = self.consul.get() {
            return client.object(path);
        }
        let client = Client::of_consul()?;
        self.consul.get_or_init(|| client).object(path)
    }
}
