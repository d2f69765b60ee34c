//! Lists the files in a tree of folders.

use std::fs;
use std::path::{Path, PathBuf};

/// Returns all files below a folder in order of path, or the path itself if it is a file.
pub fn files_below(path: &Path) -> Vec<PathBuf> {
    if !path.is_dir() {
        return vec![path.to_owned()];
    }
    let mut files: Vec<_> = fs::read_dir(path).unwrap().flat_map(|entry| files_below(&entry.unwrap().path())).collect();
    files.sort();
    files
}

/// Returns the files below these folders of the repository that have one of these extensions.
pub fn repository_files(folders: &[&str], extensions: &[&str]) -> Vec<PathBuf> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let files = folders.iter().flat_map(|folder| files_below(&root.join(folder)));
    files.filter(|file| extensions.iter().any(|wanted| file.extension().unwrap_or_default() == *wanted)).collect()
}
