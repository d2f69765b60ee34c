//! Tests how `doctor` groups problems into incidents.

mod bulk_operations;
mod rules;
mod shared_faults;
