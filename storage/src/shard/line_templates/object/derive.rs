//! Derives the layout of one JSON line, and joins the layouts of several.

use std::collections::HashMap;

use super::super::derive::value_template;
use super::super::fields::{Fields, TEXT_COLUMNS};
use super::super::json_style::JsonStyle;
use super::scan::for_each_member;
use super::{Layout, Member, Source};
use crate::model::{ColumnValue, attribute_column};

/// The layout of a line; none if the line is not one object.
pub(super) fn layout(line: &str, fields: &mut Fields<'_>, row: usize) -> Option<Layout> {
    let style = JsonStyle::of(line);
    let mut values = RowValues::new(style, fields, row);
    let mut members = Vec::new();
    for_each_member(line, |path, written| {
        let key = path.join(".");
        let source = values.source_of(&key, written, fields).unwrap_or_else(|| {
            let own = fields.number_of(&attribute_column(&key));
            let template = value_template(written, own, fields, row);
            template.map_or(Source::Literal, |template| Source::Text(template.text().to_owned()))
        });
        members.push(Member { path: path.iter().map(|key| (*key).to_owned()).collect(), source });
    })?;
    Some(Layout { style, members })
}

/// The values of one row, as a style writes them.
pub(super) struct RowValues<'a> {
    style: JsonStyle,
    row: usize,
    entries: HashMap<&'a str, ColumnValue<'a>, ahash::RandomState>,
    json: Vec<u8>,
}

impl<'a> RowValues<'a> {
    pub(super) fn new(style: JsonStyle, fields: &Fields<'a>, row: usize) -> RowValues<'a> {
        RowValues { style, row, entries: fields.entries(row).collect(), json: Vec::new() }
    }

    /// The attribute with this key or the column of the row that is written so, if there is one.
    pub(super) fn source_of(
        &mut self,
        key: &str,
        written: &str,
        fields: &Fields<'a>,
    ) -> Option<Source> {
        let value_in = |name: &str| fields.value(fields.number_of(name)?, self.row);
        let mut is_written = |value: ColumnValue<'_>| {
            self.json.clear();
            self.style.write_value(value, &mut self.json);
            self.json == written.as_bytes()
        };
        let attribute = value_in(&attribute_column(key)).or_else(|| self.entries.get(key).copied());
        if attribute.is_some_and(&mut is_written) {
            return Some(Source::Attribute);
        }
        let has_it = |name: &&str| value_in(name).is_some_and(&mut is_written);
        TEXT_COLUMNS
            .into_iter()
            .chain(fields.original_column())
            .find(has_it)
            .map(|name| Source::Column(name.to_owned()))
    }
}

/// The members of `own` in their order, and those that only `known` has. Each of these stays behind
/// the member that it followed.
pub(super) fn joined(known: Vec<Member>, own: &[Member]) -> Vec<Member> {
    let places: HashMap<_, _, ahash::RandomState> = own.iter().zip(1..).collect();
    let mut all: Vec<(usize, Member)> = (1..).zip(own.iter().cloned()).collect();
    let mut followed = 0;
    for member in known {
        match places.get(&member) {
            Some(place) => followed = *place,
            None => all.push((followed, member)),
        }
    }
    all.sort_by_key(|(place, _)| *place);
    all.into_iter().map(|(_, member)| member).collect()
}
