//! Which writes of a variable reach a task through its templates.

use jiff::ToSpan;
use serde_json::json;

use super::printed;
use crate::support::story::{Story, service};
use crate::support::transcript::snapshot;

#[test]
fn a_leading_slash_is_no_part_of_the_path_of_a_variable() {
    snapshot!(printed("doctor slash", "reports/variable-with-leading-slash/raft.tar.xz"));
}

/// Only the problem of `watching` has a cause.
#[test]
fn a_write_does_not_reach_a_running_task_through_a_template_with_once() {
    let evidence = "reports/settings-that-are-off/raft.tar.xz";
    snapshot!(printed("doctor frozen", evidence) + &printed("doctor watching", evidence));
}

#[test]
fn a_write_reaches_a_later_allocation_through_a_template_with_once() {
    let template = json!({"EmbeddedTmpl": "{{ nomadVar `/config//db/` }}", "ChangeMode": "restart", "Once": true});
    for is_replaced in [false, true] {
        let mut story = Story::new();
        story.add_root_key("key").put_variable("config/db", "key");
        let mut alloc = story.start_job(&service("web").task(json!({"Templates": [template]})));
        story.wait(1.hour()).put_variable("config/db", "key").wait(10.seconds());
        if is_replaced {
            alloc = story.stop(alloc).shut_down(alloc).replace(alloc, "ash");
            story.start(alloc);
        } else {
            story.restart_on_request(alloc);
        }
        let text = story.fail(alloc).wait(2.minutes()).answer_to(&["doctor", "web"]).stdout;
        assert_eq!(text.contains("config/db"), is_replaced, "{text}");
    }
}
