//! Writes files without harming any other file.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Seek};
use std::path::{Path, PathBuf};

use tempfile::Builder;

use crate::evidence::reserved::{DRAFT_PREFIX, open_unreserved};

/// A file that gets its name when it is complete. Until then it has none, so a run that is killed leaves nothing behind.
/// Only a kill during [`OutputFile::finish`] can leave a hidden copy, whose name ends with `.partial`.
#[derive(Debug)]
pub struct OutputFile {
    pub file: File,
    /// The nearest folder that exists.
    pub folder: PathBuf,
    path: PathBuf,
    is_new: bool,
    /// Nobody but its owner may read it.
    pub is_private: bool,
}

impl OutputFile {
    /// Refuses to replace a file unless it is empty or `is_ours`, so that a slip costs no evidence.
    pub fn create(path: &Path, is_ours: impl FnOnce(File) -> bool) -> io::Result<Self> {
        // A link stays, and what it leads to is replaced.
        let (path, is_new) = match path.canonicalize() {
            Ok(path) => (path, false),
            Err(e) if e.kind() == ErrorKind::NotFound => (std::path::absolute(path)?, true),
            Err(e) => return Err(e),
        };
        if !is_new {
            let found = path.metadata()?;
            if !found.is_file() || (found.len() > 0 && !is_ours(open_unreserved(&path)?)) {
                return Err(io::Error::other("raftscope did not write what is there; name another file"));
            }
        }
        let folder = path.ancestors().skip(1).find(|folder| folder.is_dir()).unwrap_or(&path).to_owned();
        Ok(OutputFile { file: tempfile::tempfile_in(&folder)?, folder, path, is_new, is_private: false })
    }

    /// Gives the file its name, in folders that are made if they are missing.
    pub fn finish(mut self) -> io::Result<()> {
        let folder = self.path.parent().unwrap_or(&self.path);
        fs::create_dir_all(folder)?;
        let mut builder = Builder::new();
        builder.prefix(DRAFT_PREFIX).suffix(".partial");
        #[cfg(unix)]
        if !self.is_private {
            // As for any new file.
            builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o666));
        }
        let mut named = builder.tempfile_in(folder)?;
        self.file.rewind()?;
        // From file to file, the kernel copies.
        io::copy(&mut self.file, named.as_file_mut())?;
        named.as_file().sync_all()?;
        // Another program's file can have appeared since.
        let done = if self.is_new { named.persist_noclobber(&self.path) } else { named.persist(&self.path) };
        done.map(drop).map_err(|e| e.error)
    }
}
