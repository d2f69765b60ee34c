//! `audit --live` vouches only for the counts that it has read.

use super::server::{PlayedCluster, Token, plain, unpacked};
use super::{reproducible, text};
use crate::support::commands::fixture;
use crate::support::transcript::snapshot;

#[test]
fn the_verdict_on_one_job_is_only_about_its_counts() {
    let recording = unpacked(&fixture("servers/live-named/answers.json.xz"));
    let cluster = PlayedCluster::changed(Token::Recommended, move |path, answer| {
        let own = &recording["answers"][plain(path)];
        answer.set(own["status"].as_u64().unwrap_or(501) as u16, text(&own["body"]));
    });
    snapshot!(reproducible([cluster.run_line(0, "audit good")]));
}
