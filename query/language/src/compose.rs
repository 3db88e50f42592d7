//! Makes one query of several parts, as a command line has them, and keeps the meaning of each.

use super::habits::{self, Kind};
use super::query::Query;

impl Query {
    /// The text for the arguments of a command. They are joined by blanks, so that a query needs no
    /// quotes. An argument that is a whole query keeps its meaning: its OR stays within it, and its
    /// pipe comes after the conditions of later arguments if these cannot continue it.
    pub fn text_of_arguments(arguments: &[String]) -> String {
        if arguments.len() < 2 {
            return arguments.concat();
        }
        let (mut filters, mut pipe) = (Vec::new(), None);
        for argument in arguments {
            let position = Query::pipe_position(argument).filter(|_| pipe.is_none());
            let (filter, steps) = argument.split_at(position.unwrap_or(argument.len()));
            let is_whole = has_outer_or(filter) && Query::parse(filter).is_ok();
            filters.push(if is_whole { format!("({})", filter.trim()) } else { filter.to_owned() });
            if position.is_some() {
                pipe = Some((filters.len(), steps));
            }
        }
        let Some((count, steps)) = pipe else { return filters.join(" ") };
        let before = filters[..count].join(" ");
        let in_order = format!("{} {steps} {}", before.trim_end(), arguments[count..].join(" "));
        let pipe_last = format!("{} {} {steps}", before.trim_end(), filters[count..].join(" "));
        let is_moved = Query::parse(&in_order).is_err() && Query::parse(&pipe_last).is_ok();
        if is_moved { pipe_last } else { in_order }.trim().to_owned()
    }

    /// The text of the query for the records that also fulfil `conditions`. Its steps stay last.
    pub fn text_with(&self, conditions: &[String]) -> String {
        let (filter, steps) = self.parts();
        if conditions.is_empty() {
            return self.translated_text().to_owned();
        }
        let parts = [filter].into_iter().chain(conditions.iter().map(String::as_str));
        let parts = parts.map(str::trim).filter(|part| !matches!(*part, "" | "*"));
        let parts = parts.map(|part| match has_outer_or(part) {
            true => format!("({part})"),
            false => part.to_owned(),
        });
        parts.chain([steps.to_owned()]).collect::<Vec<_>>().join(" ").trim().to_owned()
    }

    /// The text of the query, for only the records of another one. The steps of `scope` that make a
    /// table or patterns are left out.
    pub fn text_within(&self, scope: &Query) -> String {
        let Ok(scope) = Query::parse(scope.records_text()) else { return self.text().to_owned() };
        let (filter, steps) = self.parts();
        let records = match filter.trim() {
            "" | "*" => scope.text().to_owned(),
            // The filter uses the index. It takes the conditions unless a step can change them.
            filter if scope.is_row_by_row() && !scope.sets_fields() => {
                scope.text_with(&[filter.to_owned()])
            }
            filter => format!("{} | where {filter}", scope.text()),
        };
        format!("{records} {steps}").trim().to_owned()
    }

    /// The text of the query for the records that its filter does not match.
    pub fn inverted_text(&self) -> String {
        let (filter, steps) = self.parts();
        let filter = if filter.trim().is_empty() { "*" } else { filter.trim() };
        format!("NOT ({filter}) {steps}").trim_end().to_owned()
    }
}

/// Whether a filter has an OR outside of parentheses.
fn has_outer_or(filter: &str) -> bool {
    let Ok(translation) = habits::translate(filter) else { return false };
    let mut depth = 0_isize;
    habits::items(&translation.translated).iter().any(|item| {
        depth += isize::from(item.kind == Kind::Open) - isize::from(item.kind == Kind::Close);
        depth == 0 && item.kind == Kind::Or
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn strings(texts: &[&str]) -> Vec<String> {
        texts.iter().map(|text| (*text).to_owned()).collect()
    }

    #[test]
    fn an_argument_that_is_a_query_keeps_its_meaning() {
        for (arguments, text) in [
            (&["a", "OR", "b", "c"][..], "a OR b c"),
            (&["a OR b"], "a OR b"),
            (&["a OR b", "level:error"], "(a OR b) level:error"),
            (&["x", "level:warn or b"], "x (level:warn or b)"),
            (&["(a OR b", "c)"], "(a OR b c)"),
            (&["x", "a OR b | count()"], "x (a OR b) | count()"),
            (&["a | count()", "by", "service"], "a | count() by service"),
            (&["a", "|", "count()"], "a | count()"),
            (&["a OR b | count()", "level:error"], "(a OR b) level:error | count()"),
            (&["{a=\"b\"}", "|=", "\"c\""], "{a=\"b\"} |= \"c\""),
        ] {
            assert_eq!(Query::text_of_arguments(&strings(arguments)), text);
        }
    }

    #[test]
    fn a_query_within_another_keeps_the_meaning_of_both() {
        for (query, scope, text) in [
            ("", "", ""),
            ("| patterns", "a OR b | count()", "a OR b | patterns"),
            ("x OR y | count()", "a OR b", "(a OR b) (x OR y) | count()"),
            ("n>1 | count()", "a | set n = 2 | patterns", "a | set n = 2 | where n>1 | count()"),
            ("x", "| limit 5", "| limit 5 | where x"),
        ] {
            let [query, scope] = [query, scope].map(|text| Query::parse(text).unwrap());
            assert_eq!(query.text_within(&scope), text);
        }
    }

    #[test]
    fn conditions_apply_to_the_whole_filter_and_stand_before_the_steps() {
        let conditions = strings(&["service:a OR service:b", "level>=warn"]);
        for (query, text) in [
            ("", "@"),
            ("x OR y", "(x OR y) @"),
            ("x || y | count()", "(x || y) @ | count()"),
            ("\"a | b\" | patterns", "\"a | b\" @ | patterns"),
            ("{a=\"b\"} |= \"c\"", "a:\"b\" needle.line:/c/ @"),
        ] {
            let text = text.replace('@', "(service:a OR service:b) level>=warn");
            assert_eq!(Query::parse(query).unwrap().text_with(&conditions), text);
        }
        let inverted = Query::parse("a OR b | count()").unwrap().inverted_text();
        assert_eq!(inverted, "NOT (a OR b) | count()");
    }
}
