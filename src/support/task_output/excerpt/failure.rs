//! Finds the last failure in one stream of a task, and the lines that belong to it.
//!
//! A log has no mark between the runs of a task. So the search begins at the last error, and goes back until a line
//! repeats, the program announces its start, or the times have a gap. Within those lines, the *best line* is the one
//! that explains most. The other lines of the excerpt are chosen by their relation to it.
//!
//! `lines.rs` explains the kinds and weights of lines. A line names a *fault* if it says what is wrong, as in
//! "connection refused", and not only that something has failed.

use std::ops::Range;

use raftscope_client::hiding::signs::WordSign;

use super::frames::innermost_application_frame;
use super::lines::{JudgedLine, LineKind, LineWeight};

/// A failure reaches back over at most this many messages.
const MAX_MESSAGES: usize = 40;
/// Lines that are further apart than this many seconds belong to different failures.
pub(super) const MAX_PAUSE_SECONDS: i64 = 10;

/// A line with its position in the stream.
type NumberedLine<'l> = (usize, &'l JudgedLine);

pub(super) struct StreamFailure<'l> {
    lines: &'l [JudgedLine],
    /// The positions from the first line of the failure to the next start of the program.
    span: Range<usize>,
    /// The position of the best line.
    pub position: usize,
    pub best: &'l JudgedLine,
}

impl<'l> StreamFailure<'l> {
    /// Returns the last failure in the lines of a stream, or `None` if no line reports one.
    pub fn find(lines: &'l [JudgedLine]) -> Option<Self> {
        let last_error = lines.iter().rposition(|line| line.weight >= LineWeight::Vague)?;
        let start = start_of_failure(lines.get(..=last_error)?);
        let next_run = lines.iter().enumerate().skip(last_error).find(|(_, line)| line.is_start());
        let end = next_run.map_or(lines.len(), |(at, _)| at);
        let mut failure = StreamFailure { lines, span: start..end, position: last_error, best: lines.get(last_error)? };
        (failure.position, failure.best) = failure.find_best_line()?;
        Some(failure)
    }

    fn within(&self, range: Range<usize>) -> impl DoubleEndedIterator<Item = NumberedLine<'l>> + use<'l> {
        self.lines.iter().enumerate().take(range.end).skip(range.start)
    }

    /// Returns the failure's lines before `position`, with the nearest first.
    fn before(&self, position: usize) -> impl Iterator<Item = NumberedLine<'l>> + use<'l> {
        self.within(self.span.start..position).rev()
    }

    /// Returns the failure's lines after `position`, with the nearest first.
    fn after(&self, position: usize) -> impl Iterator<Item = NumberedLine<'l>> + use<'l> {
        self.within(position + 1..self.span.end)
    }

