//! A token that expires gets a warning in the plan, and is named in the error.

use std::time::Duration;

use jiff::{Timestamp, ToSpan};

use crate::options::{run, start};
use crate::program::{has, lacks, signal};
use crate::stand_in::{Cluster, Service};

#[test]
fn the_plan_warns_only_if_the_restart_outlasts_the_token() {
    let cluster = Cluster::new("service", 3);
    cluster.state().token_expires = Some(Timestamp::now() + 1.hour());
    for (options, warns) in [
        ("--batch-wait=40m", true),
        ("--batch-wait=40m --batch-size=2", false),
        ("--min-healthy-time=25m --healthy-deadline=1h", true),
        ("--batch-wait=1m", false),
    ] {
        let text = run(&cluster, &format!("{options} web")).exits(2);
        assert_eq!(text.contains("the token expires in"), warns, "{text}");
    }
}

#[test]
fn an_expired_token_is_named_by_the_driver_and_by_a_follower() {
    let cluster = Cluster::new("service", 2);
    let expires = Timestamp::now() + 1.hour();
    cluster.state().token_expires = Some(expires);
    let driver = start(&cluster, "--batch-wait=2h").until("between batches");
    cluster.state().token_expires = Some(Timestamp::UNIX_EPOCH);
    let text = driver.exits(2);
    has(&text, "error: the token in NOMAD_TOKEN expired at");
    lacks(&text, "trying again");
    lacks(&text, "capability");
    for args in ["web", "--attach web"] {
        has(&run(&cluster, args).exits(2), "the token in NOMAD_TOKEN has expired");
    }

    let mut items = cluster.record();
    assert_eq!(items.insert("token_expires".into(), Timestamp::UNIX_EPOCH.to_string()), Some(expires.to_string()));
    cluster.state().put("nomad-restart/web", items);
    cluster.state().token_expires = None;
    has(&run(&cluster, "web").exits(2), "its token expired at 1970-01-01T00:00:00Z; use --resume");
    run(&cluster, "--attach web").until("its token expired at 1970-01-01T00:00:00Z").until("the token expires in");
}

/// Returns a cluster whose restart was paused during its only batch.
fn paused_in_batch() -> Cluster {
    let cluster = Cluster::new("service", 1);
    cluster.hold(0);
    let driver = start(&cluster, "--batch-size=1").until("restarting");
    run(&cluster, "--pause web").exits(0);
    driver.exits(4);
    cluster
}

#[test]
fn an_expiry_long_after_the_last_write_is_not_blamed() {
    let cluster = paused_in_batch();
    let mut items = cluster.record();
    items.insert("status".into(), "running".into());
    items.insert("token_expires".into(), (Timestamp::now() - 1.hour()).to_string());
    for (age, is_blamed) in [(3610, true), (7200, false)] {
        cluster.state().put("nomad-restart/web", items.clone());
        cluster.state().age(age);
        let text = run(&cluster, "web").exits(2);
        has(&text, "use --resume");
        assert_eq!(text.contains("its token expired"), is_blamed, "{text}");
    }
}

#[test]
fn the_estimate_includes_the_batch_under_way() {
    let cluster = paused_in_batch();
    cluster.state().token_expires = Some(Timestamp::now() + 1.hour());
    let driver = run(&cluster, "--resume --min-healthy-time=2h --healthy-deadline=3h web").until("going on");
    signal(&driver.child, "-INT");
    has(&driver.exits(4), "needs at least 2h");
}

#[test]
fn the_estimate_includes_the_watch_before_the_first_batch() {
    let cluster = Cluster::new("service", 2);
    cluster.state().token_expires = Some(Timestamp::now() + 1.hour());
    cluster.state().shutdown_delay = Duration::from_secs(25 * 60);
    for (service, warns) in [(Service::OfGroup, false), (Service::None, true)] {
        cluster.state().service = service;
        let text = run(&cluster, "web").exits(2);
        assert_eq!(text.contains("the token expires in"), warns, "{text}");
    }
}
