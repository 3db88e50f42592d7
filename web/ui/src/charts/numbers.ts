// Tables of numbers as charts: one series for each group, by time or by group.

import type { QueryDescription, TableAnswer, Value } from "../api";
import { valueText } from "../text/value";
import { formatDuration } from "../time/duration";

export interface Series {
  name: string;
  values: (number | null)[];
}

export interface TimeSeries {
  /** Seconds since the epoch. */
  xs: number[];
  series: Series[];
  /** Groups beyond those that are drawn. */
  left: number;
}

export const SERIES_MAX = 12;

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

/** The rows of an answer with a time, one series for each group and function; the largest first. */
export function timeSeriesOf(answer: TableAnswer, columns = columnsOf(answer)): TimeSeries | null {
  const { time, groups, numbers } = columns;
  if (time < 0 || numbers.length === 0) return null;
  const times = new Set(answer.rows.map((row) => Date.parse(String(row[time])) / 1000));
  const xs = withBreaks([...times].sort((a, b) => a - b));
  const places = new Map(xs.map((x, i) => [x, i]));
  const series = new Map<string, Series>();
  for (const row of answer.rows) {
    const at = places.get(Date.parse(String(row[time])) / 1000) ?? 0;
    for (const number of numbers) {
      const words = groups.map((group) => valueText(row[group] ?? "") || "(none)");
      if (numbers.length > 1 || groups.length === 0) words.push(answer.columns[number]?.name ?? "");
      const name = words.join(" · ");
      const known = series.get(name) ?? { name, values: xs.map(() => null) };
      known.values[at] = numberOf(row[number]);
      series.set(name, known);
    }
  }
  const sum = ({ values }: Series) => values.reduce<number>((all, value) => all + (value ?? 0), 0);
  const all = [...series.values()].sort((a, b) => sum(b) - sum(a));
  return { xs, series: all.slice(0, SERIES_MAX), left: Math.max(0, all.length - SERIES_MAX) };
}

/** Adds a time without values behind each bucket that has no next one, so that lines end there. */
function withBreaks(times: number[]): number[] {
  const gaps = times.slice(1).map((time, i) => time - (times[i] ?? time));
  const width = gaps.reduce((least, gap) => Math.min(least, gap), Infinity);
  // A day may have 23 or 25 hours.
  return times.flatMap((time, i) => ((gaps[i] ?? 0) > 1.5 * width ? [time, time + width] : [time]));
}

/**
 * Without the steps that reach beyond the range, in milliseconds: they count a part of their time
 * only, and would look like a drop.
 */
export function wholeSteps(all: TimeSeries, [from, until]: [number, number]): TimeSeries {
  const width = Math.min(...all.xs.slice(1).map((x, i) => x - (all.xs[i] ?? x)));
  const isWhole = (_: unknown, i: number) => {
    const x = all.xs[i] ?? 0;
    return x * 1000 >= from && (x + width) * 1000 <= until;
  };
  const xs = all.xs.filter(isWhole);
  if (xs.length < 2) return all;
  const series = all.series.map(({ name, values }) => ({ name, values: values.filter(isWhole) }));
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
