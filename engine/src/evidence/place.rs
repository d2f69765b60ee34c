//! One interface for directories and files, whether they are on disk or inside a tar or zip archive.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use super::EvidenceError;
use super::file::File;
use super::reserved::{DRAFT_PREFIX, is_reserved};

/// A listing can have one more entry than a search allows, so that the search notices when it leaves something out.
const MAX_LISTED: usize = super::search::MAX_ENTRIES + 1;

/// An open archive.
#[derive(Debug)]
pub struct Parcel {
    pub name: String,
    /// The archive's files by their paths in it, which contain neither `.` nor `..`. A path that ends with a slash
    /// stands for an empty directory.
    pub files: BTreeMap<String, File>,
}

/// A directory on disk or inside an archive.
#[derive(Clone, Debug)]
pub enum Dir {
    Disk(PathBuf),
    /// A path inside an archive. The empty path is the archive's root.
    Parcel(Arc<Parcel>, String),
}

#[derive(Clone, Debug)]
pub enum DirEntry {
    /// A regular file, or a link to one.
    File(PlacedFile),
    /// A directory. Links to directories are left out, because they can form a cycle.
    Dir(Dir),
}

/// A file on disk or inside an archive, which is not open yet.
#[derive(Clone, Debug)]
pub enum PlacedFile {
    Disk(PathBuf),
    Parcel(File),
}

impl PlacedFile {
    /// Returns the path as messages show it.
    pub fn shown(&self) -> String {
        match self {
            PlacedFile::Disk(path) => path.display().to_string(),
            PlacedFile::Parcel(file) => file.path().to_string(),
        }
    }

    /// Returns the path on disk, or the path that messages show for a file inside an archive.
    pub(super) fn path(&self) -> PathBuf {
        match self {
            PlacedFile::Disk(path) => path.clone(),
            PlacedFile::Parcel(file) => file.path().into(),
        }
    }

    /// Returns the length in bytes, or 0 if that cannot be found out.
    pub fn size(&self) -> u64 {
        match self {
            PlacedFile::Disk(path) => fs::metadata(path).map_or(0, |metadata| metadata.len()),
            PlacedFile::Parcel(file) => file.len(),
        }
    }

    pub fn open(&self) -> Result<File, EvidenceError> {
        match self {
            PlacedFile::Disk(path) => File::open(path),
            PlacedFile::Parcel(file) => Ok(file.clone()),
        }
    }
}

impl Dir {
    /// Returns the path as messages show it.
    pub fn shown(&self) -> String {
        match self {
            Dir::Disk(path) => path.display().to_string(),
            Dir::Parcel(parcel, path) if path.is_empty() => parcel.name.clone(),
            Dir::Parcel(parcel, path) => format!("{}/{path}", parcel.name),
        }
    }

    /// Returns the path on disk, or the path that messages show for a directory inside an archive.
    pub(super) fn path(&self) -> PathBuf {
        match self {
            Dir::Disk(path) => path.clone(),
            Dir::Parcel(..) => self.shown().into(),
        }
    }

    pub fn name(&self) -> String {
        match self {
            Dir::Disk(path) => path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default(),
            Dir::Parcel(_, path) => path.rsplit('/').next().unwrap_or_default().to_string(),
        }
    }

    pub fn parent(&self) -> Option<Dir> {
        match self {
            // The parent of a bare name is the current directory.
            Dir::Disk(path) => {
                path.parent().map(|path| Dir::Disk(if path.as_os_str().is_empty() { ".".into() } else { path.into() }))
            }
            Dir::Parcel(parcel, path) => {
                let parent = path.rsplit_once('/').map_or("", |(parent, _)| parent);
                (!path.is_empty()).then(|| Dir::Parcel(Arc::clone(parcel), parent.into()))
            }
        }
    }

    /// Returns the subdirectory with this name, if it exists.
    pub fn dir(&self, name: &str) -> Option<Dir> {
        match self {
            Dir::Disk(path) => {
                let inner = path.join(name);
                inner.is_dir().then_some(Dir::Disk(inner))
            }
            Dir::Parcel(parcel, path) => {
                let inner = join(path, name);
                parcel.has_dir(&inner).then(|| Dir::Parcel(Arc::clone(parcel), inner))
            }
        }
    }

    /// Returns the file with this name, if it exists.
    pub fn file(&self, name: &str) -> Option<PlacedFile> {
        match self {
            Dir::Disk(path) => {
                let file = path.join(name);
                file.is_file().then_some(PlacedFile::Disk(file))
            }
            Dir::Parcel(parcel, path) => parcel.files.get(&join(path, name)).cloned().map(PlacedFile::Parcel),
        }
    }

    /// Returns true if the user lacks the permission to list the directory.
    pub fn is_closed(&self) -> bool {
        match self {
            Dir::Disk(path) => fs::read_dir(path).is_err_and(|e| e.kind() == std::io::ErrorKind::PermissionDenied),
            Dir::Parcel(..) => false,
        }
    }

