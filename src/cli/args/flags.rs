//! The options that several commands share, each with its help beside it.
//!
//! A command flattens these groups into its own struct. A value that needs only its own text has a `FromStr`, which clap
//! calls. Options that depend on each other are declared in a `…Flags` struct and checked together: commands see only
//! the finished value, such as [`Selection`].

use std::cell::OnceCell;
use std::io::{BufWriter, IsTerminal, Write};
use std::path::{Path, PathBuf};

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{ArgMatches, Args, CommandFactory, ValueEnum};
use raftscope::audit::report::AuditVerdict;
use raftscope::coverage::{self, QuestionScope};
use raftscope::entry::message_type::MessageTypes;
use raftscope::entry::redact::Redactor;
use raftscope::error::Error;
use raftscope::filter::{EntryType, Facts, Filter, JobFact, StatusOwner};
use raftscope::fsm::table::TableName;
use raftscope::history::SecretValues;
use raftscope::history::subject::Haystack;
use raftscope::jq::{Expression, Program};
use raftscope::render::text::{brief, hanging, visible};
use raftscope::render::{self, Field, Format, JsonRow, RowWriter, Style};
use raftscope::replay::clock::EntryRef;
use raftscope::replay::range::{LogMoment, Range, parse_number};
use raftscope::replay::rules::RulesName;
use raftscope::replay::whatif::Alterations;
use raftscope::replay::{Purpose, Replay, ReplayPlan, ReplaySource};
use raftscope::shell::quote;
use raftscope::types::Index;
use raftscope::words::times;
use serde::Serialize;
use unicode_width::UnicodeWidthStr;

use super::ask::{AskedId, AskedName};
use crate::cli::args::source::backup::BackupFlag;
use crate::cli::args::source::commitment;
use crate::cli::args::source::live::LiveAnswer;
use crate::cli::args::source::partial;
use crate::cli::args::source::salvage;
use crate::cli::legacy::{self, append::AppendFlag, range::FromIndexFlag};
use crate::cli::output::exit::Exit;
use crate::cli::output::json_out::JsonOut;
use crate::cli::output::pager::{self, Out};
use crate::cli::output::progress::ProgressWhen;
use crate::cli::output::terminal::{self, Reporter};

/// Lets commands flatten `$group`: clap parses `$flags`, of which `$group::from_flags` makes one value or says what is wrong.
macro_rules! group {
    ($flags:ident => $group:ident) => {
        impl clap::Args for $group {
            fn augment_args(command: clap::Command) -> clap::Command {
                $flags::augment_args(command)
            }

            fn augment_args_for_update(command: clap::Command) -> clap::Command {
                $flags::augment_args_for_update(command)
            }
        }

        impl clap::FromArgMatches for $group {
            fn from_arg_matches(matches: &clap::ArgMatches) -> Result<Self, clap::Error> {
                let group = $group::from_flags($flags::from_arg_matches(matches)?, matches);
                group.map_err(|text| clap::Error::raw(clap::error::ErrorKind::ValueValidation, text))
            }

            fn update_from_arg_matches(&mut self, matches: &clap::ArgMatches) -> Result<(), clap::Error> {
                *self = Self::from_arg_matches(matches)?;
                Ok(())
            }
        }
    };
}

#[derive(Args, Debug)]
pub struct PathArg {
    /// PATH is a server's data directory, a copy of its log, a backup or a printed state. It defaults to the current directory.
    #[arg(value_name = "PATH")]
    paths: Vec<PathBuf>,
}

impl PathArg {
    /// Corrects the help for a command that also reads a ledger.
    pub fn with_ledger(arg: clap::Arg) -> clap::Arg {
        arg.help(
            "PATH is a server's data directory, a copy of its log, a backup, a printed state or a ledger. It defaults to \
             the current directory",
        )
    }

    /// The one path that `command` takes.
    pub fn one(&self, command: &str) -> Result<PathBuf, Error> {
        one_path(command, &self.paths)
    }
}

