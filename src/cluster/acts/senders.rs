//! Identifies who sent an entry: the owner of the ACL token or the workload identity that it carries, or else a server
//! or a client, by the type of its message.

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};
use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};

use super::secrets::{BOOTSTRAP_TOKEN, SecretHolder, SecretHolders};
use super::{job_name, short};
use crate::cluster::model::statuses::NodeStatus;
use crate::entry::body::acl::{NamedToken, TokenNames};
use crate::entry::message::Message;
use crate::entry::wire::Wire;
use crate::evidence::msgpack::Reader;
use crate::evidence::{LogType, Record};
use crate::fsm::outcome::RowChange;
use crate::fsm::row::{Origin, Source};
use crate::fsm::state::State;
use crate::fsm::table::{RowKey, TableName, token_key};
use crate::replay::Replayed;
use crate::rows::{self, Bodies, StateRow};
use crate::types::{Index, JobKey, Term};

/// The names that the field `by` of an event has for senders without a known token.
pub const TOKENLESS_SENDERS: [&str; 3] = ["server", "client", "unknown token"];

/// An ACL token, without its secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenOwner {
    pub accessor: String,
    /// The name can be empty.
    pub name: String,
}

impl TokenOwner {
    /// Returns the token's name, or its accessor if it has no name.
    pub fn shown(&self) -> &str {
        if self.name.is_empty() { &self.accessor } else { &self.name }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Sender {
    Token(TokenOwner),
    Workload {
        job: JobKey,
        task: String,
        alloc: String,
    },
    /// The entry carries a token that is nowhere else in the evidence.
    UnknownToken,
    Server,
    Client,
    /// The entry does not show who sent it.
    Unnamed,
}

impl Sender {
    pub fn accessor(&self) -> &str {
        if let Sender::Token(owner) = self { &owner.accessor } else { "" }
    }

    /// Returns true if `name` selects this sender. It is an accessor, the name of a token, a job's [`workload_name`],
    /// or one of [`TOKENLESS_SENDERS`].
    pub fn is(&self, name: &str) -> bool {
        match self {
            Sender::Token(owner) => {
                owner.accessor == name || (owner.shown() == name && !TOKENLESS_SENDERS.contains(&name))
            }
            Sender::Workload { job, .. } => workload_name(job) == name || self.to_string() == name,
            other => other.to_string() == name,
        }
    }

    pub fn is_user(&self) -> bool {
        matches!(self, Sender::Token(_) | Sender::Workload { .. })
    }

    /// Reads the claims of a workload or node identity, a JWT that the leader verified.
    fn of_identity(token: &str) -> Option<Self> {
        #[derive(Default, Deserialize)]
        #[serde(default)]
        struct Claims {
            nomad_namespace: String,
            nomad_job_id: String,
            nomad_task: String,
            nomad_allocation_id: String,
            nomad_node_id: String,
        }
        let payload = URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?;
        let claims: Claims = serde_json::from_slice(&payload).ok()?;
        if claims.nomad_job_id.is_empty() {
            return (!claims.nomad_node_id.is_empty()).then_some(Sender::Client);
        }
        let job = JobKey::canonical(&claims.nomad_namespace, &claims.nomad_job_id);
        Some(Sender::Workload { job, task: claims.nomad_task, alloc: claims.nomad_allocation_id })
    }
}

impl fmt::Display for Sender {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Sender::Token(owner) => f.write_str(owner.shown()),
            Sender::Workload { job, task, alloc } => {
                let task = if task.is_empty() { String::new() } else { format!(", task {task}") };
                write!(f, "{}{task}, allocation {}", workload_name(job), short(alloc))
            }
            Sender::UnknownToken => f.write_str("unknown token"),
            Sender::Server => f.write_str("server"),
            Sender::Client => f.write_str("client"),
            Sender::Unnamed => Ok(()),
        }
    }
}

/// Returns the start of the sender's name that all workload identities of a job share, as in `job web`.
pub(crate) fn workload_name(job: &JobKey) -> String {
    format!("job {}", job_name(job))
}

/// Distinguishes tokens that have the same name.
#[derive(Clone, Debug, Default)]
pub struct Namesakes {
    accessors: HashMap<String, HashSet<String>>,
}

impl Namesakes {
    pub(crate) fn add(&mut self, name: &str, accessor: &str) {
        self.accessors.entry(name.to_owned()).or_default().insert(accessor.to_owned());
    }

