//! Walks the tree of a bolt bucket in the order of its keys, even if the file is damaged or a server is writing to it.
//!
//! **A writing server** (storage.md 2.8). The walk keeps the leaves that it has read in a queue. It passes them to the
//! sink only after it has checked that the meta pages are unchanged, which proves that no leaf was being overwritten.
//!
//! **Damage** (storage.md 2.10). A branch key is the smallest key of its child. If a child cannot be used, the keys
//! from its branch key up to the next branch key are lost, and the walk continues with its siblings. If a child's keys
//! lie only partly in the range that the branch keys give it, a branch key is damaged, because a misplaced page would
//! lie entirely outside of the range. The first key of the neighbouring page then takes the place of that branch key.

use std::borrow::Cow;
use std::ops::ControlFlow;

use super::page::{BoltPage, PageError, PageSet, Pager, Root};

/// No real tree has this many levels. Even with only two children for each page, it would have 2^32 pages.
const MAX_DEPTH: usize = 32;

#[derive(Debug)]
pub enum TreeEvent<'a> {
    Item(Item<'a>),
    Lost(LostKeys),
}

#[derive(Debug)]
pub struct Item<'a> {
    pub key: &'a [u8],
    pub value: &'a [u8],
    pub is_bucket: bool,
    /// True if the key lies in the range that the branch pages above give to its page.
    pub in_bounds: bool,
    /// The ID of the page, or 0 for an inline page.
    pub page: u64,
    /// The offset of the value in the file, in bytes.
    pub offset: u64,
}

/// A range of keys that cannot be read. It includes `from` and excludes `to`, and an unknown bound is `None`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LostKeys {
    pub from: Option<Vec<u8>>,
    pub to: Option<Vec<u8>>,
    pub page: u64,
    /// A phrase that names the page and says what is wrong with it.
    pub reason: String,
}

/// One end of a range of keys. `None` leaves that end open.
type Bound = Option<Vec<u8>>;

/// A page on the path from the root, with the range in which its keys should lie.
struct Frame {
    page: BoltPage,
    /// The number of elements that have been visited.
    done: usize,
    /// True once the search for the start key has gone back by one element on this page. It does so at most once.
    stepped_back: bool,
    lower: Bound,
    upper: Bound,
}

impl Frame {
    /// Returns the branch key of element `i`, if it is in order with its neighbours and lies in the page's range.
    fn separator(&self, i: usize) -> Option<&[u8]> {
        let key = self.page.branch_key(i)?;
        let before = i.checked_sub(1).and_then(|i| self.page.branch_key(i));
        let after = self.page.branch_key(i + 1);
        let ordered = before.is_none_or(|before| before < key) && after.is_none_or(|after| key < after);
        (ordered && at_or_above(key, &self.lower) && below(key, &self.upper)).then_some(key)
    }

    /// Returns the range of keys for the child of element `i`, using only the branch keys that can be trusted.
    fn range_of(&self, i: usize) -> (Bound, Bound) {
        let lower = (0..=i).rev().find_map(|i| self.separator(i)).map(<[u8]>::to_vec);
        let upper = (i + 1..self.page.count()).find_map(|i| self.separator(i)).map(<[u8]>::to_vec);
        (lower.or_else(|| self.lower.clone()), upper.or_else(|| self.upper.clone()))
    }
}

fn at_or_above(key: &[u8], lower: &Bound) -> bool {
    lower.as_deref().is_none_or(|lower| key >= lower)
}

fn below(key: &[u8], upper: &Bound) -> bool {
    upper.as_deref().is_none_or(|upper| key < upper)
}

pub type Sink<'s> = dyn FnMut(TreeEvent<'_>) -> ControlFlow<()> + 's;

