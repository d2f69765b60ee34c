//! Compares the states that servers load at their next start: their newest snapshot, and then their log.
//!
//! Servers with the same log can load different states. An upgrade can change what an old entry does, while a snapshot
//! keeps the result from before the upgrade. So each server is replayed to a common index, under each version of Nomad
//! that fits the evidence. The version that leaves the fewest differences is reported.

use std::cell::{OnceCell, RefCell};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::{Comparison, ComparisonVerdict, Difference, DifferenceKind, Holders, ServerLog};
use crate::cluster::coverage::tables_in_words;
use crate::entry::message_type::{MessageTypes, short};
use crate::entry::redact::Redactor;
use crate::error::Error;
use crate::evidence::window::StoreKind;
use crate::fsm::Fsm;
use crate::fsm::row::Origin;
use crate::fsm::rules::Rules;
use crate::fsm::state::State;
use crate::fsm::table::TableName;
use crate::query::questions::changes::{ChangeLine, RawJson};
use crate::query::questions::timeline::JobView;
use crate::replay::base::{Base, Holdings};
use crate::replay::clock::EntryRef;
use crate::replay::notes::Notes;
use crate::replay::rules::{VersionStretch, choose, possible_at};
use crate::replay::snapshots::SnapshotCache;
use crate::replay::{Replayed, Subscriber, UncomparedSnapshots, replay, start};
use crate::rows::{self, LogBodies, RowId, StateRow};
use crate::types::{Index, JobKey, Version};

/// The maximum number of differing fields that are described for one job.
const MAX_FIELDS_SHOWN: usize = 3;

const COMPARED: [TableName; 5] =
    [TableName::Jobs, TableName::JobSummaries, TableName::Evals, TableName::Allocs, TableName::Deployments];

/// A server that can load the state at the common index.
struct StartingServer<'g> {
    number: usize,
    log: &'g ServerLog,
    base: Base,
    holdings: Holdings,
    snapshots: RefCell<SnapshotCache>,
    /// Says which of the compared tables are not whole, once the state has been loaded.
    missing_tables: OnceCell<String>,
}

/// The fields in which a job differs, each with its name and its text on both servers.
type JobFields = Vec<(String, [String; 2])>;

