//! What raftscope adds to the pages of a recorded night: the diagnosis, the keys, and the reasons for missing data.

use serde_json::{Value, json};

use super::page::{self, BAR};
use super::start_ui;
use crate::agent::eventually;
use crate::browser::Browser;

const VERDICT: &str = "document.getElementById('raftscope-verdict')?.shadowRoot.getElementById('verdict').innerText";

#[track_caller]
fn await_words(browser: &mut Browser, expression: &str, words: &str) {
    let found = eventually(|| browser.eval(expression).to_string().contains(words).then_some(()));
    assert!(found.is_some(), "{expression} lacks {words:?}: {}", browser.eval(expression));
}

fn key_down(key: &str) -> Value {
    json!({"type": "rawKeyDown", "key": key})
}

#[test]
#[ignore = "needs Nomad 1.11.3 and Chromium"]
fn a_row_opens_its_job_whose_page_has_the_verdict_and_steps_by_key() {
    let log = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/vault-night/server.tar.gz");
    let ui = start_ui("1.11.3", &["--until", "1600", log]);
    let browser = &mut page::browser();
    browser.visit(&ui.url);
    page::await_bar_text(browser, "open incidents");
    let marked = "[...document.querySelectorAll('[data-raftscope-problem=error]')].map((link) => link.pathname)";
    await_words(browser, marked, "/ui/jobs/geo@shop");
    browser.eval(&format!("{BAR}.getElementById('show-incidents').click()"));
    page::await_bar_text(browser, "entry 411 or earlier");
    browser.picture("ui-incidents");

    let rows = format!("[...{BAR}.querySelectorAll('#incidents > article')]");
    page::step(browser, &format!("{rows}.find((row) => row.innerText.includes('shop/cart ')).click()"));
    assert_eq!(browser.eval("location.pathname + location.search"), "/ui/jobs/cart@shop?at=1600");
    await_words(browser, VERDICT, "shop/cart is crash-looping");
    page::await_text(browser, "5a8460a5");
    await_words(browser, "document.querySelector('.allocation-row').innerText", "seconds ago");
    assert_eq!(browser.eval(&format!("{BAR}.getElementById('notices').innerText")), "");
    let disabled = "[...document.querySelectorAll('button:disabled')].map((button) => button.innerText.trim())";
    assert_eq!(browser.eval(disabled), json!(["Exec", "Stop Job"]));
    browser.picture("ui-verdict");

    // If the key in the field had stepped too, the page would end at entry 1599 or 1600.
    let pages = browser.eval("history.length");
    browser.eval(&format!("{BAR}.getElementById('typed').focus()"));
    browser.press("ArrowLeft");
    browser.eval(&format!("{BAR}.getElementById('typed').blur()"));
    browser.load_by("Input.dispatchKeyEvent", key_down("ArrowRight"));
    await_words(browser, VERDICT, "entry 1601");
    assert_eq!(browser.eval("history.length"), pages);
    page::assert_no_trouble(browser, &ui);

    page::await_text(browser, "5a8460a5");
    browser.eval("document.querySelector('.allocation-row a.is-primary').click()");
    page::await_text(browser, "Files");
    assert_eq!(browser.eval(VERDICT), Value::Null);
    browser.eval("document.querySelector('a[href*=\"/fs\"]').click()");
    await_words(browser, "document.querySelector('.error-message')?.innerText", "does not hold task logs or files");

    browser.visit(&format!("http://{}/ui/variables/var/nomad/jobs/i18n@shop?at=1000", ui.host()));
    await_words(browser, VERDICT, "last written by ines at 2026-12-26 11:18:09 UTC, entry 983");
}
