//! Shows a progress bar on a terminal, for work that takes more than half a second.

use std::fmt;
use std::time::Duration;

use clap::ValueEnum;
use indicatif::{HumanCount, ProgressBar, ProgressDrawTarget, ProgressState, ProgressStyle};
use raftscope::replay::{Replayed, Subscriber};
use raftscope::types::Index;

const SHOW_AFTER: Duration = Duration::from_millis(500);
/// The number of entries between two readings of the clock.
const UPDATE_EVERY: u64 = 256;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum ProgressWhen {
    /// On a terminal, if it takes more than half a second.
    #[default]
    Auto,
    Never,
}

/// The progress of one pass over a log.
#[derive(Debug)]
pub struct Progress {
    first: Index,
    /// The bar is hidden until `SHOW_AFTER` has passed.
    bar: ProgressBar,
    waits_to_show: bool,
}

impl Progress {
    /// Starts a pass over the entries from `first` to `last`. `what` is a verb such as "reading".
    pub fn new(when: ProgressWhen, what: &'static str, first: Index, last: Index) -> Self {
        let total = last.0.saturating_sub(first.0).saturating_add(1);
        let style =
            ProgressStyle::with_template("{msg} [{wide_bar}] {human_pos}/{human_len} entries, {rate}, {eta} left");
        let style =
            style.unwrap_or_else(|_| ProgressStyle::default_bar()).progress_chars("=> ").with_key("rate", write_rate);
        let bar = ProgressBar::with_draw_target(Some(total), ProgressDrawTarget::hidden());
        Progress { first, bar: bar.with_style(style).with_message(what), waits_to_show: when == ProgressWhen::Auto }
    }

    #[inline]
    pub fn tick(&mut self, index: Index) {
        if index.0.is_multiple_of(UPDATE_EVERY) {
            self.update(index);
        }
    }

    fn update(&mut self, index: Index) {
        if self.waits_to_show && self.bar.elapsed() > SHOW_AFTER {
            self.bar.set_draw_target(ProgressDrawTarget::stderr());
            self.waits_to_show = false;
        }
        self.bar.set_position(index.0.saturating_sub(self.first.0));
    }
}

/// Returns the listener that shows what is being read from a cluster. The line moves even while no answer comes.
#[cfg(feature = "live")]
pub fn of_cluster(when: ProgressWhen) -> raftscope::live::ProgressListener {
    use std::sync::{Mutex, PoisonError};

    use indicatif::ProgressFinish;
    use raftscope::live::LiveProgress;

    let shown = Mutex::new(None);
    let start = || {
        let spinner = ProgressBar::new_spinner().with_finish(ProgressFinish::AndClear);
        spinner.enable_steady_tick(Duration::from_millis(200));
        spinner
    };
    Box::new(move |progress| {
        let mut shown = shown.lock().unwrap_or_else(PoisonError::into_inner);
        match progress {
            LiveProgress::Reading { what, done, total } if when == ProgressWhen::Auto => {
                let count = if total > 1 { format!(": {done} of {total}") } else { String::new() };
                shown.get_or_insert_with(start).set_message(format!("reading {what}{count}"));
            }
            _ => {
                if let Some(spinner) = shown.take() {
                    spinner.finish_and_clear();
                }
            }
        }
    })
}

/// Writes whole entries per second, because indicatif's own `per_sec` has four decimals.
fn write_rate(state: &ProgressState, out: &mut dyn fmt::Write) {
    let _ = write!(out, "{}/s", HumanCount(state.per_sec() as u64));
}

impl Subscriber for Progress {
    fn entry(&mut self, entry: Replayed<'_>) {
        self.tick(entry.record.index);
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}
