//! Describes what an answer from partial evidence could not check, both as one line of text and as data.
//!
//! Evidence such as a debug bundle can lack whole tables, some namespaces, or the details of some jobs. A topic is a
//! group of checks, with the tables that it needs (`topics.rs`).

use std::collections::BTreeSet;

use serde::Serialize;

use super::topics::{self, CheckTopic};
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus, HasJobType, JobType};
use crate::cluster::words::{capitalized, counted, first_few, joined, time_span};
use crate::error::Error;
use crate::evidence::coverage::{
    CoverageRow, CoveredRows, FederatedRegions, PartialSource, StaleRead, StateCoverage, TableCoverage,
};
use crate::fsm::state::State;
use crate::fsm::table::TableName;
use crate::types::JobKey;

/// The part of the cluster that a question is about.
#[derive(Clone, Copy)]
pub enum QuestionScope<'q> {
    Cluster,
    Namespace(&'q str),
    Job(&'q JobKey),
}

impl<'q> QuestionScope<'q> {
    fn namespace(self) -> Option<&'q str> {
        match self {
            QuestionScope::Cluster => None,
            QuestionScope::Namespace(namespace) => Some(namespace),
            QuestionScope::Job(key) => Some(&key.namespace),
        }
    }

    pub fn job(self) -> Option<&'q JobKey> {
        if let QuestionScope::Job(key) = self { Some(key) } else { None }
    }

    pub(crate) fn includes(self, job: &JobKey) -> bool {
        match self {
            QuestionScope::Job(key) => key == job,
            other => other.namespace().is_none_or(|namespace| *job.namespace == *namespace),
        }
    }
}

/// What an answer from partial evidence leaves out. JSON has it under the key `coverage`.
#[derive(Clone, Debug, Serialize)]
pub struct CoverageLimits {
    pub source: PartialSource,
    /// This is false if the evidence lacks what the question itself needs, and not only what a cause or another object
    /// needs.
    pub answered: bool,
    /// The tables that the checks need, and that are not whole.
    tables: Vec<CoverageRow>,
    /// The names of the topics that could not be checked in any namespace.
    unchecked: Vec<&'static str>,
    /// The namespaces that the evidence names, but does not cover.
    other_namespaces: BTreeSet<String>,
    /// The answer assumes that the tables which seem whole were not filtered.
    assumes_unfiltered: bool,
    /// The rights with which the token could have read more of those tables.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    missing_rights: BTreeSet<String>,
    /// The number of allocations whose health checks are unknown, although a running cluster was asked.
    #[serde(skip_serializing_if = "Option::is_none")]
    unread_checks: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) stale: Option<StaleRead>,
    /// The line for people. It is empty if there is nothing to say.
    pub text: String,
    /// The part of `text` that could change this answer.
    #[serde(skip)]
    pub short_text: String,
    /// Nothing that the question is about was left out.
    #[serde(skip)]
    pub(crate) is_complete: bool,
    /// The question is about a namespace that exists or may exist, and that the evidence does not cover.
    #[serde(skip)]
    pub(crate) lacks_namespace: bool,
    /// The question is about a job whose details could not be read.
    #[serde(skip)]
    pub(crate) lacks_jobs: bool,
    /// A running cluster was asked about one object, so any other job may be unread.
    #[serde(skip)]
    pub(crate) is_for_one_object: bool,
}

impl CoverageLimits {
    /// Returns the limits of an audit, or `None` if the state is whole.
    pub fn of_audit(state: &State, scope: QuestionScope<'_>) -> Option<Self> {
        let topics = match scope {
            QuestionScope::Job(key) if state.job(key).is_some_and(|job| job.is_parent()) => &[&topics::CHILD_COUNTS],
            QuestionScope::Job(key) if state.job(key).is_some() => &[&topics::GROUP_COUNTS],
            _ => topics::OF_AUDIT,
        };
        CoverageLimits::new(state, topics, scope)
    }