    /// Returns the name, followed by the short accessor if the name alone could mean another sender.
    pub fn distinct(&self, name: &str, accessor: &str) -> String {
        let is_shared = self.accessors.get(name).is_some_and(|accessors| accessors.len() > 1);
        if !accessor.is_empty() && (is_shared || TOKENLESS_SENDERS.contains(&name) || name.starts_with("job ")) {
            format!("{name} ({})", short(&accessor))
        } else {
            sender_words(name)
        }
    }
}

/// Returns a sender's name for people. A token whose name is unknown goes by its accessor, which is shortened.
pub(crate) fn sender_words(name: &str) -> String {
    let is_accessor = name.split('-').map(str::len).eq([8, 4, 4, 4, 12])
        && name.chars().all(|letter| letter == '-' || letter.is_ascii_hexdigit());
    if is_accessor { format!("token {}", short(&name)) } else { name.to_owned() }
}

/// The minimum number of deleted tokens to remember. Not all can be kept, because logins keep creating tokens.
const DELETED_TOKENS: usize = 8192;

/// The ACL tokens that the replay has seen. Deleted tokens stay for a while, since entries that they sent can come
/// later.
#[derive(Default)]
pub struct Senders<'b> {
    /// The entries' bodies, which are needed to read ACL tokens. Without them, no token is known.
    bodies: Option<&'b dyn Bodies>,
    /// The tokens, by accessor.
    owners: HashMap<String, TokenOwner>,
    secrets: SecretHolders,
    /// The current entry, if it is unreplayed. Tokens from a later state can be known then, and must not match it.
    unreplayed: Option<Index>,
    /// The accessors of the deleted tokens, in order of deletion.
    deleted: Vec<RowKey>,
    pub(crate) namesakes: Namesakes,
}

impl<'b> Senders<'b> {
    pub fn out_of(bodies: &'b dyn Bodies) -> Self {
        Senders { bodies: Some(bodies), ..Senders::default() }
    }

    /// Learns the tokens of a state from which the replay starts or resumes.
    pub fn base(&mut self, state: &State) {
        self.unreplayed = None;
        if self.bodies.is_some() {
            self.learn_rows(rows::all(TableName::AclTokens, state).iter().map(|(_, row)| row));
        }
    }

    /// Learns the tokens that a replayed entry wrote or deleted.
    pub fn entry(&mut self, entry: &Replayed<'_>) {
        self.unreplayed = None;
        let is_token = |change: &RowChange| matches!(change, RowChange::Row { table: TableName::AclTokens, .. });
        if entry.step.changes.iter().any(is_token) {
            let touched = rows::touched(&[TableName::AclTokens], entry.step, entry.state);
            self.learn_rows(touched.iter().filter_map(|row| row.after.as_ref()).map(|(_, row)| row));
            let deleted = touched.iter().filter(|row| row.after.is_none()).filter_map(|row| row.before.as_ref());
            self.forget_oldest(entry.state);
            self.deleted.extend(deleted.map(|(id, _)| id.key.clone()));
        }
    }

    fn forget_oldest(&mut self, state: &State) {
        if self.deleted.len() < 2 * DELETED_TOKENS {
            return;
        }
        // A restore can bring a token back.
        for key in self.deleted.drain(..DELETED_TOKENS).filter(|key| state.row(TableName::AclTokens, key).is_none()) {
            self.owners.remove(&*key.id);
        }
        self.secrets.retain(|holder| self.owners.contains_key(&holder.accessor));
        self.namesakes = Namesakes::default();
        for owner in self.owners.values() {
            self.namesakes.add(owner.shown(), &owner.accessor);
        }
    }

    /// Moves on to a request that is not replayed, and learns its tokens.
    pub(crate) fn request(&mut self, message: &Message<'_>, record: &Record<'_>) {
        self.unreplayed = Some(record.index);
        let names = || TokenNames::read(&mut Reader::at(record.data, 1)).unwrap_or_default();
        match message {
            Message::AclTokenBootstrap(_) => {
                if let Some(token) = names().token {
                    self.confirm(&token, record.index);
                }
            }
            // The request can be an update, whose secret Nomad ignores.
            Message::AclTokenUpsert(_) => {
                for token in &names().tokens {
                    self.learn_name(token);
                    self.suggest(token, Index(0));
                }
            }
            Message::AclTokenDelete(delete) => {
                self.deleted.extend(delete.accessor_ids.iter().map(|accessor| token_key(accessor)));
            }
            _ => {}
        }
    }

