//! Says what to restart in place of a periodic or parameterized job, which has no allocations of its own.

use crate::api::Api;
use crate::http::Error;
use crate::model::ListedJob;
use crate::reporter::{MOST_NAMED, Say, quoted, short_list};

pub fn explain(api: &Api, say: &Say) -> String {
    let job = &say.job;
    let place = say.location_options();
    let status = format!("`nomad job status {place}{}`", quoted(job));
    let advice = match running_runs(api, job).as_deref() {
        Ok([]) => "none of its runs is running".to_owned(),
        Ok([run]) => format!("restart its run with `nomad-restart {place}{}`", quoted(run)),
        Ok(runs) => {
            let mut names = short_list(runs.iter().cloned());
            if runs.len() > MOST_NAMED {
                names += &format!(", which {status} lists");
            }
            format!("restart one of its runs with `nomad-restart {place}RUN`: {names}")
        }
        Err(e) if e.is_denied() => {
            "restart one of its runs; to list them, the token needs the capability list-jobs".to_owned()
        }
        Err(e) => format!("restart one of the runs that {status} lists; they could not be read: {e}"),
    };
    format!("{job} is a parent job, and has no allocations of its own; {advice}")
}

/// If a job is both parameterized and periodic, its children are periodic parents, and their children are the runs.
fn running_runs(api: &Api, parent: &str) -> Result<Vec<String>, Error> {
    let jobs = api.jobs(&format!("{parent}/"))?;
    let periodic_children = jobs.iter().filter(|job| job.periodic && job.parent == parent);
    let parents: Vec<_> = periodic_children.map(|job| &*job.name.id).chain([parent]).collect();
    let is_run = |job: &&ListedJob| !job.periodic && parents.contains(&&*job.parent);
    Ok(jobs.iter().filter(is_run).filter(|job| job.status == "running").map(|job| job.name.id.clone()).collect())
}
