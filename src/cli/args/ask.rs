//! The one way to ask: `[NAME] [PATH]`, `--namespace`, `--by` and `--filter`, of a log or a ledger.

use std::path::{Path, PathBuf};

use clap::Args;
use raftscope::doctor::GateVerdict;
use raftscope::doctor::IdPrefix;
use raftscope::entry::message_type::MessageTypes;
use raftscope::error::Error;
use raftscope::evidence;
use raftscope::filter::Filter;
use raftscope::history::Wanted;
use raftscope::history::subject::{self, Haystack, Subject};
use raftscope::ledger::LedgerFile;
use raftscope::replay::range::LogMoment;
use raftscope::replay::{self, Purpose};

use crate::cli::args::flags::Query;
use crate::cli::args::paths::one_path;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::live::{GateOptions, LiveFlag, LiveNeed};
use crate::cli::output::terminal::Reporter;

#[derive(Args, Debug)]
pub struct AskFlags {
    /// NAME is a job (`web`, `shop/web`), a node, or the name or ID of another object. If several objects share a name,
    /// add the kind, as in `node:web`. PATH is a server's data directory, a copy of its log, a backup, a printed state
    /// or a ledger; it defaults to the current directory.
    #[arg(value_name = "NAME PATH", allow_negative_numbers = true)]
    pub operands: Vec<PathBuf>,
    /// Look only in this namespace.
    #[arg(long, value_name = "NAME")]
    pub namespace: Option<String>,
    /// Show only what this sender did or caused. Give a token's name or accessor, `server` or `client`. `history` also
    /// takes `job:NAME` for a job's workload identities.
    #[arg(long, value_name = "NAME")]
    pub by: Option<String>,
}

/// A name from the command line that is still to be looked up.
#[derive(Clone, Debug)]
pub struct AskedName {
    pub text: String,
    namespace: Option<String>,
    /// What to say if nothing has the name, where it looks like a misplaced path, moment or filter.
    mistake: Option<String>,
    /// True if the command selects only jobs.
    is_job: bool,
}

/// A name that no object has, and that only a diagnosis can show to be the ID of a page, an incident or a problem.
#[derive(Debug)]
pub struct AskedId {
    pub prefix: IdPrefix,
    /// What to say if it is no such ID either.
    pub complaint: String,
}

impl Selection {
    /// Narrows the rows to what was `found` under a name.
    pub fn require(&self, name: &AskedName, found: Result<Subject, Error>) -> Result<(), Error> {
        match (found, IdPrefix::parse(&name.text).filter(|_| self.takes_ids)) {
            (Err(Error::Usage(complaint)), Some(prefix)) => {
                self.id.get_or_init(|| AskedId { prefix, complaint });
                Ok(())
            }
            (found, _) => self.filter.require_subject(found?),
        }
    }
}

impl AskedName {
    pub fn new(command: &str, name: &Path, namespace: Option<&str>) -> Result<Self, Error> {
        let text = name.to_str().ok_or_else(|| Error::Usage(format!("{command}: {} is not text", name.display())))?;
        Ok(AskedName { text: text.to_owned(), namespace: namespace.map(str::to_owned), mistake: None, is_job: false })
    }

    /// Limits the lookup to the jobs of `namespace`, or of all namespaces.
    pub fn of_job(self, namespace: Option<&str>, mistake: Option<String>) -> Self {
        let namespace = namespace.map(str::to_owned);
        AskedName { namespace, mistake: self.mistake.or(mistake), is_job: true, text: self.text }
    }

    pub fn find(&self, haystack: Haystack<'_>) -> Result<Subject, Error> {
        let namespace = self.namespace.as_deref();
        self.confirm(if self.is_job {
            subject::find_job(&self.text, namespace, haystack).map(Subject::Job)
        } else {
            subject::find(&self.text, namespace, haystack)
        })
    }