    /// Learns the tokens of a state. If two have the same secret, Nomad uses the one that was written last.
    fn learn_rows<'r>(&mut self, rows: impl Iterator<Item = &'r StateRow>) {
        let Some(bodies) = self.bodies else { return };
        // A token whose row cannot be read stays unknown.
        let mut rows: Vec<_> = rows.filter_map(|row| row.build(bodies).ok()).collect();
        rows.sort_by_key(|row| row.int("ModifyIndex"));
        for row in &rows {
            let [accessor, name, secret] = ["AccessorID", "Name", "SecretID"].map(|key| row.text(key).into());
            let created = Index(row.int("CreateIndex").try_into().unwrap_or_default());
            self.confirm(&NamedToken { accessor, name, secret, ..NamedToken::default() }, created);
        }
    }

    fn learn_name(&mut self, token: &NamedToken<'_>) {
        let owner = TokenOwner { accessor: token.accessor.to_ascii_lowercase(), name: token.name.to_string() };
        self.namesakes.add(owner.shown(), &owner.accessor);
        self.owners.insert(owner.accessor.clone(), owner);
    }

    fn confirm(&mut self, token: &NamedToken<'_>, created: Index) {
        self.learn_name(token);
        self.secrets.confirm(&token.secret, SecretHolder { accessor: token.accessor.to_ascii_lowercase(), created });
    }

    fn suggest(&mut self, token: &NamedToken<'_>, created: Index) {
        let is_deleted = |accessor: &str| self.deleted.iter().any(|key| &*key.id == accessor);
        self.secrets.suggest(
            &token.secret,
            SecretHolder { accessor: token.accessor.to_ascii_lowercase(), created },
            is_deleted,
        );
    }

    /// Learns a token from a snapshot that the replay does not read. What is already known takes precedence.
    pub(super) fn learn_stored(&mut self, token: &NamedToken<'_>, created: Index) {
        if self.by_accessor(&token.accessor).is_none() {
            self.learn_name(token);
        }
        self.suggest(token, created);
    }

    /// Forgets the secrets of the bootstrap tokens that were created up to the entry `last`.
    pub(super) fn forget_bootstrap_secrets(&mut self, last: Index) {
        let is_bootstrap =
            |accessor: &str| self.owners.get(accessor).is_some_and(|owner| owner.name == BOOTSTRAP_TOKEN);
        self.secrets.retain(|holder| holder.created > last || !is_bootstrap(&holder.accessor));
    }

    /// Returns the owner of the token that an entry carries. It returns `None` if the entry carries no token, and
    /// `Some(None)` if the owner is unknown.
    pub fn of(&self, entry: &Replayed<'_>) -> Option<Option<&TokenOwner>> {
        token(entry.record.data).map(|token| self.by_secret(&token))
    }

    /// Moves on to an entry of the log that is not replayed, learns its tokens, and returns its sender.
    pub(crate) fn of_unreplayed(&mut self, index: Index) -> Option<&TokenOwner> {
        let data = self.bodies?.body(Origin { source: Source::Entry(index), offset: 0 }).ok()?.bytes;
        let record = Record { index, term: Term::default(), kind: LogType::Command, data: &data, appended_at: None };
        self.request(&Message::read(&data)?.ok()?, &record);
        self.by_secret(&token(&data)?)
    }

    /// Returns the sender of an entry that submitted or stopped a job, if the log still has that entry.
    pub(crate) fn of_job_change(&self, index: Index, job: &JobKey) -> Option<&TokenOwner> {
        let data = self.bodies?.body(Origin { source: Source::Entry(index), offset: 0 }).ok()?.bytes;
        // The entry can be about something else, because a restored job has the indexes of another log.
        let is_about_job = match Message::read(&data)?.ok()? {
            Message::JobRegister(request) => *request.job?.id == *job.id,
            Message::JobDeregister(request) => *request.job_id == *job.id,
            _ => false,
        };
        if is_about_job { self.by_secret(&token(&data)?) } else { None }
    }

    pub fn by_accessor(&self, accessor: &str) -> Option<&TokenOwner> {
        self.owners.get(accessor).or_else(|| self.owners.get(&accessor.to_ascii_lowercase()))
    }

    /// Returns the token with this accessor as a sender. An unknown token, such as a deleted one, gets no name.
    pub(crate) fn of_accessor(&self, accessor: &str) -> Sender {
        let nameless = || TokenOwner { accessor: accessor.to_owned(), name: String::new() };
        Sender::Token(self.by_accessor(accessor).cloned().unwrap_or_else(nameless))
    }

    fn by_secret(&self, secret: &str) -> Option<&TokenOwner> {
        self.owners.get(self.secrets.accessor(secret, self.unreplayed)?)
    }

    pub(crate) fn owners(&self) -> impl Iterator<Item = &TokenOwner> {
        self.owners.values()
    }

    pub(crate) fn distinct_name(&self, owner: &TokenOwner) -> String {
        self.namesakes.distinct(owner.shown(), &owner.accessor)
    }

    /// Returns the name of the token or workload that sent a command, as the field `by` of an event has it.
    pub fn name(&self, data: &[u8]) -> String {
        self.of_token(data).to_string()
    }

    /// Returns the owner of the token that a command carries.
    pub(crate) fn of_token(&self, data: &[u8]) -> Sender {
        let Some(token) = token(data) else { return Sender::Unnamed };
        match self.by_secret(&token) {
            Some(owner) => Sender::Token(owner.clone()),
            None => Sender::of_identity(&token).unwrap_or(Sender::UnknownToken),
        }
    }

    /// Returns the owner of the entry's token, or else whoever sends messages of this type.
    pub(crate) fn of_entry(&self, message: Option<&Message<'_>>, data: &[u8]) -> Sender {
        use Message as M;
        let Some(message) = message else { return Sender::Unnamed };
        let sender = self.of_token(data);
        match message {
            _ if sender.is_user() => sender,
            M::AllocClientUpdate(_) | M::NodeRegister(_) | M::ServiceUpsert(_) | M::UpsertNodeEvents(_) => {
                Sender::Client
            }
            M::NodeUpdateStatus(update) if NodeStatus::named(&update.status).is_lost() => Sender::Server,
            M::NodeUpdateStatus(_) => Sender::Client,
            M::EvalDelete(delete) if !delete.user_initiated => Sender::Server,
            M::ApplyPlanResults(_)
            | M::JobBatchDeregister(_)
            | M::NodeBatchDeregister(_)
            | M::BatchNodeUpdateDrain(_)
            | M::DeploymentDelete(_)
            | M::OneTimeTokenExpire(_)
            | M::ClusterMetadata(_) => Sender::Server,
            // The leader has a token of its own, which it never stores. Requests through the API have a namespace.
            M::AclTokenUpsert(_)
            | M::AclTokenDelete(_)
            | M::RootKeyMetaUpsert(_)
            | M::WrappedRootKeyUpsert(_)
            | M::RootKeyDelete(_)
                if text_field(data, b"Namespace").is_some_and(|namespace| namespace.is_empty()) =>
            {
                Sender::Server
            }
            _ if is_internal(data) && !super::object::writes(message, Default::default()).is_empty() => Sender::Server,
            _ => sender,
        }
    }
}

