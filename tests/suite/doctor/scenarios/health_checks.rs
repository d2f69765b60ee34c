//! The results of health checks, which only a running cluster shows.
//!
//! In the recorded answers, the check of `cart` fails. So does that of `warm`, but deployments ignore it.

use super::harness::{Cluster, Problem};
use super::*;
use crate::live_cluster::server::{PlayedCluster, Token};

impl Cluster for PlayedCluster {
    fn problems(&self) -> Vec<Problem> {
        Problem::all_in(&self.run(1, "doctor --json").json())
    }

    /// The report names only the jobs with a problem, so a look-alike must have one of another check.
    fn has(&self, job: &str) -> bool {
        self.problems().iter().any(|problem| problem.object == job)
    }
}

fn with_passing_checks() -> PlayedCluster {
    PlayedCluster::changed(Token::Recommended, |path, answer| {
        if path.starts_with("client/allocation/") {
            answer.body = answer.body.replace("\"failure\"", "\"success\"");
        }
    })
}

pub fn check_failing(check: &mut Scenario) {
    let cluster = PlayedCluster::new(Token::Recommended);
    check.fires(&cluster, "cart", Error, "fails a health check").blames_nobody();
    check.spares(&cluster, "warm", "deployments ignore its check");
    check.disappears(&with_passing_checks());
}

pub fn check_warning(check: &mut Scenario) {
    let cluster = PlayedCluster::new(Token::Recommended);
    check.fires(&cluster, "warm", Warning, "does not pass a health check").blames_nobody();
    check.spares(&cluster, "cart", "its group needs the allocation that fails");
    check.disappears(&with_passing_checks());
}
