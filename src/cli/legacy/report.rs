//! Declares `report --job` and `report --all`, which choose the charts.

use clap::Args;
use raftscope::report::assembly::ChartChoice;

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
    pub fn choice(&self) -> ChartChoice<'_> {
        ChartChoice { jobs: &self.job, all: self.all }
    }
}
