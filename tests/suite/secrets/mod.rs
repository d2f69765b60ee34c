//! Every field has a class, and no output shows a secret unless the user asks for it.

mod classified;
#[cfg(unix)]
mod hidden;
