//! Checks that the jobs, IDs and senders that a filter names exist, so that a typo does not look like a clean result.
//!
//! The check scans the log and then the snapshots, and strikes each value off a list when it appears. On the way, it
//! learns the IDs of the named nodes and the secrets of the named tokens, which matching needs later.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ops::ControlFlow;

use super::parse::list_advice;
use super::senders::{KnownSecret, TOKEN_BOOTSTRAP, TOKEN_UPSERT, identity_name};
use super::{Condition, EntryType, Facts, Filter, JobFact, Key, Value, carried};
use crate::cluster::acts::senders::TokenOwner;
use crate::cluster::acts::{decode, senders};
use crate::cluster::coverage::of_unknown_name;
use crate::entry::body::acl::TokenNames;
use crate::entry::message::Message;
use crate::entry::wire::Wire;
use crate::error::Error;
use crate::evidence::msgpack::Reader;
use crate::evidence::{Evidence, Record, Scanned, last_entry_of};
use crate::fsm::id::Id;
use crate::fsm::rules::Rules;
use crate::fsm::state::State;
use crate::fsm::table::TableName;
use crate::replay::base::Base;
use crate::replay::snapshots::restored_coverage;
use crate::replay::start;
use crate::rows::{self, LogBodies};
use crate::types::{Index, Term, Version, suggest};

/// The accessor, name and secret of an ACL token.
type SenderToken = [String; 3];

const TOKEN_FIELDS: [&str; 3] = ["AccessorID", "Name", "SecretID"];

/// A token without a name goes by its accessor.
fn names_token(value: &Value, [accessor, name, _]: &SenderToken) -> bool {
    value.fits_sender(if name.is_empty() { accessor } else { name }, Some(accessor))
}

/// Something that a ledger has, and that a filter can name.
pub(crate) enum StoredName {
    /// A job, or only a namespace.
    Job(JobFact<'static>),
    Node {
        id: String,
        name: String,
    },
    /// A token, or another sender such as a workload, whose accessor is empty.
    Sender(TokenOwner),
}

/// A value of the filter that has not appeared in the evidence so far.
struct UnseenValue<'f> {
    condition: &'f Condition,
    value: &'f Value,
    /// The values that have appeared instead, for a hint.
    alternatives: BTreeSet<String>,
}

impl UnseenValue<'_> {
    /// `limit` says what the evidence cannot show, and follows "not found".
    fn error_message(&self, limit: &str) -> String {
        let typed = self.value.typed().unwrap_or_default();
        let hint = match list_advice(&typed) {
            Some(advice) => format!("; {advice}"),
            None => suggest::hint(&typed, self.alternatives.iter().map(String::as_str)),
        };
        format!("--filter {}={typed}: not found{limit}{hint}", self.condition.key.name())
    }

    /// Returns the error for a value that has appeared nowhere. It mentions what incomplete evidence cannot show.
    fn error(&self, evidence: &Evidence) -> Result<Error, Error> {
        if let Some(coverage) = restored_coverage(evidence)? {
            let table = match self.condition.key {
                Key::Alloc => TableName::Allocs,
                Key::Eval => TableName::Evals,
                Key::Deployment => TableName::Deployments,
                Key::Node => TableName::Nodes,
                Key::By => TableName::AclTokens,
                _ => TableName::Jobs,
            };
            return Ok(of_unknown_name(self.error_message(""), &[table], &coverage));
        }
        let limit = if evidence.log.bounds().is_none() { crate::cluster::words::BACKUP_LACKS_THE_PAST } else { "" };
        Ok(Error::Usage(self.error_message(limit)))
    }

    fn is_still_missing<'t>(&mut self, texts: impl IntoIterator<Item = &'t str>) -> bool {
        for text in texts {
            if self.condition.key.fits(self.value, text) {
                return false;
            }
            if !self.alternatives.contains(text) {
                self.alternatives.insert(text.to_owned());
            }
        }
        true
    }

    fn is_missing_in(&mut self, facts: &Facts<'_>) -> bool {
        let key = self.condition.key;
        let jobs = facts.jobs.iter().filter_map(|job| key.of_job(job));
        !facts.jobs.iter().any(|job| key.fits_job(self.value, job))
            && self.is_still_missing(key.of_row(facts).iter().map(|text| &**text).chain(jobs))
    }

    fn is_other_than(&mut self, stored: &StoredName) -> bool {
        match (stored, self.condition.key) {
            (StoredName::Job(job), key) => !key.fits_job(self.value, job) && self.is_still_missing(key.of_job(job)),
            (StoredName::Node { id, name }, Key::Node) => {
                self.is_still_missing([&**id, &name.to_ascii_lowercase()].into_iter().filter(|text| !text.is_empty()))
            }
            (StoredName::Sender(owner), Key::By) => {
                !self.value.fits_sender(owner.shown(), Some(&owner.accessor)) && self.is_still_missing([owner.shown()])
            }
            _ => true,
        }
    }
}

