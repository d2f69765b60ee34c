//! How bad a symptom is. An error means that somebody should act now.
//!
//! A check says what its symptom does, as a [`SymptomEffect`]. `harm.rs` adds what the record of health shows of the job as a
//! whole, and `decision.rs` derives from both when the symptom is an error.

mod decision;
mod harm;

use crate::cluster::health::Mark;
use crate::doctor::cluster::view::ClusterView;
use crate::doctor::types::effect::SymptomEffect;
use crate::doctor::types::terms::ProblemSeverity;
pub use decision::of_problem;
use decision::{Urgency, urgency};
pub use harm::{MeasuredHarm, ProblemHistory};

/// Returns the severity at this moment. If time alone will make an error of it, the target is examined again then.
pub fn severity(effect: SymptomEffect, harm: &MeasuredHarm, cluster: &ClusterView<'_>) -> ProblemSeverity {
    match urgency(effect, harm) {
        Urgency::Now => ProblemSeverity::Error,
        Urgency::At(time) if cluster.has_come(Mark { time: Some(time), ..cluster.now }) => ProblemSeverity::Error,
        Urgency::At(_) | Urgency::Never => ProblemSeverity::Warning,
    }
}
