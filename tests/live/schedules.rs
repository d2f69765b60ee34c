//! A real server judges our reading of generated cron specifications. The plan of a periodic job has its next launch.

use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use raftscope::launches_after;
use raftscope::rows::Row;
use serde_json::{Value, json};

use crate::agent::Agent;
use crate::dice::{self, Dice};
use crate::sampling;

/// Their clocks change at midnight, at night, or by two hours.
const CHANGING_ZONES: [&str; 9] = [
    "Europe/Berlin",
    "America/New_York",
    "America/Santiago",
    "America/Havana",
    "America/St_Johns",
    "Atlantic/Azores",
    "Australia/Sydney",
    "America/Nuuk",
    "Antarctica/Troll",
];
const STEADY_ZONES: [&str; 5] = ["", "UTC", "Asia/Kathmandu", "Pacific/Kiritimati", "Etc/GMT+12"];

const SHORTCUTS: [&str; 6] = ["@hourly", "@daily", "@weekly", "@monthly", "@yearly", "@annually"];

/// The values of one field. `names` begin at `first`.
struct Field {
    first: usize,
    last: usize,
    names: &'static str,
}

const MINUTE: Field = Field { first: 0, last: 59, names: "" };
const HOUR: Field = Field { first: 0, last: 23, names: "" };
const DAY: Field = Field { first: 1, last: 31, names: "" };
const MONTH: Field = Field {
    first: 1,
    last: 12,
    names: "January February March April May June July August September October November December",
};
const WEEKDAY: Field =
    Field { first: 0, last: 7, names: "Sunday Monday Tuesday Wednesday Thursday Friday Saturday Sunday" };

struct Generator {
    dice: Dice,
    year: usize,
}

