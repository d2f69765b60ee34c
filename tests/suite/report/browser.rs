//! `report` in a real browser: what is seen without scrolling, what the mouse and the keyboard do, and that the page
//! neither complains nor asks for anything.

use std::path::{Path, PathBuf};

use serde_json::Value;
use tempfile::TempDir;

use crate::report::page::{log_of, page};
use crate::support::browser::Browser;
use crate::support::commands::fixture;

/// The page of a log as a file.
fn page_of(code: i32, path: &str, more: &[&str]) -> (TempDir, PathBuf) {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("report.html");
    std::fs::write(&file, page(code, path, more)).unwrap();
    (dir, file)
}

/// The texts that are seen in a window of 1280 by 800 pixels, joined.
const SEEN: &str = "(() => {
  const seen = [];
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (walker.nextNode()) {
    const node = walker.currentNode, parent = node.parentElement;
    if (!node.data.trim() || parent.closest('script, style, [hidden], title')) continue;
    if (!parent.checkVisibility({visibilityProperty: true})) continue;
    const range = document.createRange();
    range.selectNodeContents(node);
    const box = parent instanceof SVGElement ? parent.getBoundingClientRect() : range.getBoundingClientRect();
    if (box.width && box.top >= 0 && box.bottom <= innerHeight && box.left >= 0 && box.right <= innerWidth) seen.push(node.data.trim());
  }
  return seen.join(' ');
})()";

/// Labels of one chart that lie over each other.
const OVERLAPS: &str = "(() => {
  const bad = [];
  for (const chart of document.querySelectorAll('figure.chart, .ruler, .track')) {
    const texts = [...chart.querySelectorAll('svg text')].filter((t) => getComputedStyle(t).visibility !== 'hidden' && t.textContent.trim());
    const boxes = texts.map((t) => [t.textContent, t.getBoundingClientRect()]).filter(([, b]) => b.width > 0);
    boxes.forEach(([one, a], i) => boxes.slice(i + 1).forEach(([other, b]) => {
      const over = Math.min(a.right, b.right) - Math.max(a.left, b.left), deep = Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top);
      if (over > 1 && deep > 4) bad.push(one + ' / ' + other);
    }));
  }
  return bad.concat(document.documentElement.scrollWidth > innerWidth ? ['wider than the window'] : []);
})()";

fn no_complaints(browser: &mut Browser, file: &Path) {
    assert_eq!(browser.complaints(file), Vec::<String>::new());
}

#[test]
#[ignore = "needs Chromium"]
fn the_investigation_is_seen_without_scrolling() {
    let mut browser = Browser::start();
    let (_dir, file) = page_of(0, &fixture("horizontal_hey"), &[]);
    browser.resize(1280, 800);
    for scripts in [true, false] {
        browser.scripts(scripts);
        browser.open(&file);
        browser.scripts(true);
        let seen = browser.eval(SEEN);
        let seen = seen.as_str().unwrap().split_whitespace().collect::<Vec<_>>().join(" ");
        for expected in [
            "raftscope report on",
            "1 job is counted wrong now",
            "term 3 from 1561",
            "1609: Running −1",
            "Running is -18, should be 0",
            "with status \"running\" already set",
            "1561 3 leader election",
        ] {
            assert!(seen.contains(expected), "scripts {scripts}: {expected} is not seen:\n{seen}");
        }
        no_complaints(&mut browser, &file);
    }
}

#[test]
#[ignore = "needs Chromium"]
fn no_label_lies_over_another_at_any_width_and_in_any_light() {
    let mut browser = Browser::start();
    let mut cases = vec![
        ("horizontal_hey", 0),
        ("night-1/server.tar.gz", 0),
        ("oracles/real-2.0.5/s1", 0),
        ("oracles/compacted_mismatch", 0),
        ("oracles/reconcile_namesakes", 0),
    ];
    cases.extend([
        ("oracles/snapshot_already_drifted", 0),
        ("oracles/rejected_entries", 0),
        ("oracles/unknown_types", 3),
    ]);
    let mut sizes = vec![(500, 900), (1280, 800), (1920, 1080)];
    if !crate::support::full() {
        cases.truncate(2);
        sizes.truncate(1);
    }
    for (case, code) in cases {
        let (_dir, file) = page_of(code, &fixture(case), &[]);
        for &(width, height) in &sizes {
            for scheme in ["light", "dark"] {
                browser.prefer(scheme);
                browser.resize(width, height);
                browser.open(&file);
                assert_eq!(browser.eval(OVERLAPS), Value::Array(vec![]), "{case} at {width}, {scheme}");
                browser.picture(&format!("{}-{width}-{scheme}", case.replace('/', "-")));
                no_complaints(&mut browser, &file);
            }
        }
        let background = "getComputedStyle(document.body).backgroundColor";
        let dark = browser.eval(background);
        browser.prefer("light");
        assert_ne!(browser.eval(background), dark);
    }
}