/// The one path that `command` takes; `.` where none is given.
pub fn one_path(command: &str, paths: &[PathBuf]) -> Result<PathBuf, Error> {
    let [first, second, ..] = paths else {
        return Ok(paths.first().cloned().unwrap_or_else(|| PathBuf::from(".")));
    };
    let [a, b] = [first, second].map(|path| quote(&path.to_string_lossy()).into_owned());
    let is_index = |path: &PathBuf| !path.exists() && path.to_str().is_some_and(|t| t.parse::<LogMoment>().is_ok());
    // `command` may include options after its name. `raftscope PATH` has no subcommand, and takes every option named here.
    let has_option = |long: &str| {
        let name = command.split(' ').next().unwrap_or(command);
        let all = crate::cli::Cli::command();
        all.find_subcommand(name).is_none_or(|own| own.get_arguments().any(|arg| arg.get_long() == Some(long)))
    };
    let filter = first.to_str().and_then(|text| text.split_once('=')).filter(|_| !first.exists());
    let missing = [first, second].into_iter().find(|path| !path.exists() && path.as_os_str() != "-");
    let text = if is_index(first) && is_index(second) && has_option("since") {
        format!("no moments before the path; write --since {a} --until {b}")
    } else if is_index(first) && has_option("until") {
        format!("no moment before the path; write --until {a} {b}")
    } else if let Some((key, value)) = filter.filter(|_| has_option("filter")) {
        format!("one PATH; to filter, write --filter {}={} {b}", quote(key), quote(value))
    } else if let Some(missing) = missing {
        format!("one PATH, and `{}` is not a file or directory", quote(&missing.to_string_lossy()))
    } else {
        format!("one PATH, but `{a}` and `{b}` are given; run it once for each")
    };
    Err(Error::Usage(format!("{command} takes {text}")))
}

/// Checks that no path of several is another one once more.
pub fn all_different(command: &str, paths: &[PathBuf]) -> Result<(), Error> {
    let mut known = std::collections::BTreeSet::new();
    match paths.iter().find(|path| !known.insert(path.canonicalize().unwrap_or_else(|_| path.to_path_buf()))) {
        Some(path) => {
            Err(Error::Usage(format!("{} is given twice; {command} takes one PATH for each server", path.display())))
        }
        None => Ok(()),
    }
}

#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Evidence")]
pub struct ReplayFlags {
    #[command(flatten)]
    pub backups: BackupFlag,
    /// Replay as this version of Nomad, such as 1.0.4. The default, `auto`, infers the version from the log.
    /// `reset-child-status` tries a fix that Nomad never shipped.
    #[arg(long, value_name = "VERSION")]
    pub rules: Vec<RulesName>,
    /// Replay the log without this entry. Give an index or a time, as for --until.
    #[arg(long, value_name = "INDEX", allow_hyphen_values = true)]
    pub skip: Vec<LogMoment>,
    /// Change an entry's body with a jq expression before the replay, as in '1609: .Job.Status = ""'. The expression
    /// sees secrets.
    #[arg(long, value_name = "INDEX: JQ", allow_hyphen_values = true, value_parser = patch)]
    pub patch: Vec<(LogMoment, String)>,
    /// Use only the entries that a snapshot, a later entry or the logs of most servers prove to be committed.
    #[arg(long)]
    pub committed_only: bool,
    /// If part of the log is missing, print a warning instead of exiting with 3.
    #[arg(long)]
    pub allow_incomplete: bool,
    /// Replay a damaged log with the entries that can still be found in its files, and exit with 3.
    #[arg(long)]
    pub salvage: bool,
    #[command(flatten)]
    pub appended: AppendFlag,
    /// The command can work with the lists of a debug bundle.
    #[arg(skip)]
    pub takes_stubs: bool,
}

/// The index and the expression of `--patch`. A time has colons of its own, so the longest index before one counts.
fn patch(text: &str) -> Result<(LogMoment, String), String> {
    let mut cuts = text.match_indices(':').filter_map(|(cut, _)| {
        let (index, code) = text.split_at(cut);
        Some((index.parse().ok()?, code.get(1..)?.trim().to_owned()))
    });
    let wanted = "an entry, a colon and a jq expression, as in '1609: .Job.Status = \"\"'";
    cuts.next_back().ok_or_else(|| format!("{text:?} has to be {wanted}"))
}

impl ReplayFlags {
    /// Opens the evidence and brings a replay to its base. `None` for an empty range, which a note explains.
    pub fn open(
        &self,
        path: &Path,
        range: Range,
        purpose: Purpose,
        types: &MessageTypes,
        reporter: &Reporter,
    ) -> Result<Option<Replay>, Error> {
        self.source(&[path.to_path_buf()], types, reporter)?.replay(&self.plan(range, purpose, types)?, reporter)
    }

