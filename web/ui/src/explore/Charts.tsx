// Volume and latency side by side. Dragging across the volume zooms; a box of the latency can be
// zoomed, compared or listed.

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
import type { TimeRange } from "../time/range";
import { useLatency, useVolume } from "./useVolume";

interface ChartsProps {
  query: Query;
  onShow: (condition: string) => void;
}

export default function Charts({ query, onShow }: ChartsProps) {
  const { range: shown, times, zone, go } = useScope();
  const volume = useVolume(query);
  const latency = useLatency(query);
  const [chosen, setChosen] = useState<Chosen | null>(null);
  useEffect(() => setChosen(null), [query, shown.from, shown.to]);

  // A zoom keeps the range before it, with which the part can be compared.
  const [zoomed, setZoomed] = useState<{ part: Chosen; before: TimeRange } | null>(null);
  const zoom = (part: Chosen | null) => {
    if (!part) return;
    setZoomed({ part, before: shown });
    go(zoomTo(part));
  };
  const compare = (of: string, part: Chosen, within: TimeRange) =>
    go({ ...within, view: "compare", of, pick: conditionOf(part) });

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
            onChoose={zoom}
          >
            {zoomed && isSameRange(zoomTo(zoomed.part), shown) && (
              <button
                type="button"
                className="link h-6"
                title="Compare this time with the rest of the range before the zoom"
                onClick={() => compare("", zoomed.part, zoomed.before)}
              >
                What differs?
              </button>
            )}
          </VolumeChart>
        )
      )}
      {latency.value && (
        <LatencyChart
          answer={latency.value.answer}
          what={latency.value.words}
          range={range}
          zone={zone}
          stale={latency.stale}
          chosen={chosen}
          onChoose={setChosen}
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
            onClick={() => compare(measured, chosen, shown)}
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
            onClick={() => setChosen(null)}
          >
            <Icon name="close" size={12} />
          </button>
        </div>
      )}
    </div>
  );
}

const isSameRange = (a: TimeRange, b: TimeRange) => a.from === b.from && a.to === b.to;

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
