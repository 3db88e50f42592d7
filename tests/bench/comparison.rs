//! Decides which figures of a new program are worse than those of an earlier one, the base.
//!
//! A *round* measures a figure for both programs, one right after the other. So a change in the
//! machine's speed cancels in the *ratio* of a round: new divided by base. A *suspect* is a figure
//! whose median ratio is above the limit. A suspect gets further rounds, and is worse only if
//! nearly all of its rounds agree.

use std::fmt;

use crate::pair::{Failure, Pair};

/// A figure is a suspect if its median ratio is above this.
const RATIO_MAX: f64 = 1.2;
/// A round agrees that a suspect is worse if its ratio is above this.
const AGREEING_RATIO_MIN: f64 = 1.1;
/// A suspect with more rounds that disagree is noisy, not worse.
const DISAGREEING_ROUNDS_MAX: usize = 1;
/// The numbers of rounds: first for all figures, then for the remaining suspects. Each running
/// total is odd, so that one round has the median.
pub(crate) const STAGES: &[usize] = &[3, 2, 4];

/// A figure in one round. Lower is better.
#[derive(Clone, Debug)]
pub(crate) struct Sample {
    pub(crate) name: String,
    pub(crate) unit: &'static str,
    pub(crate) values: Result<Pair<f64>, Failure>,
}

/// The figures that a round has to measure.
#[derive(Clone, Debug, Default)]
pub(crate) struct Round {
    /// The number of earlier rounds.
    pub(crate) number: usize,
    /// The names of the suspects; `None` in the rounds of all figures.
    suspects: Option<Vec<String>>,
}

impl Round {
    pub(crate) fn needs(&self, name: &str) -> bool {
        self.suspects.as_ref().is_none_or(|names| names.iter().any(|suspect| suspect == name))
    }
}

/// All figures. It is displayed as a table in Markdown, followed by the findings.
#[derive(Debug, Default)]
pub(crate) struct Comparison {
    figures: Vec<Figure>,
}

#[derive(Debug)]
struct Figure {
    name: String,
    unit: &'static str,
    rounds: Vec<Result<Pair<f64>, Failure>>,
}

