//! Finds the last failure in one stream, and the lines that belong to it.
//!
//! A log has no mark between the runs of a task. So the search begins at the last error, and goes back until a line
//! repeats, the program announces its start, or the times have a gap.

use std::ops::Range;

use raftscope_client::hiding::signs::WordSign;

use super::frames::own_frame;
use super::lines::{JudgedLine, LineKind, LineWeight};

/// A failure reaches back over at most this many messages.
const MOST_MESSAGES: usize = 40;
/// Lines that are further apart than this many seconds belong to different failures.
pub(super) const LONGEST_PAUSE: i64 = 10;

pub(super) struct StreamFailure<'l> {
    lines: &'l [JudgedLine],
    /// The positions from the first line of the failure to the next start of the program.
    span: Range<usize>,
    /// The position of the line that explains most.
    pub position: usize,
    pub best: &'l JudgedLine,
}

impl<'l> StreamFailure<'l> {
    pub fn find(lines: &'l [JudgedLine]) -> Option<Self> {
        let last = lines.iter().rposition(|line| line.weight >= LineWeight::Vague)?;
        let next_start = lines.iter().enumerate().skip(last).find(|(_, line)| line.is_start());
        let span = start_of_failure(lines.get(..=last)?)..next_start.map_or(lines.len(), |(at, _)| at);
        let mut failure = StreamFailure { lines, span, position: last, best: lines.get(last)? };
        (failure.position, failure.best) = failure.best_line()?;
        Some(failure)
    }

