//! Chooses whether a pipeline parses its lines, or reads their [stored labels](StoredLabels).

use needle_model::line_forms::ERROR_LABEL;
use needle_model::line_forms::labels::SERVICE_LABEL;

use super::pipeline::{Context, Pipeline};
use super::stored_labels::{StoredLabels, label_uses, parser_of};
use super::tree::{Logs, Stage};
use crate::fields::LINE_FORM;
use crate::foreign::{Matcher, Translated, all_of, any_of};

/// What a query takes from the lines that pass its pipeline.
#[derive(Clone, Copy, Debug)]
pub(super) enum Output<'q> {
    /// The records, with a field for each parsed label.
    Records,
    /// The records, whose labels [`LabelPlan::entry`](super::LabelPlan::entry) reads.
    Entries,
    /// Numbers, for the values of these labels.
    Groups(&'q [String]),
    /// Numbers, for each set of labels.
    Series,
}

/// The translation of a pipeline. It runs its first parsers only for the lines that need them.
pub(super) fn pipeline<'k>(
    logs: &Logs,
    context: Context<'k>,
    output: Output<'_>,
) -> Translated<Pipeline<'k>> {
    let stages = logs.stages.as_slice();
    let is_counted = matches!(output, Output::Groups(_) | Output::Series);
    let translate = |stages: &[(usize, Stage)], stored| {
        Pipeline::of(&logs.selector, stages, stored, context, is_counted)
    };
    let first = stages.iter().take_while(|(_, stage)| matches!(stage, Stage::Lines(..))).count();
    let mut parsers = Vec::from_iter(stages[first..].iter().map_while(|it| parser_of(&it.1)));
    let later = &stages[first + parsers.len()..];
    parsers.dedup();
    if parsers.is_empty() {
        return translate(stages, None);
    }

    // The footers count the forms by service. A probe counts those of the selected lines.
    let selected = translate(&[], None)?.query.text();
    let probe = format!("{selected} | count() by {LINE_FORM}");
    let on_service = Vec::from_iter(logs.selector.iter().filter(|it| it.name == SERVICE_LABEL));
    let probed = context.keys.probed_forms(&probe).cloned();
    let can_learn_more = probed.is_none()
        && (on_service.len() < logs.selector.len() || context.keys.uncounted_forms() > 0);
    let Some(forms) = probed.or_else(|| context.keys.forms(&service_test(&on_service).ok()?))
    else {
        return translate(stages, None);
    };

    let named = if let Output::Groups(named) = output { named } else { &[] };
    let has_other_parser = later.iter().any(|(_, stage)| stage.is_parser());
    let can_be_stored = match output {
        _ if has_other_parser => false,
        Output::Records | Output::Series => false,
        // An entry is parsed from its line.
        Output::Entries => !later.iter().any(|(_, stage)| stage.changes_line()),
        Output::Groups(_) => true,
    };
    let stored = StoredLabels::new(parsers.clone(), later, forms.clone());
    let uses = label_uses(later, named);
    let needs_parser = !stored.needing_parser(&uses).is_empty();
    let tests_errors = stored.has_errors() && !uses.is_empty() && !later.iter().any(drops_error);
    let is_simple = !needs_parser && !tests_errors && !stored.has_choices(&uses);
    let probe = (can_be_stored && can_learn_more && !is_simple).then_some(probe);
    if can_be_stored && !needs_parser {
        return Ok(translate(stages, Some(stored))?.with_probe(probe));
    }

    // The filters behind the parsers still tell which lines are worth parsing.
    let filters = later.iter().take_while(|it| !it.1.is_parser() && !it.1.changes_line()).count();
    let end = stages.len() - later.len() + filters;
    let stored = StoredLabels::new(parsers, &later[..filters], forms);
    let mut worth_parsing = stored.needing_parser(&label_uses(&later[..filters], &[]));
    let filtered = translate(&stages[..end], Some(stored))?;
    let mut parsing = translate(stages, None)?;
    worth_parsing.insert(0, all_of(filtered.query.terms_beyond(&parsing.query)));
    if !worth_parsing.iter().any(|term| term == "*") {
        parsing.query.stored(any_of(worth_parsing));
    }
    Ok(parsing.with_probe(probe))
}

/// The test of a service for some matchers.
fn service_test(matchers: &[&Matcher]) -> Translated<impl Fn(&str) -> bool + use<>> {
    let tests = matchers.iter().map(|matcher| matcher.test()).collect::<Translated<Vec<_>>>()?;
    Ok(move |service: &str| tests.iter().all(|passes| passes(service)))
}

fn drops_error((_, stage): &(usize, Stage)) -> bool {
    matches!(stage, Stage::Drop(choices) if choices.iter().any(|(name, _)| name == ERROR_LABEL))
}
