use super::*;

fn outcome(query: &str) -> Description {
    Some(describe(query, None)).filter(|found| found.error.is_none()).unwrap()
}

#[test]
fn steps_and_the_conditions_within_them_are_marked() {
    assert_eq!(
        marked("a | where -child(b:1 | count()) > $n | top 5 p | p95(p) as y"),
        "Word[a] Pipe[|] Step[where] Keyword[-] Relation[child] Punctuation[(] Field[b] \
         Operator[:] Value[1] Pipe[|] Function[count] Punctuation[(] Punctuation[)] \
         Punctuation[)] Operator[>] Operator[$] Field[n] Pipe[|] Step[top] Value[5] Field[p] \
         Pipe[|] Function[p95] Punctuation[(] Field[p] Punctuation[)] Keyword[as] Field[y]"
    );
    assert_eq!(marked("| patterns"), "Pipe[|] Step[patterns]");
}

#[test]
fn the_steps_after_a_wrong_one_are_marked() {
    assert_eq!(
        marked("(a | srot b | limit 5 | parse 'x"),
        "Punctuation[(] Word[a] Pipe[|] Word[srot] Word[b] Pipe[|] Step[limit] Value[5] Pipe[|] \
         Step[parse] Word['x]"
    );
}

#[test]
fn each_where_on_records_is_a_clause() {
    let query = "a | set n = 1 | where n:1 child(b | count()) > 5 | count() | where count>1";
    let Description { clauses, records_end, .. } = describe(query, None);
    assert_eq!(&query[records_end..], "| count() | where count>1");
    let texts: Vec<&str> = clauses.iter().map(|clause| &query[clause.start..clause.end]).collect();
    assert_eq!(texts, ["a ", "| where n:1 child(b | count()) > 5 "]);
    let terms: Vec<&str> = clauses[1].terms.iter().map(|term| &query[term.range()]).collect();
    assert_eq!(terms, ["n:1", "child(b | count()) > 5"]);
}

#[test]
fn the_filter_takes_conditions_unless_a_step_changes_their_outcome() {
    for (query, takes) in [
        ("| where journey(a) | sort -n", true),
        ("| parse 'took <ms> ms' | count() | limit 5", true),
        ("| limit 1 by user", false),
        ("| parse json", false),
        ("| set level = 'error'", false),
        ("| set share = n / total(n)", false),
    ] {
        assert_eq!(outcome(query).filter_takes_conditions, takes, "{query}");
    }
}

#[test]
fn records_have_new_fields_an_order_and_a_tail() {
    let found = outcome("| parse '<a> <b>' | set a = 1 | sort a | count() | set c = 1");
    assert_eq!((found.fields, found.sorted), (vec!["a".to_owned(), "b".to_owned()], true));
    assert!(!outcome("| count() | sort count").sorted);
    assert!(outcome("| parse json | where a:1").can_tail);
    for query in ["| where journey(a)", "| limit 1", "| count()", "| patterns"] {
        assert!(!outcome(query).can_tail, "{query}");
    }
}

#[test]
fn columns_are_groups_values_or_ids() {
    use ColumnRole::{Group, Id, Value};
    let roles = |query| outcome(query).columns;
    assert_eq!(
        roles("| count() as n by status every 1m | set m = n"),
        [Group, Group, Value, Value]
    );
    assert_eq!(roles("| journeys | fields root, id, errors"), [Group, Id, Value]);
    assert_eq!(roles("| count() by trace_id"), [Id, Value]);
}

#[test]
fn a_step_is_completed_with_what_its_parser_looks_for() {
    for (query, wanted) in [
        ("a | s^", &["set", "sort", "sum", "stddev"][..]),
        ("| count() ^", &["as", "by", "weight", "every"]),
        ("| count() every 1m ^", &["by", "weight", "in", "over", "offset", "fill"]),
        ("| count(wh^)", &["where"]),
        ("| parse ^", &["json", "logfmt"]),
        ("| where -desc^", &["descendant"]),
        ("| where child(a | cou^)", &["count"]),
        ("| parse 'took <millis> ms' | avg(mi^", &["millis"]),
        ("| set wanted = 1 | where got<$wa^", &["wanted"]),
        ("| count() as chief | where ch^", &["chief"]),
        ("| p95(duration) | sort -p^", &["p95(duration)", "pow"]),
        ("desc^", &[]),
        ("| limit ^", &[]),
    ] {
        assert_eq!(labels(query), wanted, "{query}");
    }
    let stored = |query| completed(query).map(|found| (found.field, found.condition));
    assert_eq!(stored("| count() by se^"), Some((true, false)));
    assert_eq!(stored("| where journey(se^"), Some((true, true)));
    assert_eq!(stored("| count() | where se^"), Some((false, true)));
    assert_eq!(completed("| where child(service:^").unwrap().values_of.unwrap(), "service");
}

#[test]
fn every_beginning_of_a_pipe_has_ordered_marks_and_suggestions_with_help() {
    for query in [
        "größe | parse json from p | set t = journey(* | first(tier)), u = if(a:1, 'ü', -b) | x",
        "| count(where s:(a, b) ago 7d) as n by k every 1d in 'UTC' over 2d fill | sort n desc",
        r"| where same(o, a:[1 TO 2]) | set p = replace(p, /\d|x/, 'N') | | patterns",
    ] {
        for (caret, _) in query.char_indices() {
            let found = describe(&query[..caret], Some(caret));
            assert!(found.tokens.windows(2).all(|pair| pair[0].end <= pair[1].start));
            let suggestions = found.completion.unwrap_or_default().suggestions;
            assert!(suggestions.iter().all(|one| !one.help.is_empty()), "{}", &query[..caret]);
        }
    }
}
