//! Reads a JSON line by its shape, so that the work for its keys is done once.
//!
//! A logger writes a few sequences of keys. The *shape* of a line is its text without the values.
//! The shapes of a service form a tree, in which each *step* is the text between two values:
//!
//! ```text
//! {"time":  ->  ,"msg":  ->  ,"http":{"status":  ->  }}
//!                        ->  }
//! ```
//!
//! A step knows the dotted key of its value, and the last step which keys may be the time, the
//! level, the message and the service. A line of a new shape, or with an array, goes to the
//! [parser](super::json). Both give the same fields.
//!
//! Requests share the trees, because a small request has too few lines to learn from. A tree only
//! grows, so readers need no lock. A full tree is replaced by an empty one.

use std::borrow::Cow;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock, Mutex, OnceLock, PoisonError};

use needle_storage::line_forms::json_values;
use needle_storage::model::JsonScalar;

use super::entry::is_record;
use super::json::{self, Object};
use super::key_choice::{Candidate, listed_candidates};
use super::unordered::SOURCE_HASHER;
use super::{Field, FieldValue};
use crate::decode::{DecodeBudget, DecodeError};

/// Services share so many trees, of about this size each.
const TREES: usize = 32;
const TREE_BYTES_MAX: usize = 128 << 10;
/// A line with more values, or with more bytes between them, has no shape.
const VALUES_MAX: usize = 256;
const SHAPE_BYTES_MAX: usize = 16 << 10;
/// At most so many steps follow one value.
const BRANCHES_MAX: usize = 32;
/// An input adds a shape at most once in so many lines. So lines that all have other keys cost
/// little more than their parse.
const LINES_FOR_A_SHAPE: usize = 16;

/// The shapes of the process. A shape depends only on its text, and on no setting.
pub(crate) static SHAPES: LazyLock<Shapes> = LazyLock::new(Shapes::default);

/// The shapes of all services.
#[derive(Debug, Default)]
pub(crate) struct Shapes([Mutex<Arc<ShapeTree>>; TREES]);

/// The shapes of some services.
#[derive(Debug, Default)]
pub(crate) struct ShapeTree {
    first: Link,
    bytes: AtomicUsize,
}

type Link = OnceLock<Box<Step>>;

#[derive(Debug)]
struct Step {
    text: Box<str>,
    target: Target,
    /// Another step behind the same value.
    other: Link,
}

/// What follows the text of a step.
#[derive(Debug)]
enum Target {
    Value { key: Box<str>, object: usize, next: Link },
    End(Shape),
}

/// What all lines of a shape have in common.
#[derive(Debug)]
pub(crate) struct Shape {
    /// The number of their keys, with those of nested objects.
    keys: usize,
    pub(crate) candidates: Vec<Candidate>,
    /// Whether they have a key for the time, the level or the text of a record.
    pub(crate) is_record: bool,
}

/// Reads the objects of one input.
pub(crate) struct ShapeReader<'t> {
    tree: &'t ShapeTree,
    /// So many lines have to pass until it adds the next shape.
    pause: usize,
    /// The most values that a line had.
    values: usize,
}

impl Shapes {
    pub(crate) fn of_service(&self, service: Option<&str>) -> Arc<ShapeTree> {
        let place = SOURCE_HASHER.hash_one(service) as usize % TREES;
        let mut tree = self.0[place].lock().unwrap_or_else(PoisonError::into_inner);
        if tree.bytes.load(Ordering::Relaxed) > TREE_BYTES_MAX {
            *tree = Arc::default();
        }
        tree.clone()
    }
}

impl<'t> ShapeReader<'t> {
    pub(crate) fn new(tree: &'t ShapeTree) -> ShapeReader<'t> {
        ShapeReader { tree, pause: 0, values: 8 }
    }

    /// Reads the object that a text begins with. Also returns its shape, if that is known.
    pub(crate) fn object(
        &mut self,
        text: &'t str,
        budget: &mut DecodeBudget,
    ) -> Result<(Object<'t>, Option<&'t Shape>), DecodeError> {
        self.pause = self.pause.saturating_sub(1);
        let mut fields = Vec::with_capacity(self.values);
        if let Some((shape, rest)) = self.tree.read(text, &mut fields) {
            budget.elements(shape.keys)?;
            self.values = self.values.max(fields.len());
            return Ok((Object::Read(fields, text.len() - rest.len()), Some(shape)));
        }

        let object = json::object(text, budget)?;
        if let Object::Read(fields, end) = &object
            && self.pause == 0
            && !fields.iter().any(|field| matches!(field.value, FieldValue::Other(_)))
        {
            self.pause = LINES_FOR_A_SHAPE;
            self.tree.add(&text[..*end], fields);
        }
        Ok((object, None))
    }
}

impl ShapeTree {
    /// Adds the fields of the object that a text begins with. Returns its shape, and the text
    /// behind it; none if the parser has to read it.
    fn read<'t>(
        &'t self,
        mut rest: &'t str,
        fields: &mut Vec<Field<'t>>,
    ) -> Option<(&'t Shape, &'t str)> {
        let mut step = self.first.get()?;
        loop {
            let behind = rest.strip_prefix(&*step.text);
            let read = match (&step.target, behind) {
                (Target::End(shape), Some(behind)) => return Some((shape, behind)),
                (Target::Value { key, object, next }, Some(behind)) => {
                    JsonScalar::first(behind).map(|read| (read, key, *object, next))
                }
                (_, None) => None,
            };
            let Some(((scalar, behind), key, object, next)) = read else {
                step = step.other.get()?;
                continue;
            };
            fields.push(Field { key: Cow::Borrowed(key), value: value_of(scalar)?, object });
            rest = behind;
            step = next.get()?;
        }
    }

