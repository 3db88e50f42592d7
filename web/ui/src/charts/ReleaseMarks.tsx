// Marks new versions of services on a time chart. Releases that are close share one mark.

import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { releases, type Release } from "../api";
import { ServiceName } from "../components/Tags";
import { Icon } from "../design/Icon";
import { recordsPart } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { visibleText } from "../text/visible";
import { TimeCell } from "../time/TimeCell";
import { clustersOf, type Cluster } from "./clusters";

/** Where a chart draws, in pixels, and the times at its edges, in seconds. */
export interface PlotArea {
  left: number;
  width: number;
  bottom: number;
  from: number;
  until: number;
  /** The width of a bucket. The last one may lie beyond `until`. */
  step: number;
}

const MARK_PIXELS = 44;
const LIST_PIXELS = 320;

/** `q` chooses the services; the default is the query of the scope. */
export function ReleaseMarks({ area, q }: { area: PlotArea; q: string | undefined }) {
  const { query, times, asOf } = useScope();
  const of = q ?? recordsPart(query);
  const found = useQuery({
    queryKey: ["releases", of, times, asOf],
    queryFn: ({ signal }) => releases({ q: of, ...times }, signal),
    retry: false,
  });
  const { left, width, from, until, step } = area;
  const secondsOf = (release: Release) => Date.parse(release.time) / 1000;
  const clusters = clustersOf(
    (found.data?.releases ?? []).filter(
      (one) => secondsOf(one) >= from && secondsOf(one) <= until + step,
    ),
    (one) => left + width * Math.min(1, (secondsOf(one) - from) / (until - from || 1)),
    MARK_PIXELS,
  );
  if (found.error && !found.data)
    return (
      <p className="absolute top-0 right-5 text-xs text-faint" title={found.error.message}>
        Releases could not be loaded
      </p>
    );
  if (clusters.length === 0) return null;
  return (
    <div role="toolbar" aria-label="Releases">
      {clusters.map((cluster, i) => (
        <Mark key={keyOf(cluster.items[0])} cluster={cluster} area={area} isFirst={i === 0} />
      ))}
    </div>
  );
}

const keyOf = (release: Release | undefined) => JSON.stringify(release);

/** The marks of a chart are one stop for the Tab key. The arrows move between them. */
function Mark(props: { cluster: Cluster<Release>; area: PlotArea; isFirst: boolean }) {
  const { cluster, area, isFirst } = props;
  const { x, items } = cluster;
  const [isOpen, setOpen] = useState(false);
  const listLeft = Math.max(0, Math.min(x - LIST_PIXELS / 2, area.left + area.width - LIST_PIXELS));
  return (
    // The button and the list inside take the focus.
    // oxlint-disable-next-line jsx-a11y/no-static-element-interactions
    <div
      onMouseEnter={() => setOpen(true)}
      onMouseLeave={(event) => setOpen(event.currentTarget.contains(document.activeElement))}
      onFocus={() => setOpen(true)}
      onBlur={(event) => setOpen(event.currentTarget.contains(event.relatedTarget))}
      onKeyDown={(event) => {
        const { previousElementSibling: before, nextElementSibling: after } = event.currentTarget;
        if (event.key === "ArrowLeft") before?.querySelector("button")?.focus();
        else if (event.key === "ArrowRight") after?.querySelector("button")?.focus();
        else if (event.key === "Escape") {
          event.currentTarget.querySelector("button")?.focus();
          setOpen(false);
        }
      }}
    >
      <span className="release-line" style={{ left: x, height: area.bottom }} />
      <button
        type="button"
        className="release-mark"
        style={{ left: x }}
        tabIndex={isFirst ? 0 : -1}
        aria-label={nameOf(items)}
        aria-expanded={isOpen}
        onClick={() => setOpen(true)}
      >
        <span>
          <Icon name="tag" size={11} />
          {items.length > 1 && items.length}
        </span>
      </button>
      {isOpen && <ReleaseList items={items} left={listLeft} />}
    </div>
  );
}

function nameOf([first, ...others]: readonly Release[]): string {
  const release = visibleText(`${first?.service} ${first?.version}`);
  if (others.length === 0) return `Release of ${release}`;
  return `${others.length + 1} releases: ${release} and others`;
}

function ReleaseList({ items, left }: { items: readonly Release[]; left: number }) {
  const { zone } = useScope();
  return (
    // The keyboard scrolls a long list.
    // oxlint-disable-next-line jsx-a11y/no-noninteractive-tabindex
    <ul tabIndex={0} aria-label="Versions" className="release-list pop" style={{ left }}>
      {items.map((one) => (
        <li key={keyOf(one)}>
          <p className="flex justify-between gap-3">
            <ServiceName name={one.service} className="text-sm font-medium" wraps />
            <TimeCell time={one.time} zone={zone} />
          </p>
          <p className="data text-muted">
            <bdi>{visibleText(one.previous ?? "")}</bdi> →{" "}
            <bdi className="font-medium text-text">{visibleText(one.version)}</bdi>
            {one.environment && <bdi> in {visibleText(one.environment)}</bdi>}
          </p>
        </li>
      ))}
    </ul>
  );
}
