//! An act that may explain a symptom, with the evidence for and against it. Ledgers store it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::cause::{CauseLink, ProblemCause};
use super::evidence::CauseEvidence;
use crate::doctor::cluster::acts::KnownAct;
use crate::doctor::cluster::versions::JobVersion;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Candidate {
    pub act: KnownAct,
    /// The version that the act made, if it updated the job that has the symptom.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<u64>,
    /// The name of the provider, such as `prod/db`, if the act hit that job, and its outage caused the symptom.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub through: Option<String>,
    /// The steps from the act to the symptom. They are for the reader, and the decision ignores them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<CauseLink>,
    pub evidence: BTreeSet<CauseEvidence>,
}

impl From<KnownAct> for Candidate {
    fn from(act: KnownAct) -> Self {
        Candidate { act, version: None, through: None, links: Vec::new(), evidence: BTreeSet::new() }
    }
}

impl Candidate {
    pub fn new(act: KnownAct, evidence: CauseEvidence) -> Self {
        Candidate::from(act).with(evidence)
    }

    /// Proposes a version for a symptom of its own job. A job's first registration is never a candidate.
    pub fn update(version: JobVersion<'_>, evidence: CauseEvidence) -> Option<Self> {
        (version.number() > 0)
            .then(|| Candidate { version: Some(version.number()), ..Candidate::new(version.act(), evidence) })
    }

    /// Proposes the act of a cause again. It returns `None` if an older release stored only the text of the cause.
    pub fn of_cause(cause: &ProblemCause, evidence: CauseEvidence) -> Option<Self> {
        let ProblemCause { index, time, by, accessor, version, through, act, links, operation, .. } = cause.clone();
        let act = KnownAct { index, time, by, accessor, label: None, what: act?, operation };
        Some(Candidate { act, version, through, links, evidence: [evidence].into() })
    }

    pub fn has(&self, evidence: CauseEvidence) -> bool {
        self.evidence.contains(&evidence)
    }

    /// Adds the evidence, and the link by which JSON shows it, if it has one.
    pub fn add(&mut self, evidence: CauseEvidence) {
        if !self.evidence.insert(evidence) {
            return;
        }
        match evidence {
            CauseEvidence::NamedInError => self.links.push(CauseLink::NamedInError),
            CauseEvidence::OldVersionStarts => self.links.push(CauseLink::OldVersionWorks),
            CauseEvidence::TemplateRestart => self.links.push(CauseLink::TemplateRestart),
            CauseEvidence::NewOnNode => self.links.push(CauseLink::NewOnNode),
            _ => {}
        }
    }

    pub fn with(mut self, evidence: CauseEvidence) -> Self {
        self.add(evidence);
        self
    }

    /// Adds the evidence only if `holds` is true.
    pub fn with_if(self, holds: bool, evidence: CauseEvidence) -> Self {
        if holds { self.with(evidence) } else { self }
    }

    /// Adds the next step towards the symptom.
    pub fn linked(mut self, link: CauseLink) -> Self {
        self.links.push(link);
        self
    }
}