    /// Adds the shape of a line that has these fields.
    fn add(&self, line: &str, fields: &[Field<'_>]) -> Option<()> {
        let texts = texts_between_values(line).filter(|texts| texts.len() == fields.len() + 1)?;
        let (end, openings) = texts.split_last()?;
        let mut link = &self.first;
        for (text, Field { key, object, .. }) in openings.iter().zip(fields) {
            let new = || Target::Value { key: (**key).into(), object: *object, next: Link::new() };
            let Target::Value { next, .. } = self.step(link, text, new)? else { return None };
            link = next;
        }

        let quotes = texts.iter().map(|text| text.matches('"').count()).sum::<usize>();
        let shape = || Shape {
            keys: quotes / 2,
            candidates: listed_candidates(fields, None),
            is_record: is_record(fields),
        };
        self.step(link, end, || Target::End(shape())).map(drop)
    }

    /// Returns the target of the step with a text among those of a link. It adds a missing one.
    fn step<'l>(
        &self,
        mut link: &'l Link,
        text: &str,
        new: impl Fn() -> Target,
    ) -> Option<&'l Target> {
        let count =
            |bytes: usize| self.bytes.fetch_add(size_of::<Step>() + bytes, Ordering::Relaxed);
        let add = || {
            let target = new();
            count(text.len() + target.bytes());
            Box::new(Step { text: text.into(), target, other: Link::new() })
        };
        for _ in 0..BRANCHES_MAX {
            if link.get().is_none() && self.bytes.load(Ordering::Relaxed) > TREE_BYTES_MAX {
                return None;
            }
            let step = link.get_or_init(add);
            if *step.text == *text {
                return Some(&step.target);
            }
            link = &step.other;
        }

        // The branches may be those of keys that never come again. A new tree forgets them.
        count(text.len());
        None
    }
}

impl Target {
    /// The memory that it uses besides itself.
    fn bytes(&self) -> usize {
        match self {
            Target::Value { key, .. } => key.len(),
            Target::End(shape) => size_of_val(&*shape.candidates),
        }
    }
}

/// The texts before, between and behind the values of a line. None unless it is valid JSON without
/// an escape in a key, and within the limits of a shape.
fn texts_between_values(line: &str) -> Option<Vec<&str>> {
    let mut texts = Vec::new();
    let mut end = 0;
    let is_valid = json_values(line, &mut |_, value| {
        let start = value.as_ptr().addr() - line.as_ptr().addr();
        texts.push(&line[end..start]);
        end = start + value.len();
    });
    texts.push(&line[end..]);
    let is_small = texts.len() <= VALUES_MAX + 1
        && texts.iter().map(|text| text.len()).sum::<usize>() <= SHAPE_BYTES_MAX;
    (is_valid && is_small && !texts.iter().any(|text| text.contains('\\'))).then_some(texts)
}

/// None for a number that the parser treats in a way of its own: one beyond 64 bits, and `-0`.
#[inline]
fn value_of(scalar: JsonScalar<'_>) -> Option<FieldValue<'_>> {
    Some(match scalar {
        JsonScalar::Null => FieldValue::Empty,
        JsonScalar::Bool(truth) => FieldValue::Bool(truth),
        JsonScalar::Text(text) => FieldValue::Text(text),
        JsonScalar::Number("-0") => return None,
        JsonScalar::Number(digits) => match digits.parse() {
            Ok(integer) => FieldValue::Int(integer),
            Err(_) => {
                let is_small = |number: &f64| number.abs() < i64::MAX as f64;
                FieldValue::Double(digits.parse().ok().filter(is_small)?)
            }
        },
    })
}

#[cfg(test)]
mod tests;
