//! A printed state, or the lists of a debug bundle.

use super::{archive, look};

/// The files of a bundle that are read, in the order in which an input has them.
const BUNDLE_FILES: &str = include_str!("bundle_files.txt");

/// Bit 0 of the first byte says that the rest is a bundle, whose files are separated by zero bytes.
pub fn run(data: &[u8]) {
    match data.split_first() {
        Some((how, files)) if how & 1 != 0 => look::at_file("debug.tar", bundle(files)),
        Some((_, print)) => look::at_file("state.json", print.to_vec()),
        None => {}
    }
}

fn bundle(files: &[u8]) -> Vec<u8> {
    let mut tar = Vec::new();
    for (name, content) in BUNDLE_FILES.lines().zip(files.split(|byte| *byte == 0)) {
        let mut header = [0; archive::BLOCK];
        let size = format!("{:011o}", content.len());
        for (at, field) in [(0, name), (124, &size), (156, "0"), (257, "ustar\u{0}00")] {
            header[at..at + field.len()].copy_from_slice(field.as_bytes());
        }
        tar.extend(header);
        tar.extend(content);
        tar.resize(tar.len().next_multiple_of(archive::BLOCK), 0);
    }
    archive::mend(&mut tar);
    tar.extend([0; 2 * archive::BLOCK]);
    tar
}
