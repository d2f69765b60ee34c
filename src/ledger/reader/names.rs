//! Looks up names and IDs in a ledger.

use super::{LedgerFile, LedgerSpan};
use crate::cluster::acts::senders::{Namesakes, Sender};
use crate::cluster::acts::{Act, Action, ClusterAction, Stamp, Subject};
use crate::cluster::words::Event;
use crate::error::Error;
use crate::fsm::id::Id;
use crate::ledger::store::name_lists;
use crate::ledger::{LedgerError, store};
use crate::query::filter::{Filter, StoredName};
use crate::query::history::search::Search;
use crate::query::history::subject::JobLookup;
use crate::types::JobKey;

impl LedgerFile {
    /// Returns enough events to look `text` up with
    /// [`Haystack::Ledger`](crate::query::history::subject::Haystack::Ledger).
    pub fn haystack(&self, text: &str, namespace: Option<&str>) -> Result<Vec<Event>, LedgerError> {
        let mut search = Search::new(text, namespace);
        let mut events: Vec<_> = self.acts_where(&mut |act| search.learns_from(act))?.iter().map(Event::from).collect();
        // A token need not have sent anything. An act that is made up for it asks the search whether it matches.
        for owner in self.query(store::token::owners)? {
            let sender = Sender::Token(owner.clone());
            if search.learns_from(&Act::new(Stamp::default(), sender, Action::Cluster(ClusterAction::Elected))) {
                events.push(Event { by: owner.name, accessor: owner.accessor, ..Event::default() });
            }
        }
        Ok(events)
    }

    /// Finds the object that a name or the beginning of an ID means.
    #[doc(hidden)]
    pub fn find(&self, text: &str, namespace: Option<&str>) -> Result<Subject, Error> {
        let mut search = self.search(text, namespace)?;
        if !search.has_match() {
            self.add_counted_jobs(&mut search)?;
        }
        search.best(|_| true)
    }

    /// Finds the token that a name or the beginning of an accessor means.
    #[doc(hidden)]
    pub fn find_token(&self, text: &str) -> Result<String, Error> {
        self.search(text, None)?.sender()
    }

    /// Finds the job that a name means.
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
        for job in self.query(store::targets::counted_jobs)? {
            search.target(&job);
        }
        Ok(())
    }

    /// Refuses a filter whose index or term is higher than all of the ledger's.
    #[doc(hidden)]
    pub fn check_numbers_of(&self, filter: &Filter) -> Result<(), Error> {
        let (index, term) = self.last_position()?;
        // The last entry is the highest, unless the cluster was rebuilt. Only a scan of all entries shows that.
        filter.check_numbers(index, term).or_else(|_| {
            let (highest_index, highest_term) = self.query(store::states::highest_position)?;
            filter.check_numbers(index.max(highest_index), term.max(highest_term))
        })
    }

    /// Refuses a filter whose job, namespace, node or sender is nowhere in the ledger. A typo must not look like a
    /// clean result.
    #[doc(hidden)]
    pub fn check_names_of(&self, filter: &Filter) -> Result<(), Error> {
        // The first list is small and has most names, so the others are seldom read.
        filter.check_stored(&[
            &|| Ok(self.query(name_lists::listed)?),
            &|| Ok(self.query(name_lists::counted)?),
            &|| self.names_in_problems(),
            &|| Ok(self.query(name_lists::in_events)?),
        ])
    }

    /// After the retention, an open problem can be the only row that has a name.
    fn names_in_problems(&self) -> Result<Vec<StoredName>, Error> {
        let mut names = Vec::new();
        for problem in self.problems(self.last)? {
            names.extend(problem.names()?);
        }
        Ok(names)
    }

    /// Returns each node under each of its names.
    #[doc(hidden)]
    pub fn nodes(&self) -> Result<Vec<Subject>, LedgerError> {
        let mut nodes = self.query(store::targets::nodes_with_problems)?;
        nodes.extend(self.query(store::targets::named_nodes)?);
        Ok(nodes.into_iter().map(|node| Subject::Node(Id::new(&node.object), node.name)).collect())
    }

    /// Returns each job that has a name of its own, and so no periodic or dispatched run.
    pub(crate) fn jobs(&self) -> Result<Vec<Subject>, LedgerError> {
        let jobs = self.query(store::targets::named_jobs)?;
        Ok(jobs.into_iter().map(|job| Subject::Job(JobKey::new(job.namespace, job.job))).collect())
    }

    fn search<'t>(&self, text: &'t str, namespace: Option<&'t str>) -> Result<Search<'t>, LedgerError> {
        let mut search = Search::new(text, namespace);
        search.is_ledger = true;
        // A token or a node need not have any act.
        for owner in &self.query(store::token::owners)? {
            search.token(&owner.accessor, &owner.name);
        }
        for node in &self.query(store::targets::nodes_with_problems)? {
            search.target(node);
        }
        for target in &self.query(store::targets::named)? {
            search.target(target);
        }
        if !search.has_whole_match() {
            for target in &self.query(|conn| store::targets::unnamed(conn, text))? {
                search.target(target);
            }
        }
        Ok(search)
    }

    /// Returns the names that several tokens share. It looks at all tokens and senders, also those outside the span.
    pub fn namesakes(&self, _span: &LedgerSpan) -> Result<Namesakes, LedgerError> {
        let senders = self.query(store::name::tokens)?;
        let tokens = self.query(store::token::owners)?;
        let mut namesakes = Namesakes::default();
        for owner in senders.iter().chain(&tokens).filter(|owner| !owner.accessor.is_empty()) {
            namesakes.add(owner.shown(), &owner.accessor);
        }
        Ok(namesakes)
    }
}
