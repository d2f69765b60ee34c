//! A token that expires gets a warning in the plan, and is named in the error.

use jiff::{Timestamp, ToSpan};

use crate::options::{run, start};
use crate::program::{has, lacks};
use crate::stand_in::Cluster;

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
    run(&cluster, "--attach web").until("its token expired at 1970-01-01T00:00:00Z").until("the token expires in");
}