#[derive(Debug, thiserror::Error)]
pub enum WalkError {
    #[error(transparent)]
    Root(#[from] PageError),
    /// A server has written to the file. The leaves that had not yet reached the sink were dropped.
    #[error("the file is being written to")]
    Changed,
}

/// The maximum number of leaves that wait in the queue. The limit begins at one and doubles up to this number, so that
/// a lookup reads no more than it needs.
const MAX_QUEUED: usize = 64;

/// Walks a bucket's tree in order, beginning with the page on which `from` would lie. The walk checks `unchanged`
/// before it passes anything to the sink.
pub fn walk(
    pager: &Pager,
    root: Root,
    from: Option<&[u8]>,
    unchanged: &dyn Fn() -> bool,
    sink: &mut Sink<'_>,
) -> Result<(), WalkError> {
    let page = match pager.root(root) {
        Ok(page) => page,
        Err(_) if !unchanged() => return Err(WalkError::Changed),
        Err(error) => return Err(error.into()),
    };
    let mut walk = Walk { pager, from, seen: PageSet::default(), stack: Vec::new(), queue: Vec::new(), unchanged };
    if let Root::Page(id) = root {
        walk.seen.insert(id);
    }
    walk.push(page, None, None);
    let mut queue_limit = 1;
    while let Some(frame) = walk.stack.last() {
        if !frame.page.is_leaf() {
            walk.enter_next_child();
        } else if let Some(leaf) = walk.stack.pop() {
            walk.queue.push(Queued::Leaf(leaf));
        }
        if walk.queue.len() >= queue_limit {
            if walk.flush(sink)?.is_break() {
                return Ok(());
            }
            queue_limit = (queue_limit * 2).min(MAX_QUEUED);
        }
    }
    walk.flush(sink).map(|_| ())
}

/// A result of the walk that has not been passed to the sink yet.
enum Queued {
    Leaf(Frame),
    Lost(LostKeys),
}

struct Walk<'p> {
    pager: &'p Pager,
    /// The start key, if the walk does not begin with the first page.
    from: Option<&'p [u8]>,
    seen: PageSet,
    stack: Vec<Frame>,
    queue: Vec<Queued>,
    unchanged: &'p dyn Fn() -> bool,
}

