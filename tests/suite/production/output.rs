//! Output arrives, and text stays text.