/// Returns the token that a command carries, which is a secret.
pub fn token(data: &[u8]) -> Option<String> {
    text_field(data, b"AuthToken").filter(|token| !token.is_empty()).map(Cow::into_owned)
}

/// Returns true if the leader wrote the command by itself. A command from an RPC would have a region.
pub(crate) fn is_internal(data: &[u8]) -> bool {
    text_field(data, b"Region").is_some_and(|region| region.is_empty()) && token(data).is_none()
}

/// Returns a text field of a command, whose body follows the byte with its type.
fn text_field<'d>(data: &'d [u8], name: &[u8]) -> Option<Cow<'d, str>> {
    text_at(data, 1, name)
}

/// Returns a text field of the map at `offset`, or `None` if the field is missing or cannot be read.
pub(crate) fn text_at<'d>(data: &'d [u8], offset: u64, name: &[u8]) -> Option<Cow<'d, str>> {
    field_at(data, offset, name)?.text().ok()
}

/// Returns a reader that is positioned at the value of a field of the map at `offset`.
pub(super) fn field_at<'d>(data: &'d [u8], offset: u64, name: &[u8]) -> Option<Reader<'d>> {
    let mut reader = Reader::at(data, usize::try_from(offset).ok()?);
    for _ in 0..reader.map().ok()?? {
        if reader.key().ok()? == Some(name) {
            return Some(reader);
        }
        reader.skip().ok()?;
    }
    None
}
