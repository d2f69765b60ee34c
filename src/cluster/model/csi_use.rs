//! Reads from the JSON of Nomad's API what a job has to do with CSI, without building the row of the job.

use serde_json::Value;

#[derive(Default)]
pub struct CsiUse {
    /// The sources of the CSI volumes that its groups ask for.
    sources: Vec<String>,
    runs_plugin: bool,
}

impl CsiUse {
    /// Returns `None` if the job neither asks for a CSI volume nor runs a plugin.
    pub fn of(job: &Value) -> Option<Self> {
        let mut usage = CsiUse::default();
        for group in job["TaskGroups"].as_array()? {
            let volumes = group["Volumes"].as_object().into_iter().flat_map(|volumes| volumes.values());
            let sources =
                volumes.filter(|volume| volume["Type"] == "csi").filter_map(|volume| volume["Source"].as_str());
            usage.sources.extend(sources.map(str::to_owned));
            let mut tasks = group["Tasks"].as_array().into_iter().flatten();
            usage.runs_plugin |= tasks.any(|task| task["CSIPluginConfig"].is_object());
        }
        (usage.runs_plugin || !usage.sources.is_empty()).then_some(usage)
    }

    /// Returns true if the job asks for this volume, or would with another value of `per_alloc`.
    pub fn may_ask_for(&self, volume: &str) -> bool {
        let mut suffixes = self.sources.iter().filter_map(|source| volume.strip_prefix(source));
        suffixes.any(|suffix| suffix.is_empty() || suffix.starts_with('['))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_source_stands_for_its_volume_and_for_those_of_each_allocation() {
        let job = |kind| json!({"TaskGroups": [{"Volumes": {"a": {"Type": kind, "Source": "data"}}}]});
        let usage = CsiUse::of(&job("csi")).unwrap();
        assert!(usage.may_ask_for("data") && usage.may_ask_for("data[2]") && !usage.may_ask_for("database"));
        assert!(CsiUse::of(&job("host")).is_none());
    }
}
