//! Re-exports the engine's modules, and adds the deprecated paths that earlier releases had inside them.

/// Decodes Nomad's messages.
pub mod entry {
    pub use raftscope_engine::entry::*;
    #[deprecated(note = "use `entry::RaftCommand`")]
    pub type Command<'a> = crate::entry::RaftCommand<'a>;

    #[deprecated(note = "use `evidence::configuration`")]
    pub mod configuration {
        pub use crate::evidence::configuration::{servers, suffrage};
        pub type Server = crate::evidence::configuration::Server;
    }

    pub mod json {
        pub use raftscope_engine::entry::json::*;

        #[deprecated(note = "use `write_body` and `check_body`")]
        pub type BodyWriter = crate::compat::body_writer::StatelessBodyWriter;

        #[deprecated(note = "use `entry::json_text`")]
        pub mod text {
            pub use crate::entry::json_text::{base64, float, integer, quoted, string, string_or_base64};
        }
    }

    #[deprecated(note = "use `evidence::msgpack`")]
    pub mod msgpack {
        pub use crate::evidence::msgpack::MAX_DEPTH;
        pub type DecodeError = crate::evidence::msgpack::DecodeError;
        pub type Token<'a> = crate::evidence::msgpack::Token<'a>;
        pub type Result<T> = crate::evidence::msgpack::Result<T>;
        pub type Reader<'a> = crate::evidence::msgpack::Reader<'a>;
    }

    #[deprecated(note = "use `evidence::raft_log`")]
    pub mod raft_log {
        pub use crate::evidence::raft_log::decode;
        pub type RaftLogError = crate::evidence::raft_log::RaftLogError;
    }

    #[deprecated(note = "use `evidence::time`")]
    pub mod time {
        pub use crate::evidence::time::GO_TO_UNIX;
        pub type GoTime = crate::evidence::time::GoTime;
    }

    pub mod wire {
        pub use raftscope_engine::entry::wire::*;
        #[deprecated(note = "use `entry::wire::WireOffset`")]
        pub type Place = crate::entry::wire::WireOffset;
    }

    pub mod writer {
        pub use raftscope_engine::entry::writer::*;
        #[deprecated(note = "use `entry::writer::WriterRelease`")]
        pub type Writer = crate::entry::writer::WriterRelease;
    }
}

/// Reads raft entries and snapshots from files.
pub mod evidence {
    pub use raftscope_engine::evidence::open as open_with;
    pub use raftscope_engine::evidence::*;

    /// Opens a data directory, or any file with a raft log or a snapshot.
    #[deprecated(note = "use `replay::open`")]
    pub fn open(path: &std::path::Path) -> Result<Evidence, EvidenceError> {
        crate::replay::open(path)
    }

    #[deprecated(note = "use `evidence::bolt::facts`")]
    pub mod raftdb {
        pub type Stable = crate::evidence::bolt::facts::Stable;
    }

    pub mod snapshot {
        pub use raftscope_engine::evidence::snapshot::*;
        #[deprecated(note = "use `evidence::snapshot::Integrity`")]
        pub type Verdict = crate::evidence::snapshot::Integrity;
    }

    pub mod window {
        pub use raftscope_engine::evidence::window::*;
        #[deprecated(note = "use `evidence::bolt::facts::BoltFacts`")]
        pub type BoltFacts = crate::evidence::bolt::facts::BoltFacts;
        #[deprecated(note = "use `evidence::bolt::facts::MetaState`")]
        pub type MetaState = crate::evidence::bolt::facts::MetaState;
        #[deprecated(note = "use `evidence::window::KnownServers`")]
        pub type Configuration = crate::evidence::window::KnownServers;
    }
}

/// The state machine of each Nomad version.
pub mod fsm {
    pub use raftscope_engine::fsm::*;

    #[deprecated(note = "use `fsm::state`")]
    pub mod compare {
        pub use crate::fsm::state::differences;
    }

    pub mod outcome {
        pub use raftscope_engine::fsm::outcome::*;
        #[deprecated(note = "use `fsm::outcome::RowChange`")]
        pub type Change = crate::fsm::outcome::RowChange;
        #[deprecated(note = "use `fsm::outcome::FsmStep`")]
        pub type Step = crate::fsm::outcome::FsmStep;
    }

    pub mod row {
        pub use raftscope_engine::fsm::row::*;
        #[deprecated(note = "use `fsm::row::TaskGroup`")]
        pub type Group = crate::fsm::row::TaskGroup;
    }

    pub mod rules {
        pub use raftscope_engine::fsm::rules::*;
        #[deprecated(note = "use `types::Version`")]
        pub type Version = crate::types::Version;
    }
}
