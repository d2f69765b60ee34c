//! Reads the image and the artifacts that a client fetches before it starts a task.

use super::TaskModel;
use super::texts::texts_in;
use crate::rows::Row;

/// These options of an artifact say what to fetch, and hold no credentials.
const NOT_LOGINS: [&str; 5] = ["archive", "checksum", "depth", "filename", "ref"];

#[derive(Clone, Copy)]
pub struct ArtifactModel<'j> {
    row: &'j Row,
}

impl<'j> TaskModel<'j> {
    /// Returns the image as it is written, which can be with variables.
    pub fn image(self) -> Option<&'j str> {
        self.row()["Config"]["image"].as_text().filter(|image| !image.is_empty())
    }

    /// Returns false if the task can start with an image of the same name that its node has already.
    pub fn may_pull_at_each_start(self) -> bool {
        let Some(image) = self.image() else { return false };
        let name = image.rsplit('/').next().unwrap_or(image);
        // Docker's driver pulls an image again if its tag is `latest`, which is also the default.
        let is_latest = !name.contains(':') || name.ends_with(":latest");
        is_latest || image.contains("${") || self.row()["Config"]["force_pull"] == Row::Bool(true)
    }

    pub fn artifacts(self) -> impl Iterator<Item = ArtifactModel<'j>> {
        self.row().list("Artifacts").iter().map(|row| ArtifactModel { row })
    }
}

impl<'j> ArtifactModel<'j> {
    /// Returns the address, which can contain a secret.
    pub fn source(self) -> &'j str {
        self.row.text("GetterSource")
    }

    /// Returns all that the artifact can log in with: the user of its address, its query, its headers and its options.
    pub fn logins(self) -> Vec<&'j str> {
        let mut logins = Vec::new();
        if let Some((user, _)) = self.source().rsplit_once('@') {
            logins.push(user);
        }
        let query = self.source().split_once('?').into_iter().flat_map(|(_, query)| query.split('&'));
        logins.extend(query.filter(|pair| !NOT_LOGINS.contains(&pair.split('=').next().unwrap_or_default())));
        logins.extend(texts_in(vec![&self.row["GetterHeaders"]]));
        let options = &self.row["GetterOptions"];
        let non_logins = NOT_LOGINS.map(|key| options.text(key));
        logins.extend(texts_in(vec![options]).into_iter().filter(|text| !non_logins.contains(text)));
        logins
    }
}
