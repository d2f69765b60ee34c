//! All that somebody could read in an output, for tests that search it for secrets.

use std::fs;
use std::path::Path;

use base64::Engine;
use base64::prelude::{BASE64_STANDARD_NO_PAD, BASE64_URL_SAFE_NO_PAD};

/// The bytes as text, followed by all base64 in them, decoded.
pub fn readable(bytes: &[u8]) -> String {
    let mut all = String::from_utf8_lossy(bytes).into_owned();
    for word in base64_words(bytes) {
        for engine in [&BASE64_STANDARD_NO_PAD, &BASE64_URL_SAFE_NO_PAD] {
            if let Ok(inner) = engine.decode(word) {
                all += "\n";
                all += &String::from_utf8_lossy(&inner);
                // A word that fits both alphabets means the same in both.
                break;
            }
        }
    }
    all
}

/// Returns each run of ten or more letters of base64. Tests are not optimised, so `split` would be slow on a ledger.
fn base64_words(bytes: &[u8]) -> Vec<&[u8]> {
    let mut words = Vec::new();
    let mut at = 0;
    while at < bytes.len() {
        let start = at;
        while at < bytes.len()
            && matches!(bytes[at], b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'+' | b'/' | b'-' | b'_')
        {
            at += 1;
        }
        if at - start >= 10 {
            words.push(&bytes[start..at]);
        }
        at += 1;
    }
    words
}

/// The name and the readable text of every file below a folder. That includes the compressed parts of Parquet files
/// and ledgers.
pub fn readable_files(folder: &Path) -> Vec<(String, String)> {
    let of_path = |path: &Path| {
        if path.is_dir() {
            readable_files(path)
        } else {
            vec![(path.file_name().unwrap().to_str().unwrap().to_owned(), readable_file(path))]
        }
    };
    fs::read_dir(folder).unwrap().flat_map(|entry| of_path(&entry.unwrap().path())).collect()
}

fn readable_file(path: &Path) -> String {
    let bytes = fs::read(path).unwrap();
    #[cfg(feature = "parquet")]
    if bytes.starts_with(b"PAR1") {
        let rows = parquet::file::reader::SerializedFileReader::try_from(path).unwrap().into_iter();
        return rows.fold(readable(&bytes), |text, row| text + &row.unwrap().to_string());
    }
    let is_ledger = bytes.starts_with(b"SQLite format 3");
    readable(&bytes) + &if is_ledger { compressed_in_ledger(path) } else { String::new() }
}

/// Returns the checkpoints and the revisions of problems as text.
pub fn compressed_in_ledger(path: &Path) -> String {
    let ledger = rusqlite::Connection::open(path).unwrap();
    let mut query =
        ledger.prepare("SELECT doctor FROM checkpoint UNION ALL SELECT block FROM problem_revision").unwrap();
    let blocks = query.query_map([], |row| row.get::<_, Vec<u8>>(0)).unwrap();
    blocks.map(|block| readable(&zstd::decode_all(&*block.unwrap()).unwrap())).collect()
}
