//! Reads the acts for evaluations and deployments that an entry removes from the state.

use super::ActReader;
use super::requests::Request;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{Action, DeploymentAction, EvalAction, JobPart, PartRemoval};
use crate::entry::message::Message;
use crate::entry::wire::WireText;
use crate::fsm::id::Id;

impl ActReader<'_> {
    pub(super) fn read_removals(&mut self, request: &Request<'_>) {
        let mut evals = Vec::new();
        let mut deployments = Vec::new();
        match (request.replayed, request.message) {
            (Some(entry), _) => {
                let gone = entry.net.evals.iter().filter(|row| row.after.is_none()).filter_map(|row| row.before);
                evals.extend(gone.map(|eval| JobPart::of(&eval.id, &eval.job)));
                let gone = entry.net.deployments.iter().filter(|row| row.after.is_none()).filter_map(|row| row.before);
                deployments.extend(gone.map(|deployment| JobPart::of(&deployment.id, &deployment.job)));
            }
            (None, Message::EvalDelete(delete)) => evals = self.forget_parts(&delete.evals),
            (None, Message::DeploymentDelete(delete)) => deployments = self.forget_parts(&delete.deployments),
            (None, _) => {}
        }
        let how = match request.message {
            Message::JobDeregister(_) => PartRemoval::Purged,
            Message::EvalDelete(delete) if delete.user_initiated || !delete.filter.is_empty() => PartRemoval::Deleted,
            _ => PartRemoval::Collected,
        };
        let deployments = deployments.into_iter().map(|part| Action::Deployment(part, DeploymentAction::Removed(how)));
        let removed = EvalAction { removed: Some(how), ..EvalAction::default() };
        for action in deployments.chain(evals.into_iter().map(|part| Action::Eval(part, removed.clone()))) {
            let sender = if how == PartRemoval::Collected { Sender::Server } else { self.sender(request) };
            self.add(sender, action);
        }
    }

    /// Forgets the jobs of these evaluations or deployments, and returns each with its job if an earlier entry named
    /// it.
    fn forget_parts(&mut self, ids: &[WireText<'_>]) -> Vec<JobPart> {
        ids.iter().map(|id| Id::new(id)).map(|id| JobPart { job: self.inferred.owners.remove(&id), id }).collect()
    }
}