    /// Opens the evidence for a command that also reads the entries before the replay's base.
    pub fn open_whole_log(
        &self,
        path: &Path,
        range: Range,
        types: &MessageTypes,
        reporter: &Reporter,
    ) -> Result<Option<Replay>, Error> {
        let plan = self.plan(range, Purpose::History, types)?;
        self.source(&[path.to_path_buf()], types, reporter)?.replay_whole_log(&plan, reporter)
    }

    /// Opens the log, or of several servers of a cluster the most up-to-date one.
    fn source(&self, paths: &[PathBuf], types: &MessageTypes, reporter: &Reporter) -> Result<ReplaySource, Error> {
        let alterations = self.alterations()?;
        let mut source = match paths {
            [path] if self.salvage => salvage::open(path, reporter)?,
            [path] => ReplaySource::open(path, reporter)?,
            _ if self.salvage => return Err(Error::Usage("--salvage takes one PATH".into())),
            _ => commitment::most_up_to_date(paths, reporter)?,
        };
        if !self.takes_stubs {
            partial::require_specifications(&source.evidence)?;
        }
        if self.salvage && !self.allow_incomplete {
            reporter.make_unsure();
        }
        source.add_backups(&self.backups.paths, reporter)?;
        if self.committed_only {
            source.leave_out_uncommitted(reporter)?;
        }
        source.altered.extend(self.appended.apply(&mut source.evidence, types, reporter)?);
        source.altered.extend(alterations.apply(&mut source.evidence, reporter)?);
        Ok(source)
    }

    pub fn plan(&self, range: Range, purpose: Purpose, types: &MessageTypes) -> Result<ReplayPlan, Error> {
        let rules = match self.rules.as_slice() {
            [] => RulesName::Auto,
            [rules] => *rules,
            _ => return Err(Error::Usage("--rules is given twice; only `diff` compares two".into())),
        };
        Ok(ReplayPlan { purpose, range, rules, from_nothing: self.allow_incomplete, types: types.clone() })
    }

    fn alterations(&self) -> Result<Alterations<Expression>, Error> {
        let compile = |(at, code): &(LogMoment, String)| match Expression::compile(code, terminal::plain) {
            Ok(expression) => Ok((*at, expression)),
            Err(error) => Err(Error::Usage(format!("--patch {at}: {error}"))),
        };
        let patch = self.patch.iter().map(compile).collect::<Result<_, _>>()?;
        Ok(Alterations { skip: self.skip.clone(), patch })
    }

    /// Warns of what makes the answer unsure, and decides the exit code of an answer without findings. The last that a
    /// command does with its replay: to free a large state takes longer than most answers, and the program ends now.
    pub fn judge(&self, replay: Replay, reporter: &Reporter) -> Exit {
        self.judge_needing(replay, &[TableName::Jobs, TableName::Allocs], reporter)
    }

    /// Does what [`ReplayFlags::judge`] does, for a command that has an answer if the evidence has these tables.
    pub fn judge_needing(&self, replay: Replay, needed: &[TableName], reporter: &Reporter) -> Exit {
        partial::note_missing_tables(replay.state(), reporter);
        let has_tables = coverage::has_rows(replay.state(), needed, QuestionScope::Cluster);
        self.judge_tables(replay, has_tables, reporter)
    }

    /// Does what [`ReplayFlags::judge`] does, for a command that has itself said which tables the evidence lacks.
    pub fn judge_tables(&self, replay: Replay, has_needed_tables: bool, reporter: &Reporter) -> Exit {
        let reasons = replay.reached.reasons();
        std::mem::forget(replay);
        reasons.iter().for_each(|reason| reporter.warn(reason.as_str()));
        if (reasons.is_empty() && has_needed_tables) || self.allow_incomplete {
            Exit::Success
        } else {
            Exit::Incomplete
        }
    }

    pub fn exit(&self, verdict: AuditVerdict) -> Exit {
        match verdict {
            AuditVerdict::Findings => Exit::Findings,
            AuditVerdict::Inconclusive if !self.allow_incomplete => Exit::Incomplete,
            _ => Exit::Success,
        }
    }
}

