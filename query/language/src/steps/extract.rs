//! Parses the step `extract`, which is a parser of LogQL.

use needle_model::Scalar;
use needle_model::line_forms::objects_without_line;

use super::expression::StepParser;
use super::pattern;
use crate::error::LanguageError;
use crate::fields::LINE;
use crate::tree::{
    Condition, Expression, Function, LabelFormat, LabelParser, Step, StoredField, TextFormat,
};

impl StepParser<'_> {
    /// `json from body as parsed with first = '/items/0'`
    pub(super) fn extract(&mut self, form: &str, position: usize) -> Result<Step, LanguageError> {
        self.expect_records("extract", position)?;
        let format = self.label_format(form)?;
        let null = Expression::Literal(Scalar::Null);
        let (from, level) = match self.scanner.keyword("from") {
            true => (self.parsed_text(form)?, null),
            false if format != LabelFormat::Json => (self.scope.value(LINE, position)?, null),
            false => {
                let empty = Expression::Literal(Scalar::Text("".into()));
                let written = Expression::Stored(StoredField::severity_text());
                let level = vec![self.scope.value("attr.level", position)?, written, empty];
                let level = Expression::Call(Function::Coalesce, level);
                let is_object = Condition::Stored(objects_without_line());
                let level = Expression::If(Box::new((is_object, level, null)));
                (self.scope.value(LINE, position)?, level)
            }
        };
        let name = self.scanner.keyword("as").then(|| self.scanner.name(form)).transpose()?;
        let Some(name) = name.filter(|name| !name.contains('.')) else {
            let message = format!("`as` and a name without a dot are expected, as in `{form}`");
            return Err(self.scanner.error(message));
        };
        let mut picks = Vec::new();
        while if picks.is_empty() { self.scanner.keyword("with") } else { self.scanner.sign(',') } {
            picks.push(self.pick()?);
        }
        let column = self.new_column();
        self.scope.add_labels(name, column);
        let parser = LabelParser { format, name: name.to_owned(), picks };
        let context = vec![Expression::Stored(StoredField::resource()), level];
        Ok(Step::Parse { column, format: TextFormat::Labels(Box::new(parser)), from, context })
    }

    fn label_format(&mut self, form: &str) -> Result<LabelFormat, LanguageError> {
        let position = self.scanner.position();
        if self.scanner.keyword("json") {
            Ok(LabelFormat::Json)
        } else if self.scanner.keyword("logfmt") {
            let is_strict = self.scanner.keyword("strict");
            Ok(LabelFormat::Logfmt { is_strict, keeps_empty: self.scanner.keyword("empty") })
        } else if let Some(regex) = self.regex()? {
            let names = regex.capture_names().skip(1).map(|name| name.map(str::to_owned));
            Ok(LabelFormat::Regex(regex.as_str().to_owned(), names.collect()))
        } else if let Some(text) = self.scanner.any_text()? {
            let parts = pattern::parts(&text).map(LabelFormat::Pattern);
            parts.map_err(|problem| LanguageError::new(position, problem))
        } else {
            let message = format!("json, logfmt, a 'pattern' or a /regex/ is expected: `{form}`");
            Err(self.scanner.error(message))
        }
    }

    /// A name, and a JSON Pointer (RFC 6901).
    fn pick(&mut self) -> Result<(String, Vec<String>), LanguageError> {
        const FORM: &str = "with first = '/items/0'";
        self.scanner.progress.count_part(self.scanner.position())?;
        let name = self.scanner.name(FORM)?.to_owned();
        let pointer = if self.scanner.sign('=') { self.scanner.any_text()? } else { None };
        let Some(path) = pointer.as_ref().and_then(|it| it.strip_prefix('/')) else {
            return Err(self.scanner.error(format!("a path is expected here, as in `{FORM}`")));
        };
        Ok((name, path.split('/').map(|it| it.replace("~1", "/").replace("~0", "~")).collect()))
    }
}
