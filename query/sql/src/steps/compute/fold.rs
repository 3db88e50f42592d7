//! Computes a function over rows of scalars. Plans and relations both use it, so each function has
//! one meaning.

use std::cmp::Ordering;
use std::collections::HashSet;

use needle_storage::model::{Number, Scalar, Unit};

use super::arithmetic::{identity, quantity};
use super::column::{parts, wide, write_part};
use super::packed_values::PackedValues;
use crate::steps::tree::AggregateFunction;

/// One row for a fold.
pub(crate) struct Sample<'a> {
    pub(crate) value: Scalar<'a>,
    /// How many times it counts.
    pub(crate) weight: Number,
    /// Its time, and its place among the rows with that time.
    pub(crate) position: (i64, i64),
}

impl<'a> Sample<'a> {
    pub(crate) fn of(value: Scalar<'a>) -> Sample<'a> {
        Sample { value, weight: Number::Int(1), position: (0, 0) }
    }
}

/// What a function has seen of some rows. The order of the rows does not matter.
#[derive(Clone, Debug)]
pub(crate) struct Fold {
    function: AggregateFunction,
    unit: Unit,
    state: State,
}

#[derive(Clone, Debug)]
enum State {
    /// The weighted sum, and the sum of the weights.
    Sum(Total, f64),
    /// The sum of the weights, the mean, and the sum of the squared distances from it.
    Moments([f64; 3]),
    Extreme(Option<Number>),
    Edge(Option<((i64, i64), Scalar<'static>)>),
    /// The values, and their bytes.
    Distinct(HashSet<Box<str>, ahash::RandomState>, usize),
    /// The values of weight 1, and the others with their weights.
    Values(PackedValues, Vec<(f64, f64)>),
}

/// A sum that is exact for integers.
#[derive(Clone, Copy, Debug, Default)]
struct Total {
    integers: i128,
    doubles: Option<f64>,
}

impl Total {
    #[inline]
    fn add(&mut self, other: Total) {
        if let Some(doubles) = other.doubles {
            self.add_double(doubles);
        }
        match self.integers.checked_add(other.integers) {
            Some(sum) => self.integers = sum,
            None => self.add_double(other.integers as f64),
        }
    }

    fn add_double(&mut self, number: f64) {
        self.doubles = Some(self.doubles.map_or(number, |sum| sum + number));
    }

    #[inline]
    fn of(value: Number, weight: Number) -> Total {
        match (value, weight) {
            (Number::Int(value), Number::Int(weight)) => {
                Total { integers: i128::from(value) * i128::from(weight), doubles: None }
            }
            _ => Total { integers: 0, doubles: Some(value.as_f64() * weight.as_f64()) },
        }
    }

    fn number(self) -> Number {
        let exact = wide(self.integers).number().filter(|_| self.doubles.is_none());
        exact.unwrap_or(Number::Double(self.integers as f64 + self.doubles.unwrap_or(0.0)))
    }
}

impl Fold {
    /// A function that has seen no row. That of a rate counts the rows.
    pub(crate) fn new(function: AggregateFunction) -> Fold {
        use AggregateFunction::*;
        let state = match function {
            Count | Rate | Sum | Average => State::Sum(Total::default(), 0.0),
            Deviation => State::Moments([0.0; 3]),
            Least | Greatest => State::Extreme(None),
            First | Last => State::Edge(None),
            Distinct => State::Distinct(HashSet::default(), 0),
            Percentile(_) => State::Values(PackedValues::default(), Vec::new()),
        };
        Fold { function, unit: Unit::None, state }
    }

    pub(crate) fn add(&mut self, Sample { value, weight, position }: &Sample<'_>) {
        let counts_rows =
            matches!(self.function, AggregateFunction::Count | AggregateFunction::Rate);
        match &mut self.state {
            _ if *value == Scalar::Null => {}
            State::Distinct(values, bytes) => {
                if let Some(text) = identity(value).filter(|text| !values.contains(text.as_ref())) {
                    *bytes += text.len();
                    values.insert(text.into());
                }
            }
            State::Edge(edge) => {
                let is_first = self.function == AggregateFunction::First;
                // Among the rows of one position, the result must not depend on their order.
                let replaces = |(known, other): &(_, Scalar<'_>)| {
                    let order = position.cmp(known).then_with(|| value.text().cmp(&other.text()));
                    if is_first { order.is_lt() } else { order.is_gt() }
                };
                if edge.as_ref().is_none_or(replaces) {
                    *edge = Some((*position, value.clone().into_owned()));
                }
            }
            _ if counts_rows => self.add_number(Unit::None, Number::Int(1), *weight),
            _ => {
                if let Some((unit, number)) = quantity(value) {
                    self.add_number(unit, number, *weight);
                }
            }
        }
    }

    /// Whether a row at a position may be the result of `first` or `last`.
    #[inline]
    pub(super) fn may_choose(&self, position: (i64, i64)) -> bool {
        match &self.state {
            State::Edge(Some((known, _))) if self.function == AggregateFunction::First => {
                position <= *known
            }
            State::Edge(Some((known, _))) => position >= *known,
            _ => true,
        }
    }

    /// The same as [`Fold::add`] for a function of numbers.
    #[inline]
    pub(super) fn add_number(&mut self, unit: Unit, number: Number, weight: Number) {
        self.unit = self.unit.max(unit);
        match (&mut self.state, weight.as_f64()) {
            (State::Extreme(extreme), _) => {
                let is_least = self.function == AggregateFunction::Least;
                let replaces = |known| match number.order(known) {
                    // Of 1 and 1.0, the integer is the result in any order of the rows.
                    Ordering::Equal => matches!(number, Number::Int(_)),
                    order => order.is_lt() == is_least,
                };
                if extreme.is_none_or(replaces) {
                    *extreme = Some(number);
                }
            }
            (_, ..=0.0) | (State::Edge(_) | State::Distinct(..), _) => {}
            (State::Sum(total, weights), times) => {
                total.add(Total::of(number, weight));
                *weights += times;
            }
            (State::Moments(moments), times) => {
                join_moments(moments, [times, number.as_f64(), 0.0]);
            }
            (State::Values(values, _), 1.0) => values.push(number.as_f64()),
            (State::Values(_, weighted), times) => weighted.push((number.as_f64(), times)),
        }
    }

    /// Adds the rows that another fold of the same function has seen.
    pub(crate) fn merge(&mut self, other: &Fold) {
        self.unit = self.unit.max(other.unit);
        match (&mut self.state, &other.state) {
            (State::Sum(total, weights), State::Sum(more, more_weights)) => {
                total.add(*more);
                *weights += more_weights;
            }
            (State::Moments(moments), State::Moments(more)) => join_moments(moments, *more),
            (State::Values(values, weighted), State::Values(more, more_weighted)) => {
                values.add_all(more);
                weighted.extend(more_weighted);
            }
            (_, State::Extreme(Some(number))) => {
                self.add_number(other.unit, *number, Number::Int(1));
            }
            (_, State::Edge(Some((position, value)))) => {
                self.add(&Sample { position: *position, ..Sample::of(value.clone()) });
            }
            (_, State::Distinct(values, _)) => {
                values.iter().for_each(|text| self.add(&Sample::of(Scalar::Text((**text).into()))));
            }
            _ => {}
        }
    }

    /// The result for the rows so far.
    pub(crate) fn result(&mut self) -> Scalar<'static> {
        use AggregateFunction::{Average, Count, Percentile, Rate};
        let unit = self.unit;
        let result = match (&mut self.state, self.function) {
            (State::Sum(total, _), Count | Rate) => Some(Scalar::Number(total.number())),
            (State::Sum(_, 0.0), _) => None,
            (State::Sum(total, weights), Average) => {
                Some(unit.of(Number::Double(total.number().as_f64() / *weights)))
            }
            (State::Sum(total, _), _) => (unit != Unit::Time).then(|| unit.of(total.number())),
            (State::Moments([weights, _, squares]), _) => (*weights > 1.0).then(|| {
                unit.min(Unit::Duration).of(Number::Double((*squares / (*weights - 1.0)).sqrt()))
            }),
            (State::Extreme(extreme), _) => extreme.map(|number| unit.of(number)),
            (State::Edge(edge), _) => edge.as_ref().map(|(_, value)| value.clone()),
            (State::Distinct(values, _), _) => Some(wide(values.len() as i128)),
            (State::Values(values, weighted), Percentile(share)) => {
                percentile(values, weighted, share).map(|value| unit.of(Number::Double(value)))
            }
            (State::Values(..), _) => None,
        };
        result.unwrap_or_default()
    }

    /// The memory that it holds besides itself.
    #[inline]
    pub(crate) fn heap_bytes(&self) -> usize {
        match &self.state {
            State::Edge(Some((_, Scalar::Text(text) | Scalar::Json(text)))) => text.len(),
            State::Distinct(values, bytes) => values.capacity() * size_of::<Box<str>>() + bytes,
            State::Values(values, weighted) => values.heap_bytes() + 16 * weighted.capacity(),
            _ => 0,
        }
    }

    /// Appends its state, for another node or a later stage of the plan.
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        write_part(out, |out| self.unit.of(Number::Int(0)).encode(out));
        match &self.state {
            State::Sum(Total { integers, doubles: sum }, weights) => {
                write_doubles(out, std::iter::once(weights).chain(sum));
                write_part(out, |out| out.extend(integers.to_le_bytes()));
            }
            State::Moments(moments) => write_doubles(out, moments),
            State::Extreme(None) | State::Edge(None) => {}
            State::Extreme(Some(number)) => {
                write_part(out, |out| Scalar::Number(*number).encode(out));
            }
            State::Edge(Some(((time, place), value))) => {
                for part in [value, &Scalar::int(*time), &Scalar::int(*place)] {
                    write_part(out, |out| part.encode(out));
                }
            }
            State::Distinct(..) => unreachable!("a plan counts these in `DistinctGroups`"),
            State::Values(values, weighted) => {
                write_doubles(out, values.recent());
                write_doubles(out, weighted.iter().flat_map(|(value, weight)| [value, weight]));
                values.runs().for_each(|run| write_part(out, |out| out.extend(run)));
            }
        }
    }

