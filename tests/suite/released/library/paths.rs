//! Paths of the first release that are aliases today.

#![allow(unused_imports)]

use raftscope::auto::{Chosen as _, RulesFrom as _, choose as _};
use raftscope::base::{Base as _, Holdings as _, Hole as _};
use raftscope::committed::{Committed as _, proven as _, proves as _};
use raftscope::diff::{Operation as _, Rows as _};
use raftscope::entry::Command as _;
use raftscope::entry::configuration::{Server as _, servers as _, suffrage as _};
use raftscope::entry::json::text::{
    base64 as _, float as _, integer as _, quoted as _, string as _, string_or_base64 as _,
};
use raftscope::entry::msgpack::{DecodeError as _, MAX_DEPTH as _, Reader as _, Result as _, Token as _};
use raftscope::entry::raft_log::{RaftLogError as _, decode as _};
use raftscope::entry::time::{GO_TO_UNIX as _, GoTime as _};
use raftscope::entry::wire::Place as _;
use raftscope::entry::writer::Writer as _;
use raftscope::evidence::raftdb::Stable as _;
use raftscope::evidence::snapshot::Verdict as _;
use raftscope::evidence::window::{BoltFacts as _, Configuration as _, MetaState as _};
use raftscope::export::fleet::{Name as _, cluster_id as _};
use raftscope::find::{Finder as _, Found as _};
use raftscope::fsm::compare::differences as _;
use raftscope::fsm::outcome::{Change as _, Step as _};
use raftscope::fsm::row::Group as _;
use raftscope::fsm::rules::Version as _;
use raftscope::net::{Net as _, Touched as _};
use raftscope::notes::{Level as _, Notes as _};
use raftscope::parting::Parting as _;
use raftscope::redact::place::{Form as _, Owner as _, Place as _};
use raftscope::redact::{Form as _, Marker as _, Owner as _, Place as _, Redactor as _};
use raftscope::render::{html::page as _, json_text::Object as _, junit::write as _, sarif::log as _};
use raftscope::restarts::plan::{Behind as _, End as _, Plan as _, Request as _, Skipped as _};
use raftscope::restarts::{Collected as _, Kind as _, Status as _};
use raftscope::start::{Later as _, at as _, holdings as _};
use raftscope::suggest::{hint as _, nearest as _};
use raftscope::timeline::{JobView as _, TimelineRow as _, all_jobs as _, changed_jobs as _, differing_jobs as _};
use raftscope::whatif::{Altered as _, Expression as _};
use raftscope::why::token as _;