#[derive(Args, Clone, Copy, Debug, Default)]
#[command(next_help_heading = "Range")]
pub struct RangeFlags {
    /// Start at this moment, which is written as for --until.
    #[arg(long, value_name = "MOMENT", allow_hyphen_values = true, value_parser = legacy::range::since)]
    since: Option<LogMoment>,
    /// Stop at this moment. Give a time (15:30, "2026-11-30 15:30"), a duration before the last entry (10m), an index
    /// (1609), or a count from the end (-3 is the third last entry).
    #[arg(long, value_name = "MOMENT", allow_hyphen_values = true)]
    until: Option<LogMoment>,
    /// Stop at this index, counted as in Nomad: 0 is the last entry, and -3 is three entries before it. That is one
    /// entry earlier than --until -3.
    #[arg(long, value_name = "N", allow_hyphen_values = true, conflicts_with = "until", value_parser = nomads_index)]
    last_index: Option<LogMoment>,
    #[command(flatten)]
    old: FromIndexFlag,
}

impl RangeFlags {
    pub fn get(&self) -> Range {
        Range { since: self.since.or(self.old.from_index), until: self.until.or(self.last_index) }
    }
}

pub fn nomads_index(text: &str) -> Result<LogMoment, String> {
    text.parse().map(|moment| match moment {
        LogMoment::Back(n @ 1..) => LogMoment::Back(n.saturating_add(1)),
        moment => moment,
    })
}

#[derive(Args)]
struct TypeFlags {
    /// Give a message type this name, as in 78=QuotaUsage.
    #[arg(long, value_name = "NUMBER=NAME")]
    message_type: Vec<String>,
}

#[derive(Clone, Debug)]
pub struct TypeNames(pub MessageTypes);

group!(TypeFlags => TypeNames);

impl TypeNames {
    fn from_flags(flags: TypeFlags, _: &ArgMatches) -> Result<Self, String> {
        let mut types = MessageTypes::new();
        for argument in &flags.message_type {
            types.parse_override(argument).map_err(|error| format!("--message-type: {error}"))?;
        }
        Ok(TypeNames(types))
    }
}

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

/// What is asked of a log: how to replay it, which entries of it, and which rows.
#[derive(Args, Debug)]
pub struct Query {
    #[command(flatten)]
    pub replay: ReplayFlags,
    #[command(flatten)]
    pub range: RangeFlags,
    #[command(flatten)]
    pub rows: Selection,
    #[arg(skip)]
    pub live: LiveAnswer,
}

impl Query {
    /// Opens the evidence, checks that it has what the filter names, and brings a replay to its base. `None` for an empty
    /// range, which a note explains.
    pub fn open(&self, path: &Path, purpose: Purpose, reporter: &Reporter) -> Result<Option<Replay>, Error> {
        self.open_one(&[path.to_path_buf()], purpose, reporter)
    }

    /// Opens the logs of several servers, and brings a replay of the most up-to-date one to its base. Checks that the
    /// objects in the filter exist, and returns `None` for an empty range.
    pub fn open_one(&self, paths: &[PathBuf], purpose: Purpose, reporter: &Reporter) -> Result<Option<Replay>, Error> {
        let source = match self.live.take_evidence() {
            Some(evidence) => ReplaySource { evidence, proven: Index(0), altered: Vec::new() },
            None => self.replay.source(paths, &self.rows.types, reporter)?,
        };
        self.rows.filter.check(&source.evidence)?;
        let mut replay = source.replay(&self.replay.plan(self.range.get(), purpose, &self.rows.types)?, reporter)?;
        if let Some(replay) = &mut replay {
            self.rows.look_up_name(replay)?;
        }
        Ok(replay)
    }
}

