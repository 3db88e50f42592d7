import { expect, it } from "vitest";
import type { TableAnswer } from "../api";
import { COMPLETE } from "../api/samples";
import { columnsOf, formatCell, timeSeriesOf, wholeSteps } from "./numbers";
import { stackedTops } from "./stacks";

const answer = (columns: [string, string][], rows: TableAnswer["rows"]): TableAnswer => ({
  columns: columns.map(([name, type]) => ({ name, type })),
  rows,
  completeness: COMPLETE,
});

const minute = (at: number) => new Date(at * 60_000).toISOString();

/** The series of rows of a minute, a service and a number. */
function seriesOf(
  column: string,
  rows: [number, string | null, number][],
  range?: [number, number],
) {
  const table = answer(
    [
      ["time", "timestamp"],
      ["service", "string"],
      [column, "int"],
    ],
    rows.map(([at, ...cells]) => [minute(at), ...cells]),
  );
  return timeSeriesOf(table, columnsOf(table), { step: 60, counts: ["count"] }, range);
}

it("makes a series of each group, the largest first, and stacks their counts", () => {
  const { series = [] } =
    seriesOf("count", [
      [0, "a", 1],
      [1, "b", 5],
      [1, null, 2],
    ]) ?? {};
  expect(series.map(({ name, values }) => `${name} ${values}`)).toEqual([
    "b 0,5",
    "(none) 0,2",
    "a 1,0",
  ]);
  expect(stackedTops(series).at(-1)).toEqual([1, 7]);
});

const BURSTS: [number, string, number][] = [
  [1, "a", 20],
  [4, "a", 20],
];

it("counts zero between two bursts, and up to the ends of the range", () => {
  const course = seriesOf("count", BURSTS, [30_000, 360_000]);
  expect(course?.xs).toEqual([0, 60, 120, 180, 240, 300]);
  expect(course?.series[0]?.values).toEqual([0, 20, 0, 0, 20, 0]);
});

it("draws no line across buckets without a row", () => {
  expect(seriesOf("avg(a)", BURSTS)?.series[0]?.values).toEqual([20, null, null, 20]);
  const year = seriesOf("avg(a)", BURSTS, [0, 365 * 86_400_000]);
  expect(year?.series[0]?.values).toEqual([null, 20, null, 20, null]);
});

it("keeps the total of a stack with many groups", () => {
  const rows = Array.from({ length: 20 }, (_, i): [number, string, number] => [0, `s${i}`, 1]);
  const { series = [], left } = seriesOf("count", rows) ?? {};
  expect([series.length, left, stackedTops(series).at(-1)]).toEqual([13, 8, [20]]);
});

it("tells numbers from groups by the roles that the query gives them", () => {
  const table = answer(
    [
      ["time", "timestamp"],
      ["floor(size)", "int"],
      ["share", "double"],
    ],
    [[minute(0), 500, 0.5]],
  );
  const columns = columnsOf(table, ["group", "group", "value"]);
  expect(columns).toEqual({ time: 0, groups: [1], numbers: [2] });
});

it("has no series without a time", () => {
  const table = answer([["count", "int"]], [[1]]);
  expect(timeSeriesOf(table, columnsOf(table), { step: 60, counts: [] })).toBeNull();
});

it("writes numbers with their units", () => {
  expect(formatCell(2_500_000, "duration", "duration")).toBe("2.5 ms");
  expect(formatCell(1234567, "int", "count()")).toBe("1,234,567");
  expect(formatCell(1500, "double", "avg(duration_ms)")).toBe("1,500");
  expect(formatCell(["web", "db"], "list", "services")).toBe("web, db");
  expect(formatCell(null, "int", "count()")).toBe("–");
});

it("leaves out the steps at both ends that are not whole", () => {
  const series = {
    xs: [0, 60, 120, 180],
    step: 60,
    series: [{ name: "a", column: 1, values: [1, 9, 9, 2] }],
    left: 0,
  };
  expect(wholeSteps(series, [30_000, 200_000])).toEqual({
    xs: [60, 120],
    step: 60,
    series: [{ name: "a", column: 1, values: [9, 9] }],
    left: 0,
  });
  expect(wholeSteps(series, [30_000, 40_000])).toBe(series);
});
