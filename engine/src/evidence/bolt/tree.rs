//! Walks the tree of a bucket, past what is damaged (storage.md 2.10), and beside a server that writes
//! (storage.md 2.8): what has been read is held back until the meta pages are seen to be the same still,
//! since only then was nothing of it being overwritten.
//!
//! A branch key is the smallest key of its child. Where a child cannot be used, the keys from its
//! own up to the next one are lost and the walk goes on with its siblings. Where a page straddles
//! the range that the branch keys leave to it, the branch key is the damaged part, since a page
//! from elsewhere would lie outside altogether; then the neighbouring page's own first key decides.

use std::borrow::Cow;
use std::ops::ControlFlow;

use super::page::{BoltPage, PageError, PageSet, Pager, Root};

/// More levels than any real tree has: with two children a page, 2^32 pages.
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
    /// The key lies where the branch pages above say that this page's keys lie.
    pub in_bounds: bool,
    /// The page; 0 for an inline one.
    pub page: u64,
    /// Offset of the value in the file, in bytes.
    pub offset: u64,
}

/// Keys that cannot be had: from `from` up to, not including, `to`, where those are known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LostKeys {
    pub from: Option<Vec<u8>>,
    pub to: Option<Vec<u8>>,
    pub page: u64,
    /// What is wrong with it, a part of a sentence that names the page.
    pub reason: String,
}

type Bound = Option<Vec<u8>>;

struct Frame {
    page: BoltPage,
    /// How many elements are done.
    done: usize,
    /// The path to the start key has been stepped back once on this page.
    stepped_back: bool,
    lower: Bound,
    upper: Bound,
}

impl Frame {
    /// The branch key of an element if it is in order with its neighbours and the page's own range.
    fn separator(&self, i: usize) -> Option<&[u8]> {
        let key = self.page.branch(i).0?;
        let before = i.checked_sub(1).and_then(|i| self.page.branch(i).0);
        let after = self.page.branch(i + 1).0;
        let ordered = before.is_none_or(|before| before < key) && after.is_none_or(|after| key < after);
        (ordered && at_or_above(key, &self.lower) && below(key, &self.upper)).then_some(key)
    }

    /// The range of keys that belongs to the child of an element, as far as the branch keys can be trusted.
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
    /// The file has been written to: what was held back has been dropped.
    #[error("the file is being written to")]
    Changed,
}

/// Leaves that are held back at most. A walk begins with one, so that a look-up reads no more than it needs.
const MOST_HELD: usize = 64;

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
    let mut walk =
        Walk { pager, from, seen: PageSet::default(), stack: Vec::new(), held: Vec::new(), most: 1, unchanged };
    if let Root::Page(id) = root {
        walk.seen.insert(id);
    }
    walk.push(page, None, None);
    loop {
        match walk.stack.last() {
            None => return walk.tell(sink).map(|_| ()),
            Some(frame) if frame.page.is_leaf() => {
                let leaf = walk.stack.pop();
                walk.held.extend(leaf.map(Held::Leaf));
            }
            Some(_) => walk.branch(),
        }
        if walk.held.len() >= walk.most {
            if walk.tell(sink)?.is_break() {
                return Ok(());
            }
            walk.most = (walk.most * 2).min(MOST_HELD);
        }
    }
}

/// What has been read and not been told yet.
enum Held {
    Leaf(Frame),
    Lost(LostKeys),
}

struct Walk<'p> {
    pager: &'p Pager,
    from: Option<&'p [u8]>,
    seen: PageSet,
    stack: Vec<Frame>,
    held: Vec<Held>,
    most: usize,
    unchanged: &'p dyn Fn() -> bool,
}