impl Filter {
    /// Refuses a job, namespace, ID or sender that appears nowhere in the evidence, and learns the tokens of senders.
    /// Call this before [`Filter::matches`].
    pub fn check(&self, evidence: &Evidence) -> Result<(), Error> {
        let snapshots = evidence.snapshots.iter().map(|snapshot| (snapshot.info().index, snapshot.info().term));
        if let Some((index, term)) = snapshots.chain(last_entry_of(&*evidence.log)).max() {
            self.check_numbers(index, term)?;
        }
        let required = self.conditions.iter().filter(|condition| condition.must_exist);
        let padded: Vec<_> = required
            .flat_map(|condition| &condition.values)
            .filter_map(|value| match value {
                Value::Padded { is_exact, .. } => Some(is_exact),
                _ => None,
            })
            .collect();
        // A name with whitespace around it is first taken literally. If the evidence lacks that name, it is trimmed.
        if !padded.is_empty() {
            for is_exact in &padded {
                is_exact.set(true);
            }
            if self.check_names(evidence).is_ok() {
                return Ok(());
            }
            for is_exact in &padded {
                is_exact.set(false);
            }
        }
        self.check_names(evidence)
    }

    /// Refuses a name that is in none of these lists of a ledger. It reads them only until it has found every name.
    pub(crate) fn check_stored(&self, lists: &[&dyn Fn() -> Result<Vec<StoredName>, Error>]) -> Result<(), Error> {
        let mut unseen = self.unseen();
        // A ledger lacks most allocations, evaluations and deployments, so an unknown ID need not be a typo.
        unseen.retain(|unseen| !matches!(unseen.condition.key, Key::Alloc | Key::Eval | Key::Deployment));
        for read_list in lists {
            if unseen.is_empty() {
                break;
            }
            let names = read_list()?;
            unseen.retain_mut(|unseen| names.iter().all(|name| unseen.is_other_than(name)));
        }
        match unseen.first() {
            Some(missing) => Err(Error::Usage(missing.error_message(""))),
            None => Ok(()),
        }
    }

