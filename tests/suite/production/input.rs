//! Files, moments and filters as people bring and type them.
