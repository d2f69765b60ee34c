//! Answers the API's requests for evaluations.

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;

use super::reply::{ApiError, ApiResult};
use super::{ApiCall, stub_of};
use crate::fsm::id::Id;
use crate::fsm::row::Eval;
use crate::rows::{Row, StateRow};

/// The fields of an evaluation's stub, which is the short form that `RelatedEvals` shows.
const STUB: &str = "ID Namespace Priority Type TriggeredBy JobID NodeID DeploymentID Status StatusDescription \
                    WaitUntil NextEval PreviousEval BlockedEval CreateIndex ModifyIndex CreateTime ModifyTime";

pub(super) fn list(call: &ApiCall<'_>) -> ApiResult {
    let request = call.request;
    let evals = call.state.evals().filter(|eval| {
        request.matches_namespace(&eval.job)
            && request.matches_id(&eval.id)
            && request.text("job").is_none_or(|job| *eval.job.id == *job)
            && request.text("status").is_none_or(|status| eval.status == status)
    });
    call.reply_page(evals, |eval| call.page_token(&eval.id, eval.indexes), |eval| build(call, eval))
}

pub(super) fn of_job(call: &ApiCall<'_>, id: &str) -> ApiResult {
    let mut evals: Vec<_> = call.state.evals_of(&call.request.job_key(id)).cloned().collect();
    evals.sort_by(|a, b| (a.status.as_str(), &a.id).cmp(&(b.status.as_str(), &b.id)));
    call.reply_list(evals.iter().map(|eval| build(call, eval)))
}

pub(super) fn read(call: &ApiCall<'_>, id: &str) -> ApiResult {
    let eval = call.state.eval(&Id::new(id)).ok_or(ApiError::NotFound("eval"))?;
    // `nomad eval status -monitor` polls without a blocking query.
    if !eval.is_terminal() {
        call.count_poll()?;
    }
    let mut row = build(call, eval)?;
    if call.request.flag("related")? {
        row.set("RelatedEvals", related(call, &row)?);
    }
    call.reply(&row)
}

fn build(call: &ApiCall<'_>, eval: &Arc<Eval>) -> ApiResult<Row> {
    call.build(StateRow::Eval(eval.clone()))
}

/// Returns the stubs of all evaluations that are linked to `eval`, directly or through others, with the nearest first.
fn related(call: &ApiCall<'_>, eval: &Row) -> ApiResult<Row> {
    let links = |eval: &Row| ["NextEval", "PreviousEval", "BlockedEval"].map(|key| Id::new(eval.text(key)));
    let mut seen = HashSet::from([Id::new(eval.text("ID"))]);
    let mut queue = VecDeque::from(links(eval));
    let mut stubs = Vec::new();
    while let Some(id) = queue.pop_front() {
        let Some(linked) = call.state.eval(&id) else { continue };
        if seen.insert(id) {
            let row = build(call, linked)?;
            queue.extend(links(&row));
            stubs.push(stub_of(&row, STUB));
        }
    }
    Ok(if stubs.is_empty() { Row::Null } else { Row::List(stubs) })
}
