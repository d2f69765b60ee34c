//! Laws that every answer of `doctor` obeys. They need no labels, so any recording can test them.
//!
//! `RAFTSCOPE_RECORDINGS=DIR` tries every recording in a folder, and `RAFTSCOPE_PROGRAM=PATH` judges another build.
//! Only `predictions` and `running_allocations` use the library instead of the program, because they ask thousands of times.

mod current_numbers;
mod ended_problems;
mod hindsight;
mod innocent_acts;
mod less_evidence;
mod names;
mod outage_starts;
mod outputs;
mod partial_evidence;
mod predictions;
mod running_allocations;
mod support;
