//! A count, its start and its duration belong together: that group or job had that count for about that long.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::LazyLock;

use regex_lite::{Captures, Regex};

use super::facts::{job_key, printed_name, seconds};
use super::listing::ListedProblem;
use super::working::{Period, Stretch, WorkingCount, stretches};
use super::{POST_MORTEMS, PostMortem};
use crate::laws::support::answer::stdout_of;
use crate::laws::support::tally::{Rule, Tally, try_law};
use crate::support::doctor_json::{Problem, Subject};

const SHORTFALL: Rule = Rule { text: "the count of a shortfall held for its seconds", minimum: 500 };
const TIMED: Rule = Rule { text: "a headline's count held for the time beside it", minimum: 30 };
const UNTIMED: Rule = Rule { text: "a headline's count without a time held for most of the problem", minimum: 100 };
const IMPACT: Rule = Rule { text: "the count of an impact row held for its time", minimum: 200 };
const HIDDEN: Rule = Rule { text: "an impact row hides no group that was down for much longer", minimum: 200 };

/// A time may be off by this many seconds, because a problem can begin with the first failure and not with the request.
const SLACK: f64 = 5.0;
const DAY: f64 = 86_400.0;

static COUNT: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(concat!(
        r"(^|[:;] )(?<worst>at worst |at times only |at most )?([a-z ]+ on )?(?<working>\d+) of (?<wanted>\d+)",
        r"(?<state> running| working| known to work| nodes?)?( in group (?<group>[^ ;,]+))?",
        r"(, and none in one group)?( for (?<length>[^;]+)| since [^;]*(?<since>\d\d:\d\d:\d\d))?",
    ))
    .unwrap()
});
static UNIT: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"(\d+) (s|min|h|day)").unwrap());

#[derive(Clone, Copy)]
struct CountClaim<'c> {
    group: Option<&'c str>,
    working: i64,
    wanted: i64,
}

impl<'c> CountClaim<'c> {
    fn read(said: &Captures<'c>) -> Self {
        let group = said.name("group").map(|group| group.as_str());
        CountClaim { group, working: said["working"].parse().unwrap(), wanted: said["wanted"].parse().unwrap() }
    }
}

/// Returns the seconds for which a rounded length can stand, as in `3 min 11 s`, `at least 7 min` or `46 s to 1 min`.
fn read_length(words: &str) -> RangeInclusive<f64> {
    if let Some((shortest, longest)) = words.split_once(" to ") {
        return *read_length(shortest).start()..=*read_length(longest).end();
    }
    if ["under 1 s", "less than a second"].contains(&words) {
        return 0.0..=1.0;
    }
    assert!(words == "unknown" || UNIT.is_match(words), "{words:?} is not a length");
    let mut sum = 0.0;
    let mut unit = f64::INFINITY;
    for part in UNIT.captures_iter(words) {
        unit = match &part[2] {
            "s" => 1.0,
            "min" => 60.0,
            "h" => 3600.0,
            _ => DAY,
        };
        sum += part[1].parse::<f64>().unwrap() * unit;
    }
    if words.starts_with("at least") { sum..=f64::INFINITY } else { sum..=sum + unit }
}

fn agrees(said: &RangeInclusive<f64>, held: &RangeInclusive<f64>) -> bool {
    *said.start() <= held.end() + SLACK && *held.start() <= said.end() + SLACK
}

struct JobJudge<'j> {
    case: &'j PostMortem,
    stretches: Vec<Stretch>,
}