    fn within(&self, range: Range<usize>) -> impl DoubleEndedIterator<Item = (usize, &'l JudgedLine)> + use<'l> {
        self.lines.iter().enumerate().take(range.end).skip(range.start)
    }

    fn before(&self, position: usize) -> impl Iterator<Item = (usize, &'l JudgedLine)> + use<'l> {
        self.within(self.span.start..position).rev()
    }

    fn after(&self, position: usize) -> impl Iterator<Item = (usize, &'l JudgedLine)> + use<'l> {
        self.within(position + 1..self.span.end)
    }

    fn best_line(&self) -> Option<(usize, &'l JudgedLine)> {
        let all = || self.within(self.span.clone());
        // The errors of a program that is already shutting down are results of the error before them.
        let shutdown = all()
            .skip_while(|(_, line)| !line.is_error())
            .skip(1)
            .find(|(_, line)| line.kind == LineKind::Message && line.signs.has(WordSign::Shutdown));
        let is_result = |at: usize, line: &JudgedLine| {
            shutdown.is_some_and(|(start, _)| at >= start) && line.weight < LineWeight::Fatal
        };
        let (last, heaviest) = all().max_by_key(|(at, line)| (!is_result(*at, line), line.weight))?;
        if let Some(cause) = self.after(last).filter(|(_, line)| line.is_cause && line.is_error()).last() {
            return Some(cause);
        }
        if heaviest.signs.has(WordSign::Fault) || heaviest.has_exception || heaviest.is_cause {
            return Some((last, heaviest));
        }
        // Of several errors in a row, the first that names a fault has led to the others.
        let row = self.before(last).take_while(|(_, line)| line.weight == heaviest.weight);
        row.filter(|(_, line)| line.signs.has(WordSign::Fault)).last().or(Some((last, heaviest)))
    }

    /// Returns true if the program went on with its work for a long time after this failure.
    pub fn is_old(&self) -> bool {
        let is_work =
            |line: &JudgedLine| line.weight == LineWeight::Plain && (line.is_routine() || line.time.is_some());
        self.after(self.position).filter(|(_, line)| is_work(line)).count() > MOST_MESSAGES / 2
    }

    /// Returns the positions of the best line, the other end of its chain of causes, and the application's frame.
    pub fn essentials(&self) -> Vec<usize> {
        let mut found = vec![self.position];
        match self.earlier_cause() {
            Some(cause) if !self.best.signs.has(WordSign::Fault) => found.insert(0, cause),
            cause => found.extend(cause.or(self.outermost_error()).or(self.details().next())),
        }
        found.extend(self.frame());
        found
    }

    /// Returns the positions of further lines that can help, with the most useful first.
    pub fn context(&self) -> Vec<usize> {
        let is_unmarked = |line: &JudgedLine| {
            line.is_prose() && !line.is_routine() && !line.is_heading() && !line.signs.has(WordSign::Aftermath)
        };
        let earlier = || self.before(self.position).take_while(|(_, line)| line.kind != LineKind::Frame);
        let later = || self.after(self.position);
        let previous = earlier().take(2).filter(|(_, line)| is_unmarked(line) || line.weight == LineWeight::Hint);
        let following = later().take_while(|(_, line)| line.is_prose()).take(3).filter(|(_, line)| is_unmarked(line));
        let mut errors: Vec<_> = earlier().chain(later()).filter(|(_, line)| line.is_error()).collect();
        errors.retain(|(_, line)| !line.is_heading() || line.signs.has(WordSign::Fault));
        errors.sort_by_key(|(at, line)| (!line.signs.has(WordSign::Fault), at.abs_diff(self.position)));
        let mut found: Vec<_> = errors.into_iter().take(4).collect();
        if self.best.weight < LineWeight::Error || !(self.best.has_exception || self.best.signs.has(WordSign::Fault)) {
            found.extend(previous);
        }
        let logged = self.before(self.position).find(|(_, line)| line.is_prose() && !line.is_heading());
        found.extend(logged.filter(|(_, line)| line.level.is_some() && !line.is_routine()));
        // The last words of a program can be its reason, even if they have no known sign.
        let has_trace = later().any(|(_, line)| !line.is_prose());
        found.extend(later().last().filter(|(_, line)| !has_trace && is_unmarked(line)));
        found.extend(following);
        found.extend(earlier().take(1).chain(later().take(2)).filter(|(_, line)| line.weight == LineWeight::Vague));
        found.into_iter().map(|(at, _)| at).chain(self.details()).collect()
    }

    fn details(&self) -> impl Iterator<Item = usize> + use<'l> {
        let announced = self.best.is_heading().then_some(self.position + 1);
        let is_detail = move |(at, line): &(usize, &JudgedLine)| {
            line.kind == LineKind::Detail || (announced == Some(*at) && line.is_prose())
        };
        self.after(self.position).take_while(is_detail).take(4).map(|(at, _)| at)
    }

    /// Returns the error that the best line has caused, in a trace that prints causes last.
    fn outermost_error(&self) -> Option<usize> {
        if !self.best.is_cause {
            return None;
        }
        let is_head = |line: &JudgedLine| line.weight >= LineWeight::Vague && !line.is_cause;
        self.before(self.position).find(|(_, line)| is_head(line)).map(|(at, _)| at)
    }

    /// Returns the innermost cause in a trace that prints causes first, with a sentence between each two exceptions.
    fn earlier_cause(&self) -> Option<usize> {
        let mut cause = None;
        let mut is_linked = self.best.is_consequence();
        for (at, line) in self.before(self.position).filter(|(_, line)| line.kind == LineKind::Message) {
            if line.text.contains("above exception") {
                is_linked = true;
            } else if line.is_error() && is_linked {
                cause = Some(at);
                is_linked = line.is_consequence();
            } else if line.is_error() {
                break;
            }
        }
        cause
    }

    fn frame(&self) -> Option<usize> {
        let heading = self.before(self.position).take(3).filter(|(_, line)| line.is_position());
        let mut frames: Vec<_> = heading.into_iter().collect();
        if !frames.iter().any(|(_, line)| line.is_heading()) {
            frames.splice(..0, self.trace());
        }
        let own = own_frame(&frames.iter().map(|(_, line)| line.text.as_str()).collect::<Vec<_>>())?;
        frames.get(own).map(|(at, _)| *at)
    }

    /// Returns the frames of the best line and of its chain of causes, with the innermost first.
    fn trace(&self) -> Vec<(usize, &'l JudgedLine)> {
        let is_frame = |(_, line): &(usize, &JudgedLine)| line.kind == LineKind::Frame;
        let above = |position| self.before(position).take_while(|(_, line)| !line.is_prose()).filter(is_frame);
        let below = |position| {
            let first = self.after(position).take(12).find(is_frame).map_or(self.span.end, |(at, _)| at);
            self.within(first..self.span.end).take_while(|(_, line)| !line.is_prose()).filter(is_frame)
        };
        if above(self.position).next().is_some_and(|(_, line)| line.precedes_its_error()) {
            return self.earlier_cause().into_iter().chain([self.position]).flat_map(above).collect();
        }
        let outermost = self.outermost_error().unwrap_or(self.position);
        let chain = self.within(outermost..self.position + 1).rev();
        chain.filter(|(at, line)| line.is_cause || *at == outermost).flat_map(|(at, _)| below(at)).collect()
    }
}

/// Returns the position at which the failure begins whose last error ends `lines`.
fn start_of_failure(lines: &[JudgedLine]) -> usize {
    let Some((last, earlier)) = lines.split_last() else { return 0 };
    let opening = lines.first().filter(|line| line.weight == LineWeight::Plain && !line.is_heading());
    let mut time = last.time;
    let mut has_error = last.is_error();
    let mut count = 0;
    let mut has_own_reason = last.is_independent_error();
    let mut is_before_trace = false;
    for (at, line) in earlier.iter().enumerate().rev() {
        if !line.is_prose() {
            is_before_trace |= has_own_reason;
            continue;
        }
        // A fatal error with a stack trace has ended its run, so an error after that trace belongs to the next.
        if is_before_trace && line.weight == LineWeight::Fatal {
            return at + 1;
        }
        let has_gap = time.zip(line.time).is_some_and(|(later, own)| later.second - own.second > LONGEST_PAUSE);
        let is_repeat = line.shape == last.shape && count > 0;
        let is_start = line.is_start() || (opening.is_some_and(|first| first.shape == line.shape) && at > 0);
        if count >= MOST_MESSAGES || (has_error && (has_gap || is_repeat)) {
            return at + 1;
        }
        if has_error && is_start {
            return at;
        }
        time = line.time.or(time);
        has_error |= line.is_error();
        has_own_reason |= line.is_independent_error();
        count += usize::from(line.kind == LineKind::Message);
    }
    0
}
