//! Keeps the modules that the first release had at the root of the crate, as deprecated aliases.

#[deprecated(note = "use `replay::rules`")]
pub mod auto {
    pub use crate::replay::rules::choose;
    pub type RulesFrom = crate::replay::rules::RulesFrom;
    pub type Chosen = crate::replay::rules::Chosen;
}

#[deprecated(note = "use `replay::base`")]
pub mod base {
    pub type Hole = crate::replay::base::Hole;
    pub type Holdings = crate::replay::base::Holdings;
    pub type Base = crate::replay::base::Base;
}

#[deprecated(note = "use `replay::committed`")]
pub mod committed {
    pub use crate::replay::committed::{proven, proves};
    pub type Committed = crate::replay::committed::Committed;
}

#[deprecated(note = "use `questions::diff`")]
pub mod diff {
    #[deprecated(note = "use `questions::diff::TableRows`")]
    pub type Rows = crate::query::questions::diff::TableRows;
    #[deprecated(note = "use `questions::diff::PatchOperation`")]
    pub type Operation = crate::query::questions::diff::PatchOperation;
}

#[deprecated(note = "use `questions::find`")]
pub mod find {
    #[deprecated(note = "use `questions::find::FoundValue`")]
    pub type Found = crate::query::questions::find::FoundValue;
    pub type Finder<'f> = crate::query::questions::find::Finder<'f>;
}

#[deprecated(note = "use `replay::net`")]
pub mod net {
    pub type Net<'a> = crate::replay::net::Net<'a>;
    #[deprecated(note = "use `replay::net::NetRow`")]
    pub type Touched<'a, K, R> = crate::replay::net::NetRow<'a, K, R>;
}

#[deprecated(note = "use `replay::notes`")]
pub mod notes {
    pub use crate::replay::notes::Notes;
    pub type Level = crate::replay::notes::Level;
}

#[deprecated(note = "use `questions::parting`")]
pub mod parting {
    pub type Parting = crate::query::questions::parting::Parting;
}

#[deprecated(note = "use `entry::redact`")]
pub mod redact {
    pub type Marker = crate::entry::redact::Marker;
    pub type Redactor = crate::entry::redact::Redactor;
    pub type Form = crate::entry::redact::Form;
    pub type Owner = crate::entry::redact::Owner;
    #[deprecated(note = "use `entry::redact::Secrecy`")]
    pub type Place = crate::entry::redact::Secrecy;

    #[deprecated(note = "use `entry::redact`")]
    pub mod place {
        pub type Form = crate::entry::redact::Form;
        pub type Owner = crate::entry::redact::Owner;
        #[deprecated(note = "use `entry::redact::Secrecy`")]
        pub type Place = crate::entry::redact::Secrecy;
    }
}

#[deprecated(note = "use `replay::start`")]
pub mod start {
    pub use crate::replay::start::{at, holdings};
    pub type Later<'e> = crate::replay::start::Later<'e>;
}

#[deprecated(note = "use `types::suggest`")]
pub mod suggest {
    pub use crate::types::suggest::{hint, nearest};
}

#[deprecated(note = "use `questions::timeline`")]
pub mod timeline {
    pub use crate::query::questions::timeline::{all_jobs, changed_jobs, differing_jobs};
    pub type JobView = crate::query::questions::timeline::JobView;
    pub type TimelineRow = crate::query::questions::timeline::TimelineRow;
}

#[deprecated(note = "use `replay::whatif`")]
pub mod whatif {
    pub type Altered<L> = crate::replay::whatif::Altered<L>;
    #[deprecated(note = "use `jq::Expression`")]
    pub type Expression = crate::support::jq::Expression;
}

#[deprecated(note = "use `history::senders`")]
pub mod why {
    pub use crate::query::history::senders::token;
}

#[deprecated(note = "use `ledger`")]
pub mod export {
    #[deprecated(note = "use `ledger::owner`")]
    pub mod fleet {
        pub use crate::ledger::owner::cluster_id;
        #[deprecated(note = "use `ledger::owner::OwnerName`")]
        pub type Name = crate::ledger::owner::OwnerName;
    }
}