    /// Returns the entries with their names, sorted by name. A directory that cannot be read is listed as empty.
    pub fn list(&self) -> Vec<(String, DirEntry)> {
        let mut entries = match self {
            Dir::Disk(path) => list_disk(path),
            Dir::Parcel(parcel, path) => list_parcel(parcel, path),
        };
        entries.sort_by(|(name, _), (other_name, _)| name.cmp(other_name));
        entries
    }

    /// Returns the names of all entries without opening any, or `None` if they cannot all be listed.
    pub(super) fn names(&self) -> Option<Vec<String>> {
        let names: Vec<String> = match self {
            Dir::Disk(path) => {
                let entries = fs::read_dir(path).ok()?.take(MAX_LISTED);
                let name = |entry: fs::DirEntry| entry.file_name().to_string_lossy().into_owned();
                entries.map(|entry| entry.ok().map(name)).collect::<Option<_>>()?
            }
            Dir::Parcel(parcel, path) => list_parcel(parcel, path).into_iter().map(|(name, _)| name).collect(),
        };
        (names.len() < MAX_LISTED).then_some(names)
    }
}

impl Parcel {
    /// Adds those of these directories that have no files.
    pub(super) fn with_dirs(mut self, dirs: Vec<String>) -> Self {
        for dir in dirs {
            if !self.has_dir(&dir) {
                self.files.insert(format!("{dir}/"), File::from_memory("", Vec::new()));
            }
        }
        self
    }

    /// A directory exists if a path begins with it.
    fn has_dir(&self, dir: &str) -> bool {
        let prefix = format!("{dir}/");
        self.files.range(prefix.clone()..).next().is_some_and(|(path, _)| path.starts_with(&prefix))
    }
}

fn join(path: &str, name: &str) -> String {
    if path.is_empty() { name.into() } else { format!("{path}/{name}") }
}

fn list_disk(path: &std::path::Path) -> Vec<(String, DirEntry)> {
    let Ok(entries) = fs::read_dir(path) else { return Vec::new() };
    let entry = |entry: fs::DirEntry| {
        let path = entry.path();
        let name = entry.file_name().to_string_lossy().into_owned();
        if fs::symlink_metadata(&path).ok()?.is_dir() {
            return Some((name, DirEntry::Dir(Dir::Disk(path))));
        }
        let can_be_evidence = path.is_file() && !name.starts_with(DRAFT_PREFIX) && !is_reserved(&path);
        can_be_evidence.then_some((name, DirEntry::File(PlacedFile::Disk(path))))
    };
    entries.take(MAX_LISTED).flatten().filter_map(entry).collect()
}

fn list_parcel(parcel: &Arc<Parcel>, path: &str) -> Vec<(String, DirEntry)> {
    let prefix = if path.is_empty() { String::new() } else { format!("{path}/") };
    let mut entries: Vec<(String, DirEntry)> = Vec::new();
    let inside = parcel.files.range(prefix.clone()..).take_while(|(path, _)| path.starts_with(&prefix));
    for (path, file) in inside {
        let rest = path.get(prefix.len()..).unwrap_or_default();
        let entry = match rest.split_once('/') {
            None if rest.is_empty() => continue,
            None => (rest.to_string(), DirEntry::File(PlacedFile::Parcel(file.clone()))),
            // The paths are sorted, so all files of one subdirectory follow each other.
            Some((name, _)) if entries.last().is_some_and(|(last, _)| last == name) => continue,
            Some((name, _)) => {
                (name.to_string(), DirEntry::Dir(Dir::Parcel(Arc::clone(parcel), format!("{prefix}{name}"))))
            }
        };
        entries.push(entry);
        if entries.len() >= MAX_LISTED {
            break;
        }
    }
    entries
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_parcel_lists_like_a_directory() {
        let file = |path: &str| (path.to_string(), File::from_memory(path, vec![1]));
        let files = ["a/b/one", "a/b/two", "a/b-c", "a/d/three", "top"].map(file).into_iter().collect();
        let top = Dir::Parcel(Arc::new(Parcel { name: "case.tar".into(), files }), String::new());
        let names = |dir: &Dir| dir.list().into_iter().map(|(name, _)| name).collect::<Vec<_>>().join(" ");
        assert_eq!(names(&top), "a top");
        let a = top.dir("a").unwrap();
        assert_eq!(names(&a), "b b-c d");
        let b = a.dir("b").unwrap();
        assert_eq!((b.shown().as_str(), b.name().as_str(), names(&b).as_str()), ("case.tar/a/b", "b", "one two"));
        assert!(a.dir("b-c").is_none() && a.file("b").is_none() && a.file("b-c").is_some() && a.dir("x").is_none());
        assert_eq!(b.parent().unwrap().parent().unwrap().shown(), "case.tar");
        assert!(top.parent().is_none());
    }
}