impl Generator {
    fn pick(&mut self, choices: &[&'static str]) -> &'static str {
        choices[self.dice.below(choices.len())]
    }

    fn number(&mut self, field: &Field) -> usize {
        field.first + self.dice.below(field.last - field.first + 1)
    }

    fn spell(&mut self, number: usize, field: &Field) -> String {
        match (field.names.split_whitespace().nth(number - field.first), self.dice.below(6)) {
            (Some(name), 0) => name.to_owned(),
            (Some(name), 1) => name[..3].to_uppercase(),
            (Some(name), 2) => name[..3].to_lowercase(),
            (_, 3) => format!("{number:02}"),
            _ => number.to_string(),
        }
    }

    fn value(&mut self, field: &Field) -> String {
        let number = self.number(field);
        self.spell(number, field)
    }

    /// One range in eight is reversed. In the time of day, that would keep the server searching for minutes, and in
    /// the month it would make the schedule unreadable.
    fn range(&mut self, field: &Field) -> String {
        let mut ends = [self.number(field), self.number(field)];
        ends.sort();
        if self.dice.below(8) == 0 && ![MINUTE.last, HOUR.last, MONTH.last].contains(&field.last) {
            ends.reverse();
        }
        ends.map(|end| self.spell(end, field)).join("-")
    }

    fn item(&mut self, field: &Field) -> String {
        let step = 1 + self.dice.below(6);
        match self.dice.below(8) {
            0 => format!("*/{step}"),
            1 => format!("{}/{step}", self.value(field)),
            2 => format!("{}/{step}", self.range(field)),
            3 | 4 => self.range(field),
            _ => self.value(field),
        }
    }

    fn day(&mut self, field: &Field) -> String {
        match self.dice.below(10) {
            0 => self.pick(&["L", "LW", "l"]).to_owned(),
            1 => format!("{}W", self.value(field)),
            2 => self.pick(&["1W", "30W", "31W"]).to_owned(),
            _ => self.item(field),
        }
    }

    fn weekday(&mut self, field: &Field) -> String {
        match self.dice.below(8) {
            0 => format!("{}L", self.value(field)),
            1 => format!("{}#{}", self.value(field), 1 + self.dice.below(5)),
            _ => self.item(field),
        }
    }

    fn list(&mut self, field: &Field, item: fn(&mut Self, &Field) -> String) -> String {
        match self.dice.below(20) {
            0..7 => self.pick(&["*", "*", "?"]).to_owned(),
            7 => format!("{},*", item(self, field)),
            8..12 => format!("{},{}", item(self, field), item(self, field)),
            _ => item(self, field),
        }
    }

    fn spec(&mut self) -> String {
        let years = Field { first: self.year - 1, last: self.year + 9, names: "" };
        let fields = [
            self.list(&MINUTE, Self::item),
            self.list(&MINUTE, Self::item),
            self.list(&HOUR, Self::item),
            self.list(&DAY, Self::day),
            self.list(&MONTH, Self::item),
            self.list(&WEEKDAY, Self::weekday),
            self.list(&years, Self::item),
        ];
        match self.dice.below(16) {
            0 => self.pick(&SHORTCUTS).to_owned(),
            1..6 => fields[1..6].join(" "),
            6..11 => fields[1..].join(" "),
            _ => fields.join(" "),
        }
    }

    /// A specification that is first due within two hours of a change of the zone's clocks.
    fn spec_near_change(&mut self, zone: &str) -> String {
        let zone = TimeZone::get(zone).unwrap();
        let change = zone.following(Timestamp::now()).nth(self.dice.below(8)).unwrap().timestamp();
        let old_offset = zone.to_offset(change - SignedDuration::from_secs(1));
        let at = old_offset.to_datetime(change + SignedDuration::from_mins(15 * self.dice.below(16) as i64 - 120));
        let hours = [at.hour().to_string(), format!("{}-23", at.hour())];
        let days = [at.day().to_string(), format!("{}-31", at.day())];
        let hour = &hours[self.dice.below(2)];
        let day = &days[self.dice.below(2)];
        format!("{} {hour} {day} {} * {}", at.minute(), at.month(), at.year())
    }

    fn periodic(&mut self) -> Value {
        let zone = self.pick(&[&CHANGING_ZONES[..], &STEADY_ZONES].concat());
        let (key, value) = match self.dice.below(6) {
            0 | 1 if CHANGING_ZONES.contains(&zone) => ("Spec", json!(self.spec_near_change(zone))),
            2 => ("Specs", json!([self.spec(), self.spec(), self.spec()])),
            _ => ("Spec", json!(self.spec())),
        };
        json!({"Enabled": true, "SpecType": "cron", "TimeZone": zone, key: value})
    }
}

/// The server's answer, and the second in which it was given.
struct Planned {
    now: Timestamp,
    launch: Option<Timestamp>,
}

/// `None` if the server refuses the schedule, or is slow.
fn plan(agent: &Agent, periodic: &Value) -> Option<Planned> {
    let task = json!({"Name": "main", "Driver": "raw_exec", "Config": {"command": "true"}});
    let groups = json!([{"Name": "main", "Tasks": [task]}]);
    let body = json!({"Job": {"ID": "cron", "Type": "batch", "Periodic": periodic, "TaskGroups": groups}});
    // An answer is ambiguous if the second changes during the request.
    for _ in 0..3 {
        let now = Timestamp::now();
        let answer = match agent.send("PUT", "job/cron/plan", &body) {
            Ok(answer) => answer,
            Err(error) if error.contains("cron") => return None,
            Err(error) => panic!("the server does not answer for {periodic}: {error}"),
        };
        if Timestamp::now().as_second() == now.as_second() {
            let launch = answer["NextPeriodicLaunch"].as_str().map(|time| time.parse().unwrap());
            return Some(Planned { now, launch });
        }
    }
    println!("the server is slow for {periodic}");
    None
}

#[test]
#[ignore = "needs Nomad 1.11.3"]
fn the_next_launch_is_the_one_that_nomad_plans() {
    let agent = Agent::start("1.11.3");
    let year = TimeZone::UTC.to_datetime(Timestamp::now()).year() as usize;
    let mut generator = Generator { dice: Dice(dice::seed(0x5eed_c407)), year };
    let mut accepted = 0;
    let mut launching = 0;
    let mut mismatches = Vec::new();
    let schedules = sampling::size(400, 1000);
    for _ in 0..schedules {
        let periodic = generator.periodic();
        let Some(Planned { now, launch }) = plan(&agent, &periodic) else { continue };
        accepted += 1;
        launching += usize::from(launch.is_some());
        let ours = launches_after(&Row::from(periodic.clone()), now).next();
        if ours != launch {
            mismatches.push(format!("{periodic} after {now}: Nomad says {launch:?}, and we say {ours:?}"));
        }
    }
    println!("{} of {accepted} schedules agree", accepted - mismatches.len());
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
    assert!(launching > schedules / 2, "only {launching} schedules have a next launch");
}
