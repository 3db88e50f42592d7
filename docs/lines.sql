-- Creates the DuckDB view `lines`, whose column `line` has each text line as it was sent.
-- Put your data folder into the path below, and run `.read lines.sql`.
CREATE VIEW logs AS FROM read_parquet('DIR/default/logs/*/*.parquet', union_by_name = true);
CREATE MACRO cell(json, name) AS
  json_extract_string(json, '/' || replace(replace(name, '~', '~0'), '/', '~1'));
CREATE MACRO decimals(x, n) AS
  if(x < 0, '-', '') || printf('%.' || n || 'f', round(abs(x) * 10 ** n) / 10 ** n);
CREATE MACRO field(n, name, json, micros, nanos, trace, span) AS CASE
  WHEN name = 'trace_id' THEN lower(hex(trace))
  WHEN name = 'span_id' THEN lower(hex(span))
  WHEN name = 'clock' THEN strftime(make_timestamp(micros + n * 60000000), '%H:%M:%S')
  WHEN name = 'seconds' THEN (micros // 1000000)::TEXT
  WHEN name = 'fraction' THEN left(printf('%06d%03d', micros % 1000000, nanos), n)
  WHEN n IS NULL THEN cell(json, name)
  ELSE decimals(cell(json, name)::DOUBLE, n) END;
CREATE VIEW lines AS
SELECT * EXCLUDE (json), coalesce(
  array_to_string([
    CASE WHEN piece = '{{' THEN '{' WHEN piece[1] <> '{' THEN piece ELSE field(
      TRY_CAST(regexp_extract(piece, '^.(\d+):', 1) AS BIGINT),
      regexp_extract(piece, '(?s)^.(?:\d+:)?(.*).$', 1),
      json, epoch_us(timestamp), time_nanos, trace_id, span_id) END
    FOR piece IN regexp_extract_all(cell(json, 'line_template'), '\{\{|\{[^}]*\}|[^{]+')], ''),
  cell(json, 'attributes.log.record.original'),
  cell(json -> 'attributes', 'log.record.original')) AS line
FROM (SELECT *, to_json(logs) AS json FROM logs);
