//! States the verdict of an audit together with what it has checked. Every format takes its sentences from here.

use super::{FaultWords, commit_warning, job_name, list, number, upgrade_advice};
use crate::audit::answer::scope::AuditScope;
use crate::audit::fault::Fault;
use crate::audit::report::{AuditReport, MissingEntries, NothingChecked};
use crate::audit::verdict::AuditDoubt;
use crate::cluster::words::{counted, first_of};
use crate::evidence::coverage::PartialSource;

/// A sentence names at most this many groups.
const NAMED_GROUPS: usize = 3;

/// A report together with its scope, which says what the audit could check.
#[derive(Clone, Copy)]
pub struct ScopedVerdict<'v> {
    /// The whole report, before any limit has shortened its lists.
    pub report: &'v AuditReport,
    pub scope: &'v AuditScope,
}

/// What an answer on a terminal shows beside its verdict.
#[derive(Clone, Copy)]
pub struct VerdictContext {
    /// True if the refused entries are listed.
    pub lists_all: bool,
    /// True if the caveats that seldom change the reader's next step are wanted.
    pub is_verbose: bool,
    /// True if other problems are open, so that the answer gives no all-clear that a caveat would have to qualify.
    pub has_other_problems: bool,
}

impl VerdictContext {
    /// For a format whose verdict is a field of its own, and so says everything.
    const ALONE: VerdictContext = VerdictContext { lists_all: false, is_verbose: true, has_other_problems: false };
}

