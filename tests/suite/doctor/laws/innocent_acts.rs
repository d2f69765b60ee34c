//! An innocent act changes no proof.
//!
//! A test cannot invent what the scheduler and the clients would have done. So each added act is superseded by the next
//! entry, before the scheduler sees it, and the rest of the recording stays true.

use std::collections::BTreeSet;

use super::support::copy::LogCopy;
use super::support::insertion::{InsertedVersion, Insertions};
use super::support::packed::Packed;
use super::support::proofs::Proof;
use super::support::recording::{Recording, recordings};
use crate::follow::recordings::Playback;
use crate::laws::support::selection::Effort;
use crate::laws::support::tally::{Rule, Tally, try_law};
use crate::support::doctor_json::{Answer, Basis, Cause, Problem, Subject};
use crate::support::synth::history::Entry;
use crate::support::synth::msgpack::{Nil, Pairs};
use crate::support::synth::requests::kind::{JOB_BATCH_DEREGISTER, JOB_DEREGISTER, JOB_REGISTER};

const UNRELATED: Rule = Rule { text: "acts on an unrelated job change no proof", minimum: 50 };
const DEPLOY: Rule = Rule { text: "a harmless deploy of the failing job is not proven", minimum: 10 };
const SCALING: Rule = Rule { text: "a harmless scaling of the failing job is not proven", minimum: 10 };

const UNRELATED_JOB: &str = "unrelated-bystander";

/// A change to a job whose reversal cannot break it.
struct HarmlessChange {
    name: &'static str,
    rule: Rule,
    make: fn(&mut Packed<'_>),
}

const HARMLESS_CHANGES: [HarmlessChange; 2] = [
    HarmlessChange { name: "harmless-deploy", rule: DEPLOY, make: add_unused_meta_key },
    HarmlessChange { name: "harmless-scaling", rule: SCALING, make: raise_counts },
];

fn add_unused_meta_key(job: &mut Packed<'_>) {
    let mut meta = job.get("Meta").pairs().to_vec();
    meta.push((Packed::of("unused_remark"), Packed::of("unread")));
    job.set("Meta", Pairs(meta));
}

fn raise_counts(job: &mut Packed<'_>) {
    change_counts(job, |count| count + 1);
}

fn change_counts(job: &mut Packed<'_>, change: fn(i64) -> i64) {
    job.walk("", &mut |field, group| {
        if field == "TaskGroups"
            && let Some(count) = group.get("Count").number()
        {
            group.set("Count", change(count as i64));
        }
    });
}

/// Reads the submission of a service, without the parts that would set the scheduler to work.
fn unscheduled_submission(entry: &Entry) -> Option<Packed<'_>> {
    let mut request = Packed::request(entry, JOB_REGISTER)?;
    for field in ["Eval", "Deployment", "Submission"] {
        request.set(field, Nil);
    }
    request.set("EnforceIndex", false);
    let is_service = request.get("Job").get("Type").text() == "service";
    (is_service && !request.get("PreserveCounts").is_true()).then_some(request)
}

/// Entries can be added only after the last snapshot that the replay cannot do without.
fn first_free_index(log: &Playback) -> u64 {
    let start = log.entries.keys().rfind(|index| !log.entries.contains_key(&(*index - 1)));
    match start {
        Some(1) => 1,
        Some(start) => log.snapshots.range(start - 1..).next().map_or(u64::MAX, |(index, _)| index + 1),
        None => u64::MAX,
    }
}

/// Submits a recorded job under another name, deploys it again, and scales it to zero.
fn unrelated_acts(model: &Entry, now: Option<i64>) -> Option<Vec<Entry>> {
    let mut request = unscheduled_submission(model)?;
    let job = request.get_mut("Job")?;
    job.set("ID", UNRELATED_JOB);
    job.set("Name", UNRELATED_JOB);
    job.set("SubmitTime", now?);
    job.walk("", &mut |_, part| {
        for field in ["Services", "Scaling"] {
            part.set(field, Nil);
        }
    });
    let submission = request.to_entry(model);
    add_unused_meta_key(request.get_mut("Job")?);
    let deploy = request.to_entry(model);
    change_counts(request.get_mut("Job")?, |_| 0);
    Some(vec![submission, deploy, request.to_entry(model)])
}