/// Adds the jobs in which the states differ to the comparison. By default, the servers start with the Nomad that
/// their logs show.
pub fn compare_states(
    given: &[ServerLog],
    comparison: &mut Comparison,
    rules: Option<Rules>,
    redactor: &mut Redactor,
    mut notes: impl Notes,
) -> Result<(), Error> {
    if matches!(comparison.verdict, ComparisonVerdict::DifferentClusters | ComparisonVerdict::NotComparable) {
        return Ok(());
    }
    // Servers that were joined go on with different states, so those are compared at the end of their logs.
    let (separations, differences): (Vec<&Difference>, Vec<&Difference>) =
        comparison.differences.iter().partition(|difference| difference.kind == DifferenceKind::DifferentClusters);
    let clusters: Vec<Holders> = separations.iter().flat_map(|separation| separation.groups.clone()).collect();
    let last_common = differences.iter().filter(|d| d.kind.counts()).map(|d| d.first_index.prev()).min();
    let (at, starting_servers) = starting_servers(given, last_common, &mut notes)?;
    let Some((first, others)) = starting_servers.split_first() else { return Ok(()) };
    // Servers that replay identical entries from the beginning reach the same state, so they need no comparison.
    let cluster =
        |server: &StartingServer<'_>| clusters.iter().position(|cluster| cluster.members.contains(&server.number));
    let was_separate = |other: &StartingServer<'_>| cluster(other) != cluster(first);
    let others: Vec<_> = others.iter().filter(|other| other.base != Base::Empty || was_separate(other)).collect();
    if others.is_empty() {
        return Ok(());
    }
    for server in &starting_servers {
        redactor.learn_variables(|variables| variables.learn_log(&*server.log.evidence.log, Index(1)..=at));
    }
    let candidates = match rules {
        Some(rules) => vec![rules],
        None => current_rules(&starting_servers)?,
    };
    // A difference is only real if no version that fits the evidence avoids it.
    let mut closest: Option<(Rules, Vec<BTreeMap<JobKey, JobFields>>)> = None;
    let size = |differing_jobs: &[BTreeMap<JobKey, JobFields>]| differing_jobs.iter().map(BTreeMap::len).sum::<usize>();
    for rules in candidates {
        let first_state = first.load(at, &rules, &mut [])?;
        let mut differing_jobs = Vec::new();
        for other in &others {
            let other_state = other.load(at, &rules, &mut [])?;
            first.note_coverage(&first_state);
            other.note_coverage(&other_state);
            let is_whole = first.damage().is_none() && other.damage().is_none();
            differing_jobs.push(if is_whole {
                differing([(first, &first_state), (other, &other_state)], redactor)?
            } else {
                BTreeMap::new()
            });
        }
        let count = size(&differing_jobs);
        if count == 0
            && let Some((other, _)) = &closest
        {
            let agree = rules.version;
            let differ = other.version;
            notes.note(format!("the states agree under Nomad {agree}, but would differ under {differ}; see --rules"));
        }
        if closest.as_ref().is_none_or(|(_, fewest)| count < size(fewest)) {
            closest = Some((rules, differing_jobs));
        }
        if count == 0 {
            break;
        }
    }
    for server in &starting_servers {
        if let (Some(damage), Some(summary)) = (server.damage(), comparison.servers.get_mut(server.number)) {
            summary.damage.push(damage);
            comparison.complete = false;
        }
    }
    let Some((rules, differing_jobs)) = closest else { return Ok(()) };
    let unshared =
        if clusters.is_empty() { UnsharedJobs::default() } else { UnsharedJobs::of(&starting_servers, at, &rules)? };
    comparison.differences.extend(unshared.differences(&starting_servers, given.len(), at));
    for (other, mut jobs) in others.into_iter().zip(differing_jobs).filter(|(_, jobs)| !jobs.is_empty()) {
        jobs.retain(|job, _| !unshared.0.contains_key(job));
        let why = if was_separate(other) {
            StateCause::Separation
        } else {
            Upgrade::between(first, other, &rules, jobs.keys())?.map_or(StateCause::Unknown, StateCause::Upgrade)
        };
        for (job, fields) in jobs {
            comparison.differences.push(difference([first, other], at, &job, &fields, &rules, &why));
        }
        comparison.verdict = ComparisonVerdict::Differ;
    }
    Ok(())
}

/// The rules that fit the end of the most up-to-date log, the likeliest first.
fn current_rules(servers: &[StartingServer<'_>]) -> Result<Vec<Rules>, Error> {
    let newest = servers.iter().max_by_key(|server| (server.log.position(), Reverse(server.base)));
    let Some(server) = newest else { return Ok(Vec::new()) };
    let chosen = choose(&server.log.evidence, &server.holdings, &MessageTypes::new())?;
    Ok(chosen.stretches.last().into_iter().flat_map(VersionStretch::alternatives).map(Rules::for_version).collect())
}

/// Returns the last index at which states can be compared, and the servers that reach it, the oldest base first.
/// `last_common` is the last entry before the logs differ.
fn starting_servers<'g>(
    given: &'g [ServerLog],
    last_common: Option<Index>,
    mut notes: impl Notes,
) -> Result<(Index, Vec<StartingServer<'g>>), Error> {
    let mut servers: Vec<(usize, &ServerLog, Holdings)> = Vec::new();
    for (number, log) in given.iter().enumerate().filter(|(_, log)| log.evidence.window.store != StoreKind::Json) {
        servers.push((number, log, start::holdings(&log.evidence, ())?));
    }
    let newest_snapshot =
        servers.iter().filter_map(|(.., holdings)| holdings.snapshots.last()).max().copied().unwrap_or_default();
    let ends = servers.iter().filter_map(|(.., holdings)| holdings.last()).filter(|last| *last >= newest_snapshot);
    let at = ends.chain(last_common).min().unwrap_or_default();
    let mut starting_servers = Vec::new();
    for (number, log, holdings) in servers {
        let has_later_snapshot = holdings.snapshots.last().is_some_and(|snapshot| *snapshot > at);
        let base = if has_later_snapshot { None } else { holdings.newest_for(at) };
        match base {
            Some(base) => starting_servers.push(StartingServer {
                number,
                log,
                base,
                holdings,
                snapshots: RefCell::default(),
                missing_tables: OnceCell::new(),
            }),
            None => {
                notes.note(format!("{}: the state that it would load cannot be compared with the others", log.name));
            }
        }
    }
    starting_servers.sort_by_key(|server| server.base.index());
    Ok((at, starting_servers))
}

