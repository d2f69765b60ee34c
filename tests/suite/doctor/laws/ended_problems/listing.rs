//! Reads the text of `doctor --all` as a person would.

use std::sync::LazyLock;

use regex_lite::Regex;

use crate::support::doctor_json::Problem;

static HEADLINE: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"^ *(?<sign>[-✗!]) (?<headline>(?<name>[^ :]+).*)").unwrap());
static PERIOD: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^ +(Since|Lasted): .*?entry (?<since>\d+)(.*?until ([^,)]+, )?entry (?<until>\d+))?").unwrap()
});

pub struct ListedProblem {
    /// The first word of the headline, which is the name if the problem is that of one job.
    pub name: String,
    pub headline: String,
    pub has_ended: bool,
    pub since: Option<u64>,
    pub until: Option<u64>,
    /// The lines below the headline, without their indentation.
    pub details: Vec<String>,
}

impl ListedProblem {
    pub fn has_period_of(&self, problem: &Problem) -> bool {
        self.since == Some(problem.lead.since.index) && self.until == problem.lead.until.map(|until| until.index)
    }
}

pub fn parse(text: &str) -> Vec<ListedProblem> {
    let incidents = text.split("\n\n").filter(|card| card.starts_with(['-', '✗', '!']));
    incidents.flat_map(parse_incident).collect()
}

fn parse_incident(card: &str) -> Vec<ListedProblem> {
    let mut listed: Vec<ListedProblem> = Vec::new();
    for line in card.lines() {
        if let Some(said) = HEADLINE.captures(line) {
            // A member has the period of its incident, unless a later line gives another.
            let incident = listed.first();
            listed.push(ListedProblem {
                name: said["name"].to_owned(),
                headline: said["headline"].to_owned(),
                has_ended: &said["sign"] == "-",
                since: incident.and_then(|incident| incident.since),
                until: incident.and_then(|incident| incident.until),
                details: Vec::new(),
            });
        } else if let Some(last) = listed.last_mut() {
            last.details.push(line.trim_start().to_owned());
            if let Some(period) = PERIOD.captures(line) {
                last.since = period["since"].parse().ok();
                last.until = period.name("until").map(|until| until.as_str().parse().unwrap());
            }
        }
    }
    listed
}
