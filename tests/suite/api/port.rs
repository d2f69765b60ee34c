//! `at --tcp`, and who may use its port.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use super::{Answer, MONDAY, at};

/// `token` is the header that admits the owner.
pub fn assert_only_the_owner_gets_in(host: &str, token: &str) {
    let port = host.strip_prefix("127.0.0.1:").unwrap();
    let status = |headers: &[&str]| Answer::over_tcp(host, "GET /v1/jobs", headers).status;
    assert_eq!(status(&[token]), 200);
    assert_eq!(status(&[token, &format!("Host: localhost:{port}"), &format!("Origin: http://localhost:{port}")]), 200);
    for wrong in ["Accept: */*", "X-Nomad-Token: ", "Authorization: Bearer ", &token[..token.len() - 1]] {
        assert_eq!(status(&[wrong]), 403, "{wrong}");
    }
    for foreign in [
        &format!("Host: example.test:{port}"),
        &format!("Host: 127.0.0.1.example.test:{port}"),
        "Host: 127.0.0.1",
        "Origin: http://127.0.0.1:1",
        "Origin: null",
    ] {
        assert_eq!(status(&[token, foreign]), 403, "{foreign}");
    }
    let write = Answer::over_tcp(host, "DELETE /v1/job/web", &[token]);
    assert!(write.status == 405 && write.body.contains("read-only"), "{}", write.body);
}

#[test]
fn the_port_needs_the_token_of_this_run() {
    let tokens = [(); 2].map(|()| {
        let mut command = at("-1", MONDAY);
        command.args(["--tcp", "--", "sh", "-c", "echo \"$NOMAD_ADDR $NOMAD_TOKEN\"; exec cat"]);
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let line = BufReader::new(process.stdout.as_mut().unwrap()).lines().next().unwrap().unwrap();
        let (host, token) = line.strip_prefix("http://").unwrap().split_once(' ').unwrap();
        assert_only_the_owner_gets_in(host, &format!("X-Nomad-Token: {token}"));
        assert!(process.wait().unwrap().success());
        token.to_owned()
    });
    assert_ne!(tokens[0], tokens[1]);
}

#[test]
#[cfg(target_os = "linux")]
fn without_the_flag_no_port_is_open() {
    let tcp_sockets = |flags: &[&str]| {
        let script = "ls -l /proc/$PPID/fd; echo ---; cat /proc/net/tcp*";
        let output = at("-1", MONDAY).args(flags).args(["--", "sh", "-c", script]).output().unwrap();
        let output = String::from_utf8(output.stdout).unwrap();
        let (files, table) = output.split_once("---\n").unwrap();
        let inodes = table.lines().filter_map(|line| line.split_whitespace().nth(9));
        inodes.filter(|inode| files.contains(&format!("socket:[{inode}]"))).count()
    };
    assert!(tcp_sockets(&[]) == 0 && tcp_sockets(&["--tcp"]) > 0);
}
