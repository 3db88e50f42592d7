//! Parses the names of shards: the first and last frame of the log with their records. The name of
//! a rewritten shard also has the number of source rows, and how often it was rewritten. That of a
//! compound shard has a mark at its end. Files with other names do not belong to needle.

use crate::wal::SeqNo;

/// The end of the id of a compound shard.
pub(crate) const COMPOUND_MARK: &str = "-c";

/// The parts of a shard's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ShardName {
    pub(crate) first: SeqNo,
    pub(crate) last: SeqNo,
    /// Only for a rewritten shard.
    pub(crate) rewrite: Option<Rewrite>,
}

/// How a shard was rewritten.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Rewrite {
    /// The number of source rows; the shard has fewer if some were dropped.
    pub(crate) rows: u64,
    /// One more than the highest number of its sources, so that no shard gets the name of an
    /// earlier one whose file may still be read.
    pub(crate) times: u32,
}

impl ShardName {
    /// Parses an id; none if it is not the name of a shard.
    pub(crate) fn parse(id: &str) -> Option<ShardName> {
        let id = id.strip_suffix(COMPOUND_MARK).unwrap_or(id);
        let mut parts = id.splitn(3, '-');
        let mut frame = || {
            parts
                .next()
                .filter(|digits| digits.len() == 16)
                .and_then(|digits| u64::from_str_radix(digits, 16).ok())
        };
        let (first, last) = (SeqNo(frame()?), SeqNo(frame()?));
        let rewrite = match parts.next() {
            None => None,
            Some(mark) => {
                let rewrite = mark.strip_prefix('m')?;
                let (rows, times) = rewrite.split_once('-').unwrap_or((rewrite, "1"));
                Some(Rewrite { rows: rows.parse().ok()?, times: times.parse().ok()? })
            }
        };
        let name = ShardName { first, last, rewrite };
        (name.id() == id).then_some(name)
    }

    /// Formats the id, without the mark of a compound shard.
    pub(crate) fn id(&self) -> String {
        let mark = match self.rewrite {
            None => String::new(),
            Some(Rewrite { rows, times: 1 }) => format!("-m{rows}"),
            Some(Rewrite { rows, times }) => format!("-m{rows}-{times}"),
        };
        format!("{:016x}-{:016x}{mark}", self.first.0, self.last.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_other_files_are_rejected() {
        for id in
            ["", "-m12", "-m12-2"].map(|mark| format!("0000000000000001-00000000000000ff{mark}"))
        {
            assert_eq!(ShardName::parse(&id).unwrap().id(), id);
            assert_eq!(ShardName::parse(&format!("{id}-c")), ShardName::parse(&id));
        }
        for id in [
            "report-march",
            "2024-report",
            "abc-def",
            "0000000000000001",
            "0000000000000001-00000000000000ff-x",
            "0000000000000001-00000000000000ff-m12-1",
            "0000000000000001-00000000000000ff-m12-",
            "000000000000000G-00000000000000ff",
        ] {
            assert_eq!(ShardName::parse(id), None, "{id}");
        }
    }
}
