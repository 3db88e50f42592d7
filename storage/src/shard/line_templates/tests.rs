use arrow::array::{
    BooleanArray, FixedSizeBinaryArray, Float64Array, Int64Array, MapBuilder, StringBuilder,
    TimestampNanosecondArray,
};
use proptest::prelude::*;

use super::*;
use crate::model::column;

/// 2026-11-01T10:00:07.250000123Z
const TIME: i64 = 1_793_527_207_250_000_123;

#[derive(Clone, Debug)]
struct Row {
    time: i64,
    body: Option<String>,
    text: Option<String>,
    integer: Option<i64>,
    double: Option<f64>,
    line: Option<String>,
}

fn batch_of(rows: &[Row]) -> RecordBatch {
    let texts = |of: fn(&Row) -> &Option<String>| -> ArrayRef {
        Arc::new(rows.iter().map(|row| of(row).as_deref()).collect::<StringArray>())
    };
    let times = TimestampNanosecondArray::from_iter_values(rows.iter().map(|row| row.time));
    let span_ids = FixedSizeBinaryArray::try_from_iter(rows.iter().map(|_| [0xa7_u8; 8])).unwrap();
    let columns: [(&str, ArrayRef); 9] = [
        (column::TIMESTAMP, Arc::new(times)),
        (column::SPAN_ID, Arc::new(span_ids)),
        (column::BODY, texts(|row| &row.body)),
        ("attributes.log.record.original", texts(|row| &row.line)),
        ("attributes.a}", texts(|row| &row.text)),
        ("attributes.{1:a", texts(|row| &row.text)),
        ("attributes.n", Arc::new(rows.iter().map(|row| row.integer).collect::<Int64Array>())),
        ("attributes.x", Arc::new(rows.iter().map(|row| row.double).collect::<Float64Array>())),
        ("attributes.ok", Arc::new(BooleanArray::from(vec![true; rows.len()]))),
    ];
    RecordBatch::try_from_iter_with_nullable(columns.map(|(name, array)| (name, array, true)))
        .unwrap()
}

/// The templates of some rows, after it has checked that they give the lines again from the columns
/// that the description names.
fn templates_of(rows: &[Row]) -> Vec<String> {
    let (batch, mut writer) = (batch_of(rows), TemplateWriter::default());
    let stored = writer.split(Signal::Logs, &batch).unwrap();
    let named = writer.description(Lines::Original).unwrap_or_default().columns;
    let fields = stored.schema_ref().fields().iter().enumerate();
    let read = fields.filter(|(_, it)| named.contains(it.name()) || it.name() == TEMPLATE_COLUMN);
    let read = stored.project(&read.map(|(at, _)| at).collect::<Vec<_>>()).unwrap();
    let (joined, lines) = (join(Signal::Logs, read).unwrap(), attribute_column(ORIGINAL_KEY));
    assert_eq!(joined.column_by_name(&lines), batch.column_by_name(&lines));
    let templates = DictionaryView::new(stored.column_by_name(TEMPLATE_COLUMN).unwrap());
    (0..rows.len()).filter_map(|row| templates.get(row)).map(str::to_owned).collect()
}

fn row(line: &str) -> Row {
    Row {
        time: TIME,
        body: Some("cart 7 is empty".to_owned()),
        text: Some("Zoë".to_owned()),
        integer: Some(7),
        double: Some(0.12),
        line: Some(line.to_owned()),
    }
}

#[test]
fn references_replace_what_the_fields_have() {
    for (line, template) in [
        (
            "2026-11-01T10:00:07.250Z cart 7 is empty n=7 m=77",
            "2026-11-01T{0:clock}.{3:fraction}Z {body} n={attributes.n} m=77",
        ),
        ("[01/Nov/2026:15:30:07 +0530] 0.120", "[01/Nov/2026:{330:clock} +0530] {3:attributes.x}"),
        (
            "02:00:07,250000123 7ms true",
            "{960:clock},{9:fraction} {attributes.n}ms {attributes.ok}",
        ),
        ("1793527207250 a7a7a7a7a7a7a7a7", "{seconds}{3:fraction} {span_id}"),
        ("{\"user\":\"Zoë\"} {Zoë", "{{\"user\":\"{attributes.{1:a}\"} {{{attributes.{1:a}"),
        ("10:01:07 cart", "10:01:07 cart"),
        ("", ""),
    ] {
        assert_eq!(templates_of(&[row(line)]), [template]);
    }
}

#[test]
fn lines_of_one_form_share_a_template() {
    let rows = (0..200).map(|n| {
        let (second, body) = (7 + n % 50, format!("item {n}"));
        let line = format!("10:00:{second:02}.250 {body} n={}", n * 31);
        let time = TIME + (second - 7) * 1_000_000_000;
        Row { time, body: Some(body), integer: Some(n * 31), ..row(&line) }
    });
    let templates: BTreeSet<String> = templates_of(&rows.collect::<Vec<_>>()).into_iter().collect();
    assert_eq!(templates, ["{0:clock}.{3:fraction} {body} n={attributes.n}".to_owned()].into());
}

#[test]
fn a_batch_with_both_columns_is_read_as_it_was_written() {
    let batch = batch_of(&[row("10:00:07 cart 7 is empty"), Row { line: None, ..row("") }]);
    let stored = TemplateWriter::new(LineColumns::TemplateAndText).split(Signal::Logs, &batch);
    let stored = stored.unwrap();
    let lines = attribute_column(ORIGINAL_KEY);
    assert_eq!(stored.column_by_name(&lines), batch.column_by_name(&lines));
    assert_eq!(stored.column_by_name(TEMPLATE_COLUMN).unwrap().null_count(), 1);
    assert_eq!(join(Signal::Logs, stored).unwrap(), batch);
}

