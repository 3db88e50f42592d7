//! Holds a value for each of two programs: an earlier one, the base, and a new one.

/// A value for each program.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Pair<T> {
    pub(crate) base: T,
    pub(crate) new: T,
}

/// The program that gave no correct answer, and what it did instead.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Failure {
    Base(String),
    New(String),
}

impl<T> Pair<T> {
    /// Calls `work` for both values. The base is first in even turns, and second in odd turns.
    pub(crate) fn in_turn<U>(&self, turn: usize, mut work: impl FnMut(&T) -> U) -> Pair<U> {
        if turn.is_multiple_of(2) {
            let base = work(&self.base);
            Pair { base, new: work(&self.new) }
        } else {
            let new = work(&self.new);
            Pair { base: work(&self.base), new }
        }
    }

    pub(crate) fn map<U>(&self, work: impl FnMut(&T) -> U) -> Pair<U> {
        self.in_turn(0, work)
    }
}

impl<T: Sync> Pair<T> {
    /// Calls `work` for both values at the same time.
    pub(crate) fn at_once<U: Send>(&self, work: impl Fn(&T) -> U + Sync) -> Pair<U> {
        std::thread::scope(|scope| {
            let base = scope.spawn(|| work(&self.base));
            let new = work(&self.new);
            Pair { base: base.join().unwrap(), new }
        })
    }
}

impl<T> Pair<Result<T, String>> {
    /// Returns both values, or a failure. If both programs failed, it is that of the new one.
    pub(crate) fn both(self) -> Result<Pair<T>, Failure> {
        let new = self.new.map_err(Failure::New)?;
        let base = self.base.map_err(Failure::Base)?;
        Ok(Pair { base, new })
    }
}

impl Pair<f64> {
    /// Divides the new value by that of the base. Two zeros have the ratio 1.
    pub(crate) fn ratio(&self) -> f64 {
        if self.new == self.base { 1.0 } else { self.new / self.base }
    }
}
