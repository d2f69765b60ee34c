//! Unpacks recordings for the tests that change or choose their files.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use flate2::read::GzDecoder;
use lzma_rust2::XzReader;

/// Unpacks a tar archive. It must be compressed with gzip unless its name ends in `.xz`.
pub fn unpack_into(archive: impl AsRef<Path>, folder: impl AsRef<Path>) {
    let archive = archive.as_ref();
    let file = File::open(archive).unwrap_or_else(|error| panic!("{}: {error}", archive.display()));
    let reader: Box<dyn Read> = if archive.extension().is_some_and(|extension| extension == "xz") {
        Box::new(XzReader::new(file, true))
    } else {
        Box::new(GzDecoder::new(file))
    };
    tar::Archive::new(reader).unpack(folder).unwrap();
}
