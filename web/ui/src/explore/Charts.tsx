// Volume and latency side by side, with one gesture for both: drag, then zoom or compare.

import { useEffect, useMemo, useState } from "react";
import { describeTimes } from "../charts/bars";
import { LatencyChart } from "../charts/LatencyChart";
import { zoomTo, type Chosen } from "../charts/Plot";
import { VolumeChart } from "../charts/VolumeChart";
import { Icon } from "../design/Icon";
import { Failure } from "../design/Notice";
import type { Query } from "../query/described";
import { allOf } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { formatDuration } from "../time/duration";
import { useLatency, useVolume } from "./useVolume";

interface ChartsProps {
  query: Query;
  onCompare: (of: string, pick: string) => void;
  onShow: (condition: string) => void;
}

export default function Charts({ query, onCompare, onShow }: ChartsProps) {
  const { times, zone, search, go } = useScope();
  const volume = useVolume(query);
  const latency = useLatency(query);
  const [selection, setSelection] = useState<{ chart: string; part: Chosen | null } | null>(null);
  useEffect(() => setSelection(null), [query, search.from, search.to]);
  const chosen = selection?.part;
  const choosing = (chart: string) => ({
    chosen: selection?.chart === chart ? selection.part : null,
    onChoose: (part: Chosen | null) => setSelection({ chart, part }),
  });
  const range = useMemo<[number, number] | null>(
    () => (times.start && times.end ? [Date.parse(times.start), Date.parse(times.end)] : null),
    [times],
  );
  const measured = latency.value?.condition ?? "";
  return (
    <div className="explore-charts" data-pair={latency.value !== null}>
      {volume.error ? (
        <Failure error={volume.error} />
      ) : (
        volume.value && (
          <VolumeChart
            bars={volume.value}
            range={range}
            zone={zone}
            stale={volume.stale}
            {...choosing("volume")}
          />
        )
      )}
      {latency.value && (
        <LatencyChart
          answer={latency.value.answer}
          what={latency.value.words}
          range={range}
          zone={zone}
          stale={latency.stale}
          {...choosing("latency")}
        />
      )}
      {chosen && (
        <div role="group" aria-label="Selection" className="explore-chosen pop">
          <span className="px-1 text-sm tabular-nums">{wordsOf(chosen, zone)}</span>
          <button type="button" className="button" onClick={() => go(zoomTo(chosen))}>
            <Icon name="search" /> Zoom
          </button>
          <button
            type="button"
            className="button button-primary"
            onClick={() => onCompare(measured, conditionOf(chosen))}
          >
            <Icon name="compare" /> What differs?
          </button>
          <button
            type="button"
            className="button"
            onClick={() =>
              onShow(allOf(chosen.low === undefined ? "" : measured, conditionOf(chosen)))
            }
          >
            Show these
          </button>
          <button
            type="button"
            className="icon-button"
            aria-label="Clear the selection"
            onClick={() => setSelection(null)}
          >
            <Icon name="close" size={12} />
          </button>
        </div>
      )}
    </div>
  );
}

const iso = (seconds: number) => new Date(Math.round(seconds * 1000)).toISOString();

/** The chosen part as a condition on records. */
function conditionOf({ from, until, low, high }: Chosen): string {
  const time = `timestamp:(>=${iso(from)} <${iso(until)})`;
  if (low === undefined || high === undefined) return time;
  return `${time} duration:(>=${micros(low)} <${micros(high)})`;
}

const micros = (nanos: number) => `${Math.max(0, Math.round(nanos / 1e3))}us`;

function wordsOf({ from, until, low, high }: Chosen, zone: string): string {
  const time = describeTimes(Math.round(from) * 1000, Math.round(until) * 1000, zone).replace(
    /^\S+ /,
    "",
  );
  if (low === undefined || high === undefined) return time;
  return `${time}, ${formatDuration(low)} to ${formatDuration(high)}`;
}
