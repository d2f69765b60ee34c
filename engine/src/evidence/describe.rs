//! Says what a file is when it is not evidence, and what to give instead.

use super::json;
use super::place::Dir;
use super::product::Product;

pub(super) const ADVICE: &str = "give a Nomad data dir, its server/raft dir, a raft.db or a log in JSON";

/// The first bytes of some other kinds of files, each with the advice for that kind.
const SIGNATURES: &[(&[u8], &str)] = &[
    (b"\x0d\x6b\xeb\x58", "this is one segment of a write-ahead log; give the directory that it lies in"),
    (b"7z\xbc\xaf\x27\x1c", "this is a 7z archive; unpack it first"),
    (b"Rar!\x1a\x07", "this is a RAR archive; unpack it first"),
    (b"\x04\x22\x4d\x18", "this file is compressed with lz4; unpack it first"),
    (b"age-encryption.org/", "this file is encrypted with age; decrypt it first"),
    (b"-----BEGIN PGP MESSAGE", "this file is encrypted with PGP; decrypt it first"),
    (b"Salted__", "this file is encrypted with OpenSSL; decrypt it first"),
    (b"H4sI", "this is a gzip file in base64; decode it first with `base64 -d`"),
    (
        b"SQLite format 3\0",
        "this is a SQLite file, not a raft log; a ledger must be given as an uncompressed file, to `doctor`, `history`, \
         `why`, `spec`, `report`, `info` or `export`",
    ),
];

/// A server sends one of these messages in place of a backup if it does not accept the token.
const TOKEN_REFUSALS: &[&str] = &["Permission denied", "ACL token not found", "ACL token expired"];
const TOKEN_HINT: &str = "; to take a backup, NOMAD_TOKEN must be a management token or, since Nomad 1.11.3, have the \
                          operator capability `snapshot-save`";

pub(super) fn no_log_in(dir: &Dir) -> String {
    format!("no raft log in this {}; {ADVICE}", noun(dir))
}

/// Works like [`no_log_in`], for a folder with an archive that has no log either.
pub(super) fn no_log_in_either(dir: &Dir, archive: &str) -> String {
    format!("no raft log in this {}, nor in {archive}; {ADVICE}", noun(dir))
}

fn noun(dir: &Dir) -> &'static str {
    if matches!(dir, Dir::Disk(_)) { "directory" } else { "archive" }
}

/// Says what the file that begins with `head` is, and what to give instead. `len` is `None` for a stream.
pub(super) fn describe(head: &[u8], len: Option<u64>) -> String {
    if let Some((_, text)) = SIGNATURES.iter().find(|(signature, _)| head.starts_with(signature)) {
        return (*text).to_owned();
    }
    if let Some(refusal) = Product::of_state(head).and_then(|product| product.refusal("snapshot")) {
        return refusal;
    }
    if let Some(format) = format_of_listing(head) {
        return format!(
            "this is {format} from `raftscope logs`, which cannot be replayed; export the log again with \
             `raftscope logs --json PATH`"
        );
    }
    if let Some(message) = short_message(head) {
        let hint = if TOKEN_REFUSALS.iter().any(|refusal| message.contains(refusal)) { TOKEN_HINT } else { "" };
        return format!("this is a text file, not a log or a backup; it says \"{message}\"{hint}");
    }
    let what = if len == Some(0) {
        "the file is empty".to_owned()
    } else if head.iter().all(|&byte| byte == 0) {
        let size = len.map(|len| format!(" ({len} bytes in all)")).unwrap_or_default();
        format!("the file begins with zeros{size}; if it was a raft.db, try `logs --salvage`")
    } else if is_text(head) && json::looks_like(head) {
        "this is a text file without JSON log entries, which need the key Index, and CommandType or LogType".to_owned()
    } else if is_text(head) {
        "this is a text file".to_owned()
    } else if let Some(len) = len.filter(|len| *len < 1024) {
        format!("the file is too short for a log ({len} bytes)")
    } else {
        "this is no file that raftscope reads".to_owned()
    };
    format!("{what}; {ADVICE}")
}

/// Recognises the table and the CSV of `raftscope logs` by their headings. Captured notes can precede those.
fn format_of_listing(head: &[u8]) -> Option<&'static str> {
    for line in String::from_utf8_lossy(head).lines() {
        if line.starts_with("LogType,Term,Index,CommandType,") {
            return Some("CSV");
        }
        // A narrow table has no column for the time.
        let headings = line.split_whitespace().skip_while(|heading| *heading == "Time");
        if headings.take(3).eq(["Term", "Index", "Command"]) {
            return Some("a table");
        }
    }
    None
}

/// Returns the file's text if it is one short line of words. A server sends such an error in place of a backup, and
/// `nomad operator api` passes it on. The line could also be anything else, so words that may be secrets are left out.
fn short_message(head: &[u8]) -> Option<String> {
    const MAX_LEN: usize = 400;
    const MAX_WORD_LEN: usize = 15;
    let line = std::str::from_utf8(head).ok()?.trim();
    let is_message = line.len() <= MAX_LEN && line.contains(' ') && !line.contains(char::is_control);
    if !is_message || json::looks_like(head) {
        return None;
    }
    let may_be_secret = |word: &str| {
        let mut parts = word.split([':', '/', '.']);
        word.contains(['=', '@']) || parts.any(|part| part.len() > MAX_WORD_LEN)
    };
    let words: Vec<_> = line.split(' ').map(|word| if may_be_secret(word) { "…" } else { word }).collect();
    Some(words.join(" "))
}

fn is_text(head: &[u8]) -> bool {
    let valid = match std::str::from_utf8(head) {
        Ok(_) => head,
        // `head` may end in the middle of a character.
        Err(error) if error.error_len().is_none() => head.get(..error.valid_up_to()).unwrap_or_default(),
        Err(_) => return false,
    };
    !valid.contains(&0)
}

/// Lists the first few paths, and counts the others.
pub(super) fn first_paths(paths: impl ExactSizeIterator<Item = impl ToString>) -> String {
    const MAX_LISTED: usize = 5;
    let more = paths.len().saturating_sub(MAX_LISTED);
    let named = paths.take(MAX_LISTED).map(|path| path.to_string()).collect::<Vec<_>>().join(", ");
    if more == 0 { named } else { format!("{named} and {more} more") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_in_place_of_a_backup_is_quoted_without_secrets() {
        let said = |text: &str| describe(text.as_bytes(), None);
        assert!(said("Permission denied\n").contains("it says \"Permission denied\""));
        assert!(said("export TOKEN=hunter2 9eb97794-d5357a0fa05a").ends_with("it says \"export … …\""));
        assert!(["hunter2", "two\nlines of text"].iter().all(|text| !said(text).contains("it says")));
    }
}