impl JobJudge<'_> {
    /// Returns `None` unless the replay has the whole problem, with times.
    fn period(&self, problem: &Problem) -> Option<Period> {
        let facts = &self.case.facts;
        let until = problem.lead.until.unwrap_or(self.case.answer.at);
        facts.has_seen_start(problem).then_some(seconds(problem.lead.since.time?)..seconds(until.time?))
    }

    /// Returns the time in which any of the problems was open, as periods that do not overlap.
    fn periods<'p>(&self, problems: impl Iterator<Item = &'p Problem>) -> Option<Vec<Period>> {
        let mut periods = problems.map(|problem| self.period(problem)).collect::<Option<Vec<_>>>()?;
        periods.sort_by(|a, b| a.start.total_cmp(&b.start));
        let mut covered = 0.0;
        for period in &mut periods {
            period.start = period.start.max(covered);
            covered = period.end.max(covered);
        }
        Some(periods)
    }

    fn groups(&self) -> BTreeSet<&str> {
        self.stretches.iter().flat_map(|stretch| stretch.groups.keys()).map(String::as_str).collect()
    }

    /// Returns the seconds that a problem must not leave out, and in which the count meets a condition.
    fn surely(&self, group: Option<&str>, periods: &[Period], holds: impl Fn(WorkingCount) -> bool) -> f64 {
        let met = self.stretches.iter().filter(|one| !one.is_first_start && one.count(group).is_some_and(&holds));
        met.map(|stretch| stretch.seconds_in(periods)).sum()
    }

    /// Returns bounds on the seconds for which a claim was true.
    fn held(&self, claim: CountClaim<'_>, periods: &[Period]) -> RangeInclusive<f64> {
        let CountClaim { group, working, wanted } = claim;
        let fits = |count: WorkingCount| (count.least..=count.most).contains(&working);
        let possible = self.stretches.iter().filter(|stretch| stretch.count(group).is_some_and(fits));
        let sure = self.surely(group, periods, |count| {
            count.least == working && count.most == working && count.wanted == Some(wanted)
        });
        sure..=possible.map(|stretch| stretch.seconds_in(periods)).sum()
    }

    fn check_shortfall(&self, problem: &Problem, tally: &mut Tally) {
        let (Some(lowest), Some(period)) = (problem.shortfall, self.period(problem)) else { return };
        let Some(length) = lowest.seconds.map(f64::from) else { return };
        let said = length..=if lowest.partial { f64::INFINITY } else { length + 1.0 };
        let periods = [period];
        // The JSON does not say whether the numbers are those of the job or of a group.
        let mut held = Vec::new();
        for group in self.groups().into_iter().map(Some).chain([None]) {
            let mut counts = self.stretches.iter().filter_map(|stretch| stretch.count(group));
            if counts.any(|count| count.wanted.is_none_or(|wanted| wanted == lowest.wanted)) {
                held.push(self.held(CountClaim { group, working: lowest.working, wanted: lowest.wanted }, &periods));
            }
        }
        tally.check(SHORTFALL, held.iter().any(|held| agrees(&said, held)), || {
            self.case.describe(problem, &format!("{lowest:?} held for {held:.0?} s"))
        });
    }

    fn check_headline(&self, problem: &Problem, headline: &str, tally: &mut Tally) {
        let (Some(said), Some(period)) = (COUNT.captures(headline), self.period(problem)) else { return };
        let claim = CountClaim::read(&said);
        if said.name("state").is_none() || claim.working >= claim.wanted {
            return;
        }
        let Period { mut start, end } = period;
        let (rule, length) = if let Some(since) = said.name("since") {
            let clock = since.as_str().split(':').fold(0.0, |sum, part| sum * 60.0 + part.parse::<f64>().unwrap());
            start = end - (end - clock).rem_euclid(DAY);
            (TIMED, end - start - 1.0..=end - start)
        } else if let Some(length) = said.name("length") {
            // A bound that only allows for what the rows cannot show must still agree with the rows.
            let is_exact = problem.shortfall.is_some_and(|lowest| !lowest.partial);
            let words = if is_exact { length.as_str().trim_start_matches("at least ") } else { length.as_str() };
            let length = read_length(words);
            // The time of the present count reaches up to now, but that of the worst count is a sum.
            if problem.lead.until.is_none() && said.name("worst").is_none() {
                start = start.max(end - length.end()).min(end - length.start());
            }
            (TIMED, length)
        } else if let Some((_, times)) = headline.split_once("; down for ") {
            (TIMED, *read_length(times.split(',').next().unwrap()).start()..=f64::INFINITY)
        } else {
            (UNTIMED, (end - start) / 2.0..=f64::INFINITY)
        };
        let held = self.held(claim, &[Period { start, end }]);
        tally.check(rule, agrees(&length, &held), || {
            self.case.describe(problem, &format!("\"{headline}\" held for {held:.0?} of {:.0} s", end - start))
        });
    }

    fn check_impact(&self, problems: &[&Problem], row: &ImpactRow, tally: &mut Tally) {
        let Some(periods) = self.periods(problems.iter().copied()) else { return };
        let outages = self.periods(problems.iter().copied().filter(|problem| problem.shortfall.is_some())).unwrap();
        let command = format!("raftscope report {}\n{row:?}", self.case.path.display());
        assert_eq!(row.counts.matches("; ").count(), row.lengths.matches("; ").count(), "{command}");
        let mut shown_down: f64 = 0.0;
        for (count, length) in row.counts.split_terminator("; ").zip(row.lengths.split("; ")) {
            let claim = CountClaim::read(&COUNT.captures(count).expect(count));
            let said = read_length(length);
            // The report says that an allocation does not count if Nomad has called it unhealthy.
            let sure = self.surely(claim.group, &outages, |count| {
                count.least == claim.working
                    && count.most_healthy == claim.working
                    && count.wanted == Some(claim.wanted)
            });
            let held = sure..=*self.held(claim, &periods).end();
            tally.check(IMPACT, agrees(&said, &held), || format!("{command}: {count} held for {held:.0?} s"));
            if claim.working == 0 || count.contains("none in") {
                shown_down = shown_down.max(*said.end());
            }
        }
        for group in self.groups() {
            let down = self.surely(Some(group), &periods, |count| count.most == 0 && count.wanted.is_some());
            tally.check(HIDDEN, down <= 2.0 * (shown_down + SLACK), || {
                format!("{command}: group {group} was down for {down:.0} s")
            });
        }
    }
}

