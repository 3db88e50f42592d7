//! Tells what a repair has saved of a damaged shard.

/// How many records of a damaged shard are in its intact segments.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SavedRows {
    pub(super) saved: u64,
    /// All its records, if the catalog knows them.
    pub(super) of: Option<u64>,
}

impl SavedRows {
    /// What is lost of the shard, if anything.
    pub(super) fn lost(self, path: &str) -> Option<String> {
        match self.saved {
            0 => Some(format!("the records of {path}")),
            saved if Some(saved) == self.of => None,
            saved => Some(format!("the records of {path} (except {saved} in intact segments)")),
        }
    }
}
