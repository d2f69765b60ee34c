//! Decides what a name, `--namespace`, `--by`, `--filter`, the range and `--limit` select.

use std::cell::OnceCell;

use clap::builder::TypedValueParser;
use clap::{ArgMatches, Args};
use raftscope::entry::message_type::MessageTypes;
use raftscope::ledger::LedgerFile;
use raftscope::query::filter::{EntryType, Facts, Filter, JobFact, StatusOwner, TOKENLESS_SENDERS};
use raftscope::query::history::subject::Subject;
use raftscope::replay::Replay;
use raftscope::replay::clock::EntryRef;
use raftscope::replay::range::Range;
use raftscope::replay::range::parse_number;
use raftscope::types::Index;

use crate::cli::args::ask::{AskFlags, AskedId, AskedName, NamespaceFlag};
use crate::cli::args::flags::TypeNames;
use crate::cli::args::flags::group;
use crate::cli::args::range::RangeFlags;
use crate::cli::error::CommandError;

#[derive(Args)]
struct RowFlags {
    /// Print only the rows that match KEY=VALUE or KEY!=VALUE; `*` is a wildcard. The keys are job, parent, namespace,
    /// node, alloc, eval, deployment, status, by, type, term and index (5, 5..9, ~10).
    #[arg(long, value_name = "KEY=VALUE", value_parser = filter_of(StatusOwner::Job))]
    filter: Vec<String>,
    /// Print at most N rows.
    #[arg(long, value_name = "N", value_parser = limit)]
    limit: Option<usize>,
    #[command(flatten)]
    types: TypeNames,
}

/// Parses `--filter` for a command whose rows have the status of `owner`.
pub fn filter_of(owner: StatusOwner) -> impl TypedValueParser<Value = String> {
    move |argument: &str| owner.check(argument).map(|()| argument.to_owned())
}

fn limit(text: &str) -> Result<usize, String> {
    parse_number(text).and_then(|n| n.try_into().ok()).ok_or_else(|| format!("invalid number {text:?}; try 20"))
}

#[derive(Args)]
struct SelectionFlags {
    #[command(flatten)]
    range: RangeFlags,
    #[command(flatten)]
    rows: RowFlags,
}

/// The part of the evidence that a command answers for. It never limits the replay, and the limit applies only after
/// the verdict is known.
#[derive(Debug, Default)]
pub struct Selection {
    pub filter: Filter,
    pub range: Range,
    pub limit: Option<usize>,
    pub types: MessageTypes,
    /// The name before PATH. Except in a history, it becomes part of the filter when the source is opened.
    pub name: Option<AskedName>,
    /// True if the name before PATH may also be the ID of a page, an incident or a problem.
    pub takes_ids: bool,
    /// This is set if no object has the name before PATH, and the name may be one of the IDs that `takes_ids` allows.
    pub id: OnceCell<AskedId>,
    /// The value of `--namespace`, which can be `*`.
    namespace: Option<String>,
    /// The value of `--by`.
    pub sender: Option<String>,
    /// True if the answer is the past of one subject. A name then chooses that subject, and does not narrow rows.
    is_history: bool,
}

group!(SelectionFlags => Selection);

impl Selection {
    fn from_flags(flags: SelectionFlags, _: &ArgMatches) -> Result<Self, String> {
        let RowFlags { filter, limit, types: TypeNames(types) } = flags.rows;
        let filter = Filter::parse(filter.iter().map(String::as_str), &types)?;
        Ok(Selection { filter, limit, ..Selection::within(flags.range.get(), &types) })
    }

    /// Selects every row of a range.
    pub fn within(range: Range, types: &MessageTypes) -> Self {
        Selection { range, types: types.clone(), ..Selection::default() }
    }

    /// Selects a part of the past of one subject, as `history`, `why` and `spec` do.
    pub fn for_history(filter: Filter, range: Range, types: &MessageTypes) -> Self {
        Selection { filter, is_history: true, ..Selection::within(range, types) }
    }

    /// Adds `--namespace`. In a history, it only says where the subject is, because acts on nodes and tokens have none.
    pub fn add_namespace(&mut self, flag: &NamespaceFlag) {
        self.namespace.clone_from(&flag.namespace);
        if let Some(namespace) = &flag.namespace {
            self.narrow_to_namespace(namespace);
        }
    }