#[test]
#[ignore = "needs Chromium"]
fn the_mouse_tells_index_term_and_entry_and_zooms() {
    let mut browser = Browser::start();
    let (_dir, file) = page_of(0, &fixture("horizontal_hey"), &[]);
    browser.resize(1280, 800);
    browser.open(&file);
    let chart = "document.querySelector('figure.chart')";
    let place = |browser: &mut Browser, index: u64| {
        let at = format!(
            "(() => {{ const b = {chart}.querySelector('svg.area').getBoundingClientRect(); return [b.left + b.width * ({index} - 1 + 0.5) / 3045, b.top + 60]; }})()"
        );
        let at = browser.eval(&at);
        (at[0].as_f64().unwrap(), at[1].as_f64().unwrap())
    };
    let readout = format!("{chart}.querySelector('.readout').textContent");
    let (x, y) = place(&mut browser, 1609);
    browser.mouse("mouseMoved", x, y);
    let told = browser.eval(&readout);
    assert_eq!(
        told,
        "2021-01-18 03:35:18 entry 1609, JobRegister: Pending 1, Running −1, Dead 12, horizontal_hey/periodic-1610940918"
    );
    let (x, y) = place(&mut browser, 1700);
    browser.mouse("mouseMoved", x, y);
    let told = browser.eval(&readout);
    let told = told.as_str().unwrap();
    assert!(told.contains("entry 1700: Pending 0, Running −2") && told.contains("since entry"), "{told}");

    let from = place(&mut browser, 1500);
    let to = place(&mut browser, 1800);
    browser.mouse("mousePressed", from.0, from.1);
    browser.mouse("mouseMoved", (from.0 + to.0) / 2.0, from.1);
    browser.mouse("mouseMoved", to.0, to.1);
    browser.mouse("mouseReleased", to.0, to.1);
    let shown = browser.eval(&format!("{chart}.querySelector('.shown').textContent"));
    let ends: Vec<i64> = shown.as_str().unwrap().split(" to ").map(|n| n.parse().unwrap()).collect();
    assert!((ends[0] - 1500).abs() < 8 && (ends[1] - 1800).abs() < 8, "{shown}");
    assert_eq!(browser.eval(OVERLAPS), Value::Array(vec![]));
    browser.picture("zoomed");
    browser.eval(&format!("{chart}.querySelector('button').click()"));
    assert_eq!(browser.eval(&format!("{chart}.querySelector('.shown').textContent")), "1 to 3045");
    no_complaints(&mut browser, &file);
}

#[test]
#[ignore = "needs Chromium"]
fn the_keyboard_reaches_everything() {
    let mut browser = Browser::start();
    let (_dir, file) = page_of(0, &fixture("horizontal_hey"), &[]);
    browser.resize(1280, 800);
    browser.open(&file);
    // Everything that can be used, in the order in which it stands, is what Tab comes to.
    browser.eval("[...document.querySelectorAll('a, button, summary, .wide')].filter((e) => e.checkVisibility()).forEach((e, i) => { e.dataset.order = i; })");
    let all = browser.eval("document.querySelectorAll('[data-order]').length").as_u64().unwrap();
    assert!(all > 12, "{all}");
    let mut reached = Vec::new();
    for _ in 0..all {
        browser.press("Tab");
        reached.push(browser.eval("Number(document.activeElement.dataset.order ?? -1)").as_u64());
        let outlined =
            "(() => { const s = getComputedStyle(document.activeElement); return s.outlineStyle !== 'none'; })()";
        assert_eq!(browser.eval(outlined), true, "the focus is seen");
    }
    assert_eq!(reached, (0..all).map(Some).collect::<Vec<_>>());

    // From a sentence to the entry, which was folded.
    browser.eval("document.querySelector('a[href=\"#entry-1609\"]').focus()");
    browser.press("Enter");
    assert_eq!(browser.eval("document.querySelector('#entry-1609 li').checkVisibility()"), true);
    no_complaints(&mut browser, &file);
}

#[test]
#[ignore = "needs Chromium"]
fn a_hostile_name_does_nothing_in_a_browser() {
    let mut browser = Browser::start();
    let name = "</script><script>window.owned=1</script><img src=x onerror='window.owned=2'>\"'&\u{202e}evil";
    let (_log, path) = log_of(name);
    let (_dir, file) = page_of(0, &path, &["--rules", "1.0.4"]);
    browser.resize(1280, 800);
    browser.open(&file);
    assert_eq!(browser.eval("typeof window.owned"), "undefined");
    assert_eq!(browser.eval("document.images.length"), 0);
    let end = browser.eval(
        "(() => { const b = document.querySelector('svg.area').getBoundingClientRect(); return [b.right - 1, b.top + 60]; })()",
    );
    browser.mouse("mouseMoved", end[0].as_f64().unwrap(), end[1].as_f64().unwrap());
    let told = browser.eval("document.querySelector('.readout').textContent");
    assert!(told.as_str().unwrap().contains("<img src=x onerror='window.owned=2'>"), "{told}");
    no_complaints(&mut browser, &file);
}

