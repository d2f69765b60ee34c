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

pub fn driver_failure(error: &str) -> Value {
    event("Driver Failure", error, json!({"DriverError": error, "Details": {"driver_error": error}}))
}

pub fn started() -> Value {
    event("Started", "Task started by client", json!({}))
}

pub fn terminated(code: u8, is_out_of_memory: bool) -> Value {
    let mut details = json!({"exit_code": code.to_string(), "signal": "0", "oom_killed": is_out_of_memory.to_string()});
    let reason = match (code, is_out_of_memory) {
        (0, _) => return event("Terminated", "Exit Code: 0", json!({"Details": details})),
        (_, true) => "OOM Killed".to_owned(),
        (_, false) => format!("Docker container exited with non-zero exit code: {code}"),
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

pub fn not_restarting(attempts: u32) -> Value {
    let reason = format!("Exceeded allowed attempts {attempts} in interval 30m0s and mode is \"fail\"");
    let details = json!({"restart_reason": reason, "fails_task": "true"});
    event("Not Restarting", &reason, json!({"RestartReason": reason, "FailsTask": true, "Details": details}))
}

pub fn template_changed() -> Value {
    event("Restart Signaled", "Template with change_mode restart re-rendered", json!({}))
}

pub fn template_failure(error: &str) -> Value {
    let fields = json!({"FailsTask": true, "Details": {"fails_task": "true"}});
    event("Killing", &format!("Template failed: {error}"), fields)
}

pub fn sibling_failed(sibling: &str) -> Value {
    let fields = json!({"FailedSibling": sibling, "Details": {"failed_sibling": sibling}});
    event("Sibling Task Failed", &format!("Task's sibling \"{sibling}\" failed"), fields)
}

pub fn unhealthy() -> Value {
    let message = "Unhealthy because of failed task";
    event("Alloc Unhealthy", message, json!({"Message": message, "Details": {"message": message}}))
}

pub fn killing() -> Value {
    let fields = json!({"KillTimeout": 5 * SECOND, "Details": {"kill_timeout": "5s"}});
    event("Killing", "Sent interrupt. Waiting 5s before force killing", fields)
}

pub fn killed() -> Value {
    event("Killed", "Task successfully killed", json!({}))
}
