//! Fills in the variables that have the same value in every allocation of a group.

use raftscope_client::hiding::name_hints::suggests_credential;

use super::BlockOwner;

/// A longer value is no part of a host name, and copying it for each use could take any amount of memory.
const LONGEST_VALUE: usize = 253;

impl<'j> BlockOwner<'j> {
    /// Fills in the variables that the job itself decides, and leaves any other variable as it is written.
    pub(super) fn interpolate(self, mut text: &str) -> String {
        let mut filled = String::new();
        while let Some((before, rest)) = text.split_once("${")
            && let Some((variable, after)) = rest.split_once('}')
        {
            match self.value_of(variable).filter(|value| value.len() <= LONGEST_VALUE) {
                Some(value) => filled.extend([before, value]),
                None => filled.extend([before, "${", variable, "}"]),
            }
            text = after;
        }
        filled + text
    }

    fn value_of(self, variable: &str) -> Option<&'j str> {
        match variable {
            "NOMAD_JOB_ID" => self.job()["ID"].as_text(),
            "NOMAD_JOB_NAME" => self.job()["Name"].as_text(),
            "NOMAD_NAMESPACE" => Some(self.namespace()),
            "NOMAD_REGION" => Some(self.group.job().region()),
            "NOMAD_GROUP_NAME" => Some(self.group.name()),
            "NOMAD_TASK_NAME" => Some(self.task?.name()),
            _ => {
                // The name of a service is printed and stored, so it must not take in a value that may be a credential.
                let key = variable.strip_prefix("NOMAD_META_").filter(|key| !suggests_credential(key.as_bytes()))?;
                let mut pairs =
                    [self.row(), self.group.row(), self.job()].into_iter().flat_map(|row| row["Meta"].fields());
                let (_, value) = pairs.find(|(name, _)| name.eq_ignore_ascii_case(key))?;
                value.as_text()
            }
        }
    }
}