#[test]
#[ignore = "needs Chromium"]
fn a_printed_page_is_light_and_without_buttons() {
    let mut browser = Browser::start();
    let (_dir, file) = page_of(0, &fixture("horizontal_hey"), &[]);
    browser.resize(1280, 800);
    browser.prefer("dark");
    browser.open(&file);
    let media = serde_json::json!({"media": "print", "features": [{"name": "prefers-color-scheme", "value": "dark"}]});
    browser.call("Emulation.setEmulatedMedia", media);
    assert_eq!(browser.eval("getComputedStyle(document.body).backgroundColor"), "rgb(255, 255, 255)");
    assert_eq!(browser.eval("getComputedStyle(document.querySelector('button')).display"), "none");
    assert_eq!(browser.eval("document.querySelector('#entry-1609 li').checkVisibility()"), true, "paper has no folds");
    let pdf = browser.call("Page.printToPDF", serde_json::json!({"printBackground": true}));
    assert!(pdf["data"].as_str().unwrap().len() > 10_000);
    no_complaints(&mut browser, &file);
}

#[test]
#[ignore = "needs Chromium"]
fn a_lane_opens_by_keyboard_and_200_jobs_take_two_screens() {
    let mut browser = Browser::start();
    let (_dir, file) = page_of(0, &fixture("incidents/night-2/many-jobs/server.tar.xz"), &[]);
    browser.resize(1280, 800);
    browser.open(&file);
    let bottom = browser.eval("document.documentElement.scrollHeight");
    assert!(bottom.as_f64().unwrap() < 1600.0, "{bottom}");
    let is_listed = "document.querySelector('.track li').checkVisibility()";
    browser.eval("document.querySelector('nav a[href=\"#timeline\"]').click()");
    assert_eq!(browser.eval(is_listed), false);
    browser.eval("document.querySelector('.track summary').focus()");
    browser.press("Enter");
    assert_eq!(browser.eval(is_listed), true);
    assert_eq!(browser.eval("document.images.length"), 0, "a job and a token are named like an image tag");
    no_complaints(&mut browser, &file);
}

#[test]
#[ignore = "needs Chromium"]
fn the_first_screen_has_every_serious_incident_and_links_to_its_details() {
    let mut browser = Browser::start();
    let (_dir, file) = page_of(0, &fixture("incidents/fleet-operations/raft.tar.zst"), &[]);
    browser.resize(1280, 800);
    browser.open(&file);
    let seen = browser.eval(SEEN);
    for words in ["autoscaler drained", "pool edge", "prod/reco-ranker", "task otel", "kernel.version", "upload-hook"] {
        assert!(seen.as_str().unwrap().contains(words), "{words}: {seen}");
    }
    assert_eq!(browser.eval("document.querySelectorAll('#incidents > :is(.incident, .row) .bar rect').length"), 9);
    let second = "document.querySelectorAll('.incident')[1]";
    browser.eval(&format!("{second}.querySelector('summary').click()"));
    let details = browser.eval(&format!("{second}.innerText"));
    assert_eq!(details.as_str().unwrap().matches("is down: 0 of 6").count(), 2, "{details}");
    no_complaints(&mut browser, &file);
}

#[test]
#[ignore = "needs Chromium"]
fn details_open_on_demand_and_a_repair_is_always_seen() {
    let mut browser = Browser::start();
    let (_dir, file) = page_of(0, &fixture("night-1/server.tar.gz"), &[]);
    let facts_are_seen = "document.querySelector('#incident-7 .fact').checkVisibility()";
    browser.resize(1360, 846);
    browser.open(&file);
    assert!(browser.eval("document.documentElement.scrollHeight").as_u64().unwrap() < 2400);
    assert_eq!(browser.eval(facts_are_seen), false);
    assert_eq!(browser.eval("document.querySelector('.repair code').checkVisibility()"), true);

    browser.visit("about:blank");
    browser.scripts(false);
    browser.visit(&format!("file://{}#incident-7", file.display()));
    browser.scripts(true);
    assert_eq!(browser.eval(facts_are_seen), true, "a link opens an incident without a script");
}

#[test]
#[ignore = "needs Chromium"]
fn a_command_wraps_only_between_words_and_one_click_selects_it() {
    /// The words of commands that are on more than one line.
    const BROKEN: &str = "[...document.querySelectorAll('.incident .word')].filter((word) => word.offsetHeight > 24).map((word) => word.textContent)";
    let mut browser = Browser::start();
    let (_dir, file) = page_of(0, &fixture("night-1/server.tar.gz"), &[]);
    browser.resize(400, 800);
    browser.open(&file);
    browser.eval("document.querySelectorAll('details').forEach((details) => { details.open = true; })");
    assert_eq!(browser.eval(BROKEN), Value::Array(vec![]));
    assert_eq!(browser.eval("document.documentElement.scrollWidth <= innerWidth"), true);
    let at = browser.eval(
        "(() => { const code = document.querySelector('.repair code'); code.scrollIntoView({block: 'center'}); const b = code.getBoundingClientRect(); return [b.left + 12, b.top + 8]; })()",
    );
    for event in ["mousePressed", "mouseReleased"] {
        browser.mouse(event, at[0].as_f64().unwrap(), at[1].as_f64().unwrap());
    }
    assert_eq!(browser.eval("getSelection().toString()"), "nomad job revert -namespace=prod checkout 0");
}
