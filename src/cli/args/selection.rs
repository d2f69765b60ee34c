//! Decides what a name, `--namespace`, `--by`, `--filter`, the range and `--limit` select.

use std::cell::OnceCell;

use clap::builder::TypedValueParser;
use clap::{ArgMatches, Args};
use raftscope::entry::message_type::MessageTypes;
use raftscope::error::Error;
use raftscope::filter::{EntryType, Facts, Filter, JobFact, StatusOwner};
use raftscope::history::subject::Haystack;
use raftscope::replay::Replay;
use raftscope::replay::clock::EntryRef;
use raftscope::replay::range::parse_number;
use raftscope::types::Index;

use crate::cli::args::ask::{AskedId, AskedName};
use crate::cli::args::flags::TypeNames;
use crate::cli::args::flags::group;

#[derive(Args)]
#[command(next_help_heading = "Rows")]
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

#[derive(Debug)]
pub struct Selection {
    pub filter: Filter,
    pub limit: Option<usize>,
    pub types: MessageTypes,
    /// The name before PATH. It becomes part of the filter when the log is opened.
    pub name: Option<AskedName>,
    /// Whether that name may also be the ID of a page, an incident or a problem.
    pub takes_ids: bool,
    /// Set if no object has the name, and it may be such an ID.
    pub id: OnceCell<AskedId>,
}

group!(RowFlags => Selection);

impl Selection {
    fn from_flags(flags: RowFlags, _: &ArgMatches) -> Result<Self, String> {
        let RowFlags { filter, limit, types: TypeNames(types) } = flags;
        let filter = Filter::parse(filter.iter().map(String::as_str), &types)?;
        Ok(Selection { filter, limit, ..Selection::everything(types) })
    }

    pub fn everything(types: MessageTypes) -> Self {
        Selection { filter: Filter::default(), limit: None, types, name: None, takes_ids: false, id: OnceCell::new() }
    }

    /// Narrows the rows to the name before PATH, if there is one.
    pub fn look_up_name(&self, replay: &mut Replay) -> Result<(), Error> {
        let Some(name) = &self.name else { return Ok(()) };
        // A job that is registered after the range is not a typo.
        let (last, end) = (replay.last(), replay.range.1);
        replay.range.1 = last;
        let found = name.find(Haystack::Log(replay));
        replay.range.1 = end;
        self.require(name, found)
    }

    /// Whether the filter matches a row about one job at one entry. `last` is the end of the log.
    pub fn wants_job(&self, job: JobFact<'_>, at: &EntryRef, last: Index) -> bool {
        let kind = self.types.lookup(&at.entry).map_or(EntryType::Snapshot, EntryType::Command);
        self.filter.matches(&Facts { jobs: vec![job], ..Facts::of(at.index, at.term, kind) }, last)
    }
}
