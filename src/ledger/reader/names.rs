//! Looks up names and IDs in a ledger.

use std::collections::BTreeSet;

use rusqlite::{Connection, Result as Sqlite, Row, params};

use super::{LedgerFile, LedgerSpan};
use crate::cluster::acts::senders::{Namesakes, Sender, TokenOwner};
use crate::cluster::acts::{Act, Action, ClusterAction, JobFact, Stamp, Subject, Target, TargetKind};
use crate::cluster::words::Event;
use crate::error::Error;
use crate::fsm::id::Id;
use crate::ledger::LedgerError;
use crate::ledger::act_row::kind_of;
use crate::ledger::sql::CachedQueries;
use crate::query::filter::Filter;
use crate::query::history::search::Search;
use crate::query::history::subject::JobLookup;
use crate::types::{ChildId, JobKey, LaunchKind};

/// So many IDs with one beginning show that it is ambiguous.
const MOST_IDS: i64 = 1000;

impl LedgerFile {
    /// Enough events to look `text` up with [`Haystack::Ledger`](crate::query::history::subject::Haystack::Ledger).
    pub fn haystack(&self, text: &str, namespace: Option<&str>) -> Result<Vec<Event>, LedgerError> {
        let mut search = Search::new(text, namespace);
        let mut events: Vec<_> = self.acts_where(&mut |act| search.learns_from(act))?.iter().map(Event::from).collect();
        for owner in self.tokens()? {
            let sender = Sender::Token(owner.clone());
            if search.learns_from(&Act::new(Stamp::default(), sender, Action::Cluster(ClusterAction::Elected))) {
                events.push(Event { by: owner.name, accessor: owner.accessor, ..Event::default() });
            }
        }
        Ok(events)
    }

    /// As [`subject::find`](crate::query::history::subject::find).
    #[doc(hidden)]
    pub fn find(&self, text: &str, namespace: Option<&str>) -> Result<Subject, Error> {
        let mut search = self.search(text, namespace)?;
        if !search.has_match() {
            self.add_counted_jobs(&mut search)?;
        }
        search.best(|_| true)
    }

    /// As [`subject::find_token`](crate::query::history::subject::find_token).
    #[doc(hidden)]
    pub fn find_token(&self, text: &str) -> Result<String, Error> {
        self.search(text, None)?.sender()
    }

    /// As [`subject::find_job`](crate::query::history::subject::find_job).
    #[doc(hidden)]
    pub fn find_job(&self, text: &str, namespace: Option<&str>) -> Result<JobKey, Error> {
        self.look_up_job(text, namespace)?.job
    }

    #[doc(hidden)]
    pub fn look_up_job(&self, text: &str, namespace: Option<&str>) -> Result<JobLookup, Error> {
        let mut search = self.search(text, namespace)?;
        if !search.has_whole_match() || search.job_key().is_err() {
            self.add_counted_jobs(&mut search)?;
        }
        JobLookup::after(search)
    }

    /// Only the counts have the jobs of schema 4, and the children without events. This reads all their rows.
    fn add_counted_jobs(&self, search: &mut Search<'_>) -> Result<(), LedgerError> {
        let sql = "SELECT 'job', namespace, job, '', '' FROM job_row
                   UNION SELECT 'job', namespace, parent, '', '' FROM count_row";
        for job in self.query(|conn| conn.rows(sql, [], target))? {
            search.target(&job);
        }
        Ok(())
    }

    /// Refuses a filter whose job, namespace, index or term is nowhere in the ledger. A typo must not look like a clean
    /// result.
    #[doc(hidden)]
    pub fn check_filter(&self, filter: &Filter) -> Result<(), Error> {
        let (index, term) = self.last_position()?;
        let jobs = if filter.without_subject().needs_jobs() { self.job_facts()? } else { Vec::new() };
        filter.check_stored(jobs, index, term)
    }

