//! Task events, with the words and fields that the recordings of real clients have.

use jiff::Timestamp;
use serde::{Serialize, Serializer};
use serde_json::{Value, json};

use crate::fleet::plan::SECOND;

/// A time that is sent in the binary form of Go's `time.Time`.
#[derive(Clone, Copy)]
pub struct WireTime(Timestamp);

impl WireTime {
    pub fn now() -> Self {
        WireTime(Timestamp::now())
    }
}

impl Serialize for WireTime {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        const FORMAT_VERSION: [u8; 1] = [1];
        const SECONDS_FROM_YEAR_1_TO_1970: i64 = 62_135_596_800;
        const UTC: [u8; 2] = [0xff, 0xff];
        let seconds = (self.0.as_second() + SECONDS_FROM_YEAR_1_TO_1970).to_be_bytes();
        let nanoseconds = self.0.subsec_nanosecond().to_be_bytes();
        serializer.serialize_bytes(&[&FORMAT_VERSION[..], &seconds, &nanoseconds, &UTC].concat())
    }
}

fn event(kind: &str, message: &str, mut fields: Value) -> Value {
    fields["Type"] = json!(kind);
    fields["DisplayMessage"] = json!(message);
    fields["Time"] = json!(Timestamp::now().as_nanosecond() as i64);
    fields
}

pub fn received() -> Value {
    event("Received", "Task received by client", json!({}))
}

pub fn task_setup() -> Value {
    let message = "Building Task Directory";
    event("Task Setup", message, json!({"Message": message, "Details": {"message": message}}))
}

pub fn setup_failure(error: &str) -> Value {
    let message = format!("failed to setup alloc: {error}");
    event("Setup Failure", &message, json!({"FailsTask": true, "Details": {"fails_task": "true"}}))
}

pub fn downloading(image: &str) -> Value {
    event("Driver", "Downloading image", json!({"DriverMessage": "Downloading image", "Details": {"image": image}}))
}

fn driver_failure(error: &str) -> Value {
    event("Driver Failure", error, json!({"DriverError": error, "Details": {"driver_error": error}}))
}

pub fn pull_failure(image: &str, error: &str) -> Value {
    driver_failure(&format!("Failed to pull `{image}`: {error}"))
}

/// The error of a pull from a registry that wants a login.
pub fn login_error(image: &str) -> String {
    let (repository, tag) = image.rsplit_once(':').unwrap();
    let (registry, name) = repository.split_once('/').unwrap();
    let url = format!("https://{registry}/v2/{name}/manifests/{tag}");
    format!("Error response from daemon: Head \"{url}\": no basic auth credentials")
}

pub fn create_failure(error: &str) -> Value {
    driver_failure(&format!("failed to create container: Error response from daemon: {error}"))
}

pub fn start_failure(error: &str) -> Value {
    let container = [(); 4].map(|()| format!("{:016x}", getrandom::u64().unwrap())).concat();
    driver_failure(&format!(
        "Failed to start container {container}: Error response from daemon: failed to create shim task: \
         OCI runtime create failed: runc create failed: unable to start container process: {error}: unknown"
    ))
}

pub fn docker_unreachable() -> Value {
    let error = "Cannot connect to the Docker daemon at unix:///var/run/docker.sock. Is the docker daemon running?";
    driver_failure(&format!("failed to fetch docker daemon info: {error}"))
}

pub fn started() -> Value {
    event("Started", "Task started by client", json!({}))
}

pub fn terminated(code: u8, is_out_of_memory: bool) -> Value {
    match (code, is_out_of_memory) {
        (0, _) => exit(0, false, None),
        (_, true) => exit(code, true, Some("OOM Killed")),
        (_, false) => exit(code, false, Some(&format!("Docker container exited with non-zero exit code: {code}"))),
    }
}

pub fn docker_died() -> Value {
    exit(0, false, Some("unexpected EOF"))
}

fn exit(code: u8, is_out_of_memory: bool, reason: Option<&str>) -> Value {
    let mut details = json!({"exit_code": code.to_string(), "signal": "0", "oom_killed": is_out_of_memory.to_string()});
    let Some(reason) = reason else {
        return event("Terminated", &format!("Exit Code: {code}"), json!({"Details": details}));
    };
    details["exit_message"] = json!(reason);
    let message = format!("Exit Code: {code}, Exit Message: \"{reason}\"");
    event("Terminated", &message, json!({"ExitCode": code, "Message": reason, "Details": details}))
}

pub fn restarting(seconds: u32, reason: &str) -> Value {
    let delay = u64::from(seconds) * SECOND;
    let details = json!({"restart_reason": reason, "start_delay": delay.to_string()});
    let fields = json!({"RestartReason": reason, "StartDelay": delay, "Details": details});
    event("Restarting", &format!("Task restarting in {seconds}s"), fields)
}

pub fn out_of_attempts(attempts: u32) -> Value {
    if attempts == 0 {
        return not_restarting("Policy allows no restarts");
    }
    not_restarting(&format!("Exceeded allowed attempts {attempts} in interval 30m0s and mode is \"fail\""))
}

pub fn unrecoverable() -> Value {
    not_restarting("Error was unrecoverable")
}

fn not_restarting(reason: &str) -> Value {
    let details = json!({"restart_reason": reason, "fails_task": "true"});
    event("Not Restarting", reason, json!({"RestartReason": reason, "FailsTask": true, "Details": details}))
}

pub fn template_changed() -> Value {
    event("Restart Signaled", "Template with change_mode restart re-rendered", json!({}))
}

pub fn template_waits(dependency: &str) -> Value {
    event("Template", &format!("Missing: {dependency}"), json!({"Details": {}}))
}

pub fn template_failure(error: &str) -> Value {
    let fields = json!({"FailsTask": true, "Details": {"fails_task": "true"}});
    event("Killing", &format!("Template failed: {error}"), fields)
}

pub fn sibling_failed(sibling: &str) -> Value {
    let fields = json!({"FailedSibling": sibling, "Details": {"failed_sibling": sibling}});
    event("Sibling Task Failed", &format!("Task's sibling \"{sibling}\" failed"), fields)
}

pub fn unhealthy(message: &str) -> Value {
    event("Alloc Unhealthy", message, json!({"Message": message, "Details": {"message": message}}))
}

pub fn reconnected() -> Value {
    event("Reconnected", "Client reconnected", json!({"Details": {}}))
}

pub fn killing() -> Value {
    let fields = json!({"KillTimeout": 5 * SECOND, "Details": {"kill_timeout": "5s"}});
    event("Killing", "Sent interrupt. Waiting 5s before force killing", fields)
}

pub fn killed() -> Value {
    event("Killed", "Task successfully killed", json!({}))
}
