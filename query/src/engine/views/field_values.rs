//! Reads fields of records and journeys by the names of the query language, for columns.

use std::sync::Arc;

use needle_storage::model::{Attributes, Record, RecordId, Tenant, Value};
use needle_storage::predicate::Predicate;

use crate::engine::context::QueryContext;
use crate::engine::{QueryEngine, StepRunner};
use crate::error::QueryError;
use crate::journey::records::first_records;
use crate::language::{Query, quoted_text};
use crate::limits::{ACROSS_RECORDS_MAX, COLUMNS_MAX};
use crate::output::completeness::completeness;
use crate::output::row::RowMaker;
use crate::response::{JourneysAnswer, Scope, SearchAnswer};
use crate::search::samples::SampleReader;

impl QueryEngine {
    /// The answer, and the values that each of its records has under some names.
    pub async fn record_fields(
        &self,
        tenant: &Tenant,
        answer: SearchAnswer,
        names: Vec<String>,
    ) -> Result<(SearchAnswer, Vec<Attributes>), QueryError> {
        check_count(&names)?;
        let answer = Arc::new(answer);
        let page = answer.clone();
        let fields =
            self.run("fields", tenant, move |context| context.fields_of(&page.records, &names));
        let fields = fields.await?;
        Ok((Arc::unwrap_or_clone(answer), fields))
    }

    /// The answer, and for each journey and name the value of its earliest record that has one.
    pub async fn journey_fields(
        &self,
        tenant: &Tenant,
        answer: JourneysAnswer,
        names: Vec<String>,
    ) -> Result<(JourneysAnswer, Vec<Attributes>), QueryError> {
        check_count(&names)?;
        self.run("fields", tenant, move |context| {
            // A bad name is refused also where no journey matches.
            context.fields_of(&[], &names)?;
            let mut answer = answer.clone();
            let mut fields = vec![Attributes::new(); answer.journeys.len()];
            let cancelled = context.cancelled();
            let samples = SampleReader::new(&context.snapshot, &cancelled);
            for name in names.clone() {
                let present =
                    Query::parse(&format!("{}:*", quoted_text(name.trim_matches('"'))))?.filter;
                let (mut owners, mut records) = (Vec::new(), Vec::new());
                for (index, journey) in answer.journeys.iter().enumerate() {
                    let search = first_records(journey, present.clone(), 1);
                    let found = context.snapshot.search(&search, &context.cancelled())?;
                    answer.completeness.include(completeness(&found.coverage));
                    owners.extend(found.records.first().map(|_| index));
                    samples.add(&mut records, found.records)?;
                }
                for (owner, value) in owners.into_iter().zip(context.fields_of(&records, &[name])?)
                {
                    fields[owner].extend(value);
                }
            }
            answer.notes.extend(samples.notes());
            Ok((answer, fields))
        })
        .await
    }

    /// The answer, in which each journey shows why the query of a scope has matched it.
    pub async fn journey_matches(
        &self,
        tenant: &Tenant,
        answer: JourneysAnswer,
        Scope { query, start, end }: Scope,
    ) -> Result<JourneysAnswer, QueryError> {
        let rows = RowMaker::of(&query);
        if rows.marks_nothing() {
            return Ok(answer);
        }
        self.run("fields", tenant, move |context| {
            // Steps do not run again, so their conditions may hold only for a later record.
            let limit = if query.has_steps() { ACROSS_RECORDS_MAX } else { 1 };
            let filter = context.unreported().select(&query, start, end)?.filter;
            let mut answer = answer.clone();
            let cancelled = context.cancelled();
            let samples = SampleReader::new(&context.snapshot, &cancelled);
            for journey in &mut answer.journeys {
                let search = first_records(journey, filter.clone(), limit);
                let found = context.snapshot.search(&search, &context.cancelled())?;
                let row = found.records.iter().find_map(|record| rows.reasons(record));
                journey.matched = row.map(|row| samples.fit_row(row)).transpose()?;
            }
            answer.notes.extend(samples.notes());
            Ok(answer)
        })
        .await
    }
}

/// Refuses too many names of a client.
fn check_count(names: &[String]) -> Result<(), QueryError> {
    if names.len() > COLUMNS_MAX {
        let message = format!("fields has {} names: use at most {COLUMNS_MAX}", names.len());
        return Err(QueryError::Parameter(message));
    }
    Ok(())
}

impl QueryContext {
    /// The values of each record, without the names that it lacks.
    pub(super) fn fields_of(
        &self,
        records: &[Record],
        names: &[impl AsRef<str>],
    ) -> Result<Vec<Attributes>, QueryError> {
        let column = |index: usize| format!("__column_{index}");
        let steps = names.iter().enumerate().map(|(index, name)| {
            format!("| set {} = {} ", column(index), quoted_text(name.as_ref().trim_matches('"')))
        });
        let query = Query::parse(&steps.collect::<String>()).map_err(|error| match error {
            QueryError::Language { message, .. } => {
                QueryError::Parameter(format!("fields: {message}"))
            }
            other => other,
        })?;
        let mut fields = vec![Attributes::new(); records.len()];
        if names.is_empty() || records.is_empty() {
            return Ok(fields);
        }
        // `expand` makes several records with one id.
        let mut numbered = records.to_vec();
        for (number, record) in (0..).zip(&mut numbered) {
            match record {
                Record::Log(log) => log.common.record_id = RecordId(number),
                Record::Span(span) => span.common.record_id = RecordId(number),
            }
        }
        let runner = StepRunner::sharing(query, self.executor.clone());
        for row in runner.run(&numbered, Predicate::All)?.rows {
            let values = names.iter().enumerate().filter_map(|(index, name)| {
                let (_, value) = row.fields.iter().find(|(own, _)| *own == column(index))?;
                (*value != Value::Empty).then(|| (name.as_ref().to_owned(), value.clone()))
            });
            fields[row.record_id.0 as usize] = values.collect();
        }
        Ok(fields)
    }
}

/// The value of the first of some names that has one, as text.
pub(super) fn first_text<'n>(fields: &Attributes, names: &[&'n str]) -> Option<(&'n str, String)> {
    names.iter().find_map(|name| {
        let (_, value) = fields.iter().find(|(own, _)| own == name)?;
        Some((*name, value.text()))
    })
}