    /// Adds the rows of a state that [`Fold::encode`] wrote; none if it has none.
    pub(super) fn merge_encoded(&mut self, bytes: &[u8]) -> Option<()> {
        let integer = |part| match Scalar::decode(part) {
            Scalar::Number(Number::Int(number)) => Some(number),
            _ => None,
        };
        let mut parts = parts(bytes);
        let (unit, _) = quantity(&Scalar::decode(parts.next()?))?;
        let first = parts.next()?;
        self.unit = self.unit.max(unit);

        let mut doubles = doubles_in(first);
        match &mut self.state {
            State::Sum(total, weights) => {
                *weights += doubles.next()?;
                let integers = i128::from_le_bytes(parts.next()?.try_into().ok()?);
                total.add(Total { integers, doubles: doubles.next() });
            }
            State::Moments(moments) => {
                join_moments(moments, [doubles.next()?, doubles.next()?, doubles.next()?]);
            }
            State::Extreme(_) => self.add(&Sample::of(Scalar::decode(first))),
            State::Edge(_) => {
                let position = (integer(parts.next()?)?, integer(parts.next()?)?);
                self.add(&Sample { position, ..Sample::of(Scalar::decode(first)) });
            }
            State::Distinct(..) => unreachable!("a plan counts these in `DistinctGroups`"),
            State::Values(values, weighted) => {
                doubles.for_each(|value| values.push(value));
                let mut pairs = doubles_in(parts.next()?);
                weighted.extend(std::iter::from_fn(|| pairs.next().zip(pairs.next())));
                parts.for_each(|run| values.push_run(run));
            }
        }
        Some(())
    }
}

fn write_doubles<'a>(out: &mut Vec<u8>, numbers: impl IntoIterator<Item = &'a f64>) {
    write_part(out, |out| {
        numbers.into_iter().for_each(|number| out.extend_from_slice(&number.to_le_bytes()));
    });
}