    /// Starts at the last line with the highest weight, and moves on to the error that caused it if there is one.
    fn find_best_line(&self) -> Option<NumberedLine<'l>> {
        // The errors of a program that is already shutting down are results of an earlier error, unless they are fatal.
        let shutdown = self.start_of_shutdown();
        let is_result =
            |at: usize, line: &JudgedLine| shutdown.is_some_and(|start| at >= start) && line.weight < LineWeight::Fatal;
        let (position, heaviest) =
            self.within(self.span.clone()).max_by_key(|(at, line)| (!is_result(*at, line), line.weight))?;
        if let Some(last_cause) = self.after(position).filter(|(_, line)| line.is_cause && line.is_error()).last() {
            return Some(last_cause);
        }
        if heaviest.is_specific() || heaviest.is_cause {
            return Some((position, heaviest));
        }
        // Of several errors in a row, the first that names a fault has led to the others.
        let preceding_errors = self.before(position).take_while(|(_, line)| line.weight == heaviest.weight);
        let first_fault = preceding_errors.filter(|(_, line)| line.names_fault()).last();
        Some(first_fault.unwrap_or((position, heaviest)))
    }

    /// Returns the position of the first message that announces a shutdown after the first error.
    fn start_of_shutdown(&self) -> Option<usize> {
        let (first_error, _) = self.within(self.span.clone()).find(|(_, line)| line.is_error())?;
        let (shutdown, _) = self
            .after(first_error)
            .find(|(_, line)| line.kind == LineKind::Message && line.signs.has(WordSign::Shutdown))?;
        Some(shutdown)
    }

    /// Returns true if the program went on with its work for a long time after this failure.
    pub fn is_old(&self) -> bool {
        let is_work =
            |line: &JudgedLine| line.weight == LineWeight::Plain && (line.is_routine() || line.time.is_some());
        self.after(self.position).filter(|(_, line)| is_work(line)).count() > MAX_MESSAGES / 2
    }

    /// Returns the positions of up to three lines that even the shortest excerpt should have. They are the best line,
    /// the other end of its chain of causes (or else its first detail), and the application's frame.
    pub fn essentials(&self) -> Vec<usize> {
        let mut positions = vec![self.position];
        match self.earlier_cause() {
            // The cause ranks higher than a best line that does not say what is wrong.
            Some(cause) if !self.best.names_fault() => positions.insert(0, cause),
            Some(cause) => positions.push(cause),
            None => {
                if let Some(related) = self.outermost_error().or(self.details().next()) {
                    positions.push(related);
                }
            }
        }
        if let Some(frame) = self.application_frame() {
            positions.push(frame);
        }
        positions
    }

    /// Returns the positions of further lines that can help, with the most useful first.
    pub fn context(&self) -> Vec<usize> {
        let mut lines = self.other_errors();
        let explains_itself = self.best.weight >= LineWeight::Error && self.best.is_specific();
        if !explains_itself {
            let preceding = self.earlier_lines().take(2);
            lines.extend(preceding.filter(|(_, line)| may_be_reason(line) || line.weight == LineWeight::Hint));
        }
        if let Some(logged) = self.preceding_logged_error() {
            lines.push(logged);
        }
        if let Some(last) = self.last_words() {
            lines.push(last);
        }
        let following = self.after(self.position).take_while(|(_, line)| line.is_prose()).take(3);
        lines.extend(following.filter(|(_, line)| may_be_reason(line)));
        let neighbours = self.earlier_lines().take(1).chain(self.after(self.position).take(2));
        lines.extend(neighbours.filter(|(_, line)| line.weight == LineWeight::Vague));
        lines.into_iter().map(|(at, _)| at).chain(self.details()).collect()
    }

    /// Returns the lines between the best line and the stack trace before it, with the nearest first.
    fn earlier_lines(&self) -> impl Iterator<Item = NumberedLine<'l>> + use<'l> {
        self.before(self.position).take_while(|(_, line)| line.kind != LineKind::Frame)
    }

    /// Returns up to four errors around the best line. Those that name a fault come first, and then the nearest.
    fn other_errors(&self) -> Vec<NumberedLine<'l>> {
        let around = self.earlier_lines().chain(self.after(self.position));
        let mut errors: Vec<_> =
            around.filter(|(_, line)| line.is_error() && (!line.is_heading() || line.names_fault())).collect();
        errors.sort_by_key(|(at, line)| (!line.names_fault(), at.abs_diff(self.position)));
        errors.truncate(4);
        errors
    }

    /// Returns the message before the best line, if the program logged it with a level above that of a warning.
    fn preceding_logged_error(&self) -> Option<NumberedLine<'l>> {
        let message = self.before(self.position).find(|(_, line)| line.is_prose() && !line.is_heading());
        message.filter(|(_, line)| line.level.is_some() && !line.is_routine())
    }

    /// Returns the failure's last line, which can be the program's reason even if none of its words suggests an error.
    fn last_words(&self) -> Option<NumberedLine<'l>> {
        let has_trace = self.after(self.position).any(|(_, line)| !line.is_prose());
        if has_trace {
            return None;
        }
        self.after(self.position).last().filter(|(_, line)| may_be_reason(line))
    }

    /// Returns the positions of up to four lines that continue the best line. They are indented, except that the first
    /// line after a heading need not be.
    fn details(&self) -> impl Iterator<Item = usize> + use<'l> {
        let is_heading = self.best.is_heading();
        let next = self.position + 1;
        let is_detail = move |(at, line): &NumberedLine<'_>| {
            line.kind == LineKind::Detail || (is_heading && *at == next && line.is_prose())
        };
        self.after(self.position).take_while(is_detail).take(4).map(|(at, _)| at)
    }

    /// Returns the position of the error that the best line has caused, in a trace that prints causes last.
    fn outermost_error(&self) -> Option<usize> {
        if !self.best.is_cause {
            return None;
        }
        let is_outermost = |line: &JudgedLine| line.weight >= LineWeight::Vague && !line.is_cause;
        self.before(self.position).find(|(_, line)| is_outermost(line)).map(|(at, _)| at)
    }

    /// Returns the position of the innermost cause, in a trace that prints causes first. Such a trace links two
    /// exceptions with a sentence about the "above exception", or by beginning the later one with "Next".
    fn earlier_cause(&self) -> Option<usize> {
        let mut cause = None;
        // This is true while a link says that the next error above is a cause.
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

    /// Returns the position of the line that shows where in the application's code the failure happened.
    fn application_frame(&self) -> Option<usize> {
        let locations: Vec<_> =
            self.before(self.position).take(3).filter(|(_, line)| line.is_source_location()).collect();
        // A heading such as `panicked at src/main.rs:3:5:` gives the exact location, so the trace is not needed.
        let has_heading = locations.iter().any(|(_, line)| line.is_heading());
        let mut frames = if has_heading { Vec::new() } else { self.trace() };
        frames.extend(locations);
        let texts: Vec<_> = frames.iter().map(|(_, line)| line.text.as_str()).collect();
        let (position, _) = frames.get(innermost_application_frame(&texts)?)?;
        Some(*position)
    }

    /// Returns the frames of the best line and of its chain of causes, with the innermost first.
    fn trace(&self) -> Vec<NumberedLine<'l>> {
        let frames_come_first =
            self.frames_above(self.position).next().is_some_and(|(_, line)| line.precedes_its_error());
        let mut frames = Vec::new();
        if frames_come_first {
            if let Some(cause) = self.earlier_cause() {
                frames.extend(self.frames_above(cause));
            }
            frames.extend(self.frames_above(self.position));
            return frames;
        }
        let outermost = self.outermost_error().unwrap_or(self.position);
        for (at, line) in self.within(outermost..self.position + 1).rev() {
            if line.is_cause || at == outermost {
                frames.extend(self.frames_below(at));
            }
        }
        frames
    }

    /// Returns the frames of the trace that ends just before `position`, with the nearest first.
    fn frames_above(&self, position: usize) -> impl Iterator<Item = NumberedLine<'l>> + use<'l> {
        self.before(position).take_while(|(_, line)| !line.is_prose()).filter(is_frame)
    }

    /// Returns the frames of the trace that begins shortly after `position`.
    fn frames_below(&self, position: usize) -> impl Iterator<Item = NumberedLine<'l>> + use<'l> {
        const MAX_DISTANCE: usize = 12;
        let first = self.after(position).take(MAX_DISTANCE).find(is_frame).map_or(self.span.end, |(at, _)| at);
        self.within(first..self.span.end).take_while(|(_, line)| !line.is_prose()).filter(is_frame)
    }
}