#[derive(Args, Default)]
#[command(next_help_heading = "Output")]
struct OutputFlags {
    /// Print the answer in this format.
    #[arg(long, value_name = "FORMAT", value_parser = formats(is_general), ignore_case = true)]
    format: Option<FormatChoice>,
    /// This is short for --format json.
    #[arg(long, conflicts_with = "format")]
    json: bool,
    /// Indent JSON.
    #[arg(long)]
    pretty: bool,
    /// Apply this jq expression to the JSON document, or to each row with --format ndjson, and print the result.
    #[arg(long, value_name = "EXPR", allow_hyphen_values = true)]
    jq: Option<String>,
    /// Print strings from --jq without quotes.
    #[arg(short = 'r', long, requires = "jq")]
    raw_output: bool,
    /// Show tokens, keys, environments and other secrets.
    #[arg(long)]
    unsafe_show_secrets: bool,
    /// Do not send long output through $RAFTSCOPE_PAGER, $PAGER or less.
    #[arg(long)]
    no_pager: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FormatChoice {
    Rows(Format),
    Prometheus,
}

/// Any rows can be written so; the other formats are for an audit.
fn is_general(format: Format) -> bool {
    !matches!(format, Format::Sarif | Format::Junit)
}

fn format_names(is_offered: fn(Format) -> bool) -> impl Iterator<Item = PossibleValue> {
    Format::value_variants().iter().filter(move |format| is_offered(**format)).filter_map(ValueEnum::to_possible_value)
}

pub fn formats(is_offered: fn(Format) -> bool) -> impl TypedValueParser<Value = FormatChoice> {
    PossibleValuesParser::new(format_names(is_offered))
        .try_map(|name| Format::from_str(&name, true).map(FormatChoice::Rows))
}

pub fn formats_and_metrics() -> impl TypedValueParser<Value = FormatChoice> {
    let metrics = PossibleValue::new("prometheus").help("Metrics in Prometheus's text format");
    PossibleValuesParser::new(format_names(is_general).chain([metrics]))
        .map(|name| Format::from_str(&name, true).map_or(FormatChoice::Prometheus, FormatChoice::Rows))
}

#[derive(Debug)]
pub struct Output {
    pub style: Style,
    pub show_secrets: bool,
    /// `--format prometheus`. The style is then that of a table.
    pub wants_metrics: bool,
    /// No option decided on the format.
    is_default: bool,
}

group!(OutputFlags => Output);

impl Output {
    fn from_flags(flags: OutputFlags, matches: &ArgMatches) -> Result<Self, String> {
        let compile = |code: &String| Program::compile(code, terminal::plain).map_err(|error| format!("--jq: {error}"));
        let jq = flags.jq.as_ref().map(compile).transpose()?;
        let wants_metrics = flags.format == Some(FormatChoice::Prometheus);
        let asked = match flags.format {
            Some(FormatChoice::Rows(format)) => Some(format),
            Some(FormatChoice::Prometheus) => Some(Format::Table),
            None => flags.json.then_some(Format::Json),
        };
        let needs_json = flags.pretty || jq.is_some();
        let format = asked.unwrap_or(if needs_json { Format::Json } else { Format::Table });
        let is_json = matches!(format, Format::Json | Format::Ndjson) || (format == Format::Sarif && jq.is_none());
        if needs_json && !is_json {
            let option = if jq.is_some() { "--jq" } else { "--pretty" };
            return Err(format!("{option} needs JSON; leave --format out, or use --format json or ndjson"));
        }
        if format != Format::Table || wants_metrics {
            times::keep_utc();
        }
        if !flags.no_pager {
            pager::allow();
        }
        let color = matches.get_one("color").copied().unwrap_or_default();
        let style = Style {
            format,
            pretty: flags.pretty,
            raw: flags.raw_output,
            color: terminal::use_color(color, std::io::stdout().is_terminal()),
            width: terminal::width(),
            jq,
        };
        let is_default = asked.is_none() && !needs_json;
        Ok(Output { style, show_secrets: flags.unsafe_show_secrets, wants_metrics, is_default })
    }

    /// Takes another format than a table where no option names one.
    pub fn by_default(&mut self, format: Format) {
        if self.is_default {
            self.style.format = format;
            times::keep_utc();
        }
    }

    /// Says how to get JSON if the default table goes to a pipe or a file.
    pub fn suggest_json(&self, reporter: &Reporter) {
        if self.is_default && !std::io::stdout().is_terminal() {
            reporter.note("this prints a table; for jq, add --json");
        }
    }

    pub fn secret_values(&self) -> SecretValues {
        if self.show_secrets { SecretValues::Shown } else { SecretValues::Hidden }
    }

    pub fn redactor(&self) -> Redactor {
        if self.show_secrets { Redactor::showing() } else { Redactor::hiding() }
    }

    /// A redactor that also hides the credentials among the variables that these replays have read so far.
    pub fn redactor_for(&self, replays: &[&Replay]) -> Redactor {
        let mut redactor = self.redactor();
        for replay in replays {
            redactor.learn_variables(|variables| variables.learn_replay(replay));
        }
        redactor
    }