    /// Returns every job and namespace that the ledger has had, as a filter sees them.
    pub(super) fn job_facts(&self) -> Result<Vec<JobFact<'static>>, LedgerError> {
        let sql = "SELECT namespace, job, parent FROM job_row
                   UNION SELECT namespace, parent, parent FROM count_row WHERE pending OR running OR dead
                   UNION SELECT namespace, object, NULL FROM name WHERE object_kind = 'job'
                   UNION SELECT object, NULL, NULL FROM name WHERE object_kind = 'namespace'";
        let fact = |row: &Row<'_>| {
            let text = |column: usize| row.get::<_, Option<String>>(column).map(|text| text.map(Into::into));
            Ok(JobFact { namespace: text(0)?, job: text(1)?, parent: text(2)?, status: None })
        };
        self.query(|conn| conn.rows(sql, [], fact))
    }

    /// Each node under each of its names.
    #[doc(hidden)]
    pub fn nodes(&self) -> Result<Vec<Subject>, LedgerError> {
        let mut nodes = self.query(nodes_of_problems)?;
        let sql = "SELECT object_kind, '', '', object, name FROM name WHERE object_kind = 'node'";
        nodes.extend(self.query(|conn| conn.rows(sql, [], target))?);
        Ok(nodes.into_iter().map(|node| Subject::Node(Id::new(&node.object), node.name)).collect())
    }

    /// Each job that has a name of its own, so no periodic or dispatched run.
    pub(crate) fn jobs(&self) -> Result<Vec<Subject>, LedgerError> {
        let sql = "SELECT object_kind, namespace, object, '', name FROM name WHERE object_kind = 'job'";
        let jobs = self.query(|conn| conn.rows(sql, [], target))?;
        Ok(jobs.into_iter().map(|job| Subject::Job(JobKey::new(job.namespace, job.job))).collect())
    }

    fn search<'t>(&self, text: &'t str, namespace: Option<&'t str>) -> Result<Search<'t>, LedgerError> {
        let mut search = Search::new(text, namespace);
        // A token need not have done anything, nor a node.
        for owner in &self.tokens()? {
            search.token(&owner.accessor, &owner.name);
        }
        for node in &self.query(nodes_of_problems)? {
            search.target(node);
        }
        self.read(|conn| {
            let sql = "SELECT object_kind, namespace, iif(object_kind = 'job', object, ''),
                              iif(object_kind = 'job', '', object), name FROM name
                       UNION SELECT 'job', namespace, job, '', '' FROM spec
                       UNION SELECT 'job', namespace, job, '', '' FROM fault
                       UNION SELECT 'job', namespace, job, '', '' FROM job_row
                              WHERE idx IN (SELECT idx FROM snapshot) AND parent IS NULL AND status NOT NULL";
            for target in &conn.rows(sql, [], target)? {
                search.target(target);
            }
            if !search.has_whole_match() {
                for target in &unnamed(conn, text)? {
                    search.target(target);
                }
            }
            Ok(())
        })?;
        Ok(search)
    }

    fn tokens(&self) -> Result<Vec<TokenOwner>, LedgerError> {
        self.query(|conn| conn.rows("SELECT name, accessor FROM token", [], owner))
    }

    /// Among all tokens and senders, also those outside the span.
    pub fn namesakes(&self, _span: &LedgerSpan) -> Result<Namesakes, LedgerError> {
        let sql = "SELECT name, object FROM name WHERE object_kind = 'token'";
        let senders = self.query(|conn| conn.rows(sql, [], owner))?;
        let mut namesakes = Namesakes::default();
        for owner in senders.iter().chain(&self.tokens()?).filter(|owner| !owner.accessor.is_empty()) {
            namesakes.add(owner.shown(), &owner.accessor);
        }
        Ok(namesakes)
    }
}

/// The children, allocations, evaluations and deployments that `text` can mean.
fn unnamed(conn: &Connection, text: &str) -> Sqlite<Vec<Target>> {
    let columns = "object_kind, coalesce(namespace, ''), coalesce(job, ''), object, coalesce(object_name, '')";
    let name = text.strip_prefix("job:").unwrap_or(text);
    // The namespace can come before the ID or after it.
    let after_namespace = name.split_once('/').map_or(name, |(_, id)| id);
    let before_namespace = name.rsplit_once('@').map_or(name, |(id, _)| id);
    let beginnings = BTreeSet::from([name, &name.to_lowercase(), after_namespace, before_namespace].map(str::to_owned));
    // Another program can have added events without filling `name`.
    let jobs =
        "SELECT DISTINCT 'job', coalesce(namespace, ''), job, '', '' FROM event WHERE verb IS NULL AND job NOT NULL";
    let mut found = conn.rows(jobs, [], target)?;
    for beginning in &beginnings {
        let sql = "SELECT DISTINCT 'job', coalesce(namespace, ''), job, '', '' FROM event
                    WHERE job >= ?1 AND job < ?1 || char(0x10ffff) LIMIT ?2";
        found.extend(conn.rows(sql, params![beginning, MOST_IDS], target)?);
    }
    // A child that only a snapshot shows has no event.
    if ChildId::can_begin_with(name) {
        let sql = "SELECT DISTINCT 'job', namespace, job, '', '' FROM job_row
                    WHERE from_snapshot AND (substr(job, 1, length(?1)) = ?1 OR substr(job, 1, length(?2)) = ?2) LIMIT ?3";
        found.extend(conn.rows(sql, params![before_namespace, after_namespace, MOST_IDS], target)?);
    }
    for table in ["event", "undone_event"] {
        let sql =
            format!("SELECT DISTINCT {columns} FROM {table} WHERE object >= ?1 AND object < ?1 || char(0x10ffff)");
        for beginning in &beginnings {
            found.extend(conn.rows(&format!("{sql} LIMIT {MOST_IDS}"), [beginning], target)?);
        }
        if LaunchKind::of_name(name).is_some() {
            let sql = format!("SELECT DISTINCT {columns} FROM {table} WHERE substr(object, -length(?1)) = ?1");
            found.extend(conn.rows(&sql, [name], target)?);
        }
    }
    Ok(found)
}

fn nodes_of_problems(conn: &Connection) -> Sqlite<Vec<Target>> {
    let sql = "SELECT DISTINCT 'node', '', '', json ->> '$.evidence.nodes[0]' AS id, object FROM problem
                WHERE namespace IS NULL AND json ->> 'object_kind' = 'node' AND json -> '$.evidence.nodes[0]' NOT NULL";
    conn.rows(sql, [], target)
}

fn target(row: &Row<'_>) -> Sqlite<Target> {
    let kind = row.get::<_, Option<String>>(0)?.as_deref().and_then(kind_of).unwrap_or(TargetKind::Job);
    Ok(Target { kind, namespace: row.get(1)?, job: row.get(2)?, object: row.get(3)?, name: row.get(4)? })
}

fn owner(row: &Row<'_>) -> Sqlite<TokenOwner> {
    Ok(TokenOwner { name: row.get(0)?, accessor: row.get(1)? })
}
