// A time in a row: the clock, and the day where it is another than today.

import { clockAt, instantOfMillis, parseInstant, type Zone } from "./instant";

interface TimeCellProps {
  time: string;
  zone: Zone;
  exact?: boolean;
  /** Never the day: the title has it. */
  clockOnly?: boolean;
}

export function TimeCell({ time, zone, exact = false, clockOnly = false }: TimeCellProps) {
  const instant = parseInstant(time);
  if (!instant) return <span>{time}</span>;
  const clock = clockAt(instant, zone);
  const isToday = clock.date === clockAt(instantOfMillis(Date.now()), zone).date;
  return (
    <time
      dateTime={time}
      title={`${clock.date} ${clock.exact}`}
      data-whole={`${clock.date} ${clock.time}`}
      className="whitespace-nowrap text-muted tabular-nums"
    >
      {!isToday && !clockOnly && (
        <span className="mr-1.5 text-faint">
          {clock.date.slice(isThisYear(clock.date, zone) ? 5 : 0)}
        </span>
      )}
      {exact ? clock.time : clock.time.slice(0, isToday ? 12 : 8)}
    </time>
  );
}

/** The width of a column of times, of which the first and the last are known. */
export function timeColumnWidth(times: readonly (string | undefined)[], zone: Zone): string {
  const today = clockAt(instantOfMillis(Date.now()), zone).date;
  const dates = times.flatMap((time) => {
    const instant = time === undefined ? null : parseInstant(time);
    return instant ? [clockAt(instant, zone).date] : [];
  });
  if (dates.every((date) => date === today)) return "92px";
  return dates.every((date) => isThisYear(date, zone)) ? "136px" : "176px";
}

function isThisYear(date: string, zone: Zone): boolean {
  return date.slice(0, 4) === clockAt(instantOfMillis(Date.now()), zone).date.slice(0, 4);
}
