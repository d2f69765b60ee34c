//! The ruler and the background of a drawing along the time axis.

use maud::{Markup, html};

use crate::audit::report::MissingEntries;
use crate::doctor::Mark;
use crate::report::ReportPage;
use crate::report::axis::{AxisTick, TimeAxis};
use crate::report::fit::Allowance;
use crate::report::postmortem::{PostMortem, mark};

/// The width of the shortest bar, in percent.
pub const SHORTEST: f64 = 0.5;

pub struct TimeGrid<'g> {
    pub(super) axis: TimeAxis,
    ticks: Vec<AxisTick>,
    gaps: &'g [MissingEntries],
}

pub fn percent(value: f64) -> String {
    format!("{value:.1}%")
}

impl<'g> TimeGrid<'g> {
    pub fn spanning(points: &[Mark], page: &'g ReportPage, mortem: &PostMortem, divisor: usize) -> Self {
        // The axis begins no earlier than the report's period, or else than the first problem.
        // A snapshot has no first entry, and its causes can be months older than its problems.
        let starts = mortem.doctor.problems.iter().map(|problem| problem.since);
        let floor = mortem.start.or_else(|| starts.min_by_key(|at| (at.time.is_none(), at.time, at.index)));
        let axis = TimeAxis::spanning(points, floor, page.log.times.iter().copied().collect());
        let (gaps, _) = Allowance::new(64, divisor).take(&page.report.evidence.gaps);
        TimeGrid { ticks: axis.ticks(), axis, gaps }
    }

    pub fn has_gaps(&self) -> bool {
        !self.gaps.is_empty()
    }

    pub fn ruler(&self) -> Markup {
        html! {
            div.ruler aria-hidden="true" {
                span.quiet { (self.axis.unit()) }
                svg width="100%" height="20" {
                    @for tick in &self.ticks { text.tick x=(percent(tick.percent)) y="14" { (tick.label) } }
                }
            }
        }
    }

    pub fn background(&self) -> Markup {
        html! {
            @for x in self.ticks.iter().map(|tick| percent(tick.percent)) { line x1=(x) x2=(x) y2="100%" {} }
            @for gap in self.gaps {
                @let [left, right] = [gap.first_index, gap.last_index.next()].map(|index| self.axis.percent(mark(index, None)));
                rect.gap x=(percent(left)) width=(percent((right - left).max(SHORTEST))) height="100%" {}
            }
        }
    }
}
