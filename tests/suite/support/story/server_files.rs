//! Steps that change the files beside the log. Paths begin at the server's directory, as in `raft/peers.json`.

use std::fs;
use std::path::Path;

use super::{Story, id_of};

impl Story {
    pub fn put_file(&mut self, path: &str, content: impl AsRef<[u8]>) -> &mut Self {
        self.files.insert(path.into(), content.as_ref().to_vec());
        self
    }

    pub fn remove_file(&mut self, path: &str) -> &mut Self {
        self.files.remove(path).expect("the story has no such file");
        self
    }

    /// Returns the path of a root key's file.
    pub fn key_file(key: &str) -> String {
        format!("keystore/{}.nks.json", id_of(key))
    }

    /// Writes the files, and makes the directory for the log that they belong to.
    pub(super) fn write_files(&self, server: &Path) {
        for (path, content) in &self.files {
            let path = server.join(path);
            fs::create_dir_all(server.join("raft")).unwrap();
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, content).unwrap();
        }
    }
}