fn is_frame((_, line): &NumberedLine<'_>) -> bool {
    line.kind == LineKind::Frame
}

/// Returns true if a line could give the reason for a failure, even without the words of an error.
fn may_be_reason(line: &JudgedLine) -> bool {
    line.is_prose() && !line.is_routine() && !line.is_heading() && !line.signs.has(WordSign::Aftermath)
}

/// Returns the position at which a failure begins. The last of `lines` must be the failure's last error.
///
/// The loop walks backwards from that error until it finds a sign of an earlier run. Its variables describe the lines
/// that it has already passed.
fn start_of_failure(lines: &[JudgedLine]) -> usize {
    let Some((last, earlier)) = lines.split_last() else { return 0 };
    // A program often begins each run with the same line.
    let opening = lines.first().filter(|line| line.weight == LineWeight::Plain && !line.is_heading());
    let mut later_time = last.time;
    let mut has_error = last.is_error();
    let mut messages = 0;
    let mut has_independent_error = last.is_independent_error();
    let mut has_trace_before_error = false;
    for (at, line) in earlier.iter().enumerate().rev() {
        if !line.is_prose() {
            has_trace_before_error |= has_independent_error;
            continue;
        }
        // A fatal error with a stack trace has ended its run, so an error after that trace belongs to the next run.
        if has_trace_before_error && line.weight == LineWeight::Fatal {
            return at + 1;
        }
        let has_pause = match (line.time, later_time) {
            (Some(time), Some(later)) => later.second - time.second > MAX_PAUSE_SECONDS,
            _ => false,
        };
        let is_repeat = line.shape == last.shape && messages > 0;
        let is_start = line.is_start() || (opening.is_some_and(|first| first.shape == line.shape) && at > 0);
        if messages >= MAX_MESSAGES || (has_error && (has_pause || is_repeat)) {
            return at + 1;
        }
        if has_error && is_start {
            return at;
        }
        later_time = line.time.or(later_time);
        has_error |= line.is_error();
        has_independent_error |= line.is_independent_error();
        if line.kind == LineKind::Message {
            messages += 1;
        }
    }
    0
}
