//! Nomad's read API over one state.
