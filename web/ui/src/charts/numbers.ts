// Tables of numbers as charts: one series for each group, by time or by group.

import type { QueryDescription, TableAnswer, Value } from "../api";
import { valueText } from "../text/value";
import { formatDuration } from "../time/duration";
import type { Buckets } from "./buckets";

export interface Series {
  name: string;
  /** The index of its column in the table. */
  column: number;
  values: (number | null)[];
}

export interface TimeSeries {
  /** Seconds since the epoch. */
  xs: number[];
  /** The width of a bucket in seconds. */
  step: number;
  series: Series[];
  /** Groups without a series of their own. */
  left: number;
}

export const SERIES_MAX = 12;
/** The name of the series that adds up the counts of the further groups. */
export const OTHERS = "(others)";
/** More buckets than this are narrower than a pixel. */
const FILLED_MAX = 5_000;

export const isNumber = (type: string) => ["int", "uint", "double", "duration"].includes(type);

/** What each column is, by the description of the query. SQL has none. */
export type Roles = readonly QueryDescription["columns"][number][] | undefined;

interface Columns {
  time: number;
  groups: number[];
  numbers: number[];
}

/** Columns by what they are. Without roles, numbers are those that are named like a function. */
export function columnsOf({ columns, rows }: TableAnswer, roles?: Roles): Columns {
  const time = columns.findIndex((column) => column.name === "time" && column.type === "timestamp");
  const others = columns.map((_, i) => i).filter((i) => i !== time);
  const isValue = (i: number) =>
    roles ? roles[i] === "value" : /\(|^(count|rate)$/.test(columns[i]?.name ?? "");
  const hasNumbers = (i: number) =>
    isNumber(columns[i]?.type ?? "") || rows.some((row) => numberOf(row[i]) !== null);
  const numbers = others.filter((i) => isValue(i) && hasNumbers(i));
  return { time, groups: others.filter((i) => !isValue(i)), numbers };
}

/**
 * The rows of an answer with a time, one series for each group and function; the largest first.
 * In a bucket without a row, a count is zero and any other number is null.
 */
export function timeSeriesOf(
  answer: TableAnswer,
  { time, groups, numbers }: Columns,
  { step, counts }: Buckets,
  range: [number, number] | null = null,
): TimeSeries | null {
  if (time < 0 || numbers.length === 0) return null;
  const secondsOf = (row: readonly Value[]) => Date.parse(String(row[time])) / 1000;
  const times = [...new Set(answer.rows.map(secondsOf))].sort((a, b) => a - b);
  const xs = withEmptyBuckets(times, step, range);
  const places = new Map(xs.map((x, i) => [x, i]));

  const series = new Map<string, Series>();
  for (const row of answer.rows) {
    for (const column of numbers) {
      const title = answer.columns[column]?.name ?? "";
      const words = groups.map((group) => valueText(row[group] ?? "") || "(none)");
      if (numbers.length > 1 || groups.length === 0) words.push(title);
      const name = words.join(" · ");
      const empty = counts.includes(title) ? 0 : null;
      const known = series.get(name) ?? { name, column, values: xs.map(() => empty) };
      known.values[places.get(secondsOf(row)) ?? 0] = numberOf(row[column]);
      series.set(name, known);
    }
  }

  const all = [...series.values()].sort((a, b) => sum(b.values) - sum(a.values));
  const rest = all.slice(SERIES_MAX);
  const isCount = ({ column }: Series) => counts.includes(answer.columns[column]?.name ?? "");
  // A stack without its smaller groups would show too low a total.
  const others = sumsByColumn(rest.filter(isCount), answer);
  return { xs, step, series: [...all.slice(0, SERIES_MAX), ...others], left: rest.length };
}

function sum(values: readonly (number | null | undefined)[]): number {
  return values.reduce<number>((all, value) => all + (value ?? 0), 0);
}

function sumsByColumn(series: readonly Series[], { columns }: TableAnswer): Series[] {
  const summed = [...new Set(series.map((one) => one.column))];
  return summed.map((column) => {
    const parts = series.filter((one) => one.column === column);
    const values = parts[0]?.values.map((_, i) => sum(parts.map((one) => one.values[i]))) ?? [];
    const name = summed.length > 1 ? `${OTHERS} · ${columns[column]?.name}` : OTHERS;
    return { name, column, values };
  });
}

/** Adds the buckets without a row: between those with one, and up to the ends of the range. */
function withEmptyBuckets(times: number[], step: number, range: [number, number] | null): number[] {
  const first = times[0];
  const last = times.at(-1);
  if (first === undefined || last === undefined) return [];
  const before = range ? Math.max(0, Math.ceil((first - range[0] / 1000) / step)) : 0;
  const after = range ? Math.max(0, Math.ceil((range[1] / 1000 - last) / step) - 1) : 0;

  // Among very many, one empty bucket is enough to end a line.
  const most = before + (last - first) / step + after > FILLED_MAX ? 1 : Infinity;
  const run = (from: number, length: number) =>
    Array.from({ length: Math.min(most, length) }, (_, i) => from + i * step);

  const filled = times.flatMap((time, i) => {
    const next = times[i + 1];
    // A day may have 23 or 25 hours.
    const empty = next === undefined ? after : Math.round((next - time) / step) - 1;
    return [time, ...run(time + step, empty)];
  });
  return [...run(first - before * step, before), ...filled];
}

/**
 * Without the steps that reach beyond the range, in milliseconds: they count a part of their time
 * only, and would look like a drop.
 */
export function wholeSteps(all: TimeSeries, [from, until]: [number, number]): TimeSeries {
  const isWhole = (_: unknown, i: number) => {
    const x = all.xs[i] ?? 0;
    return x * 1000 >= from && (x + all.step) * 1000 <= until;
  };
  const xs = all.xs.filter(isWhole);
  if (xs.length < 2) return all;
  const series = all.series.map((one) => ({ ...one, values: one.values.filter(isWhole) }));
  return { ...all, xs, series };
}

export function numberOf(value: Value | undefined): number | null {
  return typeof value === "number" ? value : typeof value === "bigint" ? Number(value) : null;
}

/** A cell for reading: durations with their unit, long fractions rounded. */
export function formatCell(value: Value | undefined, type: string, name: string): string {
  if (value === null || value === undefined) return "–";
  const number = numberOf(value);
  if (type === "list" && Array.isArray(value)) return value.map(valueText).join(", ");
  if (number === null) return valueText(value);
  if (isDuration({ name, type })) return formatDuration(number);
  return Number.isInteger(number)
    ? number.toLocaleString("en")
    : number.toLocaleString("en", { maximumSignificantDigits: 4 });
}

/** SQL has the durations of spans as integers, in the column `duration_ns`. */
export function isDuration(column: TableAnswer["columns"][number] | undefined): boolean {
  const { name = "", type = "" } = column ?? {};
  return type === "duration" || (name.includes("duration_ns") && !name.startsWith("count"));
}