    /// Returns the limits of an answer that checks these topics, or `None` if the state is whole.
    pub(crate) fn new(state: &State, topics: &[&CheckTopic], scope: QuestionScope<'_>) -> Option<Self> {
        let coverage = state.coverage()?;
        let topics: Vec<_> = topics.iter().copied().filter(|topic| topic.applies(state, scope.job())).collect();
        let needed: BTreeSet<_> = topics.iter().flat_map(|topic| topic.needs).copied().collect();
        let gaps = TopicGaps::of(coverage, &topics, scope);
        let namespaces = NamespaceGap::of(state, coverage, &needed, scope);
        let changed_jobs = needed.iter().flat_map(|table| &coverage.of(*table).changed_jobs);
        let changed = if needed.contains(&TableName::Allocs) {
            changed_jobs.filter(|job| scope.includes(job)).count()
        } else {
            0
        };
        let unread: BTreeSet<_> = needed.iter().flat_map(|table| &coverage.of(*table).unread_jobs).collect();
        let unread: Vec<_> = unread.into_iter().filter(|job| scope.includes(job)).map(ToString::to_string).collect();
        let mut clauses = Vec::new();
        if let Some(clause) = gaps.clause(coverage) {
            clauses.push(clause);
        }
        if let Some(gap) = &namespaces {
            clauses.push(gap.clause(coverage.source));
        }
        if !unread.is_empty() {
            clauses.push(format!("lacks the details of {}", first_few(&unread)));
        }
        if changed > 0 {
            let jobs = counted(changed, "job");
            clauses
                .push(format!("was taken while {jobs} changed, so the counts of those allocations were not checked"));
        }
        let mut text = String::new();
        for clause in clauses {
            text +=
                &if text.is_empty() { format!("This {} {clause}.", coverage.source) } else { format!(" It {clause}.") };
        }
        let assumes_unfiltered = coverage.source == PartialSource::Print;
        if assumes_unfiltered {
            text += if text.is_empty() {
                "This answer assumes that the printed state was not filtered."
            } else {
                " This answer assumes that its other tables were not filtered."
            };
        }
        let missing_rights: BTreeSet<_> =
            needed.iter().filter_map(|table| coverage.of(*table).missing_right.clone()).collect();
        if let Some(advice) = rights_in_words(&missing_rights) {
            text = with_sentence(text, &format!("To see more, {advice}."));
        }
        text = with_cluster_remarks(text, state, coverage, scope);
        let lacks_namespace = namespaces.as_ref().is_some_and(NamespaceGap::hides_answer);
        let has_asked_job_changed = changed > 0 && matches!(scope, QuestionScope::Job(_));
        let answered = gaps.topics.is_empty()
            && unread.is_empty()
            && !lacks_namespace
            && !has_asked_job_changed
            && coverage.stale.is_none();
        Some(CoverageLimits {
            source: coverage.source,
            answered,
            tables: needed.into_iter().filter_map(|table| row_unless_whole(coverage, table, scope)).collect(),
            unchecked: gaps.topics.iter().map(|topic| topic.name).collect(),
            is_complete: answered && changed == 0 && namespaces.as_ref().is_none_or(|gap| gap.list.has_all_rows()),
            other_namespaces: namespaces.map(|gap| gap.others).unwrap_or_default(),
            assumes_unfiltered,
            missing_rights,
            unread_checks: None,
            stale: coverage.stale,
            short_text: text.clone(),
            text,
            lacks_namespace,
            lacks_jobs: !unread.is_empty(),
            is_for_one_object: coverage.source == PartialSource::Live && scope.job().is_some(),
        })
    }

    /// Limits the short text to what every job needs, and one sentence that names the unchecked ones among `topics`.
    pub(crate) fn shorten(&mut self, state: &State, topics: &[&CheckTopic], scope: QuestionScope<'_>) {
        let Some(basic) = CoverageLimits::new(state, topics::OF_EVERY_JOB, scope) else { return };
        let topics = topics.iter().filter(|topic| self.is_unchecked(topic) && !basic.is_unchecked(topic));
        let names: Vec<_> = topics.clone().map(|topic| topic.words).collect();
        let tables = topics.flat_map(|topic| topic.needs);
        let rights = tables.filter_map(|table| state.coverage()?.of(*table).missing_right.clone()).collect();
        let advice = rights_advice(&rights);
        self.short_text = if names.is_empty() {
            basic.text
        } else {
            with_sentence(basic.text, &format!("{} were not checked{advice}.", capitalized(&joined(&names))))
        };
    }

