//! `report --job` and `--all`.

use clap::Args;
use raftscope::error::Error;
use raftscope::report::track::Tracks;
use raftscope::types::JobKey;

#[derive(Args, Debug)]
pub struct ChartFlags {
    /// Draw this parent job first among those without faults, even if --filter leaves it out.
    #[arg(long, value_name = "JOB")]
    job: Vec<String>,
    /// Draw every parent job, including those that never had a child or that --filter leaves out.
    #[arg(long)]
    all: bool,
}

impl ChartFlags {
    pub fn names(&self, parent: &JobKey) -> bool {
        self.job.iter().any(|job| **job == *parent.id)
    }

    pub fn wants(&self, parent: &JobKey) -> bool {
        self.all || self.names(parent)
    }

    pub fn check(&self, tracks: &Tracks) -> Result<(), Error> {
        match self.job.iter().find(|job| !tracks.parents.keys().any(|parent| *parent.id == ***job)) {
            Some(job) => Err(Error::Usage(format!(
                "--job {job}: this log has no such periodic or parameterized job; for a report on one job, leave out \
                 --job, and give the name before PATH"
            ))),
            None => Ok(()),
        }
    }
}
