// What the charts of all pages share: axes, time zones, numbers on scales.

import uPlot from "uplot";
import { formatDuration } from "../time/duration";
import { zoneName, type Zone } from "../time/instant";

type Color = (name: string) => string;

const FONT = "12px Inter, system-ui, sans-serif";

export function timeAxis(color: Color): uPlot.Axis {
  return {
    stroke: color("faint"),
    font: FONT,
    size: 24,
    gap: 4,
    space: 64,
    grid: { show: false },
    ticks: { show: true, stroke: color("line-strong"), size: 4, width: 1 },
    values: timeLabels,
  };
}

const HOUR = 3600;
const DAY = 24 * HOUR;

/** Times as a clock shows them; the day where it changes, the year over long times. */
function timeLabels(
  u: uPlot,
  splits: number[],
  _axis: number,
  _space: number,
  step: number,
): string[] {
  const pattern =
    step >= 300 * DAY
      ? "{YYYY}"
      : step >= 25 * DAY
        ? "{YYYY}-{MM}"
        : step >= DAY
          ? "{MM}-{DD}"
          : step < 60
            ? "{HH}:{mm}:{ss}"
            : "{HH}:{mm}";
  const format = uPlot.fmtDate(pattern);
  const day = uPlot.fmtDate("{MM}-{DD}");
  const wide = (splits.at(-1) ?? 0) - (splits[0] ?? 0) > 20 * HOUR;
  let before = "";
  return splits.map((seconds) => {
    const date = zoned(u, seconds);
    const today = day(date);
    const changed = wide && step < DAY && today !== before;
    before = today;
    return changed ? `${today} ${format(date)}` : format(date);
  });
}

const zones = new WeakMap<uPlot, Zone>();

/** Remembers in which zone a plot shows its times. */
export function inZone(zone: Zone): Pick<uPlot.Options, "tzDate"> & { hooks: uPlot.Hooks.Arrays } {
  return {
    tzDate: (seconds) => uPlot.tzDate(new Date(seconds * 1000), zoneName(zone)),
    hooks: { init: [(u) => void zones.set(u, zone)] },
  };
}

function zoned(u: uPlot, seconds: number): Date {
  return uPlot.tzDate(new Date(seconds * 1000), zoneName(zones.get(u) ?? "local"));
}

export function valueAxis(color: Color, format: (value: number) => string): uPlot.Axis {
  return {
    stroke: color("faint"),
    font: FONT,
    size: 52,
    gap: 4,
    space: 30,
    grid: { stroke: color("line"), width: 1 },
    ticks: { show: false },
    values: (_u, splits) => splits.map((value) => (value === null ? "" : format(value))),
  };
}

export function formatCount(value: number): string {
  if (value >= 1e6) return `${Number((value / 1e6).toPrecision(3))} M`;
  if (value >= 1e4) return `${Number((value / 1e3).toPrecision(3))} k`;
  return value.toLocaleString("en", { maximumSignificantDigits: Math.abs(value) < 1 ? 2 : 4 });
}

export const formatNanos = (value: number) => formatDuration(value);