/// The result for a figure. The values are those of the round with the median ratio.
enum Verdict<'figure> {
    WithinLimit(Pair<f64>),
    /// A suspect whose rounds disagree.
    Noisy(Pair<f64>),
    Worse(Pair<f64>),
    /// The base has no correct answer, for this reason.
    NotComparable(&'figure str),
    /// The new program has no correct answer, for this reason.
    Wrong(&'figure str),
}

impl Comparison {
    /// Calls `measure` for each round of the `stages`, and adds the figures that it returns.
    pub(crate) fn add(&mut self, stages: &[usize], mut measure: impl FnMut(&Round) -> Vec<Sample>) {
        let mut added = Comparison::default();
        let mut round = Round::default();
        for rounds in stages {
            for _ in 0..*rounds {
                for sample in measure(&round) {
                    added.record(sample, &round);
                }
                round.number += 1;
            }
            let suspects = added.suspects();
            if suspects.is_empty() {
                break;
            }
            round.suspects = Some(suspects);
        }
        self.figures.extend(added.figures);
    }

    /// Whether some figures were compared, none is worse, and the new program made no error.
    pub(crate) fn passes(&self) -> bool {
        self.compared() > 0 && self.findings().is_empty()
    }

    fn record(&mut self, Sample { name, unit, values }: Sample, round: &Round) {
        // A cleared figure stays cleared. Otherwise noise could make it a suspect in the last
        // stage, after which no round checks it.
        if values.is_ok() && !round.needs(&name) {
            return;
        }
        match self.figures.iter_mut().find(|figure| figure.name == name) {
            Some(figure) => figure.rounds.push(values),
            None => self.figures.push(Figure { name, unit, rounds: vec![values] }),
        }
    }

    fn suspects(&self) -> Vec<String> {
        self.select(|figure, verdict| {
            matches!(verdict, Verdict::Noisy(_) | Verdict::Worse(_)).then(|| figure.name.clone())
        })
    }

    /// The number of figures with values of both programs.
    fn compared(&self) -> usize {
        self.figures.iter().filter(|figure| figure.rounds.iter().all(Result::is_ok)).count()
    }

    /// Describes each figure that is worse or wrong.
    fn findings(&self) -> Vec<String> {
        self.select(|figure, verdict| match verdict {
            Verdict::Worse(values) => Some(format!("{}: {:.2} times", figure.name, values.ratio())),
            Verdict::Wrong(reason) => Some(format!("{}: wrong answer: {reason}", figure.name)),
            _ => None,
        })
    }

    /// Describes each figure that the base lacks.
    fn gaps(&self) -> Vec<String> {
        self.select(|figure, verdict| match verdict {
            Verdict::NotComparable(reason) => Some(format!("{}: {reason}", figure.name)),
            _ => None,
        })
    }

    fn select(&self, text: impl Fn(&Figure, Verdict) -> Option<String>) -> Vec<String> {
        self.figures.iter().filter_map(|figure| text(figure, figure.verdict())).collect()
    }
}

impl Figure {
    fn verdict(&self) -> Verdict<'_> {
        let mut measured = Vec::new();
        let mut gap = None;
        for round in &self.rounds {
            match round {
                Ok(values) => measured.push(*values),
                Err(Failure::Base(reason)) => gap = Some(reason),
                Err(Failure::New(reason)) => return Verdict::Wrong(reason),
            }
        }
        if let Some(reason) = gap {
            return Verdict::NotComparable(reason);
        }
        measured.sort_by(|one, other| one.ratio().total_cmp(&other.ratio()));
        let median = measured[measured.len() / 2];
        let disagreeing = measured.iter().filter(|values| values.ratio() <= AGREEING_RATIO_MIN);
        if median.ratio() <= RATIO_MAX {
            Verdict::WithinLimit(median)
        } else if disagreeing.count() > DISAGREEING_ROUNDS_MAX {
            Verdict::Noisy(median)
        } else {
            Verdict::Worse(median)
        }
    }

    /// Formats the cells for the base, the new program and their ratio.
    fn cells(&self) -> String {
        let unit = self.unit;
        let cells = |values: Pair<f64>, mark: &str| {
            let Pair { base, new } = values;
            format!("{base:.2} {unit} | {new:.2} {unit} | {:.2}{mark}", values.ratio())
        };
        match self.verdict() {
            Verdict::WithinLimit(values) => cells(values, ""),
            Verdict::Noisy(values) => cells(values, " noisy"),
            Verdict::Worse(values) => cells(values, " **worse**"),
            Verdict::NotComparable(_) => "no answer | | not comparable".to_owned(),
            Verdict::Wrong(_) => "| | **wrong answer**".to_owned(),
        }
    }
}

impl fmt::Display for Comparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "| figure | base | new | new / base | rounds |\n|---|---|---|---|---|")?;
        for figure in &self.figures {
            writeln!(f, "| {} | {} | {} |", figure.name, figure.cells(), figure.rounds.len())?;
        }
        write_list(f, "The base has no correct answer for:", &self.gaps())?;
        writeln!(f, "\n{} of {} figures were compared.", self.compared(), self.figures.len())?;
        let percent = 100.0 * (RATIO_MAX - 1.0);
        if self.passes() {
            writeln!(f, "None is more than {percent:.0} % worse.")?;
        }
        write_list(f, &format!("More than {percent:.0} % worse, or wrong:"), &self.findings())
    }
}

/// Writes a list with one line an item, unless it is empty.
fn write_list(f: &mut fmt::Formatter<'_>, heading: &str, items: &[String]) -> fmt::Result {
    if !items.is_empty() {
        writeln!(f, "\n{heading}")?;
    }
    items.iter().try_for_each(|item| writeln!(f, "- {}", item.trim_end().replace('\n', " ")))
}