/// The template of an application's line, after it has checked that the line comes back from the
/// columns that the descriptions name.
fn app_template(row: &Row, line: &str) -> String {
    let mut entries = MapBuilder::new(None, StringBuilder::new(), StringBuilder::new());
    entries.keys().append_value("tags");
    entries.values().append_value(r#"["a","b"]"#);
    entries.append(true).unwrap();
    let own = batch_of(std::slice::from_ref(row));
    let names = own.schema_ref().fields().iter().map(|field| field.name().as_str());
    let more: [(&str, ArrayRef); 2] = [
        (column::ATTRIBUTES, Arc::new(entries.finish())),
        (column::APP_LINE, Arc::new(StringArray::from(vec![line]))),
    ];
    let columns = names.zip(own.columns().iter().cloned()).chain(more);
    let batch =
        RecordBatch::try_from_iter_with_nullable(columns.map(|(name, it)| (name, it, true)));
    let mut writer = TemplateWriter::default();
    let stored = writer.split(Signal::Logs, &batch.unwrap()).unwrap();
    let [lines, originals] = [Lines::Application, Lines::Original].map(|it| writer.description(it));
    let needs =
        |it: &Option<LineDescription>, name: &str| it.iter().any(|it| it.needs(Signal::Logs, name));
    let is_read = |name: &str| {
        name == APP_TEMPLATE_COLUMN
            || needs(&lines, name)
            || needs(&lines, TEMPLATE_COLUMN) && needs(&originals, name)
    };
    let read =
        (0..stored.num_columns()).filter(|at| is_read(stored.schema_ref().field(*at).name()));
    let joined = join(Signal::Logs, stored.project(&Vec::from_iter(read)).unwrap()).unwrap();
    assert_eq!(joined[column::APP_LINE].as_string::<i32>().value(0), line);
    DictionaryView::new(&stored[APP_TEMPLATE_COLUMN]).get(0).unwrap().to_owned()
}

#[test]
fn the_line_of_an_application_refers_to_escaped_values_and_to_the_original() {
    let quoted =
        Row { body: Some("a \"b\"\n\u{1}".to_owned()), double: Some(0.1 + 0.2), ..row("") };
    let line = r#"{ "n":7, "msg": "a \"b\"\n\u0001","x":0.30000000000000004,"tags":["a","b"]}"#;
    let template = r#"{{ "n":{attributes.n}, "msg": "{json:body}","x":{json:attributes.x},"tags":{0:attributes}}"#;
    assert_eq!(app_template(&quoted, line), template);
    assert_eq!(app_template(&row("10:00:07 stdout F a cart"), "a cart"), "{18:original}");
}

#[test]
fn a_damaged_template_is_an_error() {
    let batch = batch_of(&[row("")]);
    let fields = Fields::of(Lines::Original, Signal::Logs, &batch);
    for text in
        ["{", "{body", "{}", "{level}", "{1440:clock}", "{10:fraction}", "{40:attributes.x}"]
    {
        assert!(StoredTemplate::parse(text, &fields).is_err(), "{text}");
    }
    let style = serde_json::to_string(&json_style::JsonStyle::default()).unwrap();
    for members in ["[", r#"[{"path":[]}]"#, r#"[{"path":["a"],"source":{"text":"{"}}]"#] {
        let text = format!(r#"{{object}}{{"style":{style},"members":{members}}}"#);
        assert!(StoredTemplate::parse(&text, &fields).is_err(), "{text}");
    }
}

/// Rows whose lines consist of their own fields, in several spellings, and of other text.
fn any_row() -> impl Strategy<Value = Row> {
    let text = || prop::option::of("[a1{}:é ]{0,6}");
    let time = prop_oneof![Just(TIME), any::<i64>()];
    let double = prop_oneof![any::<f64>(), (-2_000..2_000).prop_map(|n| f64::from(n) / 8.0)];
    let numbers = (time, prop::option::of(-3..30_i64), prop::option::of(double));
    let pieces = prop::option::weighted(0.9, prop::collection::vec((0..8, text()), 0..8));
    (text(), text(), numbers, pieces).prop_map(|(body, text, (time, integer, double), pieces)| {
        let piece = |(kind, other): (i32, Option<String>)| match kind {
            0 => body.clone(),
            1 => text.clone(),
            2 => integer.map(|number| number.to_string()),
            3 => double.map(|number| format!("{number:.3}")),
            4 => Some(time.to_string()),
            5 => Some("10:00:07.25".to_owned()),
            _ => other,
        };
        let line = pieces.map(|pieces| pieces.into_iter().filter_map(piece).collect());
        Row { time, body, text, integer, double, line }
    })
}

proptest! {
    #[test]
    fn every_line_comes_back_byte_for_byte(rows in prop::collection::vec(any_row(), 1..40)) {
        let lines = rows.iter().filter(|row| row.line.is_some()).count();
        prop_assert_eq!(templates_of(&rows).len(), lines);
    }

    #[test]
    fn every_line_of_an_application_comes_back(
        row in any_row(),
        pieces in prop::collection::vec(r#"\{|"[nxa]":|"|\\|\[|\]|,|\}|é| |[0-9.]{1,3}"#, 0..12),
    ) {
        let values = pieces.iter().map(|piece| piece.replace(' ', row.line.as_deref().unwrap_or(" ")));
        let line = format!("{{{}", String::from_iter(values));
        prop_assert!(!app_template(&row, &line).is_empty());
    }
}
