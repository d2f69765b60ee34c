//! This module decides which allocations of a task group restart next.
//!
//! `GroupNow` holds the current health of a group's allocations. Its method `next` returns a `Step`: restart a batch,
//! wait until more allocations are up, or stop because waiting cannot help. All functions are pure.

use crate::checks::CheckKeys;
use crate::health::{Health, Observation, up_word};
use crate::model::Alloc;
use crate::settings::Settings;

/// A group with its live allocations as they are now.
pub struct GroupNow<'a> {
    name: &'a str,
    /// How many allocations it should have.
    want: usize,
    allocs: Vec<(&'a Observation, Health)>,
    settings: &'a Settings,
    pub is_checked: bool,
}

pub enum Step<'a> {
    Restart(Vec<&'a Observation>),
    /// Too few are up, and why.
    Wait(String),
    /// Waiting cannot help, and why.
    Stop(String),
}

impl<'a> GroupNow<'a> {
    pub fn new(
        name: &'a str,
        want: usize,
        seen: &'a [Observation],
        settings: &'a Settings,
        excused: &CheckKeys,
    ) -> GroupNow<'a> {
        let health = |seen: &Observation| match seen.health(excused) {
            // It may get no traffic.
            Health::Up if seen.alloc.is_canary() => Health::Degraded("it is an unpromoted canary".into()),
            Health::Up if !seen.is_checked(excused) && seen.age < settings.min_healthy_time.0 => {
                Health::Degraded(format!("it has run for less than {}", settings.min_healthy_time))
            }
            health => health,
        };
        let mut allocs: Vec<_> = seen.iter().map(|seen| (seen, health(seen))).collect();
        allocs.sort_by_key(|(seen, _)| (number(&seen.alloc.name), &seen.alloc.id));
        GroupNow { name, want, allocs, settings, is_checked: seen.iter().all(|seen| seen.is_checked(excused)) }
    }

    pub fn up(&self) -> usize {
        self.allocs.iter().filter(|(_, health)| *health == Health::Up).count()
    }

    /// The next batch among the allocations that `is_due` selects.
    ///
    /// Those that are down come first, because restarting them costs nothing. One that may serve is taken only if enough
    /// others are proven to be up, so a batch can be smaller than its limit. One without results has to wait.
    pub fn next(&self, is_due: impl Fn(&Alloc) -> bool) -> Step<'a> {
        let floor = self.settings.floor(self.want);
        let can_restart = |alloc: &Alloc| is_due(alloc) && self.settings.scope.can_restart(alloc);
        let mut due: Vec<_> = self.allocs.iter().filter(|(seen, _)| can_restart(&seen.alloc)).collect();
        due.sort_by_key(|(_, health)| (*health == Health::Up, !matches!(health, Health::Down(_))));
        let mut up = self.up();
        due.retain(|(_, health)| match health {
            Health::Down(_) => true,
            Health::Degraded(_) => up >= floor,
            Health::Up if up > floor => {
                up -= 1;
                true
            }
            Health::Up | Health::Unproven(_) => false,
        });
        if due.is_empty() {
            return self.dead_end().map_or_else(|| Step::Wait(self.shortage(floor)), Step::Stop);
        }
        Step::Restart(due.into_iter().take(self.settings.batch(self.want)).map(|(seen, _)| *seen).collect())
    }

    /// Returns an error message if `--min-running` allows no restart, even when all allocations are up.
    pub fn dead_end(&self) -> Option<String> {
        let (name, floor, want) = (self.name, self.settings.floor(self.want), self.want);
        (floor >= want).then(|| format!("{name}: --min-running {floor} of {want} leaves nothing to restart"))
    }

    /// Returns an error message if, without the `failed` allocations, the budget can never allow the restart of one
    /// that is up.
    pub fn dead_end_without(&self, failed: usize, is_due: impl Fn(&Alloc) -> bool) -> Option<String> {
        let (name, floor, want) = (self.name, self.settings.floor(self.want), self.want);
        let left = want.saturating_sub(failed).max(self.allocs.len());
        let needs_budget = self.allocs.iter().any(|(seen, health)| *health == Health::Up && is_due(&seen.alloc));
        (needs_budget && left <= floor).then(|| {
            format!("{name}: {floor} of {want} must stay up, so the failed allocations have to be replaced first")
        })
    }

    /// How many are up, and whether that is too few.
    pub fn balance(&self) -> String {
        let (name, up, want, floor) = (self.name, self.up(), self.want, self.settings.floor(self.want));
        let shortfall = if up < floor { format!(", below --min-running {floor}") } else { String::new() };
        format!("{name} had {up} of {want} up{shortfall}")
    }

    fn shortage(&self, floor: usize) -> String {
        let down = self.allocs.iter().filter_map(|(seen, health)| {
            let idle = (!self.settings.scope.can_restart(&seen.alloc)).then_some("a task to restart is not running");
            Some(format!("{}: {}", seen.alloc.short(), health.problem().or(idle)?))
        });
        let missing = self.want.saturating_sub(self.allocs.len());
        let missing = (missing > 0).then(|| format!("{missing} not placed"));
        let reasons = down.chain(missing).collect::<Vec<_>>().join("; ");
        let (name, up, want, word) = (self.name, self.up(), self.want, up_word(self.is_checked));
        if up > floor || floor == 0 {
            return format!("{name}: {reasons}");
        }
        format!("{name}: {up} of {want} are {word}, and {floor} must stay so ({reasons})")
    }
}

/// The number in a name such as `web.front[12]`.
fn number(name: &str) -> usize {
    let digits = name.rsplit_once('[').and_then(|(_, rest)| rest.strip_suffix(']'));
    digits.and_then(|digits| digits.parse().ok()).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests;
