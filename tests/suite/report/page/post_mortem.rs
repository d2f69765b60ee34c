//! The problems and the timeline of `report`.

use std::fs;

use super::{headline, page, passages_with, text};
use crate::support::commands::{fixture, run_to};
use crate::support::transcript::snapshot;

const NIGHT: &str = "night-1/server.tar.gz";
const REPAIRED: &str = "incidents/night-2/server.tar.gz";

#[track_caller]
fn lane<'p>(page: &'p str, name: &str) -> &'p str {
    let mut lanes =
        page.split("<details class=\"track\">").skip(1).map(|rest| rest.split_once("</details>").unwrap().0);
    lanes.find(|lane| text(lane.split_once("<svg").unwrap().0) == name).expect(name)
}

/// The text of each incident, with the tooltips of its headlines.
fn incidents(page: &str) -> Vec<String> {
    let articles =
        page.split("<article class=\"incident\">").skip(1).map(|rest| rest.split_once("</article>").unwrap().0);
    articles.map(|article| text(&article.replace("<strong title=", "<p>"))).collect()
}

#[test]
#[ignore = "slow"]
fn every_problem_of_the_doctor_stands_beside_its_cause() {
    for path in [NIGHT, "incidents/night-2/backup.snap"].map(fixture) {
        let page = page(0, &path, &[]);
        let incidents = incidents(&page);
        let doctor = run_to(1, &["doctor", "--all", "--json", &path]).json();
        for problem in doctor["problems"].as_array().unwrap() {
            // A wrong count is explained beside its chart.
            if problem["check"] == "wrong_count" {
                let (_, counts) = problem["text"].as_str().unwrap().split_once(": ").unwrap();
                assert!(page.contains(&format!("<h4>{counts}</h4>")), "{problem}");
                continue;
            }
            // A problem without a cause of its own stands beside that of its incident.
            let incident =
                doctor["incidents"].as_array().unwrap().iter().find(|one| one["id"] == problem["incident"]).unwrap();
            let no_cause = match incident["problems"].as_array().unwrap().len() {
                _ if problem["never_worked"] == true && problem["open"] == true => " never worked",
                _ if problem["never_worked"] == true => " had not worked before",
                1 if problem["outside_log"].is_string() => "outside the log",
                // An unknown cause gets no line, and the headline of several problems says what they share.
                _ => "",
            };
            let cause = [problem, incident].iter().find_map(|one| one["cause"]["text"].as_str()).unwrap_or(no_cause);
            // The page omits a cause that only repeats its problem.
            let is_state =
                ["node_down", "registration_rejected", "scheduler_paused", "deployment_paused", "node_ineligible"]
                    .contains(&problem["check"].as_str().unwrap());
            let adds_nothing =
                problem["cause"]["by"].is_null() && problem["cause"]["index"] == problem["since"]["index"];
            let cause = if is_state && adds_nothing { "" } else { cause };
            let has_both =
                |incident: &String| incident.contains(problem["text"].as_str().unwrap()) && incident.contains(cause);
            assert!(incidents.iter().any(has_both), "{problem}");
        }
        let parts = ["<h1 class=\"error\"", "<h2>Incidents", "<h2>Timeline", "<h2>About this page"];
        assert!(parts.map(|part| page.find(part).unwrap()).is_sorted());
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_lane_has_the_acts_on_its_object_and_the_causes_of_its_problems() {
    let page = page(0, &fixture(REPAIRED), &[]);
    let mut tooltips = String::new();
    for (name, entry) in [
        ("shop/basket", "entry 216 "),
        ("shop/basket", "entry 1170 "),
        ("shop/zookeeper", "entry 464 "),
        ("node hazel", "entry 1106 "),
        ("scheduler", "entry 1100 "),
        ("service shop/banner-http", "entry 1236 "),
        ("variable shop/config/legacy", "entry 1229 "),
        ("shop/storefront", " times)"),
        ("Other acts", "entry 176 "),
    ] {
        tooltips += &format!("{name}:\n{}", passages_with(lane(&page, name), entry));
    }
    snapshot!(tooltips);
    assert!(!page.contains("night2-secret"));
}

#[test]
#[ignore = "slow"]
fn bars_and_dots_are_placed_by_time() {
    // The scheduler was paused from entry 495 to 1100: half of the log, but only 3 of its 277 seconds.
    let page = page(0, &fixture(REPAIRED), &[]);
    let lane = lane(&page, "scheduler");
    let attribute = |element: &str, name: &str| -> f64 {
        let value = lane.split_once(element).unwrap().1.split_once(&format!(" {name}=\"")).unwrap().1;
        value.split_once('%').unwrap().0.parse().unwrap()
    };
    let left = attribute("<svg class=\"is-resolved\"", "x");
    assert!((48.0..53.0).contains(&left), "{left}");
    assert!((0.8..1.3).contains(&attribute("<svg class=\"is-resolved\"", "width")));
    assert!((attribute("<circle class=\"led\"", "cx") - left).abs() < 0.1);
}

#[test]
fn the_timeline_of_a_backup_begins_before_its_first_problem() {
    let page = page(0, &fixture("incidents/night-2/backup.snap"), &[]);
    assert!(lane(&page, "shop/eu-mirror").contains("<circle"));
}

#[test]
#[ignore = "slow"]
fn a_filter_or_limit_that_hides_problems_gives_no_all_clear() {
    for more in [["--filter", "job=api"], ["--limit", "1"]] {
        let page = page(0, &fixture(NIGHT), &more);
        assert!(!page.contains("<h1 class=\"good\"") && page.contains("The filter or limit leaves out"), "{more:?}");
    }
}

#[test]
#[ignore = "slow"]
fn an_earlier_moment_shows_nothing_that_came_later() {
    let page = page(0, &fixture(REPAIRED), &["--until", "1098"]);
    let basket = lane(&page, "shop/basket");
    assert!(basket.contains("is-error") && !basket.contains("reverted"), "{basket}");
}

#[test]
fn a_gap_before_the_incidents_gives_no_all_clear() {
    let entries = run_to(0, &["logs", "--format", "ndjson", "--until", "60", &fixture(NIGHT)]).ndjson();
    let log: String = entries.iter().filter(|entry| entry["Index"] != 20).map(|entry| format!("{entry}\n")).collect();
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("logs.ndjson");
    fs::write(&file, log).unwrap();
    for (code, more) in [(3, &[][..]), (0, &["--allow-incomplete"])] {
        let page = page(code, file.to_str().unwrap(), more);
        assert!(!text(&page).contains('✓'), "{page}");
        snapshot!(headline(&page));
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_dead_node_with_200_jobs_is_one_incident() {
    let page = page(0, &fixture("incidents/night-2/many-jobs/server.tar.xz"), &[]);
    assert_eq!(incidents(&page).len(), 1);
    assert!(!page.contains("no room"));
    snapshot!(passages_with(&page, "195 more"));
    assert!(text(&page).contains("</title></script><img/src=x/onerror=window.owned=1>`\"&"));
    assert!(!page.contains("<img") && !page.contains("night2-secret"));
}