    pub(crate) fn add_unread_checks(&mut self, allocs: usize, sentence: &str) {
        *self.unread_checks.get_or_insert(0) += allocs;
        self.add_sentence(sentence);
    }

    pub(crate) fn add_sentence(&mut self, sentence: &str) {
        self.short_text = with_sentence(std::mem::take(&mut self.short_text), sentence);
        self.add_detail(sentence);
    }

    /// Adds a sentence that cannot change the answer.
    pub(crate) fn add_detail(&mut self, sentence: &str) {
        self.text = with_sentence(std::mem::take(&mut self.text), sentence);
    }

    pub(crate) fn is_unchecked(&self, topic: &CheckTopic) -> bool {
        self.unchecked.contains(&topic.name)
    }
}

/// Adds the sentences about the cluster itself: a stale read, its servers, its other regions, and a system job whose
/// nodes are unknown.
fn with_cluster_remarks(mut text: String, state: &State, coverage: &StateCoverage, scope: QuestionScope<'_>) -> String {
    if let Some(job) = scope.job().and_then(|key| state.job(key))
        && job.job_type() == JobType::System
        && !job.stop
        && topics::lacks_only_nodes(job, Some(coverage))
    {
        let running = state.allocs_of(&job.key).filter(|alloc| alloc.client_status() == ClientStatus::Running);
        let running = counted(running.count(), "running allocation");
        text = with_sentence(format!("The job has {running}, and how many nodes should run it is unknown."), &text);
    }
    if let (Some(regions), None) = (&coverage.regions, scope.job()) {
        text = with_sentence(text, &format!("{}.", capitalized(&regions_in_words(regions))));
    }
    if let Some(servers) = &coverage.servers {
        text = with_sentence(format!("{}.", capitalized(servers)), &text);
    }
    if let Some(stale) = coverage.stale {
        text = with_sentence(format!("{}.", capitalized(&stale_read_in_words(stale))), &text);
    }
    text
}

/// Returns the coverage of a table that is not whole. It leaves out the unread jobs that the question is not about.
fn row_unless_whole(coverage: &StateCoverage, table: TableName, scope: QuestionScope<'_>) -> Option<CoverageRow> {
    let mut row = coverage.row(table);
    row.coverage.unread_jobs.retain(|job| scope.includes(job));
    (!row.coverage.is_whole()).then_some(row)
}

pub(crate) fn regions_in_words(regions: &FederatedRegions) -> String {
    let others: Vec<_> = regions.all.iter().filter(|name| regions.read.as_ref() != Some(name)).cloned().collect();
    match &regions.read {
        Some(read) => format!("only the region {read} was read; set NOMAD_REGION to read {}", others.join(" or ")),
        None => format!("only one of the regions {} was read; set NOMAD_REGION to choose it", joined(&others)),
    }
}

fn with_sentence(text: String, sentence: &str) -> String {
    if text.is_empty() || sentence.is_empty() { text + sentence } else { format!("{text} {sentence}") }
}

fn rights_in_words(rights: &BTreeSet<String>) -> Option<String> {
    let names: Vec<_> = rights.iter().map(|right| format!("\"{right}\"")).collect();
    let noun = if names.len() == 1 { "right" } else { "rights" };
    (!names.is_empty()).then(|| format!("the token needs the {noun} {}", joined(&names)))
}

/// Returns a semicolon and the clause about the missing rights, or an empty text if none is missing.
fn rights_advice(rights: &BTreeSet<String>) -> String {
    rights_in_words(rights).map(|advice| format!("; {advice}")).unwrap_or_default()
}

pub(crate) fn stale_read_in_words(stale: StaleRead) -> String {
    let age = match stale.age_seconds {
        Some(seconds) => format!("{} old", time_span(i64::from(seconds) * 1_000_000_000)),
        None => "of unknown age".to_owned(),
    };
    format!("the cluster has no leader, so it can change nothing, and this answer is from a stale read that is {age}")
}

/// The topics that cannot be checked, and the tables whose lack prevents that.
struct TopicGaps<'t> {
    topics: Vec<&'t CheckTopic>,
    tables: Vec<TableName>,
}

