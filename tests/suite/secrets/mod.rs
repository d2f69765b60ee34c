//! Every field has a class, and no output shows a secret unless the user asks for it.

mod classified;
mod hidden;
