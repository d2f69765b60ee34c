//! What a page of Nomad's UI and its time bar show, and what the page asks for.

use regex_lite::Regex;
use serde_json::{Value, json};

use crate::agent::{eventually, text as field};
use crate::browser::Browser;
use crate::served_ui::ServedUi;

/// Hides live statistics, and reads the rest of the page without its menu.
const TEXT: &str = "(() => {
  document.querySelectorAll('.primary-metric').forEach((e) => { e.style.visibility = 'hidden'; });
  return document.querySelector('.page-column.is-right')?.innerText ?? '';
})()";

pub const BAR: &str = "document.getElementById('raftscope').shadowRoot";

pub fn browser() -> Browser {
    let mut browser = Browser::start();
    browser.resize(1400, 900);
    browser
}

/// Without relative times, and the dots of statistics that are still awaited.
pub fn text(browser: &mut Browser) -> String {
    let text = browser.eval(TEXT);
    let text =
        Regex::new(r"(a few|an?|\d+) (second|minute)s? ago|…|\.\.\.").unwrap().replace_all(text.as_str().unwrap(), "");
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[track_caller]
pub fn await_text(browser: &mut Browser, words: &str) {
    let found = eventually(|| text(browser).contains(words).then_some(()));
    assert!(found.is_some(), "the page lacks {words:?}:\n{}", text(browser));
}

#[track_caller]
pub fn await_bar_text(browser: &mut Browser, words: &str) {
    let mut text = || browser.eval(&format!("{BAR}.getElementById('bar').innerText")).to_string();
    let found = eventually(|| text().contains(words).then_some(()));
    assert!(found.is_some(), "the time bar lacks {words:?}:\n{}", text());
}

/// Runs a script that leads to another moment, and waits for its page.
pub fn step(browser: &mut Browser, script: &str) {
    browser.load_by("Runtime.evaluate", json!({"expression": script}));
}

/// Nothing was thrown or asked of another address, and only what no log holds was refused.
#[track_caller]
pub fn assert_no_trouble(browser: &mut Browser, ui: &ServedUi) {
    assert_eq!(browser.events("Runtime.exceptionThrown"), [Value::Null; 0]);
    assert_eq!(browser.events("Log.entryAdded").iter().find(|event| event["entry"]["source"] == "rendering"), None);
    assert_only_own_requests(browser, ui);
    for event in browser.events("Network.responseReceived") {
        let url = field(&event["response"], "url");
        let status = event["response"]["status"].as_u64().unwrap();
        assert!(
            status < 400 || status == 404 && !url.contains("/v1/") || status == 501 && url.contains("/v1/client/"),
            "{status} {url}"
        );
    }
}

#[track_caller]
pub fn assert_only_own_requests(browser: &mut Browser, ui: &ServedUi) {
    let requests = browser.events("Network.requestWillBeSent");
    let urls: Vec<_> = requests.iter().map(|event| field(&event["request"], "url")).collect();
    assert!(urls.iter().any(|url| url.contains("/v1/")));
    let own = format!("http://{}/", ui.host());
    assert!(urls.iter().all(|url| url.starts_with(&own) || url.starts_with("data:")), "{urls:#?}");
    let blocked = browser
        .events("Log.entryAdded")
        .into_iter()
        .find(|event| event.to_string().contains("Content Security Policy"));
    assert_eq!(blocked, None);
}
