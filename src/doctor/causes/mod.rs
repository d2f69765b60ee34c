//! Which act explains a symptom, and how surely.
//!
//! 1. The `finders/` propose each act that bears on the symptom as a candidate, with the evidence for and against it.
//! 2. `evidence.rs` lists the kinds of evidence, each with its weight and its words.
//! 3. `decision.rs` ranks the candidates and derives the basis, from those weights alone.
//! 4. `explanation.rs` keeps the candidates, and decides again when more evidence arrives: from the job itself
//!    (`hindsight.rs`), or from the problems of other jobs (`problems/review.rs`).
//!
//! `cause.rs` has the released form of the chosen candidate, and `words.rs` makes its sentence. `focus.rs` orders the
//! changes in that sentence. `handover.rs` chooses between a stored cause and the one that a later replay finds.
//! `naming.rs` says whether an error names what an update changed, and `room.rs` how full the nodes were.

pub mod candidate;
pub mod cause;
pub mod decision;
pub mod evidence;
pub mod explanation;
mod finders;
mod focus;
pub mod handover;
mod hindsight;
pub mod naming;
pub mod room;
mod words;