fn doubles_in(part: &[u8]) -> impl Iterator<Item = f64> {
    part.as_chunks().0.iter().copied().map(f64::from_le_bytes)
}

/// Joins the moments of two sets (Chan, Golub and LeVeque, 1979). A sum of squares would lose the
/// digits of large values.
fn join_moments([weight, mean, squares]: &mut [f64; 3], [more, more_mean, more_squares]: [f64; 3]) {
    if more > 0.0 {
        let (distance, share) = (more_mean - *mean, more / (*weight + more));
        *squares += more_squares + distance * distance * *weight * share;
        *mean += distance * share;
        *weight += more;
    }
}

/// Interpolates between the two nearest ranks, as `percentile_cont` of SQL does. A value of weight
/// 3 has three ranks.
fn percentile(
    values: &mut PackedValues,
    weighted: &mut Vec<(f64, f64)>,
    share: f64,
) -> Option<f64> {
    let between = |low: f64, high: f64, rank: f64| low + (high - low) * rank.fract();
    if weighted.is_empty() {
        let rank = share * values.len().checked_sub(1)? as f64;
        let (low, high) = values.at(rank as usize);
        return Some(between(low, high, rank));
    }
    weighted.extend(std::mem::take(values).iter().map(|value| (value, 1.0)));
    weighted.sort_unstable_by(|one, other| one.0.total_cmp(&other.0));
    let rank = share * (weighted.iter().map(|(_, weight)| weight).sum::<f64>() - 1.0).max(0.0);
    let at = |wanted: f64| {
        let mut ranks = 0.0;
        let has_rank = |(_, weight): &&(f64, f64)| {
            ranks += weight;
            ranks > wanted
        };
        weighted.iter().find(has_rank).or(weighted.last()).map(|(value, _)| *value)
    };
    Some(between(at(rank.floor())?, at(rank.floor() + 1.0)?, rank))
}
