import { expect, it } from "vitest";
import type { TableAnswer } from "../api";
import { COMPLETE } from "../api/samples";
import { columnsOf, formatCell, timeSeriesOf, wholeSteps } from "./numbers";

const answer = (columns: [string, string][], rows: TableAnswer["rows"]): TableAnswer => ({
  columns: columns.map(([name, type]) => ({ name, type })),
  rows,
  completeness: COMPLETE,
});

it("makes a series of each group, the largest first, with gaps where there is no row", () => {
  const series = timeSeriesOf(
    answer(
      [
        ["time", "timestamp"],
        ["service", "string"],
        ["count()", "int"],
      ],
      [
        ["2026-01-01T00:00:00Z", "a", 1],
        ["2026-01-01T00:01:00Z", "b", 5],
        ["2026-01-01T00:01:00Z", null, 2],
      ],
    ),
  );
  expect(series?.xs).toHaveLength(2);
  expect(series?.series).toEqual([
    { name: "b", values: [null, 5] },
    { name: "(none)", values: [null, 2] },
    { name: "a", values: [1, null] },
  ]);
});

it("draws no line across buckets without a row", () => {
  const rows = ["00", "01", "05"].map((minute) => [`2026-01-01T00:${minute}:00Z`, 1]);
  const columns: [string, string][] = [
    ["time", "timestamp"],
    ["count", "int"],
  ];
  expect(timeSeriesOf(answer(columns, rows))?.series[0]?.values).toEqual([1, 1, null, 1]);
});

it("tells numbers from groups by the roles that the query gives them", () => {
  const table = answer(
    [
      ["time", "timestamp"],
      ["floor(size)", "int"],
      ["share", "double"],
    ],
    [["2026-01-01T00:00:00Z", 500, 0.5]],
  );
  const columns = columnsOf(table, ["group", "group", "value"]);
  expect(timeSeriesOf(table, columns)?.series).toEqual([{ name: "500", values: [0.5] }]);
});

it("has no series without a time", () => {
  expect(
    timeSeriesOf(
      answer(
        [
          ["service", "string"],
          ["count()", "int"],
        ],
        [["a", 1]],
      ),
    ),
  ).toBeNull();
});

it("writes numbers with their units", () => {
  expect(formatCell(2_500_000, "duration", "duration")).toBe("2.5 ms");
  expect(formatCell(1234567, "int", "count()")).toBe("1,234,567");
  expect(formatCell(1500, "double", "avg(duration_ms)")).toBe("1,500");
  expect(formatCell(["web", "db"], "list", "services")).toBe("web, db");
  expect(formatCell(null, "int", "count()")).toBe("–");
});

it("leaves out the steps at both ends that are not whole", () => {
  const series = { xs: [0, 60, 120, 180], series: [{ name: "a", values: [1, 9, 9, 2] }], left: 0 };
  expect(wholeSteps(series, [30_000, 200_000])).toEqual({
    xs: [60, 120],
    series: [{ name: "a", values: [9, 9] }],
    left: 0,
  });
  expect(wholeSteps(series, [30_000, 40_000])).toBe(series);
});
