//! The states that servers load at their next start: their newest snapshot, then their log. Servers with the same log can
//! load different ones: an upgrade changes what an old entry does, and a snapshot keeps what it had done.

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
const TOLD: usize = 3;

const COMPARED: [TableName; 5] =
    [TableName::Jobs, TableName::JobSummaries, TableName::Evals, TableName::Allocs, TableName::Deployments];

/// A server that can load the state at the common index.
struct Starter<'g> {
    number: usize,
    log: &'g ServerLog,
    base: Base,
    holdings: Holdings,
    snapshots: RefCell<SnapshotCache>,
    /// Says which of the compared tables are not whole, once the state has been loaded.
    lack: OnceCell<String>,
}

/// What differs in a job: a field, and its text on either side.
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
    let apart = differences.iter().filter(|d| d.kind.counts()).map(|d| d.first_index.prev()).min();
    let (at, starters) = starters(given, apart, &mut notes)?;
    let Some((first, others)) = starters.split_first() else { return Ok(()) };
    // Servers that replay identical entries from the beginning reach the same state, so they need no comparison.
    let cluster = |server: &Starter<'_>| clusters.iter().position(|cluster| cluster.members.contains(&server.number));
    let was_separate = |other: &Starter<'_>| cluster(other) != cluster(first);
    let others: Vec<_> = others.iter().filter(|other| other.base != Base::Empty || was_separate(other)).collect();
    if others.is_empty() {
        return Ok(());
    }
    for server in &starters {
        redactor.learn_variables(|variables| variables.learn_log(&*server.log.evidence.log, Index(1)..=at));
    }
    let candidates = match rules {
        Some(rules) => vec![rules],
        None => current_rules(&starters)?,
    };
    // A difference is only real if no version that fits the evidence avoids it.
    let mut closest: Option<(Rules, Vec<BTreeMap<JobKey, JobFields>>)> = None;
    let size = |found: &[BTreeMap<JobKey, JobFields>]| found.iter().map(BTreeMap::len).sum::<usize>();
    for rules in candidates {
        let mine = first.load(at, &rules, &mut [])?;
        let mut found = Vec::new();
        for other in &others {
            let theirs = other.load(at, &rules, &mut [])?;
            first.note_coverage(&mine);
            other.note_coverage(&theirs);
            let is_whole = first.damage().is_none() && other.damage().is_none();
            found.push(if is_whole {
                differing([(first, &mine), (other, &theirs)], redactor)?
            } else {
                BTreeMap::new()
            });
        }
        let count = size(&found);
        if let Some((other, _)) = closest.as_ref().filter(|_| count == 0) {
            let agree = rules.version;
            let differ = other.version;
            notes.note(format!("the states agree under Nomad {agree}, but would differ under {differ}; see --rules"));
        }
        if closest.as_ref().is_none_or(|(_, fewest)| count < size(fewest)) {
            closest = Some((rules, found));
        }
        if count == 0 {
            break;
        }
    }
    for server in &starters {
        if let (Some(damage), Some(summary)) = (server.damage(), comparison.servers.get_mut(server.number)) {
            summary.damage.push(damage);
            comparison.complete = false;
        }
    }
    let Some((rules, found)) = closest else { return Ok(()) };
    let unshared = if clusters.is_empty() { UnsharedJobs::default() } else { UnsharedJobs::of(&starters, at, &rules)? };
    comparison.differences.extend(unshared.differences(&starters, given.len(), at));
    for (other, mut jobs) in others.into_iter().zip(found).filter(|(_, jobs)| !jobs.is_empty()) {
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
fn current_rules(servers: &[Starter<'_>]) -> Result<Vec<Rules>, Error> {
    let newest = servers.iter().max_by_key(|server| (server.log.position(), Reverse(server.base)));
    let Some(server) = newest else { return Ok(Vec::new()) };
    let chosen = choose(&server.log.evidence, &server.holdings, &MessageTypes::new())?;
    Ok(chosen.stretches.last().into_iter().flat_map(VersionStretch::alternatives).map(Rules::for_version).collect())
}

/// The last index at which states can be compared, and the servers that reach it, the oldest base first. `apart` is the
/// last entry before the logs differ.
fn starters<'g>(
    given: &'g [ServerLog],
    apart: Option<Index>,
    mut notes: impl Notes,
) -> Result<(Index, Vec<Starter<'g>>), Error> {
    let mut held: Vec<(usize, &ServerLog, Holdings)> = Vec::new();
    for (number, log) in given.iter().enumerate().filter(|(_, log)| log.evidence.window.store != StoreKind::Json) {
        held.push((number, log, start::holdings(&log.evidence, ())?));
    }
    let newest = held.iter().filter_map(|(.., held)| held.snapshots.last()).max().copied().unwrap_or_default();
    let ends = held.iter().filter_map(|(.., held)| held.last()).filter(|last| *last >= newest);
    let at = ends.chain(apart).min().unwrap_or_default();
    let mut starters = Vec::new();
    for (number, log, held) in held {
        let newest = held.snapshots.last().is_none_or(|snapshot| *snapshot <= at);
        match held.newest_for(at).filter(|_| newest) {
            Some(base) => starters.push(Starter {
                number,
                log,
                base,
                holdings: held,
                snapshots: RefCell::default(),
                lack: OnceCell::new(),
            }),
            None => {
                notes.note(format!("{}: the state that it would load cannot be compared with the others", log.name));
            }
        }
    }
    starters.sort_by_key(|server| server.base.index());
    Ok((at, starters))
}

impl Starter<'_> {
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

    /// Why the state that was loaded lacks rows.
    fn damage(&self) -> Option<String> {
        self.snapshots.borrow().damage().next().or(self.lack.get()).cloned()
    }

    /// Rows that a printed state lacks would look like differences.
    fn note_coverage(&self, state: &State) {
        if let Some(lack) = state.coverage().and_then(|coverage| tables_in_words(coverage, &COMPARED)) {
            self.lack.get_or_init(|| lack);
        }
    }
}

