// The time range: presets, or two points in time as a person writes them.

import { useState } from "react";
import { Icon } from "../design/Icon";
import { Menu } from "../design/Menu";
import { useMedia } from "../design/useMedia";
import { clockAt, instantOfMillis, zoneName, type Zone } from "../time/instant";
import {
  describePoint,
  describeRange,
  parseTime,
  PRESETS,
  type ResolvedRange,
  type TimeRange,
} from "../time/range";
import { RangeMoves } from "./RangeMoves";
import { ALL_TIME } from "./scope";
import { useScope } from "./ScopeProvider";

interface RangeProps {
  range: TimeRange;
  zone: Zone;
  onChange: (range: TimeRange) => void;
}

export function RangeMenu() {
  // On a smaller screen, the search box needs the room.
  const hasRoom = useMedia("(min-width: 1200px)");
  return (
    <div className="flex items-center gap-0.5">
      <Choices hasMoves={!hasRoom} />
      {hasRoom && <RangeMoves />}
    </div>
  );
}

function Choices({ hasMoves }: { hasMoves: boolean }) {
  const { range, times, zone, go, refresh } = useScope();
  return (
    <Menu
      label="Time range"
      align="right"
      button={
        <>
          <Icon name="clock" />
          <bdi className="max-sm:hidden">{describeRange(range, zone)}</bdi>
          <bdi className="sm:hidden">
            {range.to === "" && range.from.length < 6 ? range.from || "all" : "from–to"}
          </bdi>
          <span className="text-faint tabular-nums max-lg:hidden">
            {clockTimes(range, times, zone)}
          </span>
          <span className="max-sm:hidden">
            <Icon name="down" size={12} />
          </span>
        </>
      }
    >
      {(close) => {
        const choose = (next: TimeRange) => {
          if (next.from === range.from && next.to === range.to) refresh();
          else go({ from: next.from, to: next.to });
          close();
        };
        return (
          <div className="grid w-[min(460px,calc(100vw-24px))] grid-cols-[150px_1fr]">
            {hasMoves && (
              <div className="col-span-2 flex justify-center gap-2 border-b border-line p-2">
                <RangeMoves hasWords />
              </div>
            )}
            <div className="border-r border-line p-1">
              {PRESETS.map((preset) => (
                <button
                  key={preset.from}
                  type="button"
                  className="menu-item"
                  aria-current={range.from === preset.from && range.to === ""}
                  onClick={() => choose({ from: preset.from, to: "" })}
                >
                  {preset.label}
                </button>
              ))}
            </div>
            <Absolute
              key={`${range.from} ${range.to}`}
              range={range}
              zone={zone}
              onChange={choose}
            />
          </div>
        );
      }}
    </Menu>
  );
}

/** What a relative range means on the clock: 14:51–15:51. */
function clockTimes(range: TimeRange, { start, end }: ResolvedRange, zone: Zone): string {
  if (range.to !== "" || start === undefined || end === undefined) return "";
  if (!/^\d+[smh]$/.test(range.from)) return "";
  const minute = (text: string) =>
    clockAt(instantOfMillis(Date.parse(text)), zone).time.slice(0, 5);
  return `${minute(start)}–${minute(end)}`;
}

function Absolute({ range, zone, onChange }: RangeProps) {
  const textOf = (time: string) => (time === ALL_TIME ? "" : describePoint(time, zone));
  const [from, setFrom] = useState(textOf(range.from));
  const [to, setTo] = useState(textOf(range.to));
  const now = Date.now();
  // A clock shows one hour twice when summer time ends, so an unchanged field keeps its moment.
  const millisOf = (text: string, time: string) =>
    parseTime(text === textOf(time) ? time : text, zone, now);
  const fromMillis = millisOf(from, range.from);
  const toMillis = millisOf(to, range.to);
  const valid =
    (from.trim() === "" || fromMillis !== null) && (to.trim() === "" || toMillis !== null);
  const backwards = fromMillis !== null && (toMillis ?? Infinity) <= fromMillis;
  // What was typed as a point in time is kept as one; "2h" stays relative.
  const pinned = (text: string, millis: number | null) =>
    millis === null || /^-?\s*\d+(ms|[smhdw])/.test(text.trim()) || text.trim() === "now"
      ? text.trim()
      : new Date(millis).toISOString();
  return (
    <form
      className="space-y-2 p-3"
      onSubmit={(event) => {
        event.preventDefault();
        if (valid && !backwards)
          onChange({
            from: pinned(from, fromMillis) || (to.trim() === "" ? ALL_TIME : ""),
            to: pinned(to, toMillis),
          });
      }}
    >
      <TimeField label="From" value={from} millis={fromMillis} zone={zone} onChange={setFrom} />
      <TimeField label="To" value={to} millis={toMillis} zone={zone} onChange={setTo} />
      {backwards && <p className="text-xs text-error">The end is before the beginning.</p>}
      <p className="text-xs text-faint">
        2026-11-20 14:03, 14:03, 90m, now, RFC 3339 or unix time. Zone: {zoneName(zone)}.
      </p>
      <button type="submit" className="button button-primary" disabled={!valid || backwards}>
        Apply
      </button>
    </form>
  );
}

interface TimeFieldProps {
  label: string;
  value: string;
  millis: number | null;
  zone: Zone;
  onChange: (value: string) => void;
}

function TimeField({ label, value, millis, zone, onChange }: TimeFieldProps) {
  const clock = millis === null ? null : clockAt(instantOfMillis(millis), zone);
  const empty = label === "From" ? "the beginning" : "now";
  return (
    <label className="block text-sm text-muted">
      {label}
      <input
        className="field mt-0.5 w-full font-mono"
        value={value}
        placeholder={empty}
        spellCheck={false}
        onChange={(event) => onChange(event.target.value)}
      />
      <span
        className={`mt-0.5 block text-xs ${value.trim() !== "" && !clock ? "text-error" : "text-faint"}`}
      >
        {clock ? `${clock.date} ${clock.time}` : value.trim() === "" ? "\u00a0" : "not a time"}
      </span>
    </label>
  );
}