impl<'t> TopicGaps<'t> {
    fn of(coverage: &StateCoverage, topics: &[&'t CheckTopic], scope: QuestionScope<'_>) -> Self {
        let mut gaps = TopicGaps { topics: Vec::new(), tables: Vec::new() };
        for topic in topics {
            let unusable: Vec<_> =
                topic.needs.iter().filter(|table| topic.cannot_use(coverage.of(**table), scope.job())).collect();
            if !unusable.is_empty() {
                gaps.topics.push(topic);
            }
            for table in unusable {
                if !gaps.tables.contains(table) {
                    gaps.tables.push(*table);
                }
            }
        }
        gaps
    }

    /// Returns a clause such as `lacks nodes and variables, so they were not checked. That also leaves out system
    /// jobs`.
    fn clause(&self, coverage: &StateCoverage) -> Option<String> {
        let lack = lack_in_words(coverage, &self.tables, topics::noun)?;
        let is_named = |topic: &&&CheckTopic| self.tables.iter().any(|table| topics::noun(*table) == topic.words);
        let others: Vec<_> = self.topics.iter().filter(|topic| !is_named(topic)).map(|topic| topic.words).collect();
        Some(match others.len() {
            0 => format!("{lack}, so they were not checked"),
            count if count == self.topics.len() => format!("{lack}, so {} were not checked", joined(&others)),
            _ => format!("{lack}, so they were not checked. That also leaves out {}", joined(&others)),
        })
    }
}

/// The namespaces that some of the needed tables are limited to, and what is known of the others.
struct NamespaceGap<'c> {
    covered: BTreeSet<String>,
    others: BTreeSet<String>,
    /// The coverage of the list of namespaces.
    list: &'c TableCoverage,
}

impl<'c> NamespaceGap<'c> {
    /// Returns `None` if the tables cover all that the question is about.
    fn of(
        state: &State,
        coverage: &'c StateCoverage,
        needed: &BTreeSet<TableName>,
        scope: QuestionScope<'_>,
    ) -> Option<Self> {
        let limits = needed.iter().filter_map(|table| match &coverage.of(*table).rows {
            CoveredRows::Namespaces(covered) => Some(covered.clone()),
            _ => None,
        });
        let covered = limits.reduce(|left, right| &left & &right)?;
        let mut others = match scope.namespace() {
            Some(asked) if covered.contains(asked) => return None,
            Some(asked) => BTreeSet::from([asked.to_owned()]),
            None => {
                let mut namespaces: BTreeSet<_> = state.jobs().map(|job| job.key.namespace.to_string()).collect();
                // A question to a running cluster is only about the jobs that the token may list.
                if coverage.source != PartialSource::Live {
                    namespaces.extend(state.rows(TableName::Namespaces).map(|(key, _)| key.id.to_string()));
                }
                namespaces
            }
        };
        others.retain(|namespace| !covered.contains(namespace));
        Some(NamespaceGap { covered, others, list: coverage.of(TableName::Namespaces) })
    }

    /// Returns true if a namespace that the question is about is left out, or may be.
    fn hides_answer(&self) -> bool {
        !self.others.is_empty() || self.list.is_missing()
    }

    fn clause(&self, source: PartialSource) -> String {
        let covered = match self.covered.len() {
            0 => "covers no namespace in full".to_owned(),
            _ => format!("covers only {}", namespaces_in_words(&self.covered)),
        };
        let others = match self.others.len() {
            0 if source == PartialSource::Live => "any others were".to_owned(),
            0 if self.list.has_all_rows() => return format!("{covered}, and the cluster has no other"),
            0 => "any others were".to_owned(),
            1 => format!("{} was", namespaces_in_words(&self.others)),
            _ => format!("{} were", namespaces_in_words(&self.others)),
        };
        let advice = match source {
            PartialSource::Bundle => "; to include all, take it with `-namespace='*'` and a token that may read them",
            PartialSource::Live if !self.list.has_all_rows() && !self.list.is_missing() => {
                "; to see all, the token needs a rule for the namespace \"*\""
            }
            PartialSource::Print | PartialSource::Live => "",
        };
        format!("{covered}, so {others} not checked{advice}")
    }
}