/// The jobs that differ, each with its fields that do.
fn differing(
    sides: [(&Starter<'_>, &State); 2],
    redactor: &mut Redactor,
) -> Result<BTreeMap<JobKey, JobFields>, Error> {
    let bodies = sides.map(|(server, _)| LogBodies::of(&server.log.evidence));
    let states = sides.map(|(_, state)| state);
    for (state, bodies) in states.iter().zip(&bodies) {
        redactor.learn_variables(|variables| variables.learn_state(state, bodies));
    }
    let mut found: BTreeMap<JobKey, JobFields> = BTreeMap::new();
    for table in [TableName::Jobs, TableName::JobSummaries] {
        let rows: [BTreeMap<RowId, StateRow>; 2] = states.map(|state| rows::all(table, state).into_iter().collect());
        for id in rows.iter().flat_map(BTreeMap::keys).collect::<BTreeSet<_>>() {
            let built = |side: usize| rows[side].get(id).map(|row| row.build(&bodies[side])).transpose();
            for line in ChangeLine::of(id, built(0)?, built(1)?, redactor).iter().filter(|line| tells(line)) {
                let name = if line.field.is_empty() { table.name().to_owned() } else { line.field_text() };
                let text =
                    |json: &Option<RawJson>, text: String| if json.is_none() { "not there".into() } else { text };
                let texts = [text(&line.before, line.before_text()), text(&line.after, line.after_text())];
                found.entry(id.key.clone()).or_default().push((name, texts));
            }
        }
    }
    let statuses = states.map(statuses);
    for row in statuses.iter().flat_map(BTreeMap::keys).collect::<BTreeSet<_>>() {
        let [a, b] = statuses.each_ref().map(|rows| rows.get(row).cloned().unwrap_or_else(|| "not there".into()));
        if a != b {
            found.entry(row.0.clone()).or_default().push((row.1.clone(), [a, b]));
        }
    }
    Ok(found)
}

/// The statuses of what belongs to each job.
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

/// False for a difference that snapshots make by themselves: indexes, empty values that became null, and a count that no
/// replay knows (docs/nomad/state-rows.md 7.2, 9).
fn tells(line: &ChangeLine) -> bool {
    let sides = [&line.before, &line.after].map(|json| json.as_ref().map_or(&b"null"[..], |json| &json.0));
    let is_nothing = |json: &[u8]| matches!(json, b"null" | b"[]" | b"{}" | b"\"\"" | b"0" | b"false");
    let is_unknown = line.field.ends_with("/Queued") && sides.contains(&&b"null"[..]);
    !line.is_index_only() && !is_unknown && (line.field.is_empty() || !sides.into_iter().all(is_nothing))
}

/// The jobs that some servers lack, each with the numbers of the servers that have it.
#[derive(Default)]
struct UnsharedJobs(BTreeMap<JobKey, BTreeSet<usize>>);

impl UnsharedJobs {
    fn of(servers: &[Starter<'_>], at: Index, rules: &Rules) -> Result<Self, Error> {
        let whole: Vec<&Starter<'_>> = servers.iter().filter(|server| server.damage().is_none()).collect();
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
    fn differences(&self, servers: &[Starter<'_>], given: usize, at: Index) -> Vec<Difference> {
        let loaded = servers.iter().filter(|server| server.damage().is_none()).count();
        let among = if loaded < given { "of the servers whose state is known, " } else { "" };
        let mut by_owners: BTreeMap<&BTreeSet<usize>, Vec<String>> = BTreeMap::new();
        for (job, owners) in &self.0 {
            by_owners.entry(owners).or_default().push(job.to_string());
        }
        let difference = |(owners, jobs): (&BTreeSet<usize>, Vec<String>)| {
            let owners = owners.iter().filter_map(|number| servers.iter().find(|server| server.number == *number));
            let groups: Vec<Holders> = owners.map(Starter::holders).collect();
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
    /// For each job the first entry that the two versions treat differently.
    entries: BTreeMap<JobKey, EntryRef>,
}

impl Upgrade {
    /// Replays the log of `replayed` up to the snapshot of `kept`, as each older version that can have taken it.
    fn between<'j>(
        replayed: &Starter<'_>,
        kept: &Starter<'_>,
        rules: &Rules,
        jobs: impl Iterator<Item = &'j JobKey>,
    ) -> Result<Option<Self>, Error> {
        let snapshot = kept.base.index();
        let jobs = jobs.collect::<BTreeSet<_>>();
        if replayed.base.index() >= snapshot {
            return Ok(None);
        }
        let mut now = JobTrace { jobs: &jobs, steps: Vec::new() };
        replayed.load(snapshot, rules, &mut [&mut now])?;
        let theirs = kept.load(snapshot, rules, &mut [])?;
        for from in possible_at(&replayed.log.evidence, snapshot)?.into_iter().filter(|from| *from < rules.version) {
            let mut then = JobTrace { jobs: &jobs, steps: Vec::new() };
            let state = replayed.load(snapshot, &Rules::for_version(from), &mut [&mut then])?;
            let left = differing([(replayed, &state), (kept, &theirs)], &mut Redactor::showing())?;
            if left.keys().any(|job| jobs.contains(job)) {
                continue;
            }
            let entries = jobs.iter().filter_map(|job| Some(((*job).clone(), parted(&now, &then, job)?)));
            return Ok(Some(Upgrade { from, snapshot, entries: entries.collect() }));
        }
        Ok(None)
    }
}

/// What entries made of some jobs.
struct JobTrace<'j> {
    jobs: &'j BTreeSet<&'j JobKey>,
    steps: Vec<(EntryRef, JobKey, JobForm)>,
}

/// The version and place of a job's specification, and its status and counts.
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
            self.steps.push((EntryRef::of(entry.record, &MessageTypes::new()), (*key).clone(), form));
        }
    }
}

/// The entry since which two replays differ in a job without a break.
fn parted(a: &JobTrace<'_>, b: &JobTrace<'_>, job: &JobKey) -> Option<EntryRef> {
    let steps =
        [a, b].into_iter().enumerate().flat_map(|(side, trace)| trace.steps.iter().map(move |step| (side, step)));
    let mut steps: Vec<_> = steps.filter(|(_, step)| step.1 == *job).collect();
    steps.sort_by_key(|(_, step)| step.0.index);
    let mut forms = [None, None];
    let mut since = None;
    for of_entry in steps.chunk_by(|(_, a), (_, b)| a.0.index == b.0.index) {
        for (side, (at, _, form)) in of_entry {
            if let Some(now) = forms.get_mut(*side) {
                *now = Some(form);
            }
            since = since.or(Some(at));
        }
        since = since.filter(|_| forms[0] != forms[1]);
    }
    since.cloned()
}

fn difference(
    servers: [&Starter<'_>; 2],
    at: Index,
    job: &JobKey,
    fields: &JobFields,
    rules: &Rules,
    why: &StateCause,
) -> Difference {
    let [a, b] = servers.map(|server| &server.log.name);
    let told =
        fields.iter().take(TOLD).map(|(field, [on_a, on_b])| format!("{field} is {on_a} on {a} and {on_b} on {b}"));
    let mut detail = format!("job {job}: {}", told.collect::<Vec<_>>().join(", "));
    if let Some(more @ 1..) = fields.len().checked_sub(TOLD) {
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
        groups: servers.map(Starter::holders).into(),
        detail,
    }
}
