//! `doctor`: each check fires, resolves, and leaves a healthy look-alike alone.
