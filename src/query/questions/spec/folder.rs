//! Writes job files into a folder for each namespace. They hold secrets, so only their owner can read them.

use std::collections::HashSet;
use std::fs::DirBuilder;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use tempfile::NamedTempFile;

use super::RunnableJob;
use crate::error::Error;

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

/// File systems allow 255 bytes, including the number and the extension.
const MAX_NAME_BYTES: usize = 200;

/// Returns the path of each job. If one of them exists already, nothing is written.
pub fn write_jobs(jobs: &[RunnableJob], root: &Path) -> Result<Vec<PathBuf>, Error> {
    let mut taken = HashSet::new();
    let paths: Vec<_> = jobs.iter().map(|job| root.join(relative_path(job, &mut taken))).collect();
    for path in &paths {
        if let Some(existing) = obstacle(path) {
            let existing = existing.display();
            return Err(Error::Usage(format!(
                "{existing} already exists, so nothing was written; name another folder"
            )));
        }
    }
    for (job, path) in jobs.iter().zip(&paths) {
        write(path, &job.source)
            .map_err(|error| Error::Room(format!("cannot write {}: {error}", path.display()).into()))?;
    }
    Ok(paths)
}

/// Returns the file if it exists already, or its folder if that is not a real directory.
fn obstacle(path: &Path) -> Option<&Path> {
    // A link could lead the secrets out of the folder.
    if let Some(folder) = path.parent()
        && folder.symlink_metadata().is_ok_and(|metadata| !metadata.is_dir())
    {
        return Some(folder);
    }
    path.symlink_metadata().is_ok().then_some(path)
}

/// Numbers the names that collide after shortening, or on a file system that ignores case.
fn relative_path(runnable: &RunnableJob, taken: &mut HashSet<String>) -> String {
    let key = &runnable.job.key;
    let plain = format!("{}/{}", file_name(&key.namespace), file_name(&key.id));
    let mut stem = plain.clone();
    let mut number = 1;
    while !taken.insert(stem.to_lowercase()) {
        number += 1;
        stem = format!("{plain}~{number}");
    }
    stem + if runnable.is_json { ".json" } else { ".nomad.hcl" }
}

/// Escapes a name as one path component that is not hidden and does not look like an option.
fn file_name(name: &str) -> String {
    let (first, rest) = name.split_at(usize::from(name.starts_with(['.', '-'])));
    let mut name = format!("{}{}", utf8_percent_encode(first, NON_ALPHANUMERIC), utf8_percent_encode(rest, ESCAPED));
    name.truncate(MAX_NAME_BYTES);
    if name.is_empty() { "%".into() } else { name }
}

fn write(path: &Path, source: &str) -> io::Result<()> {
    let folder = path.parent().unwrap_or(path);
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.recursive(true).create(folder)?;
    // A temporary file is private from the start, and a full disk leaves no partial job file.
    let mut file = NamedTempFile::new_in(folder)?;
    file.write_all(source.as_bytes())?;
    file.persist_noclobber(path)?;
    Ok(())
}