    fn confirm(&self, found: Result<Subject, Error>) -> Result<Subject, Error> {
        const SHORT_ID: usize = 8;
        // `70` is more likely an index than the beginning of an ID.
        let is_meant = match &found {
            Ok(Subject::Job(key)) => {
                let spellings = [key.id.to_string(), key.to_string(), format!("{}@{}", key.id, key.namespace)];
                spellings.iter().any(|name| *name == self.text || self.text.strip_prefix("job:") == Some(name))
            }
            Ok(Subject::Node(_, name)) if *name == self.text => true,
            Ok(_) => self.text.len() >= SHORT_ID,
            Err(error) => !matches!(error, Error::Usage(_)),
        };
        self.mistake.clone().filter(|_| !is_meant).map_or(found, |mistake| Err(Error::Usage(mistake)))
    }
}

impl AskFlags {
    /// The name, if there is one, and the path of the log or ledger.
    pub fn name_and_path(&self, command: &str) -> Result<(Option<AskedName>, PathBuf), Error> {
        name_and_path(command, &self.operands, self.namespace.as_deref())
    }

    /// `None` for all of them.
    pub fn one_namespace(&self) -> Option<&str> {
        self.namespace.as_deref().filter(|namespace| *namespace != "*")
    }

    /// `--by`, unless it names a sender that needs no lookup.
    pub fn by_token(&self) -> Option<&str> {
        self.by.as_deref().filter(|by| !["server", "client", "unknown token"].contains(by))
    }

    /// For commands that print acts: those of the sender that `--by` names.
    pub fn wanted(&self, subject: Option<Subject>, haystack: Haystack<'_>) -> Result<Wanted, Error> {
        let by = match self.by_token() {
            Some(token) => Some(subject::find_token(token, haystack)?),
            None => self.by.clone(),
        };
        Ok(Wanted { subject, by, ..Wanted::default() })
    }

    fn add_options_to(&self, filter: &mut Filter) {
        self.one_namespace().into_iter().for_each(|namespace| filter.require_namespace(namespace));
        self.by.iter().for_each(|by| filter.require_sender(by, self.by_token().is_some()));
    }

    /// Does what [`AskFlags::narrow`] does, but with `--live` it reads the cluster for a diagnosis.
    pub fn narrow_or_read(
        &self,
        live: &LiveFlag,
        query: &mut Query,
        command: &str,
        reporter: &Reporter,
    ) -> Result<PathBuf, Error> {
        if !live.is_set {
            return self.narrow(query, command);
        }
        self.add_options_to(&mut query.rows.filter);
        query.read_cluster(command, &self.operands, self.namespace.as_deref(), LiveNeed::Diagnosis, reporter)
    }

    pub fn wait_for_deploy(
        &self,
        options: GateOptions<'_>,
        query: &mut Query,
        reporter: &Reporter,
    ) -> Result<GateVerdict, Error> {
        self.add_options_to(&mut query.rows.filter);
        query.wait_for_deploy(&self.operands, self.namespace.as_deref(), options, reporter)
    }

    /// For commands that print rows: makes the question part of the query's filter, and returns the path. The names in
    /// a ledger are looked up now, and those in a log when the query opens it.
    pub fn narrow(&self, query: &mut Query, command: &str) -> Result<PathBuf, Error> {
        let (name, path) = self.name_and_path(command)?;
        let filter = &mut query.rows.filter;
        self.add_options_to(filter);
        let has_names = name.is_some() || self.by_token().is_some() || !filter.node_names().is_empty();
        let Some(ledger) = has_names.then(|| LedgerFile::open(&path)).transpose()?.flatten() else {
            query.rows.name = name;
            return Ok(path);
        };
        learn_nodes(filter, &ledger)?;
        if let Some(token) = self.by_token() {
            ledger.find_token(token)?;
        }
        if let Some(name) = name {
            query.rows.require(&name, name.confirm(ledger.find(&name.text, name.namespace.as_deref())))?;
        }
        Ok(path)
    }
}

