//! Tests the comparison of two programs with given values in place of measurements.

use crate::comparison::{Comparison, STAGES, Sample};
use crate::pair::Pair;

const NONE: &str = "None is more than 20 % worse.";

fn sample(name: &str, base: Result<f64, &str>, new: Result<f64, &str>) -> Sample {
    let values = Pair { base, new }.map(|value| value.map_err(str::to_owned));
    Sample { name: name.to_owned(), unit: "ms", values: values.both() }
}

/// Compares one figure, whose values are given for each round that must run. Checks the last line
/// of the report, and returns the report.
#[track_caller]
fn check(base: &[f64], new: &[f64], last_line: &str) -> String {
    let mut comparison = Comparison::default();
    let mut rounds = 0;
    comparison.add(STAGES, |round| {
        rounds += 1;
        vec![sample("search", Ok(base[round.number]), Ok(new[round.number]))]
    });
    let report = comparison.to_string();
    assert_eq!(rounds, new.len());
    assert_eq!(report.lines().last(), Some(last_line), "{report}");
    assert_eq!(comparison.passes(), last_line == NONE);
    report
}

#[test]
fn only_a_figure_that_is_more_than_a_fifth_worse_is_named() {
    check(&[100.0; 3], &[120.0; 3], NONE);
    check(&[100.0; 3], &[5.0; 3], NONE);
    check(&[0.0; 3], &[0.0; 3], NONE);
    check(&[100.0; 9], &[121.0; 9], "- search: 1.21 times");
}

#[test]
fn noise_that_further_rounds_do_not_repeat_is_not_named() {
    check(&[1.0; 3], &[1.0, 9.0, 1.0], NONE);
    check(&[1.0; 5], &[2.0, 2.0, 1.0, 1.0, 1.0], NONE);
    check(&[1.0; 9], &[2.0, 2.0, 2.0, 2.0, 1.0, 1.0, 1.0, 1.0, 1.0], NONE);
}

#[test]
fn a_high_median_of_rounds_that_disagree_is_only_marked_as_noisy() {
    let report = check(&[1.0; 9], &[2.0, 2.0, 2.0, 2.0, 2.0, 2.0, 2.0, 1.1, 0.9], NONE);
    assert!(report.contains("| search | 1.00 ms | 2.00 ms | 2.00 noisy | 9 |"), "{report}");
}

#[test]
fn a_machine_that_changes_its_speed_hides_no_regression() {
    let base = [1.0, 2.0, 4.0, 1.0, 2.0, 4.0, 1.0, 2.0, 4.0];
    let new = [1.5, 3.0, 6.0, 1.15, 3.0, 2.0, 1.5, 3.0, 6.0];
    check(&base, &new, "- search: 1.50 times");
}

#[test]
fn further_rounds_count_only_for_what_looks_worse() {
    let mut comparison = Comparison::default();
    comparison.add(STAGES, |round| {
        assert!(round.needs("dear"));
        assert_eq!(round.needs("same"), round.number < 3);
        let same = if round.number < 3 { 1.0 } else { 5.0 };
        vec![sample("same", Ok(1.0), Ok(same)), sample("dear", Ok(1.0), Ok(20.0))]
    });
    let expected = "\
        | figure | base | new | new / base | rounds |\n\
        |---|---|---|---|---|\n\
        | same | 1.00 ms | 1.00 ms | 1.00 | 3 |\n\
        | dear | 1.00 ms | 20.00 ms | 20.00 **worse** | 9 |\n\n\
        2 of 2 figures were compared.\n\n\
        More than 20 % worse, or wrong:\n\
        - dear: 20.00 times\n";
    assert_eq!(comparison.to_string(), expected);
}

#[test]
fn a_question_that_the_base_lacks_is_shown_and_does_not_fail() {
    let mut comparison = Comparison::default();
    comparison.add(STAGES, |_| {
        vec![sample("why", Err("status 404:\nno route"), Ok(9.0)), sample("id", Ok(1.0), Ok(1.0))]
    });
    let expected = "\
        | figure | base | new | new / base | rounds |\n\
        |---|---|---|---|---|\n\
        | why | no answer | | not comparable | 3 |\n\
        | id | 1.00 ms | 1.00 ms | 1.00 | 3 |\n\n\
        The base has no correct answer for:\n\
        - why: status 404: no route\n\n\
        1 of 2 figures were compared.\n\
        None is more than 20 % worse.\n";
    assert_eq!(comparison.to_string(), expected);
    assert!(comparison.passes());
}

#[test]
fn a_base_that_answers_nothing_fails_the_comparison() {
    let mut comparison = Comparison::default();
    comparison.add(STAGES, |_| vec![sample("ingest", Err("unknown flag"), Ok(9.0))]);
    assert!(!comparison.passes());
    assert!(comparison.to_string().ends_with("0 of 1 figures were compared.\n"));
}

#[test]
fn one_wrong_answer_of_the_new_program_fails_whatever_the_base_answers() {
    for base in [Ok(9.0), Err("status 404")] {
        let mut comparison = Comparison::default();
        comparison.add(STAGES, |round| {
            let new = if round.number == 1 { Err("status 500") } else { Ok(1.0) };
            vec![sample("id", Ok(1.0), Ok(1.0)), sample("count", base, new)]
        });
        assert!(!comparison.passes());
        assert!(comparison.to_string().ends_with("- count: wrong answer: status 500\n"));
    }
}

#[test]
fn the_programs_take_turns_to_be_first() {
    let programs = Pair { base: "base", new: "new" };
    let mut order = Vec::new();
    for turn in 0..2 {
        let results = programs.in_turn(turn, |name| {
            order.push(*name);
            *name
        });
        assert_eq!(results, programs);
    }
    assert_eq!(order, ["base", "new", "new", "base"]);
}
