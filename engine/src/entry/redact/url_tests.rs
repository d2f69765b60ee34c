//! Tests which parts of a URL a redactor hides.

use super::{Redactor, SearchMode};

const HASH: &str = "812c17b8ed411fa6812c17b8ed411fa6";
const UUID: &str = "b9a5128e-0b1c-2d3e-aaaa-0123456789ab";

fn hidden(text: &str) -> String {
    Redactor::hiding().without_credentials(text).into_owned()
}

#[test]
fn a_url_in_the_query_of_a_check_does_not_expose_its_path() {
    let path = format!("/health/{HASH}?next=https://app.test/");
    let shown = Redactor::hiding().hide_parts(SearchMode::UrlPath, path.as_bytes());
    assert!(shown.starts_with(b"/health/[Credential#1]?next="));
}

#[test]
fn a_token_in_the_place_of_an_id_is_hidden() {
    for word in ["containers", "node", "allocation", "blobs", "sha256", "manifests", "fs/logs"] {
        assert_eq!(hidden(&format!("https://h/{word}/{HASH}/a")), format!("https://h/{word}/[Credential#1]/a"));
    }
}

#[test]
fn ids_and_digests_stay_visible_in_their_places() {
    for text in [
        format!("docker://registry.test/app:{HASH}"),
        format!("oci://registry.test:5000/team/app:{HASH}"),
        format!("https://h/docker/registry/v2/blobs/sha256/81/{HASH}{HASH}/data"),
        format!("http://docker.sock/containers/{HASH}{HASH}/start"),
        format!("http://h/v1/client/fs/logs/{UUID}"),
        format!("unix:///opt/nomad/client/csi/plugins/{UUID}/csi.sock"),
    ] {
        assert_eq!(hidden(&text), text);
    }
}

#[test]
fn an_image_tag_stays_visible_although_a_url_has_the_same_hash() {
    let mut redactor = Redactor::hiding();
    assert!(!redactor.without_credentials(&format!("https://h/{HASH}/a.zip")).contains(HASH));
    let error = format!("Failed to pull `app:{HASH}`: manifest for app:v1-{HASH} not found");
    assert_eq!(redactor.without_credentials(&error), error);
    for text in [format!("refused me:{HASH}"), format!("cannot pull with token:{HASH}"), format!("pull {HASH}")] {
        assert!(!redactor.without_credentials(&text).contains(HASH), "{text}");
    }
}

#[test]
fn a_login_ends_before_a_query_with_a_mail_address() {
    let url = "https://me:pw@files.test/app.zip?ref=ops@example.test";
    assert_eq!(hidden(url), url.replace("me:pw", "[Credential#1]"));
}

#[test]
fn a_quotation_of_the_user_stays_visible() {
    let error = r#"task "deploy" failed: Get "https://deploy:hunter2@h/a""#;
    assert_eq!(hidden(error), error.replace("deploy:hunter2", "[Credential#1]"));
}

#[test]
fn random_segments_and_repeated_logins_are_hidden() {
    for (text, want) in [
        ("http://h/hook/512c17b8ed411fa6512c17b8ed411fa6", "http://h/hook/[Credential#1]"),
        ("http://me:a@b?c=d@h/a", "http://[Credential#1]@h/a"),
        ("http://h/k3j9x0q7m2w8z5r1.json", "http://h/[Credential#1].json"),
        ("http://h/ping/b9a5128e-0b1c-2d3e-aaaa-0123456789ab/fail", "http://h/ping/[Credential#1]/fail"),
        (
            r#"parse "http://me:cedar/x y@h/a": invalid port ":cedar" after host"#,
            r#"parse "http://[Credential#1]@h/a": invalid port ":[Credential#2]" after host"#,
        ),
        (
            r#"parse "http://me:a%zz?b@h/a": invalid URL escape "%zz""#,
            r#"parse "http://[Credential#1]@h/a": invalid URL escape "[Credential#2]""#,
        ),
    ] {
        assert_eq!(Redactor::hiding().without_credentials(text), want);
    }
}

#[test]
fn names_tags_digests_and_ids_stay_visible() {
    for text in [
        "http://h/releases/node_exporter-1.8.2.linux-amd64.tar.gz",
        "http://h/v1/allocation/b9a5128e-0b1c-2d3e-aaaa-0123456789ab",
        "https://h/v2/app/manifests/512c17b8ed411fa6512c17b8ed411fa6",
        "https://h/v2/app/blobs/sha256:512c17b8ed411fa6512c17b8ed411fa6",
        "http://h/dl/app-20261228T103000Z.tar.gz",
        "http://h/backups/1798480167123456789/",
        "http://h/jdk/OpenJDK17U-jdk_x64_linux/",
        "http://h/oauth2callback1a",
        "http://h/find?ref=me@example.test",
        "http://h/api/getCurrentUserProfile/20261228103000",
        "pull registry.test/app:512c17b8ed411fa6512c17b8ed411fa6 failed",
    ] {
        assert_eq!(Redactor::hiding().without_credentials(text), text);
    }
}
