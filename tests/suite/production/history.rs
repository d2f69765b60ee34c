//! `history` and `why` use every entry, and name a sender only on evidence.
