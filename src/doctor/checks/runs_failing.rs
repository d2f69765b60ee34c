//! The newest children of a periodic or parameterized job all failed.

use super::*;
use crate::doctor::causes::tasks::{last_write, untried_parent, variables_read};
use crate::doctor::causes::versions::EXECUTION;

pub struct RunsFailing;

impl Check for RunsFailing {
    fn name(&self) -> &'static str {
        "runs_failing"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "a parent whose newest children all failed",
            severity: ManualSeverity::WarningIf("only one did"),
        }
    }

    fn job<'e>(&self, job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        let runs = job.tracked.failed_runs.as_deref().filter(|_| !job.row.stop && job.row.is_parent())?;
        symptom(move || {
            let (key, last) = (&job.row.key, &runs.last);
            let failure =
                if last.words.is_empty() { String::new() } else { format!(": task {} {}", last.task, last.words) };
            let text = match runs.count {
                1 => format!("failed in its last run{failure}"),
                count => format!("failed in its last {count} runs{failure}"),
            };
            let mut diagnosis = Diagnosis::error(runs.since, move |_| text.clone())
                .with_error(
                    last.message.as_ref().map(|text| SharedError::telling(text, &[&key.id, &last.group, &last.task])),
                )
                .extent(runs.count)
                .warning_if(runs.count == 1)
                .in_child(&last.child);
            diagnosis.evidence.allocations.push(last.alloc.to_string());
            diagnosis.because(move || {
                let version = untried_parent(job.cluster, key, &last.group, &EXECUTION, runs.first_launch);
                let last_success = Some(job.tracked.last_success).filter(|index| index.0 > 0);
                let after = version.as_ref().map(|version| version.index).or(last_success)?;
                let read = variables_read(key, &job.spec(), &last.group, &last.task);
                last_write(job.cluster, read, |write| write.index > after && runs.since.is_after(write)).or(version)
            })
        })
    }
}