impl StartingServer<'_> {
    fn holders(&self) -> Holders {
        let term = self.log.position().map(|(term, _)| term).unwrap_or_default();
        Holders { servers: vec![self.log.name.clone()], members: vec![self.number], term, ..Holders::default() }
    }

    fn load(&self, at: Index, rules: &Rules, subscribers: &mut [&mut dyn Subscriber]) -> Result<State, Error> {
        let evidence = &self.log.evidence;
        let mut fsm = Fsm::from_state(rules.clone(), self.snapshots.borrow_mut().state(evidence, self.base, rules)?);
        let base = (self.base.index(), self.base.term(evidence));
        replay(&*evidence.log, &mut fsm, base, at, &mut UncomparedSnapshots(&evidence.snapshots), subscribers)?;
        Ok(fsm.into_state())
    }

    /// Returns the reason why the loaded state lacks rows, if it does.
    fn damage(&self) -> Option<String> {
        self.snapshots.borrow().damage().next().or(self.missing_tables.get()).cloned()
    }

    /// Notes the tables that a printed state lacks, because their missing rows would look like differences.
    fn note_coverage(&self, state: &State) {
        if let Some(missing_tables) = state.coverage().and_then(|coverage| tables_in_words(coverage, &COMPARED)) {
            self.missing_tables.get_or_init(|| missing_tables);
        }
    }
}

