//! Says what to restart in place of a periodic or parameterized job, which has no allocations of its own. The jobs that
//! such a parent launches are called its runs.

use crate::api::Api;
use crate::http::Error;
use crate::model::ListedJob;
use crate::reporter::{MAX_LISTED_NAMES, Reporter, quoted, short_list};

pub fn explain(api: &Api, reporter: &Reporter) -> String {
    let job = &reporter.job;
    let location = reporter.location_options();
    let status_command = format!("`nomad job status {location}{}`", quoted(job));
    let advice = match running_runs(api, job).as_deref() {
        Ok([]) => "none of its runs is running".to_owned(),
        Ok([run]) => format!("restart its run with `nomad-restart {location}{}`", quoted(run)),
        Ok(runs) => {
            let mut names = short_list(runs.iter().cloned());
            if runs.len() > MAX_LISTED_NAMES {
                names += &format!(", which {status_command} lists");
            }
            format!("restart one of its runs with `nomad-restart {location}RUN`: {names}")
        }
        Err(e) if e.is_denied() => {
            "restart one of its runs; to list them, the token needs the capability list-jobs".to_owned()
        }
        Err(e) => format!("restart one of the runs that {status_command} lists; they could not be read: {e}"),
    };
    format!("{job} is a parent job, and has no allocations of its own; {advice}")
}

/// Returns the IDs of a parent's running runs. If a job is both parameterized and periodic, its children are periodic
/// parents, and their children are the runs.
fn running_runs(api: &Api, parent: &str) -> Result<Vec<String>, Error> {
    let jobs = api.jobs(&format!("{parent}/"))?;
    let periodic_children = jobs.iter().filter(|job| job.periodic && job.parent == parent);
    let parents: Vec<_> = periodic_children.map(|job| &*job.name.id).chain([parent]).collect();
    let is_run = |job: &&ListedJob| !job.periodic && parents.contains(&&*job.parent);
    Ok(jobs.iter().filter(is_run).filter(|job| job.status == "running").map(|job| job.name.id.clone()).collect())
}