impl Walk<'_> {
    /// Passes the queue to the sink, unless the file has changed since it was opened.
    fn flush(&mut self, sink: &mut Sink<'_>) -> Result<ControlFlow<()>, WalkError> {
        if !(self.unchanged)() {
            return Err(WalkError::Changed);
        }
        for queued in std::mem::take(&mut self.queue) {
            let flow = match queued {
                Queued::Lost(lost) => sink(TreeEvent::Lost(lost)),
                Queued::Leaf(frame) => self.report_leaf(&frame, sink)?,
            };
            if flow.is_break() {
                return Ok(flow);
            }
        }
        Ok(ControlFlow::Continue(()))
    }

    fn queue_lost(&mut self, from: Bound, to: Bound, page: u64, error: PageError) {
        self.queue.push(Queued::Lost(LostKeys { from, to, page, reason: error.to_string() }));
    }

    fn push(&mut self, page: BoltPage, lower: Bound, upper: Bound) {
        let mut frame = Frame { page, done: 0, stepped_back: false, lower, upper };
        if let Some(from) = self.from
            && !frame.page.is_leaf()
        {
            // Only the last child that begins at or below the start key can hold it. Keys that are out of order are
            // ignored.
            let begins_at_or_below =
                |&i: &usize| frame.page.branch_key(i).is_some_and(|key| key <= from) && frame.separator(i).is_some();
            frame.done = (0..frame.page.candidates_for(from)).rev().find(begins_at_or_below).unwrap_or(0);
        }
        self.stack.push(frame);
    }

    /// Pushes the next child of the branch page at the top of the stack, or queues that child's keys as lost. If no
    /// child is left, this pops the branch page.
    fn enter_next_child(&mut self) {
        let depth = self.stack.len();
        let Some(frame) = self.stack.last_mut() else { return };
        let i = frame.done;
        if i == frame.page.count() {
            self.stack.pop();
            return;
        }
        frame.done += 1;
        let (key, child) = frame.page.branch(i);
        let (mut lower, mut upper) = frame.range_of(i);
        let page = match child {
            None => Err(points_outside(&frame.page, i)),
            Some(id) if depth >= MAX_DEPTH => Err(PageError(format!("page {id} lies deeper than {MAX_DEPTH} levels"))),
            Some(id) => self.pager.page(id),
        };
        let page = match page {
            Ok(page) if page.count() > 0 => page,
            unusable => {
                let page = child.unwrap_or(frame.page.id);
                // Only the root of an empty bucket may have no elements.
                let error = unusable.err().unwrap_or_else(|| PageError(format!("page {page} has lost its elements")));
                return self.queue_lost(lower, upper, page, error);
            }
        };
        let first = key_at(self.pager, &page, 0);
        // If the branch key is not the child's first key, the search may have skipped the page with the start key.
        if self.from.is_some() && first.as_deref() != key && i > 0 && !frame.stepped_back {
            frame.stepped_back = true;
            frame.done = i - 1;
            return;
        }
        let ends = first.zip(key_at(self.pager, &page, page.count().saturating_sub(1)));
        let is_misplaced = ends.as_ref().is_some_and(|(first, last)| {
            let is_too_high = !below(first, &upper) && !below(last, &upper);
            let is_too_low = !at_or_above(first, &lower) && !at_or_above(last, &lower);
            is_too_high || is_too_low
        });
        // A misplaced page is not marked as seen, because the branch that it belongs to may come later.
        if is_misplaced || !self.seen.insert(page.id) {
            let id = page.id;
            let why = if is_misplaced { "holds keys from elsewhere" } else { "is used twice" };
            return self.queue_lost(lower, upper, id, PageError(format!("page {id} {why}")));
        }
        // A bound that falls between the page's keys comes from a damaged branch key.
        if let Some((first, last)) = ends {
            if !at_or_above(&first, &lower) && at_or_above(&last, &lower) {
                lower = None;
            }
            if below(&first, &upper) && !below(&last, &upper) {
                upper = self.next_first_key().or(upper);
            }
        }
        self.push(page, lower, upper);
    }

    /// Returns the first key of the next leaf that the walk will visit, as that leaf itself has it.
    fn next_first_key(&self) -> Bound {
        let frame = self.stack.iter().rev().find(|frame| frame.done < frame.page.count())?;
        let mut page = self.pager.page(frame.page.branch_child(frame.done)?).ok()?;
        for _ in 0..MAX_DEPTH {
            if page.is_leaf() {
                return key_at(self.pager, &page, 0).map(Cow::into_owned);
            }
            page = self.pager.page(page.branch_child(0)?).ok()?;
        }
        None
    }

    /// Passes each element of a leaf page to the sink.
    fn report_leaf(&self, frame: &Frame, sink: &mut Sink<'_>) -> Result<ControlFlow<()>, WalkError> {
        let page = &frame.page;
        for i in 0..page.count() {
            let read = match page.leaf(i).map(|element| (element, self.pager.content(page, &element))) {
                None => Err(points_outside(page, i)),
                Some((_, None)) => Err(PageError(format!("page {}: element {i} cannot be read to its end", page.id))),
                Some((element, Some(content))) => Ok((element, content)),
            };
            let flow = match read {
                Err(error) => {
                    sink(TreeEvent::Lost(LostKeys { from: None, to: None, page: page.id, reason: error.to_string() }))
                }
                Ok((element, (key, value))) => {
                    // An owned key or value was read from the file just now, after the last check for changes.
                    let was_just_read = matches!(key, Cow::Owned(_)) || matches!(value, Cow::Owned(_));
                    if was_just_read && !(self.unchanged)() {
                        return Err(WalkError::Changed);
                    }
                    sink(TreeEvent::Item(Item {
                        key: &key,
                        value: &value,
                        is_bucket: element.is_bucket,
                        in_bounds: at_or_above(&key, &frame.lower) && below(&key, &frame.upper),
                        page: page.id,
                        offset: page.value_offset(&element),
                    }))
                }
            };
            if flow.is_break() {
                return Ok(flow);
            }
        }
        Ok(ControlFlow::Continue(()))
    }
}

fn points_outside(page: &BoltPage, element: usize) -> PageError {
    PageError(format!("page {}: element {element} points outside of the page", page.id))
}

fn key_at<'p>(pager: &Pager, page: &'p BoltPage, i: usize) -> Option<Cow<'p, [u8]>> {
    if !page.is_leaf() {
        return page.branch_key(i).map(Cow::Borrowed);
    }
    pager.key(page, &page.leaf(i)?)
}
