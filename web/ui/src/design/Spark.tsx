// A small line or a row of bars beside a number: its course, without an axis.

import { useMemo } from "react";

interface SparkProps {
  values: readonly (number | null)[];
  /** The highest value of the scale; without it that of these values. */
  max?: number | undefined;
  tone?: "quiet" | "error" | "warn";
  /** Bars outside of this part are drawn quietly. */
  from?: number;
  until?: number;
  className?: string;
}

/** More bars than this would be narrower than the gaps between them look good. */
const GAPS_MAX = 24;

/** Returns the `max` with which these sparks can be compared. */
export function highestOf(sparks: readonly SparkProps["values"][]): number {
  return sparks.flat().reduce<number>((most, value) => Math.max(most, value ?? 0), 0);
}

export function Spark({
  values,
  max,
  tone = "quiet",
  from = 0,
  until = Infinity,
  className = "h-5 w-24",
}: SparkProps) {
  const highest = Math.max(max ?? 0, ...values.map((value) => value ?? 0)) || 1;
  const bars = useMemo(() => {
    return values.map((value, i) => {
      const height = value ? Math.max(0.08, value / highest) : 0;
      return { x: i, height, loud: i >= from && i < until };
    });
  }, [values, highest, from, until]);
  return (
    <svg
      aria-hidden="true"
      className={`spark ${className}`}
      data-tone={tone}
      viewBox={`0 0 ${Math.max(1, values.length)} 1`}
      preserveAspectRatio="none"
      shapeRendering="crispEdges"
    >
      {bars.map((bar) => (
        <rect
          key={bar.x}
          x={bar.x}
          width={values.length > GAPS_MAX ? 1 : 0.85}
          y={1 - bar.height}
          height={bar.height}
          className={bar.loud ? "" : "spark-quiet"}
        />
      ))}
    </svg>
  );
}