#[derive(Debug)]
struct ImpactRow {
    job: String,
    counts: String,
    lengths: String,
}

fn impact_rows(report: &str) -> Vec<ImpactRow> {
    let table = report.lines().skip_while(|line| !line.starts_with("| Job | Fewest")).skip(2);
    let mut rows = Vec::new();
    for line in table.take_while(|line| line.starts_with('|')) {
        let cells: Vec<_> = line.split('|').map(str::trim).collect();
        // A row without an incident is about a job that somebody stopped.
        if let ["", job, counts, lengths, .., incident, ""] = cells[..]
            && !incident.is_empty()
        {
            rows.push(ImpactRow { job: job.into(), counts: counts.into(), lengths: lengths.into() });
        }
    }
    rows
}

/// A card leaves the time of a count out of its headline if the line `Since` has the same length. Returns the headline
/// with that time, if the report has it so.
fn headline_with_length(listed: &ListedProblem, report: &str) -> Option<String> {
    let since = listed.details.iter().find_map(|line| line.strip_prefix("Since: "))?;
    let (length, _) = since.split_once(" (")?.1.split_once(')')?;
    let (count, rest) = listed.headline.split_at(COUNT.find(&listed.headline)?.end());
    let headline = format!("{count} for {length}{rest}");
    report.contains(&headline).then_some(headline)
}

fn check_post_mortem(case: &PostMortem, tally: &mut Tally) {
    if case.answer.problems.is_empty() {
        return;
    }
    let report = stdout_of(&["report", "--format", "markdown"], &case.path).replace('\\', "");
    let rows = impact_rows(&report);
    for key in case.answer.problems.iter().filter_map(job_key).collect::<BTreeSet<_>>() {
        let Some(job) = case.facts.jobs.get(&key).filter(|job| job.is_long_running()) else { continue };
        let name = printed_name(&key);
        let subject = Subject::job(&key.namespace, &key.id);
        let problems: Vec<_> = case.answer.problems_of(&subject).collect();
        let judge = JobJudge { case, stretches: stretches(job, &case.facts) };
        for problem in &problems {
            judge.check_shortfall(problem, tally);
        }
        for listed in case.listed.iter().filter(|listed| listed.name == name) {
            if let Some(problem) = problems.iter().find(|problem| listed.has_period_of(problem)) {
                let with_length = headline_with_length(listed, &report);
                judge.check_headline(problem, with_length.as_ref().unwrap_or(&listed.headline), tally);
            }
        }
        for row in rows.iter().filter(|row| row.job == name) {
            judge.check_impact(&problems, row, tally);
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_count_held_for_as_long_as_is_said() {
    try_law(&[SHORTFALL, TIMED, UNTIMED, IMPACT, HIDDEN], &POST_MORTEMS, check_post_mortem);
}