/// Splits `[NAME] [PATH]`.
pub fn name_and_path(
    command: &str,
    operands: &[PathBuf],
    namespace: Option<&str>,
) -> Result<(Option<AskedName>, PathBuf), Error> {
    let operands = name_first(operands);
    let (name, path) = match &operands[..] {
        [only] if !is_path(only) => (only, PathBuf::from(".")),
        [name, path] if !is_spelled_as_path(name) => (name, path.clone()),
        [name, paths @ ..] if paths.len() > 1 && !name.exists() => (name, one_path(command, paths)?),
        paths => return Ok((None, one_path(command, paths)?)),
    };
    let is_misplaced = name.exists() || is_misplaced_option(name);
    let mistake = one_path(command, &operands).err().filter(|_| is_misplaced).map(|error| error.to_string());
    Ok((Some(AskedName { mistake, ..AskedName::new(command, name, namespace)? }), path))
}

/// Turns `PATH NAME` into `NAME PATH`, if the second operand cannot be a path and the first is a log or a ledger.
pub fn name_first(operands: &[PathBuf]) -> Vec<PathBuf> {
    match operands {
        [path, name] if !name.exists() && !is_spelled_as_path(name) && crate::cli::is_log_or_ledger(path) => {
            vec![name.clone(), path.clone()]
        }
        _ => operands.to_vec(),
    }
}

/// True if the operand looks like the value of `--filter` or `--until`.
pub fn is_misplaced_option(operand: &Path) -> bool {
    operand.to_str().is_some_and(|text| text.contains('=') || text.parse::<LogMoment>().is_ok())
}

impl Query {
    /// Looks the name up for `--follow`, which opens the log by itself.
    pub fn look_up_name(&self, path: &Path, reporter: &Reporter) -> Result<(), Error> {
        if self.rows.name.is_some() {
            self.open(path, Purpose::History, &reporter.muted())?;
        }
        Ok(())
    }
}

/// `--filter` of the commands that print acts.
#[derive(Args, Debug)]
pub struct ActFilterFlag {
    /// Print only the acts that match KEY=VALUE or KEY!=VALUE; `*` is a wildcard. The keys are job (web, shop/web),
    /// parent, namespace, node (a name or an ID), alloc, eval, deployment, by, type, term and index (5, 5..9, ~10).
    #[arg(long, value_name = "KEY=VALUE")]
    filter: Vec<String>,
}

impl ActFilterFlag {
    pub fn parse(&self, types: &MessageTypes) -> Result<Filter, Error> {
        let filter = Filter::parse(self.filter.iter().map(String::as_str), types).map_err(Error::Usage)?;
        if filter.needs_status() {
            return Err(Error::Usage("--filter: an act has no status; try `raftscope timeline`".into()));
        }
        Ok(filter)
    }
}

/// Lets `node=NAME` match the nodes that have that name in a ledger.
pub fn learn_nodes(filter: &Filter, ledger: &LedgerFile) -> Result<(), Error> {
    if !filter.node_names().is_empty() {
        ledger.nodes()?.iter().for_each(|node| filter.learn_subject(node));
    }
    Ok(())
}

/// Whether a lone operand is PATH. It is a name only if the working directory has a log to look it up in; a directory
/// without a log then does not hide the job that it is named after.
fn is_path(operand: &Path) -> bool {
    let holds_log = |path: &Path| replay::open(path).is_ok();
    is_spelled_as_path(operand)
        || (operand.exists() && !operand.is_dir())
        || evidence::last_entry(operand).is_ok()
        || !holds_log(Path::new("."))
        || holds_log(operand)
}

pub fn is_spelled_as_path(operand: &Path) -> bool {
    operand.has_root() || operand.starts_with(".") || operand.starts_with("..") || operand.as_os_str() == "-"
}
