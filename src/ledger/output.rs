//! Writes files without harming any other file.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Seek};
use std::path::{Path, PathBuf};

use tempfile::{Builder, NamedTempFile};

use super::companions::OldCompanions;
use crate::evidence::reserved::{DRAFT_PREFIX, open_unreserved};

/// A file that gets its name when it is complete. Until then it has none, so a run that is killed leaves nothing
/// behind. Only a kill during [`OutputFile::finish`] can leave a hidden copy, whose name ends with `.partial`.
#[derive(Debug)]
pub struct OutputFile {
    /// The content, in a temporary file without a name.
    pub file: File,
    /// The nearest folder above the path that exists already.
    pub folder: PathBuf,
    path: PathBuf,
    /// The size of the file that is to be replaced, if there is one.
    replaced_bytes: Option<u64>,
    /// True if nobody but its owner may read the file.
    pub is_private: bool,
}

impl OutputFile {
    /// Refuses to replace a file unless it is empty or `is_ours`, so that a mistyped path destroys no evidence.
    pub fn create(path: &Path, is_ours: impl FnOnce(File) -> bool) -> io::Result<Self> {
        // If the path is a link, the link stays, and the file that it leads to is replaced.
        let (path, is_new) = match path.canonicalize() {
            Ok(path) => (path, false),
            Err(e) if e.kind() == ErrorKind::NotFound => (std::path::absolute(path)?, true),
            Err(e) => return Err(e),
        };
        let mut replaced_bytes = None;
        if !is_new {
            let existing = path.metadata()?;
            replaced_bytes = Some(existing.len());
            if !existing.is_file() || (existing.len() > 0 && !is_ours(open_unreserved(&path)?)) {
                return Err(io::Error::other("raftscope did not write what is there; name another file"));
            }
        }
        let folder = path.ancestors().skip(1).find(|folder| folder.is_dir()).unwrap_or(&path).to_owned();
        Ok(OutputFile { file: tempfile::tempfile_in(&folder)?, folder, path, replaced_bytes, is_private: false })
    }

    /// Gives the file its name, in folders that are made if they are missing.
    pub fn finish(mut self) -> io::Result<()> {
        let draft = self.write_draft()?;
        self.give_name(draft)
    }

    /// Gives a SQLite file its name, after moving aside the files that an earlier database has left beside that name.
    pub(super) fn finish_database(mut self) -> io::Result<OldCompanions> {
        let draft = self.write_draft()?;
        // If another run has created a database since, those files are in use.
        if self.path.metadata().ok().map(|existing| existing.len()) != self.replaced_bytes {
            return Err(io::Error::new(ErrorKind::AlreadyExists, "another program has just written this file"));
        }
        let companions = OldCompanions::move_aside(&self.path)?;
        if let Err(error) = self.give_name(draft) {
            companions.put_back();
            return Err(error);
        }
        Ok(companions)
    }

    /// Copies the content to a hidden file in the final folder, from which a rename can give it its name.
    fn write_draft(&mut self) -> io::Result<NamedTempFile> {
        let folder = self.path.parent().unwrap_or(&self.path);
        fs::create_dir_all(folder)?;
        let mut builder = Builder::new();
        builder.prefix(DRAFT_PREFIX).suffix(".partial");
        #[cfg(unix)]
        if !self.is_private {
            // The umask reduces these permissions, as it does for any new file.
            builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o666));
        }
        let mut named = builder.tempfile_in(folder)?;
        self.file.rewind()?;
        io::copy(&mut self.file, named.as_file_mut())?;
        named.as_file().sync_all()?;
        Ok(named)
    }

    fn give_name(&self, draft: NamedTempFile) -> io::Result<()> {
        // A new file must not replace one that another program has created since.
        let is_new = self.replaced_bytes.is_none();
        let done = if is_new { draft.persist_noclobber(&self.path) } else { draft.persist(&self.path) };
        done.map_err(|e| e.error)?;
        // The name survives a power failure only once its folder is synced. Some systems cannot do that, and the file
        // has its name all the same.
        if let Some(folder) = self.path.parent() {
            let _ = File::open(folder).and_then(|folder| folder.sync_all());
        }
        Ok(())
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn a_database_that_cannot_get_its_name_puts_the_earlier_files_back() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("ledger.db");
        let old_log = folder.path().join("ledger.db-wal");
        fs::write(&old_log, "pages").unwrap();
        let output = OutputFile::create(&path, |_| false).unwrap();
        std::os::unix::fs::symlink("nowhere", &path).unwrap();
        assert_eq!(output.finish_database().unwrap_err().kind(), ErrorKind::AlreadyExists);
        assert_eq!(fs::read_to_string(old_log).unwrap(), "pages");
    }
}