impl ScopedVerdict<'_> {
    /// Returns a line such as `1 job is counted wrong now. 3,045 entries, replayed as Nomad 1.0.5.`
    pub fn totals(&self) -> String {
        format!("{} {}", self.answer(), self.details())
    }

    /// Returns the totals, and a line for each limit of the evidence.
    pub fn lines(&self) -> Vec<String> {
        [self.totals()].into_iter().chain(self.limits()).collect()
    }

    /// Returns a line for each limit of the evidence.
    pub fn limits(&self) -> Vec<String> {
        let notes = self.omissions().into_iter().map(|omission| format!("Note: {omission}."));
        self.missing_evidence().into_iter().chain(self.json_limits()).chain(notes).collect()
    }

    /// Returns the sentences that say what was left out, for a format that has the totals only as numbers.
    pub fn caveats(&self) -> Vec<String> {
        let mut caveats = Vec::new();
        if self.report.nothing_checked.is_some() || self.has_no_job() || self.report.depends_on_guessed_version() {
            caveats.push(self.totals());
        } else {
            if let Some(queued) = self.queued() {
                caveats.push(queued);
            }
            if !self.report.complete
                && let Some(clause) = self.unreplayed_entries()
            {
                caveats.push(format!("{clause}."));
            }
        }
        caveats.extend(self.missing_evidence());
        caveats.extend(self.json_limits());
        caveats
    }

    /// Says what was assumed of a log in JSON, and which of its entries had no effect.
    pub fn json_limits(&self) -> Vec<String> {
        let json_log = &self.scope.json_log;
        let mut sentences = json_log.sentences(self.report);
        let can_assume_more = !json_log.without_effect.is_empty() && json_log.excerpt.is_none();
        if can_assume_more && self.scope.doubts.contains(&AuditDoubt::AllJobsRefused) {
            let advice = "If you wrote this log by hand, add --ignore-gaps to assume its namespaces and node pools.";
            sentences.push(advice.to_owned());
        }
        sentences
    }

    /// Returns a clause that says why the evidence is incomplete, if it is.
    pub fn incompleteness(&self) -> Option<String> {
        let doubts = &self.scope.doubts;
        if self.missing_evidence().is_some() {
            let tally = self.unreplayed_entries().map(|tally| format!("; {tally}")).unwrap_or_default();
            Some(format!("a fault could hide where it cannot be read{tally}"))
        } else if doubts.contains(&AuditDoubt::AssumedParent) {
            Some("a parent is older than the excerpt, so its counts can have been wrong already".to_owned())
        } else if doubts.contains(&AuditDoubt::AllJobsRefused) {
            Some("every job in it was refused, so no count was checked".to_owned())
        } else {
            None
        }
    }

    /// Returns the advice to look at a newer copy before a repair, unless no server has such a log.
    pub(super) fn commit_warning(&self, fault: &Fault) -> Option<String> {
        if self.scope.json_log.is_edited { None } else { commit_warning(fault) }
    }

    /// Removes the advice to look at a newer copy, if it does not apply to this evidence.
    pub fn fit_advice(&self, fault: &Fault, mut words: FaultWords) -> FaultWords {
        if self.commit_warning(fault).is_none() {
            let warning = commit_warning(fault);
            words.remedy.retain(|sentence| Some(sentence) != warning.as_ref());
        }
        words
    }

    /// Returns the words for the moment that the verdict is about.
    fn end(&self) -> String {
        match (&self.scope.json_log.excerpt, self.scope.entries) {
            (Some(excerpt), Some(entries)) if entries.last < excerpt.last_index() => {
                format!("after entry {} of the excerpt", entries.last)
            }
            (Some(_), _) => "at the end of the excerpt".to_owned(),
            (None, _) => "now".to_owned(),
        }
    }

    /// Returns a clause for each thing that the evidence shows only in part.
    pub fn omissions(&self) -> Vec<String> {
        self.scope.reconstructed.clause().into_iter().chain(self.scope.omissions.iter().cloned()).collect()
    }

    /// Returns a clause such as `2,545 entries could not be replayed, and 1 is missing`.
    pub fn unreplayed_entries(&self) -> Option<String> {
        self.scope.entries?.clause()
    }

    /// Returns true if nothing is wrong, and the evidence can hide nothing that an audit checks.
    pub fn is_all_clear(&self) -> bool {
        let report = self.report;
        report.is_conclusive()
            && report.nothing_checked.is_none()
            && report.wrong_now == 0
            && report.wrong_outside_filter.is_empty()
    }

    fn has_no_job(&self) -> bool {
        self.report.complete && self.scope.checked.as_ref().is_some_and(|checked| checked.jobs == 0)
    }

    /// Returns the first sentence of the totals.
    pub fn answer(&self) -> String {
        let report = self.report;
        if report.nothing_checked.is_some() {
            return "Nothing was checked.".to_owned();
        }
        let jobs = match report.wrong_now {
            0 => return self.answer_without_faults(),
            1 => "1 job is".to_owned(),
            jobs => format!("{} jobs are", number(jobs)),
        };
        let when = match (report.evidence.stopped_at, self.scope.entries) {
            (Some(_), Some(entries)) if entries.ends_without_state => {
                format!("after entry {}, unless an entry that could not be replayed made a repair", entries.last)
            }
            (Some(last), _) => format!("after entry {last}, where the replay ended"),
            (None, _) => self.end(),
        };
        let harmless = if report.has_only_harmless_faults() { ", which is harmless" } else { "" };
        format!("{jobs} counted wrong {when}{harmless}.")
    }

    fn answer_without_faults(&self) -> String {
        let ScopedVerdict { report, scope } = self;
        let evidence = &report.evidence;
        // An entry that was only counted can break a count unseen.
        let has_counted_entries = scope.entries.is_some_and(|entries| entries.counted > 0);
        let starts_from_nothing =
            evidence.base.kind == "empty" && evidence.first_index.is_some_and(|first| first.0 > 1);
        let has_replayed_all = !has_counted_entries && !starts_from_nothing;
        if !report.wrong_outside_filter.is_empty() {
            "No wrong count matches the filter.".to_owned()
        } else if scope.doubts.contains(&AuditDoubt::AllJobsRefused) {
            "No job was checked, because every job was refused.".to_owned()
        } else if self.has_no_job() && scope.checked.as_ref().is_some_and(|checked| checked.is_filtered) {
            format!("No job was checked, because no matching job exists {}.", self.end())
        } else if self.has_no_job() {
            format!("No job was checked, because none exists {}.", self.end())
        } else if scope.json_log.excerpt.is_some() && self.missing_evidence().is_none() {
            format!("No wrong count was found {}.", self.end())
        } else if !report.complete && evidence.partial_source().is_none() && has_replayed_all {
            "No count is wrong in the entries that could be read.".to_owned()
        } else if !self.is_all_clear() {
            "No wrong count was found.".to_owned()
        } else if self.queued().is_some() || !scope.json_log.without_effect.is_empty() {
            "Every checked count is right.".to_owned()
        } else if scope.coverage.as_ref().is_some_and(|limits| limits.is_for_one_object) {
            "Every matching count is right.".to_owned()
        } else {
            "Every count is right.".to_owned()
        }
    }

    /// Returns the sentences of the totals that follow the answer.
    pub fn details(&self) -> String {
        self.details_in(VerdictContext::ALONE)
    }

    pub fn details_in(&self, context: VerdictContext) -> String {
        let report = self.report;
        let sentences = match report.nothing_checked {
            Some(NothingChecked::NoEntries) => vec![Some("The log or the range has no entries.".to_owned())],
            Some(NothingChecked::NoMatch) => {
                vec![Some("The filter matches no count.".to_owned()), self.outside_filter()]
            }
            None => vec![
                self.known(),
                self.outside_filter(),
                self.refusals(context),
                self.earlier_faults(),
                self.restores(),
                // The remedy of an open fault already has this advice, so it is added only for a healed one.
                upgrade_advice(report).filter(|(fault, _)| !fault.wrong_now).map(|(_, advice)| advice),
                Some(self.evidence()),
                self.unreplayed_entries().map(|clause| format!("{clause}.")),
                if context.is_verbose { self.queued() } else { self.queued_briefly(context) },
            ],
        };
        sentences.into_iter().flatten().collect::<Vec<_>>().join(" ")
    }

    fn earlier_faults(&self) -> Option<String> {
        let unknown = self.report.faults.iter().filter(|fault| fault.unknown_from().is_some()).count();
        let faults = |count| counted(number(count), "earlier fault");
        match (self.report.healed.saturating_sub(unknown), unknown) {
            (0, 0) => None,
            (healed, 0) => Some(format!("{} healed.", faults(healed))),
            (0, unknown) => Some(format!("{} may have healed.", faults(unknown))),
            (healed, unknown) => Some(format!("{} healed, and {} more may have.", faults(healed), number(unknown))),
        }
    }

    /// Says how many of the open faults the baseline or the ledger already has.
    fn known(&self) -> Option<String> {
        let report = self.report;
        let known = report.faults.iter().filter(|fault| fault.wrong_now && fault.known).count();
        let subject = match known {
            0 => return None,
            1 if report.wrong_now == 1 => "This fault is".to_owned(),
            1 => "1 of these faults is".to_owned(),
            _ if known == report.wrong_now => "These faults are".to_owned(),
            _ => format!("{} of these faults are", number(known)),
        };
        Some(format!("{subject} already in the {}.", if report.has_baseline { "baseline" } else { "ledger" }))
    }

    fn outside_filter(&self) -> Option<String> {
        match self.report.wrong_outside_filter.len() {
            0 => None,
            1 => Some("1 job outside the filter is counted wrong.".to_owned()),
            jobs => Some(format!("{} jobs outside the filter are counted wrong.", number(jobs))),
        }
    }

    /// Says how many entries were refused. That is common, so it is mentioned only if it can explain why no job exists,
    /// or if nothing else lists the refusals of an excerpt.
    fn refusals(&self, context: VerdictContext) -> Option<String> {
        let refused = self.report.evidence.rejected;
        let json_log = &self.scope.json_log;
        // The ledger of an excerpt has the number of its refusals, and no sentence for each.
        let is_unlisted = json_log.excerpt.is_some() && json_log.without_effect.is_empty();
        if refused == 0 || !(self.has_no_job() || is_unlisted) {
            return None;
        }
        Some(format!("The replay refused {}{}.", entries(refused), if context.lists_all { "" } else { "; see --all" }))
    }

    fn restores(&self) -> Option<String> {
        let indexes = &self.report.restores;
        (!indexes.is_empty()).then(|| format!("A backup was restored at index {}.", list(indexes, "and")))
    }

    /// Says which entries or which state the audit has read.
    fn evidence(&self) -> String {
        let evidence = &self.report.evidence;
        let index = evidence.base.index;
        let replayed = self.scope.entries.map_or(evidence.entries, |entries| entries.replayed);
        let read = match evidence.partial_source() {
            // The lists of a running cluster do not show which release its servers run.
            Some(PartialSource::Live) => return format!("The cluster was checked at entry {index}."),
            _ if replayed == 0 && evidence.entries > 0 => {
                return format!("No entry had a state, so the counts follow the rules of Nomad {}.", self.version());
            }
            _ if replayed > 0 || evidence.base.kind != "snapshot" => entries(replayed),
            Some(source) => format!("The {source} at entry {index}"),
            None => format!("The snapshot at entry {index}"),
        };
        format!("{read}, replayed as Nomad {}.", self.version())
    }

    /// Names the version of the replay, and says what to do if the answer depends on that choice.
    fn version(&self) -> String {
        if self.report.evidence.is_ledger_with_guess() {
            return format!(
                "{}. Some entries were recorded under a guessed version; record them in a new ledger with --rules",
                self.report.version_words
            );
        }
        if let [only] = self.report.versions.as_slice()
            && let Some(rivals) = only.rivals_in_words()
        {
            let origin = if only.is_guess { "a guess" } else { "inferred" };
            return format!("{} ({origin}; if you ran {rivals}, add --rules)", only.version);
        }
        self.report.version_words.clone()
    }

    /// Names a stale Queued, which is wrong for certain. Other counts of Queued only qualify an all-clear.
    fn queued_briefly(&self, context: VerdictContext) -> Option<String> {
        if let Some(stale) = self.stale_queued() {
            return Some(stale);
        }
        let is_relevant = self.is_all_clear() && !context.has_other_problems && self.queued().is_some();
        is_relevant.then(|| "Queued cannot be checked; -v lists it.".to_owned())
    }

    fn stale_queued(&self) -> Option<String> {
        Some(format!("Queued is stale where a group was removed: it is still {}.", self.named_queued(true)?))
    }

    /// Lists the counts of Queued above 0 that are stale, or those that are not.
    fn named_queued(&self, is_stale: bool) -> Option<String> {
        let counts = self.scope.checked.as_ref()?.unchecked_queued.iter().filter(|count| count.stale == is_stale);
        let named: Vec<_> = counts
            .map(|count| format!("{} in group {} of {}", count.queued, count.group, job_name(&count.key())))
            .collect();
        (!named.is_empty()).then(|| first_of(&named, NAMED_GROUPS))
    }

    /// Says where Queued is, or may be, above 0.
    fn queued(&self) -> Option<String> {
        let checked = self.scope.checked.as_ref()?;
        let mut sentences: Vec<String> = self.stale_queued().into_iter().collect();
        if let Some(named) = self.named_queued(false) {
            sentences.push(format!("Queued is {named}, but an audit cannot check that count."));
        }
        if checked.unknown_queued > 0 {
            let groups = counted(number(checked.unknown_queued), "group");
            sentences.push(format!("Queued is unknown in {groups}, because a reconcile does not log its result."));
        }
        (!sentences.is_empty()).then(|| sentences.join(" "))
    }

    /// Returns true if only an assumed parent makes the report incomplete. The excerpt's list of assumptions says so
    /// already.
    fn lacks_only_parent(&self) -> bool {
        self.scope.doubts.iter().filter(|doubt| doubt.makes_incomplete()).eq([&AuditDoubt::AssumedParent])
    }

    /// Says which entries or tables the evidence lacks.
    pub fn missing_evidence(&self) -> Option<String> {
        let ScopedVerdict { report, scope } = self;
        if report.evidence.partial_source().is_some() {
            return scope.coverage.as_ref().map(|limits| limits.text.clone()).filter(|text| !text.is_empty());
        }
        if report.complete || report.nothing_checked.is_some() || self.lacks_only_parent() {
            return None;
        }
        let stopped = report.evidence.stopped_at.map(|index| format!("The replay ended at entry {index}. "));
        // A ledger can have every entry, and still lack the states after some of them.
        let is_reconstructed = |gap: &MissingEntries| scope.reconstructed.contains(gap.first_index);
        let lack = if report.evidence.gaps.iter().any(is_reconstructed) {
            "could not be replayed"
        } else {
            "are missing or unreadable"
        };
        Some(format!("{}Some entries {lack}, so a fault could hide there.", stopped.unwrap_or_default()))
    }
}

pub(in crate::audit) fn entries(count: u64) -> String {
    if count == 1 { "1 entry".to_owned() } else { format!("{} entries", number(count as usize)) }
}