impl Walk<'_> {
    /// Tells what is held back, if it was not written to while it was read.
    fn tell(&mut self, sink: &mut Sink<'_>) -> Result<ControlFlow<()>, WalkError> {
        if !(self.unchanged)() {
            return Err(WalkError::Changed);
        }
        for held in std::mem::take(&mut self.held) {
            let flow = match held {
                Held::Lost(lost) => sink(TreeEvent::Lost(lost)),
                Held::Leaf(frame) => self.leaf(&frame, sink)?,
            };
            if flow.is_break() {
                return Ok(flow);
            }
        }
        Ok(ControlFlow::Continue(()))
    }

    fn lost(&mut self, from: Bound, to: Bound, page: u64, error: PageError) {
        self.held.push(Held::Lost(LostKeys { from, to, page, reason: error.to_string() }));
    }

    fn push(&mut self, page: BoltPage, lower: Bound, upper: Bound) {
        let mut frame = Frame { page, done: 0, stepped_back: false, lower, upper };
        if let (Some(from), false) = (self.from, frame.page.is_leaf()) {
            // The last child that begins at or below the start holds it, if any does. A key out of order tells nothing.
            let begins =
                |&i: &usize| frame.page.branch(i).0.is_some_and(|key| key <= from) && frame.separator(i).is_some();
            frame.done = (0..frame.page.candidates_for(from)).rev().find(begins).unwrap_or(0);
        }
        self.stack.push(frame);
    }

    fn branch(&mut self) {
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
            None => Err(outside(&frame.page, i)),
            Some(id) if depth >= MAX_DEPTH => Err(PageError(format!("page {id} lies deeper than {MAX_DEPTH} levels"))),
            Some(id) => self.pager.page(id),
        };
        let page = match page {
            Ok(page) if page.count() > 0 => page,
            found => {
                let page = child.unwrap_or(frame.page.id);
                // Only the root of an empty bucket has no element.
                let error = found.err().unwrap_or_else(|| PageError(format!("page {page} has lost its elements")));
                return self.lost(lower, upper, page, error);
            }
        };
        let first = key_at(self.pager, &page, 0);
        // A branch key that is not the child's first one may have led the start past its page.
        if self.from.is_some() && first.as_deref() != key && i > 0 && !frame.stepped_back {
            frame.stepped_back = true;
            frame.done = i - 1;
            return;
        }
        let ends = first.zip(key_at(self.pager, &page, page.count().saturating_sub(1)));
        let elsewhere = ends.as_ref().is_some_and(|(first, last)| {
            !(below(first, &upper) || below(last, &upper)) || !(at_or_above(first, &lower) || at_or_above(last, &lower))
        });
        // A page from elsewhere is not marked as seen: its right place may come later.
        if elsewhere || !self.seen.insert(page.id) {
            let id = page.id;
            let why = if elsewhere { "holds keys from elsewhere" } else { "is used twice" };
            return self.lost(lower, upper, id, PageError(format!("page {id} {why}")));
        }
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

    /// The first key of the page that follows the last one taken, read from that page itself.
    fn next_first_key(&self) -> Bound {
        let frame = self.stack.iter().rev().find(|frame| frame.done < frame.page.count())?;
        let mut page = self.pager.page(frame.page.branch(frame.done).1?).ok()?;
        for _ in 0..MAX_DEPTH {
            if page.is_leaf() {
                return key_at(self.pager, &page, 0).map(Cow::into_owned);
            }
            page = self.pager.page(page.branch(0).1?).ok()?;
        }
        None
    }

    fn leaf(&self, frame: &Frame, sink: &mut Sink<'_>) -> Result<ControlFlow<()>, WalkError> {
        let page = &frame.page;
        for i in 0..page.count() {
            let met = match page.leaf(i).map(|element| (element, self.pager.content(page, &element))) {
                None => Err(outside(page, i)),
                Some((_, None)) => Err(PageError(format!("page {}: element {i} cannot be read to its end", page.id))),
                Some((element, Some(content))) => Ok((element, content)),
            };
            let flow = match met {
                Err(error) => {
                    sink(TreeEvent::Lost(LostKeys { from: None, to: None, page: page.id, reason: error.to_string() }))
                }
                Ok((element, (key, value))) => {
                    // What is read only now has not been asked about.
                    if matches!((&key, &value), (Cow::Owned(_), _) | (_, Cow::Owned(_))) && !(self.unchanged)() {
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

fn outside(page: &BoltPage, element: usize) -> PageError {
    PageError(format!("page {}: element {element} points outside of the page", page.id))
}

fn key_at<'p>(pager: &Pager, page: &'p BoltPage, i: usize) -> Option<Cow<'p, [u8]>> {
    if !page.is_leaf() {
        return page.branch(i).0.map(Cow::Borrowed);
    }
    pager.key(page, &page.leaf(i)?)
}