    pub fn rows<R: JsonRow + ?Sized>(&self, fields: &'static [Field<R>]) -> RowWriter<'_, R> {
        RowWriter::new(&self.style, fields, self.stdout())
    }

    /// Prints rows that make no table: as JSON, or as CSV with these columns.
    pub fn records<'r, R: JsonRow + 'r>(
        &self,
        columns: &'static str,
        rows: impl IntoIterator<Item = &'r R>,
    ) -> Result<(), Error> {
        let fields: Vec<Field<R>> = columns.split(' ').map(Field::hidden).collect();
        RowWriter::new(&self.style, &fields, self.stdout()).write_all(rows)
    }

    pub fn document(&self, value: &impl Serialize) -> Result<(), Error> {
        let json = serde_json::to_vec(value).map_err(|error| Error::Internal(error.to_string()))?;
        render::document(&self.style, &json, self.stdout())
    }

    /// Prints sentences, one a line, fitted to the terminal.
    pub fn text(&self, text: &str) -> Result<(), Error> {
        if self.style.width.is_some() { self.exact_text(&brief(text)) } else { self.exact_text(text) }
    }

    /// Prints lines fitted to the terminal, without shortening IDs and times. Use it for text that people copy.
    pub fn exact_text(&self, text: &str) -> Result<(), Error> {
        let mut out = self.stdout();
        for line in text.lines() {
            let line = visible(line);
            let fits = self.style.width.is_none_or(|width| line.width() <= width);
            let lines = if fits { line.into() } else { hanging(&line, self.style.width).join("\n") };
            writeln!(out, "{lines}").map_err(Error::Output)?;
        }
        out.flush().map_err(Error::Output)
    }

    /// Prints text that is laid out already.
    pub fn ready_text(&self, text: &str) -> Result<(), Error> {
        let mut out = self.stdout();
        out.write_all(text.as_bytes()).and_then(|()| out.flush()).map_err(Error::Output)
    }

    pub fn stdout(&self) -> Box<dyn Write> {
        const BUFFER: usize = 256 * 1024;
        let style = &self.style;
        let json =
            matches!(style.format, Format::Json | Format::Ndjson | Format::Sarif) && !(style.raw && style.jq.is_some());
        if json {
            Box::new(BufWriter::with_capacity(BUFFER, JsonOut { is_terminal: style.width.is_some() }))
        } else {
            Box::new(BufWriter::with_capacity(BUFFER, Out))
        }
    }
}

#[derive(Args)]
struct LineOutputFlags {
    /// Print wrong counts and other findings in this format.
    #[arg(long, value_name = "FORMAT", ignore_case = true)]
    #[arg(value_parser = formats(|format| matches!(format, Format::Table | Format::Ndjson)))]
    format: Option<FormatChoice>,
}

/// The output of a command that never ends, and so cannot print a document.
#[derive(Debug)]
pub struct LineOutput(pub Output);

group!(LineOutputFlags => LineOutput);

impl LineOutput {
    fn from_flags(flags: LineOutputFlags, matches: &ArgMatches) -> Result<Self, String> {
        Output::from_flags(OutputFlags { format: flags.format, ..OutputFlags::default() }, matches).map(LineOutput)
    }
}

/// What to say on stderr, and in which colours. Every command has these.
#[derive(Args, Debug)]
#[command(next_help_heading = "Messages")]
pub struct MessageFlags {
    /// Choose when to use colours.
    #[arg(long, global = true, value_name = "WHEN")]
    pub color: Option<ColorWhen>,
    /// Read and print times in this zone, such as Europe/Berlin, UTC+1 or `local`. The default is $RAFTSCOPE_TZ, or
    /// else UTC. JSON and CSV are always in UTC.
    #[arg(long = "tz", global = true, value_name = "ZONE", allow_hyphen_values = true)]
    _zone: Option<String>,
    /// Choose when to show progress.
    #[arg(long, global = true, value_name = "WHEN")]
    pub progress: Option<ProgressWhen>,
    /// Print no notes and no progress. `doctor`, `audit` and `compare` also print no text if they exit with 0, so
    /// `doctor` is silent about warnings and about problems that ended.
    #[arg(short = 'q', long, global = true)]
    pub quiet: bool,
    /// Also say how far each replay went, and how `doctor` chose its causes.
    #[arg(short = 'v', long, global = true, conflicts_with = "quiet")]
    pub verbose: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum ColorWhen {
    /// On a terminal, unless NO_COLOR is set; CLICOLOR_FORCE forces them.
    #[default]
    Auto,
    Always,
    Never,
}