    pub(super) fn narrow_to_namespace(&mut self, namespace: &str) {
        if !self.is_history && namespace != "*" {
            self.filter.require_namespace(namespace);
        }
    }

    /// Adds `--namespace` and `--by`.
    pub fn add_options(&mut self, flags: &AskFlags) {
        self.add_namespace(&flags.namespace);
        self.sender.clone_from(&flags.by);
        if !self.is_history {
            self.narrow_to_sender();
        }
    }

    /// Makes `--by` a part of the filter.
    pub fn narrow_to_sender(&mut self) {
        if let Some(sender) = &self.sender {
            self.filter.require_sender(sender, self.token().is_some());
        }
    }

    /// The value of `--by`, unless it names a sender that needs no lookup.
    pub fn token(&self) -> Option<&str> {
        self.sender.as_deref().filter(|sender| !TOKENLESS_SENDERS.contains(sender))
    }

    /// The namespace in which a name is looked up. It can be `*`.
    pub fn namespace(&self) -> Option<&str> {
        let is_job = self.name.as_ref().is_some_and(|name| name.is_job);
        if is_job { self.namespace_to_read() } else { self.namespace.as_deref() }
    }

    /// The namespace that a running cluster is asked for. It can be `*`.
    pub(super) fn namespace_to_read(&self) -> Option<&str> {
        let filtered = if self.is_history { None } else { self.filter.one_namespace() };
        self.namespace.as_deref().or(filtered)
    }

    /// The value of `--namespace`, unless it stands for all namespaces.
    pub fn one_namespace(&self) -> Option<&str> {
        self.namespace.as_deref().filter(|namespace| *namespace != "*")
    }

    /// The name before PATH, as it is to be looked up.
    pub fn name_text(&self) -> Option<&str> {
        self.name.as_ref().map(|name| name.text.as_str())
    }

    /// The number of rows that may be printed.
    pub fn max_rows(&self) -> usize {
        self.limit.unwrap_or(usize::MAX)
    }

    /// Narrows the rows to the name before PATH, if there is one.
    pub fn look_up_name(&self, replay: &mut Replay) -> Result<(), CommandError> {
        let Some(name) = &self.name else { return Ok(()) };
        if self.is_history {
            return Ok(());
        }
        // A job that is registered after the range is not a typo.
        let last = replay.last();
        let end = replay.range.1;
        replay.range.1 = last;
        let lookup = name.find_in_log(self.namespace(), replay);
        replay.range.1 = end;
        self.narrow_to_subject(name, lookup)
    }

    /// Looks up the name before PATH, and the names of nodes in the filter.
    pub(super) fn look_up_in_ledger(&self, ledger: &LedgerFile) -> Result<(), CommandError> {
        if !self.filter.node_names().is_empty() {
            for node in &ledger.nodes()? {
                self.filter.learn_subject(node);
            }
        }
        if self.is_history {
            return Ok(());
        }
        match &self.name {
            Some(name) => self.narrow_to_subject(name, name.find_in_ledger(self.namespace(), ledger)),
            None => Ok(()),
        }
    }

    /// Narrows the rows to the subject that the lookup of a name has found. If it found none, the name may be an ID.
    fn narrow_to_subject(&self, name: &AskedName, lookup: Result<Subject, CommandError>) -> Result<(), CommandError> {
        if self.takes_ids
            && let Err(error) = &lookup
            && let Some(id) = name.as_id(error)
        {
            self.id.get_or_init(|| id);
            return Ok(());
        }
        Ok(self.filter.require_subject(lookup?)?)
    }

    /// Returns true if the filter matches a row about one job at one entry. `last` is the end of the log.
    pub fn wants_job(&self, job: JobFact<'_>, at: &EntryRef, last: Index) -> bool {
        let kind = self.types.lookup(&at.entry).map_or(EntryType::Snapshot, EntryType::Command);
        self.filter.matches(&Facts { jobs: vec![job], ..Facts::of(at.index, at.term, kind) }, last)
    }
}
