//! Limits the memory of a process. The kernel kills it if it exceeds the limit.

use std::fs;
use std::io;
use std::path::PathBuf;
use std::process::Command;

use crate::harness::{Server, poll};

/// The folders of control groups and the names of their files, for version 2 and version 1.
const VERSIONS: [(&str, [&str; 2]); 2] = [
    ("/sys/fs/cgroup", ["memory.max", "memory.current"]),
    ("/sys/fs/cgroup/memory", ["memory.limit_in_bytes", "memory.usage_in_bytes"]),
];
/// The first limit is this much above the used memory, and it decreases by these steps.
const MORE_BYTES: u64 = 16 << 20;
const STEP_BYTES: u64 = 256 << 10;

/// A control group, which is removed when this is dropped.
pub struct Cage {
    folder: PathBuf,
    limit: PathBuf,
    usage: PathBuf,
}

impl Cage {
    /// Creates a control group.
    pub fn new(name: &str) -> Cage {
        let cage = VERSIONS.iter().find_map(|(parent, [limit, usage])| {
            let folder =
                PathBuf::from(parent).join(format!("needle-{name}-{}", std::process::id()));
            fs::create_dir(&folder).ok()?;
            let cage = Cage { limit: folder.join(limit), usage: folder.join(usage), folder };
            cage.limit.exists().then_some(cage)
        });
        cage.expect("this user may create control groups of memory")
    }

    /// Creates a control group with a limit.
    pub fn with_limit(name: &str, bytes: u64) -> Cage {
        let cage = Cage::new(name);
        fs::write(&cage.limit, bytes.to_string()).unwrap();
        cage
    }

    /// Creates a command that runs a program in the group from its first instruction.
    pub fn command(&self, program: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", "echo $$ > \"$0\" && exec \"$@\""]).arg(self.processes()).arg(program);
        command
    }

    /// The file for the ids of the processes in the group.
    fn processes(&self) -> PathBuf {
        self.folder.join("cgroup.procs")
    }

    /// Reduces the memory of a process until the kernel kills it.
    pub fn starve(&self, server: &mut Server) {
        fs::write(&self.limit, "max").or_else(|_| fs::write(&self.limit, "-1")).unwrap();
        fs::write(self.processes(), server.process().id().to_string()).unwrap();
        let mut bytes = self.used().unwrap() + MORE_BYTES;
        let left_to_sink = || {
            // In version 1, the limit cannot be lower than the used memory. Then the next allocated
            // page exceeds it.
            bytes = bytes.saturating_sub(STEP_BYTES).max(STEP_BYTES);
            let _ = fs::write(&self.limit, bytes.to_string());
            server.process().has_ended().then_some(())
        };
        poll("the kernel to kill", left_to_sink);
        assert_eq!(server.wait(), None, "it did not end by itself");
    }

    fn used(&self) -> io::Result<u64> {
        fs::read_to_string(&self.usage)?.trim().parse().map_err(io::Error::other)
    }
}

impl Drop for Cage {
    fn drop(&mut self) {
        let _ = fs::remove_dir(&self.folder);
    }
}
