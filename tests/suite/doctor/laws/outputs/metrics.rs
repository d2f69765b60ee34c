//! Compares the metrics of jobs with a ledger's last rows of health, and with the open problems.

use std::collections::BTreeMap;

use super::{escaped, violation};
use crate::doctor::laws::support::ledger_tables::{JobCounts, LedgerTables};
use crate::doctor::laws::support::recording::Recording;
use crate::laws::support::answer::stdout_of;
use crate::laws::support::tally::{Rule, Tally};
use crate::metrics::Metrics;
use crate::support::doctor_json::Subject;

const COUNTS: Rule = Rule { text: "the metrics have the last counts in the ledger", minimum: 80 };
const OUTAGE: Rule =
    Rule { text: "the open outage of a job whose metric says down is one with nothing working", minimum: 30 };
pub const RULES: [Rule; 2] = [COUNTS, OUTAGE];

fn counts_by_job(metrics: &Metrics) -> BTreeMap<Subject, JobCounts> {
    let jobs = metrics.samples("job_wanted_allocations").iter().map(|wanted| {
        let value = |name| metrics.samples(name).iter().find(|own| own.labels == wanted.labels).unwrap().value as i64;
        let counts = JobCounts {
            wanted: wanted.value as i64,
            working: value("job_working_allocations"),
            unknown: value("job_unknown_allocations"),
            is_down: value("job_down") == 1,
        };
        (Subject::job(&wanted.labels["namespace"], &wanted.labels["job_id"]), counts)
    });
    jobs.collect()
}

fn as_labelled(job: &Subject) -> Subject {
    Subject { object: escaped(&job.object), ..job.clone() }
}

pub fn check(recording: &Recording, ledger: &LedgerTables, tally: &mut Tally) {
    let options = ["doctor", "--format=prometheus", "--metrics-limit=1000000"];
    let measured = counts_by_job(&Metrics::parse(&stdout_of(&options, &recording.path)));
    let last: BTreeMap<_, _> = ledger.health.iter().map(|row| (as_labelled(&row.job), row.counts)).collect();
    let stored: BTreeMap<_, _> = last.into_iter().filter_map(|(job, counts)| Some((job, counts?))).collect();
    tally.check(COUNTS, measured == stored, || {
        let is_different = |job: &&Subject| measured.get(job) != stored.get(job);
        let jobs = measured.keys().chain(stored.keys()).filter(is_different);
        let lines = jobs.map(|job| format!("\n{job} has {:?}, and its row {:?}", measured.get(job), stored.get(job)));
        violation(recording, &lines.into_iter().collect::<String>())
    });
    for (job, _) in measured.iter().filter(|(_, counts)| counts.is_down) {
        let own = recording.answer.problems.iter().filter(|problem| as_labelled(&problem.subject) == *job);
        let open = own.filter(|problem| problem.lead.until.is_none());
        for problem in open.filter(|problem| problem.shortfall.is_some()) {
            tally.check(OUTAGE, problem.outage, || violation(recording, &job.to_string()));
        }
    }
}
