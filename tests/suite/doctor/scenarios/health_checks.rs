//! The results of health checks, which only a running cluster shows.
//!
//! In the recorded answers, the check of `cart` fails. So does that of `warm`, but deployments ignore it.

use super::harness::{Cluster, problems_in};
use super::*;
use crate::doctor::paragraphs_about;
use crate::live_cluster::server::{PlayedCluster, Token};
use crate::support::doctor_json::Problem;

impl Cluster for PlayedCluster {
    fn problems(&self) -> Vec<Problem> {
        problems_in(&self.run_line(1, "doctor --json").json())
    }

    /// The report names only the jobs with a problem, so a look-alike must have one of another check.
    fn has(&self, job: &str) -> bool {
        self.problems().iter().any(|problem| problem.subject.object == job)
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
    check.fires(&cluster, "cart", Error).has_no_cause();
    snapshot!("check_failing", paragraphs_about("cart", &cluster.run_line(1, "doctor").stdout));
    check.spares(&cluster, "warm", "deployments ignore its check");
    check.disappears(&with_passing_checks());
}

pub fn check_warning(check: &mut Scenario) {
    let cluster = PlayedCluster::new(Token::Recommended);
    check.fires(&cluster, "warm", Warning).has_no_cause();
    snapshot!("check_warning", paragraphs_about("warm", &cluster.run_line(1, "doctor").stdout));
    check.spares(&cluster, "cart", "its group needs the allocation that fails");
    check.disappears(&with_passing_checks());
}
