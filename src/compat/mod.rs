//! Keeps the old paths of public items working after the items have moved.
//!
//! `follow.rs` and `record.rs` are released modules whose code now lives elsewhere. The other paths are deprecated.
//! `root.rs` has the modules that the first release had at the root of the crate, and `engine.rs` has the old paths
//! inside the engine's modules. Types are aliased rather than re-exported, because rustc does not warn about a
//! deprecated re-export.

mod body_writer;
pub mod engine;
pub mod follow;
pub mod record;
pub mod root;

pub mod restarts {
    #[deprecated(note = "use `restarts::RestartKind`")]
    pub type Kind = crate::query::restarts::RestartKind;
    #[deprecated(note = "use `restarts::RestartStatus`")]
    pub type Status = crate::query::restarts::RestartStatus;
    #[deprecated(note = "use `restarts::collect::FoundRestarts`")]
    pub type Collected = crate::query::restarts::collect::FoundRestarts;
}

pub mod restart_plan {
    #[deprecated(note = "use `restarts::plan::RestartRequest`")]
    pub type Request = crate::query::restarts::plan::RestartRequest;
    #[deprecated(note = "use `restarts::plan::SkippedAlloc`")]
    pub type Skipped = crate::query::restarts::plan::SkippedAlloc;
    #[deprecated(note = "use `restarts::plan::RestartPlan`")]
    pub type Plan = crate::query::restarts::plan::RestartPlan;
    #[deprecated(note = "use `restarts::plan::PlannedEnd`")]
    pub type End = crate::query::restarts::plan::PlannedEnd;
    #[deprecated(note = "use `restarts::plan::EmitPosition`")]
    pub type Behind = crate::query::restarts::plan::EmitPosition;
}

pub mod render {
    #[deprecated(note = "use `report::html`")]
    pub mod html {
        pub use crate::report::html::{MARK, page};
    }

    #[deprecated(note = "use `entry::json_text`")]
    pub mod json_text {
        pub use crate::entry::json_text::{Object, indent, members, string};
    }

    #[deprecated(note = "use `report::junit`")]
    pub mod junit {
        pub use crate::report::junit::write;
    }

    #[deprecated(note = "use `report::sarif`")]
    pub mod sarif {
        pub use crate::report::sarif::log;
    }
}
