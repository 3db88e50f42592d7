//! Frees the space of the disk reserve just before a file needs it. A rewrite computes for seconds
//! before it writes, and the program that has filled the disk would take the space meanwhile.

use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::disk::Disk;

/// Lets the object store shorten the reserve while the loan is open.
#[derive(Debug, Default)]
pub(crate) struct ReserveLoan(Mutex<Option<OpenLoan>>);

#[derive(Debug)]
struct OpenLoan {
    disk: Arc<dyn Disk>,
    reserve: PathBuf,
    /// What is freed beside each file, for the transaction that publishes it.
    spare_bytes: u64,
    was_drawn: bool,
}

impl ReserveLoan {
    pub(crate) fn open(&self, disk: Arc<dyn Disk>, reserve: PathBuf, spare_bytes: u64) {
        *self.0.lock() = Some(OpenLoan { disk, reserve, spare_bytes, was_drawn: false });
    }

    /// Frees room for a write, if the loan is open.
    pub(crate) fn draw(&self, bytes: u64) {
        let mut loan = self.0.lock();
        let Some(loan) = loan.as_mut() else { return };
        loan.was_drawn = true;

        // After a failure, the write reports the full disk.
        let freed = bytes + loan.spare_bytes;
        let file = loan.disk.open(&loan.reserve);
        _ = file.and_then(|file| file.set_len(file.len()?.saturating_sub(freed)));
    }

    /// Returns whether anything was drawn.
    pub(crate) fn close(&self) -> bool {
        self.0.lock().take().is_some_and(|loan| loan.was_drawn)
    }
}