pub(crate) fn namespaces_in_words(names: &BTreeSet<String>) -> String {
    const SHOWN: usize = 6;
    let more = format!("{} more", names.len().saturating_sub(SHOWN));
    let mut shown: Vec<_> = names.iter().take(SHOWN).map(String::as_str).collect();
    if names.len() > SHOWN {
        shown.push(&more);
    }
    format!("the {} {}", if names.len() == 1 { "namespace" } else { "namespaces" }, joined(&shown))
}

/// Returns a clause that says which of these tables are not whole. It uses the names that the command `state` has for
/// them.
pub fn tables_in_words(coverage: &StateCoverage, tables: &[TableName]) -> Option<String> {
    let lack = lack_in_words(coverage, tables, TableName::name)?;
    let rights = tables.iter().filter_map(|table| coverage.of(*table).missing_right.clone());
    let advice = rights_advice(&rights.collect());
    Some(format!("this {} {lack}{advice}", coverage.source))
}

/// Returns a clause that says which of the tables that `doctor` reads are not whole.
pub fn main_lack_in_words(coverage: &StateCoverage) -> Option<String> {
    let mut tables = Vec::new();
    for table in topics::OF_DOCTOR.iter().flat_map(|topic| topic.needs) {
        if !tables.contains(table) {
            tables.push(*table);
        }
    }
    Some(format!("this {} {}", coverage.source, lack_in_words(coverage, &tables, topics::noun)?))
}

/// Returns the error for a name that the evidence does not have. It is a wrong name only if the `tables` that could
/// hold it are whole.
pub(crate) fn of_unknown_name(message: String, tables: &[TableName], coverage: &StateCoverage) -> Error {
    let lacking: Vec<_> = tables.iter().copied().filter(|table| !coverage.of(*table).has_all_rows()).collect();
    match lack_in_words(coverage, &lacking, topics::noun) {
        Some(lack) => {
            let separator = if message.ends_with('?') { " Also," } else { ";" };
            let rights = lacking.iter().filter_map(|table| coverage.of(*table).missing_right.clone());
            let advice = rights_advice(&rights.collect());
            Error::OutOfEvidence(format!("{message}{separator} this {} {lack}{advice}", coverage.source))
        }
        None => Error::Usage(message),
    }
}

/// Returns true if the state has every row of these tables that the question is about, and no namespace with jobs is
/// left out. Stubs count as rows.
pub fn has_rows(state: &State, tables: &[TableName], scope: QuestionScope<'_>) -> bool {
    let Some(coverage) = state.coverage() else { return true };
    let needed: BTreeSet<_> = tables.iter().copied().chain([TableName::Jobs]).collect();
    coverage.stale.is_none()
        && !tables.iter().any(|table| coverage.of(*table).lacks_rows(scope.job()))
        && NamespaceGap::of(state, coverage, &needed, scope).is_none_or(|gap| !gap.hides_answer())
}

/// Returns a clause such as `lacks nodes, and has only some of the jobs`, or `None` if the tables have all their rows
/// and fields.
fn lack_in_words(
    coverage: &StateCoverage,
    tables: &[TableName],
    noun: fn(TableName) -> &'static str,
) -> Option<String> {
    let mut clauses: Vec<(String, Vec<&str>)> = Vec::new();
    for table in tables {
        let verb = match coverage.of(*table) {
            TableCoverage { rows: CoveredRows::Missing, .. } => "lacks".to_owned(),
            TableCoverage { rows: CoveredRows::Filtered, .. } => "has only some of the".to_owned(),
            TableCoverage { rows: CoveredRows::Namespaces(covered), .. } if !covered.is_empty() => {
                format!("is limited to {} for", namespaces_in_words(covered))
            }
            TableCoverage { rows: CoveredRows::Namespaces(_), .. } => "lacks".to_owned(),
            TableCoverage { stubs: true, .. } => "has only some fields of the".to_owned(),
            _ => continue,
        };
        match clauses.iter_mut().find(|(earlier_verb, _)| *earlier_verb == verb) {
            Some((_, nouns)) => nouns.push(noun(*table)),
            None => clauses.push((verb, vec![noun(*table)])),
        }
    }
    let clauses: Vec<_> = clauses.iter().map(|(verb, nouns)| format!("{verb} {}", joined(nouns))).collect();
    (!clauses.is_empty()).then(|| clauses.join(", and "))
}
