//! `ui` in headless Chromium, beside `audit` of the same log. It needs Linux, and `nomad` in PATH:
//!
//!     cargo bench --bench ui -- LOG
//!
//! `RAFTSCOPE_BENCH_PROGRAM` names another build of raftscope.

#[cfg(target_os = "linux")]
#[path = "../tests/suite/support"]
#[expect(dead_code, reason = "the tests use the rest")]
mod support {
    pub mod browser;
    pub mod served_ui;
}

#[cfg(not(target_os = "linux"))]
fn main() {}

#[cfg(target_os = "linux")]
fn main() {
    use std::process::Command;
    use std::time::{Duration, Instant};
    use std::{env, fs, thread};

    use serde_json::json;
    use support::browser::Browser;
    use support::served_ui::ServedUi;

    const STEPS: usize = 50;
    const BAR: &str = "document.getElementById('raftscope').shadowRoot";

    let Some(log) = env::args().skip(1).find(|word| word != "--bench") else {
        return eprintln!("nothing measured; usage: cargo bench --bench ui -- LOG");
    };
    let program = env::var("RAFTSCOPE_BENCH_PROGRAM").unwrap_or_else(|_| env!("CARGO_BIN_EXE_raftscope").into());
    let [has_jobs, has_marks] =
        ["document.querySelector('tbody tr')", &format!("{BAR}.querySelector('#show-timeline:enabled')")]
            .map(|element| format!("{element} !== null"));
    let wait_until = |browser: &mut Browser, condition: &str| {
        while browser.eval(condition) != true {
            thread::sleep(Duration::from_millis(20));
        }
    };
    let mut browser = Browser::start();
    // Its own start is not raftscope's time.
    thread::sleep(Duration::from_secs(3));

    let audit = || {
        let start = Instant::now();
        Command::new(&program).args(["audit", &log]).output().unwrap();
        start.elapsed()
    };
    println!("audit: {:.1?}", audit().min(audit()));

    let start = Instant::now();
    let ui = ServedUi::start(Command::new(&program).args(["ui", "-q", &log]));
    println!("ui prints its URL: {:.1?}", start.elapsed());
    browser.visit(&ui.url);
    wait_until(&mut browser, &has_jobs);
    println!("the list of jobs is shown: {:.1?}", start.elapsed());
    wait_until(&mut browser, &has_marks);
    println!("incidents and acts are marked: {:.1?}", start.elapsed());

    // Backwards, because each such step replays from an earlier state. Every fifth goes to the previous act.
    let step = |number: usize| {
        let choice = if number.is_multiple_of(5) { "#previous-act:enabled, " } else { "" };
        let click = format!("{BAR}.querySelector('{choice}#previous-entry:enabled, #next-entry').click()");
        let start = Instant::now();
        browser.load_by("Runtime.evaluate", json!({"expression": click}));
        wait_until(&mut browser, &format!("{has_jobs} && {has_marks}"));
        start.elapsed()
    };
    let mut steps: Vec<_> = (0..STEPS).map(step).collect();
    steps.sort();
    println!("a step: median {:.1?}, longest {:.1?}", steps[STEPS / 2], steps[STEPS - 1]);

    let peak_megabytes = |id: &String| {
        let status = fs::read_to_string(format!("/proc/{id}/status")).unwrap();
        let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
        line.trim().trim_end_matches(" kB").parse::<u64>().unwrap() / 1024
    };
    let children: u64 = ui.children().keys().map(peak_megabytes).sum();
    println!("peak memory: {} MB, and {children} MB for the agent", peak_megabytes(&ui.process.id().to_string()));
}
