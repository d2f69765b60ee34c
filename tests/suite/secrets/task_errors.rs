//! The error of a task can quote a credential that is in no job.

use crate::support::story::{Story, service};

#[test]
fn a_labelled_credential_is_hidden_in_either_kind_of_quotes() {
    let mut story = Story::new();
    let web = story.submit(&service("web")).place("web", "ash");
    for login in [r#"password: "sesame""#, "password: 'sesame'", "{'token': 'sesame'}"] {
        story.fail_to_start(web, &format!("the login with {login} was refused"));
    }
    let printed = story.answer_to(&["logs", "--json"]).stdout;
    assert!(printed.contains("was refused") && !printed.contains("sesame"), "{printed}");
}
