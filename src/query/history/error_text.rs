//! Compares an error that somebody pasted with the error of a refused request. Servers and raftscope can word the same
//! error differently, so the comparison has several grades, and only the best one that occurs counts.

use super::error_words::{ErrorWords, operation_words, plain_words};
use crate::cluster::acts::{Act, Action, RefusedRequest};
use crate::cluster::words::kind;

/// Words of an error, a whole line of a server's log, or what Nomad's command line printed.
#[derive(Clone, Debug)]
pub(crate) struct ErrorText {
    words: ErrorWords,
    /// The error without case and punctuation.
    plain: String,
    /// True if the error was quoted in a log line, so that its last word is not cut off.
    is_whole: bool,
    /// What failed according to the log line, as in `CSIVolumeDeregister failed`.
    operation: Vec<String>,
    /// The field `job` of the log line.
    job: Option<String>,
}

/// How well a pasted error fits a refused request. A greater value is a better fit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ErrorFit {
    similarity: Similarity,
    is_same_operation: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Similarity {
    /// The errors are about the same object, and share some words.
    Similar,
    /// The text begins or ends inside a word of the error.
    CutOff,
    /// The errors have the same words in the same order, or all significant words in any order.
    Same,
}

impl ErrorText {
    pub fn new(text: &str) -> Self {
        // A log line has the error in quotes, and escapes the quotes and line breaks within.
        let text = text.replace("\\\"", "'").replace("\\n", " ").replace("\\t", " ");
        let quoted = ["error=\"", "\"error\":\""].iter().find_map(|key| text.split_once(key)?.1.split_once('"'));
        let (error, fields) = quoted.unwrap_or_else(|| (unwrapped(&text), ""));
        let operation = ["nomad.fsm: ", "\"@message\":\""].iter().find_map(|key| text.split_once(key));
        let operation = operation.and_then(|(_, rest)| rest.split_once(" failed"));
        let job = fields.split_whitespace().find_map(|field| field.strip_prefix("job="));
        ErrorText {
            words: ErrorWords::of(error),
            plain: plain_words(error),
            is_whole: quoted.is_some(),
            operation: operation.map(|(name, _)| operation_words(name)).unwrap_or_default(),
            // A name with spaces is in quotes.
            job: job.filter(|job| !job.starts_with('"')).map(str::to_owned),
        }
    }

    /// Returns `None` unless the act is a request that can have ended with this error. `message_type` is the name of
    /// the type of the act's entry, or empty.
    pub fn fit(&self, act: &Act, message_type: &str) -> Option<ErrorFit> {
        let target = act.target();
        let error = match &act.action {
            Action::Refused(RefusedRequest { error, job, .. }) => {
                if let (Some(refused_job), Some(logged_job)) = (job, &self.job)
                    && *refused_job.id != **logged_job
                {
                    return None;
                }
                &**error
            }
            Action::Released(event) if event.kind == kind::REFUSED => event.error(),
            _ => return None,
        };
        let subject = if target.object.is_empty() { &target.job } else { &target.object };
        let operation = operation_words(message_type);
        let is_same_operation = !operation.is_empty() && operation.iter().all(|word| self.operation.contains(word));
        Some(ErrorFit { similarity: self.similarity(error, subject, is_same_operation)?, is_same_operation })
    }

    /// `subject` is the name of the object that the request is about, or empty.
    fn similarity(&self, error: &str, subject: &str, is_same_operation: bool) -> Option<Similarity> {
        // raftscope can add an ID in brackets, and a program can wrap the server's error in its own words.
        let servers = ErrorWords::of(error.rsplit_once(" (").map_or(error, |(servers, _)| servers));
        let line = format!("request refused: {error}");
        let error_words = ErrorWords::of(error);
        let operation = is_same_operation.then_some(&*self.operation);
        if ErrorWords::of(&line).quotes(&self.words)
            || self.words.quotes(&servers)
            || error_words.rewords(&self.words, subject)
        {
            Some(Similarity::Same)
        } else if !self.is_whole && !self.plain.is_empty() && plain_words(&line).contains(&self.plain) {
            Some(Similarity::CutOff)
        } else {
            error_words.resembles(&self.words, subject, operation).then_some(Similarity::Similar)
        }
    }
}

/// Extracts the error from a log line that has it without quotes, or from `Unexpected response code: 500 (…)`.
fn unwrapped(text: &str) -> &str {
    let response = || Some(text.split_once("response code: ")?.1.split_once('(')?.1);
    text.split_once("error=").map(|(_, error)| error).or_else(response).unwrap_or(text)
}

/// Keeps the acts with the best fit.
pub(crate) fn best_fitting(acts: Vec<(ErrorFit, Act)>) -> Vec<Act> {
    let best = acts.iter().map(|(fit, _)| *fit).max();
    acts.into_iter().filter(|(fit, _)| Some(*fit) == best).map(|(_, act)| act).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const IN_USE: &str = "volume default/orders-data is in use";

    fn similarity(pasted: &str, error: &str) -> Option<Similarity> {
        ErrorText::new(pasted).similarity(error, "orders-data", pasted.contains("nomad.fsm"))
    }

    #[test]
    fn the_order_of_words_and_the_wrapping_do_not_matter() {
        for pasted in [
            "volume in use: orders-data",
            "volume in use",
            r#"2026-12-25T18:23:39.001Z [ERROR] nomad.fsm: CSIVolumeDeregister failed: error="volume in use: orders-data""#,
            r#"{"@level":"error","@message":"CSIVolumeDeregister failed","error":"volume in use: orders-data"}"#,
            "Error deregistering volume: Unexpected response code: 500 (rpc error: volume in use: orders-data)",
        ] {
            assert_eq!(similarity(pasted, IN_USE), Some(Similarity::Same), "{pasted}");
        }
        assert_eq!(similarity("alloc not found", "allocation 0a1b2c3d does not exist"), Some(Similarity::Same));
    }

    #[test]
    fn another_name_or_reason_does_not_match() {
        for pasted in [
            "volume in use: orders",
            "volume in use: wiki-data",
            "volume not found: orders-data",
            r#"nomad.fsm: CSIVolumeDeregister failed: error="volume not found: orders-data""#,
            r#"nomad.fsm: CSIVolumeDeregister failed: error="volume in use: orders""#,
            "volume not in use: orders-data",
            "volume in use: shop/orders-data",
            "the, of",
            "",
        ] {
            assert_eq!(similarity(pasted, IN_USE), None, "{pasted}");
        }
        assert_eq!(similarity("job not found", r#"job "web" version 9 not found"#), None);
        let longer_name = ErrorText::new("volume not found: orders-data");
        assert_eq!(longer_name.similarity("volume not found: orders", "orders", false), None);
    }

    #[test]
    fn other_words_about_the_same_object_are_similar() {
        let error = "volume default/orders-data is another one: its identity cannot be changed";
        assert_eq!(similarity("volume identity cannot be updated: orders-data", error), Some(Similarity::Similar));
        assert_eq!(similarity("volume identity cannot be updated: wiki", error), None);
    }
}