/// Returns the jobs that differ between two states, each with its differing fields.
fn differing(
    sides: [(&StartingServer<'_>, &State); 2],
    redactor: &mut Redactor,
) -> Result<BTreeMap<JobKey, JobFields>, Error> {
    let bodies = sides.map(|(server, _)| LogBodies::of(&server.log.evidence));
    let states = sides.map(|(_, state)| state);
    for (state, bodies) in states.iter().zip(&bodies) {
        redactor.learn_variables(|variables| variables.learn_state(state, bodies));
    }
    let mut differing_jobs: BTreeMap<JobKey, JobFields> = BTreeMap::new();
    for table in [TableName::Jobs, TableName::JobSummaries] {
        let rows: [BTreeMap<RowId, StateRow>; 2] = states.map(|state| rows::all(table, state).into_iter().collect());
        for id in rows.iter().flat_map(BTreeMap::keys).collect::<BTreeSet<_>>() {
            let built = |side: usize| rows[side].get(id).map(|row| row.build(&bodies[side])).transpose();
            for line in ChangeLine::of(id, built(0)?, built(1)?, redactor).iter().filter(|line| is_significant(line)) {
                let name = if line.field.is_empty() { table.name().to_owned() } else { line.field_text() };
                let text =
                    |json: &Option<RawJson>, text: String| if json.is_none() { "not there".into() } else { text };
                let texts = [text(&line.before, line.before_text()), text(&line.after, line.after_text())];
                differing_jobs.entry(id.key.clone()).or_default().push((name, texts));
            }
        }
    }
    let statuses = states.map(statuses);
    for row in statuses.iter().flat_map(BTreeMap::keys).collect::<BTreeSet<_>>() {
        let [a, b] = statuses.each_ref().map(|rows| rows.get(row).cloned().unwrap_or_else(|| "not there".into()));
        if a != b {
            let (job, name) = row;
            differing_jobs.entry(job.clone()).or_default().push((name.clone(), [a, b]));
        }
    }
    Ok(differing_jobs)
}

/// Returns the status of each evaluation, allocation and deployment, by its job and its name.
fn statuses(state: &State) -> BTreeMap<(JobKey, String), String> {
    let evals = state.evals().map(|row| ((row.job.clone(), format!("evaluation {}", row.id)), row.status.to_string()));
    let allocs = state.allocs().map(|row| {
        (
            (row.job_key.clone(), format!("allocation {}", row.id)),
            format!("{}/{}", row.desired_status, row.client_status),
        )
    });
    let deployments =
        state.deployments().map(|row| ((row.job.clone(), format!("deployment {}", row.id)), row.status.to_string()));
    evals.chain(allocs).chain(deployments).collect()
}

/// False for a difference that snapshots make by themselves: indexes, empty values that became null, and a count that
/// no replay knows (docs/nomad/state-rows.md 7.2, 9).
fn is_significant(line: &ChangeLine) -> bool {
    let sides = [&line.before, &line.after].map(|json| json.as_ref().map_or(&b"null"[..], |json| &json.0));
    let is_nothing = |json: &[u8]| matches!(json, b"null" | b"[]" | b"{}" | b"\"\"" | b"0" | b"false");
    let is_unknown = line.field.ends_with("/Queued") && sides.contains(&&b"null"[..]);
    !line.is_index_only() && !is_unknown && (line.field.is_empty() || !sides.into_iter().all(is_nothing))
}

/// The jobs that some servers lack, each with the numbers of the servers that have it.
#[derive(Default)]
struct UnsharedJobs(BTreeMap<JobKey, BTreeSet<usize>>);

impl UnsharedJobs {
    fn of(servers: &[StartingServer<'_>], at: Index, rules: &Rules) -> Result<Self, Error> {
        let whole: Vec<&StartingServer<'_>> = servers.iter().filter(|server| server.damage().is_none()).collect();
        let mut jobs: BTreeMap<JobKey, BTreeSet<usize>> = BTreeMap::new();
        for server in &whole {
            for job in server.load(at, rules, &mut [])?.jobs() {
                jobs.entry(job.key.clone()).or_default().insert(server.number);
            }
        }
        jobs.retain(|_, owners| owners.len() < whole.len());
        Ok(UnsharedJobs(jobs))
    }

    /// Makes one difference for each set of servers that has jobs of its own. `given` also counts the servers whose
    /// state cannot be loaded.
    fn differences(&self, servers: &[StartingServer<'_>], given: usize, at: Index) -> Vec<Difference> {
        let loaded = servers.iter().filter(|server| server.damage().is_none()).count();
        let among = if loaded < given { "of the servers whose state is known, " } else { "" };
        let mut by_owners: BTreeMap<&BTreeSet<usize>, Vec<String>> = BTreeMap::new();
        for (job, owners) in &self.0 {
            by_owners.entry(owners).or_default().push(job.to_string());
        }
        let difference = |(owners, jobs): (&BTreeSet<usize>, Vec<String>)| {
            let owners = owners.iter().filter_map(|number| servers.iter().find(|server| server.number == *number));
            let groups: Vec<Holders> = owners.map(StartingServer::holders).collect();
            let names: Vec<&str> = groups.iter().flat_map(|group| &group.servers).map(|name| &**name).collect();
            let has = if names.len() == 1 { "has" } else { "have" };
            let noun = if jobs.len() == 1 { "job" } else { "jobs" };
            let detail =
                format!("at entry {at}, {among}only {} {has} the {noun} {}", names.join(" and "), jobs.join(", "));
            Difference { kind: DifferenceKind::State, first_index: at, last_index: at, groups, detail }
        };
        by_owners.into_iter().map(difference).collect()
    }
}

/// Why two servers would load different forms of a job.
enum StateCause {
    Upgrade(Upgrade),
    /// The servers ran as separate clusters, which a difference of its own reports.
    Separation,
    Unknown,
}

/// An upgrade that explains why a snapshot differs from a replay.
struct Upgrade {
    /// The version whose rules lead to the snapshot.
    from: Version,
    snapshot: Index,
    /// The entry since which the two versions have treated each job differently.
    entries: BTreeMap<JobKey, EntryRef>,
}

impl Upgrade {
    /// Replays the log of `replayed` up to the snapshot of `kept`, under each older version that can have taken that
    /// snapshot. Returns the first version under which the jobs no longer differ.
    fn between<'j>(
        replayed: &StartingServer<'_>,
        kept: &StartingServer<'_>,
        rules: &Rules,
        jobs: impl Iterator<Item = &'j JobKey>,
    ) -> Result<Option<Self>, Error> {
        let snapshot = kept.base.index();
        let jobs = jobs.collect::<BTreeSet<_>>();
        if replayed.base.index() >= snapshot {
            return Ok(None);
        }
        let mut new_trace = JobTrace { jobs: &jobs, steps: Vec::new() };
        replayed.load(snapshot, rules, &mut [&mut new_trace])?;
        let snapshot_state = kept.load(snapshot, rules, &mut [])?;
        for from in possible_at(&replayed.log.evidence, snapshot)?.into_iter().filter(|from| *from < rules.version) {
            let mut old_trace = JobTrace { jobs: &jobs, steps: Vec::new() };
            let state = replayed.load(snapshot, &Rules::for_version(from), &mut [&mut old_trace])?;
            let left = differing([(replayed, &state), (kept, &snapshot_state)], &mut Redactor::showing())?;
            if left.keys().any(|job| jobs.contains(job)) {
                continue;
            }
            let entries = jobs
                .iter()
                .filter_map(|job| Some(((*job).clone(), first_lasting_difference(&new_trace, &old_trace, job)?)));
            return Ok(Some(Upgrade { from, snapshot, entries: entries.collect() }));
        }
        Ok(None)
    }
}

/// Records the form of some jobs after each entry that touches them.
struct JobTrace<'j> {
    jobs: &'j BTreeSet<&'j JobKey>,
    steps: Vec<JobStep>,
}

struct JobStep {
    entry: EntryRef,
    job: JobKey,
    form: JobForm,
}

/// The version and origin of a job's specification, and its status and counts.
type JobForm = (Option<(u64, Origin)>, Option<JobView>);

impl Subscriber for JobTrace<'_> {
    fn entry(&mut self, entry: Replayed<'_>) {
        let jobs = entry.net.jobs.iter().map(|row| row.key);
        let touched: BTreeSet<&JobKey> = jobs.chain(entry.net.summaries.iter().map(|row| row.key)).collect();
        for key in touched.intersection(self.jobs) {
            let job = entry.state.job(key);
            let summary = entry.state.summary(key);
            let view = JobView::of(job.map(|job| &**job), summary.map(|summary| &**summary));
            let form = (job.map(|job| (job.version, job.origin)), view);
            self.steps.push(JobStep {
                entry: EntryRef::of(entry.record, &MessageTypes::new()),
                job: (*key).clone(),
                form,
            });
        }
    }
}

/// Returns the entry since which two replays have differed in a job without interruption.
fn first_lasting_difference(a: &JobTrace<'_>, b: &JobTrace<'_>, job: &JobKey) -> Option<EntryRef> {
    let steps =
        [a, b].into_iter().enumerate().flat_map(|(side, trace)| trace.steps.iter().map(move |step| (side, step)));
    let mut steps: Vec<_> = steps.filter(|(_, step)| step.job == *job).collect();
    steps.sort_by_key(|(_, step)| step.entry.index);
    let mut forms = [None, None];
    let mut since = None;
    for of_entry in steps.chunk_by(|(_, a), (_, b)| a.entry.index == b.entry.index) {
        for (side, step) in of_entry {
            if let Some(form) = forms.get_mut(*side) {
                *form = Some(&step.form);
            }
            since = since.or(Some(&step.entry));
        }
        if forms[0] == forms[1] {
            since = None;
        }
    }
    since.cloned()
}

fn difference(
    servers: [&StartingServer<'_>; 2],
    at: Index,
    job: &JobKey,
    fields: &JobFields,
    rules: &Rules,
    why: &StateCause,
) -> Difference {
    let [a, b] = servers.map(|server| &server.log.name);
    let shown = fields
        .iter()
        .take(MAX_FIELDS_SHOWN)
        .map(|(field, [on_a, on_b])| format!("{field} is {on_a} on {a} and {on_b} on {b}"));
    let mut detail = format!("job {job}: {}", shown.collect::<Vec<_>>().join(", "));
    if let Some(more @ 1..) = fields.len().checked_sub(MAX_FIELDS_SHOWN) {
        detail.push_str(&format!(", and {more} more"));
    }
    let mut first_index = at;
    match why {
        StateCause::Upgrade(why) => match why.entries.get(job) {
            Some(entry) => {
                first_index = entry.index;
                detail += &format!(
                    ". An upgrade explains this: {a} will replay entry {} ({}) as Nomad {}, and the snapshot of {b} at \
                     entry {} holds its result under Nomad {}",
                    entry.index,
                    short(&entry.entry),
                    rules.version,
                    why.snapshot,
                    why.from
                );
            }
            None => {
                detail += &format!(
                    ". An upgrade explains this: the snapshot of {b} holds the state that Nomad {} built from the log",
                    why.from
                );
            }
        },
        StateCause::Separation => {}
        StateCause::Unknown => detail += ". The logs do not explain it",
    }
    Difference {
        kind: DifferenceKind::State,
        first_index,
        last_index: at,
        groups: servers.map(StartingServer::holders).into(),
        detail,
    }
}