    fn unseen(&self) -> Vec<UnseenValue<'_>> {
        // A valid status that no job has is no mistake.
        let named = self.conditions.iter().filter(|c| c.must_exist && c.key.needs_body() && c.key != Key::Status);
        named
            .flat_map(|condition| condition.values.iter().map(move |value| (condition, value)))
            .filter(|(condition, value)| !value.fits("") || condition.key != Key::Parent && !value.is_pattern())
            .filter(|(condition, value)| condition.key != Key::By || !value.fits_tokenless_sender())
            .map(|(condition, value)| UnseenValue { condition, value, alternatives: BTreeSet::new() })
            .collect()
    }

    fn check_names(&self, evidence: &Evidence) -> Result<(), Error> {
        let mut unseen = self.unseen();
        let mut tokens = Vec::new();
        self.token_secrets.borrow_mut().clear();
        // The log has every entry before this one. A token that none of them creates cannot have sent any of them.
        let mut first_missing = Index(1);
        let needs_tokens = self.conditions.iter().any(|condition| condition.key == Key::By);
        let mut nodes = BTreeSet::new();
        let needs_nodes = !self.node_names().is_empty();
        let is_done = |unseen: &[UnseenValue<'_>]| unseen.is_empty() && !needs_tokens && !needs_nodes;
        if let Some((first, last)) = evidence.log.bounds()
            && !is_done(&unseen)
        {
            evidence.log.scan(first..=last, &mut |scanned| {
                if let Scanned::Entry(record) = scanned {
                    if record.index == first_missing {
                        first_missing = first_missing.next();
                    }
                    let (facts, _) = carried::facts(&record);
                    unseen.retain_mut(|unseen| unseen.is_missing_in(&facts));
                    if needs_tokens && facts.sender.is_some() {
                        let name = identity_name(&record);
                        unseen
                            .retain_mut(|unseen| unseen.condition.key != Key::By || unseen.is_still_missing([&*name]));
                    }
                    if needs_nodes
                        && !facts.nodes.is_empty()
                        && let Some(node) = registered_node(&record)
                    {
                        nodes.insert(node);
                    }
                    if needs_tokens && matches!(facts.kind, TOKEN_UPSERT | TOKEN_BOOTSTRAP) {
                        for token in tokens_of(&record) {
                            self.learn_secret(&token, record.index.min(first_missing));
                            tokens.push(token);
                        }
                    }
                }
                if is_done(&unseen) { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            })?;
        }
        for snapshot in &evidence.snapshots {
            if is_done(&unseen) || !snapshot.is_usable() {
                continue;
            }
            let rules = Rules::for_version(Version::NEWEST);
            let (fsm, _) = start::at(evidence, Base::Snapshot(snapshot.info().index), &rules, ())?;
            let facts = facts_of(fsm.state());
            unseen.retain_mut(|unseen| unseen.is_missing_in(&facts));
            let bodies = LogBodies::of(evidence);
            if needs_nodes {
                for (id, node) in &rows::all(TableName::Nodes, fsm.state()) {
                    nodes.insert((id.key.id.to_string(), node.build(&bodies)?.text("Name").to_owned()));
                }
            }
            if needs_tokens {
                for (_, token) in &rows::all(TableName::AclTokens, fsm.state()) {
                    let row = token.build(&bodies)?;
                    let token = TOKEN_FIELDS.map(|field| row.text(field).to_owned());
                    self.learn_secret(&token, snapshot.info().index.min(first_missing));
                    tokens.push(token);
                }
            }
        }
        for (id, name) in &nodes {
            self.learn_node(id, name);
        }
        let names: Vec<String> = nodes.iter().map(|(_, name)| name.to_ascii_lowercase()).collect();
        unseen.retain_mut(|unseen| {
            unseen.condition.key != Key::Node || unseen.is_still_missing(names.iter().map(String::as_str))
        });
        for condition in self.sender_conditions() {
            let named = tokens.iter().filter(|token| condition.values.iter().any(|value| names_token(value, token)));
            condition.learned.replace(named.map(|[.., secret]| secret.clone()).collect());
        }
        for UnseenValue { alternatives, .. } in unseen.iter_mut().filter(|unseen| unseen.condition.key == Key::By) {
            alternatives.extend(tokens.iter().flat_map(|[accessor, name, _]| [accessor, name]).cloned());
        }
        unseen.retain(|unseen| {
            unseen.condition.key != Key::By || !tokens.iter().any(|token| names_token(unseen.value, token))
        });
        match unseen.first() {
            Some(missing) => Err(missing.error(evidence)?),
            None => Ok(()),
        }
    }

    fn learn_secret(&self, [.., secret]: &SenderToken, since: Index) {
        let mut secrets = self.token_secrets.borrow_mut();
        let known = secrets.entry(secret.to_ascii_lowercase()).or_insert(KnownSecret { secret: secret.clone(), since });
        known.since = known.since.min(since);
    }

    /// True if the filter selects a snapshot as a moment. It counts as an entry that carries all its objects, but
    /// `KEY!=VALUE` does not reject it for having one of them.
    #[doc(hidden)]
    pub fn matches_snapshot(&self, state: &State, index: Index, term: Term, last: Index) -> bool {
        if self.matches(&Facts::of(index, term, EntryType::Snapshot), last) {
            return true;
        }
        let mut positive = self.clone();
        positive.conditions.retain(|condition| !(condition.negated && condition.key.needs_body()));
        positive.matches(&Facts { index, term, ..facts_of(state) }, last)
    }

    /// Refuses a single index or term after the end of the evidence. A range may reach beyond it.
    pub(crate) fn check_numbers(&self, index: Index, term: Term) -> Result<(), Error> {
        for condition in self.conditions.iter().filter(|condition| !condition.negated) {
            let last = if condition.key == Key::Term { term.0 } else { index.0 };
            if let [Value::Numbers(from, to)] = condition.values[..]
                && from == to
                && from > last
            {
                let key = condition.key.name();
                return Err(Error::Usage(format!("--filter {key}={from}: not found; the last {key} is {last}")));
            }
        }
        Ok(())
    }
}

/// The ID and the name of the node that an entry registers.
fn registered_node(record: &Record<'_>) -> Option<(String, String)> {
    let Message::NodeRegister(register) = decode(record)? else { return None };
    let node = register.node.as_ref()?;
    Some((node.id.to_string(), senders::text_at(record.data, node.at, b"Name")?.to_string()))
}

pub(super) fn tokens_of(record: &Record<'_>) -> Vec<SenderToken> {
    let body = record.data.get(1..).unwrap_or_default();
    // A token that cannot be decoded has no name either.
    let TokenNames { token, tokens, .. } = TokenNames::read(&mut Reader::new(body)).unwrap_or_default();
    tokens.iter().chain(&token).map(|t| [&t.accessor, &t.name, &t.secret].map(ToString::to_string)).collect()
}

/// Returns the facts of everything in a state, as if one entry carried it all.
fn facts_of(state: &State) -> Facts<'_> {
    let mut facts = Facts::of(Index(0), Term(0), EntryType::Snapshot);
    facts.jobs =
        state.jobs().map(|job| JobFact { parent: Some((&*job.parent_id).into()), ..JobFact::of(&job.key) }).collect();
    // Evaluations and allocations can outlive their job.
    let owners = state.evals().map(|row| &row.job).chain(state.allocs().map(|row| &row.job_key));
    facts.jobs.extend(owners.filter(|job| state.job(job).is_none()).map(JobFact::of));
    // A printed state can have the summaries without their jobs, and any of those may be a parent. So is a job
    // that still counts children which are gone.
    for (job, summary) in state.summaries() {
        if state.job(job).is_none() || summary.children.is_some_and(|children| children.as_array() != [0; 3]) {
            facts.jobs.push(JobFact { parent: Some((&*job.id).into()), ..JobFact::of(job) });
        }
    }
    facts.jobs.extend(
        state
            .rows(TableName::Namespaces)
            .map(|(key, _)| JobFact { namespace: Some((&*key.id).into()), ..JobFact::default() }),
    );
    facts.evals = state.evals().map(|row| row.id.to_string().into()).collect();
    facts.allocs = state.allocs().map(|row| row.id.to_string().into()).collect();
    facts.nodes = state.nodes().map(|row| row.id.to_string().into()).collect();
    facts.deployments = state.deployments().map(|row| row.id.to_string().into()).collect();
    // A row can name an object that garbage collection has removed.
    for alloc in state.allocs() {
        add_id(&mut facts.evals, &alloc.eval_id);
        add_id(&mut facts.nodes, &alloc.node_id);
        add_id(&mut facts.deployments, &alloc.deployment_id);
    }
    for eval in state.evals() {
        add_id(&mut facts.nodes, &eval.node_id);
        add_id(&mut facts.deployments, &eval.deployment_id);
    }
    facts
}

fn add_id(ids: &mut Vec<Cow<'_, str>>, id: &Id) {
    let text = id.to_string();
    if !text.is_empty() {
        ids.push(text.into());
    }
}
