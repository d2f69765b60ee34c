//! The time bar, and what it adds to Nomad's pages.

use serde_json::json;

use super::page::{self, BAR};
use super::start_ui;
use crate::agent::eventually;
use crate::browser::Browser;
use crate::served_ui::ServedUi;

fn click(browser: &mut Browser, id: &str) {
    let button = format!("{BAR}.getElementById('{id}')");
    eventually(|| (browser.eval(&format!("{button}.disabled")) == false).then_some(()))
        .expect("the button is disabled");
    page::step(browser, &format!("{button}.click()"));
}

fn type_moment(browser: &mut Browser, text: &str) {
    browser.eval(&format!("{BAR}.getElementById('typed').select()"));
    browser.call("Input.insertText", json!({"text": text}));
}

pub fn steps_through_the_investigation(browser: &mut Browser, version: &str) {
    let ui = start_ui(version, &["--until", "1608", concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/horizontal_hey")]);
    browser.visit(&ui.url);
    page::await_text(browser, "horizontal_hey");
    browser.eval("document.querySelector('a[href*=\"/jobs/horizontal_hey\"]').click()");
    page::await_text(browser, "0 Pending 0 Running 12 Dead");
    page::await_bar_text(browser, "entry 1608");
    let url = browser.eval("location.href").as_str().unwrap().to_owned();
    assert!(url.ends_with("at=1608") && !url.contains("token"), "{url}");

    click(browser, "next-entry");
    page::await_text(browser, "1 Pending -1 Running 12 Dead");
    page::await_bar_text(browser, "about 2021-01-18 03:35:18 UTC");
    page::await_bar_text(browser, "1 open incident");
    assert_eq!(browser.eval("location.href"), url.replace("1608", "1609"));
    assert_eq!(browser.eval("document.title.startsWith('[Replay about 2021-01-18')"), true);
    page::assert_no_trouble(browser, &ui);

    type_moment(browser, "15:3O");
    browser.press("Enter");
    page::await_bar_text(browser, "Invalid time");
    type_moment(browser, "-1");
    browser.load_by("Input.dispatchKeyEvent", json!({"type": "keyDown", "key": "Enter", "text": "\r"}));
    page::await_text(browser, "-18 Running");
    assert_eq!(browser.eval("location.href"), url.replace("1608", "3045"));
}

/// The next act after `index` purged `web-huge`.
pub fn steps_through_acts(browser: &mut Browser, ui: &ServedUi, index: u64) {
    browser.visit(&format!("http://{}/ui/jobs/web-huge@default?at={index}", ui.host()));
    page::await_text(browser, "9,000,000 MiB");
    page::await_bar_text(browser, "open incident");
    click(browser, "next-act");
    page::await_bar_text(browser, "Bootstrap Token: web-huge purged");
    page::await_bar_text(browser, "The job web-huge does not exist at this moment");
    click(browser, "previous-act");
    page::await_text(browser, "9,000,000 MiB");
}

/// The page of an allocation links to its port, and the UI asks the node itself for logs.
pub fn stays_on_its_own_address(browser: &mut Browser, ui: &ServedUi, allocation: &str) {
    browser.visit(&format!("http://{}/ui/{allocation}", ui.host()));
    page::await_text(browser, "127.0.0.1:");
    let statistic = "getComputedStyle(document.querySelector('.primary-metric'), '::after').content";
    assert!(browser.eval(statistic).to_string().contains("does not hold live statistics"));
    assert_eq!(browser.eval("[...document.links].filter((a) => a.origin !== location.origin).map(String)"), json!([]));
    assert_eq!(browser.eval("document.querySelector('td a[title*=\"does not open\"]') !== null"), true);
    let stop = "fetch('/v1/job/web', {method: 'DELETE'}).then((response) => response.status)";
    assert_eq!(browser.eval(stop), 405);
    page::await_bar_text(browser, "read-only");
    browser.visit(&format!("http://{}/ui/{allocation}/server/logs", ui.host()));
    page::await_bar_text(browser, "does not hold task logs");
    page::assert_only_own_requests(browser, ui);
}