/// Adds acts on an unrelated job just before each problem begins.
fn try_unrelated_acts(recording: &Recording, log: &Playback, tally: &mut Tally) {
    let first = first_free_index(log);
    let mut insertions = Insertions::default();
    let starts: BTreeSet<_> = recording.answer.problems.iter().map(|problem| problem.lead.since.index).collect();
    for start in starts.range(first..).filter_map(|index| log.entries.get(index)) {
        // The model is always the first service, so that the job repeats no change that another job has had.
        let mut earlier = log.entries.range(..start.index);
        if let Some(acts) = earlier.find_map(|(_, model)| unrelated_acts(model, start.appended_at)) {
            insertions.before.insert(start.index, acts);
        }
    }
    if insertions.before.is_empty() {
        return;
    }
    let copy = LogCopy::write(recording, "unrelated-acts", insertions.apply(log));
    let control = LogCopy::write(recording, "without-later-snapshots", log.clone());
    let original = control.diagnose(None).proofs();
    let altered = copy.diagnose(None).proofs();
    for subject in recording.answer.problems.iter().map(|problem| &problem.subject).collect::<BTreeSet<_>>() {
        let expected: Vec<_> = proven_acts(&original, subject).map(|act| insertions.moved(act)).collect();
        let found: Vec<_> = proven_acts(&altered, subject).collect();
        tally.check(UNRELATED, expected == found, || {
            let commands = [control.command(), copy.command()].join("\n");
            format!("{}: {subject}: the copy proves entries {found:?}, not {expected:?}\n{commands}", recording.name)
        });
    }
}

fn proven_acts(proofs: &BTreeSet<Proof>, subject: &Subject) -> impl Iterator<Item = u64> {
    proofs.iter().filter(move |proof| proof.subject == *subject).map(|proof| proof.act)
}

/// A job that is purged and submitted again counts its versions from zero, so they cannot simply be moved up.
fn purged_jobs(log: &Playback) -> BTreeSet<Subject> {
    let mut jobs = BTreeSet::new();
    for entry in log.entries.values() {
        if let Some(request) = Packed::request(entry, JOB_DEREGISTER)
            && request.get("Purge").is_true()
        {
            jobs.insert(request.job("JobID"));
        }
        if let Some(request) = Packed::request(entry, JOB_BATCH_DEREGISTER) {
            jobs.extend(request.get("Jobs").pairs().iter().map(|(key, _)| key.job("ID")));
        }
    }
    jobs
}

/// A wait for promotion is left out, because even a harmless version is the reason why its own canaries wait.
fn causes_of_failures(answer: &Answer) -> impl Iterator<Item = &Cause> {
    answer.problems.iter().filter(|problem| problem.lead.check != "awaiting_promotion").flat_map(Problem::causes)
}

fn is_update(cause: &Cause) -> bool {
    cause.act.as_ref().is_some_and(|act| act.change.kind == "updated")
}

/// Splits a blamed deploy of each job in two. A new entry makes all the recorded changes, and the harmless one. The
/// recorded entry then only reverses the harmless change, so it is innocent, although its version fails.
fn try_harmless_act(recording: &Recording, mut log: Playback, change: &HarmlessChange, tally: &mut Tally) {
    let first = first_free_index(&log);
    let purged = purged_jobs(&log);
    let mut insertions = Insertions::default();
    for cause in causes_of_failures(&recording.answer).filter(|cause| cause.index >= first && is_update(cause)) {
        let Some(number @ 1..) = cause.version else { continue };
        let Some(entry) = log.entries.get_mut(&cause.index) else { continue };
        let Some(mut guilty) = unscheduled_submission(entry) else { continue };
        let job = guilty.get("Job").job("ID");
        if purged.contains(&job) || insertions.versions.contains_key(&job) {
            continue;
        }
        (change.make)(guilty.get_mut("Job").unwrap());
        insertions.before.insert(cause.index, vec![guilty.to_entry(entry)]);
        insertions.versions.insert(job, InsertedVersion { before: cause.index, number });
        let mut innocent = Packed::body(entry).unwrap();
        innocent.set("EnforceIndex", false);
        *entry = innocent.to_entry(entry);
    }
    if insertions.before.is_empty() {
        return;
    }
    let copy = LogCopy::write(recording, change.name, insertions.apply(&log));
    let answer = copy.diagnose(None);
    assert!(answer.complete && !answer.problems.is_empty(), "the copy is broken: {}", copy.command());
    let proven: Vec<_> = causes_of_failures(&answer).filter(|cause| cause.basis == Basis::Proven).collect();
    for (job, version) in &insertions.versions {
        let innocent = insertions.moved(version.before);
        tally.check(change.rule, proven.iter().all(|cause| cause.index != innocent), || {
            format!(
                "{}: {job}: entry {innocent} is proven, but the entry before it made the change\n{}",
                recording.name,
                copy.command()
            )
        });
    }
}

fn check(recording: &Recording, tally: &mut Tally) {
    let mut log = recording.read();
    let first = first_free_index(&log);
    log.snapshots.retain(|index, _| *index < first);
    try_unrelated_acts(recording, &log, tally);
    for change in &HARMLESS_CHANGES {
        try_harmless_act(recording, log.clone(), change, tally);
    }
}

#[test]
#[ignore = "slow"]
fn an_innocent_act_changes_no_proof() {
    let effort = Effort::of_run();
    let is_useful = |one: &Recording| effort == Effort::Everything || causes_of_failures(&one.answer).any(is_update);
    try_law(&[UNRELATED, DEPLOY, SCALING], &recordings(effort, is_useful), check);
}
